/* A segment file that was written before it is needed: overwriting blocks that were allocated and
 * written needs no metadata in the sync (README: figures).  Purged segments are as good, so only a
 * young log needs this; a log that is hardly used never pays for it. */
#include "wal/internal.h"

#define TEMPORARY "prepare.tmp"
#define STEP_BYTES (256u << 10) /* a sync of the log may have to wait for one step */
#define FIRST_NAME UINT32_C(4294967294) /* names of spares are numbers no segment will ever have */

/* The number of the next prepared file, 0 when none is wanted. */
static uint32_t prepare_wanted(struct wk_wal *l)
{
    uint32_t name = FIRST_NAME;

    pthread_mutex_lock(&l->mu);
    if (l->failed || l->n_spares > 0 || l->prepared == WK_WAL_PREPARED_MAX ||
        wk_wal_current(l)->end - WK_WAL_DATA_OFF < l->opt.segment_bytes / WK_WAL_PREPARE_PART)
        name = 0;
    pthread_mutex_unlock(&l->mu);
    return name;
}

static int prepare_write_step(struct wk_wal *l, int fd)
{
    const uint64_t rest = l->opt.segment_bytes - l->prepared_bytes;
    const size_t n = rest < STEP_BYTES ? (size_t)rest : STEP_BYTES;
    uint8_t *zeros = wk_calloc(1, n);
    const wkim_slice part = wk_slice(zeros, n);

    if (!zeros)
        return WKIM_ENOMEM;
    if (!l->prepared_bytes) /* in one piece where possible */
        (void)l->fs.allocate(l->fs.user, fd, l->opt.segment_bytes);
    int rc = l->fs.pwritev(l->fs.user, fd, &part, 1, l->prepared_bytes);
    if (rc == WKIM_OK)
        rc = l->fs.sync(l->fs.user, fd);
    if (l->fs.forget) /* zeros in large pages, each of which would count as written at every sync */
        l->fs.forget(l->fs.user, fd);
    l->prepared_bytes += n;
    wk_free(zeros);
    return rc;
}

int wk_wal_prepare(struct wk_wal *l)
{
    char name[WK_WAL_NAME_BYTES];
    const uint32_t number = l->prepared_bytes ? FIRST_NAME : prepare_wanted(l);
    int fd;

    if (number == 0)
        return WKIM_ENOTFOUND;
    int rc = l->fs.open(l->fs.user, TEMPORARY, !l->prepared_bytes, &fd);
    if (rc)
        return rc;
    rc = prepare_write_step(l, fd);
    l->fs.close(l->fs.user, fd);
    if (rc == WKIM_OK && l->prepared_bytes < l->opt.segment_bytes)
        return WKIM_EAGAIN;
    l->prepared_bytes = 0;
    wk_wal_spare_name(name, number);
    if (rc == WKIM_OK)
        rc = l->fs.rename(l->fs.user, TEMPORARY, name);
    if (rc) {
        (void)l->fs.unlink(l->fs.user, TEMPORARY); /* a full disk gets its room back */
        pthread_mutex_lock(&l->mu);
        l->prepared = WK_WAL_PREPARED_MAX; /* it was a convenience: not tried again */
        pthread_mutex_unlock(&l->mu);
        return rc;
    }
    pthread_mutex_lock(&l->mu);
    l->prepared++;
    const bool keep = l->n_spares < WK_WAL_SPARES_MAX;
    if (keep)
        l->spares[l->n_spares++] = number;
    pthread_mutex_unlock(&l->mu);
    return keep ? WKIM_OK : l->fs.unlink(l->fs.user, name);
}

void wk_wal_prepare_abandon(struct wk_wal *l)
{
    if (l->prepared_bytes)
        (void)l->fs.unlink(l->fs.user, TEMPORARY);
    l->prepared_bytes = 0;
}
