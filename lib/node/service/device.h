/* What the HTTP API needs of single devices beyond wkim/device.h. */
#ifndef WK_NODE_SERVICE_DEVICE_H
#define WK_NODE_SERVICE_DEVICE_H
#include <wkim/push.h>

/* Whether a device with this id can be stored now.  If not, wkim_last_error says why. */
int wk_api_check_device_id(const wkim_node *n, wkim_slice id);
/* As wkim_push_register.  The sign-out of the device `made_by`, if any, removes it too. */
int wk_push_register_as(wkim_node *n, const wkim_push_device *d, wkim_slice made_by, wkim_queue *q,
                        uint64_t tag);
#endif
