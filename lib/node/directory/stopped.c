/* Gives an export the rows of a stopped node, including the changes that are only in its log.
 *
 * Tables lag behind the log, and so does the stored commit index.  Every entry of the log was
 * either acknowledged or has an unknown outcome, so all are applied, to a temporary store
 * (scratch.h).  A node whose tables have everything is read in place. */
#include "node/data.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/folder.h"
#include "cluster/cluster.h"
#include "cluster/lossy.h"
#include "control/control.h"
#include "control/own.h"
#include "node/directory/scratch.h"

struct stopped {
    const struct wk_stopped *node;
    struct wk_data_rows rows;
    bool here[WK_SLOT_COUNT_MAX];
    bool behind[WK_SLOT_COUNT_MAX]; /* the rows lack commands of the log */
    uint64_t applied[WK_SLOT_COUNT_MAX], terms[WK_SLOT_COUNT_MAX];
    char scratch[PATH_MAX]; /* empty until it exists */
    struct wk_store *replayed;
    wkim_error why; /* the log was not applied */
};

/* Whether the log has commands after `index`.  What cannot be read counts as such. */
static bool stopped_log_goes_on(struct wk_wal *log, uint32_t slot, uint64_t index)
{
    struct wk_wal_group_state g;
    uint64_t from, to;
    bool found = false;

    if (!log || wk_wal_group_find(log, slot, &g) != WKIM_OK)
        return wk_slot_lost(NULL, index, &from, &to);
    if (g.first_index > index + 1 || wk_slot_lost(&g, index, &from, &to))
        return true;
    for (uint64_t i = index + 1; !found && i <= g.last_index; i++) {
        struct wk_wal_entry e;

        if (wk_wal_entries(log, slot, i, i + 1, 1, &e, 1) != 1)
            return true;
        found = e.type == WK_RAFT_ENTRY_NORMAL && e.data;
        wk_blob_unref(e.data);
    }
    return found;
}

/* Returns whether any slot is behind its log, or an error. */
static int stopped_read_positions(struct stopped *s)
{
    bool any = false;

    for (uint32_t slot = 0; slot < s->rows.slots; slot++) {
        struct wk_row_applied at = { 0 };
        const int rc = wk_slot_stored(s->node->look, slot, &at);

        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
        s->here[slot] = rc == WKIM_OK;
        s->applied[slot] = at.index;
        s->terms[slot] = at.term;
        s->behind[slot] = stopped_log_goes_on(s->node->log, slot, at.index);
        any |= s->behind[slot];
    }
    return any;
}

/* A slot whose log cannot be applied keeps the rows that it has, and stays behind. */
static int stopped_note_replay(void *user, uint32_t slot, int result)
{
    struct stopped *s = user;
    struct wk_wal_group_state g;

    if (result < 0)
        return WKIM_OK;
    s->behind[slot] = false;
    s->here[slot] = result == 1;
    if (s->here[slot] && wk_wal_group_find(s->node->log, slot, &g) == WKIM_OK &&
        g.last_index > s->applied[slot] &&
        wk_wal_term(s->node->log, slot, g.last_index, &s->terms[slot]) == WKIM_OK)
        s->applied[slot] = g.last_index;
    return WKIM_OK;
}

static void stopped_replay(struct stopped *s)
{
    char dir[PATH_MAX], state[PATH_MAX];
    int rc = realpath(s->node->dir, dir)
                 ? wk_scratch_path(state, dir, "state", &s->why)
                 : wk_fail(&s->why, WKIM_EIO, "%.150s: %s", s->node->dir, strerror(errno));

    if (rc == WKIM_OK)
        rc = wk_scratch_create(s->scratch, NULL, &s->why);
    if (rc == WKIM_OK)
        rc = wk_scratch_link_store(s->scratch, state, &s->why);
    if (rc == WKIM_OK)
        rc = wk_scratch_open(&s->replayed, s->scratch, true, &s->why);
    if (rc != WKIM_OK)
        return;
    s->rows.store = s->replayed;
    (void)wk_scratch_replay(s->replayed, s->rows.slots, s->node->log, stopped_note_replay, s,
                            &s->why);
}

static void stopped_tell(const struct stopped *s, const char *text)
{
    if (s->node->tell)
        s->node->tell(s->node->user, text);
}

static void stopped_tell_lacks(struct stopped *s, bool clustered)
{
    char text[sizeof(s->why.text) + 120];
    unsigned behind = 0;

    for (uint32_t slot = 0; slot < s->rows.slots; slot++) {
        behind += s->behind[slot];
        if (s->here[slot] && wk_lossy_is(s->rows.store, slot)) {
            (void)snprintf(text, sizeof(text),
                           "slot %u is lossy here: other nodes may have rows that it lacks", slot);
            stopped_tell(s, text);
        }
        if (!s->here[slot] && !s->behind[slot] && clustered) {
            (void)snprintf(text, sizeof(text),
                           "slot %u is not on this node: export a node that has it, too", slot);
            stopped_tell(s, text);
            s->rows.elsewhere++;
        }
    }
    if (!behind)
        return;
    (void)snprintf(text, sizeof(text),
                   "the newest changes of %u slots are only in the log, or lost with it: %s",
                   behind, s->why.code ? s->why.text : "wkim-server check-data tells more");
    stopped_tell(s, text);
}

int wk_stopped_read(const struct wk_stopped *node,
                    int (*read)(void *user, const struct wk_data_rows *rows), wkim_error *err)
{
    char cluster[2 * WK_MEMBERS_UUID_BYTES + 1];
    bool clustered = false;
    struct stopped *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    int rc = wk_control_belonged(node->look, &clustered, err);

    wk_control_stored_cluster(node->look, cluster);
    s->node = node;
    s->rows = (struct wk_data_rows){ .store = node->look,
                                     .slots = node->slots,
                                     .here = s->here,
                                     .applied = s->applied,
                                     .terms = s->terms,
                                     .member = clustered && wk_node_met_any(node->dir),
                                     .cluster = cluster };
    if (rc == WKIM_OK)
        rc = stopped_read_positions(s);
    if (rc == 1 && node->log)
        stopped_replay(s);
    if (rc >= 0) {
        stopped_tell_lacks(s, clustered);
        rc = read(node->user, &s->rows);
    }
    wk_store_close(s->replayed);
    if (s->scratch[0])
        (void)wk_folder_remove(s->scratch);
    wk_free(s);
    return rc;
}
