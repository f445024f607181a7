/* With other nodes every replica remembers the messages of its slot that clients may lack: whoever
 * leads next delivers them once more, to the members of their time, and announces them to the
 * embedding program.
 *
 * The leader puts into the log, within a second, up to which command all messages are settled and
 * announced.  What a replica does not remember, because it has just started or there were too many,
 * cannot be delivered again: then clients that may lack it are closed, and sync. */
#include "im/deliver/current.h"
#include "im/deliver/window.h"
#include "im/cutoff.h"
#include "base/hash.h"
#include "im/channel/channel.h"

static size_t kept_size(const struct kept *k)
{
    return sizeof(*k) + k->blob->n + k->members_bytes;
}

static void kept_free(struct im_slot *is, struct kept *k)
{
    is->im->shards[wk_slot_shard(is->slot)->index].kept_bytes -= kept_size(k);
    wk_count(&is->count->unsettled, (uint64_t)-1);
    wk_list_remove(&k->link);
    wk_blob_unref(k->blob);
    im_members_unref(k->members);
    wk_free(k);
}

/* Those up to there are forgotten, and count as settled or as unknown. */
static void kept_forget(struct im_slot *is, uint64_t id)
{
    while (!wk_list_empty(&is->kept) &&
           WK_CONTAINER(is->kept.next, struct kept, link)->id <= id)
        kept_free(is, WK_CONTAINER(is->kept.next, struct kept, link));
}

static void kept_lose(struct im_slot *is, uint64_t up_to_id)
{
    is->kept_from = up_to_id;
    is->kept_cutoff = im_cutoff_now(is->im);
}

/* The slot may have got the rows of another replica: messages in them were never seen here. */
static void kept_catch_up(struct im_slot *is)
{
    const uint64_t mark = wk_slot_mark(is->slot);

    if (mark == is->kept_to)
        return;
    kept_forget(is, UINT64_MAX);
    kept_lose(is, mark);
    is->kept_to = mark;
}

void im_kept_undo(struct im_slot *is)
{
    while (!wk_list_empty(&is->kept) &&
           WK_CONTAINER(is->kept.prev, struct kept, link)->id > wk_slot_mark(is->slot))
        kept_free(is, WK_CONTAINER(is->kept.prev, struct kept, link));
    if (is->kept_to > wk_slot_mark(is->slot))
        is->kept_to = wk_slot_mark(is->slot);
}

void im_kept_drop_all(struct im_slot *is)
{
    kept_forget(is, UINT64_MAX);
}

void im_kept_add(struct im_slot *is, uint64_t id, struct wk_blob *blob)
{
    struct kept *k;

    kept_catch_up(is);
    wk_slot_set_mark(is->slot, id);
    is->kept_to = id;
    if (is->im->alone)
        return;
    k = wk_calloc(1, sizeof(*k));
    if (!k) {
        kept_lose(is, id);
        return;
    }
    k->id = id;
    k->cutoff = im_cutoff_now(is->im);
    k->blob = wk_blob_ref(blob);
    wk_list_push(&is->kept, &k->link);
    wk_count(&is->count->unsettled, 1);
    size_t *bytes = &is->im->shards[wk_slot_shard(is->slot)->index].kept_bytes;
    *bytes += kept_size(k);
    while (*bytes > is->im->shares.bytes[WK_FOR_KEPT] && !wk_list_empty(&is->kept)) {
        kept_lose(is, WK_CONTAINER(is->kept.next, struct kept, link)->id);
        kept_free(is, WK_CONTAINER(is->kept.next, struct kept, link));
    }
}

/* ---- the members at the time of a message ---------------------------------------------------- */

static uint64_t kept_channel_sum(uint8_t type, wkim_slice id)
{
    return wk_hash64(id.p, id.n, type) | 1;
}

static bool kept_is_of(struct kept *k, const struct wk_channel_key *key, uint64_t sum)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;

    if ((k->channel && k->channel != sum) ||
        im_send_read(&h, &r, &id, wk_blob_slice(k->blob)) != WKIM_OK)
        return false;
    k->channel = kept_channel_sum(id.channel_type, id.base);
    return id.channel_type == key->type && wk_slice_eq(id.base, key->id);
}

/* The list that comes of a change shares all chunks with this one but those that it touches. */
static size_t kept_members_bytes(const struct im_members *m)
{
    return m->n_chunks ? im_members_bytes(m) / m->n_chunks + m->n_chunks * sizeof(*m->chunks) : 0;
}

/* What cannot be read here fails the change itself, which comes again. */
void im_kept_before_change(struct im_slot *is, wkim_slice change)
{
    struct wk_cursor c = wk_cursor(change);
    struct wk_channel_key key;

    im_channel_key_decode(&c, &key);
    if (wk_cursor_u8(&c) == WK_LIST_SUBSCRIBER && !c.bad)
        im_kept_before_members(is, key);
}

void im_kept_before_members(struct im_slot *is, struct wk_channel_key key)
{
    struct im_members *members = NULL;
    struct im_channel *ch;

    const uint64_t sum = kept_channel_sum(key.type, key.id);
    for (struct wk_list *n = is->kept.prev; n != &is->kept; n = n->prev) {
        struct kept *k = WK_CONTAINER(n, struct kept, link);
        if (!kept_is_of(k, &key, sum))
            continue;
        if (k->members)
            return; /* and so have all older ones */
        if (!members) {
            if (im_channel_get(is, key.type, key.id, &ch) != WKIM_OK ||
                im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &members) != WKIM_OK)
                return;
            k->members_bytes = kept_members_bytes(members);
            is->im->shards[wk_slot_shard(is->slot)->index].kept_bytes += k->members_bytes;
        }
        k->members = im_members_ref(members);
    }
}

/* ---- what is settled ------------------------------------------------------------------------- */

int im_delivered_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const uint64_t id = wk_cursor_u64(&c);

    if (c.bad)
        return WKIM_OK;
    const uint64_t announced = wk_cursor_left(&c) >= 8 ? wk_cursor_u64(&c) : id;
    if (announced > is->announced)
        is->announced = announced;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_DELIVERED, wk_slice(NULL, 0),
               wk_slice(cmd->in.p, 8));
    if (id > is->delivered)
        is->delivered = id;
    kept_forget(is, id);
    return WKIM_OK;
}

static int kept_read_delivered(struct im_slot *is)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_DELIVERED,
                              wk_slice(NULL, 0), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    const uint64_t id = rc == WKIM_OK ? wk_cursor_u64(&c) : 0;

    if (id > is->delivered)
        is->delivered = id;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* ---- a new leader ---------------------------------------------------------------------------- */

void im_kept_announce(struct im_slot *is, uint64_t id, const struct wk_record *r)
{
    const struct im_options *opt = &is->im->opt;

    if (id > is->announced && id > is->heard && opt->on_stored && opt->on_stored(opt->user, r))
        is->heard = id;
}

static void kept_deliver(struct im_slot *is, const struct kept *k)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;
    struct im_channel *ch;
    struct wk_blob *send;
    int rc = im_current_send(is, k->blob, &send);

    if (rc == WKIM_ENOTFOUND)
        return;
    if (rc == WKIM_OK)
        rc = im_send_read(&h, &r, &id, wk_blob_slice(send));
    if (rc == WKIM_OK)
        im_kept_announce(is, k->id, &r);
    if (rc != WKIM_OK || im_channel_get(is, id.channel_type, id.base, &ch) != WKIM_OK)
        im_window_missed(is, IM_CUTOFF_ALL);
    else if (!r.revoker.n)
        im_fanout(is, ch, k->members, send, &h, &id,
                  &(struct im_offline_row){ .id = k->id, .repeat_cutoff = k->cutoff }, false);
    wk_blob_unref(send);
}

void im_kept_each(struct im_slot *is, void (*each)(struct im_slot *is, wkim_slice send))
{
    for (struct wk_list *n = is->kept.next; n != &is->kept; n = n->next)
        each(is, wk_blob_slice(WK_CONTAINER(n, struct kept, link)->blob));
}

void im_kept_lead(struct im_slot *is)
{
    if (is->im->alone)
        return;
    kept_catch_up(is);
    if (kept_read_delivered(is) != WKIM_OK || is->delivered < is->kept_from)
        im_window_missed(is, is->kept_cutoff);
    for (struct wk_list *n = is->kept.next; n != &is->kept; n = n->next) {
        const struct kept *k = WK_CONTAINER(n, struct kept, link);
        if (k->id > is->delivered)
            kept_deliver(is, k);
    }
    im_channel_trim(is);
}
