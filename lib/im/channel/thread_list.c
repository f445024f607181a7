/* The thread channels of a parent, in the order of their roots. */
#include "im/channel/thread_channels.h"

#include <stdlib.h>

#include "im/channel/revision.h"
#include "store/uncommitted.h"

static int thread_visit_one(struct im_slot *is, struct wk_txn *txn,
                            const struct wk_channel_key *parent, uint64_t root_seq,
                            im_thread_each each)
{
    struct wk_buf value = WK_BUF_INIT;
    struct wk_thread_name name;
    struct wk_key k;
    int rc =
        im_row_get(is, IM_TABLE_THREAD_CHANNEL, im_key_with_number(&k, parent, root_seq), &value);

    if (rc == WKIM_OK && value.n) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&value));
        const wkim_slice id =
            wk_thread_id_write(&name, parent->type, parent->id, wk_cursor_u64(&c));

        rc = each(is, txn, &(struct wk_channel_key){ WKIM_CHANNEL_THREAD, id });
    }
    wk_buf_fini(&value);
    return rc;
}

static int thread_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

/* Appends (u64 root_seq)* in ascending order.  Some may repeat, or have been unlinked since. */
static int thread_list_roots(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *parent, uint64_t first, uint64_t last,
                             struct wk_buf *roots)
{
    struct wk_buf rows = WK_BUF_INIT;
    struct wk_key from, end;
    const int rc = wk_uncommitted_row_versions(txn, wk_slot_id(is->slot), IM_TABLE_THREAD_CHANNEL,
                                               im_key_with_number(&from, parent, first),
                                               im_key_with_number(&end, parent, last + 1), &rows);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&rows)); rc == WKIM_OK && wk_cursor_left(&c);
         (void)wk_cursor_str(&c)) {
        const wkim_slice key = wk_cursor_str(&c);

        wk_buf_bytes(roots, key.p + key.n - sizeof(uint64_t), sizeof(uint64_t));
    }
    wk_buf_fini(&rows);
    /* The rows come in an order that depends on where rounds end, and the result must not. */
    if (roots->n)
        qsort(roots->p, roots->n / sizeof(uint64_t), sizeof(uint64_t), thread_compare);
    return roots->oom ? WKIM_ENOMEM : rc;
}

int im_threads_visit(struct im_slot *is, struct wk_txn *txn, const struct im_channel *parent,
                     uint64_t first, uint64_t last, im_thread_each each)
{
    const struct wk_channel_key key = im_channel_key(parent);
    struct wk_buf roots = WK_BUF_INIT;
    uint64_t visited = 0;

    if (!parent->row.has_threads)
        return WKIM_OK;
    if (first == last)
        return thread_visit_one(is, txn, &key, first, each);
    int rc = thread_list_roots(is, txn, &key, first, last, &roots);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&roots));
         rc == WKIM_OK && wk_cursor_left(&c);) {
        const uint64_t root_seq = wk_cursor_u64(&c);

        if (root_seq != visited)
            rc = thread_visit_one(is, txn, &key, root_seq, each);
        visited = root_seq;
    }
    wk_buf_fini(&roots);
    return rc;
}
