#include "outbound/dead.h"

#include "base/mem.h"
#include "base/folder.h"

#include <dirent.h>
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <wkim/error.h>

#include "outbound/dead_file.h"

#define FILES 8 /* bytes_max is this many files of letters */
#define SPANS 32 /* a file collects letters for this part of their life */
#define FILE_BYTES_MIN 65536
#define FILE_BYTES_MAX 67108864
#define SAY_AGAIN_S 10
#define HEAD_BYTES 512 /* of a line, and of a settled one in the list */

struct wk_dead {
    pthread_mutex_t lock;
    const struct wk_log *log;
    char *dir;
    uint64_t bytes_max, file_bytes_max;
    struct wk_dead_file **files; /* oldest first; letters are appended to the last */
    size_t n_files;
    struct wk_dead_stats stats;
    uint64_t marks_from; /* no letter before this one is marked */
    uint64_t told_s;     /* when the log last reported that a letter cannot be written */
    size_t unsynced;     /* letters at the end of the last file */
    int sync_errno;      /* of a sync that wk_dead_sync has still to report */
};

/* ---- files ----------------------------------------------------------------------------------- */

static void dead_forget_file(struct wk_dead *d, size_t i)
{
    struct wk_dead_file *f = d->files[i];

    d->stats.bytes -= f->bytes;
    d->stats.letters -= f->open;
    for (size_t k = 0; k < f->n; k++)
        d->stats.marked -= f->places[k].marked;
    (void)wk_dead_file_unlink(d->dir, f);
    wk_dead_file_free(f);
    d->n_files--;
    memmove(d->files + i, d->files + i + 1, (d->n_files - i) * sizeof(struct wk_dead_file *));
}

static int dead_add_file(struct wk_dead *d, struct wk_dead_file *f)
{
    struct wk_dead_file **more = wk_realloc(d->files, (d->n_files + 1) * sizeof(*more));

    if (!more)
        return WKIM_ENOMEM;
    d->files = more;
    d->files[d->n_files++] = f;
    d->stats.bytes += f->bytes;
    d->stats.letters += f->open;
    return WKIM_OK;
}

static uint64_t dead_next_id(const struct wk_dead *d)
{
    const struct wk_dead_file *last = d->n_files ? d->files[d->n_files - 1] : NULL;

    return last ? last->first + last->n : 1;
}

/* After a failed sync its letters may be lost although reads still show them: they do not count.
 * They are not listed as settled, for after a crash their ids may be given again. */
static void dead_sync_last_file(struct wk_dead *d)
{
    struct wk_dead_file *f = d->unsynced ? d->files[d->n_files - 1] : NULL;
    const int e = f ? wk_dead_file_sync(d->dir, f) : 0;

    for (; e && d->unsynced; d->unsynced--) {
        struct wk_dead_place *p = &f->places[f->n - d->unsynced];

        f->open -= !p->gone;
        d->stats.letters -= !p->gone;
        d->stats.marked -= p->marked;
        *p = (struct wk_dead_place){ .gone = true };
        f->sealed = true;
        d->sync_errno = e;
    }
    d->unsynced = 0;
}

/* The file for the next letter.  The newest file stays even when all its letters are settled,
 * because its name keeps the ids rising. */
static int dead_last_file(struct wk_dead *d, size_t n, struct wk_dead_file **out)
{
    struct wk_dead_file *f = d->n_files ? d->files[d->n_files - 1] : NULL;
    int rc;

    *out = f;
    if (f && !f->sealed && f->end < d->file_bytes_max && f->bytes + n <= d->bytes_max &&
        (f->open || f->n == 0))
        return WKIM_OK;
    dead_sync_last_file(d);
    rc = wk_dead_file_new(out, dead_next_id(d));
    if (rc != WKIM_OK)
        return rc;
    rc = dead_add_file(d, *out);
    if (rc != WKIM_OK) {
        wk_dead_file_free(*out);
        return rc;
    }
    if (f && f->open == 0)
        dead_forget_file(d, d->n_files - 2);
    return WKIM_OK;
}

static void dead_make_room(struct wk_dead *d, size_t n)
{
    while (d->n_files > 1 && d->stats.bytes + n > d->bytes_max) {
        size_t open = d->files[0]->open;

        d->stats.dropped += open;
        if (open)
            wk_service_logf(d->log, WKIM_LOG_WARN, "webhook_dead_letters_dropped",
                            "letters=%zu reason=\"webhook.deadMaxBytes is %llu\"", open,
                            (unsigned long long)d->bytes_max);
        dead_forget_file(d, 0);
    }
}

void wk_dead_expire(struct wk_dead *d, uint64_t now_s, uint64_t age_s)
{
    size_t dropped = 0;

    (void)pthread_mutex_lock(&d->lock);
    struct wk_dead_file *last = d->n_files ? d->files[d->n_files - 1] : NULL;
    bool ids_rise = last != NULL;
    if (last && last->n && last->first_s + age_s / SPANS < now_s) {
        last->sealed = true;
        ids_rise = dead_last_file(d, 0, &last) == WKIM_OK;
    }
    if (ids_rise && !last->n && !last->listed)
        ids_rise = wk_dead_file_create(d->dir, last);
    for (size_t i = ids_rise ? d->n_files - 1 : 0; i-- > 0;) {
        const bool is_due = d->files[i]->newest_s + age_s - age_s / SPANS < now_s;

        if (is_due && wk_dead_file_unlink(d->dir, d->files[i])) {
            dropped += d->files[i]->open;
            dead_forget_file(d, i);
        }
    }
    d->stats.dropped += dropped;
    (void)pthread_mutex_unlock(&d->lock);
    if (dropped)
        wk_service_logf(d->log, WKIM_LOG_WARN, "webhook_dead_letters_dropped",
                        "letters=%zu reason=\"older than retention.forgetAfter\"", dropped);
}

/* ---- start ----------------------------------------------------------------------------------- */

static int dead_by_number(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;

    return *x < *y ? -1 : *x > *y;
}

static int dead_find_files(const char *dir, uint64_t **out, size_t *n)
{
    DIR *in = opendir(dir);
    const struct dirent *e;
    int rc = in ? WKIM_OK : WKIM_EIO, error = 0;

    while (rc == WKIM_OK && (e = wk_folder_next(in, &error))) {
        unsigned long long first;
        int end = 0;

        if (sscanf(e->d_name, "%19llu.jsonl%n", &first, &end) != 1 || !end || e->d_name[end])
            continue;
        uint64_t *more = wk_realloc(*out, (*n + 1) * sizeof(*more));

        if (!more) {
            rc = WKIM_ENOMEM;
            continue;
        }
        *out = more;
        more[(*n)++] = first;
    }
    if (rc == WKIM_OK && error) /* not the end: new letters would overwrite those not found */
        rc = WKIM_EIO;
    if (in)
        (void)closedir(in);
    if (*n)
        qsort(*out, *n, sizeof(**out), dead_by_number);
    return rc;
}

static int dead_read_files(struct wk_dead *d)
{
    uint64_t *firsts = NULL, bad = 0;
    size_t n = 0;
    int rc = dead_find_files(d->dir, &firsts, &n);

    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        struct wk_dead_file *f = NULL;

        rc = wk_dead_file_read(&f, d->dir, firsts[i], &bad);
        if (rc == WKIM_OK)
            rc = dead_add_file(d, f);
        if (rc != WKIM_OK)
            wk_dead_file_free(f);
        else if (f->open == 0 && i + 1 < n)
            dead_forget_file(d, d->n_files - 1);
    }
    wk_free(firsts);
    if (bad)
        wk_service_logf(d->log, WKIM_LOG_WARN, "webhook_dead_letters_unreadable",
                        "lines=%llu folder=\"%s\"", (unsigned long long)bad, d->dir);
    return rc;
}

int wk_dead_open(struct wk_dead **out, const char *dir, uint64_t bytes_max,
                 const struct wk_log *log, wkim_error *err)
{
    struct wk_dead *d = wk_calloc(1, sizeof(*d));
    int rc = WKIM_ENOMEM;

    if (d) {
        (void)pthread_mutex_init(&d->lock, NULL);
        d->log = log;
        d->dir = wk_strdup(dir);
        d->bytes_max = bytes_max;
        d->file_bytes_max = bytes_max / FILES;
        if (d->file_bytes_max < FILE_BYTES_MIN)
            d->file_bytes_max = FILE_BYTES_MIN;
        if (d->file_bytes_max > FILE_BYTES_MAX)
            d->file_bytes_max = FILE_BYTES_MAX;
    }
    if (d && d->dir)
        rc = mkdir(dir, 0750) == 0 || errno == EEXIST ? dead_read_files(d) : WKIM_EIO;
    if (rc != WKIM_OK) {
        err->code = rc;
        (void)snprintf(err->text, sizeof(err->text), "dead letters: %.160s: %s", dir,
                       rc == WKIM_ENOMEM ? "out of memory" : strerror(errno));
        wk_dead_close(d);
        return rc;
    }
    *out = d;
    return WKIM_OK;
}

void wk_dead_close(struct wk_dead *d)
{
    if (!d)
        return;
    (void)wk_dead_sync(d);
    for (size_t i = 0; i < d->n_files; i++)
        wk_dead_file_free(d->files[i]);
    (void)pthread_mutex_destroy(&d->lock);
    wk_free(d->files);
    wk_free(d->dir);
    wk_free(d);
}

/* ---- letters --------------------------------------------------------------------------------- */

static int dead_add(struct wk_dead *d, const wkim_hook_request *r, uint64_t time_s)
{
    size_t n = r->body.n + HEAD_BYTES;
    struct wk_dead_file *f;
    int rc;

    errno = EFBIG;
    if (n > d->bytes_max || n > WK_DEAD_LINE_MAX)
        return WKIM_ETOOBIG;
    rc = dead_last_file(d, n, &f);
    if (rc == WKIM_OK)
        rc = wk_dead_file_room(f);
    if (rc != WKIM_OK) {
        errno = ENOMEM;
        return rc;
    }
    dead_make_room(d, n);
    d->stats.bytes -= f->bytes;
    rc = wk_dead_file_append(d->dir, f, r, time_s);
    d->stats.bytes += f->bytes;
    d->stats.letters += rc == WKIM_OK;
    return rc;
}

/* The node offers a letter again every second, so the log is told only now and then. */
static bool dead_may_tell(struct wk_dead *d, uint64_t time_s)
{
    if (time_s < d->told_s + SAY_AGAIN_S)
        return false;
    d->told_s = time_s;
    return true;
}

int wk_dead_add(struct wk_dead *d, const wkim_hook_request *r, uint64_t time_s)
{
    (void)pthread_mutex_lock(&d->lock);
    int rc = dead_add(d, r, time_s), e = errno;

    d->unsynced += rc == WKIM_OK;
    d->stats.lost += rc == WKIM_ETOOBIG;
    const bool tell = rc == WKIM_ETOOBIG || (rc != WKIM_OK && dead_may_tell(d, time_s));
    (void)pthread_mutex_unlock(&d->lock);
    if (tell)
        wk_service_logf(d->log, WKIM_LOG_ERROR,
                        rc == WKIM_ETOOBIG ? "webhook_dead_letter_lost"
                                           : "webhook_dead_letter_waits",
                        "event=%.*s delivery=%.*s bytes=%zu reason=\"%s\"", (int)r->event.n,
                        (const char *)r->event.p, (int)r->delivery.n, (const char *)r->delivery.p,
                        r->body.n, strerror(e));
    return rc;
}

int wk_dead_sync(struct wk_dead *d)
{
    (void)pthread_mutex_lock(&d->lock);
    dead_sync_last_file(d);
    const int e = d->sync_errno;
    const bool tell = e && dead_may_tell(d, (uint64_t)time(NULL));
    d->sync_errno = 0;
    (void)pthread_mutex_unlock(&d->lock);
    if (tell)
        wk_service_logf(d->log, WKIM_LOG_ERROR, "webhook_dead_letter_waits",
                        "folder=\"%s\" reason=\"sync: %s\"", d->dir, strerror(e));
    return e ? WKIM_EIO : WKIM_OK;
}

/* The file that holds an open letter.  NULL: there is no such letter. */
static struct wk_dead_file *dead_file_of(const struct wk_dead *d, uint64_t id)
{
    for (size_t i = 0; i < d->n_files; i++) {
        struct wk_dead_file *f = d->files[i];

        if (id >= f->first && id - f->first < f->n)
            return f->places[id - f->first].gone ? NULL : f;
    }
    return NULL;
}

/* The first open letter behind `after` that matches.  0: none. */
static uint64_t dead_next_of(const struct wk_dead *d, uint64_t after, const char *event,
                             bool marked)
{
    uint8_t kind = wk_dead_event(event);

    if (*event && !kind)
        return 0;
    for (size_t i = 0; i < d->n_files; i++) {
        const struct wk_dead_file *f = d->files[i];

        for (size_t k = after < f->first ? 0 : after - f->first + 1; k < f->n; k++) {
            const struct wk_dead_place *p = &f->places[k];

            if (!p->gone && (!kind || p->event == kind) && (!marked || p->marked))
                return f->first + k;
        }
    }
    return 0;
}

int wk_dead_get(struct wk_dead *d, uint64_t id, struct wk_dead_item *out, char **body)
{
    (void)pthread_mutex_lock(&d->lock);
    const struct wk_dead_file *f = dead_file_of(d, id);
    int rc = f ? wk_dead_file_get(d->dir, f, id, out, body) : WKIM_ENOTFOUND;

    (void)pthread_mutex_unlock(&d->lock);
    return rc;
}

wkim_ssize wk_dead_list(struct wk_dead *d, uint64_t after, const char *event,
                        struct wk_dead_item *out, size_t max, bool *more)
{
    size_t n = 0;
    int rc = WKIM_OK;

    *more = false;
    (void)pthread_mutex_lock(&d->lock);
    for (uint64_t id = dead_next_of(d, after, event, false); id && rc == WKIM_OK;
         id = dead_next_of(d, id, event, false)) {
        if (n == max) {
            *more = true;
            break;
        }
        rc = wk_dead_file_get(d->dir, dead_file_of(d, id), id, &out[n++], NULL);
    }
    (void)pthread_mutex_unlock(&d->lock);
    return rc == WKIM_OK ? (wkim_ssize)n : rc;
}

/* Letters first..last of files[i], which may be gone with them.  How many, or WKIM_EIO. */
static wkim_ssize dead_settle(struct wk_dead *d, size_t i, uint64_t first, uint64_t last,
                              uint8_t kind)
{
    struct wk_dead_file *f = d->files[i];
    const uint64_t before = f->bytes;
    const bool may_go = i + 1 < d->n_files, whole = !kind && last - first + 1 == f->n;

    if (may_go && whole && wk_dead_file_unlink(d->dir, f)) { /* works on a full disk, too */
        const size_t open = f->open;
        dead_forget_file(d, i);
        return (wkim_ssize)open;
    }
    const wkim_ssize n = wk_dead_file_settle(d->dir, f, first, last, kind, &d->stats.marked);
    if (n < 0)
        return n;
    d->stats.letters -= (uint64_t)n;
    d->stats.bytes += f->bytes - before;
    if (may_go && f->open == 0)
        dead_forget_file(d, i);
    return n;
}

int wk_dead_remove(struct wk_dead *d, uint64_t id)
{
    wkim_ssize n = WKIM_ENOTFOUND;

    (void)pthread_mutex_lock(&d->lock);
    const struct wk_dead_file *f = dead_file_of(d, id);

    for (size_t i = 0; f && i < d->n_files; i++) {
        if (d->files[i] != f)
            continue;
        n = dead_settle(d, i, id, id, 0);
        break;
    }
    (void)pthread_mutex_unlock(&d->lock);
    return n < 0 ? (int)n : WKIM_OK;
}

wkim_ssize wk_dead_remove_all(struct wk_dead *d, const char *event)
{
    const uint8_t kind = wk_dead_event(event);
    wkim_ssize all = 0, n = 0;

    if (*event && !kind)
        return 0;
    (void)pthread_mutex_lock(&d->lock);
    for (size_t i = 0; n >= 0 && i < d->n_files;) {
        const struct wk_dead_file *f = d->files[i];
        const size_t n_files = d->n_files;

        n = f->n ? dead_settle(d, i, f->first, f->first + f->n - 1, kind) : 0;
        all += n;
        i += d->n_files == n_files;
    }
    (void)pthread_mutex_unlock(&d->lock);
    return n < 0 ? n : all;
}

/* ---- marks ----------------------------------------------------------------------------------- */

static void dead_set_mark(struct wk_dead *d, uint64_t id, bool marked)
{
    struct wk_dead_file *f = dead_file_of(d, id);
    struct wk_dead_place *p = &f->places[id - f->first];

    if (marked && !p->marked)
        d->stats.marked++;
    if (marked && id < d->marks_from)
        d->marks_from = id;
    if (!marked && p->marked)
        d->stats.marked--;
    p->marked = marked;
}

int wk_dead_mark(struct wk_dead *d, uint64_t id, bool marked)
{
    (void)pthread_mutex_lock(&d->lock);
    int rc = dead_file_of(d, id) ? WKIM_OK : WKIM_ENOTFOUND;

    if (rc == WKIM_OK)
        dead_set_mark(d, id, marked);
    (void)pthread_mutex_unlock(&d->lock);
    return rc;
}

uint64_t wk_dead_mark_all(struct wk_dead *d, const char *event, bool marked)
{
    uint64_t n = 0, id = 0;

    (void)pthread_mutex_lock(&d->lock);
    while ((id = dead_next_of(d, id, event, false)) != 0) {
        dead_set_mark(d, id, marked);
        n++;
    }
    (void)pthread_mutex_unlock(&d->lock);
    return n;
}

uint64_t wk_dead_next_marked(struct wk_dead *d)
{
    (void)pthread_mutex_lock(&d->lock);
    uint64_t id =
        d->stats.marked ? dead_next_of(d, d->marks_from ? d->marks_from - 1 : 0, "", true) : 0;

    d->marks_from = id ? id : UINT64_MAX;
    (void)pthread_mutex_unlock(&d->lock);
    return id;
}

void wk_dead_stats_get(struct wk_dead *d, struct wk_dead_stats *out)
{
    (void)pthread_mutex_lock(&d->lock);
    *out = d->stats;
    (void)pthread_mutex_unlock(&d->lock);
}
