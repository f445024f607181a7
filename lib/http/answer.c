#include "http/answer.h"

#include "http/client/client.h"
#include "http/conn.h"
#include "http/metrics/metrics.h"
#include "http/route.h"
#include "http/text.h"
#include "base/logger.h"
#include "node/backup/restore.h"

#include <string.h>
#include <time.h>

#define CORS                                                                                       \
    "Access-Control-Allow-Origin: *\r\nAccess-Control-Allow-Credentials: true\r\n"                 \
    "Access-Control-Allow-Headers: Content-Type, Authorization, Content-Length, Accept-Encoding, " \
    "X-CSRF-Token, token, accept, origin, Cache-Control, X-Requested-With, appid, noncestr, "      \
    "sign, timestamp\r\n"                                                                          \
    "Access-Control-Allow-Methods: POST, OPTIONS, GET, PUT,DELETE,PATCH\r\n"

static const char *answer_status_text(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 202:
        return "Accepted";
    case 204:
        return "No Content";
    case 206:
        return "Partial Content";
    case 301:
        return "Moved Permanently";
    case 302:
        return "Found";
    case 307:
        return "Temporary Redirect";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 408:
        return "Request Timeout";
    case 409:
        return "Conflict";
    case 413:
        return "Request Entity Too Large";
    case 417:
        return "Expectation Failed";
    case 422:
        return "Unprocessable Entity";
    case 425:
        return "Too Early";
    case 429:
        return "Too Many Requests";
    case 431:
        return "Request Header Fields Too Large";
    case 501:
        return "Not Implemented";
    case 502:
        return "Bad Gateway";
    case 503:
        return "Service Unavailable";
    case 504:
        return "Gateway Timeout";
    case 505:
        return "HTTP Version Not Supported";
    case 500:
        return "Internal Server Error";
    default: /* a plugin may use any status, and the phrase is optional */
        return "";
    }
}

static void answer_put_first_line(struct wk_jsonbuf *b, int status)
{
    wk_jsonbuf_lit(b, "HTTP/1.1 ");
    wk_jsonbuf_i64(b, status);
    wk_jsonbuf_char(b, ' ');
    wk_jsonbuf_lit(b, answer_status_text(status));
    wk_jsonbuf_lit(b, "\r\n");
}

/* The text of the Date header is formatted once a second. */
static void answer_put_date(struct wk_jsonbuf *b, const struct wk_http_thread *t)
{
    static _Thread_local char text[64];
    static _Thread_local time_t made_s;
    time_t now_s = (time_t)(wk_http_clock_us(t) / 1000000);
    struct tm tm;

    if (now_s != made_s && gmtime_r(&now_s, &tm) &&
        strftime(text, sizeof(text), "Date: %a, %d %b %Y %H:%M:%S GMT\r\n", &tm))
        made_s = now_s;
    wk_jsonbuf_lit(b, text);
}

static void answer_put_head(struct wk_req *r, int status, const char *fields, uint64_t length)
{
    struct wk_jsonbuf *head = &r->thread->head;

    head->n = 0;
    answer_put_first_line(head, status);
    wk_jsonbuf_lit(head, fields);
    wk_jsonbuf_raw(head, r->fields.p, r->fields.n);
    answer_put_date(head, r->thread);
    if (status != 204 && !(status == 304 && wk_req_is_client(r))) {
        wk_jsonbuf_lit_u64(head, "Content-Length: ", length);
        wk_jsonbuf_lit(head, "\r\n");
    }
    if (!wk_conn_goes_on(r->conn))
        wk_jsonbuf_lit(head, "Connection: close\r\n");
    else if (r->head.minor == 0)
        wk_jsonbuf_lit(head, "Connection: keep-alive\r\n");
    wk_jsonbuf_lit(head, "\r\n");
}

bool wk_answer_head(struct wk_req *r, int status, uint64_t length, struct wk_buf *out)
{
    const struct wk_jsonbuf *head = &r->thread->head;

    wk_http_count(r, status, wk_text_equal(r->head.method, "HEAD") ? 0 : (size_t)length);
    answer_put_head(r, status, "", length);
    wk_buf_bytes(out, head->p, head->n);
    return !r->fields.failed && !head->failed && !out->oom;
}

void wk_answer_was_sent(struct wk_req *r)
{
    struct wk_http_conn *c = r->conn;
    struct wk_jsonbuf none;

    wk_jsonbuf_init(&none);
    r->answered = 1;
    r->conn = NULL;
    wk_conn_answer(c, &none, &none);
}

/* Line ends and fields; the body is taken. */
static void answer_send_reply(struct wk_req *r, int status, const char *fields,
                              struct wk_jsonbuf *body)
{
    struct wk_jsonbuf *head = &r->thread->head;
    struct wk_http_conn *c = r->conn;

    if (!wk_reading_take_response(r, c || r->exchange ? body->n : 0)) {
        wk_jsonbuf_fini(body);
        return;
    }
    r->answered = 1;
    wk_http_count(r, status, body->n);
    if (r->actor || r->relayed)
        r->thread->http->middleware->ended(r, status, body);
    if (r->exchange)
        r->thread->http->client_api->exchanges->answer(r, status, body);
    if (!c) {
        wk_jsonbuf_fini(body);
        return;
    }
    answer_put_head(r, status, fields, body->n);
    if (wk_text_equal(r->head.method, "HEAD"))
        wk_jsonbuf_fini(body);
    r->conn = NULL;
    wk_conn_answer(c, head, body);
}

void wk_answer_no_request(struct wk_jsonbuf *b, int status)
{
    answer_put_first_line(b, status);
    wk_jsonbuf_lit(b, "Content-Length: 0\r\nConnection: close\r\n\r\n");
}

void wk_answer_field(struct wk_req *r, const char *name, const char *value)
{
    if (strpbrk(value, "\r\n"))
        return;
    wk_jsonbuf_lit(&r->fields, name);
    wk_jsonbuf_lit(&r->fields, ": ");
    wk_jsonbuf_lit(&r->fields, value);
    wk_jsonbuf_lit(&r->fields, "\r\n");
}

int wk_answer_has_field(const struct wk_req *r, const char *name)
{
    return r->fields.n && memmem(r->fields.p, r->fields.n, name, strlen(name)) != NULL;
}

size_t wk_answer_bytes_max(const struct wk_req *r)
{
    return wk_quotas[wk_req_is_client(r) ? WK_CLASS_USER : WK_CLASS_BACKEND].response_bytes;
}

void wk_answer_too_long(struct wk_req *r)
{
    wk_answer_coded(r, 413, "too_large", "the response would be too long: ask for fewer items");
}

/* client/cors.c has added the CORS headers. */
static void answer_client(struct wk_req *r, int status, const char *type, struct wk_jsonbuf *b)
{
    if (r->attempt) { /* the token has not passed: the request will start over */
        wk_jsonbuf_fini(b);
        r->answered = 1;
        return;
    }
    if (b->n > wk_answer_bytes_max(r)) {
        wk_jsonbuf_fini(b);
        wk_answer_too_long(r);
        return;
    }
    if ((status == 429 || status == 503) && !wk_answer_has_field(r, "Retry-After: "))
        wk_answer_field(r, "Retry-After", "1");
    if (status == 401)
        wk_answer_field(r, "WWW-Authenticate", "Bearer");
    const bool has_own_type = type && strcmp(type, WK_JSON_TYPE) != 0;

    if (has_own_type)
        wk_answer_field(r, "Content-Type", type);
    answer_send_reply(r, status, has_own_type ? "" : "Content-Type: " WK_JSON_TYPE "\r\n", b);
}

void wk_answer_buf(struct wk_req *r, int status, const char *type, struct wk_jsonbuf *b)
{
    if (wk_req_is_client(r)) {
        answer_client(r, status, type, b);
        return;
    }
    if (type && strcmp(type, WK_JSON_TYPE) == 0) {
        answer_send_reply(r, status, CORS "Content-Type: " WK_JSON_TYPE "\r\n", b);
        return;
    }
    if (type)
        wk_answer_field(r, "Content-Type", type);
    answer_send_reply(r, status, CORS, b);
}

void wk_answer_json(struct wk_req *r, struct wk_jsonbuf *b)
{
    const bool too_long = b->too_long;

    if (!b->failed) {
        wk_answer_buf(r, 200, WK_JSON_TYPE, b);
        return;
    }
    wk_jsonbuf_fini(b);
    if (too_long)
        wk_answer_too_long(r);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
}

void wk_answer_text(struct wk_req *r, int status, const char *type, const char *text)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, text);
    wk_answer_buf(r, b.failed && status < 400 ? 503 : status, type, &b); /* it has no body then */
}

/* The log says why a request was refused, because its caller may not tell the operator.  It names
 * the path of the route without the query, which may hold private names. */
static void answer_tell_refused(const struct wk_req *r, int status, const char *text)
{
    const struct wk_log *log = r->thread->http->host.log;
    char cause[400];

    if (!r->attempt && wk_log_wants(log, WKIM_LOG_DEBUG))
        wk_service_logf(log, WKIM_LOG_DEBUG, "http_refused",
                        "method=%s route=%s status=%d cause=%s",
                        r->route ? r->route->method : "\"\"", r->route ? r->route->path : "\"\"",
                        status, wk_log_quote(cause, sizeof(cause), text, strlen(text)));
}

void wk_answer_unauthorized(struct wk_req *r)
{
    struct wk_jsonbuf none;

    answer_tell_refused(r, 401, "no valid token for this route");
    wk_jsonbuf_init(&none);
    answer_send_reply(r, 401, "", &none);
}

void wk_answer_redirect(struct wk_req *r, int status, const char *location)
{
    struct wk_jsonbuf b;

    wk_answer_field(r, "Location", location);
    wk_jsonbuf_init(&b);
    wk_answer_buf(r, status, NULL, &b);
}

void wk_answer_ok(struct wk_req *r)
{
    wk_answer_text(r, 200, WK_JSON_TYPE, "{\"status\":200}");
}

void wk_answer_soft(struct wk_req *r, int status)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"status\":");
    wk_jsonbuf_i64(&b, status);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

/* What a text that is not English says; NULL for others. */
static const char *answer_english(const char *text)
{
    static const struct {
        const char *msg, *detail;
    } known[] = {
#define WK_ENGLISH(msg, detail) {msg, detail},
#include "http/english.def"
#undef WK_ENGLISH
    };
    const char *more = strstr(text, "！: "), *item = strstr(text, "]: ");

    if (more)
        return more + strlen("！: ");
    if (item) /* users[1]: ... */
        text = item + strlen("]: ");
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strncmp(text, known[i].msg, strlen(known[i].msg)) == 0)
            return known[i].detail;
    }
    return NULL;
}

/* Below /manager/v1, an error has this object beside version 2's `msg` and `status`. */
static void answer_put_error(const struct wk_req *r, struct wk_jsonbuf *b, int status,
                             const char *message)
{
    if (r->route && wk_req_options(r)->compat[WK_COMPAT_SEND_RESULT] &&
        (strcmp(r->route->path, "/message/send") == 0 ||
         strcmp(r->route->path, "/channel/thread/summaries") == 0))
        wk_jsonbuf_member_cstr(b, "error", message);
    if (!r->route || strncmp(r->route->path, "/manager/v1/", strlen("/manager/v1/")) != 0)
        return;
    wk_jsonbuf_lit(b, ",\"error\":{\"code\":");
    wk_jsonbuf_cstr(b, status == 401   ? "unauthorized"
                       : status == 403 ? "forbidden"
                       : status == 404 ? "not_found"
                       : status == 409 ? "conflict"
                       : status == 504 ? "timeout"
                       : status >= 500 ? "unavailable"
                                       : "bad_request");
    wk_jsonbuf_member_cstr(b, "message", message);
    wk_jsonbuf_char(b, '}');
}

static const char *answer_code_of(int status)
{
    switch (status) {
    case 401: return "unauthorized";
    case 403: return "forbidden";
    case 404: return "not_found";
    case 408:
    case 504: return "timeout";
    case 409: return "conflict";
    case 413: return "too_large";
    case 425: return "unavailable";
    case 429: return "rate_limited";
    case 501: return "not_implemented";
    default: return status >= 500 ? "unavailable" : "invalid_request";
    }
}

/* `name` and `value` are a further member, which is left out if the value is NULL or empty. */
static void answer_refusal(struct wk_req *r, int status, const char *code, const char *text,
                           const char *name, const char *value)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"status\":", (uint64_t)status);
    wk_jsonbuf_member_cstr(&b, "code", code);
    wk_jsonbuf_member_cstr(&b, "msg", text);
    if (value && *value)
        wk_jsonbuf_member_cstr(&b, name, value);
    answer_put_error(r, &b, status, value && *value && strcmp(name, "detail") == 0 ? value : text);
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(r, status, WK_JSON_TYPE, &b);
}

const char *wk_answer_wording(const struct wk_req *r, const char *text)
{
    const char *english = wk_req_has_dialect(r) ? NULL : answer_english(text);

    return english ? english : text;
}

void wk_answer_problem(struct wk_req *r, int status, const char *type, const char *text,
                       const char *detail)
{
    struct wk_jsonbuf b;

    text = wk_answer_wording(r, text);
    if (!detail || !*detail)
        detail = answer_english(text);
    if (wk_req_is_client(r)) {
        /* Client requests are safe to repeat, so an unknown outcome is 503 too. */
        status = status == 504 ? 503 : status;
        wk_answer_coded(r, status, answer_code_of(status), detail ? detail : text);
        return;
    }
    answer_tell_refused(r, status, detail ? detail : text);
    if (!wk_req_has_dialect(r)) {
        answer_refusal(r, status, answer_code_of(status), text, "detail", detail);
        return;
    }
    wk_jsonbuf_init(&b);
    if (detail && *detail) {
        wk_jsonbuf_lit(&b, "{\"detail\":");
        wk_jsonbuf_cstr(&b, detail);
        wk_jsonbuf_lit(&b, ",\"msg\":");
    } else {
        wk_jsonbuf_lit(&b, "{\"msg\":");
    }
    wk_jsonbuf_cstr(&b, text);
    wk_jsonbuf_lit(&b, ",\"status\":");
    wk_jsonbuf_i64(&b, status);
    if (status == 503 && wk_req_options(r)->preset[WK_PRESET_WUKONGIM3])
        wk_jsonbuf_member_cstr(&b, "code", "unavailable");
    answer_put_error(r, &b, status, detail && *detail ? detail : text);
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(r, status, type, &b);
}

void wk_answer_coded(struct wk_req *r, int status, const char *code, const char *text)
{
    answer_tell_refused(r, status, text);
    answer_refusal(r, status, code, text, NULL, NULL);
}

void wk_answer_invalid(struct wk_req *r, const char *field, const char *text)
{
    answer_tell_refused(r, 400, text);
    answer_refusal(r, 400, "invalid_request", text, "field", field);
}

void wk_answer_error(struct wk_req *r, const char *text)
{
    wk_answer_problem(r, 400, WK_JSON_TYPE, text, NULL);
}

void wk_answer_not_found(struct wk_req *r)
{
    if (wk_req_has_dialect(r) || r->listener->side == WK_SIDE_DEMO)
        wk_answer_text(r, 404, "text/plain", "404 page not found");
    else
        wk_answer_coded(r, 404, "not_found", "this port has no route with this method and path");
}

/* The library does not say which limit was exceeded, so the answer names none. */
#define LIMITS_TEXT                                                                                \
    "limits: ids of channels 4089 bytes, of users 2044, others 4096, tokens 32767 bytes, lists "   \
    "100000 entries, answers 48 MiB, events of a message 32 MiB, payload limits.maxPayload, and "  \
    "1 MiB with everything around it as clients are sent it"

void wk_answer_code(struct wk_req *r, int code, const char *detail)
{
    const char *text = detail && *detail ? detail : wkim_strerror(code);
    const bool is_servers_fault = wkim_err_outcome(code, 0) != WKIM_OUTCOME_REFUSED;

    /* The call may have taken effect.  HTTP clients repeat a 408 or a 503 by themselves. */
    if (code == WKIM_ETIMEOUT)
        wk_answer_problem(r, 504, WK_JSON_TYPE, "request timeout", detail);
    else if (code == WKIM_EUNKNOWN)
        wk_answer_problem(r, 504, WK_JSON_TYPE, "unknown", text);
    else if (code == WKIM_EAGAIN && wk_node_is_restoring(wk_req_node(r)))
        wk_answer_problem(r, 503, WK_JSON_TYPE, "the cluster is being restored", NULL);
    else if (is_servers_fault)
        wk_answer_problem(r, 503, WK_JSON_TYPE, text, NULL);
    else if (code == WKIM_ETOOBIG)
        wk_answer_problem(r, 413, WK_JSON_TYPE, text, LIMITS_TEXT);
    else if (r->failed_text && wk_req_has_dialect(r))
        wk_answer_problem(r, 400, WK_JSON_TYPE, r->failed_text, text);
    else
        wk_answer_problem(r, 400, WK_JSON_TYPE, text, NULL);
}

int wk_answer_failed(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);

    if (code != WKIM_OK)
        wk_answer_code(c->req, code, wkim_reply_error(reply));
    return code != WKIM_OK;
}

void wk_answer_then_ok(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_answer_failed(c, reply))
        wk_answer_ok(c->req);
}

void wk_answer_ok_if_gone(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ENOTFOUND)
        wk_answer_ok(c->req);
    else
        wk_answer_then_ok(c, reply);
}
