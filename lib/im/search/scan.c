/* What all scans share: the budget of a step, and formatting results. */
#include "im/search/internal.h"
#include "proto/jsonrpc.h"

struct wk_browse_range im_scan_range(const struct im_scan *scan, enum wk_table table)
{
    return (struct wk_browse_range){
        .slot = scan->slot, .table = (uint8_t)table, .from = scan->step.from, .to = scan->step.to
    };
}

bool im_scan_pause(struct im_scan *scan, const struct wk_browse_row *row)
{
    if (scan->cost++ < scan->step.budget)
        return false;
    wk_browse_position(&scan->resume, row);
    return true;
}

bool im_scan_text_matches(const struct im_scan *scan, wkim_slice text)
{
    const wkim_slice part = scan->query.text;

    return !part.n || (text.n >= part.n && memmem(text.p, text.n, part.p, part.n));
}

bool im_result_begin(struct im_scan *scan, uint64_t rank, wkim_slice key)
{
    /* Ties avoid 0 and UINT64_MAX, which stand for "no cutoff" and "no ceiling". */
    scan->score =
        (struct im_score){ im_score_rank(&scan->query, rank), wk_hash64(key.p, key.n, 0) / 2 + 1 };
    if (!im_score_below(scan->best.cutoff, scan->score) ||
        !im_score_below(scan->score, scan->step.ceiling))
        return false;
    scan->cost += IM_SCAN_SEEK_COST;
    wk_buf_clear(&scan->json);
    wk_buf_printf(&scan->json, "{\"slot\":%u", scan->slot);
    im_result_number(scan, "rank", rank);
    return true;
}

void im_result_text(struct im_scan *scan, const char *name, wkim_slice value)
{
    wk_buf_printf(&scan->json, ",\"%s\":", name);
    wk_json_string(&scan->json, value);
}

void im_result_number(struct im_scan *scan, const char *name, uint64_t value)
{
    wk_buf_printf(&scan->json, ",\"%s\":%lld", name, (long long)value);
}

void im_result_bool(struct im_scan *scan, const char *name, bool value)
{
    wk_buf_printf(&scan->json, ",\"%s\":%s", name, value ? "true" : "false");
}

void im_result_channel(struct im_scan *scan, const struct wk_channel_key *channel)
{
    im_result_text(scan, "channel_id", channel->id);
    im_result_number(scan, "channel_type", channel->type);
}

int im_result_end(struct im_scan *scan)
{
    wk_buf_u8(&scan->json, '}');
    return scan->json.oom ? WKIM_ENOMEM
                          : im_best_add(&scan->best, scan->score, wk_buf_slice(&scan->json));
}
