/* Keeps a repair from bringing back messages that were deleted.
 *
 * A deletion leaves a proof in other tables: a hole, the channel's floor, or the record of an
 * erasure.  A merge ends by removing every message that has such a proof.
 *
 * Messages that were set aside are checked against the same proofs, and then stored through the
 * slot's log, so the slot keeps serving and they get their index rows.
 *
 * The removal of a member leaves no such proof, but every change of a list stamps and recounts the
 * channel's row.  So a member returns if that row shows that it was lost.  Other rows that were set
 * aside, such as tokens, are only listed for review. */
#include "node/recovery/merge.h"

#include <stdlib.h>

#include "cluster/aside.h"
#include "cluster/review.h"
#include "cluster/verify.h"
#include "im/agent_requests.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/heal.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "im/erasure/erasure.h"
#include "im/history_requests.h"
#include "im/import/import.h"
#include "im/message/unfound.h"
#include "node/data.h"
#include "node/task.h"
#include "store/browse.h"

#define BATCH_BYTES 262144

/* ---- the end of a merge ---------------------------------------------------------------------- */

struct sweep {
    struct wk_store *store;
    struct wk_txn *txn;
    uint32_t slot;
    struct wk_channel_key channel;
};

static int merge_delete(void *arg, uint64_t seq, wkim_slice record)
{
    struct sweep *s = arg;

    (void)record;
    wk_message_delete(s->txn, s->slot, &s->channel, seq);
    return wk_txn_bytes(s->txn) < BATCH_BYTES ? WKIM_OK : wk_txn_commit(s->txn, NULL);
}

static int merge_sweep_hole(void *arg, const struct wk_browse_row *row)
{
    struct wk_cursor key = wk_cursor(row->key);
    struct sweep *s = arg;

    im_channel_key_decode(&key, &s->channel);
    const uint64_t seq = wk_cursor_u64(&key);

    if (key.bad)
        return WKIM_OK;
    return wk_message_scan(s->store, s->slot, &s->channel, seq, seq, false, merge_delete, s);
}

/* Readers do not see these messages, but nothing would ever delete them again. */
static int merge_sweep_floor(void *arg, const struct wk_browse_row *row)
{
    struct sweep *s = arg;

    s->channel = row->channel;
    return wk_message_scan(s->store, s->slot, &s->channel, 1, row->u.channel.erased_to, false,
                           merge_delete, s);
}

int wk_merge_settle(void *node, uint32_t slot)
{
    struct sweep s = { .store = ((struct wkim_node *)node)->store, .slot = slot };
    int rc = wk_txn_new(&s.txn, s.store);

    WK_ASSERT(slot < wk_cluster_slot_count(((struct wkim_node *)node)->cluster));
    if (rc == WKIM_OK)
        rc = wk_browse_table(s.store, slot, IM_TABLE_HOLE, merge_sweep_hole, &s);
    if (rc == WKIM_OK)
        rc = wk_browse_table(s.store, slot, WK_TABLE_CHANNEL, merge_sweep_floor, &s);
    if (rc == WKIM_OK)
        rc = wk_numbers_trim_fingerprints(s.store, s.txn, slot);
    if (rc == WKIM_OK)
        rc = im_heal_note_loss(s.store, s.txn, slot,
                               wk_clock_wall_ms(((struct wkim_node *)node)->clock));
    if (rc == WKIM_OK) {
        /* The retention index is a mixture of several, and is built again. */
        wk_row_delete_prefix(s.txn, slot, IM_TABLE_DUE, WK_LIT(""));
        rc = wk_txn_commit(s.txn, NULL);
    }
    wk_txn_free(s.txn);
    return rc;
}

/* ---- messages that were set aside ------------------------------------------------------------ */

/* Messages get their own numbers before any other is appended, which would take them.  The second
 * pass fills those that a new message has passed during the first. */
enum pass { PASS_OWN_NUMBERS, PASS_AGAIN, PASS_NEW_NUMBERS, PASSES };

struct put_back {
    struct wk_task task;
    uint32_t slot;
    enum pass pass;
    struct wk_store *rows; /* of this node, which goes on applying entries */
    struct wk_buf batch;   /* rows of IM_IMPORT */
    /* Of the last message's channel: */
    struct wk_buf channel;  /* its key, encoded */
    struct wk_buf known;    /* int64_t, sorted: the messages that it has, or has lately deleted */
    struct wk_buf appended; /* int64_t: those that this pass appends */
    /* Of the last member's list: */
    struct wk_buf list;       /* the channel's key, encoded, and the kind */
    bool list_is_short;       /* it has fewer rows than the channel's row counts */
    uint64_t list_updated_ms; /* of the channel's row, when that was judged */
    struct wk_review review;
};

static int merge_send(struct put_back *p)
{
    if (!p->batch.n && !p->batch.oom)
        return WKIM_OK;
    WK_ASSERT(!p->task.pending); /* batches reach the log in their order */
    wk_task_send(&p->task, IM_IMPORT, p->slot, &p->batch);
    p->batch = (struct wk_buf)WK_BUF_INIT;
    return wk_task_wait(&p->task, NULL);
}

static int merge_note_id(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct wk_buf *ids = arg;
    struct wk_record record;

    (void)seq;
    if (wk_record_decode(&record, bytes) == WKIM_OK)
        wk_buf_bytes(ids, &record.message_id, sizeof(record.message_id));
    return ids->oom ? WKIM_ENOMEM : WKIM_OK;
}

static int merge_note_tombstone(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_buf *ids = arg;
    struct im_tombstone t;

    (void)key;
    if (im_tombstone_decode(&t, value) == WKIM_OK)
        wk_buf_bytes(ids, &t.message_id, sizeof(int64_t));
    return ids->oom ? WKIM_ENOMEM : WKIM_OK;
}

static int merge_compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(int64_t));
}

static int merge_read_channel(struct put_back *p, const struct wk_channel_key *channel)
{
    struct wk_key k;

    wk_buf_clear(&p->known);
    wk_buf_clear(&p->appended);
    int rc =
        wk_message_scan(p->rows, p->slot, channel, 1, UINT64_MAX, false, merge_note_id, &p->known);

    if (rc == WKIM_OK)
        rc = wk_row_scan(p->rows, p->slot, IM_TABLE_TOMBSTONE,
                         im_key_with_name(&k, channel, WK_LIT("")), WK_LIT(""),
                         merge_note_tombstone, &p->known);
    if (p->known.n)
        qsort(p->known.p, p->known.n / sizeof(int64_t), sizeof(int64_t), merge_compare_ids);
    return rc;
}

/* Whether the channel has or had the message: 1, 0 or an error.  Replicas that differed may have
 * given it different numbers. */
static int merge_is_known(struct put_back *p, const struct wk_channel_key *channel, int64_t id)
{
    struct wk_buf name = WK_BUF_INIT;
    int rc = WKIM_OK;

    im_channel_key_encode(&name, channel->type, channel->id);
    if (!wk_slice_eq(wk_buf_slice(&name), wk_buf_slice(&p->channel)))
        rc = merge_read_channel(p, channel);
    wk_buf_fini(&p->channel);
    p->channel = name;
    if (name.oom || p->appended.oom)
        return WKIM_ENOMEM;
    if (rc != WKIM_OK)
        return rc;
    WK_ASSERT(p->known.n % sizeof(id) == 0 && p->appended.n % sizeof(id) == 0);
    for (size_t at = 0; at < p->appended.n; at += sizeof(id))
        if (merge_compare_ids(p->appended.p + at, &id) == 0)
            return 1;
    return p->known.n &&
           bsearch(&id, p->known.p, p->known.n / sizeof(id), sizeof(id), merge_compare_ids);
}

/* Whether the user has been erased since that time: 1, 0 or an error. */
static int merge_is_erased(struct put_back *p, wkim_slice uid, uint64_t since_ms)
{
    struct wk_buf in = WK_BUF_INIT, answer = WK_BUF_INIT;
    struct im_erasure erasure = { 0 };

    if (!uid.n)
        return 0;
    wk_buf_str(&in, uid);
    wk_task_send(&p->task, IM_ERASURE_GET, IM_ERASURE_SLOT, &in);
    int rc = wk_task_wait(&p->task, &answer);

    if (rc == WKIM_OK)
        rc = im_erasure_decode(&erasure, wk_buf_slice(&answer));
    wk_buf_fini(&answer);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    return !erasure.finished_ms || since_ms <= erasure.finished_ms;
}

/* What this replica has at the message's number. */
enum place { PLACE_DELETED, PLACE_UNCLEAR, PLACE_TAKEN, PLACE_FREE, PLACE_AHEAD };

/* A deleted number may have been another message's.  If a tombstone names the deleted one,
 * merge_is_known tells them apart. */
static int merge_place_in_hole(const struct put_back *p, const struct wk_browse_row *row)
{
    struct wk_buf value = WK_BUF_INIT;
    struct im_tombstone t;
    struct wk_key k;
    const int rc =
        wk_row_get(p->rows, p->slot, IM_TABLE_TOMBSTONE,
                   im_key_with_number(&k, &row->channel, row->seq % IM_MSGNO_WINDOW), &value);
    const bool named = rc == WKIM_OK && im_tombstone_decode(&t, wk_buf_slice(&value)) == WKIM_OK &&
                       t.seq == row->seq;

    wk_buf_fini(&value);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    return named ? PLACE_TAKEN : PLACE_DELETED;
}

/* Returns an enum place, or an error. */
static int merge_find_place(const struct put_back *p, const struct wk_browse_row *row)
{
    struct wk_row_channel channel = { 0 };
    struct wk_buf key = WK_BUF_INIT, value = WK_BUF_INIT;
    uint64_t last = 0;
    int rc = wk_channel_get(p->rows, p->slot, &row->channel, &channel);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = wk_message_last_seq(p->rows, p->slot, &row->channel, channel.retained_from, &last);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    const struct im_bounds bounds = im_bounds_of(&channel, last);

    if (row->seq < bounds.first)
        return PLACE_DELETED;
    if (channel.disband || (bounds.last && bounds.first > bounds.last))
        return PLACE_UNCLEAR; /* the whole history was deleted, as far as the slot knew it */
    if (row->seq > bounds.last)
        return PLACE_AHEAD;
    /* In this order, so that a message that is being deleted is not taken for a free number. */
    const int message = wk_message_get(p->rows, p->slot, &row->channel, row->seq, &value);

    im_hole_key(&key, &row->channel, row->seq);
    rc = key.oom ? WKIM_ENOMEM
                 : wk_row_get(p->rows, p->slot, IM_TABLE_HOLE, wk_buf_slice(&key), &value);
    wk_buf_fini(&key);
    wk_buf_fini(&value);
    if (rc != WKIM_ENOTFOUND)
        return rc == WKIM_OK ? merge_place_in_hole(p, row) : rc;
    if (message == WKIM_OK)
        return PLACE_TAKEN;
    return message == WKIM_ENOTFOUND ? PLACE_FREE : message;
}

static int merge_store(struct put_back *p, const struct wk_browse_row *row, enum place place)
{
    static const uint8_t how[] = { [PLACE_TAKEN] = IM_RECOVERED_APPEND,
                                   [PLACE_FREE] = IM_RECOVERED_FILL,
                                   [PLACE_AHEAD] = IM_RECOVERED_NEXT };
    struct wk_record record;
    int left_out = wk_record_decode(&record, row->u.record) != WKIM_OK;

    /* No deleted message returns, and none gets a new number while its own may still be free. */
    WK_ASSERT(place == PLACE_TAKEN || place == PLACE_FREE || place == PLACE_AHEAD);
    WK_ASSERT(place != PLACE_TAKEN || p->pass == PASS_NEW_NUMBERS);
    if (!left_out)
        left_out = merge_is_known(p, &row->channel, record.message_id);
    if (!left_out)
        left_out = im_unfound_covers(p->rows, p->slot, &record);
    if (!left_out)
        left_out = merge_is_erased(p, record.from_uid, record.timestamp_ms);
    if (left_out)
        return left_out < 0 ? left_out : WKIM_OK;
    if (place == PLACE_TAKEN) /* two files may have it */
        wk_buf_bytes(&p->appended, &record.message_id, sizeof(record.message_id));
    wk_buf_u8(&p->batch, IM_IMPORT_RECOVERED);
    wk_buf_varint(&p->batch, 1 + row->u.record.n);
    wk_buf_u8(&p->batch, how[place]);
    wk_buf_bytes(&p->batch, row->u.record.p, row->u.record.n);
    return p->batch.n < BATCH_BYTES ? WKIM_OK : merge_send(p);
}

/* ---- channels and members that were set aside ------------------------------------------------ */

/* Takes a row of IM_IMPORT, which counts only if the channel still has this updated_ms. */
static int merge_put_if_unchanged(struct put_back *p, const struct wk_channel_key *channel,
                                  uint64_t updated_ms, enum im_import what,
                                  struct wk_buf *fields_take)
{
    struct wk_buf row = WK_BUF_INIT;

    WK_ASSERT(p->pass == PASS_OWN_NUMBERS); /* later, the first pass has changed the channel */
    im_channel_key_encode(&row, channel->type, channel->id);
    wk_buf_u64(&row, updated_ms);
    wk_buf_u8(&row, (uint8_t)what);
    im_channel_key_encode(&row, channel->type, channel->id);
    wk_buf_bytes(&row, fields_take->p, fields_take->n);
    wk_buf_u8(&p->batch, IM_IMPORT_IF_UNCHANGED);
    wk_buf_str(&p->batch, wk_buf_slice(&row));
    p->batch.oom |= row.oom || fields_take->oom;
    wk_buf_fini(&row);
    wk_buf_fini(fields_take);
    return p->batch.n < BATCH_BYTES ? WKIM_OK : merge_send(p);
}

static int merge_count_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    (void)uid, (void)row;
    ++*(uint64_t *)arg;
    return WKIM_OK;
}

/* It is judged once for each list, because the first member that returns recounts it. */
static int merge_judge_list(struct put_back *p, const struct wk_browse_row *row,
                            const struct wk_row_channel *channel)
{
    const uint64_t counted[WK_LIST_KINDS] = { [WK_LIST_SUBSCRIBER] = channel->n_subscribers,
                                              [WK_LIST_ALLOW] = channel->n_allow,
                                              [WK_LIST_DENY] = channel->n_deny };
    struct wk_buf name = WK_BUF_INIT;
    uint64_t rows = 0;
    int rc = WKIM_OK;

    WK_ASSERT(row->list < WK_LIST_KINDS);
    im_channel_key_encode(&name, row->channel.type, row->channel.id);
    wk_buf_u8(&name, row->list);
    if (!wk_slice_eq(wk_buf_slice(&name), wk_buf_slice(&p->list))) {
        rc = wk_member_scan(p->rows, p->slot, &row->channel, row->list, WK_LIT(""),
                            merge_count_member, &rows);
        p->list_is_short = rows < counted[row->list];
        p->list_updated_ms = channel->updated_ms;
    }
    wk_buf_fini(&p->list);
    p->list = name;
    return name.oom ? WKIM_ENOMEM : rc;
}

/* A removal would have left the channel's row newer than the member, and with the right count. */
static int merge_member(struct put_back *p, const struct wk_browse_row *row)
{
    const struct wk_row_member *member = &row->u.member;
    struct wk_row_channel channel = { 0 };
    struct wk_buf fields = WK_BUF_INIT;
    struct wk_row_member present;

    if (row->list < WK_LIST_SUBSCRIBER || row->list > WK_LIST_DENY)
        return WKIM_OK; /* a data source names its members again */
    int rc = wk_channel_get(p->rows, p->slot, &row->channel, &channel);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = merge_judge_list(p, row, &channel);
    const bool was_lost = p->list_is_short || p->list_updated_ms < member->updated_ms;

    if (rc != WKIM_OK || !was_lost || channel.disband)
        return rc;
    rc = wk_member_get(p->rows, p->slot, &row->channel, row->list, row->uid, &present);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    rc = merge_is_erased(p, row->uid, member->created_ms);
    if (rc != 0)
        return rc < 0 ? rc : WKIM_OK;
    wk_buf_u8(&fields, row->list);
    wk_buf_str(&fields, row->uid);
    wk_buf_u64(&fields, member->created_ms);
    wk_buf_u64(&fields, member->updated_ms);
    wk_buf_u64(&fields, member->join_seq);
    wk_buf_u64(&fields, member->id);
    if (member->attributes || member->attribute_changes)
        im_agent_attributes_encode(
            &fields, &(struct im_agent_attributes){ .attributes = member->attributes,
                                                    .changes = member->attribute_changes });
    return merge_put_if_unchanged(p, &row->channel, p->list_updated_ms, IM_IMPORT_MEMBER_ID,
                                  &fields);
}

/* Its flags return, unless it has been given any since.  They come before its members, and so keep
 * an updated_ms of 0. */
static int merge_channel(struct put_back *p, const struct wk_browse_row *row)
{
    struct wk_buf fields = WK_BUF_INIT;

    if (!row->u.channel.exists)
        return WKIM_OK;
    wk_buf_u64(&fields, im_channel_flags(&row->u.channel));
    wk_buf_u64(&fields, row->u.channel.created_ms);
    wk_buf_u64(&fields, 0);
    const struct wk_row_channel *c = &row->u.channel;
    if (c->agent_group)
        im_agent_policy_import(&fields, c->send_ban_direct, c->send_bans_lifted,
                               (struct im_agent_policy){ .max_agent_turns = c->max_agent_turns,
                                                         .max_hop_depth = c->max_hop_depth,
                                                         .changes = c->policy_changes });
    return merge_put_if_unchanged(p, &row->channel, 0, IM_IMPORT_CHANNEL, &fields);
}

/* ---- the passes ------------------------------------------------------------------------------ */

static int merge_row(void *user, const struct wk_aside_row *aside)
{
    struct put_back *p = user;
    struct wk_browse_row row = { .table = aside->key.p[0],
                                 .key = wk_slice(aside->key.p + 1, aside->key.n - 1),
                                 .stored = aside->value };
    const bool last_pass = p->pass == PASS_NEW_NUMBERS;

    if (wk_verify_is_stopping(p->task.node->cluster))
        return WKIM_ESTOPPED;
    if (row.table != WK_TABLE_MESSAGE && last_pass)
        wk_review_add(&p->review, aside->key, aside->value);
    if (row.table >= WK_TABLE_ROW_FIRST || wk_browse_decode(&row) != WKIM_OK)
        return WKIM_OK;
    if (row.table == WK_TABLE_CHANNEL && p->pass == PASS_OWN_NUMBERS)
        return merge_channel(p, &row);
    if (row.table == WK_TABLE_MEMBER && p->pass == PASS_OWN_NUMBERS)
        return merge_member(p, &row);
    if (row.table != WK_TABLE_MESSAGE || !aside->reported)
        return WKIM_OK;
    const int place = merge_find_place(p, &row);

    if (place == PLACE_UNCLEAR && last_pass)
        wk_review_add(&p->review, aside->key, aside->value);
    if (place < PLACE_TAKEN)
        return place < 0 ? place : WKIM_OK;
    if (place == PLACE_TAKEN && !last_pass)
        return WKIM_OK;
    return merge_store(p, &row, (enum place)place);
}

static int merge_pass(struct put_back *p, struct wk_aside_files *files)
{
    int rc = wk_verify_catch_up(p->task.node->cluster, p->slot);

    WK_ASSERT(!p->batch.n); /* this pass judges by rows that have all of the last one */
    wk_buf_clear(&p->channel);
    if (rc == WKIM_OK)
        rc = wk_aside_read(files, merge_row, p);
    return rc == WKIM_OK ? merge_send(p) : rc;
}

int wk_merge_put_back(void *node, uint32_t slot)
{
    struct put_back p = { .task.node = node, .slot = slot, .rows = ((wkim_node *)node)->store };
    struct wk_aside_files files;
    int rc = wk_aside_list(&files, p.task.node->cluster, slot);

    if (rc == WKIM_OK)
        rc = wkim_queue_new(&p.task.queue);
    for (; rc == WKIM_OK && p.pass < PASSES; p.pass++)
        rc = merge_pass(&p, &files);
    if (rc == WKIM_OK) {
        /* The files go only when the slot has answered for every row in them. */
        WK_ASSERT(p.pass == PASSES && !p.batch.n && !p.task.pending);
        wk_review_save(&p.review, p.task.node->cluster, slot);
        rc = wk_aside_retire(&files);
    }
    wkim_queue_free(p.task.queue);
    wk_buf_fini(&files.list);
    wk_buf_fini(&p.batch);
    wk_buf_fini(&p.channel);
    wk_buf_fini(&p.known);
    wk_buf_fini(&p.appended);
    wk_buf_fini(&p.list);
    wk_review_fini(&p.review);
    return rc;
}
