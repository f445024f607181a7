#include "store/damage.h"
#include <errno.h>
#include "store/rocks_compactor.h"
#include "store/rocks_options.h"
#include "store/row_cache.h"

int wk_damage_note(struct wk_damage *d, int rc)
{
    if (rc != WKIM_ECORRUPT)
        return rc;
    const uint64_t table = wk_rocks_take_failed_table();
    uint64_t none = 0;

    *d->found = true;
    if (table)
        d->suspect = table;
    else
        atomic_compare_exchange_strong(&d->suspect, &none, WK_TABLE_UNNAMED);
    return rc;
}

bool wk_damage_lost_since(const struct wk_damage *d, uint32_t losses, wkim_slice key)
{
    const uint32_t slot = key.n < 2 ? 0 : (uint32_t)key.p[0] << 8 | key.p[1];

    return d->lost_at[slot < WK_SLOT_COUNT_MAX ? slot : WK_SLOT_COUNT_MAX] > losses;
}

const char *wk_store_dir(const struct wk_store *s)
{
    return s->dir;
}

uint64_t wk_store_take_suspect(struct wk_store *s)
{
    return atomic_exchange(&s->damage->suspect, 0);
}

void wk_store_set_damaged(struct wk_store *s, bool damaged)
{
    s->damaged = damaged;
}

uint64_t wk_table_before(struct wk_store *s, uint64_t table)
{
    return wk_rocks_table_before(s->damage->db, table);
}

static int damage_result(struct wk_store *s, uint64_t table, char *text)
{
    if (!text)
        return WKIM_OK;
    int rc = wk_rocks_code_of(text);

    if (rc == WKIM_EIO && !strstr(text, strerror(EIO)))
        rc = WKIM_EAGAIN; /* cancelled, or out of descriptors */
    rocksdb_free(text);
    return wk_table_before(s, table + 1) == table ? rc : WKIM_ENOTFOUND;
}

int wk_table_check(struct wk_store *s, uint64_t table, const struct wk_table_pace *pace,
                   struct wk_gaps *gaps)
{
    return damage_result(s, table, wk_rocks_table_check(s->damage->db, table, pace, gaps));
}

int wk_table_rewrite(struct wk_store *s, uint64_t table, const struct wk_gaps *gaps,
                     _Atomic bool *cancel)
{
    struct wk_damage *d = s->damage;
    const uint32_t loss = gaps ? ++d->losses : 0;

    for (uint32_t slot = 0; gaps && slot < WK_NODE_ROWS; slot++)
        if (wk_gaps_touch(gaps, slot))
            d->lost_at[slot < WK_SLOT_COUNT_MAX ? slot : WK_SLOT_COUNT_MAX] = loss;
    if (s->row_cache)
        wk_row_cache_suspend(s->row_cache);
    char *failure = wk_compactor_rewrite(d->compactor, table, gaps, (void *)cancel);
    if (s->row_cache)
        wk_row_cache_resume(s->row_cache);
    return damage_result(s, table, failure);
}
