/* The file mirrors the rings of a day.  Each point has a fixed place of one sector, so saving it is
 * one small write, and the file never grows beyond 540 KiB.  Nothing is synced, and errors are
 * ignored: a lost point is only a gap in a chart.
 *
 * A place holds u16 node, u8 number of values, and the point (history.h).  It may be all zeros. */
#include "http/metrics/day_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/mem.h"

#define PLACE_BYTES 512
static_assert(2 + 1 + 1 + sizeof(struct wk_point) <= PLACE_BYTES, "a point fits into its place");

struct wk_day_file {
    struct wk_http *http;
    char path[PATH_MAX];
    uint16_t node;
    uint64_t saved_s[WK_HISTORY_TIERS];
    bool is_writing; /* So writes do not pile up at a disk that hangs. */
};

struct write {
    struct wk_work work;
    struct wk_day_file *file;
    struct wk_point points[WK_HISTORY_TIERS]; /* One without a time is not written. */
};

struct wk_day_file *wk_day_file_new(struct wk_http *h, const char *root_dir, uint16_t node)
{
    char *root = wk_folder_absolute(root_dir);
    struct wk_day_file *f = root ? wk_calloc(1, sizeof(*f)) : NULL;

    if (f) {
        f->http = h;
        f->node = node;
        (void)snprintf(f->path, sizeof(f->path), "%s/charts", root);
    }
    wk_free(root);
    return f;
}

void wk_day_file_free(struct wk_day_file *f)
{
    wk_free(f);
}

struct wk_day *wk_day_file_load(const struct wk_day_file *f, uint64_t *newest_s)
{
    FILE *file = fopen(f->path, "re");
    uint8_t place[PLACE_BYTES];

    if (!file)
        return NULL;
    struct wk_day *day = wk_calloc(1, sizeof(*day));

    for (int i = 0; day && i < WK_HISTORY_TIERS * WK_HISTORY_POINTS; i++) {
        struct wk_cursor in = wk_cursor(wk_slice(place, fread(place, 1, sizeof(place), file)));
        const uint16_t node = wk_cursor_u16(&in);
        const int values = wk_cursor_u8(&in);
        const uint64_t at_s = node == f->node ? wk_day_read_point(day, &in, values) : 0;

        if (at_s > *newest_s)
            *newest_s = at_s;
    }
    (void)fclose(file);
    return day;
}

static bool day_file_put(int fd, uint16_t node, uint8_t tier, const struct wk_point *p)
{
    const uint64_t place =
        (uint64_t)tier * WK_HISTORY_POINTS + p->at_s / wk_history_steps_s[tier] % WK_HISTORY_POINTS;
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u16(&b, node);
    wk_buf_u8(&b, WK_VALUES);
    wk_point_put(&b, tier, p);
    const bool ok = !b.oom && pwrite(fd, b.p, b.n, (off_t)(place * PLACE_BYTES)) == (ssize_t)b.n;

    wk_buf_fini(&b);
    return ok;
}

static void day_file_write(struct wk_work *work)
{
    const struct write *w = (struct write *)work;
    const int fd = open(w->file->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0)
        return;
    for (uint8_t tier = 0; tier < WK_HISTORY_TIERS; tier++)
        if (w->points[tier].at_s && !day_file_put(fd, w->file->node, tier, &w->points[tier]))
            break;
    close(fd);
}

static void day_file_drop(struct wk_work *work)
{
    wk_free(work);
}

static void day_file_written(struct wk_work *work)
{
    ((struct write *)work)->file->is_writing = false;
    wk_free(work);
}

void wk_day_file_save(struct wk_day_file *f, const struct wk_day *day, uint64_t now_s)
{
    const struct wk_point *newest = wk_day_point(day, 0, now_s);

    if (f->is_writing || !newest || newest->at_s == f->saved_s[0])
        return;
    struct write *w = wk_calloc(1, sizeof(*w));

    if (!w)
        return;
    w->work = (struct wk_work){ .thread = f->http->threads,
                                .run = day_file_write,
                                .done = day_file_written,
                                .drop = day_file_drop };
    w->file = f;
    for (int tier = 0; tier < WK_HISTORY_TIERS; tier++) {
        const struct wk_point *p = wk_day_point(day, tier, now_s);

        if (p && p->at_s != f->saved_s[tier]) {
            w->points[tier] = *p;
            f->saved_s[tier] = p->at_s;
        }
    }
    f->is_writing = wk_work_add(&f->http->workers, WK_WORK_FILES, &w->work);
    if (!f->is_writing)
        wk_free(w);
}
