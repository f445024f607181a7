/* Converts between the entries of single devices and the records of a bundle. */
#ifndef WK_NODE_API_BUNDLE_DEVICES_H
#define WK_NODE_API_BUNDLE_DEVICES_H
#include "bundle/item.h"
#include "im/device_rows.h"

/* Gives `put` the records for a row of IM_TABLE_DEVICES. */
int wk_devices_to_items(wkim_slice uid, wkim_slice row, wk_item_fn put, void *user);
/* Whether a record of the kind `device` or `revocation` belongs into that table. */
bool wk_item_is_of_device(const struct wk_item *item);
/* The entry borrows from the record and from `digest`.  Returns what is wrong with it, or NULL. */
const char *wk_device_of_item(struct im_device *d, uint8_t digest[IM_TOKEN_DIGEST_BYTES],
                              const struct wk_item *item);
#endif
