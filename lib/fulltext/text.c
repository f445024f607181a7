/* Folded text as FTS5 tokens.  A run of unspaced letters becomes overlapping pairs plus its last
 * letter.  No token contains ASCII punctuation, and so no FTS syntax.  prefixes.c says where the
 * index has the tokens of a message, which the phrases of a query must follow. */
#include "fulltext/internal.h"

#include "base/fold.h"

#define NO_TOKEN " 0" /* no token is like this, as each starts with its field's letter */
#define INNER_WORD_MAX 64

static void text_fold(struct wk_folded *out, wkim_slice text)
{
    wk_fold(out, wk_slice(text.p, text.n < FT_TEXT_MAX ? text.n : FT_TEXT_MAX));
}

static void text_free(struct wk_folded *f, struct wk_buf *out)
{
    out->oom |= f->memory.oom;
    wk_folded_fini(f);
}

static void text_put_token(struct wk_buf *out, size_t field, const struct wk_folded *f, size_t from,
                           size_t to)
{
    wk_buf_u8(out, f->letters[from].unspaced ? FT_BEFORE_PAIR : FT_BEFORE_WORD);
    wk_buf_u8(out, (uint8_t)('a' + field));
    wk_folded_put(out, f, from, to);
}

/* The tokens that start from `from` to before `to`. */
static void text_put_tokens(struct wk_buf *out, size_t field, const struct wk_folded *f,
                            size_t from, size_t to)
{
    for (size_t next; from < to; from = next) {
        next = f->letters[from].unspaced ? from + 1 : wk_folded_next(f, from, WK_EDGE_UNIT);
        text_put_token(out, field, f, from, next + (next < f->n && !f->letters[next].edge));
    }
}

void ft_terms(struct wk_buf *out, size_t field, wkim_slice text)
{
    struct wk_folded f = { 0 };

    text_fold(&f, text);
    text_put_tokens(out, field, &f, 0, f.n);
    /* Words that may start inside another come last, so that those of a phrase stay adjacent. */
    for (size_t end = f.n, i = f.n; i-- > 0;) {
        if (f.letters[i].edge == WK_EDGE_SOFT)
            text_put_token(out, field, &f, i, end - i < INNER_WORD_MAX ? end : i + INNER_WORD_MAX);
        else if (f.letters[i].edge)
            end = i;
    }
    text_free(&f, out);
}

/* The phrase for joined words, the last of which may be a beginning. */
static void text_put_words(struct wk_buf *out, size_t field, const struct wk_folded *f, size_t from,
                           size_t to)
{
    const bool whole = wk_term_is_whole(f, from, to);
    bool is_long = false;

    for (size_t at = from, next; at < to; at = next) {
        next = wk_folded_next(f, at, WK_EDGE_UNIT);
        is_long = next - at > FT_PREFIX_MAX;
        if (!is_long || at > from)
            text_put_token(out, field, f, at, is_long ? at + FT_PREFIX_MAX : next);
        if (is_long || next < to || whole)
            text_put_token(out, field, f, at, next);
    }
    wk_buf_lit(out, is_long && !whole ? "\"*" : "\"");
}

void ft_expression(struct wk_buf *out, size_t field, wkim_slice query)
{
    struct wk_folded f = { 0 };

    text_fold(&f, query);
    for (size_t from = 0, to; from < f.n; from = to) {
        to = wk_folded_next(&f, from, WK_EDGE_APART);
        wk_buf_lit(out, " \"");
        if (f.letters[from].unspaced) {
            text_put_tokens(out, field, &f, from, to - (to - from > 1));
            wk_buf_lit(out, "\"");
        } else {
            text_put_words(out, field, &f, from, to);
        }
    }
    if (!f.n)
        wk_buf_printf(out, NO_TOKEN);
    text_free(&f, out);
}

static void text_put_escaped(struct wk_buf *out, uint8_t c)
{
    static const char *const entities[256] = {
        ['<'] = "&lt;", ['>'] = "&gt;", ['&'] = "&amp;", ['"'] = "&#34;", ['\''] = "&#39;"
    };

    if (entities[c])
        wk_buf_printf(out, "%s", entities[c]);
    else
        wk_buf_u8(out, c);
}

/* Sets marked[i] for each byte of the original text that a term covers. */
static void text_mark(uint8_t *marked, const struct wk_folded *text, const struct wk_folded *query)
{
    for (size_t from = 0, to; from < query->n; from = to) {
        to = wk_folded_next(query, from, WK_EDGE_APART);
        for (size_t at = 0; (at = wk_term_find(text, at, query, from, to)) < text->n; at++) {
            const size_t start = text->letters[at].start;

            memset(marked + start, 1, text->letters[at + (to - from) - 1].end - start);
        }
    }
}

void ft_highlight(struct wk_buf *out, wkim_slice text, const wkim_slice *queries, size_t n)
{
    struct wk_folded have = { 0 }, want = { 0 };
    uint8_t *marked = wk_calloc(text.n + 1, 1);
    bool open = false;

    out->oom |= !marked;
    text_fold(&have, text);
    for (size_t i = 0; marked && i < n; i++) {
        text_fold(&want, queries[i]);
        text_mark(marked, &have, &want);
    }
    /* A tag inside a grapheme would tear an emoji apart, or a vowel sign from its letter. */
    for (size_t at = 0; marked && at < text.n;) {
        const size_t end = wk_grapheme_end(text, at);
        const bool mark = memchr(marked + at, 1, end - at) != NULL;

        if (open != mark)
            wk_buf_printf(out, "%s", open ? "</mark>" : "<mark>");
        for (open = mark; at < end; at++)
            text_put_escaped(out, text.p[at]);
    }
    if (open)
        wk_buf_printf(out, "</mark>");
    wk_free(marked);
    text_free(&have, out);
    text_free(&want, out);
}
