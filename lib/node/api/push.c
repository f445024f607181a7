/* The calls of wkim/push.h. */
#include "node/reply.h"
#include "im/push_requests.h"
#include "node/notify/push_address.h"
#include "node/service/checks.h"
#include "node/service/device.h"

static void push_encode(struct wk_buf *in, struct im_registration r)
{
    const wkim_slice given = r.token;
    struct wk_buf digits = WK_BUF_INIT;
    const bool apns =
        wk_slice_eq(r.provider, WK_LIT("apns")) && wk_push_apns_digits(&digits, given);

    if (apns)
        r.token = wk_buf_slice(&digits);
    im_registration_encode(in, &r);
    if (apns)
        wk_push_apns_spellings(in, r.token, given);
    in->oom |= digits.oom;
    wk_buf_fini(&digits);
}

int wkim_push_register(wkim_node *n, const wkim_push_device *d, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&d);
    return wk_push_register_as(n, d, WK_LIT(""), q, tag);
}

int wk_push_register_as(wkim_node *n, const wkim_push_device *d, wkim_slice made_by, wkim_queue *q,
                        uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    wkim_push_device device;
    int rc = WK_SIZED_IN(&device, d, "wkim_push_device");

    if (rc == WKIM_OK)
        rc = wk_api_ready_uid(n, device.uid);
    if (rc != WKIM_OK)
        return rc;
    if (wk_slice_eq(made_by, device.device_id))
        made_by = WK_LIT("");
    const struct im_registration r = { .registered_ms = wk_clock_wall_ms(n->clock),
                                       .made_by = wk_checks_device(n, made_by),
                                       IM_PUSH_MEMBERS_OF(device) };
    const char *problem = im_registration_problem(&r);
    if (!problem)
        problem = wk_push_address_problem(&device, true);
    if (problem)
        return wk_refuse(WKIM_EINVAL, "%s", problem);
    push_encode(&in, r);
    return wk_api_send(n, IM_PUSH_REGISTER, wk_api_slot(n, r.uid), &in, WK_REPLY_NONE, NULL,
                       WK_LIT(""), q, tag);
}

int wkim_push_unregister(wkim_node *n, wkim_slice uid, wkim_slice device_id, uint64_t registered_ms,
                         wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &device_id, &registered_ms);
    const struct im_unregister r = { .uid = uid,
                                     .device_id = device_id,
                                     .until_ms = registered_ms ? registered_ms : UINT64_MAX };
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("device_id", device_id);
    if (rc != WKIM_OK)
        return rc;
    im_unregister_encode(&in, &r);
    return wk_api_send(n, IM_PUSH_UNREGISTER, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       WK_LIT(""), q, tag);
}

static void push_fill_devices(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor row = wk_cursor(wk_buf_slice(&r->bytes));
    struct im_registration d;
    (void)a;

    if (r->code != WKIM_OK)
        return;
    wkim_push_device *all = r->items = wk_calloc(WKIM_PUSH_DEVICES_MAX, sizeof(*all));
    r->answer = WK_ANSWER_PUSH_DEVICES;
    while (all && r->n_items < WKIM_PUSH_DEVICES_MAX && im_registration_next(&d, &row))
        all[r->n_items++] = (wkim_push_device){ .size = sizeof(*all),
                                                .registered_ms = d.registered_ms,
                                                IM_PUSH_MEMBERS_OF(d) };
    if (!all || row.bad)
        wk_reply_result(r, all ? WKIM_ECORRUPT : WKIM_ENOMEM, 0);
}

int wkim_push_devices(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_bytes(&in, uid.p, uid.n);
    return wk_api_send(n, IM_PUSH_DEVICES, wk_api_slot(n, uid), &in, WK_REPLY_NONE,
                       push_fill_devices, WK_LIT(""), q, tag);
}

const wkim_push_device *wkim_reply_push_device(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    const wkim_push_device *all = r->items;

    return r->answer == WK_ANSWER_PUSH_DEVICES && i < r->n_items ? &all[i] : NULL;
}
