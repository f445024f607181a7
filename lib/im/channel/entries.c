#include "im/channel/entries.h"
#include "im/channel/revision.h"

/* Follows the channel in the key of an entry's row.  The name of a bucket has one byte. */
#define ROW_MARK WK_LIT("\xff\xff")

/* ---- in memory ------------------------------------------------------------------------------- */

static size_t entries_count(const struct im_entries *all)
{
    return all->starts.n / sizeof(uint32_t);
}

static uint32_t *entries_starts(const struct im_entries *all)
{
    return (uint32_t *)(void *)all->starts.p;
}

/* i may be the count, for the end of the last one. */
static size_t entries_start(const struct im_entries *all, size_t i)
{
    return i < entries_count(all) ? entries_starts(all)[i] : all->bytes.n;
}

static wkim_slice entries_at(const struct im_entries *all, size_t i)
{
    const size_t start = entries_start(all, i);

    return wk_slice(all->bytes.p + start, entries_start(all, i + 1) - start);
}

/* Whether the user has an entry.  *at is its position, or where it belongs. */
static bool entries_search(const struct im_entries *all, wkim_slice uid, size_t *at)
{
    size_t low = 0, high = entries_count(all);

    while (low < high) {
        struct wk_cursor entry = wk_cursor(entries_at(all, *at = low + (high - low) / 2));
        const int order = wk_slice_cmp(uid, wk_cursor_str(&entry));

        if (!order)
            return true;
        if (order < 0)
            high = *at;
        else
            low = *at + 1;
    }
    *at = low;
    return false;
}

static void entries_note_end(struct im_entries *all, struct im_entry s)
{
    if (s.mute_until && s.mute_until < all->first_end_s)
        all->first_end_s = s.mute_until;
}

/* Adds an entry to the totals, or takes it from them. */
static void entries_tally(struct im_entries *all, struct im_entry s, bool adds)
{
    const size_t bytes = s.uid.n + IM_ENTRY_BYTES;
    size_t *total = s.absent ? &all->staying_out_bytes : &all->members_bytes;

    if (adds)
        entries_note_end(all, s);
    if (s.absent && s.absent != IM_STAYS_OUT)
        return;
    WK_ASSERT(adds || *total >= bytes);
    *total = adds ? *total + bytes : *total - bytes;
}

struct im_entries *im_entries_new(wkim_slice bytes)
{
    struct im_entries *all = wk_calloc(1, sizeof(*all));
    struct wk_cursor c = wk_cursor(bytes);
    struct im_entry s;

    if (!all)
        return NULL;
    all->refs = 1;
    all->first_end_s = UINT64_MAX;
    wk_buf_bytes(&all->bytes, bytes.p, bytes.n);
    for (uint32_t start = 0; im_entry_next(&s, &c); start = (uint32_t)(c.p - bytes.p)) {
        wk_buf_bytes(&all->starts, &start, sizeof(start));
        entries_tally(all, s, true);
    }
    if (!all->bytes.oom && !all->starts.oom)
        return all;
    im_entries_unref(all);
    return NULL;
}

struct im_entries *im_entries_ref(struct im_entries *all)
{
    if (all)
        atomic_fetch_add(&all->refs, 1);
    return all;
}

void im_entries_unref(struct im_entries *all)
{
    if (!all || atomic_fetch_sub(&all->refs, 1) > 1)
        return;
    wk_buf_fini(&all->bytes);
    wk_buf_fini(&all->starts);
    wk_free(all);
}

wkim_slice im_entries_find(const struct im_entries *all, wkim_slice uid)
{
    size_t at;

    return entries_search(all, uid, &at) ? entries_at(all, at) : WK_LIT("");
}

/* Replaces `old` bytes at an offset.  The room has been reserved. */
static void entries_splice(struct wk_buf *b, size_t offset, size_t old, wkim_slice with)
{
    WK_ASSERT(offset + old <= b->n && b->n - old + with.n <= b->cap);
    memmove(b->p + offset + with.n, b->p + offset + old, b->n - offset - old);
    if (with.n)
        memcpy(b->p + offset, with.p, with.n);
    b->n = b->n - old + with.n;
}

/* The index is copied too, because building it costs many times as much. */
static int entries_unshare(struct im_entries **all)
{
    if (atomic_load(&(*all)->refs) == 1)
        return WKIM_OK;
    const struct im_entries *old = *all;
    struct im_entries *copy = im_entries_new(WK_LIT(""));
    if (!copy)
        return WKIM_ENOMEM;
    wk_buf_bytes(&copy->bytes, old->bytes.p, old->bytes.n);
    wk_buf_bytes(&copy->starts, old->starts.p, old->starts.n);
    copy->members_bytes = old->members_bytes;
    copy->staying_out_bytes = old->staying_out_bytes;
    copy->first_end_s = old->first_end_s;
    if (copy->bytes.oom || copy->starts.oom) {
        im_entries_unref(copy);
        return WKIM_ENOMEM;
    }
    im_entries_unref(*all);
    *all = copy;
    return WKIM_OK;
}

int im_entries_set(struct im_entries **shared, wkim_slice uid, wkim_slice entry)
{
    struct im_entry s;
    size_t at;

    if (entries_unshare(shared) != WKIM_OK ||
        wk_buf_reserve(&(*shared)->bytes, entry.n + 1) != WKIM_OK ||
        wk_buf_reserve(&(*shared)->starts, sizeof(uint32_t)) != WKIM_OK)
        return WKIM_ENOMEM;
    struct im_entries *all = *shared;
    const wkim_slice old = entries_search(all, uid, &at) ? entries_at(all, at) : WK_LIT("");
    const uint32_t start = (uint32_t)entries_start(all, at);
    const uint32_t shift = (uint32_t)(entry.n - old.n); /* wraps around if they move down */

    if (old.n && im_entry_decode(&s, old) == WKIM_OK)
        entries_tally(all, s, false);
    if (entry.n && im_entry_decode(&s, entry) == WKIM_OK)
        entries_tally(all, s, true);
    entries_splice(&all->bytes, start, old.n, entry);
    entries_splice(&all->starts, at * sizeof(start), old.n ? sizeof(start) : 0,
                   wk_slice(&start, entry.n ? sizeof(start) : 0));
    uint32_t *starts = entries_starts(all);
    for (size_t i = at + (entry.n != 0), n = entries_count(all); i < n; i++)
        starts[i] += shift;
    return WKIM_OK;
}

bool im_entries_have_ended_mute(struct im_entries *all, uint64_t now_ms)
{
    struct im_entry s;

    if (all->first_end_s > now_ms / 1000)
        return false;
    all->first_end_s = UINT64_MAX; /* the mute that had this end may have been lifted */
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&all->bytes)); im_entry_next(&s, &c);)
        entries_note_end(all, s);
    return all->first_end_s <= now_ms / 1000;
}

/* ---- their rows ------------------------------------------------------------------------------ */

static wkim_slice entries_key(struct wk_key *k, const struct wk_channel_key *key, wkim_slice uid)
{
    (void)im_key_with_name(k, key, ROW_MARK);
    wk_key_tail(k, uid);
    return wk_key_slice(k);
}

static int entries_of_row(struct im_entry *out, wkim_slice row)
{
    struct im_roles roles;
    const bool valid = im_roles_decode(&roles, row) == WKIM_OK && roles.part == IM_ROLES_ENTRY &&
                       im_entry_decode(out, roles.entries) == WKIM_OK;

    return valid ? WKIM_OK : WKIM_ECORRUPT;
}

static int entries_append(void *out, struct im_entry s)
{
    im_entry_encode(out, &s);
    return ((struct wk_buf *)out)->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_entry_rows_get(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                      wkim_slice uid, struct wk_buf *out)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_entry s;
    struct wk_key k;
    int rc = wk_uid_fits(uid)
                 ? wk_row_get(store, slot, IM_TABLE_GROUP, entries_key(&k, key, uid), &row)
                 : WKIM_ENOTFOUND;

    if (rc == WKIM_OK)
        rc = entries_of_row(&s, wk_buf_slice(&row));
    if (rc == WKIM_OK)
        rc = entries_append(out, s);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

struct scan {
    im_entry_each *each;
    void *arg;
};

static int entries_take_row(void *arg, wkim_slice key, wkim_slice row)
{
    const struct scan *scan = arg;
    struct im_entry s;
    const int rc = entries_of_row(&s, row);
    (void)key;

    return rc == WKIM_OK ? scan->each(scan->arg, s) : rc;
}

int im_entry_rows_scan(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                       wkim_slice first, im_entry_each *each, void *arg)
{
    struct wk_key prefix, from;
    const int rc =
        wk_row_scan(store, slot, IM_TABLE_GROUP, entries_key(&prefix, key, WK_LIT("")),
                    entries_key(&from, key, first), entries_take_row, &(struct scan){ each, arg });

    return rc < 0 ? rc : WKIM_OK;
}

int im_entry_rows_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                       struct wk_buf *out)
{
    return im_entry_rows_scan(store, slot, key, WK_LIT(""), entries_append, out);
}

int im_entries_diff(wkim_slice before, wkim_slice after, im_entry_change *each, void *arg)
{
    struct wk_cursor old = wk_cursor(before), new = wk_cursor(after);
    struct im_entry a = { .role = 0 }, b = { .role = 0 };
    bool has_a = im_entry_next(&a, &old), has_b = im_entry_next(&b, &new);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && (has_a || has_b)) {
        const int order = has_a && has_b ? wk_slice_cmp(a.uid, b.uid) : has_b - has_a;

        if (order < 0)
            rc = each(arg, a, (struct im_entry){ .uid = a.uid });
        else if (order > 0)
            rc = each(arg, (struct im_entry){ .uid = b.uid }, b);
        else if (a.role != b.role || a.absent != b.absent || a.mute_until != b.mute_until)
            rc = each(arg, a, b);
        if (order <= 0)
            has_a = im_entry_next(&a, &old);
        if (order >= 0)
            has_b = im_entry_next(&b, &new);
    }
    return rc;
}

struct writing {
    struct wk_txn *txn;
    uint32_t slot;
    const struct wk_channel_key *key;
    struct wk_buf entry, row;
};

static int entries_write_row(void *arg, struct im_entry before, struct im_entry after)
{
    struct writing *w = arg;
    struct wk_key k;
    const wkim_slice key = entries_key(&k, w->key, before.uid);

    if (!after.role) {
        wk_row_delete(w->txn, w->slot, IM_TABLE_GROUP, key);
        return WKIM_OK;
    }
    wk_buf_clear(&w->entry);
    wk_buf_clear(&w->row);
    im_entry_encode(&w->entry, &after);
    im_roles_encode(
        &w->row, &(struct im_roles){ .entries = wk_buf_slice(&w->entry), .part = IM_ROLES_ENTRY });
    if (w->entry.oom || w->row.oom)
        return WKIM_ENOMEM;
    wk_row_put(w->txn, w->slot, IM_TABLE_GROUP, key, wk_buf_slice(&w->row));
    return WKIM_OK;
}

int im_entry_rows_write(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                        wkim_slice before, wkim_slice after)
{
    struct writing w = { .txn = txn, .slot = wk_slot_id(is->slot), .key = key };
    const int rc = im_entries_diff(before, after, entries_write_row, &w);

    wk_buf_fini(&w.entry);
    wk_buf_fini(&w.row);
    return rc;
}
