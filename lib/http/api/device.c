/* Lists a user's devices, and lets users sign out their own. */
#include "http/answer.h"

#include <wkim/device.h>

#include "base/slice.h"
#include "http/api/coded.h"
#include "http/route.h"

struct device_body {
    wkim_slice uid, device_id;
    int64_t kind;
};

#define F(name, kind) WK_FIELD(struct device_body, name, kind)
static const struct wk_field list_fields[] = { F(uid, STR) };
static const struct wk_field quit_fields[] = { F(uid, STR), F(device_id, STR), F(kind, I64) };
#undef F
WK_BODY(device_list, "device_list", list_fields);
WK_BODY(own_device_quit, "own_device_quit", quit_fields);

static void device_put_bool(struct wk_jsonbuf *b, const char *before, bool value)
{
    wk_jsonbuf_lit(b, before);
    wk_jsonbuf_lit(b, value ? "true" : "false");
}

static void device_on_list(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct wk_req *r = c->req;
    const wkim_device *d;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"devices\":[");
    for (size_t i = 0; (d = wkim_reply_device(reply, i)); i++) {
        wk_jsonbuf_lit(&b, "{\"device_id\":");
        wk_jsonbuf_str(&b, d->device_id);
        wk_jsonbuf_lit_u64(&b, ",\"device_flag\":", d->device_flag);
        device_put_bool(&b, ",\"online\":", d->connections);
        wk_jsonbuf_lit_u64(&b, ",\"connections\":", d->connections);
        wk_jsonbuf_lit_u64(&b, ",\"signed_in_ms\":", d->signed_in_ms);
        device_put_bool(&b, ",\"own_token\":", d->own_token);
        if (r->user.n)
            device_put_bool(&b, ",\"current\":",
                            d->device_flag == r->device_flag && r->device_id.n &&
                                wk_slice_eq(d->device_id, r->device_id));
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(c->req, &b);
}

static void device_list(struct wk_req *r, wkim_slice uid)
{
    wk_coded_call(r, device_on_list,
                  wkim_device_list(wk_req_node(r), uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_device_list(struct wk_req *r)
{
    struct device_body b = { 0 };

    if (wk_decode_object(r, &wk_body_device_list, &b) == WKIM_OK)
        device_list(r, b.uid);
}

void wk_manager_user_devices(struct wk_req *r)
{
    device_list(r, wk_req_query(r, "uid"));
}

/* The back-end may know nothing of device ids, so its next shared token must admit the device. */
void wk_client_device_quit(struct wk_req *r)
{
    struct device_body b = { .kind = -1 };

    if (wk_decode_object(r, &wk_body_own_device_quit, &b) != WKIM_OK ||
        !wk_coded_require(r, b.device_id.n, "device_id is required") ||
        !wk_coded_require(r, b.kind >= -1 && b.kind <= UINT8_MAX, "kind must be from 0 to 255"))
        return;
    const wkim_sign_out which = { .size = sizeof(which),
                                  .uid = r->user,
                                  .device_id = b.device_id,
                                  .device_flag = (int32_t)b.kind,
                                  .until_next_token = 1 };

    wk_coded_call(
        r, wk_coded_then_ok,
        wkim_device_sign_out(wk_req_node(r), &which, wk_req_queue(r), WKIM_TAG(&r->call)));
}
