/* Faults that open links hide until the next restart: clones, and join tokens that differ. */
#include "node/health/health.h"

#include <stdio.h>

#include "base/doc.h"
#include "link/link.h"
#include "node/node.h"

#define TWIN_SURE_MS 4000  /* until its old link times out, a restarted node looks like a clone */
#define TWIN_GONE_MS 15000 /* three times the longest pause between dials */
#define TOKENS "[i, i, i, b]"

void wk_check_twins(wkim_node *n, const struct wk_status *s, json_t *list)
{
    struct wk_link_status l;

    for (const struct wk_status_node *o = s->nodes; n->links && o < s->nodes + s->n_nodes; o++)
        if (wk_links_status(n->links, o->id, &l) &&
            l.twin_last_ms > l.twin_first_ms + TWIN_SURE_MS &&
            wk_now_ms() < l.twin_last_ms + TWIN_GONE_MS)
            wk_problem_add(list, WK_PROBLEM_NODE_DUPLICATE, o->id, 0,
                           "a second process runs as node %u, and connects from %s", o->id,
                           l.twin_address);
}

json_t *wk_report_tokens(wkim_node *n, const struct wk_status *s)
{
    json_t *by_peer = json_object();
    struct wk_link_tokens t;
    char id[8];

    for (const struct wk_status_node *o = s->nodes; n->links && o < s->nodes + s->n_nodes; o++) {
        (void)snprintf(id, sizeof(id), "%u", o->id);
        if (wk_links_tokens(n->links, o->id, &t))
            json_object_set_new(by_peer, id,
                                json_pack(TOKENS, t.none, t.current, t.previous, t.optional));
    }
    return by_peer;
}

static bool identity_tokens(const json_t *answer, const json_t *peer, struct wk_link_tokens *t)
{
    const json_t *by_peer = json_object_get(json_object_get(answer, "body"), "link_digests");
    char id[24];

    (void)snprintf(id, sizeof(id), "%lld", (long long)wk_doc_int(peer, "node_id"));
    return json_unpack(json_object_get(by_peer, id), TOKENS, &t->none, &t->current, &t->previous,
                       &t->optional) == 0;
}

static bool identity_accepts(const struct wk_link_tokens *a, const struct wk_link_tokens *b)
{
    return a->current == b->current || a->previous == b->current || a->previous == b->previous ||
           (a->optional && b->current == b->none);
}

/* How many nodes this one could not link with again.  If `none` differs, so do the links. */
static int identity_refusals(const json_t *answers, const json_t *own)
{
    struct wk_link_tokens a, b;
    int count = 0;

    for (size_t i = 0; i < json_array_size(answers); i++)
        count += identity_tokens(own, json_array_get(answers, i), &a) &&
                 identity_tokens(json_array_get(answers, i), own, &b) && a.none == b.none &&
                 !identity_accepts(&a, &b) && !identity_accepts(&b, &a);
    return count;
}

void wk_check_tokens(const json_t *answers, json_t *list)
{
    int most = 0;

    for (size_t i = 0; i < json_array_size(answers); i++) {
        const int count = identity_refusals(answers, json_array_get(answers, i));

        most = count > most ? count : most;
    }
    for (size_t i = 0; most && i < json_array_size(answers); i++) {
        const long long id = wk_doc_int(json_array_get(answers, i), "node_id");

        if (identity_refusals(answers, json_array_get(answers, i)) == most)
            wk_problem_add(list, WK_PROBLEM_JOIN_TOKEN_DIFFERS, id, most,
                           "cluster.joinToken differs on node %lld: %d of its links cannot reopen",
                           id, most);
    }
}
