/* The cache of answers of the data source, and the questions under way. */
#include "hook/datasource.h"
#include <stdarg.h>
#include <stdio.h>
#include "base/clock.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/map.h"
#include "base/mem.h"

#define AGAIN_MAX 3 /* tries for a channel that changes while its question is under way */
#define RETRIES_SHARE 4 /* of the requests: tries that nobody waits for, and so nobody limits */
#define LOG_PAUSE_MS 10000
#define UID_BYTES 32           /* are paid for each uid beside its text: short ones take as long */

struct wk_source_entry {
    struct wk_map_entry entry;
    struct wk_list lru;  /* pool.lru */
    struct wk_list asked; /* wk_source.asked while a request is under way, by deadline */
    struct wk_source_request *request;
    uint64_t deadline_ms;
    void *value;
    size_t bytes;        /* of the entry with its value */
    uint32_t slot, flags;
    enum wk_class cls;   /* the index of its pool */
    bool have, failed;
    size_t answer_bytes; /* of the last answer; SIZE_MAX: it was too long */
    bool retry;          /* its request counts in wk_source.retries */
    bool changed;        /* the channel was changed while it was asked about */
    uint8_t again;
    uint64_t fresh_until_ms, failed_ms;
    uint64_t answered, failed_at; /* moments; answered 0: not since the channel was changed */
    uint16_t key_n;
    uint8_t key[];       /* cmd, type, id */
};

/* Entries that push each other out. */
struct pool {
    struct wk_list lru; /* oldest first */
    size_t bytes;       /* its part of wk_source_shared.bytes */
};

struct wk_source {
    struct wk_source_options opt;
    struct wk_map entries;
    struct pool pools[WK_UID_CLASSES];
    struct wk_list asked;
    struct wk_list line; /* requests not sent yet */
    uint32_t out, out_of[WK_UID_CLASSES], retries;
    uint64_t moment;
    struct wk_source_counts counts;
    uint64_t log_after_ms, unlogged;
};

enum { ANSWERED, FAILED, TIMED_OUT };
enum { HIT, MISS, STALE };

static void datasource_put_count(uint64_t *c, uint64_t v)
{
    __atomic_store_n(c, v, __ATOMIC_RELAXED);
}

/* ---- entries --------------------------------------------------------------------------------- */

static wkim_slice datasource_make_key(uint8_t *room, const struct wk_source_question *q)
{
    room[0] = q->cmd;
    room[1] = q->type;
    if (q->id.n)
        memcpy(room + 2, q->id.p, q->id.n);
    return wk_slice(room, q->id.n + 2);
}

static struct wk_source_question datasource_question_of(const struct wk_source_entry *e)
{
    return (struct wk_source_question){.cmd = e->key[0],
                                       .type = e->key[1],
                                       .slot = e->slot,
                                       .id = wk_slice(e->key + 2, (size_t)e->key_n - 2)};
}

static struct wk_source_entry *datasource_find(const struct wk_source *s,
                                               const struct wk_source_question *q)
{
    uint8_t room[2 + 2 * WK_ID_BYTES_MAX];

    if (q->id.n > 2 * WK_ID_BYTES_MAX)
        return NULL;
    struct wk_map_entry *m = wk_map_get(&s->entries, datasource_make_key(room, q));
    return m ? WK_CONTAINER(m, struct wk_source_entry, entry) : NULL;
}

static void datasource_count_bytes(struct wk_source *s, struct wk_source_entry *e, size_t bytes)
{
    atomic_fetch_add_explicit(&s->opt.shared->bytes[e->cls], bytes - e->bytes,
                              memory_order_relaxed);
    s->pools[e->cls].bytes += bytes - e->bytes;
    e->bytes = bytes;
}

static size_t datasource_own_bytes(const struct wk_source_entry *e)
{
    return sizeof(*e) + e->key_n;
}

static void datasource_remove_entry(struct wk_source *s, struct wk_source_entry *e)
{
    if (e->request)
        e->request->entry = NULL;
    s->retries -= e->retry;
    datasource_count_bytes(s, e, 0);
    wk_map_remove(&s->entries, &e->entry);
    wk_list_remove(&e->lru);
    wk_list_remove(&e->asked);
    s->opt.ops.unref(e->value);
    wk_free(e);
    datasource_put_count(&s->counts.entries, s->entries.count);
}

static wkim_slice datasource_channel_of(const struct wk_source_entry *e)
{
    return wk_slice(e->key + 1, (size_t)e->key_n - 1);
}

static bool datasource_channel_waits(const struct wk_source *s, const struct wk_source_entry *e)
{
    struct wk_source_question q = datasource_question_of(e);

    for (q.cmd = 0; q.cmd < WK_SOURCE_CMDS; q.cmd++) {
        const struct wk_source_entry *other = datasource_find(s, &q);
        if (other && other->request)
            return true;
    }
    return false;
}

/* A SEND needs all answers about its channel at once.  So those of the channel that was used last
 * stay, whatever their size, and those of one that waits for another. */
static void datasource_trim(struct wk_source *s, const struct wk_source_entry *keep)
{
    const uint32_t share = s->opt.quotas[keep->cls].source_cache_share;
    const size_t max = wk_quota_share(s->opt.bytes_max, share);
    const _Atomic size_t *all = &s->opt.shared->bytes[keep->cls];
    struct pool *pool = &s->pools[keep->cls];
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &pool->lru)
    {
        struct wk_source_entry *e = WK_CONTAINER(it, struct wk_source_entry, lru);
        if (atomic_load_explicit(all, memory_order_relaxed) <= max ||
            pool->bytes <= wk_quota_share(s->opt.bytes_always, share))
            return;
        if (e->request || wk_slice_eq(datasource_channel_of(e), datasource_channel_of(keep)) ||
            datasource_channel_waits(s, e))
            continue;
        datasource_remove_entry(s, e);
        wk_count(&s->counts.evicted, 1);
    }
}

/* A class with a share of the cache refreshes only its own entries; others take them over. */
static void datasource_use(struct wk_source *s, struct wk_source_entry *e, enum wk_class cls)
{
    const size_t bytes = e->bytes;

    if (cls != e->cls && s->opt.quotas[cls].source_cache_share)
        return;
    wk_list_remove(&e->lru);
    wk_list_push(&s->pools[cls].lru, &e->lru);
    if (cls == e->cls)
        return;
    datasource_count_bytes(s, e, 0);
    e->cls = cls;
    datasource_count_bytes(s, e, bytes);
    datasource_trim(s, e);
}

static struct wk_source_entry *datasource_entry_get(struct wk_source *s,
                                                    const struct wk_source_question *q)
{
    struct wk_source_entry *e = datasource_find(s, q);

    if (e) {
        datasource_use(s, e, q->cls);
        return e;
    }
    e = wk_calloc(1, sizeof(*e) + q->id.n + 2);
    if (!e)
        return NULL;
    e->slot = q->slot;
    e->cls = q->cls;
    e->key_n = (uint16_t)(q->id.n + 2);
    wk_list_init(&e->lru);
    wk_list_init(&e->asked);
    if (wk_map_put(&s->entries, &e->entry, datasource_make_key(e->key, q)) != WKIM_OK) {
        wk_free(e);
        return NULL;
    }
    wk_list_push(&s->pools[e->cls].lru, &e->lru);
    datasource_count_bytes(s, e, datasource_own_bytes(e));
    datasource_put_count(&s->counts.entries, s->entries.count);
    datasource_trim(s, e);
    return e;
}

/* ---- the budget of a class ------------------------------------------------------------------- */

uint64_t wk_source_ready_ms(const struct wk_source *s, enum wk_class cls)
{
    return wk_bucket_debt(&s->opt.shared->answers[cls], WK_BURST_US) / 1000;
}

static void datasource_pay(struct wk_source *s, const struct wk_source_request *r, uint64_t now_ms)
{
    const uint64_t bytes =
        r->code == WKIM_ETOOBIG ? r->answer_max : r->answer_bytes + (uint64_t)r->n * UID_BYTES;

    wk_bucket_charge(&s->opt.shared->answers[r->quota->cls], now_ms * 1000,
                     wk_bucket_cost(bytes, r->quota->source_bytes_per_s));
}

/* Applies the quota to r, about e.  False: it may not be asked now.  A SEND that has begun to
 * ask may go on a little beyond the budget. */
static bool datasource_limit(struct wk_source *s, struct wk_source_request *r,
                             const struct wk_source_entry *e, uint64_t now_ms)
{
    const struct wk_quota *quota = r->quota;

    if (now_ms + WK_BURST_US / 1000 < wk_source_ready_ms(s, quota->cls))
        return false;
    if (wk_quota_exceeds(e->answer_bytes, quota->source_answer_bytes))
        return r->alone = !atomic_exchange(&s->opt.shared->long_answer, true);
    r->answer_max = wk_quota_clamp(r->answer_max, quota->source_answer_bytes);
    return true;
}

static void datasource_end_long(struct wk_source *s, struct wk_source_request *r)
{
    if (r->alone)
        atomic_store(&s->opt.shared->long_answer, false);
    r->alone = false;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void datasource_request_free(struct wk_source *s, struct wk_source_request *r)
{
    datasource_end_long(s, r);
    wk_buf_fini(&r->body);
    s->opt.ops.unref(r->value);
    wk_free(r);
}

void wk_source_fail(struct wk_source_request *r, int code, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(r->why, sizeof(r->why), fmt, ap);
    va_end(ap);
    r->code = code;
}

static void datasource_send(struct wk_source *s, struct wk_source_request *r, uint64_t now_ms)
{
    s->out++;
    s->out_of[r->quota->cls]++;
    datasource_put_count(&s->counts.out, s->out);
    r->sent_ms = now_ms;
    s->opt.ops.send(s->opt.user, r);
}

/* Half of the places are the users', however many requests other classes have. */
static bool datasource_has_place(const struct wk_source *s)
{
    return s->out < s->opt.out_max || 2 * s->out_of[WK_CLASS_USER] < s->opt.out_max;
}

static void datasource_pump(struct wk_source *s, uint64_t now_ms)
{
    struct wk_list *n;

    while (datasource_has_place(s) && (n = wk_list_pop(&s->line)))
        datasource_send(s, WK_CONTAINER(n, struct wk_source_request, link), now_ms);
}

static void datasource_wake_next(struct wk_source *s)
{
    if (!wk_list_empty(&s->asked))
        s->opt.ops.wake(s->opt.user,
                        WK_CONTAINER(s->asked.next, struct wk_source_entry, asked)->deadline_ms);
}

/* WKIM_OK, WKIM_ENOMEM, or WKIM_EBUSY if the class is over its quota. */
static int datasource_ask(struct wk_source *s, struct wk_source_entry *e, enum wk_class cls,
                          uint64_t now_ms)
{
    struct wk_source_question q = datasource_question_of(e);
    struct wk_source_request *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    r->quota = &s->opt.quotas[cls];
    r->answer_max = s->opt.answer_max;
    if (r->quota->source_bytes_per_s && !datasource_limit(s, r, e, now_ms)) {
        datasource_request_free(s, r);
        return WKIM_EBUSY;
    }
    wk_source_request_text(&r->body, &q);
    if (r->body.oom) {
        datasource_request_free(s, r);
        return WKIM_ENOMEM;
    }
    wk_list_init(&r->link);
    r->cmd = q.cmd;
    r->slot = q.slot;
    wk_source_fail(r, WKIM_EIO, "it was not answered");
    r->entry = e;
    e->request = r;
    e->changed = false;
    e->deadline_ms = now_ms + s->opt.timeout_ms;
    wk_list_push(&s->asked, &e->asked);
    if (r->quota->source_request_share)
        datasource_send(s, r, now_ms);
    else
        wk_list_push(&s->line, &r->link);
    datasource_pump(s, now_ms);
    datasource_wake_next(s);
    return WKIM_OK;
}

/* The first failure is logged at once, later ones once per pause with their number. */
static void datasource_say(struct wk_source *s, const struct wk_source_question *q,
                           const char *event, int status, const char *why, uint64_t now_ms)
{
    char id[160], reason[2 * WK_SOURCE_WHY_BYTES];

    if (now_ms < s->log_after_ms) {
        s->unlogged++;
        return;
    }
    (void)wk_log_quote(id, sizeof(id), q->id.p, q->id.n);
    (void)wk_log_quote(reason, sizeof(reason), why, strlen(why));
    wk_log(s->opt.log, WK_LOG_WARN, "hook", event,
           "key=datasource.addr url=\"%s\" cmd=%s channel=%s type=%u status=%d reason=%s "
           "unlogged=%llu",
           s->opt.address, wk_source_cmd_name(q->cmd), id, q->type, status, reason,
           (unsigned long long)s->unlogged);
    s->log_after_ms = now_ms + LOG_PAUSE_MS;
    s->unlogged = 0;
}

/* ---- answers --------------------------------------------------------------------------------- */

static void datasource_release_request(struct wk_source *s, struct wk_source_entry *e)
{
    s->retries -= e->retry;
    e->retry = false;
    e->request = NULL;
    wk_list_remove(&e->asked);
}

/* Nobody takes the answer of e's request any more.  Whether that was sent. */
static bool datasource_abandon(struct wk_source *s, struct wk_source_entry *e)
{
    struct wk_source_request *r = e->request;
    const bool sent = wk_list_empty(&r->link);

    datasource_release_request(s, e);
    r->entry = NULL;
    if (!sent) {
        wk_list_remove(&r->link);
        datasource_request_free(s, r);
    }
    return sent;
}

static void datasource_fail(struct wk_source *s, struct wk_source_entry *e, int status,
                            const char *why, uint64_t now_ms)
{
    struct wk_source_question q = datasource_question_of(e);

    datasource_release_request(s, e);
    e->failed = true;
    e->failed_ms = now_ms;
    e->failed_at = wk_source_mark(s);
    e->again = 0;
    datasource_say(s, &q, "datasource_failed", status, why, now_ms);
    s->opt.ops.answered(s->opt.user, &q);
}

static void datasource_keep(struct wk_source *s, struct wk_source_entry *e,
                            struct wk_source_request *r, uint64_t now_ms)
{
    struct wk_source_question q = datasource_question_of(e);
    bool nobody = q.cmd == WK_SOURCE_SUBSCRIBERS && r->n == 0;

    datasource_release_request(s, e);
    s->opt.ops.unref(e->value);
    e->value = r->value;
    r->value = NULL;
    e->flags = r->flags;
    e->have = true;
    e->failed = false;
    e->again = 0;
    e->answered = wk_source_mark(s);
    e->fresh_until_ms = q.cmd == WK_SOURCE_SYSTEM
                            ? UINT64_MAX
                            : now_ms + (nobody ? s->opt.negative_ms : s->opt.expire_ms);
    datasource_count_bytes(s, e, datasource_own_bytes(e) + r->bytes);
    if (r->skipped) {
        char why[WK_SOURCE_WHY_BYTES];
        (void)snprintf(why, sizeof(why), "%u of %u items cannot be uids and are left out",
                       r->skipped, r->skipped + r->n);
        datasource_say(s, &q, "datasource_items_skipped", r->status, why, now_ms);
    }
    datasource_trim(s, e);
    s->opt.ops.answered(s->opt.user, &q);
}

/* The data source works, but this answer is of no use: who waits for it has to ask again. */
static void datasource_pass(struct wk_source *s, struct wk_source_entry *e)
{
    const struct wk_source_question q = datasource_question_of(e);

    datasource_release_request(s, e);
    e->failed = false;
    e->again = 0;
    s->opt.ops.answered(s->opt.user, &q);
}

static void datasource_take(struct wk_source *s, struct wk_source_entry *e,
                            struct wk_source_request *r, uint64_t now_ms)
{
    const bool cut_short = r->code == WKIM_ETOOBIG && r->answer_max < s->opt.answer_max;

    wk_count(&s->counts.results[r->code == WKIM_OK || cut_short ? ANSWERED : FAILED], 1);
    if (r->code == WKIM_OK || r->code == WKIM_ETOOBIG)
        e->answer_bytes = r->code == WKIM_ETOOBIG ? SIZE_MAX : r->answer_bytes;
    if (cut_short) {
        datasource_pass(s, e);
    } else if (e->changed && e->again < AGAIN_MAX) {
        datasource_release_request(s, e);
        e->again++;
        const int rc = datasource_ask(s, e, r->quota->cls, now_ms);
        if (rc == WKIM_EBUSY)
            datasource_pass(s, e);
        else if (rc != WKIM_OK)
            datasource_fail(s, e, 0, wkim_strerror(rc), now_ms);
    } else if (r->code == WKIM_OK) {
        datasource_keep(s, e, r, now_ms);
    } else {
        datasource_fail(s, e, r->status, r->why, now_ms);
    }
}

void wk_source_answer(struct wk_source *s, struct wk_source_request *r, uint64_t now_ms)
{
    s->out--;
    s->out_of[r->quota->cls]--;
    datasource_put_count(&s->counts.out, s->out);
    wk_histogram_add(&s->counts.time, WK_BOUNDS_SECONDS, (now_ms - r->sent_ms) * 1000);
    datasource_pay(s, r, now_ms);
    datasource_end_long(s, r);
    if (r->entry) /* else it was abandoned */
        datasource_take(s, r->entry, r, now_ms);
    datasource_request_free(s, r);
    datasource_pump(s, now_ms);
    datasource_wake_next(s);
}

void wk_source_run(struct wk_source *s, uint64_t now_ms)
{
    while (!wk_list_empty(&s->asked)) {
        struct wk_source_entry *e = WK_CONTAINER(s->asked.next, struct wk_source_entry, asked);
        if (e->deadline_ms > now_ms)
            break;
        const bool sent = datasource_abandon(s, e);
        wk_count(&s->counts.results[TIMED_OUT], 1);
        datasource_fail(s, e, 0, sent ? "no answer in time" : "too many requests are under way",
                        now_ms);
    }
    datasource_pump(s, now_ms);
    datasource_wake_next(s);
}

uint64_t wk_source_mark(struct wk_source *s)
{
    return ++s->moment;
}

/* ---- questions ------------------------------------------------------------------------------- */

static void datasource_give(struct wk_source *s, const struct wk_source_entry *e,
                            struct wk_source_known *out)
{
    out->value = s->opt.ops.ref(e->value);
    out->flags = e->flags;
}

int wk_source_get(struct wk_source *s, const struct wk_source_question *q, uint64_t since,
                  uint64_t now_ms, struct wk_source_known *out)
{
    struct wk_source_entry *e = q->id.n <= 2 * WK_ID_BYTES_MAX ? datasource_entry_get(s, q) : NULL;

    *out = (struct wk_source_known){0};
    if (!e)
        return WKIM_ENOMEM;
    if (e->have && (now_ms < e->fresh_until_ms || e->answered > since)) {
        wk_count(&s->counts.found[HIT], 1);
        datasource_give(s, e, out);
        return WKIM_OK;
    }
    uint64_t hold = q->cmd == WK_SOURCE_SYSTEM ? 0 : s->opt.negative_ms;
    bool pause = e->failed && (now_ms < e->failed_ms + hold || e->failed_at > since);
    const bool retry = e->failed && e->have;
    pause |= retry && s->retries * RETRIES_SHARE >= s->opt.out_max;
    if (!s->opt.quotas[q->cls].source_answer_bytes && !pause && e->request &&
        e->request->answer_max < s->opt.answer_max)
        (void)datasource_abandon(s, e); /* a user does not wait to see whether it is broken off */
    if (!e->request && !pause) {
        const int rc = datasource_ask(s, e, q->cls, now_ms);
        if (rc != WKIM_OK)
            return rc;
        wk_count(&s->counts.found[MISS], 1);
        e->retry = retry;
        s->retries += retry;
    }
    /* After a failure an older answer is used at once, while the next try is under way. */
    if (retry) {
        wk_count(&s->counts.found[STALE], 1);
        datasource_give(s, e, out);
        return WKIM_OK;
    }
    return e->request ? WKIM_EAGAIN : WKIM_EIO;
}

bool wk_source_peek(struct wk_source *s, const struct wk_source_question *q,
                    struct wk_source_known *out)
{
    const struct wk_source_entry *e = datasource_find(s, q);

    *out = (struct wk_source_known){0};
    if (!e || !e->have)
        return false;
    datasource_give(s, e, out);
    return true;
}

bool wk_source_knows(const struct wk_source *s, const struct wk_source_question *q, uint64_t now_ms)
{
    const struct wk_source_entry *e = datasource_find(s, q);

    return e && (e->request || (e->have && now_ms < e->fresh_until_ms));
}

void wk_source_forget(struct wk_source *s, uint8_t type, wkim_slice id)
{
    for (uint8_t cmd = WK_SOURCE_SUBSCRIBERS; cmd < WK_SOURCE_CMDS; cmd++) {
        struct wk_source_question q = {.cmd = cmd, .type = type, .id = id};
        struct wk_source_entry *e = datasource_find(s, &q);
        if (!e)
            continue;
        e->answered = e->fresh_until_ms = 0;
        e->failed = false;
        e->changed = e->request != NULL;
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_source_new(struct wk_source **out, const struct wk_source_options *opt)
{
    struct wk_source *s = wk_calloc(1, sizeof(*s));
    uint64_t seed = 0;

    if (!s || wk_random_bytes(&seed, sizeof(seed)) != WKIM_OK) {
        wk_free(s);
        return WKIM_ENOMEM;
    }
    s->opt = *opt;
    s->opt.quotas = opt->quotas ? opt->quotas : wk_quotas;
    wk_map_init(&s->entries, seed);
    for (int cls = 0; cls < WK_UID_CLASSES; cls++)
        wk_list_init(&s->pools[cls].lru);
    wk_list_init(&s->asked);
    wk_list_init(&s->line);
    *out = s;
    return WKIM_OK;
}

static void datasource_drop_from(struct wk_source *s, struct pool *pool, uint32_t slot)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &pool->lru)
    {
        struct wk_source_entry *e = WK_CONTAINER(it, struct wk_source_entry, lru);
        if (e->slot != slot || e->key[0] == WK_SOURCE_SYSTEM)
            continue;
        if (e->request)
            (void)datasource_abandon(s, e);
        datasource_remove_entry(s, e);
    }
}

void wk_source_drop_slot(struct wk_source *s, uint32_t slot)
{
    for (int cls = 0; cls < WK_UID_CLASSES; cls++)
        datasource_drop_from(s, &s->pools[cls], slot);
}

void wk_source_free(struct wk_source *s)
{
    struct wk_list *n;

    if (!s)
        return;
    for (struct pool *p = s->pools; p < s->pools + WK_UID_CLASSES; p++) {
        while (!wk_list_empty(&p->lru))
            datasource_remove_entry(s, WK_CONTAINER(p->lru.next, struct wk_source_entry, lru));
    }
    while ((n = wk_list_pop(&s->line)))
        datasource_request_free(s, WK_CONTAINER(n, struct wk_source_request, link));
    wk_map_fini(&s->entries);
    wk_free(s);
}

const struct wk_source_counts *wk_source_counts(const struct wk_source *s)
{
    return &s->counts;
}
