/* A directory that a recovery has given up stays so.
 *
 * Its node hears that from a recovered member, which gives it no metadata.  After a restart it
 * would therefore form a majority with other such nodes, and acknowledge writes that are lost.  So
 * it keeps a mark in the directory, and with that it starts as outdated.  The mark names the
 * identity of the data, so it does not apply to new data in the same directory.
 *
 * An old copy that no recovery has given up gets no mark, because it may be the best one left. */
#include "node/recovery/given_up.h"

#include "base/cursor.h"
#include "control/control.h"
#include "node/data.h"

#define MARK "GIVEN_UP"

uint64_t wk_given_up_identity(const uint8_t *uuid)
{
    struct wk_cursor c = wk_cursor(wk_slice(uuid, WK_MEMBERS_UUID_BYTES));

    return wk_cursor_u64(&c);
}

int wk_given_up_open(struct wkim_node *n, struct wkim_error *err)
{
    static const uint8_t no_cluster[WK_MEMBERS_UUID_BYTES];
    struct wk_members_claim own;
    uint64_t identity = 0;
    const int marked = wk_mark_read(n->data_dir, MARK, &identity, err);

    if (marked <= 0)
        return marked;
    wk_control_self(n->control, &own);
    /* A crash or a full disk can have left the file empty.  It then applies to any member. */
    const bool applies = identity ? identity == wk_given_up_identity(own.uuid)
                                  : memcmp(own.cluster, no_cluster, sizeof(no_cluster)) != 0;

    if (!applies)
        return wk_mark_write(n->data_dir, MARK, NULL, err);
    atomic_store(&n->given_up, true);
    (void)wk_cluster_outdate(n->cluster);
    wk_log(&n->log, WK_LOG_ERROR, "node", "data_outdated",
           "text=\"the cluster was recovered without this data of node %u\"", own.id);
    return WKIM_OK;
}

void wk_given_up_mark(struct wkim_node *n)
{
    struct wk_members_claim own;
    wkim_error err = { 0 };

    if (atomic_exchange(&n->given_up, true))
        return;
    wk_control_self(n->control, &own);
    const uint64_t identity = wk_given_up_identity(own.uuid);

    if (wk_mark_write(n->data_dir, MARK, &identity, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "given_up_not_kept",
               "reason=\"%s\" text=\"do not start this node with this data again\"", err.text);
}

bool wk_node_is_given_up(const struct wkim_node *n)
{
    return atomic_load(&n->given_up) && wk_cluster_is_outdated(n->cluster);
}
