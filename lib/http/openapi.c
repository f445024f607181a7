#include "http/openapi.h"

#include "base/json.h"
#include "http/client/client.h"
#include "http/route_doc.h"
#include "http/text.h"

#include <wkim/hook.h>

#include <stdio.h>
#include <string.h>

#include "http/examples.def"

static const struct event {
    const char *name, *type;
    struct wk_route_doc doc;
} events[] = {
#define WK_EVENT(name, type, ...) {name, type, {__VA_ARGS__}},
#include "http/events.def"
};

/* Of all routes.  "scope.name" goes before "name". */
static const struct wk_term terms[] = {
#define WK_TERM(name, en, zh) {name, en, zh},
#define WK_OBJECT(name, example, maybe)
#include "http/terms.def"
#undef WK_OBJECT
#undef WK_TERM
};

/* Objects that many answers have. */
static const struct object {
    const char *name, *example, *maybe;
} objects[] = {
#define WK_TERM(name, en, zh)
#define WK_OBJECT(name, example, maybe) {name, example, maybe},
#include "http/terms.def"
#undef WK_OBJECT
#undef WK_TERM
};

/* The place of a schema, which decides what its names mean. */
struct place {
    struct wk_jsonbuf *b;
    enum wk_http_side side;
    const char *scope; /* first segment of the path, or an object; without end */
    size_t scope_n;
    const struct wk_term *names; /* those of the route */
    const char *maybe; /* names that need not be there */
    json_t *known[WK_COUNT(objects)]; /* the examples of objects */
    const json_t *defined;            /* the one being described, which is no reference */
    const json_t *optional;           /* none of its members need be there */
};

/* ---- words ----------------------------------------------------------------------------------- */

/* 1: the name is in the list, whose names are separated by blanks. */
static int openapi_has_name(const char *list, const char *name, size_t n)
{
    while (list && *list) {
        size_t len = strcspn(list, " ");

        if (len == n && memcmp(list, name, n) == 0)
            return 1;
        list += len + (list[len] == ' ');
    }
    return 0;
}

static const struct wk_term *openapi_find_term(const char *scope, size_t scope_n, const char *name,
                                            size_t n)
{
    for (size_t i = 0; i < WK_COUNT(terms); i++) {
        const char *t = terms[i].name;

        if (scope_n) {
            if (strncmp(t, scope, scope_n) != 0 || t[scope_n] != '.')
                continue;
            t += scope_n + 1;
        }
        if (strncmp(t, name, n) == 0 && t[n] == '\0')
            return &terms[i];
    }
    return NULL;
}

/* ,"description":...,"x-description-zh":... */
static void openapi_put_text(struct wk_jsonbuf *b, const char *en, const char *zh)
{
    wk_jsonbuf_member_cstr(b, "description", en);
    wk_jsonbuf_member_cstr(b, "x-description-zh", zh);
}

static void openapi_put_term(const struct place *at, const char *name, size_t n)
{
    const struct wk_term *t = at->names;

    while (t && t->name && !(strncmp(t->name, name, n) == 0 && t->name[n] == '\0'))
        t++;
    if (!t || !t->name)
        t = openapi_find_term(at->scope, at->scope_n, name, n);
    if (!t)
        t = openapi_find_term(NULL, 0, name, n);
    if (t)
        openapi_put_text(at->b, t->en, t->zh);
}

/* ---- schemas --------------------------------------------------------------------------------- */

static bool openapi_hides(const struct place *at, const char *field)
{
    return at->side == WK_SIDE_CLIENT && wk_client_field_is_set(field);
}

#define INT64 "\"type\":\"integer\",\"format\":\"int64\""

/* Generators make a byte array of such a string.  A cursor stays opaque text. */
static void openapi_mark_bytes(const struct place *at, const char *name)
{
    if (openapi_has_name("payload stream_data compress_to_uids exclude_channel_types", name,
                         strlen(name)) ||
        (strcmp(name, "value") == 0 && strncmp(at->scope, "store/", 6) == 0))
        wk_jsonbuf_lit(at->b, ",\"format\":\"byte\",\"contentEncoding\":\"base64\"");
}

/* Whether `required` asks for the field in every request.  `parent` is "" at the top. */
static bool openapi_is_required(const char *required, const char *parent, wkim_slice name)
{
    char term[100];
    const int n = snprintf(term, sizeof(term), "%s%s%.*s=", parent, *parent ? "." : "", (int)name.n,
                           (const char *)name.p);

    return openapi_has_name(required, term, (size_t)n) ||
           openapi_has_name(required, term, (size_t)n - 1);
}

static void openapi_put_fields(const struct place *at, const struct wk_field *fields, size_t n,
                               const char *required, const char *parent)
{
    /* By enum wk_field_kind. */
    static const char *const types[] = {
        [WK_FIELD_STR] = "\"type\":\"string\"",
        [WK_FIELD_STRS] = "\"type\":\"array\",\"items\":{\"type\":\"string\"}",
        [WK_FIELD_BYTES] = "\"type\":\"string\"",
        [WK_FIELD_U8] = "\"type\":\"integer\",\"minimum\":0,\"maximum\":255",
        [WK_FIELD_U32] = INT64 ",\"minimum\":0,\"maximum\":4294967295",
        [WK_FIELD_U64] = INT64 ",\"minimum\":0",
        [WK_FIELD_I64] = INT64,
        [WK_FIELD_U32S] = "\"type\":\"array\",\"items\":{" INT64 ",\"minimum\":0}",
        [WK_FIELD_I64S] = "\"type\":\"array\",\"items\":{" INT64 "}",
        [WK_FIELD_DECIMAL] = "\"type\":\"string\",\"pattern\":\"^[0-9]+$\"",
        [WK_FIELD_BOOL] = "\"type\":\"boolean\"",
        [WK_FIELD_JSON] = "\"title\":\"any JSON value\"",
    };
    struct wk_jsonbuf *b = at->b;

    wk_jsonbuf_lit(b, "\"type\":\"object\",\"properties\":{");
    for (size_t i = 0; i < n; i++) {
        const struct wk_field *f = &fields[i];

        if (openapi_hides(at, f->name))
            continue;
        wk_jsonbuf_cstr(b, f->name);
        wk_jsonbuf_lit(b, ":{");
        if (f->kind == WK_FIELD_OBJECTS)
            wk_jsonbuf_lit(b, "\"type\":\"array\",\"items\":{");
        if (f->kind == WK_FIELD_OBJECTS || f->kind == WK_FIELD_OBJECT)
            openapi_put_fields(at, f->sub, f->sub_count, required, f->name);
        else
            wk_jsonbuf_lit(b, types[f->kind]);
        if (f->kind == WK_FIELD_OBJECTS)
            wk_jsonbuf_char(b, '}');
        if (f->kind == WK_FIELD_BYTES)
            openapi_mark_bytes(at, f->name);
        openapi_put_term(at, f->name, strlen(f->name));
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, '}');
    wk_jsonbuf_lit(b, ",\"required\":[");
    for (size_t i = 0; i < n; i++) {
        if (!openapi_is_required(required, parent, wk_str(fields[i].name)) ||
            openapi_hides(at, fields[i].name))
            continue;
        wk_jsonbuf_cstr(b, fields[i].name);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

/* 1: the object v has all names of the known object except the optional ones. */
static int openapi_is_object(const json_t *v, const json_t *known, const char *maybe)
{
    const char *key;
    json_t *want;

    if (!known || json_object_size(v) > json_object_size(known))
        return 0;
    json_object_foreach((json_t *)(uintptr_t)v, key, want)
    {
        const json_t *have = json_object_get(known, key);

        if (!have || json_typeof(have) != json_typeof(want))
            return 0;
    }
    json_object_foreach((json_t *)(uintptr_t)known, key, want)
    {
        if (!json_object_get(v, key) && !openapi_has_name(maybe, key, strlen(key)))
            return 0;
    }
    return 1;
}

/* "name?" in the list of optional names: the name is always there, but may be null. */
static int openapi_is_nullable(const struct place *at, const char *key)
{
    const char *found = at->maybe ? strstr(at->maybe, key) : NULL;

    return found && found[strlen(key)] == '?';
}

static void openapi_put_value(const struct place *at, const json_t *v);

static void openapi_put_object(const struct place *at, const json_t *v)
{
    struct wk_jsonbuf *b = at->b;
    const char *key;
    json_t *member;

    for (size_t i = 0; v != at->defined && i < WK_COUNT(objects); i++) {
        if (!openapi_is_object(v, at->known[i], objects[i].maybe))
            continue;
        wk_jsonbuf_lit(b, "\"$ref\":\"#/components/schemas/");
        wk_jsonbuf_lit(b, objects[i].name);
        wk_jsonbuf_char(b, '"');
        return;
    }
    wk_jsonbuf_lit(b, "\"type\":\"object\",\"properties\":{");
    json_object_foreach((json_t *)(uintptr_t)v, key, member)
    {
        int may_be_null = openapi_is_nullable(at, key);

        wk_jsonbuf_cstr(b, key);
        wk_jsonbuf_lit(b, may_be_null ? ":{\"oneOf\":[{\"type\":\"null\"},{" : ":{");
        /* An event's content differs from its example. */
        const bool any = json_is_object(member) && strcmp(key, "payload") == 0;

        openapi_put_value(at, any ? json_null() : member);
        if (json_is_string(member))
            openapi_mark_bytes(at, key);
        wk_jsonbuf_lit(b, may_be_null ? "}]" : "");
        openapi_put_term(at, key, strlen(key));
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "},\"required\":[");
    json_object_foreach((json_t *)(uintptr_t)v, key, member)
    {
        if (v == at->optional || openapi_has_name(at->maybe, key, strlen(key)))
            continue;
        wk_jsonbuf_cstr(b, key);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

/* The schema of what looks like v, without its braces. */
static void openapi_put_value(const struct place *at, const json_t *v)
{
    struct wk_jsonbuf *b = at->b;

    switch (json_typeof(v)) {
    case JSON_OBJECT:
        if (json_object_size(v))
            openapi_put_object(at, v);
        else
            wk_jsonbuf_lit(b, "\"type\":\"object\",\"additionalProperties\":true");
        return;
    case JSON_ARRAY:
        wk_jsonbuf_lit(b, "\"type\":\"array\",\"items\":{");
        if (json_array_size(v))
            openapi_put_value(at, json_array_get(v, 0));
        wk_jsonbuf_char(b, '}');
        return;
    case JSON_STRING:
        wk_jsonbuf_lit(b, "\"type\":\"string\"");
        return;
    case JSON_INTEGER:
        wk_jsonbuf_lit(b, INT64);
        return;
    case JSON_REAL:
        wk_jsonbuf_lit(b, "\"type\":\"number\"");
        return;
    case JSON_NULL:
        wk_jsonbuf_lit(b, "\"title\":\"any JSON value, or null\"");
        return;
    default:
        wk_jsonbuf_lit(b, "\"type\":\"boolean\"");
        return;
    }
}

/* ---- one route ------------------------------------------------------------------------------- */

/* "/a/:id" as "/a/{id}", a star as "{path}". */
static void openapi_put_path(struct wk_jsonbuf *b, const char *path)
{
    for (const char *p = path; *p;) {
        size_t n = 1 + strcspn(p + 1, "/");
        int is_name = p[1] == ':' || p[1] == '*';

        wk_jsonbuf_char(b, '/');
        if (is_name)
            wk_jsonbuf_char(b, '{');
        if (p[1] == '*')
            wk_jsonbuf_lit(b, "path");
        else
            wk_jsonbuf_raw(b, p + 1 + is_name, n - 1 - (size_t)is_name);
        if (is_name)
            wk_jsonbuf_char(b, '}');
        p += n;
    }
}

/* 1: the name is a segment of the path. */
static int openapi_is_in_path(const char *path, wkim_slice name)
{
    if (wk_text_equal(name, "path"))
        return strchr(path, '*') != NULL;
    for (const char *p = strchr(path, ':'); p; p = strchr(p + 1, ':')) {
        if (strcspn(p + 1, "/") == name.n && memcmp(p + 1, name.p, name.n) == 0)
            return 1;
    }
    return 0;
}

/* Describes the parameters of "a=1&b=x".  Those of the example have their value beside the schema,
 * the others within it. */
static void openapi_put_parameters(const struct place *at, const struct wk_route_doc *d,
                                   const char *list, int other)
{
    struct wk_jsonbuf *b = at->b;
    wkim_slice rest = wk_text_slice(list), pair, name, value;

    while (rest.n) {
        pair = rest;
        if (!wk_text_split(rest, '&', &pair, &rest))
            rest.n = 0;
        if (!wk_text_split(pair, '=', &name, &value))
            continue;
        uint64_t number;
        /* JavaScript would round an id. */
        int is_number = wk_text_u64(value, &number) && !wk_text_equal(name, "message_id");
        int in_path = openapi_is_in_path(d->path, name);
        int needed = in_path || openapi_is_required(d->required, "", name);

        wk_jsonbuf_lit(b, "{\"name\":");
        wk_jsonbuf_str(b, name);
        wk_jsonbuf_lit(b, in_path ? ",\"in\":\"path\"" : ",\"in\":\"query\"");
        wk_jsonbuf_lit(b, needed ? ",\"required\":true" : "");
        openapi_put_term(at, (const char *)name.p, name.n);
        wk_jsonbuf_lit(b, is_number ? ",\"schema\":{" INT64 : ",\"schema\":{\"type\":\"string\"");
        wk_jsonbuf_lit(b, other ? ",\"examples\":[" : "},\"example\":");
        if (is_number)
            wk_jsonbuf_u64(b, number);
        else
            wk_jsonbuf_str(b, value);
        wk_jsonbuf_lit(b, other ? "]}}," : "},");
    }
}

static void openapi_put_example(const struct place *at, const struct wk_route_doc *d)
{
    json_t *example = wk_json_load(wk_str(d->ask ? d->ask : "{}"), 0, NULL);
    struct wk_buf text = {0};

    for (size_t i = 0; i < d->body->n; i++) {
        if (openapi_hides(at, d->body->fields[i].name))
            (void)json_object_del(example, d->body->fields[i].name);
    }
    wk_json_dump(&text, example, 0);
    wk_jsonbuf_raw(at->b, (const char *)text.p, text.n);
    at->b->failed |= text.oom;
    wk_buf_fini(&text);
    json_decref(example);
}

static void openapi_put_request(const struct place *at, const struct wk_route_doc *d)
{
    struct wk_jsonbuf *b = at->b;

    if (d->body == &wk_body_none)
        return;
    wk_jsonbuf_lit(b, "\"requestBody\":{\"required\":true,\"content\":{\"application/json\":{"
                      "\"schema\":{");
    if (d->body == &wk_body_texts)
        wk_jsonbuf_lit(b, "\"type\":\"array\",\"minItems\":1,\"items\":{\"type\":\"string\"}");
    else
        openapi_put_fields(at, d->body->fields, d->body->n, d->required, "");
    wk_jsonbuf_lit(b, "},\"example\":");
    openapi_put_example(at, d);
    wk_jsonbuf_lit(b, "}}},");
}

/* One object for both cases: generators handle that better than a choice between two. */
static void openapi_put_or_missing(struct place at, json_t *v)
{
    json_t *whole = v;

    for (size_t i = 0; i < WK_COUNT(objects); i++) {
        if (!openapi_is_object(v, at.known[i], objects[i].maybe))
            continue;
        whole = at.known[i];
        at.scope = objects[i].name;
        at.scope_n = strlen(at.scope);
        at.maybe = objects[i].maybe;
    }
    json_t *both = json_copy(whole);

    at.optional = both;
    at.names = NAMES({"status", "404 if there is none; the other members are then absent.",
                      "不存在时为 404，此时没有其他字段。"});
    if (both && json_object_set_new(both, "status", json_integer(404)) == 0)
        openapi_put_value(&at, both);
    else
        at.b->failed = 1;
    json_decref(both);
}

static void openapi_put_answer(const struct place *at, const struct wk_route_doc *d)
{
    const char *answer = d->answer ? d->answer : JSON({"status": 200});
    struct wk_jsonbuf *b = at->b;
    json_t *v = json_loads(answer, JSON_DECODE_ANY, NULL);
    json_t *page = d->page ? json_loads(d->page, 0, NULL) : NULL;

    b->failed |= !v; /* out of memory, or no JSON in the table */
    wk_jsonbuf_lit(b, "\"description\":\"An answer.\",\"x-description-zh\":\"应答示例。\"");
    if (d->type && *d->type) {
        wk_jsonbuf_lit(b, ",\"content\":{");
        wk_jsonbuf_cstr(b, d->type);
        wk_jsonbuf_lit(b, ":{\"schema\":{\"type\":\"string\"}}}");
    } else if (!d->type && v) {
        wk_jsonbuf_lit(b, ",\"content\":{\"application/json\":{\"schema\":{");
        if (page) {
            wk_jsonbuf_lit(b, "\"oneOf\":[{");
            openapi_put_value(at, page);
            wk_jsonbuf_lit(b, "},{");
        }
        if (d->open_answer)
            wk_jsonbuf_lit(b, "\"type\":\"object\",\"additionalProperties\":true");
        else if (d->or_missing)
            openapi_put_or_missing(*at, v);
        else
            openapi_put_value(at, v);
        wk_jsonbuf_lit(b, page ? "}]},\"example\":" : "},\"example\":");
        wk_jsonbuf_lit(b, answer);
        wk_jsonbuf_lit(b, "}}");
    }
    json_decref(page);
    json_decref(v);
}

/* Answers that many routes have, described once. */
static const struct {
    int status;
    const char *name, *en, *zh;
} common[] = {
    {400, "Refused", "A field is missing, unknown or wrong; msg says which.",
     "字段缺失、未知或有误，见 msg。"},
    {401, "NoToken",
     "The header token lacks managerToken, or the generated token; msg says what to send. In a "
     "dialect, a server with a managerToken sends no body.",
     "请求头 token 中没有 managerToken 或自动生成的令牌，见 msg。"
     "使用方言且配置了 managerToken 时，没有应答内容。"},
    {413, "TooBig", "The body or a list in it is too long; msg says the limit.",
     "请求内容或其中的列表过长，msg 中有上限。"},
    {503, "Busy", "The node cannot do it now. Try again.", "节点暂时无法处理，请重试。"},
    {504, "Unknown", "The outcome is unknown. Repeat a send only with the same client_msg_no.",
     "结果未知。重发消息时必须使用相同的 client_msg_no。"},
};

/* In the dialects, some errors have the type text/plain. */
#define PROBLEM                                                                                    \
    JSON("content": {"application/json": {"schema": {"$ref": "#/components/schemas/Problem"}},     \
                     "text/plain": {"schema": {"$ref": "#/components/schemas/Problem"}}})
#define CLIENT_ERROR                                                                               \
    JSON({"description": "401: get a new token. 429 and 503: repeat after Retry-After.",           \
          "content": {"application/json": {"schema": {"type": "object", "properties": {            \
              "status": {"type": "integer"}, "code": {"type": "string"},                           \
              "msg": {"type": "string"}}}}}})
#define CLIENT_SCHEMES                                                                             \
    JSON({"token": {"type": "http", "scheme": "bearer"},                                           \
          "uid": {"type": "apiKey", "in": "header", "name": "X-WK-Uid"},                           \
          "device": {"type": "apiKey", "in": "header", "name": "X-WK-Device-Flag"}})
#define BACKEND_SCHEMES                                                                            \
    JSON({"managerToken": {"type": "apiKey", "in": "header", "name": "token"},                     \
          "account": {"type": "http", "scheme": "bearer"}})

static int openapi_is_open(const struct wk_route_doc *d)
{
    return d->needs && !*d->needs;
}

/* As wk_auth_permits has it on this side. */
static int openapi_is_for_accounts(const struct wk_route_doc *d)
{
    return d->needs && *d->needs && strncmp(d->path, "/manager/v1/", 12) != 0;
}

static int openapi_is_common(const struct wk_route_doc *d, int status)
{
    for (size_t i = 0; i < WK_COUNT(d->errors); i++) {
        if (d->errors[i].status == status)
            return 0;
    }
    if (status == d->status || (status == 401 && openapi_is_open(d)))
        return 0;
    return status != 413 || d->body != &wk_body_none;
}

static void openapi_put_responses(const struct place *at, const struct wk_route_doc *d)
{
    struct wk_jsonbuf *b = at->b;

    wk_jsonbuf_lit(b, "\"responses\":{\"");
    wk_jsonbuf_i64(b, d->status ? d->status : 200);
    wk_jsonbuf_lit(b, "\":{");
    openapi_put_answer(at, d);
    wk_jsonbuf_char(b, '}');
    for (size_t i = 0; i < WK_COUNT(d->errors) && d->errors[i].status; i++) {
        wk_jsonbuf_lit(b, ",\"");
        wk_jsonbuf_i64(b, d->errors[i].status);
        wk_jsonbuf_lit(b, "\":{" PROBLEM);
        openapi_put_text(b, d->errors[i].en, d->errors[i].zh);
        wk_jsonbuf_char(b, '}');
    }
    wk_jsonbuf_lit(b, ",\"default\":");
    wk_jsonbuf_lit(b, at->side == WK_SIDE_CLIENT
                          ? CLIENT_ERROR : JSON({"$ref": "#/components/responses/Refused"}));
    for (size_t i = 0; at->side != WK_SIDE_CLIENT && i < WK_COUNT(common); i++) {
        if (!openapi_is_common(d, common[i].status))
            continue;
        wk_jsonbuf_lit(b, ",\"");
        wk_jsonbuf_i64(b, common[i].status);
        wk_jsonbuf_lit(b, "\":{\"$ref\":\"#/components/responses/");
        wk_jsonbuf_lit(b, common[i].name);
        wk_jsonbuf_lit(b, "\"}");
    }
    wk_jsonbuf_lit(b, "},");
}

static void openapi_put_operation(struct place *at, const struct wk_route_doc *row,
                                  const char *method, const char *section)
{
    struct wk_jsonbuf *b = at->b;
    const struct wk_route_doc *described = wk_route_doc_described(row);
    struct wk_route_doc merged = *described, *d = &merged;
    const char *en = d->en, *end = strstr(en, ". ");

    merged.path = row->path;
    merged.needs = row->needs;
    at->scope = described->path + 1;
    at->scope_n = strcspn(at->scope, "/");
    at->names = d->names;
    at->maybe = d->maybe;
    wk_jsonbuf_lit(b, strcmp(method, "POST") == 0 ? "\"post\":{" : "\"get\":{");
    wk_jsonbuf_lit(b, "\"tags\":[");
    wk_jsonbuf_cstr(b, section);
    wk_jsonbuf_lit(b, "],\"operationId\":\"");
    wk_jsonbuf_lit(b, strcmp(method, "POST") == 0 ? "post" : "get");
    for (const char *p = d->path; *p; p++) {
        if (*p != ':')
            wk_jsonbuf_char(b, *p == '/' || *p == '.' ? '_' : *p == '*' ? 'x' : *p);
    }
    wk_jsonbuf_lit(b, "\",\"summary\":");
    wk_jsonbuf_str(b, (wkim_slice){(const uint8_t *)en, end ? (size_t)(end - en) + 1 : strlen(en)});
    openapi_put_text(b, en, d->zh ? d->zh : "");
    if (d->needs && *d->needs)
        wk_jsonbuf_member_cstr(b, "x-grant", d->needs);
    wk_jsonbuf_lit(b, openapi_is_open(d) ? ",\"security\":[]"
                      : at->side == WK_SIDE_CLIENT
                          ? ",\"security\":[{\"token\":[],\"uid\":[],\"device\":[]}]"
                      : at->side == WK_SIDE_MANAGER
                          ? ",\"security\":[{\"managerToken\":[]},{\"account\":[]}]"
                      : openapi_is_for_accounts(d)
                          ? ",\"security\":[{\"managerToken\":[],\"account\":[]}]"
                          : ",\"security\":[{\"managerToken\":[]}]");
    wk_jsonbuf_lit(b, ",\"parameters\":[");
    openapi_put_parameters(at, d, d->query, 0);
    openapi_put_parameters(at, d, d->more, 1);
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "],");
    openapi_put_request(at, d);
    openapi_put_responses(at, d);
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "},");
}

/* ---- all of it ------------------------------------------------------------------------------- */

static int openapi_is_shown(const struct place *at, const struct wk_route_doc *d)
{
    return d->path && d->side == at->side && wk_route_doc_described(d);
}

static int openapi_is_first(const struct place *at, size_t i)
{
    for (size_t k = 0; k < i; k++) {
        if (openapi_is_shown(at, &wk_route_docs[k]) &&
            strcmp(wk_route_docs[k].path, wk_route_docs[i].path) == 0)
            return 0;
    }
    return openapi_is_shown(at, &wk_route_docs[i]);
}

static void openapi_put_paths(struct place *at)
{
    const char *section = "";

    for (size_t i = 0; i < wk_route_docs_count; i++) {
        if (wk_route_docs[i].section)
            section = wk_route_docs[i].section;
        else if (!openapi_is_first(at, i))
            continue;
        if (wk_route_docs[i].section)
            continue;
        wk_jsonbuf_char(at->b, '"');
        openapi_put_path(at->b, wk_route_docs[i].path);
        wk_jsonbuf_lit(at->b, "\":{");
        for (size_t k = i; k < wk_route_docs_count; k++) {
            if (!openapi_is_shown(at, &wk_route_docs[k]) ||
                strcmp(wk_route_docs[k].path, wk_route_docs[i].path) != 0)
                continue;
            if (strcmp(wk_route_docs[k].method, "ANY") == 0)
                openapi_put_operation(at, &wk_route_docs[k], "GET", section);
            openapi_put_operation(at, &wk_route_docs[k],
                                  strcmp(wk_route_docs[k].method, "GET") == 0 ? "GET" : "POST",
                                  section);
        }
        wk_jsonbuf_chop(at->b, ',');
        wk_jsonbuf_lit(at->b, "},");
    }
    wk_jsonbuf_chop(at->b, ',');
}

#define EVENT_HEADERS                                                                              \
    JSON([{"name": "X-WK-Signature", "in": "header", "schema": {"type": "string"},                 \
           "description": "sha256= and the hex HMAC-SHA256 of the body, with webhook.secret."},    \
          {"name": "X-WK-Signature-Next", "in": "header", "schema": {"type": "string"},            \
           "description": "A second signature, while the secret changes."}])

static void openapi_put_event(struct place *at, const struct event *e)
{
    struct wk_jsonbuf *b = at->b;
    json_t *body = json_loads(e->doc.ask, 0, NULL);

    b->failed |= !body;
    at->scope = "";
    at->scope_n = 0;
    at->names = e->doc.names;
    at->maybe = e->doc.maybe;
    wk_jsonbuf_cstr(b, e->name);
    wk_jsonbuf_lit(b, ":{\"post\":{\"tags\":[\"Webhook receiver\"],\"parameters\":" EVENT_HEADERS);
    wk_jsonbuf_member_cstr(b, "operationId", e->name);
    openapi_put_text(b, e->doc.en, e->doc.zh);
    wk_jsonbuf_lit(b, ",\"requestBody\":{\"required\":true,\"content\":{\"application/json\":{"
                      "\"schema\":{");
    if (body)
        openapi_put_value(at, body);
    wk_jsonbuf_member_cstr(b, "title", e->type);
    wk_jsonbuf_lit(b, "}}}},\"responses\":{\"200\":{");
    openapi_put_answer(at, e->doc.answer ? &e->doc : &(struct wk_route_doc){.type = ""});
    wk_jsonbuf_lit(b, "}}}},");
    json_decref(body);
}

static void openapi_put_tags(struct wk_jsonbuf *b, enum wk_http_side side)
{
    for (size_t i = 0; i + 1 < wk_route_docs_count; i++) {
        if (!wk_route_docs[i].section || wk_route_docs[i + 1].side != side)
            continue;
        wk_jsonbuf_lit(b, "{\"name\":");
        wk_jsonbuf_cstr(b, wk_route_docs[i].section);
        wk_jsonbuf_member_cstr(b, "x-name-zh", wk_route_docs[i].section_zh);
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
}

static void openapi_put_components(struct place *at)
{
    struct wk_jsonbuf *b = at->b;

    wk_jsonbuf_lit(b, "\"securitySchemes\":");
    wk_jsonbuf_lit(b, at->side == WK_SIDE_CLIENT ? CLIENT_SCHEMES : BACKEND_SCHEMES);
    wk_jsonbuf_lit(b, ",\"schemas\":{");
    for (size_t i = 0; i < WK_COUNT(objects); i++) {
        json_t *own = at->known[i];

        at->scope = objects[i].name;
        at->scope_n = strlen(at->scope);
        at->names = NULL;
        at->maybe = objects[i].maybe;
        at->defined = own;
        wk_jsonbuf_cstr(b, objects[i].name);
        wk_jsonbuf_lit(b, ":{");
        if (own)
            openapi_put_value(at, own);
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "},\"responses\":{");
    for (size_t i = 0; i < WK_COUNT(common); i++) {
        wk_jsonbuf_cstr(b, common[i].name);
        wk_jsonbuf_lit(b, ":{" PROBLEM);
        openapi_put_text(b, common[i].en, common[i].zh);
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, '}');
}

void wk_openapi_put(struct wk_jsonbuf *b, enum wk_http_side side)
{
    struct place at = {.b = b, .side = side};

    for (size_t i = 0; i < WK_COUNT(objects); i++) {
        at.known[i] = json_loads(objects[i].example, 0, NULL);
        b->failed |= !at.known[i];
    }
    wk_jsonbuf_lit(b, "{\"openapi\":\"3.1.0\",\"info\":{\"title\":\"libwkim HTTP API\",\"license\":"
                      "{\"name\":\"Apache-2.0\",\"identifier\":\"Apache-2.0\"}");
    wk_jsonbuf_member_cstr(b, "version", wkim_version());
    wk_jsonbuf_lit(b, "},\"servers\":[{\"url\":\"/\"}],\"tags\":[");
    openapi_put_tags(b, side);
    wk_jsonbuf_lit(b, "],\"paths\":{");
    openapi_put_paths(&at);
    wk_jsonbuf_lit(b, "},\"webhooks\":{");
    for (size_t i = 0; side == WK_SIDE_API && i < WK_COUNT(events); i++)
        openapi_put_event(&at, &events[i]);
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "},\"components\":{");
    openapi_put_components(&at);
    wk_jsonbuf_lit(b, "}}");
    for (size_t i = 0; i < WK_COUNT(objects); i++)
        json_decref(at.known[i]);
}
