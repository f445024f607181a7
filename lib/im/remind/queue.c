/* The queue of periods in which a channel got messages: its rows, and which of them are due. */
#include "im/remind/queue.h"
#include <sys/param.h>
#include "im/channel/channel.h"
#include "im/remind/remind.h"

#define OFF_KEEP_MS 86400000
#define AHEAD_MS_MAX 60000 /* A period ends at most so far in the future. */

void im_remind_queue_put_key(struct wk_buf *out, const struct im_remind_period *p)
{
    wk_buf_u64(out, p->until_ms);
    im_channel_key_encode(out, p->key.type, p->key.id);
}

/* An empty value deletes the period's row. */
static int queue_write(struct im_slot *is, struct wk_txn *txn, const struct im_remind_period *p,
                       wkim_slice value)
{
    struct wk_buf key = WK_BUF_INIT;

    if (p->key.id.n > WK_ID_BYTES_MAX)
        return WKIM_OK;
    im_remind_queue_put_key(&key, p);
    const int rc = key.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && value.n)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_REMIND_QUEUE, wk_buf_slice(&key), value);
    else if (rc == WKIM_OK)
        wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_REMIND_QUEUE, wk_buf_slice(&key));
    wk_buf_fini(&key);
    struct im_channel *ch = rc == WKIM_OK ? im_channel_peek(is, &p->key) : NULL;
    if (ch && (value.n || ch->reminds_ms == p->until_ms))
        ch->reminds_ms = value.n ? p->until_ms : 0;
    return rc;
}

int im_remind_later_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(cmd->in);
    struct im_remind_period period;

    if (!im_remind_period_take(&period, &in) || wk_cursor_left(&in))
        return WKIM_EPROTO;
    return queue_write(is, txn, &period, cmd->in);
}

bool im_remind_later_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_remind_period period;

    if (im_remind_period_decode(&period, cmd->in) == WKIM_OK)
        is->reminders.first_ms = MIN(is->reminders.first_ms, period.until_ms);
    return true;
}

void im_remind_lead(struct im_slot *is)
{
    is->reminders.first_ms = 0;
}

int im_remind_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor periods = wk_cursor(cmd->in);
    struct im_remind_period period;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && im_remind_period_next(&period, &periods))
        rc = queue_write(is, txn, &period, WK_LIT(""));
    return rc;
}

/* How long a row stays after its period. */
static uint64_t queue_wait_ms(const struct im *im)
{
    return im->opt.unread_after_ms ? im->opt.unread_after_ms : OFF_KEEP_MS;
}

/* A time far ahead is from before a correction of the clock. */
uint64_t im_remind_queue_due_in_ms(const struct im *im, uint64_t until_ms)
{
    const uint64_t now_ms = im_wall_ms(im), wait_ms = queue_wait_ms(im);

    if (until_ms > now_ms + wait_ms + AHEAD_MS_MAX || until_ms + wait_ms <= now_ms)
        return 0;
    return until_ms + wait_ms - now_ms;
}

uint64_t im_remind_queue_first_not_due_ms(const struct im *im)
{
    const uint64_t now_ms = im_wall_ms(im);

    return now_ms - MIN(now_ms, queue_wait_ms(im)) + 1;
}

struct scan {
    const struct im *im;
    struct wk_buf periods;
    struct im_remind_due_answer answer;
    uint32_t rows;
};

static int queue_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct scan *s = arg;
    struct im_remind_period period;
    (void)key;

    if (im_remind_period_decode(&period, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    const bool due = !im_remind_queue_due_in_ms(s->im, period.until_ms);
    if (due && s->rows++ < IM_REMIND_BATCH_ROWS) {
        wk_buf_bytes(&s->periods, value.p, value.n);
        return WKIM_OK;
    }
    s->answer.next_ms = period.until_ms;
    s->answer.more = due;
    return 1;
}

static void queue_scan(struct im_slot *is, struct wk_call *c)
{
    struct scan s = { .im = is->im, .answer.next_ms = UINT64_MAX };
    struct im_remind_due request;

    (void)im_remind_due_decode(&request, wk_blob_slice(c->in));
    const int rc = wk_row_scan(wk_slot_store(is->slot), c->slot, IM_TABLE_REMIND_QUEUE, WK_LIT(""),
                               request.from, queue_scan_row, &s);
    s.answer.periods = wk_buf_slice(&s.periods);
    im_remind_due_answer_encode(&c->out, &s.answer);
    c->code = s.periods.oom || c->out.oom ? WKIM_ENOMEM : MIN(rc, WKIM_OK);
    wk_buf_fini(&s.periods);
}

/* A row can land behind the caller's position, because its command was slow or the clock has gone
 * back.  The scan then begins there instead. */
static int queue_include_late_rows(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf first = WK_BUF_INIT, in = WK_BUF_INIT;
    struct im_remind_due request;

    if (im_remind_due_decode(&request, wk_blob_slice(c->in)) != WKIM_OK)
        return WKIM_EPROTO;
    wk_buf_u64(&first, is->reminders.first_ms);
    if (wk_slice_cmp(wk_buf_slice(&first), request.from) < 0)
        request.from = wk_buf_slice(&first);
    im_remind_due_encode(&in, &request);
    wk_buf_fini(&first);
    struct wk_blob *blob = wk_blob_take(&in);
    if (!blob)
        return WKIM_ENOMEM;
    wk_blob_unref(c->in);
    c->in = blob;
    is->reminders.first_ms = UINT64_MAX;
    return WKIM_OK;
}

enum wk_call_result im_remind_due_handle(struct im_slot *is, struct wk_call *c)
{
    c->code = queue_include_late_rows(is, c);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    c->confirmed = true; /* Only commands follow from the answer. */
    return im_read_slowly(is, c, queue_scan, NULL);
}
