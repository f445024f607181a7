/* Finds the erasures that are newer than a backup, and starts them again in the restored data.
 *
 * Three kinds of records can outlive the loss that has led to the restore:
 *
 *   - The old data directory, which was moved aside as DATA.anything.  It has the erasures of the
 *     whole cluster if it had slot 0.  After a crash, the last ones are only in its log.
 *   - The audit log.  It has those that were asked of this node.
 *   - Later backups, beside this one or in backup.dir.  A volume may be shared, so their heads or
 *     their restore states must show that they continue this backup.
 *
 * A record is only read.  One that cannot be read is reported, and does not stop the restore.
 *
 * A repeated erasure keeps its time.  Its uid may be used again afterwards, and the restore of a
 * backup from then must find the erasure older than that backup. */
#include "backup/later.h"

#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "backup/file.h"
#include "base/folder.h"
#include "base/json.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "im/erasure_row.h"
#include "im/restored.h"

#define STATUS_ACCEPTED 202
#define ENTRIES_AT_ONCE 64

struct erased {
    struct wk_map_entry entry;
    bool runs;            /* in the backup */
    uint64_t finished_ms; /* likewise */
    uint64_t later_ms;    /* of the newest erasure that the backup lacks; 0: there is none */
    uint8_t uid[];
};

struct search {
    struct wk_later *later;
    const struct wk_backup_head *head;
    struct wk_buf kin; /* the ids of this backup and of those that continue it */
    unsigned records;  /* So many were read. */
    int rc;
};

/* ---- the users ------------------------------------------------------------------------------- */

/* Returns NULL without memory. */
static struct erased *erasures_user(struct wk_later *l, wkim_slice uid)
{
    struct wk_map_entry *found = wk_map_get(&l->erased, uid);

    if (found)
        return WK_CONTAINER(found, struct erased, entry);
    struct erased *e = wk_calloc(1, sizeof(*e) + uid.n);

    if (!e)
        return NULL;
    memcpy(e->uid, uid.p, uid.n);
    if (wk_map_put(&l->erased, &e->entry, wk_slice(e->uid, uid.n)) == WKIM_OK)
        return e;
    wk_free(e);
    return NULL;
}

int wk_later_see_erasure(struct wk_later *l, wkim_slice uid, wkim_slice row)
{
    struct im_erasure saved;

    if (!uid.n || im_erasure_decode(&saved, row) != WKIM_OK)
        return WKIM_OK;
    struct erased *e = erasures_user(l, uid);

    if (!e)
        return WKIM_ENOMEM;
    e->runs = !saved.finished_ms;
    e->finished_ms = saved.finished_ms;
    return WKIM_OK;
}

void wk_later_forget_erasures(struct wk_later *l)
{
    for (struct wk_map_entry *e = wk_map_next(&l->erased, NULL), *next; e; e = next) {
        next = wk_map_next(&l->erased, e);
        wk_free(WK_CONTAINER(e, struct erased, entry));
    }
    wk_map_fini(&l->erased);
}

static void erasures_note(struct search *s, wkim_slice uid, uint64_t started_ms)
{
    if (started_ms < s->head->unix_ms || wkim_uid_check(uid) != WKIM_ID_FINE)
        return;
    struct erased *e = erasures_user(s->later, uid);

    if (!e)
        s->rc = WKIM_ENOMEM;
    else if (started_ms > e->finished_ms && started_ms > e->later_ms)
        e->later_ms = started_ms;
}

static int erasures_note_row(void *search, wkim_slice uid, wkim_slice row)
{
    struct im_erasure e;

    if (im_erasure_decode(&e, row) == WKIM_OK)
        erasures_note(search, uid, e.started_ms);
    return 0;
}

static void erasures_note_skip(const struct search *s, const struct im_restore_state *state)
{
    if (state->skip > s->later->skip)
        s->later->skip = state->skip;
}

static void erasures_tell_read(struct search *s, const char *path, const char *failure)
{
    s->records += !failure;
    if (failure)
        wk_later_tell(s->later, "cannot read all erasures in %s: %s", path, failure);
    else
        wk_later_tell(s->later, "looked for newer erasures in %s", path);
}

/* Calls `each` with the path of every entry whose name begins with `start`, in the order of their
 * names. */
static void erasures_visit(struct search *s, const char *folder, const char *start,
                           void (*each)(struct search *s, const char *path))
{
    struct dirent **entries = NULL;
    const int n = scandir(folder, &entries, NULL, alphasort);
    char path[PATH_MAX];

    for (int i = 0; i < n; i++) {
        const char *name = entries[i]->d_name;
        const bool is_wanted = *name != '.' || *start == '.';

        if (is_wanted && strncmp(name, start, strlen(start)) == 0 &&
            wk_backup_path(path, folder, name, NULL) == WKIM_OK)
            each(s, path);
        free(entries[i]);
    }
    free(entries);
}

/* ---- the audit log (node/support/audit.c) ---------------------------------------------------- */

static void erasures_note_entry(struct search *s, const json_t *entry)
{
    const wkim_slice action = wk_json_member(entry, "action");
    const bool erases = wk_slice_eq(action, WK_LIT("POST /manager/v1/user/erase")) ||
                        wk_slice_eq(action, WK_LIT("wkim_user_erase"));

    if (erases && json_integer_value(json_object_get(entry, "status")) == STATUS_ACCEPTED)
        erasures_note(s, wk_json_member(json_object_get(entry, "details"), "uid"),
                      (uint64_t)json_integer_value(json_object_get(entry, "time_ms")));
}

static void erasures_read_audit_file(struct search *s, const char *path)
{
    FILE *file = fopen(path, "re");
    char *line = NULL;
    size_t cap = 0;

    if (!file) {
        erasures_tell_read(s, path, strerror(errno));
        return;
    }
    for (ssize_t n; (n = getline(&line, &cap, file)) > 0;) {
        if (!strstr(line, "erase"))
            continue;
        json_t *entry = wk_json_load(wk_slice(line, (size_t)n), 0, NULL);

        erasures_note_entry(s, entry);
        json_decref(entry);
    }
    erasures_tell_read(s, path, feof(file) ? NULL : strerror(errno));
    free(line);
    (void)fclose(file);
}

static void erasures_read_audit(struct search *s, const char *root)
{
    char folder[PATH_MAX];

    if (wk_backup_path(folder, root, "audit", NULL) == WKIM_OK)
        erasures_visit(s, folder, "actions", erasures_read_audit_file);
}

/* ---- old data directories -------------------------------------------------------------------- */

static bool erasures_are_one_folder(const char *a, const char *b)
{
    struct stat x, y;

    return a && b && stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

static int erasures_read_store(struct search *s, const char *path, wkim_error *why)
{
    struct im_restore_state state;
    struct wk_store *store = NULL;
    int rc = wk_store_look(&store, path, why);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_row_scan(store, IM_ERASURE_SLOT, WK_LATER_ERASURE, WK_LIT(""), WK_LIT(""),
                     erasures_note_row, s);
    /* A recovery skips numbers only in some slots. */
    for (uint32_t slot = 0; slot < s->head->slot_count; slot++) {
        if (im_restored_get(store, slot, &state) == WKIM_OK)
            erasures_note_skip(s, &state);
    }
    wk_store_close(store);
    return rc == WKIM_OK ? rc : wk_fail(why, rc, "%s", wkim_strerror(rc));
}

/* An entry of the log is (u16 op, str request)*, and im/ops.def has the requests. */
static void erasures_note_commands(struct search *s, wkim_slice entry)
{
    for (struct wk_cursor c = wk_cursor(entry); wk_cursor_left(&c) && !c.bad;) {
        const uint16_t op = wk_cursor_u16(&c);
        struct wk_cursor request = wk_cursor(wk_cursor_str(&c));
        struct im_restore_state state;

        if (op == IM_ERASURE_PUT) {
            const wkim_slice uid = wk_cursor_str(&request);

            (void)wk_cursor_u8(&request);
            (void)erasures_note_row(s, uid, wk_cursor_rest(&request));
        } else if (op == IM_RESTORE_SET && im_restore_state_take(&state, &request)) {
            erasures_note_skip(s, &state);
        }
    }
}

static int erasures_read_entries(struct search *s, struct wk_wal *log)
{
    struct wk_wal_entry entries[ENTRIES_AT_ONCE];
    struct wk_wal_group_state group;

    if (wk_wal_group_find(log, IM_ERASURE_SLOT, &group) != WKIM_OK)
        return WKIM_OK;
    for (uint64_t index = group.first_index; index <= group.last_index;) {
        const wkim_ssize n = wk_wal_entries(log, IM_ERASURE_SLOT, index, group.last_index + 1,
                                            WK_PART_BYTES, entries, ENTRIES_AT_ONCE);

        if (n <= 0)
            return n ? (int)n : WKIM_ECORRUPT;
        for (const struct wk_wal_entry *e = entries; e < entries + n; e++, index++) {
            if (e->data && e->type != WK_RAFT_ENTRY_CONF)
                erasures_note_commands(s, wk_blob_slice(e->data));
            wk_blob_unref(e->data);
        }
    }
    return WKIM_OK;
}

static int erasures_read_log(struct search *s, const char *path, wkim_error *why)
{
    const struct wk_wal_options options = { .segment_bytes = WK_WAL_SEGMENT_BYTES,
                                            .read_only = true };
    struct wk_wal *log = NULL;
    struct wk_fs fs;
    int rc = wk_fs_posix_new(&fs, path, why);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_wal_open(&log, &fs, &options, why);
    if (rc == WKIM_OK && (rc = erasures_read_entries(s, log)) != WKIM_OK)
        (void)wk_fail(why, rc, "%s", wkim_strerror(rc));
    wk_wal_close(log);
    wk_fs_posix_free(&fs);
    return rc;
}

static bool erasures_find_part(char path[PATH_MAX], const char *data_dir, const char *name)
{
    return wk_backup_path(path, data_dir, name, NULL) == WKIM_OK && wk_folder_has(path) > 0;
}

static void erasures_read_data(struct search *s, const char *data_dir)
{
    wkim_error why = { 0 };
    char path[PATH_MAX];

    erasures_read_audit(s, data_dir);
    if (erasures_are_one_folder(data_dir, s->later->o->data_dir))
        return;
    if (erasures_find_part(path, data_dir, "state"))
        erasures_tell_read(s, path, erasures_read_store(s, path, &why) ? why.text : NULL);
    why = (wkim_error){ 0 };
    if (erasures_find_part(path, data_dir, "log"))
        erasures_tell_read(s, path, erasures_read_log(s, path, &why) ? why.text : NULL);
}

/* Reads what a node with this dataDir has left beside it.  root is its rootDir, or NULL. */
static void erasures_read_beside(struct search *s, const char *data_dir, const char *root)
{
    char *for_name = wk_strdup(data_dir), *for_parent = wk_strdup(data_dir);
    char *start = for_name && for_parent ? wk_format("%s.", basename(for_name)) : NULL;

    if (start) {
        const char *parent = dirname(for_parent);

        erasures_visit(s, parent, start, erasures_read_data);
        if (!erasures_are_one_folder(parent, root))
            erasures_read_audit(s, parent);
    } else {
        s->rc = WKIM_ENOMEM;
    }
    wk_free(start);
    wk_free(for_name);
    wk_free(for_parent);
}

/* ---- later backups --------------------------------------------------------------------------- */

/* Appends (str uid, str row) for each erasure of the file, and reads no further than slot 0. */
static int erasures_read_frames(struct wk_backup_file *f, struct wk_buf *found,
                                struct im_restore_state *state, wkim_error *err)
{
    int rc;

    while ((rc = wk_backup_file_read(f, err)) == WKIM_OK && f->frame.n) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&f->frame));
        const uint32_t slot = wk_cursor_u32(&c);
        const uint8_t column = wk_cursor_u8(&c);
        wkim_slice key, value;
        uint8_t table;

        if (slot != IM_ERASURE_SLOT && !f->head.dedup)
            break;
        while (slot == IM_ERASURE_SLOT && wk_later_next_row(column, &c, &table, &key, &value)) {
            if (table == WK_LATER_ERASURE) {
                wk_buf_str(found, key);
                wk_buf_str(found, value);
            } else if (table == WK_LATER_RESTORE) {
                (void)im_restore_state_decode(state, value);
            }
        }
    }
    return rc;
}

static bool erasures_is_kin(const struct search *s, uint64_t backup_id)
{
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&s->kin)); wk_cursor_left(&c) && !c.bad;) {
        if (wk_cursor_u64(&c) == backup_id)
            return true;
    }
    return false;
}

static void erasures_read_later_backup(struct search *s, struct wk_backup_file *f, const char *path)
{
    struct im_restore_state state = { 0 };
    struct wk_buf found = WK_BUF_INIT;
    wkim_error why = { 0 };
    const int rc = erasures_read_frames(f, &found, &state, &why);

    if (found.oom) {
        s->rc = WKIM_ENOMEM;
    } else if (wk_backup_head_continues(&f->head, s->head) || erasures_is_kin(s, state.backup)) {
        for (struct wk_cursor c = wk_cursor(wk_buf_slice(&found)); wk_cursor_left(&c);) {
            const wkim_slice uid = wk_cursor_str(&c);

            (void)erasures_note_row(s, uid, wk_cursor_str(&c));
        }
        erasures_note_skip(s, &state);
        wk_buf_u64(&s->kin, wk_backup_head_id(&f->head));
        erasures_tell_read(s, path, rc == WKIM_OK ? NULL : why.text);
    }
    wk_buf_fini(&found);
}

/* Any file may be a saved stream, and most are not. */
static void erasures_read_backup_file(struct search *s, const char *path)
{
    struct stat st;

    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return;
    struct wk_backup_file *f = wk_calloc(1, sizeof(*f));
    FILE *file = fopen(path, "re");

    if (!f)
        s->rc = WKIM_ENOMEM;
    if (f && file) {
        const bool is_later = wk_backup_file_attach(f, fileno(file), path, NULL) == WKIM_OK &&
                              f->head.unix_ms > s->head->unix_ms;

        if (is_later && !erasures_is_kin(s, wk_backup_head_id(&f->head)))
            erasures_read_later_backup(s, f, path);
        wk_backup_file_close(f);
    }
    if (file)
        (void)fclose(file);
    wk_free(f);
}

static void erasures_read_backup(struct search *s, const char *path)
{
    erasures_read_backup_file(s, path);
    erasures_visit(s, path, "node-", erasures_read_backup_file);
}

static void erasures_read_volume_of(struct search *s, const char *backup)
{
    char path[PATH_MAX];

    /* A pipe has no real path. */
    if (!realpath(backup, path))
        return;
    const bool is_in_its_folder = strstr(strrchr(path, '/'), "/node-") != NULL;
    char *volume = dirname(path);

    if (is_in_its_folder)
        volume = dirname(volume);
    erasures_visit(s, volume, "", erasures_read_backup);
}

/* ---- all of them ----------------------------------------------------------------------------- */

static void erasures_search(struct search *s)
{
    const wkim_restore_options *o = s->later->o;
    const wkim_config *cfg = o->config;
    /* A configuration may only name the folder of the attachments. */
    const bool has_root = cfg && wkim_config_is_set(cfg, "rootDir");
    const bool names_node = has_root || (cfg && (o->node || wkim_config_is_set(cfg, "dataDir")));
    const char *root = has_root ? wkim_config_get(cfg, "rootDir") : NULL;
    const char *own = names_node ? wkim_config_get(cfg, "dataDir") : NULL;

    wk_buf_u64(&s->kin, wk_backup_head_id(s->head));
    if (root)
        erasures_read_audit(s, root);
    if (own)
        erasures_read_beside(s, own, root);
    if (o->data_dir && !erasures_are_one_folder(o->data_dir, own)) {
        erasures_read_beside(s, o->data_dir, root);
        if (own)
            erasures_read_data(s, own);
    }
    if (o->dir)
        erasures_read_volume_of(s, o->dir);
    if (cfg)
        erasures_visit(s, wkim_config_get(cfg, "backup.dir"), "", erasures_read_backup);
}

static int erasures_put(const struct wk_later *l, wkim_slice uid, uint64_t started_ms)
{
    struct wk_buf row = WK_BUF_INIT, key = WK_BUF_INIT;

    im_erasure_encode(&row, &(struct im_erasure){ .started_ms = started_ms });
    im_erasure_queue_key(&key, uid, started_ms);
    int rc = row.oom || key.oom ? WKIM_ENOMEM : WKIM_OK;

    if (rc == WKIM_OK)
        rc = l->put(l->user, IM_ERASURE_SLOT, WK_LATER_ERASURE, uid, wk_buf_slice(&row));
    if (rc == WKIM_OK)
        rc = l->put(l->user, IM_ERASURE_SLOT, WK_LATER_ERASURE_QUEUE, wk_buf_slice(&key), uid);
    wk_buf_fini(&row);
    wk_buf_fini(&key);
    return rc;
}

int wk_later_repeat_erasures(struct wk_later *l, const struct wk_backup_head *head)
{
    struct search s = { .later = l, .head = head };

    erasures_search(&s);
    int rc = s.kin.oom ? WKIM_ENOMEM : s.rc;

    wk_buf_fini(&s.kin);
    for (struct wk_map_entry *at = wk_map_next(&l->erased, NULL); at && rc == WKIM_OK;
         at = wk_map_next(&l->erased, at)) {
        const struct erased *e = WK_CONTAINER(at, struct erased, entry);

        l->erasures += e->runs || e->later_ms;
        if (!e->runs && e->later_ms)
            rc = erasures_put(l, at->key, e->later_ms);
    }
    if (l->erasures)
        wk_later_tell(l, "%" PRIu64 " erased users are erased again before anybody is served",
                      l->erasures);
    if (!s.records)
        wk_later_tell(l, "found no later record of erasures. If users were erased after the "
                         "backup, erase them again before you allow traffic");
    return rc;
}
