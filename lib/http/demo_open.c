#include "http/demo_open.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <wkim/group.h>
#include <wkim/id.h>
#include <wkim/user.h>

#include "http/answer.h"
#include "http/auth/accounts.h"
#include "http/route.h"
#include "http/text.h"
#include "listen/hand_over.h"

#define DEMO_PATH "/chatdemo"
#define WEBSOCKET_PATH DEMO_PATH "/ws"
#define SAMPLE_GROUP "sample-team" /* if it exists, everybody who signs in joins it */
#define SAMPLE_ROOM "sample-live"
#define WEB_DEVICE 1

struct sign_in {
    wkim_slice uid;
    wkim_slice password; /* The page sends one to every back-end, and this one admits anybody. */
    char token[WK_DEMO_TOKEN_BYTES];
};

static const struct wk_field sign_in_fields[] = {
    WK_FIELD(struct sign_in, uid, STR),
    WK_FIELD(struct sign_in, password, STR),
};
WK_BODY(demo_login, "login", sign_in_fields);

static bool demo_is_open_port(const struct wk_http_listener *l)
{
    return l->side == WK_SIDE_DEMO && l->thread->http->opt.open_sign_in;
}

bool wk_demo_takes_request(const struct wk_req *r)
{
    const wkim_slice path = r->head.path;
    const size_t n = strlen(DEMO_PATH);

    return demo_is_open_port(r->listener) && !wk_text_equal(path, "/") &&
           !wk_text_equal(path, "/login") && (path.n < n || memcmp(path.p, DEMO_PATH, n) != 0);
}

bool wk_demo_takes_websocket(const struct wk_http_listener *l, int fd)
{
    static const char upgrade[] = "GET " WEBSOCKET_PATH " ";
    char first[sizeof(upgrade) - 1];

    if (!demo_is_open_port(l) || recv(fd, first, sizeof(first), MSG_PEEK) != sizeof(first) ||
        memcmp(first, upgrade, sizeof(first)) != 0)
        return false;
    const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);

    if (copy >= 0)
        wk_listen_hand_over(l->thread->http->node, copy);
    return true;
}

/* A forwarder that replaces Host passes the browser's in X-Forwarded-Host.  Some keep Host, and
 * repeat only its name there, without the port. */
static wkim_slice demo_called_host(const struct wk_req *r)
{
    const wkim_slice host = wk_head_field(&r->head, "Host");
    const wkim_slice forwarded = wk_head_first_item(&r->head, "X-Forwarded-Host");

    if (!forwarded.n)
        return host.n ? host : WK_LIT("");
    const bool lacks_port = host.n > forwarded.n && host.p[forwarded.n] == ':' &&
                            memcmp(host.p, forwarded.p, forwarded.n) == 0;

    return lacks_port ? host : forwarded;
}

const char *wk_demo_own_url(struct wk_req *r, const char *scheme, const char *path)
{
    const wkim_slice host = demo_called_host(r);
    const size_t size = strlen(scheme) + sizeof("//") + host.n + strlen(path);
    char *url = wk_req_alloc(r, size);

    if (!url)
        return "";
    (void)snprintf(url, size, "%s//%.*s%s", scheme, (int)host.n, (const char *)host.p, path);
    if (!wk_answer_has_field(r, "Cache-Control"))
        wk_answer_field(r, "Cache-Control", "no-store");
    return url;
}

void wk_demo_advertise(struct wk_req *r, const char *at[WK_ADVERTISED])
{
    const bool is_tls = wk_head_same(wk_head_first_item(&r->head, "X-Forwarded-Proto"), "https");

    at[WK_ADVERTISED_WS] = wk_demo_own_url(r, "ws:", WEBSOCKET_PATH);
    at[WK_ADVERTISED_WSS] = is_tls ? wk_demo_own_url(r, "wss:", WEBSOCKET_PATH) : "";
}

/* The user is signed in, whether or not there is a sample that takes them. */
static void demo_on_joined(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct sign_in *s = c->req->state;
    const wkim_group_result *result = reply ? wkim_reply_group_result(reply) : NULL;
    const bool has_joined = result && !result->n_skipped;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"token\":");
    wk_jsonbuf_cstr(&b, s->token);
    wk_jsonbuf_member_cstr(&b, "group", has_joined ? SAMPLE_GROUP : "");
    wk_jsonbuf_member_cstr(&b, "room", has_joined ? SAMPLE_ROOM : "");
    wk_jsonbuf_char(&b, '}');
    wk_answer_field(c->req, "Cache-Control", "no-store");
    wk_answer_json(c->req, &b);
}

static void demo_on_token(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const struct sign_in *s = r->state;
    const wkim_group_request join = { .size = sizeof(join),
                                      .action = WKIM_GROUP_ADD,
                                      .channel_id = wk_text_slice(SAMPLE_GROUP),
                                      .uids = &s->uid,
                                      .n_uids = 1 };

    if (wkim_reply_code(reply) == WKIM_EDENIED) {
        wk_answer_coded(r, 403, "user_banned", "this user is banned");
        return;
    }
    if (wk_answer_failed(c, reply))
        return;
    const int rc = wkim_group_change(wk_req_node(r), &join, wk_req_queue(r), WKIM_TAG(c));

    if (wk_req_try(c, demo_on_joined, rc) != WKIM_OK)
        demo_on_joined(c, NULL);
}

void wk_demo_login(struct wk_req *r)
{
    if (!wk_req_options(r)->open_sign_in) {
        wk_answer_not_found(r);
        return;
    }
    struct sign_in *s = r->state = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (wk_decode_object(r, &wk_body_demo_login, s) != WKIM_OK)
        return;
    if (wkim_uid_check(s->uid) != WKIM_ID_FINE || wk_text_equal(s->uid, WKIM_SYSTEM_UID)) {
        wk_answer_error(r, "uid is empty, too long or reserved, or has one of @ # &");
        return;
    }
    wk_accounts_demo_token(r->thread->http->accounts, s->uid, s->token);
    wk_req_call(&r->call, demo_on_token,
                wkim_user_token_set_expiring(wk_req_node(r), s->uid, wk_text_slice(s->token),
                                             WEB_DEVICE, 0, 0, wk_req_queue(r),
                                             WKIM_TAG(&r->call)));
}
