/* What is delivered again after a failure has the current text. */
#include "im/history_requests.h"
#include "im/update/update.h"
#include "../im_nodes.h"

#define KEY { GROUP, WK_LIT("g") }

static struct cl_conn client;
static unsigned leader, gateway;

static void ask(uint16_t op, struct wk_buf *in)
{
    struct cl_answer a = nodes_do(&n, leader, op, slot_of("g"), in);

    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

static void update(uint16_t op, const char *from, const char *to)
{
    struct wk_buf in = WK_BUF_INIT;
    struct cl_call call;

    cl_send_begin(
        &n.node[leader], &call,
        &(struct cl_send){ .from = "a", .type = GROUP, .to = "g", .payload = from, .api = true });
    nodes_until(&n, is_sent, &call);
    struct cl_answer sent = cl_take(&n.node[leader], &call);
    cl_answer_fini(&sent);
    im_update_encode(&in, &(struct im_update){ .key = KEY,
                                               .uid = WK_LIT("a"),
                                               .message_id = sent.number[0],
                                               .seq = sent.number[1],
                                               .request_id = wk_str(to),
                                               .payload = wk_str(to) });
    ask(op, &in);
}

/* Messages change while their deliveries to the client's node are held back. */
static void change_undelivered(void)
{
    struct wk_buf list = WK_BUF_INIT, trim = WK_BUF_INIT, drop = WK_BUF_INIT;
    char uid[] = "b";

    leader = (unsigned)nodes_wait_leader(&n, slot_of("g"));
    while ((gateway = (unsigned)nodes_wait_leader(&n, slot_of(uid))) == leader)
        assert_true(++uid[0] <= 'z');
    im_channel_key_encode(&list, GROUP, WK_LIT("g"));
    wk_buf_u8(&list, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&list, WKIM_LIST_OP_ADD);
    wk_buf_u64(&list, 0);
    wk_buf_str(&list, wk_str(uid));
    ask(IM_LIST_CHANGE, &list);
    assert_int_equal(log_in(gateway, &client, uid), OK);
    nodes_pass(&n, 3000);

    n.link[leader][gateway].held = true;
    uint64_t seq = say(leader, "a", GROUP, "g", "trimmed");
    im_trim_encode(&trim, &(struct im_trim){ .key = KEY, .through = seq });
    ask(IM_TRIM, &trim);
    update(IM_EDIT, "draft", "final");
    update(IM_REVOKE, "recalled", "notice");
    seq = say(leader, "a", GROUP, "g", "deleted");
    im_lookup_encode(&drop, &(struct im_lookup){ .key = KEY, .seqs = { .n = 1, .array = &seq } });
    ask(IM_DELETE, &drop);
    assert_true(say(leader, "a", GROUP, "g", "kept"));
    assert_string_equal(got(&client), "");
}

static void expect_current_texts(void)
{
    nodes_pass(&n, 15000);
    assert_false(client.closed);
    assert_string_equal(got(&client), "final kept");
    cl_logout(&client);
}

static void a_new_leader_delivers_current_texts(void **state)
{
    (void)state;
    change_undelivered();
    nodes_kill(&n, leader, false);
    expect_current_texts();
}

static void a_restored_link_carries_current_texts(void **state)
{
    (void)state;
    change_undelivered();
    nodes_cut(&n, leader, gateway);
    n.link[leader][gateway].held = false;
    nodes_join(&n, leader, gateway);
    expect_current_texts();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(a_new_leader_delivers_current_texts),
        THREE(a_restored_link_carries_current_texts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
