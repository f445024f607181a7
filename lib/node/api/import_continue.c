/* Carries out the plan of an import that continues chats (import_plan.c).  It uses only commands of
 * feature level 7, so every node of that level can replay its log.
 *
 * What has to go is removed first, which makes room within the limits of reactions and pins.  Then
 * the bundle is read again, and its records are written with the node's numbers.  In a dry run the
 * lanes drop all rows, so no report may depend on a row that this import writes. */
#include "node/api/import_plan.h"

#include <inttypes.h>
#include <wkim/channel.h>

#include "im/channel/roles.h"
#include "im/conversation/state.h"
#include "im/history_requests.h"
#include "im/relation.h"
#include "im/update/update.h"

#define DROPS_AT_ONCE 256

static int continue_send(struct import_plan *p, const struct import_chat *c, enum im_op op)
{
    struct importing *i = p->i;

    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, c->slot, op, wk_buf_slice(&i->row));
}

/* ---- removing -------------------------------------------------------------------------------- */

/* The channel as it is stored, but open again after a purge, and with no change since its creation.
 * The plan has found that no such change is in the way. */
static struct wk_item continue_channel_of(const struct import_chat *c,
                                          const struct wk_row_channel *row)
{
    struct wk_item channel = import_chat_item(c, WK_ITEM_CHANNEL);

    channel.implicit = !row->exists;
    channel.ban = row->ban;
    channel.large = row->large;
    channel.allow_stranger = row->allow_stranger;
    channel.send_ban = row->send_ban;
    channel.send_ban_direct = row->send_ban_direct;
    channel.send_bans_lifted = row->send_bans_lifted;
    channel.open = row->open;
    channel.slow_mode = row->slow_mode_s;
    channel.created_ms = channel.updated_ms = row->created_ms;
    return channel;
}

struct sweeping {
    struct import_plan *p;
    struct import_chat *c;
};

/* The reaction's message is going to be added again as u.seq, and the bundle may not list it. */
static int continue_move_reaction(const struct sweeping *s, struct im_update u)
{
    struct wk_buf *row = &s->p->i->row;

    u.flags = IM_UPDATE_ON;
    wk_buf_clear(row);
    im_update_encode(row, &u);
    wk_buf_str(&s->c->moved, wk_buf_slice(row));
    return row->oom || s->c->moved.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int continue_sweep_reaction(void *arg, wkim_slice key, wkim_slice value)
{
    const struct sweeping *s = arg;
    struct importing *i = s->p->i;
    struct im_update u;
    const int rc = im_update_of_row(&u, IM_TABLE_REACTION, key, value);

    if (rc != WKIM_OK || import_chat_keeps(s->c, u.seq) ||
        import_is_wanted(s->p, import_fact(s->c, IMPORT_REACTION, u.seq, u.uid, u.emoji)))
        return rc;
    struct im_update moved = u;
    moved.seq = import_seen_last(&s->p->wanted,
                                 import_fact(s->c, IMPORT_PARTIAL, u.seq, u.emoji, WK_LIT("")));
    if (moved.seq == u.seq)
        return WKIM_OK;
    if (moved.seq && continue_move_reaction(s, moved) != WKIM_OK)
        return WKIM_ENOMEM;
    u.flags = 0;
    wk_buf_clear(&i->row);
    im_update_encode(&i->row, &u);
    return i->row.oom
               ? WKIM_ENOMEM
               : import_lane_put(&i->lanes, s->c->slot, IM_IMPORT_REACTION, wk_buf_slice(&i->row));
}

/* As expired messages, which is how import_chat.c tells them from those that somebody deleted. */
static int continue_drop_messages(struct import_plan *p, const struct import_chat *c)
{
    const struct import_drop *drops = (const void *)c->drops.p;
    const size_t n = c->drops.n / sizeof(*drops);
    struct wk_buf *request = &p->i->row;
    int rc = WKIM_OK;

    for (size_t k = 0; rc == WKIM_OK && k < n; k++) {
        WK_ASSERT(drops[k].bytes && drops[k].seq <= c->last);
        if (k % DROPS_AT_ONCE == 0)
            wk_buf_clear(request);
        im_over_item_encode(request, &(struct im_over_item){ .key = c->key,
                                                             .seq = drops[k].seq,
                                                             .bytes = (uint32_t)drops[k].bytes });
        if ((k + 1) % DROPS_AT_ONCE == 0 || k + 1 == n)
            rc = continue_send(p, c, IM_OVER);
    }
    return rc;
}

static bool continue_is_dropped(const struct import_chat *c, uint64_t seq)
{
    const struct import_drop *drops = (const void *)c->drops.p;

    for (size_t k = 0; k < c->drops.n / sizeof(*drops) && drops[k].seq <= seq; k++) {
        if (drops[k].seq == seq)
            return true;
    }
    return false;
}

/* A pin may have been set here, so it stays.  Afterwards IMPORT_PINNED holds for all that stay. */
static int continue_keep_pins(struct import_plan *p, const struct import_chat *c)
{
    struct wk_item pin = import_chat_item(c, WK_ITEM_PIN);
    struct im_pins pins;
    int rc = import_chat_pins(p, c, &pins);

    for (uint32_t k = 0; rc == WKIM_OK && k < pins.n; k++) {
        pin.seq = pins.seq[k];
        const uint64_t fact = import_fact(c, IMPORT_PINNED, pin.seq, WK_LIT(""), WK_LIT(""));

        if (continue_is_dropped(c, pin.seq))
            continue;
        if (!import_is_wanted(p, fact) && !import_chat_keeps(c, pin.seq))
            rc = import_leave_out(p->i, &pin, "conflict: the export lacks this pin, which stays");
        if (rc == WKIM_OK)
            rc = import_seen_put(&p->wanted, fact, IMPORT_PIN_STORED);
    }
    return rc;
}

/* The export's roles with the node's settings take the place of c->roles; nothing if the node has
 * those.  An owner stays unless the export names one, as in every import. */
static int continue_merge_roles(struct import_plan *p, struct import_chat *c)
{
    struct wk_buf stored = WK_BUF_INIT, merged = WK_BUF_INIT;
    struct wk_item member = import_chat_item(c, WK_ITEM_MEMBER);
    struct im_entry s;
    int rc = import_chat_roles(p, c, &stored);
    const struct im_roles theirs = im_roles_from(wk_buf_slice(&c->roles));
    struct im_roles ours = im_roles_from(wk_buf_slice(&stored));

    member.list = WK_LIST_SUBSCRIBER;
    for (struct wk_cursor at = wk_cursor(ours.entries); !rc && im_entry_next(&s, &at);) {
        const bool stays_owner = s.role == WKIM_ROLE_OWNER && !im_roles_owner(theirs).n;

        member.uid = s.uid;
        if (s.role <= WKIM_ROLE_MEMBER || im_roles_find(theirs, s.uid).role >= s.role ||
            stays_owner ||
            !import_is_wanted(p, import_fact(c, IMPORT_MEMBER, 0, s.uid, WK_LIT(""))))
            continue;
        p->i->counts.replaced++;
        rc = import_report(p->i, &member, "conflict: the export's role replaced a higher one");
    }
    if (stored.n) {
        ours.entries = theirs.entries;
        ours.owned |= theirs.owned;
        ours.part = 0;
        im_roles_encode(&merged, &ours);
        wk_buf_fini(&c->roles);
        c->roles = merged;
    }
    wk_buf_fini(&stored);
    return c->roles.oom ? WKIM_ENOMEM : rc;
}

/* The time of the change becomes the channel's updated_ms, so it is that of its creation. */
static int continue_remove_members(struct import_plan *p, const struct import_chat *c,
                                   uint64_t created_ms)
{
    struct im_block request = { .key = c->key,
                                .list = WK_LIST_SUBSCRIBER,
                                .change = WKIM_LIST_OP_REMOVE,
                                .now_ms = created_ms };
    int rc = WKIM_OK;

    for (struct wk_cursor uids = wk_cursor(wk_buf_slice(&c->absent));
         rc == WKIM_OK && wk_cursor_left(&uids);) {
        const uint8_t *first = uids.p;

        for (int n = 0; n < DROPS_AT_ONCE && wk_cursor_left(&uids); n++)
            (void)wk_cursor_str(&uids);
        request.uids = wk_slice(first, (size_t)(uids.p - first));
        wk_buf_clear(&p->i->row);
        im_block_encode(&p->i->row, &request);
        rc = continue_send(p, c, IM_LIST_CHANGE);
    }
    return rc;
}

static int continue_clear_chat(struct import_plan *p, struct import_chat *c)
{
    struct wk_row_channel row;
    int rc = import_chat_row(p, c, &row);
    const struct wk_item channel = continue_channel_of(c, &row);

    if (rc == WKIM_OK && (row.disband || row.updated_ms != row.created_ms))
        rc = import_write(p->i, &channel);
    if (rc == WKIM_OK)
        rc = continue_keep_pins(p, c);
    if (rc == WKIM_OK && (c->roles.n || import_covers_members(p, c)))
        rc = continue_merge_roles(p, c);
    if (rc == WKIM_OK && c->stored)
        rc = import_chat_scan(p, c, IM_TABLE_REACTION, continue_sweep_reaction,
                              &(struct sweeping){ p, c });
    if (rc == WKIM_OK)
        rc = continue_drop_messages(p, c);
    return rc == WKIM_OK && c->left ? continue_remove_members(p, c, row.created_ms) : rc;
}

int import_continue_remove(struct import_plan *p)
{
    wkim_import_changes *changes = &p->i->changes;
    int rc = WKIM_OK;

    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));) {
        if (c->refusal) {
            changes->refused_chats++;
            continue;
        }
        changes->added += c->end - c->last;
        changes->edited += c->edited;
        changes->deleted += c->drops.n / sizeof(struct import_drop);
        changes->members_added += c->joined;
        changes->members_removed += c->left;
        rc = continue_clear_chat(p, c);
    }
    return rc == WKIM_OK ? import_lanes_flush(&p->i->lanes) : rc;
}

/* ---- the records ----------------------------------------------------------------------------- */

static int continue_pin(struct import_plan *p, struct import_chat *c, const struct wk_item *pin)
{
    const uint64_t fact = import_fact(c, IMPORT_PINNED, pin->seq, WK_LIT(""), WK_LIT(""));

    if (import_seen_last(&p->wanted, fact) == IMPORT_PIN_STORED)
        return WKIM_OK;
    if (c->pins >= WKIM_PINS_MAX)
        return import_leave_out(p->i, pin, "conflict: the chat has no room for another pin");
    c->pins++;
    const int rc = import_seen_put(&p->wanted, fact, IMPORT_PIN_STORED);
    return rc == WKIM_OK ? import_write(p->i, pin) : rc;
}

static int continue_append(struct import_plan *p, struct import_chat *c, struct wk_item *message)
{
    const wkim_slice old_id = import_old_id(message->client_msg_no);
    const uint64_t id = (uint64_t)message->message_id + p->id_offset;
    struct wk_item pin = import_chat_item(c, WK_ITEM_PIN);

    wk_buf_clear(&p->no);
    wk_buf_printf(&p->no, IMPORT_NO_PREFIX "%" PRIu64, id);
    wk_buf_bytes(&p->no, old_id.p, old_id.n);
    if (p->no.oom)
        return WKIM_ENOMEM;
    message->message_id = (int64_t)id;
    message->client_msg_no = wk_buf_slice(&p->no);
    const int rc = import_write(p->i, message);
    if (rc != WKIM_OK || !c->drops.n || !import_value(p, c, IMPORT_WAS_PINNED, message->seq))
        return rc;
    pin.seq = message->seq;
    pin.updated_ms = message->timestamp_ms;
    return continue_pin(p, c, &pin);
}

/* An edit through the API would mark the message as changed on this node. */
static int continue_overwrite(struct import_plan *p, const struct import_chat *c,
                              const struct wk_item *message)
{
    struct importing *i = p->i;
    struct wk_record r;
    int rc = import_chat_message(p, c, message->seq, &r);

    if (rc != WKIM_OK) /* retention may have removed it meanwhile */
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    r.from_uid = message->from_uid;
    r.payload = message->payload;
    r.topic = message->topic;
    r.setting |= message->setting;
    r.version = message->version;
    r.updated_ms = message->updated_ms;
    wk_buf_clear(&i->row);
    wk_buf_u8(&i->row, IM_RECOVERED_FILL);
    wk_record_encode(&i->row, &r);
    rc = import_put(i, message, IM_IMPORT_RECOVERED);
    return rc == WKIM_OK && message->version ? import_update(i, message) : rc;
}

static int continue_message(struct import_plan *p, struct import_chat *c, struct wk_item message)
{
    const uint64_t seq = import_chat_seq(c, message.seq);

    WK_ASSERT(seq && seq <= c->end);
    if (seq <= c->last && !import_value(p, c, IMPORT_EDITED, seq)) {
        p->i->counts.present++;
        message.seq = seq;
        return import_note_files(p->i, &message);
    }
    const int rc = import_renumber(p, c, &message);
    if (rc != WKIM_OK)
        return rc;
    return seq <= c->last ? continue_overwrite(p, c, &message) : continue_append(p, c, &message);
}

/* The export adds flags and lifts none, because they may have been set here. */
static int continue_channel(struct import_plan *p, const struct import_chat *c,
                            const struct wk_item *item)
{
    struct wk_row_channel row;
    int rc = import_chat_row(p, c, &row);
    struct wk_item channel = continue_channel_of(c, &row);

    if (rc == WKIM_OK && row.send_ban && !item->send_ban)
        rc = import_leave_out(p->i, item, "conflict: the send_ban here stays");
    channel.implicit &= item->implicit;
    channel.ban |= item->ban;
    channel.large |= item->large;
    channel.allow_stranger |= item->allow_stranger;
    channel.send_ban |= item->send_ban;
    channel.history_all = item->history_all && row.history == WK_HISTORY_UNSET;
    channel.history_joined = item->history_joined && row.history == WK_HISTORY_UNSET;
    channel.created_ms = channel.updated_ms = item->created_ms;
    return rc == WKIM_OK ? import_write(p->i, &channel) : rc;
}

/* What the user has set or cleared here stays.  Somebody on the deny list gets no conversation. */
static int continue_conversation(struct import_plan *p, const struct import_chat *c,
                                 struct wk_item item)
{
    const wkim_node *n = p->i->node;
    const uint32_t slot = import_slot(n, &item);
    struct wk_row_conversation row;
    struct wk_row_member denied;

    item.read_seq = item.read_seq >= c->read ? c->end : import_chat_seq(c, item.read_seq);
    item.deleted_seq = import_chat_seq(c, item.deleted_seq);
    int rc = n ? wk_member_get(n->store, c->slot, &c->key, WK_LIST_DENY, item.uid, &denied)
               : WKIM_ENOTFOUND;
    if (rc != WKIM_ENOTFOUND)
        return rc;
    rc = n ? wk_conversation_get(n->store, slot, item.uid, &c->key, &row) : WKIM_ENOTFOUND;
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? import_write(p->i, &item) : rc;
    wk_buf_clear(&p->stored);
    if (row.has_extra)
        rc = im_conv_extra_get(n->store, slot, item.uid, &c->key, &p->stored);
    item.extra = wk_buf_slice(&p->stored);
    item.hidden = row.deleted;
    item.shown = !row.deleted;
    item.deleted_seq = row.deleted_seq;
    item.activated = row.activated || (item.activated && !c->n_kept);
    if (c->n_kept && row.updated_ms > item.updated_ms)
        item.updated_ms = row.updated_ms;
    item.state_ms = row.state_ms;
    item.mute_until = row.mute_until;
    item.pinned = row.pinned;
    return rc == WKIM_OK ? import_write(p->i, &item) : rc;
}

/* One who was added here now sees the whole history too, as in the old system. */
static int continue_member(struct import_plan *p, struct wk_item member)
{
    member.join_seq = 0;
    return import_write(p->i, &member);
}

/* A reaction, a pin or a file. */
static int continue_mark(struct import_plan *p, struct import_chat *c, struct wk_item item)
{
    const uint64_t seq = import_chat_seq(c, item.seq);

    if (!seq)
        return import_leave_out(p->i, &item, "the bundle has no message with this number");
    if (item.kind == WK_ITEM_FILE) {
        wk_buf_clear(&p->payload);
        item.file_id = import_move_files(&p->payload, &item, item.file_id, seq);
        if (p->payload.oom)
            return WKIM_ENOMEM;
    }
    item.seq = seq;
    if (item.kind == WK_ITEM_FILE)
        return import_moved_file(p->i, &item, import_value(p, c, IMPORT_FILE_FROM, seq));
    return item.kind == WK_ITEM_PIN ? continue_pin(p, c, &item) : import_write(p->i, &item);
}

static int continue_record(struct import_plan *p, struct import_chat *c, const struct wk_item *item)
{
    switch (item->kind) {
    case WK_ITEM_LOG:
    case WK_ITEM_GROUP: return WKIM_OK; /* import_continue_finish writes them */
    case WK_ITEM_MESSAGE: return continue_message(p, c, *item);
    case WK_ITEM_CHANNEL: return continue_channel(p, c, item);
    case WK_ITEM_CONVERSATION: return continue_conversation(p, c, *item);
    case WK_ITEM_REACTION:
    case WK_ITEM_PIN:
    case WK_ITEM_FILE: return continue_mark(p, c, *item);
    case WK_ITEM_MEMBER: return continue_member(p, *item);
    default: return import_leave_out(p->i, item, "a chat cannot be continued with such a record");
    }
}

int import_continue_item(struct import_plan *p, const struct wk_item *item)
{
    struct importing *i = p->i;
    struct import_chat *c = import_chat_of(p, item);

    if (!c || (!c->refusal && (item->kind == WK_ITEM_PROFILE || import_judge(item))))
        return import_item(i, item);
    import_count(&i->counts, item->kind);
    if (!c->refusal)
        return continue_record(p, c, item);
    if (item->kind == WK_ITEM_LOG)
        return import_leave_out(i, item, c->refusal);
    i->counts.left_out++;
    return WKIM_OK;
}

/* The bundle has no conversation for members that it lacks, and nothing imported is unread. */
static int continue_absent_members(struct import_plan *p, const struct import_chat *c)
{
    struct wk_item item = import_chat_item(c, WK_ITEM_CONVERSATION);
    int rc = WKIM_OK;

    item.read_seq = c->read;
    item.created_ms = item.updated_ms = c->last_ms;
    for (struct wk_cursor uids = wk_cursor(wk_buf_slice(&c->absent));
         rc == WKIM_OK && wk_cursor_left(&uids);) {
        item.uid = wk_cursor_str(&uids);
        rc = continue_conversation(p, c, item);
    }
    return rc;
}

/* Roles come last, because only members can have one. */
int import_continue_finish(struct import_plan *p)
{
    int rc = WKIM_OK;

    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));) {
        struct wk_item group = import_chat_item(c, WK_ITEM_GROUP);

        if (c->refusal)
            continue;
        group.value = wk_buf_slice(&c->roles);
        rc = import_range(p->i, &group, c->end, 0);
        for (struct wk_cursor moved = wk_cursor(wk_buf_slice(&c->moved));
             rc == WKIM_OK && wk_cursor_left(&moved);)
            rc = import_lane_put(&p->i->lanes, c->slot, IM_IMPORT_REACTION, wk_cursor_str(&moved));
        if (rc == WKIM_OK && group.value.n)
            rc = import_write(p->i, &group);
        if (rc == WKIM_OK && c->stayed && c->read)
            rc = continue_absent_members(p, c);
    }
    return rc;
}
