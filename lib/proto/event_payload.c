#include "proto/event_payload.h"
#include <jansson.h>
#include "base/json.h"
#include "base/error.h"
#include "proto/json_check.h"
#include "proto/json_text.h"

#define ESCAPE_BYTES 6 /* \uXXXX */
enum { FIRST_HALF = 0xd800, SECOND_HALF = 0xdc00 };

static int payload_dup(wkim_slice *out, const char *p, size_t n, struct wk_arena *arena)
{
    uint8_t *copy = wk_arena_dup(arena, p, n);

    if (!copy && n)
        return WKIM_ENOMEM;
    *out = wk_slice(copy, n);
    return WKIM_OK;
}

static int payload_dup_string(wkim_slice *out, const json_t *v, struct wk_arena *arena)
{
    return json_is_string(v) ? payload_dup(out, json_string_value(v), json_string_length(v), arena)
                             : WKIM_OK;
}

static bool payload_kind_is_text(const json_t *o)
{
    const char *kind = json_string_value(json_object_get(o, "kind"));
    return kind && strcmp(kind, "text") == 0;
}

/* An empty text erases or is dropped, so with further members it counts as any other JSON. */
static const json_t *payload_text_of_snapshot(const json_t *o)
{
    const json_t *text = json_object_get(o, "text");
    const bool is_text = json_object_size(o) == 2 ? json_is_string(text) : json_string_length(text);

    return payload_kind_is_text(o) && is_text ? text : NULL;
}

static uint8_t payload_reason_of(const json_t *v)
{
    json_int_t n = json_is_integer(v) ? json_integer_value(v) : -1;

    if (json_is_string(v) && json_string_length(v) > 0 && json_string_length(v) <= 3) {
        char *end;
        const char *s = json_string_value(v);
        n = s[0] >= '0' && s[0] <= '9' ? strtol(s, &end, 10) : -1;
        if (n >= 0 && *end)
            n = -1;
    }
    return n >= 0 && n <= 255 ? (uint8_t)n : 0;
}

static int payload_read_snapshot(struct wk_event_payload *out, const json_t *v,
                                 struct wk_arena *arena)
{
    const json_t *text = payload_text_of_snapshot(v);

    if (!v || json_is_null(v))
        return WKIM_OK;
    if (text) {
        out->snapshot_text = true;
        return payload_dup_string(&out->snapshot, text, arena);
    }
    struct wk_buf dump = WK_BUF_INIT;
    wk_json_dump(&dump, v, 0);
    int rc = dump.oom ? WKIM_ENOMEM : payload_dup(&out->snapshot, (char *)dump.p, dump.n, arena);
    wk_buf_fini(&dump);
    return rc;
}

int wk_event_payload_read(struct wk_event_payload *out, wkim_slice json, struct wk_arena *arena)
{
    json_error_t err;

    *out = (struct wk_event_payload){ 0 };
    if (json.n == 0)
        return WKIM_OK;
    json_t *root = json_loadb((const char *)json.p, json.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &err);
    if (!root)
        return json_error_code(&err) == json_error_out_of_memory ? WKIM_ENOMEM : WKIM_EPROTO;
    const json_t *delta = json_object_get(root, "delta"), *text = payload_text_of_snapshot(root);
    int rc = WKIM_OK;
    if (payload_kind_is_text(root) && json_is_string(delta)) {
        out->text = true;
        rc = payload_dup_string(&out->delta, delta, arena);
    } else if (text) {
        out->text_snapshot = true;
        rc = payload_dup_string(&out->delta, text, arena);
    } else if (payload_kind_is_text(root) || (json_is_null(delta) && json_object_size(root) == 1)) {
        out->bad_delta = delta && !json_is_null(delta);
        out->text = out->no_delta =
            !out->bad_delta && !json_is_string(json_object_get(root, "text"));
    }
    if (rc == WKIM_OK)
        rc = payload_read_snapshot(out, json_object_get(root, "snapshot"), arena);
    if (rc == WKIM_OK)
        rc = payload_dup_string(&out->error, json_object_get(root, "error"), arena);
    out->end_reason = payload_reason_of(json_object_get(root, "end_reason"));
    json_decref(root);
    return rc;
}

static int payload_dump(wkim_slice *json, const json_t *root, struct wk_arena *arena)
{
    struct wk_buf dump = WK_BUF_INIT;

    wk_json_dump(&dump, root, 0);
    const int rc = dump.oom ? WKIM_ENOMEM : payload_dup(json, (char *)dump.p, dump.n, arena);
    wk_buf_fini(&dump);
    return rc;
}

static int payload_set_text(json_t *object, const char *name, wkim_slice text)
{
    return json_object_set_new(object, name,
                               json_stringn(text.n ? (const char *)text.p : "", text.n));
}

/* Sets a member of the object to the text, or removes it if that is NULL. */
static int payload_mend(wkim_slice *json, const char *name, const wkim_slice *text,
                        struct wk_arena *arena)
{
    json_t *root = json_loadb((const char *)json->p, json->n, JSON_ALLOW_NUL, NULL);
    int rc = WKIM_ENOMEM;

    if ((text ? payload_set_text(root, name, *text) : json_object_del(root, name)) == 0)
        rc = payload_dump(json, root, arena);
    json_decref(root);
    return rc;
}

int wk_event_payload_set_delta(wkim_slice *json, wkim_slice text, struct wk_arena *arena)
{
    return payload_mend(json, "delta", &text, arena);
}

int wk_event_payload_drop_snapshot(wkim_slice *json, struct wk_arena *arena)
{
    return payload_mend(json, "snapshot", NULL, arena);
}

int wk_event_payload_mend_delta(const struct wk_event_payload *p, wkim_slice *json,
                                struct wk_arena *arena)
{
    return p->no_delta ? wk_event_payload_set_delta(json, WK_LIT(""), arena) : WKIM_OK;
}

int wk_event_payload_mend_end(struct wk_event_payload *p, wkim_slice *json, struct wk_arena *arena)
{
    if (!p->snapshot_text || p->snapshot.n)
        return WKIM_OK;
    p->snapshot_text = false;
    return wk_event_payload_drop_snapshot(json, arena);
}

/* ---- halves of UTF-16 pairs ------------------------------------------------------------------ */

wkim_slice wk_event_payload_source(wkim_slice object, const char *name)
{
    wkim_slice found = WK_LIT(""), string = WK_LIT("");
    const uint8_t *value = NULL; /* where that of the wanted member began */
    size_t depth = 0;

    for (size_t i = 0; i < object.n; i++) {
        const uint8_t *p = object.p + i;

        if (*p == '"') {
            const size_t n = wk_json_string_length(p, object.n - i);
            string = wk_slice(p + 1, n >= 2 ? n - 2 : 0);
            i += n - 1;
        } else if (depth == 1 && *p == ':' && wk_slice_eq(string, wk_str(name))) {
            value = p + 1;
        } else if (depth == 1 && value && (*p == ',' || *p == '}')) {
            found = wk_json_trim(wk_slice(value, (size_t)(p - value))); /* the last key counts */
            value = NULL;
        }
        depth += *p == '{' || *p == '[';
        depth -= *p == '}' || *p == ']';
    }
    return found;
}

bool wk_event_payload_has_more(wkim_slice snapshot)
{
    size_t depth = 0, members = 0;

    for (size_t i = 0; i < snapshot.n; i++) {
        const uint8_t *p = snapshot.p + i;

        if (*p == '"')
            i += wk_json_string_length(p, snapshot.n - i) - 1;
        members += depth == 1 && *p == ':';
        depth += *p == '{' || *p == '[';
        depth -= *p == '}' || *p == ']';
    }
    return members > 2;
}

/* The unit of the escape \uXXXX at this place in a string, if it is a half of the given kind. */
static uint16_t payload_half_at(wkim_slice string, size_t at, unsigned kind)
{
    size_t backslashes = 0;

    while (backslashes <= at && string.p[at - backslashes] == '\\')
        backslashes++;
    if (backslashes % 2 == 0)
        return 0;
    const unsigned unit = (unsigned)wk_json_escaped_unit(string.p + at, string.p + string.n);
    return (unit & 0xfc00) == kind ? (uint16_t)unit : 0;
}

/* source is the text of root[name] as it was written, with its quotes. */
static int payload_cut_halves(json_t *root, const char *name, wkim_slice source,
                              struct wk_event_halves *out)
{
    const wkim_slice text = wk_json_member(root, name);
    const wkim_slice replacement = WK_LIT(WK_UNICODE_REPLACEMENT);
    const bool is_text = payload_kind_is_text(root) &&
                         (strcmp(name, "delta") == 0 || payload_text_of_snapshot(root));

    if (!is_text || text.n < replacement.n || source.n < ESCAPE_BYTES + 2)
        return WKIM_OK;
    if (memcmp(text.p, replacement.p, replacement.n) == 0)
        out->second = payload_half_at(source, 1, SECOND_HALF);
    if (wk_slice_ends_with(text, replacement))
        out->first = payload_half_at(source, source.n - 1 - ESCAPE_BYTES, FIRST_HALF);
    if (out->first && payload_set_text(root, name, wk_slice(text.p, text.n - replacement.n)) != 0)
        return WKIM_ENOMEM;
    return WKIM_OK;
}

int wk_event_payload_mend_halves(wkim_slice *json, const char *name, struct wk_event_halves *out,
                                 struct wk_arena *arena)
{
    struct wk_buf mended = WK_BUF_INIT;
    json_error_t err;

    *out = (struct wk_event_halves){ 0 };
    if (!wk_slice_is_utf8(*json) || !wk_json_mend(&mended, *json, WK_JSON_UNICODE))
        return WKIM_EPROTO;
    json_t *root = mended.oom ? NULL
                              : json_loadb((const char *)mended.p, mended.n,
                                           JSON_DECODE_ANY | JSON_ALLOW_NUL, &err);
    int rc = WKIM_OK;
    if (!root)
        rc = mended.oom || json_error_code(&err) == json_error_out_of_memory ? WKIM_ENOMEM
                                                                             : WKIM_EPROTO;
    else if (name)
        rc = payload_cut_halves(root, name, wk_event_payload_source(*json, name), out);
    if (rc == WKIM_OK)
        rc = payload_dump(json, root, arena);
    json_decref(root);
    wk_buf_fini(&mended);
    return rc;
}

bool wk_event_payload_only_ends(wkim_slice json)
{
    if (!json.n)
        return true;
    json_t *root = json_loadb((const char *)json.p, json.n,
                              JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
    const json_t *reason = json_object_get(root, "end_reason");
    const json_t *error = json_object_get(root, "error");
    size_t known = json_object_get(root, "snapshot") ? 1 : 0;

    if (json_is_number(reason) || json_is_null(reason) || payload_reason_of(reason))
        known++;
    if (json_is_null(error) || (json_is_string(error) && !json_string_length(error)))
        known++;
    const bool only_ends =
        json_is_null(root) || (json_is_object(root) && json_object_size(root) == known);
    json_decref(root);
    return only_ends;
}
