#include "outbound/names.h"

#include <pthread.h>
#include <stdio.h>

#include "base/error.h"
#include "base/mem.h"
#include "link/resolve.h"

#define NAMES_MAX 256 /* of under 1 KiB each */
#define REFRESH_MS 5000
#define FRESH_MS 60000   /* an older answer is used only if DNS fails or is slow */
#define KEEP_MS 86400000 /* while DNS fails */
#define RETRY_MS 100u    /* doubles: the system's resolver takes seconds to repeat a lost query */
#define LOOKUPS_MAX 5    /* of one name at a time */

struct name {
    struct wk_names *owner;
    char authority[WK_NAME_BYTES];
    struct wk_peer_address addresses[WK_DIAL_ADDRESSES];
    uint32_t n, lookups;
    uint32_t n_known; /* of the last answer, also after it has expired and n is 0 */
    uint64_t asked_ms, answered_ms, failed_ms;
    uint64_t resumed_ms; /* when it was asked for after a pause of FRESH_MS */
    uint64_t retired_ms; /* when an answer last lacked an address of the one before */
};

struct wk_names {
    struct wk_resolver *resolver;
    pthread_mutex_t lock; /* not held while the resolver is called */
    struct name *all[NAMES_MAX];
};

struct wk_names *wk_names_new(void)
{
    struct wk_names *names = wk_calloc(1, sizeof(*names));

    if (!names || wk_resolver_new(&names->resolver) != WKIM_OK) {
        wk_free(names);
        return NULL;
    }
    pthread_mutex_init(&names->lock, NULL);
    return names;
}

void wk_names_free(struct wk_names *names)
{
    if (!names)
        return;
    wk_resolver_free(names->resolver);
    for (size_t i = 0; i < NAMES_MAX; i++)
        wk_free(names->all[i]);
    pthread_mutex_destroy(&names->lock);
    wk_free(names);
}

/* When the table is full, a new name replaces the one that has been idle longest. */
static struct name *names_entry(struct wk_names *names, const char *authority)
{
    struct name *spare = NULL, **at = names->all;

    for (; at < names->all + NAMES_MAX && *at; at++) {
        if (strcmp((*at)->authority, authority) == 0)
            return *at;
        if (!(*at)->lookups && (!spare || (*at)->asked_ms < spare->asked_ms))
            spare = *at;
    }
    if (at < names->all + NAMES_MAX)
        spare = *at = wk_malloc(sizeof(*spare));
    if (spare) {
        *spare = (struct name){ .owner = names };
        (void)snprintf(spare->authority, sizeof(spare->authority), "%s", authority);
    }
    return spare;
}

static bool names_contains(const struct wk_peer_address *list, uint32_t n,
                           const struct wk_peer_address *a)
{
    for (uint32_t i = 0; i < n; i++)
        if (list[i].n == a->n && memcmp(list[i].bytes, a->bytes, a->n) == 0)
            return true;
    return false;
}

static void names_answer(void *user, const struct wk_peer_address *found, uint32_t n)
{
    struct name *e = user;
    pthread_mutex_t *lock = &e->owner->lock;

    pthread_mutex_lock(lock);
    e->lookups--;
    if (n) {
        for (uint32_t i = 0; i < e->n_known; i++)
            if (!names_contains(found, n, &e->addresses[i]))
                e->retired_ms = wk_now_ms();
        e->n_known = n;
        memcpy(e->addresses, found, n * sizeof(*found));
        e->answered_ms = wk_now_ms();
    } else {
        e->failed_ms = wk_now_ms();
    }
    if (n || e->failed_ms > e->answered_ms + (found ? KEEP_MS : FRESH_MS))
        e->n = n;
    pthread_mutex_unlock(lock);
}

static bool names_lookup_is_due(const struct name *e, uint64_t now)
{
    return e->lookups < LOOKUPS_MAX &&
           now >= e->asked_ms + (e->n ? REFRESH_MS : RETRY_MS << e->lookups);
}

static bool names_worth_waiting(const struct name *e, uint64_t now, uint64_t timeout_ms)
{
    const uint64_t waited = now - e->resumed_ms;

    return !e->n || (e->answered_ms < e->resumed_ms && waited < timeout_ms / 4 &&
                     waited < WK_DIAL_RESOLVE_KNOWN_US / 1000);
}

int wk_names_find(struct wk_names *names, const char *authority, uint64_t since_ms,
                  uint64_t timeout_ms, struct wk_peer_address out[WK_DIAL_ADDRESSES])
{
    struct wk_peer_address found[WK_DIAL_ADDRESSES];
    uint32_t n;
    int rc = 0;

    pthread_mutex_lock(&names->lock);
    const uint64_t now = wk_now_ms();
    struct name *e = names_entry(names, authority);
    const bool ask = e && names_lookup_is_due(e, now);

    if (ask) {
        if (now > e->asked_ms + FRESH_MS)
            e->resumed_ms = now;
        e->asked_ms = now;
        e->lookups++;
    }
    if (e && e->lookups && e->failed_ms < since_ms && names_worth_waiting(e, now, timeout_ms)) {
        rc = WKIM_EAGAIN;
    } else if (e) {
        memcpy(out, e->addresses, e->n * sizeof(*out));
        rc = (int)e->n;
    }
    pthread_mutex_unlock(&names->lock);
    if (ask && wk_resolve(names->resolver, NULL, wk_str(authority), found, &n, e, names_answer))
        names_answer(e, found, n);
    return rc;
}

uint64_t wk_names_retired_ms(struct wk_names *names, const char *authority)
{
    struct wk_peer_address found[WK_DIAL_ADDRESSES];

    (void)wk_names_find(names, authority, 0, 0, found);
    pthread_mutex_lock(&names->lock);
    const struct name *e = names_entry(names, authority);
    const uint64_t retired_ms = e ? e->retired_ms : 0;

    pthread_mutex_unlock(&names->lock);
    return retired_ms;
}
