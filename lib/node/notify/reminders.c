/* A step passes over the due rows of the reminder queues, in the slots that the node leads.  It
 * takes them in batches, checks one page of each row's members after the other, and stores their
 * reminders.  The rows that have succeeded are then deleted together.
 *
 * A row that fails stays behind the slot's position, so it holds up nothing, and only a retry goes
 * back to it.  Once it is older than webhook.maxAge, its next failure drops it.
 *
 * A send does not wake the job.  Its row is due after webhook.unreadAfter at the earliest, so
 * looking at each slot that often is enough. */
#include "node/notify/reminders.h"

#include <inttypes.h>

#include "im/remind/queue.h"
#include "im/restored.h"
#include "node/jobs/runner.h"
#include "node/reply.h"

#define SLOTS_AT_ONCE 8
#define ROWS_MAX (SLOTS_AT_ONCE * IM_REMIND_BATCH_ROWS)
#define PUTS_AT_ONCE 512
#define LOOK_MS_MAX 60000   /* The wall clock may be set meanwhile. */
#define OFF_LOOK_MS 3600000 /* While the key is off, a leader looks this often at what is left. */
#define NO_ROW UINT64_MAX

/* The rows of a queue are in the order of their until_ms. */
struct slot {
    uint32_t id;
    bool leads;
    uint64_t look_at_ms;
    uint64_t first_ms;  /* The rows before this one have been checked. */
    uint64_t failed_ms; /* This is the first of them that has failed, or NO_ROW. */
    struct wk_buf from; /* The next batch begins at this key.  It is empty between passes. */
    struct wk_buf done; /* (im_remind_period)* */
};

struct row {
    struct slot *slot;
    struct wk_buf period; /* im_remind_period */
    uint64_t until_ms;
    wkim_reply *reply; /* It has the latest page. */
    struct im_remind_check_answer page;
    bool has_page; /* A further one is to be checked. */
    int code;
};

struct reminders {
    wkim_node *node;
    uint32_t n_slots;
    struct slot *slots;
    /* These belong to one step. */
    struct wk_task *task;
    struct row *rows;
    size_t n_rows;
    uint64_t dropped;
    int code;
};

static uint64_t reminders_after_ms(const struct reminders *r)
{
    return r->node->im->opt.unread_after_ms;
}

static uint64_t reminders_least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static int reminders_send(struct reminders *r, uint16_t op, const struct slot *s,
                          struct wk_buf *in_take, uint64_t tag)
{
    const int rc = wk_api_send(r->node, op, s->id, in_take, WK_REPLY_JSON, NULL, WK_LIT(""),
                               r->task->queue, tag);

    r->task->pending += rc == WKIM_OK;
    return rc;
}

static void reminders_note_failure(struct reminders *r, struct slot *s, uint64_t until_ms, int rc)
{
    s->failed_ms = reminders_least(s->failed_ms, until_ms);
    if (r->code == WKIM_OK || r->code == WKIM_ENOLEADER)
        r->code = rc;
}

/* ---- the rows of a batch --------------------------------------------------------------------- */

static void reminders_fail_row(struct row *row, int rc)
{
    if (rc != WKIM_OK)
        row->code = rc;
}

/* Returns whether any row had a page left. */
static bool reminders_check_pages(struct reminders *r)
{
    bool has_asked = false;

    for (size_t i = 0; i < r->n_rows; i++) {
        struct row *row = &r->rows[i];
        const struct im_remind_check check = { .after = row->page.after,
                                               .period = wk_buf_slice(&row->period) };
        struct wk_buf in = WK_BUF_INIT;

        if (row->has_page) {
            im_remind_check_encode(&in, &check);
            in.oom |= row->period.oom;
            reminders_fail_row(row, reminders_send(r, IM_REMIND_CHECK, row->slot, &in, i));
            has_asked = true;
        }
        wkim_reply_free(row->reply);
        row->reply = NULL;
        row->page = (struct im_remind_check_answer){};
        row->has_page = false;
    }
    for (wkim_reply *reply; (reply = wk_task_next(r->task));) {
        struct row *row = &r->rows[wkim_reply_tag(reply)];
        struct im_remind_check_answer page;
        int rc = wkim_reply_code(reply);

        if (rc == WKIM_OK)
            rc = im_remind_check_answer_decode(&page, wkim_reply_json(reply));
        if (rc == WKIM_OK)
            row->page = page;
        row->reply = reply;
        row->has_page = row->page.after.n > 0;
        reminders_fail_row(row, row->page.partial ? WKIM_ENOLEADER : rc);
    }
    return has_asked;
}

static void reminders_await_puts(struct reminders *r)
{
    for (wkim_reply *reply; (reply = wk_task_next(r->task)); wkim_reply_free(reply))
        reminders_fail_row(&r->rows[wkim_reply_tag(reply)], wkim_reply_code(reply));
}

static void reminders_store_pages(struct reminders *r)
{
    for (size_t i = 0; i < r->n_rows && !r->task->stop; i++) {
        struct row *row = &r->rows[i];

        for (struct wk_cursor at = wk_cursor(row->page.reminders); wk_cursor_left(&at);) {
            const wkim_slice reminder = wk_cursor_str(&at);
            struct wk_buf in = WK_BUF_INIT;

            wk_buf_bytes(&in, reminder.p, reminder.n);
            reminders_fail_row(row, reminders_send(r, IM_REMIND_PUT, row->slot, &in, i));
        }
        if (r->task->pending >= PUTS_AT_ONCE)
            reminders_await_puts(r);
    }
    reminders_await_puts(r);
}

static bool reminders_is_too_old(const struct reminders *r, const struct row *row)
{
    const uint64_t max_age_ms = (uint64_t)wkim_config_int(r->node->cfg, "webhook.maxAge");

    return max_age_ms &&
           wk_clock_age_ms(r->node->clock) > row->until_ms + reminders_after_ms(r) + max_age_ms;
}

static void reminders_end_row(struct reminders *r, struct row *row)
{
    const bool is_dropped = row->code != WKIM_OK && reminders_is_too_old(r, row);

    r->dropped += is_dropped;
    if (row->code == WKIM_OK || is_dropped)
        wk_buf_bytes(&row->slot->done, row->period.p, row->period.n);
    else
        reminders_note_failure(r, row->slot, row->until_ms, row->code);
    wkim_reply_free(row->reply);
    wk_buf_fini(&row->period);
}

/* A row whose deletion fails is checked again by the next leader, which does no harm.  After a
 * stop, a row may seem to have succeeded because its answers were not waited for. */
static void reminders_delete_done(struct reminders *r, struct slot *s)
{
    struct wk_api_call *a = NULL;

    if (s->done.n && !r->task->stop)
        (void)wk_api_prepare(&a, r->node, IM_REMIND_DONE, s->id, &s->done, WK_LIT(""), NULL, 0);
    wk_buf_fini(&s->done);
    if (!a)
        return;
    a->call.rides = true;
    wk_call_send(r->node->cluster, &a->call);
}

/* ---- a slot's pass --------------------------------------------------------------------------- */

/* `next_ms` is the first row that is left. */
static void reminders_end_pass(struct reminders *r, struct slot *s, uint64_t next_ms)
{
    const uint64_t now_ms = wk_node_now_ms(r->node), after_ms = reminders_after_ms(r);
    uint64_t ms = after_ms ? reminders_least(after_ms, LOOK_MS_MAX) : OFF_LOOK_MS;

    if (after_ms && next_ms != NO_ROW)
        ms = reminders_least(ms, im_remind_queue_due_in_ms(r->node->im, next_ms));
    s->look_at_ms = after_ms || next_ms != NO_ROW ? now_ms + ms : WK_JOB_NEVER;
    s->first_ms = reminders_least(s->first_ms, next_ms);
    wk_buf_fini(&s->from);
}

static void reminders_fail_pass(struct reminders *r, struct slot *s, int rc)
{
    reminders_note_failure(r, s, 0, rc);
    reminders_end_pass(r, s, NO_ROW);
}

static int reminders_take_rows(struct reminders *r, struct slot *s, wkim_slice answer)
{
    struct im_remind_due_answer due;
    struct im_remind_period period;

    if (im_remind_due_answer_decode(&due, answer) != WKIM_OK)
        return WKIM_EPROTO;
    for (struct wk_cursor at = wk_cursor(due.periods); im_remind_period_next(&period, &at);) {
        if (r->n_rows == ROWS_MAX)
            return WKIM_EPROTO;
        struct row *row = &r->rows[r->n_rows++];

        *row = (struct row){ .slot = s,
                             .until_ms = period.until_ms,
                             .has_page = reminders_after_ms(r) != 0 };
        im_remind_period_encode(&row->period, &period);
        wk_buf_clear(&s->from);
        im_remind_queue_put_key(&s->from, &period);
        wk_buf_u8(&s->from, 0);
    }
    if (!due.more)
        reminders_end_pass(r, s, due.next_ms);
    return s->from.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Does a batch of each of these slots. */
static void reminders_do_batch(struct reminders *r, struct slot *const *slots, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct wk_buf in = WK_BUF_INIT;

        im_remind_due_encode(&in, &(struct im_remind_due){ .from = wk_buf_slice(&slots[i]->from) });
        const int rc = reminders_send(r, IM_REMIND_DUE, slots[i], &in, i);

        if (rc != WKIM_OK)
            reminders_fail_pass(r, slots[i], rc);
    }
    for (wkim_reply *reply; (reply = wk_task_next(r->task)); wkim_reply_free(reply)) {
        struct slot *s = slots[wkim_reply_tag(reply)];
        int rc = wkim_reply_code(reply);

        if (rc == WKIM_OK)
            rc = reminders_take_rows(r, s, wkim_reply_json(reply));
        if (rc != WKIM_OK)
            reminders_fail_pass(r, s, rc);
    }
    while (!r->task->stop && reminders_check_pages(r))
        reminders_store_pages(r);
    while (r->n_rows)
        reminders_end_row(r, &r->rows[--r->n_rows]);
    for (size_t i = 0; i < n; i++)
        reminders_delete_done(r, slots[i]);
}

static void reminders_begin_pass(struct reminders *r, struct slot *s, bool retries)
{
    const bool repeats = retries && s->failed_ms != NO_ROW;

    if (!s->leads || (!repeats && wk_node_now_ms(r->node) < s->look_at_ms))
        return;
    wk_buf_u64(&s->from, repeats ? reminders_least(s->first_ms, s->failed_ms) : s->first_ms);
    if (repeats)
        s->failed_ms = NO_ROW;
    s->first_ms = im_remind_queue_first_not_due_ms(r->node->im);
    if (s->from.oom)
        reminders_fail_pass(r, s, WKIM_ENOMEM);
}

/* The slots take turns, until all their passes have ended. */
static void reminders_do_passes(struct reminders *r)
{
    for (bool goes_on = true; goes_on;) {
        struct slot *batch[SLOTS_AT_ONCE];
        size_t n = 0;

        goes_on = false;
        for (uint32_t i = 0; i < r->n_slots && !r->task->stop; i++) {
            if (r->slots[i].from.n)
                batch[n++] = &r->slots[i];
            if (n == SLOTS_AT_ONCE || (n && i + 1 == r->n_slots)) {
                reminders_do_batch(r, batch, n);
                goes_on = true;
                n = 0;
            }
        }
    }
}

/* ---- the job --------------------------------------------------------------------------------- */

/* Notes which slots the node leads.  A new leader begins at the head of the queue. */
static enum wk_job_work reminders_poll(void *reminders, bool is_idle)
{
    struct reminders *r = reminders;
    const wkim_node *n = r->node;
    const uint64_t now_ms = wk_node_now_ms(n);
    enum wk_job_work work = WK_JOB_HAS_NONE;

    for (struct slot *s = r->slots; is_idle && s < r->slots + r->n_slots; s++) {
        const bool leads =
            wk_cluster_leader(n->cluster, s->id) == n->set.node_id && !im_is_restoring(n->im);

        if (leads != s->leads) {
            s->leads = leads;
            s->first_ms = 0;
            s->failed_ms = NO_ROW;
            s->look_at_ms = reminders_after_ms(r) ? now_ms : now_ms + OFF_LOOK_MS;
        }
        if (leads && s->look_at_ms <= now_ms)
            work = WK_JOB_HAS_NEW;
        else if (s->failed_ms != NO_ROW && work == WK_JOB_HAS_NONE)
            work = WK_JOB_HAS_OLD;
    }
    return work;
}

static uint64_t reminders_next_look_ms(const struct reminders *r)
{
    const uint64_t now_ms = wk_node_now_ms(r->node);
    uint64_t at_ms = WK_JOB_NEVER;

    for (const struct slot *s = r->slots; s < r->slots + r->n_slots; s++) {
        if (s->leads)
            at_ms = reminders_least(at_ms, s->look_at_ms);
    }
    if (at_ms == WK_JOB_NEVER)
        return at_ms;
    return at_ms > now_ms ? at_ms - now_ms : 1;
}

static int reminders_step(void *reminders, struct wk_job_step *step)
{
    struct reminders *r = reminders;

    r->rows = wk_calloc((size_t)ROWS_MAX, sizeof(*r->rows));
    if (!r->rows)
        return WKIM_ENOMEM;
    r->task = step->task;
    r->code = WKIM_OK;
    r->dropped = 0;
    (void)reminders_poll(r, true);
    for (struct slot *s = r->slots; s < r->slots + r->n_slots; s++)
        reminders_begin_pass(r, s, step->turn.retries);
    reminders_do_passes(r);
    wk_free(r->rows);
    step->outcome.again_ms = reminders_next_look_ms(r);
    if (r->dropped && !r->task->stop)
        wk_log(&r->node->log, WK_LOG_WARN, "node", "reminders_dropped",
               "count=%" PRIu64 " reason=\"their checks have failed for webhook.maxAge\"",
               r->dropped);
    if (r->code == WKIM_OK)
        return WKIM_OK;
    if (r->code == WKIM_ENOLEADER)
        step->problem = WK_JOB_REPORTED_ELSEWHERE;
    return wk_fail(&step->failure, r->code, "a chat cannot be checked%s: %s",
                   r->node->source ? ", which needs the data source" : "", wkim_strerror(r->code));
}

static void reminders_free(void *reminders)
{
    struct reminders *r = reminders;

    for (uint32_t i = 0; i < r->n_slots; i++)
        wk_buf_fini(&r->slots[i].from);
    wk_free(r->slots);
    wk_free(r);
}

int wk_reminders_add(wkim_node *n)
{
    static const struct wk_job_calls calls = { reminders_step, reminders_poll, reminders_free };
    const uint32_t n_slots = wk_cluster_slot_count(n->cluster);
    struct reminders *r = wk_calloc(1, sizeof(*r));
    struct slot *slots = r ? wk_calloc(n_slots, sizeof(*slots)) : NULL;

    if (!slots) {
        wk_free(r);
        return WKIM_ENOMEM;
    }
    for (uint32_t i = 0; i < n_slots; i++)
        slots[i] = (struct slot){ .id = i, .failed_ms = NO_ROW };
    *r = (struct reminders){ .node = n, .n_slots = n_slots, .slots = slots };
    wk_job_add(n, WK_JOB_REMINDERS, &calls, r);
    return WKIM_OK;
}
