#include "node/reply.h"
#include <wkim/command.h>
#include "node/service/client.h"
#include "node/node.h"

int wk_commands_sync(wkim_node *n, wkim_slice uid, uint32_t limit, bool enforce, wkim_queue *q,
                     uint64_t tag)
{
    const uint16_t op = enforce ? IM_CMD_SYNC_AS : IM_CMD_SYNC;
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u32(&in, limit);
    return wk_api_send(n, op, wk_api_slot(n, uid), &in, WK_REPLY_RECORDS, NULL,
                       wk_slice(NULL, 0), q, tag);
}

int wkim_command_sync(wkim_node *n, wkim_slice uid, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &limit);
    return wk_commands_sync(n, uid, limit, true, q, tag);
}

int wkim_command_ack(wkim_node *n, wkim_slice uid, uint64_t last_message_seq, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &last_message_seq);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u64(&in, last_message_seq);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    return wk_api_send(n, IM_CMD_ACK, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}
