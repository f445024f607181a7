/* Rows on their way into the slots: gathered, sent as commands, again when a slot was not ready. */
#include "node/api/import.h"
#include <time.h>
#include "base/limits.h"

#define LANE_BYTES 262144u
#define LANES_BYTES 33554432u
#define PAUSE_NS 20000000
#define TRIES 3000 /* a minute */

int import_lanes_init(struct import_lanes *l, struct wk_cluster *c)
{
    *l = (struct import_lanes){ .cluster = c, .n = c ? wk_cluster_slot_count(c) : 0 };
    pthread_mutex_init(&l->lock, NULL);
    pthread_cond_init(&l->done, NULL);
    if (!c)
        return WKIM_OK;
    l->bytes_max = LANES_BYTES / l->n < LANE_BYTES ? LANES_BYTES / l->n : LANE_BYTES;
    l->lanes = wk_calloc(l->n, sizeof(*l->lanes));
    for (uint32_t i = 0; l->lanes && i < l->n; i++)
        l->lanes[i].all = l;
    return l->lanes ? WKIM_OK : WKIM_ENOMEM;
}

static void lane_done(struct wk_call *c)
{
    struct import_lane *lane = WK_CONTAINER(c, struct import_lane, call);
    struct import_lanes *l = lane->all;
    const int code = c->code;

    wk_call_fini(c);
    pthread_mutex_lock(&l->lock);
    lane->code = code;
    lane->busy = false;
    pthread_cond_broadcast(&l->done);
    pthread_mutex_unlock(&l->lock);
}

static int lane_wait_once(struct import_lane *lane)
{
    struct import_lanes *l = lane->all;

    pthread_mutex_lock(&l->lock);
    while (lane->busy)
        pthread_cond_wait(&l->done, &l->lock);
    const int code = lane->code;
    pthread_mutex_unlock(&l->lock);
    return code;
}

static void lane_start(struct import_lanes *l, struct import_lane *lane)
{
    wk_call_init(&lane->call, lane->op, wk_blob_ref(lane->sent), lane_done);
    lane->call.slot = (uint32_t)(lane - l->lanes);
    lane->busy = true;
    wk_call_send(l->cluster, &lane->call);
}

static bool lane_may_repeat(int code)
{
    return code == WKIM_EBUSY || code == WKIM_ENOLEADER || code == WKIM_ENOTLEADER ||
           code == WKIM_EUNKNOWN || code == WKIM_ETIMEOUT || code == WKIM_EAGAIN;
}

/* Until the command under way is stored, which may take several times: it changes nothing twice. */
static int lane_wait(struct import_lanes *l, struct import_lane *lane)
{
    const struct timespec pause = { 0, PAUSE_NS };
    int code = lane_wait_once(lane);

    for (int i = 0; i < TRIES && lane->sent && lane_may_repeat(code); i++) {
        nanosleep(&pause, NULL);
        lane_start(l, lane);
        code = lane_wait_once(lane);
    }
    if (code == WKIM_OK) {
        wk_blob_unref(lane->sent);
        lane->sent = NULL;
    }
    return code;
}

static int lane_flush(struct import_lanes *l, struct import_lane *lane)
{
    const int rc = lane_wait(l, lane);

    if (rc != WKIM_OK || lane->rows.n == 0)
        return rc;
    lane->sent = wk_blob_copy(lane->rows.p, lane->rows.n);
    if (!lane->sent)
        return WKIM_ENOMEM;
    lane->op = IM_IMPORT;
    wk_buf_clear(&lane->rows);
    lane_start(l, lane);
    return WKIM_OK;
}

int import_lane_put(struct import_lanes *l, uint32_t slot, enum im_import what, wkim_slice row)
{
    struct import_lane *lane = l->cluster ? &l->lanes[slot] : NULL;
    int rc = WKIM_OK;

    if (!lane)
        return WKIM_OK;
    if (lane->rows.n && lane->rows.n + row.n > l->bytes_max)
        rc = lane_flush(l, lane);
    wk_buf_u8(&lane->rows, (uint8_t)what);
    wk_buf_str(&lane->rows, row);
    return rc != WKIM_OK ? rc : lane->rows.oom ? WKIM_ENOMEM : WKIM_OK;
}

int import_lane_send(struct import_lanes *l, uint32_t slot, enum im_op op, wkim_slice request)
{
    struct import_lane *lane = l->cluster ? &l->lanes[slot] : NULL;
    int rc = lane ? lane_flush(l, lane) : WKIM_OK;

    if (rc == WKIM_OK && lane)
        rc = lane_wait(l, lane);
    if (rc != WKIM_OK || !lane)
        return rc;
    lane->sent = wk_blob_copy(request.p, request.n);
    if (!lane->sent)
        return WKIM_ENOMEM;
    lane->op = (uint16_t)op;
    lane_start(l, lane);
    return WKIM_OK;
}

int import_lanes_flush(struct import_lanes *l)
{
    int rc = WKIM_OK;

    for (uint32_t i = 0; rc == WKIM_OK && i < l->n; i++)
        rc = lane_flush(l, &l->lanes[i]);
    for (uint32_t i = 0; rc == WKIM_OK && i < l->n; i++)
        rc = lane_wait(l, &l->lanes[i]);
    return rc;
}

void import_lanes_fini(struct import_lanes *l)
{
    for (uint32_t i = 0; l->lanes && i < l->n; i++) {
        (void)lane_wait_once(&l->lanes[i]);
        wk_blob_unref(l->lanes[i].sent);
        wk_buf_fini(&l->lanes[i].rows);
    }
    wk_free(l->lanes);
    pthread_cond_destroy(&l->done);
    pthread_mutex_destroy(&l->lock);
}
