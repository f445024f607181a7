#include "http/api/view.h"

#include "http/answer.h"
#include "http/api/coded.h"
#include "http/text.h"
#include "node/level.h"

static const char *const names[] = {
    [WKIM_VIEW_ALL] = "",
    [WKIM_VIEW_MAIN] = "main",
    [WKIM_VIEW_THREAD] = "thread",
    [WKIM_VIEW_PINNED] = "pinned",
};

bool wk_view_choose(struct wk_req *r, wkim_message_range *range, wkim_slice name, uint64_t root_seq)
{
    uint32_t view = 0;

    while (view < WK_COUNT(names) && !wk_text_equal(name, names[view]))
        view++;
    if (!wk_coded_require(r, view < WK_COUNT(names), "view must be main, thread or pinned") ||
        !wk_coded_require(r, root_seq || view != WKIM_VIEW_THREAD,
                          "the view thread needs root_seq, the message_seq of its root") ||
        !wk_coded_require(r, !root_seq || view == WKIM_VIEW_THREAD,
                          "root_seq is for the view thread only"))
        return false;
    if (view && wk_api_require_level(wk_req_node(r), WK_LEVEL_6, "a view") != WKIM_OK) {
        wk_answer_coded(r, 503, "unavailable", wkim_last_error()->text);
        return false;
    }
    range->view = view;
    range->root_seq = root_seq;
    return true;
}

static bool view_includes(const struct wk_strs *include, const char *word)
{
    for (size_t i = 0; i < include->n; i++) {
        if (wk_text_equal(include->p[i], word))
            return true;
    }
    return false;
}

void wk_view_include(const struct wk_req *r, wkim_message_range *range,
                     const struct wk_strs *include)
{
    /* Below level 6 no message is a reply, so the plain page is the right answer. */
    range->with_threads =
        view_includes(include, "threads") && wkim_node_level(wk_req_node(r)) >= WK_LEVEL_6;
    range->with_reactions =
        (range->view || range->with_threads) && view_includes(include, "reactions");
}
