/* Finds what is due in the queues of a slot's files (files/file_records.h), on a reader thread of
 * its leader.  The clock and the settings count only here; apply gets the decisions as steps.
 *
 * A repair can leave rows of different ages side by side, such as a message from before its recall
 * beside the record from after it.  Deleted bytes do not come back.  So a file is compared with the
 * messages themselves before it ends unsent, and again before its deletion is decided. */
#include "im/files/calls/calls.h"

#include "im/files/file_links.h"
#include "im/channel/pins.h"
#include "im/skipped.h"

#define STEPS_MAX 256   /* of one queue in one answer */
#define SEARCHES_MAX 16 /* of them, which read the messages that follow an upload */
#define SEARCHED_MESSAGES 1000

enum { FOUND = 1, ENOUGH };

struct due {
    struct im_slot *is;
    struct wk_store *store;
    uint32_t slot;
    struct im_files_due asked;
    uint64_t now_ms, age_ms;
    struct wk_buf *out;
    unsigned steps, searches;
    /* Of the queue row at hand: */
    struct im_file_entry entry;
    struct im_file file; /* borrows from record */
    struct im_gaps messages;
    uint64_t found_seq;
    struct wk_buf record, message, step;
};

/* FOUND if the history shows the message with the file's id, in a version below this one. */
static int due_check_message(struct due *d, uint64_t seq, uint64_t below_version)
{
    struct wk_record r;
    int rc = im_pins_message(&d->messages, seq, &d->message);

    if (rc == WKIM_OK)
        rc = wk_record_decode(&r, wk_buf_slice(&d->message));
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    d->found_seq = seq;
    return r.version < below_version && im_file_is_named(d->entry.id, &r) ? FOUND : 0;
}

static int due_check_carrier(void *due, uint64_t seq)
{
    return due_check_message(due, seq, UINT64_MAX);
}

static int due_match(void *arg, uint64_t seq, wkim_slice record)
{
    struct due *d = arg;
    struct wk_record r;
    const int rc = im_gaps_decode(&d->messages, record, &r);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    d->found_seq = seq;
    return im_file_is_named(d->entry.id, &r) && im_file_is_uploader(d->entry.id, r.from_uid);
}

static int due_search(struct due *d)
{
    const uint64_t after = im_file_upload_seq(d->entry.id);
    struct im_skips skips;
    const int rc = im_skips_get(d->is->slot, &d->file.key, &skips);

    d->searches++;
    if (rc != WKIM_OK)
        return rc;
    return im_gaps_scan(&d->messages, after + 1, im_skips_forward(&skips, after, SEARCHED_MESSAGES),
                        false, due_match, d);
}

/* Returns `action`, IM_FILE_STEP_LINK if a live message carries the file after all, or an error. */
static int due_unless_carried(struct due *d, enum im_file_action action)
{
    int rc = im_file_carriers_scan(d->store, d->slot, d->entry.id, d->messages.bounds.first,
                                   UINT64_MAX, due_check_carrier, d);

    if (rc == 0 && d->file.state == IM_FILE_DECLARED)
        rc = due_search(d);
    if (rc == 0 && d->file.last_version)
        rc = due_check_message(d, d->file.last_seq, d->file.last_version);
    if (rc < 0)
        return rc;
    return rc == FOUND ? IM_FILE_STEP_LINK : (int)action;
}

/* Returns an action, 0 if the message has not expired yet by the cluster's time, or an error. */
static int due_judge_expiry(struct due *d)
{
    struct wk_record r;
    int rc = im_gaps_read(&d->messages, d->entry.seq, &d->message);

    if (rc == WKIM_OK)
        rc = im_gaps_decode(&d->messages, wk_buf_slice(&d->message), &r);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? IM_FILE_STEP_RELEASE : rc;
    return r.expire_s && im_may_expire(d->is->im, r.from_uid) ? 0 : IM_FILE_STEP_KEEP;
}

/* Whether so much time has passed since a time that a node has stamped. */
static bool due_has_passed(const struct due *d, uint64_t stamp_ms, uint64_t span_ms)
{
    const uint64_t from_ms = wk_clock_stamped_ms(d->is->im->opt.clock, stamp_ms);

    return from_ms <= d->age_ms && d->age_ms - from_ms >= span_ms;
}

/* Returns an action, 0 if the row is not due yet, or an error. */
static int due_judge(struct due *d)
{
    const struct im_file *f = &d->file;
    int rc = im_file_stored(d->store, d->slot, d->entry.id, &d->record, &d->file);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? IM_FILE_STEP_DROP : rc;
    if (!d->entry.seq && !im_file_entry_is_current(&d->entry, f))
        return IM_FILE_STEP_DROP;
    if (d->entry.queue == IM_FILE_QUEUE_DELETIONS)
        return IM_FILE_STEP_DELETED;
    if (d->entry.queue == IM_FILE_QUEUE_ERASED)
        return IM_FILE_STEP_DELETE;
    if (!d->entry.seq && f->state == IM_FILE_ENDED && !f->since_ms)
        return IM_FILE_STEP_END;
    d->messages = (struct im_gaps){ .is = d->is, .key = f->key, .now_ms = d->age_ms };
    rc = im_bounds_get(d->is, &f->key, &d->messages.bounds);
    if (rc != WKIM_OK)
        return rc;
    if (d->entry.seq)
        return due_judge_expiry(d);
    if (f->state == IM_FILE_DECLARED && due_has_passed(d, f->created_ms, IM_FILE_UNSENT_MS))
        return due_unless_carried(d, IM_FILE_STEP_END);
    if (f->state == IM_FILE_ENDED && due_has_passed(d, f->since_ms, d->asked.after_ms))
        return due_unless_carried(d, IM_FILE_STEP_DELETE);
    return 0;
}

/* Each step takes the time that errs on the safe side.  An end that is dated too late only keeps
 * bytes.  A deletion that is would put off its next attempt, or drop the record while the upload
 * URL still works.  A step's time is never 0. */
static uint64_t due_stamp_ms(const struct due *d)
{
    if (d->entry.queue != IM_FILE_QUEUE_DELETIONS)
        return d->now_ms;
    return d->age_ms ? d->age_ms : 1;
}

static int due_visit(void *arg, wkim_slice key, wkim_slice value)
{
    struct due *d = arg;
    (void)value;

    if (im_file_entry_parse(&d->entry, key) != WKIM_OK)
        return WKIM_ECORRUPT;
    const uint64_t wait_ms = d->entry.queue == IM_FILE_QUEUE_ENDED ? d->asked.after_ms : 0;

    if (d->entry.time_ms + wait_ms > d->age_ms || d->steps++ == STEPS_MAX ||
        d->searches == SEARCHES_MAX)
        return ENOUGH;
    const int action = due_judge(d);

    if (action <= 0)
        return action;
    wk_buf_clear(&d->step);
    im_file_step_encode(
        &d->step, &(struct im_file_step){ .action = (uint8_t)action,
                                          .entry = key,
                                          .now_ms = due_stamp_ms(d),
                                          .seq = action == IM_FILE_STEP_LINK ? d->found_seq : 0 });
    wk_buf_str(d->out, wk_buf_slice(&d->step));
    return d->step.oom || d->out->oom ? WKIM_ENOMEM : 0;
}

/* Returns false if the request leaves this queue out. */
static bool due_find_start(const struct im_files_due *asked, uint8_t queue, wkim_slice *from)
{
    *from = WK_LIT("");
    if ((queue == IM_FILE_QUEUE_ENDED && !asked->after_ms) ||
        (queue == IM_FILE_QUEUE_ERASED && !asked->deletes_erased))
        return false;
    for (struct wk_cursor c = wk_cursor(asked->resume); !c.bad && wk_cursor_left(&c);) {
        *from = wk_cursor_str(&c);
        if (from->n && from->p[0] == queue)
            return true;
    }
    return !asked->resume.n;
}

static void due_read(struct im_slot *is, struct wk_call *c)
{
    struct due d = { .is = is,
                     .store = wk_slot_store(is->slot),
                     .slot = wk_slot_id(is->slot),
                     .now_ms = im_wall_ms(is->im),
                     .age_ms = wk_clock_age_ms(is->im->opt.clock),
                     .out = &c->out };
    int rc = im_files_due_decode(&d.asked, wk_blob_slice(c->in));

    for (uint8_t queue = 1; rc >= 0 && queue < IM_FILE_QUEUES; queue++) {
        wkim_slice from;

        if (!due_find_start(&d.asked, queue, &from))
            continue;
        d.steps = d.searches = 0;
        rc = wk_row_scan(d.store, d.slot, IM_TABLE_FILE_QUEUE, wk_slice(&queue, 1), from, due_visit,
                         &d);
    }
    c->code = rc < 0 ? rc : WKIM_OK;
    wk_buf_fini(&d.record);
    wk_buf_fini(&d.message);
    wk_buf_fini(&d.step);
}

enum wk_call_result im_files_due_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, due_read, NULL);
}
