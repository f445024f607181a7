/* IM_THREAD_SUMMARIES: the number of replies and the newest one, for several thread channels of one
 * parent.  The answer has the form of a page with its threads (view.c). */
#include "im/view/view.h"

#include "im/channel/expiring.h"
#include "im/channel/gaps.h"
#include "im/channel/thread_channels.h"
#include "im/event/event.h"
#include "im/message/check.h"
#include "im/update/update.h"
#include "im/view_requests.h"

struct summaries {
    struct im_thread_summaries request;
    uint64_t first_seq; /* of the parent, for this reader */
};

/* One thread. */
struct summary {
    struct im_gaps replies;
    struct wk_buf *out;
    bool with_payload;
    uint64_t count, last_seq;
};

static int summaries_take_newest(void *arg, uint64_t seq, wkim_slice record)
{
    struct summary *s = arg;
    struct wk_buf bare = WK_BUF_INIT;
    struct wk_record r;

    if (im_gaps_decode(&s->replies, record, &r) != WKIM_OK)
        return 0;
    s->last_seq = seq;
    if (!s->with_payload)
        wk_record_encode(&bare, &(struct wk_record){ .channel_type = r.channel_type,
                                                     .channel_id = r.channel_id,
                                                     .message_seq = seq });
    wk_buf_str(s->out, s->with_payload ? record : wk_buf_slice(&bare));
    s->out->oom |= bare.oom;
    wk_buf_fini(&bare);
    return 1;
}

static int summaries_count_reply(void *arg, uint64_t seq, wkim_slice record)
{
    struct summary *s = arg;
    struct wk_record r;
    (void)seq;

    s->count += im_gaps_decode(&s->replies, record, &r) == WKIM_OK;
    return 0;
}

static int summaries_count(struct summary *s)
{
    const struct im_gaps *g = &s->replies;
    struct im_red_dots none_is_quiet = { .last = UINT64_MAX };
    struct im_gap_count gaps;

    /* While it looks for expired messages, im_gaps_count may leave out the quiet ones too. */
    if (g->is->im->opt.quiet_uncounted && im_expiring_from(g->is, &g->key) <= g->now_ms)
        return im_gaps_scan(g, g->bounds.first, s->last_seq, false, summaries_count_reply, s);
    const int rc = im_gaps_count(g, 0, &none_is_quiet, &gaps);

    s->count = g->bounds.last - g->bounds.first + 1 - gaps.gaps;
    return rc;
}

/* Appends the newest reply to `out` and its counts to `items`, if the reader sees any reply. */
static int summaries_put(struct im_slot *is, const struct summaries *all, uint64_t root_id,
                         struct wk_buf *out, struct wk_buf *items)
{
    const struct wk_channel_key *parent = &all->request.key;
    struct wk_thread_name name;
    const struct wk_channel_key thread = {
        WKIM_CHANNEL_THREAD, wk_thread_id_write(&name, parent->type, parent->id, root_id)
    };
    struct summary s = { .replies = { .is = is, .key = thread, .now_ms = im_wall_ms(is->im) },
                         .out = out,
                         .with_payload = all->request.with_last_reply };
    const struct im_bounds *bounds = &s.replies.bounds;
    int rc = thread.id.n ? im_thread_is_visible(is, &thread, all->first_seq) : 0;

    if (rc <= 0)
        return rc;
    rc = im_bounds_get(is, &thread, &s.replies.bounds);
    if (rc == WKIM_OK)
        rc = im_gaps_scan(&s.replies, bounds->first, bounds->last, true, summaries_take_newest, &s);
    if (rc < 0 || !s.last_seq)
        return rc;
    rc = summaries_count(&s);
    im_row_a(items, WK_LIT(""), IM_ITEM_THREAD, s.last_seq, s.count);
    return rc;
}

static int summaries_add_events(struct im_slot *is, struct wk_call *c, bool from_memory)
{
    const struct summaries *all = c->mark;
    const int rc =
        im_events_annotate_for(is, &c->out, all->request.uid, false, from_memory, im_page_room(c));

    return rc < 0 ? rc : WKIM_OK;
}

static void summaries_read(struct im_slot *is, struct wk_call *c)
{
    const struct summaries *all = c->mark;
    struct wk_buf items = WK_BUF_INIT;
    int rc = WKIM_OK;

    wk_buf_u8(&items, IM_ITEMS_ENTRY);
    for (struct wk_cursor roots = wk_cursor(all->request.root_ids);
         rc == WKIM_OK && wk_cursor_left(&roots);) {
        rc = summaries_put(is, all, wk_cursor_u64(&roots), &c->out, &items);
        if (rc == WKIM_OK && c->out.n > im_answer_room(c))
            rc = c->out.n > IM_ANSWER_BYTES_MAX ? WKIM_ETOOBIG : WKIM_EBUSY;
    }
    if (rc == WKIM_OK)
        rc = summaries_add_events(is, c, false);
    wk_buf_str(&c->out, wk_buf_slice(&items));
    c->code = items.oom || c->out.oom ? WKIM_ENOMEM : rc;
    if (c->code != WKIM_OK)
        wk_buf_fini(&c->out);
    wk_buf_fini(&items);
}

static void summaries_end(struct im_slot *is, struct wk_call *c)
{
    if (c->code == WKIM_OK && im_events_in_memory(is))
        c->code = summaries_add_events(is, c, true);
    wk_free(c->mark);
    wk_call_finish(c);
}

static void summaries_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                              size_t n)
{
    struct summaries *all = c->mark = wk_malloc(sizeof(*all));
    (void)n;

    c->code = all ? v->code : WKIM_ENOMEM;
    if (all) {
        (void)im_thread_summaries_decode(&all->request, wk_blob_slice(c->in));
        all->first_seq = v->first_seq;
    }
    if (c->code != WKIM_OK || im_read_for_user(is, c, all->request.uid, false, summaries_read,
                                               summaries_end) == WK_CALL_DONE)
        summaries_end(is, c);
}

enum wk_call_result im_thread_summaries_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_thread_summaries r;

    if (im_thread_summaries_decode(&r, wk_blob_slice(c->in)) != WKIM_OK ||
        r.root_ids.n % sizeof(uint64_t) || r.root_ids.n > WK_THREAD_ROOTS_MAX * sizeof(uint64_t)) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    return im_check_start(is, c,
                          &(struct im_check){ .uid = r.uid,
                                              .keys = wk_blob_slice(c->in),
                                              .n_keys = 1,
                                              .action = WKIM_ACTION_READ,
                                              .hide_deleted = true,
                                              .then = summaries_checked });
}
