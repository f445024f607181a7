/* A parsed body can be much larger than its text: "[{},{},..." grows eighty times.  Jansson's
 * allocator is process-wide and belongs to the embedding program, so it cannot do the counting.
 * Instead, each piece of text is charged for the values it will create before Jansson gets it. */
#include "http/json_body.h"

#include "http/memory.h"

#include <stdbool.h>
#include <string.h>

#define PARSED_MAX ((size_t)64 << 20) /* allowed in addition to four times the text */
#define UNCHARGED 4096                /* small requests work even when the budget is used up */
#define SPARE_DIVISOR 16 /* a body leaves this fraction of its size free for smaller ones */

/* Bytes that Jansson allocates on a 64-bit host, including the overhead of malloc. */
static const uint8_t token_cost[256] = {
    ['{'] = 224, /* the object and its first buckets */
    ['['] = 160, /* the array, its first slots and a number */
    ['"'] = 40,  /* what a string takes more than a number, without its text */
    [','] = 56,  /* a number, and a slot in a table that doubles */
    [':'] = 72,  /* a hash table entry */
};

struct meter {
    struct wk_req *r;
    const char *text;
    size_t left;
    size_t values;         /* estimated bytes of the values so far */
    size_t token, longest; /* lengths of the current and of the longest token */
    size_t limit;
    bool in_string, escaped;
    int rc;
};

/* The estimate after n more bytes.  The lexer's buffer doubles until the longest token fits. */
static size_t json_body_measure(struct meter *m, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const uint8_t c = (uint8_t)m->text[i];

        if (m->in_string) {
            m->in_string = m->escaped || c != '"';
            m->escaped = !m->escaped && c == '\\';
        } else if (token_cost[c]) {
            m->values += token_cost[c];
            m->in_string = c == '"';
            m->token = 0;
        }
        if (++m->token > m->longest)
            m->longest = m->token;
    }
    m->values += n;
    return m->values + 3 * m->longest;
}

static size_t json_body_feed(void *out, size_t cap, void *user)
{
    struct meter *m = user;
    const size_t n = m->left < cap ? m->left : cap;
    const size_t needed = json_body_measure(m, n);
    const size_t covered = UNCHARGED + m->r->root_bytes;

    if (needed > m->limit) {
        m->rc = WKIM_ETOOBIG;
    } else if (needed > covered) {
        if (wk_req_memory_charge(m->r, needed - covered, needed / SPARE_DIVISOR))
            m->r->root_bytes += needed - covered;
        else
            m->rc = WKIM_ENOMEM;
    }
    if (m->rc != WKIM_OK)
        return (size_t)-1;
    memcpy(out, m->text, n);
    m->text += n;
    m->left -= n;
    return n;
}

int wk_json_body_parse(struct wk_req *r, const char *text, size_t n, json_error_t *error)
{
    const size_t budget = (size_t)r->thread->http->opt.alone_max / 2;
    const size_t own = PARSED_MAX + 4 * n, all = budget - budget / SPARE_DIVISOR;
    struct meter m = { .r = r, .text = text, .left = n, .limit = own < all ? own : all };
    /* WuKongIM drops what follows the first value, and the first of two members with one name. */
    const size_t rest = wk_req_has_dialect(r) ? JSON_DISABLE_EOF_CHECK : JSON_REJECT_DUPLICATES;

    r->root =
        json_load_callback(json_body_feed, &m, rest | JSON_DECODE_ANY | JSON_ALLOW_NUL, error);
    if (!r->root || m.rc != WKIM_OK)
        wk_json_body_free(r);
    return m.rc;
}

void wk_json_body_free(struct wk_req *r)
{
    json_decref(r->root);
    r->root = NULL;
    if (r->root_bytes)
        atomic_fetch_sub_explicit(&r->thread->http->memory, (int64_t)r->root_bytes,
                                  memory_order_relaxed);
    r->root_bytes = 0;
}
