/* Checks a request, and rewrites it with our names for its members and without empty values. */
#include "fulltext/internal.h"

#define BODY_MAX (4U << 20)
#define LIMIT_DEFAULT 20
#define USER_LIMIT_MAX 1000

struct member {
    const char *name;
    json_type type, element;
    int64_t min, max; /* of an integer */
    bool narrows;
    const char *expected;
};

static const struct member members[] = {
    { "uid", JSON_STRING, JSON_NULL, 0, 0, false, "a string" },
    { "text", JSON_STRING, JSON_NULL, 0, 0, true, "a string" },
    { "from_uid", JSON_STRING, JSON_NULL, 0, 0, true, "a string" },
    { "channel_id", JSON_STRING, JSON_NULL, 0, 0, true, "a string" },
    { "topic", JSON_STRING, JSON_NULL, 0, 0, true, "a string" },
    { "channel_type", JSON_INTEGER, JSON_NULL, 0, UINT8_MAX, true, "an integer from 0 to 255" },
    { "start_time", JSON_INTEGER, JSON_NULL, 0, INT64_MAX, true, "Unix seconds" },
    { "end_time", JSON_INTEGER, JSON_NULL, 0, INT64_MAX, true, "Unix seconds" },
    { "page", JSON_INTEGER, JSON_NULL, INT64_MIN, INT64_MAX, false, "an integer" },
    { "limit", JSON_INTEGER, JSON_NULL, INT64_MIN, INT64_MAX, false, "an integer" },
    { "payload", JSON_OBJECT, JSON_NULL, 0, 0, true, "an object" },
    { "payload_types", JSON_ARRAY, JSON_INTEGER, 0, 0, true, "an array of integers" },
    { "highlights", JSON_ARRAY, JSON_STRING, 0, 0, false, "an array of strings" },
    { "channels", JSON_ARRAY, JSON_OBJECT, 0, 0, true, "an array of objects" },
    { 0 },
};

static const struct member channel_members[] = {
    { "channelId", JSON_STRING, JSON_NULL, 0, 0, true, "a string" },
    { "channelType", JSON_INTEGER, JSON_NULL, 0, UINT8_MAX, true, "an integer from 0 to 255" },
    { 0 },
};

/* Go ignores case, and the plugin itself writes both channel_id and channelId. */
static bool request_same_name(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, "_");
        b += strspn(b, "_");
        if (!*a || !*b || (*a | 0x20) != (*b | 0x20))
            return !*a && !*b;
    }
}

static bool request_is_empty(const json_t *value)
{
    return json_is_null(value) ||
           (json_is_string(value) &&
            wk_slice_blank(wk_slice(json_string_value(value), json_string_length(value))));
}

static int request_take(json_t *out, const struct member *m, json_t *value)
{
    const wkim_slice huge = wk_json_huge(value);
    bool fits = json_typeof(value) == m->type && json_integer_value(value) >= m->min &&
                json_integer_value(value) <= m->max;

    if (huge.n && huge.p[0] != '-' && m->max == INT64_MAX)
        return json_object_set_new(out, m->name, json_integer(m->max)) ? WKIM_ENOMEM : WKIM_OK;
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *element = json_array_get(value, i);

        fits &= json_is_null(element) || json_typeof(element) == m->element;
    }
    if (!fits)
        return wk_refuse(WKIM_EINVAL, "%s must be %s", m->name, m->expected);
    return json_object_set(out, m->name, value) ? WKIM_ENOMEM : WKIM_OK;
}

static int request_ignore(struct ft_query *q, const char *prefix, const char *name)
{
    return json_array_append_new(q->ignored, json_sprintf("%s%s", prefix, name)) ? WKIM_ENOMEM
                                                                                 : WKIM_OK;
}

/* The exact name wins, so that a caller who sets `uid` cannot be overruled by `UID`. */
static int request_rewrite(struct ft_query *q, json_t *out, json_t *in, const struct member *table)
{
    const char *name;
    json_t *value;

    json_object_foreach(in, name, value)
    {
        const struct member *m = table;
        int rc = WKIM_OK;

        while (m->name && !request_same_name(m->name, name))
            m++;
        if (request_is_empty(value))
            continue;
        if (m->name && (strcmp(name, m->name) == 0 || !json_object_get(in, m->name)))
            rc = request_take(out, m, value);
        else if (table == members)
            rc = request_ignore(q, "", name);
        if (rc != WKIM_OK)
            return rc;
    }
    return WKIM_OK;
}

static bool request_is_indexed(const struct wk_fulltext *f, const char *field)
{
    for (size_t i = 0; i < f->n_fields; i++)
        if (strcmp(field, f->fields[i]) == 0)
            return true;
    return false;
}

/* Any field may match, so one indexed field is enough. */
static int request_check_texts(struct ft_query *q)
{
    json_t *texts = json_object_get(q->request, "payload"), *text;
    const char *name;
    bool indexed = false;
    void *next;

    if (wk_json_member(q->request, "text").n > FT_QUERY_MAX)
        return wk_refuse(WKIM_EINVAL, "text must have at most %d bytes", FT_QUERY_MAX);
    json_object_foreach_safe(texts, next, name, text)
    {
        if (request_is_empty(text))
            (void)json_object_del(texts, name);
        else if (!json_is_string(text) || json_string_length(text) > FT_QUERY_MAX)
            return wk_refuse(WKIM_EINVAL,
                             "each value of payload must be a string of at most %d bytes",
                             FT_QUERY_MAX);
        else if (request_is_indexed(q->owner, name))
            indexed = true;
        else if (request_ignore(q, "payload.", name) != WKIM_OK)
            return WKIM_ENOMEM;
    }
    return indexed || !json_object_size(texts)
               ? WKIM_OK
               : wk_refuse(WKIM_EINVAL, "payload names no field of search.fields");
}

/* Moves `channels` to q->listed, because each node gets only its own. */
static int request_take_channels(struct ft_query *q)
{
    int rc = WKIM_OK;

    q->listed = json_incref(json_object_get(q->request, "channels"));
    (void)json_object_del(q->request, "channels");
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(q->listed); i++) {
        json_t *item = json_object();

        rc = request_rewrite(q, item, json_array_get(q->listed, i), channel_members);
        if (rc == WKIM_OK && !wk_json_member(item, "channelId").n)
            rc = wk_refuse(WKIM_EINVAL, "each entry of channels needs a channelId");
        if (json_array_set_new(q->listed, i, item) != 0)
            rc = WKIM_ENOMEM;
    }
    return rc;
}

static int request_check_scope(struct ft_query *q, int scope)
{
    const wkim_slice uid = wk_json_member(q->request, "uid");
    bool narrowed = q->listed != NULL;

    for (const struct member *m = members; m->name; m++)
        narrowed |= m->narrows && json_object_get(q->request, m->name);
    if (!narrowed && json_array_size(q->ignored))
        return wk_refuse(WKIM_EINVAL, "unknown member %.60s: pass the words as text or payload",
                         json_string_value(json_array_get(q->ignored, 0)));
    if (scope == WKIM_SCOPE_USER) {
        q->uid = uid;
        return wkim_uid_check(uid) == WKIM_ID_FINE
                   ? WKIM_OK
                   : wk_refuse(WKIM_EINVAL, "uid is missing or invalid");
    }
    if (scope != WKIM_SCOPE_CHANNELS)
        return wk_refuse(WKIM_EINVAL, "unknown search scope %d", scope);
    q->everywhere = !q->listed && !wk_json_member(q->request, "channel_id").n;
    if (q->everywhere && (uid.n || !narrowed))
        return wk_refuse(
            WKIM_EINVAL, "%s",
            uid.n ? "uid does not limit this search: name channels, or search as the user"
                  : "name channels, a text or a filter");
    return uid.n ? request_ignore(q, "", "uid") : WKIM_OK;
}

int ft_request_read(struct ft_query *q, int scope, wkim_slice body)
{
    json_t *given = body.n <= BODY_MAX ? ft_parse(body) : NULL;

    q->request = json_object();
    q->ignored = json_array();
    int rc = json_is_object(given)
                 ? request_rewrite(q, q->request, given, members)
                 : wk_refuse(WKIM_EINVAL, "the request must be a JSON object of at most 4 MiB");
    json_decref(given);
    if (rc == WKIM_OK)
        rc = request_check_texts(q);
    if (rc == WKIM_OK)
        rc = request_take_channels(q);
    const int64_t page = ft_number(q->request, "page"), limit = ft_number(q->request, "limit");
    const int64_t most = scope == WKIM_SCOPE_USER ? USER_LIMIT_MAX : FT_HITS_MAX;
    q->page = (size_t)(page < 1 ? 1 : page > INT32_MAX ? INT32_MAX : page);
    q->limit = (size_t)(limit < 1 ? LIMIT_DEFAULT : limit > most ? most : limit);
    return rc == WKIM_OK ? request_check_scope(q, scope) : rc;
}

void ft_query_fini(struct ft_query *q)
{
    json_decref(q->request);
    json_decref(q->listed);
    json_decref(q->ignored);
    wk_arena_fini(&q->arena);
    wk_buf_fini(&q->channel_memory);
    wk_free(q->hits);
}
