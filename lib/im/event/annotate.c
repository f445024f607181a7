/* Messages that are read show what came of their events. */
#include "im/event/internal.h"

#define SAVED_MS 10000 /* a clean stream that is idle so long was in the store when that was read */
#define LOAD_BYTES 1024 /* looking for a stream counts as so many */
#define USER_READ_BYTES (64u << 20) /* of streams, for one page of a user */

struct room {
    size_t left;
    size_t charged; /* to wk_quota.event_bytes: many messages may name one long stream */
    bool cut;
    wkim_slice reader;
};

static size_t annotate_cost(const struct im_stream *st)
{
    size_t bytes = LOAD_BYTES;

    for (size_t i = 0; st && i < st->n_lanes; i++)
        bytes += st->lanes[i]->snapshot.n + st->lanes[i]->kept.n;
    return bytes;
}

/* The stream if the store may know less of it; rendering all again would hold up the shard. */
static const struct im_stream *annotate_find_newer(struct im_slot *is, const struct wk_record *r)
{
    const struct im_stream *st = im_cache_of(is, r);

    return st && im_cache_clean(st) && wk_slot_shard(is->slot)->now_ms - st->used_ms > SAVED_MS
               ? NULL
               : st;
}

/* Takes the room for a block that replaces one of `before` bytes. */
static bool annotate_fits(struct room *room, size_t block, size_t before)
{
    if (block > room->left + before) {
        room->cut = true;
        return false;
    }
    room->left = room->left + before - block;
    return true;
}

/* Behind a record: its events, as an entry of its own that no record can be taken for.  Where the
 * answer has no room they come without their snapshots, then not at all. */
static int annotate_put_block(struct im_slot *is, const struct wk_record *r, bool basic,
                              bool memory, wkim_slice before, struct room *room, struct wk_buf *out)
{
    struct wk_buf block = WK_BUF_INIT;
    const uint32_t quota = im_quota_of(is->im, r->from_uid)->event_bytes;
    const uint32_t max = quota ? quota : room->reader.n ? USER_READ_BYTES : 0;
    const bool wanted = !max || room->charged < max;
    const struct im_stream *st = NULL;
    struct im_stream *read = NULL;
    bool fits = false;
    int rc = WKIM_OK;

    room->cut |= !wanted && !quota;
    if (wanted && memory)
        st = annotate_find_newer(is, r);
    else if (wanted)
        rc = im_stream_of(is, r, &read);
    if (read)
        im_timeout_adopt(is, r, read);
    const struct im_stream *shown = st ? st : read;
    room->charged += max ? annotate_cost(shown) : 0;
    if (shown && shown->n_lanes) {
        wk_buf_u8(&block, IM_EVENTS_ENTRY);
        im_view_message(&block, shown, r->client_msg_no, room->reader, basic);
        fits = annotate_fits(room, block.n, before.n);
        if (!fits) { /* /message/eventsync has the rest */
            wk_buf_clear(&block);
            wk_buf_u8(&block, IM_EVENTS_ENTRY);
            im_view_message(&block, shown, r->client_msg_no, room->reader, true);
            fits = annotate_fits(room, block.n, before.n);
        }
    }
    if (fits || before.n)
        wk_buf_str(out, fits ? wk_buf_slice(&block) : before);
    if (rc == WKIM_OK && (block.oom || out->oom))
        rc = WKIM_ENOMEM;
    im_stream_free(read);
    wk_buf_fini(&block);
    return rc;
}

int im_events_annotate(struct im_slot *is, struct wk_buf *records, bool basic, bool memory,
                       size_t room)
{
    return im_events_annotate_for(is, records, WK_LIT(""), basic, memory, room);
}

int im_events_annotate_for(struct im_slot *is, struct wk_buf *records, wkim_slice reader,
                           bool basic, bool memory, size_t room)
{
    struct room rest = { .left = room > records->n ? room - records->n : 0, .reader = reader };
    struct wk_cursor c = wk_cursor(wk_buf_slice(records));
    struct wk_buf out = WK_BUF_INIT;
    bool any = false;
    int rc = WKIM_OK;

    while (wk_cursor_left(&c) && !any) {
        wkim_slice e = wk_cursor_str(&c);
        any = e.n > 2 && e.p[0] != IM_EVENTS_ENTRY && e.p[2] & WKIM_SETTING_STREAM;
    }
    if (!any)
        return WKIM_OK;
    c = wk_cursor(wk_buf_slice(records));
    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        wkim_slice e = wk_cursor_str(&c), before = wk_slice(NULL, 0);
        struct wk_record r;
        wk_buf_str(&out, e);
        struct wk_cursor ahead = c;
        if (wk_cursor_left(&c)) {
            wkim_slice next = wk_cursor_str(&ahead);
            if (next.n && next.p[0] == IM_EVENTS_ENTRY) {
                before = next;
                c = ahead;
            }
        }
        if (wk_record_decode(&r, e) == WKIM_OK && r.setting & WKIM_SETTING_STREAM &&
            r.client_msg_no.n)
            rc = annotate_put_block(is, &r, basic, memory, before, &rest, &out);
    }
    if (rc == WKIM_OK && out.oom)
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK) {
        wk_buf_fini(records);
        *records = out;
    } else {
        wk_buf_fini(&out);
    }
    return rc == WKIM_OK ? rest.cut : rc;
}

bool im_events_in_memory(const struct im_slot *is)
{
    return is->events && is->events->streams.count;
}
