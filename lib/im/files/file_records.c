#include "im/files/file_records.h"

#include <stdlib.h>

#include "base/hex.h"
#include "crypto/crypto.h"

#define TOTALS_KEY WK_LIT("")

/* ---- ids ------------------------------------------------------------------------------------- */

static void records_digest(char out[IM_FILE_PART], const wkim_slice *parts, size_t n)
{
    uint8_t digest[32];

    wk_sha256(digest, parts, n);
    wk_hex_lower(out, digest, IM_FILE_PART / 2);
}

void im_file_uploader_part(char out[IM_FILE_PART], wkim_slice uid)
{
    records_digest(out, &uid, 1);
}

void im_file_channel_part(char out[IM_FILE_PART], const struct wk_channel_key *key)
{
    records_digest(out, (wkim_slice[]){ wk_slice(&key->type, 1), key->id }, 2);
}

bool im_file_is_uploader(wkim_slice id, wkim_slice uid)
{
    char part[IM_FILE_PART];

    WK_ASSERT(id.n == IM_FILE_ID_BYTES);
    im_file_uploader_part(part, uid);
    return memcmp(id.p, part, sizeof(part)) == 0;
}

uint64_t im_file_upload_seq(wkim_slice id)
{
    char digits[IM_FILE_SEQ_DIGITS + 1] = "";

    WK_ASSERT(id.n == IM_FILE_ID_BYTES);
    memcpy(digits, id.p + IM_FILE_RANDOM_AT, IM_FILE_SEQ_DIGITS);
    return strtoull(digits, NULL, 16);
}

/* Apply runs this, so it must not change. */
enum wkim_file_kind im_file_kind(wkim_slice content_type)
{
    static const char starts[][7] = { [WKIM_FILE_IMAGE] = "image/",
                                      [WKIM_FILE_VIDEO] = "video/",
                                      [WKIM_FILE_AUDIO] = "audio/" };

    for (enum wkim_file_kind kind = WKIM_FILE_IMAGE; kind < WKIM_FILE_OTHER; kind++) {
        bool matches = content_type.n >= sizeof(starts[0]) - 1;

        /* The locale of an embedding program must not decide what is a capital letter. */
        for (size_t i = 0; matches && starts[kind][i]; i++)
            matches = (content_type.p[i] | 0x20) == (uint8_t)starts[kind][i];
        if (matches)
            return kind;
    }
    return WKIM_FILE_OTHER;
}

/* ---- rows ------------------------------------------------------------------------------------ */

int im_file_parse(struct im_file *out, wkim_slice row)
{
    const bool valid = im_file_decode(out, row) == WKIM_OK && out->format == IM_FILE_FORMAT &&
                       out->state >= IM_FILE_UPLOADED && out->state <= IM_FILE_ERASED;

    return valid ? WKIM_OK : WKIM_ECORRUPT;
}

int im_file_stored(struct wk_store *store, uint32_t slot, wkim_slice id, struct wk_buf *row,
                   struct im_file *out)
{
    wk_buf_clear(row);
    const int rc = wk_row_get(store, slot, IM_TABLE_FILE, id, row);

    return rc == WKIM_OK ? im_file_parse(out, wk_buf_slice(row)) : rc;
}

int im_file_current(struct im_slot *is, wkim_slice id, struct wk_buf *row, struct im_file *out)
{
    wk_buf_clear(row);
    const int rc = im_row_get(is, IM_TABLE_FILE, id, row);

    if (rc != WKIM_OK)
        return rc;
    return row->n ? im_file_parse(out, wk_buf_slice(row)) : WKIM_ENOTFOUND;
}

/* Frees the row.  rc is the result of reading it. */
static int records_take_totals(struct im_file_totals *out, int rc, struct wk_buf *row)
{
    *out = (struct im_file_totals){ .format = IM_FILE_FORMAT };
    if (rc == WKIM_OK && row->n &&
        (im_file_totals_decode(out, wk_buf_slice(row)) != WKIM_OK || out->format != IM_FILE_FORMAT))
        rc = WKIM_ECORRUPT;
    wk_buf_fini(row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_file_totals_stored(struct wk_store *store, uint32_t slot, struct im_file_totals *out)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(store, slot, IM_TABLE_FILE_TOTALS, TOTALS_KEY, &row);

    return records_take_totals(out, rc, &row);
}

int im_file_totals_current(struct im_slot *is, struct im_file_totals *out)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = im_row_get(is, IM_TABLE_FILE_TOTALS, TOTALS_KEY, &row);

    return records_take_totals(out, rc, &row);
}

/* ---- queues ---------------------------------------------------------------------------------- */

struct im_file_entry im_file_entry_of(wkim_slice id, const struct im_file *f)
{
    struct im_file_entry e = { .id = id, .time_ms = f->since_ms };

    if (f->state == IM_FILE_DECLARED) {
        e.queue = IM_FILE_QUEUE_TIMERS;
        e.time_ms = f->created_ms + IM_FILE_UNSENT_MS;
    } else if (f->state == IM_FILE_ENDED) {
        e.queue = f->since_ms ? IM_FILE_QUEUE_ENDED : IM_FILE_QUEUE_TIMERS;
    } else if (f->state == IM_FILE_ERASED) {
        e.queue = IM_FILE_QUEUE_ERASED;
    } else if (f->state == IM_FILE_DELETING || f->state == IM_FILE_DELETED) {
        e.queue = IM_FILE_QUEUE_DELETIONS;
    }
    /* Evidence stays, but an avatar goes with its uploader whichever profile has it. */
    if (e.queue != IM_FILE_QUEUE_TIMERS && im_file_is_needed(id, f))
        e.queue = 0;
    if (f->state == IM_FILE_DELETED && e.time_ms < f->upload_until_ms)
        e.time_ms = f->upload_until_ms;
    return e;
}

bool im_file_entry_is_current(const struct im_file_entry *e, const struct im_file *f)
{
    const struct im_file_entry own = im_file_entry_of(e->id, f);

    return !e->seq && own.queue == e->queue && own.time_ms == e->time_ms;
}

wkim_slice im_file_entry_key(struct wk_key *k, const struct im_file_entry *e)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_u8(k, e->queue);
    wk_key_u64(k, e->time_ms);
    wk_key_tail(k, e->id);
    if (e->seq)
        wk_key_u64(k, e->seq);
    return wk_key_slice(k);
}

int im_file_entry_parse(struct im_file_entry *out, wkim_slice key)
{
    struct wk_cursor c = wk_cursor(key);

    out->queue = wk_cursor_u8(&c);
    out->time_ms = wk_cursor_u64(&c);
    out->id = wk_cursor_bytes(&c, IM_FILE_ID_BYTES);
    out->seq = wk_cursor_left(&c) ? wk_cursor_u64(&c) : 0;
    const bool valid = !c.bad && !wk_cursor_left(&c) && out->queue && out->queue < IM_FILE_QUEUES;

    return valid && im_is_file_id(out->id) ? WKIM_OK : WKIM_ECORRUPT;
}

static int records_take_head(void *time_ms, wkim_slice key, wkim_slice value)
{
    struct im_file_entry e;
    (void)value;

    if (im_file_entry_parse(&e, key) != WKIM_OK)
        return WKIM_ECORRUPT;
    *(uint64_t *)time_ms = e.time_ms;
    return 1;
}

int im_file_queue_head(struct wk_store *store, uint32_t slot, enum im_file_queue queue,
                       uint64_t *time_ms)
{
    const uint8_t prefix = (uint8_t)queue;

    *time_ms = UINT64_MAX;
    const int rc = wk_row_scan(store, slot, IM_TABLE_FILE_QUEUE, wk_slice(&prefix, 1), WK_LIT(""),
                               records_take_head, time_ms);

    return rc < 0 ? rc : WKIM_OK;
}

void im_file_entry_put(struct im_slot *is, struct wk_txn *txn, const struct im_file_entry *e)
{
    static const uint8_t format = IM_FILE_FORMAT;
    struct wk_key k;

    if (e->queue)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_FILE_QUEUE, im_file_entry_key(&k, e),
                   wk_slice(&format, 1));
}

void im_file_entry_delete(struct im_slot *is, struct wk_txn *txn, const struct im_file_entry *e)
{
    struct wk_key k;

    if (e->queue)
        wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_FILE_QUEUE, im_file_entry_key(&k, e));
}

/* ---- writing --------------------------------------------------------------------------------- */

/* A repair may have lost rows, so the totals can be too small. */
static void records_subtract(uint64_t *total, uint64_t n)
{
    *total -= n < *total ? n : *total;
}

static int records_count(struct im_slot *is, struct wk_txn *txn, const struct im_file *before,
                         const struct im_file *after)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file_totals t;
    int rc = im_file_totals_current(is, &t);

    if (rc != WKIM_OK)
        return rc;
    if (before && before->state != IM_FILE_DELETED) {
        records_subtract(&t.files, 1);
        records_subtract(&t.bytes, before->bytes);
        records_subtract(&t.deleting, before->state == IM_FILE_DELETING);
    }
    if (after && after->state != IM_FILE_DELETED) {
        t.files++;
        t.bytes += after->bytes;
        t.deleting += after->state == IM_FILE_DELETING;
    }
    t.changes++;
    im_file_totals_encode(&row, &t);
    rc = im_row_put(is, txn, IM_TABLE_FILE_TOTALS, TOTALS_KEY, &row);
    wk_buf_fini(&row);
    return rc;
}

enum { NO_RECORD, STRAY = IM_FILE_ERASED + 1 };
#define TO(state) (1U << IM_FILE_##state)
/* An import brings a record in any state, but only a message or a profile makes it CARRIED. */
#define TO_IMPORTED (TO(UPLOADED) | TO(DECLARED) | TO(ENDED) | TO_REMOVED | TO(DELETED))
#define TO_REMOVED (TO(DELETING) | TO(ERASED)) /* by its id, or with its uploader */

/* The states that each state may change to.  A record may also change and keep its state. */
static const unsigned moves[] = {
    [NO_RECORD] = TO_IMPORTED,
    [STRAY] = TO_IMPORTED,
    [IM_FILE_UPLOADED] = TO(CARRIED) | TO_REMOVED,
    [IM_FILE_DECLARED] = TO(CARRIED) | TO(ENDED) | TO_REMOVED,
    [IM_FILE_CARRIED] = TO(ENDED) | TO_REMOVED,
    [IM_FILE_ENDED] = TO(CARRIED) | TO_REMOVED, /* back for an earlier message, or a profile */
    [IM_FILE_ERASED] = TO(DELETING),
    [IM_FILE_DELETING] = TO(DELETED) | 1U << NO_RECORD,
    [IM_FILE_DELETED] = 1U << NO_RECORD,
};

static bool records_may_move(const struct im_file *before, const struct im_file *after)
{
    const unsigned to = after ? after->state : NO_RECORD;
    unsigned from = before ? before->state : NO_RECORD;

    if (from == IM_FILE_UPLOADED && im_file_is_stray(before))
        from = STRAY;
    return (before && from == to) || moves[from] & 1U << to;
}

int im_file_save(struct im_slot *is, struct wk_txn *txn, wkim_slice id,
                 const struct im_file *before, const struct im_file *after)
{
    struct wk_buf row = WK_BUF_INIT;

    WK_ASSERT(im_is_file_id(id) && records_may_move(before, after));
    if (before) {
        const struct im_file_entry old = im_file_entry_of(id, before);

        im_file_entry_delete(is, txn, &old);
    }
    if (after) {
        const struct im_file_entry new = im_file_entry_of(id, after);

        im_file_entry_put(is, txn, &new);
        im_file_encode(&row, after);
    }
    const int rc = im_row_put(is, txn, IM_TABLE_FILE, id, &row);

    wk_buf_fini(&row);
    return rc == WKIM_OK ? records_count(is, txn, before, after) : rc;
}
