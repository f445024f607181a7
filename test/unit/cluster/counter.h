/* A machine that counts, and a node of two shards and four slots with it. */
#ifndef TEST_COUNTER_H
#define TEST_COUNTER_H
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>
#include "base/mem.h"
#include "cluster.h"

enum { OP_ADD = 1, OP_GET = 2, OP_HOLD = 3, OP_BAD = 5, OP_FREE = 6 };

/* A counter per slot; commands carry a u64 to add. */
struct counter {
    uint64_t sum;
};

static struct cl c;
static struct wk_call *held;
static int leads, unleads, closes, undos;
static int apply_code;      /* commands of slot 0 end with this ... */
static int apply_fails;     /* ... so many times */

static void m_read(struct wk_slot *slot, struct counter *n)
{
    struct wk_buf b = WK_BUF_INIT;

    n->sum = 0;
    if (wk_value_get(wk_slot_store(slot), wk_slot_id(slot), WK_LIT("sum"), &b) == WKIM_OK) {
        struct wk_cursor cur = wk_cursor(wk_buf_slice(&b));
        n->sum = wk_cursor_u64(&cur);
    }
    wk_buf_fini(&b);
}

static int m_open(void *user, struct wk_slot *slot)
{
    struct counter *n = wk_calloc(1, sizeof(*n));
    (void)user;

    if (!n)
        return WKIM_ENOMEM;
    m_read(slot, n);
    wk_slot_set_state(slot, n);
    return WKIM_OK;
}

static void m_close(void *user, struct wk_slot *slot)
{
    (void)user;
    wk_free(wk_slot_state(slot));
    wk_slot_set_state(slot, NULL);
    closes++;
}

static void m_lead(void *user, struct wk_slot *slot)
{
    (void)user, (void)slot;
    leads++;
}

static void m_unlead(void *user, struct wk_slot *slot)
{
    (void)user, (void)slot;
    unleads++;
}

static void m_undo(void *user, struct wk_slot *slot)
{
    (void)user;
    m_read(slot, wk_slot_state(slot));
    undos++;
}

static bool m_frees(uint16_t op, wkim_slice in)
{
    (void)in;
    return op == OP_FREE;
}

static enum wk_call_result m_handle(void *user, struct wk_slot *slot, struct wk_call *call)
{
    (void)user;
    switch (call->op) {
    case OP_GET:
        call->number[0] = ((struct counter *)wk_slot_state(slot))->sum;
        return WK_CALL_DONE;
    case OP_HOLD: held = call; return WK_CALL_PENDING;
    default: return WK_CALL_PROPOSE;
    }
}

static int m_apply(void *user, struct wk_slot *slot, struct wk_txn *txn, uint64_t id, uint16_t op,
                   wkim_slice bytes, struct wk_call *call)
{
    struct counter *n = wk_slot_state(slot);
    struct wk_cursor cur = wk_cursor(bytes);
    struct wk_buf b = WK_BUF_INIT;
    (void)user, (void)id;

    if (op == OP_BAD)
        return WKIM_EVERSION;
    n->sum += wk_cursor_u64(&cur);
    if (wk_slot_id(slot) == 0 && apply_fails > 0 && apply_fails--)
        return apply_code;
    wk_buf_u64(&b, n->sum);
    wk_value_put(txn, wk_slot_id(slot), WK_LIT("sum"), wk_buf_slice(&b));
    wk_buf_fini(&b);
    if (call)
        call->number[0] = n->sum;
    return WKIM_OK;
}

static bool m_applied(void *user, struct wk_slot *slot, uint64_t id, uint16_t op, wkim_slice bytes,
                      struct wk_call *call)
{
    (void)user, (void)slot, (void)id, (void)op, (void)bytes;
    return call != NULL;
}

static void m_batch_end(void *user, struct wk_slot *slot, struct wk_txn *txn)
{
    (void)user, (void)slot, (void)txn;
}

static void m_round_end(void *user, struct wk_slot *slot)
{
    (void)user, (void)slot;
}

static const struct wk_slot_machine machine = {
    .open = m_open,
    .close = m_close,
    .lead = m_lead,
    .unlead = m_unlead,
    .undo = m_undo,
    .frees = m_frees,
    .handle = m_handle,
    .apply = m_apply,
    .batch_end = m_batch_end,
    .applied = m_applied,
    .round_end = m_round_end,
};

static inline int setup(void **state)
{
    (void)state;
    leads = unleads = closes = undos = apply_fails = 0;
    held = NULL;
    cl_new(&c, &(struct cl_options){ .shards = 2, .slots = 4, .machine = &machine });
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    cl_free(&c);
    return 0;
}

static inline struct wk_buf number(uint64_t v)
{
    struct wk_buf b = WK_BUF_INIT;
    wk_buf_u64(&b, v);
    return b;
}

static inline struct cl_answer run(uint16_t op, uint32_t slot, uint64_t v)
{
    struct wk_buf b = number(v);
    struct cl_answer a = cl_do(&c, op, slot, &b);
    cl_answer_fini(&a);
    return a;
}

static inline uint64_t get(uint32_t slot)
{
    const struct cl_answer a = run(OP_GET, slot, 0);
    assert_int_equal(a.code, WKIM_OK);
    return a.number[0];
}

static inline bool four_serve(void *arg)
{
    (void)arg;
    return wk_cluster_ready(c.cluster) == 4;
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
#endif
