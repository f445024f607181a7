/* Several cores of lib/raft that do what standard input says, for oracle.go to compare.
 *
 *   nodes N           tick N TIMES     campaign N        propose N TEXT     transfer N TO
 *   cut A B           join A B         crash N           start N            run     show
 *
 * "run" delivers messages until there are none; "show" prints a line for each node and ".". */
#include "raft_cluster.h"
#include "raft/internal.h"

#define ROUNDS_MAX 10000
#define FNV_PRIME 1099511628211u

static struct node *core_node(struct cluster *c, uint64_t id)
{
    if (id == 0 || id > NODES_MAX) {
        fprintf(stderr, "core: no such node\n");
        exit(2);
    }
    return &c->node[id];
}

static void core_nodes(struct cluster *c, uint64_t count)
{
    struct wk_raft_conf conf = { 0 };

    for (uint64_t i = 1; i <= count; i++)
        conf.voters[conf.n_voters++] = core_node(c, i)->id;
    for (uint64_t i = 1; i <= count; i++) {
        c->node[i].d.conf = conf;
        if (node_start(&c->node[i]) != WKIM_OK)
            exit(2);
    }
}

/* Elections begin by command only: the two sides draw other timeouts. */
static void core_tick(struct node *n, uint64_t times)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_TICK };

    for (; n->r && times > 0; times--) {
        n->r->election_timeout = UINT32_MAX;
        (void)node_step(n, &ev);
    }
}

static void core_propose(struct node *n, const char *text)
{
    const wkim_slice data = wk_str(text);
    struct wk_raft_event ev = { .type = WK_RAFT_PROPOSE };

    ev.u.propose.data = &data;
    ev.u.propose.n = 1;
    (void)node_step(n, &ev);
}

/* FNV-1a, as etcd.go has it. */
static uint64_t core_hash(uint64_t h, const void *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        h = (h ^ ((const uint8_t *)p)[i]) * FNV_PRIME;
    return h;
}

static void core_show(const struct node *n)
{
    struct wk_raft_status st;
    uint64_t h = 14695981039346656037u;

    if (!n->r) {
        printf("%" PRIu64 " down\n", n->id);
        return;
    }
    wk_raft_status(n->r, &st);
    for (uint64_t i = n->d.first; i <= n->d.last; i++) {
        const wkim_slice s = wk_blob_slice(n->d.log[i].data);
        h = core_hash((h ^ n->d.log[i].term << 8) * FNV_PRIME, s.p, s.n);
    }
    printf("%" PRIu64 " %s term %" PRIu64 " vote %" PRIu64 " leader %" PRIu64 " commit %" PRIu64
           " last %" PRIu64 " log %016" PRIx64, n->id, role_names[st.role], st.term, st.vote,
           st.leader, st.commit, st.last_index, h);
    for (uint64_t id = 1; st.role == WK_RAFT_LEADER && id <= NODES_MAX; id++)
        for (uint8_t i = 0; i < st.n_peers; i++)
            if (st.peers[i].id == id)
                printf(" %" PRIu64 ":%" PRIu64, id, st.peers[i].match);
    putchar('\n');
}

static void core_run(struct cluster *c)
{
    unsigned rounds = 0;

    while (c->n_queue > 0 && rounds++ < ROUNDS_MAX) {
        struct packet p = c->queue[0];
        memmove(c->queue, c->queue + 1, --c->n_queue * sizeof(p));
        packet_deliver(c, &p);
    }
    if (c->unsafe || c->n_queue > 0)
        printf("%.*s%s\n", (int)c->out.n, (const char *)c->out.p,
               c->n_queue ? "messages never end" : "");
    wk_buf_clear(&c->out);
}

static void core_show_all(const struct cluster *c)
{
    for (uint64_t i = 1; i <= NODES_MAX; i++)
        if (c->node[i].exists)
            core_show(&c->node[i]);
    puts(".");
}

static void core_do(struct cluster *c, const char *what, uint64_t a, const char *rest)
{
    const uint64_t b = strtoull(rest, NULL, 10);
    struct wk_raft_event ev = { .type = WK_RAFT_CAMPAIGN };

    if (strcmp(what, "run") == 0) {
        core_run(c);
    } else if (strcmp(what, "show") == 0) {
        core_show_all(c);
    } else if (strcmp(what, "nodes") == 0) {
        core_nodes(c, a);
    } else if (strcmp(what, "tick") == 0) {
        core_tick(core_node(c, a), b);
    } else if (strcmp(what, "campaign") == 0) {
        (void)node_step(core_node(c, a), &ev);
    } else if (strcmp(what, "propose") == 0) {
        core_propose(core_node(c, a), rest);
    } else if (strcmp(what, "transfer") == 0) {
        ev.type = WK_RAFT_TRANSFER;
        ev.u.transfer = b;
        (void)node_step(core_node(c, a), &ev);
    } else if (strcmp(what, "cut") == 0 || strcmp(what, "join") == 0) {
        c->cut[core_node(c, a)->id][core_node(c, b)->id] = what[0] == 'c';
        c->cut[b][a] = what[0] == 'c';
    } else if (strcmp(what, "crash") == 0) {
        node_crash(core_node(c, a));
    } else if (strcmp(what, "start") == 0) {
        (void)node_start(core_node(c, a));
    } else {
        fprintf(stderr, "core: what is \"%s\"?\n", what);
        exit(2);
    }
}

int main(void)
{
    struct cluster *c = cluster_new();
    char line[512], what[16], rest[480];
    uint64_t a;

    c->quiet = true;
    while (fgets(line, sizeof(line), stdin)) {
        a = 0;
        rest[0] = 0;
        if (sscanf(line, "%15s %" SCNu64 " %479s", what, &a, rest) >= 1)
            core_do(c, what, a, rest);
    }
    cluster_free(c);
    return 0;
}
