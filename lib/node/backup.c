/* A backup, on a thread of its own: wait until the store has all that was acknowledged, then have
 * lib/backup save it. */
#include "node/reply.h"
#include <stdio.h>
#include "backup/backup.h"
#include "base/limits.h"
#include "control/control.h"

#define LAG_MS 30000
#define POLL_MS 10

struct wk_backup_job {
    struct wkim_node *node;
    pthread_t thread;
    _Atomic bool done;
    struct wkim_queue *queue;
    struct wkim_reply *reply;
    struct wkim_queue *answers;          /* of the leaders */
    uint64_t until_ms;
    uint64_t applied[WK_SLOT_COUNT_MAX]; /* by the leaders */
    wkim_error err;
    char dir[];
};

static int backup_may_wait(const struct wk_backup_job *j)
{
    if (atomic_load(&j->node->stopping))
        return WKIM_ESTOPPED;
    return wk_now_ms() < j->until_ms ? WKIM_OK : WKIM_ETIMEOUT;
}

static int backup_ask_leader(struct wk_backup_job *j, uint32_t slot)
{
    struct wk_buf in = WK_BUF_INIT;
    struct wkim_reply *r = NULL;
    int rc = wk_api_send(j->node, IM_APPLIED_GET, slot, &in, WK_REPLY_NUMBERS, NULL,
                         wk_slice(NULL, 0), j->answers, 0);

    while (rc == WKIM_OK && wkim_queue_next(j->answers, &r, POLL_MS) != WKIM_OK)
        rc = backup_may_wait(j);
    if (rc == WKIM_OK)
        rc = r->code == WKIM_OK && r->n_rows != 1 ? WKIM_EPROTO : r->code;
    if (rc == WKIM_OK)
        j->applied[slot] = (uint64_t)r->rows[0].number[0];
    wkim_reply_free(r);
    return rc;
}

static int backup_first_effect(void *index, uint64_t id, wkim_slice body)
{
    (void)body;
    *(uint64_t *)index = id >> 16;
    return 1;
}

/* 1, 0 or an error.  effects: also while its entries have yet to change other slots. */
static int backup_replica_lags(const struct wk_backup_job *j, uint32_t slot, bool effects)
{
    struct wk_row_applied at;
    uint64_t first = UINT64_MAX;
    int rc = wk_slot_stored(j->node->store, slot, &at);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    if (effects)
        rc = wk_outbox_scan(j->node->store, slot, 0, backup_first_effect, &first);
    return rc < 0 ? rc : at.index < j->applied[slot] || first <= j->applied[slot];
}

static int backup_catch_up(struct wk_backup_job *j, bool effects)
{
    const struct timespec pause = { 0, POLL_MS * 1000000 };

    for (uint32_t i = 0; i < wk_cluster_slot_count(j->node->cluster); i++) {
        j->until_ms = wk_now_ms() + LAG_MS;
        int rc = backup_ask_leader(j, i);
        while (rc == WKIM_OK && (rc = backup_replica_lags(j, i, effects)) == 1) {
            nanosleep(&pause, NULL);
            rc = backup_may_wait(j);
        }
        if (rc != WKIM_OK)
            return wk_fail(&j->err, rc, "slot %u is not known to be up to date here: %s", i,
                           rc == WKIM_ETIMEOUT ? "timed out" : wkim_strerror(rc));
    }
    return WKIM_OK;
}

static int backup_make(struct wk_backup_job *j, wkim_backup *out)
{
    struct wkim_node *n = j->node;
    struct wk_backup_source from = { .store = n->store,
                                     .node_id = (uint32_t)n->set.node_id,
                                     .slot_count = wk_cluster_slot_count(n->cluster),
                                     .unix_ms = wk_wall_ms(),
                                     .applied_min = j->applied,
                                     .stop = &n->stopping };
    int rc = wkim_queue_new(&j->answers);

    /* Replicas lag each by itself: one may have crossed out an effect that another does not have
     * yet.  So effects are awaited in a first round, and what they wrote in the second. */
    if (rc == WKIM_OK && n->control)
        rc = backup_catch_up(j, true);
    if (rc == WKIM_OK)
        rc = backup_catch_up(j, false);
    wkim_queue_free(j->answers);
    if (n->control) {
        struct wk_members_claim self;
        _Static_assert(sizeof(self.cluster) == sizeof(from.cluster), "ids of clusters");
        wk_control_self(n->control, &self);
        memcpy(from.cluster, self.cluster, sizeof(from.cluster));
    }
    return rc == WKIM_OK ? wk_backup_save(&from, j->dir, out, &j->err) : rc;
}

static void *backup_main(void *arg)
{
    struct wk_backup_job *j = arg;
    struct wkim_reply *r = j->reply;
    char quoted[300];

    wk_reply_result(r, backup_make(j, &r->u.backup), 0);
    if (r->code == WKIM_OK) {
        r->answer = WK_ANSWER_BACKUP;
        wk_log(&j->node->log, WK_LOG_INFO, "node", "backup_made", "dir=%s slots=%u bytes=%llu",
               wk_log_quote(quoted, sizeof(quoted), j->dir, strlen(j->dir)), r->u.backup.slots,
               (unsigned long long)r->u.backup.bytes);
    } else {
        if (j->err.code == r->code)
            snprintf(r->text, sizeof(r->text), "%.*s", (int)sizeof(r->text) - 1, j->err.text);
        wk_log(&j->node->log, WK_LOG_ERROR, "node", "backup_failed", "reason=%s",
               wk_log_quote(quoted, sizeof(quoted), r->text, strlen(r->text)));
    }
    atomic_store(&j->done, true); /* first: who has the answer may ask for the next backup */
    wk_queue_put(j->queue, r);
    wk_queue_unref(j->queue);
    return NULL;
}

static void backup_join(struct wk_backup_job *j)
{
    if (j)
        pthread_join(j->thread, NULL);
    wk_free(j);
}

/* Under api_lock, so that wk_node_backup_stop sees every job. */
static int backup_start(struct wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag)
{
    const int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (n->backup && !atomic_load(&n->backup->done))
        return wk_refuse(WKIM_EBUSY, "a backup into %s is under way", n->backup->dir);
    backup_join(n->backup);
    struct wk_backup_job *j = n->backup = wk_calloc(1, sizeof(*j) + strlen(dir) + 1);
    if (j) {
        j->node = n;
        j->queue = wk_queue_ref(q);
        j->reply = wk_reply_new(WKIM_REPLY_CALL, tag);
        memcpy(j->dir, dir, strlen(dir) + 1);
        if (j->reply && pthread_create(&j->thread, NULL, backup_main, j) == 0)
            return WKIM_OK;
        wk_queue_unref(q);
        wkim_reply_free(j->reply);
        wk_free(j);
        n->backup = NULL;
    }
    return wk_refuse(WKIM_ENOMEM, "no memory or no thread for a backup");
}

int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag)
{
    if (!n || !dir || !*dir)
        return wk_refuse(WKIM_EINVAL, "node is NULL, or dir is empty");
    if (n->world)
        return wk_node_refuse_simulated("backup");
    pthread_mutex_lock(&n->api_lock);
    const int rc = backup_start(n, dir, q, tag);
    pthread_mutex_unlock(&n->api_lock);
    return rc;
}

void wk_node_backup_stop(struct wkim_node *n)
{
    pthread_mutex_lock(&n->api_lock);
    struct wk_backup_job *j = n->backup;
    n->backup = NULL;
    pthread_mutex_unlock(&n->api_lock);
    backup_join(j);
}
