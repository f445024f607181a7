/* The links of a node: construction, what other threads may ask, frames on their way to the shard
 * of their link. */
#include "link/link.h"
#include "base/mem.h"
#include "link/internal.h"
#include "link/tls.h"

static struct wk_link_node *link_find(struct wk_links *l, uint16_t id)
{
    return id < WK_NODES_MAX ? atomic_load_explicit(&l->nodes[id], memory_order_acquire) : NULL;
}

struct wk_link_node *wk_link_node_of(struct wk_links *l, uint16_t id)
{
    struct wk_link_node *n = link_find(l, id), *known = NULL;

    if (n)
        return n;
    n = wk_calloc(1, sizeof(*n));
    if (!n)
        return NULL;
    n->id = id;
    n->at = wk_link_home(l, id);
    n->pair = (struct wk_pair){ .own = l->id, .other = id };
    n->change.run = wk_link_node_changed;
    n->timer.fire = wk_link_node_timer;
    wk_list_init(&n->seeds);
    if (atomic_compare_exchange_strong(&l->nodes[id], &known, n))
        return n;
    wk_free(n); /* another thread was first */
    return known;
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void link_parcel(struct wk_shard *s, struct wk_post *post)
{
    struct wk_link_parcel *p = WK_CONTAINER(post, struct wk_link_parcel, post);
    struct wk_link_node *n = link_find(p->links, p->node);
    (void)s;

    atomic_fetch_sub_explicit(&n->posted, p->frame->n, memory_order_relaxed);
    wk_link_node_send(n, p->number, p->class, p->frame);
    wk_free(p);
}

static void link_hear_lost(struct wk_shard *s, struct wk_post *post)
{
    struct wk_link_shard *p = WK_CONTAINER(post, struct wk_link_shard, lost);
    struct wk_links *l = p->links;

    atomic_store(&p->lost_told, false);
    for (uint32_t id = s->index; id < WK_NODES_MAX; id += l->n_shards) {
        struct wk_link_node *n = link_find(l, (uint16_t)id);
        if (n)
            wk_link_node_lost(n, atomic_exchange(&n->lost, 0));
    }
}

static void link_lost(void *user, uint16_t node, uint32_t link, enum wk_link_class class)
{
    struct wk_links *l = user;
    struct wk_link_node *n = link_find(l, node);

    if (!n || class == WK_LINK_RAFT)
        return;
    atomic_store(&n->lost, link);
    if (!atomic_exchange(&n->at->lost_told, true))
        wk_shard_post(n->at->shard, &n->at->lost);
}

static void link_send(void *user, uint16_t node, uint32_t link, enum wk_link_class class,
                      struct wk_blob *frame_take)
{
    struct wk_links *l = user;
    struct wk_link_node *n = link_find(l, node);
    struct wk_link_parcel *p;

    if (n && wk_shard_is_owner(n->at->shard)) {
        wk_link_node_send(n, link, class, frame_take);
        return;
    }
    p = n ? wk_malloc(sizeof(*p)) : NULL;
    if (!p) {
        wk_blob_unref(frame_take);
        link_lost(l, node, link, class);
        return;
    }
    *p = (struct wk_link_parcel){ .post.run = link_parcel,
                                  .links = l,
                                  .frame = frame_take,
                                  .number = link,
                                  .node = node,
                                  .class = (uint8_t) class };
    atomic_fetch_add_explicit(&n->posted, frame_take->n, memory_order_relaxed);
    wk_shard_post(n->at->shard, &p->post);
}

static size_t link_backlog(void *user, uint16_t node)
{
    const struct wk_link_node *n = link_find(user, node);

    return n ? atomic_load(&n->posted) + atomic_load(&n->unsent) : 0;
}

const struct wk_transport *wk_links_transport(const struct wk_links *l)
{
    return &l->transport;
}

/* ---- what other threads ask ------------------------------------------------------------------ */

int wk_links_say(struct wk_links *l, const struct wk_peer_hello *hello)
{
    char *addresses = wk_strdup_n(hello->addresses.p, hello->addresses.n);
    char *notes = wk_strdup_n(hello->notes.p, hello->notes.n);
    const bool made = addresses && notes;

    if (made) {
        pthread_mutex_lock(&l->lock);
        char *old[] = { l->addresses, l->notes };
        l->hello = *hello;
        l->addresses = addresses;
        l->notes = notes;
        l->hello.addresses = wk_slice(addresses, hello->addresses.n);
        l->hello.notes = wk_slice(notes, hello->notes.n);
        pthread_mutex_unlock(&l->lock);
        addresses = old[0];
        notes = old[1];
    }
    wk_free(addresses);
    wk_free(notes);
    return made ? WKIM_OK : WKIM_ENOMEM;
}

int wk_links_set_tokens(struct wk_links *l, wkim_slice token, wkim_slice previous, bool optional)
{
    struct wk_buf copy[] = { WK_BUF_INIT, WK_BUF_INIT };

    wk_buf_bytes(&copy[0], token.p, token.n);
    wk_buf_bytes(&copy[1], previous.p, token.n ? previous.n : 0);
    if (copy[0].oom || copy[1].oom) {
        wk_buf_fini(&copy[0]);
        wk_buf_fini(&copy[1]);
        return WKIM_ENOMEM;
    }
    pthread_mutex_lock(&l->lock);
    wk_buf_fini(&l->token);
    wk_buf_fini(&l->previous_token);
    l->token = copy[0];
    l->previous_token = copy[1];
    l->token_optional = optional;
    pthread_mutex_unlock(&l->lock);
    return WKIM_OK;
}

int wk_links_peer(struct wk_links *l, uint16_t node, wkim_slice addresses)
{
    struct wk_link_name name;
    wkim_slice rest = addresses;
    int next;

    while ((next = wk_link_name_next(&rest, &name)) == 1)
        ;
    if (next < 0 || node == 0 || node >= WK_NODES_MAX || node == l->id)
        return WKIM_EINVAL;
    struct wk_link_node *n = wk_link_node_of(l, node);
    char *names = n ? wk_strdup_n(addresses.p, addresses.n) : NULL;
    if (!names)
        return WKIM_ENOMEM;
    pthread_mutex_lock(&l->lock);
    char *old = n->names;
    n->names = names;
    pthread_mutex_unlock(&l->lock);
    wk_free(old);
    if (!atomic_exchange(&n->told, true))
        wk_shard_post(n->at->shard, &n->change);
    return WKIM_OK;
}

bool wk_links_status(struct wk_links *l, uint16_t node, struct wk_link_status *out)
{
    const struct wk_link_node *n = link_find(l, node);

    if (!n)
        return false;
    pthread_mutex_lock(&l->lock);
    *out = n->status;
    out->foreign = n->foreign;
    out->refusal = wk_link_refusal_of(n);
    pthread_mutex_unlock(&l->lock);
    out->in_bytes = __atomic_load_n(&n->in_bytes, __ATOMIC_RELAXED);
    out->out_bytes = __atomic_load_n(&n->out_bytes, __ATOMIC_RELAXED);
    out->failures = __atomic_load_n(&n->failures, __ATOMIC_RELAXED);
    return true;
}

uint16_t wk_links_port(const struct wk_links *l)
{
    return l->port;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void link_start(struct wk_shard *s, struct wk_post *post)
{
    struct wk_links *l = WK_CONTAINER(post, struct wk_link_shard, start)->links;

    if (s->index == 0)
        wk_link_accept_start(l);
    for (uint32_t i = 0; s->index == 0 && i < l->n_seeks; i++)
        wk_link_node_dial(l->seeks[i]);
    for (uint32_t id = s->index; id < WK_NODES_MAX; id += l->n_shards) {
        struct wk_link_node *n = link_find(l, (uint16_t)id);
        if (n)
            wk_link_node_dial(n);
    }
}

static int link_make_shards(struct wk_links *l, const struct wk_link_options *opt)
{
    uint64_t seed;

    l->shards = wk_calloc(opt->n_shards, sizeof(*l->shards));
    if (!l->shards)
        return WKIM_ENOMEM;
    l->n_shards = opt->n_shards;
    for (uint32_t i = 0; i < opt->n_shards; i++) {
        struct wk_link_shard *s = &l->shards[i];

        *s = (struct wk_link_shard){ .links = l, .shard = &opt->shards[i], .loop = opt->loops[i] };
        s->lost.run = link_hear_lost;
        s->start.run = link_start;
        wk_list_init(&s->conns);
        s->read_buf = wk_malloc(WK_LINK_READ_BYTES);
        if (!s->read_buf)
            return WKIM_ENOMEM;
        const int rc = wk_random_bytes(&seed, sizeof(seed));
        if (rc != WKIM_OK)
            return rc;
        wk_rng_seed(&s->rng, seed);
    }
    return WKIM_OK;
}

int wk_links_new(struct wk_links **out, const struct wk_link_options *opt, struct wkim_error *err)
{
    struct wk_links *l = wk_calloc(1, sizeof(*l));

    if (!l)
        return wk_fail(err, WKIM_ENOMEM, "links: out of memory");
    l->transport = (struct wk_transport){ link_send, link_lost, l, link_backlog };
    l->events = opt->events;
    l->user = opt->user;
    l->log = opt->log;
    l->made_ms = wk_now_ms();
    l->fd = -1;
    l->id = opt->hello->node;
    wk_pool_init(&l->strangers[0]);
    wk_pool_init(&l->strangers[1]);
    wk_fair_init(&l->turns, 0);
    pthread_mutex_init(&l->lock, NULL);
    int rc = wk_links_set_tokens(l, opt->token, opt->previous_token, opt->token_optional);
    if (rc == WKIM_OK)
        rc = wk_links_say(l, opt->hello);
    if (rc == WKIM_OK)
        rc = wk_resolver_new(&l->resolver);
    if (rc == WKIM_OK)
        rc = link_make_shards(l, opt);
    if (rc != WKIM_OK)
        rc = wk_fail(err, rc, "links: %s", wkim_strerror(rc));
    else if (opt->tls)
        rc = wk_link_tls_files_new(&l->tls, opt->tls, l->log, err);
    if (rc == WKIM_OK)
        rc = wk_link_listen(l, opt->listen, err);
    if (rc == WKIM_OK)
        *out = l;
    else
        wk_links_free(l);
    return rc;
}

void wk_links_start(struct wk_links *l)
{
    if (!l)
        return;
    atomic_store(&l->running, true);
    for (uint32_t i = 0; i < l->n_shards; i++)
        wk_shard_post(l->shards[i].shard, &l->shards[i].start);
}

void wk_links_stop(struct wk_links *l)
{
    if (!l)
        return;
    atomic_store(&l->running, false);
    pthread_mutex_lock(&l->lock);
    wk_resolver_free(l->resolver);
    l->resolver = NULL;
    pthread_mutex_unlock(&l->lock);
}

void wk_links_end(struct wk_links *l)
{
    struct wk_list *i, *tmp;

    if (!l)
        return;
    wk_links_stop(l);
    wk_link_accept_stop(l);
    for (uint32_t k = 0; k < l->n_seeks; k++)
        wk_link_node_end(l->seeks[k]);
    for (uint32_t k = 0; k < WK_NODES_MAX; k++) {
        struct wk_link_node *n = link_find(l, (uint16_t)k);
        if (n)
            wk_link_node_end(n);
    }
    for (uint32_t k = 0; k < l->n_shards; k++)
        WK_LIST_EACH(i, tmp, &l->shards[k].conns)
    wk_link_conn_end(WK_CONTAINER(i, struct wk_link_conn, link));
}

void wk_links_free(struct wk_links *l)
{
    struct wk_list *i;

    if (!l)
        return;
    wk_links_stop(l);
    wk_link_accept_stop(l);
    for (uint32_t k = 0; k < l->n_shards; k++) {
        while ((i = wk_list_pop(&l->shards[k].conns)))
            wk_link_conn_free(WK_CONTAINER(i, struct wk_link_conn, link));
        wk_free(l->shards[k].read_buf);
    }
    for (uint32_t k = 0; k < WK_NODES_MAX; k++) {
        struct wk_link_node *n = link_find(l, (uint16_t)k);
        if (n)
            wk_link_node_free(n);
    }
    for (uint32_t k = 0; k < l->n_seeks; k++)
        wk_link_node_free(l->seeks[k]);
    wk_free(l->discovered);
    wk_free(l->shards);
    wk_link_tls_files_free(l->tls);
    wk_buf_fini(&l->token);
    wk_buf_fini(&l->previous_token);
    wk_free(l->addresses);
    wk_free(l->notes);
    pthread_mutex_destroy(&l->lock);
    wk_free(l);
}
