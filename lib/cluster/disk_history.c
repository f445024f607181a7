#include "cluster/disk_history.h"

#include <string.h>

#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"

#define PERIODS 4U
#define WEEK 7U

void wk_disk_history_load(struct wk_disk_history *h, const char *dir)
{
    struct wk_buf b = WK_BUF_INIT;
    const bool found = wk_folder_get(dir, "DISK", &b);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&b));

    h->log_emptied_ms = wk_cursor_u64(&c);
    for (h->n = 0; h->n < WK_DISK_DAYS && wk_cursor_left(&c) > sizeof(h->days[0]); h->n++) {
        h->days[h->n].day = wk_cursor_u64(&c);
        h->days[h->n].used = wk_cursor_u64(&c);
    }
    const uint32_t crc = wk_cursor_u32(&c);
    if (!found || c.bad || crc != wk_crc32c(0, b.p, b.n - sizeof(crc)))
        *h = (struct wk_disk_history){ 0 };
    wk_buf_fini(&b);
}

bool wk_disk_history_save(const struct wk_disk_history *h, const char *dir)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, h->log_emptied_ms);
    for (uint32_t i = 0; i < h->n; i++) {
        wk_buf_u64(&b, h->days[i].day);
        wk_buf_u64(&b, h->days[i].used);
    }
    if (!b.oom)
        wk_buf_u32(&b, wk_crc32c(0, b.p, b.n));
    const bool saved = !b.oom && wk_folder_put(dir, "DISK", wk_buf_slice(&b));
    wk_buf_fini(&b);
    return saved;
}

bool wk_disk_history_add(struct wk_disk_history *h, uint64_t wall_ms, uint64_t used)
{
    const uint64_t day = wall_ms / 1000 / WK_DISK_DAY_S;

    while (h->n && h->days[h->n - 1].day > day) /* the clock was set back */
        h->n--;
    if (h->n && h->days[h->n - 1].day == day) {
        if (used < h->days[h->n - 1].used)
            h->days[h->n - 1].used = used;
        return false;
    }
    if (h->n == WK_DISK_DAYS)
        memmove(h->days, h->days + 1, --h->n * sizeof(h->days[0]));
    h->days[h->n++] = (struct wk_disk_day){ day, used };
    return true;
}

static uint64_t history_least(const struct wk_disk_day *days, uint32_t n)
{
    uint64_t least = UINT64_MAX;

    for (uint32_t i = 0; i < n; i++)
        least = days[i].used < least ? days[i].used : least;
    return least;
}

/* The least rise between the minima of the last periods.  Minima hide what compactions take and
 * give back, and a burst shows in two of the three rises at most. */
static uint64_t history_rise(const struct wk_disk_history *h, uint32_t period)
{
    uint64_t least = UINT64_MAX;

    if (h->n < PERIODS * period)
        return 0;
    for (uint32_t i = h->n - PERIODS * period; i + period < h->n; i += period) {
        const struct wk_disk_day *a = &h->days[i], *b = a + period;
        const uint64_t from = history_least(a, period), to = history_least(b, period);
        const uint64_t rise = to > from && b->day > a->day ? (to - from) / (b->day - a->day) : 0;

        least = rise < least ? rise : least;
    }
    return least;
}

/* Days show new growth soon, and longer periods span idle weekends.  Only weeks count while the use
 * is below an earlier peak, because a weekly clean-up looks like growth on the days between. */
uint64_t wk_disk_history_growth(const struct wk_disk_history *h)
{
    uint64_t growth = history_rise(h, WEEK);

    for (uint32_t i = h->n > 2 * WEEK ? h->n - 2 * WEEK : 0; i + PERIODS <= h->n; i++)
        if (h->days[i].used >= h->days[h->n - 1].used)
            return growth;
    for (uint32_t period = 1; period < WEEK; period++) {
        const uint64_t rise = history_rise(h, period);

        growth = rise > growth ? rise : growth;
    }
    return growth;
}
