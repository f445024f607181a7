#include "feed.h"
#include <stdlib.h>
#include "im/feed/feed.h"

#define CONSUMER WK_LIT("sink")
#define POSITION "{\"position\":\""

struct step {
    struct wk_call call;
    struct node *node;
    bool reads;
};

struct im_feed_options feed_options(const struct world *w)
{
    return (struct im_feed_options){ w->plan.seed % 8 == 1, 3000, 4096 };
}

static void step_done(struct wk_call *call);

static void step_send(struct node *n, uint32_t slot, uint16_t op, struct wk_buf *in_take)
{
    if (feed_options(n->world).on && !n->world->calm && n->takes_calls) {
        struct step *s = wk_sim_must(malloc(sizeof(*s)));
        *s = (struct step){ .node = n, .reads = op == IM_FEED_START };
        wk_call_init(&s->call, op, wk_sim_must(wk_blob_copy(in_take->p, in_take->n)), step_done);
        s->call.slot = slot;
        wk_call_send(n->host.cluster, &s->call);
    }
    wk_buf_fini(in_take);
}

static void check_page(struct world *w, const char *page)
{
    const bool copy = strstr(page, "\"copying\":true") || strstr(page, "copy_end");
    uint64_t before = 0;

    if (strstr(page, "\"epoch_changed\":true"))
        world_fail(w, "feed", "a leader lacks a position that was read: %.200s", page);
    for (const char *at = strstr(page, POSITION); at && !copy; at = strstr(at + 1, POSITION)) {
        const uint64_t position = strtoull(at + strlen(POSITION), NULL, 10);
        if (before && position != before + 1)
            world_fail(w, "feed", "positions are not consecutive: %.200s", at);
        before = position;
    }
}

static void step_done(struct wk_call *call)
{
    struct step *s = WK_CONTAINER(call, struct step, call);
    struct world *w = s->node->world;
    const int code = s->node->ending ? WKIM_EUNKNOWN : call->code;

    world_trace(w, "n%u answers %s: %s", s->node->id, im_op_name(call->op), wkim_err_name(code));
    if (code == WKIM_EINVAL || code == WKIM_ENOTFOUND || code == WKIM_ECONFLICT ||
        code == WKIM_EUNSUPPORTED)
        world_fail(w, "feed", "%s: %s", im_op_name(call->op), wkim_err_name(code));
    if (code == WKIM_OK && s->reads) {
        struct wk_buf ack = WK_BUF_INIT;
        wk_buf_u8(&call->out, 0);
        const char *page = (const char *)call->out.p;
        const size_t start = strlen(IM_FEED_PAGE_START);
        const wkim_slice cursor = wk_slice(page + start, call->number[1] - start);
        check_page(w, page);
        wk_buf_str(&ack, CONSUMER);
        if (!strstr(page, "\"expired\":true") &&
            im_feed_cursor_parse(&ack, call->slot, cursor) != WKIM_OK)
            world_fail(w, "feed", "invalid cursor: %.200s", page);
        step_send(s->node, call->slot, IM_FEED_ACK, &ack);
    }
    wk_call_fini(call);
    free(s);
}

void feed_consume(struct node *n, uint32_t slot)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_buf_u32(&in, 40);
    wk_buf_u32(&in, WKIM_FEED_BYTES_MAX);
    wk_buf_str(&in, CONSUMER);
    step_send(n, slot, IM_FEED_START, &in);
}
