#include "im/channel/thread_channels.h"

#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "store/uncommitted.h"

/* ---- reading --------------------------------------------------------------------------------- */

uint64_t im_thread_root_seq(struct im_slot *is, const struct wk_channel_key *thread)
{
    struct wk_row_channel row;

    return im_channel_row(is, thread->type, thread->id, &row) == WKIM_OK ? row.root_seq : 0;
}

int im_thread_is_visible(struct im_slot *is, const struct wk_channel_key *thread,
                         uint64_t first_seq)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf bytes = WK_BUF_INIT;
    struct wk_row_channel row;
    struct wk_thread_id room;
    struct wk_record root;
    int rc = im_channel_row_as_read(store, slot, thread, &row);

    if (rc != WKIM_OK || !row.root_seq || row.root_seq < first_seq)
        return rc;
    const struct wk_channel_key parent = im_parent_key(thread, &room);

    /* An expired root is hidden before it is deleted. */
    rc = wk_message_get(store, slot, &parent, row.root_seq, &bytes);
    if (rc == WKIM_OK)
        rc = wk_record_decode(&root, wk_buf_slice(&bytes));
    if (rc == WKIM_OK)
        rc = !im_hidden(is->im, &root, im_wall_ms(is->im));
    wk_buf_fini(&bytes);
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}

/* ---- the link -------------------------------------------------------------------------------- */

/* Writes both sides of the link, or with root_seq 0 removes them. */
static int thread_save_link(struct im_slot *is, struct wk_txn *txn, struct im_channel *thread,
                            const struct wk_thread_id *id, uint64_t root_seq)
{
    const struct wk_channel_key parent = im_thread_parent(id);
    struct wk_buf value = WK_BUF_INIT;
    struct wk_key k;

    WK_ASSERT(!root_seq != !thread->row.root_seq);
    (void)im_key_with_number(&k, &parent, root_seq ? root_seq : thread->row.root_seq);
    if (root_seq)
        wk_buf_u64(&value, id->root_id);
    const int rc = im_row_put(is, txn, IM_TABLE_THREAD_CHANNEL, wk_key_slice(&k), &value);

    wk_buf_fini(&value);
    thread->row.root_seq = root_seq;
    im_channel_save(is, txn, thread);
    return rc;
}

/* The leader has found the root, but a deletion may have come into the log since. */
static int thread_check_root(struct im_slot *is, struct wk_txn *txn,
                             const struct im_channel *parent, uint64_t root_seq, bool is_linked)
{
    const struct wk_channel_key key = im_channel_key(parent);
    struct wk_buf record = WK_BUF_INIT;

    if (!root_seq || root_seq < parent->row.retained_from || root_seq > parent->last_seq)
        return WKIM_ENOTFOUND;
    if (is_linked || root_seq > parent->row.holed_to)
        return WKIM_OK;
    const int rc = wk_uncommitted_message_get(txn, wk_slot_id(is->slot), &key, root_seq, &record);

    wk_buf_fini(&record);
    return rc;
}

int im_thread_link(struct im_slot *is, struct wk_txn *txn, struct im_channel *thread,
                   uint64_t root_seq)
{
    const bool is_linked = thread->row.root_seq != 0;
    struct im_channel *parent;
    struct wk_thread_id id;

    if (!wk_thread_id_read(&id, thread->type, im_channel_id(thread)))
        return WKIM_ENOTFOUND;
    int rc = im_channel_get(is, id.parent_type, wk_thread_parent_id(&id), &parent);

    if (rc == WKIM_OK)
        rc = thread_check_root(is, txn, parent, root_seq, is_linked);
    if (rc != WKIM_OK || is_linked)
        return rc;
    if (!parent->row.has_threads) {
        parent->row.has_threads = true;
        im_channel_save(is, txn, parent);
    }
    return thread_save_link(is, txn, thread, &id, root_seq);
}

int im_thread_unlink(struct im_slot *is, struct wk_txn *txn, struct im_channel *thread)
{
    struct wk_thread_id id;

    if (!thread->row.root_seq || !wk_thread_id_read(&id, thread->type, im_channel_id(thread)))
        return WKIM_OK;
    return thread_save_link(is, txn, thread, &id, 0);
}
