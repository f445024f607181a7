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
/* Sets `others` to the device ids of the other registrations with own's flag.  Any thread */
void im_push_list_others(struct wk_buf *others, wkim_slice all, const struct im_registration *own);
/* Whether a connection stands for the registration that has own_flag and those others. */
bool im_push_stands_for(uint8_t flag, wkim_slice device_id, uint8_t own_flag, wkim_slice others);
enum wk_call_result im_push_filter_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_push_devices_handle(struct im_slot *is, struct wk_call *c);
/* unacked_check.c */
enum wk_call_result im_unacked_check_handle(struct im_slot *is, struct wk_call *c);
/* unacked_rows.c */
enum wk_call_result im_unacked_add_handle(struct im_slot *is, struct wk_call *c);
void im_unacked_unlead(struct im_slot *is);
enum wk_call_result im_unacked_put_handle(struct im_slot *is, struct wk_call *c);
int im_unacked_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_unacked_put_applied(struct im_slot *is, const struct im_command *cmd);
/* registered.c */
enum wk_call_result im_push_registered_handle(struct im_slot *is, struct wk_call *c);
#endif
