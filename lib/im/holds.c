/* Gathers the holds of files that the commands of a log entry begin or end.  outbox.c sends them,
 * and files/file_holds.c applies them. */
#include "im/outbox.h"

#include "im/file_requests.h"

void im_holds_add(struct im_slot *is, const struct im_file_hold *hold, uint64_t now_ms)
{
    struct im_notices *all = &is->notices;
    struct wk_buf b = WK_BUF_INIT;

    if (!all->holds.n || now_ms > all->holds_ms)
        all->holds_ms = now_ms;
    im_file_hold_encode(&b, hold);
    wk_buf_str(&all->holds, wk_buf_slice(&b));
    all->holds.oom |= b.oom;
    wk_buf_fini(&b);
}
