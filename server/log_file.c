#include "log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "log_line.h"
#include "server.h"
#include "process.h"

#define LINE_BYTES_MAX 8192
#define BUFFER_BYTES_MAX (1u << 20) /* per output; errors may use twice as much */
#define LAST_LINES_S 2              /* for an output to take what is left at the end */

enum { INFO, WARN, ERROR, STDOUT, OUTPUTS };

struct lines {
    char *p;
    size_t n, cap;
};

/* Each has a writer thread, so that one that takes nothing holds up no other. */
struct output {
    struct wk_log_file *log;
    int which, runs;
    pthread_t writer;
    pthread_cond_t more;
    struct lines pending; /* under the lock, like the next three */
    uint64_t dropped;
    int stop, reopen;
    struct lines taken; /* the writer's own, like the next two */
    int fd;
    int64_t size;
};

struct wk_log_file {
    pthread_mutex_t lock;
    struct output out[OUTPUTS];
    char *dir;
    _Atomic int level;
    int has_stdout, json_stdout;
    int64_t max_size, max_age_s;
    int max_backups;
};

static const char *const names[OUTPUTS] = {"info.log", "warn.log", "error.log", "stdout"};

static int file_path_of(const struct wk_log_file *l, int which, int backup, char *out, size_t cap)
{
    int n = backup ? snprintf(out, cap, "%s/%s.%d", l->dir, names[which], backup)
                   : snprintf(out, cap, "%s/%s", l->dir, names[which]);

    return n > 0 && (size_t)n < cap ? 0 : -1;
}

static int file_open_output(struct wk_log_file *l, int which)
{
    struct output *o = &l->out[which];
    char path[4096];
    struct stat st;

    if (file_path_of(l, which, 0, path, sizeof(path)) != 0)
        return -1;
    o->fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
    o->size = o->fd >= 0 && fstat(o->fd, &st) == 0 ? st.st_size : 0;
    return o->fd >= 0 ? 0 : -1;
}

/* info.log.9 -> info.log.10 ..., info.log -> info.log.1; the oldest and the outdated go. */
static void file_rotate(struct wk_log_file *l, int which)
{
    char from[4096], to[4096];
    struct stat st;

    (void)close(l->out[which].fd);
    for (int i = l->max_backups; i >= 0; i--) {
        if (file_path_of(l, which, i, from, sizeof(from)) != 0 ||
            file_path_of(l, which, i + 1, to, sizeof(to)) != 0 || stat(from, &st) != 0)
            continue;
        if (i == l->max_backups || (i && st.st_mtime + l->max_age_s < time(NULL)))
            (void)unlink(from);
        else
            (void)rename(from, to);
    }
    (void)file_open_output(l, which);
}

/* The only place where a writer can be cancelled. */
static void file_write_all(int fd, const char *p, size_t n)
{
    while (n > 0) {
        (void)pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, NULL);
        const ssize_t w = write(fd, p, n);
        const int why = errno;
        (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);

        if (w < 0 && why == EINTR)
            continue;
        if (w <= 0)
            return; /* a full disk must not stop the server, so the lines are lost */
        p += w;
        n -= (size_t)w;
    }
}

static void file_write_taken(struct output *o, int reopen)
{
    if (reopen) {
        (void)close(o->fd);
        (void)file_open_output(o->log, o->which);
    }
    if (o->taken.n == 0)
        return;
    if (o->which != STDOUT && o->size > 0 && o->size + (int64_t)o->taken.n > o->log->max_size)
        file_rotate(o->log, o->which);
    if (o->fd >= 0)
        file_write_all(o->fd, o->taken.p, o->taken.n);
    o->size += (int64_t)o->taken.n;
    o->taken.n = 0;
}

static void file_say_dropped(struct output *o, uint64_t lines)
{
    if (lines)
        wk_log_file_say(o->log, WKIM_LOG_WARN, "log_lines_dropped", "output=%s lines=%llu",
                        names[o->which], (unsigned long long)lines);
}

/* Buffers are swapped, so that callers wait only while lines are copied. */
static void *file_writer_main(void *arg)
{
    struct output *o = arg;
    struct wk_log_file *l = o->log;
    sigset_t for_main; /* The main thread changes the handlers of these without a lock. */

    (void)sigemptyset(&for_main);
    for (const int *n = (const int[]){WK_SIGNALS, 0}; *n; n++)
        (void)sigaddset(&for_main, *n);
    (void)pthread_sigmask(SIG_BLOCK, &for_main, NULL);
    (void)pthread_setname_np(pthread_self(), "wk-text-log");
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
    (void)pthread_mutex_lock(&l->lock);
    while (o->pending.n || !o->stop) {
        if (!o->pending.n && !o->reopen) {
            (void)pthread_cond_wait(&o->more, &l->lock);
            continue;
        }
        const struct lines spare = o->taken;
        const int reopen = o->reopen;
        const uint64_t dropped = o->dropped;
        o->taken = o->pending;
        o->pending = spare;
        o->reopen = 0;
        o->dropped = 0;
        (void)pthread_mutex_unlock(&l->lock);
        file_say_dropped(o, dropped);
        file_write_taken(o, reopen);
        (void)pthread_mutex_lock(&l->lock);
    }
    (void)pthread_mutex_unlock(&l->lock);
    return NULL;
}

/* What is left is written, unless the output takes nothing: a pipe that nobody reads. */
static void file_end_writer(struct output *o)
{
    struct timespec until;

    if (!o->runs)
        return;
    (void)pthread_mutex_lock(&o->log->lock);
    o->stop = 1;
    (void)pthread_cond_signal(&o->more);
    (void)pthread_mutex_unlock(&o->log->lock);
    (void)clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += LAST_LINES_S;
    if (pthread_timedjoin_np(o->writer, NULL, &until) == 0)
        return;
    (void)pthread_cancel(o->writer);
    (void)pthread_join(o->writer, NULL);
}

static int file_append(struct lines *to, size_t most, const char *p, size_t n)
{
    if (to->n + n > most)
        return 0;
    if (to->n + n > to->cap) {
        size_t cap = to->cap ? to->cap : 4096;
        char *grown;

        while (cap < to->n + n)
            cap *= 2;
        grown = realloc(to->p, cap);
        if (!grown)
            return 0;
        to->p = grown;
        to->cap = cap;
    }
    memcpy(to->p + to->n, p, n);
    to->n += n;
    return 1;
}

/* Under the lock.  n 0: the line could not be made. */
static void file_put(struct output *o, int level, const char *p, size_t n)
{
    const size_t most = level >= WKIM_LOG_ERROR ? 2 * BUFFER_BYTES_MAX : BUFFER_BYTES_MAX;

    if (n && file_append(&o->pending, most, p, n))
        (void)pthread_cond_signal(&o->more);
    else
        o->dropped++;
}

static void file_time_text(char out[40])
{
    struct timespec ts;
    struct tm tm;
    size_t n;

    (void)clock_gettime(CLOCK_REALTIME, &ts);
    (void)gmtime_r(&ts.tv_sec, &tm);
    n = strftime(out, 40, "%Y-%m-%dT%H:%M:%S", &tm);
    (void)snprintf(out + n, 40 - n, ".%03dZ", (int)(ts.tv_nsec / 1000000) % 1000);
}

void wk_log_file_event(void *user, int level, const char *room, const char *event,
                       const char *fields)
{
    struct wk_log_file *l = user;
    char when[40], json[LINE_BYTES_MAX], text[LINE_BYTES_MAX];
    struct wk_log_line line = {level, when, room, event, fields ? fields : ""};
    size_t nj, nt = 0;
    int which = level >= WKIM_LOG_ERROR ? ERROR : level == WKIM_LOG_WARN ? WARN : INFO;

    if (level < l->level)
        return;
    file_time_text(when);
    nj = wk_log_line_json(&line, json, sizeof(json));
    if (l->has_stdout)
        nt = l->json_stdout ? nj : wk_log_line_text(&line, text, sizeof(text));
    (void)pthread_mutex_lock(&l->lock);
    file_put(&l->out[which], level, json, nj);
    if (l->has_stdout)
        file_put(&l->out[STDOUT], level, l->json_stdout ? json : text, nt);
    (void)pthread_mutex_unlock(&l->lock);
}

void wk_log_file_say(struct wk_log_file *l, int level, const char *event, const char *fmt, ...)
{
    char fields[4096];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(fields, sizeof(fields), fmt, ap);
    va_end(ap);
    wk_log_file_event(l, level, "server", event, fields);
}

static void log_free(struct wk_log_file *l)
{
    static const int order[OUTPUTS] = {INFO, ERROR, STDOUT, WARN}; /* the last tells of drops */

    for (int i = 0; i < OUTPUTS; i++) {
        struct output *o = &l->out[order[i]];

        file_end_writer(o);
        (void)pthread_mutex_lock(&l->lock);
        const uint64_t dropped = o->dropped;
        (void)pthread_mutex_unlock(&l->lock);
        file_say_dropped(o, dropped);
    }
    for (int i = 0; i < OUTPUTS; i++) {
        free(l->out[i].pending.p);
        free(l->out[i].taken.p);
        if (i != STDOUT && l->out[i].fd >= 0)
            (void)close(l->out[i].fd);
        (void)pthread_cond_destroy(&l->out[i].more);
    }
    (void)pthread_mutex_destroy(&l->lock);
    free(l->dir);
    free(l);
}

/* logger.level; 0: by mode. */
int wk_log_file_level_of(const wkim_config *cfg)
{
    int level = (int)wkim_config_int(cfg, "logger.level");

    if (level)
        return level;
    return strcmp(wkim_config_get(cfg, "mode"), "debug") ? WKIM_LOG_INFO : WKIM_LOG_DEBUG;
}

static int file_read_options(struct wk_log_file *l, const wkim_config *cfg, int no_stdout)
{
    const char *dir = wkim_config_get(cfg, "logger.dir");
    int n;

    if (*dir == '/')
        n = asprintf(&l->dir, "%s", dir);
    else
        n = asprintf(&l->dir, "%s/%s", wkim_config_get(cfg, "rootDir"), dir);
    if (n < 0) {
        l->dir = NULL;
        return WKIM_ENOMEM;
    }
    wk_log_file_set_level(l, wk_log_file_level_of(cfg));
    l->json_stdout = strcmp(wkim_config_get(cfg, "log.format"), "json") == 0;
    l->max_size = wkim_config_int(cfg, "log.maxSize");
    l->max_age_s = wkim_config_int(cfg, "log.maxAge") / 1000;
    l->max_backups = (int)wkim_config_int(cfg, "log.maxBackups");
    l->has_stdout = !no_stdout;
    l->out[STDOUT].fd = STDOUT_FILENO;
    return WKIM_OK;
}

static int file_fail(struct wk_log_file *l, wkim_error *err, int code, const char *what)
{
    err->code = code;
    (void)snprintf(err->text, sizeof(err->text), "logger.dir: cannot create \"%.150s\": %s", what,
                   strerror(errno));
    log_free(l);
    return code;
}

int wk_log_file_open(struct wk_log_file **out, const wkim_config *cfg, int no_stdout,
                     wkim_error *err)
{
    struct wk_log_file *l = calloc(1, sizeof(*l));

    if (!l) {
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "out of memory");
        return WKIM_ENOMEM;
    }
    (void)pthread_mutex_init(&l->lock, NULL);
    for (int i = 0; i < OUTPUTS; i++) {
        l->out[i] = (struct output){.log = l, .which = i, .fd = -1};
        (void)pthread_cond_init(&l->out[i].more, NULL);
    }
    if (file_read_options(l, cfg, no_stdout) != WKIM_OK)
        return file_fail(l, err, WKIM_ENOMEM, "");
    if (wk_process_make_folder(l->dir, 0750) != 0)
        return file_fail(l, err, WKIM_EIO, l->dir);
    for (int i = 0; i < STDOUT; i++)
        if (file_open_output(l, i) != 0)
            return file_fail(l, err, WKIM_EIO, l->dir);
    for (int i = 0; i < (no_stdout ? STDOUT : OUTPUTS); i++) {
        struct output *o = &l->out[i];

        o->runs = pthread_create(&o->writer, NULL, file_writer_main, o) == 0;
        if (!o->runs) {
            *err = (wkim_error){.code = WKIM_EBUSY, .text = "cannot start enough threads"};
            log_free(l);
            return WKIM_EBUSY;
        }
    }
    *out = l;
    return WKIM_OK;
}

void wk_log_file_reopen(struct wk_log_file *l)
{
    (void)pthread_mutex_lock(&l->lock);
    for (int i = 0; i < STDOUT; i++) {
        l->out[i].reopen = 1;
        (void)pthread_cond_signal(&l->out[i].more);
    }
    (void)pthread_mutex_unlock(&l->lock);
}

int wk_log_file_level(const struct wk_log_file *l)
{
    return atomic_load(&l->level);
}

void wk_log_file_set_level(struct wk_log_file *l, int level)
{
    atomic_store(&l->level, level);
}

void wk_log_file_close(struct wk_log_file *l)
{
    if (l)
        log_free(l);
}
