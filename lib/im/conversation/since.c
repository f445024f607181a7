/* What has changed since an earlier answer, for lists and syncs.
 *
 * A reader's position is a time.  After a restore or an import the stored times say nothing about
 * what a reader has, so a position also names the content epoch: it is the epoch plus one plus a
 * multiple of STEP_MS.  One from another cluster passes for ours with a chance of 1 in STEP_MS, and
 * only if that cluster still served after our epoch began. */
#include "im/conversation/view.h"
#include "im/changes.h"
#include "im/history_requests.h"
#include "im/level.h"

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

static void since_revised(struct wk_scatter *answers)
{
    struct im_conv_view *v = wk_scatter_user(answers);

    v->rc = v->partial ? WKIM_OK : wk_scatter_code(answers);
    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        if (it->omit)
            continue;
        it->omit = it->unresolved = wk_scatter_code_of(answers, it->slot) != WKIM_OK;
        it->revised = !it->omit && wk_cursor_u8(wk_scatter_answer(answers, it->slot));
    }
    v->done(v);
}

static void since_ask_revised(struct im_conv_view *v, void (*done)(struct im_conv_view *v))
{
    const struct im_revised request = { .since_ms = v->since_ms, .with_settings = v->enforce };
    struct wk_buf head = WK_BUF_INIT;

    im_revised_encode(&head, &request);
    im_conv_view_ask_keys(v, IM_REVISED, &head, since_revised, done);
}

/* newest: as IM_UNCHANGED answers it. */
static bool since_has_no_news(const struct im_conv_view *v, const struct im_conv_item *it,
                              uint64_t newest)
{
    if (newest == IM_UNDECIDED || it->absent || it->row.withheld ||
        it->row.updated_ms >= v->since_ms)
        return false;
    if (v->call->op != IM_CONV_CATCH_UP)
        return true;
    /* A catch-up also tells what the client lacks, or has and should not. */
    if (newest <= it->row.deleted_seq)
        return !it->known;
    return newest <= (it->known ? it->known : it->row.read_seq);
}

/* Most items leave here, and only the others go through the rounds that read the store. */
static void since_sifted(struct wk_scatter *answers)
{
    struct im_conv_view *v = wk_scatter_user(answers);

    v->rc = v->partial ? WKIM_OK : wk_scatter_code(answers);
    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        if (it->omit)
            continue;
        struct wk_cursor *answer = wk_scatter_answer(answers, it->slot);
        it->unresolved = wk_scatter_code_of(answers, it->slot) != WKIM_OK;
        it->omit = it->unresolved || since_has_no_news(v, it, wk_cursor_u64(answer));
        if (!it->unresolved && answer->bad)
            v->rc = WKIM_EPROTO;
    }
    since_ask_revised(v, v->done);
}

void im_conv_view_revise(struct im_conv_view *v, void (*done)(struct im_conv_view *v))
{
    const struct im_unchanged request = { .uid = v->uid,
                                          .enforce = v->enforce,
                                          .since_ms = v->since_ms };
    const struct im *im = v->is->im;
    struct wk_buf head = WK_BUF_INIT;

    if (!v->since_ms || (!im->alone && im_level(im) < WK_LEVEL_3)) {
        done(v);
    } else if (im_level(im) < WK_LEVEL_4) {
        since_ask_revised(v, done);
    } else {
        im_unchanged_encode(&head, &request);
        im_conv_view_ask_keys(v, IM_UNCHANGED, &head, since_sifted, done);
    }
}

bool im_conv_view_changed(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return it->revised || it->row.updated_ms >= v->since_ms || it->head.newest_ms >= v->since_ms;
}
