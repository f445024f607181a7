/* The access rule for attachments.  A file with a record (files/file_records.h) is for those who
 * may see a message that carries it.
 *
 * An older file has no record.  But its id says where in the channel it was uploaded, and the
 * message that carries it follows soon after, so that message is searched for.  The upload alone
 * cannot decide: a user may join while it is under way, and a group's picture is in no message. */
#include "im/files/calls/calls.h"

#include "im/channel/pins.h"
#include "im/file_requests.h"
#include "im/files/file_links.h"
#include "im/message/check.h"
#include "im/skipped.h"

#define SCAN_MESSAGES 1000
#define REQUEST_BYTES_MAX ((size_t)16 << 20) /* ids can be made up, so all share this */

enum { FOUND = 1, EXHAUSTED };

struct search {
    struct im_slot *is;
    struct wk_channel_key key;
    wkim_slice id;
    bool uploader_only;
    size_t bytes;
    struct im_skips skips;
};

/* ---- files without a record ------------------------------------------------------------------ */

/* Looks for the last part only, since JSON may escape the slashes. */
static bool files_text_has(wkim_slice text, wkim_slice id)
{
    return text.n && memmem(text.p, text.n, id.p + IM_FILE_RANDOM_AT, IM_FILE_PART);
}

/* A hidden message that the uploader has recalled may have carried the file. */
static int files_match(void *arg, uint64_t seq, wkim_slice record)
{
    struct search *s = arg;
    struct wk_record r;
    (void)seq;

    s->bytes += record.n;
    if (s->bytes > REQUEST_BYTES_MAX)
        return EXHAUSTED;
    if (wk_record_decode(&r, record) != WKIM_OK)
        return 0;
    if (r.revoker.n)
        return !s->uploader_only && im_file_is_uploader(s->id, r.from_uid) ? FOUND : 0;
    if (!files_text_has(r.payload, s->id) && !files_text_has(r.file_ids, s->id))
        return 0;
    return !s->uploader_only || im_file_is_uploader(s->id, r.from_uid) ? FOUND : 0;
}

/* Among the first SCAN_MESSAGES of from..to: FOUND, EXHAUSTED, 0 or an error. */
static int files_find(struct search *s, uint64_t from, uint64_t to)
{
    if (from > to)
        return 0;
    const uint64_t end = im_skips_forward(&s->skips, from ? from - 1 : 0, SCAN_MESSAGES);
    to = to < end ? to : end;
    return wk_message_scan(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot), &s->key, from, to,
                           false, files_match, s);
}

/* Whether the uploader has sent the file where the user can see it.  Other people's messages do not
 * count: they quote, or the user has sent the id. */
static int files_find_sent(struct search *s, uint64_t first_seq, uint64_t last_seq)
{
    const uint64_t older = im_skips_back(&s->skips, last_seq, SCAN_MESSAGES);

    s->uploader_only = true;
    int rc = files_find(s, first_seq, last_seq);

    if (rc == 0 && older >= first_seq)
        rc = files_find(s, older + 1, last_seq);
    if (rc < 0)
        return rc;
    return rc == FOUND ? WKIM_OK : WKIM_EDENIED;
}

/* A file of a hidden message is denied, unless it was sent again. */
static int files_judge(struct search *s, uint64_t first_seq, uint64_t last_seq)
{
    s->uploader_only = false;
    int rc = files_find(s, im_file_upload_seq(s->id) + 1, first_seq - 1);

    if (rc != FOUND)
        return rc == EXHAUSTED ? WKIM_EDENIED : rc;
    return files_find_sent(s, first_seq, last_seq);
}

/* Admits the file of a message that is hidden from the user but pinned. */
static int files_judge_pinned(struct search *s, const struct im_gaps *g, wkim_slice uid,
                              uint64_t pinned_from, uint64_t first_seq)
{
    struct wk_buf record = WK_BUF_INIT;
    struct im_pins pins;
    struct wk_record r;
    int rc = im_pins_get(s->is, &s->key, &pins);

    for (uint32_t i = 0; rc == WKIM_OK && i < pins.n && pins.seq[i] < first_seq; i++) {
        rc = pins.seq[i] < pinned_from ? WKIM_ENOTFOUND : im_pins_message(g, pins.seq[i], &record);
        if (rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&record)) == WKIM_OK) {
            s->uploader_only = wk_slice_eq(r.from_uid, uid); /* the user may have sent any id */
            rc = files_match(s, pins.seq[i], wk_buf_slice(&record));
        }
        if (rc == WKIM_ENOTFOUND)
            rc = WKIM_OK;
    }
    wk_buf_fini(&record);
    return rc == FOUND ? WKIM_OK : rc < 0 ? rc : WKIM_EDENIED;
}

/* ---- files with a record --------------------------------------------------------------------- */

/* One request of a user. */
struct reader {
    struct im_slot *is;
    struct im_files asked;
    uint64_t first_seq, pinned_from;
    struct im_gaps messages;
    struct wk_buf record, message;
    bool is_carried; /* by a message that the history shows to somebody */
};

/* FOUND if the user may see this carrier, and EXHAUSTED if they may see no earlier one either. */
static int files_take_carrier(void *arg, uint64_t seq)
{
    struct reader *r = arg;
    const int rc = im_pins_message(&r->messages, seq, &r->message);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    r->is_carried = true;
    return seq >= r->first_seq ? FOUND : EXHAUSTED;
}

static int files_take_pinned_carrier(void *arg, uint64_t seq)
{
    struct reader *r = arg;
    const int rc = im_pins_message(&r->messages, seq, &r->message);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    return FOUND;
}

/* FOUND if a pinned message from before the user's join carries the file; else 0 or an error. */
static int files_find_pinned_carrier(struct reader *r, wkim_slice id)
{
    struct wk_store *store = wk_slot_store(r->is->slot);
    struct im_pins pins;
    int rc = im_pins_get(r->is, &r->asked.key, &pins);

    for (uint32_t i = 0; rc == WKIM_OK && i < pins.n && pins.seq[i] < r->first_seq; i++) {
        if (pins.seq[i] >= r->pinned_from)
            rc = im_file_carriers_scan(store, wk_slot_id(r->is->slot), id, pins.seq[i], pins.seq[i],
                                       files_take_pinned_carrier, r);
    }
    return rc;
}

/* A file ends when its last message expires, and that message comes back if the clock was ahead.
 * It then keeps the bytes too (file_due.c).  Returns FOUND, 0 or an error. */
static int files_take_returned_carrier(struct reader *r, wkim_slice id, const struct im_file *f)
{
    struct wk_record message;
    int rc = im_pins_message(&r->messages, f->last_seq, &r->message);

    if (rc == WKIM_OK)
        rc = wk_record_decode(&message, wk_buf_slice(&r->message));
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    r->is_carried = message.version < f->last_version && im_file_is_named(id, &message);
    return r->is_carried && f->last_seq >= r->first_seq ? FOUND : 0;
}

/* WKIM_OK, an enum im_file_refusal, or an error. */
static int files_judge_record(struct reader *r, wkim_slice id, const struct im_file *f)
{
    const bool is_backend = wk_slice_eq(r->asked.uid, WK_LIT(WKIM_SYSTEM_UID));
    int rc = 0;

    if (f->state == IM_FILE_UPLOADED || (is_backend && f->state <= IM_FILE_ENDED))
        return WKIM_OK;
    if (f->state == IM_FILE_DECLARED)
        return im_file_is_uploader(id, r->asked.uid) ? WKIM_OK : IM_FILE_NOT_SENT;
    r->is_carried = false;
    if (f->state == IM_FILE_CARRIED)
        rc = im_file_carriers_scan(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot), id,
                                   r->messages.bounds.first, UINT64_MAX, files_take_carrier, r);
    else if (f->state == IM_FILE_ENDED && f->last_version)
        rc = files_take_returned_carrier(r, id, f);
    if (rc == EXHAUSTED && r->pinned_from < r->first_seq)
        rc = files_find_pinned_carrier(r, id);
    if (rc < 0 || rc == FOUND)
        return rc < 0 ? rc : WKIM_OK;
    /* The user does not learn what has become of a message that was hidden from them. */
    return r->is_carried || im_file_upload_seq(id) + 1 < r->first_seq ? IM_FILE_HIDDEN
                                                                      : IM_FILE_HAS_ENDED;
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Returns 1 if the file is newer than a backup that this slot was restored from, 0, or an error.
 * After a repair, a missing record shows nothing like that. */
static int files_may_be_stray(const struct im_slot *is, wkim_slice id)
{
    uint64_t epoch = 0;
    int rc = WKIM_OK;

    if (im_file_had_record(id))
        rc = im_feed_epoch_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &epoch);
    return rc == WKIM_OK ? epoch != 0 : rc;
}

/* The message of a stray is lost, and may have been recalled.  Only a new one gives it links. */
static int files_judge_stray(const struct reader *r, struct search *s)
{
    const uint64_t after_upload = im_file_upload_seq(s->id) + 1;
    const uint64_t visible =
        r->first_seq > r->messages.bounds.first ? r->first_seq : r->messages.bounds.first;
    const int rc = files_find_sent(s, after_upload > visible ? after_upload : visible,
                                   r->messages.bounds.last);

    return rc == WKIM_EDENIED ? IM_FILE_HAS_ENDED : rc;
}

/* WKIM_OK, an enum im_file_refusal, or an error. */
static int files_judge_id(struct reader *r, struct search *s, wkim_slice id)
{
    struct im_file f;
    int rc =
        im_file_stored(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot), id, &r->record, &f);

    if (rc == WKIM_OK && !im_file_is_stray(&f))
        return files_judge_record(r, id, &f);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    s->id = id;
    rc = files_may_be_stray(r->is, id);
    if (rc)
        return rc < 0 ? rc : files_judge_stray(r, s);
    rc = files_judge(s, r->first_seq, r->messages.bounds.last);
    if (rc == WKIM_EDENIED)
        rc = files_judge_pinned(s, &r->messages, r->asked.uid, r->pinned_from, r->first_seq);
    return rc == WKIM_EDENIED ? IM_FILE_HIDDEN : rc;
}

static wkim_slice files_id_at(const struct im_files *r, size_t i)
{
    return wk_slice(r->ids.p + i * IM_FILE_ID_BYTES, IM_FILE_ID_BYTES);
}

/* position: of the file, from 1. */
static void files_refuse(struct wk_call *c, uint64_t position, int refusal, bool by_join)
{
    c->code = WKIM_EDENIED;
    c->number[1] = position;
    if (refusal != IM_FILE_HIDDEN || !by_join)
        wk_buf_u8(&c->out, (uint8_t)refusal);
}

/* On a reader thread. */
static void files_read(struct im_slot *is, struct wk_call *c, struct im_visible v)
{
    struct reader r = { .is = is, .first_seq = v.first_seq, .pinned_from = v.pinned_from };

    (void)im_files_decode(&r.asked, wk_blob_slice(c->in));
    struct search s = { .is = is, .key = r.asked.key };

    r.messages = (struct im_gaps){ .is = is, .key = r.asked.key, .now_ms = im_wall_ms(is->im) };
    c->code = im_bounds_get(is, &r.asked.key, &r.messages.bounds);
    if (c->code == WKIM_OK)
        c->code = im_skips_get(is->slot, &r.asked.key, &s.skips);
    c->number[0] = r.messages.bounds.last;
    for (size_t i = 0; c->code == WKIM_OK && i < r.asked.ids.n / IM_FILE_ID_BYTES; i++) {
        const int rc = files_judge_id(&r, &s, files_id_at(&r.asked, i));

        if (rc > 0)
            files_refuse(c, i + 1, rc, r.pinned_from < r.first_seq);
        else
            c->code = rc;
    }
    wk_buf_fini(&r.record);
    wk_buf_fini(&r.message);
}

/* The erased user's own messages are gone, so no scan would find their files.  Returns the position
 * of the first such file, from 1; 0: there is none. */
static uint64_t files_find_erased(const struct im_files *r, uint64_t erased_to)
{
    for (size_t i = 0; erased_to && i < r->ids.n / IM_FILE_ID_BYTES; i++) {
        const wkim_slice id = files_id_at(r, i);

        if (im_file_upload_seq(id) < erased_to && im_file_is_uploader(id, r->uid))
            return i + 1;
    }
    return 0;
}

static void files_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                          size_t n)
{
    const struct im_visible visible = { v->first_seq, v->pinned_from };
    bool may_scan = false;
    struct im_files r;
    (void)n;

    (void)im_files_decode(&r, wk_blob_slice(c->in));
    for (size_t i = 0; i < r.ids.n / IM_FILE_ID_BYTES; i++)
        may_scan |= im_file_upload_seq(files_id_at(&r, i)) + 1 < v->first_seq;
    c->code = v->code;
    c->number[0] = c->number[1] = 0;
    c->mark = NULL;
    const uint64_t erased = c->code == WKIM_OK ? files_find_erased(&r, v->erased_to) : 0;
    if (erased)
        files_refuse(c, erased, IM_FILE_HIDDEN, false);
    if (c->code != WKIM_OK ||
        im_read_visible(is, c, r.uid, may_scan, visible, files_read) == WK_CALL_DONE)
        wk_call_finish(c);
}

enum wk_call_result im_files_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_files r;

    if (im_files_decode(&r, wk_blob_slice(c->in)) != WKIM_OK || r.ids.n % IM_FILE_ID_BYTES ||
        (r.upload && r.ids.n)) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    const struct im_check check = { .uid = r.uid,
                                    .keys = wk_blob_slice(c->in),
                                    .n_keys = 1,
                                    .action = r.upload ? WKIM_ACTION_SEND : WKIM_ACTION_READ,
                                    .hide_deleted = !r.upload,
                                    .then = files_checked };
    return im_check_start(is, c, &check);
}

static void files_read_record(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice id = wk_blob_slice(c->in);
    struct im_file f;

    c->code = im_is_file_id(id) ? im_file_stored(wk_slot_store(is->slot), c->slot, id, &c->out, &f)
                                : WKIM_EPROTO;
    if (c->code == WKIM_ENOTFOUND && files_may_be_stray(is, id) > 0)
        im_file_missing_encode(&c->out, &(struct im_file_missing){ .may_be_stray = true });
}

enum wk_call_result im_file_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, files_read_record);
}

static void files_read_ended(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor ids = wk_cursor(wk_blob_slice(c->in));
    struct wk_buf row = WK_BUF_INIT;
    struct im_file f;
    int rc = wk_cursor_left(&ids) % IM_FILE_ID_BYTES ? WKIM_EPROTO : WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&ids)) {
        const wkim_slice id = wk_cursor_bytes(&ids, IM_FILE_ID_BYTES);

        rc = im_file_stored(wk_slot_store(is->slot), c->slot, id, &row, &f);
        if (rc == WKIM_OK && f.state >= IM_FILE_ENDED)
            wk_buf_bytes(&c->out, id.p, id.n);
        if (rc == WKIM_ENOTFOUND)
            rc = WKIM_OK;
    }
    c->code = c->out.oom ? WKIM_ENOMEM : rc;
    wk_buf_fini(&row);
}

enum wk_call_result im_files_ended_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, files_read_ended);
}
