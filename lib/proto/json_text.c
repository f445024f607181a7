#include "proto/json_text.h"
#include <errno.h>
#include <stdlib.h>
#include "base/cursor.h"
#include "base/error.h"
#include "base/limits.h"

#define CUT_BYTES_MIN 4096 /* up to this size the parser judges payloads that are not plain ASCII */

static uint8_t text_lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 32) : c;
}

bool wk_json_key_eq(wkim_slice key, const char *name)
{
    if (key.n != strlen(name))
        return false;
    for (size_t i = 0; i < key.n; i++)
        if (text_lower(key.p[i]) != text_lower((uint8_t)name[i]))
            return false;
    return true;
}

bool wk_json_name_eq(const char *key, const char *name)
{
    for (; text_lower((uint8_t)*key) == text_lower((uint8_t)*name); key++, name++)
        if (!*key)
            return true;
    return false;
}

/* Reading position in the text, and a writer that only counts while out == NULL. */
struct pass {
    const uint8_t *p, *end;
    uint8_t *out;
    size_t n;
    bool changed;
    wkim_slice cut; /* a string that is replaced by ""; n = 0: none */
};

static void text_put(struct pass *s, const void *p, size_t n)
{
    if (s->out)
        memcpy(s->out + s->n, p, n);
    s->n += n;
}

static void text_take(struct pass *s, size_t n)
{
    text_put(s, s->p, n);
    s->p += n;
}

static void text_replace(struct pass *s, size_t n, const char *text)
{
    text_put(s, text, strlen(text));
    s->p += n;
    s->changed = true;
}

static bool text_is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Value of the four hex digits after "\u" at p, or -1. */
static int text_unit(const uint8_t *p, const uint8_t *end)
{
    if (end - p < 6 || p[0] != '\\' || p[1] != 'u')
        return -1;
    int v = 0;
    for (int i = 2; i < 6; i++) {
        const uint8_t c = text_lower(p[i]);
        if (c >= '0' && c <= '9')
            v = v << 4 | (c - '0');
        else if (c >= 'a' && c <= 'f')
            v = v << 4 | (c - 'a' + 10);
        else
            return -1;
    }
    return v;
}

static void text_pass_escape(struct pass *s)
{
    const int v = text_unit(s->p, s->end);
    if (v < 0xd800 || v > 0xdfff) {
        text_take(s, s->end - s->p >= 2 ? 2 : 1);
        return;
    }
    const int low = v < 0xdc00 ? text_unit(s->p + 6, s->end) : -1;
    if (low >= 0xdc00 && low <= 0xdfff)
        text_take(s, 12);
    else
        text_replace(s, 6, "\\ufffd");
}

/* s->p is at the opening quote; afterwards behind the closing one. */
static void text_pass_string(struct pass *s)
{
    text_take(s, 1);
    while (s->p < s->end && *s->p != '"') {
        if (*s->p >= ' ' && *s->p < 0x80)
            text_take(s, wk_json_run(s->p, (size_t)(s->end - s->p), true));
        if (s->p == s->end || *s->p == '"')
            break;
        if (*s->p == '\\') {
            text_pass_escape(s);
            continue;
        }
        const size_t len = wk_utf8_length(s->p, (size_t)(s->end - s->p));
        if (len)
            text_take(s, len);
        else
            text_replace(s, 1, "\xef\xbf\xbd");
    }
    if (s->p < s->end)
        text_take(s, 1);
}

static bool text_digits(const uint8_t **p, const uint8_t *end)
{
    const uint8_t *start = *p;
    while (*p < end && **p >= '0' && **p <= '9')
        (*p)++;
    return *p > start;
}

/* Well-formed number that the int64 type cannot hold: the parser would refuse it or lose digits. */
static bool text_number_needs_replacing(const uint8_t *p, const uint8_t *end)
{
    const uint8_t *start = p;
    if (p < end && *p == '-')
        p++;
    const uint8_t *first = p;
    if (!text_digits(&p, end) || (*first == '0' && p - first > 1))
        return false;
    if (p == end) {
        char text[24];
        const size_t n = (size_t)(end - start);
        if (n >= sizeof(text))
            return true;
        memcpy(text, start, n);
        text[n] = '\0';
        errno = 0;
        (void)strtoll(text, NULL, 10);
        return errno == ERANGE;
    }
    if (*p == '.') {
        p++;
        if (!text_digits(&p, end))
            return false;
    }
    if (p < end && (*p == 'e' || *p == 'E')) {
        p++;
        if (p < end && (*p == '+' || *p == '-'))
            p++;
        if (!text_digits(&p, end))
            return false;
    }
    return p == end;
}

static void text_pass_number(struct pass *s)
{
    const uint8_t *e = s->p;
    while (e < s->end && ((*e >= '0' && *e <= '9') || *e == '-' || *e == '+' || *e == '.' ||
                          *e == 'e' || *e == 'E'))
        e++;
    if (text_number_needs_replacing(s->p, e))
        text_replace(s, (size_t)(e - s->p), "0.5");
    else
        text_take(s, (size_t)(e - s->p));
}

/* Finds params.payload.  Only keys on the first two levels matter. */
struct finder {
    unsigned depth;
    bool in_params;
    bool escaped_key; /* it may be another spelling of "params" or "payload" */
    const uint8_t *start; /* of the payload while it is being read, or NULL */
    wkim_slice payload;
};

static void text_finder_key(struct finder *f, wkim_slice key, const struct pass *s)
{
    const uint8_t *p = s->p;
    while (p < s->end && text_is_blank(*p))
        p++;
    if (p == s->end || *p != ':')
        return;
    f->escaped_key |= memchr(key.p, '\\', key.n) != NULL;
    if (f->depth == 1)
        f->in_params = wk_json_key_eq(key, "params");
    else if (f->depth == 2 && f->in_params && wk_json_key_eq(key, "payload"))
        f->start = p + 1;
}

static void text_finder_value_end(struct finder *f, const uint8_t *end)
{
    if (!f->start || f->depth != 2)
        return;
    while (f->start < end && text_is_blank(*f->start))
        f->start++;
    while (end > f->start && text_is_blank(end[-1]))
        end--;
    f->payload = wk_slice(f->start, (size_t)(end - f->start));
    f->start = NULL;
}

static void text_repair_pass(struct pass *s, struct finder *f)
{
    /* The loop stops after as many tokens as bytes may be parsed; the caller then refuses the
     * text. */
    for (size_t tokens = 0; s->p < s->end && tokens <= WK_JSON_PARSED_BYTES_MAX; tokens++) {
        const uint8_t c = *s->p;
        if (s->cut.n && s->p == s->cut.p) {
            text_put(s, "\"\"", 2);
            s->p += s->cut.n;
            continue;
        }
        if (c == '"') {
            const uint8_t *start = s->p + 1;
            text_pass_string(s);
            if (f->depth <= 2 && s->p > start)
                text_finder_key(f, wk_slice(start, (size_t)(s->p - 1 - start)), s);
            continue;
        }
        if (c == '-' || (c >= '0' && c <= '9')) {
            text_pass_number(s);
            continue;
        }
        if (c == ',' || c == '}' || c == ']')
            text_finder_value_end(f, s->p);
        if (c == '{' || c == '[')
            f->depth++;
        else if ((c == '}' || c == ']') && f->depth)
            f->depth--;
        text_take(s, 1);
    }
}

/* The parser is slow on strings, and the payload is most of a message. */
static bool text_is_cut(const struct finder *f)
{
    const wkim_slice p = f->payload;

    if (p.n <= 2 || p.p[0] != '"')
        return false;
    return p.n > CUT_BYTES_MIN ||
           (!f->escaped_key && wk_json_run(p.p + 1, p.n - 2, true) == p.n - 2);
}

/* Copies an object that needs no repair, but for the inside of its payload. */
static int text_cut(struct wk_json_text *t, struct wk_arena *arena)
{
    const size_t head = (size_t)(t->payload.p - t->text.p) + 1, inside = t->payload.n - 2;
    const size_t n = t->text.n - inside;
    uint8_t *copy = wk_arena_alloc(arena, n);

    if (!copy)
        return WKIM_ENOMEM;
    memcpy(copy, t->text.p, head);
    memcpy(copy + head, t->text.p + head + inside, n - head);
    t->text = wk_slice(copy, n);
    return WKIM_OK;
}

int wk_json_repair(struct wk_json_text *out, wkim_slice object, struct wk_arena *arena)
{
    struct pass s = { .p = object.p, .end = object.p + object.n };
    struct finder f = { 0 };
    text_repair_pass(&s, &f);
    if (s.p < s.end)
        return WKIM_ETOOBIG;
    out->text = object;
    out->payload = f.payload;
    out->cut = text_is_cut(&f);
    if (object.n - (out->cut ? f.payload.n : 0) > WK_JSON_PARSED_BYTES_MAX)
        return WKIM_ETOOBIG; /* the parser takes up to 0.2 us for a byte */
    if (!s.changed)
        return out->cut ? text_cut(out, arena) : WKIM_OK;
    const struct pass again = { .p = object.p, .end = object.p + object.n,
                                .cut = out->cut ? f.payload : wk_slice(NULL, 0) };
    if (out->cut) {
        s = again;
        f = (struct finder){ 0 };
        text_repair_pass(&s, &f);
    }
    struct pass copy = again;
    copy.out = wk_arena_alloc(arena, s.n);
    if (!copy.out)
        return WKIM_ENOMEM;
    f = (struct finder){ 0 };
    text_repair_pass(&copy, &f);
    WK_ASSERT(copy.n == s.n);
    out->text = wk_slice(copy.out, copy.n);
    return WKIM_OK;
}

static void text_compact_pass(struct pass *s)
{
    while (s->p < s->end) {
        if (*s->p == '"')
            text_pass_string(s);
        else if (text_is_blank(*s->p))
            s->p++;
        else
            text_take(s, 1);
    }
}

int wk_json_compact(wkim_slice *out, wkim_slice raw, struct wk_arena *arena)
{
    struct pass count = { .p = raw.p, .end = raw.p + raw.n };
    text_compact_pass(&count);
    struct pass s = { .p = raw.p, .end = raw.p + raw.n, .out = wk_arena_alloc(arena, count.n) };
    if (!s.out)
        return WKIM_ENOMEM;
    text_compact_pass(&s);
    *out = wk_slice(s.out, s.n);
    return WKIM_OK;
}

int wk_json_ascii(wkim_slice *out, wkim_slice raw, struct wk_arena *arena)
{
    const uint8_t *p = raw.p + 1, *end = raw.p + raw.n - 1;
    uint8_t *to = wk_arena_alloc(arena, raw.n);
    size_t n = 0;

    if (!to)
        return WKIM_ENOMEM;
    while (p < end) {
        const uint8_t *run = memchr(p, '\\', (size_t)(end - p));
        const size_t plain = (size_t)((run ? run : end) - p);
        memcpy(to + n, p, plain);
        n += plain;
        p += plain;
        if (!run)
            break;
        const int v = text_unit(p, end);
        if (v >= 0x80 || p + 1 == end || (v < 0 && !strchr("nr/", p[1])))
            return WKIM_EPROTO;
        to[n++] = (uint8_t)(v >= 0 ? v : p[1] == '/' ? '/' : '\n');
        p += v >= 0 ? 6 : 2;
    }
    *out = wk_slice(to, n);
    return WKIM_OK;
}
