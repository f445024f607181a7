/* Addresses whose node is not known.  Each is dialled until somebody says there which node it is;
 * that node is then dialled as every other one.  How they are dialled: node.c. */
#include "link/internal.h"
#include <stdio.h>
#include "base/mem.h"

/* As wk_link_name_next, but the text as it stands. */
static int seek_next(wkim_slice *list, wkim_slice *out)
{
    struct wk_link_name name;

    while (list->n && *list->p == ' ')
        *list = wk_slice(list->p + 1, list->n - 1);
    *out = *list;
    const int next = wk_link_name_next(list, &name);
    out->n -= list->n;
    return next;
}

/* Takes the record of an address that is sought no more, unless the resolver still works for it. */
static int seek_add(struct wk_links *l, wkim_slice address)
{
    uint32_t i = l->n_fixed;

    while (i < l->n_seeks && (*l->seeks[i]->names || l->seeks[i]->dial.asked))
        i++;
    if (i == WK_LINK_SEEKS_MAX + WK_LINK_DISCOVERED_MAX)
        return WKIM_ETOOBIG;
    char *names = wk_strdup_n(address.p, address.n);
    struct wk_link_node *n = !names           ? NULL
                             : i < l->n_seeks ? l->seeks[i]
                                              : wk_calloc(1, sizeof(*n));
    if (!n) {
        wk_free(names);
        return WKIM_ENOMEM;
    }
    pthread_mutex_lock(&l->lock);
    wk_free(n->names);
    *n = (struct wk_link_node){ .at = &l->shards[0], .names = names, .pair.own = l->id,
                                .timer.fire = wk_link_node_timer };
    wk_list_init(&n->seeds);
    l->seeks[i] = n;
    l->n_seeks += i == l->n_seeks;
    pthread_mutex_unlock(&l->lock);
    wk_link_node_dial(n);
    return WKIM_OK;
}

int wk_links_seek(struct wk_links *l, wkim_slice addresses)
{
    wkim_slice address;
    int next;

    while ((next = seek_next(&addresses, &address)) == 1) {
        const int rc = l->n_fixed < WK_LINK_SEEKS_MAX ? seek_add(l, address) : WKIM_ETOOBIG;
        if (rc != WKIM_OK)
            return rc;
        l->n_fixed++;
    }
    return next == 0 ? WKIM_OK : WKIM_EINVAL;
}

/* ---- addresses that come and go; on shard 0 -------------------------------------------------- */

static void seek_review(struct wk_links *l, struct wk_link_node *n, wkim_slice list)
{
    struct wk_link_status s;
    wkim_slice address;
    bool listed = false;

    while (!listed && seek_next(&list, &address) == 1)
        listed = wk_slice_eq(address, wk_str(n->names));
    if (listed && (!n->found || n->found == l->id || n->trial ||
                   (wk_links_status(l, n->found, &s) && s.up)))
        return;
    if (!listed)
        wk_link_node_end(n);
    pthread_mutex_lock(&l->lock);
    n->found = 0;
    if (!listed)
        *n->names = 0;
    pthread_mutex_unlock(&l->lock);
    wk_link_node_dial(n);
}

static void seek_discover(struct wk_shard *s, struct wk_post *post)
{
    struct wk_links *l = WK_CONTAINER(post, struct wk_links, discover);
    wkim_slice address;
    int rc = WKIM_OK;
    (void)s;

    pthread_mutex_lock(&l->lock);
    char *text = l->discovered;
    l->discovered = NULL;
    pthread_mutex_unlock(&l->lock);
    wkim_slice list = wk_str(text);
    for (uint32_t i = l->n_fixed; i < l->n_seeks; i++)
        seek_review(l, l->seeks[i], list);
    while (rc == WKIM_OK && seek_next(&list, &address) == 1) {
        uint32_t i = l->n_fixed;
        while (i < l->n_seeks && !wk_slice_eq(address, wk_str(l->seeks[i]->names)))
            i++;
        if (i == l->n_seeks)
            rc = seek_add(l, address);
    }
    if (rc != WKIM_OK)
        wk_log(l->log, WK_LOG_ERROR, "link", "address_not_kept", "code=%s", wkim_err_name(rc));
    wk_free(text);
}

int wk_links_discover(struct wk_links *l, wkim_slice addresses)
{
    char *text = wk_strdup_n(addresses.p, addresses.n);

    if (!text)
        return WKIM_ENOMEM;
    pthread_mutex_lock(&l->lock);
    char *old = l->discovered;
    l->discovered = text;
    pthread_mutex_unlock(&l->lock);
    if (!old) {
        l->discover.run = seek_discover;
        wk_shard_post(l->shards[0].shard, &l->discover);
    }
    wk_free(old);
    return WKIM_OK;
}

bool wk_links_sought(struct wk_links *l, uint32_t i, struct wk_link_sought *out)
{
    pthread_mutex_lock(&l->lock);
    const struct wk_link_node *n = i < l->n_seeks ? l->seeks[i] : NULL;
    if (n) {
        *out = (struct wk_link_sought){ .discovered = i >= l->n_fixed,
                                        .node = n->found,
                                        .foreign = n->foreign,
                                        .refusal = wk_link_refusal_of(n),
                                        .why = n->status.why };
        snprintf(out->address, sizeof(out->address), "%s", n->names);
    }
    pthread_mutex_unlock(&l->lock);
    return n != NULL;
}
