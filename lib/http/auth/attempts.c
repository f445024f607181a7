#include "http/auth/attempts.h"

#include <string.h>
#include <sys/random.h>

#define MINUTE_S 60

void wk_attempts_init(struct wk_attempts *a)
{
    memset(a, 0, sizeof(*a));
    pthread_mutex_init(&a->lock, NULL);
    /* Without randomness an attacker could choose names that share a counter with others, nothing
     * worse. */
    if (getrandom(&a->key, sizeof(a->key), 0) != (ssize_t)sizeof(a->key))
        a->key = (uint64_t)(uintptr_t)a;
}

void wk_attempts_fini(struct wk_attempts *a)
{
    pthread_mutex_destroy(&a->lock);
}

static uint64_t attempt_hash(uint64_t h, const void *data, size_t n)
{
    const uint8_t *p = data;

    for (size_t i = 0; i < n; i++)
        h = (h ^ p[i]) * 0x100000001b3u;
    h ^= h >> 32;
    return h * 0x9e3779b97f4a7c15u;
}

static struct wk_attempts_door *attempt_door(struct wk_attempts_door *doors, uint64_t h,
                                             int64_t now_s)
{
    struct wk_attempts_door *d = &doors[(h >> 32) % WK_ATTEMPTS_DOORS];

    if (now_s - d->since_s >= MINUTE_S || now_s < d->since_s)
        *d = (struct wk_attempts_door){.since_s = now_s};
    return d;
}

struct keys {
    uint64_t address, account, both;
    int known;
};

static struct keys attempt_keys_of(const struct wk_attempts *a, const char *address,
                                   wkim_slice account)
{
    struct keys k = { .address = attempt_hash(a->key, address, strlen(address)),
                      .account = attempt_hash(a->key, account.p, account.n) };

    k.both = attempt_hash(k.address, account.p, account.n) | 1;
    k.known = a->known[(k.both >> 32) % WK_ATTEMPTS_DOORS] == k.both;
    return k;
}

/* Wrong ones of a known pair are counted apart from those of its address. */
static struct wk_attempts_door *attempt_own_door(struct wk_attempts *a, const struct keys *k,
                                                 int64_t now_s)
{
    return attempt_door(a->addresses, k->known ? k->both : k->address, now_s);
}

int wk_attempts_take(struct wk_attempts *a, const char *address, wkim_slice account, int64_t now_s)
{
    pthread_mutex_lock(&a->lock);
    struct keys k = attempt_keys_of(a, address, account);
    struct wk_attempts_door *own = attempt_own_door(a, &k, now_s);
    struct wk_attempts_door *all = attempt_door(a->accounts, k.account, now_s);
    int open = own->wrong < WK_ATTEMPTS_ADDRESS &&
               (k.known || all->wrong < WK_ATTEMPTS_ACCOUNT || all->last_s != now_s);

    if (open) {
        own->wrong++;
        all->wrong += !k.known;
        all->last_s = now_s;
    }
    pthread_mutex_unlock(&a->lock);
    return open;
}

void wk_attempts_right(struct wk_attempts *a, const char *address, wkim_slice account)
{
    pthread_mutex_lock(&a->lock);
    struct keys k = attempt_keys_of(a, address, account);
    struct wk_attempts_door *own = &a->addresses[((k.known ? k.both : k.address) >> 32) %
                                                 WK_ATTEMPTS_DOORS];
    struct wk_attempts_door *all = &a->accounts[(k.account >> 32) % WK_ATTEMPTS_DOORS];

    own->wrong -= own->wrong > 0;
    all->wrong -= all->wrong > 0 && !k.known;
    a->known[(k.both >> 32) % WK_ATTEMPTS_DOORS] = k.both;
    pthread_mutex_unlock(&a->lock);
}
