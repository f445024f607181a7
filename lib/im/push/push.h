/* The selection of devices for msg.push; see the README.  @shard of the slot. */
#ifndef WK_IM_PUSH_PUSH_H
#define WK_IM_PUSH_PUSH_H
#include "im/internal.h"
#include "im/push_requests.h"

/* For a row that need not exist. */
static inline int im_push_optional(int rc)
{
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* select.c */
enum wk_call_result im_push_select_handle(struct im_slot *is, struct wk_call *c);
/* filter.c */
enum wk_call_result im_push_filter_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_push_devices_handle(struct im_slot *is, struct wk_call *c);
/* registered.c */
enum wk_call_result im_push_registered_handle(struct im_slot *is, struct wk_call *c);
#endif
