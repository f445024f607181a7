/* The C program of ../outages.py, which describes its arguments, commands and output.  Unlike the
 * others it also makes the reading calls, and names the accessors that find something. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wkim/wkim.h>

#define ROWS_MAX 256
#define GROUP WKIM_CHANNEL_GROUP
#define SIZED(type, ...) (&(type){ .size = sizeof(type), __VA_ARGS__ })
#define CALL(function, variant, ...)                                                               \
    begun(#function variant, (int)wkim_##function(node, __VA_ARGS__, queue, n_rows))

static wkim_node *node;
static wkim_queue *queue;
static const char *rows[ROWS_MAX];
static size_t n_rows, n_pending;
static int remote;
/* The arguments of a command.  `actor` is `user`, as a call that acts for that user names them. */
static wkim_slice user, actor, other, group, spare, file, text, none;
static int64_t id;

static void begun(const char *row, int rc)
{
    if (rc < 0) {
        printf("%s %d 0 %d\n", row, rc, wkim_err_outcome(rc, 0));
        return;
    }
    rows[n_rows++] = row;
    n_pending++;
}

static void write_messages(void)
{
#define SEND(...)                                                                                  \
    SIZED(wkim_send, .channel_id = group, .channel_type = GROUP, .payload = text, __VA_ARGS__)
#define EDIT(...) SIZED(wkim_edit, .channel_id = group, .channel_type = GROUP, __VA_ARGS__)
#define EVENT(...)                                                                                 \
    SIZED(wkim_event, .channel_id = group, .channel_type = GROUP, .event_id = other,               \
          .event_type = wkim_str("stream.snapshot"), .text = text, __VA_ARGS__)
    CALL(message_send, "", SEND(.from_uid = user));
    CALL(message_send, "/named", SEND(.from_uid = actor));
    CALL(message_send, "/user", SEND(.from_uid = actor, .enforce = 1));
    CALL(message_send, "/direct",
         SIZED(wkim_send, .from_uid = actor, .channel_id = user, .payload = text,
               .client_msg_no = other, .enforce = 1));
    CALL(message_send_many, "/user", SEND(.from_uid = actor, .enforce = 1), 1);
    CALL(message_edit, "", EDIT(.message_id = id, .payload = text, .notify_cmd = 1));
    CALL(message_edit, "/user",
         EDIT(.message_id = id + 1, .payload = text, .login_uid = actor, .enforce = 1));
    CALL(message_revoke, "/named", EDIT(.message_id = id + 2, .login_uid = actor));
    CALL(message_revoke, "/user", EDIT(.message_id = id + 2, .login_uid = actor, .enforce = 1));
    CALL(reaction_set, "/user",
         SIZED(wkim_react, .login_uid = actor, .channel_id = group, .channel_type = GROUP,
               .message_id = id, .emoji = wkim_str("+"), .on = 1));
    CALL(message_pin, "/user",
         SIZED(wkim_pin, .login_uid = actor, .channel_id = group, .channel_type = GROUP,
               .message_id = id, .on = 1));
    CALL(receipt_set, "/user", actor, group, GROUP, 1);
    CALL(message_report, "/user", actor, group, GROUP, id, text);
    CALL(reports_dismiss, "", &other, 0);
    CALL(file_delete, "", file);
    CALL(event_put, "", EVENT(.client_msg_no = wkim_str("3")));
    CALL(event_put, "/user",
         EVENT(.client_msg_no = wkim_str("4"), .login_uid = actor, .enforce = 1));
    CALL(message_delete, "",
         SIZED(wkim_message_find, .channel_id = spare, .channel_type = GROUP,
               .seqs = &(uint64_t){ 2 }, .n_seqs = 1));
    CALL(history_delete, "", none, spare, GROUP, 1);
    CALL(limits_set, "", none, spare, GROUP, SIZED(wkim_limits, .max_messages = 100));
    CALL(command_sync, "", user, 0);
    CALL(command_ack, "", user, 1);
    CALL(command_bind, "", other, group, GROUP, 1);
}

static void write_channels(void)
{
#define CHANGE(...)                                                                                \
    SIZED(wkim_conversation_change, .uid = actor, .channel_id = group, .channel_type = GROUP,      \
          .enforce = 1, __VA_ARGS__)
    CALL(channel_set, "", spare, GROUP, 0);
    CALL(channel_delete, "", other, GROUP, 0);
    CALL(channel_list_change, "", WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, spare, GROUP, &other, 1);
    CALL(group_change, "/create",
         SIZED(wkim_group_request, .login_uid = actor, .action = WKIM_GROUP_CREATE, .name = text));
    CALL(group_change, "/user",
         SIZED(wkim_group_request, .login_uid = actor, .action = WKIM_GROUP_ADD,
               .channel_id = group, .uids = &other, .n_uids = 1));
    CALL(group_change, "/invite",
         SIZED(wkim_group_request, .login_uid = actor, .action = WKIM_GROUP_INVITE,
               .channel_id = group));
    CALL(room_set, "", spare, 1, 0);
    CALL(room_watch, "", user, 0, none, spare, 0);
    CALL(conversation_clear_unread, "", user, group, GROUP);
    CALL(conversation_set_unread, "", user, group, GROUP, 1);
    CALL(conversation_delete, "", user, spare, GROUP);
    CALL(conversation_activate, "", user, group, GROUP);
    CALL(conversation_configure, "/user", CHANGE(.fields = WKIM_CONVERSATION_PIN, .pinned = 1));
    CALL(conversation_clear, "/user", CHANGE(.message_seq = 1));
    CALL(conversation_read, "/user", CHANGE(.message_seq = 2));
}

static void write_users_and_records(void)
{
    CALL(user_token_set, "", other, text, 0, 0);
    CALL(user_token_set_expiring, "", other, text, 1, 0, 60);
    CALL(user_device_quit, "", other, -1);
    CALL(device_token_set, "",
         SIZED(wkim_device_token, .uid = other, .device_id = text, .token = text));
    CALL(device_sign_out, "", SIZED(wkim_sign_out, .uid = other, .device_id = text));
    CALL(user_kick, "", other, -1);
    CALL(user_erase, "", spare);
    CALL(user_system_change, "", 0, &other, 1);
    CALL(node_conn_kick, "", 0, other, 1, 0);
    CALL(profile_set, "/user", actor, SIZED(wkim_profile, .uid = user, .name = text),
         WKIM_PROFILE_NAME);
    CALL(user_block, "/user", actor, &spare, 1, 1);
    CALL(push_register, "",
         SIZED(wkim_push_device, .uid = user, .device_id = text, .provider = wkim_str("fcm"),
               .token = user));
    CALL(push_unregister, "", other, text, 0);
    CALL(store_put, "", user, wkim_str("a"), text);
    CALL(store_delete, "", user, wkim_str("b"));
    CALL(store_compare_and_swap, "", user, wkim_str("c"), 0, text);
    CALL(store_compare_and_delete, "", user, wkim_str("d"), 0);
    CALL(feed_ack, "", 0, other, none);
    if (remote)
        return;
    CALL(user_plugin_bind, "", other, text, WKIM_PLUGIN_OP_BIND);
    CALL(node_cluster_change, "", WKIM_CLUSTER_LEAD, 0, 0, 0);
}

static void read_messages(void)
{
#define FIND(...)                                                                                  \
    SIZED(wkim_message_find, .channel_id = group, .channel_type = GROUP, .ids = &id, .n_ids = 1,   \
          __VA_ARGS__)
    CALL(message_sync, "/named",
         SIZED(wkim_message_range, .login_uid = actor, .channel_id = group, .channel_type = GROUP,
               .with_threads = 1, .with_reactions = 1));
    CALL(message_get, "/user", FIND(.login_uid = actor, .enforce = 1));
    CALL(message_trace, "", FIND(.login_uid = user));
    CALL(message_last, "/named", actor, group, GROUP, 1);
    CALL(message_own, "/named", actor, group, GROUP);
    CALL(limits_get, "", none, group, GROUP);
    CALL(access_check, "/user", actor, group, GROUP, WKIM_ACTION_SEND);
    CALL(event_sync, "/user",
         SIZED(wkim_event_range, .login_uid = actor, .enforce = 1, .channel_id = group,
               .channel_type = GROUP, .client_msg_no = wkim_str("3")));
    CALL(reaction_users, "/user",
         SIZED(wkim_react, .login_uid = actor, .channel_id = group, .channel_type = GROUP,
               .message_id = id, .emoji = wkim_str("+")));
    CALL(reaction_counts, "/named", actor, group, GROUP, 1, 9);
    CALL(receipts_get, "/user", actor, group, GROUP);
    CALL(updates_sync, "/user",
         SIZED(wkim_updates_query, .login_uid = actor, .channel_id = group, .channel_type = GROUP));
    CALL(file_upload, "/user", actor, group, GROUP, 1, wkim_str("image/png"));
    CALL(file_upload_with, "/user",
         SIZED(wkim_upload, .login_uid = actor, .channel_id = group, .channel_type = GROUP,
               .bytes = 1, .content_type = wkim_str("image/png"), .for_message = 1));
    CALL(file_list, "", none, group, GROUP, WKIM_FILE_ANY, none, 0);
    CALL(file_get, "", file);
    CALL(avatar_upload, "/user", actor, 1, wkim_str("image/png"));
    CALL(reports_get, "", none, 0);
    CALL(feed_read, "", 0, none, none, 1, 0);
}

static void read_the_rest(void)
{
    const wkim_channel_pos position = { .channel_id = group, .channel_type = GROUP };

    CALL(channel_get, "", group, GROUP);
    CALL(channel_list_get, "", WKIM_LIST_SUBSCRIBER, group, GROUP, none, 0);
    CALL(channel_list_has, "", WKIM_LIST_SUBSCRIBER, group, GROUP, user);
    CALL(channels, "", none, 0);
    CALL(users, "", none, 0);
    CALL(group_get, "/user", actor, group);
    CALL(group_mutes, "/user", actor, user, WKIM_CHANNEL_LIVE, none, 0);
    CALL(room_get, "/user", actor, user);
    CALL(room_state_get, "/user", actor, user);
    CALL(conversation_sync, "/user", SIZED(wkim_conversation_query, .uid = actor, .enforce = 1));
    CALL(conversation_sync_channels, "", user, &position, 1, 1);
    CALL(conversation_list, "/user", SIZED(wkim_conversation_page, .uid = actor, .enforce = 1));
    CALL(conversation_retry, "", user, &position, 1);
    CALL(conversation_channels, "", user);
    CALL(conversation_unread, "", user);
    CALL(conversation_unread_total, "/user", actor, 1);
    CALL(profiles_get, "/user", actor, SIZED(wkim_profile, .uid = user), 1);
    CALL(user_devices, "", user);
    CALL(device_list, "", user);
    CALL(push_devices, "", user);
    CALL(store_get, "", user, user);
    CALL(store_scan, "", user, none, none, 0);
}

static void print_reply(const wkim_reply *r)
{
    const int code = wkim_reply_code(r), reason = wkim_reply_reason(r);

    printf("%s %d %d %d", rows[wkim_reply_tag(r)], code, reason, wkim_err_outcome(code, reason));
#define ITEM(accessor) accessor(r)
#define ITEMS(accessor) accessor(r, 0)
#define SLICE(accessor) accessor(r).n
#define SLICES(accessor) accessor(r, 0).n
#define WK_STRUCT(...)
#define WK_CALL(...)
#define WK_PART(accessor, type, how) printf("%s", how(accessor) ? " " #accessor : "");
#include "../../../lib/remote/interface.def"
    printf("%s\n", wkim_reply_recent(r, 0, 0) ? " wkim_reply_recent" : "");
}

static void run(const char *command)
{
    wkim_reply *r;

    n_rows = 0;
    write_messages();
    write_channels();
    write_users_and_records();
    read_messages();
    read_the_rest();
    if (strcmp(command, "stop") == 0)
        (void)wkim_node_stop(node, 2000);
    for (; n_pending && wkim_queue_next(queue, &r, 120000) == WKIM_OK; n_pending--) {
        print_reply(r);
        wkim_reply_free(r);
    }
}

static int open_node(char **arguments)
{
    wkim_config *cfg;

    remote = !strchr(arguments[0], '=');
    if (remote)
        return wkim_remote_new(
            &node, SIZED(wkim_remote_options, .urls = arguments[0], .timeout_ms = 3000));
    int rc = wkim_config_new(&cfg);
    for (; rc == WKIM_OK && *arguments; arguments++) {
        char *value = *arguments;
        const char *key = strsep(&value, "=");

        rc = wkim_config_set(cfg, key, value, WKIM_SOURCE_FLAG, NULL);
    }
    if (rc == WKIM_OK)
        rc = wkim_node_new(&node, cfg);
    wkim_config_free(cfg);
    if (rc == WKIM_OK)
        rc = wkim_node_start(node);
    return rc == WKIM_OK ? wkim_node_wait_ready(node, 120000) : rc;
}

int main(int argc, char **argv)
{
    char command[16], words[5][64], file_id[WKIM_FILE_ID_BYTES];

    if (argc < 2 || wkim_queue_new(&queue) != WKIM_OK || open_node(argv + 1) != WKIM_OK)
        return fprintf(stderr, "start: %s\n", wkim_last_error()->text), 1;
    text = wkim_str("text");
    while (printf("ready\n") > 0 && fflush(stdout) == 0 &&
           scanf("%15s %63s %63s %63s %63s %63s %98s", command, words[0], words[1], words[2],
                 words[3], words[4], file_id) == 7) {
        user = wkim_str(words[0]);
        actor = wkim_as_user(strcmp(command, "nobody") == 0 ? none : user);
        other = wkim_str(words[1]);
        group = wkim_str(words[2]);
        spare = wkim_str(words[3]);
        id = strtoll(words[4], NULL, 10);
        file = wkim_str(file_id);
        run(command);
    }
    wkim_queue_free(queue);
    wkim_node_free(node);
    return 0;
}
