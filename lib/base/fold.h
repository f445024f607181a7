/* Text as a reader compares it: without case, accents, width or invisible characters.
 * docs/features/search.md has the rules.  Changing them needs a new FORMAT in fulltext/index.c. */
#ifndef WK_BASE_FOLD_H
#define WK_BASE_FOLD_H
#include "base/buf.h"

/* What stands between a letter and the one before it. */
enum wk_edge {
    WK_EDGE_NONE,
    WK_EDGE_SOFT,   /* something invisible: the word goes on, but another one may also start here */
    WK_EDGE_UNIT,   /* nothing, but a letter follows a digit, as in 2.5kg */
    WK_EDGE_JOINED, /* the punctuation of an address, a date or a file name */
    WK_EDGE_APART
};

struct wk_letter {
    int32_t code;
    uint32_t start, end; /* its bytes in the original text, with the marks that were removed */
    uint8_t edge;        /* only NONE or APART next to an unspaced letter */
    bool unspaced;       /* a symbol, or of a script that has no spaces between words */
};

/* Starts as zeros.  After a failure memory.oom is set. */
struct wk_folded {
    struct wk_buf memory;
    struct wk_letter *letters;
    size_t n;
};

void wk_fold(struct wk_folded *out, wkim_slice text); /* replaces the content */
void wk_folded_fini(struct wk_folded *f);
void wk_folded_put(struct wk_buf *out, const struct wk_folded *f, size_t from,
                   size_t to); /* UTF-8 */
/* The first letter after `from` with at least this edge, or f->n. */
size_t wk_folded_next(const struct wk_folded *f, size_t from, enum wk_edge edge);
const char *wk_fold_version(void);                     /* of Unicode */
size_t wk_grapheme_end(wkim_slice text, size_t start); /* in bytes */
bool wk_has_glyph(wkim_slice text); /* more than spaces, marks, fillers and controls */
bool wk_has_email_address(wkim_slice text);

/* A term of a query runs from one WK_EDGE_APART to the next.  It matches the start of a word,
 * except that a number at the end of joined words must be whole: 10.0.0.1 is not 10.0.0.15. */
bool wk_term_is_whole(const struct wk_folded *query, size_t from, size_t to);
/* The first letter from `at` on where the term matches, or text->n. */
size_t wk_term_find(const struct wk_folded *text, size_t at, const struct wk_folded *query,
                    size_t from, size_t to);
/* Whether the query has terms and all of them match. */
bool wk_folded_matches(const struct wk_folded *text, const struct wk_folded *query);
#endif
