#include "http/api/view.h"

#include "http/api/coded.h"
#include "http/api/reactions.h"
#include "http/text.h"
#include "node/level.h"

static const char *const names[] = {
    [WKIM_VIEW_ALL] = "",
    [WKIM_VIEW_MAIN] = "main",
    [WKIM_VIEW_THREAD] = "thread",
    [WKIM_VIEW_PINNED] = "pinned",
    NULL,
};

bool wk_view_choose(struct wk_req *r, wkim_message_range *range, wkim_slice name, uint64_t root_seq)
{
    const int32_t view = name.n ? wk_text_choice(names, name) : WKIM_VIEW_ALL;

    if (!wk_coded_require(r, view >= 0, "view must be main, thread or pinned") ||
        !wk_coded_require(r, root_seq || view != WKIM_VIEW_THREAD,
                          "the view thread needs root_seq, the message_seq of its root") ||
        !wk_coded_require(r, !root_seq || view == WKIM_VIEW_THREAD,
                          "root_seq is for the view thread only") ||
        (view && !wk_coded_require_level(r, WK_LEVEL_6, "a view")))
        return false;
    range->view = (uint32_t)view;
    range->root_seq = root_seq;
    return true;
}

void wk_view_include(const struct wk_req *r, wkim_message_range *range,
                     const struct wk_strs *include)
{
    const unsigned bits = wk_include_bits(include);

    /* Below level 6 no message is a reply, so the plain page is the right answer. */
    range->with_threads = bits & WK_INCLUDE_THREADS && wkim_node_level(wk_req_node(r)) >= WK_LEVEL_6;
    range->with_reactions = (range->view || range->with_threads) && bits & WKIM_INCLUDE_REACTIONS;
}
