#include "node/peers/relay.h"
#include "base/cursor.h"
#include "node/reply.h"

#define ANSWER_BYTES_MAX (32u << 20)

struct wk_relayed {
    struct wk_post post;
    struct wk_call *call;
};

void wk_node_relay_serve(wkim_node *n, enum wk_relay_service service, wk_relay_fn fn, void *user)
{
    pthread_mutex_lock(&n->report_lock);
    n->relay[service].fn = fn;
    n->relay[service].user = user;
    pthread_mutex_unlock(&n->report_lock);
}

static void relay_finish(struct wk_shard *s, struct wk_post *p)
{
    struct wk_relayed *handle = WK_CONTAINER(p, struct wk_relayed, post);

    (void)s;
    wk_call_finish(handle->call);
    wk_free(handle);
}

int wk_node_relay_receive(void *user, struct wk_call *c)
{
    struct wkim_node *n = user;
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const uint8_t service = wk_cursor_u8(&in);
    struct wk_relayed *handle = wk_calloc(1, sizeof(*handle));

    if (!handle)
        return WKIM_ENOMEM;
    handle->call = c;
    handle->post.run = relay_finish;
    pthread_mutex_lock(&n->report_lock);
    const wk_relay_fn fn = !in.bad && service < WK_RELAY_SERVICES ? n->relay[service].fn : NULL;
    const int rc = fn ? fn(n->relay[service].user, wk_cursor_rest(&in), handle) : WKIM_ESTOPPED;
    pthread_mutex_unlock(&n->report_lock);
    if (rc != WKIM_OK)
        wk_free(handle);
    return rc;
}

void wk_node_relay_answer(struct wk_relayed *handle, int code, wkim_slice answer)
{
    struct wk_call *c = handle->call;

    if (answer.n > ANSWER_BYTES_MAX)
        code = WKIM_ETOOBIG;
    if (code == WKIM_OK)
        wk_buf_bytes(&c->out, answer.p, answer.n);
    c->code = c->out.oom ? WKIM_ENOMEM : code;
    wk_shard_post(wk_cluster_shard_of(c->cluster, c->slot), &handle->post);
}

struct relay_call {
    struct wk_call call;
    struct wkim_node *node;
    wkim_queue *queue;
    wkim_reply *reply;
    wk_relay_rework_fn rework;
};

static void relay_done(struct wk_call *c)
{
    struct relay_call *sent = WK_CONTAINER(c, struct relay_call, call);

    if (c->code == WKIM_OK && sent->rework)
        c->code = sent->rework(sent->node, &c->out);
    wk_reply_result(sent->reply, c->code, 0);
    if (c->code == WKIM_OK)
        wk_reply_fill(sent->reply, &c->out, WK_REPLY_JSON);
    wk_queue_put(sent->queue, sent->reply);
    wk_queue_unref(sent->queue);
    wk_call_fini(c);
    wk_api_leave(sent->node);
    wk_free(sent);
}

static int relay_send(wkim_node *n, enum wk_relay_service service, uint64_t node_id,
                      wkim_slice request, wk_relay_rework_fn rework, wkim_queue *q, uint64_t tag)
{
    int rc = wk_api_check_node(node_id);

    if (rc == WKIM_OK)
        rc = wk_api_enter(n);
    if (rc != WKIM_OK)
        return rc;
    struct relay_call *sent = wk_calloc(1, sizeof(*sent));
    wkim_reply *reply = wk_reply_new(WKIM_REPLY_CALL, tag);
    struct wk_blob *in = sent && reply ? wk_blob_new(1 + request.n) : NULL;

    if (!in) {
        wk_free(sent);
        wkim_reply_free(reply);
        wk_api_leave(n);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    in->p[0] = (uint8_t)service;
    memcpy(in->p + 1, request.p, request.n);
    *sent = (struct relay_call){
        .node = n, .queue = wk_queue_ref(q), .reply = reply, .rework = rework
    };
    wk_call_init(&sent->call, IM_RELAY, in, relay_done);
    sent->call.memory = wk_queue_memory(q);
    wk_call_send_node(n->cluster, &sent->call, (uint16_t)node_id);
    return WKIM_OK;
}

int wk_node_relay_send(wkim_node *n, enum wk_relay_service service, uint64_t node_id,
                       wkim_slice request, wkim_queue *q, uint64_t tag)
{
    return relay_send(n, service, node_id, request, NULL, q, tag);
}

int wk_node_relay_verdict(wkim_node *n, wk_relay_rework_fn rework, wkim_queue *q, uint64_t tag)
{
    return relay_send(n, WK_RELAY_VERDICT, n->set.node_id, WK_LIT(""), rework, q, tag);
}

int wkim_node_health(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(NULL);
    const int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (!n->in_service)
        return wk_refuse(WKIM_EUNSUPPORTED, "the verdict needs a service; with httpOn and "
                                            "manager.on false, that opens no HTTP port");
    return wk_node_relay_verdict(n, NULL, q, tag);
}
