#include "http/jsonbuf.h"

#include "base/error.h"
#include "http/text.h"

#include <stdlib.h>
#include <string.h>

#define FIRST_CAP 512u

void wk_jsonbuf_init(struct wk_jsonbuf *b)
{
    *b = (struct wk_jsonbuf){0};
}

void wk_jsonbuf_fini(struct wk_jsonbuf *b)
{
    wk_buf_fini(&b->buf);
    b->too_long = false;
}

char *wk_jsonbuf_room(struct wk_jsonbuf *b, size_t n)
{
    if (b->max && b->n > b->max)
        b->failed = b->too_long = true;
    if (!b->failed && b->cap - b->n < n)
        b->failed = n > SIZE_MAX / 4 ||
                    wk_buf_reserve(&b->buf, n < FIRST_CAP ? FIRST_CAP : n) != WKIM_OK;
    return b->failed ? NULL : b->p + b->n;
}

void wk_jsonbuf_used(struct wk_jsonbuf *b, const char *end)
{
    b->n = (size_t)(end - b->p);
}

void wk_jsonbuf_raw(struct wk_jsonbuf *b, const char *text, size_t n)
{
    char *p = wk_jsonbuf_room(b, n);

    if (!p || n == 0)
        return;
    memcpy(p, text, n);
    b->n += n;
}

void wk_jsonbuf_lit(struct wk_jsonbuf *b, const char *text)
{
    wk_jsonbuf_raw(b, text, strlen(text));
}

void wk_jsonbuf_char(struct wk_jsonbuf *b, char c)
{
    wk_jsonbuf_raw(b, &c, 1);
}

void wk_jsonbuf_i64(struct wk_jsonbuf *b, int64_t v)
{
    char *p = wk_jsonbuf_room(b, WK_JSON_I64_MAX);

    if (p)
        wk_jsonbuf_used(b, wk_json_put_i64(p, v));
}

void wk_jsonbuf_u64(struct wk_jsonbuf *b, uint64_t v)
{
    char *p = wk_jsonbuf_room(b, WK_JSON_I64_MAX);

    if (p)
        wk_jsonbuf_used(b, wk_json_put_u64(p, v));
}

void wk_jsonbuf_str(struct wk_jsonbuf *b, wkim_slice s)
{
    char *p = wk_jsonbuf_room(b, WK_JSON_STR_MAX(s.n));

    if (p)
        wk_jsonbuf_used(b, wk_json_put_str(p, s));
}

void wk_jsonbuf_cstr(struct wk_jsonbuf *b, const char *s)
{
    wk_jsonbuf_str(b, (wkim_slice){(const uint8_t *)s, strlen(s)});
}

void wk_jsonbuf_lit_u64(struct wk_jsonbuf *b, const char *before, uint64_t v)
{
    wk_jsonbuf_lit(b, before);
    wk_jsonbuf_u64(b, v);
}

static void jsonbuf_member(struct wk_jsonbuf *b, const char *name)
{
    wk_jsonbuf_lit(b, ",\"");
    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_lit(b, "\":");
}

void wk_jsonbuf_time(struct wk_jsonbuf *b, const char *prefix, uint64_t unix_ms)
{
    char text[40];

    wk_text_time(unix_ms * 1000000u, text);
    wk_jsonbuf_lit(b, prefix);
    wk_jsonbuf_cstr(b, text);
}

void wk_jsonbuf_member_u64(struct wk_jsonbuf *b, const char *name, uint64_t v)
{
    jsonbuf_member(b, name);
    wk_jsonbuf_u64(b, v);
}

void wk_jsonbuf_member_cstr(struct wk_jsonbuf *b, const char *name, const char *v)
{
    jsonbuf_member(b, name);
    wk_jsonbuf_cstr(b, v);
}

void wk_jsonbuf_chop(struct wk_jsonbuf *b, char c)
{
    if (b->n && b->p[b->n - 1] == c)
        b->n--;
}

char *wk_json_put_u64(char *p, uint64_t v)
{
    char tmp[WK_JSON_I64_MAX];
    size_t i = sizeof(tmp);

    do {
        tmp[--i] = (char)('0' + v % 10);
        v /= 10;
    } while (v);
    memcpy(p, tmp + i, sizeof(tmp) - i);
    return p + (sizeof(tmp) - i);
}

char *wk_json_put_i64(char *p, int64_t v)
{
    if (v >= 0)
        return wk_json_put_u64(p, (uint64_t)v);
    *p++ = '-';
    return wk_json_put_u64(p, (uint64_t)0 - (uint64_t)v);
}
