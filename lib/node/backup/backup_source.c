#include "node/backup/backup_source.h"
#include "backup/dedup.h"
#include "base/thread.h"
#include "cluster/standing.h"
#include "im/outbox.h"
#include "node/data.h"
#include "node/files/check.h"
#include "store/level.h"

#define GOOD_MARK "LAST_BACKUP"
#define SWEEP_MS 10000

struct request {
    struct wk_list link;
    struct wk_snapshot_request fields;
    struct wk_relayed *handle;
};

struct snapshot {
    struct wk_list link;
    struct wk_store *cut;
    uint64_t backup_id, used_ms;
    uint16_t asker;
};

static void source_release(struct snapshot *snapshot)
{
    if (!snapshot)
        return;
    wk_list_remove(&snapshot->link);
    wk_store_close(snapshot->cut);
    wk_free(snapshot);
}

static void source_expire(struct wk_snapshots *s, uint64_t idle_ms)
{
    struct wk_list *it, *next;

    WK_LIST_EACH(it, next, &s->held)
    {
        struct snapshot *snapshot = WK_CONTAINER(it, struct snapshot, link);

        if (wk_now_ms() >= snapshot->used_ms + idle_ms)
            source_release(snapshot);
    }
}

static struct snapshot *source_find(struct wk_snapshots *s, uint16_t asker)
{
    for (struct wk_list *it = s->held.next; it != &s->held; it = it->next) {
        if (WK_CONTAINER(it, struct snapshot, link)->asker == asker)
            return WK_CONTAINER(it, struct snapshot, link);
    }
    return NULL;
}

static int source_take(struct wk_snapshots *s, const struct wk_snapshot_request *q,
                       struct wk_buf *out)
{
    struct wk_store *store = s->node->store;
    struct snapshot *snapshot = wk_calloc(1, sizeof(*snapshot));
    const int rc = snapshot ? wk_store_cut_all(&snapshot->cut, store) : WKIM_ENOMEM;

    source_release(source_find(s, q->asker));
    if (rc != WKIM_OK) {
        wk_free(snapshot);
        return rc;
    }
    snapshot->asker = q->asker;
    snapshot->backup_id = q->backup_id;
    snapshot->used_ms = wk_now_ms();
    wk_list_push(&s->held, &snapshot->link);
    wk_buf_u32(out, wk_store_level(store));
    for (uint32_t i = 0; i < wk_cluster_slot_count(s->node->cluster); i++) {
        struct wk_snapshot_slot slot = { 0 };
        struct wk_row_applied at;
        int found = wk_slot_stored(snapshot->cut, i, &at);

        if (found == WKIM_OK) {
            slot = (struct wk_snapshot_slot){ .index = at.index, .term = at.term, .mark = at.mark };
            found = im_outbox_oldest(store, i, &slot.first_effect);
        }
        if (!wk_cluster_is_alone(s->node->cluster) &&
            (found == WKIM_ECORRUPT || wk_standing_is_bad(s->node->cluster, i)))
            slot.index = 0; /* the asker takes another replica */
        else if (found < 0 && found != WKIM_ENOTFOUND)
            return found;
        wk_snapshot_slot_encode(out, &slot);
    }
    return WKIM_OK;
}

static int source_read(struct wk_store *cut, const struct wk_snapshot_request *q,
                       struct wk_buf *out)
{
    struct wk_part p = { .column = q->column };
    struct wk_snapshot_window w = { 0 };

    if (q->action == WK_SNAPSHOT_WINDOW && wk_snapshot_window_decode(&w, q->window) != WKIM_OK)
        return WKIM_EPROTO;
    wk_buf_bytes(&p.after, q->after.p, q->after.n);
    wk_buf_bytes(&p.to, w.to.p, w.to.n);
    const struct wk_backup_window times = { w.first, w.last };
    const struct wk_backup_window *window = q->action == WK_SNAPSHOT_WINDOW ? &times : NULL;
    const int rc = p.after.oom || p.to.oom ? WKIM_ENOMEM : wk_dedup_read(&p, cut, q->slot, window);
    const struct wk_snapshot_part part = { .to = wk_buf_slice(&p.to),
                                           .rows = wk_buf_slice(&p.rows) };

    wk_snapshot_part_encode(out, &part);
    wk_part_fini(&p);
    return rc;
}

static void source_note_good(struct wk_snapshots *s, uint64_t unix_ms)
{
    wkim_error err;
    char quoted[300];

    /* A time in the future came from a wrong clock, and must not hide later backups. */
    if (!unix_ms || (unix_ms <= s->good_ms && s->good_ms <= wk_wall_ms()))
        return;
    s->good_ms = unix_ms;
    wk_file_check_ask(s->node, WK_FILE_PASS_RECORDS); /* Each node has only its own replicas. */
    if (wk_mark_write(s->node->data_dir, GOOD_MARK, &unix_ms, &err) != WKIM_OK)
        wk_log(&s->node->log, WK_LOG_WARN, "node", "backup_time_not_saved", "reason=%s",
               wk_log_quote(quoted, sizeof(quoted), err.text, strlen(err.text)));
}

static int source_handle(struct wk_snapshots *s, const struct wk_snapshot_request *q,
                         struct wk_buf *out)
{
    struct snapshot *snapshot = source_find(s, q->asker);

    if (q->action == WK_SNAPSHOT_TAKE)
        return source_take(s, q, out);
    if (snapshot && snapshot->backup_id != q->backup_id)
        snapshot = NULL;
    if (q->action == WK_SNAPSHOT_RELEASE) {
        source_release(snapshot);
        source_note_good(s, q->good_ms);
        return WKIM_OK;
    }
    if (!snapshot)
        return WKIM_ENOTFOUND;
    snapshot->used_ms = wk_now_ms();
    return q->action == WK_SNAPSHOT_RENEW ? WKIM_OK : source_read(snapshot->cut, q, out);
}

static void source_answer(struct wk_snapshots *s, struct request *r)
{
    struct wk_buf out = WK_BUF_INIT;
    const int rc = s->node->stopping ? WKIM_ESTOPPED : source_handle(s, &r->fields, &out);

    wk_node_relay_answer(r->handle, out.oom ? WKIM_ENOMEM : rc, wk_buf_slice(&out));
    wk_buf_fini(&out);
    wk_free(r);
}

static void *source_main(void *arg)
{
    struct wk_snapshots *s = arg;

    (void)pthread_setname_np(pthread_self(), "wk-backup-src");
    for (bool over = false; !over;) {
        struct request *r = NULL;

        pthread_mutex_lock(&s->lock);
        if (!wk_list_empty(&s->requests)) {
            r = WK_CONTAINER(s->requests.next, struct request, link);
            wk_list_remove(&r->link);
        } else if (s->stop) {
            over = true;
        } else {
            (void)wk_cond_wait_until(&s->wake, &s->lock, wk_now_ms() + SWEEP_MS);
        }
        pthread_mutex_unlock(&s->lock);
        if (r)
            source_answer(s, r);
        source_expire(s, over ? 0 : WK_SNAPSHOT_LEASE_MS);
    }
    return NULL;
}

static int source_receive(void *user, wkim_slice bytes, struct wk_relayed *handle)
{
    struct wk_snapshots *s = user;
    struct wk_snapshot_request q;

    if (wk_snapshot_request_decode(&q, bytes) != WKIM_OK || q.action > WK_SNAPSHOT_WINDOW ||
        q.asker >= WK_NODES_MAX || q.slot >= wk_cluster_slot_count(s->node->cluster))
        return WKIM_EPROTO;
    /* The relay runs one handler at a time. */
    s->running = s->running || wk_thread_start(&s->thread, source_main, s) == 0;
    struct request *r = s->running ? wk_calloc(1, sizeof(*r)) : NULL;

    if (!r)
        return WKIM_ENOMEM;
    r->fields = q;
    r->handle = handle;
    pthread_mutex_lock(&s->lock);
    wk_list_push(&s->requests, &r->link);
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
    return WKIM_OK;
}

void wk_snapshots_start(struct wk_snapshots *s, struct wkim_node *n)
{
    uint64_t good_ms;

    s->node = n;
    pthread_mutex_init(&s->lock, NULL);
    wk_cond_init(&s->wake);
    wk_list_init(&s->requests);
    wk_list_init(&s->held);
    if (wk_mark_read(n->data_dir, GOOD_MARK, &good_ms, NULL) > 0)
        s->good_ms = good_ms;
    wk_node_relay_serve(n, WK_RELAY_BACKUP, source_receive, s);
}

void wk_snapshots_stop(struct wk_snapshots *s)
{
    wk_node_relay_serve(s->node, WK_RELAY_BACKUP, NULL, NULL);
    pthread_mutex_lock(&s->lock);
    s->stop = true;
    pthread_cond_signal(&s->wake);
    pthread_mutex_unlock(&s->lock);
    if (s->running)
        pthread_join(s->thread, NULL);
    s->running = false;
}

void wk_snapshots_fini(struct wk_snapshots *s)
{
    pthread_cond_destroy(&s->wake);
    pthread_mutex_destroy(&s->lock);
}
