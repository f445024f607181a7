#include "fulltext/internal.h"

static int query_run(struct ft_query *q, json_t *messages)
{
    if (!q->owner->started)
        return wk_refuse(WKIM_EIO, "the search index is not open yet");
    int rc = ft_find_channels(q);
    if (rc == WKIM_OK && (q->n_channels || q->everywhere))
        rc = ft_gather(q);
    const bool capped = q->n_hits == FT_HITS_MAX;
    if (rc == WKIM_OK && q->uid.n)
        rc = ft_check_access(q);
    if (rc == WKIM_OK)
        rc = ft_read_page(q, messages);
    q->partial |= capped && q->page * q->limit >= q->n_hits; /* older matches may follow */
    return rc;
}

static int query_answer(const struct ft_query *q, json_t *messages, char **out)
{
    json_t *answer = json_pack("{sI sI sI sI sb sO sO*}", "cost",
                               (json_int_t)(wk_now_ms() + FT_TIMEOUT_MS - q->deadline_ms), "total",
                               (json_int_t)q->n_hits, "limit", (json_int_t)q->limit, "page",
                               (json_int_t)q->page, "partial", q->partial, "messages", messages,
                               "ignored", json_array_size(q->ignored) ? q->ignored : NULL);
    struct wk_buf text = WK_BUF_INIT;

    wk_json_dump(&text, answer, 0);
    wk_buf_u8(&text, 0);
    if (text.oom)
        wk_buf_fini(&text);
    *out = (char *)text.p;
    json_decref(answer);
    return *out ? WKIM_OK : WKIM_ENOMEM;
}

int wk_fulltext_search(struct wk_fulltext *f, int scope, wkim_slice request,
                       struct wk_fulltext_limits limits, char **out)
{
    *out = NULL;
    if (!f)
        return wk_refuse(WKIM_EUNSUPPORTED, "search is off: set search.on");
    struct ft_query q = { .owner = f,
                          .deadline_ms = wk_now_ms() + FT_TIMEOUT_MS,
                          .limits = limits };
    json_t *messages = json_array();

    (void)wk_error_begin();
    int rc = messages ? ft_request_read(&q, scope, request) : WKIM_ENOMEM;
    if (rc == WKIM_OK)
        rc = query_run(&q, messages);
    if (rc == WKIM_OK)
        rc = query_answer(&q, messages, out);
    json_decref(messages);
    ft_query_fini(&q);
    return (int)wk_error_end(rc);
}
