/* /push/register, unregister and devices. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/decode.h"
#include "http/route.h"
#include "base/error.h"
#include "node/notify/push_address.h"
#include "node/notify/push_json.h"
#include "node/service/device.h"

struct push_body {
    wkim_push_device device; /* first, so that the offsets of its members hold */
    const json_t *sandbox, *keys, *subscription, *expirationTime;
};

#define F(name, kind) WK_FIELD(wkim_push_device, name, kind)
static const struct wk_field register_fields[] = {
    F(uid, STR),
    F(device_id, STR),
    F(device_flag, U8),
    F(provider, STR),
    F(token, STR),
    F(fid, STR),
    F(endpoint, STR),
    F(p256dh, STR),
    F(auth, STR),
    WK_FIELD(struct push_body, sandbox, BOOL),
    WK_FIELD(struct push_body, keys, JSON),
    WK_FIELD(struct push_body, subscription, JSON),
    WK_FIELD(struct push_body, expirationTime, JSON),
};
static const struct wk_field unregister_fields[] = { F(uid, STR), F(device_id, STR),
                                                     F(registered_ms, U64) };
static const struct wk_field devices_fields[] = { F(uid, STR) };
WK_BODY(push_register, "push_register", register_fields);
WK_BODY(push_unregister, "push_unregister", unregister_fields);
WK_BODY(push_devices, "push_devices", devices_fields);

static void push_default(wkim_slice *field, const json_t *object, const char *name)
{
    const json_t *text = json_object_get(object, name);

    if (!field->n)
        *field = wk_slice(json_string_value(text), json_string_length(text));
}

/* A browser's subscription is spread into the body, or is an object or JSON text in `subscription`
 * or `token`.  Returns what the device then borrows from; may be NULL. */
static json_t *push_take_subscription(struct push_body *b)
{
    wkim_push_device *d = &b->device;
    const wkim_slice text =
        wk_slice(json_string_value(b->subscription), json_string_length(b->subscription));

    if (d->provider.n &&
        !(d->token.n ? wk_slice_eq(d->provider, WK_LIT("web")) : wk_push_is_web(d->provider)))
        return NULL;
    json_t *parsed = text.n || d->token.n ? wk_json_load(text.n ? text : d->token, 0, NULL) : NULL;
    const json_t *subscription = parsed ? parsed : b->subscription;
    const json_t *keys = b->keys ? b->keys : json_object_get(subscription, "keys");

    if (json_is_object(parsed) && !text.n)
        d->token = WK_LIT("");
    if (keys && !d->provider.n)
        d->provider = WK_LIT("web");
    push_default(&d->endpoint, subscription, "endpoint");
    push_default(&d->p256dh, keys, "p256dh");
    push_default(&d->auth, keys, "auth");
    return parsed;
}

/* Only real devices call the client port, so a stand-in is a mistake there. */
static int push_register(struct wk_req *r, const wkim_push_device *d)
{
    const char *problem = r->user.n ? wk_push_address_problem(d, false) : NULL;

    return problem ? wk_refuse(WKIM_EINVAL, "%s", problem)
                   : wk_push_register_as(wk_req_node(r), d, r->device_id, wk_req_queue(r),
                                         WKIM_TAG(&r->call));
}

void wk_api_push_register(struct wk_req *r)
{
    struct push_body b = { .device.size = sizeof(b.device) };

    if (wk_decode_object(r, r->route->body, &b) != WKIM_OK)
        return;
    b.device.sandbox = json_is_true(b.sandbox);
    json_t *parsed = push_take_subscription(&b);
    const int rc = push_register(r, &b.device);
    json_decref(parsed);
    wk_coded_call(r, wk_coded_then_ok, rc);
}

void wk_api_push_unregister(struct wk_req *r)
{
    wkim_push_device d = { 0 };

    if (wk_decode_object(r, r->route->body, &d) == WKIM_OK)
        wk_coded_call(r, wk_coded_then_ok,
                      wkim_push_unregister(wk_req_node(r), d.uid, d.device_id, d.registered_ms,
                                           wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void push_on_devices(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"devices\":");
    wk_push_devices_json(&b.buf, reply);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_push_devices(struct wk_req *r)
{
    wkim_push_device d = { 0 };

    if (wk_decode_object(r, r->route->body, &d) == WKIM_OK)
        wk_coded_call(
            r, push_on_devices,
            wkim_push_devices(wk_req_node(r), d.uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}
