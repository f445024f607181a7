/* Scrubbing: every file that holds entries written so far is deleted, and none is reused. */
#include "wal/internal.h"

void wk_wal_scrub_request(struct wk_wal *l)
{
    pthread_mutex_lock(&l->mu);
    l->scrub_below = WK_WAL_SCRUB_REQUESTED;
    pthread_mutex_unlock(&l->mu);
}

static int scrub_delete_spares(struct wk_wal *l)
{
    for (;;) {
        char name[WK_WAL_NAME_BYTES];

        /* Other threads only append to the list. */
        pthread_mutex_lock(&l->mu);
        const uint32_t seq = l->n_spares ? l->spares[0] : 0;
        pthread_mutex_unlock(&l->mu);
        if (!seq)
            return WKIM_OK;
        wk_wal_spare_name(name, seq);
        const int rc = l->fs.unlink(l->fs.user, name);
        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
        pthread_mutex_lock(&l->mu);
        l->spares[0] = l->spares[--l->n_spares];
        pthread_mutex_unlock(&l->mu);
    }
}

void wk_wal_scrub_run(struct wk_wal *l)
{
    pthread_mutex_lock(&l->mu);
    const bool due = l->scrub_below == WK_WAL_SCRUB_REQUESTED && !l->failed;
    pthread_mutex_unlock(&l->mu);
    if (!due || scrub_delete_spares(l) != WKIM_OK || wk_wal_seg_switch(l, NULL) != WKIM_OK)
        return;
    pthread_mutex_lock(&l->mu);
    l->scrub_below = wk_wal_current(l)->seq;
    if (!l->n_spares)
        l->prepared = 0; /* the log is young again */
    pthread_mutex_unlock(&l->mu);
}

bool wk_wal_scrubbed(struct wk_wal *l)
{
    pthread_mutex_lock(&l->mu);
    const bool done = l->segs[0]->seq >= l->scrub_below;
    pthread_mutex_unlock(&l->mu);
    return done;
}
