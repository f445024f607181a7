/* The files of a backup are read twice: to check them and to find the newest copy of each slot,
 * then to write these into a new store.  A stream is read once, and checked while it is
 * written. */
#include "backup/restore.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/file.h"
#include "backup/later.h"
#include "backup/restore_files.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"
#include "cluster/clocks.h"
#include "cluster/cluster.h"
#include "config/first_start.h"
#include "im/directory.h"
#include "store/backend.h"
#include "im/tenure.h"

#define MARKER "RESTORING" /* a file in the data directory, until all is on disk */
#define REPLICAS_NAME WK_LIT("restored_replicas") /* a node row of one byte */
#define SKIP_LEAST 1000000 /* sequence numbers, unless the caller says how many */
#define SKIP_SQUARED_PER_MS 100000 /* 10,000 times the square root of the seconds */

struct restore {
    const char *dir;
    enum { FROM_FOLDER, FROM_FILE, FROM_STREAM } from;
    int fd;    /* of a file or stream */
    bool is_rehearsal;
    bool skim; /* the rows are skipped */
    wkim_backup_progress_fn progress;
    void *user;
    wkim_error *err;
    struct wk_backup_file file;
    struct wk_backup_head newest; /* of all files, slot by slot; the time of the oldest */
    uint64_t bytes;
    uint64_t messages[WK_SLOT_COUNT_MAX], in_file[WK_SLOT_COUNT_MAX]; /* of the newest copy */
    struct wk_txn *txn;           /* NULL: nothing is written */
    const struct wk_backup_sink *sink;
    bool sinks;                   /* this pass gives its rows to the sink */
    uint64_t skip_seq; /* with chooses_skip, the least */
    bool chooses_skip;
    struct im_restore_state state; /* the backup's index_offset and skip */
    struct wk_restore_files files;
    struct wk_later later;
    bool written[WK_SLOT_COUNT_MAX];
};

int wk_backup_refuse_unfinished(const char *data_dir, wkim_error *err)
{
    char path[PATH_MAX];
    const int rc = wk_backup_path(path, data_dir, MARKER, err);
    const int has = rc == WKIM_OK ? wk_folder_has(path) : 0;

    if (has <= 0)
        return has ? wk_backup_errno(err, path) : rc;
    return wk_fail(err, WKIM_ECORRUPT,
                   "dataDir: a restore did not finish; restore again into \"%s\"", data_dir);
}

int wk_backup_restored_replicas(struct wk_store *store, uint32_t *count, wkim_error *err)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_value_get(store, WK_NODE_ROWS, REPLICAS_NAME, &row);

    if (rc == WKIM_OK && row.n != 1)
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        *count = row.p[0];
    wk_buf_fini(&row);
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        return WKIM_OK;
    return wk_fail(err, rc, "cannot read the restored replica count: %s", wkim_strerror(rc));
}

/* ---- one file -------------------------------------------------------------------------------- */

static int restore_compare_head(struct restore *r)
{
    const struct wk_backup_head *h = &r->file.head;
    struct wk_backup_head *all = &r->newest;

    if (all->slot_count == 0)
        *all = *h;
    else if (h->slot_count != all->slot_count || !wk_backup_head_same_cluster(h, all))
        return wk_fail(r->err, WKIM_EINVAL, "%s is of another cluster than the files beside it",
                       r->file.path);
    if (h->level > all->level)
        all->level = h->level;
    if (h->replicas > all->replicas)
        all->replicas = h->replicas;
    if (h->unix_ms < all->unix_ms)
        all->unix_ms = h->unix_ms;
    for (uint32_t i = 0; i < h->slot_count; i++) {
        if (h->applied[i].index > all->applied[i].index)
            all->applied[i] = h->applied[i];
    }
    return WKIM_OK;
}

static bool restore_writes(const struct restore *r)
{
    return r->txn || r->sinks;
}

static int restore_check_skip(const struct restore *r)
{
    if (r->state.skip <= IM_SKIP_MAX && r->skip_seq <= IM_SKIP_MAX - r->state.skip)
        return WKIM_OK;
    return wk_fail(r->err, WKIM_EINVAL, "skip_seq: all restores together may skip %u numbers",
                   IM_SKIP_MAX);
}

static uint64_t restore_square_root(uint64_t n)
{
    uint64_t root = n;

    while (root && root > n / root)
        root = (root + n / root) / 2;
    return root;
}

/* The skip of all restores together.  Unless the caller has named a number, it grows with the age
 * of the backup, because more messages are lost, and because an earlier restore of this backup may
 * have served clients and left no trace.  The square root lets the numbers last for old backups. */
static uint64_t restore_total_skip(const struct restore *r)
{
    const uint64_t now_ms = wk_wall_ms(), made_ms = r->newest.unix_ms;
    uint64_t total = r->state.skip + r->skip_seq;

    if (r->chooses_skip && r->later.skip > r->state.skip)
        total = r->later.skip + r->skip_seq;
    if (r->chooses_skip && now_ms > made_ms)
        total += restore_square_root((now_ms - made_ms) * SKIP_SQUARED_PER_MS);
    return total < IM_SKIP_MAX ? total : IM_SKIP_MAX;
}

static int restore_note_state(struct restore *r, uint8_t column, wkim_slice rows)
{
    struct im_restore_state s;
    const int found = im_restored_find(column, rows, &s);

    if (found <= 0)
        return found ? wk_backup_file_damaged(&r->file, r->err) : WKIM_OK;
    if (s.phase == IM_RESTORE_LOADING)
        return wk_fail(r->err, WKIM_ECORRUPT, "%s was made during a restore", r->file.path);
    if (s.index_offset > r->state.index_offset)
        r->state.index_offset = s.index_offset;
    if (s.skip > r->state.skip)
        r->state.skip = s.skip;
    return restore_check_skip(r);
}

static bool restore_takes(const struct restore *r, uint32_t slot)
{
    return restore_writes(r) && slot < r->newest.slot_count && !r->written[slot] &&
           r->file.head.applied[slot].index == r->newest.applied[slot].index;
}

static int restore_rows(struct restore *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->file.frame));
    const uint32_t slot = wk_cursor_u32(&c);
    const struct wk_part nothing = { .column = wk_cursor_u8(&c) };

    if (c.bad || slot >= r->file.head.slot_count)
        return wk_backup_file_damaged(&r->file, r->err);
    if (r->files.stop && *r->files.stop)
        return WKIM_ESTOPPED;
    const wkim_backup so_far = { sizeof(so_far), r->newest.unix_ms, r->bytes + r->file.bytes,
                                 r->file.slots_read, r->newest.slot_count, 0 };
    if (r->progress)
        r->progress(r->user, &so_far, restore_writes(r));
    const wkim_slice rows = wk_cursor_rest(&c);
    r->in_file[slot] += wk_backup_count_messages(nothing.column, rows);
    int rc = restore_note_state(r, nothing.column, rows);
    if (rc == WKIM_OK && (!restore_writes(r) || r->from == FROM_STREAM))
        rc = wk_restore_files_compare(&r->files, nothing.column, rows, r->err);
    if (rc != WKIM_OK || !restore_takes(r, slot))
        return rc;
    if (r->later.o && wk_later_see(&r->later, &r->newest, slot, nothing.column, rows) != WKIM_OK)
        return wk_fail(r->err, WKIM_ENOMEM, "no memory to restore a backup");
    rc = r->sinks ? r->sink->rows(r->sink->user, slot, nothing.column, rows)
                  : wk_part_write(r->txn, slot, &nothing, wk_slice(NULL, 0), rows);
    if (rc == WKIM_EPROTO)
        return wk_backup_file_damaged(&r->file, r->err);
    return rc == WKIM_OK && r->txn ? wk_txn_commit(r->txn, r->err) : rc;
}

/* Reads the rest of r->file and closes it.  rc: the result of opening it. */
static int restore_file(struct restore *r, int rc)
{
    struct wk_backup_file *f = &r->file;
    const bool first = r->newest.slot_count == 0;

    if (rc == WKIM_OK && (!restore_writes(r) || r->from == FROM_STREAM))
        rc = restore_compare_head(r);
    if (rc == WKIM_OK && first && r->sinks) /* a stream that lacks slots is only read */
        r->sinks = wk_backup_head_slots(&r->newest) == r->newest.slot_count;
    if (rc == WKIM_OK && first && r->sink)
        rc = (r->sinks ? r->sink->begin : r->sink->check)(r->sink->user, &r->newest);
    if (rc == WKIM_OK && r->skim && !wk_backup_file_has_end(f))
        rc = wk_backup_file_damaged(f, r->err);
    while (rc == WKIM_OK && !r->skim && (rc = wk_backup_file_read(f, r->err)) == WKIM_OK &&
           f->frame.n)
        rc = restore_rows(r);
    if (rc == WKIM_OK && fgetc(f->stream) != EOF)
        rc = wk_backup_file_damaged(f, r->err);
    for (uint32_t i = 0; rc == WKIM_OK && i < f->head.slot_count; i++) {
        r->written[i] |= restore_takes(r, i);
        if (f->head.applied[i].index == r->newest.applied[i].index)
            r->messages[i] = r->in_file[i];
        r->in_file[i] = 0;
    }
    r->bytes += f->bytes;
    wk_backup_file_close(f);
    return rc;
}

/* ---- the folder ------------------------------------------------------------------------------ */

static bool restore_ends_with(const char *name, const char *ending)
{
    const size_t n = strlen(name), k = strlen(ending);

    return n > k && strcmp(name + n - k, ending) == 0;
}

static int restore_folder(struct restore *r)
{
    DIR *d = opendir(r->dir);
    int rc = WKIM_OK;

    if (!d)
        return wk_backup_errno(r->err, r->dir);
    int error = 0;
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(d, &error));) {
        if (restore_ends_with(e->d_name, WK_BACKUP_UNFINISHED))
            rc = wk_fail(r->err, WKIM_ECORRUPT, "the backup is unfinished: %s/%s", r->dir,
                         e->d_name);
        else if (restore_ends_with(e->d_name, WK_BACKUP_ENDING))
            rc = restore_file(r, wk_backup_file_open(&r->file, r->dir, e->d_name, r->err));
    }
    closedir(d);
    if (error) {
        errno = error;
        return wk_backup_errno(r->err, r->dir);
    }
    return rc;
}

/* Reads the whole backup once. */
static int restore_pass(struct restore *r)
{
    r->bytes = 0;
    if (r->from == FROM_FILE && lseek(r->fd, 0, SEEK_SET) != 0)
        return wk_backup_errno(r->err, r->dir);
    int rc = r->from == FROM_FOLDER
                 ? restore_folder(r)
                 : restore_file(r, wk_backup_file_attach(&r->file, r->fd, r->dir, r->err));

    if (rc == WKIM_OK && r->newest.slot_count == 0)
        return wk_fail(r->err, WKIM_ENOTFOUND, "there is no backup in %s", r->dir);
    for (uint32_t i = 0; rc == WKIM_OK && i < r->newest.slot_count; i++) {
        if (restore_writes(r) ? !r->written[i] : r->newest.applied[i].index == 0)
            rc = wk_fail(r->err, WKIM_ENOTFOUND,
                         "the backup lacks slot %u: put files of more nodes into %s", i,
                         r->from == FROM_FOLDER ? r->dir : "one folder with it");
    }
    return rc;
}

bool wk_backup_is_in(const char *dir)
{
    DIR *d = opendir(dir);
    bool found = false;
    int error;

    for (const struct dirent *e; d && !found && (e = wk_folder_next(d, &error));)
        found = restore_ends_with(e->d_name, WK_BACKUP_ENDING) ||
                restore_ends_with(e->d_name, WK_BACKUP_UNFINISHED);
    if (d)
        closedir(d);
    return found;
}

static wkim_backup restore_found(const struct restore *r)
{
    uint64_t messages = 0;

    for (uint32_t i = 0; i < r->newest.slot_count; i++)
        messages += r->messages[i];
    return (wkim_backup){ sizeof(wkim_backup), r->newest.unix_ms, r->bytes,
                          wk_backup_head_slots(&r->newest), r->newest.slot_count, messages };
}

int wk_backup_skim(const char *dir, wkim_backup *out, wkim_error *err)
{
    struct restore *r = wk_calloc(1, sizeof(*r));

    *out = (wkim_backup)WKIM_INIT(wkim_backup);
    if (!r)
        return WKIM_ENOMEM;
    r->dir = dir;
    r->err = err;
    r->skim = true;
    const int rc = restore_pass(r);
    *out = restore_found(r);
    wk_free(r);
    return rc;
}

int wk_backup_unpack(const char *dir, struct wk_store *into, wkim_backup *out, wkim_error *err)
{
    struct restore *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    r->dir = dir;
    r->err = err;
    int rc = restore_pass(r);
    if (rc == WKIM_OK)
        rc = wk_txn_new(&r->txn, into);
    if (rc == WKIM_OK)
        rc = restore_pass(r);
    *out = restore_found(r);
    wk_txn_free(r->txn);
    wk_free(r);
    return rc;
}

/* ---- what is newer than the backup ----------------------------------------------------------- */

static int restore_put(void *user, uint32_t slot, uint8_t table, wkim_slice key, wkim_slice value)
{
    const struct restore *r = user;
    struct wk_buf rows = WK_BUF_INIT;

    if (r->txn) {
        wk_row_put(r->txn, slot, table, key, value);
        return WKIM_OK;
    }
    wk_later_put_row(&rows, table, key, value);
    const int rc = rows.oom ? wk_fail(r->err, WKIM_ENOMEM, "no memory to restore a backup")
                            : r->sink->add(r->sink->user, slot, WK_COLUMN_QUEUES,
                                           wk_buf_slice(&rows));

    wk_buf_fini(&rows);
    return rc;
}

/* After the backup's last row, this completes the rows and r->state. */
static int restore_catch_up(struct restore *r)
{
    const int rc = wk_later_apply(&r->later, &r->newest, r->err);

    r->state.skip = restore_total_skip(r);
    if (r->later.erasures)
        r->state.phase = IM_RESTORE_WHOLE;
    return rc;
}

/* ---- the data directory ---------------------------------------------------------------------- */

/* A new content epoch tells clients and feed consumers that their copies may be ahead of ours. */
static int restore_epoch(struct restore *r, struct wk_store *store)
{
    uint64_t epoch = wk_clock_wall_ms(NULL);

    for (uint32_t i = 0; i < r->newest.slot_count; i++) {
        uint64_t before;
        const int rc = im_epoch_get(store, i, &before);
        if (rc != WKIM_OK)
            return rc;
        if (epoch <= before)
            epoch = before + 1;
    }
    for (uint32_t i = 0; i < r->newest.slot_count; i++)
        im_epoch_put(r->txn, i, epoch);
    return WKIM_OK;
}

static int restore_store(struct restore *r, const char *path)
{
    /* Rows come in key order and are not read, so a node's large buffers would gain nothing. */
    const struct wk_store_options small = { .cache_bytes = 8u << 20, .memtable_bytes = 16u << 20 };
    struct wk_store *store = NULL;
    int rc = wk_store_open(&store, path, &small, r->err);

    if (rc == WKIM_OK)
        rc = wk_txn_new(&r->txn, store);
    if (rc == WKIM_OK)
        rc = restore_pass(r);
    if (rc == WKIM_OK)
        rc = restore_catch_up(r);
    r->state.backup = wk_backup_head_id(&r->newest);
    if (r->newest.level < WK_LEVEL_FLOOR)
        r->newest.level = WK_LEVEL_FLOOR;
    if (rc == WKIM_OK)
        rc = wk_store_raise_level(store, r->newest.level, r->err);
    if (rc == WKIM_OK)
        rc = restore_epoch(r, store);
    if (rc == WKIM_OK) {
        for (uint32_t i = 0; i < r->newest.slot_count; i++) {
            wk_slot_store_alone(r->txn, i, &r->newest.applied[i]);
            im_forget_nodes(r->txn, i);
            im_restored_put(r->txn, i, &r->state);
            if (r->is_rehearsal)
                im_rehearsal_put(r->txn, i);
        }
        const uint8_t replicas = (uint8_t)r->newest.replicas;
        if (replicas)
            wk_value_put(r->txn, WK_NODE_ROWS, REPLICAS_NAME, wk_slice(&replicas, 1));
        wk_slot_count_put(r->txn, r->newest.slot_count);
        rc = wk_txn_commit(r->txn, r->err);
    }
    if (rc == WKIM_OK)
        rc = wk_store_flush(store, r->err);
    wk_txn_free(r->txn);
    wk_store_close(store);
    return rc;
}

/* Without entries: each slot's begins behind its rows. */
static int restore_log(struct restore *r, const char *path)
{
    const struct wk_wal_options options = { .segment_bytes = WK_WAL_SEGMENT_BYTES };
    struct wk_wal *log = NULL;
    struct wk_fs fs;
    int rc = wk_fs_posix_new(&fs, path, r->err);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_wal_open(&log, &fs, &options, r->err);
    for (uint32_t i = 0; rc == WKIM_OK && i < r->newest.slot_count; i++)
        rc = wk_wal_reset(log, i, r->newest.applied[i].index, r->newest.applied[i].term, r->err);
    wk_wal_close(log);
    wk_fs_posix_free(&fs);
    return rc;
}

static int restore_mark(const char *data_dir, bool on, wkim_error *err)
{
    char path[PATH_MAX];
    int rc = wk_backup_path(path, data_dir, MARKER, err);

    if (rc == WKIM_OK)
        rc = wk_backup_folder_sync(data_dir, err);
    if (rc != WKIM_OK)
        return rc;
    const int fd = on ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640) : -1;
    if (on ? fd < 0 || close(fd) != 0 : unlink(path) != 0)
        return wk_backup_errno(err, path);
    return wk_backup_folder_sync(data_dir, err);
}

static int restore_absent(char path[PATH_MAX], const char *data_dir, const char *name,
                          wkim_error *err)
{
    const int rc = wk_backup_path(path, data_dir, name, err);

    if (rc != WKIM_OK)
        return rc;
    const int has = wk_folder_has(path);
    if (has > 0)
        return wk_fail(err, WKIM_EEXIST, "a restore needs a directory without data; there is %s",
                       path);
    return has ? wk_backup_errno(err, path) : WKIM_OK;
}

/* No node starts beside the marker, so all that is there comes from the interrupted restore. */
static int restore_clear_unfinished(const char *data_dir, wkim_error *err)
{
    static const char *const names[] = { "state", "log" };
    char path[PATH_MAX];
    int rc = WKIM_OK;

    if (wk_backup_refuse_unfinished(data_dir, NULL) != WKIM_ECORRUPT)
        return WKIM_OK;
    for (size_t i = 0; rc == WKIM_OK && i < sizeof(names) / sizeof(names[0]); i++) {
        rc = wk_backup_path(path, data_dir, names[i], err);
        if (rc == WKIM_OK && wk_folder_has(path) > 0 && !wk_folder_remove(path))
            rc = wk_backup_errno(err, path);
    }
    return rc;
}

/* The backup's time is the last that its data has known.  So a clock that is far ahead on this
 * machine counts as a jump, and deletion by age waits as it does after any other. */
static int restore_clock(const struct restore *r, const char *data_dir)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_clocks_file_begin(&b, &(struct wk_clocks_state){ .time_us = r->newest.unix_ms * 1000 });
    errno = ENOMEM;
    const int rc = !b.oom && wk_folder_put(data_dir, WK_CLOCKS_FILE, wk_buf_slice(&b))
                       ? WKIM_OK
                       : wk_backup_errno(r->err, data_dir);

    wk_buf_fini(&b);
    return rc;
}

static int restore_locked(struct restore *r, const char *data_dir)
{
    char state[PATH_MAX], log[PATH_MAX];
    int rc = restore_clear_unfinished(data_dir, r->err);

    if (rc == WKIM_OK)
        rc = restore_absent(state, data_dir, "state", r->err);
    if (rc == WKIM_OK)
        rc = restore_absent(log, data_dir, "log", r->err);
    if (rc == WKIM_OK)
        rc = restore_mark(data_dir, true, r->err);
    if (rc != WKIM_OK)
        return rc;
    rc = restore_store(r, state);
    if (rc != WKIM_OK && r->from == FROM_STREAM && wk_folder_remove(state))
        (void)restore_mark(data_dir, false, NULL);
    if (rc == WKIM_OK)
        rc = restore_log(r, log);
    if (rc == WKIM_OK)
        rc = restore_clock(r, data_dir);
    if (rc == WKIM_OK)
        rc = wk_restore_files_copy(&r->files, r->newest.unix_ms, r->err);
    if (rc == WKIM_OK && !wk_folder_put(data_dir, IM_TENURE_HOME, WK_LIT("0\n")))
        rc = wk_backup_errno(r->err, data_dir);
    if (rc == WKIM_OK) { /* or the node would take its next start for an upgrade */
        (void)wk_first_start_note(data_dir, WK_START_0_10, wk_clock_wall_ms(NULL));
        (void)wk_first_start_note(data_dir, WK_START_0_11, wk_clock_wall_ms(NULL));
    }
    return rc == WKIM_OK ? restore_mark(data_dir, false, r->err) : rc;
}

/* With the lock that a node takes. */
static int restore_into(struct restore *r, const char *data_dir)
{
    char path[PATH_MAX];
    int rc = wk_backup_path(path, data_dir, "LOCK", r->err);

    if (rc == WKIM_OK)
        rc = wk_backup_folder_make(data_dir, r->err);
    if (rc != WKIM_OK)
        return rc;
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0)
        return wk_backup_errno(r->err, path);
    rc = flock(fd, LOCK_EX | LOCK_NB) == 0
             ? restore_locked(r, data_dir)
             : wk_fail(r->err, WKIM_EEXIST,
                       "a restore needs a directory without data; %s is in use", data_dir);
    (void)flock(fd, LOCK_UN); /* or a forked child would keep it */
    close(fd);
    return rc;
}

static int restore_open(struct restore *r)
{
    struct stat st;

    r->fd = open(r->dir, O_RDONLY | O_CLOEXEC);
    if (r->fd < 0 || fstat(r->fd, &st) != 0)
        return wk_backup_errno(r->err, r->dir);
    r->from = S_ISDIR(st.st_mode) ? FROM_FOLDER : S_ISREG(st.st_mode) ? FROM_FILE : FROM_STREAM;
    return WKIM_OK;
}

static int restore_into_sink(struct restore *r)
{
    int rc = r->from == FROM_STREAM ? WKIM_OK : r->sink->begin(r->sink->user, &r->newest);

    r->sinks = true;
    if (rc == WKIM_OK)
        rc = restore_pass(r);
    if (rc == WKIM_OK) /* while the cluster is closed */
        rc = wk_restore_files_copy(&r->files, r->newest.unix_ms, r->err);
    if (rc == WKIM_OK)
        rc = restore_catch_up(r);
    return rc == WKIM_OK ? r->sink->end(r->sink->user, &r->newest, &r->state) : rc;
}

static int restore_read(const wkim_restore_options *o, const struct wk_backup_sink *sink,
                        const _Atomic bool *stop, wkim_backup *out)
{
    const char *dir = o->dir, *data_dir = o->data_dir;
    const int fd = dir || o->fd < 0 || o->fd > INT_MAX ? -1 : (int)o->fd;
    wkim_backup found = WKIM_INIT(wkim_backup);
    int rc = out ? WK_SIZED_OUT(out, &found, "wkim_backup") : WKIM_OK; /* before anything is done */

    if (rc != WKIM_OK)
        return rc;
    if (dir ? !*dir : fd < 0)
        return wk_refuse(WKIM_EINVAL, "dir is empty");
    if (data_dir && !*data_dir)
        return wk_refuse(WKIM_EINVAL, "data_dir is empty");
    struct restore *r = wk_calloc(1, sizeof(*r));
    if (!r)
        return wk_refuse(WKIM_ENOMEM, "no memory to read a backup");
    r->dir = dir ? dir : "the input";
    r->from = FROM_STREAM;
    r->fd = fd;
    r->progress = o->progress;
    r->user = o->user;
    r->sink = sink;
    r->files.stop = stop;
    r->later = (struct wk_later){ .o = o, .put = restore_put, .user = r };
    r->is_rehearsal = o->rehearsal;
    r->chooses_skip = !o->skip_seq && (data_dir || sink);
    if (o->skip_seq != WKIM_SKIP_SEQ_NONE)
        r->skip_seq = r->chooses_skip ? SKIP_LEAST : o->skip_seq;
    r->err = wk_error_begin();
    rc = restore_check_skip(r);
    if (rc == WKIM_OK && dir)
        rc = restore_open(r);
    if (rc == WKIM_OK)
        rc = wk_restore_files_begin(&r->files, o, r->from == FROM_FOLDER, r->err);
    if (rc == WKIM_OK && (!(data_dir || sink) || r->from != FROM_STREAM))
        rc = restore_pass(r);
    if (rc == WKIM_OK && data_dir)
        rc = restore_into(r, data_dir);
    if (rc == WKIM_OK && sink)
        rc = restore_into_sink(r);
    rc = wk_restore_files_end(&r->files, rc, r->err);
    if (dir && r->fd >= 0)
        close(r->fd);
    found = restore_found(r);
    wk_later_fini(&r->later);
    wk_free(r);
    return (int)wk_error_end(rc == WKIM_OK && out ? WK_SIZED_OUT(out, &found, "wkim_backup") : rc);
}

int wk_backup_read(const wkim_restore_options *o, const struct wk_backup_sink *sink,
                   wkim_backup *out)
{
    return restore_read(o, sink, NULL, out);
}

int wk_backup_check_until(const wkim_restore_options *o, const _Atomic bool *stop, wkim_backup *out)
{
    return restore_read(o, NULL, stop, out);
}

int wkim_backup_load(const char *dir, int fd, const char *data_dir,
                     wkim_backup_progress_fn progress, void *user, wkim_backup *out)
{
    const wkim_restore_options o = { .dir = dir, .fd = fd, .data_dir = data_dir,
                                     .progress = progress, .user = user };

    return wk_backup_read(&o, NULL, out);
}

int wkim_backup_check_with(const wkim_restore_options *options, wkim_backup *out)
{
    wkim_restore_options o;
    const int rc = WK_SIZED_IN(&o, options, "wkim_restore_options");

    if (rc == WKIM_OK && (o.node || o.data_dir))
        return wk_refuse(WKIM_EINVAL, "a check takes neither node nor data_dir");
    return rc == WKIM_OK ? wk_backup_read(&o, NULL, out) : rc;
}

int wkim_backup_check(const char *dir, wkim_backup *out)
{
    return wkim_backup_load(dir, -1, NULL, NULL, NULL, out);
}

int wkim_backup_restore(const char *dir, const char *data_dir, wkim_backup *out)
{
    return wkim_backup_load(dir, -1, data_dir ? data_dir : "", NULL, NULL, out);
}
