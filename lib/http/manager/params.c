/* Query parameters of the manager API.  A bad filter is an error, since ignoring it would list the
 * wrong rows. */
#include "http/manager/page.h"

/* `code`: the route's released error code, or NULL if that is the usual one. */
static bool params_number(struct wk_req *r, const char *code, const char *name, uint64_t max,
                          uint64_t *out)
{
    const wkim_slice text = wk_text_trim(wk_req_query(r, name));
    char message[100];

    if (!text.n || (wk_text_u64(text, out) && *out <= max))
        return true;
    (void)snprintf(message, sizeof(message), "%s must be a number from 0 to %llu", name,
                   (unsigned long long)max);
    if (code)
        wk_respond_error(r, 400, code, message);
    else
        wk_answer_error(r, message);
    return false;
}

bool wk_param_number(struct wk_req *r, const char *name, uint64_t max, uint64_t *out)
{
    return params_number(r, NULL, name, max, out);
}

bool wk_respond_number(struct wk_req *r, const char *name, uint64_t max, uint64_t *out)
{
    uint64_t value = 0;
    const bool ok = params_number(r, "bad_parameter", name, max, &value);

    if (ok && value)
        *out = value;
    return ok;
}

static uint32_t params_limit(uint64_t asked)
{
    if (!asked)
        return WK_PAGE_LIMIT_DEFAULT;
    return asked < WKIM_SEARCH_PAGE_MAX ? (uint32_t)asked : WKIM_SEARCH_PAGE_MAX;
}

bool wk_respond_page(struct wk_req *r, struct wk_respond_page *out)
{
    uint64_t asked = 0;

    if (!wk_respond_number(r, "limit", INT64_MAX, &asked))
        return false;
    *out = (struct wk_respond_page){ params_limit(asked), UINT64_MAX, wk_req_query(r, "q") };
    return wk_respond_number(r, "cursor", UINT64_MAX, &out->before);
}

/* The inverse of wk_page_set_cursor. */
static bool params_cursor(struct wk_req *r, wkim_slice *out)
{
    const wkim_slice text = wk_req_query(r, "cursor");
    uint8_t *base64 = wk_req_alloc(r, 2 * text.n + 3);

    if (!base64) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return false;
    }
    for (size_t i = 0; i < text.n; i++)
        base64[i] = text.p[i] == '-'   ? '+'
                    : text.p[i] == '_' ? '/'
                    : text.p[i] == '.' ? '='
                                       : text.p[i];
    const wkim_ssize n = wk_base64_decode_lines(base64 + text.n, (wkim_slice){ base64, text.n });

    if (n < 0) {
        wk_page_refuse(r, 400, "cursor does not belong to this list");
        return false;
    }
    *out = (wkim_slice){ base64 + text.n, (size_t)n };
    return true;
}

bool wk_param_paging(struct wk_req *r, uint32_t *limit, wkim_slice *cursor)
{
    uint64_t asked = 0;

    if (!wk_param_number(r, "limit", INT64_MAX, &asked))
        return false;
    *limit = params_limit(asked);
    return params_cursor(r, cursor);
}

bool wk_param_query(struct wk_req *r, enum wkim_search_kind kind, wkim_search_query *out)
{
    uint64_t type = 0, scan_limit = 0;

    if (!wk_param_number(r, "channel_type", UINT8_MAX, &type) ||
        !wk_param_number(r, "scan_limit", 10ull * WKIM_SEARCH_SCAN_DEFAULT, &scan_limit))
        return false;
    *out = (wkim_search_query){
        .size = sizeof(*out),
        .kind = kind,
        .scan_limit = (uint32_t)scan_limit,
        .uid = wk_req_query(r, kind == WKIM_SEARCH_MESSAGES ? "from_uid" : "uid"),
        .channel_id = wk_req_query(r, "channel_id"),
        .channel_type = (uint8_t)type,
    };
    if (kind != WKIM_SEARCH_MESSAGES) /* searching payloads needs its own grant */
        out->text = wk_req_query(r, "q");
    return wk_param_paging(r, &out->limit, &out->cursor);
}

static bool params_flag(struct wk_req *r, const char *name, uint16_t flag, wkim_search_query *query)
{
    uint64_t value = UINT64_MAX;

    if (!wk_param_number(r, name, 1, &value))
        return false;
    if (value == 1)
        query->flags_set |= flag;
    else if (value == 0)
        query->flags_clear |= flag;
    return true;
}

static bool params_size_range(struct wk_req *r, const char *min_name, const char *max_name,
                              uint64_t *min, uint64_t *below)
{
    uint64_t max = INT64_MAX;

    if (!wk_param_number(r, min_name, INT64_MAX, min) ||
        !wk_param_number(r, max_name, INT64_MAX, &max))
        return false;
    *below = max + 1;
    return true;
}

bool wk_param_channel_query(struct wk_req *r, wkim_search_query *out)
{
    return wk_param_query(r, WKIM_SEARCH_CHANNELS, out) &&
           params_flag(r, "ban", WKIM_CHANNEL_FLAG_BAN, out) &&
           params_flag(r, "disband", WKIM_CHANNEL_FLAG_DISBAND, out) &&
           params_size_range(r, "subscriber_count_gte", "subscriber_count_lte",
                             &out->subscribers_min, &out->subscribers_below) &&
           params_size_range(r, "allowlist_count_gte", "allowlist_count_lte", &out->allowlist_min,
                             &out->allowlist_below) &&
           params_size_range(r, "denylist_count_gte", "denylist_count_lte", &out->denylist_min,
                             &out->denylist_below);
}

bool wk_param_message_query(struct wk_req *r, wkim_search_query *out)
{
    uint64_t id = 0;

    if (!wk_param_query(r, WKIM_SEARCH_MESSAGES, out) ||
        !wk_param_number(r, "message_id", INT64_MAX, &id))
        return false;
    out->message_id = (int64_t)id;
    out->client_msg_no = wk_req_query(r, "client_msg_no");
    return wk_param_number(r, "since_ms", INT64_MAX, &out->since_ms) &&
           wk_param_number(r, "until_ms", INT64_MAX, &out->until_ms);
}
