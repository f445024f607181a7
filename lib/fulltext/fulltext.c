#include "fulltext/fulltext.h"

#include <errno.h>

#include "base/folder.h"
#include "base/host.h"
#include "base/thread.h"
#include "cluster/watch.h"
#include "fulltext/internal.h"
#include "node/node.h"
#include "node/removal/removal.h"

enum wk_fulltext_trouble wk_fulltext_trouble(const struct wk_fulltext *f)
{
    return f ? f->trouble : WK_FULLTEXT_WELL;
}

int wk_fulltext_scrub(void *fulltext, wkim_error *err)
{
    struct wk_fulltext *f = fulltext;

    if (!f)
        return WKIM_OK;
    f->scrubs++;
    pthread_mutex_lock(&f->write_lock);
    const bool ok = ft_reopen(f, true);
    pthread_mutex_unlock(&f->write_lock);
    f->scrubs--;
    return ok ? WKIM_OK : wk_fail(err, WKIM_EIO, "cannot delete %.150s", f->path);
}

int wk_fulltext_check(const wkim_config *cfg)
{
    if (wkim_config_list(cfg, "search.fields", 0, NULL) > FT_FIELDS_MAX)
        return wk_refuse(WKIM_ECONFIG, "search.fields: more than %d fields", FT_FIELDS_MAX);
    return WKIM_OK;
}

static int fulltext_configure(struct wk_fulltext *f, const wkim_config *cfg)
{
    char *data = wk_folder_absolute(wkim_config_get(cfg, "dataDir"));

    f->folder = data ? wk_format("%s/search", data) : NULL;
    f->path = f->folder ? wk_format("%s/index.db", f->folder) : NULL;
    wk_free(data);
    f->n_fields = wkim_config_list(cfg, "search.fields", 0, f->fields);
    if (wk_fulltext_check(cfg) != WKIM_OK)
        return WKIM_ECONFIG;
    for (size_t i = 1; i < f->n_fields; i++)
        (void)wkim_config_list(cfg, "search.fields", i, &f->fields[i]);
    if (!f->n_fields) {
        f->fields[f->n_fields++] = "content";
        f->fields[f->n_fields++] = "name";
    }
    for (size_t i = 0; i < f->n_fields; i++)
        f->fields_digest += (uint32_t)ft_digest(wk_str(f->fields[i]));
    f->reserve = (uint64_t)wkim_config_int(cfg, "storage.reserve");
    f->compaction_delay_s = (int64_t)wk_removal_of(cfg).index_s;
    return f->path ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}

/* A statically linked program may bring its own SQLite. */
static int fulltext_prepare(struct wk_fulltext *f)
{
    const uint64_t readers = wk_host_limits().cpus + 2; /* some wait for the disk or the indexer */
    sqlite3 *probe = NULL;
    const bool usable =
        sqlite3_threadsafe() && sqlite3_open(":memory:", &probe) == SQLITE_OK &&
        sqlite3_exec(probe, "CREATE VIRTUAL TABLE t USING fts5(x)", NULL, NULL, NULL) == SQLITE_OK;

    sqlite3_close(probe);
    if (!usable || !ft_vfs_register(&f->vfs))
        return wk_refuse(WKIM_EUNSUPPORTED,
                         "search.on: the SQLite in this program lacks FTS5 or threads: build it "
                         "with SQLITE_ENABLE_FTS5 (Go: -tags sqlite_fts5), or link libwkim.so");
    for (; f->n_readers < readers && f->n_readers < FT_READERS_MAX; f->n_readers++)
        pthread_mutex_init(&f->readers[f->n_readers].lock, NULL);
    return WKIM_OK;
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
    pthread_mutex_init(&f->lock, NULL);
    pthread_mutex_init(&f->jobs_lock, NULL);
    wk_cond_init(&f->progress);
    wk_cond_init(&f->hurried);
    wk_cond_init(&f->job_added);
    wk_list_init(&f->jobs);
    const bool on = wkim_config_int(cfg, "search.on");
    int rc = fulltext_configure(f, cfg);
    if (rc == WKIM_OK && on)
        rc = fulltext_prepare(f);
    if (rc == WKIM_OK && on) {
        *out = f;
        return WKIM_OK;
    }
    /* An abandoned index would keep text that is erased later. */
    if (rc == WKIM_OK && wk_folder_has(f->folder) == 1 && !ft_delete_files(f))
        rc = wk_refuse(WKIM_EIO, "cannot delete %.150s: %s", f->path, strerror(errno));
    wk_fulltext_free(f);
    return rc;
}

int wk_fulltext_start(struct wk_fulltext *f)
{
    if (!f || f->started)
        return WKIM_OK;
    const uint32_t n_slots = wk_cluster_slot_count(f->node->cluster);
    pthread_mutex_lock(&f->write_lock);
    f->slots = wk_calloc(n_slots, sizeof(*f->slots));
    f->n_slots = f->slots ? n_slots : 0;
    ft_repair(f);
    pthread_mutex_unlock(&f->write_lock);
    ft_slots_place(f);
    f->started =
        f->slots && ft_serve_start(f) && wk_thread_start(&f->indexer, ft_indexer_run, f) == 0;
    return f->started ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "cannot start the search threads");
}

void wk_fulltext_free(struct wk_fulltext *f)
{
    if (!f)
        return;
    f->stop = true;
    if (f->n_threads)
        ft_serve_stop(f);
    if (f->started) {
        pthread_mutex_lock(&f->lock);
        pthread_cond_signal(&f->hurried);
        pthread_mutex_unlock(&f->lock);
        wk_cluster_wake(f->node->cluster);
        pthread_join(f->indexer, NULL);
    }
    ft_follow_restart(f);
    for (size_t i = 0; i < f->n_readers; i++) {
        ft_close(&f->readers[i].db);
        pthread_mutex_destroy(&f->readers[i].lock);
    }
    ft_close(&f->writer);
    if (f->vfs.system)
        sqlite3_vfs_unregister(&f->vfs.vfs);
    pthread_mutex_destroy(&f->write_lock);
    pthread_mutex_destroy(&f->lock);
    pthread_mutex_destroy(&f->jobs_lock);
    pthread_cond_destroy(&f->progress);
    pthread_cond_destroy(&f->hurried);
    pthread_cond_destroy(&f->job_added);
    wk_free(f->slots);
    wk_free(f->folder);
    wk_free(f->path);
    wk_free(f);
}
