/* Runs a request that another node has relayed, as if it had come to the same port here. */
#include "http/manager/relay.h"

#include "base/buf.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "http/memory.h"
#include "http/manager/operator.h"
#include "http/route.h"

struct arrival {
    struct wk_work work;
    struct wk_relayed *handle;
    uint8_t side;
    wkim_slice address, head, body;
    bool from_program;
};

/* The link has proved that a member asks, and that member has checked its caller.  So neither this
 * node's own credentials nor its load can keep its problems out of the verdict. */
static bool relayed_admit_report(struct wk_req *r)
{
    r->route = wk_route_find(r, r->head.path);
    return r->route && !r->thread->stopping &&
           (r->route->handler == wk_api_cluster_health ||
            r->route->handler == wk_operator_overview_node ||
            (r->route->handler == wk_api_cluster_status && r->listener->side == WK_SIDE_API));
}

/* After WKIM_OK, the request owns the handle. */
static int relayed_start(const struct arrival *a)
{
    const wkim_slice address = a->address, head = a->head, body = a->body;
    size_t seen = 0;
    int status;

    if (a->side > WK_SIDE_MANAGER || !head.n || wk_head_end(head.p, head.n, &seen) != head.n)
        return WKIM_EPROTO;
    struct wk_req *r =
        wk_req_new(NULL, &a->work.thread->http->ops->listeners[a->side], head, &status);
    if (!r)
        return status == 503 ? WKIM_ENOMEM : WKIM_EPROTO;
    r->client = wk_req_alloc(r, address.n + 1);
    if (!r->client || (body.n && !wk_bytes_grow(&r->body, body.n + 1, 1))) {
        wk_req_drop(r);
        return WKIM_ENOMEM;
    }
    if (address.n)
        memcpy(r->client, address.p, address.n);
    if (body.n)
        memcpy(r->body.p, body.p, body.n);
    r->body.n = body.n;
    r->relayed = a->handle;
    r->from_program = a->from_program;
    if (relayed_admit_report(r) || wk_req_admit(r))
        wk_req_handle(r);
    return WKIM_OK;
}

static void relayed_run(struct wk_work *w)
{
    struct arrival *a = (struct arrival *)w;
    const int rc = relayed_start(a);

    if (rc != WKIM_OK && a->handle)
        wk_node_relay_answer(a->handle, rc, wk_slice(NULL, 0));
    wk_free(a);
}

static void relayed_drop(struct wk_work *w)
{
    struct arrival *a = (struct arrival *)w;

    if (a->handle)
        wk_node_relay_answer(a->handle, WKIM_ESTOPPED, wk_slice(NULL, 0));
    wk_free(a);
}

static int relayed_post(struct wk_http *h, struct arrival arrival)
{
    struct arrival *a = wk_malloc(sizeof(*a));

    if (!a)
        return WKIM_ENOMEM;
    *a = arrival;
    a->work = (struct wk_work){ .thread = h->threads, .done = relayed_run, .drop = relayed_drop };
    wk_work_post(&a->work);
    return WKIM_OK;
}

int wk_relayed_arrive(void *http, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_cursor in = wk_cursor(request);
    struct arrival a = { .handle = handle, .side = wk_cursor_u8(&in) };

    a.address = wk_cursor_str(&in);
    a.head = wk_cursor_str(&in);
    a.body = wk_cursor_rest(&in);
    return in.bad ? WKIM_EPROTO : relayed_post(http, a);
}

int wk_relayed_verdict(void *http, wkim_slice request, struct wk_relayed *handle)
{
    const struct arrival a = { .handle = handle,
                               .side = WK_SIDE_API,
                               .head = WK_LIT("GET /cluster/health HTTP/1.1\r\nHost: node\r\n\r\n"),
                               .from_program = true };

    (void)request;
    return relayed_post(http, a);
}

void wk_relayed_answer(struct wk_req *r, int status, const struct wk_jsonbuf *body)
{
    struct wk_buf out = WK_BUF_INIT;

    if (!r->from_program)
        wk_buf_u16(&out, (uint16_t)status);
    else if (status != 200)
        body = NULL;
    if (body)
        wk_buf_bytes(&out, body->p, body->n);
    wk_node_relay_answer(r->relayed, body && !out.oom ? WKIM_OK : WKIM_EUNKNOWN,
                         wk_buf_slice(&out));
    r->relayed = NULL;
    wk_buf_fini(&out);
}
