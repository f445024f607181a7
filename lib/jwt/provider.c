#include "jwt/provider.h"

#include <stdio.h>
#include <strings.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/mem.h"

/* Anybody can present unknown keys, so fetches are limited to one for each interval.  Only a key
 * that is seen for the first time may borrow from the following intervals. */
#define INTERVAL_MS 5000
#define BORROW_MS (UINT64_C(3) * INTERVAL_MS)
#define MISSES 1024

struct wk_jwt_provider {
    pthread_rwlock_t keys_lock;
    struct wk_jwt_keyset set;
    uint64_t generation;
    unsigned algorithms;
    uint64_t seed;

    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t changed;
    uint64_t begun, ended, succeeded; /* numbers of fetches, from 1 */
    uint64_t due_ms, period_ms;
    uint64_t spent_until_ms; /* each fetch adds an interval */
    bool stopped;
    char problem[WK_JWT_PROBLEM_BYTES];
    struct miss {
        uint64_t hash;
        uint64_t fetch; /* the first that began after the key was seen */
    } misses[MISSES];
};

bool wk_jwt_is_url(const char *location)
{
    return strncasecmp(location, "https://", 8) == 0 || strncasecmp(location, "http://", 7) == 0;
}

struct wk_jwt_provider *wk_jwt_provider_new(bool from_url)
{
    struct wk_jwt_provider *p = wk_calloc(1, sizeof(*p));

    if (!p)
        return NULL;
    /* A stream of logins must not keep new keys out. */
#ifdef __GLIBC__
    p->keys_lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
#else
    p->keys_lock = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
#endif
    pthread_mutex_init(&p->lock, NULL);
    wk_cond_init(&p->changed);
    p->algorithms = from_url ? WK_JWT_PUBLIC : WK_JWT_PUBLIC | WK_JWT_HMAC;
    p->due_ms = UINT64_MAX;
    (void)wk_random_bytes(&p->seed, sizeof(p->seed));
    return p;
}

void wk_jwt_provider_free(struct wk_jwt_provider *p)
{
    if (!p)
        return;
    wk_jwt_keyset_fini(&p->set);
    pthread_cond_destroy(&p->changed);
    pthread_mutex_destroy(&p->lock);
    pthread_rwlock_destroy(&p->keys_lock);
    wk_free(p);
}

int wk_jwt_provider_verify(struct wk_jwt_provider *p, const struct wk_jwt *token)
{
    pthread_rwlock_rdlock(&p->keys_lock);
    const int rc = wk_jwt_verify(token, p->set.keys, p->set.n);
    pthread_rwlock_unlock(&p->keys_lock);
    return rc;
}

uint64_t wk_jwt_provider_generation(struct wk_jwt_provider *p)
{
    pthread_rwlock_rdlock(&p->keys_lock);
    const uint64_t generation = p->generation;
    pthread_rwlock_unlock(&p->keys_lock);
    return generation;
}

json_t *wk_jwt_provider_report(struct wk_jwt_provider *p, uint64_t now_ms)
{
    pthread_rwlock_rdlock(&p->keys_lock);
    json_t *report = wk_jwt_keyset_report(&p->set, now_ms);
    pthread_rwlock_unlock(&p->keys_lock);
    return report;
}

static void provider_fetch_by(struct wk_jwt_provider *p, uint64_t at_ms)
{
    if (at_ms < p->due_ms) {
        p->due_ms = at_ms;
        pthread_cond_signal(&p->changed);
    }
}

static enum im_refusal provider_await(struct wk_jwt_provider *p, uint64_t hash)
{
    struct miss *m = &p->misses[hash % MISSES];

    if (!m->fetch || m->hash != hash)
        *m = (struct miss){ hash, p->begun + 1 };
    if (p->ended >= m->fetch) {
        provider_fetch_by(p, p->spent_until_ms); /* the key may be published late */
        return p->succeeded >= m->fetch ? IM_PERMITTED : IM_REFUSED_JWT_PROVIDER;
    }
    if (p->begun < m->fetch)
        provider_fetch_by(p, p->spent_until_ms > BORROW_MS ? p->spent_until_ms - BORROW_MS : 0);
    return p->begun > p->ended || p->due_ms <= wk_now_ms() ? IM_REFUSED_JWT_PENDING
                                                           : IM_REFUSED_JWT_PROVIDER;
}

enum im_refusal wk_jwt_provider_miss(struct wk_jwt_provider *p, const struct wk_jwt *token,
                                     bool id_is_known)
{
    const wkim_slice name = token->id ? wk_str(token->id) : token->text;
    const uint64_t hash = wk_hash64(name.p, name.n, p->seed);
    enum im_refusal why = IM_PERMITTED;

    if (!(token->algorithm & p->algorithms))
        return why;
    pthread_mutex_lock(&p->lock);
    if (id_is_known) /* nearly always a forgery, but a new key may have the old id */
        provider_fetch_by(p, p->spent_until_ms);
    else
        why = provider_await(p, hash);
    pthread_mutex_unlock(&p->lock);
    return why;
}

bool wk_jwt_provider_problem(struct wk_jwt_provider *p, char *text, size_t cap)
{
    pthread_mutex_lock(&p->lock);
    (void)snprintf(text, cap, "%s", p->problem);
    pthread_mutex_unlock(&p->lock);
    return *text;
}

void wk_jwt_provider_refresh(struct wk_jwt_provider *p, uint64_t period_ms)
{
    pthread_mutex_lock(&p->lock);
    p->period_ms = period_ms;
    p->spent_until_ms = 0;
    provider_fetch_by(p, 0);
    pthread_mutex_unlock(&p->lock);
}

void wk_jwt_provider_stop(struct wk_jwt_provider *p)
{
    pthread_mutex_lock(&p->lock);
    p->stopped = true;
    pthread_cond_signal(&p->changed);
    pthread_mutex_unlock(&p->lock);
}

bool wk_jwt_provider_begin(struct wk_jwt_provider *p)
{
    pthread_mutex_lock(&p->lock);
    while (!p->stopped && wk_now_ms() < p->due_ms) {
        if (p->due_ms == UINT64_MAX)
            pthread_cond_wait(&p->changed, &p->lock);
        else
            (void)wk_cond_wait_until(&p->changed, &p->lock, p->due_ms);
    }
    const uint64_t now = wk_now_ms();
    const bool running = !p->stopped;

    p->begun++;
    p->spent_until_ms = (p->spent_until_ms > now ? p->spent_until_ms : now) + INTERVAL_MS;
    p->due_ms = now + p->period_ms;
    pthread_mutex_unlock(&p->lock);
    return running;
}

void wk_jwt_provider_end(struct wk_jwt_provider *p, struct wk_jwt_keyset *keys, const char *problem)
{
    if (keys->n) {
        pthread_rwlock_wrlock(&p->keys_lock);
        const struct wk_jwt_keyset old = p->set;
        p->set = *keys;
        *keys = old;
        p->generation++;
        pthread_rwlock_unlock(&p->keys_lock);
    }
    wk_jwt_keyset_fini(keys);
    pthread_mutex_lock(&p->lock);
    p->ended = p->begun;
    if (*problem)
        provider_fetch_by(p, wk_now_ms() + INTERVAL_MS);
    else
        p->succeeded = p->ended;
    (void)snprintf(p->problem, sizeof(p->problem), "%s", problem);
    pthread_mutex_unlock(&p->lock);
}
