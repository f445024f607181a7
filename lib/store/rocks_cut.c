/* A snapshot of the rows of one slot. */
#include "store/rocks_options.h"
#include "base/clock.h"
#include "base/mem.h"

#define ITERATOR_MS 2000

/* An iterator is kept with what it has read ahead.  But only briefly, for it keeps all table files
 * of its family, also those that compactions replace. */
struct cut {
    rocksdb_t *db;
    rocksdb_column_family_handle_t **family;
    struct wk_damage *damage;
    uint32_t losses; /* when it was made: a snapshot does not keep the rows of dropped blocks */
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *it[WK_COLUMN_COUNT];
    uint64_t made_ms[WK_COLUMN_COUNT];
    bool scanning[WK_COLUMN_COUNT];
    char hi[2];
};

static int cut_fail(const struct cut *cut, char *text)
{
    const int code = wk_rocks_code_of(text);

    rocksdb_free(text);
    return wk_damage_note(cut->damage, code);
}

static void cut_close(void *self)
{
    struct cut *cut = self;

    for (int c = 0; c < WK_COLUMN_COUNT; c++) {
        if (cut->it[c])
            rocksdb_iter_destroy(cut->it[c]);
    }
    rocksdb_readoptions_destroy(cut->read);
    rocksdb_release_snapshot(cut->db, cut->snapshot);
    wk_free(cut);
}

static rocksdb_iterator_t *cut_iterator(struct cut *cut, enum wk_column c)
{
    const uint64_t now_ms = wk_now_ms();

    for (int i = 0; i < WK_COLUMN_COUNT; i++) {
        if (cut->it[i] && !cut->scanning[i] && now_ms >= cut->made_ms[i] + ITERATOR_MS) {
            rocksdb_iter_destroy(cut->it[i]);
            cut->it[i] = NULL;
        }
    }
    if (!cut->it[c]) {
        cut->it[c] = wk_rocks_iterator(cut->db, cut->read, cut->family[c]);
        cut->made_ms[c] = wk_now_ms();
    }
    return cut->it[c];
}

static int cut_scan(void *self, enum wk_column c, const struct wk_range *range, wk_backend_each fn,
                    void *arg)
{
    struct cut *cut = self;
    int rc = WKIM_OK;
    char *text = NULL;
    size_t kn, vn;

    rocksdb_iterator_t *it = cut_iterator(cut, c);
    cut->scanning[c] = true;
    for (rocksdb_iter_seek(it, (const char *)range->lo.p, range->lo.n);
         rc == WKIM_OK && rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
        const char *k = rocksdb_iter_key(it, &kn);
        if (wk_slice_cmp(wk_slice(k, kn), range->hi) >= 0)
            break;
        const char *v = rocksdb_iter_value(it, &vn);
        rc = fn(arg, wk_slice(k, kn), wk_slice(v, vn));
    }
    cut->scanning[c] = false;
    rocksdb_iter_get_error(it, &text);
    if (text)
        return cut_fail(cut, text);
    return wk_damage_lost_since(cut->damage, cut->losses, range->lo) ? WKIM_ECORRUPT : rc;
}

static int cut_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct cut *cut = self;
    char *text = NULL;
    size_t n = 0;
    char *p =
        rocksdb_get_cf(cut->db, cut->read, cut->family[c], (const char *)key.p, key.n, &n, &text);

    if (text)
        return cut_fail(cut, text);
    const int rc = p ? fn(arg, wk_slice(p, n)) : WKIM_ENOTFOUND;
    rocksdb_free(p);
    return wk_damage_lost_since(cut->damage, cut->losses, key) ? WKIM_ECORRUPT : rc;
}

static const struct wk_backend_ops cut_ops = { .close = cut_close,
                                               .get = cut_get,
                                               .scan = cut_scan };

int wk_rocks_cut(struct wk_store *out, rocksdb_t *db, rocksdb_column_family_handle_t **family,
                 wkim_slice hi, struct wk_damage *damage)
{
    struct cut *cut = wk_calloc(1, sizeof(*cut));

    if (!cut)
        return WKIM_ENOMEM;
    WK_ASSERT(hi.n == sizeof(cut->hi));
    memcpy(cut->hi, hi.p, hi.n);
    cut->db = db;
    cut->family = family;
    cut->damage = damage;
    cut->losses = damage->losses;
    cut->snapshot = rocksdb_create_snapshot(db);
    cut->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(cut->read, cut->snapshot);
    rocksdb_readoptions_set_fill_cache(cut->read, 0);
    rocksdb_readoptions_set_total_order_seek(cut->read, 1);
    rocksdb_readoptions_set_readahead_size(cut->read, 1048576);
    rocksdb_readoptions_set_iterate_upper_bound(cut->read, cut->hi, sizeof(cut->hi));
    out->ops = &cut_ops;
    out->self = cut;
    return WKIM_OK;
}
