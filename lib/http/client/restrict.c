/* Rewrites a client's body before a handler decodes it.  The rules go by field names, so that they
 * also hold for routes that are added later. */
#include "http/client/client.h"

#include <strings.h>
#include <wkim/access.h>

#include "base/json.h"
#include "http/answer.h"
#include "http/api/enforce.h"
#include "http/route.h"
#include "http/validate/validate.h"

static bool restrict_is_user(const char *name)
{
    return strcasecmp(name, "uid") == 0 || strcasecmp(name, "login_uid") == 0;
}

static bool restrict_route_has(const struct wk_req *r, const char *name)
{
    return wk_field_find(r->route->body->fields, r->route->body->n, name) != NULL;
}

static bool restrict_refuse(struct wk_req *r, int status, const char *text)
{
    wk_answer_problem(r, status, WK_JSON_TYPE, text, NULL);
    return false;
}

/* Checks the fields that the client sent, and cuts its page sizes.  False: it is answered. */
static bool restrict_object(struct wk_req *r, json_t *object, const struct wk_field *fields,
                            size_t n)
{
    const uint32_t max = wk_quotas[WK_CLASS_USER].page_items;
    const char *key;
    json_t *v;

    json_object_foreach(object, key, v)
    {
        const struct wk_field *f = wk_field_find(fields, n, key);

        if (restrict_is_user(key) && json_string_length(v) &&
            !wk_slice_eq(wk_decode_text(v), r->user))
            return restrict_refuse(r, 403, "the body names another user than X-WK-Uid");
        if (!f)
            continue;
        /* The decoder ignores case, so a second spelling could override what is set here. */
        if (strcmp(f->name, key) != 0)
            return restrict_refuse(r, 400, "field names must be in lower case");
        if (json_integer_value(v) > max &&
            (!strcmp(key, "limit") || !strcmp(key, "page_size") || !strcmp(key, "msg_count")))
            (void)json_integer_set(v, max);
        if (f->kind != WK_FIELD_BYTES && !wk_decode_at_most(r, key, json_array_size(v), max))
            return false;
        for (size_t i = 0; f->sub && i < json_array_size(v); i++)
            if (!restrict_object(r, json_array_get(v, i), f->sub, f->sub_count))
                return false;
    }
    return true;
}

/* Takes the value.  Returns -1 without memory. */
static int restrict_set(struct wk_req *r, const char *name, json_t *value)
{
    if (restrict_route_has(r, name))
        return json_object_set_new(r->root, name, value);
    (void)json_object_del(r->root, name);
    json_decref(value);
    return 0;
}

static bool restrict_set_fields(struct wk_req *r)
{
    const char *uid = (const char *)r->user.p;
    int rc = restrict_set(r, "uid", json_stringn(uid, r->user.n));

    rc |= restrict_set(r, "login_uid", json_stringn(uid, r->user.n));
    rc |= restrict_set(r, "enforce", json_true());
    rc |= restrict_set(r, "notify_cmd", json_boolean(r->thread->http->client_api->notify_cmd));
    rc |= restrict_set(r, "device_flag", json_integer(r->device_flag));
    const json_t *page = wk_decode_member(r->root, "page");
    const json_t *size = wk_decode_member(r->root, "page_size");
    /* A value of another type stays, so that the validator refuses it. */
    const bool asks_for_all = (!page || (json_is_integer(page) && json_integer_value(page) <= 0)) &&
                              (!size || json_is_integer(size));

    if (restrict_route_has(r, "page_size") && asks_for_all) {
        rc |= restrict_set(r, "page", json_integer(1));
        rc |= restrict_set(r, "page_size", json_integer(wk_quotas[WK_CLASS_USER].page_items));
    }
    return rc == 0 || restrict_refuse(r, 503, wkim_strerror(WKIM_ENOMEM));
}

static void restrict_on_access(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_enforce_refused(c, reply) && !wk_answer_failed(c, reply))
        c->req->route->handler(c->req);
}

static void restrict_reader(struct wk_req *r)
{
    const wkim_slice id = wk_decode_text(json_object_get(r->root, "channel_id"));
    const json_int_t type = json_integer_value(json_object_get(r->root, "channel_type"));

    wk_req_call(&r->call, restrict_on_access,
                wkim_access_check(wk_req_node(r), r->user, id, (uint8_t)type, WKIM_ACTION_READ,
                                  wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void restrict_by_handler(struct wk_req *r)
{
    r->route->handler(r);
}
#define restrict_own restrict_by_handler

/* A placeholder of the client's would be an edit without moderation. */
static void restrict_recall(struct wk_req *r)
{
    const json_t *payload = json_object_get(r->root, "payload");

    if (json_string_length(payload) || json_array_size(payload))
        (void)restrict_refuse(r, 403, "clients cannot choose the payload of a recall");
    else
        r->route->handler(r);
}

bool wk_client_self_service(struct wk_req *r)
{
    if (!wk_req_is_client(r) || r->thread->http->client_api->self_service)
        return true;
    wk_answer_coded(r, 404, "not_configured", "clientApi.selfService is off");
    return false;
}

static void restrict_self_service(struct wk_req *r)
{
    if (wk_client_self_service(r))
        r->route->handler(r);
}

static void restrict_streams(struct wk_req *r)
{
    if (r->thread->http->client_api->streams)
        r->route->handler(r);
    else
        wk_answer_coded(r, 404, "not_configured", "clientApi.streams is off");
}

static void restrict_bans(struct wk_req *r)
{
    if (!wkim_config_int(r->thread->http->client_api->config, "clients.adminsModerate"))
        wk_answer_coded(r, 404, "not_configured", "clients.adminsModerate is off");
    else if (strcmp(r->route->path, "/group/bans") == 0 || wk_client_self_service(r))
        r->route->handler(r);
}

/* A row without WK_ACCESS does not compile. */
static const struct wk_client_row rows[] = {
#define WK_SECTION(en, zh)
#define RULE_WK_ACCESS(...) .rule = restrict_##__VA_ARGS__
#define WK_ROUTE(side, method, path_, handler_, decode, needs, ...)                                \
    { .path = path_, .handler = handler_, RULE_##needs },
#include "http/client/client.def"
#undef WK_ROUTE
};

const struct wk_client_row *wk_client_row_of(const struct wk_req *r)
{
    const struct wk_client_row *row = rows;

    while (row->handler != r->route->handler || strcmp(row->path, r->route->path) != 0)
        row++;
    return row;
}

void wk_client_restrict(struct wk_req *r)
{
    if (wk_decode_root(r) == WKIM_OK &&
        restrict_object(r, r->root, r->route->body->fields, r->route->body->n) &&
        restrict_set_fields(r))
        wk_validate(r, wk_client_row_of(r)->rule);
}
