/* A page of the update cursor as the JSON of the event messages_changed.  Any thread. */
#ifndef WK_IM_UPDATE_PAGE_JSON_H
#define WK_IM_UPDATE_PAGE_JSON_H
#include "im/internal.h"

struct im_page {
    wkim_slice records, items; /* as im/update/update.h describes the answer of a read */
    uint64_t revision;         /* where it ends */
    bool more, reset;
};

/* Borrows from the answer of IM_UPDATES.  WKIM_EPROTO. */
int im_page_decode(struct im_page *out, const struct wk_call *answered);
/* Appends the page, which begins after the revision `from`, as members of an object, each after a
 * comma.  False: `out` would have more than `max` bytes. */
bool im_page_put_json(struct wk_buf *out, const struct im_page *page, uint64_t from, size_t max);
#endif
