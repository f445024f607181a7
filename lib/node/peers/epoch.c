#include "node/peers/epoch.h"

#include "im/restored.h"
#include "node/node.h"
#include "node/reply.h"

/* The reply never leaves the library, so it borrows the layout of wkim_newest. */
static void epoch_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    if (a->call.code == WKIM_OK)
        WK_REPLY_ANSWER(r, NEWEST, newest, .message_seq = a->call.number[0]);
}

int wk_node_epoch_get(wkim_node *n, uint64_t start, wkim_queue *q, uint64_t tag)
{
    uint32_t total = 0;

    (void)wkim_node_slots_ready(n, &total);
    for (uint32_t i = 0; i < total; i++) {
        const uint32_t slot = (uint32_t)((start + i) % total);
        wkim_slot_info info = WKIM_INIT(wkim_slot_info);
        struct wk_buf in = WK_BUF_INIT;

        if (wkim_node_slot(n, slot, &info) == WKIM_OK && info.state != WKIM_SLOT_WAITING)
            return wk_api_send(n, IM_EPOCH_GET, slot, &in, WK_REPLY_NONE, epoch_fill,
                               wk_slice(NULL, 0), q, tag);
    }
    return WKIM_ENOLEADER;
}

uint64_t wk_node_epoch_now(const wkim_node *n, uint64_t read)
{
    const uint64_t imported = atomic_load(&n->imported_epoch);
    const uint64_t restored = im_restored_epoch(n->im);

    read = restored > read ? restored : read;
    return imported > read ? imported : read;
}

uint64_t wk_reply_epoch(const wkim_reply *r)
{
    return wkim_reply_newest(r)->message_seq;
}
