/* Counts unread messages with one IM_UNREAD for each slot that has a channel.
 *
 * A message to a group needs the badges of many users at once.  Each of them is in another slot and
 * has conversations in most slots, so separate rounds would take a call for nearly every
 * conversation.  Instead, the badges that a shard begins in one turn of its loop share a round.
 * Every question still leaves after its rows were read, and nothing is kept between rounds. */
#include "im/conversation/counts.h"
#include "cluster/scatter.h"
#include "im/conversation/state.h"
#include "im/dormancy_requests.h"

#define SHARED_COUNTS_MAX 4096 /* of a round that others may join */

struct im_count_round {
    struct wk_deferred send;
    struct im_counts *first, *last;
    size_t n_uids, n;
};

int im_counts_add(struct im_counts *c, uint8_t user, const struct wk_channel_key *key,
                  const struct wk_row_conversation *row, bool muted)
{
    if (c->n == c->cap) {
        const size_t cap = c->cap ? 2 * c->cap : 64;
        struct im_count *all = wk_realloc(c->all, cap * sizeof(*all));
        if (!all)
            return WKIM_ENOMEM;
        c->all = all;
        c->cap = cap;
    }
    c->all[c->n++] = (struct im_count){ .user = user,
                                        .muted = muted,
                                        .dormant = row->dormancy.state != IM_AWAKE,
                                        .type = key->type,
                                        .slot = im_channel_slot(wk_slot_cluster(c->is->slot),
                                                                key->type, key->id),
                                        .id_at = (uint32_t)c->ids.n,
                                        .id_bytes = (uint32_t)key->id.n,
                                        .read = row->read_seq,
                                        .forced = im_conv_forced(row),
                                        .hidden = row->deleted_seq };
    wk_buf_bytes(&c->ids, key->id.p, key->id.n);
    return c->ids.oom ? WKIM_ENOMEM : WKIM_OK;
}

struct wk_channel_key im_counts_key(const struct im_counts *c, const struct im_count *count)
{
    return (struct wk_channel_key){ count->type,
                                    wk_slice(c->ids.p + count->id_at, count->id_bytes) };
}

void im_counts_clear(struct im_counts *c)
{
    c->n = 0;
    wk_buf_clear(&c->ids);
}

void im_counts_fini(struct im_counts *c)
{
    wk_free(c->all);
    wk_buf_fini(&c->ids);
}

/* rc: a failure of the whole round, or WKIM_OK. */
static void counts_end(struct im_count_round *r, int rc)
{
    struct im_counts *next = r->first;

    wk_free(r);
    while (next) {
        struct im_counts *c = next;
        next = c->next;
        c->done(c, rc != WKIM_OK ? rc : c->rc);
    }
}

static void counts_take(struct im_counts *c, struct wk_scatter *answers)
{
    for (size_t i = 0; i < c->n; i++) {
        struct im_count *count = &c->all[i];
        int rc = wk_scatter_code_of(answers, count->slot);
        if (rc == WKIM_OK) {
            struct wk_cursor *answer = wk_scatter_answer(answers, count->slot);
            count->unread = wk_cursor_u64(answer);
            rc = answer->bad ? WKIM_EPROTO : WKIM_OK;
        }
        if (c->rc == WKIM_OK)
            c->rc = rc;
    }
}

static void counts_answered(struct wk_scatter *answers)
{
    struct im_count_round *r = wk_scatter_user(answers);

    for (struct im_counts *c = r->first; c; c = c->next)
        counts_take(c, answers);
    wk_scatter_free(answers);
    counts_end(r, WKIM_OK);
}

/* Takes the buffer of uids. */
static void counts_put_head(struct wk_buf *request, struct im_unread head, struct wk_buf *uids)
{
    head.uids = wk_buf_slice(uids);
    im_unread_encode(request, &head);
    request->oom |= uids->oom;
    wk_buf_fini(uids);
}

void im_counts_begin_request(struct wk_buf *request, wkim_slice uid)
{
    struct wk_buf uids = WK_BUF_INIT;

    wk_buf_str(&uids, uid);
    counts_put_head(request, (struct im_unread){ .enforce = false }, &uids);
}

void im_counts_put_item(struct wk_buf *request, uint8_t user, const struct im_state_item *item)
{
    im_unread_item_encode(request, &(struct im_unread_item){ .user = user,
                                                             .key = item->key,
                                                             .read = item->read,
                                                             .forced = item->forced,
                                                             .hidden = item->hidden });
}

static bool counts_ends_user(const struct im_count *q)
{
    return !q->next || q->next->of != q->of || q->next->user != q->user;
}

/* The request to one slot names only the users who have a conversation there. */
static void counts_encode(const struct im_count *first, struct wk_buf *request)
{
    const struct im_unread head = { .enforce = first->of->enforce,
                                    .background = first->of->background };
    struct wk_buf uids = WK_BUF_INIT;
    uint8_t user = 0;

    for (const struct im_count *q = first; q; q = q->next) {
        if (counts_ends_user(q))
            wk_buf_str(&uids, q->of->uids[q->user]);
    }
    counts_put_head(request, head, &uids);
    for (const struct im_count *q = first; q; q = q->next) {
        const struct im_state_item item = { .key = im_counts_key(q->of, q),
                                            .read = q->read,
                                            .forced = q->forced,
                                            .hidden = q->hidden };
        WK_ASSERT(user < IM_UNREAD_USERS_MAX);
        im_counts_put_item(request, user, &item);
        user += counts_ends_user(q);
    }
}

/* Links the counts of each slot in the order of the round.  A slot's mark is its last count. */
static void counts_group(struct im_counts *c, struct wk_scatter *answers)
{
    for (size_t i = 0; i < c->n; i++) {
        struct im_count *count = &c->all[i];
        struct im_count *previous = wk_scatter_swap_mark(answers, count->slot, count);

        count->of = c;
        count->next = NULL;
        count->first_of_slot = !previous;
        if (previous)
            previous->next = count;
    }
}

static void counts_send(struct wk_shard *shard, struct wk_deferred *send)
{
    struct im_count_round *r = WK_CONTAINER(send, struct im_count_round, send);
    struct im_slot *is = r->first->is;
    struct wk_scatter *answers;

    if (im_shard_of(is)->badges == r)
        im_shard_of(is)->badges = NULL;
    if (wk_scatter_new(&answers, wk_slot_cluster(is->slot), shard) != WKIM_OK) {
        counts_end(r, WKIM_ENOMEM);
        return;
    }
    for (struct im_counts *c = r->first; c; c = c->next)
        counts_group(c, answers);
    for (const struct im_counts *c = r->first; c; c = c->next) {
        for (size_t i = 0; i < c->n; i++) {
            if (c->all[i].first_of_slot)
                counts_encode(&c->all[i], wk_scatter_request(answers, c->all[i].slot));
        }
    }
    wk_scatter_send(answers, IM_UNREAD, counts_answered, r);
}

/* A call to a slot without a reachable leader waits, and would hold up the others of its round. */
static bool counts_are_reachable(const struct im_counts *c)
{
    const struct im *im = c->is->im;

    for (size_t i = 0; !im->alone && i < c->n; i++) {
        const uint16_t leader = wk_cluster_leader(im->opt.cluster, c->all[i].slot);
        if (leader != im->opt.node_id && !(leader && wk_cluster_linked(im->opt.cluster, leader)))
            return false;
    }
    return true;
}

static bool counts_may_join(const struct im_count_round *r, const struct im_counts *c)
{
    return r && c->enforce == r->first->enforce && r->n_uids + c->n_uids <= IM_UNREAD_USERS_MAX &&
           r->n + c->n <= SHARED_COUNTS_MAX;
}

void im_counts_ask(struct im_counts *c)
{
    struct wk_shard *shard = wk_slot_shard(c->is->slot);
    struct im_count_round *r = im_shard_of(c->is)->badges;
    const bool shares = c->background && counts_are_reachable(c);

    c->next = NULL;
    c->rc = WKIM_OK;
    if (shares && counts_may_join(r, c)) {
        r->last->next = c;
        r->last = c;
        r->n_uids += c->n_uids;
        r->n += c->n;
        return;
    }
    r = wk_malloc(sizeof(*r));
    if (!r) {
        c->done(c, WKIM_ENOMEM);
        return;
    }
    *r = (struct im_count_round){
        .send.run = counts_send, .first = c, .last = c, .n_uids = c->n_uids, .n = c->n
    };
    if (shares) {
        im_shard_of(c->is)->badges = r;
        wk_shard_defer(shard, WK_STAGE_PROPOSE, &r->send);
    } else {
        counts_send(shard, &r->send);
    }
}
