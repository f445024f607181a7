/* The tokenizer, which adds the beginnings of each word to the index.
 *
 * A search for "inv" needs one list of the messages with such a word.  Without it, FTS5 merges the
 * lists of all those words, in all channels.  Its own prefix indexes provide such lists, but they
 * store every short word twice: as a word, and as its own prefix.  Here one list serves for both.
 *
 * A word takes two positions.  The first has all its beginnings up to FT_PREFIX_MAX letters, and
 * the second has the whole word.  So the phrase `ab ab c` matches the word "ab" before a word that
 * begins with "c".  If it matches one position later, those are the whole words "ab" and "c", which
 * is right too.  A pair of unspaced letters is always whole, and takes only the first position. */
#include "fulltext/internal.h"

typedef int (*put_token)(void *user, int flags, const char *token, int n, int start, int end);

static int prefixes_create(void *user, const char **arguments, int n, Fts5Tokenizer **out)
{
    static char stateless;

    (void)user, (void)arguments, (void)n;
    *out = (void *)&stateless;
    return SQLITE_OK;
}

static void prefixes_delete(Fts5Tokenizer *tokenizer)
{
    (void)tokenizer;
}

/* Where the letter at `at` ends. */
static int prefixes_next(const char *token, int n, int at)
{
    for (at++; at < n && (token[at] & 0xc0) == 0x80;)
        at++;
    return at;
}

/* A token's first byte is the letter of its field. */
static int prefixes_put(void *user, put_token put, const char *token, int n)
{
    int rc = SQLITE_OK;

    for (int end = 1, letters = 0; !rc && end < n && letters < FT_PREFIX_MAX; letters++) {
        end = prefixes_next(token, n, end);
        rc = put(user, letters ? FTS5_TOKEN_COLOCATED : 0, token, end, 0, 0);
    }
    return rc;
}

static bool prefixes_is_long(const char *token, int n)
{
    int end = 1;

    for (int letters = 0; end < n && letters < FT_PREFIX_MAX; letters++)
        end = prefixes_next(token, n, end);
    return end < n;
}

static int prefixes_tokenize(Fts5Tokenizer *tokenizer, void *user, int reason, const char *text,
                             int n, put_token put)
{
    const bool query = reason & FTS5_TOKENIZE_QUERY;
    int rc = SQLITE_OK;

    (void)tokenizer;
    for (int start = 0, end; !rc && start < n; start = end + 1) {
        const bool pair = start && text[start - 1] == FT_BEFORE_PAIR;

        for (end = start; end < n && text[end] != FT_BEFORE_WORD && text[end] != FT_BEFORE_PAIR;)
            end++;
        if (!query)
            rc = prefixes_put(user, put, text + start, end - start);
        /* A long word keeps its separator, so that the file has it apart from the prefixes. */
        const int first = start && prefixes_is_long(text + start, end - start) ? start - 1 : start;

        if (!rc && end > start && (query || !pair))
            rc = put(user, 0, text + first, end - first, 0, 0);
    }
    return rc;
}

int ft_prefixes_register(sqlite3 *sql)
{
    fts5_tokenizer tokenizer = { prefixes_create, prefixes_delete, prefixes_tokenize };
    sqlite3_stmt *statement = NULL;
    fts5_api *api = NULL;
    int rc = sqlite3_prepare_v2(sql, "SELECT fts5(?)", -1, &statement, NULL);

    if (rc != SQLITE_OK)
        return rc;
    (void)sqlite3_bind_pointer(statement, 1, (void *)&api, "fts5_api_ptr", NULL);
    (void)sqlite3_step(statement);
    rc = sqlite3_finalize(statement); /* it returns the error of the step */
    if (rc != SQLITE_OK)
        return rc;
    return api ? api->xCreateTokenizer(api, "prefixes", NULL, &tokenizer, NULL) : SQLITE_ERROR;
}
