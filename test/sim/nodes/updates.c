#include "updates.h"
#include <stdlib.h>
#include <wkim/channel.h>
#include "im/update/update.h"
#include "node.h"

/* Each step follows the success of the one before; the second edit and recall are retries. */
static const uint16_t steps[] = { IM_LIST_CHANGE, IM_REACT,  IM_READ_MARK, IM_EDIT,
                                  IM_EDIT,        IM_REVOKE, IM_REVOKE };
#define STEPS (sizeof(steps) / sizeof(steps[0]))

struct update {
    struct wk_call call;
    struct node *node;
    struct message *message;
    size_t step;
};

static void step_done(struct wk_call *call);

static void step_send(struct node *n, struct message *m, size_t step)
{
    struct update *u = wk_sim_must(malloc(sizeof(*u)));
    struct wk_buf id = WK_BUF_INIT, in = WK_BUF_INIT;
    char uid[16];

    *u = (struct update){ .node = n, .message = m, .step = step };
    book_channel_id(m->channel, &id);
    book_uid(m->channel, 0, uid);
    const struct im_update request = { .key = { WKIM_CHANNEL_GROUP, wk_buf_slice(&id) },
                                       .uid = wk_str(uid),
                                       .message_id = (uint64_t)m->message_id,
                                       .seq = m->seq,
                                       .flags = IM_UPDATE_ON,
                                       .emoji = WK_LIT("+"),
                                       .payload =
                                           wk_str(steps[step] == IM_EDIT ? "edited" : "recalled") };
    if (steps[step] == IM_LIST_CHANGE) {
        im_channel_key_encode(&in, request.key.type, request.key.id);
        wk_buf_u8(&in, WK_LIST_SUBSCRIBER);
        wk_buf_u8(&in, WKIM_LIST_OP_ADD);
        wk_buf_u64(&in, 0);
        wk_buf_str(&in, request.uid);
    } else {
        im_update_encode(&in, &request);
    }
    wk_call_init(&u->call, steps[step], wk_sim_must(wk_blob_copy(in.p, in.n)), step_done);
    u->call.slot = im_channel_slot(n->host.cluster, request.key.type, request.key.id);
    wk_buf_fini(&id);
    wk_buf_fini(&in);
    wk_call_send(n->host.cluster, &u->call);
}

static void step_done(struct wk_call *call)
{
    struct update *u = WK_CONTAINER(call, struct update, call);
    struct world *w = u->node->world;
    const int code = u->node->ending ? WKIM_EUNKNOWN : call->code;
    const uint64_t version = call->op == IM_EDIT ? 1 : call->op == IM_REVOKE ? 2 : 0;

    world_trace(w, "n%u answers %s: %s", u->node->id, im_op_name(call->op), wkim_err_name(code));
    if (code == WKIM_ECONFLICT || code == WKIM_ENOTFOUND || code == WKIM_EDENIED ||
        code == WKIM_EUNSUPPORTED || (code == WKIM_OK && version && call->number[0] != version))
        world_fail(w, "updates", "%s: %s, version %llu", im_op_name(call->op), wkim_err_name(code),
                   (unsigned long long)call->number[0]);
    if (code == WKIM_OK)
        u->message->version = version;
    if (code == WKIM_OK && !w->calm && u->node->takes_calls && u->step + 1 < STEPS)
        step_send(u->node, u->message, u->step + 1);
    wk_call_fini(call);
    free(u);
}

void updates_begin(struct node *n, struct message *m)
{
    if (n->world->plan.seed % 4 == 1 && m->number % 8 == 0 && !n->world->calm && n->takes_calls &&
        book_channel_type(m->channel) == WKIM_CHANNEL_GROUP)
        step_send(n, m, 0);
}

bool updates_explain(const struct wk_record *r)
{
    const wkim_slice payloads[] = { r->client_msg_no, WK_LIT("edited"), WK_LIT("recalled") };

    return r->version <= 2 && wk_slice_eq(r->payload, payloads[r->version]);
}
