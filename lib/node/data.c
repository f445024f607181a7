/* The data directory of a node that does not run: check and repair (include/wkim/data.h). */
#include "node/data.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "backup/backup.h"
#include <wkim/data.h>
#include "base/buf.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/limits.h"
#include "cluster/cluster.h"
#include "cluster/lossy.h"
#include "control/control.h"
#include "control/own.h"
#include "im/channel/heal.h"
#include "wal/wal.h"
#include "im/row_forms.h"
#include "node/recovery/skip.h"
#include "store/inventory.h"
#include "store/store.h"

#ifndef RENAME_EXCHANGE /* musl has neither this nor renameat2() */
#define RENAME_EXCHANGE 2
#endif

#define PATH_BYTES 4200
#define APPLIED_UNKNOWN UINT64_MAX
#define REPAIRING "REPAIRING" /* what a repair found, until it is done */

/* What the look at a slot has found, and so what a repair does with it. */
enum rows {
    ROWS_WHOLE,
    ROWS_FROM_LOG, /* damaged, and made again: its log has every entry */
    ROWS_LOST      /* some, for good, or may be */
};

struct finding {
    enum rows rows;
    bool applied_lost; /* that row is in a damaged block */
    bool skips_entries; /* it goes on without some, or applies them twice */
    struct wk_lossy mark;
};

struct data {
    const char *dir;
    wkim_data_fn tell;
    void *user;
    char stamp[32]; /* of what is set aside */
    int lock;
    struct wk_store *look; /* NULL: the state cannot be opened */
    struct wk_wal *log;
    struct wk_fs fs;
    bool fs_open;
    uint32_t slots;
    unsigned files; /* sentences about files of the log */
    bool repairs, state_damaged, format_lost;
    bool tables_whole[WK_INVENTORY_REST + 1]; /* by slot, of a state that cannot be opened */
    bool rest_damaged; /* the rows behind the slots are, or may be */
    bool interrupted;  /* an earlier repair has accepted losses in any slot */
    bool has_lost;     /* This repair or an interrupted one has found a loss. */
    bool log_has_gaps; /* also where its files are whole: a start has noted them */
    struct finding found[WK_SLOT_COUNT_MAX];
    struct wk_buf *said; /* gets each sentence as a line; may be NULL */
};

static void data_say(const struct data *d, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static void data_say(const struct data *d, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (d->tell)
        d->tell(d->user, text);
    if (d->said) {
        wk_buf_bytes(d->said, text, strlen(text));
        wk_buf_u8(d->said, '\n');
    }
}

static void data_on_file(void *user, const char *text)
{
    struct data *d = user;

    d->files++;
    data_say(d, "log: %s", text);
}

static const char *data_path_of(const struct data *d, char *out, const char *name)
{
    snprintf(out, PATH_BYTES, "%s/%s", d->dir, name);
    return out;
}

/* Tables are only read: a copy that was put back may be read-only. */
static int data_folder_usable(const char *path, int mode, wkim_error *err)
{
    DIR *dir = wk_folder_has(path) > 0 ? opendir(path) : NULL;
    int rc = WKIM_OK, error = 0;

    if (!dir)
        return errno == ENOENT ? WKIM_OK
                               : wk_fail(err, WKIM_EIO, "%s: %.200s", strerror(errno), path);
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(dir, &error));) {
        const char *end = strrchr(e->d_name, '.');
        const int need = end && strcmp(end, ".sst") == 0 ? R_OK : mode;
        if (strcmp(e->d_name, "..") != 0 && !strstr(e->d_name, ".aside") &&
            faccessat(dirfd(dir), e->d_name, need, AT_EACCESS) != 0 && errno != ENOENT)
            rc = wk_fail(err, WKIM_EIO, "%s: %.180s/%.40s", strerror(errno), path, e->d_name);
    }
    closedir(dir);
    return error ? wk_fail(err, WKIM_EIO, "%s: %.200s", strerror(error), path) : rc;
}

int wk_data_usable(const char *data_dir, int mode, wkim_error *err)
{
    static const char *const folders[] = { "state", "state/rows", "log" };
    char path[PATH_BYTES];
    int rc = wk_backup_refuse_unfinished(data_dir, err);

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(folders) / sizeof(folders[0]); i++) {
        snprintf(path, sizeof(path), "%s/%s", data_dir, folders[i]);
        rc = data_folder_usable(path, mode, err);
    }
    return rc;
}

static bool data_holds(const struct data *d)
{
    char path[PATH_BYTES];

    return wk_folder_has(data_path_of(d, path, "log")) != 0 ||
           wk_folder_has(data_path_of(d, path, "state")) != 0;
}

/* A lost LOCK is made again by who writes. */
static int data_lock(struct data *d, bool writes, wkim_error *err)
{
    char path[PATH_BYTES], pid[32] = "";

    d->lock = open(data_path_of(d, path, "LOCK"), O_RDONLY | O_CLOEXEC);
    if (d->lock < 0 && errno == ENOENT && data_holds(d)) {
        if (!writes)
            return WKIM_OK;
        d->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    }
    if (d->lock < 0 && errno == ENOENT)
        return wk_fail(err, WKIM_ENOTFOUND, "%.200s is no data directory of a node", d->dir);
    if (d->lock < 0)
        return wk_fail(err, WKIM_EIO, "%s: %.200s", strerror(errno), path);
    if (flock(d->lock, (writes ? LOCK_EX : LOCK_SH) | LOCK_NB) == 0)
        return WKIM_OK;
    if (writes && flock(d->lock, LOCK_SH | LOCK_NB) == 0)
        return wk_fail(err, WKIM_EBUSY, "%.150s is in use by an offline reader", d->dir);
    const ssize_t got = read(d->lock, pid, sizeof(pid) - 1);
    pid[got > 0 ? got : 0] = 0;
    return wk_fail(err, WKIM_EBUSY, "a server runs on %.150s (pid %s): stop it first", d->dir, pid);
}

int wk_data_lock_shared(const char *data_dir, int *fd, wkim_error *err)
{
    struct data d = { .dir = data_dir };
    const int rc = data_lock(&d, false, err);

    *fd = d.lock;
    return rc;
}

static uint32_t data_slots_stored(struct wk_store *s)
{
    uint32_t n = 0;

    return s && wk_slot_count_get(s, &n) == WKIM_OK ? n : 0;
}

static int data_open_log(struct data *d, wkim_error *err)
{
    const struct wk_wal_options o = { .segment_bytes = WK_WAL_SEGMENT_BYTES,
                                      .salt = 1,
                                      .read_only = true,
                                      .tell = data_on_file,
                                      .user = d };
    struct wk_wal_group_state g;
    char path[PATH_BYTES];

    if (wk_folder_has(data_path_of(d, path, "log")) == 0) {
        d->files++;
        data_say(d, "log: the folder %.500s is missing", path);
        return WKIM_OK;
    }
    int rc = wk_fs_posix_new(&d->fs, path, err);
    d->fs_open = rc == WKIM_OK;
    if (rc == WKIM_OK)
        rc = wk_wal_open(&d->log, &d->fs, &o, err);
    for (size_t i = 0; rc == WKIM_OK && wk_wal_group(d->log, i, &g) == WKIM_OK; i++) {
        d->slots = g.group < WK_SLOT_COUNT_MAX && g.group >= d->slots ? g.group + 1 : d->slots;
        d->log_has_gaps |= g.code != WKIM_OK;
    }
    return rc;
}

static void data_close_all(struct data *d)
{
    wk_wal_close(d->log);
    d->log = NULL;
    if (d->fs_open)
        wk_fs_posix_free(&d->fs);
    d->fs_open = false;
    wk_store_close(d->look);
    d->look = NULL;
}

static int data_open_all(struct data *d, wkim_error *err)
{
    wkim_error why = { 0 };
    char path[PATH_BYTES];
    const int format = wk_store_format(data_path_of(d, path, "state"), false, &why);

    if (format == WKIM_EVERSION)
        return wk_fail(err, format, "%s", why.text);
    d->format_lost = format != WKIM_OK;
    if (d->format_lost)
        data_say(d, "state: %.300s; repair-data writes it anew", why.text);
    const int rc = wk_store_look(&d->look, data_path_of(d, path, "state"), &why);
    if (rc != WKIM_OK && rc != WKIM_ECORRUPT)
        return wk_fail(err, rc, "%s", why.text);
    if (rc != WKIM_OK) {
        data_say(d, "state: cannot be opened: %s; repair-data writes it anew", why.text);
        d->state_damaged = true;
        const int checked = wk_inventory_check(path, d->tables_whole, err);
        if (checked != WKIM_OK)
            return checked;
    }
    if (d->look)
        wk_store_check_rows(d->look, im_row_decodes);
    d->slots = data_slots_stored(d->look);
    return data_open_log(d, err);
}

/* Up to which entry the last flush has stored the rows; 0: not known. */
static uint64_t data_flushed(const struct data *d, uint32_t group)
{
    char path[PATH_BYTES];

    return wk_store_flushed_index(data_path_of(d, path, "state"), group);
}

/* Up to which entry the rows are.  APPLIED_UNKNOWN: they may have any. */
static uint64_t data_applied(const struct data *d, uint32_t group)
{
    struct wk_row_applied a = { 0 };

    if (!d->look)
        return data_flushed(d, group);
    const int rc = wk_applied_get(d->look, group, &a);
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        return a.index;
    const uint64_t flushed = data_flushed(d, group);
    return flushed ? flushed : APPLIED_UNKNOWN;
}

/* Entries that neither the log nor the state has: false when there are none. */
static bool data_lost(const struct data *d, uint32_t slot, uint64_t *from, uint64_t *to)
{
    struct wk_wal_group_state g = { 0 };
    const uint64_t applied = data_applied(d, slot);
    const bool known = d->log && wk_wal_group_find(d->log, slot, &g) == WKIM_OK;
    const bool missing =
        wk_slot_lost(known ? &g : NULL, applied == APPLIED_UNKNOWN ? 0 : applied, from, to) ||
        !d->log;

    if (g.code && !missing)
        data_say(d, "slot %u: entries %llu to %llu are missing in the log, its state has them",
                 slot, (unsigned long long)g.lost_from, (unsigned long long)g.lost_to);
    return missing;
}

/* The log has every entry that the slot ever had: its rows can be made from them. */
static bool data_log_has_all(const struct data *d, uint32_t slot)
{
    const uint64_t applied = data_applied(d, slot);
    struct wk_wal_group_state g;

    return d->log && wk_wal_group_find(d->log, slot, &g) == WKIM_OK && g.code == WKIM_OK &&
           g.first_index == 1 && (g.last_index >= applied || applied == APPLIED_UNKNOWN) &&
           g.last_index >= data_flushed(d, slot);
}

/* 1: the slot has lost rows, or may have; 0: it has not; else the error of the disk. */
static int data_look_at_rows(struct data *d, uint32_t slot, wkim_error *err)
{
    wkim_error why = { .text = "what a damaged or missing table held is lost" };
    struct wk_row_applied a;
    const int rc = d->look ? wk_store_look_slot(d->look, slot, &why) : WKIM_ECORRUPT;

    if (d->tables_whole[slot])
        return 0;
    if (rc != WKIM_ECORRUPT)
        return rc == WKIM_OK ? 0 : wk_fail(err, rc, "%s", why.text);
    d->state_damaged = true;
    struct finding *f = &d->found[slot];
    f->rows = data_log_has_all(d, slot) ? ROWS_FROM_LOG : ROWS_LOST;
    f->applied_lost = d->look && wk_applied_get(d->look, slot, &a) == WKIM_ECORRUPT;
    /* A state that opens is served as it is, with its damage, until it is repaired. */
    if (f->rows == ROWS_FROM_LOG && (d->repairs || !d->look))
        return 0;
    data_say(d, "slot %u: its state is damaged: %s", slot, why.text);
    if (f->rows == ROWS_LOST && data_applied(d, slot) == APPLIED_UNKNOWN)
        data_say(d, "slot %u: its applied index is lost: messages may be stored twice", slot);
    return 1;
}

static int data_look_at_rest(struct data *d, wkim_error *err)
{
    wkim_error why = { 0 };
    const int rc = d->look ? wk_store_look_rest(d->look, d->slots, &why) : WKIM_OK;

    if (rc != WKIM_ECORRUPT)
        return rc == WKIM_OK ? rc : wk_fail(err, rc, "%s", why.text);
    d->state_damaged = d->rest_damaged = true;
    data_say(d, "state: damaged behind the slots: %s; repair-data writes it anew", why.text);
    return WKIM_OK;
}

/* The number of slots that lost something, or an error. */
static int data_look_at_slots(struct data *d, wkim_error *err)
{
    uint64_t from, to;
    int bad = 0;

    if (!d->look && d->slots == 0) {
        data_say(d, "no slot is known to the log: what a damaged or missing table held is lost, "
                    "and nobody knows how many entries");
        return 1;
    }
    for (uint32_t i = 0; i < d->slots; i++) {
        int ill = data_look_at_rows(d, i, err);
        if (ill < 0)
            return ill;
        if (data_lost(d, i, &from, &to)) {
            if (to == UINT64_MAX)
                data_say(d, "slot %u: entries from %llu on may be lost, nobody knows how many", i,
                         (unsigned long long)from);
            else
                data_say(d, "slot %u: entries %llu to %llu are lost", i, (unsigned long long)from,
                         (unsigned long long)to);
            ill = 1;
            d->found[i].skips_entries = to != UINT64_MAX;
            d->found[i].mark.lost_log = d->files || d->log_has_gaps || to == UINT64_MAX;
        }
        d->found[i].mark.is = ill;
        d->found[i].skips_entries |= d->found[i].rows == ROWS_LOST &&
                                     (!d->look || d->found[i].applied_lost) && !data_flushed(d, i);
        bad += ill;
    }
    const int rc = data_look_at_rest(d, err);
    return rc == WKIM_OK ? bad : rc;
}

/* What cannot be read for want of a permission is not lost: nothing is judged before it can be. */
static int data_begin(struct data *d, const char *dir, bool writes, wkim_data_fn tell, void *user,
                      wkim_error *err)
{
    const time_t now = time(NULL);
    struct tm tm;

    *d = (struct data){ .dir = dir, .tell = tell, .user = user, .lock = -1, .repairs = writes };
    gmtime_r(&now, &tm);
    strftime(d->stamp, sizeof(d->stamp), "%Y%m%dT%H%M%SZ", &tm);
    int rc = data_lock(d, writes, err);
    if (rc == WKIM_OK)
        rc = wk_data_usable(dir, writes ? R_OK | W_OK : R_OK, err);
    return rc == WKIM_OK ? data_open_all(d, err) : rc;
}

static void data_end(struct data *d)
{
    data_close_all(d);
    if (d->lock >= 0)
        close(d->lock);
}

static int data_check(const char *data_dir, wkim_data_fn tell, void *user, wkim_error *err)
{
    struct data d;
    const int rc = data_begin(&d, data_dir, false, tell, user, err);
    const int bad = rc == WKIM_OK ? data_look_at_slots(&d, err) : rc;

    data_end(&d);
    return bad;
}

int wk_data_read(const char *data_dir, wkim_data_fn tell,
                 int (*read)(void *user, const struct wk_data_rows *rows), void *user,
                 wkim_error *err)
{
    struct data d;
    int rc = data_begin(&d, data_dir, false, tell, user, err);

    if (rc == WKIM_OK)
        rc = wk_mark_check_import(data_dir, err);
    if (rc == WKIM_OK && (!d.look || d.slots == 0))
        rc = wk_fail(err, WKIM_ECORRUPT, "%.150s has no state that can be read; see \"check-data\"",
                     data_dir);
    if (rc == WKIM_OK)
        rc = wk_stopped_read(&(struct wk_stopped){ data_dir, d.look, d.log, d.slots, tell, user },
                             read, err);
    data_end(&d);
    return rc;
}

/* What an earlier repair did not finish. */
static void data_clear_folder(const char *path)
{
    char file[PATH_BYTES + 300];
    DIR *dir = opendir(path);
    int error; /* who makes the folder again finds what is left */

    for (const struct dirent *e; dir && (e = wk_folder_next(dir, &error));) {
        snprintf(file, sizeof(file), "%s/%s", path, e->d_name);
        if (e->d_name[0] != '.')
            (void)unlink(file);
    }
    if (dir)
        closedir(dir);
    (void)rmdir(path);
}

/* <name>.new takes the place of <name> in one step; the old one is kept.  It never has the name
 * .new, which the next repair would delete. */
static int data_swap_folders(struct data *d, const char *name, wkim_error *err)
{
    char now[PATH_BYTES], fresh[PATH_BYTES], aside[PATH_BYTES], word[64];

    data_path_of(d, now, name);
    snprintf(word, sizeof(word), "%s.new", name);
    data_path_of(d, fresh, word);
    snprintf(word, sizeof(word), "%s.aside-%s", name, d->stamp);
    for (unsigned i = 2; wk_folder_has(data_path_of(d, aside, word)) > 0; i++)
        snprintf(word, sizeof(word), "%s.aside-%s-%u", name, d->stamp, i);
    if (rename(fresh, aside) != 0 || !wk_folder_sync(d->dir) ||
        syscall(SYS_renameat2, AT_FDCWD, aside, AT_FDCWD, now, RENAME_EXCHANGE) != 0)
        return wk_fail(err, WKIM_EIO, "%.150s cannot be replaced: %s", now, strerror(errno));
    (void)wk_folder_sync(d->dir);
    data_say(d, "%s: written anew; the old one is kept as %s", name, word);
    return WKIM_OK;
}

/* All rows but those in damaged blocks, into state.new.  That stands in for a state that cannot be
 * opened. */
static int data_salvage_state(struct data *d, wkim_error *err)
{
    char state[PATH_BYTES], fresh[PATH_BYTES];

    if (!wk_folder_make(data_path_of(d, state, "state/rows")))
        return wk_fail(err, WKIM_EIO, "%.200s: %s", state, strerror(errno));
    data_clear_folder(data_path_of(d, fresh, "state.new/rows"));
    data_clear_folder(data_path_of(d, fresh, "state.new"));
    const int rc = wk_store_salvage(data_path_of(d, state, "state"), d->look, fresh, err);
    return rc == WKIM_OK && !d->look ? wk_store_look(&d->look, fresh, err) : rc;
}

static uint64_t data_applied_of(void *user, uint32_t group)
{
    return data_applied(user, group);
}

static int data_repair_log(struct data *d, wkim_error *err)
{
    const struct wk_wal_options o = { .segment_bytes = WK_WAL_SEGMENT_BYTES, .user = d };
    char path[PATH_BYTES];
    struct wk_fs fs;

    if (!d->fs_open) /* there is none: a start makes an empty one */
        return WKIM_OK;
    data_clear_folder(data_path_of(d, path, "log.new"));
    int rc = wk_fs_posix_new(&fs, path, err);
    if (rc == WKIM_OK) {
        rc = wk_wal_rebuild(&d->fs, &fs, data_applied_of, &o, err);
        wk_fs_posix_free(&fs);
    }
    return rc == WKIM_OK ? data_swap_folders(d, "log", err) : rc;
}

/* A log that does not know a slot begins behind its state. */
static int data_follow(const struct data *d, struct wk_store *s, wkim_error *err)
{
    const struct wk_wal_options o = { .segment_bytes = WK_WAL_SEGMENT_BYTES };
    struct wk_wal *log = NULL;
    struct wk_wal_group_state g;
    struct wk_row_applied a;
    char path[PATH_BYTES];
    struct wk_fs fs;

    int rc = wk_fs_posix_new(&fs, data_path_of(d, path, "log"), err);
    if (rc != WKIM_OK)
        return rc;
    rc = wk_wal_open(&log, &fs, &o, err);
    for (uint32_t i = 0; rc == WKIM_OK && i <= d->slots; i++) {
        const uint32_t group = i < d->slots ? i : WK_SLOT_CONTROL;
        if (wk_wal_group_find(log, group, &g) == WKIM_ENOTFOUND &&
            wk_applied_get(s, group, &a) == WKIM_OK)
            rc = wk_wal_reset(log, group, a.index, a.term, err);
    }
    wk_wal_close(log);
    wk_fs_posix_free(&fs);
    return rc;
}

/* Where the state ends in front of the log, it moves up to it: what is between them is gone.  A
 * slot that may have lost rows begins anew where it can. */
static void data_join_slot(const struct data *d, struct wk_store *s, struct wk_txn *t,
                           const struct wk_wal_group_state *g)
{
    const struct finding f = g->group < d->slots ? d->found[g->group] : (struct finding){ 0 };
    struct wk_row_applied a = { 0 };
    uint64_t term = 0, flushed = 0;

    if (f.rows == ROWS_FROM_LOG && data_log_has_all(d, g->group)) {
        wk_slot_rows_delete(t, g->group);
        return;
    }
    if (f.applied_lost) /* an older one shows instead */
        flushed = data_flushed(d, g->group);
    const uint64_t index = flushed >= g->first_index ? flushed : g->first_index - 1;
    (void)wk_applied_get(s, g->group, &a);
    if (a.index >= index)
        return;
    (void)wk_wal_term(d->log, g->group, index < g->last_index ? index : g->last_index, &term);
    a = (struct wk_row_applied){ .index = index, .term = term,
                                 .mark = ((index + 1) << 16) - 1 }; /* of the last command */
    wk_applied_put(t, g->group, &a);
}

/* In slots that lost rows, but not in one that applies entries again which a flush had stored:
 * their messages must get the numbers that they had. */
static int data_keep_numbers(const struct data *d, struct wk_store *s, struct wk_txn *t,
                             wkim_error *err)
{
    bool lost[WK_SLOT_COUNT_MAX], any = false;

    for (uint32_t i = 0; i < d->slots; i++) {
        struct wk_wal_group_state g = { 0 };
        struct wk_row_applied a = { 0 };
        (void)wk_applied_get(s, i, &a);
        if (d->log)
            (void)wk_wal_group_find(d->log, i, &g);
        const uint64_t flushed = data_flushed(d, i);
        lost[i] = d->found[i].rows == ROWS_LOST &&
                  (a.index >= g.last_index || (flushed && a.index >= flushed));
        any |= lost[i];
    }
    return any ? wk_numbers_keep(s, t, lost, d->slots, err) : WKIM_OK;
}

/* A member's replicas that have lost something are refilled from the others (cluster/merge.c).  The
 * only node of its data has nothing to compare with. */
static int data_mark_losses(const struct data *d, struct wk_store *s, struct wk_txn *t,
                            wkim_error *err)
{
    const struct wk_lossy worst = { .is = true, .lost_log = true };
    const bool new_log = d->files || d->log_has_gaps || d->interrupted;
    bool belongs = false, any = false;

    if (!wk_node_met_any(d->dir))
        return WKIM_OK;
    struct wk_losses losses = { 0 };
    if (!d->interrupted)
        wk_losses_find(&losses, d->dir, d->state_damaged);
    for (uint32_t i = 0; i < d->slots; i++) {
        struct wk_lossy mark = d->interrupted ? worst : d->found[i].mark, earlier;

        if (wk_lossy_get(s, i, &earlier) == WKIM_OK)
            mark.lost_log |= earlier.lost_log;
        if (mark.is) {
            wk_losses_put(&losses, s, t, i, d->found[i].skips_entries);
            wk_lossy_put(t, i, &mark);
        }
        any |= mark.is;
    }
    wk_loss_fini(&losses.all);
    const int rc = wk_control_belonged(s, &belongs, err);
    if (rc != WKIM_OK)
        return rc;
    if (new_log || d->rest_damaged || !belongs)
        wk_lossy_put(t, WK_SLOT_CONTROL, &(struct wk_lossy){ .is = true, .lost_log = new_log });
    if (any)
        data_say(d, "these replicas are marked as lossy: after its start, the node fetches what "
                    "the other nodes still have");
    return d->rest_damaged || d->interrupted ? wk_control_forget_starts(s, t) : WKIM_OK;
}

/* On a member, the merge does this.  What an interrupted repair has found counts for slot 0. */
static int data_note_losses(const struct data *d, struct wk_store *s, struct wk_txn *t)
{
    const uint64_t now_ms = wk_clock_wall_ms(NULL);
    bool any = false;
    int rc = WKIM_OK;

    for (uint32_t i = 0; rc == WKIM_OK && i < d->slots; i++) {
        any |= d->found[i].mark.is;
        if (d->found[i].mark.is)
            rc = im_heal_note_loss(s, t, i, now_ms);
    }
    return any ? rc : im_heal_note_loss(s, t, 0, now_ms);
}

static int data_join(struct data *d, const char *state, wkim_error *err)
{
    struct wk_wal_group_state g;
    struct wk_store *s = NULL;
    struct wk_txn *t = NULL;
    char path[PATH_BYTES];

    int rc = wk_store_open(&s, data_path_of(d, path, state), NULL, err);
    if (rc == WKIM_OK && (rc = wk_txn_new(&t, s)) != WKIM_OK)
        wk_fail(err, rc, "out of memory");
    if (rc == WKIM_OK && d->slots > 0 && data_slots_stored(s) == 0)
        wk_slot_count_put(t, d->slots);
    for (size_t i = 0; rc == WKIM_OK && d->log && wk_wal_group(d->log, i, &g) == WKIM_OK; i++)
        data_join_slot(d, s, t, &g);
    if (rc == WKIM_OK && !wk_node_met_any(d->dir))
        wk_indexes_drop(t, d->slots);
    if (rc == WKIM_OK && d->has_lost && !wk_node_met_any(d->dir))
        rc = data_note_losses(d, s, t);
    if (rc == WKIM_OK)
        rc = data_mark_losses(d, s, t, err);
    if (rc == WKIM_OK)
        rc = wk_txn_commit(t, err);
    if (rc == WKIM_OK && d->state_damaged)
        rc = data_keep_numbers(d, s, t, err);
    if (rc == WKIM_OK)
        rc = wk_store_flush(s, err);
    if (rc == WKIM_OK)
        rc = data_follow(d, s, err);
    wk_txn_free(t);
    wk_store_close(s);
    return rc;
}

/* A new state is complete before it takes its place: there it looks whole, whatever it lacks. */
static int data_repair_all(struct data *d, wkim_error *err)
{
    char state[PATH_BYTES];
    int rc = d->state_damaged ? data_salvage_state(d, err) : WKIM_OK;

    if (rc == WKIM_OK && data_slots_stored(d->look) > d->slots)
        d->slots = data_slots_stored(d->look);
    if (rc == WKIM_OK && (d->files || d->log_has_gaps))
        rc = data_repair_log(d, err);
    data_close_all(d);
    if (rc == WKIM_OK && d->format_lost && !d->state_damaged)
        rc = wk_store_format(data_path_of(d, state, "state"), true, err);
    if (rc == WKIM_OK)
        rc = data_open_log(d, err);
    if (rc == WKIM_OK)
        rc = data_join(d, d->state_damaged ? "state.new" : "state", err);
    return rc == WKIM_OK && d->state_damaged ? data_swap_folders(d, "state", err) : rc;
}

/* A repair gives up damaged files, so a member's is confirmed with an option. */
static int data_refuse_member(wkim_error *err)
{
    return wk_fail(err, WKIM_EDENIED,
                   "this is a member of a cluster: repair it with --lossy.  It keeps what can be "
                   "read, and fetches the rest from the other nodes after its start");
}

/* A repair that was interrupted has accepted losses that the files no longer show.  Tells them
 * again, and returns the number of its slots that lost something. */
static int data_recall(const struct data *d, wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    char *rest = NULL;
    int bad = 0;

    if (!wk_folder_get(d->dir, REPAIRING, &b) && errno != ENOENT)
        bad = wk_fail(err, WKIM_EIO, "%.200s/" REPAIRING ": %s", d->dir, strerror(errno));
    wk_buf_u8(&b, 0);
    if (bad == 0 && !b.oom && (bad = (int)(strtoul((char *)b.p, &rest, 10) & INT_MAX)) > 0) {
        data_say(d, "a repair that was interrupted had found:");
        for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
            if (*line)
                data_say(d, "%s", line);
        }
    }
    wk_buf_fini(&b);
    return bad;
}

static int data_remember(const struct data *d, int bad, wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    char count[16];

    wk_buf_bytes(&b, count, (size_t)snprintf(count, sizeof(count), "%d\n", bad));
    wk_buf_bytes(&b, d->said->p, d->said->n);
    const bool kept = !b.oom && wk_folder_put(d->dir, REPAIRING, wk_buf_slice(&b));
    const int rc = kept ? WKIM_OK : wk_fail(err, WKIM_EIO, "%.200s: %s", d->dir, strerror(errno));
    wk_buf_fini(&b);
    return rc;
}

/* in_all: it is not known which slots have lost something.  A member gets its messages back. */
static int data_skip_numbers(struct data *d, bool in_all, wkim_error *err)
{
    bool lost[WK_SLOT_COUNT_MAX];

    if (!d->has_lost || wk_node_met_any(d->dir))
        return WKIM_OK;
    for (uint32_t i = 0; i < WK_SLOT_COUNT_MAX; i++)
        lost[i] = in_all || d->found[i].mark.is;
    data_close_all(d);
    return wk_repair_skip_numbers(d->dir, lost, err);
}

/* The number of slots that lost something, or an error. */
static int data_look_and_repair(struct data *d, bool lossy, wkim_error *err)
{
    char path[PATH_BYTES];
    const int found = data_look_at_slots(d, err);
    const int earlier = found < 0 ? found : data_recall(d, err);
    const int bad = earlier < 0 || earlier > found ? earlier : found;
    const bool in_any_slot = earlier > 0 || (found > 0 && !d->slots);
    int rc = bad < 0 ? bad : WKIM_OK;

    d->has_lost = bad > 0;
    d->interrupted = in_any_slot && wk_node_met_any(d->dir);
    d->rest_damaged |= !d->look && !d->tables_whole[WK_INVENTORY_REST];
    if (rc == WKIM_OK && (found || d->interrupted ||
                          d->files || d->format_lost || d->state_damaged)) {
        if (!lossy && wk_node_met_any(d->dir))
            return data_refuse_member(err);
        rc = bad ? data_remember(d, bad, err) : WKIM_OK;
        if (rc == WKIM_OK)
            rc = data_repair_all(d, err);
    }
    if (rc == WKIM_OK)
        rc = data_skip_numbers(d, in_any_slot, err);
    if (rc != WKIM_OK)
        return rc;
    (void)unlink(data_path_of(d, path, REPAIRING));
    return bad;
}

static int data_repair(const char *data_dir, bool lossy, wkim_data_fn tell, void *user,
                       wkim_error *err)
{
    struct wk_buf said = WK_BUF_INIT;
    struct data d;
    int rc = data_begin(&d, data_dir, true, tell, user, err);

    d.said = &said;
    if (rc == WKIM_OK)
        rc = data_look_and_repair(&d, lossy, err);
    data_end(&d);
    wk_buf_fini(&said);
    return rc;
}

int wkim_data_check(const char *data_dir, wkim_data_fn tell, void *user)
{
    return (int)wk_error_end(data_check(data_dir, tell, user, wk_error_begin()));
}

int wkim_data_repair(const char *data_dir, wkim_data_fn tell, void *user)
{
    return (int)wk_error_end(data_repair(data_dir, false, tell, user, wk_error_begin()));
}

int wkim_data_repair_lossy(const char *data_dir, wkim_data_fn tell, void *user)
{
    return (int)wk_error_end(data_repair(data_dir, true, tell, user, wk_error_begin()));
}
