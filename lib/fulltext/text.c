/* A run of a script without spaces becomes overlapping pairs plus its last character; the index
 * also gets its other characters.  SQLite's unicode61 splits and folds the rest.  No token contains
 * ASCII punctuation, and so no FTS syntax. */
#include "fulltext/internal.h"

enum token_kind { WORD, FIRST_PAIR, NEXT_PAIR, LAST_CHARACTER, ONLY_CHARACTER };

struct token {
    enum token_kind kind;
    size_t start, end;     /* in the text */
    size_t offset, length; /* in `folded` */
};

struct tokens {
    struct wk_buf list, folded;
    size_t count, base;
};

static uint32_t text_character(wkim_slice text, size_t at, size_t *end)
{
    const size_t n = at < text.n ? wk_utf8_length(text.p + at, text.n - at) : 0;
    uint32_t c = n ? text.p[at] & (0xffU >> n) : 0;

    for (size_t i = 1; i < n; i++)
        c = c << 6 | (text.p[at + i] & 0x3fU);
    *end = at + (n ? n : 1);
    return c;
}

static bool text_is_unspaced(uint32_t c)
{
    static const uint32_t ranges[][2] = {
        { 0x0e00, 0x0eff },   /* Thai, Lao */
        { 0x1000, 0x109f },   /* Myanmar */
        { 0x1100, 0x11ff },   /* Hangul letters */
        { 0x1780, 0x17ff },   /* Khmer */
        { 0x2600, 0x27bf },   /* symbols */
        { 0x3005, 0x3007 },   /* iteration marks, zero */
        { 0x3040, 0x9fff },   /* kana, Han */
        { 0xac00, 0xd7ff },   /* Hangul */
        { 0xf900, 0xfaff },   /* compatibility Han */
        { 0xff66, 0xffdc },   /* half-width forms */
        { 0x1f000, 0x3ffff }, /* emoji, rare Han */
    };

    for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]) && c >= ranges[i][0]; i++)
        if (c <= ranges[i][1])
            return true;
    return false;
}

static void text_add(struct tokens *t, enum token_kind kind, size_t start, size_t end, wkim_slice s)
{
    const struct token token = { kind, start, end, t->folded.n, s.n };

    wk_buf_bytes(&t->folded, s.p, s.n);
    wk_buf_bytes(&t->list, &token, sizeof(token));
    t->count += !t->folded.oom && !t->list.oom;
}

static int text_on_word(void *user, int flags, const char *word, int n, int start, int end)
{
    struct tokens *t = user;

    (void)flags;
    text_add(t, WORD, t->base + (size_t)start, t->base + (size_t)end, wk_slice(word, (size_t)n));
    return SQLITE_OK;
}

static void text_add_words(struct ft_db *db, struct tokens *t, wkim_slice text, size_t end)
{
    if (end > t->base &&
        db->unicode61.xTokenize(db->tokenizer, t, FTS5_TOKENIZE_DOCUMENT,
                                (const char *)text.p + t->base, (int)(end - t->base), text_on_word))
        t->list.oom = true;
}

static struct tokens text_split(struct ft_db *db, wkim_slice text)
{
    struct tokens t = { 0 };
    bool in_run = false;
    size_t at = 0;

    for (size_t next, after; at < text.n && at < FT_TEXT_MAX; at = next) {
        const uint32_t c = text_character(text, at, &next);
        const bool selector = c == 0xfe0f; /* the optional suffix of an emoji */

        if (!selector && !text_is_unspaced(c))
            continue;
        text_add_words(db, &t, text, at);
        t.base = next;
        if (selector)
            continue;
        const bool pair = text_is_unspaced(text_character(text, next, &after));
        if (pair)
            text_add(&t, in_run ? NEXT_PAIR : FIRST_PAIR, at, after,
                     wk_slice(text.p + at, after - at));
        else
            text_add(&t, in_run ? LAST_CHARACTER : ONLY_CHARACTER, at, next,
                     wk_slice(text.p + at, next - at));
        in_run = pair;
    }
    text_add_words(db, &t, text, at);
    return t;
}

static const struct token *text_token(const struct tokens *t, size_t i)
{
    const void *list = t->list.p;

    return (const struct token *)list + i;
}

static wkim_slice text_folded(const struct tokens *t, size_t i)
{
    return wk_slice(t->folded.p + text_token(t, i)->offset, text_token(t, i)->length);
}

static void text_free(struct tokens *t, struct wk_buf *out)
{
    out->oom |= t->list.oom || t->folded.oom;
    wk_buf_fini(&t->list);
    wk_buf_fini(&t->folded);
}

static void text_put_term(struct wk_buf *out, size_t field, wkim_slice token)
{
    wk_buf_u8(out, ' ');
    wk_buf_u8(out, (uint8_t)('a' + field));
    wk_buf_bytes(out, token.p, token.n);
}

void ft_terms(struct ft_db *db, struct wk_buf *out, size_t field, wkim_slice text)
{
    struct tokens t = text_split(db, text);

    for (size_t i = 0; i < t.count; i++)
        text_put_term(out, field, text_folded(&t, i));
    /* Single characters come last, so that the pairs of a phrase stay adjacent. */
    for (size_t i = 0; i < t.count; i++) {
        const enum token_kind kind = text_token(&t, i)->kind;
        const wkim_slice pair = text_folded(&t, i);

        if (kind == FIRST_PAIR || kind == NEXT_PAIR)
            text_put_term(out, field, wk_slice(pair.p, wk_utf8_length(pair.p, pair.n)));
    }
    text_free(&t, out);
}

void ft_expression(struct ft_db *db, struct wk_buf *out, size_t field, wkim_slice query)
{
    static const char *const endings[] = { [WORD] = "\"",
                                           [FIRST_PAIR] = "",
                                           [NEXT_PAIR] = "",
                                           [LAST_CHARACTER] = "\"",
                                           [ONLY_CHARACTER] = "\"" };
    struct tokens t = text_split(db, query);

    for (size_t i = 0; i < t.count; i++) {
        const enum token_kind kind = text_token(&t, i)->kind;

        if (kind != NEXT_PAIR && kind != LAST_CHARACTER)
            wk_buf_printf(out, " \"");
        if (kind != LAST_CHARACTER)
            text_put_term(out, field, text_folded(&t, i));
        wk_buf_printf(out, "%s", endings[kind]);
    }
    if (!t.count)
        wk_buf_printf(out, "\"\""); /* matches nothing */
    text_free(&t, out);
}

/* Where the word or phrase that starts at token k of the query ends, if token i starts it; or 0. */
static size_t text_match(const struct tokens *t, size_t i, const struct tokens *query, size_t k)
{
    const enum token_kind kind = text_token(query, k)->kind;
    const wkim_slice have = text_folded(t, i), want = text_folded(query, k);

    if (kind == ONLY_CHARACTER && have.n >= want.n && wk_slice_eq(wk_slice(have.p, want.n), want))
        return text_token(t, i)->start + want.n;
    if (kind != WORD && kind != FIRST_PAIR)
        return 0;
    for (; i < t->count && wk_slice_eq(text_folded(t, i), text_folded(query, k)); i++)
        if (++k == query->count || text_token(query, k)->kind != NEXT_PAIR)
            return text_token(t, i)->end;
    return 0;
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

void ft_highlight(struct ft_db *db, struct wk_buf *out, wkim_slice text, wkim_slice query)
{
    struct tokens t = text_split(db, text), wanted = text_split(db, query);
    size_t marked_to = 0;
    bool open = false;

    for (size_t at = 0, i = 0; at <= text.n; at++) {
        for (; i < t.count && text_token(&t, i)->start <= at; i++)
            for (size_t k = 0; k < wanted.count; k++) {
                const size_t end = text_match(&t, i, &wanted, k);

                marked_to = end > marked_to ? end : marked_to;
            }
        if (open != (at < marked_to))
            wk_buf_printf(out, "%s", open ? "</mark>" : "<mark>");
        open = at < marked_to;
        if (at < text.n)
            text_put_escaped(out, text.p[at]);
    }
    text_free(&t, out);
    text_free(&wanted, out);
}
