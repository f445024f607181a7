#include "nodes.h"
#include "cluster/internal.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define STEP_MS 10
#define TICK_APART_MS 30 /* nodes that tick at the same moment would split many votes */
#define MOST_MS 60000
#define MOST_S 60 /* of the machine's time, without any progress */

struct nodes_frame {
    struct nodes_frame *next;
    struct wk_blob *blob;
    uint64_t due_ms;
};

__attribute__((format(printf, 1, 2))) static _Noreturn void give_up(const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    fprintf(stderr, "nodes fixture: ");
    vfprintf(stderr, fmt, ap);
    fputc('\n', stderr);
    va_end(ap);
    abort();
}

/* ---- network --------------------------------------------------------------------------------- */

static void link_clear(struct nodes_link *l)
{
    for (unsigned k = 0; k < WK_LINK_CLASSES; k++) {
        while (l->first[k]) {
            struct nodes_frame *f = l->first[k];
            l->first[k] = f->next;
            wk_blob_unref(f->blob);
            free(f);
        }
        l->last[k] = &l->first[k];
    }
}

static void tell(struct nodes *n, unsigned node, unsigned other, uint32_t link)
{
    n->link[node][other].number = link;
    if (n->up[node])
        wk_cluster_link(n->node[node].cluster, (uint16_t)(other + 1), link);
}

static void break_link(struct nodes *n, unsigned a, unsigned b)
{
    link_clear(&n->link[a][b]);
    link_clear(&n->link[b][a]);
    tell(n, a, b, 0);
    tell(n, b, a, 0);
}

static void make_link(struct nodes *n, unsigned a, unsigned b)
{
    if (a == b || n->link[a][b].down || !n->up[a] || !n->up[b])
        return;
    if (n->meet && (!n->meet(a, b) || !n->meet(b, a)))
        return;
    n->links++;
    tell(n, a, b, n->links);
    tell(n, b, a, n->links);
}

static void on_send(void *user, uint16_t to, uint32_t link, enum wk_link_class class,
                    struct wk_blob *blob)
{
    const struct nodes_end *e = user;
    struct nodes *n = e->all;

    if (to == 0 || to > n->n || to - 1u == e->node)
        give_up("node %u sends to %u", e->node + 1, to);
    struct nodes_link *l = &n->link[e->node][to - 1];
    const bool lost = n->mute[e->node] || n->mute[to - 1] ||
                      (n->loss && wk_rng_below(&n->rng, n->loss) == 0);
    if (link != l->number || (class == WK_LINK_RAFT && lost) ||
        (!n->relays && blob->p[0] == WK_WIRE_TUNNEL)) {
        wk_blob_unref(blob);
        return;
    }
    struct nodes_frame *f = calloc(1, sizeof(*f));
    if (!f)
        give_up("out of memory");
    f->blob = blob;
    n->sent[class] += blob->n;
    f->due_ms = n->now_ms + (n->delay_ms ? wk_rng_below(&n->rng, n->delay_ms + 1) : 0) +
                (class == WK_LINK_CALL ? n->late_ms[e->node] : 0);
    *l->last[class] = f;
    l->last[class] = &f->next;
}

static void on_lost(void *user, uint16_t to, uint32_t link, enum wk_link_class class)
{
    const struct nodes_end *e = user;

    if (class == WK_LINK_RAFT || link != e->all->link[e->node][to - 1].number)
        return;
    break_link(e->all, e->node, to - 1u);
    make_link(e->all, e->node, to - 1u);
}

static bool deliver_class(struct nodes *n, unsigned from, unsigned to, unsigned class)
{
    struct nodes_link *l = &n->link[from][to];
    struct nodes_frame *f = l->first[class];

    if (!f || f->due_ms > n->now_ms || l->held || n->held[from] || n->held[to])
        return false;
    l->first[class] = f->next;
    if (!l->first[class])
        l->last[class] = &l->first[class];
    const int rc = wk_cluster_receive(n->node[to].cluster, (uint16_t)(from + 1), f->blob);
    if (rc != WKIM_OK)
        give_up("node %u cannot take a frame of %u: %s", to + 1, from + 1, wkim_err_name(rc));
    wk_blob_unref(f->blob);
    free(f);
    return true;
}

/* One frame that is due, of a link drawn by chance. */
static bool deliver(struct nodes *n)
{
    const unsigned all = n->n * n->n * WK_LINK_CLASSES;
    const unsigned start = (unsigned)wk_rng_below(&n->rng, all);

    for (unsigned i = 0; i < all; i++) {
        const unsigned k = (start + i) % all, pair = k / WK_LINK_CLASSES;
        if (deliver_class(n, pair / n->n, pair % n->n, k % WK_LINK_CLASSES))
            return true;
    }
    return false;
}

void nodes_cut(struct nodes *n, unsigned a, unsigned b)
{
    n->link[a][b].down = n->link[b][a].down = true;
    break_link(n, a, b);
}

void nodes_join(struct nodes *n, unsigned a, unsigned b)
{
    n->link[a][b].down = n->link[b][a].down = false;
    make_link(n, a, b);
}

void nodes_hold(struct nodes *n, unsigned node, bool hold)
{
    n->held[node] = hold;
}

/* ---- running --------------------------------------------------------------------------------- */

/* A reader posts before it counts as done, so the inboxes are looked at last. */
static bool poll_node(struct cl *c, bool *waits)
{
    bool more = false;

    for (uint32_t i = 0; i < c->opt.shards; i++)
        more |= cl_poll(c, i);
    *waits |= !atomic_load(&c->dead) && !atomic_load(&c->stuck) && (cl_logging(c) || cl_reading(c));
    for (uint32_t i = 0; i < c->opt.shards; i++)
        more |= !(c->halted >> i & 1) && atomic_load(&c->shards[i].inbox) != NULL;
    return more;
}

void nodes_step(struct nodes *n)
{
    const unsigned i = (unsigned)wk_rng_below(&n->rng, n->n);

    if (wk_rng_below(&n->rng, 2) && deliver(n))
        return;
    if (n->up[i])
        (void)cl_poll(&n->node[i], (uint32_t)wk_rng_below(&n->rng, n->node[i].opt.shards));
}

void nodes_deliver(struct nodes *n)
{
    while (deliver(n))
        continue;
}

static time_t machine_s(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec;
}

void nodes_rest(struct nodes *n)
{
    const struct timespec moment = { 0, 20000 };
    const time_t start = machine_s();
    bool more = true;

    while (more) {
        bool waits = false;
        more = false;
        for (unsigned i = 0; i < n->n; i++)
            more |= n->up[i] && poll_node(&n->node[i], &waits);
        while (deliver(n)) /* also what those rounds have sent */
            more = true;
        if (!more && waits) {
            nanosleep(&moment, NULL);
            more = true;
        }
        if (machine_s() - start > MOST_S)
            give_up("the nodes do not come to rest");
    }
}

static void advance(struct nodes *n, unsigned ms)
{
    n->now_ms += ms;
    n->steps++;
    for (unsigned i = 0; i < n->n; i++) {
        if (n->slow[i] && n->steps % n->slow[i])
            continue;
        n->node[i].now_ms += ms;
        n->node[i].wall_ms += ms;
    }
}

void nodes_pass(struct nodes *n, unsigned ms)
{
    nodes_rest(n);
    for (unsigned i = 0; i < ms; i += STEP_MS) {
        advance(n, STEP_MS);
        nodes_rest(n);
    }
}

void nodes_until(struct nodes *n, bool (*cond)(struct nodes *n, void *arg), void *arg)
{
    nodes_rest(n);
    for (unsigned ms = 0; !cond(n, arg); ms += STEP_MS) {
        if (ms > MOST_MS)
            give_up("nothing happened for a minute");
        nodes_pass(n, STEP_MS);
    }
}

static bool is_even(struct nodes *n, void *arg)
{
    (void)arg;
    for (uint32_t slot = 0; slot < n->node[0].opt.slots; slot++) {
        uint64_t all = 0;
        if (nodes_leader(n, slot) < 0)
            return false;
        for (unsigned i = 0; i < n->n; i++) {
            struct wk_raft_status st;
            if (!n->up[i])
                continue;
            const struct wk_slot *s = wk_cluster_slot(n->node[i].cluster, slot);
            if (!s->open)
                continue; /* it lives on others */
            if (!s->raft)
                return false;
            wk_raft_status(s->raft, &st);
            if (st.applied != st.last_index || (all && all != st.applied))
                return false;
            all = st.applied;
        }
    }
    return true;
}

void nodes_even(struct nodes *n)
{
    nodes_until(n, is_even, NULL);
}

/* ---- life ------------------------------------------------------------------------------------ */

static bool damage_file(int fd)
{
    static uint8_t bytes[1 << 20], zeros[1000];
    ssize_t n_bytes = pread(fd, bytes, sizeof(bytes), 0);

    while (n_bytes > 0 && !bytes[n_bytes - 1])
        n_bytes--; /* room for later entries */
    return n_bytes > (ssize_t)(4 * sizeof(zeros)) &&
           pwrite(fd, zeros, sizeof(zeros), n_bytes / 2) == sizeof(zeros);
}

void nodes_damage_log(struct nodes *n, unsigned node)
{
    char path[600];
    DIR *dir = opendir(tmpdir_path(&n->node[node].dir, path, sizeof(path), "log"));
    unsigned files = 0;

    for (const struct dirent *e; dir && (e = readdir(dir));) {
        const int fd = e->d_name[0] == '.' ? -1 : openat(dirfd(dir), e->d_name, O_RDWR);
        if (fd < 0)
            continue;
        files += damage_file(fd);
        close(fd);
    }
    if (!files)
        give_up("node %u has no log that is long enough to be damaged", node + 1);
    closedir(dir);
}

void nodes_start(struct nodes *n, unsigned node)
{
    struct cl *c = &n->node[node];

    /* A node ticks one period after its start, so nodes that start apart also tick apart. */
    for (uint32_t i = 0; i < c->opt.shards; i++)
        c->shards[i].phase_ms = WK_SHARD_PERIOD_MS - (uint32_t)(c->now_ms % WK_SHARD_PERIOD_MS);
    const int rc = cl_try_up(c);
    if (rc != WKIM_OK)
        give_up("node %u does not start: %s", node + 1, wkim_strerror(rc));
    n->up[node] = true;
    for (unsigned i = 0; i < n->n; i++)
        make_link(n, node, i);
}

void nodes_kill(struct nodes *n, unsigned node, bool wipe)
{
    n->up[node] = false;
    for (unsigned i = 0; i < n->n; i++) {
        if (i != node)
            break_link(n, node, i);
    }
    cl_kill(&n->node[node], wipe);
}

static bool all_serve(struct nodes *n, void *arg)
{
    (void)arg;
    for (uint32_t slot = 0; slot < n->node[0].opt.slots; slot++) {
        if (nodes_leader(n, slot) < 0)
            return false;
    }
    return true;
}

void nodes_prepare(struct nodes *n, unsigned count, const struct cl_options *opt, uint64_t seed)
{
    struct cl_options o = opt ? *opt : (struct cl_options){ 0 };

    memset(n, 0, sizeof(*n));
    n->n = count;
    wk_rng_seed(&n->rng, seed);
    for (unsigned i = 0; i < count; i++) {
        o.founders.voters[i] = i + 1;
        for (unsigned j = 0; j < count; j++)
            link_clear(&n->link[i][j]);
    }
    o.founders.n_voters = (uint8_t)count;
    for (unsigned i = 0; i < count; i++) {
        n->end[i] = (struct nodes_end){ n, i, { on_send, on_lost, &n->end[i], NULL } };
        o.node_id = (uint16_t)(i + 1);
        o.transport = &n->end[i].transport;
        cl_prepare(&n->node[i], &o);
    }
    n->now_ms = n->node[0].now_ms;
}

void nodes_new(struct nodes *n, unsigned count, const struct cl_options *opt, uint64_t seed)
{
    nodes_prepare(n, count, opt, seed);
    for (unsigned i = 0; i < count; i++) {
        nodes_start(n, i);
        nodes_pass(n, TICK_APART_MS);
    }
    nodes_until(n, all_serve, NULL);
    nodes_pass(n, 100); /* everybody has heard of it */
}

void nodes_free(struct nodes *n)
{
    for (unsigned i = 0; i < n->n; i++) {
        if (n->up[i])
            nodes_kill(n, i, false);
    }
    for (unsigned i = 0; i < n->n; i++)
        cl_free(&n->node[i]);
}

/* ---- asking ---------------------------------------------------------------------------------- */

int nodes_leader(struct nodes *n, uint32_t slot)
{
    uint64_t term = 0;
    int found = -1;

    for (unsigned i = 0; i < n->n; i++) {
        const struct wk_slot *s = n->up[i] ? wk_cluster_slot(n->node[i].cluster, slot) : NULL;
        if (s && s->led && s->hard_term > term) {
            term = s->hard_term;
            found = (int)i;
        }
    }
    return found;
}

static bool has_leader(struct nodes *n, void *arg)
{
    return nodes_leader(n, *(uint32_t *)arg) >= 0;
}

void nodes_hand_over(struct nodes *n, int leader, uint32_t slot)
{
    struct wk_slot *s = wk_cluster_slot(n->node[leader].cluster, slot);

    (void)cl_poll(&n->node[leader], wk_slot_shard(s)->index); /* its shard is this thread */
    (void)wk_slot_hand_over(s, 0);
}

int nodes_wait_leader(struct nodes *n, uint32_t slot)
{
    nodes_until(n, has_leader, &slot);
    return nodes_leader(n, slot);
}

static bool is_done(struct nodes *n, void *arg)
{
    (void)n;
    return ((struct cl_call *)arg)->done;
}

struct cl_answer nodes_do(struct nodes *n, unsigned node, uint16_t op, uint32_t slot,
                          struct wk_buf *in_take)
{
    struct cl_call call;

    cl_begin(&n->node[node], &call, op, slot, in_take);
    nodes_until(n, is_done, &call);
    return cl_take(&n->node[node], &call);
}
