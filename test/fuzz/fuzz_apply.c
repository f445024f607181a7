/* Any bytes as the entries of a slot's log: applied one by one while a call waits, and all in one
 * round with next to nothing in memory, they are taken by both and leave the same rows.
 * Input: u8 form; odd: choices of a generator that knows the layouts; even: (u8 operation, u16
 * length, request) ... */
#include "base/cursor.h"
#include "commands.h"
#include "replica.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct replica one_by_one, at_once;

static void little_memory(struct im_options *o)
{
    o->idle_channels_max = 0;
    o->idempotent = false;
    o->pending = 1u << IM_PENDING_NOTIFY | 1u << IM_PENDING_OFFLINE;
    o->conversations_off = true;
}

static void apply(uint16_t op, wkim_slice body)
{
    struct rp_answer a;

    if (!commands_has(op))
        return;
    WK_ASSERT(rp_apply(&one_by_one, op, body, &a) == WKIM_OK);
    WK_ASSERT(a.code <= 0);
    WK_ASSERT(rp_commit(&one_by_one) == WKIM_OK);
    WK_ASSERT(rp_apply(&at_once, op, body, NULL) == WKIM_OK);
    if (op == IM_RESTORE_SET) /* it ends the round of a real slot */
        WK_ASSERT(rp_commit(&at_once) == WKIM_OK);
}

static void drawn(wkim_slice choices)
{
    struct commands c;
    struct wk_buf body = WK_BUF_INIT;

    commands_init(&c, 1);
    c.edges = true;
    c.store = one_by_one.store;
    for (c.choices = choices; c.choices.n;) {
        uint16_t op = commands_next(&c, &body);
        apply(op, wk_buf_slice(&body));
    }
    wk_buf_fini(&body);
}

static void raw(wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    while (wk_cursor_left(&c) && !c.bad) {
        uint16_t op = wk_cursor_u8(&c), n = wk_cursor_u16(&c);
        apply(op, wk_cursor_bytes(&c, n < wk_cursor_left(&c) ? n : wk_cursor_left(&c)));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    if (!one_by_one.im) {
        rp_new(&one_by_one, NULL);
        rp_new(&at_once, little_memory);
    }
    rp_wipe(&one_by_one);
    rp_wipe(&at_once);
    if (data[0] & 1)
        drawn(wk_slice(data + 1, size - 1));
    else
        raw(wk_slice(data + 1, size - 1));
    WK_ASSERT(rp_commit(&at_once) == WKIM_OK);
    WK_ASSERT(rp_hash(&one_by_one) == rp_hash(&at_once));
    return 0;
}
