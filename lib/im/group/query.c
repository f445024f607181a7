/* What viewers and admins ask: the state of a room, who has written in it, and the list of mutes.
 * Each query first passes the access rule for reading, which also knows a data source's bans. */
#include "im/group/internal.h"
#include <stdlib.h>
#include "im/channel/mutes.h"
#include "im/message/check.h"
#include "im/message/gate.h"
#include "im/profile.h"

struct query {
    struct im_group_query request;
    struct wk_row_channel channel;
    struct im_roles roles; /* the main row */
};

static int query_state(struct im_slot *is, struct wk_call *c, const struct query *q)
{
    struct im_room_state state = { .slow_mode = q->channel.slow_mode_s,
                                   .admins_send = q->roles.admins_send };
    struct im_entry own = { .role = 0 };
    struct wk_buf row = WK_BUF_INIT;
    struct im_profile profile = { .flags = 0 };
    int rc = im_profile_get(wk_slot_store(is->slot), c->slot, &q->request.key, &row, &profile);

    if (rc == WKIM_OK && q->request.uid.n)
        rc = im_entry_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &q->request.key, q->roles,
                          q->request.uid, &own);
    state.role = own.role;
    state.mute_until = im_is_muted(own, im_wall_ms(is->im)) ? own.mute_until : 0;
    state.name = profile.name;
    state.avatar = profile.avatar;
    state.extra = profile.extra;
    im_room_state_encode(&c->out, &state);
    wk_buf_fini(&row);
    return rc;
}

static int query_senders(struct im_slot *is, struct wk_call *c, const struct query *q)
{
    wkim_slice uid;
    uint64_t seq;

    for (struct wk_cursor uids = wk_cursor(q->request.uids); im_uid_next(&uid, &uids);) {
        const int rc = wk_uid_fits(uid) ? wk_sent_get(wk_slot_store(is->slot), c->slot,
                                                      &q->request.key, uid, &seq)
                                        : WKIM_ENOTFOUND;
        if (rc == WKIM_OK)
            im_row_a(&c->out, uid, 0, 0, 0);
        else if (rc != WKIM_ENOTFOUND)
            return rc;
    }
    return WKIM_OK;
}

/* A page reads the rows of entries from its cursor on.  A room without them has its mutes by a hash
 * of the uid, so there it has to look at all.  It keeps only the first ones so far, which spares it
 * sorting the others. */
struct mutes {
    wkim_slice after;
    uint64_t now_ms;
    size_t wanted;         /* the page, and one more */
    struct wk_buf entries; /* (im_entry)*, about twice as many at most */
    size_t n;
    size_t in_order;    /* of these, from the rows of entries */
    struct wk_buf last; /* the uid of the last wanted one, once there are enough */
};

static int query_compare(const void *a, const void *b)
{
    return wk_slice_cmp(((const struct im_entry *)a)->uid, ((const struct im_entry *)b)->uid);
}

/* Sorts the entries, and drops those beyond the wanted ones. */
static int query_keep_first(struct mutes *m)
{
    struct im_entry *all = m->entries.oom ? NULL : wk_calloc(m->n + 1, sizeof(*all));
    struct wk_cursor entries = wk_cursor(wk_buf_slice(&m->entries));
    struct wk_buf kept = WK_BUF_INIT;

    if (!all)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < m->n; i++)
        (void)im_entry_take(&all[i], &entries);
    qsort(all, m->n, sizeof(*all), query_compare);
    if (m->n >= m->wanted) {
        m->n = m->wanted;
        wk_buf_clear(&m->last);
        wk_buf_bytes(&m->last, all[m->n - 1].uid.p, all[m->n - 1].uid.n);
    }
    for (size_t i = 0; i < m->n; i++)
        im_entry_encode(&kept, &all[i]);
    wk_free(all);
    wk_buf_fini(&m->entries);
    m->entries = kept;
    return kept.oom || m->last.oom ? WKIM_ENOMEM : WKIM_OK;
}

static bool query_lists(const struct mutes *m, struct im_entry s)
{
    return !s.absent && im_is_muted(s, m->now_ms) && wk_slice_cmp(s.uid, m->after) > 0;
}

static int query_offer(struct mutes *m, struct im_entry s)
{
    if (query_lists(m, s) && (!m->last.n || wk_slice_cmp(s.uid, wk_buf_slice(&m->last)) < 0)) {
        im_entry_encode(&m->entries, &s);
        m->n++;
    }
    return m->n >= 2 * m->wanted ? query_keep_first(m) : WKIM_OK;
}

static int query_offer_all(struct mutes *m, wkim_slice entries)
{
    struct im_entry s;
    int rc = WKIM_OK;

    for (struct wk_cursor c = wk_cursor(entries); rc == WKIM_OK && im_entry_next(&s, &c);)
        rc = query_offer(m, s);
    return rc;
}

/* The rows of entries come last.  They may have been added since the main row was read. */
static int query_take_row(void *arg, wkim_slice key, wkim_slice row)
{
    const struct im_roles roles = im_roles_from(row);
    (void)key;

    return roles.part == IM_ROLES_ENTRY ? 1 : query_offer_all(arg, roles.entries);
}

static int query_take_entry(void *arg, struct im_entry s)
{
    struct mutes *m = arg;
    const int rc = query_offer(m, s);

    m->in_order += query_lists(m, s);
    return rc == WKIM_OK ? m->in_order == m->wanted : rc;
}

static int query_collect(struct wk_store *store, uint32_t slot, const struct query *q,
                         struct mutes *m)
{
    const struct wk_channel_key *key = &q->request.key;
    struct wk_key k;

    if (!q->roles.part)
        return query_offer_all(m, q->roles.entries);
    if (q->roles.part == IM_ROLES_SPLIT)
        return wk_row_scan(store, slot, IM_TABLE_GROUP, im_roles_key(&k, key, 0), WK_LIT(""),
                           query_take_row, m);
    /* A room's main row may have mutes from before level 6. */
    const int rc = key->type == WKIM_CHANNEL_LIVE ? query_offer_all(m, q->roles.entries) : WKIM_OK;
    return rc == WKIM_OK ? im_entry_rows_scan(store, slot, key, m->after, query_take_entry, m) : rc;
}

static int query_mutes(struct im_slot *is, struct wk_call *c, const struct query *q)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct mutes m = { .after = q->request.after,
                       .now_ms = im_wall_ms(is->im),
                       .wanted = (size_t)q->request.limit + 1 };
    struct im_entry s = { .role = WKIM_ROLE_OWNER };
    int rc = q->request.uid.n
                 ? im_entry_get(store, c->slot, &q->request.key, q->roles, q->request.uid, &s)
                 : WKIM_OK;

    if (rc == WKIM_OK && s.role < WKIM_ROLE_ADMIN)
        return IM_GROUP_ROLE_TOO_LOW;
    if (rc == WKIM_OK)
        rc = query_collect(store, c->slot, q, &m);
    if (rc >= 0)
        rc = query_keep_first(&m);
    struct wk_cursor entries = wk_cursor(wk_buf_slice(&m.entries));
    for (size_t i = 0; rc == WKIM_OK && i < q->request.limit && im_entry_next(&s, &entries); i++) {
        if (q->request.key.type == WKIM_CHANNEL_LIVE) /* a bucket has no roles */
            s.role = im_roles_find(q->roles, s.uid).role;
        im_entry_encode(&c->out, &s);
    }
    c->number[0] = rc == WKIM_OK && m.n > q->request.limit;
    wk_buf_fini(&m.entries);
    wk_buf_fini(&m.last);
    return rc;
}

static void query_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_buf row = WK_BUF_INIT;
    struct query q = { .channel.exists = false };

    (void)im_group_query_decode(&q.request, wk_blob_slice(c->in));
    int rc = wk_channel_get(store, c->slot, &q.request.key, &q.channel);
    if (rc == WKIM_ENOTFOUND || q.channel.disband)
        rc = IM_GROUP_NO_ACCESS;
    if (rc == WKIM_OK && !im_roles_apply(q.request.key.type, &q.channel))
        rc = c->op == IM_LIVE_SENDERS ? IM_GROUP_NO_ACCESS : IM_GROUP_NOT_OPEN;
    if (rc == WKIM_OK && q.channel.has_roles && c->op != IM_LIVE_SENDERS)
        rc = im_roles_read(store, c->slot, &q.request.key, &row);
    q.roles = im_roles_from(wk_buf_slice(&row));
    if (rc == WKIM_OK)
        rc = c->op == IM_LIVE_STATE     ? query_state(is, c, &q)
             : c->op == IM_LIVE_SENDERS ? query_senders(is, c, &q)
                                        : query_mutes(is, c, &q);
    im_group_result(c, c->out.oom ? WKIM_ENOMEM : rc);
    wk_buf_fini(&row);
}

/* The slow mode is in the leader's memory, so it is read on the shard. */
static void query_end(struct im_slot *is, struct wk_call *c)
{
    struct im_group_query r;
    struct im_channel *ch;

    (void)im_group_query_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && c->op == IM_LIVE_STATE && r.uid.n) {
        c->code = im_channel_get(is, r.key.type, r.key.id, &ch);
        if (c->code == WKIM_OK)
            c->number[0] = (im_slow_mode_left_us(is, ch, r.uid) + 999) / 1000;
        im_channel_trim(is);
    }
    wk_call_finish(c);
}

static void query_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                          size_t n)
{
    struct im_group_query r;

    (void)im_group_query_decode(&r, wk_blob_slice(c->in));
    if (n && v->code != WKIM_OK) {
        im_group_result(c, v->code == WKIM_EDENIED ? IM_GROUP_NO_ACCESS : v->code);
        wk_call_finish(c);
        return;
    }
    const enum wk_call_result result =
        c->op == IM_GROUP_MUTES ? im_read_for_user(is, c, r.uid, true, query_read, query_end)
                                : im_read_small(is, c, r.uid, query_read, query_end);
    if (result == WK_CALL_DONE)
        query_end(is, c);
}

enum wk_call_result im_group_query_handle(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct im_group_query r;

    c->code = im_group_query_decode(&r, in);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (r.uid.n)
        return im_check_start(is, c, &(struct im_check){ r.uid, in, 1, .then = query_checked });
    query_checked(is, c, NULL, 0);
    return WK_CALL_PENDING;
}
