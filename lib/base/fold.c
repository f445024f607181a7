/* utf8proc decomposes and folds each character by itself, so that letters keep their offsets. */
#include "base/fold.h"

#include <utf8proc.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define EXPANSION_MAX 32 /* the longest decomposition has 18 characters */
#define MARKS_MAX 8      /* that are sorted on one letter */
#define BREVE 0x0306
#define KEYCAP 0x20e3
#define REGION_A 0x1f1e6
#define REGIONS 26
#define FLAGS 0x10f000 /* private codes for pairs of regional indicators */

struct range {
    int32_t first, last;
};

/* Marks that writers leave out at will.  In other scripts, marks tell words apart. */
static const struct range optional_marks[] = {
    { 0x0300, 0x08ff }, /* Latin, Greek, Cyrillic, Hebrew, Arabic, Syriac */
    { 0x093c, 0x093c }, /* the nukta of Devanagari */
    { 0x1ab0, 0x1aff }, { 0x1dc0, 0x1dff }, { 0x20d0, 0x20ff }, { 0xfb1e, 0xfe2f },
};

/* Scripts without spaces whose letters are not wide.  utf8proc has no script property. */
static const struct range narrow_unspaced[] = {
    { 0x0e00, 0x0eff }, /* Thai, Lao */
    { 0x1000, 0x109f }, /* Myanmar */
    { 0x1100, 0x11ff }, /* Hangul letters */
    { 0x1780, 0x17ff }, /* Khmer */
    { 0x1950, 0x1b7f }, /* Tai scripts, Buginese, Balinese */
    { 0xa980, 0xaadf }, /* Javanese, Cham, Tai Viet */
};

/* Letters that Unicode does not decompose, and what people type for them. */
static const int32_t substitutes[][3] = {
    { 0x00e6, 'a', 'e' }, /* æ */
    { 0x00f0, 'd' },      /* ð */
    { 0x00f8, 'o' },      /* ø */
    { 0x00fe, 't', 'h' }, /* þ */
    { 0x0111, 'd' },      /* đ */
    { 0x0127, 'h' },      /* ħ */
    { 0x0131, 'i' },      /* ı */
    { 0x0142, 'l' },      /* ł */
    { 0x014b, 'n' },      /* ŋ */
    { 0x0153, 'o', 'e' }, /* œ */
    { 0x0167, 't' },      /* ŧ */
    { 0x0199, 'k' },      /* ƙ */
    { 0x0253, 'b' },      /* ɓ */
    { 0x0257, 'd' },      /* ɗ */
    { 0x0259, 'e' },      /* ə */
    { 0x02bb, '\'' },     /* ʻ */
    { 0x02bc, '\'' },     /* ʼ */
    { 0x0629, 0x0647 },   /* teh marbuta: heh */
    { 0x0640 },           /* tatweel */
    { 0x0649, 0x064a },   /* alef maksura: yeh */
    { 0x0671, 0x0627 },   /* alef wasla: alef */
    { 0x06a9, 0x0643 },   /* Persian kaf */
    { 0x06cc, 0x064a },   /* Persian yeh */
    { 0x06d5, 0x0647 },   /* ae: heh */
    { 0x2019, '\'' },     /* ’ */
    { 0x2044, '/' },      /* fraction slash */
    { 0x2212, '-' },      /* minus */
    { 0xfffd, ' ' },      /* what is left of half an emoji */
};

struct folder {
    struct wk_folded *out;
    int32_t source; /* the character being folded */
    uint32_t start, end;
    uint8_t edge; /* of the next letter */
};

static bool fold_between(int32_t c, int32_t first, int32_t last)
{
    return c >= first && c <= last;
}

static bool fold_in(int32_t c, const struct range *ranges, size_t n)
{
    for (size_t i = 0; i < n && c >= ranges[i].first; i++)
        if (c <= ranges[i].last)
            return true;
    return false;
}

/* The first letter of the general category. */
static char fold_class(int32_t c)
{
    return utf8proc_category_string(c)[0];
}

/* The letter that the next character would continue; NULL after a separator. */
static struct wk_letter *fold_last(const struct folder *f)
{
    return f->out->n && f->edge <= WK_EDGE_SOFT ? &f->out->letters[f->out->n - 1] : NULL;
}

static void fold_edge(struct folder *f, enum wk_edge edge)
{
    f->edge = edge > f->edge ? (uint8_t)edge : f->edge;
}

static void fold_add(struct folder *f, int32_t c, bool unspaced)
{
    struct wk_folded *out = f->out;
    struct wk_letter letter = { c, f->start, f->end, f->edge, unspaced };

    if (!out->n || out->letters[out->n - 1].unspaced != unspaced)
        letter.edge = WK_EDGE_APART;
    else if (unspaced)
        letter.edge = f->edge <= WK_EDGE_SOFT ? WK_EDGE_NONE : WK_EDGE_APART;
    else if (f->edge < WK_EDGE_UNIT && c > '9' && out->letters[out->n - 1].code <= '9')
        letter.edge = WK_EDGE_UNIT;
    wk_buf_bytes(&out->memory, &letter, sizeof(letter));
    out->letters = (void *)out->memory.p;
    out->n = out->memory.n / sizeof(letter);
    f->edge = WK_EDGE_NONE;
}

static void fold_drop(const struct folder *f)
{
    struct wk_letter *last = fold_last(f);

    if (last)
        last->end = f->end;
}

static void fold_ascii(struct folder *f, int32_t c)
{
    if (fold_between(c | 0x20, 'a', 'z') || fold_between(c, '0', '9')) {
        fold_add(f, c | 0x20, false);
        return;
    }
    const struct wk_letter *last = fold_last(f);
    const bool joins = c == ',' ? last && last->code <= '9' : c && strchr(".-/\\:@_'", c);

    fold_edge(f, joins ? WK_EDGE_JOINED : WK_EDGE_APART);
}

/* The letter that a and b form, or 0: a flag, a Hangul syllable, a voiced kana, й or ў. */
static int32_t fold_compose(const struct folder *f, int32_t a, int32_t b)
{
    const bool lone_jamo = fold_between(f->source, 0x3131, 0x318e); /* as in ㅋㅋㅠㅠ */
    int32_t pair[] = { a, b };

    if (fold_between(a - REGION_A, 0, REGIONS - 1) && fold_between(b - REGION_A, 0, REGIONS - 1))
        return FLAGS + (a - REGION_A) * REGIONS + b - REGION_A;
    if (a == 0x0e40 && b == a)
        return 0x0e41; /* Thai sara e, typed twice, looks like sara ae */
    if ((fold_between(b, 0x1161, 0x11c2) && !lone_jamo) || fold_between(b, 0x3099, 0x309a) ||
        (b == BREVE && fold_between(a, 0x0430, 0x044f)))
        return utf8proc_normalize_utf32(pair, 2, UTF8PROC_COMPOSE) == 1 ? pair[0] : 0;
    return 0;
}

/* Adjacent marks are sorted by this; 0 stays in place.  Thai and Lao marks look the same in any
 * order, although Unicode orders only some of them. */
static int32_t fold_rank(int32_t c)
{
    return fold_between(c, 0x0e00, 0x0eff) && fold_class(c) == 'M'
               ? c
               : utf8proc_get_property(c)->combining_class;
}

static void fold_mark(struct folder *f, int32_t c)
{
    const struct wk_letter *last = fold_last(f);
    const int32_t rank = fold_rank(c);

    if (fold_in(c, optional_marks, COUNT(optional_marks)) || (last && last->code == c)) {
        fold_drop(f);
        return;
    }
    fold_add(f, c, last ? last->unspaced : fold_in(c, narrow_unspaced, COUNT(narrow_unspaced)));
    for (size_t back = 1; rank && back < MARKS_MAX && back < f->out->n; back++) {
        struct wk_letter *at = &f->out->letters[f->out->n - back];

        if (at->edge != WK_EDGE_NONE || fold_rank(at[-1].code) <= rank)
            break;
        at->code = at[-1].code;
        at[-1].code = c;
    }
}

/* Unicode encodes decimal digits in runs from 0 to 9. */
static int32_t fold_digit(int32_t c)
{
    int32_t before = 0;

    while (utf8proc_category(c - before - 1) == UTF8PROC_CATEGORY_ND)
        before++;
    return '0' + before % 10;
}

static void fold_classify(struct folder *f, int32_t c)
{
    const utf8proc_property_t *p = utf8proc_get_property(c);
    const char class = fold_class(c);
    struct wk_letter *last = fold_last(f);
    const int32_t composed = last ? fold_compose(f, last->code, c) : 0;
    const bool in_emoji = c == KEYCAP || fold_between(c, 0xe0020, 0xe007f); /* a flag's tags */

    if (c < 0x80) {
        fold_ascii(f, c);
    } else if (composed) {
        last->code = composed;
        fold_drop(f);
    } else if (in_emoji || class == 'S' || p->category == UTF8PROC_CATEGORY_CO ||
               p->category == UTF8PROC_CATEGORY_CN) { /* emoji newer than the library, too */
        fold_add(f, c, true);
    } else if (p->ignorable || p->category == UTF8PROC_CATEGORY_CF) {
        if (class == 'M') /* a variation selector */
            fold_drop(f);
        fold_edge(f, WK_EDGE_SOFT);
    } else if (class == 'M') {
        fold_mark(f, c);
    } else if (p->category == UTF8PROC_CATEGORY_ND) {
        fold_add(f, fold_digit(c), false);
    } else if (class == 'L' || class == 'N') {
        fold_add(f, c, p->charwidth == 2 || fold_in(c, narrow_unspaced, COUNT(narrow_unspaced)));
    } else {
        fold_edge(f, p->category == UTF8PROC_CATEGORY_PD ? WK_EDGE_JOINED : WK_EDGE_APART);
    }
}

static void fold_part(struct folder *f, int32_t c)
{
    for (size_t i = 0; i < COUNT(substitutes) && c >= substitutes[i][0]; i++) {
        if (c != substitutes[i][0])
            continue;
        for (size_t k = 1; k < COUNT(substitutes[i]) && substitutes[i][k]; k++)
            fold_classify(f, substitutes[i][k]);
        return;
    }
    fold_classify(f, c);
}

static void fold_character(struct folder *f, int32_t c)
{
    const utf8proc_property_t *p = utf8proc_get_property(c);
    const char class = fold_class(c);
    /* These can become letters or digits, as in №5 and ①Register. */
    const enum wk_edge around =
        class == 'S' || p->category == UTF8PROC_CATEGORY_NO ? WK_EDGE_SOFT : WK_EDGE_NONE;
    int32_t parts[EXPANSION_MAX];
    int state = 0;

    if (class == 'P' && p->boundclass == UTF8PROC_BOUNDCLASS_EXTENDED_PICTOGRAPHIC) {
        fold_add(f, c, true);
        return;
    }
    if (fold_between(c, 0x309b, 0x309c))
        c -= 2; /* spacing voicing marks, which would decompose with a space */
    const utf8proc_ssize_t n = utf8proc_decompose_char(
        c, parts, EXPANSION_MAX, UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD, &state);
    fold_edge(f, around);
    for (utf8proc_ssize_t i = 0; i < n && i < EXPANSION_MAX; i++)
        fold_part(f, parts[i]);
    fold_edge(f, around);
}

void wk_fold(struct wk_folded *out, wkim_slice text)
{
    struct folder f = { .out = out };

    out->memory.n = out->n = 0;
    for (; f.start < text.n && !out->memory.oom; f.start = f.end) {
        const utf8proc_ssize_t n =
            utf8proc_iterate(text.p + f.start, (utf8proc_ssize_t)(text.n - f.start), &f.source);

        f.end = f.start + (n > 0 ? (uint32_t)n : 1);
        if (n > 1)
            fold_character(&f, f.source);
        else
            fold_ascii(&f, n > 0 ? f.source : ' ');
    }
}

void wk_folded_fini(struct wk_folded *f)
{
    wk_buf_fini(&f->memory);
    *f = (struct wk_folded){ 0 };
}

void wk_folded_put(struct wk_buf *out, const struct wk_folded *f, size_t from, size_t to)
{
    for (uint8_t bytes[4]; from < to; from++)
        wk_buf_bytes(out, bytes, (size_t)utf8proc_encode_char(f->letters[from].code, bytes));
}

size_t wk_folded_next(const struct wk_folded *f, size_t from, enum wk_edge edge)
{
    size_t next = from + 1;

    while (next < f->n && f->letters[next].edge < edge)
        next++;
    return next;
}

const char *wk_fold_version(void)
{
    return utf8proc_unicode_version();
}

size_t wk_grapheme_end(wkim_slice text, size_t start)
{
    size_t at = start;

    for (int32_t c, before = 0, state = 0; at < text.n; before = c) {
        const utf8proc_ssize_t n =
            utf8proc_iterate(text.p + at, (utf8proc_ssize_t)(text.n - at), &c);

        if (n < 1)
            return at + (at == start);
        if (utf8proc_grapheme_break_stateful(before, c, &state) && at > start)
            break;
        at += (size_t)n;
    }
    return at;
}

bool wk_term_is_whole(const struct wk_folded *query, size_t from, size_t to)
{
    for (size_t i = to - 1; i > from && query->letters[i].code <= '9'; i--)
        if (query->letters[i].edge == WK_EDGE_JOINED)
            return true;
    return false;
}

static bool fold_same(const struct wk_letter *a, const struct wk_letter *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (a[i].code != b[i].code ||
            (i && (a[i].edge > WK_EDGE_SOFT) != (b[i].edge > WK_EDGE_SOFT)))
            return false;
    return true;
}

size_t wk_term_find(const struct wk_folded *text, size_t at, const struct wk_folded *query,
                    size_t from, size_t to)
{
    const bool whole = wk_term_is_whole(query, from, to);

    for (const size_t n = to - from; at + n <= text->n; at++) {
        const struct wk_letter *here = &text->letters[at];

        if ((here->edge || here->unspaced) && fold_same(here, &query->letters[from], n) &&
            (!whole || at + n == text->n || here[n].edge))
            return at;
    }
    return text->n;
}

bool wk_folded_matches(const struct wk_folded *text, const struct wk_folded *query)
{
    for (size_t from = 0, to; from < query->n; from = to) {
        to = wk_folded_next(query, from, WK_EDGE_APART);
        if (wk_term_find(text, 0, query, from, to) == text->n)
            return false;
    }
    return query->n > 0;
}

bool wk_has_glyph(wkim_slice text)
{
    enum { BLANK_BRAILLE = 0x2800, OBJECT = 0xfffc, NULL_NOTEHEAD = 0x1d159, TAGS_PLANE = 14 };
    utf8proc_ssize_t n;
    int32_t c;

    for (size_t at = 0; at < text.n; at += (size_t)n) {
        n = utf8proc_iterate(text.p + at, (utf8proc_ssize_t)(text.n - at), &c);
        if (n <= 0)
            return false;
        if (!strstr("Zs Zl Zp Mn Me Cc Cf", utf8proc_category_string(c)) &&
            !utf8proc_get_property(c)->ignorable && c != BLANK_BRAILLE && c != OBJECT &&
            c != NULL_NOTEHEAD && c >> 16 != TAGS_PLANE)
            return true;
    }
    return false;
}

bool wk_has_email_address(wkim_slice text)
{
    bool domain = false;

    for (size_t i = 1; i + 1 < text.n; i++) {
        if (domain && text.p[i] == '.' && text.p[i + 1] != ' ')
            return true;
        domain = text.p[i] == '@' ? text.p[i - 1] != ' ' : domain && text.p[i] != ' ';
    }
    return false;
}
