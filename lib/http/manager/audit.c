#include "http/manager/audit.h"

#include <string.h>
#include <strings.h>

#include "base/logger.h"
#include "http/auth/auth.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"
#include "node/support/audit.h"

#define VALUE_BYTES_MAX 4096
#define QUERY_NAMES_MAX 32

static bool audit_is_login(const struct wk_req *r)
{
    return r->route->handler == wk_api_manager_login;
}

static void audit_note_caller(struct wk_req *r)
{
    char *address = wk_req_alloc(r, WK_ADDR_TEXT);

    if (address)
        wk_req_client(r, address);
    r->client = address;
    r->actor = audit_is_login(r) ? "" : wk_auth_user(r);
    if (!r->actor && wk_auth_has_token(r))
        r->actor = "(managerToken)";
    if (!r->actor && r->listener->side == WK_SIDE_API)
        r->actor = "(anonymous)";
}

void wk_audit_begin(struct wk_req *r)
{
    if (r->route && r->route->needs && (!wk_route_is_open(r->route) || audit_is_login(r)))
        audit_note_caller(r);
}

void wk_audit_mark(struct wk_req *r)
{
    r->audit = WK_AUDIT_ALWAYS;
    if (!r->route->needs) /* wk_audit_begin skips routes without a grant */
        audit_note_caller(r);
}

static json_t *audit_text(const void *p, size_t n)
{
    return wk_doc_text((wkim_slice){ p, n < VALUE_BYTES_MAX ? n : VALUE_BYTES_MAX });
}

static bool audit_is_private(const char *name)
{
    static const char *const words[] = { "token",   "password", "secret", "authorization",
                                         "payload", "text",     "config" };

    for (size_t i = 0; i < WK_COUNT(words); i++)
        if (strcasestr(name, words[i]))
            return true;
    return false;
}

static json_t *audit_value(const char *name, json_t *value)
{
    struct wk_jsonbuf b = { 0 };

    if (audit_is_private(name) || json_is_object(value))
        return json_string("(hidden)");
    if (json_is_string(value))
        return audit_text(json_string_value(value), json_string_length(value));
    if (!json_is_array(value))
        return json_copy(value);
    wk_doc_write(&b, value);
    json_t *text = audit_text(b.p, b.n);
    wk_jsonbuf_fini(&b);
    return text;
}

/* Only the members that the route reads, matched as the decoder matches them. */
static void audit_add_body(json_t *details, const struct wk_req *r)
{
    const struct wk_body *body = r->route->body;

    for (void *it = json_object_iter(r->root); it; it = json_object_iter_next(r->root, it)) {
        json_t *value = json_object_iter_value(it);

        for (size_t i = 0; i < body->n && !json_is_null(value); i++) {
            const char *name = body->fields[i].name;
            /* No erasure reaches this log. */
            const bool personal =
                body == &wk_body_profile_set && body->fields[i].flags & WK_FIELD_TEXT;

            if (strcasecmp(name, json_object_iter_key(it)) == 0)
                json_object_set_new(details, name, audit_value(personal ? "text" : name, value));
        }
    }
}

static void audit_add_query(json_t *details, struct wk_req *r)
{
    wkim_slice rest = r->head.query;

    for (int i = 0; rest.n && i < QUERY_NAMES_MAX; i++) {
        wkim_slice pair = rest, key, value;
        char name[100] = "";

        if (!wk_text_split(rest, '&', &pair, &rest))
            rest.n = 0;
        if (!wk_text_split(pair, '=', &key, &value) || key.n >= sizeof(name) ||
            wk_text_unescape(key, 1, (uint8_t *)name) < 0)
            continue;
        json_t *text = wk_doc_text(wk_req_query(r, name));

        json_object_set_new(details, name, audit_value(name, text));
        json_decref(text);
    }
}

void wk_audit_end(struct wk_req *r, int status)
{
    const bool login = audit_is_login(r);
    struct wk_jsonbuf action = { 0 };

    if (r->audit == WK_AUDIT_NEVER ||
        (r->audit == WK_AUDIT_BY_ROUTE && !login && !strstr(r->route->needs, ":w")))
        return;
    json_t *details = json_object();
    audit_add_query(details, r);
    audit_add_body(details, r);
    json_t *actor = wk_doc_text(wk_text_slice(login ? wk_doc_str(details, "username") : r->actor));
    if (login)
        json_object_clear(details);
    wk_jsonbuf_raw(&action, (const char *)r->head.method.p, r->head.method.n);
    wk_jsonbuf_char(&action, ' ');
    wk_jsonbuf_raw(&action, (const char *)r->head.path.p, r->head.path.n);
    const int error = wk_audit_append(
        wk_req_node(r), login || !r->started ? WK_AUDIT_ATTEMPTS : WK_AUDIT_ACTIONS,
        json_pack("{s:o, s:s, s:o, s:o, s:i}", "actor", actor, "address",
                  r->client ? r->client : "", "action", audit_text(action.p, action.n), "details",
                  details, "status", status));
    if (error)
        wk_service_logf(r->thread->http->host.log, WKIM_LOG_ERROR, "audit_not_written",
                        "reason=\"%s\"", strerror(error));
    wk_jsonbuf_fini(&action);
}
