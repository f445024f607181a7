/* Functions whose arguments have changed in layout or in meaning. */
#include "adapter.h"
#include <string.h>

#define OLD_PACKET_SIZE OLD_SIZE(wkim_packet, type, payload)

struct old_conversation_query {
    size_t size;
    wkim_slice uid;
    int64_t version;
    const wkim_channel_pos *last_msg_seqs;
    size_t n_last_msg_seqs;
    const uint8_t *exclude_types;
    size_t n_exclude_types;
    int64_t msg_count;
    int32_t only_unread, page, page_size, reserved;
};

struct old_conversation_page {
    size_t size;
    wkim_slice uid, cursor, coverage;
    uint32_t limit, reserved;
};

static int report(int rc, wkim_error *err)
{
    if (rc < 0 && err)
        *err = *wkim_last_error();
    return rc;
}

int wkim_legacy_config_set(wkim_config *c, const char *key, const char *value, int source,
                           const char *where, wkim_error *err)
{
    return report(wkim_config_set(c, key, value, source, where), err);
}

int wkim_legacy_config_add(wkim_config *c, const char *key, const char *item, int source,
                           const char *where, wkim_error *err)
{
    return report(wkim_config_add(c, key, item, source, where), err);
}

int wkim_legacy_node_new(wkim_node **out, const wkim_config *cfg, wkim_error *err)
{
    return report(wkim_node_new(out, cfg), err);
}

int wkim_legacy_node_start(wkim_node *n, wkim_error *err)
{
    return report(wkim_node_start(n), err);
}

int wkim_legacy_node_events(wkim_node *n, legacy_queue *q, uint32_t mask, size_t max)
{
    const uint32_t known = 1u << WKIM_EVENT_MESSAGE | 1u << WKIM_EVENT_ONLINE;

    return wkim_node_events(n, wkim_legacy_unwrap(q), mask & known, max);
}

int wkim_legacy_node_hooks(wkim_node *n, legacy_queue *q)
{
    return wkim_node_hooks(n, wkim_legacy_unwrap(q));
}

int wkim_legacy_node_datasource(wkim_node *n, legacy_queue *q)
{
    return wkim_node_datasource(n, wkim_legacy_unwrap(q));
}

int wkim_legacy_node_attach(wkim_node *n, int fd, int proxy, const char *remote)
{
    return wkim_node_attach(n, fd, proxy, remote, 0);
}

int wkim_legacy_node_connections(wkim_node *n, wkim_slice uid, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_JSON, wkim_node_connections, n, 0, uid);
}

int wkim_legacy_node_conn_kick(wkim_node *n, wkim_slice uid, int64_t conn_id, int silent,
                               legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_node_conn_kick, n, 0, uid, conn_id, silent);
}

static wkim_packet current_packet(const void *old)
{
    wkim_packet packet = WKIM_INIT(wkim_packet);

    memcpy((char *)&packet + offsetof(wkim_packet, type), old, OLD_PACKET_SIZE);
    return packet;
}

wkim_ssize wkim_legacy_packet_decode(void *out, const void *in, size_t n, uint8_t version,
                                     wkim_error *err)
{
    wkim_packet packet = WKIM_INIT(wkim_packet);
    const wkim_ssize used = wkim_packet_decode(&packet, in, n, version);

    if (used <= 0)
        return report((int)used, err);
    memcpy(out, (char *)&packet + offsetof(wkim_packet, type), OLD_PACKET_SIZE);
    return used;
}

wkim_ssize wkim_legacy_packet_encode(const void *old, uint8_t version, void *out, size_t cap)
{
    const wkim_packet packet = current_packet(old);

    return wkim_packet_encode(&packet, version, out, cap);
}

int wkim_legacy_cipher_sign(wkim_cipher *c, const void *old, char out[32])
{
    const wkim_packet packet = current_packet(old);

    return wkim_cipher_sign(c, &packet, out);
}

int wkim_legacy_message_send(wkim_node *n, const wkim_send *old, legacy_queue *q, void *user)
{
    const size_t known = OLD_SIZE(wkim_send, size, device_id);
    wkim_send send = { 0 };

    if (!old || old->size < offsetof(wkim_send, keep_type_zero))
        return WKIM_EINVAL;
    memcpy(&send, old, old->size < known ? old->size : known);
    send.size = sizeof(send);
    send.keep_type_zero = 1; /* channel type 0 did not mean a person */
    return FORWARD(q, user, CALL_PLAIN, wkim_message_send, n, &send);
}

int wkim_legacy_limits_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                           uint8_t channel_type, const wkim_limits *old, legacy_queue *q,
                           void *user)
{
    if (!old || old->size < OLD_SIZE(wkim_limits, size, max_bytes))
        return WKIM_EINVAL;
    const wkim_limits limits = { .size = sizeof(limits),
                                 .max_age_s = swap_limit(old->max_age_s),
                                 .max_messages = swap_limit(old->max_messages),
                                 .max_bytes = swap_limit(old->max_bytes) };
    return FORWARD(q, user, CALL_PLAIN, wkim_limits_set, n, login_uid, channel_id, channel_type,
                   &limits);
}

/* The library returns at least one recent message.  For a count of 0, reply.c hides it. */
static uint32_t recents(int64_t msg_count)
{
    return msg_count < 1 ? 1 : msg_count > UINT32_MAX ? UINT32_MAX : (uint32_t)msg_count;
}

int wkim_legacy_conversation_sync(wkim_node *n, const struct old_conversation_query *old,
                                  legacy_queue *q, void *user)
{
    if (!old || old->size < sizeof(*old))
        return WKIM_EINVAL;
    const wkim_conversation_query query = { .size = sizeof(query),
                                            .uid = old->uid,
                                            .version = old->version,
                                            .last_msg_seqs = old->last_msg_seqs,
                                            .n_last_msg_seqs = old->n_last_msg_seqs,
                                            .exclude_types = old->exclude_types,
                                            .n_exclude_types = old->n_exclude_types,
                                            .recents = recents(old->msg_count),
                                            .only_unread = old->only_unread,
                                            .page = old->page,
                                            .page_size = old->page_size };
    const enum call_kind kind = old->msg_count > 0 ? CALL_PLAIN : CALL_NO_CONVERSATIONS;
    return FORWARD(q, user, kind, wkim_conversation_sync, n, &query);
}

int wkim_legacy_conversation_sync_channels(wkim_node *n, wkim_slice uid,
                                           const wkim_channel_pos *channels, size_t n_channels,
                                           int64_t msg_count, legacy_queue *q, void *user)
{
    const enum call_kind kind = msg_count > 0 ? CALL_PLAIN : CALL_NO_RECENTS;

    return FORWARD(q, user, kind, wkim_conversation_sync_channels, n, uid, channels, n_channels,
                   recents(msg_count));
}

int wkim_legacy_conversation_list(wkim_node *n, const struct old_conversation_page *old,
                                  legacy_queue *q, void *user)
{
    if (!old || old->size < sizeof(*old))
        return WKIM_EINVAL;
    const struct call call = { user, CALL_PLAIN, wkim_legacy_uid_checksum(old->uid) };
    wkim_conversation_page page = {
        .size = sizeof(page), .uid = old->uid, .cursor = old->cursor, .limit = old->limit
    };
    if (old->coverage.n &&
        !wkim_legacy_coverage_decode(old->coverage, call.uid_checksum, &page.coverage_ms))
        return WKIM_EINVAL;
    return FORWARD_CALL(q, call, wkim_conversation_list, n, &page);
}

int wkim_legacy_conversation_retry(wkim_node *n, wkim_slice uid, const wkim_channel_pos *channels,
                                   size_t n_channels, legacy_queue *q, void *user)
{
    const struct call call = { user, CALL_PLAIN, wkim_legacy_uid_checksum(uid) };

    return FORWARD_CALL(q, call, wkim_conversation_retry, n, uid, channels, n_channels);
}
