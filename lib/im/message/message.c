/* A SEND on its way: permission, number, row, answer. */
#include "im/message/message.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/heal.h"
#include "im/channel/due.h"
#include "im/channel/mention.h"
#include "im/channel/sent.h"
#include "im/channel/thread.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "im/channel/sleepers.h"
#include "im/channel/summary.h"
#include "im/channel/thread_channels.h"
#include "im/command/command.h"
#include "im/deliver/pace.h"
#include "im/stream_requests.h"
#include "im/message/gate.h"
#include "im/message/internal.h"
#include "im/message/tombstone.h"
#include "im/message/turns.h"
#include "im/outbox.h"
#include "im/remind_requests.h"
#include "im/repeat.h"
#include "im/skipped.h"
#include "store/txn.h"

#define IM_SEND_ANSWERED 0x80 /* stage of a call whose message is not stored (again) */
#define IM_SEND_ROOTLESS 0x81 /* likewise, because its thread has ended */
#define IM_SEND_LOOPS 0x82 /* likewise, because the loop guard refuses it */
#define IM_SEND_LOOPS_REPORTED 0x83 /* and has put a row for the webhook */
#define REMIND_RENEWAL_MESSAGES 128
/* The search for a repeat ends behind so many bytes of other messages with its client_msg_no.  What
 * is not found is stored, so a long message is read in vain a few times at most. */
#define COMPARED_BYTES 65536u
#define COMPARED_PAYLOADS 16u /* and so many times its own payload */

/* ---- messages of the round under way: the store does not show them yet ----------------------- */

void im_fresh_clear(struct im_slot *is)
{
    is->n_fresh = 0;
    if (is->cap_fresh > 4096) {
        wk_free(is->fresh);
        is->fresh = NULL;
        is->cap_fresh = 0;
    }
}

static int message_fresh_add(struct im_slot *is, const struct im_channel *ch, uint64_t seq,
                             size_t at)
{
    if (is->n_fresh == is->cap_fresh) {
        size_t cap = is->cap_fresh ? is->cap_fresh * 2 : 64;
        struct im_fresh *v = wk_realloc(is->fresh, cap * sizeof(*v));
        if (!v)
            return WKIM_ENOMEM;
        is->fresh = v;
        is->cap_fresh = cap;
    }
    is->fresh[is->n_fresh++] = (struct im_fresh){ ch, seq, at };
    return WKIM_OK;
}

/* Whether this very message was sent before: same sender, channel, client_msg_no and payload, to
 * the byte, whether the round has it or the store: another cut into rounds must say the same. */
struct known {
    struct im_slot *is;
    const struct wk_txn *txn;
    const struct im_channel *ch;
    const struct wk_record *r;
    size_t compared; /* bytes */
    uint64_t digest; /* im_tombstone_digest of r; 0: not needed yet */
    bool duplicate;
    uint64_t seq;
    int64_t message_id;
};

static const struct im_fresh *message_find_fresh(const struct known *k, uint64_t seq)
{
    for (size_t i = k->is->n_fresh; i > 0; i--) {
        const struct im_fresh *f = &k->is->fresh[i - 1];
        if (f->ch == k->ch && f->seq == seq)
            return f;
    }
    return NULL;
}

static bool message_was_sent_with(const struct wk_record *old, wkim_slice payload)
{
    uint8_t digest[IM_PAYLOAD_DIGEST_BYTES];

    if (!old->version)
        return wk_slice_eq(old->payload, payload);
    im_payload_digest(digest, payload);
    return wk_slice_eq(old->original_digest, wk_slice(digest, sizeof(digest)));
}

/* The search must end at the same message whether or not the store shows an edit yet.  So listed
 * files, which an edit replaces without a trace, never count. */
static size_t message_size_as_sent(struct wk_record edited)
{
    struct wk_cursor digest = wk_cursor(edited.original_digest);

    if (edited.version)
        edited.payload.n = wk_cursor_u32(&digest);
    edited.version = edited.file_ids.n = 0;
    return wk_record_size(&edited);
}

static bool message_is_same(struct known *k, wkim_slice record)
{
    struct wk_record old;
    const bool valid = wk_record_decode(&old, record) == WKIM_OK;

    k->compared += valid ? message_size_as_sent(old) : record.n;
    if (!valid || !wk_slice_eq(old.client_msg_no, k->r->client_msg_no) ||
        !wk_slice_eq(old.from_uid, k->r->from_uid) || !message_was_sent_with(&old, k->r->payload))
        return false;
    k->message_id = old.message_id;
    return true;
}

static int message_compare_tombstone(struct known *k, uint64_t seq)
{
    struct im_tombstone t;
    const int rc = im_msgno_tombstone(k->is, k->ch, seq, &t);

    if (rc != WKIM_OK)
        return rc;
    if (!k->digest)
        k->digest = im_tombstone_digest(k->r);
    k->duplicate = t.digest == k->digest;
    k->message_id = (int64_t)t.message_id;
    k->seq = seq;
    return k->duplicate;
}

static int message_compare_stored(struct known *k, uint64_t seq)
{
    const struct wk_channel_key key = im_channel_key(k->ch);
    struct wk_buf row = WK_BUF_INIT;
    int rc = WKIM_OK;

    const struct im_fresh *fresh = message_find_fresh(k, seq);
    if (fresh) {
        k->duplicate = message_is_same(k, wk_message_written(k->txn, fresh->at));
    } else {
        rc = wk_message_get(wk_slot_store(k->is->slot), wk_slot_id(k->is->slot), &key, seq, &row);
        k->duplicate = rc == WKIM_OK && message_is_same(k, wk_buf_slice(&row));
    }
    wk_buf_fini(&row);
    k->seq = seq;
    if (rc != WKIM_OK)
        return rc;
    return k->duplicate || k->compared > COMPARED_BYTES + COMPARED_PAYLOADS * k->r->payload.n;
}

/* The tombstone comes first: the store still shows a message that this round has deleted. */
static int message_compare(void *arg, uint64_t seq)
{
    struct known *k = arg;
    const bool trimmed = seq < k->ch->row.retained_from;
    uint64_t from = 0;
    int rc =
        trimmed || seq <= k->ch->row.holed_to ? message_compare_tombstone(k, seq) : WKIM_ENOTFOUND;

    if (rc != WKIM_ENOTFOUND || (trimmed && (rc = im_msgno_floor(k->is, k->ch, &from)) != WKIM_OK))
        return rc;
    return seq < from ? WKIM_ENOTFOUND : message_compare_stored(k, seq);
}

/* ---- on the leader, before the log ----------------------------------------------------------- */

static enum wk_call_result message_refuse(struct wk_call *c, enum im_refusal why,
                                          int64_t message_id)
{
    im_refuse(c, why);
    c->code = WKIM_EDENIED;
    c->number[0] = (uint64_t)message_id;
    c->number[1] = 0;
    return WK_CALL_DONE;
}

static enum wk_call_result message_refuse_sender(struct wk_call *c, enum im_refusal why,
                                                 int64_t message_id)
{
    (void)message_refuse(c, why, message_id);
    /* No wait would help, although the reason of a rate limit suggests that. */
    if (why == IM_REFUSED_LIVE_LONG)
        c->reason = WKIM_REASON_NOT_ALLOW_SEND;
    return WK_CALL_DONE;
}

/* What im_send_read did not let pass. */
static enum wk_call_result message_refuse_unread(struct wk_call *c, int code,
                                                 const struct wk_record *r)
{
    return code == WKIM_ETOOBIG ? message_refuse(c, IM_REFUSED_ID_LONG, r->message_id)
                                : message_refuse(c, IM_REFUSED_MALFORMED, 0);
}

enum wk_call_result im_send_peer_admit(struct im_slot *is, struct wk_call *c,
                                       const struct im_known *known)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;

    int rc = im_send_read(&h, &r, &channel, wk_blob_slice(c->in));
    if (rc != WKIM_OK)
        return message_refuse_unread(c, rc, &r);
    const enum im_refusal why = im_permit_peer(is, &channel, r.from_uid, known);
    c->number[1] = why == IM_PERMITTED && im_privacy_applies(is, &channel, r.from_uid);
    im_channel_trim(is);
    if (why != IM_PERMITTED)
        return message_refuse(c, why, r.message_id);
    c->number[0] = wk_cluster_slot_of(wk_slot_cluster(is->slot), channel.base);
    c->confirmed = true; /* a yes may be a moment old, a no may not */
    return WK_CALL_DONE;
}

bool im_send_goes_on(struct wk_cluster *cl, struct wk_call *c)
{
    if (c->op != IM_SEND_PEER || c->code != WKIM_OK || c->number[0] >= wk_cluster_slot_count(cl))
        return false;
    c->op = c->number[1] ? IM_SEND_IF_KNOWN : IM_SEND;
    c->slot = (uint32_t)c->number[0];
    wk_call_send(cl, c);
    return true;
}

/* Bits of the command, so that every replica writes the same rows whatever its configuration. */
static uint8_t message_leader_bits(const struct im_slot *is, uint8_t bits,
                                   const struct wk_record *r, const struct im_known *known)
{
    bits &= (uint8_t)~(IM_SEND_NOTIFY | IM_SEND_OFFLINE | IM_SEND_SOURCE | IM_SEND_QUIET |
                       IM_SEND_ONCE);
    if (is->im->opt.conversations_off)
        bits |= IM_SEND_QUIET;
    if (is->im->opt.idempotent)
        bits |= IM_SEND_ONCE;
    if (im_pending_wanted(is->im, IM_PENDING_NOTIFY))
        bits |= IM_SEND_NOTIFY;
    const bool is_unreported = is->im->opt.version3 && r->flags & WKIM_FLAG_SYNC_ONCE;
    if (im_pending_wanted(is->im, IM_PENDING_OFFLINE) && !is_unreported &&
        r->channel_type != WKIM_CHANNEL_AGENT)
        bits |= IM_SEND_OFFLINE;
    if (known && known->members)
        bits |= IM_SEND_SOURCE;
    return bits;
}

bool im_message_calls_for_attention(const struct wk_record *r)
{
    return (r->flags & (WKIM_FLAG_RED_DOT | WKIM_FLAG_SYNC_ONCE)) == WKIM_FLAG_RED_DOT &&
           r->channel_type != WKIM_CHANNEL_LIVE && r->channel_type != WKIM_CHANNEL_AGENT;
}

/* Puts the channel into the queue of reminders (remind/README), in the log entry of the message.
 * A row that is there already is only renewed now and then, to keep the scan of its check short. */
static void message_remind_later(struct im_slot *is, struct im_channel *ch)
{
    const uint64_t period_ms = im_remind_period_ms(is->im->opt.unread_after_ms);
    const uint64_t since_ms = wk_slot_shard(is->slot)->wall_ms / period_ms * period_ms;
    struct wk_buf in = WK_BUF_INIT;

    if (ch->reminds_ms == since_ms + period_ms &&
        (uint32_t)ch->last_seq - ch->reminds_seq < REMIND_RENEWAL_MESSAGES)
        return;
    ch->reminds_seq = (uint32_t)ch->last_seq;
    im_remind_period_encode(&in, &(struct im_remind_period){ .until_ms = since_ms + period_ms,
                                                             .key = im_channel_key(ch),
                                                             .since_ms = since_ms,
                                                             .least_seq = ch->last_seq + 1 });
    if (!in.oom)
        im_propose_ahead(is, IM_REMIND_LATER, wk_buf_slice(&in));
    wk_buf_fini(&in);
}

/* A stream's timeout runs from its message, so its row goes into the log just ahead; it times out
 * too if the message is not stored after all.  True: the row has taken over the notification. */
static bool message_open_stream(struct im_slot *is, const struct wk_record *r, bool push)
{
    const struct im_options *o = &is->im->opt;
    struct wk_buf in = WK_BUF_INIT;

    if (!(r->setting & WKIM_SETTING_STREAM) || !r->client_msg_no.n || !o->event_quiet_ms)
        return false;
    const struct im_stream_open row = { .key = { r->channel_type, r->channel_id },
                                        .message_id = (uint64_t)r->message_id,
                                        .written_ms = im_wall_ms(is->im),
                                        .push = push,
                                        .client_msg_no = r->client_msg_no };
    im_stream_open_encode(&in, &row);
    const bool opened = !in.oom;
    if (opened)
        im_propose_ahead(is, IM_STREAM_OPEN, wk_buf_slice(&in));
    wk_buf_fini(&in);
    return opened && row.push;
}

static void message_mark(struct im_slot *is, struct im_channel *ch, uint8_t *request,
                         const struct im_send_head *h, const struct wk_record *r,
                         const struct im_known *known)
{
    const bool to_list = h->bits & IM_SEND_LIST;

    if (is->im->opt.unread_after_ms && !to_list && im_message_calls_for_attention(r) &&
        wk_slice_eq(r->channel_id, im_channel_id(ch)))
        message_remind_later(is, ch);
    request[0] = message_leader_bits(is, h->bits, r, known);
    if (ch->row.open && !to_list)
        request[0] &= (uint8_t)~IM_SEND_OFFLINE;
    if (im_files_doubt_time(is->im, r->payload, r->file_ids))
        request[h->record.p - request] |= WK_RECORD_TIME_IN_DOUBT;
    const bool push =
        im_pending_wanted(is->im, IM_PENDING_PUSH) && im_message_calls_for_attention(r);
    const bool deferred = message_open_stream(is, r, push);
    if ((push && !deferred) != h->push)
        request[1] ^= IM_SEND_PUSH;
}

/* row: of the webhooks, 0 without. */
static void message_note_sent(struct im_slot *is, const struct wk_record *r, uint64_t row)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    struct im_recent *recent = &is->im->shards[s->index].recent;

    if (recent->words)
        im_recent_sent_put(recent,
                           &(struct im_recent_sent){ .message_id = r->message_id,
                                                     .wall_ms = s->wall_ms,
                                                     .no_hash = im_recent_no(r->client_msg_no),
                                                     .seq = r->message_seq,
                                                     .row = row,
                                                     .sender = im_presence_hash(r->from_uid),
                                                     .channel_type = r->channel_type,
                                                     .id = r->channel_id });
}

static void message_count_api(struct im_slot *is, const struct im_send_head *h,
                              const struct wk_record *r)
{
    if (!(h->bits & IM_SEND_API))
        return;
    wk_count(&is->count->api_in[im_type_index(r->channel_type)], 1);
    wk_count(&is->count->api_in_bytes, r->payload.n);
}

/* 0: none is known.  ch: of the id without the command suffix, or the parent of a thread. */
static uint64_t message_least_seq(struct im_slot *is, struct im_channel *ch,
                                  const wkim_channel_id *id, const struct wk_record *r)
{
    const bool is_other = id->command || r->channel_type != ch->type;

    if (r->flags & WKIM_FLAG_NO_PERSIST ||
        (is_other && im_channel_get(is, r->channel_type, r->channel_id, &ch) != WKIM_OK))
        return 0;
    return ch->last_seq + 1;
}

static enum im_refusal message_permit(struct im_slot *is, struct im_channel *ch,
                                      const wkim_channel_id *id, const struct wk_record *r,
                                      const struct im_send_head *h, const struct im_known *known)
{
    const bool trusted =
        h->bits & IM_SEND_API || im_is_system(is->im, wk_slot_shard(is->slot)->index, r->from_uid);

    /* Of type 13, an id that is no thread's and that no channel has yet is a slip. */
    if (ch->type == WKIM_CHANNEL_THREAD && !ch->row_stored && !ch->last_seq &&
        !(known && known->members))
        return IM_REFUSED_THREAD_ID;
    const enum im_refusal why = im_may(
        &(struct im_actor){ is, ch, id, &ch->row, known, r->from_uid, trusted }, WKIM_ACTION_SEND);
    return why == IM_PERMITTED && h->root_seq == IM_ROOT_NONE ? IM_REFUSED_THREAD_ROOT : why;
}

/* Whether a permitted SEND waits for its charge or for conversation rows.  Both may refuse it. */
static bool message_waits(struct im_slot *is, struct im_channel *ch, const wkim_channel_id *id,
                          const struct wk_record *r, const struct im_known *known,
                          const struct wk_quota *q, enum im_refusal *why)
{
    const struct im_actor sender = { .is = is, .ch = ch, .id = id, .known = known,
                                     .uid = r->from_uid };

    if (q->budgets[WK_BUDGET_NEW_CHATS] && im_new_chat_waits(&sender, q, why))
        return true;
    if (*why != IM_PERMITTED || r->flags & WKIM_FLAG_NO_PERSIST)
        return false;
    const enum im_rows rows = known->settle(is, ch, known, q);
    if (rows == IM_ROWS_REFUSED)
        *why = IM_REFUSED_VISITORS_ROWS;
    return rows == IM_ROWS_COMING;
}

static int message_compare_early(void *known, uint64_t seq)
{
    const int rc = message_compare(known, seq);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc; /* only apply() may forget it */
}

/* Looks before the log for the stored message that k->r repeats.  Sets k->duplicate. */
static int message_find_repeated(struct known *k, struct im_channel *ch)
{
    const struct wk_record *r = k->r;

    k->ch = ch;
    if (!im_repeat_is_possible(k->is->im, r))
        return WKIM_OK;
    const int rc = im_msgno_find_early(k->is, ch, r->client_msg_no, message_compare_early, k);
    return rc < 0 ? rc : WKIM_OK;
}

/* Apply does not look beyond a skip, so the leader answers such a repeat.  The skip may also be
 * taken by a send that is still on its way through the log.  Returns whether it has answered. */
static bool message_answer_across_skip(struct im_slot *is, struct wk_call *c,
                                       const struct wk_record *r)
{
    struct known k = { .is = is, .r = r };
    struct im_channel *ch;

    if (!is->restored.state.skip || !im_repeat_is_possible(is->im, r))
        return false;
    c->code = im_channel_get(is, r->channel_type, r->channel_id, &ch);
    if (c->code == WKIM_OK && (ch->msgnos.before_skip || im_skip_may_be_due(is, ch)))
        c->code = message_find_repeated(&k, ch);
    if (c->code == WKIM_OK && !k.duplicate)
        return false;
    c->reason = k.duplicate ? WKIM_REASON_SUCCESS : 0;
    c->number[0] = (uint64_t)(k.duplicate ? k.message_id : r->message_id);
    c->number[1] = k.duplicate ? k.seq : 0;
    return true;
}

/* A class that has used up its read budget finds nothing, and keeps its refusal. */
enum wk_call_result im_send_find_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;
    struct im_channel *ch;
    struct known k = { .is = is, .r = &r };

    c->code = im_send_read(&h, &r, &channel, wk_blob_slice(c->in));
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    const struct wk_quota *quota = im_quota_of_send(is->im, &h, &r);
    if (quota->read_share && !im_budget_may_read(is, quota))
        return WK_CALL_DONE;
    const uint64_t read_before = is->read_bytes, began_us = wk_clock_now_us(is->im->opt.clock);
    c->code = im_channel_get(is, r.channel_type, r.channel_id, &ch);
    if (c->code == WKIM_OK)
        c->code = message_find_repeated(&k, ch);
    if (quota->read_share)
        im_budget_has_read(is, quota, is->read_bytes - read_before + k.compared,
                           wk_clock_now_us(is->im->opt.clock) - began_us);
    c->number[0] = k.duplicate ? (uint64_t)k.message_id : 0;
    c->number[1] = k.duplicate ? k.seq : 0;
    im_channel_trim(is);
    return WK_CALL_DONE;
}

/* Takes a permitted SEND through the gate of a room.  The repeat of a stored message is free. */
static enum im_refusal message_pay_live(struct im_slot *is, struct im_channel *ch,
                                        const struct wk_record *r, bool api)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct known known = { .is = is, .r = r };

    if (wk_slice_eq(r->channel_id, key.id) && message_find_repeated(&known, ch) == WKIM_OK &&
        known.duplicate)
        return IM_PERMITTED;
    const size_t bytes = im_copy_bytes(r);
    return im_gate_pass(is, ch, &(struct im_content){ r->from_uid, bytes, bytes, .backend = api });
}

/* Delivers an unstored message. */
static void message_pass(struct im_slot *is, struct im_channel *ch, struct wk_blob *send,
                         const struct im_send_head *h, const wkim_channel_id *id,
                         const struct wk_record *r, bool typing)
{
    const struct im_offline_row row = { .cls = im_class_of_channel(is->im, r->channel_type, id),
                                        .unwanted = typing || is->im->opt.version3 };

    if (typing && !(h->bits & IM_SEND_API) &&
        (ch->row.open || !im_typing_is_due(is, ch, r->from_uid)))
        return;
    if (r->setting & WKIM_SETTING_STREAM && !typing)
        im_anchor_passed(is, r, h->bits & IM_SEND_API);
    message_note_sent(is, r, 0);
    im_fanout(is, ch, NULL, send, h, id, &row, false);
}

enum wk_call_result im_send_admit(struct im_slot *is, struct wk_call *c,
                                  const struct im_known *known)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;
    struct im_channel *ch;

    int rc = im_send_read(&h, &r, &channel, wk_blob_slice(c->in));
    if (rc != WKIM_OK)
        return message_refuse_unread(c, rc, &r);
    const struct wk_quota *quota = im_quota_of_send(is->im, &h, &r);
    const uint64_t read_before = is->read_bytes;
    const uint64_t began_us = quota->read_share ? wk_clock_now_us(is->im->opt.clock) : 0;
    if (quota->read_share && !im_budget_may_read(is, quota))
        return message_refuse(c, IM_REFUSED_VISITORS_READS, r.message_id);
    /* Commands and threads obey the flags and lists of the channel they belong to. */
    if (im_channel_get(is, channel.channel_type, channel.base, &ch) != WKIM_OK)
        return message_refuse(c, IM_REFUSED_CHANNEL_UNREADABLE, r.message_id);
    enum im_refusal why = message_permit(is, ch, &channel, &r, &h, known);
    const unsigned receivers = 1u << IM_SOURCE_SUBSCRIBERS | 1u << IM_SOURCE_DENY;
    if (why == IM_PERMITTED && known && known->failed & receivers)
        why = IM_REFUSED_SOURCE_SILENT; /* It is not known who may be told of the message. */
    const struct im_members *told = known ? known->lists[WK_LIST_SUBSCRIBER] : NULL;
    const struct im_pace_send send = { c, r.message_id, im_channel_key(ch),
                                       im_fanout_size(ch, told), quota };
    const enum im_pace_verdict pace = why == IM_PERMITTED ? im_pace_check(is, &send) : IM_PACE_GOES;
    if (pace == IM_PACE_WAITS)
        return WK_CALL_PENDING;
    if (pace == IM_PACE_FULL)
        why = IM_REFUSED_FANOUT_BEHIND;
    const bool typing = r.flags & WKIM_FLAG_NO_PERSIST && im_typing_is(is->im, &channel, &r);
    const bool waits = why == IM_PERMITTED && known && !typing &&
                       message_waits(is, ch, &channel, &r, known, quota, &why);
    const bool pays = quota->shed_first && !waits;
    if (why == IM_PERMITTED && pays && (why = im_permit_msgno(is, ch, &r)) == IM_PERMITTED)
        why = im_budget_pay(is, quota, ch, told, &r);
    if (quota->read_share) {
        im_budget_pay_list(is, quota, ch);
        im_budget_has_read(is, quota, is->read_bytes - read_before,
                           wk_clock_now_us(is->im->opt.clock) - began_us);
    }
    if (waits)
        return IM_SEND_WAITS;
    if (why == IM_PERMITTED && ch->row.open && !(h.bits & IM_SEND_LIST) && !typing)
        why = message_pay_live(is, ch, &r, h.bits & IM_SEND_API);
    if (why == IM_PERMITTED && ch->row.agent_group && !channel.command)
        why = im_turn_mark(is, ch, c, &h, &r, &channel);
    message_count_api(is, &h, &r);
    if (why != IM_PERMITTED || message_answer_across_skip(is, c, &r)) {
        im_channel_trim(is);
        return why == IM_PERMITTED ? WK_CALL_DONE : message_refuse_sender(c, why, r.message_id);
    }
    c->reason = WKIM_REASON_SUCCESS;
    wk_record_patch(c->in->p + (h.record.p - c->in->p), message_least_seq(is, ch, &channel, &r),
                    wk_slot_shard(is->slot)->wall_ms);
    if (r.flags & WKIM_FLAG_NO_PERSIST) {
        c->number[0] = (uint64_t)r.message_id;
        c->number[1] = 0;
        c->confirmed = true; /* it was sent, whoever leads */
        message_pass(is, ch, c->in, &h, &channel, &r, typing);
        im_channel_trim(is);
        return WK_CALL_DONE;
    }
    im_mentions_expect(is, r.payload);
    im_replies_expect(is, r.topic);
    message_mark(is, ch, c->in->p, &h, &r, known);
    im_pace_propose(is, &send);
    const struct wk_channel_key stored = { r.channel_type, r.channel_id };
    im_checkpoint_if_due(is, channel.command || h.in_thread ? im_channel_peek(is, &stored) : ch);
    im_channel_trim(is);
    return WK_CALL_PROPOSE;
}

/* ---- apply ----------------------------------------------------------------------------------- */

/* The first message of a pair makes the conversations of both sides. */
static void message_first(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                          struct im_channel *ch, const wkim_channel_id *name,
                          const struct wk_record *r, struct wk_call *c)
{
    struct im_effect_spec e = { .kind = IM_EFFECT_ENSURE, .key = im_channel_key(ch),
                                .now_ms = r->timestamp_ms };
    struct wk_buf uids = WK_BUF_INIT;

    if (ch->row.conversations || ch->type == WKIM_CHANNEL_AGENT || name->n_uids == 0)
        return;
    im_named_put(&uids, name);
    e.read_seq = ch->row.renewed ? r->message_seq - 1 : 0;
    e.bits = (uint8_t)((ch->row.hidden_to[0] ? IM_ENSURE_FIRST_ERASED : 0) |
                       (ch->row.hidden_to[1] ? IM_ENSURE_SECOND_ERASED : 0));
    ch->row.conversations = true;
    im_channel_save(is, txn, ch);
    if (uids.n) {
        im_outbox_put(is, txn, id, &e, wk_buf_slice(&uids));
        if (c)
            c->stage |= 1;
    }
    if (uids.oom)
        wk_txn_fail(txn, WKIM_ENOMEM); /* or a conversation would be missing for ever */
    wk_buf_fini(&uids);
}

int im_message_put(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                   const struct wk_record *r, wkim_slice bytes, enum im_origin origin)
{
    struct wk_channel_key key = im_channel_key(ch);
    const size_t at = wk_txn_bytes(txn);

    wk_message_put(txn, wk_slot_id(is->slot), &key, r->message_seq, bytes);
    IM_CHANGED(is, txn, .kind = IM_CHANGE_MESSAGE, .channel = key, .seq = r->message_seq,
               .added = r);
    int rc = im_msgno_add(is, txn, ch, r->message_seq, r->client_msg_no, bytes.n);
    if (rc == WKIM_OK && r->client_msg_no.n)
        rc = message_fresh_add(is, ch, r->message_seq, at);
    if (rc == WKIM_OK && r->expire_s)
        rc = im_expiry_put(is, txn, r);
    if (rc == WKIM_OK)
        rc = im_mentions_put(is, txn, ch, r);
    if (rc == WKIM_OK)
        rc = im_replies_put(is, txn, ch, r);
    if (rc == WKIM_OK)
        rc = im_files_put(is, txn, ch, r, origin);
    if (rc == WKIM_OK && r->from_uid.n && !wk_slice_eq(r->from_uid, WK_LIT(WKIM_SYSTEM_UID)))
        rc = im_sent_note(is, txn, ch, r);
    if (rc != WKIM_OK)
        return rc;
    im_due_append(is, txn, ch, r->message_seq);
    ch->last_seq = r->message_seq;
    ch->newest = im_newest_of(r);
    im_summary_appended(is, &key, r);
    im_sleepers_wake(is, txn, ch, r->timestamp_ms);
    wk_count(&is->count->stored, 1);
    wk_count(&is->count->stored_bytes, r->payload.n);
    return WKIM_OK;
}

/* The command holds the least number that it can get, or the one that it got in a round that
 * failed.  That is ahead only where a repair has left entries out: those behind them keep the
 * numbers that clients and later commands know. */
static int message_store(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                         struct wk_record *r, uint8_t *bytes, size_t n, enum im_origin origin)
{
    const struct wk_channel_key key = im_channel_key(ch);
    uint64_t skip = 0;
    int rc = im_skip_may_be_due(is, ch) ? im_skip_take(is, txn, ch, &skip) : WKIM_OK;

    if (rc == WKIM_OK && skip) {
        im_summary_drop(is, &key);
        rc = im_msgno_skip(is, ch, skip);
    }
    if (rc != WKIM_OK)
        return rc;
    if (r->message_seq <= ch->last_seq + skip || r->message_seq > INT64_MAX)
        r->message_seq = ch->last_seq + skip + 1;
    wk_record_patch(bytes, r->message_seq, r->timestamp_ms);
    return im_message_put(is, txn, ch, r, wk_slice(bytes, n), origin);
}

/* Returns what apply does if a thread cannot be linked. */
static int message_leave_out_reply(struct wk_call *c, int rc, int64_t message_id)
{
    if (c && rc == WKIM_ENOTFOUND) {
        c->number[0] = (uint64_t)message_id;
        c->stage = IM_SEND_ROOTLESS;
    }
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Passes the loop guard.  `bytes` are the copy of the record `given` that will be stored.  It
 * returns 1 if the message is refused. */
static int message_take_turn(struct im_turn turn, const struct im_command *cmd, wkim_slice given,
                             uint8_t *bytes)
{
    const wkim_slice routing = turn.message->routing;

    turn.command_id = cmd->id;
    turn.routing = routing.n ? bytes + (routing.p - given.p) : NULL;
    const int result = im_turn_take(&turn);
    if (result > IM_TURN_TAKEN && cmd->call) {
        cmd->call->number[0] = (uint64_t)turn.message->message_id;
        cmd->call->stage = result == IM_TURN_REPORTED ? IM_SEND_LOOPS_REPORTED : IM_SEND_LOOPS;
    }
    return result > IM_TURN_TAKEN ? 1 : result;
}

int im_send_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_call *c = cmd->call;
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;
    struct im_channel *ch;
    struct wk_channel_key key;
    struct known k = { .is = is, .txn = txn, .r = &r };

    /* With a waiting call its own bytes are numbered in place: they are what is stored and sent. */
    int rc = im_send_read(&h, &r, &channel, c ? wk_blob_slice(c->in) : cmd->in);
    if (rc != WKIM_OK) {
        if (c) {
            (void)message_refuse_unread(c, rc, &r);
            c->stage = IM_SEND_ANSWERED;
        }
        return WKIM_OK;
    }
    rc = im_channel_get(is, r.channel_type, r.channel_id, &ch);
    key = (struct wk_channel_key){ r.channel_type, r.channel_id };
    if (rc == WKIM_OK && r.client_msg_no.n && h.bits & IM_SEND_ONCE) {
        k.ch = ch;
        rc = im_msgno_find(is, ch, r.client_msg_no, message_compare, &k);
    }
    if (rc < 0)
        return rc;
    if (k.duplicate) {
        if (c) {
            c->number[0] = (uint64_t)k.message_id;
            c->number[1] = k.seq;
            c->stage = IM_SEND_ANSWERED;
        }
        return WKIM_OK;
    }
    if (h.in_thread && (rc = im_thread_link(is, txn, ch, h.root_seq)) != WKIM_OK)
        return message_leave_out_reply(c, rc, r.message_id);
    struct wk_blob *send = c ? wk_blob_ref(c->in) : wk_blob_copy(cmd->in.p, cmd->in.n);
    const size_t at = (size_t)(h.record.p - (c ? c->in->p : cmd->in.p));
    const enum im_origin origin = h.bits & IM_SEND_API ? IM_FROM_BACKEND : IM_FROM_USER;
    rc = send ? WKIM_OK : WKIM_ENOMEM;
    if (rc == WKIM_OK && im_turn_counts(ch, &r))
        rc = message_take_turn(
            (struct im_turn){ .is = is, .txn = txn, .chat = ch, .id = &channel, .message = &r },
            cmd, h.record, send->p + at);
    if (rc == WKIM_OK)
        rc = message_store(is, txn, ch, &r, send->p + at, h.record.n, origin);
    if (rc == WKIM_OK && (h.bits & (IM_SEND_NOTIFY | IM_SEND_OFFLINE) || h.push))
        rc = im_pending_message(is, txn, cmd->id, &h, &key, r.message_seq);
    if (rc == WKIM_OK) {
        if (c) {
            c->number[0] = (uint64_t)r.message_id;
            c->number[1] = r.message_seq;
            c->stage = 0;
        }
        if (channel.command)
            rc = im_command_rows(is, txn, cmd->id, ch, &channel, &r, &h, c);
        else if (!(h.bits & IM_SEND_QUIET) && !h.in_thread)
            message_first(is, txn, cmd->id, ch, &channel, &r, c);
    }
    if (rc == WKIM_OK)
        im_kept_add(is, cmd->id, send);
    wk_blob_unref(send);
    return rc < 0 ? rc : WKIM_OK;
}

static void message_tell_rows(struct im_slot *is, const struct im_send_head *h,
                              const struct wk_record *r, const struct im_offline_row *row)
{
    const struct im_options *o = &is->im->opt;
    const uint32_t slot = wk_slot_id(is->slot);

    if (h->bits & IM_SEND_NOTIFY) {
        if (o->on_message_row)
            o->on_message_row(o->user, slot, IM_PENDING_NOTIFY, row->cls, row->id, r);
        im_pending_tell(is, IM_PENDING_NOTIFY, row->cls);
    }
    if (h->push && o->on_message_row)
        o->on_message_row(o->user, slot, IM_PENDING_PUSH, row->cls, row->id, r);
    if (h->push && o->on_push_row)
        o->on_push_row(o->user, slot, row->cls, row->id);
}

bool im_send_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_call *c = cmd->call;
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id channel;
    struct im_channel *ch;

    if (c->stage >= IM_SEND_ANSWERED) {
        if (c->stage == IM_SEND_LOOPS_REPORTED)
            im_pending_tell(is, IM_PENDING_LOOP, WK_CLASS_USER);
        if (c->stage == IM_SEND_ROOTLESS)
            (void)message_refuse(c, IM_REFUSED_THREAD_ROOT, (int64_t)c->number[0]);
        else if (c->stage != IM_SEND_ANSWERED)
            (void)message_refuse(c, IM_REFUSED_AGENT_LOOP, (int64_t)c->number[0]);
        im_pace_cancel(is, c);
        return true;
    }
    if (im_send_read(&h, &r, &channel, wk_blob_slice(c->in)) != WKIM_OK)
        return im_outbox_applied(is, cmd);
    struct im_offline_row row = { .cls = im_class_of_channel(is->im, r.channel_type, &channel),
                                  .id = cmd->id };
    message_tell_rows(is, &h, &r, &row);
    if (im_channel_get(is, channel.channel_type, channel.base, &ch) == WKIM_OK) {
        message_note_sent(is, &r, h.bits & (IM_SEND_NOTIFY | IM_SEND_OFFLINE) ? cmd->id : 0);
        im_kept_announce(is, cmd->id, &r);
        const struct im_options *o = &is->im->opt;
        if (h.bits & IM_SEND_OFFLINE && o->on_offline_row)
            row.ticket = o->on_offline_row(o->user, wk_slot_id(is->slot), row.cls, row.id);
        if (is->heal)
            im_heal_hurry(is, ch);
        im_fanout(is, ch, NULL, c->in, &h, &channel, &row, false);
    }
    return im_outbox_applied(is, cmd);
}
