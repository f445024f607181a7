/* The slots of this node follow the document: replicas are opened where it wants them, and the
 * leader of a slot moves its members towards it, one step at a time (members/step.h).  @shard */
#include "control/internal.h"
#include "base/cores.h"
#include "base/hold.h"
#include "cluster/force.h"
#include "cluster/quiet.h"
#include "cluster/standing.h"
#include "control/survivor.h"
#include "members/step.h"

#define SLOTS_LOOK_MS 1000u
#define SLOTS_SOON_MS 100u /* while something is under way */
#define SLOTS_SETTLE_MS 20000u /* longer than deliveries wait for a silent node */

uint64_t wk_control_slots_version(const struct wk_control *k)
{
    uint64_t version = UINT64_MAX;

    for (uint32_t i = 0; i < k->opt.n_shards; i++) {
        const uint64_t v = atomic_load(&k->shards[i].version);
        version = v < version ? v : version;
    }
    return version;
}

bool wk_control_is_as_placed(struct wk_control *k, uint32_t slot)
{
    const uint32_t i = slot == WK_SLOT_CONTROL ? wk_cluster_slot_count(k->cluster) : slot;

    pthread_mutex_lock(&k->lock);
    const uint64_t version = k->newest ? k->newest->m.version : UINT64_MAX;
    pthread_mutex_unlock(&k->lock);
    return wk_control_slots_version(k) >= version && (atomic_load(&k->slots[i]) & 0xff) == 1;
}

/* ---- replicas -------------------------------------------------------------------------------- */

static bool slots_began(const struct wk_members_slot *ms, uint64_t member)
{
    for (uint32_t i = 0; i < ms->n_first; i++)
        if (ms->first[i] == member)
            return true;
    return false;
}

/* At a start those are opened, too, that the document no longer wants here: they may still have a
 * vote.  Who has left a slot that it founded comes back as any other node. */
static void slots_open(struct wk_control_shard *p, struct wk_slot *s,
                       const struct wk_members_slot *ms)
{
    const uint64_t member = p->doc->member;
    const bool began = slots_began(ms, member) && !wk_slot_retired(s);
    struct wk_raft_conf first = { 0 };

    if (!wk_members_place_has(&ms->place, p->k->own.id) &&
        (p->opened || (!began && !wk_slot_has_data(s))))
        return;
    if (wk_standing_is_lossy(s) && wk_slot_has_data(s) &&
        wk_members_place_has(&ms->place, p->k->own.id))
        wk_members_conf(&p->doc->m, &ms->place, &first); /* in case it has lost its members */
    else if (began)
        wk_members_first(ms, &first);
    wk_slot_open(s, member, &first, 0);
}

/* ---- members --------------------------------------------------------------------------------- */

/* A node with new data is another member: the one that it was answers no more, though it may have
 * done so a moment ago. */
static void slots_count_out(const struct wk_members *m, struct wk_raft_status *st)
{
    for (uint8_t i = 0; i < st->n_peers; i++) {
        const struct wk_members_node *n = wk_members_node(m, (uint16_t)st->peers[i].id);
        st->peers[i].recent_active &= n && wk_members_id(n) == st->peers[i].id;
    }
}

/* Whether the step deletes a copy of the rows and leaves this replica as one of at most two. */
static bool slots_relies_on_own(const struct wk_members *m, const struct wk_raft_status *now,
                                const struct wk_raft_conf *wanted, const struct wk_step *step)
{
    const struct wk_members_node *goes = wk_members_node(m, step->note.node);
    bool stays = false;

    if (step->kind != WK_STEP_CONF || wanted->n_voters + wanted->n_learners > 2 ||
        step->conf.n_voters + step->conf.n_learners >= now->conf.n_voters + now->conf.n_learners)
        return false;
    for (uint8_t i = 0; i < wanted->n_voters; i++)
        stays |= wanted->voters[i] == now->id;
    for (uint8_t i = 0; i < wanted->n_learners; i++)
        stays |= wanted->learners[i] == now->id;
    return stays && !(goes && goes->state == WK_MEMBERS_REMOVED);
}

/* Returns whether something is under way. */
static bool slots_step(struct wk_control_shard *p, struct wk_slot *s, uint32_t slot,
                       const struct wk_members_slot *ms, _Atomic uint32_t *told)
{
    const struct wk_members *m = &p->doc->m;
    const struct wk_members_node *leader = wk_members_node(m, ms->place.leader);
    struct wk_raft_status st;
    struct wk_raft_conf wanted;
    struct wk_step step;

    if (!wk_slot_status(s, &st) || st.role != WK_RAFT_LEADER) {
        atomic_store_explicit(told, 0, memory_order_relaxed);
        if (!wk_members_place_has(&ms->place, p->k->own.id) || wk_slot_is_unfit(s))
            wk_slot_retire(s);
        return false;
    }
    slots_count_out(m, &st);
    if (leader && wk_cluster_declines_lead(p->k->cluster, leader->id, p->shard->now_ms))
        leader = NULL;
    if (leader && leader->id != p->k->own.id && wk_is_held("balancing"))
        leader = NULL;
    wk_members_conf(m, &ms->place, &wanted);
    const bool stands_in = wk_standing_steer(s, &st, &wanted);
    wk_members_step(&st, &wanted, leader ? wk_members_id(leader) : 0, slot, &step);
    const uint32_t busy = step.busy || stands_in ? wk_control_busy_report(p, slot, &st.conf) : 0;
    atomic_store_explicit(told,
                          1u | busy << 1 | (uint32_t)step.percent << 8 |
                              (uint32_t)step.arriving << 16,
                          memory_order_relaxed);
    if (wk_slot_gives_up(s))
        return true;
    if (slot != WK_SLOT_CONTROL && slots_relies_on_own(m, &st, &wanted, &step) &&
        !wk_read_back(p, slot, st.term, ms->changed))
        return true;
    if (step.kind == WK_STEP_CONF)
        (void)wk_slot_change(s, &step.conf); /* refused: it is asked again */
    else if (step.kind == WK_STEP_TRANSFER &&
             wk_slot_settle(s, (uint16_t)step.member, SLOTS_SETTLE_MS))
        (void)wk_slot_hand_over(s, (uint16_t)step.member);
    return step.kind != WK_STEP_NONE;
}

static bool slots_look_at(struct wk_control_shard *p, uint32_t slot, _Atomic uint32_t *told)
{
    const struct wk_members_slot *ms = wk_members_slot(&p->doc->m, slot);
    struct wk_slot *s = wk_cluster_slot(p->k->cluster, slot);

    wk_slot_find_leader(s, ms->place.wanted, ms->place.n_wanted);
    if (!wk_slot_is_open(s)) {
        slots_open(p, s, ms);
        return false;
    }
    /* It voted as a founder and has joined as another member, to which its group speaks now. */
    if (slot == WK_SLOT_CONTROL && wk_slot_member(s) != p->doc->member)
        return !wk_slot_drop(s);
    /* The document, which is on disk, is all that a recovery has kept of that group. */
    if (slot == WK_SLOT_CONTROL && wk_slot_precedes_era(s, wk_era(p->doc->m.version))) {
        atomic_store_explicit(told, 0, memory_order_relaxed);
        return !wk_slot_drop(s);
    }
    const bool marks = slot != WK_SLOT_CONTROL && wk_slot_term(s) && wk_survivor_mark(p, s);

    return slots_step(p, s, slot, ms, told) || marks;
}

/* Nothing has happened to the replica since a look found it as the document wants it. */
static bool slots_is_settled(const struct wk_control_shard *p, uint32_t slot)
{
    const struct wk_control *k = p->k;

    if (!wk_cluster_is_dormant(k->cluster, slot))
        return false;
    const struct wk_members_place *place = &wk_members_slot(&p->doc->m, slot)->place;
    const uint32_t told = atomic_load_explicit(&k->slots[slot], memory_order_relaxed);
    return told == 0 ? wk_members_place_has(place, k->own.id)
                     : told == 1 && (!place->leader || place->leader == k->own.id);
}

/* all: the document is new. */
static void slots_look(struct wk_control_shard *p, bool all)
{
    const struct wk_control *k = p->k;
    const uint32_t n = wk_cluster_slot_count(k->cluster);
    bool busy = false;

    for (uint32_t i = p->shard->index; p->doc && p->doc->member && i <= n;
         i = wk_slot_after(i, k->opt.n_shards)) {
        const uint32_t slot = i < n ? i : WK_SLOT_CONTROL;
        if (all || !slots_is_settled(p, slot))
            busy |= slots_look_at(p, slot, &k->slots[i]);
    }
    p->opened |= p->doc && p->doc->member;
    (void)wk_timer_arm(&p->shard->timers, &p->look,
                       p->shard->now_ms + (busy ? SLOTS_SOON_MS : SLOTS_LOOK_MS));
}

static void slots_timer(struct wk_timer *t)
{
    slots_look(WK_CONTAINER(t, struct wk_control_shard, look), false);
}

static void slots_level_raised(const struct wk_control_shard *p)
{
    const struct wk_control *k = p->k;

    for (uint32_t i = p->shard->index; i < wk_cluster_slot_count(k->cluster);
         i = wk_slot_after(i, k->opt.n_shards))
        wk_slot_level_raised(wk_cluster_slot(k->cluster, i));
}

static void slots_news(struct wk_shard *sh, struct wk_post *post)
{
    struct wk_control_shard *p = WK_CONTAINER(post, struct wk_control_shard, news);
    struct wk_control_document *old = p->doc;
    (void)sh;

    atomic_store(&p->told, false);
    pthread_mutex_lock(&p->k->lock);
    p->doc = p->k->newest;
    if (p->doc)
        atomic_fetch_add(&p->doc->refs, 1);
    pthread_mutex_unlock(&p->k->lock);
    if (old && p->doc && p->doc->m.level > old->m.level)
        slots_level_raised(p);
    wk_control_document_unref(old);
    slots_look(p, true);
    atomic_store(&p->version, p->doc ? p->doc->m.version : 0);
}

void wk_control_slots_init(struct wk_control_shard *p)
{
    p->news.run = slots_news;
    p->look.fire = slots_timer;
}
