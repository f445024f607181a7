#include "fulltext/internal.h"
#include "base/level.h"

/* Adds the channel unless the request names another one. */
static int query_add_channel(struct ft_query *q, wkim_slice id, uint8_t type, uint64_t cleared_seq)
{
    const wkim_slice only = ft_text(q->request, "channel_id");
    const int64_t only_type = ft_number(q->request, "channel_type");
    wkim_channel_id parsed;

    wkim_channel_id_read(&parsed, type, id);
    if (only.n &&
        ((only_type && only_type != type) ||
         (!wk_slice_eq(only, id) && !wk_slice_eq(only, wkim_channel_id_peer(&parsed, q->uid)))))
        return WKIM_OK;
    const void *copy = wk_arena_dup(&q->arena, id.p, id.n);
    q->channels[q->n_channels++] = (struct ft_channel){ .id = wk_slice(copy, id.n),
                                                        .type = type,
                                                        .cleared_seq = cleared_seq,
                                                        .key = ft_channel_key(id, type) };
    return copy ? WKIM_OK : WKIM_ENOMEM;
}

static int query_ask_conversations(void *user, size_t i, wkim_queue *queue)
{
    const struct ft_query *q = user;

    return wkim_conversation_channels(q->owner->node, q->uid, queue, i);
}

static int query_on_conversations(void *user, size_t call, const wkim_reply *reply)
{
    struct ft_query *q = user;

    (void)call;
    q->channels = wk_calloc(wkim_reply_count(reply) + 1, sizeof(*q->channels));
    int rc = q->channels ? wkim_reply_code(reply) : WKIM_ENOMEM;
    for (size_t i = 0; rc == WKIM_OK && i < wkim_reply_count(reply); i++) {
        const wkim_channel_name *name = wkim_reply_channel(reply, i);

        rc = query_add_channel(q, name->stored_id, name->channel_type, name->deleted_to_seq);
    }
    /* Large groups and info channels are readable without a conversation. */
    const wkim_slice named = ft_text(q->request, "channel_id");
    const int64_t type = ft_number(q->request, "channel_type");
    if (rc == WKIM_OK && !q->n_channels && named.n && type > WKIM_CHANNEL_PERSON &&
        type <= UINT8_MAX && wkim_node_level(q->owner->node) >= WK_LEVEL_3)
        rc = query_add_channel(q, named, (uint8_t)type, 0);
    return rc;
}

static int query_add_named(struct ft_query *q, wkim_slice id, int64_t type)
{
    if (!id.n || type < 1 || type > UINT8_MAX)
        return wk_refuse(WKIM_EINVAL,
                         "channels must list a channelId and a channelType from 1 to 255");
    return query_add_channel(q, id, (uint8_t)type, 0);
}

static int query_find_channels(struct ft_query *q)
{
    const json_t *list = json_object_get(q->request, "channels");
    int rc = WKIM_OK;

    if (q->uid.n)
        return ft_calls(q->owner, 1, query_ask_conversations, query_on_conversations, q,
                        q->deadline_ms);
    q->channels = wk_calloc(json_array_size(list) + 1, sizeof(*q->channels));
    if (!q->channels)
        return WKIM_ENOMEM;
    if (!json_array_size(list))
        return query_add_named(q, ft_text(q->request, "channel_id"),
                               ft_number(q->request, "channel_type"));
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);

        rc = query_add_named(q, ft_text(item, "channelId"), ft_number(item, "channelType"));
    }
    return rc;
}

static void query_expression(const struct ft_query *q, struct wk_buf *out)
{
    for (size_t i = 0; i < q->owner->n_fields; i++) {
        const wkim_slice text =
            ft_text(json_object_get(q->request, "payload"), q->owner->fields[i]);

        if (wk_slice_blank(text))
            continue;
        wk_buf_printf(out, "%s", out->n ? " OR " : "");
        ft_expression(&q->owner->reader, out, i, text);
    }
}

static int query_select(struct ft_query *q)
{
    struct wk_buf match = WK_BUF_INIT;
    struct ft_db *db = &q->owner->reader;

    query_expression(q, &match);
    db->error = match.oom ? SQLITE_NOMEM : SQLITE_OK;
    ft_scan(db, q, wk_buf_slice(&match));
    wk_buf_fini(&match);
    if (ft_is_damaged(db))
        q->owner->damaged = q->partial = true;
    else if (db->error == SQLITE_INTERRUPT)
        return wk_refuse(WKIM_ETIMEOUT, "the search took more than %d ms: narrow it",
                         FT_TIMEOUT_MS);
    else if (db->error)
        return wk_refuse(WKIM_EIO, "search index: %s", sqlite3_errstr(db->error));
    return WKIM_OK;
}

static int query_run(struct ft_query *q, json_t *messages)
{
    if (!q->owner->reader.sql)
        return wk_refuse(WKIM_EIO, "the search index is not open: see the log");
    q->deadline_ms = wk_now_ms() + FT_TIMEOUT_MS;
    q->partial = !q->owner->complete;
    int rc = query_find_channels(q);
    if (rc == WKIM_OK && q->n_channels)
        rc = query_select(q);
    if (rc == WKIM_OK && q->uid.n)
        rc = ft_check_access(q);
    return rc == WKIM_OK ? ft_read_page(q, messages) : rc;
}

static int query_answer(const struct ft_query *q, json_t *messages, char **out)
{
    json_t *answer = json_pack("{sI sI sI sI sb sO}", "cost",
                               (json_int_t)(wk_now_ms() + FT_TIMEOUT_MS - q->deadline_ms), "total",
                               (json_int_t)q->n_hits, "limit", (json_int_t)q->limit, "page",
                               (json_int_t)q->page, "partial", q->partial, "messages", messages);
    struct wk_buf text = WK_BUF_INIT;

    wk_json_dump(&text, answer, 0);
    if (!text.oom)
        *out = wk_strdup_n(text.p, text.n);
    wk_buf_fini(&text);
    json_decref(answer);
    return *out ? WKIM_OK : WKIM_ENOMEM;
}

int wk_fulltext_search(struct wk_fulltext *f, int scope, wkim_slice request, char **out)
{
    *out = NULL;
    if (!f)
        return wk_refuse(WKIM_EUNSUPPORTED, "search is off: set search.on");
    if (wkim_node_level(f->node) < 2)
        return wk_refuse(WKIM_EUNSUPPORTED,
                         "search needs feature level 2: run `wkim-server upgrade`");
    struct ft_query q = { .owner = f, .hits = wk_malloc(FT_HITS_MAX * sizeof(struct ft_hit)) };
    json_t *messages = json_array();

    (void)wk_error_begin();
    int rc = q.hits && messages ? ft_request_read(&q, scope, request) : WKIM_ENOMEM;
    if (rc == WKIM_OK) {
        pthread_mutex_lock(&f->read_lock);
        rc = query_run(&q, messages);
        pthread_mutex_unlock(&f->read_lock);
    }
    if (rc == WKIM_OK)
        rc = query_answer(&q, messages, out);
    json_decref(messages);
    json_decref(q.request);
    wk_arena_fini(&q.arena);
    wk_free(q.channels);
    wk_free(q.hits);
    return (int)wk_error_end(rc);
}
