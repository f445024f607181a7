#include "im/channel/revision.h"
#include "im/channel/channel.h"
#include "im/channel/pins.h"
#include "im/channel/revision_rows.h"
#include "im/channel/sleepers.h"
#include "im/channel/summary.h"
#include "im/log_time.h"
#include "store/uncommitted.h"

static int revision_get(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REVISION,
                              im_key_with_name(&k, ch, WK_LIT("")), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    *revision = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc;
}

int im_revision_folded(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision)
{
    struct wk_row_channel row = { 0 };
    const int rc = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), ch, &row);

    *revision = row.folded_revision;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_revision_stored(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision)
{
    const int rc = revision_get(is, ch, revision);

    return rc == WKIM_ENOTFOUND ? im_revision_folded(is, ch, revision) : rc;
}

int im_revision_unfolded(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision)
{
    const int rc = revision_get(is, ch, revision);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_revision_current(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision)
{
    wkim_slice value = { NULL, 0 };
    struct wk_key k;
    struct wk_row_channel row;
    int rc = im_round_get(is, IM_ROUND_REVISION, im_key_with_name(&k, ch, WK_LIT("")), &value);
    struct wk_cursor c = wk_cursor(value);

    *revision = wk_cursor_u64(&c);
    if (rc == WKIM_ENOTFOUND)
        rc = revision_get(is, ch, revision);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    rc = im_channel_row(is, ch->type, ch->id, &row);
    *revision = row.folded_revision;
    return rc;
}

static int revision_wake(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                         uint64_t now_ms)
{
    struct wk_row_channel row;
    struct im_channel *ch;
    int rc = im_channel_row(is, key->type, key->id, &row);

    if (rc == WKIM_OK && row.has_sleepers &&
        (rc = im_channel_get(is, key->type, key->id, &ch)) == WKIM_OK)
        im_sleepers_wake(is, txn, ch, now_ms);
    return rc;
}

int im_revision_next(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                     uint64_t now_ms, uint64_t *revision)
{
    struct wk_key k;
    uint64_t last;
    int rc = im_revision_current(is, ch, &last);

    if (rc == WKIM_OK)
        rc = revision_wake(is, txn, ch, now_ms);
    if (rc != WKIM_OK)
        return rc;
    /* Following the clock lets a conversation list find the channels that have changed. */
    *revision = now_ms < INT64_MAX / 1000 && now_ms * 1000 > last ? now_ms * 1000 : last + 1;
    im_summary_revised(is, ch, *revision / 1000);
    const uint64_t bytes = htobe64(*revision);
    const wkim_slice key = im_key_with_name(&k, ch, WK_LIT("")),
                     value = wk_slice(&bytes, sizeof(bytes));
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_REVISION, key, value);
    return im_round_put(is, IM_ROUND_REVISION, key, value);
}

int im_revision_advance(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                        uint64_t seq, wkim_slice uid, uint64_t now_ms, uint64_t *revision)
{
    const uint32_t slot = wk_slot_id(is->slot);
    const uint64_t before = *revision;
    struct wk_buf entry = WK_BUF_INIT;
    struct wk_key k;
    int rc = im_revision_next(is, txn, ch, now_ms, revision);

    if (rc != WKIM_OK)
        return rc;
    if (before)
        wk_row_delete(txn, slot, IM_TABLE_REVISION_INDEX, im_key_with_number(&k, ch, before));
    im_revision_entry_encode(&entry, &(struct im_revision_entry){ .seq = seq, .uid = uid });
    wk_row_put(txn, slot, IM_TABLE_REVISION_INDEX, im_key_with_number(&k, ch, *revision),
               wk_buf_slice(&entry));
    rc = entry.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&entry);
    return rc;
}

void im_revision_announce(struct im_slot *is, struct im_announcement a)
{
    if (!is->announces)
        return;
    if (im_revision_current(is, &a.key, &a.revision_before) != WKIM_OK)
        a.revision_before = IM_REVISION_UNKNOWN;
    im_announcement_encode(&is->announcements, &a);
}

int im_revision_note(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                     uint64_t seq, enum wkim_change_kind kind)
{
    const bool removed = kind == WKIM_CHANGE_DELETED || kind == WKIM_CHANGE_EXPIRED;
    const uint64_t entry = kind == WKIM_CHANGE_TRIMMED ? 0 : seq;
    struct wk_buf old = WK_BUF_INIT, row = WK_BUF_INIT;
    struct im_update_row update;
    struct wk_key k;
    uint64_t now_ms;
    int rc = im_log_time(is, &now_ms);

    im_revision_announce(is,
                         (struct im_announcement){ .key = *ch, .seq = seq, .kind = (uint8_t)kind });
    if (rc != WKIM_OK || !now_ms || im_key_id(ch).command)
        return rc;
    const wkim_slice key = im_key_with_number(&k, ch, entry);
    if (!removed)
        rc = wk_uncommitted_row_get(txn, wk_slot_id(is->slot), IM_TABLE_UPDATE, key, &old);
    (void)im_update_row_decode(&update, wk_buf_slice(&old));
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = im_revision_advance(is, txn, ch, entry, WK_LIT(""), now_ms, &update.revision);
    if (rc == WKIM_OK)
        rc = im_pins_note(is, txn, ch, seq, kind, update.revision);
    im_update_row_encode(&row, &update);
    if (removed)
        wk_buf_u8(&row, (uint8_t)kind);
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_UPDATE, key, wk_buf_slice(&row));
    rc = row.oom ? WKIM_ENOMEM : rc;
    wk_buf_fini(&old);
    wk_buf_fini(&row);
    return rc;
}

/* Deletes the rows from `from` to before `end`, with their index entries and reactions. */
static int revision_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                           uint8_t table, wkim_slice from, wkim_slice end)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf rows = WK_BUF_INIT;
    bool reactions = false;
    struct wk_key k;
    uint64_t last;
    int rc = im_revision_current(is, ch, &last);

    if (rc != WKIM_OK || !last)
        return rc;
    rc = wk_uncommitted_row_versions(txn, slot, table, from, end, &rows);
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&rows));
         rc == WKIM_OK && wk_cursor_left(&c);) {
        struct im_update_row update = { .revision = 0 };
        struct im_receipt_row receipt;

        wk_row_delete(txn, slot, table, wk_cursor_str(&c));
        if (table == IM_TABLE_RECEIPT)
            (void)im_receipt_row_decode(&receipt, wk_cursor_str(&c));
        else
            (void)im_update_row_decode(&update, wk_cursor_str(&c));
        const uint64_t revision = table == IM_TABLE_RECEIPT ? receipt.revision : update.revision;
        wk_row_delete(txn, slot, IM_TABLE_REVISION_INDEX, im_key_with_number(&k, ch, revision));
        reactions |= update.counts.n != 0;
    }
    if (reactions)
        wk_row_delete_range(txn, slot, IM_TABLE_REACTION, from, end);
    wk_buf_fini(&rows);
    return rc;
}

int im_revision_forget_messages(struct im_slot *is, struct wk_txn *txn,
                                const struct wk_channel_key *ch, uint64_t first, uint64_t last)
{
    struct wk_key from, end;

    return revision_forget(is, txn, ch, IM_TABLE_UPDATE, im_key_with_number(&from, ch, first),
                           im_key_with_number(&end, ch, last + 1));
}

int im_revision_forget_receipts(struct im_slot *is, struct wk_txn *txn,
                                const struct wk_channel_key *ch, wkim_slice uid)
{
    struct wk_key from, end;

    (void)im_key_with_name(&end, ch, uid);
    if (uid.n)
        wk_key_u8(&end, 0);
    else
        wk_key_after_prefix(&end);
    return revision_forget(is, txn, ch, IM_TABLE_RECEIPT, im_key_with_name(&from, ch, uid),
                           wk_key_slice(&end));
}
