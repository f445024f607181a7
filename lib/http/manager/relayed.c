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
    wkim_slice request;
};

/* The link has proved that a member asks, and that member has checked its caller.  So neither this
 * node's own credentials nor its load can keep its problems out of the verdict. */
static bool relayed_admit_report(struct wk_req *r)
{
    r->route = wk_route_find(r, r->head.path);
    return r->route && !r->thread->stopping &&
           (r->route->handler == wk_api_cluster_health ||
            r->route->handler == wk_operator_overview_node);
}

/* After WKIM_OK, the request owns the handle. */
static int relayed_start(const struct arrival *a)
{
    struct wk_cursor in = wk_cursor(a->request);
    const uint8_t side = wk_cursor_u8(&in);
    const wkim_slice address = wk_cursor_str(&in);
    const wkim_slice head = wk_cursor_str(&in);
    const wkim_slice body = wk_cursor_rest(&in);
    size_t seen = 0;
    int status;

    if (in.bad || side > WK_SIDE_MANAGER || !head.n || wk_head_end(head.p, head.n, &seen) != head.n)
        return WKIM_EPROTO;
    struct wk_req *r = wk_req_new(NULL, &a->work.thread->http->ops->listeners[side], head, &status);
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
    if (relayed_admit_report(r) || wk_req_admit(r))
        wk_req_handle(r);
    return WKIM_OK;
}

static void relayed_run(struct wk_work *w)
{
    struct arrival *a = (struct arrival *)w;
    const int rc = relayed_start(a);

    if (rc != WKIM_OK)
        wk_node_relay_answer(a->handle, rc, wk_slice(NULL, 0));
    wk_free(a);
}

static void relayed_drop(struct wk_work *w)
{
    wk_node_relay_answer(((struct arrival *)w)->handle, WKIM_ESTOPPED, wk_slice(NULL, 0));
    wk_free(w);
}

int wk_relayed_arrive(void *http, wkim_slice request, struct wk_relayed *handle)
{
    struct wk_http *h = http;
    struct arrival *a = wk_malloc(sizeof(*a));

    if (!a)
        return WKIM_ENOMEM;
    *a = (struct arrival){ { .thread = h->threads, .done = relayed_run, .drop = relayed_drop },
                           handle,
                           request };
    wk_work_post(&a->work);
    return WKIM_OK;
}

void wk_relayed_answer(struct wk_req *r, int status, const struct wk_jsonbuf *body)
{
    struct wk_buf out = WK_BUF_INIT;

    wk_buf_u16(&out, (uint16_t)status);
    if (body)
        wk_buf_bytes(&out, body->p, body->n);
    wk_node_relay_answer(r->relayed, body && !out.oom ? WKIM_OK : WKIM_EUNKNOWN,
                         wk_buf_slice(&out));
    r->relayed = NULL;
    wk_buf_fini(&out);
}
