/* Clients have cached messages that a repair has lost, and ask only for higher numbers.  So the
 * channels of such a slot skip numbers, as they do after a restore (im/skipped.h).
 *
 * The log may still have messages to apply, and these must get the numbers that they had.  The
 * skip is therefore not written into the state.  It becomes the last command of the slot's log. */
#include "node/recovery/skip.h"

#include <sys/param.h>

#include "backup/file.h"
#include "cluster/stored.h"
#include "im/im.h"
#include "im/restored.h"
#include "node/data.h"
#include "store/level.h"
#include "wal/wal.h"

#define SKIP_SEQ 1000000U
/* The highest total that a repair has given any slot.  The next damage may take that command with
 * it, and the repair after that must still skip further. */
#define SKIPPED_MARK "REPAIR_SKIP"

struct skip {
    struct wk_store *store;
    struct wk_wal *log;
    uint64_t earlier, highest; /* These are SKIPPED_MARK before and after this repair. */
    wkim_error *err;
};

/* Finds the place behind all that the slot has.  A log that ends before the state starts anew. */
static int skip_find_end(const struct skip *k, uint32_t slot, struct wk_wal_entry *out)
{
    struct wk_wal_group_state g = {};
    struct wk_row_applied applied = {};

    (void)wk_wal_group_find(k->log, slot, &g);
    (void)wk_applied_get(k->store, slot, &applied);
    if (applied.index > g.last_index || !g.last_index) {
        out->index = applied.index + 1;
        out->term = MAX(applied.term, 1);
        return wk_wal_reset(k->log, slot, applied.index, applied.term, k->err);
    }
    out->index = g.last_index + 1;
    return wk_wal_term(k->log, slot, g.last_index, &out->term);
}

static int skip_append(const struct skip *k, uint32_t slot, const struct im_restore_state *state)
{
    struct wk_buf request = WK_BUF_INIT, command = WK_BUF_INIT;
    struct wk_wal_entry entry = { .type = WK_RAFT_ENTRY_NORMAL };
    struct wk_wal_group_state g = {};
    int rc = skip_find_end(k, slot, &entry);

    (void)wk_wal_group_find(k->log, slot, &g);
    im_restore_state_encode(&request, state);
    wk_buf_u16(&command, IM_RESTORE_SET);
    wk_buf_str(&command, wk_buf_slice(&request));
    entry.data = wk_blob_take(&command);
    const struct wk_wal_batch batch = { .group = slot,
                                        .has_hard = g.hard_term < entry.term,
                                        .hard_term = entry.term,
                                        .hard_commit = g.hard_commit,
                                        .entries = &entry,
                                        .n_entries = 1 };

    if (rc == WKIM_OK)
        rc = request.oom || !entry.data ? WKIM_ENOMEM : wk_wal_append(k->log, &batch, 1, k->err);
    wk_blob_unref(entry.data);
    wk_buf_fini(&request);
    return rc;
}

/* A slot that is being restored gets its skip from that restore.  A log that other members share
 * takes no entry from here. */
static int skip_in_slot(struct skip *k, uint32_t slot)
{
    struct im_restore_state state;
    const int rc = im_restored_get(k->store, slot, &state);

    if (rc != WKIM_OK || state.phase != IM_RESTORE_OPEN || !wk_stored_slot_is_alone(k->store, slot))
        return rc;
    im_restore_state_skip(&state, MAX(state.skip, k->earlier) - state.skip + SKIP_SEQ);
    k->highest = MAX(k->highest, state.skip);
    return skip_append(k, slot, &state);
}

static int skip_in_slots(struct skip *k, const char *data_dir, const bool *lost)
{
    uint32_t slots = 0;
    int rc = wk_mark_read(data_dir, SKIPPED_MARK, &k->earlier, k->err);

    if (rc < 0)
        return rc;
    k->highest = k->earlier = MIN(k->earlier, IM_SKIP_MAX);
    (void)wk_slot_count_get(k->store, &slots);
    rc = WKIM_OK;
    for (uint32_t slot = 0; rc == WKIM_OK && slot < MIN(slots, WK_SLOT_COUNT_MAX); slot++)
        rc = lost[slot] ? skip_in_slot(k, slot) : WKIM_OK;
    if (rc == WKIM_OK)
        rc = wk_wal_sync(k->log, k->err);
    return rc == WKIM_OK ? wk_mark_write(data_dir, SKIPPED_MARK, &k->highest, k->err) : rc;
}

static int skip_with_log(struct skip *k, const char *data_dir, const bool *lost)
{
    const struct wk_wal_options options = { .segment_bytes = WK_WAL_SEGMENT_BYTES };
    char path[PATH_MAX];
    struct wk_fs fs;
    int rc = wk_backup_path(path, data_dir, "log", k->err);

    if (rc == WKIM_OK)
        rc = wk_fs_posix_new(&fs, path, k->err);
    if (rc != WKIM_OK)
        return rc;
    rc = wk_wal_open(&k->log, &fs, &options, k->err);
    if (rc == WKIM_OK)
        rc = skip_in_slots(k, data_dir, lost);
    wk_wal_close(k->log);
    wk_fs_posix_free(&fs);
    return rc;
}

int wk_repair_skip_numbers(const char *data_dir, const bool *lost, wkim_error *err)
{
    struct skip k = { .err = err };
    char path[PATH_MAX];
    int rc = wk_backup_path(path, data_dir, "state", err);

    if (rc == WKIM_OK)
        rc = wk_store_look(&k.store, path, err);
    /* A repair keeps the feature level, so an earlier release may open the data again. */
    if (rc == WKIM_OK && wk_format_level(path) >= im_op_level(IM_RESTORE_SET))
        rc = skip_with_log(&k, data_dir, lost);
    wk_store_close(k.store);
    if (rc != WKIM_OK && err->code != rc)
        (void)wk_fail(err, rc, "cannot skip sequence numbers: %s", wkim_strerror(rc));
    return rc;
}
