/* The slot machine: which operation is whose, before the log, in apply and after it. */
#include "im/machine/internal.h"
#include "im/channel/sent.h"
#include "im/cutoff.h"
#include "base/clock.h"
#include "base/host.h"
#include "cluster/prefetch.h"
#include "im/access_requests.h"
#include "im/channel/cache.h"
#include "im/channel/channel.h"
#include "im/channel/due.h"
#include "im/channel/expiring.h"
#include "im/channel/gaps.h"
#include "im/channel/load.h"
#include "im/channel/mention.h"
#include "im/channel/thread.h"
#include "im/channel/subset.h"
#include "im/channel/summary.h"
#include "im/channel/heal.h"
#include "im/charge.h"
#include "im/command/command.h"
#include "im/conversation/conversation.h"
#include "im/conversation/enforce.h"
#include "im/conversation/state.h"
#include "im/directory.h"
#include "im/erasure/erasure.h"
#include "im/event/event.h"
#include "im/feed/feed.h"
#include "im/frees.h"
#include "im/files/calls/calls.h"
#include "im/group/group.h"
#include "im/history/by_id.h"
#include "im/history/history.h"
#include "im/history/sweep.h"
#include "im/holder/holder.h"
#include "im/import/import.h"
#include "im/import/restore.h"
#include "im/tenure.h"
#include "im/line.h"
#include "im/log_time.h"
#include "im/deliver/deliver.h"
#include "im/deliver/live.h"
#include "im/deliver/pace.h"
#include "im/message/message.h"
#include "im/message/tombstone.h"
#include "im/outbox.h"
#include "im/owner/viewers.h"
#include "im/people/people.h"
#include "im/push/push.h"
#include "im/remind/remind.h"
#include "im/records/records.h"
#include "im/push_store.h"
#include "im/search/search.h"
#include "im/told/told.h"
#include "im/update/update.h"
#include "im/user/devices.h"
#include "im/user/user.h"
#include "im/view/view.h"
#include "quota/shares.h"

/* *is is zero. */
static int machine_state_init(struct im_slot *is, struct im *im, struct wk_slot *slot,
                              uint64_t seed)
{
    is->im = im;
    is->slot = slot;
    is->count = &im->shards[wk_slot_shard(slot)->index].count;
    wk_map_init(&is->channels, seed);
    wk_map_init(&is->loads, seed);
    wk_map_init(&is->live, seed);
    wk_map_init(&is->root_searches, seed);
    wk_map_init(&is->users, seed + 1);
    wk_map_init(&is->logins, seed + 2);
    wk_map_init(&is->round, seed + 4);
    wk_map_init(&is->anchors, seed + 5);
    wk_list_init(&is->anchor_age);
    wk_list_init(&is->lru);
    wk_list_init(&is->sent);
    wk_list_init(&is->statuses);
    wk_list_init(&is->holders);
    wk_list_init(&is->comers);
    wk_list_init(&is->missed);
    wk_list_init(&is->lockouts);
    wk_list_init(&is->unacked.calls);
    wk_list_init(&is->window);
    wk_list_init(&is->kept);
    is->kept_from = is->kept_to = wk_slot_mark(slot);
    is->kept_cutoff = im_cutoff_ago(im, wk_slot_mark_age_us(slot));
    wk_list_init(&is->window_link);
    im_source_open(is, seed + 4);
    wk_list_init(&is->keep.link);
    wk_list_init(&is->summaries.waiting);
    return im_events_open(is, seed + 3);
}

/* Frees what apply can leave in the state. */
static void machine_state_fini(struct im_slot *is)
{
    im_events_close(is);
    im_sent_forget(is);
    im_channel_drop_all(is);
    im_round_clear(is);
    wk_map_fini(&is->round);
    wk_map_fini(&is->channels);
    wk_map_fini(&is->loads);
    im_live_unlead(is);
    wk_map_fini(&is->live);
    wk_map_fini(&is->root_searches);
    wk_map_fini(&is->users);
    wk_map_fini(&is->logins);
    im_push_news_forget(is);
    wk_buf_fini(&is->announcements);
    wk_buf_fini(&is->departures);
    wk_buf_fini(&is->notices.items);
    wk_buf_fini(&is->notices.holds);
    wk_free(is->fresh);
}

static int machine_slot_open(void *user, struct wk_slot *slot)
{
    struct im *im = user;
    struct im_slot *is = wk_calloc(1, sizeof(*is));
    uint64_t seed = 0;

    if (!is || wk_clock_random(im->opt.clock, &seed, sizeof(seed)) != WKIM_OK ||
        machine_state_init(is, im, slot, seed) != WKIM_OK) {
        wk_free(is);
        return WKIM_ENOMEM;
    }
    wk_slot_set_state(slot, is);
    return WKIM_OK;
}

/* A leader's work on stored rows, which also pauses for a restore. */
static void machine_work_stop(struct im_slot *is)
{
    if (is->im->opt.on_close)
        is->im->opt.on_close(is->im->opt.user, wk_slot_id(is->slot));
    im_keep_close(is);
    im_feed_unlead(is);
    im_events_drop_all(is);
    im_source_close(is);
    im_pace_unlead(is);
    im_unacked_unlead(is);
    im_heal_stop(is);
    im_outbox_drop_all(is);
    im_hints_close(is);
    im_summaries_reset(is);
}

static void machine_work_recover(struct im_slot *is)
{
    im_outbox_recover(is);
    if (im_status_is_wanted(is->im))
        im_status_recover(is); /* before anybody can log in */
    im_hints_lead(is);
}

static void machine_work_start(struct im_slot *is)
{
    im_keep_lead(is);
    im_feed_lead(is);
    im_events_lead(is);
    im_remind_lead(is);
    im_heal_start(is);
    if (is->im->opt.on_lead)
        is->im->opt.on_lead(is->im->opt.user, wk_slot_id(is->slot));
    if (wk_slot_id(is->slot) == 0)
        im_system_lead(is);
}

/* In a closed slot, an erasure waits for its effects in other slots, and for retention. */
static void machine_work_follow_erasing(struct im_slot *is)
{
    const bool erases = im_restore_is_erasing(&is->restored.state);

    if (erases && !is->restored.erases) {
        im_outbox_recover(is);
        im_keep_lead(is);
    } else if (!erases && is->restored.erases) {
        machine_work_stop(is);
    }
    is->restored.erases = erases;
}

/* What only a leader does ends.  Reads on other threads and calls under way go on with the state;
 * what they propose is refused by the slot. */
static void machine_slot_unlead(void *user, struct wk_slot *slot)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    machine_work_stop(is);
    im_restore_news_stop(is);
    if (is->im->alone)
        return; /* whoever is online stays */
    if (wk_slot_id(slot) == 0)
        im_system_unlead(is);
    im_walks_unlead(is);
    im_live_unlead(is);
    im_status_drop_all(is);
    im_window_unlead(is);
    im_posts_unlead(is);
    im_holders_unlead(is);
}

static void machine_slot_close(void *user, struct wk_slot *slot)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    if (!is)
        return;
    im_keep_close(is);
    im_feed_unlead(is);
    im_events_drop_all(is);
    im_anchors_close(is);
    im_restore_news_stop(is);
    im_source_close(is);
    im_pace_unlead(is);
    im_unacked_unlead(is);
    im_heal_stop(is);
    im_outbox_drop_all(is);
    im_hints_close(is);
    im_kept_drop_all(is);
    im_lease_unlead(is);
    im_status_drop_all(is);
    im_users_drop_all(is);
    machine_state_fini(is);
    wk_free(is);
    wk_slot_set_state(slot, NULL);
}

static void machine_slot_lead(void *user, struct wk_slot *slot)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    (void)im_restored_load(is); /* after a failure, each call tries again */
    (void)im_due_load(is);
    is->revoked.loaded = false;
    if (is->im->opt.token_auth)
        (void)im_revoked_flags_load(is);
    is->restored.paused = is->restored.state.phase != IM_RESTORE_OPEN;
    im_holders_lead(is);
    is->led_ms = wk_slot_shard(slot)->now_ms;
    if (!is->restored.paused)
        machine_work_recover(is);
    im_window_lead(is);
    im_kept_lead(is);
    if (!is->restored.paused)
        machine_work_start(is);
    is->restored.erases = false;
    machine_work_follow_erasing(is);
    im_restore_news_start(is);
}

static bool machine_restore_applied(struct im_slot *is, const struct im_command *cmd)
{
    const bool closed = is->restored.state.phase != IM_RESTORE_OPEN;
    (void)cmd;

    im_restore_news_start(is);
    if (is->restored.state.phase >= IM_RESTORE_LOADING)
        im_restore_close_clients(is);
    if (!closed && !is->restored.paused) /* It is the mark of a recovery. */
        im_heal_start(is);
    machine_work_follow_erasing(is);
    if (closed == is->restored.paused)
        return true;
    is->restored.paused = closed;
    if (closed) {
        machine_work_stop(is);
    } else {
        machine_work_recover(is);
        machine_work_start(is);
    }
    if (wk_slot_id(is->slot) == 0)
        wk_log(is->im->opt.log, WK_LOG_WARN, "im", "cluster_restore", "serving=%d", !closed);
    return true;
}

/* ---- operations ------------------------------------------------------------------------------ */

static enum wk_call_result machine_handle(void *user, struct wk_slot *slot, struct wk_call *c);

/* The same call goes on as the read, so that one confirmation covers it and the token. */
static enum wk_call_result machine_with_token(struct im_slot *is, struct wk_call *c)
{
    struct im_with_token r;

    c->code = im_with_token_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && (!(im_op_bits(r.op) & IM_READS) || r.op == IM_WITH_TOKEN))
        c->code = WKIM_EPROTO;
    if (c->code == WKIM_OK &&
        !im_token_passes(is, wk_blob_slice(c->in), &(struct wk_row_channel){ 0 }))
        c->code = WKIM_EDENIED;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    struct wk_blob *request = wk_blob_copy(r.request.p, r.request.n);
    if (!request) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    wk_blob_unref(c->in);
    c->in = request;
    c->op = r.op;
    return machine_handle(is->im, is->slot, c);
}

static const struct {
    enum wk_call_result (*handle)(struct im_slot *is, struct wk_call *c);
    enum wk_call_result (*node_handle)(struct im *im, struct wk_call *c);
    int (*apply)(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
    bool (*applied)(struct im_slot *is, const struct im_command *cmd);
} ops[IM_OPS] = {
#define IM_CALL(name, number, level, bits, subject, need, handle, ...) \
    [number] = { handle, NULL, NULL, NULL },
#define IM_NODE_CALL(name, number, level, handle, ...) [number] = { NULL, handle, NULL, NULL },
#define IM_COMMAND(name, number, level, bits, subject, need, handle, apply, applied, ...) \
    [number] = { handle, NULL, apply, applied },
#include "im/ops.def"
#undef IM_CALL
#undef IM_COMMAND
#undef IM_NODE_CALL
};

/* What only a newer version has counts under 0, which no operation has. */
static void machine_count(struct im_counters *count, uint16_t op)
{
    wk_count(&count->ops[op < IM_OPS ? op : 0], 1);
}

/* None of the handlers that wait for a ban returns WK_CALL_PROPOSE. */
static void machine_on_ban_read(struct im_slot *is, struct wk_call *c)
{
    if (c->code == WKIM_OK)
        c->code = is->leads || is->im->alone ? im_restored_admit(is, c->op) : WKIM_ENOTLEADER;
    if (c->code != WKIM_OK || ops[c->op].handle(is, c) == WK_CALL_DONE)
        wk_call_finish(c);
}

static enum wk_call_result machine_handle(void *user, struct wk_slot *slot, struct wk_call *c)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    machine_count(is->count, c->op);
    int rc = c->op < IM_OPS && ops[c->op].handle ? im_restored_admit(is, c->op) : WKIM_EUNSUPPORTED;
    if (rc == WKIM_OK)
        rc = im_command_check_channel(is, c->op, wk_blob_slice(c->in));
    if (rc == WKIM_OK && (rc = im_conv_check_ban(is, c)) == WKIM_EAGAIN)
        return im_read_then(is, c, im_conv_read_ban, machine_on_ban_read);
    if (rc != WKIM_OK) {
        c->code = rc;
        return WK_CALL_DONE;
    }
    const enum wk_call_result res = ops[c->op].handle(is, c);
    WK_ASSERT(res != WK_CALL_PROPOSE || im_op_in_log(c->op));
    if (res == WK_CALL_PROPOSE && c->op != IM_SEND)
        im_log_time_propose(is, c->op);
    return res;
}

static enum wk_call_result machine_node_handle(void *user, struct wk_slot *slot, struct wk_call *c)
{
    struct im *im = user;

    machine_count(&im->shards[wk_slot_shard(slot)->index].count, c->op);
    if (c->op < IM_OPS && ops[c->op].node_handle)
        return ops[c->op].node_handle(im, c);
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

static uint64_t machine_command_id(struct wk_slot *slot, uint64_t id)
{
    return id + (im_slot_of(slot)->restored.state.index_offset << 16);
}

/* Such a command cannot stop the slot, because logs also have the malformed requests that their
 * leader has refused in apply.  But a missing decoder would look the same, and lose data. */
static void machine_tell_malformed(const struct im_slot *is, uint16_t op, wkim_slice in)
{
    if (!atomic_exchange(&is->im->malformed_logged[op], true))
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "command_malformed",
               "slot=%u op=%s bytes=%zu text=\"a command in the log does not parse, and has no "
               "effect; further ones of this kind are not logged\"",
               wk_slot_id(is->slot), im_op_name(op), in.n);
}

static int machine_apply(void *user, struct wk_slot *slot, struct wk_txn *txn, uint64_t id,
                         uint16_t op, wkim_slice in, struct wk_call *c)
{
    (void)user;

    if (!im_op_in_log(op))
        return WKIM_EVERSION; /* written by a newer version: applying the rest would diverge */
    int rc = im_restored_load(im_slot_of(slot));
    if (rc != WKIM_OK)
        return rc;
    rc = im_restored_admit(im_slot_of(slot), op); /* it may have been proposed before the closing */
    if (rc != WKIM_OK) {
        if (c)
            c->code = rc;
        return WKIM_OK;
    }
    const struct im_command cmd = { machine_command_id(slot, id), op, in, c };
    if (c)
        c->stage = 0;
    if (im_slot_of(slot)->notices.entry != cmd.id >> 16)
        im_notices_write(im_slot_of(slot), txn, NULL);
    im_slot_of(slot)->notices.entry = cmd.id >> 16;
    if (op == IM_LIST_CHANGE)
        im_kept_before_change(im_slot_of(slot), in);
    im_slot_of(slot)->sweep.commands += op != IM_SWEEP_LIST;
    im_slot_of(slot)->announces = c && op != IM_IMPORT;
    rc = ops[op].apply(im_slot_of(slot), txn, &cmd);
    if (rc != WKIM_EPROTO)
        return rc;
    machine_tell_malformed(im_slot_of(slot), op, in);
    if (c)
        c->code = WKIM_EINVAL;
    return WKIM_OK;
}

static bool machine_applied(void *user, struct wk_slot *slot, uint64_t id, uint16_t op,
                            wkim_slice in, struct wk_call *c)
{
    const struct im_command cmd = { machine_command_id(slot, id), op, in, c };
    (void)user;

    if (im_slot_of(slot)->announcements.n || im_slot_of(slot)->departures.n)
        im_hints_announce(im_slot_of(slot));
    im_notices_send(im_slot_of(slot));
    if (c->code != WKIM_OK || !ops[op].applied)
        return true; /* it was left out, or the rows are all */
    return ops[op].applied(im_slot_of(slot), &cmd);
}

/* ---- prefetching ----------------------------------------------------------------------------- */

/* Finds the reads of any command by applying it to a state and a transaction that are discarded.
 * So apply must change nothing else. */
static void machine_dry_run(struct im_slot *is, uint16_t op, wkim_slice in)
{
    const struct im_command cmd = { .op = op, .in = in };
    struct im_dry_run dry = { { .original = is, .changes = is->changes }, im_channel_want };
    struct im_counters uncounted = { 0 };

    if (machine_state_init(&dry.state, is->im, is->slot, is->channels.seed) != WKIM_OK)
        return;
    dry.state.count = &uncounted;
    dry.state.due = is->due;
    (void)ops[op].apply(&dry.state, wk_prefetch_txn(is->slot), &cmd);
    machine_state_fini(&dry.state);
}

static void machine_prefetch(void *user, struct wk_slot *slot, enum wk_prefetch_for what,
                             uint16_t op, wkim_slice in)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    if (!is->restored.loaded)
        (void)im_restored_get(wk_slot_store(slot), wk_slot_id(slot),
                              &(struct im_restore_state){ .serial = 0 });
    if (!is->restored.loaded)
        (void)im_rehearsal_note(is->im, wk_slot_store(slot), wk_slot_id(slot));
    if (!is->due.loaded)
        (void)im_due_state_get(wk_slot_store(slot), wk_slot_id(slot), &(struct im_due_state){ 0 });
    if (what == WK_PREFETCH_CALL)
        im_prefetch_call(is, op, in);
    else if (what == WK_PREFETCH_LEAD)
        im_prefetch_lead(is);
    else if (what == WK_PREFETCH_ANSWER) /* only of IM_GATHER */
        im_logins_prefetch(is, in);
    else if (op == IM_SEND && what == WK_PREFETCH_COMMAND)
        im_send_apply_prefetch(is, in);
    else if (im_op_in_log(op) && !(im_op_bits(op) & IM_NO_DRY_RUN))
        machine_dry_run(is, op, in);
}

/* ---- what is known of an operation ----------------------------------------------------------- */

static bool machine_frees(uint16_t op, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    struct wk_channel_key key;
    struct im_list_change list;
    uint8_t how;
    size_t n;

    switch (im_op_frees_if(op)) {
    case IM_FREES_LIST:
        return im_list_parse(&list, in, op == IM_SOURCE_SET, &n) == WKIM_OK &&
               (list.op == WKIM_LIST_OP_REMOVE || list.op == WKIM_LIST_OP_CLEAR);
    case IM_FREES_SYSTEM:
        return wk_cursor_u8(&c) == 0;
    case IM_FREES_BINDING:
        (void)wk_cursor_str(&c);
        how = wk_cursor_u8(&c);
        return how == IM_PLUGIN_UNBIND || wk_cursor_str(&c).n == 0;
    case IM_FREES_CONV:
        (void)wk_cursor_str(&c);
        im_channel_key_decode(&c, &key);
        return wk_cursor_u8(&c) == IM_CONV_DROP;
    default:
        return im_op_bits(op) & IM_FREES;
    }
}

/* The channel knows its messages by client_msg_no. */
static bool machine_knows_again(const struct im *im, wkim_slice in)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;

    return im->opt.idempotent && im_send_read(&h, &r, &channel, in) == WKIM_OK &&
           r.client_msg_no.n && !(r.flags & WKIM_FLAG_NO_PERSIST);
}

static enum wk_call_kind machine_kind(void *user, uint16_t op, wkim_slice in)
{
    const uint8_t bits = im_op_bits(op);

    if (bits & IM_READS)
        return WK_CALL_READS;
    if (bits & IM_ASKS)
        return WK_CALL_ASKS;
    if (bits & IM_REPEATS || (bits & IM_REPEATS_NO && machine_knows_again(user, in)))
        return WK_CALL_REPEATS;
    return WK_CALL_CHANGES;
}

/* ---- the slot's rounds ----------------------------------------------------------------------- */

static void machine_batch_end(void *user, struct wk_slot *slot, struct wk_txn *txn)
{
    (void)user;
    im_sent_end_round(im_slot_of(slot), txn);
    im_notices_write(im_slot_of(slot), txn, NULL);
    if (im_slot_of(slot)->changes.dirty)
        im_changes_save(im_slot_of(slot), txn);
}

static void machine_forget_round(struct im_slot *is)
{
    im_fresh_clear(is);
    atomic_store_explicit(&is->new_holes, false, memory_order_release);
    im_events_round_end(is);
    im_round_clear(is);
}

static void machine_forget_rows(struct im_slot *is)
{
    is->mentions = is->replies = is->due.loaded = is->revoked.loaded = false;
    is->changes = (struct im_changes){ 0 };
    im_summaries_reset(is);
    im_sent_forget(is);
    im_push_news_forget(is);
    im_channel_drop_all(is);
}

static void machine_round_end(void *user, struct wk_slot *slot)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    machine_forget_round(is);
    if (is->restored.changed) {
        is->restored.changed = false;
        machine_forget_rows(is);
        im_expiring_reload(is);
        is->keep.vacant.to_ms = is->keep.vacant.added_ms = 0;
    }
    im_channel_trim(is);
    im_tags_expire(is);
}

/* machine_apply() changes channels and what machine_forget_round() drops, nothing else: what it
 * does to streams of events and to the keeper is the same when it comes again. */
static void machine_undo(void *user, struct wk_slot *slot)
{
    struct im_slot *is = im_slot_of(slot);
    (void)user;

    machine_forget_round(is);
    wk_buf_fini(&is->announcements);
    wk_buf_fini(&is->departures);
    wk_buf_fini(&is->notices.items);
    wk_buf_fini(&is->notices.holds);
    im_kept_undo(is);
    machine_forget_rows(is);
    is->restored.loaded = false;
}

/* A replica that has just started cannot deliver older messages again: it would close clients. */
static bool machine_settle(void *user, struct wk_slot *slot, uint64_t mark)
{
    (void)user;
    return im_window_settle(im_slot_of(slot), mark);
}

static bool machine_save(void *user, struct wk_slot *slot)
{
    const bool events = im_events_save(im_slot_of(slot));
    (void)user;

    return im_window_save(im_slot_of(slot)) && events;
}

struct wk_slot_machine im_machine(struct im *im)
{
    return (struct wk_slot_machine){ .open = machine_slot_open,
                                     .close = machine_slot_close,
                                     .lead = machine_slot_lead,
                                     .unlead = machine_slot_unlead,
                                     .handle = machine_handle,
                                     .node_handle = machine_node_handle,
                                     .apply = machine_apply,
                                     .applied = machine_applied,
                                     .batch_end = machine_batch_end,
                                     .round_end = machine_round_end,
                                     .undo = machine_undo,
                                     .settle = machine_settle,
                                     .save = machine_save,
                                     .prefetch = machine_prefetch,
                                     .subject = im_call_subject,
                                     .frees = machine_frees,
                                     .kind = machine_kind,
                                     .wait_ms = im_lease_wait_ms,
                                     .name = im_op_name,
                                     .user = im };
}

int im_new(struct im **out, const struct im_options *opt)
{
    struct im *im = wk_calloc(1, sizeof(*im));
    const uint64_t now_ms = wk_clock_wall_ms(opt->clock);
    uint64_t seed = 0;

    if (!im)
        return WKIM_ENOMEM;
    im->opt = *opt;
    im->shares = wk_shares_of(wk_host_limits());
    im->began_us = wk_clock_now_us(opt->clock);
    im->opt.quotas = opt->quotas ? opt->quotas : wk_quotas;
    im->shards = wk_calloc(opt->n_shards, sizeof(*im->shards));
    int rc = im->shards ? wk_clock_random(opt->clock, &seed, sizeof(seed)) : WKIM_ENOMEM;
    for (uint32_t i = 0; im->shards && i < opt->n_shards; i++) {
        struct im_shard *sh = &im->shards[i];
        wk_map_init(&sh->system_uids, seed + i);
        wk_map_init(&sh->walks, seed + i);
        wk_map_init(&sh->watched, seed + i);
        sh->had.seed = seed;
        wk_list_init(&sh->walks_ready);
        wk_list_init(&sh->arrivals);
        wk_list_init(&sh->told);
        wk_list_init(&sh->mirrors);
        wk_list_init(&sh->system_waiters);
        wk_list_init(&sh->turn_sources);
        sh->system_news.im = im;
        sh->presence = wk_calloc(IM_PRESENCE_CELLS, 1);
        if (!sh->presence ||
            im_cache_new_local(&sh->summaries, seed + i, opt->summary_bytes / opt->n_shards) !=
                WKIM_OK ||
            im_recent_init(&sh->recent, opt->recent_bytes / opt->n_shards, now_ms) != WKIM_OK)
            rc = WKIM_ENOMEM;
    }
    pthread_mutex_init(&im->refused_lock, NULL);
    im_charges_init(im, seed);
    if (im_recent_init(&im->refused, opt->recent_bytes ? WK_REFUSED_BYTES : 0, now_ms) != WKIM_OK)
        rc = WKIM_ENOMEM;
    if (rc != WKIM_OK) {
        im_free(im);
        return WKIM_ENOMEM;
    }
    if (im_keep_new(im) != WKIM_OK || im_expiring_new(im, seed) != WKIM_OK ||
        im_cache_new(&im->zones, seed, im->shares.bytes[WK_FOR_ZONES]) != WKIM_OK ||
        im_cache_new(&im->gaps, seed, im->shares.bytes[WK_FOR_GAPS]) != WKIM_OK ||
        im_cache_new(&im->bookmarks, seed, im->shares.bytes[WK_FOR_BOOKMARKS]) != WKIM_OK ||
        im_paces_new(im, seed, im_send_handle) != WKIM_OK) {
        im_free(im);
        return WKIM_ENOMEM;
    }
    *out = im;
    return WKIM_OK;
}

void im_count(const struct im *im, struct im_counters *out)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++)
        wk_metric_sum(out, &im->shards[i].count, sizeof(*out));
    for (int i = 0; i < WK_BUDGETS; i++)
        out->over_budget[i] += im->over_budget[i];
}

int im_set_cluster(struct im *im, struct wk_cluster *c)
{
    im->opt.cluster = c;
    im->alone = wk_cluster_is_alone(c);
    int rc = im_owners_new(im);
    if (rc == WKIM_OK)
        rc = im_system_new(im);
    if (rc == WKIM_OK)
        rc = im_posts_new(im);
    return rc == WKIM_OK ? im_windows_new(im) : rc;
}

void im_deliveries_stop(struct im *im)
{
    if (!im->alone)
        im_walks_drop_all(im);
}

void im_free(struct im *im)
{
    if (!im)
        return;
    im->ending = true;
    if (im->shards) {
        im_walks_drop_all(im);
        im_keep_free(im);
        im_windows_free(im);
        im_posts_free(im);
        im_deliveries_free(im);
        im_mirrors_free(im);
    }
    im_owners_free(im);
    im_lines_free(im);
    im_cache_free(im->zones);
    im_cache_free(im->gaps);
    im_cache_free(im->bookmarks);
    im_expiring_free(im);
    im_paces_free(im);
    im_source_free(im);
    im_system_free(im);
    wk_free(im->restore_news);
    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        wk_map_fini(&im->shards[i].walks);
        im_subsets_free(im, i);
        im_had_free(&im->shards[i].had);
        wk_free(im->shards[i].presence);
        wk_free(im->shards[i].unrestricted);
        im_cache_free(im->shards[i].summaries);
        im_recent_fini(&im->shards[i].recent);
    }
    im_charges_fini(im);
    im_recent_fini(&im->refused);
    pthread_mutex_destroy(&im->refused_lock);
    wk_free(im->shards);
    wk_free(im);
}
