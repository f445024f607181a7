/* What has changed since an earlier answer, for lists and syncs.
 *
 * A reader's position is a time.  After a restore or an import the stored times say nothing about
 * what a reader has, so a position also names the content epoch: it is the epoch plus one plus a
 * multiple of STEP_MS.  One from another cluster passes for ours with a chance of 1 in STEP_MS, and
 * only if that cluster still served after our epoch began. */
#include "im/conversation/view.h"
#include "im/changes.h"

#define STEP_MS 4096

int im_conv_view_date(struct im_conv_view *v)
{
    uint64_t epoch;
    const int rc = im_epoch_get(wk_slot_store(v->is->slot), wk_slot_id(v->is->slot), &epoch);

    if (rc != WKIM_OK || !epoch)
        return rc;
    const uint64_t first = epoch + 1;
    v->stale |= v->since_ms && (v->since_ms < first || (v->since_ms - first) % STEP_MS);
    if (v->start_ms < first) /* this clock is behind: the next answer starts anew, too */
        return WKIM_OK;
    const uint64_t earliest = first + IM_CONV_OVERLAP_MS;
    v->start_ms =
        v->start_ms < earliest ? earliest : v->start_ms - (v->start_ms - earliest) % STEP_MS;
    return WKIM_OK;
}

bool im_conv_view_changed(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return it->revised || it->row.updated_ms >= v->since_ms || it->head.newest_ms >= v->since_ms;
}
