/* IM_NEWEST: sequence number and time of the newest message that each of many conversations shows,
 * which is all that a sync needs to choose its page.  Channels in memory answer on the shard; the
 * others are read. */
#include "im/history/history.h"
#include "im/channel/channel.h"
#include "im/history/shown.h"

#define CHANNELS_QUICK 32 /* reading more of them is a slow job */
#define CHANNELS_JOB 256  /* a job ends after these, and the rest is another */

#define ANSWER_BYTES 16
#define UNKNOWN UINT64_MAX /* as the sequence number in an answer: it has to be read */

static void newest_decode(struct wk_cursor *cur, struct im_shown *s)
{
    struct im_newest_item item;

    (void)im_newest_item_take(&item, cur);
    s->key = item.key;
    s->from = item.from;
    s->hidden = item.hidden;
}

/* What im_shown_scan would find first. */
static struct im_newest newest_in_memory(const struct im_channel *ch, const struct im_shown *s)
{
    const struct im_newest none = { 0 }, unknown = { .seq = UNKNOWN };

    if (!ch)
        return unknown;
    const struct im_newest *m = &ch->newest;
    const uint64_t last = ch->last_seq;
    if (last == 0 || last < ch->row.retained_from || (last < s->from && last <= s->hidden))
        return none;
    const bool expired = m->expire_s && m->ms + (uint64_t)m->expire_s * 1000 <= s->now_ms;
    if (m->seq != last || ch->row.holed_to >= last || expired)
        return unknown;
    return last >= s->from || m->changed ? *m : none;
}

static bool newest_take(void *arg, const struct wk_record *r, wkim_slice bytes)
{
    (void)bytes;
    *(struct im_newest *)arg = im_newest_of(r);
    return true;
}

/* Between its jobs c->number[0] is the offset in the answer, number[1] the bytes of lines to come.
 */
static void newest_read(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct wk_cursor cur = wk_cursor(wk_slice(in.p + in.n - c->number[1], (size_t)c->number[1]));
    struct im_shown s = { .now_ms = im_wall_ms(is->im), .each = newest_take };
    uint32_t channels = 0;

    while (c->code == WKIM_OK && wk_cursor_left(&cur) && channels < CHANNELS_JOB) {
        uint8_t *at = c->out.p + c->number[0];
        struct wk_cursor answer = wk_cursor(wk_slice(at, ANSWER_BYTES));
        struct im_newest found = { 0 };
        struct im_bounds bounds;

        newest_decode(&cur, &s); /* checked by the handler */
        c->number[0] += ANSWER_BYTES;
        if (wk_cursor_u64(&answer) != UNKNOWN)
            continue;
        s.arg = &found;
        c->code = im_shown_scan(is, &s, &bounds);
        if (c->code != WKIM_OK)
            break;
        const uint64_t numbers[] = { htobe64(found.seq), htobe64(found.ms) };
        memcpy(at, numbers, ANSWER_BYTES);
        channels++;
    }
    c->number[1] = wk_cursor_left(&cur);
}

static void newest_done(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));

    if (c->code != WKIM_OK || !c->number[1] ||
        im_read_for_user(is, c, wk_cursor_str(&cur), true, newest_read, newest_done) !=
            WK_CALL_PENDING)
        wk_call_finish(c);
}

enum wk_call_result im_newest_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice uid = wk_cursor_str(&cur);
    struct im_shown s = { .now_ms = im_wall_ms(is->im) };
    size_t unknown = 0;

    c->number[0] = 0;
    c->number[1] = wk_cursor_left(&cur);
    while (wk_cursor_left(&cur) && !cur.bad) {
        newest_decode(&cur, &s);
        const struct im_newest m = newest_in_memory(im_channel_peek(is, &s.key), &s);
        wk_buf_u64(&c->out, m.seq);
        wk_buf_u64(&c->out, m.ms);
        unknown += m.seq == UNKNOWN;
    }
    c->code = cur.bad ? WKIM_EPROTO : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    if (c->code != WKIM_OK || unknown == 0)
        return WK_CALL_DONE;
    const bool slow = unknown > CHANNELS_QUICK || im_quota_of(is->im, uid)->low_priority;
    return slow ? im_read_for_user(is, c, uid, true, newest_read, newest_done)
                : im_read_small(is, c, uid, newest_read, newest_done);
}
