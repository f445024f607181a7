#include "http/api/view.h"

#include "http/api/coded.h"
#include "http/api/reactions.h"
#include "http/text.h"
#include "node/node.h"

static const char *const names[] = {
    [WKIM_VIEW_ALL] = "",
    [WKIM_VIEW_MAIN] = "main",
    [WKIM_VIEW_THREAD] = "thread",
    [WKIM_VIEW_PINNED] = "pinned",
    NULL,
};

bool wk_view_choose(struct wk_req *r, struct wk_view *out, wkim_slice name, uint64_t root_seq)
{
    const int32_t view = name.n ? wk_text_choice(names, name) : WKIM_VIEW_ALL;

    *out = (struct wk_view){ .view = WKIM_VIEW_ALL };
    if (!wk_coded_require(r, view >= 0, "view must be main, thread or pinned") ||
        !wk_coded_require(r, root_seq || view != WKIM_VIEW_THREAD,
                          "the view thread needs root_seq, the message_seq of its root") ||
        !wk_coded_require(r, !root_seq || view == WKIM_VIEW_THREAD,
                          "root_seq is for the view thread only"))
        return false;
    *out = (struct wk_view){ .view = (uint32_t)view, .root_seq = root_seq };
    return true;
}

void wk_view_apply(const struct wk_req *r, wkim_message_range *range, struct wk_view chosen,
                   const struct wk_strs *include)
{
    const unsigned bits = wk_include_bits(include);

    range->view = chosen.view;
    range->root_seq = chosen.root_seq;
    range->with_threads = (bits & WK_INCLUDE_THREADS) != 0;
    /* A client's page is short, so looking up each message costs less than a second call. */
    const bool in_one_call = range->view || range->with_threads || r->user.n;
    range->with_reactions = in_one_call && bits & WKIM_INCLUDE_REACTIONS;
}

void wk_view_put_through(struct wk_jsonbuf *b, struct wk_view chosen, const wkim_reply *reply,
                         uint64_t cut_at)
{
    if (!chosen.view)
        return;
    const uint64_t read_to = reply ? wkim_reply_page(reply)->through_seq : 0;
    wk_jsonbuf_member_u64(b, "through_seq", cut_at ? cut_at : read_to);
}
