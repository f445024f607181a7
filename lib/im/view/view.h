/* Views of a channel's history.  @shard of the slot. */
#ifndef WK_IM_VIEW_VIEW_H
#define WK_IM_VIEW_VIEW_H
#include "im/internal.h"

enum wk_call_result im_history_view_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_thread_summaries_handle(struct im_slot *is, struct wk_call *c);
#endif
