/* The X-WK-Content-Epoch header, by which clients notice a restore or an import. */
#ifndef WK_HTTP_API_EPOCH_H
#define WK_HTTP_API_EPOCH_H

#include "http/request.h"

/* Adds the header unless the answer has it. */
void wk_epoch_header(struct wk_req *r, uint64_t epoch);
/* Call first in a handler, to add the header.  False: the epoch is being fetched; return, and the
 * handler runs again.  If no slot can tell the epoch, the request goes on without the header. */
bool wk_epoch_ready(struct wk_req *r);

#endif
