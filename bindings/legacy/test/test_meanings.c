/* Arguments and results mean what they meant in 9114ef45.  This file uses the old interface only,
 * so it can also be linked with that release to confirm an expectation. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cmocka.h>
#include <wkim/wkim.h>
#include "tmpdir.h"

#define GROUP WKIM_CHANNEL_GROUP
#define NODE_KEEPS 5
#define TIMEOUT_MS 60000
#define USER ((void *)UINTPTR_MAX)
#define OK(result) assert_int_equal(result, WKIM_OK)
/* Makes a call and leaves its result in `reply`. */
#define TRY(function, ...) await_call(function(node, ##__VA_ARGS__, queue, USER))
#define CALL(...) OK(TRY(__VA_ARGS__))
#define assert_number(which, value)                                                                \
    assert_int_equal(wkim_reply_number(reply, WKIM_NUMBER_##which), value)

static struct tmpdir folder;
static wkim_node *node;
static wkim_queue *queue, *hooks;
static wkim_reply *reply;
static const wkim_slice none;
static atomic_long allocations;

static void *counted(void *p)
{
    allocations += p != NULL;
    return p;
}

static void *counting_malloc(size_t n, void *user)
{
    (void)user;
    return counted(malloc(n));
}

static void *counting_calloc(size_t count, size_t n, void *user)
{
    (void)user;
    return counted(calloc(count, n));
}

static void *counting_realloc(void *p, size_t n, void *user)
{
    return p ? realloc(p, n) : counting_malloc(n, user);
}

static void counting_free(void *p, void *user)
{
    (void)user;
    allocations -= p != NULL;
    free(p);
}

static wkim_slice text(const char *s)
{
    return (wkim_slice){ (const uint8_t *)s, strlen(s) };
}

/* Valid until the next call. */
static const char *terminated(wkim_slice s)
{
    static char copy[4096];

    assert_true(s.n < sizeof(copy));
    if (s.n)
        memcpy(copy, s.p, s.n);
    copy[s.n] = 0;
    return copy;
}

static const char *string(size_t i)
{
    wkim_slice s;

    OK(wkim_reply_string(reply, i, &s));
    return terminated(s);
}

static int64_t string_number(size_t i, int which)
{
    int64_t value;

    OK(wkim_reply_string_number(reply, i, which, &value));
    return value;
}

static wkim_conversation conversation(size_t i)
{
    wkim_conversation c;

    OK(wkim_reply_conversation(reply, i, &c));
    return c;
}

static void await(wkim_queue *q, int kind)
{
    wkim_reply_free(reply);
    reply = NULL;
    OK(wkim_queue_next(q, &reply, TIMEOUT_MS));
    assert_int_equal(wkim_reply_kind(reply), kind);
}

static int await_call(int rc)
{
    if (rc != WKIM_OK)
        return rc;
    await(queue, WKIM_REPLY_CALL);
    assert_ptr_equal(wkim_reply_user(reply), USER);
    return wkim_reply_code(reply);
}

/* Paces a polling loop and bounds it. */
static void pause_poll(int attempt)
{
    assert_true(attempt < TIMEOUT_MS / 20);
    usleep(20000);
}

static wkim_send message_to(const char *channel, uint8_t type)
{
    return (wkim_send){ .size = sizeof(wkim_send),
                        .from_uid = text("ann"),
                        .channel_id = text(channel),
                        .channel_type = type,
                        .flags = WKIM_FLAG_RED_DOT,
                        .payload = text("hello") };
}

static void make_group(const char *channel, int messages)
{
    const wkim_slice members[] = { text("ann"), text("ben") };
    const wkim_send s = message_to(channel, GROUP);

    CALL(wkim_channel_set, text(channel), GROUP, 0);
    CALL(wkim_channel_list_change, WKIM_LIST_SUBSCRIBER, WKIM_LIST_ADD, text(channel), GROUP,
         members, 2);
    for (int i = 0; i < messages; i++)
        CALL(wkim_message_send, &s);
}

static size_t read_messages(const char *channel, uint8_t type, int limit)
{
    const wkim_message_range range = {
        .size = sizeof(range), .channel_id = text(channel), .channel_type = type, .limit = limit
    };

    CALL(wkim_message_sync, &range);
    return wkim_reply_messages(reply);
}

/* *state is NULL, or the key of an address whose requests the test answers itself. */
static int start(void **state)
{
    wkim_config *config;
    char data[600];

    tmpdir_new(&folder);
    tmpdir_path(&folder, data, sizeof(data), "data");
    const char *settings[][2] = {
        { "dataDir", data },
        { "cluster.slotCount", "1" },
        { "disableEncryption", "true" },
        { "tokenAuthOn", "false" },
        { "retention.on", "true" },
        { "retention.maxMessages", "5" },
        { "retention.scanInterval", "1s" },
        { *state, "http://127.0.0.1:1/" },
        { NULL, NULL },
    };
    OK(wkim_config_new(&config));
    for (size_t i = 0; settings[i][0]; i++)
        OK(wkim_config_set(config, settings[i][0], settings[i][1], WKIM_SOURCE_FLAG, NULL, NULL));
    OK(wkim_node_new(&node, config, NULL));
    wkim_config_free(config);
    OK(wkim_queue_new(&queue));
    OK(wkim_queue_new(&hooks));
    OK(wkim_node_hooks(node, hooks));
    OK(wkim_node_start(node, NULL));
    return wkim_node_wait_ready(node, TIMEOUT_MS);
}

static int stop(void **state)
{
    (void)state;
    wkim_reply_free(reply);
    reply = NULL;
    wkim_queue_free(hooks);
    wkim_node_stop(node, 1000);
    wkim_queue_free(queue);
    wkim_node_free(node);
    tmpdir_remove(&folder);
    assert_int_equal(allocations, 0);
    return 0;
}

static void fill_with_limit(const char *channel, int64_t limit)
{
    const wkim_limits limits = { sizeof(limits), limit, limit, limit };

    make_group(channel, 0);
    CALL(wkim_limits_set, none, text(channel), GROUP, &limits);
    make_group(channel, 12);
}

static void a_limit_of_0_keeps_all_messages(void **state)
{
    (void)state;
    fill_with_limit("unlimited", 0);
    /* Once two later channels were trimmed in turn, retention has made a complete pass. */
    for (int i = 0; i < 2; i++) {
        const char *channel = i ? "second" : "first";
        fill_with_limit(channel, WKIM_LIMIT_INHERIT);
        for (int attempt = 0; read_messages(channel, GROUP, 0) != NODE_KEEPS; attempt++)
            pause_poll(attempt);
    }
    assert_int_equal(read_messages("unlimited", GROUP, 0), 12);

    CALL(wkim_limits_get, none, text("unlimited"), GROUP);
    for (int which = 0; which < 3; which++)
        assert_true(string_number(0, which) == 0 && string_number(1, which) == 0);
    CALL(wkim_limits_get, none, text("first"), GROUP);
    assert_number(ONLINE, 1);
    assert_int_equal(wkim_reply_strings(reply), 3);
    assert_string_equal(string(0), "own");
    assert_int_equal(string_number(0, 1), WKIM_LIMIT_INHERIT);
    assert_string_equal(string(1), "used");
    assert_int_equal(string_number(1, 1), NODE_KEEPS);
    assert_string_equal(string(2), "history");
    assert_int_equal(string_number(2, 0), 8);
    assert_int_equal(string_number(2, 1), 12);
}

static void messages(void **state)
{
    const uint64_t seq = 3;
    const wkim_message_find find = { .size = sizeof(find),
                                     .channel_id = text("g"),
                                     .channel_type = GROUP,
                                     .seqs = &seq,
                                     .n_seqs = 1 };
    const wkim_send type_zero = message_to("zero", 0);
    wkim_message m;

    (void)state;
    make_group("g", 4);
    assert_number(MESSAGE_SEQ, 4);
    assert_int_equal(strlen(string(0)), 33);
    assert_int_equal(read_messages("g", GROUP, 2), 2);
    assert_number(MORE, 1);
    assert_number(TOTAL, 2);
    assert_int_equal(wkim_reply_strings(reply) + wkim_reply_conversations(reply), 0);
    CALL(wkim_message_get, &find);
    OK(wkim_reply_message(reply, 0, &m));
    assert_int_equal(m.message_seq, 3);
    assert_string_equal(terminated(m.payload), "hello");
    assert_int_equal(wkim_reply_message(reply, 1, &m), WKIM_ENOTFOUND);
    CALL(wkim_message_last, none, text("g"), GROUP, 1);
    assert_number(MESSAGE_SEQ, 4);
    CALL(wkim_message_own, text("ben"), text("g"), GROUP);
    assert_number(MESSAGE_SEQ, 0);
    assert_number(TOTAL, 4);
    CALL(wkim_message_delete, &find);
    assert_number(TOTAL, 1);
    CALL(wkim_history_delete, none, text("g"), GROUP, 2);
    assert_number(MESSAGE_SEQ, 2);
    assert_number(TOTAL, 4);
    CALL(wkim_message_send, &type_zero);
    assert_int_equal(read_messages("zero", 0, 0), 1);
}

static void channels_and_users(void **state)
{
    const wkim_slice robot = text("robot");

    (void)state;
    CALL(wkim_channel_tags, none, none, 0, 0);
    assert_string_equal(string(0), "");
    make_group("g", 0);
    CALL(wkim_channel_delete, text("g"), GROUP, 0);
    CALL(wkim_channel_get, text("g"), GROUP);
    assert_number(TOTAL, 2);
    assert_number(MORE, WKIM_CHANNEL_DISBAND);
    CALL(wkim_channel_list_get, WKIM_LIST_SUBSCRIBER, text("g"), GROUP, none, 1);
    assert_number(MORE, 1);
    assert_string_equal(string(0), "ann");
    assert_true(string_number(0, 1) > 1000000000000);
    assert_int_equal(TRY(wkim_channel_get, text("absent"), GROUP), WKIM_ENOTFOUND);
    assert_string_not_equal(wkim_reply_text(reply), "");

    CALL(wkim_user_token_set, robot, text("secret"), WKIM_DEVICE_APP, WKIM_DEVICE_SLAVE);
    CALL(wkim_user_device_quit, robot, -1);
    CALL(wkim_user_system_change, 1, &robot, 1);
    CALL(wkim_user_system_list);
    assert_string_equal(string(0), "robot");
    CALL(wkim_user_plugin_bind, robot, text("echo"), WKIM_PLUGIN_BIND);
    CALL(wkim_user_plugins, none, none);
    assert_int_equal(wkim_reply_strings(reply), 2);
    assert_string_equal(string(0), "robot");
    assert_string_equal(string(1), "echo");
    assert_true(string_number(1, 0) > 1000000000000);
}

static void conversations(void **state)
{
    wkim_conversation_query query = { .size = sizeof(query), .uid = text("ben"), .msg_count = 2 };
    const wkim_channel_pos group = { .channel_id = text("g"), .channel_type = GROUP };
    wkim_message m;

    (void)state;
    make_group("g", 3);
    CALL(wkim_conversation_set_unread, query.uid, text("g"), GROUP, 1);
    CALL(wkim_conversation_sync, &query);
    assert_int_equal(conversation(0).unread, 1);
    assert_int_equal(conversation(0).n_recents, 2);
    assert_int_equal(wkim_reply_messages(reply), 0);
    OK(wkim_reply_recent(reply, 0, 1, &m));
    assert_int_equal(m.message_seq, 2);
    query.msg_count = 0;
    CALL(wkim_conversation_sync, &query);
    assert_int_equal(wkim_reply_conversations(reply), 0);
    CALL(wkim_conversation_clear_unread, query.uid, text("g"), GROUP);
    CALL(wkim_conversation_sync_channels, query.uid, &group, 1, 0);
    assert_int_equal(conversation(0).unread, 0);
    assert_int_equal(conversation(0).n_recents, 0);
    assert_int_equal(conversation(0).last_msg_seq, 0);
    assert_int_equal(wkim_reply_recent(reply, 0, 0, &m), WKIM_ENOTFOUND);
    CALL(wkim_conversation_channels, query.uid);
    assert_string_equal(string(0), "g");
    assert_int_equal(string_number(0, 0), GROUP);
    CALL(wkim_conversation_delete, query.uid, text("g"), GROUP);
    CALL(wkim_conversation_retry, query.uid, &group, 1);
    assert_int_equal(conversation(0).state, WKIM_CONVERSATION_DELETED);
}

static void conversation_pages_and_coverage_tokens(void **state)
{
    wkim_conversation_page page = { .size = sizeof(page), .uid = text("ben"), .limit = 1 };

    (void)state;
    make_group("g", 1);
    make_group("h", 0);
    CALL(wkim_conversation_activate, page.uid, text("h"), GROUP);
    CALL(wkim_conversation_list, &page);
    assert_number(MORE, 1);
    assert_string_equal(string(1), "");
    page.cursor = text(string(0));
    page.limit = 0;
    CALL(wkim_conversation_list, &page);
    assert_string_equal(terminated(conversation(0).channel_id), "h");
    assert_string_equal(string(0), "");
    page.cursor = none;
    page.coverage = text(string(1));
    assert_int_equal(page.coverage.n, 32);
    CALL(wkim_conversation_list, &page);
    assert_int_equal(string_number(1, 1), 0);
    page.coverage = text("AhkgelIAAAGiwHyLJgAAAAAAAAAAAAA="); /* issued by 9114ef45 */
    CALL(wkim_conversation_list, &page);
    page.uid = text("ann");
    assert_int_equal(TRY(wkim_conversation_list, &page), WKIM_EINVAL);
}

static void commands_and_message_events(void **state)
{
    wkim_send s = message_to("g", GROUP);
    const wkim_event event = { .size = sizeof(event),
                               .channel_id = text("g"),
                               .channel_type = GROUP,
                               .client_msg_no = text("no"),
                               .event_id = text("1"),
                               .event_type = text("stream.close") };
    const wkim_event_range range = { .size = sizeof(range),
                                     .channel_id = text("g"),
                                     .channel_type = GROUP,
                                     .client_msg_no = text("no") };

    (void)state;
    make_group("g", 0);
    s.client_msg_no = text("no");
    s.setting = WKIM_SETTING_STREAM;
    CALL(wkim_message_send, &s);
    CALL(wkim_event_put, &event);
    assert_non_null(strstr(string(0), "\"main\""));
    CALL(wkim_event_sync, &range);
    assert_non_null(strstr(string(0), "\"main\""));

    s = message_to("g", GROUP);
    s.flags = WKIM_FLAG_SYNC_ONCE;
    CALL(wkim_command_bind, text("eve"), text("g"), GROUP, 1);
    CALL(wkim_message_send, &s);
    CALL(wkim_command_sync, text("eve"), 0);
    assert_int_equal(wkim_reply_messages(reply), 1);
    CALL(wkim_command_ack, text("eve"), 1);
    CALL(wkim_command_sync, text("eve"), 0);
    assert_int_equal(wkim_reply_messages(reply), 0);
}

static void connections_and_presence(void **state)
{
    const wkim_packet login = { .type = WKIM_PACKET_CONNECT,
                                .version = 5,
                                .uid = text("ann"),
                                .device_id = text("d"),
                                .device_flag = WKIM_DEVICE_PC };
    uint8_t frame[256];
    const wkim_ssize size = wkim_packet_encode(&login, 5, frame, sizeof(frame));
    int sockets[2];

    (void)state;
    OK(wkim_node_events(node, queue, UINT32_MAX, 100));
    OK(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets));
    OK(wkim_node_attach(node, sockets[0], 0, NULL));
    assert_int_equal(write(sockets[1], frame, (size_t)size), size);
    await(queue, WKIM_EVENT_ONLINE);
    assert_string_equal(string(0), "ann");
    assert_number(ONLINE, 1);
    assert_number(DEVICE_FLAG, WKIM_DEVICE_PC);
    assert_number(DEVICE_COUNT, 1);
    assert_number(USER_COUNT, 1);
    const int64_t id = wkim_reply_number(reply, WKIM_NUMBER_CONN_ID);
    CALL(wkim_user_online, &login.uid, 1);
    assert_int_equal(string_number(0, 0), WKIM_DEVICE_PC);
    CALL(wkim_node_connections, none);
    assert_int_equal(string(0)[0], '{');
    assert_non_null(strstr(string(0), "\"ann\""));
    OK(wkim_node_conn_kick(node, login.uid, id, 1, NULL, NULL));
    await(queue, WKIM_EVENT_ONLINE);
    assert_number(ONLINE, 0);
    close(sockets[1]);
}

static void webhooks(void **state)
{
    wkim_hook_request request = { .size = sizeof(request) };

    (void)state;
    make_group("g", 1);
    assert_int_equal(wkim_reply_hook(reply, &request), WKIM_EINVAL);
    await(hooks, WKIM_EVENT_HOOK);
    OK(wkim_reply_hook(reply, &request));
    assert_int_equal(request.attempt, 1);
    assert_non_null(strstr(terminated(request.body), "\"ann\""));
    wkim_hook_answer(reply, 1);
    reply = NULL;
}

static void errors_are_copied_to_the_caller(void **state)
{
    wkim_config *config;
    wkim_packet packet;
    wkim_error err = { 0, "" };

    (void)state;
    OK(wkim_config_new(&config));
    assert_int_equal(wkim_config_add(config, "dataDri", "x", WKIM_SOURCE_FLAG, NULL, &err),
                     WKIM_ENOTFOUND);
    assert_non_null(strstr(err.text, "dataDir"));
    wkim_config_free(config);
    assert_int_equal(wkim_packet_decode(&packet, "\x10\x01\x05", 3, 5, &err), WKIM_EPROTO);
    assert_int_equal(err.code, WKIM_EPROTO);
}

/* The teardown counts the allocations. */
static void refused_and_unread_calls_leak_nothing(void **state)
{
    (void)state;
    assert_int_equal(TRY(wkim_channel_get, none, GROUP), WKIM_EINVAL);
    for (int i = 0; i < 100; i++)
        OK(wkim_channel_get(node, text("g"), GROUP, queue, NULL));
}

#define TEST(name, address_key)                                                                    \
    cmocka_unit_test_prestate_setup_teardown(name, start, stop, address_key)

int main(void)
{
    const wkim_mem mem = { counting_malloc, counting_calloc, counting_realloc, counting_free,
                           NULL };
    const struct CMUnitTest tests[] = {
        TEST(a_limit_of_0_keeps_all_messages, NULL),
        TEST(messages, NULL),
        TEST(channels_and_users, NULL),
        TEST(conversations, NULL),
        TEST(conversation_pages_and_coverage_tokens, NULL),
        TEST(commands_and_message_events, NULL),
        TEST(connections_and_presence, NULL),
        TEST(webhooks, "webhook.httpAddr"),
        TEST(refused_and_unread_calls_leak_nothing, NULL),
        cmocka_unit_test(errors_are_copied_to_the_caller),
    };

    wkim_mem_set(&mem);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
