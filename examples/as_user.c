/* A back-end that acts for the users of its own routes, and tells a refusal from an outage.
 *   cc as_user.c $(pkg-config --cflags --libs wkim) && ./a.out DATA_DIR */
#include <stdio.h>
#include <wkim/wkim.h>

static wkim_node *node;
static wkim_queue *queue;

/* Waits for the call that returned `code`, and gives the HTTP status for its outcome. */
static int status_of(int code)
{
    wkim_reply *reply = NULL;
    int reason = 0;

    if (code == WKIM_OK && (code = wkim_queue_next(queue, &reply, -1)) == WKIM_OK) {
        code = wkim_reply_code(reply);
        reason = wkim_reply_reason(reply);
        wkim_reply_free(reply);
    }
    switch (wkim_err_outcome(code, reason)) {
    case WKIM_OUTCOME_DONE: return 200;
    case WKIM_OUTCOME_REFUSED: return code == WKIM_EDENIED ? 403 : 400;
    case WKIM_OUTCOME_RETRY: return 503;
    default: return 504;
    }
}

/* uid comes from the request's session, so it is empty if nobody is signed in. */
static int rename_user(const char *uid, const char *whom, const char *name)
{
    wkim_profile profile = WKIM_INIT(wkim_profile);

    profile.uid = wkim_str(whom);
    profile.name = wkim_str(name);
    return status_of(
        wkim_profile_set(node, wkim_as_user(wkim_str(uid)), &profile, WKIM_PROFILE_NAME, queue, 0));
}

/* After 503 or 504, the app repeats its request with the same number. */
static int say(const char *uid, const char *to, const char *number)
{
    wkim_send send = WKIM_INIT(wkim_send);

    send.from_uid = wkim_as_user(wkim_str(uid));
    send.enforce = 1;
    send.channel_id = wkim_str(to);
    send.client_msg_no = wkim_str(number);
    send.payload = wkim_str("{\"type\":1,\"content\":\"hello\"}");
    return status_of(wkim_message_send(node, &send, queue, 0));
}

static int block(const char *uid, const char *whom)
{
    const wkim_slice blocked = wkim_str(whom);

    return status_of(wkim_user_block(node, wkim_as_user(wkim_str(uid)), &blocked, 1, 1, queue, 0));
}

static int differs(const char *request, int status, int expected)
{
    printf("%d %s\n", status, request);
    return status != expected;
}

int main(int argc, char **argv)
{
    wkim_config *cfg;

    if (argc != 2)
        return fprintf(stderr, "usage: %s DATA_DIR\n", argv[0]), 2;
    if (wkim_config_new(&cfg) != WKIM_OK || wkim_queue_new(&queue) != WKIM_OK ||
        wkim_config_set(cfg, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        wkim_node_new(&node, cfg) != WKIM_OK || wkim_node_start(node) != WKIM_OK ||
        wkim_node_wait_ready(node, 30000) != WKIM_OK)
        return fprintf(stderr, "start: %s\n", wkim_last_error()->text), 1;
    int wrong = differs("anna renames herself", rename_user("anna", "anna", "Anna"), 200);
    wrong |= differs("ben renames anna", rename_user("ben", "anna", "Mallory"), 403);
    wrong |= differs("nobody renames anna", rename_user("", "anna", "Mallory"), 400);
    wrong |= differs("ben writes to anna", say("ben", "anna", "1"), 200);
    wrong |= differs("anna blocks ben", block("anna", "ben"), 200);
    wrong |= differs("ben writes again", say("ben", "anna", "2"), 403);
    wrong |= differs("ben repeats his first message", say("ben", "anna", "1"), 200);
    wkim_queue_free(queue);
    wkim_node_free(node);
    wkim_config_free(cfg);
    return wrong;
}
