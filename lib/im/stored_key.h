/* A layout that machine/row_forms.c decodes holds a channel as X(u8, type) X(str, id).  The kind
 * `key` has the same bytes, but would make damage of a row whose id is above today's limits.  So
 * a reader that goes on to use the id checks it with this function. */
#ifndef WK_IM_STORED_KEY_H
#define WK_IM_STORED_KEY_H
#include "im/request.h"

bool im_channel_key_fits(const struct wk_channel_key *key); /* Any thread */
#endif
