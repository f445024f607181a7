#include "http/decode.h"

#include "http/answer.h"
#include "http/json_body.h"
#include "http/route.h"
#include "http/text.h"
#include "base/error.h"
#include "base/json.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

const struct wk_body wk_body_none = {NULL, NULL, 0};
const struct wk_body wk_body_texts = {"[]string", NULL, 0};

#define BAD_FORMAT "数据格式有误！"

bool wk_decode_speaks_go(const struct wk_req *r)
{
    return wk_req_has_dialect(r) && r->route->decode != WK_DECODE_A_CODED;
}

int wk_decode_refuse(struct wk_req *r, const char *text)
{
    char wrapped[360];
    const char *detail = NULL;
    int decode = r->route->decode;
    const bool is_text = decode >= WK_DECODE_B && !wk_req_options(r)->preset[WK_PRESET_WUKONGIM3];
    const char *type = is_text ? WK_TEXT_TYPE : WK_JSON_TYPE;

    if (decode == WK_DECODE_A_FIXED || decode == WK_DECODE_B_FIXED) {
        detail = text;
        text = BAD_FORMAT;
    } else if (decode == WK_DECODE_A_WRAP) {
        snprintf(wrapped, sizeof(wrapped), "%s: %s", BAD_FORMAT, text);
        text = wrapped;
    }
    wk_answer_problem(r, 400, type, text, detail);
    return WKIM_EPROTO;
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

const struct wk_field *wk_field_find(const struct wk_field *fields, size_t n, const char *name)
{
    const int first = name[0] | 0x20;

    for (const struct wk_field *f = fields; f < fields + n; f++) {
        if (f->name[0] == first && strcasecmp(f->name, name) == 0)
            return f;
    }
    return NULL;
}

const json_t *wk_decode_member(const json_t *object, const char *name)
{
    const json_t *found = NULL;
    const char *key;
    json_t *v;

    json_object_foreach((json_t *)(uintptr_t)object, key, v)
    {
        if (!json_is_null(v) && strcasecmp(key, name) == 0)
            found = v;
    }
    return found;
}

/* Returns NULL after answering. */
static void *decode_memory(struct wk_req *r, size_t count, size_t size)
{
    void *p = count && size > SIZE_MAX / count ? NULL : wk_req_alloc(r, count ? count * size : 1);

    if (!p)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    return p;
}

static int decode_get_strings(struct wk_req *r, const json_t *v, struct wk_strs *out)
{
    out->n = json_array_size(v);
    out->p = decode_memory(r, out->n, sizeof(*out->p));
    for (size_t i = 0; out->p && i < out->n; i++)
        out->p[i] = wk_decode_text(json_array_get(v, i));
    return out->p ? WKIM_OK : WKIM_ENOMEM;
}

static int decode_refuse_base64(struct wk_req *r, const char *name, long long at)
{
    char text[120];

    if (wk_decode_speaks_go(r)) {
        snprintf(text, sizeof(text), "illegal base64 data at input byte %lld of %s", at, name);
        return wk_decode_refuse(r, text);
    }
    snprintf(text, sizeof(text), "%s must be base64 with padding, but byte %lld is not", name, at);
    wk_answer_invalid(r, name, text);
    return WKIM_EPROTO;
}

static int decode_get_bytes(struct wk_req *r, const char *key, const json_t *v, wkim_slice *out)
{
    size_t n = json_is_string(v) ? json_string_length(v) : json_array_size(v);
    uint8_t *p = decode_memory(r, n + 3, 1);

    if (!p)
        return WKIM_ENOMEM;
    if (json_is_string(v)) {
        wkim_ssize got = wk_base64_decode_lines(p, wk_decode_text(v));

        if (got < 0)
            return decode_refuse_base64(r, key, -1 - got);
        n = (size_t)got;
    }
    for (size_t i = 0; i < json_array_size(v); i++)
        p[i] = (uint8_t)json_integer_value(json_array_get(v, i));
    *out = (wkim_slice){p, n};
    return WKIM_OK;
}

static int decode_get_numbers(struct wk_req *r, const json_t *v, struct wk_numbers *out)
{
    out->n = json_array_size(v);
    out->u.i64 = decode_memory(r, out->n, sizeof(*out->u.i64));
    for (size_t i = 0; out->u.i64 && i < out->n; i++)
        out->u.i64[i] = json_integer_value(json_array_get(v, i));
    return out->u.i64 ? WKIM_OK : WKIM_ENOMEM;
}

bool wk_decode_number(const struct wk_field *f, const json_t *v, uint64_t *out)
{
    const bool in_seconds = f->flags & WK_FIELD_SECONDS;

    if (json_is_integer(v)) {
        *out = (uint64_t)json_integer_value(v);
        return json_integer_value(v) >= 0 || f->kind == WK_FIELD_I64;
    }
    if (json_is_string(v))
        return (in_seconds || f->kind == WK_FIELD_DECIMAL) && wk_text_u64(wk_decode_text(v), out);
    if (!json_is_real(v))
        return f->kind == WK_FIELD_U64 && wk_text_u64(wk_json_huge(v), out);
    const double seconds = json_real_value(v);

    if (!in_seconds || seconds < 0 || seconds > UINT32_MAX)
        return false;
    *out = (uint64_t)seconds;
    *out += (double)*out < seconds;
    return true;
}

static void decode_get_number(const struct wk_field *f, const json_t *v, void *to)
{
    uint64_t number = 0;

    (void)wk_decode_number(f, v, &number);
    if (f->kind == WK_FIELD_U8)
        *(uint8_t *)to = (uint8_t)number;
    else if (f->kind == WK_FIELD_U32)
        *(uint32_t *)to = (uint32_t)number;
    else if (f->kind == WK_FIELD_DECIMAL)
        *(struct wk_decimal *)to = (struct wk_decimal){number, true};
    else
        *(uint64_t *)to = number;
}

static int decode_get_object(struct wk_req *r, const struct wk_field *fields, size_t n,
                             const json_t *object, char *out);

static int decode_get_objects(struct wk_req *r, const struct wk_field *f, const json_t *v,
                              struct wk_objects *out)
{
    out->n = json_array_size(v);
    out->p = decode_memory(r, out->n, f->sub_size);
    int rc = out->p ? WKIM_OK : WKIM_ENOMEM;

    for (size_t i = 0; rc == WKIM_OK && i < out->n; i++)
        rc = decode_get_object(r, f->sub, f->sub_count, json_array_get(v, i),
                               (char *)out->p + i * f->sub_size);
    return rc;
}

static int decode_get_field(struct wk_req *r, const struct wk_field *f, const json_t *v, void *to)
{
    switch (f->kind) {
    case WK_FIELD_STR:
        *(wkim_slice *)to = wk_decode_text(v);
        return WKIM_OK;
    case WK_FIELD_STRS: return decode_get_strings(r, v, to);
    case WK_FIELD_BYTES: return decode_get_bytes(r, f->name, v, to);
    case WK_FIELD_BOOL:
    case WK_FIELD_JSON:
        *(const json_t **)to = v;
        return WKIM_OK;
    case WK_FIELD_U32S:
    case WK_FIELD_I64S: return decode_get_numbers(r, v, to);
    case WK_FIELD_OBJECT: return decode_get_object(r, f->sub, f->sub_count, v, to);
    case WK_FIELD_OBJECTS: return decode_get_objects(r, f, v, to);
    default:
        decode_get_number(f, v, to);
        return WKIM_OK;
    }
}

static int decode_get_object(struct wk_req *r, const struct wk_field *fields, size_t n,
                             const json_t *object, char *out)
{
    const char *key;
    json_t *v;

    json_object_foreach((json_t *)(uintptr_t)object, key, v)
    {
        const struct wk_field *f = json_is_null(v) ? NULL : wk_field_find(fields, n, key);
        const int rc = f ? decode_get_field(r, f, v, out + f->at) : WKIM_OK;

        if (rc != WKIM_OK)
            return rc;
    }
    return WKIM_OK;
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

static bool decode_is_wide(wkim_slice body)
{
    return body.n && memchr(body.p, 0, body.n < 4 ? body.n : 4);
}

static int decode_refuse_syntax(struct wk_req *r, wkim_slice body, const json_error_t *e)
{
    char text[260] = "the body must be UTF-8, not UTF-16 or compressed";

    if (!decode_is_wide(body))
        snprintf(text, sizeof(text), "the body is not valid JSON: %s (line %d, column %d)", e->text,
                 e->line, e->column);
    wk_answer_invalid(r, NULL, text);
    return WKIM_EPROTO;
}

/* The same in Go's words.  It names the byte that is no JSON, if the error's position shows it. */
static int decode_answer_syntax(struct wk_req *r, wkim_slice body, const json_error_t *e,
                                int repaired)
{
    char text[120];

    if (wk_text_blank(body))
        return wk_decode_refuse(r, "EOF");
    if (json_error_code(e) == json_error_premature_end_of_input)
        return wk_decode_refuse(r, "unexpected EOF");
    size_t at = e->position > 0 ? (size_t)e->position - 1 : 0;

    /* The parser reports the position behind the word that it refuses, or within its last bytes. */
    if (at + 8 >= body.n && (decode_ends_in_a_word(body) || decode_ends_in_an_escape(body)))
        return wk_decode_refuse(r, "unexpected EOF");

    if (decode_is_wide(body))
        snprintf(text, sizeof(text), "json: the body must be UTF-8, not UTF-16 or compressed");
    else if (json_error_code(e) == json_error_invalid_syntax && !repaired && at < body.n &&
             body.p[at] > 0x20 && body.p[at] < 0x7F) /* repairs move the position */
        snprintf(text, sizeof(text),
                 "invalid character '%c' looking for beginning of value (line %d, column %d)",
                 body.p[at], e->line, e->column);
    else
        snprintf(text, sizeof(text), "json: %.100s", e->text);
    return wk_decode_refuse(r, text);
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

int wk_decode_parse(struct wk_req *r, bool may_be_empty)
{
    if (!r->parse) {
        if (!(r->parse = decode_memory(r, 1, sizeof(*r->parse))))
            return WKIM_ENOMEM;
        r->parse->r = r;
        if (may_be_empty && !r->body.n)
            decode_parse(r->parse, "{}", 2);
        else
            decode_parse_body(r->parse);
    }
    const struct wk_parse *p = r->parse;
    const wkim_slice body = wk_slice(r->body.p, r->body.n);

    if (r->root) {
        /* The text stays for wk_decode_broken_body, and for a handler that passes it on. */
        if (body.n && !p->repaired && r->route->decode != WK_DECODE_NONE)
            wk_req_free_body(r);
        return WKIM_OK;
    }
    if (p->failed != WKIM_OK) {
        wk_answer_code(r, p->failed, NULL);
        return p->failed;
    }
    return wk_decode_speaks_go(r) ? decode_answer_syntax(r, body, &p->error, p->repaired)
                                  : decode_refuse_syntax(r, body, &p->error);
}

wkim_slice wk_decode_broken_body(const struct wk_req *r)
{
    return wk_slice(r->body.p, r->parse->repaired ? r->body.n : 0);
}

int wk_decode_root(struct wk_req *r)
{
    const int rc = wk_decode_parse(r, true);

    if (rc != WKIM_OK || json_is_object(r->root))
        return rc;
    wk_answer_invalid(r, NULL, "the body must be a JSON object");
    return WKIM_EPROTO;
}

int wk_decode_object(struct wk_req *r, const struct wk_body *body, void *out)
{
    WK_ASSERT(r->root && body == r->route->body);
    return decode_get_object(r, body->fields, body->n, r->root, out);
}

int wk_decode_strings(struct wk_req *r, struct wk_strs *out, int *is_null)
{
    WK_ASSERT(r->root);
    *is_null = json_is_null(r->root);
    return decode_get_strings(r, r->root, out);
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
