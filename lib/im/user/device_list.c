/* Lists a user's devices: the stored sign-ins, merged with the connections. */
#include "im/user/devices.h"

#include <stdlib.h>

#include "im/user/user.h"

static int list_by_device(const void *a, const void *b)
{
    const struct im_device_item *x = a, *y = b;

    return x->flag != y->flag ? x->flag - y->flag : wk_slice_cmp(x->id, y->id);
}

static int list_by_time(const void *a, const void *b)
{
    const struct im_device_item *x = a, *y = b;

    if (x->signed_in_ms == y->signed_in_ms)
        return list_by_device(a, b);
    return x->signed_in_ms > y->signed_in_ms ? -1 : 1;
}

/* Returns the number of items, which is one for each sign-in and one for each connection. */
static size_t list_collect(struct im_device_item *items, wkim_slice row, const struct im_user *u)
{
    struct wk_cursor devices = im_devices_of(row);
    struct im_device d;
    size_t n = 0;

    while (n < WKIM_DEVICES_MAX && im_device_next(&d, &devices)) {
        if (d.state == IM_DEVICE_SIGNED_IN)
            items[n++] = (struct im_device_item){ .id = d.id,
                                                  .flag = (uint8_t)d.flag,
                                                  .own_token = true,
                                                  .signed_in_ms = d.signed_in_ms };
    }
    for (const struct wk_list *it = u ? u->logins.next : NULL; it && it != &u->logins;
         it = it->next) {
        const struct im_login *l = WK_CONTAINER(it, struct im_login, link);

        if (!l->kicked && !l->coming)
            items[n++] = (struct im_device_item){ .id = im_login_signed_in_as(l),
                                                  .flag = l->flag,
                                                  .connections = 1,
                                                  .signed_in_ms = l->since_ms };
    }
    return n;
}

/* Leaves one item for each device, and returns their number. */
static size_t list_merge(struct im_device_item *items, size_t n)
{
    size_t kept = 0;

    qsort(items, n, sizeof(*items), list_by_device);
    for (const struct im_device_item *one = items; one < items + n; one++) {
        struct im_device_item *last = kept ? &items[kept - 1] : NULL;

        if (!last || list_by_device(last, one) != 0) {
            items[kept++] = *one;
            continue;
        }
        last->own_token |= one->own_token;
        last->connections += one->connections;
        if (one->signed_in_ms > last->signed_in_ms)
            last->signed_in_ms = one->signed_in_ms;
    }
    qsort(items, kept, sizeof(*items), list_by_time);
    return kept;
}

enum wk_call_result im_device_list_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice uid = wk_cursor_str(&in);

    if (in.bad || !wk_uid_fits(uid)) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    const struct im_user *u = im_user_find(is, uid);
    struct im_device_item *items =
        wk_calloc(WKIM_DEVICES_MAX + (u ? u->n_logins : 0), sizeof(*items));
    struct wk_buf row = WK_BUF_INIT;

    c->code = items ? im_devices_load(is, uid, &row) : WKIM_ENOMEM;
    const size_t n =
        c->code == WKIM_OK ? list_merge(items, list_collect(items, wk_buf_slice(&row), u)) : 0;
    for (size_t i = 0; i < n; i++) {
        items[i].uid = uid;
        im_device_item_add(&c->out, &items[i], i);
    }
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&row);
    wk_free(items);
    return WK_CALL_DONE;
}
