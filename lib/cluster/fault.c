/* Slots in trouble: who is told, when it is tried again, what becomes of the calls that wait.
 *
 * One timer per shard looks at its slots while one of them waits for something; in a healthy node
 * that is the time between a proposal and its answer, and one look in each period. */
#include "cluster/remote.h"
#include "base/cores.h"
#include <stdio.h>
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/rank.h"

#define IDLE_MS 3600000    /* nobody waits */
#define OTHERS_MS 1000     /* while other nodes lead slots */
#define REACH_MS 3000      /* without a way to its leader a slot is in trouble */
#define PAUSE_MS 100       /* after the first failure; doubles */
#define PAUSE_MAX_MS 5000
#define ANSWER_MS 8000     /* a call hears by then, whatever became of it */
#define REMIND_MS 600000   /* between two lines about the same trouble */

/* ---- what is told ---------------------------------------------------------------------------- */

/* Short of an election calls wait for the next leader, and come through. */
static bool fault_follows(struct wk_slot *s)
{
    if (!s->dispatch)
        return s->leader && !s->leading;
    if (wk_dispatch_reaches(s))
        s->reached = true;
    return s->reached;
}

void wk_slot_count(struct wk_slot *s)
{
    struct wk_cluster *c = s->cluster;
    const bool ill = s->trouble.code != WKIM_OK, follows = fault_follows(s);
    const uint8_t now = s->serving ? (ill ? WK_SLOT_READ_ONLY : WK_SLOT_SERVING)
                        : ill      ? WK_SLOT_FAILED
                        : follows  ? WK_SLOT_FOLLOWING
                                   : WK_SLOT_STARTING;

    if (now == s->counted)
        return;
    if (s->id != WK_SLOT_CONTROL) {
        atomic_fetch_add(&c->phases[now], 1);
        atomic_fetch_sub(&c->phases[s->counted], 1);
    }
    pthread_mutex_lock(&c->lock);
    s->counted = now;
    pthread_mutex_unlock(&c->lock);
}

const char *wk_slot_op_name(const struct wk_slot *s, uint16_t op)
{
    if (op == WK_SLOT_SKIP)
        return "SLOT_SKIP";
    return s->machine->name ? s->machine->name(op) : "unknown";
}

/* What all slots suffer from is told once, by maintain.c. */
static void fault_say(const struct wk_slot *s)
{
    const int level = wk_cluster_refusal(s->cluster, false) ? WK_LOG_INFO : WK_LOG_ERROR;
    const struct wk_slot_trouble *t = &s->trouble;
    const struct wk_log *log = s->cluster->opt.log;
    char reason[256];

    (void)wk_log_quote(reason, sizeof(reason), t->reason, strlen(t->reason));
    if (t->parked)
        wk_log(log, WK_LOG_ERROR, "cluster", "slot_parked",
               "slot=%u entry=%llu operation=%u name=%s code=%s reason=%s", s->id,
               (unsigned long long)t->index, t->op, wk_slot_op_name(s, t->op),
               wkim_err_name(t->code), reason);
    else
        wk_log(log, level, "cluster", s->serving ? "slot_read_only" : "slot_waits",
               "slot=%u code=%s reason=%s", s->id, wkim_err_name(t->code), reason);
}

/* What an operator can do about an entry that cannot be applied. */
static void fault_advise(const struct wk_slot *s, struct wk_slot_trouble *t)
{
    if (t->op == 0)
        snprintf(t->reason, sizeof(t->reason),
                 "the entry is damaged: restore the slot, or skip the rest of it");
    else if (t->code == WKIM_EVERSION)
        snprintf(t->reason, sizeof(t->reason),
                 "the operation is of a newer version: run that version, or skip it");
    else
        snprintf(t->reason, sizeof(t->reason), "the operation %s cannot be applied: skip it",
                 wk_slot_op_name(s, t->op));
}

void wk_slot_trouble(struct wk_slot *s, enum wk_cure cure, const struct wk_slot_trouble *t)
{
    const bool same = s->trouble.code == t->code && s->trouble.index == t->index &&
                      s->trouble.op == t->op;

    s->cure = cure;
    wk_quiet_wake(s);
    wk_slot_watch(s);
    if (same && s->shard->now_ms < s->said_ms + REMIND_MS)
        return;
    s->said_ms = s->shard->now_ms;
    pthread_mutex_lock(&s->cluster->lock);
    const uint64_t since = s->trouble.code ? s->trouble.since_ms : s->shard->wall_ms;
    s->trouble = *t;
    s->trouble.since_ms = since;
    if (t->parked && !t->reason[0])
        fault_advise(s, &s->trouble);
    pthread_mutex_unlock(&s->cluster->lock);
    wk_slot_count(s);
    fault_say(s);
}

void wk_slot_fails(struct wk_slot *s, enum wk_cure cure, int code, const char *reason)
{
    struct wk_slot_trouble t = { .code = code };

    if (s->cluster->ending)
        return;
    snprintf(t.reason, sizeof(t.reason), "%s", reason);
    s->pause_ms = s->pause_ms == 0 ? PAUSE_MS : s->pause_ms * 2;
    if (s->pause_ms > PAUSE_MAX_MS)
        s->pause_ms = PAUSE_MAX_MS;
    s->retry_ms = s->shard->now_ms + s->pause_ms;
    s->resting = cure != WK_CURE_READ;
    wk_slot_trouble(s, cure, &t);
    if (cure != WK_CURE_OPEN)
        return;
    wk_standing_update(s);
    s->leader = 0;
    if (!wk_replica_sole(s)) {
        if (s->leading)
            wk_slot_lead_ends(s); /* others go on without it */
        return;
    }
    if (s->led) {
        s->led = false;
        s->machine->unlead(s->machine->user, s);
    }
    wk_slot_end_calls(s, code, code);
}

/* A leader that went on serving would give out sequence numbers that the merged rows have. */
void wk_slot_declare_lossy(struct wk_slot *s)
{
    if (!s->open || s->seed || s->standing.lossy.is || wk_standing_mark(s, true) != WKIM_OK)
        return;
    s->standing.declared = true;
    if (!s->leading)
        return;
    s->pause_ms = 0;
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT, "its replicas are being merged");
}

void wk_slot_cured(struct wk_slot *s)
{
    s->pause_ms = 0;
    s->resting = false;
    s->cure = WK_CURE_NONE;
    if (s->trouble.code == WKIM_OK)
        return;
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "slot_writes_again", "slot=%u after=%s",
           s->id, wkim_err_name(s->trouble.code));
    pthread_mutex_lock(&s->cluster->lock);
    s->trouble = (struct wk_slot_trouble){ 0 };
    pthread_mutex_unlock(&s->cluster->lock);
    wk_slot_count(s);
}

/* ---- calls that wait long -------------------------------------------------------------------- */

static void fault_count_stand_in(const struct wk_call *c, int by)
{
    if (c->slot != WK_SLOT_CONTROL) /* as wk_call_count */
        atomic_fetch_add_explicit(&c->cluster->stand_ins, (uint64_t)(int64_t)by,
                                  memory_order_relaxed);
}

static void fault_stand_in_done(struct wk_call *c)
{
    fault_count_stand_in(c, -1);
    wk_call_free(c);
}

/* The command is in the log: the call is answered, and another takes its place, so that what
 * follows the command (deliveries, effects in other slots) happens all the same. */
static void fault_answer_early(struct wk_call *c, int code)
{
    struct wk_call *d = c->done == fault_stand_in_done ? NULL : wk_calloc(1, sizeof(*d));
    struct wk_blob *in = d ? wk_blob_copy(c->in->p, c->in->n) : NULL;

    if (!in) {
        wk_free(d);
        return; /* it waits */
    }
    wk_call_init(d, c->op, in, fault_stand_in_done);
    d->cluster = c->cluster;
    d->slot = c->slot;
    d->reason = c->reason;
    d->number[0] = c->number[0];
    d->number[1] = c->number[1];
    fault_count_stand_in(d, 1);
    wk_call_count(d, 1);
    wk_list_add_before(&c->link, &d->link);
    wk_list_remove(&c->link);
    c->code = code;
    wk_call_answer(c);
}

void wk_slot_answer_early(struct wk_slot *s, int code, uint64_t proposed_before_us)
{
    struct wk_list *p, *p_tmp, *n, *n_tmp;

    WK_LIST_EACH(p, p_tmp, &s->pending) {
        struct wk_pending *w = WK_CONTAINER(p, struct wk_pending, link);
        if (w->proposed_us >= proposed_before_us)
            return;
        WK_LIST_EACH(n, n_tmp, &w->calls)
        fault_answer_early(WK_CONTAINER(n, struct wk_call, link), code);
    }
}

/* ---- leaders out of reach -------------------------------------------------------------------- */

/* Calls of this node do not come to the leader of a slot.  An election is shorter than REACH_MS:
 * nobody is told of one. */

/* Slots of a shard that are told of in one line of the log. */
struct told {
    const struct wk_slot *first;
    char slots[200];
    size_t len;
    uint32_t n;
};

/* " 1002, 1003": voters that this node has no link to. */
static void fault_reach_missing(const struct wk_slot *s, char *out, size_t cap)
{
    size_t n = 0;

    *out = 0;
    for (uint8_t i = 0; i < s->conf.n_voters && n < cap; i++) {
        const uint16_t node = wk_member_node(s->conf.voters[i]);
        if (s->conf.voters[i] != s->member && !wk_wire_link(s->cluster->wire, s->shard, node))
            n += (size_t)snprintf(out + n, cap - n, "%s %u", n ? "," : "", node);
    }
}

static void fault_reach_reason(const struct wk_slot *s, char *out, size_t cap)
{
    const uint16_t leader = wk_route_node(wk_route(s));
    char missing[100];

    fault_reach_missing(s, missing, sizeof(missing));
    if (wk_cluster_is_outdated(s->cluster))
        snprintf(out, cap, WK_CLUSTER_OUTDATED);
    else if (!atomic_load(&s->cluster->belongs))
        snprintf(out, cap, "this node belongs to no cluster yet");
    else if (leader && leader != s->cluster->opt.node_id)
        snprintf(out, cap, "node %u led it last, and there is no link to that node", leader);
    else if (missing[0])
        snprintf(out, cap, "no node leads it: there is no link to the nodes%s, which have it too",
                 missing);
    else
        snprintf(out, cap, "this node has heard of no node that leads it");
}

static void fault_reach_say(struct told *t)
{
    if (!t->n)
        return;
    const struct wk_log *log = t->first->cluster->opt.log;
    if (t->first->unreached.code)
        wk_log(log, WK_LOG_ERROR, "cluster", "leader_unreachable",
               "slots=%u which=\"%s\" reason=\"%s\"", t->n, t->slots,
               t->first->unreached.reason);
    else
        wk_log(log, WK_LOG_INFO, "cluster", "leader_reached", "slots=%u which=\"%s\"", t->n,
               t->slots);
    t->n = 0;
    t->len = 0;
}

static void fault_reach_tell(struct told *t, const struct wk_slot *s)
{
    if (t->n && strcmp(t->first->unreached.reason, s->unreached.reason) != 0)
        fault_reach_say(t);
    if (!t->n++)
        t->first = s;
    if (t->len + sizeof(" 4095 ...") < sizeof(t->slots))
        t->len += (size_t)snprintf(t->slots + t->len, sizeof(t->slots) - t->len, "%s%u",
                                   t->len ? " " : "", s->id);
    else if (t->slots[t->len - 1] != '.')
        t->len += (size_t)snprintf(t->slots + t->len, sizeof(t->slots) - t->len, " ...");
}

static void fault_reach_set(struct wk_slot *s, const struct wk_slot_trouble *now)
{
    s->reached = now->code == WKIM_OK;
    pthread_mutex_lock(&s->cluster->lock);
    s->unreached = *now;
    pthread_mutex_unlock(&s->cluster->lock);
    wk_slot_count(s);
}

/* True: there is news to tell. */
static bool fault_reach_look_at(struct wk_slot *s)
{
    const uint64_t now = s->shard->now_ms;
    struct wk_slot_trouble t = { 0 };

    if (wk_dispatch_reaches(s)) {
        s->unreached_ms = 0;
        if (!s->unreached.code)
            return false;
        fault_reach_set(s, &t);
        return true;
    }
    if (!s->unreached_ms)
        s->unreached_ms = now;
    if (now < s->unreached_ms + REACH_MS || s->trouble.code)
        return false;
    t.code = WKIM_ENOLEADER;
    t.since_ms = s->shard->wall_ms - (now - s->unreached_ms);
    fault_reach_reason(s, t.reason, sizeof(t.reason));
    if (strcmp(t.reason, s->unreached.reason) == 0)
        return false;
    fault_reach_set(s, &t);
    return true;
}

static void fault_reach_look(const struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;
    struct told told = { 0 };

    if (atomic_load_explicit(&c->refusing, memory_order_relaxed))
        return; /* it stops */
    for (uint32_t i = r->shard->index; i < c->opt.slot_count;
         i = wk_slot_after(i, c->opt.n_shards)) {
        if (c->quiet[i] != WK_QUIET_DORMANT && fault_reach_look_at(&c->slots[i]))
            fault_reach_tell(&told, &c->slots[i]);
    }
    fault_reach_say(&told);
}

/* ---- looking --------------------------------------------------------------------------------- */

/* The timer is always armed, for moving it cannot fail. */
void wk_slot_watch(struct wk_slot *s)
{
    struct wk_slot_runner *r = wk_slot_runner(s);
    const uint64_t at = wk_shard_next_period_ms(s->shard);

    wk_quiet_attend(s);
    if (r->look.pos && r->look.at_ms > at)
        (void)wk_timer_arm(&s->shard->timers, &r->look, at);
}

/* The core forgets what it had not written; what others know of it is in the log. */
static void fault_open_again(struct wk_slot *s)
{
    wk_list_remove(&s->apply_link);
    s->apply_from = s->apply_to = 0;
    s->leading = s->standing.yields = false;
    wk_raft_free(s->raft);
    s->raft = NULL;
    wk_replica_open(s);
}

static void fault_try_again(struct wk_slot *s)
{
    if (s->cure == WK_CURE_OPEN && s->newest_persist)
        return; /* the log still has batches of the old core in hand */
    s->resting = false;
    if (s->cure == WK_CURE_OPEN)
        fault_open_again(s);
    else if (s->cure == WK_CURE_APPLY)
        wk_replica_requeue(s);
}

/* Returns whether the slot still waits for something. */
static bool fault_look_at(struct wk_slot *s, uint64_t now_ms, uint64_t now_us)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_CAMPAIGN };
    const bool sole = wk_replica_sole(s);

    if (s->resting && now_ms >= s->retry_ms)
        fault_try_again(s);
    if (s->raft && s->cure != WK_CURE_OPEN && !s->serving) {
        /* A group of one elects itself, as soon as its log can be read.  The core reads at events
         * only: one that leads already goes on with this one, too.  Others have ticks. */
        if (sole)
            (void)wk_replica_try(s, &ev);
        else if (s->read_rc != WKIM_OK && s->cure == WK_CURE_READ)
            wk_replica_read_again(s);
        if (s->read_rc != WKIM_OK && !s->serving && s->cure == WK_CURE_NONE)
            wk_slot_fails(s, WK_CURE_READ, s->read_rc, "its log cannot be read");
    }
    if (s->cure == WK_CURE_READ && s->read_rc == WKIM_OK)
        wk_slot_cured(s);
    if (now_us > ANSWER_MS * 1000)
        wk_slot_answer_early(s, WKIM_ETIMEOUT, now_us - ANSWER_MS * 1000);
    return (!s->led && (sole || s->leading)) ||
           (s->cure != WK_CURE_NONE && s->cure != WK_CURE_SKIP) ||
           !wk_list_empty(&s->pending);
}

void wk_slot_look(struct wk_timer *t)
{
    struct wk_slot_runner *r = WK_CONTAINER(t, struct wk_slot_runner, look);
    const struct wk_cluster *c = r->cluster;

    (void)wk_timer_arm(&r->shard->timers, t, r->shard->now_ms + (c->wire ? OTHERS_MS : IDLE_MS));
    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        if (c->quiet[i] == WK_QUIET_DORMANT)
            continue;
        const bool calls = wk_dispatch_look(&c->slots[i]);
        if (fault_look_at(&c->slots[i], r->shard->now_ms, r->shard->now_us) || calls)
            wk_slot_watch(&c->slots[i]);
    }
    if (c->wire)
        fault_reach_look(r);
}

/* ---- the node -------------------------------------------------------------------------------- */

void wk_cluster_set_apart(struct wk_cluster *c, bool is)
{
    atomic_store(&c->apart, is);
}

bool wk_cluster_is_apart(const struct wk_cluster *c)
{
    return atomic_load_explicit(&c->apart, memory_order_relaxed);
}

int wk_cluster_refusal(const struct wk_cluster *c, bool frees)
{
    int rc = wk_cluster_is_outdated(c) ? WKIM_ECORRUPT : wk_wal_writer_fault(c->writer);

    if (rc == WKIM_OK)
        rc = wk_store_fault(c->opt.store);
    if (rc == WKIM_OK && c->space.level != WK_SPACE_ENOUGH && !frees)
        return WKIM_ENOSPC;
    if (rc == WKIM_OK && (wk_cluster_is_apart(c) || wk_store_stalled(c->opt.store)))
        return WKIM_EBUSY;
    return rc;
}

const char *wk_cluster_refusal_reason(const struct wk_cluster *c)
{
    return wk_cluster_is_outdated(c)          ? WK_CLUSTER_OUTDATED
           : wk_wal_writer_fault(c->writer)   ? "the log cannot be written"
           : wk_store_fault(c->opt.store)     ? "the state cannot be written"
           : c->space.level                   ? "less than storage.reserve is free on the disk"
           : wk_cluster_is_apart(c)           ? "this node's peers are another cluster"
           : wk_store_stalled(c->opt.store)   ? "the disk is too slow for so many writes"
                                              : "";
}

enum wk_slot_phase wk_cluster_trouble(struct wk_cluster *c, uint32_t slot,
                                      struct wk_slot_trouble *out)
{
    const struct wk_slot *s = wk_slot_at(c, slot);
    const int refusal = wk_cluster_refusal(c, false);

    pthread_mutex_lock(&c->lock);
    *out = s->trouble.code ? s->trouble : s->unreached;
    const enum wk_slot_phase phase = s->counted;
    pthread_mutex_unlock(&c->lock);
    if ((phase != WK_SLOT_SERVING && phase != WK_SLOT_FOLLOWING) || refusal == WKIM_OK)
        return phase;
    out->code = refusal;
    snprintf(out->reason, sizeof(out->reason), "%s", wk_cluster_refusal_reason(c));
    return WK_SLOT_READ_ONLY;
}
