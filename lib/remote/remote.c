/* The functions of wkim/remote.h, and the way from a public call to the transport. */
#include "remote/transport.h"

#include <unistd.h>

#include "base/hash.h"
#include "base/hex.h"
#include "node/node.h"
#include "outbound/tls.h"
#include "remote/result.h"

#define MSG_NO_BYTES 33

struct remote {
    struct wk_remote_node ops; /* first */
    pid_t owner;
    struct wk_out_tls *tls;
    struct wk_rpc_transport *transport;
};

static int remote_submit(struct wk_remote_node *ops, struct wk_job job,
                         const struct wk_wire_type *type, const void *arguments, wkim_queue *q,
                         uint64_t tag)
{
    const struct remote *r = (struct remote *)ops;

    if (r->owner != getpid())
        return wk_refuse(WKIM_ESTOPPED, "a forked child must call wkim_remote_new again");
    int rc = wk_wire_put(&job.arguments, type, arguments);
    if (rc == WKIM_OK)
        rc = wk_transport_add(r->transport, &job, q, tag);
    if (rc != WKIM_OK)
        wk_buf_fini(&job.arguments);
    return rc;
}

/* Both directions of a chat between two users get the same lane. */
static uint32_t remote_lane(const wkim_send *s)
{
    const bool pair =
        s->channel_type <= WKIM_CHANNEL_PERSON || s->channel_type == WKIM_CHANNEL_AGENT;
    const wkim_slice from = s->from_uid.p && s->from_uid.n ? s->from_uid : WK_LIT(WKIM_SYSTEM_UID);

    if (!s->channel_id.p || !s->channel_id.n)
        return 1;
    return 1 +
           (wk_crc32_ieee(s->channel_id) ^ (pair ? wk_crc32_ieee(from) : 0)) % WK_TRANSPORT_LANES;
}

/* The client_msg_no is made here, so that a repeat has the same one. */
static int remote_send(struct wk_remote_node *ops, const struct wk_function *f,
                       const wkim_send *given, wkim_queue *q, uint64_t tag)
{
    uint8_t bytes[MSG_NO_BYTES / 2];
    char number[MSG_NO_BYTES];
    wkim_send s;
    const int rc = WK_SIZED_IN(&s, given, "wkim_send");

    if (rc != WKIM_OK)
        return rc;
    if (!s.client_msg_no.n) {
        if (wk_random_bytes(bytes, sizeof(bytes)) != WKIM_OK)
            return wk_refuse(WKIM_EIO, "the system gives no random bytes");
        wk_hex_lower(number, bytes, sizeof(bytes));
        number[MSG_NO_BYTES - 1] = '0';
        s.client_msg_no = wk_slice(number, sizeof(number));
    }
    const struct wk_job job = { .function = f->name,
                                .kind =
                                    s.flags & WKIM_FLAG_NO_PERSIST ? WK_JOB_WRITE : WK_JOB_MESSAGE,
                                .lane = remote_lane(&s) };
    const struct wk_arguments a = { .v = { { .pointer = &s } } };
    return remote_submit(ops, job, &f->arguments, &a, q, tag);
}

static int remote_call(struct wk_remote_node *ops, const char *function, bool repeatable,
                       const void *const *arguments, wkim_queue *q, uint64_t tag)
{
    const struct wk_function *f = wk_function_find(wk_str(function));
    struct wk_arguments a = { 0 };

    if (!f)
        return wk_node_refuse_remote();
    if (strcmp(function, "wkim_node_may_stop") == 0 &&
        wk_transport_urls(((struct remote *)ops)->transport) > 1)
        return wk_refuse(WKIM_EINVAL, "any of several URLs could answer: ask through a remote node "
                                      "that has only the URL of the node to stop");
    for (const struct wk_wire_field *field = f->arguments.fields; field->name; field++) {
        memcpy((char *)&a + field->offset, *arguments++,
               field->shape == WK_WIRE_VALUE ? field->type()->size : sizeof(void *));
        if (field->shape == WK_WIRE_LIST)
            memcpy((char *)&a + field->count_offset, *arguments++, sizeof(size_t));
    }
    if (strcmp(function, "wkim_message_send") == 0)
        return remote_send(ops, f, a.v[0].pointer, q, tag);
    const struct wk_job job = { .function = function,
                                .kind = repeatable ? WK_JOB_READ : WK_JOB_WRITE };
    return remote_submit(ops, job, &f->arguments, &a, q, tag);
}

/* out is NULL, the caller's wkim_node_stats, or the place for an owned text. */
static int64_t remote_hand_out(const char *function, const wkim_reply *reply, void *out)
{
    const wk_query *result = wk_result_query(reply);

    if (wkim_reply_code(reply) != WKIM_OK)
        return wk_refuse(wkim_reply_code(reply), "%s", wkim_reply_error(reply));
    if (!result)
        return wk_refuse(WKIM_EPROTO, "the server's response has no result");
    if (!out)
        return result->number;
    if (strcmp(function, "wkim_node_stats_get") == 0) {
        wkim_node_stats stats = result->stats;
        return WK_SIZED_OUT(out, &stats, "wkim_node_stats");
    }
    *(char **)out = wk_strdup_n((const char *)result->text.p, result->text.n);
    return *(char **)out ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}

static int64_t remote_ask(struct wk_remote_node *ops, const char *function, wk_query query,
                          void *out)
{
    const bool probe =
        strcmp(function, "wkim_node_ready") == 0 || strcmp(function, "wkim_node_check_ready") == 0;
    const struct wk_job job = { .function = function, .kind = probe ? WK_JOB_PROBE : WK_JOB_READ };
    wkim_queue *q = NULL;
    wkim_reply *reply = NULL;
    int64_t rc = wkim_queue_new(&q);

    query.stats.size = sizeof(query.stats);
    if (rc == WKIM_OK)
        rc = remote_submit(ops, job, wk_type_wk_query(), &query, q, 0);
    if (rc == WKIM_OK)
        rc = wkim_queue_next(q, &reply, -1);
    if (rc == WKIM_OK)
        rc = remote_hand_out(function, reply, out);
    wkim_reply_free(reply);
    wkim_queue_free(q);
    return rc;
}

static int64_t remote_query(struct wk_remote_node *ops, const char *function, void *out)
{
    return remote_ask(ops, function, (wk_query){ 0 }, out);
}

int wkim_remote_search(wkim_node *n, int scope, const char *request, char **out)
{
    if (!n || !request || !out)
        return wk_refuse(WKIM_EINVAL, "the node, the request or out is NULL");
    *out = NULL;
    if (!n->remote)
        return wk_refuse(WKIM_EUNSUPPORTED, "search needs a service or a remote node");
    return (int)remote_ask(n->remote, "wkim_service_search",
                           (wk_query){ .number = scope, .text = wk_str(request) }, (void *)out);
}

static int remote_stop(struct wk_remote_node *ops, int timeout_ms)
{
    const struct remote *r = (struct remote *)ops;

    if (r->owner == getpid())
        wk_transport_stop(r->transport, timeout_ms);
    return WKIM_OK;
}

static void remote_destroy(struct wk_remote_node *ops)
{
    struct remote *r = (struct remote *)ops;

    if (r->owner == getpid()) { /* a child must not shut down its parent's connections */
        wk_transport_free(r->transport);
        wk_out_tls_free(r->tls);
    }
    wk_free(r);
}

static int remote_attach(wkim_node *n, const wkim_remote_options *options)
{
    struct remote *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    r->ops = (struct wk_remote_node){ remote_call, remote_query, remote_stop, remote_destroy };
    r->owner = getpid();
    n->remote = &r->ops;
    const int rc = wk_out_tls_new(&r->tls, n->cfg, &n->log);
    if (rc == WKIM_ECONFIG) {
        const wkim_error cause = *wkim_last_error();
        return wk_refuse(rc, "CA file%s", cause.text + strcspn(cause.text, ":"));
    }
    return rc == WKIM_OK ? wk_transport_new(&r->transport, options, r->tls) : rc;
}

int wkim_remote_new(wkim_node **out, const wkim_remote_options *options)
{
    wkim_remote_options o;
    wkim_config *cfg = NULL;
    wkim_node *n = NULL;

    if (!out)
        return wk_refuse(WKIM_EINVAL, "out is NULL");
    int rc = WK_SIZED_IN(&o, options, "wkim_remote_options");
    if (rc == WKIM_OK)
        rc = wkim_config_new(&cfg);
    if (rc == WKIM_OK)
        rc = wkim_config_set(cfg, "limits.shards", "1", WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK && o.ca_file && *o.ca_file)
        rc = wkim_config_set(cfg, "outbound.caFile", o.ca_file, WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK)
        rc = wkim_node_new(&n, cfg);
    if (rc == WKIM_OK)
        rc = remote_attach(n, &o);
    if (rc != WKIM_OK)
        wkim_node_free(n);
    wkim_config_free(cfg);
    *out = rc == WKIM_OK ? n : NULL;
    return rc;
}
