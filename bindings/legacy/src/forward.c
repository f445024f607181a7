/* Calls that differ only in their queue, and in taking a pointer where there is now a tag. */
#include "adapter.h"

int wkim_legacy_channel_set(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                            uint32_t flags, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_channel_set, n, channel_id, channel_type, flags);
}

int wkim_legacy_channel_get(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                            legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_channel_get, n, channel_id, channel_type);
}

int wkim_legacy_channel_delete(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, int purge,
                               legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_channel_delete, n, channel_id, channel_type, purge);
}

int wkim_legacy_channel_list_change(wkim_node *n, int list, int op, wkim_slice channel_id,
                                    uint8_t channel_type, const wkim_slice *uids, size_t n_uids,
                                    legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_channel_list_change, n, list, op, channel_id,
                   channel_type, uids, n_uids);
}

int wkim_legacy_channel_list_get(wkim_node *n, int list, wkim_slice channel_id,
                                 uint8_t channel_type, wkim_slice after, uint32_t limit,
                                 legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_channel_list_get, n, list, channel_id, channel_type,
                   after, limit);
}

int wkim_legacy_channel_tags(wkim_node *n, wkim_slice key, wkim_slice channel_id,
                             uint8_t channel_type, int drop, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_JSON, wkim_channel_tags, n, key, channel_id, channel_type, drop);
}

int wkim_legacy_command_sync(wkim_node *n, wkim_slice uid, uint32_t limit, legacy_queue *q,
                             void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_command_sync, n, uid, limit);
}

int wkim_legacy_command_ack(wkim_node *n, wkim_slice uid, uint64_t last_message_seq,
                            legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_command_ack, n, uid, last_message_seq);
}

int wkim_legacy_command_bind(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                             uint8_t channel_type, int bind, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_command_bind, n, uid, channel_id, channel_type, bind);
}

int wkim_legacy_conversation_channels(wkim_node *n, wkim_slice uid, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_conversation_channels, n, uid);
}

int wkim_legacy_conversation_clear_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                          uint8_t channel_type, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_conversation_clear_unread, n, uid, channel_id,
                   channel_type);
}

int wkim_legacy_conversation_set_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                        uint8_t channel_type, int64_t unread, legacy_queue *q,
                                        void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_conversation_set_unread, n, uid, channel_id,
                   channel_type, unread);
}

int wkim_legacy_conversation_delete(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                    uint8_t channel_type, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_conversation_delete, n, uid, channel_id, channel_type);
}

int wkim_legacy_conversation_activate(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                      uint8_t channel_type, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_conversation_activate, n, uid, channel_id,
                   channel_type);
}

int wkim_legacy_event_put(wkim_node *n, const wkim_event *e, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_JSON, wkim_event_put, n, e);
}

int wkim_legacy_event_sync(wkim_node *n, const wkim_event_range *r, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_JSON, wkim_event_sync, n, r);
}

int wkim_legacy_message_sync(wkim_node *n, const wkim_message_range *r, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_MESSAGE_SYNC, wkim_message_sync, n, r);
}

int wkim_legacy_message_get(wkim_node *n, const wkim_message_find *f, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_message_get, n, f);
}

int wkim_legacy_message_last(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, int with_message, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_message_last, n, login_uid, channel_id, channel_type,
                   with_message);
}

int wkim_legacy_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            uint8_t channel_type, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_MESSAGE_OWN, wkim_message_own, n, login_uid, channel_id,
                   channel_type);
}

int wkim_legacy_message_delete(wkim_node *n, const wkim_message_find *f, legacy_queue *q,
                               void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_message_delete, n, f);
}

int wkim_legacy_history_delete(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, uint64_t through_seq, legacy_queue *q,
                               void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_history_delete, n, login_uid, channel_id, channel_type,
                   through_seq);
}

int wkim_legacy_limits_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                           uint8_t channel_type, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_limits_get, n, login_uid, channel_id, channel_type);
}

int wkim_legacy_user_token_set(wkim_node *n, wkim_slice uid, wkim_slice token, uint8_t device_flag,
                               uint8_t device_level, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_token_set, n, uid, token, device_flag,
                   device_level);
}

int wkim_legacy_user_device_quit(wkim_node *n, wkim_slice uid, int device_flag, legacy_queue *q,
                                 void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_device_quit, n, uid, device_flag);
}

int wkim_legacy_user_online(wkim_node *n, const wkim_slice *uids, size_t n_uids, legacy_queue *q,
                            void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_online, n, uids, n_uids);
}

int wkim_legacy_user_system_change(wkim_node *n, int add, const wkim_slice *uids, size_t n_uids,
                                   legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_system_change, n, add, uids, n_uids);
}

int wkim_legacy_user_system_list(wkim_node *n, legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_system_list, n);
}

int wkim_legacy_user_plugin_bind(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, int kind,
                                 legacy_queue *q, void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_plugin_bind, n, uid, plugin_no, kind);
}

int wkim_legacy_user_plugins(wkim_node *n, wkim_slice uid, wkim_slice plugin_no, legacy_queue *q,
                             void *user)
{
    return FORWARD(q, user, CALL_PLAIN, wkim_user_plugins, n, uid, plugin_no);
}
