/* A channel's slot finds a user's first unread mention, but only the user's slot knows whom they
 * have blocked.  Few answers have a mention, and few users block anybody.  So only then do the
 * channels get a second question, which names the blocked senders.  If that fails, the first answer
 * stands. */
#include "im/conversation/view.h"
#include <stdlib.h>
#include <wkim/profile.h>
#include "im/channel/mention.h"
#include "im/relation.h"
#include "im/told_requests.h"

struct unblocking {
    struct im_conv_view *view;
    struct wk_buf uids; /* (str uid)* of those whom the user has blocked */
    size_t n_uids;
};

static int mentions_add_blocked(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct unblocking *u = arg;
    (void)row;

    wk_buf_str(&u->uids, uid);
    return u->uids.oom ? WKIM_ENOMEM : ++u->n_uids == WKIM_BLOCKED_MAX;
}

static void mentions_read_blocked(struct im_slot *is, struct wk_call *c)
{
    struct unblocking *u = c->mark;
    const struct wk_channel_key own = { WKIM_CHANNEL_PERSON, u->view->uid };
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_row_channel account = { 0 };
    int rc = wk_channel_get(store, c->slot, &own, &account);

    wk_buf_clear(&u->uids);
    u->n_uids = 0;
    if (rc == WKIM_OK && account.n_deny)
        rc =
            wk_member_scan(store, c->slot, &own, WK_LIST_DENY, WK_LIT(""), mentions_add_blocked, u);
    c->code = rc >= 0 || rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static void mentions_answered(struct wk_scatter *answers)
{
    struct im_conv_view *v = wk_scatter_user(answers);

    for (struct im_conv_item *it = v->items; it < v->items + v->n; it++) {
        if (!it->head.mention_seq || wk_scatter_code_of(answers, it->slot) != WKIM_OK)
            continue;
        const uint64_t seq = wk_cursor_u64(wk_scatter_answer(answers, it->slot));
        it->head.mention_seq = seq <= it->head.last ? seq : 0;
    }
    wk_scatter_free(answers);
    im_conv_view_finish(v);
}

static void mentions_ask(struct im_conv_view *v, struct wk_scatter *questions, wkim_slice blocked)
{
    for (const struct im_conv_item *it = v->items; it < v->items + v->n; it++) {
        if (!it->head.mention_seq)
            continue;
        struct wk_buf *request = wk_scatter_request(questions, it->slot);
        if (!request->n)
            im_mentions_first_encode(
                request, &(struct im_mentions_first){ .uid = v->uid, .blocked = blocked });
        im_mentions_item_encode(
            request, &(struct im_mentions_item){ .key = { it->type, im_conv_view_id(v, it) },
                                                 .seen = it->head.mention_seq - 1 });
    }
    wk_scatter_send(questions, IM_MENTIONS_FIRST, mentions_answered, v);
}

static void mentions_on_blocked(struct im_slot *is, struct wk_call *c)
{
    struct unblocking *u = c->mark;
    struct im_conv_view *v = u->view;
    struct wk_buf blocked = WK_BUF_INIT;
    struct wk_scatter *questions = NULL;

    for (struct wk_cursor at = wk_cursor(wk_buf_slice(&u->uids)); wk_cursor_left(&at) && !at.bad;) {
        const wkim_slice uid = wk_cursor_str(&at);
        if (im_can_be_blocked(is, uid))
            wk_buf_u64(&blocked, im_mention_sender(uid));
    }
    wk_buf_fini(&u->uids);
    wk_free(u);
    v->rc = blocked.oom ? WKIM_ENOMEM : c->code;
    if (v->rc == WKIM_OK && blocked.n)
        v->rc = wk_scatter_new(&questions, wk_slot_cluster(is->slot), wk_slot_shard(is->slot));
    if (questions) {
        qsort(blocked.p, blocked.n / sizeof(uint64_t), sizeof(uint64_t), im_mention_sender_order);
        mentions_ask(v, questions, wk_buf_slice(&blocked));
    } else {
        im_conv_view_finish(v);
    }
    wk_buf_fini(&blocked);
}

static bool mentions_may_be_blocked(const struct im_conv_view *v)
{
    if (v->rc != WKIM_OK || !im_relations_are_stored(v->is->im) || !im_told_is_spoken(v->is->im))
        return false;
    for (size_t i = 0; i < v->n; i++) {
        if (v->items[i].head.mention_seq)
            return true;
    }
    return false;
}

void im_conv_view_drop_blocked_mentions(struct im_conv_view *v)
{
    if (!mentions_may_be_blocked(v)) {
        im_conv_view_finish(v);
        return;
    }
    struct unblocking *u = v->call->mark = wk_malloc(sizeof(*u));
    if (!u) {
        v->rc = WKIM_ENOMEM;
        im_conv_view_finish(v);
        return;
    }
    *u = (struct unblocking){ .view = v };
    if (im_read_small(v->is, v->call, v->uid, mentions_read_blocked, mentions_on_blocked) ==
        WK_CALL_DONE)
        mentions_on_blocked(v->is, v->call);
}
