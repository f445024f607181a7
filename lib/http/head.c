#include "http/head.h"

#include "http/text.h"

#include <string.h>
#include <strings.h>

#define LENGTH_DIGITS_MAX 18
#define CHUNK_LINE_MAX 4096 /* of the size of a chunk with its extensions; of all trailers */

size_t wk_head_end(const uint8_t *p, size_t n, size_t *seen)
{
    /* The empty line may have begun before the last look ended, so it goes back three bytes. */
    size_t at = *seen > 3 ? *seen - 3 : 0;

    while (at < n) {
        const uint8_t *end = memchr(p + at, '\n', n - at);

        if (!end)
            break;
        at = (size_t)(end - p) + 1;
        if (at < n && p[at] == '\n')
            return at + 1;
        if (at + 1 < n && p[at] == '\r' && p[at + 1] == '\n')
            return at + 2;
    }
    *seen = n;
    return 0;
}

int wk_head_same(wkim_slice s, const char *word)
{
    return strlen(word) == s.n && (s.n == 0 || strncasecmp((const char *)s.p, word, s.n) == 0);
}

int wk_head_is_get(const struct wk_head *h)
{
    return wk_text_equal(h->method, "GET") || wk_text_equal(h->method, "HEAD");
}

static wkim_slice head_trim(wkim_slice s)
{
    while (s.n && (s.p[0] == ' ' || s.p[0] == '\t')) {
        s.p++;
        s.n--;
    }
    while (s.n && (s.p[s.n - 1] == ' ' || s.p[s.n - 1] == '\t'))
        s.n--;
    return s;
}

enum { END_LF = 1, END_CR_LF = 2 };

/* The next line without its end, taken from *text; 0: there is none.  *ends collects how lines
 * end. */
static int head_next_line(wkim_slice *text, wkim_slice *line, int *ends)
{
    const uint8_t *end = text->n ? memchr(text->p, '\n', text->n) : NULL;

    if (!end)
        return 0;
    *line = (wkim_slice){text->p, (size_t)(end - text->p)};
    text->n -= line->n + 1;
    text->p = end + 1;
    int cr = line->n && line->p[line->n - 1] == '\r';

    line->n -= (size_t)cr;
    *ends |= cr ? END_CR_LF : END_LF;
    return 1;
}

static int head_is_name_byte(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c && strchr("!#$%&'*+-.^_`|~", c));
}

static int head_is_name(wkim_slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if (!head_is_name_byte(s.p[i]))
            return 0;
    }
    return s.n > 0;
}

static int head_has_control(wkim_slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        if ((s.p[i] < 0x20 && s.p[i] != '\t') || s.p[i] == 0x7F)
            return 1;
    }
    return 0;
}

/* "/path?query#fragment", "http://host/path" as proxies are asked, or "*". */
static int head_parse_target(struct wk_head *h, wkim_slice target)
{
    wkim_slice left, right;

    if (target.n > 7 && strncasecmp((const char *)target.p, "http://", 7) == 0) {
        const uint8_t *path = memchr(target.p + 7, '/', target.n - 7);

        target = path ? (wkim_slice){path, target.n - (size_t)(path - target.p)}
                      : wk_text_slice("/");
    }
    if (wk_text_split(target, '#', &left, &right))
        target = left;
    h->path = target;
    if (wk_text_split(target, '?', &left, &right)) {
        h->path = left;
        h->query = right;
    }
    return (h->path.n && h->path.p[0] == '/') || wk_text_equal(target, "*");
}

static int head_parse_first_line(struct wk_head *h, wkim_slice line)
{
    wkim_slice target, version;

    if (head_has_control(line) || !wk_text_split(line, ' ', &h->method, &target) ||
        !head_is_name(h->method) || !wk_text_split(target, ' ', &target, &version) ||
        version.n != 8 || memcmp(version.p, "HTTP/", 5) != 0 || !head_parse_target(h, target))
        return 400;
    if (version.p[5] != '1' || version.p[6] != '.' || version.p[7] < '0' || version.p[7] > '9')
        return 505;
    h->minor = (uint8_t)(version.p[7] - '0');
    h->keep_alive = h->minor > 0;
    return 0;
}

static int head_parse_length(wkim_slice value, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < value.n; i++) {
        if (value.p[i] < '0' || value.p[i] > '9')
            return 0;
        *out = *out * 10 + (uint64_t)(value.p[i] - '0');
    }
    return value.n > 0 && value.n <= LENGTH_DIGITS_MAX;
}

static void head_parse_connection(struct wk_head *h, wkim_slice value)
{
    while (value.n) {
        wkim_slice word = value, rest = {NULL, 0};

        wk_text_split(value, ',', &word, &rest);
        value = rest;
        if (wk_head_same(head_trim(word), "close"))
            h->keep_alive = 0;
        else if (h->minor == 0 && wk_head_same(head_trim(word), "keep-alive"))
            h->keep_alive = 1;
    }
}

struct fields { /* seen so far */
    int lengths, hosts;
};

/* Notes what the field says about the body and the connection.  0, or the HTTP status that refuses
 * the request. */
static int head_parse_field(struct wk_head *h, wkim_slice name, wkim_slice value, struct fields *f)
{
    uint64_t length;

    if (wk_head_same(name, "Content-Length")) {
        if (!head_parse_length(value, &length) || (f->lengths && length != h->length))
            return 400;
        h->length = length;
        f->lengths = 1;
    } else if (wk_head_same(name, "Transfer-Encoding")) {
        if (h->chunked || h->minor == 0)
            return 400;
        if (!wk_head_same(value, "chunked"))
            return 501;
        h->chunked = 1;
    } else if (wk_head_same(name, "Expect") && value.n) {
        if (!wk_head_same(value, "100-continue"))
            return 417;
        h->wants_continue = h->minor > 0;
    } else if (wk_head_same(name, "Connection")) {
        head_parse_connection(h, value);
    } else if (wk_head_same(name, "Host") && f->hosts++) {
        return 400;
    }
    return 0;
}

int wk_head_parse(struct wk_head *h, wkim_slice text)
{
    wkim_slice line, name, value;
    struct fields seen = {0, 0};
    int ends = 0;

    *h = (struct wk_head){0};
    int rc = head_next_line(&text, &line, &ends) ? head_parse_first_line(h, line) : 400;

    h->fields = text;
    while (rc == 0 && head_next_line(&text, &line, &ends) && line.n) {
        /* A line that begins with a blank used to continue the line before.  It is refused, because
         * it has no valid name. */
        if (!wk_text_split(line, ':', &name, &value) || !head_is_name(name) ||
            head_has_control(value))
            return 400;
        rc = head_parse_field(h, name, head_trim(value), &seen);
    }
    if (rc == 0 && ((seen.lengths && h->chunked) || ends == (END_LF | END_CR_LF)))
        return 400;
    return rc;
}

wkim_slice wk_head_field(const struct wk_head *h, const char *name)
{
    wkim_slice text = h->fields, line, left, value;
    int ends = 0;

    while (head_next_line(&text, &line, &ends) && line.n) {
        if (wk_text_split(line, ':', &left, &value) && wk_head_same(left, name))
            return head_trim(value);
    }
    return (wkim_slice){NULL, 0};
}

/* ---- chunked bodies -------------------------------------------------------------------------- */

enum { SIZE, SIZE_DIGITS, EXTENSION, SIZE_END, DATA, DATA_CR, DATA_END, TRAILER, TRAILER_CR,
       TRAILER_LINE, TRAILER_LINE_CR, DONE };

static int head_digit_of(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* The line with the size of a chunk: the next state, -1 when it is none. */
static int head_size_byte(struct wk_chunked *c, uint8_t b)
{
    int digit = head_digit_of(b);

    if (c->state == SIZE_END)
        return b != '\n' ? -1 : c->left ? DATA : TRAILER;
    if (c->state == EXTENSION)
        return b == '\r' ? SIZE_END : b == '\n' ? -1 : EXTENSION;
    if (digit >= 0) {
        if (c->left >> 56)
            return -1;
        c->left = c->left << 4 | (uint64_t)digit;
        return SIZE_DIGITS;
    }
    if (c->state == SIZE)
        return -1;
    return b == '\r' ? SIZE_END : b == ';' || b == ' ' || b == '\t' ? EXTENSION : -1;
}

/* Reads a byte between pieces of data.  The next state, or -1 when the byte is not allowed
 * there. */
static int head_framing_byte(struct wk_chunked *c, uint8_t b)
{
    switch (c->state) {
    case DATA_CR:
        return b == '\r' ? DATA_END : -1;
    case DATA_END:
        c->line = 0;
        return b == '\n' ? SIZE : -1;
    case TRAILER: /* at the beginning of a line; an empty one is the end */
        return b == '\n' ? -1 : b == '\r' ? TRAILER_CR : TRAILER_LINE;
    case TRAILER_CR:
        return b == '\n' ? DONE : -1;
    case TRAILER_LINE:
        return b == '\n' ? -1 : b == '\r' ? TRAILER_LINE_CR : TRAILER_LINE;
    case TRAILER_LINE_CR:
        return b == '\n' ? TRAILER : -1;
    default: return head_size_byte(c, b);
    }
}

enum wk_chunked_step wk_chunked_next(struct wk_chunked *c, wkim_slice *in, wkim_slice *data)
{
    while (in->n && c->state != DONE) {
        if (c->state == DATA) {
            size_t n = c->left < in->n ? (size_t)c->left : in->n;

            *data = (wkim_slice){in->p, n};
            in->p += n;
            in->n -= n;
            c->left -= n;
            if (c->left == 0)
                c->state = DATA_CR;
            return WK_CHUNKED_DATA;
        }
        int next = head_framing_byte(c, in->p[0]);

        if (next < 0 || ++c->line > CHUNK_LINE_MAX)
            return WK_CHUNKED_BAD;
        c->state = (uint8_t)next;
        in->p++;
        in->n--;
    }
    return c->state == DONE ? WK_CHUNKED_END : WK_CHUNKED_MORE;
}

int wk_head_may_check_health(const struct wk_head *h)
{
    return wk_head_is_get(h) || (wk_text_equal(h->method, "OPTIONS") &&
                                 !wk_head_field(h, "Access-Control-Request-Method").p);
}

wkim_slice wk_head_first_item(const struct wk_head *h, const char *name)
{
    wkim_slice value = wk_head_field(h, name), first, rest;

    if (wk_text_split(value, ',', &first, &rest))
        value = first;
    return value.n ? wk_text_trim(value) : wk_text_slice("");
}
