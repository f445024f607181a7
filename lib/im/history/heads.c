/* The head of a channel: its bounds, the facts of an unread count, and its recent messages. */
#include "im/history/summaries.h"
#include <sys/param.h>
#include "im/channel/gaps.h"
#include "im/channel/sent.h"
#include "im/event/event.h"
#include "im/history/head_cache.h"
#include "im/history/shown.h"

struct filling {
    struct im_heads_scan *scan;
    struct im_head head;
    uint64_t limit;
    struct im_red_dots *red_dots;
    const struct im *im;
};

static bool heads_take(void *arg, const struct wk_record *r, wkim_slice record)
{
    struct filling *f = arg;
    struct im_heads_scan *s = f->scan;

    if (f->im->opt.quiet_uncounted && !im_is_quiet(f->im, r))
        im_red_dots_add(f->red_dots, r->message_seq - 1, r->message_seq);
    if (!f->head.newest_seq) {
        f->head.newest_seq = r->message_seq;
        f->head.newest_ms = r->timestamp_ms;
        if (r->client_msg_no.n <= s->room) /* its sender chose how long it is */
            wk_buf_bytes(&s->no, r->client_msg_no.p, r->client_msg_no.n);
        s->room -= s->no.n;
    }
    f->head.cut = s->rows.n + record.n > s->room;
    if (f->head.cut)
        return true;
    wk_buf_str(&s->rows, record);
    return ++f->head.n_recents == f->limit;
}

/* Writes the head with s->rows and their events as its recents, and takes these from the room. */
static int heads_put(struct im_slot *is, struct im_heads_scan *s, struct im_head *h, bool memory,
                     struct wk_buf *out)
{
    const int rc = s->rows.oom
                       ? WKIM_ENOMEM
                       : im_events_annotate_for(is, &s->rows, s->viewer, false, memory, s->room);

    if (rc < 0)
        return rc;
    h->cut |= rc > 0;
    h->recents = wk_buf_slice(&s->rows);
    s->room -= MIN(s->rows.n, s->room);
    im_head_encode(out, h);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Sets what the user's slot needs to count the unread messages, and the first mention in them. */
static int heads_read_unread(struct im_slot *is, struct filling *f, const struct im_state_entry *e,
                             struct im_bounds b)
{
    struct im_heads_scan *s = f->scan;
    struct im_head *h = &f->head;
    const struct wk_channel_key *key = &e->item.key;
    struct im_unread_terms t = { .read = e->item.read,
                                 .forced = e->item.forced,
                                 .hidden = e->item.hidden,
                                 .floor = b.first - 1,
                                 .last = b.last };
    const struct im_gaps g = { is, *key, b, s->now_ms };
    struct im_gap_count count;
    struct im_own_count own = { 0 };
    uint64_t sent = 0;
    int rc = b.last ? im_head_own(is, key, s->uid, &t.own, &sent) : WKIM_OK;

    if (rc != WKIM_OK)
        return rc;
    const uint64_t after = im_unread_after(&t);
    rc = im_gaps_count(&g, after, f->red_dots, &count);
    if (rc == WKIM_OK)
        rc = im_head_own_count(&g, s->uid, sent, &t, &count, &own);
    if (own.leading) /* nothing unread precedes them, so the read position passes them */
        t.own = after + own.leading;
    h->last = t.last;
    h->floor = t.floor;
    /* wkim_message_own has read everything, and wants the user's last message of any kind. */
    h->own = t.read == UINT64_MAX ? sent : t.own;
    h->holes = t.gaps = count.gaps + own.count - own.leading;
    s->messages += count.scanned;
    if (rc == WKIM_OK && e->count && im_unread_count(&t))
        rc = im_head_mention(is, key, s->uid, after, &h->mention_seq);
    if (h->mention_seq > h->last) /* it was stored during this read */
        h->mention_seq = 0;
    return rc;
}

int im_heads_read(struct im_slot *is, struct im_heads_scan *s, const struct im_state_entry *e,
                  struct im_red_dots *red_dots, struct wk_buf *out)
{
    struct filling f = { .scan = s, .limit = e->count, .red_dots = red_dots, .im = is->im };
    const struct im_shown shown = { .key = e->item.key,
                                    .from = e->item.from,
                                    .hidden = e->item.hidden,
                                    .now_ms = s->now_ms,
                                    .each = e->count ? heads_take : NULL,
                                    .arg = &f };
    struct im_bounds bounds;

    s->room += e->share;
    if (out->n + s->room > IM_ANSWER_BYTES_MAX) /* no node of ours asks for that */
        return WKIM_ETOOBIG;
    wk_buf_clear(&s->rows);
    wk_buf_clear(&s->no);
    int rc = im_shown_scan(is, &shown, &bounds);
    if (rc == WKIM_OK)
        rc = heads_read_unread(is, &f, e, bounds);
    if (rc != WKIM_OK)
        return rc;
    s->messages += f.head.n_recents;
    f.head.newest_no = wk_buf_slice(&s->no);
    return s->no.oom ? WKIM_ENOMEM : heads_put(is, s, &f.head, false, out);
}

int im_heads_annotate(struct im_slot *is, struct im_heads_scan *s, struct wk_cursor *answer,
                      struct wk_buf *out)
{
    struct im_head h;

    (void)im_head_take(&h, answer);
    wk_buf_clear(&s->rows);
    wk_buf_bytes(&s->rows, h.recents.p, h.recents.n);
    s->room += s->rows.n;
    return heads_put(is, s, &h, true, out);
}

void im_heads_scan_fini(struct im_heads_scan *s)
{
    wk_buf_fini(&s->rows);
    wk_buf_fini(&s->no);
}
