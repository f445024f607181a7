/* On the leader, before a change that may need a new owner: what the slots of the members know
 * about them.  The command carries the answers, and apply chooses. */
#include "im/group/internal.h"
#include <stdlib.h>
#include <wkim/channel.h>
#include "im/relation.h"

struct asking {
    struct wk_buf uids; /* (str uid)* */
    im_heirs_fn *done;
    void *user;
};

bool im_heirs_needed(const struct im_channel *ch, wkim_slice leaving)
{
    const struct im_roles roles = im_roles_of(ch);
    const wkim_slice owner = im_owner_of(ch);

    /* A handover to an admin may be under way. */
    return roles.owned && (!owner.n || im_members_has(ch->lists[WK_LIST_DENY], owner) ||
                           im_group_highest_role(ch, leaving) >= WKIM_ROLE_ADMIN);
}

static void heir_got_relations(void *user, int code, const uint8_t *relations)
{
    const uint8_t seen = IM_RELATION_ACCOUNT | IM_RELATION_ONLINE | IM_RELATION_WROTE;
    struct asking *a = user;
    struct wk_cursor uids = wk_cursor(wk_buf_slice(&a->uids));
    struct wk_buf all = WK_BUF_INIT;

    for (wkim_slice uid; relations && im_uid_next(&uid, &uids); relations++) {
        enum im_heir_class cls = *relations & seen ? IM_HEIR_GOOD : IM_HEIR_UNSEEN;
        if (*relations & IM_RELATION_UNFIT)
            cls = IM_HEIR_UNFIT;
        const struct im_heir heir = im_heir_of(uid, cls);
        wk_buf_bytes(&all, &heir, sizeof(heir));
    }
    if (all.n)
        qsort(all.p, all.n / sizeof(struct im_heir), sizeof(struct im_heir), im_heir_compare);
    a->done(a->user, all.oom || a->uids.oom ? WKIM_ENOMEM : code, wk_buf_slice(&all));
    wk_buf_fini(&all);
    wk_buf_fini(&a->uids);
    wk_free(a);
}

void im_heirs_ask(struct im_slot *is, const struct im_channel *ch, wkim_slice joining,
                  im_heirs_fn *done, void *user)
{
    struct asking *a = wk_memdup(&(struct asking){ .done = done, .user = user }, sizeof(*a));
    const struct im_members *members = ch->lists[WK_LIST_SUBSCRIBER];
    struct im_members_at at = { 0 };
    struct im_entry s;
    wkim_slice uid = WK_LIT("");

    if (!a) {
        done(user, WKIM_ENOMEM, WK_LIT(""));
        return;
    }
    /* Each uid once: of two answers, bsearch could find either. */
    for (int n = 0; n < IM_GROUP_MEMBERS_DEFAULT && im_members_next(members, &at, &uid); n++)
        wk_buf_str(&a->uids, uid);
    for (struct wk_cursor c = wk_cursor(im_roles_of(ch).entries); im_entry_next(&s, &c);) {
        if (s.role > WKIM_ROLE_MEMBER && wk_slice_cmp(s.uid, uid) > 0)
            wk_buf_str(&a->uids, s.uid);
    }
    for (struct wk_cursor c = wk_cursor(joining); im_uid_next(&uid, &c);) {
        if (im_group_may_join(ch, uid))
            wk_buf_str(&a->uids, uid);
    }
    if (a->uids.n && !a->uids.oom)
        im_relations_ask(is->im, wk_slot_shard(is->slot), WK_LIT(WKIM_SYSTEM_UID),
                         wk_buf_slice(&a->uids), false, im_channel_id(ch), heir_got_relations, a);
    else
        heir_got_relations(a, WKIM_OK, NULL);
}

static void heir_propose_list(void *user, int code, wkim_slice accounts)
{
    struct wk_call *c = user;
    struct wk_buf in = WK_BUF_INIT;
    struct im_list_change change = { .op = 0 };
    size_t n;

    c->code = code == WKIM_OK ? im_list_parse(&change, wk_blob_slice(c->in), false, &n) : code;
    if (c->code != WKIM_OK) {
        wk_call_finish(c);
        return;
    }
    wk_buf_bytes(&in, c->in->p, change.op_at + 1);
    wk_buf_u8(&in, IM_TAG);
    wk_buf_str(&in, accounts);
    wk_buf_u64(&in, change.now_ms);
    wk_buf_bytes(&in, change.uids.p, change.uids.n);
    im_propose_next(c->mark, c, IM_LIST_CHANGE, &in);
}

enum wk_call_result im_group_list_handle(struct im_slot *is, struct wk_call *c)
{
    const enum wk_call_result result = im_list_change_handle(is, c);
    struct im_list_change r;
    struct im_channel *ch;
    size_t n;

    if (result != WK_CALL_PROPOSE ||
        im_list_parse(&r, wk_blob_slice(c->in), false, &n) != WKIM_OK ||
        r.key.type != WKIM_CHANNEL_GROUP || r.list == WK_LIST_ALLOW ||
        im_channel_get(is, r.key.type, r.key.id, &ch) != WKIM_OK || !im_roles_of(ch).owned ||
        im_group_open(is, &r.key, &ch) != WKIM_OK ||
        (r.op != WKIM_LIST_OP_SET && !im_heirs_needed(ch, r.uids)))
        return result;
    c->mark = is;
    im_heirs_ask(is, ch, r.uids, heir_propose_list, c);
    return WK_CALL_PENDING;
}
