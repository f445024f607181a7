/* Agent groups: channels of type 12 whose members have attributes, and which have a policy.
 *
 * A channel becomes one with its first change here, and stays one until it is purged.  Any other
 * channel of that type is an ordinary group.  A change is one command, so it has all of its effect
 * or none.  Members leave as they do from any channel, and their attributes go with their rows. */
#include "im/group/group.h"
#include <inttypes.h>
#include <stdlib.h>
#include <wkim/channel.h>
#include "base/json_write.h"
#include "im/agent_requests.h"
#include "im/channel/channel.h"
#include "im/channel/waking.h"
#include "im/deliver/deliver.h"
#include "store/uncommitted.h"

/* ---- a change -------------------------------------------------------------------------------- */

enum wk_call_result im_agents_change_handle(struct im_slot *is, struct wk_call *c)
{
    if (!im_source_owns(is->im, WKIM_CHANNEL_AGENT_GROUP))
        return WK_CALL_PROPOSE;
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

struct change {
    struct im_slot *is;
    struct wk_txn *txn;
    struct im_agent_change q;
    struct im_channel *ch;
    struct wk_buf uids, attributes; /* These are (str uid)* of the request, and a byte for each. */
    struct im_members *outdated;    /* These members' rows have other attributes than `ch`. */
    struct wk_buf rows;             /* (str uid, struct wk_row_member)* */
    wkim_slice refused;             /* The change fails because of this uid. */
};

static bool agents_is_well_formed(const struct im_agent_change *q)
{
    struct wk_cursor c = wk_cursor(q->members);
    struct im_agent_member m;

    while (im_agent_member_next(&m, &c))
        c.bad |= wk_slice_blank(m.uid) || (m.attributes | m.given) & ~WK_MEMBER_ATTRIBUTES;
    return !c.bad && q->key.type == WKIM_CHANNEL_AGENT_GROUP && !im_key_id(&q->key).command &&
           q->kind <= IM_AGENTS_UPDATE && q->max_agent_turns <= IM_TURNS_MAX &&
           q->max_hop_depth <= IM_TURNS_MAX;
}

/* Returns the code for the caller.  It changes nothing. */
static int agents_judge(struct change *x)
{
    const struct im_members *members = x->ch->lists[WK_LIST_SUBSCRIBER];
    size_t n = x->q.kind == IM_AGENTS_SET ? 0 : members->n;
    struct im_agent_member m;

    if (x->q.kind == IM_AGENTS_UPDATE && !x->ch->row.exists)
        return WKIM_ENOTFOUND;
    if (x->ch->row.large)
        return WKIM_EINVAL;
    for (struct wk_cursor c = wk_cursor(x->q.members); im_agent_member_next(&m, &c);) {
        const bool is_member = im_members_has(members, m.uid);
        const unsigned changed = (im_attributes_of(x->ch, m.uid) ^ m.attributes) & m.given;

        x->refused = m.uid;
        if (!is_member && x->q.kind == IM_AGENTS_UPDATE)
            return WKIM_ENOTFOUND;
        if (is_member && changed & WK_MEMBER_AGENT)
            return WKIM_ECONFLICT;
        n += !is_member || x->q.kind == IM_AGENTS_SET;
    }
    x->refused = WK_LIT("");
    return n > IM_AGENT_GROUP_MEMBERS_MAX ? WKIM_ETOOBIG : WKIM_OK;
}

/* The newest version of a row comes first. */
static int agents_take_outdated(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct change *x = arg;
    const int is_newest = im_members_remove(&x->outdated, uid);

    if (is_newest <= 0)
        return is_newest;
    wk_buf_str(&x->rows, uid);
    wk_buf_bytes(&x->rows, row, sizeof(*row));
    return x->rows.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int agents_write_outdated(struct change *x)
{
    const uint32_t slot = wk_slot_id(x->is->slot);
    const int rc = wk_uncommitted_member_versions(x->txn, slot, &x->q.key, WK_LIST_SUBSCRIBER,
                                                  agents_take_outdated, x);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&x->rows));
         rc == WKIM_OK && wk_cursor_left(&c);) {
        const wkim_slice uid = wk_cursor_str(&c);
        struct wk_row_member row;

        memcpy(&row, wk_cursor_bytes(&c, sizeof(row)).p, sizeof(row));
        row.attributes = im_attributes_of(x->ch, uid);
        row.attribute_changes++;
        row.updated_ms = x->q.now_ms;
        wk_member_put(x->txn, slot, &x->q.key, WK_LIST_SUBSCRIBER, uid, &row);
    }
    return rc;
}

/* Changes the attributes of those who are members already, and lists all for the list's change. */
static int agents_update_members(struct change *x)
{
    struct im_agent_member m;
    int rc = im_members_new(&x->outdated);

    for (struct wk_cursor c = wk_cursor(x->q.members); rc >= 0 && im_agent_member_next(&m, &c);) {
        const uint8_t before = im_attributes_of(x->ch, m.uid);
        const uint8_t after = (uint8_t)((before & ~m.given) | (m.attributes & m.given));

        wk_buf_str(&x->uids, m.uid);
        wk_buf_u8(&x->attributes, after);
        if (after == before || !im_members_has(x->ch->lists[WK_LIST_SUBSCRIBER], m.uid))
            continue;
        rc = im_attributes_note(x->is, x->ch, m.uid, after);
        if (rc == WKIM_OK)
            rc = im_members_add(&x->outdated, wk_slot_cluster(x->is->slot), m.uid);
    }
    if (rc < 0 || x->uids.oom || x->attributes.oom)
        return WKIM_ENOMEM;
    return x->outdated->n ? agents_write_outdated(x) : WKIM_OK;
}

static void agents_set_policy(struct wk_row_channel *row, const struct im_agent_change *q)
{
    const unsigned turns = im_turns_limit(row->max_agent_turns);
    const unsigned hops = im_turns_limit(row->max_hop_depth);

    if (q->max_agent_turns)
        row->max_agent_turns = q->max_agent_turns;
    if (q->max_hop_depth)
        row->max_hop_depth = q->max_hop_depth;
    const bool differs =
        turns != im_turns_limit(row->max_agent_turns) || hops != im_turns_limit(row->max_hop_depth);
    row->policy_changes += row->agent_group && differs;
    row->agent_group = row->exists = true;
}

static int agents_change(struct change *x, const struct im_command *cmd)
{
    const bool names_nobody = !x->q.members.n && x->q.kind != IM_AGENTS_SET;
    const int rc = agents_update_members(x);

    if (rc != WKIM_OK)
        return rc;
    agents_set_policy(&x->ch->row, &x->q);
    if (names_nobody || x->q.kind == IM_AGENTS_UPDATE) {
        x->ch->row.updated_ms = x->q.now_ms;
        im_channel_save(x->is, x->txn, x->ch);
        return WKIM_OK;
    }
    const struct im_list_change list = {
        .key = x->q.key,
        .list = WK_LIST_SUBSCRIBER,
        .op = x->q.kind == IM_AGENTS_SET ? WKIM_LIST_OP_SET : WKIM_LIST_OP_ADD,
        .quiet = x->q.quiet,
        .exact = true,
        .suspends = true,
        .now_ms = x->q.now_ms,
        .uids = wk_buf_slice(&x->uids),
        .attributes = wk_buf_slice(&x->attributes),
    };
    im_kept_before_members(x->is, x->q.key);
    return im_list_apply(x->is, x->txn, cmd, &list);
}

int im_agents_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct change x = { .is = is, .txn = txn };
    struct im_members *members;

    if (im_agent_change_decode(&x.q, cmd->in) != WKIM_OK || !agents_is_well_formed(&x.q))
        return WKIM_EPROTO;
    int rc = im_channel_get(is, x.q.key.type, x.q.key.id, &x.ch);
    if (rc == WKIM_OK)
        rc = im_channel_list(is, x.ch, WK_LIST_SUBSCRIBER, &members);
    if (rc != WKIM_OK)
        return rc;
    /* A dry run may not have the members yet, and must still find the reads of the change. */
    const int code = agents_judge(&x);
    if (code == WKIM_OK || is->original) {
        rc = agents_change(&x, cmd);
    } else if (cmd->call) {
        cmd->call->code = code;
        wk_buf_clear(&cmd->call->out);
        wk_buf_bytes(&cmd->call->out, x.refused.p, x.refused.n);
    }
    im_members_unref(x.outdated);
    wk_buf_fini(&x.uids);
    wk_buf_fini(&x.attributes);
    wk_buf_fini(&x.rows);
    return rc;
}

/* ---- a page of the members; reader thread ---------------------------------------------------- */

struct listed {
    wkim_slice uid;
    uint64_t changes;
    uint8_t attributes;
};

struct listing {
    wkim_slice after;
    struct wk_arena uids;
    struct listed *members; /* It has room for a whole group. */
    size_t n;
};

/* WuKongIM lists by length first, and its callers make cursors of uids. */
static int agents_compare_uids(wkim_slice a, wkim_slice b)
{
    if (a.n != b.n)
        return a.n < b.n ? -1 : 1;
    return wk_slice_cmp(a, b);
}

static int agents_compare_listed(const void *a, const void *b)
{
    return agents_compare_uids(((const struct listed *)a)->uid, ((const struct listed *)b)->uid);
}

static int agents_take_listed(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct listing *l = arg;

    if (agents_compare_uids(uid, l->after) <= 0)
        return WKIM_OK;
    if (l->n == IM_AGENT_GROUP_MEMBERS_MAX)
        return WKIM_ETOOBIG;
    const void *copy = wk_arena_dup(&l->uids, uid.p, uid.n);
    l->members[l->n++] =
        (struct listed){ wk_slice(copy, uid.n), row->attribute_changes, row->attributes };
    return copy ? WKIM_OK : WKIM_ENOMEM;
}

static void agents_member_json(struct wk_buf *out, const struct listed *m)
{
    wk_buf_lit(out, "{\"uid\":");
    wk_json_string(out, m->uid);
    wk_buf_printf(out, ",\"actor_kind\":\"%s\",\"wake_mode\":\"%s\",\"read_only\":%s",
                  m->attributes & WK_MEMBER_AGENT ? "agent" : "human",
                  m->attributes & WK_MEMBER_TARGETED ? "targeted" : "always",
                  m->attributes & WK_MEMBER_READ_ONLY ? "true" : "false");
    wk_buf_printf(out, ",\"attr_version\":%" PRIu64 "}", m->changes + 1);
}

static void agents_page_json(struct wk_buf *out, const struct im_agent_page *q,
                             const struct wk_row_channel *row, const struct listing *l)
{
    const bool more = l->n > q->limit;
    const size_t n = more ? q->limit : l->n;

    wk_buf_lit(out, "{\"channel_id\":");
    wk_json_string(out, q->key.id);
    wk_buf_printf(out, ",\"channel_type\":%u,\"agent_group_policy\":", q->key.type);
    wk_buf_printf(out, "{\"max_consecutive_agent_turns\":%u,\"max_hop_depth\":%u",
                  im_turns_limit(row->max_agent_turns), im_turns_limit(row->max_hop_depth));
    wk_buf_printf(out, ",\"policy_version\":%" PRIu64 "},\"members\":[", row->policy_changes + 1);
    for (size_t i = 0; i < n; i++) {
        if (i)
            wk_buf_u8(out, ',');
        agents_member_json(out, &l->members[i]);
    }
    wk_buf_lit(out, "],\"next_cursor\":");
    wk_json_string(out, more ? l->members[n - 1].uid : WK_LIT(""));
    wk_buf_lit(out, more ? ",\"has_more\":true}" : ",\"has_more\":false}");
}

static int agents_read_page(struct im_slot *is, const struct im_agent_page *q, struct wk_buf *out)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct listing l = { .after = q->after };
    struct wk_row_channel row;
    int rc = wk_channel_get(store, wk_slot_id(is->slot), &q->key, &row);

    if (rc != WKIM_OK || !row.exists)
        return rc == WKIM_OK ? WKIM_ENOTFOUND : rc;
    l.members = wk_malloc(IM_AGENT_GROUP_MEMBERS_MAX * sizeof(*l.members));
    if (!l.members)
        return WKIM_ENOMEM;
    wk_arena_init(&l.uids, 0);
    rc = wk_member_scan(store, wk_slot_id(is->slot), &q->key, WK_LIST_SUBSCRIBER, WK_LIT(""),
                        agents_take_listed, &l);
    if (rc == WKIM_OK) {
        qsort(l.members, l.n, sizeof(*l.members), agents_compare_listed);
        agents_page_json(out, q, &row, &l);
    }
    wk_arena_fini(&l.uids);
    wk_free(l.members);
    return out->oom ? WKIM_ENOMEM : rc;
}

static void agents_read(struct im_slot *is, struct wk_call *c)
{
    struct im_agent_page q;

    if (im_agent_page_decode(&q, wk_blob_slice(c->in)) != WKIM_OK || !q.limit)
        c->code = WKIM_EINVAL;
    else if (im_source_owns(is->im, q.key.type))
        c->code = WKIM_EUNSUPPORTED;
    else
        c->code = agents_read_page(is, &q, &c->out);
}

enum wk_call_result im_agents_page_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, agents_read);
}
