/* A stored reminder: the row that the webhook waits for, and the row that prevents a second one. */
#include "im/remind/remind.h"
#include "base/hex.h"
#include "im/channel/revision.h"
#include "im/event/event.h"
#include "im/message/message.h"
#include "im/remind_requests.h"

#define DIGEST_BYTES 16
#define OLDER_BYTES_MAX 65536 /* Beyond this, a reminder names no further message. */

/* The key has a digest, so that an erasure need not look for the uid in every slot. */
static wkim_slice rows_reminded_key(struct wk_key *k, const struct wk_channel_key *key,
                                    wkim_slice uid)
{
    uint8_t digest[IM_PAYLOAD_DIGEST_BYTES];

    im_payload_digest(digest, uid);
    return im_key_with_name(k, key, wk_slice(digest + sizeof(digest) - DIGEST_BYTES, DIGEST_BYTES));
}

static uint64_t rows_seq_of(const struct wk_buf *row)
{
    struct wk_cursor at = wk_cursor(wk_buf_slice(row));

    return wk_cursor_u64(&at);
}

int im_reminded_get(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t *seq)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REMINDED,
                              rows_reminded_key(&k, key, uid), &row);

    *seq = rows_seq_of(&row);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static bool rows_decode_put(struct im_remind_put *put, struct im_reminder *reminder, wkim_slice in)
{
    if (im_remind_put_decode(put, in) != WKIM_OK)
        return false;
    struct wk_cursor at = wk_cursor(put->reminder);
    return im_reminder_take(reminder, &at) && !wk_cursor_left(&at) &&
           reminder->key.id.n <= WK_ID_BYTES_MAX;
}

int im_remind_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_remind_put put;
    struct im_reminder reminder;
    struct wk_key k;

    if (!rows_decode_put(&put, &reminder, cmd->in))
        return WKIM_EPROTO;
    const wkim_slice key = rows_reminded_key(&k, &reminder.key, reminder.uid);
    int rc = im_row_get(is, IM_TABLE_REMINDED, key, &row);
    const bool applies = rc == WKIM_OK && rows_seq_of(&row) == put.previous_seq;
    const bool reminds = applies && reminder.seqs.n;

    wk_buf_clear(&row);
    if (reminds) {
        wk_buf_u64(&row, wk_cursor_u64(&reminder.seqs.items));
        im_pending_put(is, txn, IM_PENDING_UNREAD, cmd->id, put.reminder);
    }
    if (applies)
        rc = im_row_put(is, txn, IM_TABLE_REMINDED, key, &row);
    if (cmd->call)
        cmd->call->stage = reminds;
    wk_buf_fini(&row);
    return rc;
}

bool im_remind_put_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_remind_put put;
    struct im_reminder reminder;

    if (!cmd->call->stage || !rows_decode_put(&put, &reminder, cmd->in))
        return true;
    const wkim_channel_id id = im_key_id(&reminder.key);
    im_pending_tell(is, IM_PENDING_UNREAD, im_class_of_channel(is->im, reminder.key.type, &id));
    return true;
}

/* Appends (str record)*, newest first. */
static int rows_put_messages(struct im_slot *is, struct im_reminder *reminder, struct wk_buf *out)
{
    struct wk_buf record = WK_BUF_INIT;
    struct wk_record r;
    int rc = WKIM_OK;

    for (uint64_t i = 0; rc == WKIM_OK && i < reminder->seqs.n && out->n < OLDER_BYTES_MAX; i++) {
        wk_buf_clear(&record);
        rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &reminder->key,
                            wk_cursor_u64(&reminder->seqs.items), &record);
        if (rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&record)) != WKIM_OK)
            rc = WKIM_ENOTFOUND;
        if (rc == WKIM_OK)
            rc = im_events_show_answer(is, &record, &r);
        if (rc == WKIM_OK)
            wk_buf_str(out, wk_buf_slice(&record));
        if (rc == WKIM_ENOTFOUND)
            rc = WKIM_OK;
    }
    wk_buf_fini(&record);
    return out->oom ? WKIM_ENOMEM : rc;
}

/* Appends nothing if all of its messages are gone. */
static int rows_put_item(struct im_slot *is, wkim_slice row, struct wk_buf *out)
{
    struct wk_buf messages = WK_BUF_INIT;
    struct im_reminder reminder;

    if (im_reminder_decode(&reminder, row) != WKIM_OK)
        return WKIM_OK;
    const int rc = rows_put_messages(is, &reminder, &messages);
    if (messages.n) {
        uint8_t digest[IM_PAYLOAD_DIGEST_BYTES];
        char id[2 * DIGEST_BYTES];

        im_payload_digest(digest, row);
        wk_hex_lower(id, digest + sizeof(digest) - DIGEST_BYTES, DIGEST_BYTES);
        wk_buf_u64(out, reminder.made_ms);
        wk_buf_str(out, wk_slice(id, sizeof(id)));
        wk_buf_str(out, reminder.uid);
        wk_buf_varint(out, reminder.unread);
        wk_buf_bytes(out, messages.p, messages.n);
    }
    wk_buf_fini(&messages);
    return out->oom ? WKIM_ENOMEM : rc;
}

int im_remind_fill_webhook(struct im *im, uint32_t slot, size_t bytes_max, struct wk_buf *rows,
                           bool *more)
{
    struct im_slot is = { .im = im, .slot = wk_cluster_slot(im->opt.cluster, slot) };
    struct wk_buf filled = WK_BUF_INIT, item = WK_BUF_INIT;
    struct wk_cursor at = wk_cursor(wk_buf_slice(rows));
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&at) && filled.n < bytes_max) {
        wk_buf_u64(&filled, wk_cursor_u64(&at));
        wk_buf_clear(&item);
        rc = rows_put_item(&is, wk_cursor_str(&at), &item);
        wk_buf_str(&filled, wk_buf_slice(&item));
    }
    *more |= wk_cursor_left(&at) != 0;
    wk_buf_fini(&item);
    wk_buf_fini(rows);
    *rows = filled;
    return filled.oom ? WKIM_ENOMEM : rc;
}
