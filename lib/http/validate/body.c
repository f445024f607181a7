/* Walks through a parsed body, and checks each value against its field. */
#include "http/validate/check.h"

#include "base/json.h"
#include "base/slice.h"
#include "http/answer.h"
#include "http/text.h"

#include <stdio.h>
#include <string.h>

static const struct {
    const char *go, *ours;
    enum wk_field_kind element; /* of a list */
} kinds[] = {
    [WK_FIELD_STR] = { .go = "string", .ours = "a string" },
    [WK_FIELD_STRS] = { "[]string", "a list of strings", WK_FIELD_STR },
    [WK_FIELD_BYTES] = { "[]uint8", "a string in base64", WK_FIELD_U8 },
    [WK_FIELD_U8] = { .go = "uint8", .ours = "a whole number from 0 to 255" },
    [WK_FIELD_U32] = { .go = "uint32", .ours = "a whole number from 0 to 4294967295" },
    [WK_FIELD_U64] = { .go = "uint64", .ours = "a whole number from 0 up" },
    [WK_FIELD_I64] = { .go = "int64", .ours = "a whole number" },
    [WK_FIELD_U32S] = { "[]uint32", "a list of whole numbers", WK_FIELD_U32 },
    [WK_FIELD_I64S] = { "[]int64", "a list of whole numbers", WK_FIELD_I64 },
    [WK_FIELD_DECIMAL] = { .go = "decimal uint64", .ours = "a string of decimal digits" },
    [WK_FIELD_BOOL] = { .go = "bool", .ours = "true or false" },
    [WK_FIELD_OBJECT] = { .go = "object", .ours = "an object" },
    [WK_FIELD_OBJECTS] = { "[]object", "a list of objects", WK_FIELD_OBJECT },
};

/* A field's value, or one entry of it. */
struct value {
    const json_t *json, *object;
    const struct wk_field *field; /* For an entry, it has the kind of the entries. */
    enum wk_trait trait;
    const char *words;
    const struct wk_shape *inner;
    size_t index;
};

enum verdict { REFUSED, EMPTY, FILLED };

static const char *body_go_type_of(const json_t *v)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT: return wk_json_huge(v).n ? "number" : "object";
    case JSON_ARRAY: return "array";
    case JSON_STRING: return "string";
    case JSON_INTEGER:
    case JSON_REAL: return "number";
    default: return "bool";
    }
}

static enum verdict body_refuse_as_go(const struct wk_check *c, const struct value *v)
{
    char number[40] = "", text[300];

    if (json_is_integer(v->json))
        (void)snprintf(number, sizeof(number), " %lld", json_integer_value(v->json));
    else if (json_is_real(v->json))
        (void)snprintf(number, sizeof(number), " with a decimal point or exponent");
    (void)snprintf(
        text, sizeof(text), "json: cannot unmarshal %s%s into Go struct field %s.%s%s%s of type %s",
        body_go_type_of(v->json), number, c->r->route->body->type, c->parent ? c->parent : "",
        c->parent ? "." : "", v->field->name, kinds[v->field->kind].go);
    (void)wk_decode_refuse(c->r, text);
    return REFUSED;
}

/* A string is not repeated, because it could be a secret. */
static const char *body_describe(const json_t *v, char number[32])
{
    switch (json_typeof(v)) {
    case JSON_OBJECT: return wk_json_huge(v).n ? "so large a number" : "an object";
    case JSON_ARRAY: return "a list";
    case JSON_STRING: return "a string";
    case JSON_REAL: return "a number with a decimal point or an exponent";
    case JSON_TRUE: return "true";
    case JSON_FALSE: return "false";
    case JSON_NULL: return "null";
    default: break;
    }
    (void)snprintf(number, 32, "%lld", json_integer_value(v));
    return number;
}

static enum verdict body_refuse(const struct wk_check *c, const struct value *v, const char *rest)
{
    if (v->index == WK_CHECK_NO_INDEX)
        (void)wk_check_refuse(c, v->field->name, " %s", rest);
    else
        (void)wk_check_refuse(c, v->field->name, "[%zu] %s", v->index, rest);
    return REFUSED;
}

/* `wanted` is NULL if the field's kind says it. */
static enum verdict body_refuse_type(const struct wk_check *c, const struct value *v,
                                     const char *wanted)
{
    char number[32], text[200];

    if (wk_decode_speaks_go(c->r))
        return body_refuse_as_go(c, v);
    (void)snprintf(text, sizeof(text), "must be %s, not %s",
                   wanted ? wanted : kinds[v->field->kind].ours, body_describe(v->json, number));
    return body_refuse(c, v, text);
}

static enum verdict body_check_number(const struct wk_check *c, const struct value *v)
{
    uint64_t number;

    if (!wk_decode_number(v->field, v->json, &number))
        return body_refuse_type(c, v, wk_check_range(c, v->field, v->trait, INT64_MAX));
    const char *range = wk_check_range(c, v->field, v->trait, number);

    if (range)
        return body_refuse_type(c, v, range);
    return number ? FILLED : EMPTY;
}

static enum verdict body_check_word(const struct wk_check *c, const struct value *v)
{
    const wkim_slice all = wk_slice(v->words, strcspn(v->words, " "));
    char text[200];

    for (wkim_slice rest = all, word; rest.n;) {
        word = rest;
        if (!wk_text_split(rest, ',', &word, &rest))
            rest.n = 0;
        if (wk_slice_eq(word, wk_decode_text(v->json)))
            return FILLED;
    }
    (void)snprintf(text, sizeof(text), "must be one of: %.*s", (int)all.n, v->words);
    return body_refuse(c, v, text);
}

/* Different ids would become one if their broken Unicode were replaced. */
static bool body_is_repaired(const struct wk_check *c, const struct value *v, wkim_slice text)
{
    return !(v->field->flags & WK_FIELD_TEXT) && wk_decode_broken_body(c->r).n &&
           memmem(text.p, text.n, WK_UNICODE_REPLACEMENT, strlen(WK_UNICODE_REPLACEMENT));
}

static enum verdict body_check_string(struct wk_check *c, const struct value *v)
{
    const wkim_slice text = wk_decode_text(v->json);
    const bool is_id = v->trait == WK_TRAIT_USER || v->trait == WK_TRAIT_CHANNEL;
    const size_t trimmed = wk_text_trim(text).n;

    if (!text.p)
        return body_refuse_type(c, v, NULL);
    if (body_is_repaired(c, v, text))
        return body_refuse(c, v, "has invalid UTF-8 or half a surrogate pair");
    if (c->is_strict && is_id && !trimmed && v->index != WK_CHECK_NO_INDEX)
        return body_refuse(c, v, "must not be empty");
    if (c->is_strict && is_id && trimmed != text.n &&
        !wk_check_id(c, v->field->name, v->trait, text, v->object))
        return REFUSED;
    if (c->is_strict && v->words && text.n)
        return body_check_word(c, v);
    return trimmed ? FILLED : EMPTY;
}

static enum verdict body_check_value(struct wk_check *c, const struct value *v);
static bool body_check_object(struct wk_check *c, const struct wk_shape *shape,
                              const json_t *object);

static enum verdict body_check_list(struct wk_check *c, const struct value *list)
{
    const size_t n = json_array_size(list->json);
    const bool is_bytes = list->field->kind == WK_FIELD_BYTES;
    struct wk_field element = *list->field;
    struct value entry = *list;
    bool is_filled = false;

    if (!json_is_array(list->json))
        return body_refuse_type(c, list, NULL);
    if (!is_bytes && !wk_decode_at_most(c->r, element.name, n, WK_DECODE_LIST_MAX))
        return REFUSED;
    element.kind = kinds[element.kind].element;
    entry.field = &element;
    for (entry.index = 0; entry.index < n; entry.index++) {
        entry.json = json_array_get(list->json, entry.index);
        const bool is_skipped = json_is_null(entry.json) && !c->is_strict;
        const enum verdict verdict = is_skipped ? EMPTY : body_check_value(c, &entry);

        if (verdict == REFUSED)
            return REFUSED;
        is_filled |= verdict == FILLED || element.kind != WK_FIELD_STR;
    }
    return is_filled ? FILLED : EMPTY;
}

static enum verdict body_check_inner(struct wk_check *c, const struct value *v)
{
    if (!json_is_object(v->json) || wk_json_huge(v->json).n)
        return body_refuse_type(c, v, NULL);
    c->parent = v->field->name;
    c->index = v->index;
    const bool is_valid = body_check_object(c, v->inner, v->json);

    c->parent = NULL;
    return is_valid ? FILLED : REFUSED;
}

static enum verdict body_check_value(struct wk_check *c, const struct value *v)
{
    switch (v->field->kind) {
    case WK_FIELD_STR: return body_check_string(c, v);
    case WK_FIELD_JSON: return FILLED;
    case WK_FIELD_OBJECT: return body_check_inner(c, v);
    case WK_FIELD_BOOL:
        if (!json_is_boolean(v->json))
            return body_refuse_type(c, v, NULL);
        return json_is_true(v->json) ? FILLED : EMPTY;
    case WK_FIELD_BYTES:
        if (!json_is_string(v->json))
            return body_check_list(c, v);
        return wk_text_blank(wk_decode_text(v->json)) ? EMPTY : FILLED;
    case WK_FIELD_STRS:
    case WK_FIELD_U32S:
    case WK_FIELD_I64S:
    case WK_FIELD_OBJECTS: return body_check_list(c, v);
    default: return body_check_number(c, v);
    }
}

static const struct wk_field *body_find(const struct wk_check *c, const struct wk_shape *shape,
                                        const char *name)
{
    return c->rules->has_loose_names ? wk_check_find_loosely(shape, name)
                                     : wk_field_find(shape->fields, shape->n, name);
}

/* Unknown names are judged last, because the best suggestion is a field that the object lacks. */
static bool body_check_unknown(const struct wk_check *c, const struct wk_shape *shape,
                               struct wk_given given, const json_t *object)
{
    const char *name;
    json_t *json;

    json_object_foreach((json_t *)(uintptr_t)object, name, json)
    {
        if (!body_find(c, shape, name) && !wk_check_unknown_field(c, shape, given, object, name))
            return false;
    }
    return true;
}

static bool body_check_object(struct wk_check *c, const struct wk_shape *shape,
                              const json_t *object)
{
    struct wk_given given = { 0 };
    bool has_unknown = false;
    const char *name;
    json_t *json;

    json_object_foreach((json_t *)(uintptr_t)object, name, json)
    {
        const struct wk_field *f = body_find(c, shape, name);
        const uint32_t bit = wk_shape_bit(shape, f);

        if (given.named & bit && c->is_strict)
            return wk_check_refuse(c, f->name, " is given twice, in different spellings");
        has_unknown |= !f;
        given.named |= bit;
        if (!f || json_is_null(json))
            continue;
        const ptrdiff_t i = f - shape->fields;
        const struct value v = { json,
                                 object,
                                 f,
                                 shape->of[i].trait,
                                 shape->of[i].words,
                                 shape->of[i].inner,
                                 WK_CHECK_NO_INDEX };
        const enum verdict verdict = body_check_value(c, &v);

        if (verdict == REFUSED)
            return false;
        given.present |= bit;
        given.filled = verdict == FILLED ? given.filled | bit : given.filled & ~bit;
    }
    return (!has_unknown || body_check_unknown(c, shape, given, object)) &&
           wk_check_needs(c, shape, given, object);
}

bool wk_check_body(struct wk_check *c)
{
    static const struct wk_field uids = { .name = "body", .kind = WK_FIELD_STRS };
    static const struct wk_field fields = { .name = "body", .kind = WK_FIELD_OBJECT };
    const struct wk_body *body = c->r->route->body;

    if (wk_decode_parse(c->r, !c->is_theirs) != WKIM_OK)
        return false;
    const struct value root = { .json = c->r->root,
                                .field = body == &wk_body_texts ? &uids : &fields,
                                .trait = WK_TRAIT_USER,
                                .index = WK_CHECK_NO_INDEX };
    const bool is_absent = json_is_null(root.json) && (c->is_theirs || body == &wk_body_none);

    if (body == &wk_body_texts)
        return is_absent || body_check_list(c, &root) != REFUSED;
    if (is_absent || json_is_object(root.json))
        return body_check_object(c, &c->rules->body, root.json);
    return body_refuse_type(c, &root, NULL) != REFUSED;
}
