/* Records where a repair has left a replica without rows, so that a merge knows what the replica
 * can still vouch for (cluster/reconcile.c). */
#include "node/data.h"

#include <limits.h>
#include <stdio.h>

#include "base/folder.h"
#include "cluster/lossy.h"
#include "im/row_forms.h"
#include "store/level.h"
#include "store/loss.h"

/* A repair does not raise the data, and a store of a lower feature level has no ranges. */
#define RANGES_LEVEL 7

/* Each repair of the tables leaves the old ones in such a folder. */
static bool losses_repaired_before(const char *data_dir)
{
    static const char prefix[] = "state.aside-";
    DIR *dir = opendir(data_dir);
    bool found = !dir;
    int error = 0;

    for (const struct dirent *e; dir && (e = wk_folder_next(dir, &error));)
        found |= strncmp(e->d_name, prefix, sizeof(prefix) - 1) == 0;
    if (dir)
        closedir(dir);
    return found || error;
}

void wk_losses_find(struct wk_losses *out, const char *data_dir, bool tables_damaged)
{
    char state[PATH_MAX];

    *out = (struct wk_losses){ .all.known = true,
                               .repaired_before = losses_repaired_before(data_dir) };
    (void)snprintf(state, sizeof(state), "%s/state", data_dir);
    if (tables_damaged)
        wk_loss_find(&out->all, state, im_row_decodes);
}

void wk_losses_put(const struct wk_losses *losses, struct wk_store *s, struct wk_txn *t,
                   uint32_t slot, bool skips_entries)
{
    struct wk_loss loss = { 0 }, earlier = { 0 };

    if (wk_store_level(s) >= RANGES_LEVEL && !skips_entries)
        wk_loss_of_slot(&loss, &losses->all, slot);
    /* The new damage may have taken the record of an earlier loss. */
    if (losses->repaired_before && wk_lossy_mark_may_be_lost(&loss, slot))
        wk_loss_fini(&loss);
    if (wk_lossy_is(s, slot)) {
        (void)wk_lossy_get_loss(s, slot, &earlier);
        wk_loss_unite(&loss, &earlier);
    }
    wk_lossy_put_loss(t, slot, &loss);
    wk_loss_fini(&loss);
    wk_loss_fini(&earlier);
}
