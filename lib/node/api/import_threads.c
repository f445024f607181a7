/* Thread channels in an import.  A bundle has only their messages, and may have those before the
 * parent's.  So they are linked at the end, when each root can be found by its id. */
#include "node/api/import.h"

#include "im/channel/thread_channels.h"
#include "im/history/by_id.h"
#include "im/history_requests.h"

/* Nobody could read these replies, and no deletion of the parent would reach them. */
static int threads_drop(struct importing *i, const struct wk_item *log)
{
    const int rc = import_leave_out(i, log, "the root of this thread is not in its parent");

    im_trim_encode(&i->row, &(struct im_trim){ .key = { log->channel_type, log->channel_id },
                                               .through = log->last_seq });
    if (rc != WKIM_OK || i->row.oom)
        return rc != WKIM_OK ? rc : WKIM_ENOMEM;
    return import_lane_send(&i->lanes, import_slot(i->node, log), IM_TRIM, wk_buf_slice(&i->row));
}

static int threads_link(struct importing *i, wkim_slice id)
{
    struct wk_item log = { .kind = WK_ITEM_LOG,
                           .channel_type = WKIM_CHANNEL_THREAD,
                           .channel_id = id };
    const struct wk_channel_key thread = { log.channel_type, id };
    struct im_slot *is = im_slot_of(wk_cluster_slot(i->node->cluster, import_slot(i->node, &log)));
    struct im_bounds replies, roots;
    struct wk_thread_id parts;
    uint64_t root_seq = 0;
    int rc = im_bounds_get(is, &thread, &replies);

    if (rc != WKIM_OK || replies.first > replies.last)
        return rc;
    const struct wk_channel_key parent = im_parent_key(&thread, &parts);

    rc = im_bounds_get(is, &parent, &roots);
    if (rc == WKIM_OK)
        rc = im_find_id(is, &parent, &roots, (int64_t)parts.root_id, &root_seq);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_clear(&i->row);
    log.last_seq = replies.last;
    if (!root_seq)
        return threads_drop(i, &log);
    im_channel_key_encode(&i->row, thread.type, thread.id);
    wk_buf_u64(&i->row, root_seq);
    return import_put(i, &log, IM_IMPORT_THREAD);
}

int import_link_threads(struct importing *i)
{
    struct wk_cursor ids = wk_cursor(wk_buf_slice(&i->threads));
    int rc = i->threads.oom ? WKIM_ENOMEM : WKIM_OK;

    while (rc == WKIM_OK && i->node && wk_cursor_left(&ids))
        rc = threads_link(i, wk_cursor_str(&ids));
    wk_buf_clear(&i->threads);
    return rc == WKIM_OK ? import_lanes_flush(&i->lanes) : rc;
}
