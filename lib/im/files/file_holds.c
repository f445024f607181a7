/* Profiles and reports hold files, but lie in other slots than the files' records.  So their slot
 * tells the record's slot through its outbox when a hold begins or ends (im/outbox.h).
 *
 * Each hold has a row, so that a repetition changes nothing, and one more row counts them.  Those
 * rows do not depend on the record, because an import may bring the record later.  What always
 * holds:
 *
 *   - A record's `holds` is that count.
 *   - An avatar that has not been removed by id or erased is CARRIED exactly while it is held.  A
 *     profile brings an ended one back, since a user may return to an earlier picture.
 *   - A report changes no state, so it gives nobody a link.  It only keeps an ended or erased file
 *     out of the queues that lead to its deletion (im_file_entry_of). */
#include "im/files/file_links.h"

#include "crypto/crypto.h"
#include "im/outbox.h"

#define HOLDER_BYTES 16

static int holds_read(struct im_slot *is, wkim_slice key, uint64_t *holds)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file_holds h = { .format = IM_FILE_FORMAT };
    int rc = im_row_get(is, IM_TABLE_FILE_HOLD, key, &row);

    if (rc == WKIM_OK && row.n &&
        (im_file_holds_decode(&h, wk_buf_slice(&row)) != WKIM_OK || h.format != IM_FILE_FORMAT))
        rc = WKIM_ECORRUPT;
    wk_buf_fini(&row);
    *holds = h.holds;
    return rc;
}

static int holds_write(struct im_slot *is, struct wk_txn *txn, wkim_slice key, uint64_t holds)
{
    struct wk_buf row = WK_BUF_INIT;

    if (holds)
        im_file_holds_encode(&row,
                             &(struct im_file_holds){ .format = IM_FILE_FORMAT, .holds = holds });
    const int rc = im_row_put(is, txn, IM_TABLE_FILE_HOLD, key, &row);

    wk_buf_fini(&row);
    return rc;
}

static void holds_set_avatar_state(struct im_file *f)
{
    if (f->holds && f->state <= IM_FILE_ENDED) {
        f->state = IM_FILE_CARRIED;
        f->since_ms = 0;
    } else if (!f->holds && f->state == IM_FILE_CARRIED) {
        f->state = IM_FILE_ENDED;
    }
}

int im_file_follow_holds(struct im_slot *is, struct wk_txn *txn, wkim_slice id)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file before;
    uint64_t holds;
    int rc = holds_read(is, id, &holds);

    if (rc == WKIM_OK)
        rc = im_file_current(is, id, &row, &before);
    if (rc == WKIM_OK && before.holds != holds && !im_file_is_stray(&before)) {
        struct im_file f = before;

        f.holds = holds;
        if (im_is_avatar_id(id))
            holds_set_avatar_state(&f);
        rc = im_file_save(is, txn, id, &before, &f);
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* The key has a digest of the holder, which may be a long id, or that of a user. */
static int holds_change(struct im_slot *is, struct wk_txn *txn, const struct im_file_hold *hold)
{
    uint8_t bytes[IM_FILE_ID_BYTES + 32];
    const wkim_slice key = wk_slice(bytes, IM_FILE_ID_BYTES + HOLDER_BYTES);
    uint64_t had, holds = 0;

    memcpy(bytes, hold->id.p, IM_FILE_ID_BYTES);
    wk_sha256(bytes + IM_FILE_ID_BYTES, &hold->holder, 1);
    int rc = holds_read(is, key, &had);

    if (rc != WKIM_OK || (had != 0) == hold->begins)
        return rc;
    rc = holds_write(is, txn, key, hold->begins);
    if (rc == WKIM_OK)
        rc = holds_read(is, hold->id, &holds);
    if (hold->begins)
        holds++;
    else if (holds) /* A repair may have lost the count. */
        holds--;
    if (rc == WKIM_OK)
        rc = holds_write(is, txn, hold->id, holds);
    return rc == WKIM_OK ? im_file_follow_holds(is, txn, hold->id) : rc;
}

int im_file_holds_apply(struct im_slot *is, struct wk_txn *txn, wkim_slice part)
{
    struct im_file_hold hold;
    int rc = WKIM_OK;

    for (struct wk_cursor c = im_notices_of(part); rc == WKIM_OK && wk_cursor_left(&c) && !c.bad;) {
        if (im_file_hold_decode(&hold, wk_cursor_str(&c)) == WKIM_OK && im_is_file_id(hold.id))
            rc = holds_change(is, txn, &hold);
    }
    return rc;
}

void im_files_of_report(struct wk_buf *ids, const struct wk_channel_key *key,
                        const struct wk_record *message)
{
    const bool is_backend = wk_slice_eq(message->from_uid, WK_LIT(WKIM_SYSTEM_UID));
    wkim_slice listed = message->file_ids, payload = message->payload;
    uint8_t bytes[IM_FILE_ID_BYTES];
    const wkim_slice id = wk_slice(bytes, sizeof(bytes));
    char channel[IM_FILE_PART];

    im_file_channel_part(channel, key);
    while (ids->n < IM_REPORT_FILES_MAX * id.n &&
           (im_file_id_next(&listed, bytes) || im_file_id_next(&payload, bytes))) {
        const bool is_carried = memcmp(bytes + IM_FILE_CHANNEL_AT, channel, IM_FILE_PART) == 0 &&
                                (is_backend || im_file_is_uploader(id, message->from_uid));

        if (is_carried && im_file_had_record(id) && !im_file_is_among(id, wk_buf_slice(ids)))
            wk_buf_bytes(ids, id.p, id.n);
    }
}
