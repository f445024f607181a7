#include "http/manager/v2.h"

#include "http/api/connz.h"

#include <time.h>

bool wk_v2_paging(struct wk_req *r, const char *offset_name, wkim_search_query *query)
{
    const uint64_t node_id = wk_req_query_u64(r, "node_id");

    if (node_id && !wk_connz_is_member(r, node_id)) {
        wk_answer_error(r, "node not found");
        return false;
    }
    if (!wk_param_number(r, offset_name, INT64_MAX, &query->after_rank))
        return false;
    if (query->after_rank && wk_req_query_u64(r, "pre") == 1)
        query->options |= WKIM_SEARCH_OLDEST_FIRST;
    return true;
}

/* Version 2 writes booleans as 1 and 0. */
static void v2_convert_booleans(json_t *row)
{
    for (void *at = json_object_iter(row); at; at = json_object_iter_next(row, at)) {
        const json_t *value = json_object_iter_value(at);

        if (json_is_boolean(value))
            json_object_iter_set_new(row, at, json_integer(json_is_true(value)));
    }
}

void wk_v2_answer_list(struct wk_page *page, bool (*convert)(struct wk_page *page, json_t *row))
{
    const size_t n = json_array_size(page->rows);
    const bool reverse = wk_doc_int(json_array_get(page->rows, 0), "rank") <
                         wk_doc_int(json_array_get(page->rows, n - 1), "rank");
    json_t *data = json_array();
    int failed = 0;

    for (size_t i = 0; i < n; i++) {
        json_t *row = json_array_get(page->rows, reverse ? n - 1 - i : i);

        if (!convert(page, row))
            continue;
        json_object_del(row, "rank");
        v2_convert_booleans(row);
        failed |= json_array_append(data, row);
    }
    /* Version 2 does not count either: its total is always 0. */
    failed |=
        json_object_update_new(page->response, json_pack("{s:i, s:i, s:o}", "total", 0, "more",
                                                         wk_page_has_more(page), "data", data));
    wk_respond(page->req, 200, failed ? NULL : json_incref(page->response));
}

bool wk_v2_path_channel(struct wk_req *r, wkim_slice *id, uint8_t *type)
{
    uint64_t number = 0;

    if (!wk_text_u64(r->params[1], &number) || !number || number > UINT8_MAX) {
        wk_answer_error(r, "the channel type must be a number from 1 to 255");
        return false;
    }
    *id = r->params[0];
    *type = (uint8_t)number;
    return true;
}

void wk_v2_set_number(json_t *row, const char *name, json_int_t value)
{
    json_object_set_new(row, name, json_integer(value));
}

void wk_v2_set_text(json_t *row, const char *name, const char *value)
{
    json_object_set_new(row, name, json_string(value));
}

void wk_v2_set_time(json_t *row, const char *name, json_int_t unix_ms)
{
    const time_t seconds = (time_t)(unix_ms / 1000);
    struct tm local;
    char text[32] = "";

    if (unix_ms && localtime_r(&seconds, &local))
        (void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M", &local);
    wk_v2_set_text(row, name, text);
}

json_int_t wk_v2_take(json_t *row, const char *name)
{
    const json_int_t value = wk_doc_int(row, name);

    json_object_del(row, name);
    return value;
}

void wk_v2_convert_times(json_t *row)
{
    const json_int_t created_ns = wk_doc_int(row, "rank");
    const json_int_t updated_ms = wk_v2_take(row, "updated_ms");

    wk_v2_set_number(row, "id", created_ns);
    wk_v2_set_number(row, "created_at", created_ns);
    wk_v2_set_number(row, "updated_at",
                     updated_ms * WK_V2_NS_PER_MS + created_ns % WK_V2_NS_PER_MS);
    wk_v2_set_time(row, "created_at_format", wk_v2_take(row, "created_ms"));
    wk_v2_set_time(row, "updated_at_format", updated_ms);
}

const char *wk_v2_channel_type(const json_t *row)
{
    static const char *const names[] = { "未知", "个人",   "群组",    "客服", "社区",
                                         "话题", "资讯",   "数据",    "临时", "直播",
                                         "访客", "智能体", "智能体群" };
    const size_t type = (size_t)wk_doc_int(row, "channel_type");

    return names[type < WK_COUNT(names) ? type : 0];
}
