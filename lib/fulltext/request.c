#include "fulltext/internal.h"

#define BODY_MAX (4U << 20)
#define LIMIT_DEFAULT 20
#define LIMIT_MAX 1000

static const struct member {
    const char *name;
    json_type type, element;
    int64_t max; /* of an integer */
    const char *expected;
} members[] = {
    { "uid", JSON_STRING, JSON_NULL, 0, "a string" },
    { "from_uid", JSON_STRING, JSON_NULL, 0, "a string" },
    { "channel_id", JSON_STRING, JSON_NULL, 0, "a string" },
    { "topic", JSON_STRING, JSON_NULL, 0, "a string" },
    { "channel_type", JSON_INTEGER, JSON_NULL, UINT8_MAX, "an integer from 0 to 255" },
    { "start_time", JSON_INTEGER, JSON_NULL, INT64_MAX, "Unix seconds" },
    { "end_time", JSON_INTEGER, JSON_NULL, INT64_MAX, "Unix seconds" },
    { "page", JSON_INTEGER, JSON_NULL, FT_HITS_MAX, "an integer from 0 to 10000" },
    { "limit", JSON_INTEGER, JSON_NULL, LIMIT_MAX, "an integer from 0 to 1000" },
    { "payload", JSON_OBJECT, JSON_NULL, 0, "an object" },
    { "payload_types", JSON_ARRAY, JSON_INTEGER, 0, "an array of integers" },
    { "highlights", JSON_ARRAY, JSON_STRING, 0, "an array of strings" },
    { "channels", JSON_ARRAY, JSON_OBJECT, 0, "an array of objects" },
};

static bool request_member_fits(const struct member *m, const json_t *value)
{
    if (!value || json_is_null(value))
        return true;
    for (size_t i = 0; i < json_array_size(value); i++)
        if (json_typeof(json_array_get(value, i)) != m->element)
            return false;
    return json_typeof(value) == m->type && json_integer_value(value) >= 0 &&
           json_integer_value(value) <= m->max;
}

/* Any field may match, so one indexed field is enough. */
static int request_check_texts(const struct ft_query *q)
{
    json_t *texts = json_object_get(q->request, "payload"), *text;
    const char *name;
    bool has_text = false;

    json_object_foreach(texts, name, text)
    {
        if (!json_is_string(text) || json_string_length(text) > FT_QUERY_MAX)
            return wk_refuse(WKIM_EINVAL,
                             "each value of payload must be a string of at most %d bytes",
                             FT_QUERY_MAX);
        has_text |= !wk_slice_blank(ft_text(texts, name));
    }
    for (size_t i = 0; i < q->owner->n_fields; i++)
        if (!wk_slice_blank(ft_text(texts, q->owner->fields[i])))
            return WKIM_OK;
    return has_text ? wk_refuse(WKIM_EINVAL, "payload names no field of search.fields") : WKIM_OK;
}

int ft_request_read(struct ft_query *q, int scope, wkim_slice body)
{
    q->request = body.n <= BODY_MAX ? ft_parse(body) : NULL;
    if (!json_is_object(q->request))
        return wk_refuse(WKIM_EINVAL, "the request must be a JSON object of at most 4 MiB");
    for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
        if (!request_member_fits(&members[i], json_object_get(q->request, members[i].name)))
            return wk_refuse(WKIM_EINVAL, "%s must be %s", members[i].name, members[i].expected);
    if (scope == WKIM_SCOPE_USER) {
        q->uid = ft_text(q->request, "uid");
        if (wkim_uid_check(q->uid) != WKIM_ID_FINE)
            return wk_refuse(WKIM_EINVAL, "uid is missing or invalid");
    } else if (scope != WKIM_SCOPE_CHANNELS) {
        return wk_refuse(WKIM_EINVAL, "unknown search scope %d", scope);
    }
    const int64_t page = ft_number(q->request, "page"), limit = ft_number(q->request, "limit");
    q->page = page ? (size_t)page : 1;
    q->limit = limit ? (size_t)limit : LIMIT_DEFAULT;
    return request_check_texts(q);
}
