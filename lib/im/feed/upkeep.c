/* Trims the feed by age and size, and switches it off when the leader is configured without it.
 *
 * Changes carry no time.  FEED_TRIM instead keeps a few checkpoints of time, position and size, so
 * trimming reads no change.  The leader computes the command's effect once a second, and proposes
 * it only if there is one. */
#include "im/feed/internal.h"

#define CHECK_MS 1000
#define ERASE_PAUSE_MS 5
/* Replicas must agree on these: other values need a new command. */
#define POINTS_MAX 64
#define POINTS_PER_AGE 32
#define POINTS_PER_SIZE 16
#define ERASE_MAX 2048

struct trim {
    struct im_feed_options limits;
    uint64_t now_ms;
    struct im_feed_head head;
    struct im_feed_point points[POINTS_MAX]; /* ascending; the first is the floor */
    size_t n;
};

static int upkeep_load(struct im_slot *is, struct trim *t)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = im_changes_load(is);

    if (rc == WKIM_OK)
        rc = im_feed_state_get(is, IM_FEED_POINTS_KEY, &row);
    t->head = is->changes.head;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    do /* a missing row yields the floor 0 */
        (void)im_feed_point_take(&t->points[t->n++], &c);
    while (wk_cursor_left(&c) && t->n < POINTS_MAX);
    wk_buf_fini(&row);
    return rc;
}

static uint64_t upkeep_age(const struct trim *t, const struct im_feed_point *point)
{
    return t->now_ms > point->ms ? t->now_ms - point->ms : 0;
}

static struct im_feed_point upkeep_point_now(const struct trim *t)
{
    return (
        struct im_feed_point){ .ms = t->now_ms, .position = t->head.last, .bytes = t->head.bytes };
}

static bool upkeep_add_point(struct trim *t)
{
    const struct im_feed_point *newest = &t->points[t->n - 1];

    if (newest->position == t->head.last ||
        (upkeep_age(t, newest) < t->limits.max_age_ms / POINTS_PER_AGE &&
         t->head.bytes - newest->bytes < t->limits.max_bytes / POINTS_PER_SIZE))
        return false;
    if (t->n < POINTS_MAX)
        t->n++;
    t->points[t->n - 1] = upkeep_point_now(t);
    return true;
}

static void upkeep_raise_floor(struct trim *t)
{
    struct im_feed_point *floor = &t->points[0];
    const struct im_feed_point *next = &t->points[1];
    const uint64_t max = t->limits.max_bytes;
    uint64_t cut = floor->bytes; /* the bytes up to here have to go */

    if (t->head.bytes - floor->bytes > max)
        cut = t->head.bytes - (max - max / POINTS_PER_SIZE);
    while (t->n > 1 && (next->bytes <= cut || upkeep_age(t, next) >= t->limits.max_age_ms))
        memmove(floor, next, --t->n * sizeof(*floor));
    /* Between two checkpoints, all changes count as being of average size. */
    if (t->n > 1 && floor->bytes < cut && floor->position < next->position) {
        const uint64_t average =
            (next->bytes - floor->bytes) / (next->position - floor->position) + 1;
        floor->position += (cut - floor->bytes) / average;
        floor->bytes = cut;
    }
}

/* Updates the head and the checkpoints in *t.  False: the command would have no effect. */
static bool upkeep_plan(struct trim *t)
{
    bool added = false;

    if (t->head.on && !t->limits.on) {
        /* The skipped position stands for the changes that go unrecorded: every cursor expires. */
        t->head.on = false;
        t->head.last++;
        t->points[0] = upkeep_point_now(t);
        t->n = 1;
    } else {
        added = upkeep_add_point(t);
        upkeep_raise_floor(t);
    }
    t->head.floor = t->points[0].position;
    return added || t->head.erased < t->head.floor;
}

int im_feed_trim_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(cmd->in);
    struct wk_buf row = WK_BUF_INIT;
    struct trim t = { 0 };

    t.limits.on = wk_cursor_u8(&in);
    t.now_ms = wk_cursor_u64(&in);
    t.limits.max_age_ms = wk_cursor_u64(&in);
    t.limits.max_bytes = wk_cursor_u64(&in);
    if (in.bad)
        return WKIM_EPROTO;
    int rc = upkeep_load(is, &t);
    if (rc != WKIM_OK || !upkeep_plan(&t))
        return rc;
    for (int i = 0; i < ERASE_MAX && t.head.erased < t.head.floor; i++)
        im_changes_erase(txn, wk_slot_id(is->slot), ++t.head.erased);
    is->changes.head = t.head;
    im_changes_save(is, txn);
    for (size_t i = 0; i < t.n; i++)
        im_feed_point_encode(&row, &t.points[i]);
    rc = im_feed_state_put(is, txn, IM_FEED_POINTS_KEY, &row);
    wk_buf_fini(&row);
    return rc;
}

/* ---- the leader ------------------------------------------------------------------------------ */

static void upkeep_later(struct im_slot *is, uint64_t delay_ms)
{
    struct wk_shard *shard = wk_slot_shard(is->slot);

    if (wk_timer_arm(&shard->timers, &is->feed_timer, shard->now_ms + delay_ms) != WKIM_OK)
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "retention_waits",
               "shard=%u reason=\"out of memory\"", shard->index);
}

/* After a failure, the next check proposes it again. */
static void upkeep_send(struct im_slot *is, enum im_op op, struct wk_buf *request_take)
{
    struct wk_call *c = wk_call_new((uint16_t)op, wk_blob_take(request_take),
                                    wk_slot_shard(is->slot), wk_call_free);

    if (c)
        wk_slot_send(is->slot, c);
}

static void upkeep_propose(struct im_slot *is, const struct trim *t)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, t->limits.on);
    wk_buf_u64(&b, t->now_ms);
    wk_buf_u64(&b, t->limits.max_age_ms);
    wk_buf_u64(&b, t->limits.max_bytes);
    upkeep_send(is, IM_FEED_TRIM, &b);
}

/* A feed that began below level 3 gets its id from a copy that nobody reads. */
static void upkeep_name_history(struct im_slot *is)
{
    struct im_feed_history history;
    struct wk_buf b = WK_BUF_INIT;

    if (im_feed_history_get(is, &history) != WKIM_OK || history.id)
        return;
    im_feed_copy_request(is, &b);
    upkeep_send(is, IM_FEED_COPY, &b);
}

static bool upkeep_needed(struct im_slot *is)
{
    const struct im_feed_head *head = &is->changes.head;

    return is->im->opt.feed.on || im_changes_load(is) != WKIM_OK || head->on ||
           head->erased < head->floor;
}

/* Nothing is due before the slot's first copy. */
static void upkeep_check(struct wk_timer *timer)
{
    struct im_slot *is = WK_CONTAINER(timer, struct im_slot, feed_timer);
    const struct im_deletion d = im_deletion_of(&is->im->opt);
    struct trim t = { .limits = d.feed, .now_ms = im_wall_ms(is->im) };

    if (atomic_load(&is->im->keep_stopped) || !upkeep_needed(is))
        return;
    upkeep_later(is, CHECK_MS);
    const uint64_t age_ms = wk_clock_age_ms(is->im->opt.clock);
    if (age_ms < t.now_ms) /* the time is in doubt */
        t.limits.max_age_ms += t.now_ms - age_ms;
    if (upkeep_load(is, &t) == WKIM_OK && !d.paused && upkeep_plan(&t))
        upkeep_propose(is, &t);
    if (t.limits.on && t.head.on && !is->changes.history)
        upkeep_name_history(is);
}

bool im_feed_trim_applied(struct im_slot *is, const struct im_command *cmd)
{
    (void)cmd;
    if (is->feed_timer.pos && is->changes.head.erased < is->changes.head.floor)
        upkeep_later(is, ERASE_PAUSE_MS);
    return true;
}

void im_feed_lead(struct im_slot *is)
{
    is->feed_timer.fire = upkeep_check;
    if (upkeep_needed(is))
        upkeep_later(is, CHECK_MS);
}

void im_feed_unlead(struct im_slot *is)
{
    if (is->feed_timer.pos)
        wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->feed_timer);
}
