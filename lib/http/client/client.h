/* The client API: the port on which users call the back-end's handlers with their own token.
 *
 * gate.c authenticates a request, and restrict.c rewrites its body so that the handler acts as that
 * user and with the access rule. */
#ifndef WK_HTTP_CLIENT_CLIENT_H
#define WK_HTTP_CLIENT_CLIENT_H
#include "base/slice.h"
#include "http/request.h"
#include "quota/rates.h"

#include <strings.h>

/* This is how answer.c and request.c reach the exchange of a request (tunnel.h). */
struct wk_exchange_ops {
    /* Takes the body, the request's holding and its exchange. */
    void (*answer)(struct wk_req *r, int status, struct wk_jsonbuf *body);
    bool (*is_awaited)(const struct wk_client_call *x); /* Its socket is still open. */
    void (*end)(struct wk_client_call *x);              /* Its request ends without a response. */
};

struct wk_client_api {
    /* For request.c.  `admit` judges the head; what it does not answer goes on to `handle`. */
    void (*admit)(struct wk_req *r);
    void (*handle)(struct wk_req *r);
    void (*transfer)(struct wk_req *r); /* in place of `handle`, if r->is_transfer */
    /* For request.c and conn.c, which ask about the demo port: cors.c and demo_open.h. */
    bool (*lists_origin)(struct wk_req *r);
    bool (*takes_request)(const struct wk_req *r);
    bool (*takes_websocket)(const struct wk_http_listener *l, int fd);
    /* For http.c: takes the place of c->then while the request has an attempt. */
    void (*on_attempt)(struct wk_http_call *c, const wkim_reply *reply);
    const struct wk_exchange_ops *exchanges;
    wkim_config *config;          /* owned */
    struct wk_accepted *accepted; /* owned */
    struct wk_rates rates;
    struct wk_rate_limit rate;
    struct {
        wkim_slice suffix; /* borrows from config; empty: visitors may not read */
        struct wk_rates each, all;
        struct wk_rate_limit rate; /* of all together */
    } visitors;
    bool notify_cmd, self_service, streams, page;
};

int wk_client_api_new(struct wk_client_api **out, const wkim_config *cfg);
void wk_client_api_free(struct wk_client_api *c); /* NULL is allowed */

static inline bool wk_req_is_client(const struct wk_req *r)
{
    return r->listener->side == WK_SIDE_CLIENT;
}

/* Whether a client of this node still waits for the response, over HTTP or on its WebSocket. */
static inline bool wk_req_has_client(const struct wk_req *r)
{
    return r->conn ||
           (r->exchange && r->thread->http->client_api->exchanges->is_awaited(r->exchange));
}

/* members.c: whether the query of a member list has include_profiles. */
bool wk_members_want_profiles(struct wk_req *r);
/* cors.c: adds the CORS headers for the response.  False: the origin is not allowed. */
bool wk_client_cors(struct wk_req *r);
bool wk_client_cors_for_files(struct wk_req *r); /* the same for transfer/admit.c */
bool wk_client_lists_origin(struct wk_req *r);   /* clientApi.origins has the request's */
/* cors.c: whether the page that opens a WebSocket, if any, may call the client API.  Any thread. */
bool wk_client_allows_socket(const struct wk_http *h, const struct wk_head *upgrade);
/* page.c: the chat page that apps embed.  Its requests have no credentials. */
bool wk_page_is_wanted(const struct wk_req *r);
void wk_page_answer(struct wk_req *r);
/* demo.c: begins a JSON object with what the node offers to the demo and to that page. */
void wk_demo_put_features(struct wk_req *r, struct wk_jsonbuf *b);
/* restrict.c: what client.def says about the request's route. */
struct wk_client_row {
    const char *path;
    void (*handler)(struct wk_req *r), (*rule)(struct wk_req *r);
    bool short_path, publishes, http_only;
};
const struct wk_client_row *wk_client_row_of(const struct wk_req *r);
/* restrict.c: rewrites the body of an authenticated request, and runs the handler. */
void wk_client_restrict(struct wk_req *r);

static inline bool wk_client_is_visitor(const struct wk_req *r, wkim_slice uid)
{
    const wkim_slice suffix = r->thread->http->client_api->visitors.suffix;

    return suffix.n && wk_slice_ends_with(uid, suffix);
}

/* visitor.c: takes the place of the token check for a uid that needs no token. */
void wk_client_visit(struct wk_req *r);
/* For a request that needs clientApi.selfService on the client port.  False: it is answered. */
bool wk_client_self_service(struct wk_req *r);
/* Whether the server supplies this field of a body, so that clients leave it out. */
static inline bool wk_client_field_is_set(const char *name)
{
    return strcasecmp(name, "uid") == 0 || strcasecmp(name, "login_uid") == 0 ||
           strcasecmp(name, "enforce") == 0 || strcasecmp(name, "notify_cmd") == 0 ||
           strcasecmp(name, "device_flag") == 0;
}
#endif
