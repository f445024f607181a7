#include "im/channel/expiring.h"

#define CELLS (1U << 18)
#define ROWS_IN_PASSING 64 /* that a read loads if it comes before the retention worker */

/* Both are a route plus one, so that 0 is none. */
struct progress {
    _Atomic uint64_t loaded_for;
    uint64_t begun_for, next_ms;
};

struct im_expiring {
    uint64_t seed;
    pthread_mutex_t lock; /* of begun_for and next_ms */
    struct progress slots[WK_SLOT_COUNT_MAX];
    _Atomic uint32_t cells[CELLS]; /* inverted Unix seconds, so that untouched memory means never */
};

struct loading {
    const struct im *im;
    uint64_t ms;
    uint32_t rows_left;
};

int im_expiring_new(struct im *im, uint64_t seed)
{
    im->expiring = wk_calloc(1, sizeof(*im->expiring));
    if (!im->expiring)
        return WKIM_ENOMEM;
    im->expiring->seed = seed;
    pthread_mutex_init(&im->expiring->lock, NULL);
    return WKIM_OK;
}

void im_expiring_free(struct im *im)
{
    if (im->expiring)
        pthread_mutex_destroy(&im->expiring->lock);
    wk_free(im->expiring);
}

static _Atomic uint32_t *expiring_cell(struct im_expiring *e, const struct wk_channel_key *key,
                                       int which)
{
    const uint64_t hash = wk_hash64(key->id.p, key->id.n, e->seed + key->type);

    return &e->cells[(hash >> (32 * which)) % CELLS];
}

void im_expiring_add(const struct im *im, const struct wk_channel_key *key, uint64_t expires_ms)
{
    const uint32_t value = expires_ms / 1000 < UINT32_MAX ? ~(uint32_t)(expires_ms / 1000) : 1;

    for (int which = 0; which < 2; which++) {
        _Atomic uint32_t *cell = expiring_cell(im->expiring, key, which);
        uint32_t old = atomic_load(cell);

        while (old < value && !atomic_compare_exchange_weak(cell, &old, value))
            continue;
    }
}

/* Stops only where the time changes, so that a time is enough to resume. */
static int expiring_take_row(void *arg, wkim_slice row_key, wkim_slice value)
{
    struct loading *l = arg;
    struct wk_cursor c = wk_cursor(row_key);
    struct wk_channel_key key;
    const uint64_t before = l->ms;
    (void)value;

    l->ms = wk_cursor_u64(&c);
    if (!l->rows_left && l->ms != before)
        return 1;
    l->rows_left -= l->rows_left > 0;
    im_channel_key_decode(&c, &key);
    if (!c.bad)
        im_expiring_add(l->im, &key, l->ms);
    return 0;
}

int im_expiring_load(const struct im *im, uint32_t slot, uint32_t rows)
{
    struct progress *p = &im->expiring->slots[slot];
    struct loading l = { .im = im, .rows_left = rows };
    uint16_t leader;
    const uint64_t route = wk_cluster_route(im->opt.cluster, slot, &leader) + 1;

    if (atomic_load(&p->loaded_for) == route)
        return 0;
    pthread_mutex_lock(&im->expiring->lock);
    if (p->begun_for < route) {
        p->begun_for = route;
        p->next_ms = 0;
    }
    const uint64_t from = htobe64(p->next_ms);
    pthread_mutex_unlock(&im->expiring->lock);
    const int rc = wk_row_scan(wk_cluster_store(im->opt.cluster), slot, IM_TABLE_EXPIRY, WK_LIT(""),
                               wk_slice(&from, sizeof(from)), expiring_take_row, &l);
    pthread_mutex_lock(&im->expiring->lock);
    if (p->begun_for == route && rc == 0)
        atomic_store(&p->loaded_for, route);
    if (p->begun_for == route && rc == 1 && l.ms > p->next_ms)
        p->next_ms = l.ms;
    pthread_mutex_unlock(&im->expiring->lock);
    return rc;
}

uint64_t im_expiring_from(const struct im_slot *is, const struct wk_channel_key *key)
{
    if (im_expiring_load(is->im, wk_slot_id(is->slot), ROWS_IN_PASSING) != 0)
        return 0;
    const uint32_t a = atomic_load(expiring_cell(is->im->expiring, key, 0));
    const uint32_t b = atomic_load(expiring_cell(is->im->expiring, key, 1));

    return a && b ? (uint64_t)(UINT32_MAX - (a < b ? a : b)) * 1000 : UINT64_MAX;
}
