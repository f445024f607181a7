/* Views of a channel's history. */
#include "im/history/history.h"

enum wk_call_result im_history_view_handle(struct im_slot *is, struct wk_call *c)
{
    (void)is;
    c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}
