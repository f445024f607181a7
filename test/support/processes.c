#include "processes.h"
#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "node/node.h"
#include "reexec.h"

#define WORD                                                                                       \
    "a-node-of-a-cluster" /* argv[1] of a node: socket, id, founders, slots, network, folder */

struct question {
    uint32_t ask, where, what;
};

static _Noreturn void give_up(const char *what)
{
    fprintf(stderr, "processes: %s: %s\n", what, strerror(errno));
    _exit(99);
}

/* ---- a node ---------------------------------------------------------------------------------- */

static void node_log(void *user, int level, const char *room, const char *event, const char *fields)
{
    (void)level;
    fprintf(stderr, "node %s: %s %s %s\n", (const char *)user, room, event, fields);
}

static void set(wkim_config *cfg, const char *key, const char *value)
{

    if (wkim_config_set(cfg, key, value, WKIM_SOURCE_FLAG, NULL) != WKIM_OK) {
        fprintf(stderr, "processes: %s\n", wkim_last_error()->text);
        _exit(99);
    }
}

/* Each cluster has a network of its own below 127.0.0.0/8.  The port is not the default one, which
 * a server on this machine may hold on all addresses. */
static wkim_node *node_up(char **argv)
{
    char text[PROCESSES_MAX * 40] = "", addr[64];
    wkim_config *cfg;
    wkim_node *n;

    if (wkim_config_new(&cfg) != WKIM_OK)
        give_up("memory");
    for (int i = 1; i <= atoi(argv[4]); i++)
        snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s%d@%s.%d:25110",
                 i > 1 ? "," : "", i, argv[6], i);
    snprintf(addr, sizeof(addr), "tcp://%s.%s:25110", argv[6], argv[3]);
    set(cfg, "cluster.nodeId", argv[3]);
    set(cfg, atoi(argv[3]) <= atoi(argv[4]) ? "cluster.initNodes" : "cluster.seed", text);
    set(cfg, "cluster.serverAddr", addr + strlen("tcp://"));
    set(cfg, "cluster.addr", addr);
    set(cfg, "cluster.slotCount", argv[5]);
    set(cfg, "cluster.joinToken", "secret of the test");
    set(cfg, "dataDir", argv[7]);
    set(cfg, "limits.shards", "1");
    set(cfg, "storage.memtableSize", "4MB");
    set(cfg, "storage.cacheSize", "8MB");
    if (wkim_node_new(&n, cfg) != WKIM_OK)
        give_up(wkim_last_error()->text);
    wkim_config_free(cfg);
    if (getenv("WK_LOG"))
        wkim_node_set_log(n, WKIM_LOG_DEBUG, node_log, argv[3]);
    if (wkim_node_start(n) != WKIM_OK)
        give_up(wkim_last_error()->text);
    return n;
}

static wkim_slice text_slice(const char *s)
{
    return (wkim_slice){ (const uint8_t *)s, strlen(s) };
}

static int64_t node_call(wkim_node *n, wkim_queue *q, const struct question *a)
{
    char group[16], no[16];
    wkim_reply *r;

    snprintf(group, sizeof(group), "g%u", a->where);
    snprintf(no, sizeof(no), "%u", a->what);
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text_slice("u"),
                          .channel_id = text_slice(group),
                          .channel_type = WKIM_CHANNEL_GROUP,
                          .client_msg_no = text_slice(no),
                          .payload = text_slice("hello") };
    int rc = a->ask == PROCESS_SEND
                 ? wkim_message_send(n, &s, q, 0)
                 : wkim_message_last(n, text_slice(""), s.channel_id, s.channel_type, 0, q, 0);
    if (rc != WKIM_OK)
        return rc;
    if (wkim_queue_next(q, &r, 30000) != WKIM_OK)
        return WKIM_ETIMEOUT;
    rc = wkim_reply_code(r);
    if (rc != WKIM_OK) {
        wkim_reply_free(r);
        return rc;
    }
    const wkim_newest *newest = wkim_reply_newest(r);
    const int64_t seq = (int64_t)(newest ? newest->message_seq : wkim_reply_sent(r)->message_seq);
    wkim_reply_free(r);
    return seq;
}

static int64_t node_leads(const wkim_node *n)
{
    int64_t leads = 0;

    for (uint32_t s = 0; s < wk_cluster_slot_count(n->cluster); s++)
        leads += wk_cluster_leader(n->cluster, s) == n->set.node_id;
    return leads;
}

struct look {
    struct wk_post post;
    struct wk_cluster *cluster;
    uint32_t voters;
    int64_t full;
    sem_t seen;
};

static void node_look(struct wk_shard *s, struct wk_post *p)
{
    struct look *l = WK_CONTAINER(p, struct look, post);
    struct wk_raft_status st;
    (void)s;

    for (uint32_t i = 0; i < wk_cluster_slot_count(l->cluster); i++)
        l->full += wk_slot_status(wk_cluster_slot(l->cluster, i), &st) &&
                   st.role == WK_RAFT_LEADER && st.conf.n_voters == l->voters && !st.conf.joint;
    sem_post(&l->seen);
}

static int64_t node_full(const wkim_node *n, uint32_t voters)
{
    struct look l = { .post.run = node_look, .cluster = n->cluster, .voters = voters };

    sem_init(&l.seen, 0, 0);
    wk_shard_post(&n->shards[0], &l.post); /* the only one */
    while (sem_wait(&l.seen) != 0)
        ;
    sem_destroy(&l.seen);
    return l.full;
}

static int64_t node_cpu_us(void)
{
    struct rusage u;

    getrusage(RUSAGE_SELF, &u);
    return (u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000LL + u.ru_utime.tv_usec +
           u.ru_stime.tv_usec;
}

static int64_t node_answer(wkim_node *n, wkim_queue *q, const struct question *a)
{
    switch (a->ask) {
    case PROCESS_READY: return wkim_node_ready(n) && wkim_node_slots_ready(n, NULL) >= a->what;
    case PROCESS_LEADS: return node_leads(n);
    case PROCESS_FULL: return node_full(n, a->what);
    case PROCESS_CPU_US: return node_cpu_us();
    default: return node_call(n, q, a);
    }
}

void processes_main(int argc, char **argv)
{
    struct question a;
    wkim_queue *q;

    if (argc != 8 || strcmp(argv[1], WORD) != 0)
        return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int fd = atoi(argv[2]);
    wkim_node *n = node_up(argv);
    if (wkim_queue_new(&q) != WKIM_OK)
        give_up("memory");
    while (read(fd, &a, sizeof(a)) == sizeof(a)) {
        if (wkim_node_wait_ready(n, 0) == WKIM_EAGAIN) {
            wkim_node_free(n);
            n = node_up(argv);
        }
        const int64_t answer = node_answer(n, q, &a);
        if (write(fd, &answer, sizeof(answer)) != sizeof(answer))
            break;
    }
    const int rc = wkim_node_stop(n, 10000);
    wkim_queue_free(q);
    wkim_node_free(n);
    exit(rc == WKIM_OK ? 0 : 1); /* a sanitizer looks for leaks */
}

/* ---- who starts them ------------------------------------------------------------------------- */

void processes_new(struct processes *p, unsigned n, unsigned founders, unsigned slots)
{
    memset(p, 0, sizeof(*p));
    tmpdir_new(&p->dir);
    p->n = n;
    p->founders = founders;
    p->slots = slots;
    signal(SIGPIPE, SIG_IGN);
}

void processes_start(struct processes *p, unsigned i)
{
    char folder[600], socket[16], id[16], n[16], slots[16], network[32], name[16];
    int pair[2];

    snprintf(name, sizeof(name), "%u", i + 1);
    tmpdir_path(&p->dir, folder, sizeof(folder), name);
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, pair) != 0)
        give_up("socketpair");
    snprintf(socket, sizeof(socket), "%d", pair[1]);
    snprintf(id, sizeof(id), "%u", i + 1);
    snprintf(n, sizeof(n), "%u", p->founders);
    snprintf(slots, sizeof(slots), "%u", p->slots);
    snprintf(network, sizeof(network), "127.%d.%d", 1 + getpid() / 256 % 254, getpid() % 256);
    const char *const arguments[] = { WORD, socket, id, n, slots, network, folder, NULL };
    p->pid[i] = fork();
    if (p->pid[i] < 0)
        give_up("fork");
    if (p->pid[i] == 0) {
        close(pair[0]);
        for (unsigned k = 0; k < p->n; k++) {
            if (k != i && p->pid[k])
                close(p->fd[k]);
        }
        test_reexec(arguments);
        give_up("exec");
    }
    close(pair[1]);
    p->fd[i] = pair[0];
}

static int processes_wait(struct processes *p, unsigned i)
{
    int status = 0;

    close(p->fd[i]);
    if (waitpid(p->pid[i], &status, 0) != p->pid[i])
        give_up("waitpid");
    p->pid[i] = 0;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

void processes_kill(struct processes *p, unsigned i)
{
    kill(p->pid[i], SIGKILL);
    (void)processes_wait(p, i);
}

int processes_stop(struct processes *p, unsigned i)
{
    return processes_wait(p, i); /* the end of its socket is the word */
}

void processes_free(struct processes *p)
{
    for (unsigned i = 0; i < p->n; i++) {
        if (p->pid[i])
            processes_kill(p, i);
    }
    tmpdir_remove(&p->dir);
}

int64_t processes_ask(struct processes *p, unsigned i, enum process_ask ask, uint32_t where,
                      uint32_t what)
{
    const struct question q = { ask, where, what };
    int64_t answer;

    if (write(p->fd[i], &q, sizeof(q)) != sizeof(q) ||
        read(p->fd[i], &answer, sizeof(answer)) != sizeof(answer))
        give_up("a node died");
    return answer;
}

bool processes_ready(struct processes *p)
{
    for (unsigned tries = 0; tries < 6000; tries++) {
        unsigned ready = 0, up = 0;

        for (unsigned i = 0; i < p->n; i++) {
            up += p->pid[i] != 0;
            ready += p->pid[i] && processes_ask(p, i, PROCESS_READY, 0, p->slots) == 1;
        }
        if (ready == up)
            return true;
        nanosleep(&(struct timespec){ 0, 10000000 }, NULL);
    }
    return false;
}
