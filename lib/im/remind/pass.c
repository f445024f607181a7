/* The leader's pass over the queue of reminders.
 *
 * The leader knows the time of the first row, and sleeps until that is due.  A pass takes the due
 * rows in batches.  Each row is a task, which checks one page of members after the other and stores
 * their reminders.  The rows of the tasks that have succeeded are then deleted together.  The
 * others stay for the next pass, and hold up nothing.
 *
 * Calls can outlive the slot's state, so a pass that is stopped only loses its pointer to that. */
#include "im/remind/remind.h"
#include <sys/param.h>
#include "im/remind/queue.h"

#define RETRY_MS 2000
#define SLEEP_MS_MAX 60000  /* The wall clock may be set meanwhile. */
#define OFF_LOOK_MS 3600000 /* While the key is off, a leader looks this often at what is left. */

struct im_remind_pass {
    struct im_slot *is; /* NULL: the pass was stopped */
    struct wk_buf from; /* the key at which the next batch begins */
    struct wk_buf done; /* (im_remind_period)* */
    uint32_t holds;     /* the batch itself and its tasks */
    bool more;
    uint64_t failed_ms; /* The time of the first row that has to be repeated, or UINT64_MAX. */
};

struct task {
    struct im_remind_pass *pass;
    struct wk_buf period; /* im_remind_period */
    struct wk_buf after;  /* for the next page */
    uint64_t until_ms;
    uint32_t holds; /* the page's check and its reminders */
    bool failed;
};

/* ---- calls ----------------------------------------------------------------------------------- */

struct own_call {
    struct wk_call call;
    void *user;
};

static void *pass_user_of(const struct wk_call *c)
{
    return WK_CONTAINER(c, struct own_call, call)->user;
}

static void pass_call_free(struct wk_call *c)
{
    wk_call_fini(c);
    wk_free(WK_CONTAINER(c, struct own_call, call));
}

/* Takes the bytes.  False: nothing was sent, and done() does not run. */
static bool pass_send(struct im_slot *is, enum im_op op, struct wk_buf *in_take,
                      void (*done)(struct wk_call *c), void *user)
{
    struct wk_blob *in = wk_blob_take(in_take);
    struct own_call *own = is && in ? wk_malloc(sizeof(*own)) : NULL;

    if (!own) {
        wk_blob_unref(in);
        return false;
    }
    own->user = user;
    wk_call_init(&own->call, (uint16_t)op, in, done);
    own->call.origin = wk_slot_shard(is->slot);
    own->call.rides = op == IM_REMIND_DONE;
    wk_slot_send(is->slot, &own->call);
    return true;
}

/* ---- tasks ----------------------------------------------------------------------------------- */

static void pass_release(struct im_remind_pass *pass);
static void pass_task_check_page(struct task *t);

static void pass_task_release(struct task *t)
{
    struct im_remind_pass *pass = t->pass;

    WK_ASSERT(t->holds > 0);
    if (--t->holds)
        return;
    if (t->after.n && pass->is) {
        pass_task_check_page(t);
        return;
    }
    if (t->failed || t->after.oom)
        pass->failed_ms = MIN(pass->failed_ms, t->until_ms);
    else
        wk_buf_bytes(&pass->done, t->period.p, t->period.n);
    wk_buf_fini(&t->period);
    wk_buf_fini(&t->after);
    wk_free(t);
    pass_release(pass);
}

static void pass_task_on_stored(struct wk_call *c)
{
    struct task *t = pass_user_of(c);

    t->failed |= c->code != WKIM_OK;
    pass_call_free(c);
    pass_task_release(t);
}

static void pass_task_send(struct task *t, enum im_op op, struct wk_buf *in_take,
                           void (*done)(struct wk_call *c))
{
    t->holds++;
    if (!pass_send(t->pass->is, op, in_take, done, t)) {
        t->holds--;
        t->failed = true;
    }
}

static void pass_task_on_checked(struct wk_call *c)
{
    struct task *t = pass_user_of(c);
    struct im_remind_check_answer page;

    if (c->code != WKIM_OK || im_remind_check_answer_decode(&page, wk_buf_slice(&c->out)))
        page = (struct im_remind_check_answer){ .partial = true };
    t->failed |= page.partial;
    wk_buf_bytes(&t->after, page.after.p, page.after.n);
    for (struct wk_cursor at = wk_cursor(page.reminders); wk_cursor_left(&at);) {
        const wkim_slice reminder = wk_cursor_str(&at);
        struct wk_buf in = WK_BUF_INIT;
        wk_buf_bytes(&in, reminder.p, reminder.n);
        pass_task_send(t, IM_REMIND_PUT, &in, pass_task_on_stored);
    }
    pass_call_free(c);
    pass_task_release(t);
}

static void pass_task_check_page(struct task *t)
{
    struct wk_buf in = WK_BUF_INIT;

    im_remind_check_encode(&in, &(struct im_remind_check){ .after = wk_buf_slice(&t->after),
                                                           .period = wk_buf_slice(&t->period) });
    in.oom |= t->period.oom;
    wk_buf_clear(&t->after);
    t->holds++;
    pass_task_send(t, IM_REMIND_CHECK, &in, pass_task_on_checked);
    pass_task_release(t);
}

static void pass_task_start(struct im_remind_pass *pass, const struct im_remind_period *period)
{
    struct task *t = wk_malloc(sizeof(*t));

    if (!t) {
        pass->failed_ms = MIN(pass->failed_ms, period->until_ms);
        return;
    }
    *t = (struct task){ .pass = pass, .until_ms = period->until_ms };
    im_remind_period_encode(&t->period, period);
    pass->holds++;
    pass_task_check_page(t);
}

/* ---- the pass -------------------------------------------------------------------------------- */

static void pass_sleep(struct im_slot *is, uint64_t ms)
{
    struct wk_shard *s = wk_slot_shard(is->slot);

    (void)wk_timer_arm(&s->timers, &is->reminders.timer, s->now_ms + ms);
}

/* Sleeps until the first row is due, and at least for least_ms. */
static void pass_schedule(struct im_slot *is, uint64_t least_ms)
{
    if (is->reminders.first_ms == UINT64_MAX)
        return;
    const uint64_t due_in_ms = im_remind_queue_due_in_ms(is->im, is->reminders.first_ms);
    const uint64_t ms = MAX(least_ms, MIN(due_in_ms, SLEEP_MS_MAX));
    pass_sleep(is, is->im->opt.unread_after_ms ? ms : OFF_LOOK_MS);
}

static void pass_on_rows(struct wk_call *c)
{
    struct im_remind_pass *pass = pass_user_of(c);
    struct im_remind_due_answer due = { .next_ms = UINT64_MAX };
    struct im_remind_period period;

    if (c->code != WKIM_OK || im_remind_due_answer_decode(&due, wk_buf_slice(&c->out)))
        pass->failed_ms = 0;
    pass->more = due.more;
    if (pass->is && !due.more)
        pass->is->reminders.first_ms = MIN(pass->is->reminders.first_ms, due.next_ms);
    for (struct wk_cursor at = wk_cursor(due.periods);
         pass->is && im_remind_period_next(&period, &at);) {
        wk_buf_clear(&pass->from);
        im_remind_queue_put_key(&pass->from, &period);
        wk_buf_u8(&pass->from, 0);
        if (pass->is->im->opt.unread_after_ms)
            pass_task_start(pass, &period);
        else
            im_remind_period_encode(&pass->done, &period);
    }
    pass_call_free(c);
    pass_release(pass);
}

static void pass_read_batch(struct im_remind_pass *pass)
{
    struct wk_buf in = WK_BUF_INIT;

    im_remind_due_encode(&in, &(struct im_remind_due){ .from = wk_buf_slice(&pass->from) });
    in.oom |= pass->from.oom;
    pass->more = false;
    pass->holds = 1;
    if (!pass_send(pass->is, IM_REMIND_DUE, &in, pass_on_rows, pass)) {
        pass->failed_ms = 0;
        pass_release(pass);
    }
}

static void pass_release(struct im_remind_pass *pass)
{
    WK_ASSERT(pass->holds > 0);
    if (--pass->holds)
        return;
    /* A row whose deletion fails is checked again by the next leader, which does no harm. */
    if (pass->done.n)
        (void)pass_send(pass->is, IM_REMIND_DONE, &pass->done, pass_call_free, NULL);
    wk_buf_fini(&pass->done);
    struct im_slot *is = pass->is;
    if (is && pass->more) {
        pass_read_batch(pass);
        return;
    }
    if (is) {
        is->reminders.pass = NULL;
        is->reminders.first_ms = MIN(is->reminders.first_ms, pass->failed_ms);
        pass_schedule(is, pass->failed_ms == UINT64_MAX ? 1 : RETRY_MS);
    }
    wk_buf_fini(&pass->from);
    wk_free(pass);
}

static void pass_on_timer(struct wk_timer *timer)
{
    struct im_slot *is = WK_CONTAINER(timer, struct im_slot, reminders.timer);
    const bool due = !im_remind_queue_due_in_ms(is->im, is->reminders.first_ms);
    struct im_remind_pass *pass = due ? wk_malloc(sizeof(*pass)) : NULL;

    WK_ASSERT(!is->reminders.pass);
    if (!pass) {
        pass_schedule(is, due ? RETRY_MS : 1);
        return;
    }
    *pass = (struct im_remind_pass){ .is = is, .failed_ms = UINT64_MAX };
    wk_buf_u64(&pass->from, is->reminders.first_ms);
    is->reminders.first_ms = UINT64_MAX;
    is->reminders.pass = pass;
    pass_read_batch(pass);
}

bool im_remind_later_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_reminders *r = &is->reminders;
    struct im_remind_period period;

    if (im_remind_period_decode(&period, cmd->in) != WKIM_OK || period.until_ms >= r->first_ms)
        return true;
    r->first_ms = period.until_ms;
    if (r->timer.fire && !r->pass)
        pass_schedule(is, 1);
    return true;
}

void im_remind_lead(struct im_slot *is)
{
    im_remind_unlead(is);
    is->reminders = (struct im_reminders){ .timer.fire = pass_on_timer, .first_ms = 0 };
    pass_schedule(is, 1);
}

void im_remind_unlead(struct im_slot *is)
{
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->reminders.timer);
    if (is->reminders.pass)
        is->reminders.pass->is = NULL;
    is->reminders = (struct im_reminders){ .pass = NULL };
}
