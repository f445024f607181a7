/* The thread that writes the index: when it runs, pauses and starts anew. */
#include "fulltext/internal.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/disk.h"
#include "base/folder.h"
#include "cluster/watch.h"
#include "node/node.h"

#define BATCH_MS 200 /* between rounds, unless a search waits */
#define UPKEEP_MS 1000
#define RETRY_MS 5000
#define NAP_MS 10
#define PAGE_GROWTH (4U << 20) /* what one page of the feed can add to the files */

bool ft_delete_files(const struct wk_fulltext *f)
{
    static const char *const suffixes[] = { "", "-wal", "-shm", "-journal" };
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s%s", f->path, suffixes[i]);
        if (remove(path) != 0 && errno != ENOENT)
            return false;
    }
    return wk_folder_has(f->folder) == 0 || wk_folder_sync(f->folder);
}

bool ft_reopen(struct wk_fulltext *f, bool rebuild)
{
    ft_follow_restart(f);
    for (size_t i = 0; i < f->n_readers; i++) {
        pthread_mutex_lock(&f->readers[i].lock);
        ft_close(&f->readers[i].db);
    }
    f->damaged = false;
    ft_close(&f->writer);
    const bool ok = !rebuild || ft_delete_files(f);
    if (rebuild)
        f->rebuild_began_ms = wk_now_ms();
    (void)wk_folder_make(f->folder); /* opening reports a failure */
    ft_open(&f->writer, f);
    for (size_t i = 0; i < f->n_readers; i++) {
        struct ft_db *db = &f->readers[i].db;

        if (!f->writer.error) {
            ft_open(db, f);
            f->writer.error = db->error;
        }
        if (f->writer.error)
            ft_close(db);
        pthread_mutex_unlock(&f->readers[i].lock);
    }
    return ok;
}

void ft_repair(struct wk_fulltext *f)
{
    if (!f->writer.sql || (f->writer.error && !ft_is_damaged(&f->writer)))
        (void)ft_reopen(f, false);
    if (!f->damaged && !ft_is_damaged(&f->writer))
        return;
    if (f->writer.is_outdated)
        wk_service_logf(f->log, WKIM_LOG_INFO, "search_index_rebuilding",
                        "text=\"another release wrote it, or search.fields has changed\"");
    else
        wk_service_logf(f->log, WKIM_LOG_WARN, "search_index_rebuilding",
                        "text=\"its file cannot be read\"");
    (void)ft_reopen(f, true);
}

/* A rebuild ends when each slot of this index has been read to its end once. */
static void indexer_note_rebuilt(struct wk_fulltext *f)
{
    if (!f->rebuild_began_ms)
        return;
    for (const struct ft_slot *s = f->slots; s < f->slots + f->n_slots; s++)
        if (!s->foreign && !s->written.applied && !s->written.complete_us)
            return;
    wk_service_logf(f->log, WKIM_LOG_INFO, "search_index_rebuilt", "took_ms=%llu",
                    (unsigned long long)(wk_now_ms() - f->rebuild_began_ms));
    f->rebuild_began_ms = 0;
}

/* How many pages of the feed fit on the disk.  Chat resumes only a quarter above the reserve, so
 * the index leaves half as much again, and room to checkpoint its WAL. */
static size_t indexer_room(const struct wk_fulltext *f)
{
    char path[PATH_MAX];
    struct statvfs disk;
    struct stat wal;

    if (statvfs(f->folder, &disk) != 0)
        return 1;
    (void)snprintf(path, sizeof(path), "%s-wal", f->path);
    const uint64_t left = (uint64_t)disk.f_bavail * disk.f_frsize;
    const uint64_t reserve = wk_disk_reserve(f->reserve, (uint64_t)disk.f_blocks * disk.f_frsize);
    const uint64_t kept = reserve + reserve / 2 +
                          (stat(path, &wal) == 0 ? (uint64_t)wal.st_size : 0) +
                          (f->trouble == WK_FULLTEXT_NO_SPACE ? PAGE_GROWTH : 0);
    const uint64_t pages = left > kept ? (left - kept) / PAGE_GROWTH : 0;

    return pages < FT_CALLS_MAX ? (size_t)pages : FT_CALLS_MAX;
}

static void indexer_report(struct wk_fulltext *f, enum wk_fulltext_trouble trouble)
{
    const bool changed = atomic_exchange(&f->trouble, trouble) != trouble;

    if (trouble == WK_FULLTEXT_FAILING)
        wk_service_logf(f->log, WKIM_LOG_WARN, "search_index_failed", "text=\"%s\"",
                        sqlite3_errstr(f->writer.error));
    else if (changed && trouble)
        wk_service_logf(f->log, WKIM_LOG_WARN, "search_index_paused",
                        "text=\"free disk space is close to storage.reserve\"");
    else if (changed)
        wk_service_logf(f->log, WKIM_LOG_INFO, "search_index_resumed",
                        "text=\"it can write again\"");
}

/* Returns the least time from its start to the next round, in milliseconds. */
static uint64_t indexer_round(struct wk_fulltext *f)
{
    const bool failed_before = f->trouble == WK_FULLTEXT_FAILING;

    ft_repair(f);
    const size_t pages = indexer_room(f);
    if (!pages) {
        if (f->trouble != WK_FULLTEXT_NO_SPACE)
            ft_exec(&f->writer, "PRAGMA wal_checkpoint(TRUNCATE)");
        indexer_report(f, WK_FULLTEXT_NO_SPACE);
        return UPKEEP_MS;
    }
    bool more = ft_follow(f, pages);
    more |= ft_compact(&f->writer, f->compaction_delay_s);
    indexer_report(f, f->writer.error ? WK_FULLTEXT_FAILING : WK_FULLTEXT_WELL);
    if (f->writer.error)
        return failed_before ? RETRY_MS : UPKEEP_MS;
    indexer_note_rebuilt(f);
    return more ? 0 : BATCH_MS;
}

static void indexer_sleep(struct wk_fulltext *f, uint64_t until_ms)
{
    wk_cluster_watch(f->node->cluster);
    pthread_mutex_lock(&f->write_lock);
    const bool idle = !f->stop && !f->damaged && !ft_follow_has_work(f);
    pthread_mutex_unlock(&f->write_lock);
    if (idle)
        wk_cluster_await(f->node->cluster, until_ms);
}

static void indexer_pause(struct wk_fulltext *f, uint64_t until_ms)
{
    pthread_mutex_lock(&f->lock);
    while (!f->stop && !f->hurry && wk_now_ms() < until_ms)
        (void)wk_cond_wait_until(&f->hurried, &f->lock, until_ms);
    pthread_mutex_unlock(&f->lock);
    while (!f->stop && f->scrubs)
        (void)poll(NULL, 0, NAP_MS);
}

void *ft_indexer_run(void *fulltext)
{
    struct wk_fulltext *f = fulltext;

    (void)pthread_setname_np(pthread_self(), "wk-index");
    for (uint64_t upkeep_ms = 0; !f->stop;) {
        const uint64_t began = wk_now_ms();

        if (began >= upkeep_ms) {
            ft_slots_place(f);
            upkeep_ms = began + UPKEEP_MS;
        }
        f->hurry = false;
        pthread_mutex_lock(&f->write_lock);
        const uint64_t pause_ms = indexer_round(f);
        pthread_mutex_unlock(&f->write_lock);
        if (pause_ms)
            indexer_sleep(f, upkeep_ms);
        indexer_pause(f, began + pause_ms);
    }
    return NULL;
}
