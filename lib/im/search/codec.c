/* The request of IM_SEARCH. */
#include "im/search/search.h"

void im_score_encode(struct wk_buf *out, struct im_score score)
{
    wk_buf_u64(out, score.rank);
    wk_buf_u64(out, score.tie);
}

struct im_score im_score_decode(struct wk_cursor *in)
{
    const uint64_t rank = wk_cursor_u64(in);

    return (struct im_score){ rank, wk_cursor_u64(in) };
}

void im_search_step_encode(struct wk_buf *out, const struct im_search_step *step)
{
    wk_buf_str(out, step->from);
    wk_buf_str(out, step->to);
    im_score_encode(out, step->ceiling);
    im_score_encode(out, step->cutoff);
    wk_buf_u32(out, step->budget);
}

void im_search_step_decode(struct im_search_step *step, struct wk_cursor *in)
{
    step->from = wk_cursor_str(in);
    step->to = wk_cursor_str(in);
    step->ceiling = im_score_decode(in);
    step->cutoff = im_score_decode(in);
    step->budget = wk_cursor_u32(in);
}

void im_search_query_encode(struct wk_buf *out, const wkim_search_query *query)
{
    wk_buf_u32(out, query->kind);
    wk_buf_u32(out, query->options);
    wk_buf_u32(out, query->limit);
    wk_buf_str(out, query->uid);
    wk_buf_str(out, query->channel_id);
    wk_buf_str(out, query->text);
    wk_buf_str(out, query->client_msg_no);
    wk_buf_u64(out, (uint64_t)query->message_id);
    wk_buf_varint(out, query->since_ms);
    wk_buf_varint(out, query->until_ms);
    wk_buf_varint(out, query->subscribers_min);
    wk_buf_varint(out, query->subscribers_below);
    wk_buf_varint(out, query->allowlist_min);
    wk_buf_varint(out, query->allowlist_below);
    wk_buf_varint(out, query->denylist_min);
    wk_buf_varint(out, query->denylist_below);
    wk_buf_u16(out, query->flags_set);
    wk_buf_u16(out, query->flags_clear);
    wk_buf_u8(out, query->channel_type);
    wk_buf_u8(out, query->device_flag);
}

void im_search_query_decode(wkim_search_query *query, struct wk_cursor *in)
{
    query->kind = wk_cursor_u32(in);
    query->options = wk_cursor_u32(in);
    query->limit = wk_cursor_u32(in);
    query->uid = wk_cursor_str(in);
    query->channel_id = wk_cursor_str(in);
    query->text = wk_cursor_str(in);
    query->client_msg_no = wk_cursor_str(in);
    query->message_id = (int64_t)wk_cursor_u64(in);
    query->since_ms = wk_cursor_varint(in);
    query->until_ms = wk_cursor_varint(in);
    query->subscribers_min = wk_cursor_varint(in);
    query->subscribers_below = wk_cursor_varint(in);
    query->allowlist_min = wk_cursor_varint(in);
    query->allowlist_below = wk_cursor_varint(in);
    query->denylist_min = wk_cursor_varint(in);
    query->denylist_below = wk_cursor_varint(in);
    query->flags_set = wk_cursor_u16(in);
    query->flags_clear = wk_cursor_u16(in);
    query->channel_type = wk_cursor_u8(in);
    query->device_flag = wk_cursor_u8(in);
}
