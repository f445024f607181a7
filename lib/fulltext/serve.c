/* The threads that scan this node's index for the searches of any node, itself included. */
#include "fulltext/internal.h"

#include "base/thread.h"
#include "cluster/watch.h"
#include "fulltext/wire.h"
#include "node/node.h"

#define WAITING_MAX 1024

struct job {
    struct wk_list link;
    struct wk_relayed *handle;
    wkim_slice request;
    uint64_t arrived_us;
};

/* Appends the indexed channels that a statement selects, if their slot is to be scanned.  Unless
 * `type` is 0, others are left out. */
static void serve_add_channels(struct ft_db *db, struct ft_query *q, sqlite3_stmt *row,
                               int64_t type, const uint8_t *states, enum ft_state least)
{
    for (bool more = row != NULL; more; more = ft_step(db, row)) {
        const uint32_t slot = (uint32_t)sqlite3_column_int64(row, 0);
        const int64_t key = sqlite3_column_int64(row, 1);
        const void *id = sqlite3_column_blob(row, 2);
        const struct ft_channel c = { .id = wk_slice(id, (size_t)sqlite3_column_bytes(row, 2)),
                                      .key = key,
                                      .type = (uint8_t)key };

        if (slot < q->owner->n_slots && states[slot] >= least && (!type || type == c.type) &&
            ft_channel_append(q, c) != WKIM_OK)
            db->error = SQLITE_NOMEM;
        if (wk_now_ms() > q->deadline_ms)
            db->error = SQLITE_INTERRUPT;
    }
}

/* A search of a chat covers its threads. */
static void serve_add_threads(struct ft_db *db, struct ft_query *q, const uint8_t *states,
                              enum ft_state least)
{
    sqlite3_stmt *any = ft_run(db, FT_ANY_THREAD, "");
    const size_t n_parents = any ? q->n_channels : 0;

    sqlite3_reset(any);
    for (size_t i = 0; i < n_parents && !db->error; i++) {
        sqlite3_stmt *threads = ft_run(db, FT_THREADS, "i", q->channels[i].key);

        serve_add_channels(db, q, threads, 0, states, least);
    }
}

static void serve_find_channels(struct ft_db *db, struct ft_query *q, const struct ft_part *part,
                                const uint8_t *states)
{
    const enum ft_state least = part->anyway ? FT_BEHIND : FT_CURRENT;
    const int64_t only = ft_number(q->request, "channel_type");

    for (uint32_t i = 0; !part->channels.n && i < q->owner->n_slots; i++)
        if (states[i] >= least)
            serve_add_channels(db, q, ft_run(db, FT_SLOT_CHANNELS, "i", (int64_t)i), only, states,
                               least);
    for (struct wk_cursor in = wk_cursor(part->channels); wk_cursor_left(&in) && !in.bad;) {
        const uint8_t type = wk_cursor_u8(&in);
        const struct ft_channel c = ft_channel_of(q->owner, wk_cursor_str(&in), type);

        if (!type)
            serve_add_channels(db, q, ft_run(db, FT_ID_CHANNELS, "i", c.key), only, states, least);
        else if (states[c.slot] >= least && ft_channel_append(q, c) != WKIM_OK)
            db->error = SQLITE_NOMEM;
    }
    if (part->channels.n)
        serve_add_threads(db, q, states, least);
}

/* Appends a condition that any field matches: its own text in `texts`, or else `all`. */
static void serve_add_condition(const struct wk_fulltext *f, struct wk_buf *out,
                                const json_t *texts, wkim_slice all)
{
    const size_t start = out->n;

    for (size_t i = 0; i < f->n_fields; i++) {
        const wkim_slice text = texts ? wk_json_member(texts, f->fields[i]) : all;

        if (!text.n)
            continue;
        wk_buf_printf(out, "%s", out->n > start ? " OR " : start ? " AND (" : "(");
        ft_expression(out, i, text);
    }
    if (out->n > start)
        wk_buf_u8(out, ')');
}

/* Takes the first free connection, whose cache is the warmest. */
static struct ft_reader *serve_lock_reader(struct wk_fulltext *f)
{
    for (size_t i = 0; i < f->n_readers; i++)
        if (pthread_mutex_trylock(&f->readers[i].lock) == 0)
            return &f->readers[i];
    pthread_mutex_lock(&f->readers[0].lock);
    return &f->readers[0];
}

static int serve_scan(struct ft_query *q, const struct ft_part *part, const uint8_t *states)
{
    struct wk_fulltext *f = q->owner;
    struct wk_buf match = WK_BUF_INIT;

    serve_add_condition(f, &match, json_object_get(q->request, "payload"), WK_LIT(""));
    serve_add_condition(f, &match, NULL, wk_json_member(q->request, "text"));
    struct ft_reader *reader = serve_lock_reader(f);
    struct ft_db *db = &reader->db;
    db->error = !db->sql ? SQLITE_IOERR : match.oom ? SQLITE_NOMEM : SQLITE_OK;
    serve_find_channels(db, q, part, states);
    if (!db->error)
        ft_scan(db, q, wk_buf_slice(&match));
    int rc = !db->error ? WKIM_OK : db->error == SQLITE_INTERRUPT ? WKIM_ETIMEOUT : WKIM_EIO;
    if (ft_is_damaged(db)) {
        f->damaged = true; /* so the slots count as behind */
        wk_cluster_wake(f->node->cluster);
        rc = WKIM_OK;
    }
    pthread_mutex_unlock(&reader->lock);
    wk_buf_fini(&match);
    return rc;
}

static void serve_encode(struct wk_buf *out, const struct ft_query *q, wkim_slice states)
{
    struct wk_buf channels = WK_BUF_INIT, hits = WK_BUF_INIT;
    uint32_t *numbers = wk_calloc(q->n_channels + 1, sizeof(*numbers)), next = 0;

    for (size_t i = 0; numbers && i < q->n_channels; i++) {
        if (q->channels[i].has_hits) {
            im_channel_key_encode(&channels, q->channels[i].type, q->channels[i].id);
            numbers[i] = next++;
        }
    }
    for (const struct ft_hit *hit = q->hits; numbers && hit < q->hits + q->n_hits; hit++)
        ft_found_hit_encode(&hits,
                            &(struct ft_found_hit){ .channel = numbers[hit->channel - q->channels],
                                                    .seq = hit->seq,
                                                    .time_ms = hit->time_ms,
                                                    .digest = (uint64_t)hit->digest });
    ft_found_encode(out, &(struct ft_found){ .states = states,
                                             .channels = wk_buf_slice(&channels),
                                             .hits = wk_buf_slice(&hits) });
    out->oom |= !numbers || channels.oom || hits.oom;
    wk_free(numbers);
    wk_buf_fini(&channels);
    wk_buf_fini(&hits);
}

static int serve_part(struct ft_query *q, const struct job *job, struct wk_buf *out)
{
    struct wk_fulltext *f = q->owner;
    struct ft_part part;

    if (ft_part_decode(&part, job->request) != WKIM_OK || part.states.n != f->n_slots)
        return WKIM_EPROTO;
    if (part.fields != f->fields_digest)
        return WKIM_ECONFIG;
    q->deadline_ms = job->arrived_us / 1000 + FT_PART_MS;
    if (f->stop || wk_now_ms() > q->deadline_ms)
        return WKIM_EBUSY;
    uint8_t *states = wk_arena_dup(&q->arena, part.states.p, part.states.n);
    q->request = ft_parse(part.request);
    q->hits = wk_malloc(FT_HITS_MAX * sizeof(*q->hits));
    if (!states || !q->request || !q->hits)
        return WKIM_ENOMEM;
    ft_slots_await(f, states, job->arrived_us, !part.anyway);
    const int rc = serve_scan(q, &part, states);
    ft_slots_confirm(f, states, job->arrived_us);
    serve_encode(out, q, wk_slice(states, f->n_slots));
    return out->oom ? WKIM_ENOMEM : rc;
}

/* NULL: the service stops, and no job is left. */
static struct job *serve_next(struct wk_fulltext *f)
{
    struct job *job = NULL;

    pthread_mutex_lock(&f->jobs_lock);
    while (!f->n_jobs && !f->stop)
        pthread_cond_wait(&f->job_added, &f->jobs_lock);
    if (f->n_jobs) {
        job = WK_CONTAINER(f->jobs.next, struct job, link);
        wk_list_remove(&job->link);
        f->n_jobs--;
    }
    pthread_mutex_unlock(&f->jobs_lock);
    return job;
}

static void *serve_run(void *user)
{
    (void)pthread_setname_np(pthread_self(), "wk-search");
    for (struct job *job; (job = serve_next(user)) != NULL; wk_free(job)) {
        struct ft_query q = { .owner = user };
        struct wk_buf out = WK_BUF_INIT;
        const int rc = serve_part(&q, job, &out);

        wk_node_relay_answer(job->handle, rc, wk_buf_slice(&out));
        wk_buf_fini(&out);
        ft_query_fini(&q);
    }
    return NULL;
}

static int serve_receive(void *user, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_fulltext *f = user;

    pthread_mutex_lock(&f->jobs_lock);
    struct job *job = f->n_jobs < WAITING_MAX && !f->stop ? wk_malloc(sizeof(*job)) : NULL;
    const int rc = job ? WKIM_OK : WKIM_EBUSY;
    if (job) {
        *job = (struct job){ .handle = handle, .request = request, .arrived_us = wk_now_us() };
        wk_list_push(&f->jobs, &job->link);
        f->n_jobs++;
        pthread_cond_signal(&f->job_added);
    }
    pthread_mutex_unlock(&f->jobs_lock);
    return rc;
}

bool ft_serve_start(struct wk_fulltext *f)
{
    for (; f->n_threads < f->n_readers; f->n_threads++)
        if (wk_thread_start(&f->threads[f->n_threads], serve_run, f) != 0)
            return false;
    wk_node_relay_serve(f->node, WK_RELAY_SEARCH, serve_receive, f);
    return true;
}

void ft_serve_stop(struct wk_fulltext *f)
{
    wk_node_relay_serve(f->node, WK_RELAY_SEARCH, NULL, NULL);
    pthread_mutex_lock(&f->jobs_lock);
    pthread_cond_broadcast(&f->job_added);
    pthread_mutex_unlock(&f->jobs_lock);
    while (f->n_threads)
        pthread_join(f->threads[--f->n_threads], NULL);
}
