#include "http/decode.h"

#include "http/answer.h"
#include "http/json_body.h"
#include "http/route.h"
#include "http/text.h"
#include "base/json.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

const struct wk_body wk_body_none = {NULL, NULL, 0};
const struct wk_body wk_body_texts = {"[]string", NULL, 0};

#define BAD_FORMAT "数据格式有误！"

/* What is being decoded, for messages; `text` receives the first problem. */
struct decoding {
    struct wk_req *r;
    const char *type;
    const char *parent; /* the field whose members are being read, or NULL */
    char text[300];
    int repaired;     /* broken Unicode in the body was replaced */
    int oom, refused; /* refused: the request has been answered */
};

static int decode_answer(struct wk_req *r, const char *text)
{
    char wrapped[360];
    const char *detail = NULL;
    int decode = r->route->decode;
    const char *type = decode >= WK_DECODE_B ? WK_TEXT_TYPE : WK_JSON_TYPE;

    if (decode == WK_DECODE_A_FIXED || decode == WK_DECODE_B_FIXED) {
        detail = text;
        text = BAD_FORMAT;
    } else if (decode == WK_DECODE_A_WRAP) {
        snprintf(wrapped, sizeof(wrapped), "%s: %s", BAD_FORMAT, text);
        text = wrapped;
    }
    if (decode == WK_DECODE_A_CODED)
        wk_answer_coded(r, 400, "invalid_request", text);
    else
        wk_answer_problem(r, 400, type, text, detail);
    return WKIM_EPROTO;
}

static const char *decode_kind_of(const json_t *v)
{
    switch (json_typeof(v)) {
    case JSON_OBJECT:
        return "object";
    case JSON_ARRAY:
        return "array";
    case JSON_STRING:
        return "string";
    case JSON_INTEGER:
    case JSON_REAL:
        return "number";
    default:
        return "bool";
    }
}

int wk_decode_at_most(struct wk_req *r, const char *name, size_t n, size_t max)
{
    char text[160];

    if (n <= max)
        return 1;
    snprintf(text, sizeof(text), "%s: at most %zu entries in one request, these are %zu", name,
             max, n);
    wk_answer_problem(r, 413, WK_JSON_TYPE, text, NULL);
    return 0;
}

/* Number of entries of the list v; -1: more than WK_DECODE_LIST_MAX. */
static wkim_ssize decode_list_size(struct decoding *d, const char *key, const json_t *v)
{
    size_t n = json_array_size(v);

    if (wk_decode_at_most(d->r, *key ? key : "body", n, WK_DECODE_LIST_MAX))
        return (wkim_ssize)n;
    d->refused = 1;
    return -1;
}

static int decode_mismatch(struct decoding *d, const char *key, const json_t *v, const char *want)
{
    char number[40] = "";

    if (json_is_integer(v))
        snprintf(number, sizeof(number), " %" JSON_INTEGER_FORMAT, json_integer_value(v));
    else if (json_is_real(v))
        snprintf(number, sizeof(number), " with a decimal point or exponent");
    snprintf(d->text, sizeof(d->text),
             "json: cannot unmarshal %s%s into Go struct field %s.%s%s%s of type %s",
             decode_kind_of(v), number, d->type, d->parent ? d->parent : "", d->parent ? "." : "",
             key, want);
    return WKIM_EPROTO;
}

static void *decode_memory(struct decoding *d, size_t count, size_t size)
{
    void *p =
        count && size > SIZE_MAX / count ? NULL : wk_req_alloc(d->r, count ? count * size : 1);

    d->oom |= !p;
    return p;
}

static wkim_slice decode_slice_of(const json_t *v)
{
    return (wkim_slice){(const uint8_t *)json_string_value(v), json_string_length(v)};
}

static int decode_check_id(struct decoding *d, const char *key, wkim_slice id)
{
    if (!d->repaired || !id.n ||
        !memmem(id.p, id.n, WK_UNICODE_REPLACEMENT, strlen(WK_UNICODE_REPLACEMENT)))
        return WKIM_OK;
    snprintf(d->text, sizeof(d->text), "%s: invalid UTF-8 or half a surrogate pair",
             *key ? key : "body");
    return WKIM_EPROTO;
}

static int decode_get_strings(struct decoding *d, const char *key, const json_t *v,
                              struct wk_strs *out)
{
    if (!json_is_array(v))
        return decode_mismatch(d, key, v, "[]string");
    wkim_ssize size = decode_list_size(d, key, v);

    if (size < 0)
        return WKIM_ETOOBIG;
    size_t n = (size_t)size;
    wkim_slice *p = decode_memory(d, n, sizeof(*p));

    if (!p)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(v, i);

        if (json_is_string(item))
            p[i] = decode_slice_of(item);
        else if (!json_is_null(item))
            return decode_mismatch(d, key, item, "string");
        if (decode_check_id(d, key, p[i]) != WKIM_OK)
            return WKIM_EPROTO;
    }
    *out = (struct wk_strs){p, n};
    return WKIM_OK;
}

static int decode_get_bytes(struct decoding *d, const char *key, const json_t *v, wkim_slice *out)
{
    if (!json_is_string(v) && !json_is_array(v))
        return decode_mismatch(d, key, v, "[]uint8");
    size_t n = json_is_string(v) ? json_string_length(v) : json_array_size(v);
    uint8_t *p = decode_memory(d, n + 3, 1);

    if (!p)
        return WKIM_ENOMEM;
    if (json_is_string(v)) {
        wkim_ssize got = wk_base64_decode_lines(p, decode_slice_of(v));

        if (got < 0) {
            snprintf(d->text, sizeof(d->text), "illegal base64 data at input byte %lld of %s",
                     (long long)(-1 - got), key);
            return WKIM_EPROTO;
        }
        *out = (wkim_slice){p, (size_t)got};
        return WKIM_OK;
    }
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(v, i);
        json_int_t number = json_integer_value(item);

        if (json_is_null(item))
            continue;
        if (!json_is_integer(item) || number < 0 || number > 255)
            return decode_mismatch(d, key, item, "uint8");
        p[i] = (uint8_t)number;
    }
    *out = (wkim_slice){p, n};
    return WKIM_OK;
}

/* The integer v within [min, max]; JSON integers beyond int64 never come this far. */
static int decode_get_integer(struct decoding *d, const char *key, const json_t *v, int64_t min,
                              int64_t max, const char *want, int64_t *out)
{
    if (!json_is_integer(v) || json_integer_value(v) < min || json_integer_value(v) > max)
        return decode_mismatch(d, key, v, want);
    *out = json_integer_value(v);
    return WKIM_OK;
}

static int decode_get_numbers(struct decoding *d, const char *key, const json_t *v, int is_u32,
                              struct wk_numbers *out)
{
    if (!json_is_array(v))
        return decode_mismatch(d, key, v, is_u32 ? "[]uint32" : "[]int64");
    wkim_ssize size = decode_list_size(d, key, v);

    if (size < 0)
        return WKIM_ETOOBIG;
    size_t n = (size_t)size;
    int64_t *p = decode_memory(d, n, sizeof(*p));

    if (!p)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(v, i);

        if (json_is_null(item))
            continue;
        int rc = is_u32 ? decode_get_integer(d, key, item, 0, UINT32_MAX, "uint32", &p[i])
                        : decode_get_integer(d, key, item, INT64_MIN, INT64_MAX, "int64", &p[i]);

        if (rc != WKIM_OK)
            return rc;
    }
    out->u.i64 = p;
    out->n = n;
    return WKIM_OK;
}

static int decode_get_seconds(struct decoding *d, const char *key, const json_t *v, int64_t *out)
{
    double seconds = json_is_number(v) ? json_number_value(v) : -1;
    uint64_t digits;

    if (json_is_string(v) && wk_text_u64(decode_slice_of(v), &digits))
        seconds = (double)digits;
    if (seconds < 0 || seconds > UINT32_MAX)
        return decode_mismatch(d, key, v, "uint32 (seconds from now)");
    *out = (int64_t)seconds;
    *out += (double)*out < seconds;
    return WKIM_OK;
}

static int decode_get_scalar(struct decoding *d, const struct wk_field *f, const json_t *v,
                             char *to)
{
    int64_t number = 0;
    int rc;

    switch (f->kind) {
    case WK_FIELD_U8:
        rc = decode_get_integer(d, f->name, v, 0, UINT8_MAX, "uint8", &number);
        if (rc == WKIM_OK)
            *(uint8_t *)to = (uint8_t)number;
        return rc;
    case WK_FIELD_U32:
        rc = f->flags & WK_FIELD_SECONDS
                 ? decode_get_seconds(d, f->name, v, &number)
                 : decode_get_integer(d, f->name, v, 0, UINT32_MAX, "uint32", &number);
        if (rc == WKIM_OK) {
            uint32_t small = (uint32_t)number;

            memcpy(to, &small, sizeof(small));
        }
        return rc;
    case WK_FIELD_U64:
        if (wk_text_u64(wk_json_huge(v), (uint64_t *)&number))
            rc = WKIM_OK;
        else
            rc = decode_get_integer(d, f->name, v, 0, INT64_MAX, "uint64", &number);
        break;
    default: rc = decode_get_integer(d, f->name, v, INT64_MIN, INT64_MAX, "int64", &number); break;
    }
    if (rc == WKIM_OK)
        memcpy(to, &number, sizeof(number));
    return rc;
}

static int decode_get_decimal(struct decoding *d, const char *key, const json_t *v,
                              struct wk_decimal *out)
{
    if (json_is_integer(v) && json_integer_value(v) >= 0)
        out->value = (uint64_t)json_integer_value(v);
    else if (!json_is_string(v) || !wk_text_u64(decode_slice_of(v), &out->value))
        return decode_mismatch(d, key, v, "decimal uint64");
    out->present = true;
    return WKIM_OK;
}

static int decode_get_plain(struct decoding *d, const struct wk_field *f, const json_t *v, char *to)
{
    switch (f->kind) {
    case WK_FIELD_STR:
        if (!json_is_string(v))
            return decode_mismatch(d, f->name, v, "string");
        *(wkim_slice *)(void *)to = decode_slice_of(v);
        return f->flags & WK_FIELD_TEXT ? WKIM_OK : decode_check_id(d, f->name, decode_slice_of(v));
    case WK_FIELD_STRS: return decode_get_strings(d, f->name, v, (struct wk_strs *)(void *)to);
    case WK_FIELD_BYTES: return decode_get_bytes(d, f->name, v, (wkim_slice *)(void *)to);
    case WK_FIELD_DECIMAL: return decode_get_decimal(d, f->name, v, (void *)to);
    case WK_FIELD_BOOL:
        if (!json_is_boolean(v))
            return decode_mismatch(d, f->name, v, "bool");
        *(const json_t **)(void *)to = v;
        return WKIM_OK;
    case WK_FIELD_JSON:
        *(const json_t **)(void *)to = v;
        return WKIM_OK;
    case WK_FIELD_U32S:
    case WK_FIELD_I64S:
        return decode_get_numbers(d, f->name, v, f->kind == WK_FIELD_U32S,
                                  (struct wk_numbers *)(void *)to);
    default: return decode_get_scalar(d, f, v, to);
    }
}

/* Fields of an object that holds no objects. */
static int decode_get_leaf(struct decoding *d, const struct wk_field *f, const json_t *object,
                           char *out)
{
    const struct wk_field *fields = f->sub;
    const char *key;
    json_t *v;

    if (!json_is_object(object))
        return decode_mismatch(d, f->name, object, "object");
    d->parent = f->name;
    json_object_foreach((json_t *)(uintptr_t)object, key, v)
    {
        for (size_t i = 0; i < f->sub_count; i++) {
            if (json_is_null(v) || strcasecmp(key, fields[i].name) != 0)
                continue;
            int rc = decode_get_plain(d, &fields[i], v, out + fields[i].at);

            if (rc != WKIM_OK)
                return rc;
        }
    }
    d->parent = NULL;
    return WKIM_OK;
}

static int decode_get_objects(struct decoding *d, const struct wk_field *f, const json_t *v,
                              struct wk_objects *out)
{
    if (!json_is_array(v))
        return decode_mismatch(d, f->name, v, "[]object");
    wkim_ssize size = decode_list_size(d, f->name, v);

    if (size < 0)
        return WKIM_ETOOBIG;
    size_t n = (size_t)size;
    char *p = decode_memory(d, n, f->sub_size);

    if (!p)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++) {
        const json_t *item = json_array_get(v, i);

        if (json_is_null(item))
            continue;
        int rc = decode_get_leaf(d, f, item, p + i * f->sub_size);

        if (rc != WKIM_OK)
            return rc;
    }
    *out = (struct wk_objects){p, n};
    return WKIM_OK;
}

static int decode_get_field(struct decoding *d, const struct wk_field *f, const json_t *v,
                            char *out)
{
    if (json_is_null(v))
        return WKIM_OK;
    if (f->kind == WK_FIELD_OBJECT)
        return decode_get_leaf(d, f, v, out + f->at);
    if (f->kind == WK_FIELD_OBJECTS)
        return decode_get_objects(d, f, v, (struct wk_objects *)(void *)(out + f->at));
    return decode_get_plain(d, f, v, out + f->at);
}

/* 1: the text ends within a literal or number, so the body may have been cut off there. */
static int decode_ends_in_a_word(wkim_slice body)
{
    static const char *const words[] = {"true", "false", "null"};
    size_t at = body.n;

    while (at && !memchr("{}[],:\" \t\r\n", body.p[at - 1], 11))
        at--;
    wkim_slice word = {body.p + at, body.n - at};

    for (size_t i = 0; word.n && i < WK_COUNT(words); i++) {
        if (word.n < strlen(words[i]) && memcmp(word.p, words[i], word.n) == 0)
            return 1;
    }
    return word.n && (word.p[0] == '-' || (word.p[0] >= '0' && word.p[0] <= '9')) &&
           memchr("-+.eE", word.p[word.n - 1], 5);
}

/* 1: the text ends within an escape of a string. */
static int decode_ends_in_an_escape(wkim_slice body)
{
    size_t at = body.n;

    while (at && body.n - at < 3 && isxdigit(body.p[at - 1]))
        at--;
    at -= at && body.p[at - 1] == 'u' ? 1u : 0u;
    return at && body.p[at - 1] == '\\';
}

/* Names the byte that is no JSON, if it can be found from the position of the error. */
static int decode_answer_syntax(struct wk_req *r, wkim_slice body, const json_error_t *e,
                                int repaired)
{
    char text[120];

    if (wk_text_blank(body))
        return decode_answer(r, "EOF");
    if (json_error_code(e) == json_error_premature_end_of_input)
        return decode_answer(r, "unexpected EOF");
    size_t at = e->position > 0 ? (size_t)e->position - 1 : 0;

    /* The parser reports the position behind the word that it refuses, or within its last bytes. */
    if (at + 8 >= body.n && (decode_ends_in_a_word(body) || decode_ends_in_an_escape(body)))
        return decode_answer(r, "unexpected EOF");

    if (memchr(body.p, 0, body.n < 4 ? body.n : 4))
        snprintf(text, sizeof(text), "json: the body must be UTF-8, not UTF-16 or compressed");
    else if (json_error_code(e) == json_error_invalid_syntax && !repaired && at < body.n &&
             body.p[at] > 0x20 && body.p[at] < 0x7F) /* repairs move the position */
        snprintf(text, sizeof(text),
                 "invalid character '%c' looking for beginning of value (line %d, column %d)",
                 body.p[at], e->line, e->column);
    else
        snprintf(text, sizeof(text), "json: %.100s", e->text);
    return decode_answer(r, text);
}

#define AHEAD_MIN 65536 /* a longer body is parsed on another thread */

/* How the parsing of a body went. */
struct wk_parse {
    struct wk_work work;
    struct wk_req *r;
    void (*then)(struct wk_req *r);
    json_error_t error;
    int failed; /* why memory was refused, or WKIM_OK */
    int repaired;
};

static void decode_parse(struct wk_parse *p, const char *text, size_t n)
{
    p->failed = wk_json_body_parse(p->r, text, n, &p->error);
}

/* A body that the parser refuses is parsed again without what only version 2 accepts. */
static void decode_parse_body(struct wk_parse *p)
{
    const struct wk_bytes *body = &p->r->body;
    const unsigned numbers = p->r->route->decode == WK_DECODE_A_EXACT ? 0 : WK_JSON_HUGE;
    struct wk_buf mended = WK_BUF_INIT;

    if (body->n >= 3 && memcmp(body->p, "\xef\xbb\xbf", 3) == 0) /* a byte order mark */
        memset(body->p, ' ', 3);
    decode_parse(p, body->n ? body->p : "", body->n);
    if (p->r->root || p->failed != WKIM_OK || !body->n)
        return;
    const unsigned made =
        wk_json_mend(&mended, wk_slice(body->p, body->n), WK_JSON_UNICODE | numbers);
    p->repaired = (made & WK_JSON_UNICODE) != 0;
    if (mended.oom)
        p->failed = WKIM_ENOMEM;
    else if (made)
        decode_parse(p, (const char *)mended.p, mended.n);
    wk_buf_fini(&mended);
}

static void decode_on_run(struct wk_work *w)
{
    decode_parse_body((struct wk_parse *)w);
}

static void decode_on_parsed(struct wk_work *w)
{
    struct wk_req *r = ((struct wk_parse *)w)->r;

    r->away = 0;
    r->calls--;
    wk_http_thread_hold(r->thread);
    r->parse->then(r);
    wk_req_settle(r);
}

int wk_decode_ahead(struct wk_req *r, void (*then)(struct wk_req *r))
{
    struct wk_parse *p = r->body.n > AHEAD_MIN && !r->root ? wk_req_alloc(r, sizeof(*p)) : NULL;

    if (!p)
        return 0;
    p->work =
        (struct wk_work){ .thread = r->thread, .run = decode_on_run, .done = decode_on_parsed };
    p->r = r;
    p->then = then;
    r->parse = p;
    r->away = 1;
    r->calls++;
    if (wk_work_add(&r->thread->http->workers, WK_WORK_BODY, &p->work))
        return 1;
    r->away = 0;
    r->calls--;
    wk_answer_problem(r, 503, WK_JSON_TYPE, "too many long bodies wait, try again", NULL);
    return 1;
}

/* Whether the text has the name, in any case.  It searches for the name's underscore. */
static bool decode_mentions(const struct wk_bytes *body, const char *name)
{
    const size_t n = strlen(name), before = strcspn(name, "_");

    for (size_t at = 0; at + n <= body->n; at++) {
        const char *mark = memchr(body->p + at + before, '_', body->n - n - at + 1);

        if (!mark)
            break;
        at = (size_t)(mark - body->p) - before;
        if (strncasecmp(body->p + at, name, n) == 0)
            return true;
    }
    return false;
}

int wk_decode_peek(struct wk_req *r, const char *name, const json_t **out)
{
    const char *key;
    json_t *v;

    *out = NULL;
    if (!r->parse && !r->root && decode_mentions(&r->body, name)) {
        if (!(r->parse = wk_req_alloc(r, sizeof(*r->parse))))
            return WKIM_ENOMEM;
        r->parse->r = r;
        decode_parse_body(r->parse);
    }
    json_object_foreach(r->root, key, v)
    {
        if (!json_is_null(v) && strcasecmp(key, name) == 0)
            *out = v;
    }
    return r->parse && !r->root ? r->parse->failed : WKIM_OK;
}

static int decode_load(struct decoding *d)
{
    struct wk_req *r = d->r;
    struct wk_parse now = {.r = r}, *p = r->parse ? r->parse : &now;

    if (!r->parse && !r->root) /* a read that runs again has it already */
        decode_parse_body(p);
    d->repaired = p->repaired;
    if (r->root) {
        if (!p->repaired || !r->parse) /* for wk_decode_broken_body */
            wk_req_free_body(r);
        return WKIM_OK;
    }
    if (p->failed != WKIM_OK) {
        wk_answer_code(r, p->failed, NULL);
        return p->failed;
    }
    return decode_answer_syntax(r, (wkim_slice){ (const uint8_t *)r->body.p, r->body.n },
                                &p->error, p->repaired);
}

wkim_slice wk_decode_broken_body(const struct wk_req *r)
{
    return wk_slice(r->body.p, r->parse->repaired ? r->body.n : 0);
}

int wk_decode_root(struct wk_req *r)
{
    struct decoding d = {.r = r};

    if (!r->parse && (r->parse = wk_req_alloc(r, sizeof(*r->parse)))) {
        r->parse->r = r;
        if (r->body.n)
            decode_parse_body(r->parse);
        else
            decode_parse(r->parse, "{}", 2);
    }
    const int rc = r->parse ? decode_load(&d) : WKIM_ENOMEM;

    if (!r->parse)
        wk_answer_code(r, rc, NULL);
    return rc != WKIM_OK || json_is_object(r->root)
               ? rc
               : decode_answer(r, "the body must be a JSON object");
}

static int decode_finish(struct decoding *d, int rc)
{
    if (rc == WKIM_OK || d->refused)
        return rc;
    if (d->oom)
        wk_answer_code(d->r, WKIM_ENOMEM, NULL);
    else
        decode_answer(d->r, d->text);
    return rc;
}

int wk_decode_object(struct wk_req *r, const struct wk_body *body, void *out)
{
    struct decoding d = {.r = r, .type = body->type};
    const char *key;
    json_t *v;

    if (body != r->route->body) {
        wk_answer_problem(r, 500, WK_JSON_TYPE, "the row of this route names another body", NULL);
        return WKIM_EINVAL;
    }
    int rc = decode_load(&d);

    if (rc != WKIM_OK || json_is_null(r->root))
        return rc;
    if (!json_is_object(r->root)) {
        snprintf(d.text, sizeof(d.text), "json: cannot unmarshal %s into Go value of type %s",
                 decode_kind_of(r->root), body->type);
        return decode_finish(&d, WKIM_EPROTO);
    }
    json_object_foreach(r->root, key, v)
    {
        for (size_t i = 0; i < body->n && rc == WKIM_OK; i++) {
            if (strcasecmp(key, body->fields[i].name) == 0)
                rc = decode_get_field(&d, &body->fields[i], v, out);
        }
        if (rc != WKIM_OK)
            break;
    }
    return decode_finish(&d, rc);
}

int wk_decode_strings(struct wk_req *r, struct wk_strs *out, int *is_null)
{
    struct decoding d = {.r = r, .type = "[]string"};
    int rc = decode_load(&d);

    *out = (struct wk_strs){NULL, 0};
    if (rc != WKIM_OK)
        return rc;
    *is_null = json_is_null(r->root);
    if (*is_null)
        return WKIM_OK;
    if (json_is_array(r->root))
        return decode_finish(&d, decode_get_strings(&d, "", r->root, out));
    snprintf(d.text, sizeof(d.text), "json: cannot unmarshal %s into Go value of type []string",
             decode_kind_of(r->root));
    return decode_finish(&d, WKIM_EPROTO);
}

void wk_strs_drop_blank(struct wk_strs *s)
{
    size_t n = 0;

    for (size_t i = 0; i < s->n; i++) {
        if (!wk_text_blank(s->p[i]))
            s->p[n++] = s->p[i];
    }
    s->n = n;
}

int wk_strs_any_blank(const struct wk_strs *s)
{
    for (size_t i = 0; i < s->n; i++) {
        if (wk_text_blank(s->p[i]))
            return 1;
    }
    return 0;
}
