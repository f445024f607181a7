/* Calls with which a plugin sends messages and reads history and conversations. */
#include "plugin/internal.h"

#define HISTORY_LIMIT_MAX 10000

Pdk__Message plugin_message_of(const wkim_message *m)
{
    Pdk__Message out = PDK__MESSAGE__INIT;

    out.message_id = m->message_id;
    out.message_seq = m->message_seq;
    out.client_msg_no = plugin_text(m->client_msg_no);
    out.timestamp = (uint32_t)(m->timestamp_ms / 1000);
    out.from_uid = plugin_text(m->from_uid);
    out.channel_id = plugin_text(m->channel_id);
    out.channel_type = m->channel_type;
    out.topic = plugin_text(m->topic);
    out.payload = plugin_bytes(m->payload);
    return out;
}

void plugin_send_message(struct plugin_request *r, uint8_t setting,
                         void (*then)(struct plugin_request *r, const wkim_reply *reply))
{
    const Pdk__SendReq *in = r->in;
    wkim_send send = { .size = sizeof(send),
                       .from_uid = plugin_slice(in->from_uid),
                       .channel_id = plugin_slice(in->channel_id),
                       .channel_type = (uint8_t)in->channel_type,
                       .client_msg_no = plugin_slice(in->client_msg_no),
                       .payload = plugin_slice(in->payload),
                       .setting = setting };
    const int name = wkim_channel_name_check(send.channel_id);

    if (in->header)
        send.flags = (uint8_t)((in->header->no_persist ? WKIM_FLAG_NO_PERSIST : 0) |
                               (in->header->red_dot ? WKIM_FLAG_RED_DOT : WKIM_FLAG_QUIET) |
                               (in->header->sync_once ? WKIM_FLAG_SYNC_ONCE : 0));
    if (!send.payload.n)
        plugin_request_fail(r, "payload is empty");
    else if (name == WKIM_ID_BLANK)
        plugin_request_fail(r, "channelId is empty");
    else if (name == WKIM_ID_SPECIAL && send.channel_type != WKIM_CHANNEL_AGENT)
        plugin_request_fail(r, "channelId is special char");
    else if (in->channel_type > UINT8_MAX)
        plugin_request_fail(r, "channelType is above 255");
    else
        plugin_request_await(
            r, wkim_message_send(r->host->node, &send, r->host->queue, WKIM_TAG(&r->wait)), then);
}

static void messages_on_sent(struct plugin_request *r, const wkim_reply *reply)
{
    Pdk__SendResp answer = PDK__SEND_RESP__INIT;

    answer.message_id = wkim_reply_sent(reply)->message_id;
    plugin_request_finish(r, &answer.base);
}

void plugin_call_send(struct plugin_request *r)
{
    plugin_send_message(r, 0, messages_on_sent);
}

static void messages_on_history(struct plugin_request *r, const wkim_reply *reply)
{
    const Pdk__HistoryBatch *in = r->in;
    const size_t count = wkim_reply_count(reply);
    Pdk__History *item = in->items[r->index++];
    Pdk__HistoryBatch answer = PDK__HISTORY_BATCH__INIT;
    Pdk__Message *messages = wk_calloc(count + 1, sizeof(*messages));

    item->limit = 0;
    item->messages = (Pdk__Message **)wk_calloc(count + 1, sizeof(Pdk__Message *));
    item->n_messages = messages && item->messages ? count : 0;
    r->out.oom |= item->n_messages != count;
    for (size_t i = 0; i < item->n_messages; i++) {
        messages[i] = plugin_message_of(wkim_reply_message(reply, i));
        item->messages[i] = &messages[i];
    }
    answer.n_items = 1;
    answer.items = &item;
    plugin_pack(&r->out, &answer.base);
    wk_free((void *)item->messages);
    wk_free(messages);
    plugin_call_history(r);
}

/* Reads the channels one by one. */
void plugin_call_history(struct plugin_request *r)
{
    const Pdk__HistoryBatch *in = r->in;

    if (r->index == in->n_items || !r->conn) {
        plugin_request_finish(r, NULL);
        return;
    }
    const Pdk__History *item = in->items[r->index];
    const wkim_message_range range = { .size = sizeof(range),
                                       .channel_id = plugin_slice(item->channel_id),
                                       .channel_type = (uint8_t)item->channel_type,
                                       .start_seq =
                                           item->start_message_seq ? item->start_message_seq : 1,
                                       .limit = item->limit && item->limit < HISTORY_LIMIT_MAX
                                                    ? (int32_t)item->limit
                                                    : HISTORY_LIMIT_MAX,
                                       .pull_up = 1,
                                       .events_basic = 1 };
    if (item->channel_type > UINT8_MAX)
        plugin_request_fail(r, "channelType is above 255");
    else if (r->out.n > PLUGIN_BACKLOG_MAX)
        plugin_request_fail(r, "the response exceeds 64 MiB: ask for fewer messages");
    else
        plugin_request_await(
            r, wkim_message_sync(r->host->node, &range, r->host->queue, WKIM_TAG(&r->wait)),
            messages_on_history);
}

static void messages_on_conversations(struct plugin_request *r, const wkim_reply *reply)
{
    Pdk__Channel channel = PDK__CHANNEL__INIT, *item = &channel;
    Pdk__Channels answer = PDK__CHANNELS__INIT;

    answer.n_channels = 1;
    answer.channels = &item;
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        channel.channel_id = plugin_text(wkim_reply_channel(reply, i)->stored_id);
        channel.channel_type = wkim_reply_channel(reply, i)->channel_type;
        plugin_pack(&r->out, &answer.base);
    }
    plugin_request_finish(r, NULL);
}

void plugin_call_conversations(struct plugin_request *r)
{
    const Pdk__User *in = r->in;
    const int rc = wkim_conversation_channels(r->host->node, plugin_slice(in->uid), r->host->queue,
                                              WKIM_TAG(&r->wait));

    plugin_request_await(r, rc, messages_on_conversations);
}
