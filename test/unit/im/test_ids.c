/* Ids at the limit: every command ends in an answer and its slot goes on, whether it comes through
 * the handlers or is found in the log. */
#include "base/limits.h"
#include "im_test.h"

static bool raw; /* whatever is asked for goes into the log */

static struct wk_slot_machine im(void)
{
    return im_machine(c.im);
}

static int m_open(void *user, struct wk_slot *s)
{
    (void)user;
    return im().open(c.im, s);
}

static void m_close(void *user, struct wk_slot *s)
{
    (void)user;
    im().close(c.im, s);
}

static void m_lead(void *user, struct wk_slot *s)
{
    (void)user;
    im().lead(c.im, s);
}

static void m_unlead(void *user, struct wk_slot *s)
{
    (void)user;
    im().unlead(c.im, s);
}

static void m_undo(void *user, struct wk_slot *s)
{
    (void)user;
    im().undo(c.im, s);
}

static bool m_frees(uint16_t op, wkim_slice in)
{
    return im().frees(op, in);
}

static enum wk_call_result m_handle(void *user, struct wk_slot *s, struct wk_call *call)
{
    (void)user;
    return raw ? WK_CALL_PROPOSE : im().handle(c.im, s, call);
}

static int m_apply(void *user, struct wk_slot *s, struct wk_txn *txn, uint64_t id, uint16_t op,
                   wkim_slice in, struct wk_call *call)
{
    (void)user;
    return im().apply(c.im, s, txn, id, op, in, call);
}

static bool m_applied(void *user, struct wk_slot *s, uint64_t id, uint16_t op, wkim_slice in,
                      struct wk_call *call)
{
    (void)user;
    return im().applied(c.im, s, id, op, in, call);
}

static void m_batch_end(void *user, struct wk_slot *s, struct wk_txn *txn)
{
    (void)user;
    im().batch_end(c.im, s, txn);
}

static void m_round_end(void *user, struct wk_slot *s)
{
    (void)user;
    im().round_end(c.im, s);
}

static const struct wk_slot_machine machine = {
    .open = m_open,     .close = m_close, .lead = m_lead,       .unlead = m_unlead,
    .handle = m_handle, .apply = m_apply, .applied = m_applied, .batch_end = m_batch_end,
    .undo = m_undo,     .frees = m_frees, .round_end = m_round_end
};

static int one_slot(void **state)
{
    (void)state;
    raw = false;
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 1, .machine = &machine });
    return 0;
}

static int one_slot_raw(void **state)
{
    one_slot(state);
    raw = true;
    return 0;
}

/* ---- one command of each kind ---------------------------------------------------------------- */

struct names {
    uint8_t type;
    wkim_slice id, uid, no; /* channel as stored, user, client_msg_no */
};

static void put_send(struct wk_buf *b, const struct names *n)
{
    const struct wk_record r = { .setting = WKIM_SETTING_STREAM,
                                 .channel_type = n->type,
                                 .message_id = c.next_id++,
                                 .expire_s = 1000,
                                 .channel_id = n->id,
                                 .from_uid = n->uid,
                                 .client_msg_no = n->no,
                                 .payload = wk_str("x") };
    struct wk_buf uids = WK_BUF_INIT;

    wk_buf_str(&uids, n->uid);
    im_send_encode(b, &(struct im_send_head){ .bits = IM_SEND_API | IM_SEND_LIST | IM_SEND_NOTIFY,
                                              .uids = wk_buf_slice(&uids) }, &r);
    wk_buf_fini(&uids);
}

static void put_list(struct wk_buf *b, const struct names *n, uint8_t list, uint8_t op)
{
    im_channel_key_encode(b, n->type, n->id);
    wk_buf_u8(b, list);
    wk_buf_u8(b, op);
    wk_buf_u64(b, c.wall_ms);
    wk_buf_str(b, n->uid);
}

static void put_user(struct wk_buf *b, uint16_t op, const struct names *n)
{
    switch (op) {
    case IM_SYSTEM_CHANGE:
        wk_buf_u8(b, 1);
        wk_buf_str(b, n->uid);
        return;
    case IM_STATUS:
        wk_buf_u8(b, 1);
        wk_buf_u8(b, 0);
        for (int i = 0; i < 5; i++)
            wk_buf_u64(b, 1);
        wk_buf_str(b, n->uid);
        return;
    default:
        wk_buf_str(b, n->uid);
    }
    if (op == IM_TOKEN_SET) {
        wk_buf_u8(b, 0);
        wk_buf_u8(b, 0);
        wk_buf_str(b, wk_str("token"));
        wk_buf_u64(b, 1);
    } else if (op == IM_DEVICE_QUIT) {
        wk_buf_u32(b, (uint32_t)-1);
        wk_buf_u64(b, 1);
    } else if (op == IM_PLUGIN_BIND) {
        wk_buf_u8(b, IM_PLUGIN_SET);
        wk_buf_str(b, wk_str("p"));
        wk_buf_u64(b, 1);
    } else if (op == IM_CMD_READ) {
        wk_buf_u8(b, 1);
        wk_buf_u64(b, 1);
        im_channel_key_encode(b, n->type, n->id);
        wk_buf_u64(b, 1);
    } else if (op == IM_CONV_POSITION) {
        im_channel_key_encode(b, n->type, n->id);
        wk_buf_u8(b, IM_CONV_SHOW);
        for (int i = 0; i < 3; i++)
            wk_buf_u64(b, 1);
    }
}

static void put_channel(struct wk_buf *b, uint16_t op, const struct names *n)
{
    if (op == IM_OVER)
        wk_buf_u64(b, 1);
    im_channel_key_encode(b, n->type, n->id);
    if (op == IM_CHANNEL_SET) {
        wk_buf_u32(b, 0);
    } else if (op == IM_CHANNEL_DELETE || op == IM_LIMITS_SET) {
        wk_buf_u8(b, 1);
    } else if (op == IM_EVENTS_PURGE) {
        wk_buf_str(b, n->no);
        return;
    } else if (op == IM_DROP || op == IM_OVER) {
        wk_buf_u64(b, 1);
        wk_buf_u32(b, 1);
        wk_buf_str(b, n->no);
        return;
    } else if (op == IM_CONV_ENSURE) {
        wk_buf_u64(b, 1);
        wk_buf_u8(b, 0);
    }
    for (int i = op == IM_CONV_REMOVE; i < 1; i++)
        wk_buf_u64(b, 1);
    if (op == IM_CONV_ENSURE || op == IM_CONV_REMOVE || op == IM_CONV_LEAVE)
        wk_buf_str(b, n->uid);
    else
        for (int i = 0; i < 3; i++)
            wk_buf_u64(b, 1);
}

static void put_event(struct wk_buf *b, uint16_t op, const struct names *n)
{
    struct wk_buf key = WK_BUF_INIT;

    im_channel_key_encode(&key, n->type, n->id);
    wk_buf_str(&key, n->no);
    wk_buf_str(&key, wk_str("main"));
    wk_buf_str(b, wk_buf_slice(&key));
    wk_buf_str(b, wk_str("row"));
    if (op == IM_EVENT_PUT) {
        wk_buf_u64(b, 0);
        wk_buf_u64(b, 1);
    }
    wk_buf_fini(&key);
}

static void do_all(const struct names *n)
{
    static const uint16_t of_user[] = { IM_SYSTEM_CHANGE, IM_STATUS,   IM_TOKEN_SET,
                                        IM_DEVICE_QUIT,   IM_PLUGIN_BIND, IM_CMD_READ,
                                        IM_CMD_HANDED,    IM_CONV_POSITION };
    static const uint16_t of_channel[] = { IM_CHANNEL_SET,  IM_LIMITS_SET,  IM_CONV_ENSURE,
                                           IM_CONV_REMOVE,  IM_CONV_ENSURE, IM_CONV_LEAVE,
                                           IM_DROP,         IM_OVER,        IM_EVENTS_PURGE,
                                           IM_TRIM,         IM_ERASE,       IM_CHANNEL_DELETE };
    struct wk_buf b = WK_BUF_INIT;

    for (int round = 0; round < 2; round++) {
        put_send(&b, n);
        (void)cl_do_code(&c, IM_SEND, 0, &b);
    }
    for (size_t i = 0; i < sizeof(of_user) / sizeof(of_user[0]); i++) {
        put_user(&b, of_user[i], n);
        (void)cl_do_code(&c, of_user[i], 0, &b);
    }
    for (uint8_t list = WK_LIST_SUBSCRIBER; list <= WK_LIST_SOURCE; list++) {
        for (uint8_t op = WKIM_LIST_OP_ADD; op <= WKIM_LIST_OP_CLEAR; op++) {
            put_list(&b, n, list, op);
            (void)cl_do_code(&c, list == WK_LIST_SOURCE ? IM_SOURCE_SET : IM_LIST_CHANGE, 0, &b);
        }
    }
    for (uint16_t op = IM_EVENT_PUT; op <= IM_EVENT_CHUNKS; op++) {
        put_event(&b, op, n);
        (void)cl_do_code(&c, op, 0, &b);
    }
    for (size_t i = 0; i < sizeof(of_channel) / sizeof(of_channel[0]); i++) {
        put_channel(&b, of_channel[i], n);
        (void)cl_do_code(&c, of_channel[i], 0, &b);
    }
}

static void assert_serves(void)
{
    const bool was = raw;

    raw = false;
    assert_int_equal(cl_text(&c, "u1", PERSON, "u2", "still here", NULL), OK);
    raw = was;
}

static uint8_t text[3][2 * WK_ID_BYTES_MAX + 16];

static wkim_slice name(int which, size_t n, size_t at, char mark, bool command)
{
    memset(text[which], 'a' + which, n);
    if (at < n)
        text[which][at] = (uint8_t)mark;
    if (command)
        memcpy(text[which] + n, "____cmd", 7);
    return wk_slice(text[which], n + (command ? 7 : 0));
}

static void all_at_the_limits(void)
{
    static const uint8_t types[] = { PERSON, GROUP, WKIM_CHANNEL_CUSTOMER_SERVICE,
                                     WKIM_CHANNEL_TEMP, WKIM_CHANNEL_VISITORS, WKIM_CHANNEL_AGENT };
    static const size_t ids[] = { WK_UID_BYTES_MAX,       WK_UID_BYTES_MAX + 1,
                                  WK_CHANNEL_ID_BYTES_MAX, WK_CHANNEL_ID_BYTES_MAX + 1,
                                  WK_ID_BYTES_MAX - 1,     WK_ID_BYTES_MAX,
                                  WK_ID_BYTES_MAX + 1,     2 * WK_ID_BYTES_MAX };
    static const size_t uids[] = { 0, WK_UID_BYTES_MAX, WK_UID_BYTES_MAX + 1, WK_ID_BYTES_MAX,
                                   WK_ID_BYTES_MAX + 1 };

    for (size_t t = 0; t < sizeof(types); t++) {
        const char mark = types[t] == WKIM_CHANNEL_CUSTOMER_SERVICE ? '|' : '@';
        for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
            for (int command = 0; command < 2; command++) {
                const size_t at = i % 2 ? ids[i] / 2 : ids[i];
                const wkim_slice id = name(0, ids[i], at, mark, command);
                const size_t uid = uids[(i + t) % (sizeof(uids) / sizeof(uids[0]))];
                do_all(&(struct names){ types[t], id, name(1, uid, uid, 0, false),
                                        name(2, ids[i], ids[i], 0, false) });
            }
            assert_serves();
        }
    }
}

static void no_id_stops_a_slot(void **state)
{
    (void)state;
    all_at_the_limits();
    cl_restart(&c, true);
    assert_serves();
}

static int send_to(uint8_t type, wkim_slice id)
{
    struct wk_buf b = WK_BUF_INIT;

    put_send(&b, &(struct names){ type, id, wk_str("u1"), wk_str("no") });
    struct cl_answer a = cl_do(&c, IM_SEND, 0, &b);
    cl_answer_fini(&a);
    return a.code == WKIM_OK ? WKIM_REASON_SUCCESS : a.reason;
}

static void the_longest_ids_work_and_longer_ones_are_refused(void **state)
{
    (void)state;
    const size_t max = WK_CHANNEL_ID_BYTES_MAX;

    assert_int_equal(send_to(GROUP, name(0, max, max, 0, false)), OK);
    assert_int_equal(send_to(GROUP, name(0, max, max, 0, true)), OK);
    assert_int_equal(send_to(GROUP, name(0, max + 1, max + 1, 0, false)), WKIM_REASON_CHANNEL_ID);
    assert_int_equal(send_to(GROUP, name(0, max + 1, max + 1, 0, true)), WKIM_REASON_CHANNEL_ID);
    assert_int_equal(send_to(PERSON, name(0, max, max / 2, '@', true)), OK);
    assert_int_equal(send_to(PERSON, name(0, max, max / 2 + 1, '@', false)),
                     WKIM_REASON_CHANNEL_ID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_id_stops_a_slot, one_slot, gone),
        { "no_id_in_the_log_stops_a_slot", no_id_stops_a_slot, one_slot_raw, gone, NULL },
        cmocka_unit_test_setup_teardown(the_longest_ids_work_and_longer_ones_are_refused, one_slot,
                                        gone),
        { "what_the_log_holds_is_answered_alike",
          the_longest_ids_work_and_longer_ones_are_refused, one_slot_raw, gone, NULL },
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
