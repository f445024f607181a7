/* The update cursor, reactions and receipts, on a reader thread. */
#include "im/update/update.h"
#include <inttypes.h>
#include <stdio.h>
#include "im/channel/bounds.h"
#include "im/channel/pins.h"
#include "im/channel/revision.h"
#include "im/event/event.h"
#include "im/message/audience.h"
#include "im/update/spelling.h"

#define PAGE_BYTES (8u << 20)
#define SCAN_ROWS_MAX 10000u
#define REACTORS_BYTES (64u << 10) /* more than an event can carry */

struct reading {
    struct im_slot *is;
    struct wk_call *call;
    struct wk_store *store;
    uint32_t slot, scanned, found;
    uint32_t chunk, chunk_left; /* rows that one scan collects */
    struct im_update u;
    struct wk_row_channel channel;
    uint64_t first_seq; /* earlier messages are deleted or hidden */
    size_t prefix_bytes;
    uint64_t last;         /* the scan ends after the key with this number */
    struct wk_buf entries; /* of the scan: (str key after the prefix, str value)* */
    struct wk_buf items, row, scratch;
    uint64_t epoch;
    char cursor[IM_CURSOR_BYTES + 1];
    struct im_pins pins; /* with WKIM_INCLUDE_PINS */
    bool more, reset, pins_changed;
};

static uint64_t read_number(wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    return wk_cursor_u64(&c);
}

static struct im_update_row read_update_row(wkim_slice bytes)
{
    struct im_update_row row;

    (void)im_update_row_decode(&row, bytes); /* no row gives zeros */
    return row;
}

static int read_channel(struct reading *r)
{
    const int rc = wk_channel_get(r->store, r->slot, &r->u.key, &r->channel);

    r->first_seq = r->channel.retained_from ? r->channel.retained_from : 1;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int read_collect(void *arg, wkim_slice key, wkim_slice value)
{
    struct reading *r = arg;
    const wkim_slice rest = wk_slice(key.p + r->prefix_bytes, key.n - r->prefix_bytes);

    if (read_number(rest) > r->last)
        return 1;
    r->more = r->scanned++ == SCAN_ROWS_MAX;
    if (r->more)
        return 1;
    wk_buf_str(&r->entries, rest);
    wk_buf_str(&r->entries, value);
    return r->entries.oom ? WKIM_ENOMEM : --r->chunk_left == 0;
}

/* visit() runs between scans, so that it may read the store; it returns 1 when the page is full.
 * *reached, if given, is set to the number in the key of each visited row. */
static int read_scan(struct reading *r, uint8_t table, wkim_slice prefix, wkim_slice from,
                     int (*visit)(struct reading *r, wkim_slice key, wkim_slice value),
                     uint64_t *reached)
{
    struct wk_key next = { 0 };
    int rc;

    r->prefix_bytes = prefix.n;
    do {
        wkim_slice key = WK_LIT("");

        wk_buf_clear(&r->entries);
        r->chunk_left = r->chunk;
        rc = wk_row_scan(r->store, r->slot, table, prefix, from, read_collect, r);
        for (struct wk_cursor c = wk_cursor(wk_buf_slice(&r->entries));
             rc >= 0 && wk_cursor_left(&c);) {
            key = wk_cursor_str(&c);
            rc = visit(r, key, wk_cursor_str(&c));
            if (rc == 1) {
                r->more = true;
                break;
            }
            if (reached)
                *reached = read_number(key);
        }
        next.n = 0;
        wk_key_tail(&next, prefix);
        wk_key_tail(&next, key);
        wk_key_u8(&next, 0);
        from = wk_key_slice(&next);
        r->chunk *= 2; /* visit() has passed over rows */
    } while (rc >= 0 && !r->more && !r->chunk_left);
    return rc < 0 ? rc : WKIM_OK;
}

/* Counts several spellings of an emoji under the first.  1: done; 0: its stored count will do. */
static int read_spellings(struct reading *r, uint64_t seq, wkim_slice counts, wkim_slice emoji)
{
    struct wk_cursor c = wk_cursor(counts);
    struct im_reactors all = { .per_spelling = SIZE_MAX };
    const bool lists_users = r->u.include & IM_INCLUDE_REACTORS;
    bool mine = false;

    if (im_spelling_next(&c, emoji).p != emoji.p)
        return 1;
    if (!im_spelling_next(&c, emoji).n && !lists_users)
        return 0;
    const int rc = im_reactors_load(&all, r->is, &r->u.key, seq, counts, emoji);
    for (size_t i = 0; i < all.n; i++)
        mine |= wk_slice_eq(all.uids[i], r->u.uid);
    im_row_a(&r->items, emoji, IM_ITEM_REACTION, seq, (uint64_t)all.n << 1 | mine);
    for (size_t i = 0; lists_users && i < all.n; i++)
        im_row_a(&r->items, all.uids[i], IM_ITEM_USER, seq, 0);
    im_reactors_fini(&all);
    return rc == WKIM_OK ? 1 : rc;
}

static int read_counts(struct reading *r, uint64_t seq, wkim_slice row)
{
    const wkim_slice counts = read_update_row(row).counts;
    struct wk_cursor c = wk_cursor(counts);
    struct im_reaction_count listed;
    struct wk_key k;

    while (seq >= r->first_seq && im_reaction_count_next(&listed, &c)) {
        const wkim_slice emoji = listed.emoji;
        const uint64_t count = listed.count;
        const int merged = read_spellings(r, seq, counts, emoji);
        if (merged < 0)
            return merged;
        if (merged)
            continue;
        wk_buf_clear(&r->scratch);
        const int rc =
            wk_row_get(r->store, r->slot, IM_TABLE_REACTION,
                       im_key_of_reaction(&k, &r->u.key, seq, emoji, r->u.uid), &r->scratch);
        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
        im_row_a(&r->items, emoji, IM_ITEM_REACTION, seq, count << 1 | (rc == WKIM_OK));
    }
    return r->items.n > IM_PAGE_BYTES_MAX ? WKIM_ETOOBIG : WKIM_OK;
}

static int read_row_counts(struct reading *r, wkim_slice key, wkim_slice row)
{
    return read_counts(r, read_number(key), row);
}

int im_reactions_read(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq,
                      wkim_slice uid, struct wk_buf *items)
{
    struct reading r = { .is = is,
                         .store = wk_slot_store(is->slot),
                         .slot = wk_slot_id(is->slot),
                         .u = { .key = *key, .uid = uid },
                         .items = *items };
    struct wk_key k;
    int rc = wk_row_get(r.store, r.slot, IM_TABLE_UPDATE, im_key_with_number(&k, key, seq), &r.row);

    if (rc == WKIM_OK)
        rc = read_counts(&r, seq, wk_buf_slice(&r.row));
    *items = r.items;
    wk_buf_fini(&r.row);
    wk_buf_fini(&r.scratch);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int read_user(struct reading *r, wkim_slice uid, wkim_slice value)
{
    (void)value;
    if (wk_slice_eq(uid, r->u.after_uid))
        return 0;
    if (r->found++ == r->u.page_size)
        return 1;
    im_row_a(&r->items, uid, IM_ITEM_USER, 0, 0);
    return 0;
}

static int read_reactors(struct reading *r, uint64_t seq)
{
    struct im_reactors all = { .from = r->u.after_uid, .per_spelling = r->chunk };
    struct wk_key k;
    int rc = wk_row_get(r->store, r->slot, IM_TABLE_UPDATE, im_key_with_number(&k, &r->u.key, seq),
                        &r->row);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    rc = im_reactors_load(&all, r->is, &r->u.key, seq,
                          read_update_row(wk_buf_slice(&r->row)).counts, r->u.emoji);
    for (size_t i = 0; i < all.n && !r->more; i++)
        if (wk_slice_cmp(all.uids[i], r->u.after_uid) > 0)
            r->more = read_user(r, all.uids[i], WK_LIT(""));
    im_reactors_fini(&all);
    return rc;
}

static int read_position(struct reading *r, wkim_slice uid, uint64_t seq)
{
    const struct im_update_view *view = r->call->mark;

    if (view->hides_receipts)
        return 0;
    /* Members of a large group leave the data source without a command that removes the row. */
    if (view->from_source && !im_members_has(view->from_source, uid) &&
        !wk_slice_eq(im_key_id(&r->u.key).uids[0], uid))
        return 0;
    struct im_recipient reader;
    const int rc = im_audience_admitted(r->is, &r->u.key, &r->channel, uid, &reader);
    const uint64_t after = im_told_after(IM_OUTLET_RECEIPT, &reader);
    if (rc != WKIM_OK || after == UINT64_MAX)
        return rc;
    r->found++;
    im_row_a(&r->items, uid, IM_ITEM_RECEIPT, seq, after);
    return 0;
}

static int read_receipt(struct reading *r, wkim_slice uid, wkim_slice value)
{
    struct im_receipt_row row;

    (void)im_receipt_row_decode(&row, value);
    return read_position(r, uid, row.seq);
}

static int read_trim(struct reading *r)
{
    struct im_bounds now; /* r->first_seq may be older than the entry */
    const int rc = im_bounds_get(r->is, &r->u.key, &now);

    if (rc != WKIM_OK)
        return rc;
    im_row_a(&r->items, WK_LIT(""), IM_ITEM_TRIMMED, now.first - 1, 0);
    r->pins_changed |= !r->pins.revision && now.first > now.last; /* a purge takes their row */
    return WKIM_OK;
}

/* A client that does not know of deletions has to load the history again.  It knows of expiry. */
static int read_removal(struct reading *r, uint64_t seq)
{
    struct wk_key k;
    const int rc = wk_row_get(r->store, r->slot, IM_TABLE_UPDATE,
                              im_key_with_number(&k, &r->u.key, seq), &r->row);
    const wkim_slice kind = read_update_row(wk_buf_slice(&r->row)).edits;

    if (rc != WKIM_OK || kind.n != 1 || seq < r->first_seq)
        return rc;
    r->found++;
    r->reset |= kind.p[0] == WKIM_CHANGE_DELETED && !(r->u.include & WKIM_INCLUDE_DELETIONS);
    im_row_a(&r->items, WK_LIT(""), IM_ITEM_DELETED, seq, 0);
    return WKIM_OK;
}

static int read_message(struct reading *r, uint64_t seq)
{
    const bool reactions = r->u.flags & IM_UPDATE_WITH_REACTIONS;
    struct wk_record m;
    struct wk_key k;

    r->pins_changed |= reactions && im_pins_has(&r->pins, seq);
    wk_buf_clear(&r->row);
    int rc = wk_message_get(r->store, r->slot, &r->u.key, seq, &r->row);
    if (rc == WKIM_ENOTFOUND)
        return seq ? read_removal(r, seq) : read_trim(r);
    if (rc == WKIM_OK)
        rc = wk_record_decode(&m, wk_buf_slice(&r->row));
    if (rc != WKIM_OK)
        return rc;
    const bool stream = m.setting & WKIM_SETTING_STREAM && r->u.include & WKIM_INCLUDE_STREAMS;
    if (seq < r->first_seq || (!m.version && !reactions && !stream) ||
        im_hidden(r->is->im, &m, im_wall_ms(r->is->im)))
        return rc;
    r->found++;
    wk_buf_str(&r->call->out, wk_buf_slice(&r->row));
    if (!reactions)
        return WKIM_OK;
    wk_buf_clear(&r->row);
    rc = wk_row_get(r->store, r->slot, IM_TABLE_UPDATE, im_key_with_number(&k, &r->u.key, seq),
                    &r->row);
    return rc == WKIM_OK ? read_counts(r, seq, wk_buf_slice(&r->row)) : rc;
}

static int read_change(struct reading *r, wkim_slice key, wkim_slice value)
{
    const size_t bytes = r->call->out.n;
    struct im_revision_entry entry;
    (void)key;

    if (r->found >= r->u.page_size || bytes >= PAGE_BYTES || bytes >= im_page_room(r->call) ||
        bytes >= im_page_bytes(r->u.flags & IM_UPDATE_AS_USER))
        return 1;
    if (r->u.include & IM_INCLUDE_REACTORS && r->items.n >= REACTORS_BYTES)
        return 1;
    (void)im_revision_entry_decode(&entry, value);
    if (entry.uid.n)
        return r->u.flags & IM_UPDATE_WITH_RECEIPTS ? read_position(r, entry.uid, entry.seq) : 0;
    const int rc = read_message(r, entry.seq);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int read_scope(struct reading *r, uint64_t *digest)
{
    struct wk_row_member member = { 0 };
    struct wk_key k;
    int rc = wk_member_get(r->store, r->slot, &r->u.key, WK_LIST_SUBSCRIBER, r->u.uid, &member);

    if (rc == WKIM_ENOTFOUND)
        rc = wk_member_get(r->store, r->slot, &r->u.key, WK_LIST_SOURCE, r->u.uid, &member);
    (void)im_key_with_name(&k, &r->u.key, r->u.uid);
    wk_key_u64(&k, r->epoch);
    wk_key_u64(&k, member.created_ms);
    wk_key_u64(&k, member.join_seq);
    *digest = wk_hash64(k.p, k.n, 0);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Whether the page from `given` to `end` reports pins_changed.  All viewers of a room would read
 * the pins again, so they hear only of certain changes, and not of reactions. */
static bool read_pins_changed(const struct reading *r, uint64_t given, uint64_t end,
                              uint64_t folded)
{
    if (r->pins.revision > given && r->pins.revision <= end)
        return true;
    return r->u.include & WKIM_INCLUDE_PINS && !(r->u.include & IM_INCLUDE_FOR_VIEWERS) &&
           (r->pins_changed || r->reset || given < folded);
}

/* The revision is read first: an entry that moves past it meanwhile is in the next answer. */
static int read_updates(struct reading *r, wkim_slice prefix)
{
    const bool personal = !(r->u.include & IM_INCLUDE_FOR_VIEWERS);
    uint64_t given[2] = { 0, 0 }, scope = 0, reached = 0, folded = 0;
    struct wk_key k;
    int rc = im_revision_stored(r->is, &r->u.key, &r->last);

    if (rc == WKIM_OK && personal)
        rc = read_scope(r, &scope);
    if (rc == WKIM_OK && r->u.include & WKIM_INCLUDE_PINS)
        rc = im_pins_get(r->is, &r->u.key, &r->pins);
    r->reset =
        !im_update_cursor_parse(r->u.cursor, given) || given[1] != scope || given[0] > r->last;
    if (rc == WKIM_OK && !r->reset)
        rc = read_scan(r, IM_TABLE_REVISION_INDEX, prefix,
                       im_key_with_number(&k, &r->u.key, given[0] + 1), read_change, &reached);
    if (rc == WKIM_OK && given[0] < r->last)
        rc = im_revision_folded(r->is, &r->u.key, &folded);
    if (rc == WKIM_OK && given[0] < folded)
        rc = read_trim(r);
    if (r->reset) {
        r->more = false;
        r->call->out.n = r->items.n = 0;
    }
    if (rc == WKIM_OK && personal)
        rc = im_events_annotate_for(r->is, &r->call->out,
                                    r->u.flags & IM_UPDATE_AS_USER ? r->u.uid : WK_LIT(""), false,
                                    false, IM_PAGE_BYTES_MAX);
    const uint64_t end = r->more ? reached : r->last;
    r->pins_changed = read_pins_changed(r, given[0], end, folded);
    snprintf(r->cursor, sizeof(r->cursor), "%016" PRIx64 "%016" PRIx64, end, scope);
    return rc < 0 ? rc : WKIM_OK;
}

static int read_run(struct reading *r)
{
    const struct im_update *u = &r->u;
    const uint64_t found_seq = r->call->number[0];
    struct wk_key prefix, from;
    const wkim_slice channel = im_key_with_name(&prefix, &u->key, WK_LIT(""));

    /* The row of the cursor itself and the one that proves `more` come on top of a page. */
    const bool paged = r->call->op == IM_UPDATES || r->call->op == IM_REACTION_USERS;
    r->chunk = 2 + (paged && u->page_size < SCAN_ROWS_MAX ? (uint32_t)u->page_size : SCAN_ROWS_MAX);
    if (r->call->op == IM_UPDATES)
        return read_updates(r, channel);
    if (r->call->op == IM_RECEIPTS)
        return read_scan(r, IM_TABLE_RECEIPT, channel, channel, read_receipt, NULL);
    if (r->call->op == IM_REACTION_COUNTS) {
        r->last = u->last_seq;
        return read_scan(r, IM_TABLE_UPDATE, channel, im_key_with_number(&from, &u->key, u->seq),
                         read_row_counts, NULL);
    }
    return read_reactors(r, found_seq);
}

void im_update_read(struct im_slot *is, struct wk_call *c)
{
    const struct im_update_view *view = c->mark;
    struct reading r = { .is = is,
                         .call = c,
                         .store = wk_slot_store(is->slot),
                         .slot = wk_slot_id(is->slot),
                         .last = UINT64_MAX };
    int rc = im_update_decode(&r.u, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = im_epoch_get(r.store, r.slot, &r.epoch);
    if (rc == WKIM_OK)
        rc = read_channel(&r);
    if (r.first_seq < view->first_seq)
        r.first_seq = view->first_seq;
    if (rc == WKIM_OK)
        rc = read_run(&r);
    c->number[0] = c->out.n;
    im_row_a(&c->out, wk_str(r.cursor), IM_ITEM_PAGE, r.epoch,
             (uint64_t)(r.more | r.reset << 1 | r.pins_changed << 2));
    wk_buf_bytes(&c->out, r.items.p, r.items.n);
    im_update_result(c, r.items.oom ? WKIM_ENOMEM : rc);
    wk_buf_fini(&r.entries);
    wk_buf_fini(&r.items);
    wk_buf_fini(&r.row);
    wk_buf_fini(&r.scratch);
}
