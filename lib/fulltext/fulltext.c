#include "fulltext/fulltext.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "base/folder.h"
#include "base/logger.h"
#include "base/thread.h"
#include "fulltext/internal.h"

#define POLL_MS 200
#define RETRY_MS 5000
#define NAP_MS 50

static bool fulltext_delete_files(const struct wk_fulltext *f)
{
    static const char *const suffixes[] = { "", "-wal", "-shm", "-journal" };
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s%s", f->path, suffixes[i]);
        if (unlink(path) != 0 && errno != ENOENT)
            return false;
    }
    return wk_folder_has(f->folder) == 0 || wk_folder_sync(f->folder);
}

/* Needs write_lock.  False: the files should have been deleted and are still there. */
static bool fulltext_reopen(struct wk_fulltext *f, bool rebuild)
{
    pthread_mutex_lock(&f->read_lock);
    f->complete = f->damaged = false;
    ft_close(&f->reader);
    ft_close(&f->writer);
    const bool ok = !rebuild || fulltext_delete_files(f);
    (void)wk_folder_make(f->folder); /* opening reports a failure */
    ft_open(&f->writer, f);
    if (!f->writer.error) {
        ft_open(&f->reader, f);
        f->writer.error = f->reader.error;
    }
    if (f->writer.error)
        ft_close(&f->reader);
    pthread_mutex_unlock(&f->read_lock);
    return ok;
}

static void fulltext_repair(struct wk_fulltext *f)
{
    if (!f->writer.sql || (f->writer.error && !ft_is_damaged(&f->writer)))
        (void)fulltext_reopen(f, false);
    if (f->damaged || ft_is_damaged(&f->writer)) {
        wk_service_logf(f->log, WKIM_LOG_WARN, "search_index_rebuilding",
                        "text=\"it is damaged, or its format or search.fields has changed\"");
        (void)fulltext_reopen(f, true);
    }
}

static void *fulltext_run(void *user)
{
    struct wk_fulltext *f = user;

    while (!f->stop) {
        pthread_mutex_lock(&f->write_lock);
        fulltext_repair(f);
        const uint64_t began = wk_now_ms();
        int64_t pause_ms = ft_follow(f) ? 0 : POLL_MS - (int64_t)(wk_now_ms() - began);
        if (f->writer.error) {
            wk_service_logf(f->log, WKIM_LOG_WARN, "search_index_failed", "text=\"%s\"",
                            sqlite3_errstr(f->writer.error));
            pause_ms = RETRY_MS;
        }
        pthread_mutex_unlock(&f->write_lock);
        for (; !f->stop && (pause_ms > 0 || f->scrubs); pause_ms -= NAP_MS)
            (void)poll(NULL, 0, NAP_MS);
    }
    return NULL;
}

int wk_fulltext_scrub(void *fulltext, wkim_error *err)
{
    struct wk_fulltext *f = fulltext;

    if (!f)
        return WKIM_OK;
    f->scrubs++;
    pthread_mutex_lock(&f->write_lock);
    const bool ok = fulltext_reopen(f, true);
    pthread_mutex_unlock(&f->write_lock);
    f->scrubs--;
    return ok ? WKIM_OK : wk_fail(err, WKIM_EIO, "cannot delete %.150s", f->path);
}

static int fulltext_configure(struct wk_fulltext *f, const wkim_config *cfg)
{
    char *data = wk_folder_absolute(wkim_config_get(cfg, "dataDir"));

    f->folder = data ? wk_format("%s/search", data) : NULL;
    f->path = f->folder ? wk_format("%s/index.db", f->folder) : NULL;
    wk_free(data);
    f->external_members =
        wkim_config_int(cfg, "datasource.membersOn") &&
        (*wkim_config_get(cfg, "datasource.addr") || wkim_config_int(cfg, "datasource.inProcess"));
    f->n_fields = wkim_config_list(cfg, "search.fields", 0, f->fields);
    if (f->n_fields > FT_FIELDS_MAX)
        return wk_refuse(WKIM_ECONFIG, "search.fields: more than %d fields", FT_FIELDS_MAX);
    for (size_t i = 1; i < f->n_fields; i++)
        (void)wkim_config_list(cfg, "search.fields", i, &f->fields[i]);
    if (!f->n_fields) {
        f->fields[f->n_fields++] = "content";
        f->fields[f->n_fields++] = "name";
    }
    return f->path ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}

int wk_fulltext_new(struct wk_fulltext **out, wkim_node *node, const wkim_config *cfg,
                    const struct wk_log *log)
{
    struct wk_fulltext *f = wk_calloc(1, sizeof(*f));

    *out = NULL;
    if (!f)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    f->node = node;
    f->log = log;
    pthread_mutex_init(&f->write_lock, NULL);
    pthread_mutex_init(&f->read_lock, NULL);
    int rc = fulltext_configure(f, cfg);
    if (rc == WKIM_OK && wkim_config_int(cfg, "search.on")) {
        *out = f;
        return WKIM_OK;
    }
    /* An abandoned index would keep text that is erased later. */
    if (rc == WKIM_OK && wk_folder_has(f->folder) == 1 && !fulltext_delete_files(f))
        rc = wk_refuse(WKIM_EIO, "cannot delete %.150s: %s", f->path, strerror(errno));
    wk_fulltext_free(f);
    return rc;
}

int wk_fulltext_start(struct wk_fulltext *f)
{
    if (!f)
        return WKIM_OK;
    pthread_mutex_lock(&f->write_lock);
    fulltext_repair(f);
    pthread_mutex_unlock(&f->write_lock);
    f->started = wk_thread_start(&f->thread, fulltext_run, f) == 0;
    return f->started ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "cannot start the indexing thread");
}

void wk_fulltext_free(struct wk_fulltext *f)
{
    if (!f)
        return;
    f->stop = true;
    if (f->started)
        pthread_join(f->thread, NULL);
    ft_close(&f->reader);
    ft_close(&f->writer);
    pthread_mutex_destroy(&f->write_lock);
    pthread_mutex_destroy(&f->read_lock);
    wk_free(f->folder);
    wk_free(f->path);
    wk_free(f);
}
