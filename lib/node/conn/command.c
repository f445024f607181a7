/* RECVACK of a command by a master device. */
#include "node/conn/conn.h"

void wk_conn_command_read(struct wk_conn *c, struct wk_blob *blob)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;
    struct wk_buf b = WK_BUF_INIT;

    if (im_send_read(&h, &r, &id, wk_blob_slice(blob)) != WKIM_OK || !id.command ||
        r.message_seq == 0)
        return;
    wk_buf_str(&b, c->im.uid);
    wk_buf_u8(&b, 1); /* the row may not be written yet */
    wk_buf_u64(&b, c->shard->wall_ms);
    im_channel_key_encode(&b, r.channel_type, r.channel_id);
    wk_buf_u64(&b, r.message_seq);
    struct wk_call *call = wk_call_new(IM_CMD_READ, wk_blob_take(&b), c->shard, wk_call_free);
    if (!call)
        return; /* the command will be delivered once more */
    call->slot = wk_cluster_slot_of(c->node->cluster, c->im.uid);
    wk_call_send(c->node->cluster, call);
}
