/* Every second, and when a link opens, a node asks the other members for their clocks.
 *
 *   probe    u8 0, u64 the sender's monotonic clock
 *   answer   u8 1, the same u64, what wk_clocks_answer writes
 *
 * They travel as calls do, which are not dropped.  All of it runs on the shard of slot 0. */
#include "cluster/clocks.h"
#include "cluster/internal.h"
#include "cluster/wire.h"

#define TICK_MS 1000

static struct wk_buf *probe_begin(struct wk_cluster *c, uint16_t node, bool answer, uint64_t us)
{
    struct wk_buf *b =
        wk_wire_begin(c->wire, c->slots[0].shard, node, WK_LINK_CALL, WK_WIRE_CLOCK, 0);

    wk_buf_u8(b, answer);
    wk_buf_u64(b, us);
    return b;
}

static void probe_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_cursor in = wk_cursor(bytes);
    const bool answer = wk_cursor_u8(&in);
    const uint64_t asked_us = wk_cursor_u64(&in);

    if (in.bad || slot != 0)
        return;
    if (answer) {
        wk_clocks_heard(c->opt.clocks, node, asked_us, wk_cursor_rest(&in));
        return;
    }
    wk_clocks_answer(c->opt.clocks, probe_begin(c, node, true, asked_us));
    wk_wire_end(c->wire, c->slots[0].shard);
}

static void probe_send(struct wk_cluster *c, struct wk_shard *s, uint16_t node)
{
    if (s != c->slots[0].shard)
        return;
    const bool is_linked = wk_cluster_member_link(c, node) != 0;

    wk_clocks_link(c->opt.clocks, node, is_linked);
    if (!is_linked)
        return;
    (void)probe_begin(c, node, false, wk_clock_now_us(c->opt.clock));
    wk_wire_end(c->wire, s);
}

static void probe_tick(struct wk_timer *t)
{
    struct wk_cluster *c = WK_CONTAINER(t, struct wk_cluster, clocks_tick);
    struct wk_shard *s = c->slots[0].shard;

    (void)wk_timer_arm(&s->timers, t, s->now_ms + TICK_MS);
    wk_clocks_tick(c->opt.clocks);
    for (uint16_t node = 1; c->wire && node < WK_NODES_MAX; node++) {
        if (wk_wire_link(c->wire, s, node))
            probe_send(c, s, node);
    }
}

void wk_clocks_listen(struct wk_cluster *c)
{
    const uint32_t founders = c->opt.founders.n_voters;

    if (c->opt.clocks && c->wire) {
        wk_wire_take(c->wire, WK_WIRE_CLOCK, probe_receive);
        wk_wire_watch(c->wire, probe_send);
    }
    if (c->opt.clocks && !c->opt.control)
        wk_clocks_set_members(c->opt.clocks, founders ? founders : 1);
}

void wk_clocks_start(struct wk_cluster *c, const struct wk_shard *s)
{
    if (!c->opt.clocks || s != c->slots[0].shard || c->ending)
        return;
    c->clocks_tick.fire = probe_tick;
    probe_tick(&c->clocks_tick);
}
