/* What the index takes from a payload: its type, and the text of the searched fields.
 *
 * Building a tree of a payload costs more than finding its words.  So a payload that is strictly
 * valid is read in place.  Jansson decides about the rest, such as half an emoji or an escape in a
 * key.  Both ways give the same result, which is also what verify.c sees when it highlights. */
#include "fulltext/internal.h"

#include "proto/content.h"
#include "proto/json_check.h"

int64_t ft_integer(wkim_slice value)
{
    const bool negative = value.n && value.p[0] == '-';
    int64_t number = 0;

    for (size_t i = negative; i < value.n; i++) {
        const int digit = value.p[i] - '0';

        if (digit < 0 || digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, negative ? -digit : digit, &number))
            return 0;
    }
    return number;
}

static bool payload_read_in_place(struct ft_payload *out, const struct wk_fulltext *f,
                                  wkim_slice bytes)
{
    const char *names[FT_FIELDS_MAX + 1];
    wkim_slice values[FT_FIELDS_MAX + 1];

    memcpy(names, f->fields, f->n_fields * sizeof(*names));
    names[f->n_fields] = "type";
    if (!wk_json_is_payload_object(bytes) ||
        !wk_content_members(wk_json_trim(bytes), names, f->n_fields + 1, values))
        return false;
    out->type = ft_integer(values[f->n_fields]);
    for (size_t i = 0; i < f->n_fields; i++) {
        out->texts[i] = wk_json_unquote(&out->copies[i], values[i]);
        out->oom |= out->copies[i].oom;
    }
    return true;
}

bool ft_payload_read(struct ft_payload *out, const struct wk_fulltext *f, wkim_slice bytes)
{
    *out = (struct ft_payload){ 0 };
    if (payload_read_in_place(out, f, bytes))
        return true;
    out->tree = ft_parse(bytes);
    out->type = ft_number(out->tree, "type");
    for (size_t i = 0; i < f->n_fields; i++)
        out->texts[i] = wk_json_member(out->tree, f->fields[i]);
    return json_is_object(out->tree);
}

void ft_payload_fini(struct ft_payload *p)
{
    for (size_t i = 0; i < FT_FIELDS_MAX; i++)
        if (p->copies[i].p)
            wk_buf_fini(&p->copies[i]);
    json_decref(p->tree);
}
