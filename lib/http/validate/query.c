/* Checks the parameters of a query.  A dialect asks only for the required ones, and reads a value
 * that is no number as 0. */
#include "http/validate/check.h"

#include "base/slice.h"
#include "http/text.h"

#include <stdio.h>
#include <string.h>

#define NAME_BYTES 66 /* A longer name resembles none of ours. */

static const struct wk_field *query_find(const struct wk_shape *shape, wkim_slice name)
{
    for (size_t i = 0; i < shape->n; i++) {
        if (wk_text_equal(name, shape->fields[i].name))
            return &shape->fields[i];
    }
    return NULL;
}

/* Returns what the value must be, or NULL if it is that. */
static const char *query_problem(const struct wk_check *c, const struct wk_field *f,
                                 enum wk_trait trait, wkim_slice value)
{
    uint64_t number = INT64_MAX;
    bool is_true;

    if (f->kind == WK_FIELD_STR)
        return NULL;
    if (f->kind == WK_FIELD_BOOL)
        return wk_text_bool(value, &is_true) ? NULL : "true or false";
    const bool is_number = wk_text_u64(value, &number) || wk_text_i64(value, (int64_t *)&number);
    const char *range = wk_check_range(c, f, trait, number);

    return range || is_number ? range : "a whole number";
}

/* Any other id only filters a list, where it may be a part of an id. */
static bool query_names_one(const struct wk_shape *shape, uint32_t bit)
{
    uint32_t required = shape->login_uid;

    for (size_t i = 0; i < shape->ours.n; i++)
        required |= shape->ours.of[i].any;
    return required & bit;
}

static bool query_check_value(struct wk_check *c, const struct wk_field *f, wkim_slice raw,
                              bool is_repeated)
{
    const struct wk_shape *shape = &c->rules->query;
    const enum wk_trait trait = shape->of[f - shape->fields].trait;
    const bool is_id = trait == WK_TRAIT_USER || trait == WK_TRAIT_CHANNEL;
    wkim_slice value;

    if (!wk_req_unescape(c->r, raw, &value) || (raw.n && memchr(raw.p, ';', raw.n)))
        return wk_check_refuse(c, f->name,
                               " must be percent-encoded, with %%25 for %% and %%3B for ;");
    if (is_repeated && !wk_slice_eq(value, wk_req_query(c->r, f->name)))
        return wk_check_refuse(c, f->name, " is given twice, with different values");
    const char *problem = value.n ? query_problem(c, f, trait, value) : NULL;

    if (problem)
        return wk_check_refuse(c, f->name, " must be %s", problem);
    return !is_id || wk_text_trim(value).n == value.n ||
           !query_names_one(shape, wk_shape_bit(shape, f)) ||
           wk_check_id(c, f->name, trait, value, NULL);
}

static bool query_check_parameters(struct wk_check *c)
{
    uint32_t seen = 0;

    for (wkim_slice rest = c->r->head.query, name, value; rest.n;) {
        char text[NAME_BYTES];

        wk_text_next_parameter(&rest, &name, &value);
        if (!wk_req_unescape(c->r, name, &name) || !name.n || name.n >= sizeof(text))
            continue;
        const struct wk_field *f = query_find(&c->rules->query, name);
        const uint32_t bit = wk_shape_bit(&c->rules->query, f);

        (void)snprintf(text, sizeof(text), "%.*s", (int)name.n, (const char *)name.p);
        if (!(f ? query_check_value(c, f, value, seen & bit) : wk_check_unknown_parameter(c, text)))
            return false;
        seen |= bit;
    }
    return true;
}

/* Reads the values as the handler will. */
static struct wk_given query_given(const struct wk_check *c)
{
    const struct wk_shape *shape = &c->rules->query;
    struct wk_given given = { 0 };

    for (const struct wk_field *f = shape->fields; f < shape->fields + shape->n; f++) {
        if (!wk_req_query_has(c->r, f->name))
            continue;
        const wkim_slice value = wk_req_query(c->r, f->name);
        const bool is_number = f->kind == WK_FIELD_U8 || f->kind == WK_FIELD_I64;
        const uint32_t bit = wk_shape_bit(shape, f);

        given.named |= bit;
        given.present |= value.n || !is_number ? bit : 0;
        if (is_number ? wk_text_query_u64(value) != 0 : !wk_text_blank(value))
            given.filled |= bit;
    }
    return given;
}

bool wk_check_query(struct wk_check *c)
{
    const struct wk_shape *shape = &c->rules->query;
    const bool has_query = c->r->head.query.n;

    /* Anybody may load a page or a health check, and links to them carry all kinds of things. */
    if (c->rules->is_opaque || wk_route_is_open(c->r->route) || (!has_query && !shape->ours.n))
        return true;
    if (c->is_strict && !query_check_parameters(c))
        return false;
    return wk_check_needs(c, shape, query_given(c), NULL);
}
