#include "im/files/file_links.h"

#include <stdlib.h>

#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "store/row_range.h"
#include "store/uncommitted.h"

#define ENTRY_BYTES (1 + IM_FILE_ID_BYTES)
#define SLASH_BYTES_MAX 32 /* JSON in JSON doubles the backslashes in front of a slash. */

/* The files of one message, while they change. */
struct links {
    struct im_slot *is;
    struct wk_txn *txn;
    struct wk_channel_key key;
    uint64_t seq;
    struct wk_buf before, after; /* rows of IM_TABLE_MESSAGE_FILES */
    struct wk_buf record, carrier;
};

/* ---- ids in a payload ------------------------------------------------------------------------ */

static bool links_is_digit(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
}

/* Finds the first run of at least IM_FILE_PART digits that begins within `reach` bytes, and moves
 * *text past it.  Each place is tested from its end, so other text is passed in long strides. */
static bool links_take_run(wkim_slice *text, size_t reach, wkim_slice *run)
{
    for (size_t start = 0; start <= reach && start + IM_FILE_PART <= text->n;) {
        size_t end = start + IM_FILE_PART, first = end;

        while (first > start && links_is_digit(text->p[first - 1]))
            first--;
        if (first > start) {
            start = first;
            continue;
        }
        while (end < text->n && links_is_digit(text->p[end]))
            end++;
        *run = wk_slice(text->p + start, end - start);
        *text = wk_slice(text->p + end, text->n - end);
        return true;
    }
    return false;
}

/* The second or third part, with its slash.  An escaped slash such as %2f can end in digits, so
 * only a plain one shows where the part begins. */
static bool links_take_part(wkim_slice *text, uint8_t *out)
{
    wkim_slice run;

    if (!links_take_run(text, SLASH_BYTES_MAX, &run))
        return false;
    out[-1] = '/';
    memcpy(out, run.p[-1] == '/' ? run.p : run.p + run.n - IM_FILE_PART, IM_FILE_PART);
    return true;
}

/* Apply runs this, so what it finds must not change.  The text goes on after the first part of an
 * id, because what looks like one may be a folder in front of the real id. */
bool im_file_id_next(wkim_slice *text, uint8_t id[IM_FILE_ID_BYTES])
{
    for (wkim_slice run; links_take_run(text, SIZE_MAX, &run);) {
        wkim_slice rest = *text;

        memcpy(id, run.p + run.n - IM_FILE_PART, IM_FILE_PART);
        if (links_take_part(&rest, id + IM_FILE_CHANNEL_AT) &&
            links_take_part(&rest, id + IM_FILE_RANDOM_AT))
            return true;
    }
    return false;
}

static bool links_text_has(wkim_slice text, wkim_slice id)
{
    uint8_t found[IM_FILE_ID_BYTES];

    while (im_file_id_next(&text, found)) {
        if (wk_slice_eq(id, wk_slice(found, sizeof(found))))
            return true;
    }
    return false;
}

bool im_file_is_named(wkim_slice id, const struct wk_record *r)
{
    return !r->revoker.n && (links_text_has(r->payload, id) || links_text_has(r->file_ids, id));
}

static bool links_name_any(wkim_slice payload, wkim_slice file_ids)
{
    uint8_t id[IM_FILE_ID_BYTES];

    return file_ids.n || im_file_id_next(&payload, id);
}

bool im_files_doubt_time(const struct im *im, wkim_slice payload, wkim_slice file_ids)
{
    return wk_clock_is_in_doubt(im->opt.clock) && links_name_any(payload, file_ids);
}

/* As im_file_id_next, but only for the files of this channel. */
static bool links_next_id(const struct wk_channel_key *key, wkim_slice *text,
                          uint8_t id[IM_FILE_ID_BYTES])
{
    char channel[IM_FILE_PART] = "";

    while (im_file_id_next(text, id)) {
        if (!*channel)
            im_file_channel_part(channel, key);
        if (memcmp(id + IM_FILE_CHANNEL_AT, channel, IM_FILE_PART) == 0)
            return true;
    }
    return false;
}

/* ---- rows ------------------------------------------------------------------------------------ */

wkim_slice im_message_files_key(struct wk_key *k, const struct wk_channel_key *key, uint8_t kind,
                                uint64_t seq)
{
    (void)im_key_with_name(k, key, wk_slice(&kind, 1));
    wk_key_u64(k, seq);
    return wk_key_slice(k);
}

int im_message_files_open(struct wk_cursor *files, wkim_slice row)
{
    struct im_message_file file;

    *files = wk_cursor(row);
    if (row.n && (wk_cursor_u8(files) != IM_FILE_FORMAT || wk_cursor_left(files) % ENTRY_BYTES))
        return WKIM_ECORRUPT;
    for (struct wk_cursor c = *files; im_message_files_next(&c, &file);) {
        if (file.kind < WKIM_FILE_IMAGE || file.kind > WKIM_FILE_OTHER || !im_is_file_id(file.id))
            return WKIM_ECORRUPT;
    }
    return WKIM_OK;
}

bool im_message_files_next(struct wk_cursor *files, struct im_message_file *out)
{
    if (wk_cursor_left(files) < ENTRY_BYTES)
        return false;
    out->kind = wk_cursor_u8(files);
    out->id = wk_cursor_bytes(files, IM_FILE_ID_BYTES);
    return true;
}

/* The files of a row that has been checked. */
static struct wk_cursor links_files_of(const struct wk_buf *row)
{
    return wk_cursor(row->n ? wk_slice(row->p + 1, row->n - 1) : WK_LIT(""));
}

/* The kind of the file in this row, or 0 if the row lacks it. */
static uint8_t links_find(const struct wk_buf *row, wkim_slice id)
{
    struct im_message_file file;

    for (struct wk_cursor c = links_files_of(row); im_message_files_next(&c, &file);) {
        if (wk_slice_eq(file.id, id))
            return file.kind;
    }
    return 0;
}

static void links_append(struct wk_buf *row, uint8_t kind, wkim_slice id)
{
    if (!row->n)
        wk_buf_u8(row, IM_FILE_FORMAT);
    wk_buf_u8(row, kind);
    wk_buf_bytes(row, id.p, id.n);
}

/* A bit for each row that the message needs. */
static unsigned links_kinds(const struct wk_buf *row)
{
    struct im_message_file file;
    unsigned kinds = 0;

    for (struct wk_cursor c = links_files_of(row); im_message_files_next(&c, &file);)
        kinds |= 1U << WKIM_FILE_ANY | 1U << file.kind;
    return kinds;
}

static wkim_slice links_carrier_key(struct wk_key *k, wkim_slice id, uint64_t seq)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_tail(k, id);
    wk_key_u64(k, seq);
    return wk_key_slice(k);
}

static uint64_t links_seq_of(wkim_slice key)
{
    struct wk_cursor c = wk_cursor(wk_slice(key.p + key.n - sizeof(uint64_t), sizeof(uint64_t)));

    return wk_cursor_u64(&c);
}

struct carriers {
    int (*each)(void *arg, uint64_t seq);
    void *arg;
};

static int links_take_carrier(void *arg, wkim_slice key, wkim_slice value)
{
    const struct carriers *c = arg;
    (void)value;

    return c->each(c->arg, links_seq_of(key));
}

int im_file_carriers_scan(struct wk_store *store, uint32_t slot, wkim_slice id, uint64_t from,
                          uint64_t to, int (*each)(void *arg, uint64_t seq), void *arg)
{
    struct wk_key first, last;
    const struct wk_row_range range = { links_carrier_key(&first, id, from),
                                        links_carrier_key(&last, id, to), true };

    return wk_row_scan_range(store, slot, IM_TABLE_FILE_CARRIER, &range, links_take_carrier,
                             &(struct carriers){ each, arg });
}

/* ---- one file and one message ---------------------------------------------------------------- */

static uint64_t links_written_ms(const struct wk_record *r)
{
    return r->version ? r->updated_ms : r->timestamp_ms;
}

/* Retention and the leader's timers come a moment after the last message has left the history.  A
 * message that has expired only by a doubtful time may come back, so r must carry its file. */
static bool links_have_left(const struct im_file *f, const struct im_channel *ch,
                            const struct wk_record *r)
{
    const bool have_expired = !r->time_in_doubt && f->carried_until_ms <= links_written_ms(r);

    return have_expired || f->newest_seq < ch->row.retained_from;
}

/* Whether a payload of this origin that has the id makes its message carry the file. */
static bool links_admit(wkim_slice id, const struct im_file *f, const struct im_channel *ch,
                        const struct wk_record *r, enum im_origin origin)
{
    if (f->state > IM_FILE_ENDED || im_file_is_stray(f))
        return false;
    if (origin == IM_FROM_PROOF)
        return true;
    const bool is_entitled = origin == IM_FROM_BACKEND || im_file_is_uploader(id, r->from_uid) ||
                             wk_slice_eq(r->from_uid, WK_LIT(WKIM_SYSTEM_UID));

    if (origin == IM_FROM_USER || origin == IM_FROM_BACKEND) {
        const bool has_ended =
            f->state == IM_FILE_ENDED || (f->state == IM_FILE_CARRIED && links_have_left(f, ch, r));

        return is_entitled && !has_ended;
    }
    /* This message was written elsewhere or earlier, and the file has ended without knowing it. */
    if (f->state == IM_FILE_ENDED)
        return (is_entitled || !f->last_seq) && (!f->since_ms || links_written_ms(r) < f->since_ms);
    return is_entitled || origin == IM_FROM_RECOVERY || f->state == IM_FILE_DECLARED;
}

/* Reads the message's row as a carrier of the file into l->carrier, which is empty without one. */
static int links_get_carrier(struct links *l, wkim_slice id, struct im_file_carrier *out)
{
    struct wk_key k;

    wk_buf_clear(&l->carrier);
    const int rc =
        im_row_get(l->is, IM_TABLE_FILE_CARRIER, links_carrier_key(&k, id, l->seq), &l->carrier);

    if (rc != WKIM_OK || !l->carrier.n)
        return rc;
    const bool valid = im_file_carrier_decode(out, wk_buf_slice(&l->carrier)) == WKIM_OK &&
                       out->format == IM_FILE_FORMAT;

    return valid ? WKIM_OK : WKIM_ECORRUPT;
}

static int links_carry(struct links *l, wkim_slice id, const struct im_file *before,
                       const struct wk_record *r)
{
    const uint64_t until_ms =
        r->expire_s ? r->timestamp_ms + (uint64_t)r->expire_s * 1000 : UINT64_MAX;
    struct im_file_carrier carrier;
    struct im_file f = *before;
    struct wk_key k;
    int rc = links_get_carrier(l, id, &carrier);

    if (rc != WKIM_OK)
        return rc;
    if (!links_find(&l->after, id))
        links_append(&l->after, (uint8_t)im_file_kind(f.content_type), id);
    if (l->carrier.n && f.state == IM_FILE_CARRIED)
        return WKIM_OK;
    f.messages = f.state == IM_FILE_CARRIED ? f.messages + 1 : 1;
    f.state = IM_FILE_CARRIED;
    f.since_ms = f.last_seq = f.last_version = 0;
    if (l->seq > f.newest_seq)
        f.newest_seq = l->seq;
    if (until_ms > f.carried_until_ms)
        f.carried_until_ms = until_ms;
    carrier = (struct im_file_carrier){ .format = IM_FILE_FORMAT };
    if (r->expire_s) {
        carrier.expires_ms = until_ms;
        im_file_entry_put(l->is, l->txn,
                          &(struct im_file_entry){ IM_FILE_QUEUE_TIMERS, until_ms, l->seq, id });
    }
    wk_buf_clear(&l->carrier);
    im_file_carrier_encode(&l->carrier, &carrier);
    rc = im_row_put(l->is, l->txn, IM_TABLE_FILE_CARRIER, links_carrier_key(&k, id, l->seq),
                    &l->carrier);
    return rc == WKIM_OK ? im_file_save(l->is, l->txn, id, before, &f) : rc;
}

/* An id without a record is that of an older file, or of none. */
static int links_offer(struct links *l, wkim_slice id, const struct im_channel *ch,
                       const struct wk_record *r, enum im_origin origin)
{
    struct im_file f;
    const int rc = im_file_current(l->is, id, &l->record, &f);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    return links_admit(id, &f, ch, r, origin) ? links_carry(l, id, &f, r) : WKIM_OK;
}

/* The message has carried the file in its versions below `version`. */
static int links_release(struct links *l, wkim_slice id, uint64_t version)
{
    struct im_file_carrier carrier;
    struct im_file before;
    struct wk_key k;
    int rc = links_get_carrier(l, id, &carrier);

    if (rc != WKIM_OK || !l->carrier.n)
        return rc;
    if (carrier.expires_ms)
        im_file_entry_delete(
            l->is, l->txn,
            &(struct im_file_entry){ IM_FILE_QUEUE_TIMERS, carrier.expires_ms, l->seq, id });
    wk_buf_clear(&l->carrier);
    rc = im_row_put(l->is, l->txn, IM_TABLE_FILE_CARRIER, links_carrier_key(&k, id, l->seq),
                    &l->carrier);
    if (rc == WKIM_OK)
        rc = im_file_current(l->is, id, &l->record, &before);
    if (rc != WKIM_OK || before.state != IM_FILE_CARRIED)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    struct im_file f = before;

    f.messages -= f.messages > 0;
    if (!f.messages) {
        f.state = IM_FILE_ENDED;
        f.last_seq = l->seq;
        f.last_version = version;
    }
    return im_file_save(l->is, l->txn, id, &before, &f);
}

/* ---- all files of a message ------------------------------------------------------------------ */

static struct links links_of(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key, uint64_t seq)
{
    return (struct links){ .is = is, .txn = txn, .key = *key, .seq = seq };
}

static int links_load(struct links *l)
{
    struct wk_cursor files;
    struct wk_key k;
    const int rc = im_row_get(l->is, IM_TABLE_MESSAGE_FILES,
                              im_message_files_key(&k, &l->key, WKIM_FILE_ANY, l->seq), &l->before);

    return rc == WKIM_OK ? im_message_files_open(&files, wk_buf_slice(&l->before)) : rc;
}

/* Unless rc is a failure, releases the files that the message has lost, and writes its rows.  In
 * any case it frees l. */
static int links_finish(struct links *l, int rc, uint64_t version)
{
    struct im_message_file file;
    struct wk_key k;

    if (rc == WKIM_OK && l->after.oom)
        rc = WKIM_ENOMEM;
    const unsigned had = rc == WKIM_OK ? links_kinds(&l->before) : 0;
    const unsigned has = rc == WKIM_OK ? links_kinds(&l->after) : 0;

    for (struct wk_cursor c = links_files_of(&l->before);
         rc == WKIM_OK && im_message_files_next(&c, &file);) {
        if (!links_find(&l->after, file.id))
            rc = links_release(l, file.id, version);
    }
    for (uint8_t kind = WKIM_FILE_ANY; rc == WKIM_OK && kind <= WKIM_FILE_OTHER; kind++) {
        if ((had | has) & 1U << kind)
            rc = im_row_put(l->is, l->txn, IM_TABLE_MESSAGE_FILES,
                            im_message_files_key(&k, &l->key, kind, l->seq),
                            has & 1U << kind ? &l->after : &(struct wk_buf)WK_BUF_INIT);
    }
    wk_buf_fini(&l->before);
    wk_buf_fini(&l->after);
    wk_buf_fini(&l->record);
    wk_buf_fini(&l->carrier);
    return rc;
}

static int links_follow_text(struct links *l, wkim_slice text, const struct im_channel *ch,
                             const struct wk_record *r, enum im_origin origin)
{
    uint8_t bytes[IM_FILE_ID_BYTES] = { 0 };
    const wkim_slice id = wk_slice(bytes, sizeof(bytes));
    int rc = WKIM_OK;

    while (rc == WKIM_OK && links_next_id(&l->key, &text, bytes)) {
        if (links_find(&l->after, id))
            continue;
        const uint8_t kind = links_find(&l->before, id);

        if (kind)
            links_append(&l->after, kind, id);
        else
            rc = links_offer(l, id, ch, r, origin);
    }
    return rc;
}

static int links_follow_message(struct links *l, const struct im_channel *ch,
                                const struct wk_record *r, enum im_origin origin)
{
    if (r->revoker.n)
        return WKIM_OK;
    const int rc = links_follow_text(l, r->payload, ch, r, origin);

    return rc == WKIM_OK ? links_follow_text(l, r->file_ids, ch, r, origin) : rc;
}

int im_files_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                 const struct wk_record *r, enum im_origin origin)
{
    const struct wk_channel_key key = im_channel_key(ch);

    if (!links_name_any(r->payload, r->file_ids))
        return WKIM_OK;
    struct links l = links_of(is, txn, &key, r->message_seq);

    return links_finish(&l, links_follow_message(&l, ch, r, origin), 0);
}

void im_files_prefetch(struct im_slot *is, const struct wk_record *r)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_buf row = WK_BUF_INIT;
    uint8_t id[IM_FILE_ID_BYTES];
    wkim_slice text = r->payload, listed = r->file_ids;
    struct im_file f;
    bool any = false;

    for (; links_next_id(&key, &text, id) || links_next_id(&key, &listed, id); any = true)
        (void)im_file_stored(store, wk_slot_id(is->slot), wk_slice(id, sizeof(id)), &row, &f);
    if (!any)
        return;
    (void)im_file_totals_stored(store, wk_slot_id(is->slot), &(struct im_file_totals){ 0 });
    wk_buf_fini(&row);
}

int im_files_replace(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                     const struct wk_record *r, enum im_origin origin)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct links l = links_of(is, txn, &key, r->message_seq);
    int rc = links_load(&l);

    if (rc == WKIM_OK)
        rc = links_follow_message(&l, ch, r, origin);
    return links_finish(&l, rc, r->version);
}

int im_file_link(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                 wkim_slice id, uint64_t seq)
{
    struct links l = links_of(is, txn, key, seq);
    struct wk_buf message = WK_BUF_INIT;
    struct im_channel *ch;
    struct wk_record r;
    int rc = im_channel_get(is, key->type, key->id, &ch);

    if (rc == WKIM_OK && seq < ch->row.retained_from)
        rc = WKIM_ENOTFOUND;
    if (rc == WKIM_OK)
        rc = wk_uncommitted_message_get(txn, wk_slot_id(is->slot), key, seq, &message);
    if (rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&message)) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        rc = im_file_is_named(id, &r) ? links_load(&l) : WKIM_ENOTFOUND;
    if (rc == WKIM_OK) {
        wk_buf_bytes(&l.after, l.before.p, l.before.n);
        rc = links_offer(&l, id, ch, &r, IM_FROM_PROOF);
    }
    wk_buf_fini(&message);
    rc = links_finish(&l, rc, 0);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int links_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                        uint64_t seq)
{
    struct links l = links_of(is, txn, key, seq);

    return links_finish(&l, links_load(&l), UINT64_MAX);
}

static int links_compare(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

int im_files_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                    uint64_t first, uint64_t last)
{
    struct wk_buf rows = WK_BUF_INIT;
    struct im_file_totals totals;
    struct wk_key from, end;
    int rc = im_file_totals_current(is, &totals);

    if (rc != WKIM_OK || !totals.changes)
        return rc;
    if (first == last)
        return links_forget(is, txn, key, first);
    rc = wk_uncommitted_row_versions(txn, wk_slot_id(is->slot), IM_TABLE_MESSAGE_FILES,
                                     im_message_files_key(&from, key, WKIM_FILE_ANY, first),
                                     im_message_files_key(&end, key, WKIM_FILE_ANY, last + 1),
                                     &rows);
    /* The rows come in an order that depends on where rounds end, and the records must not. */
    struct wk_buf seqs = WK_BUF_INIT;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&rows)); rc == WKIM_OK && wk_cursor_left(&c);
         (void)wk_cursor_str(&c)) {
        const uint64_t seq = links_seq_of(wk_cursor_str(&c));

        wk_buf_bytes(&seqs, &seq, sizeof(seq));
    }
    uint64_t *sorted = (uint64_t *)(void *)seqs.p;
    const size_t n = seqs.n / sizeof(*sorted);

    if (seqs.oom)
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && n)
        qsort(sorted, n, sizeof(*sorted), links_compare);
    for (size_t i = 0; rc == WKIM_OK && i < n; i++)
        rc = links_forget(is, txn, key, sorted[i]);
    wk_buf_fini(&seqs);
    wk_buf_fini(&rows);
    return rc;
}
