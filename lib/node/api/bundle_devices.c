#include "node/api/bundle_devices.h"

int wk_devices_to_items(wkim_slice uid, wkim_slice row, wk_item_fn put, void *user)
{
    struct wk_cursor devices = im_devices_of(row);
    struct im_device d;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && im_device_next(&d, &devices)) {
        const struct wk_item device = { .kind = WK_ITEM_DEVICE,
                                        .uid = uid,
                                        .device_id = d.id,
                                        .device_flag = d.flag,
                                        .level = d.level,
                                        .token_sha256 = d.digest,
                                        .updated_ms = d.signed_in_ms,
                                        .expires_ms = d.expires_ms };
        const struct wk_item revocation = { .kind = WK_ITEM_REVOCATION,
                                            .uid = uid,
                                            .device_id = d.id,
                                            .device_flag = d.flag == IM_ANY_FLAG ? 0 : d.flag,
                                            .all_devices = d.flag == IM_ANY_FLAG,
                                            .barred = d.state == IM_DEVICE_BARRED,
                                            .unlisted = d.state == IM_DEVICE_FLOOR,
                                            .updated_ms = d.revoked_ms };

        if (d.state == IM_DEVICE_SIGNED_IN)
            rc = put(user, &device);
        if (rc == WKIM_OK && (d.revoked_ms || d.state != IM_DEVICE_SIGNED_IN))
            rc = put(user, &revocation);
    }
    return rc;
}

bool wk_item_is_of_device(const struct wk_item *item)
{
    return item->device_id.n || item->token_sha256.n || item->unlisted || item->barred;
}

const char *wk_device_of_item(struct im_device *d, uint8_t digest[IM_TOKEN_DIGEST_BYTES],
                              const struct wk_item *item)
{
    *d = (struct im_device){ .id = item->device_id, .flag = item->device_flag };
    if (item->kind == WK_ITEM_DEVICE) {
        d->level = item->level;
        d->signed_in_ms = item->updated_ms;
        d->expires_ms = item->expires_ms;
        d->digest = item->token.n ? im_token_digest(digest, item->token) : item->token_sha256;
    } else {
        d->revoked_ms = item->updated_ms;
        d->state = item->barred ? IM_DEVICE_BARRED : IM_DEVICE_SIGNED_OUT;
        if (item->unlisted)
            d->state = IM_DEVICE_FLOOR;
        if (item->all_devices)
            d->flag = IM_ANY_FLAG;
    }
    if (im_device_is_valid(d))
        return NULL;
    if (d->digest.n && d->digest.n != IM_TOKEN_DIGEST_BYTES)
        return "its token_sha256 does not have 32 bytes";
    return item->unlisted ? "with `unlisted`, it cannot have a device_id"
                          : "its device_id must be " IM_DEVICE_ID_RULE;
}
