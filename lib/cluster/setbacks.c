#include "cluster/setbacks.h"
#include <string.h>

#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define SKEW 1000000 /* between nodes; a smaller step is no step */
#define UNKNOWN (INT64_C(1) << 59)

/* Ranges that overlap become one, and so do the closest if there is no room. */
static void setbacks_add_range(struct wk_setbacks *s, struct wk_early_range r)
{
    struct wk_early_range *closest = NULL;
    int64_t least = INT64_MAX;

    for (struct wk_early_range *o = s->ranges; o < s->ranges + s->n_ranges; o++) {
        const int64_t gap = MAX(o->from - r.to, r.from - o->to);

        if (gap < least) {
            least = gap;
            closest = o;
        }
    }
    if (closest && (least <= 0 || s->n_ranges == WK_SETBACKS_MAX))
        *closest = (struct wk_early_range){ MIN(closest->from, r.from), MAX(closest->to, r.to),
                                            MAX(closest->by, r.by), MAX(closest->end, r.end) };
    else
        s->ranges[s->n_ranges++] = r;
}

/* Without room, the second step stands for the first as well. */
static void setbacks_add_step(struct wk_setbacks *s, struct wk_setback step)
{
    if (s->n_steps == WK_SETBACKS_MAX) {
        const struct wk_setback *a = &s->steps[0], *b = &s->steps[1];

        s->steps[1] =
            (struct wk_setback){ MIN(a->from, b->from),   MAX(a->to, b->to),      b->at, b->size,
                                 MAX(a->limit, b->limit), MAX(a->moved, b->moved) };
        memmove(s->steps, s->steps + 1, --s->n_steps * sizeof(step));
    }
    s->steps[s->n_steps++] = step;
}

/* Returns whether the step is undone. */
static bool setbacks_follow(struct wk_setbacks *s, struct wk_setback *step, int64_t now, int64_t by)
{
    const bool returns = by > 0 && by >= (step->size - step->moved) / 2;

    step->to = MAX(step->to, now);
    step->moved += by;
    if (returns && step->moved > SKEW)
        setbacks_add_range(s, (struct wk_early_range){ step->from - SKEW, step->to + SKEW,
                                                       MIN(step->moved, step->limit), now + by });
    if (!returns || step->moved < step->size - SKEW)
        return false;
    step->size = step->limit;
    return step->limit > UNKNOWN / 2 || step->moved >= step->limit - SKEW;
}

void wk_setbacks_move(struct wk_setbacks *s, int64_t now, int64_t by)
{
    int64_t limit = -by;
    uint8_t kept = 0;

    for (struct wk_setback *step = s->steps; step < s->steps + s->n_steps; step++) {
        if (setbacks_follow(s, step, now, by))
            continue;
        limit = MAX(limit, step->limit - step->moved);
        s->steps[kept++] = *step;
    }
    s->n_steps = kept;
    if (by < -SKEW)
        setbacks_add_step(s, (struct wk_setback){ now + by, now + by, now + by, -by, limit, 0 });
}

void wk_setbacks_resume(struct wk_setbacks *s, int64_t now)
{
    setbacks_add_step(s, (struct wk_setback){ now, now, now, 0, UNKNOWN, 0 });
}

void wk_setbacks_extend(struct wk_setbacks *s, int64_t until)
{
    for (struct wk_setback *step = s->steps; step < s->steps + s->n_steps; step++)
        step->to = MAX(step->to, until);
}

void wk_setbacks_merge(struct wk_setbacks *s, const struct wk_setbacks *peer)
{
    for (int i = 0; i < peer->n_ranges; i++)
        setbacks_add_range(s, peer->ranges[i]);
}

int64_t wk_setbacks_latest(const struct wk_setbacks *s, int64_t stamp)
{
    int64_t latest = stamp;

    for (const struct wk_early_range *r = s->ranges; r < s->ranges + s->n_ranges; r++) {
        if (r->from <= stamp && stamp <= r->to)
            latest = MAX(latest, MIN(stamp + r->by, r->end));
    }
    return latest;
}

int64_t wk_setbacks_before(const struct wk_setbacks *s, int64_t stamp)
{
    for (int i = s->n_steps - 1; i >= 0; i--) {
        const struct wk_setback *step = &s->steps[i];

        if (stamp <= step->at + step->size + SKEW)
            return step->at + step->moved;
    }
    return stamp;
}

void wk_setbacks_put(struct wk_buf *out, const struct wk_setbacks *s)
{
    wk_buf_u8(out, s->n_steps);
    wk_buf_u8(out, s->n_ranges);
    for (const struct wk_setback *step = s->steps; step < s->steps + s->n_steps; step++) {
        const int64_t values[] = { step->from, step->to,    step->at,
                                   step->size, step->limit, step->moved };

        for (size_t i = 0; i < sizeof(values) / sizeof(*values); i++)
            wk_buf_u64(out, (uint64_t)values[i]);
    }
    for (const struct wk_early_range *r = s->ranges; r < s->ranges + s->n_ranges; r++) {
        const int64_t values[] = { r->from, r->to, r->by, r->end };

        for (size_t i = 0; i < sizeof(values) / sizeof(*values); i++)
            wk_buf_u64(out, (uint64_t)values[i]);
    }
}

static void setbacks_take_values(struct wk_cursor *in, int64_t *values, int count)
{
    for (int i = 0; i < count; i++) {
        values[i] = (int64_t)wk_cursor_u64(in);
        in->bad |= values[i] > 2 * UNKNOWN || values[i] < -2 * UNKNOWN;
    }
}

bool wk_setbacks_take(struct wk_cursor *in, struct wk_setbacks *out)
{
    int64_t v[6];

    out->n_steps = wk_cursor_u8(in);
    out->n_ranges = wk_cursor_u8(in);
    in->bad |= out->n_steps > WK_SETBACKS_MAX || out->n_ranges > WK_SETBACKS_MAX;
    for (int i = 0; !in->bad && i < out->n_steps; i++) {
        setbacks_take_values(in, v, 6);
        out->steps[i] = (struct wk_setback){ v[0], v[1], v[2], v[3], v[4], v[5] };
    }
    for (int i = 0; !in->bad && i < out->n_ranges; i++) {
        setbacks_take_values(in, v, 4);
        out->ranges[i] = (struct wk_early_range){ v[0], v[1], v[2], v[3] };
    }
    if (in->bad)
        *out = (struct wk_setbacks){ 0 };
    return !in->bad;
}
