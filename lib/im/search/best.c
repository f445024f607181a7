/* The best results of a search, bounded in number and size. */
#include "im/search/search.h"

#include "base/mem.h"

#define PAGE_BYTES_MAX (4u << 20)

static void best_drop_last(struct im_best *best)
{
    const struct im_result *last = &best->results[--best->n];

    if (im_score_below(best->cutoff, last->score))
        best->cutoff = last->score;
    best->bytes -= wk_blob_slice(last->json).n;
    wk_blob_unref(last->json);
}

int im_best_add(struct im_best *best, struct im_score score, wkim_slice json)
{
    if (!im_score_below(best->cutoff, score))
        return WKIM_OK;
    if (!best->results)
        best->results = wk_calloc(best->limit + 1, sizeof(*best->results));
    struct wk_blob *copy = best->results ? wk_blob_copy(json.p, json.n) : NULL;

    if (!copy)
        return WKIM_ENOMEM;
    size_t at = best->n++;

    for (; at && im_score_below(best->results[at - 1].score, score); at--)
        best->results[at] = best->results[at - 1];
    best->results[at] = (struct im_result){ score, copy };
    best->bytes += json.n;
    while (best->n > best->limit || (best->n > 1 && best->bytes > PAGE_BYTES_MAX))
        best_drop_last(best);
    return WKIM_OK;
}

void im_best_encode(struct wk_buf *out, const struct im_best *best)
{
    im_score_encode(out, best->cutoff);
    for (size_t i = 0; i < best->n; i++) {
        im_score_encode(out, best->results[i].score);
        wk_buf_str(out, wk_blob_slice(best->results[i].json));
    }
}

int im_best_merge(struct im_best *best, struct wk_cursor *encoded)
{
    const struct im_score cutoff = im_score_decode(encoded);
    int rc = WKIM_OK;

    /* A page must not reach past a result that the other side dropped. */
    if (im_score_below(best->cutoff, cutoff))
        best->cutoff = cutoff;
    while (best->n && im_score_below(best->results[best->n - 1].score, cutoff))
        best_drop_last(best);
    while (rc == WKIM_OK && !encoded->bad && wk_cursor_left(encoded)) {
        const struct im_score score = im_score_decode(encoded);

        rc = im_best_add(best, score, wk_cursor_str(encoded));
    }
    return encoded->bad ? WKIM_EPROTO : rc;
}

void im_best_fini(struct im_best *best)
{
    while (best->n)
        best_drop_last(best);
    wk_free(best->results);
}
