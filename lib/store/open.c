/* A store gets its back end. */
#include "store/backend.h"
#include "base/mem.h"
#include "base/thread.h"
#include "store/fork.h"
#include "store/row_cache.h"
#include "store/write_queue.h"

/* RocksDB aborts if it cannot start a thread.  It opens its tables with 15 of them, and the rest
 * are for its flushes and for us. */
#define OPENING_THREADS 20

struct opening {
    struct wk_store *store;
    const struct wk_store_options *opt;
    struct wkim_error *err;
    int rc;
};

/* The threads that RocksDB starts inherit this one's name and blocked signals. */
static void *open_rocks(void *arg)
{
    struct opening *o = arg;

    (void)pthread_setname_np(pthread_self(), "wk-rocksdb");
    o->rc = wk_rocks_open(o->store, o->store->dir, o->opt, o->err);
    return NULL;
}

static int open_folder(struct wk_store *s, const char *dir, const struct wk_store_options *opt,
                       struct wkim_error *err)
{
    uint32_t format;

    if (!(opt && opt->never_flushed) && wk_fork_check(err) != WKIM_OK)
        return WKIM_EUNSUPPORTED;
    if (!wk_threads_are_available(OPENING_THREADS + (opt ? (unsigned)opt->background_threads : 0)))
        return wk_fail(err, WKIM_EAGAIN, "store %s: cannot start enough threads", dir);
    s->dir = wk_strdup_n(dir, strlen(dir));
    if (!s->dir)
        return wk_fail(err, WKIM_ENOMEM, "store %s: out of memory", dir);
    int rc = wk_format_open(dir, &format, err);
    s->format = format;
    if (rc == WKIM_OK && !wk_format_converting(dir)) /* which may lack a family */
        rc = wk_look_before_open(dir, err);
    if (rc != WKIM_OK)
        return rc;
    wk_fork_watch();
    struct opening opening = { .store = s, .opt = opt, .err = err };
    pthread_t thread;
    if (wk_thread_create(&thread, NULL, open_rocks, &opening) != 0)
        return wk_fail(err, WKIM_EAGAIN, "store %s: cannot start a thread", dir);
    pthread_join(thread, NULL);
    return opening.rc;
}

/* The row cache takes its share from the block cache. */
static int open_with_row_cache(struct wk_store *s, const char *dir,
                               const struct wk_store_options *opt, struct wkim_error *err)
{
    const uint64_t share = opt->cache_bytes / WK_ROW_CACHE_SHARE;
    struct wk_store_options rest = *opt;

    rest.cache_bytes -= share;
    s->row_cache = wk_row_cache_new(share);
    if (!s->row_cache)
        return wk_fail(err, WKIM_ENOMEM, "store %s: out of memory", dir);
    return open_folder(s, dir, &rest, err);
}

int wk_store_open(struct wk_store **out, const char *dir, const struct wk_store_options *opt,
                  struct wkim_error *err)
{
    struct wk_store *s = wk_calloc(1, sizeof(*s));
    if (!s)
        return wk_fail(err, WKIM_ENOMEM, "store %s: out of memory", dir ? dir : "in memory");
    const bool of_node = opt && opt->write_queue;
    int rc = !dir      ? wk_memory_open(s, err)
             : of_node ? open_with_row_cache(s, dir, opt, err)
                       : open_folder(s, dir, opt, err);
    if (rc == WKIM_OK && of_node) {
        rc = wk_write_queue_attach(s, opt, err);
        if (rc != WKIM_OK)
            s->ops->close(s->self);
    }
    if (rc != WKIM_OK) {
        wk_row_cache_free(s->row_cache);
        wk_free(s->dir);
        wk_free(s);
        return rc;
    }
    *out = s;
    return WKIM_OK;
}
