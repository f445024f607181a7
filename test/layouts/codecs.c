/* The hand-written codecs that turn a struct into bytes and back.  Nothing finds them, so each is
 * listed here with its members.  When a codec gets a member, add it to the list and run
 * `make layouts-record`.  The values in this file are part of the recorded samples, so they stay.
 */
#include "probe.h"
#include "base/blob.h"
#include "cluster/clocks.h"
#include "cluster/report.h"
#include "cluster/setbacks.h"
#include "im/changes.h"
#include "im/erasure_row.h"
#include "im/event/lane.h"
#include "im/feed/feed.h"
#include "im/internal.h"
#include "im/records/records.h"
#include "members/command.h"
#include "members/internal.h"
#include "peer/internal.h"
#include "raft/survivor.h"
#include "store/txn.h"

/* clang-format off */
#define M(member) DESCRIBE("member", #member, member, 0)
/* A number whose decoder refuses some values, or whose value selects a format. */
#define M_IS(member, value) DESCRIBE("member", #member, member, value)
#define CURSOR (&(struct wk_cursor){ in.p, in.p + in.n, false })
/* clang-format on */

/* ---- rows of the store ----------------------------------------------------------------------- */

/* A row's sample is its column, its key with a length, and its value. */
enum { SLOT = 5 };
#define UID WK_LIT("u")
static const struct wk_channel_key group = { 2, { (const uint8_t *)"g", 1 } };
static struct wk_store *store;
static struct wk_txn *txn;
static struct wk_buf token;

__attribute__((constructor)) static void open_store(void)
{
    const struct wk_store_options options = { .cache_bytes = 1 << 20 };

    WK_ASSERT(wk_store_open(&store, NULL, &options, NULL) == WKIM_OK);
    WK_ASSERT(wk_txn_new(&txn, store) == WKIM_OK);
}

static void take_row(struct wk_buf *out)
{
    wkim_slice ops = wk_buf_slice(&txn->ops), key, value;
    struct wk_op op;

    WK_ASSERT(wk_op_next(&ops, &op, &key, &value));
    wk_buf_u8(out, op.column);
    wk_buf_str(out, key);
    wk_buf_bytes(out, value.p, value.n);
    wk_txn_clear(txn);
}

static bool store_row(wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    const uint8_t column = wk_cursor_u8(&c);
    const wkim_slice name = wk_cursor_str(&c), value = wk_cursor_rest(&c);
    struct wk_key key = { .n = 0 };

    if (c.bad)
        return false;
    wk_key_tail(&key, name);
    wk_buf_bytes(wk_txn_put_begin(txn, column, &key, value.n), value.p, value.n);
    wk_txn_put_end(txn);
    return wk_txn_commit(txn, NULL) == WKIM_OK;
}

/* clang-format off */
#define ROW(name, type, FIELDS, PUT, GET, ...) \
    LAYOUT(name, type, FIELDS, PUT; take_row(out), store_row(in) && (GET) == WKIM_OK, __VA_ARGS__)

ROW(channel_row, struct wk_row_channel,
    M(ban) M(large) M(disband) M(send_ban) M(allow_stranger) M(exists) M(conversations) M(renewed)
    M(known_only) M(has_roles) M(has_sleepers) M(history) M(last_seq_floor) M(retained_from)
    M(members_version) M(n_subscribers) M(n_allow) M(n_deny) M(created_ms) M(updated_ms)
    M(erased_to) M(holed_to) M(sized_to) M(sized_bytes) M(keep.set) M(keep.age_s) M(keep.messages)
    M(keep.bytes) M(folded_revision) M(send_bans_lifted) M(send_ban_direct) M(open) M(slow_mode_s)
    M(hidden_to[0]) M(hidden_to[1]) M(root_seq) M(has_threads) M(agent_group) M(max_agent_turns)
    M(max_hop_depth) M(agent_turns) M(policy_changes) M(loop_reported_ms),
    wk_channel_put(txn, SLOT, &group, r), wk_channel_get(store, SLOT, &group, r), )
ROW(member_row, struct wk_row_member, M(id) M(created_ms) M(updated_ms) M(join_seq)
    M(attribute_changes) M_IS(attributes, WK_MEMBER_ATTRIBUTES),
    wk_member_put(txn, SLOT, &group, WK_LIST_SUBSCRIBER, UID, r),
    wk_member_get(store, SLOT, &group, WK_LIST_SUBSCRIBER, UID, r), )
ROW(device_row, struct wk_row_device, M(level) M(token) M(created_ms) M(updated_ms) M(expires_ms),
    wk_device_put(txn, SLOT, UID, r), wk_device_get(store, SLOT, UID, 1, r, &token), .flag = 1)
ROW(conversation_row, struct wk_row_conversation,
    M(kind) M(deleted) M(read_seq) M(deleted_seq) M(join_seq) M_IS(unread_shift, -300) M(created_ms)
    M(updated_ms) M(activated) M(withheld) M(state_ms) M(dormancy.generation),
    wk_conversation_put(txn, SLOT, UID, &group, r),
    wk_conversation_get(store, SLOT, UID, &group, r), )
ROW(conversation_row_with_settings, struct wk_row_conversation,
    M(state_ms) M(pinned) M(has_extra) M_IS(mute_until, -1) M(dormancy.generation)
    M(dormancy.rank_ms) M(dormancy.changed_ms) M_IS(dormancy.state, 3),
    wk_conversation_put(txn, SLOT, UID, &group, r),
    wk_conversation_get(store, SLOT, UID, &group, r), .state_ms = 1, .dormancy.generation = 2)
ROW(applied_row, struct wk_row_applied, M(index) M(term) M(mark),
    wk_applied_put(txn, SLOT, r), wk_applied_get(store, SLOT, r), )
struct numbers { uint64_t seq; uint32_t count; };
ROW(sent_row, struct numbers, M(seq), wk_sent_put(txn, SLOT, &group, UID, r->seq),
    wk_sent_get(store, SLOT, &group, UID, &r->seq), )
ROW(slot_count_row, struct numbers, M_IS(count, 64), wk_slot_count_put(txn, r->count),
    wk_slot_count_get(store, &r->count), .count = 1)

/* ---- messaging ------------------------------------------------------------------------------- */

LAYOUT(message_record, struct wk_record,
       M(flags) M(setting) M(channel_type) M(message_id) M(message_seq) M(timestamp_ms) M(expire_s)
       M(client_seq) M(channel_id) M(from_uid) M(client_msg_no) M(topic) M(stream_no) M(payload)
       M(version) M(updated_ms) M(revoker) M(original_digest) M(file_ids) M(time_in_doubt)
       M(routing),
       wk_record_encode(out, r), wk_record_decode(r, in) == WKIM_OK, )
LAYOUT(send_command, struct im_send_head,
       M_IS(bits, IM_SEND_LIST | IM_SEND_DEVICE) M(conn) M(uids) M(device_id) M(push),
       im_send_encode(out, r, &(struct wk_record){ .message_id = 1 }),
       im_send_decode(r, in) == WKIM_OK, )
LAYOUT(send_command_in_thread, struct im_send_head, M(conn) M(root_seq),
       im_send_encode(out, r, &(struct wk_record){ .channel_type = WKIM_CHANNEL_THREAD,
                                                   .channel_id = WK_LIT("t1/1/7/YUBi") }),
       im_send_decode(r, in) == WKIM_OK, .in_thread = true)
LAYOUT(event_command, struct im_event,
       M_IS(bits, IM_EVENT_SEARCHED | IM_EVENT_OFFSET | IM_EVENT_ACTOR) M(end_reason)
       M(channel_type) M(message_id) M(occurred_ms) M(now_ms) M(old_seq) M(text_offset) M(actor)
       M(stored_id) M(channel_id) M(from_uid) M(client_msg_no) M(event_id) M(type) M(key)
       M(visibility) M(given_type) M(payload) M(delta) M(snapshot) M(error) M(second_half)
       M(first_half) M(allows_longer) M(must_withdraw) M(shows_addition) M(routing) M(attempt),
       im_event_encode(out, r), im_event_decode(r, in) == WKIM_OK, )
LAYOUT(event_push, struct im_event_push,
       M(channel_type) M(stored_id) M(only) M(event.timestamp) M(event.id) M(event.type)
       M(event.data) M(message_seq) M(not_for_visitors),
       im_event_push_encode(out, r), im_event_push_decode(r, in) == WKIM_OK, )
LAYOUT(lane_row, struct im_lane,
       M(event_id) M(type) M(visibility) M(error) M(from_uid) M(snapshot) M(kept) M(seen)
       M(reuses_ids) M(edited) M(seals) M(text) M(has_snapshot) M(first_half) M_IS(status, 1)
       M(end_reason) M(seq) M(occurred_ms) M(message_id) M(chunk_next) M(has_gap)
       M(attempt) M(routing),
       im_lane_row_encode(out, r), im_lane_row_decode(r, in) == WKIM_OK,
       .saves_seen = true, .saves_intact = true, .saves_seal = true, .saves_half = true)
LAYOUT(feed_change, struct im_change, M_IS(kind, 2) M(channel) M(list) M(seq) M(uid) M(text),
       im_change_encode(out, r), im_change_decode(r, in), .kind = IM_CHANGE_MESSAGE)
LAYOUT(feed_cursor, struct im_feed_cursor,
       M(history) M(epoch) M(position) M_IS(stage, 1) M(generation) M(from),
       im_feed_cursor_encode(out, r), im_feed_cursor_decode(r, SLOT, in), .slot = SLOT)
LAYOUT(erasure_row, struct im_erasure,
       M(started_ms) M(finished_ms) M(messages) M(memberships) M(slots_done) M(stage) M(position),
       im_erasure_encode(out, r), im_erasure_decode(r, in) == WKIM_OK, )
LAYOUT(record_command, struct im_record_write,
       M(mode) M(expected) M(record.partition) M(record.key) M(record.version) M(record.value),
       im_record_write_encode(out, r), im_record_write_decode(r, in) == WKIM_OK,
       .record = { .partition = WK_LIT("p"), .key = WK_LIT("k") })
/* clang-format on */

/* ---- replication ----------------------------------------------------------------------------- */

/* A Raft message with one entry. */
struct append {
    struct wk_raft_msg msg;
    struct wk_raft_entry entry;
    struct wk_buf data;
};

static void append_encode(struct wk_buf *out, struct append a)
{
    a.entry.data = wk_blob_copy(a.data.p, a.data.n);
    a.msg.entries = &a.entry;
    a.msg.n_entries = 1;
    wk_raft_msg_encode(out, &a.msg);
    wk_blob_unref(a.entry.data);
}

static bool append_decode(struct append *a, wkim_slice in)
{
    if (wk_raft_msg_decode(&a->msg, in) != WKIM_OK)
        return false;
    if (a->msg.n_entries == 1) {
        const wkim_slice data = wk_blob_slice(a->msg.entries->data);
        a->entry = *a->msg.entries;
        wk_buf_bytes(&a->data, data.p, data.n);
    }
    wk_raft_msg_fini(&a->msg);
    return true;
}

static bool survivor_decode(struct wk_raft_survivor *s, struct wk_cursor *in)
{
    wk_raft_survivor_decode(s, in);
    return !in->bad;
}

/* The cluster's metadata with one node and one slot. */
struct metadata {
    struct wk_members all;
    struct wk_members_slot slot;
};

static void metadata_encode(struct wk_buf *out, struct metadata m)
{
    m.all.nodes = &(struct wk_members_node){ .id = 1, .uuid = { 1 }, .state = 1 };
    m.all.slots = &m.slot;
    m.all.n_nodes = m.all.n_slots = 1;
    wk_members_encode(&m.all, 0, out);
}

static bool metadata_decode(struct metadata *m, wkim_slice in)
{
    struct wk_members decoded;

    if (wk_members_decode(&decoded, NULL, in, NULL) != WKIM_OK)
        return false;
    m->all = decoded;
    if (decoded.n_slots == 1)
        m->slot = *decoded.slots;
    wk_members_fini(&decoded);
    return true;
}

static bool node_decode(struct wk_members_node *node, wkim_slice in)
{
    const bool decodes = wk_members_node_decode(node, in) == WKIM_OK;

    wk_blob_unref(node->more);
    return decodes;
}

/* clang-format off */
LAYOUT(raft_append, struct append,
       M(msg.reject) M(msg.force) M(msg.from) M(msg.to) M(msg.term) M(msg.index) M(msg.log_term)
       M(msg.commit) M(msg.hint) M(msg.hint_term) M(msg.context) M(entry.term) M(entry.index)
       M_IS(entry.type, WK_RAFT_ENTRY_CONF) M(data),
       append_encode(out, *r), append_decode(r, in), .msg.type = WK_RAFT_MSG_APPEND)
#define CONF { .voters = { 1, 2, 3 }, .learners = { 4 }, .n_voters = 3, .n_learners = 1 }
LAYOUT(raft_snapshot, struct wk_raft_msg,
       M(index) M(conf.voters[1]) M(conf.learners[0]) M(conf.joint),
       wk_raft_msg_encode(out, r), wk_raft_msg_decode(r, in) == WKIM_OK,
       .type = WK_RAFT_MSG_SNAPSHOT, .conf = CONF)
LAYOUT(raft_survivor, struct wk_raft_survivor,
       M(member) M_IS(state, 2) M(leads) M(lossy) M(term) M(last_index) M(last_term) M(commit)
       M(left_at) M(committed.voters[1]) M(newest.voters[1]),
       wk_raft_survivor_encode(out, r), survivor_decode(r, CURSOR),
       .committed = CONF, .newest = CONF)
LAYOUT(peer_hello, struct wk_peer_hello,
       M(node) M(generation) M(level) M(cluster) M(uuid) M(boot) M(log_position) M(clock_ms) M(dial)
       M(joins) M(token) M(addresses) M(notes) M(earlier[0]) M(earlier[31]) M(release),
       (void)wk_peer_hello_encode(out, r, (const uint8_t *)"0123456789abcdef"),
       wk_peer_hello_decode(r, in) == WKIM_OK, )
LAYOUT(cluster_node, struct wk_members_node,
       M(changed) M(id) M_IS(state, 2) M(absent) M_IS(weight, 7) M(generation) M(level) M(uuid)
       M(zone) M(api) M(addresses),
       wk_members_node_encode(out, r), node_decode(r, in), .id = 1, .uuid = { 1 })
LAYOUT(cluster_metadata, struct metadata,
       M(all.cluster) M(all.version) M(all.origin) M(all.epoch) M(all.level) M_IS(all.replicas, 3)
       M(all.control.changed) M(slot.changed) M(slot.place.leader) M(slot.first[0]) M(slot.placed)
       M(slot.led),
       metadata_encode(out, *r), metadata_decode(r, in),
       .slot = { .changed = 1, .place = { { 1 }, 1, 0 }, .first = { 1 }, .n_first = 1 })
LAYOUT(cluster_command, struct wk_parsed_command,
       M(c.op) M(c.holds) M(c.founding) M(c.force) M(c.cluster) M(c.origin) M(c.n_slots)
       M(c.replicas) M(c.level) M(c.replaces) M(c.seen) M(c.node) M(c.to) M(c.slot),
       wk_members_command(out, &r->c), wk_command_decode(r, in), )
LAYOUT(health_report, struct wk_report,
       M(reached) M(us[0]) M(us[1]) M(us[2]) M(path_us) M(sync_age_s) M(compares) M(declines)
       M(isolated) M(slow) M(hung) M(worst_us) M(paused_us) M(steady[0].node) M(steady[0].worst_us)
       M(steady[1].node) M(steady[1].worst_us) M(connected[3]) M(missing),
       wk_report_write(r, &(struct wk_slow){ .own_us = 1, .peers_us = 2 }, out),
       wk_report_read(r, in), )
LAYOUT(clock_state, struct wk_clocks_state, M(time_us) M(lag_us) M(left_us) M(stepped),
       wk_clocks_state_put(out, r), wk_clocks_state_take(CURSOR, r), )
LAYOUT(clock_setbacks, struct wk_setbacks,
       M(steps[0].from) M(steps[0].to) M(steps[0].at) M(steps[0].size) M(steps[0].limit)
       M(steps[0].moved) M(ranges[0].from) M(ranges[0].to) M(ranges[0].by) M(ranges[0].end),
       wk_setbacks_put(out, r), wk_setbacks_take(CURSOR, r), .n_steps = 1, .n_ranges = 1)
/* clang-format on */
