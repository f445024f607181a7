/* Reads the entries of a user's devices. */
#include "im/device_rows.h"

#include "crypto/crypto.h"
#include "im/answer.h"

static void rows_count_entry(struct im_device_facts *f, const struct im_device *d, uint8_t flag)
{
    if (d->revoked_ms > f->revoked_any_ms)
        f->revoked_any_ms = d->revoked_ms;
    if (d->flag != flag && d->flag != IM_ANY_FLAG)
        return;
    if (d->revoked_ms > f->revoked_ms)
        f->revoked_ms = d->revoked_ms;
    f->is_barred |= d->state == IM_DEVICE_BARRED;
    if (d->flag == flag && d->state != IM_DEVICE_FLOOR) {
        f->own = *d;
        f->has_own = true;
    }
}

struct im_device_facts im_device_facts_of(wkim_slice row, uint8_t flag, wkim_slice id)
{
    struct im_device_facts f = { .has_own = false }, floors = { .has_own = false };
    struct wk_cursor devices = im_devices_of(row);
    struct im_device d;

    while (im_device_next(&d, &devices)) {
        if (d.state == IM_DEVICE_FLOOR)
            rows_count_entry(&floors, &d, flag);
        else if (wk_slice_eq(d.id, id))
            rows_count_entry(&f, &d, flag);
    }
    if (f.has_own) {
        f.is_barred = f.own.state == IM_DEVICE_BARRED;
        return f;
    }
    if (floors.revoked_ms > f.revoked_ms)
        f.revoked_ms = floors.revoked_ms;
    if (floors.revoked_any_ms > f.revoked_any_ms)
        f.revoked_any_ms = floors.revoked_any_ms;
    return f;
}

bool im_device_is_signed_in(const struct im_device_facts *f)
{
    return f->has_own && f->own.state == IM_DEVICE_SIGNED_IN;
}

struct wk_cursor im_devices_of(wkim_slice row)
{
    struct im_devices_row decoded;

    return wk_cursor(im_devices_row_decode(&decoded, row) == WKIM_OK ? decoded.devices
                                                                     : WK_LIT(""));
}

bool im_device_is_valid(const struct im_device *d)
{
    const bool is_signed_in = d->state == IM_DEVICE_SIGNED_IN;

    if (d->state >= IM_DEVICE_STATES || d->flag > (is_signed_in ? UINT8_MAX : IM_ANY_FLAG))
        return false;
    if (d->digest.n && (!is_signed_in || d->digest.n != IM_TOKEN_DIGEST_BYTES))
        return false;
    return d->state == IM_DEVICE_FLOOR ? !d->id.n : im_device_id_fits(d->id);
}

#define COPY_FIELD(kind, name) .name = from->name,

struct im_device im_device_of_change(const struct im_device_change *change)
{
    const struct im_device_change *from = change;

    return (struct im_device){ IM_DEVICE_FIELDS(COPY_FIELD) };
}

void im_device_change_put(struct wk_buf *out, wkim_slice uid, const struct im_device *d,
                          wkim_slice farewell)
{
    const struct im_device *from = d;

    im_device_change_encode(out, &(struct im_device_change){ .uid = uid,
                                                             .farewell = farewell,
                                                             IM_DEVICE_FIELDS(COPY_FIELD) });
}

wkim_slice im_token_digest(uint8_t out[IM_TOKEN_DIGEST_BYTES], wkim_slice token)
{
    wk_sha256(out, &token, 1);
    return wk_slice(out, IM_TOKEN_DIGEST_BYTES);
}

void im_device_item_add(struct wk_buf *out, const struct im_device_item *item, uint64_t position)
{
    struct wk_buf text = WK_BUF_INIT;

    im_device_item_encode(&text, item);
    im_row_a(out, wk_buf_slice(&text), 0, position, im_conn_id(item->conn));
    out->oom |= text.oom;
    wk_buf_fini(&text);
}
