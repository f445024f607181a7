/* A page of the feed, and the start of a copy. */
#include "im/feed/internal.h"
#include <inttypes.h>

#define ROWS_MAX 10000    /* read for one page */
#define CURSOR_IS_VALID 1 /* the stage of a call */

static const char *read_bool(bool value)
{
    return value ? "true" : "false";
}

/* The HTTP route recognizes a page without news by its last three members. */
static int read_answer(const struct im_feed_page *p, uint64_t last, struct wk_call *c)
{
    const struct im_feed_cursor *cursor = &p->cursor;
    const bool valid = !p->expired && !p->epoch_changed;
    const bool copying = cursor->stage != IM_FEED_FOLLOWING;
    const uint64_t lag = last > cursor->position ? last - cursor->position : 0;
    uint64_t epoch = cursor->epoch;
    const int rc = p->epoch_changed ? im_feed_epoch_get(p->store, cursor->slot, &epoch) : WKIM_OK;

    wk_buf_clear(&c->out);
    wk_buf_printf(&c->out, IM_FEED_PAGE_START);
    im_feed_cursor_print(&c->out, cursor);
    c->number[0] = valid && (copying || lag);
    c->number[1] = c->out.n;
    wk_buf_printf(&c->out, "\",\"history\":\"%" PRIu64, p->history);
    wk_buf_printf(&c->out,
                  "\",\"slot\":%u,\"epoch\":\"%" PRIu64 "\",\"lag\":%" PRIu64 ",\"copying\":%s,"
                  "\"more\":%s,\"expired\":%s,\"epoch_changed\":%s,\"changes\":[",
                  cursor->slot, epoch, lag, read_bool(copying), read_bool(c->number[0]),
                  read_bool(p->expired), read_bool(p->epoch_changed));
    if (valid)
        wk_buf_bytes(&c->out, p->json.p, p->json.n);
    wk_buf_printf(&c->out, "]}");
    return c->out.oom || p->json.oom || p->resume.oom ? WKIM_ENOMEM : rc;
}

static int read_change(void *arg, uint64_t position, const struct im_change *change)
{
    struct im_feed_page *p = arg;

    /* After a gap, which only trimming leaves, the next read finds the cursor expired. */
    if (position != p->cursor.position + 1 || position > p->last || !im_feed_take_row(p))
        return IM_FEED_FULL;
    p->cursor.position = position;
    return im_feed_put_change(p, change);
}

static int read_fill(struct im_feed_page *p, struct wk_call *c)
{
    const struct im_feed_cursor *cursor = &p->cursor;
    struct im_feed_history history;
    struct im_feed_head head;
    uint64_t epoch;
    int rc = im_changes_head(p->store, cursor->slot, &head);

    if (rc == WKIM_OK)
        rc = im_feed_epoch_get(p->store, cursor->slot, &epoch);
    /* After the head, so that no cursor without an id passes `unnamed_below`. */
    if (rc == WKIM_OK)
        rc = im_feed_history_stored(p->store, cursor->slot, &history);
    if (rc != WKIM_OK)
        return rc;
    p->history = history.id;
    p->last = head.last;
    /* Nor has this feed issued a cursor before its first copy, or beyond its end. */
    p->epoch_changed = cursor->epoch != epoch || !im_feed_history_has(&history, cursor) ||
                       !head.generation || cursor->position > head.last;
    p->expired = !p->epoch_changed && (!head.on || cursor->position < head.floor);
    if (p->epoch_changed || p->expired)
        return read_answer(p, head.last, c);
    p->cursor.history = history.id;
    c->stage = CURSOR_IS_VALID;
    if (p->searchable && cursor->position >= c->number[0] && cursor->position < c->number[1] &&
        c->number[1] <= head.last)
        p->last = p->cursor.position = c->number[1];
    if (cursor->stage != IM_FEED_FOLLOWING)
        rc = im_feed_copy(p);
    else if (cursor->position < p->last)
        rc = im_changes_scan(p->store, cursor->slot, cursor->position, read_change, p);
    return rc < 0 ? rc : read_answer(p, p->last, c);
}

/* WKIM_ENOTFOUND in c->code: there is no cursor to start from. */
static void read_page(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct im_feed_page p = { .is = is,
                              .store = wk_slot_store(is->slot),
                              .rows_left = ROWS_MAX,
                              .searchable = c->op == IM_FEED_SEARCHABLE,
                              .now_ms = im_wall_ms(is->im) };
    struct wk_buf acknowledged = WK_BUF_INIT;
    const uint32_t slot = wk_slot_id(is->slot);
    int rc = WKIM_OK;

    p.changes_left = wk_cursor_u32(&in);
    p.max_bytes = wk_cursor_u32(&in);
    const wkim_slice consumer = wk_cursor_str(&in);
    wkim_slice cursor = wk_cursor_rest(&in);
    if (in.bad || p.max_bytes > WKIM_FEED_BYTES_MAX || consumer.n > WKIM_FEED_CONSUMER_MAX)
        rc = WKIM_EINVAL;
    if (p.max_bytes > im_page_room(c))
        p.max_bytes = im_page_room(c);
    if (rc == WKIM_OK && c->op == IM_FEED_START) {
        rc = wk_row_get(p.store, slot, IM_TABLE_FEED_CURSOR, consumer, &acknowledged);
        cursor = wk_buf_slice(&acknowledged);
    }
    if (rc == WKIM_OK)
        rc = im_feed_cursor_decode(&p.cursor, slot, cursor) ? read_fill(&p, c) : WKIM_EINVAL;
    c->code = rc;
    wk_buf_fini(&acknowledged);
    wk_buf_fini(&p.json);
    wk_buf_fini(&p.resume);
    wk_buf_fini(&p.key);
    wk_buf_fini(&p.value);
    wk_buf_fini(&p.floor_ids);
}

static void read_done(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf request = WK_BUF_INIT;

    if (c->op == IM_FEED_START && c->code == WKIM_ENOTFOUND) {
        c->code = WKIM_OK;
        im_feed_copy_request(is, &request);
        im_propose_next(is, c, IM_FEED_COPY, &request);
    } else {
        wk_call_finish(c);
    }
}

enum wk_call_result im_feed_read_handle(struct im_slot *is, struct wk_call *c)
{
    if (is->im->opt.feed.on)
        return im_read_slowly(is, c, read_page, read_done);
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

/* While a snapshot arrives or the replica is being deleted, its rows are invalid. */
static void read_replica(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_applied at;

    c->code = wk_slot_stored(wk_slot_store(is->slot), c->slot, &at);
    if (c->code == WKIM_OK)
        read_page(is, c);
    if (c->code == WKIM_OK)
        c->code = wk_slot_stored(wk_slot_store(is->slot), c->slot, &at);
}

static bool read_cursor_of(const struct wk_call *c, struct im_feed_cursor *out)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));

    (void)wk_cursor_u64(&in); /* the limits */
    (void)wk_cursor_str(&in);
    return im_feed_cursor_decode(out, c->slot, wk_cursor_rest(&in));
}

/* A snapshot or a restore clears is->changes, and with it `checking`. */
static void read_replica_done(struct im_slot *is, struct wk_call *c)
{
    struct im_feed_cursor cursor;

    if (is->changes.checking == c && c->code == WKIM_OK && c->stage == CURSOR_IS_VALID &&
        read_cursor_of(c, &cursor)) {
        is->changes.epoch = cursor.epoch;
        is->changes.history = cursor.history;
    }
    wk_call_finish(c);
}

/* Most entries hold no message.  True: the empty page was made from memory. */
static bool read_nothing_new(const struct im_changes *known, struct wk_call *c)
{
    const struct im_feed_head *head = &known->head;
    struct im_feed_page p = { .history = known->history };

    if (!known->loaded || !known->history || !head->on || !read_cursor_of(c, &p.cursor) ||
        p.cursor.history != known->history || p.cursor.epoch != known->epoch ||
        p.cursor.stage != IM_FEED_FOLLOWING || p.cursor.position < head->floor ||
        p.cursor.position < head->last - known->unsearchable || p.cursor.position > head->last)
        return false;
    p.cursor.position = head->last;
    c->code = read_answer(&p, head->last, c);
    return true;
}

enum wk_call_result im_feed_searchable_handle(struct im *im, struct wk_call *c)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(im->opt.cluster, c->slot));

    if (!is) {
        c->code = WKIM_ENOTFOUND;
        return WK_CALL_DONE;
    }
    if (read_nothing_new(&is->changes, c))
        return WK_CALL_DONE;
    is->changes.checking = c;
    /* The changes between these positions need not be read. */
    c->number[0] = is->changes.head.last - is->changes.unsearchable;
    c->number[1] = is->changes.head.last;
    return im_read_slowly(is, c, read_replica, read_replica_done);
}

int im_feed_copy_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_feed_head *head = &is->changes.head;
    struct wk_cursor in = wk_cursor(cmd->in);
    const uint32_t slot = wk_cursor_u32(&in);
    const uint64_t id = wk_cursor_left(&in) ? wk_cursor_u64(&in) : 0;
    struct im_feed_history history;

    if (slot != wk_slot_id(is->slot) || in.bad || wk_cursor_left(&in))
        return WKIM_EPROTO;
    int rc = im_changes_load(is);
    if (rc == WKIM_OK)
        rc = im_feed_history_name(is, txn, id, &history);
    if (rc != WKIM_OK)
        return rc;
    head->on = true;
    head->generation++;
    im_changes_save(is, txn);
    if (!cmd->call)
        return WKIM_OK;

    struct im_feed_page p = { .store = wk_slot_store(is->slot), .changes_left = 1 };
    p.cursor = (struct im_feed_cursor){ .slot = wk_slot_id(is->slot),
                                        .position = head->last,
                                        .stage = IM_FEED_CHANNELS,
                                        .generation = head->generation };
    p.history = p.cursor.history = history.id;
    im_feed_put_marker(&p, "copy_begin");
    rc = im_feed_epoch_get(p.store, p.cursor.slot, &p.cursor.epoch);
    if (rc == WKIM_OK)
        rc = read_answer(&p, head->last, cmd->call);
    wk_buf_fini(&p.json);
    return rc;
}
