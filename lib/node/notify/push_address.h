/* The token or subscription of a new push registration.  Stored and imported ones are never
 * checked again, so these rules may change between releases. */
#ifndef WK_NODE_NOTIFY_PUSH_ADDRESS_H
#define WK_NODE_NOTIFY_PUSH_ADDRESS_H
#include <wkim/push.h>

#include "base/buf.h"

/* Why the provider can never reach the device, or NULL.  With `stand_ins`, a short name such as
 * "bob-phone" passes for an APNs token or a Web Push key: tests and mock servers use them. */
const char *wk_push_address_problem(const wkim_push_device *d, bool stand_ins);
/* Appends the digits of an APNs token in lower case.  False: it is not hexadecimal. */
bool wk_push_apns_digits(struct wk_buf *out, wkim_slice token);
/* Appends (str token)*: the other spellings in which `digits` may be stored. */
void wk_push_apns_spellings(struct wk_buf *out, wkim_slice digits, wkim_slice given);
/* "web", or "web:" and the name of an app. */
bool wk_push_is_web(wkim_slice provider);
#endif
