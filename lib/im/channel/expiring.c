#include "im/channel/expiring.h"

#define CELLS (1U << 17)
#define ROWS_IN_PASSING 64 /* that a read loads if it comes before the retention worker */

/* Two passes run over a slot's index: one to its end, and one that follows the clock. */
enum pass { ALL, DUE, PASSES };

struct progress {
    _Atomic uint64_t loaded_for; /* a route plus one, so that 0 is none; as the next */
    uint64_t begun_for;
    _Atomic uint64_t next_ms[PASSES];
};

struct im_expiring {
    uint64_t seed;
    pthread_mutex_t lock; /* for changes of a progress */
    struct progress slots[WK_SLOT_COUNT_MAX];
    /* The greatest value of the channels that hash to a cell; untouched memory means none.
     * ALL: the inverted expiry times.  DUE: those that have passed. */
    _Atomic uint64_t cells[PASSES][CELLS];
};

struct loading {
    struct im_expiring *filter;
    enum pass pass;
    uint64_t ms, to_ms;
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

static _Atomic uint64_t *expiring_cell(struct im_expiring *e, enum pass pass,
                                       const struct wk_channel_key *key, int which)
{
    const uint64_t hash = wk_hash64(key->id.p, key->id.n, e->seed + key->type);

    return &e->cells[pass][(hash >> (32 * which)) % CELLS];
}

static void expiring_put(struct im_expiring *e, enum pass pass, const struct wk_channel_key *key,
                         uint64_t ms)
{
    const uint64_t value = pass == ALL ? ~ms : ms;

    for (int which = 0; which < 2; which++) {
        _Atomic uint64_t *cell = expiring_cell(e, pass, key, which);
        uint64_t old = atomic_load(cell);

        while (old < value && !atomic_compare_exchange_weak(cell, &old, value))
            continue;
    }
}

static uint64_t expiring_get(struct im_expiring *e, enum pass pass,
                             const struct wk_channel_key *key)
{
    const uint64_t a = atomic_load(expiring_cell(e, pass, key, 0));
    const uint64_t b = atomic_load(expiring_cell(e, pass, key, 1));
    const uint64_t value = a < b ? a : b;

    return pass == ALL ? ~value : value;
}

void im_expiring_add(const struct im_slot *is, const struct wk_channel_key *key,
                     uint64_t expires_ms)
{
    struct im_expiring *e = is->im->expiring;

    expiring_put(e, ALL, key, expires_ms);
    if (expires_ms < atomic_load(&e->slots[wk_slot_id(is->slot)].next_ms[DUE]))
        expiring_put(e, DUE, key, expires_ms); /* imported, or the clock was set back */
}

void im_expiring_reload(const struct im_slot *is)
{
    struct im_expiring *e = is->im->expiring;
    struct progress *p = &e->slots[wk_slot_id(is->slot)];

    pthread_mutex_lock(&e->lock);
    p->loaded_for = p->begun_for = 0;
    pthread_mutex_unlock(&e->lock);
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
    if (l->ms > l->to_ms || (!l->rows_left && l->ms != before))
        return 1;
    l->rows_left -= l->rows_left > 0;
    im_channel_key_decode(&c, &key);
    if (!c.bad)
        expiring_put(l->filter, l->pass, &key, l->ms);
    return 0;
}

/* 0: the pass has reached its end; 1: not; an error. */
static int expiring_advance(const struct im *im, uint32_t slot, enum pass pass, uint32_t rows)
{
    struct progress *p = &im->expiring->slots[slot];
    uint16_t leader;
    const uint64_t route = wk_cluster_route(im->opt.cluster, slot, &leader) + 1;

    if (pass == ALL && atomic_load(&p->loaded_for) == route)
        return 0;
    pthread_mutex_lock(&im->expiring->lock);
    if (p->begun_for < route) {
        p->begun_for = route;
        p->next_ms[ALL] = p->next_ms[DUE] = 0;
    }
    const uint64_t from = htobe64(p->next_ms[pass]);
    pthread_mutex_unlock(&im->expiring->lock);
    struct loading l = { im->expiring, pass, 0, pass == ALL ? UINT64_MAX : im_wall_ms(im), rows };
    const int rc = wk_row_scan(wk_cluster_store(im->opt.cluster), slot, IM_TABLE_EXPIRY, WK_LIT(""),
                               wk_slice(&from, sizeof(from)), expiring_take_row, &l);
    if (rc < 0)
        return rc;
    const bool more = rc == 1 && l.ms <= l.to_ms;
    const uint64_t next_ms = more || pass == ALL ? l.ms : l.to_ms + 1;
    pthread_mutex_lock(&im->expiring->lock);
    if (p->begun_for == route && pass == ALL && !more)
        atomic_store(&p->loaded_for, route);
    if (p->begun_for == route && next_ms > p->next_ms[pass])
        p->next_ms[pass] = next_ms;
    pthread_mutex_unlock(&im->expiring->lock);
    return more;
}

int im_expiring_load(const struct im *im, uint32_t slot, uint32_t rows)
{
    const int rc = expiring_advance(im, slot, ALL, rows);

    return rc == 0 ? expiring_advance(im, slot, DUE, rows) : rc;
}

uint64_t im_expiring_from(const struct im_slot *is, const struct wk_channel_key *key)
{
    if (expiring_advance(is->im, wk_slot_id(is->slot), ALL, ROWS_IN_PASSING) != 0)
        return 0;
    return expiring_get(is->im->expiring, ALL, key);
}

uint64_t im_expiring_latest(const struct im_slot *is, const struct wk_channel_key *key)
{
    return expiring_get(is->im->expiring, DUE, key);
}
