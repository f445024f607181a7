#include "im/conversation/choice.h"
#include <stdlib.h>

#define TIME_BITS 56 /* of a weight; above them is the rank */

struct choice {
    struct im_conv_view *view;
    wk_conversation_each each;
    uint64_t *weights; /* the greatest so far; room for 2 * view->max */
    size_t n_weights;
    uint64_t least;    /* lighter rows are left out */
    size_t n_least;    /* how many rows of just that weight are still taken */
};

/* Rows that others can make at will give way first, then those of persons; of each kind the
 * deleted before the others, so that a back-end can make room, and the old before the new. */
static uint64_t choice_weight(const struct im_conv_view *v, const struct wk_channel_key *key,
                              const struct wk_row_conversation *row)
{
    enum { LOW, PERSON, MEMBER } kind = MEMBER;
    const bool in_use = !row->deleted || row->read_seq > row->deleted_seq;

    if (key->type == WKIM_CHANNEL_PERSON)
        kind = im_quota_of(v->is->im, im_conv_shown_id(v, key))->low_priority ? LOW : PERSON;
    else if (key->type == WKIM_CHANNEL_CUSTOMER_SERVICE || key->type == WKIM_CHANNEL_AGENT)
        kind = LOW;
    const uint64_t rank = 2u * kind + in_use;
    return rank << TIME_BITS | (row->updated_ms & ((UINT64_C(1) << TIME_BITS) - 1));
}

static int choice_heaviest_first(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x < y) - (x > y);
}

static void choice_keep_heaviest(struct choice *c)
{
    qsort(c->weights, c->n_weights, sizeof(*c->weights), choice_heaviest_first);
    if (c->n_weights > c->view->max)
        c->n_weights = c->view->max;
}

static int choice_weigh_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct choice *c = arg;

    if (row->kind == 0)
        c->weights[c->n_weights++] = choice_weight(c->view, key, row);
    if (c->n_weights == 2 * c->view->max)
        choice_keep_heaviest(c);
    return 0;
}

static int choice_take_row(void *arg, const struct wk_channel_key *key,
                           const struct wk_row_conversation *row)
{
    struct choice *c = arg;

    if (row->kind != 0)
        return 0;
    if (c->n_weights) {
        const uint64_t weight = choice_weight(c->view, key, row);
        if (weight < c->least || (weight == c->least && c->n_least == 0))
            return 0;
        c->n_least -= weight == c->least;
    }
    const int rc = c->each(c->view, key, row);
    return rc ? rc : c->view->n == c->view->max;
}

static int choice_scan(struct choice *c, wk_conversation_each each)
{
    const struct wk_slot *slot = c->view->is->slot;

    return wk_conversation_scan(wk_slot_store(slot), wk_slot_id(slot), c->view->uid, each, c);
}

int im_conv_choose(struct im_conv_view *v, wk_conversation_each each, struct wk_buf *taken)
{
    struct choice c = { .view = v, .each = each };
    int rc = choice_scan(&c, choice_take_row);

    if (rc < 0 || v->n < v->max)
        return rc;
    c.weights = wk_calloc(2 * v->max, sizeof(*c.weights));
    rc = c.weights ? choice_scan(&c, choice_weigh_row) : WKIM_ENOMEM;
    if (rc >= 0) {
        choice_keep_heaviest(&c);
        c.least = c.weights[c.n_weights ? c.n_weights - 1 : 0];
        for (size_t i = 0; i < c.n_weights; i++)
            c.n_least += c.weights[i] == c.least;
        v->n = 0;
        wk_buf_clear(taken);
        rc = choice_scan(&c, choice_take_row);
    }
    wk_free(c.weights);
    return rc;
}
