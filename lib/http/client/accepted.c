#include "http/client/accepted.h"

#include <stdatomic.h>
#include <string.h>
#include <wkim/error.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/slice.h"
#include "crypto/crypto.h"

#define SETS 16384
#define WAYS 8

/* Threads may lose or double an entry when they race, which does no harm. */
struct wk_accepted {
    uint8_t key[32];
    _Atomic unsigned turn;                /* picks the entry that a full set gives up */
    _Atomic uint64_t digests[SETS][WAYS]; /* 0: free */
};

int wk_accepted_new(struct wk_accepted **out)
{
    struct wk_accepted *t = wk_calloc(1, sizeof(*t));
    const int rc = t ? wk_random_bytes(t->key, sizeof(t->key)) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        *out = t;
    else
        wk_free(t);
    return rc;
}

void wk_accepted_free(struct wk_accepted *t)
{
    wk_free(t);
}

/* No digest leaves the table, so a secret prefix is key enough. */
uint64_t wk_accepted_digest(const struct wk_accepted *t, wkim_slice uid, uint8_t device_flag,
                            wkim_slice token)
{
    const uint64_t head[] = { uid.n, device_flag };
    const wkim_slice parts[] = { wk_slice(t->key, sizeof(t->key)), wk_slice(head, sizeof(head)),
                                 uid, token };
    uint8_t whole[32];
    uint64_t digest;

    wk_sha256(whole, parts, sizeof(parts) / sizeof(parts[0]));
    memcpy(&digest, whole, sizeof(digest));
    return digest | UINT64_C(1) << 63;
}

static unsigned accepted_find(const _Atomic uint64_t *set, uint64_t digest)
{
    unsigned way = 0;

    while (way < WAYS && atomic_load_explicit(&set[way], memory_order_relaxed) != digest)
        way++;
    return way;
}

bool wk_accepted_has(const struct wk_accepted *t, uint64_t digest)
{
    return accepted_find(t->digests[digest % SETS], digest) < WAYS;
}

void wk_accepted_add(struct wk_accepted *t, uint64_t digest)
{
    _Atomic uint64_t *set = t->digests[digest % SETS];

    if (accepted_find(set, digest) < WAYS)
        return;
    const unsigned way = accepted_find(set, 0);
    atomic_store(&set[way < WAYS ? way : atomic_fetch_add(&t->turn, 1) % WAYS], digest);
}

void wk_accepted_drop(struct wk_accepted *t, uint64_t digest)
{
    for (unsigned way = 0; way < WAYS; way++) {
        uint64_t expected = digest;

        (void)atomic_compare_exchange_strong(&t->digests[digest % SETS][way], &expected, 0);
    }
}
