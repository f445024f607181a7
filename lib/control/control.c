#include "control/control.h"
#include <stdio.h>
#include "base/level.h"
#include "base/mem.h"
#include "control/internal.h"
#include "control/survivor.h"
#include "control/tolerance.h"

#define CONTROL_SOON_MS 200u /* between two beats of a node that belongs to no cluster */

/* ---- beats ----------------------------------------------------------------------------------- */

static void control_pulse_all(struct wk_control *k)
{
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (wk_cluster_linked(k->cluster, node))
            wk_control_pulse(k, node);
}

/* The controller's leader, or the next of all others while nobody leads. */
static uint16_t control_whom(struct wk_control *k)
{
    const uint16_t leader = wk_cluster_leader(k->cluster, WK_SLOT_CONTROL);

    if (leader == k->own.id || (leader && wk_cluster_linked(k->cluster, leader)))
        return leader;
    for (uint16_t i = 0; i < WK_NODES_MAX; i++) {
        k->asked = (uint16_t)((k->asked + 1) % WK_NODES_MAX);
        if (wk_cluster_linked(k->cluster, k->asked))
            return k->asked;
    }
    return 0;
}

static bool control_self_changed(const struct wk_members_node *n,
                                 const struct wk_members_node *self)
{
    return n->level != self->level || n->weight != self->weight || strcmp(n->zone, self->zone) ||
           strcmp(n->api, self->api) || strcmp(n->addresses, self->addresses);
}

/* Nobody else can tell what the cluster waits for. */
static void control_note_leaderless(struct wk_control *k)
{
    const struct wk_members_place *p = &wk_control_m(k)->control.place;
    struct wk_note note = { .kind = WK_NOTE_CONTROLLER_LEADERLESS, .n_nodes = p->n_wanted };

    memcpy(note.nodes, p->wanted, p->n_wanted * sizeof(note.nodes[0]));
    const bool elects = k->opt.awaits_election && k->opt.awaits_election(k->opt.user, p);

    if (elects && k->opt.has_served(k->opt.user))
        note = (struct wk_note){ .kind = WK_NOTE_CONTROLLER_CHANGES };
    else if (elects)
        note = (struct wk_note){ .kind = WK_NOTE_NODE_STARTING, .node = k->own.id };
    wk_control_note(k, &(struct wk_notes){ .p = &note, .n = 1, .max = 1 });
}

/* The document tells of this node what is so. */
static void control_tell_self(struct wk_control *k, uint16_t to)
{
    const struct wk_members_node *n = wk_members_node(wk_control_m(k), k->own.id);
    struct wk_members_node self = k->opt.self;
    struct wk_members_command c = { .op = WK_MEMBERS_ACTIVATE, .node = k->own.id };

    if (control_self_changed(n, &self)) {
        memcpy(self.uuid, k->own.uuid, sizeof(self.uuid));
        c = (struct wk_members_command){ .op = WK_MEMBERS_JOIN, .nodes = &self, .n_nodes = 1 };
    } else if (n->state != WK_MEMBERS_JOINING) {
        return;
    }
    wk_control_wish(k, &c, to);
}

static void control_discard_awaited(struct wk_control *k, uint16_t to)
{
    const struct wk_members *m = wk_control_m(k);
    struct wk_members_command discard = { .op = WK_MEMBERS_REMOVE, .force = true };

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        if (!wk_members_awaits(n))
            continue;
        discard.node = n->id;
        wk_control_wish(k, &discard, to);
        return;
    }
    atomic_store(&k->discards_awaited, false);
}

/* Each member reports the level that it supports (control_tell_self).  Every member asks for the
 * floor, because the controller's leader may run the previous release, which does not. */
static void control_raise_to_floor(struct wk_control *k, uint16_t to)
{
    const struct wk_members *m = wk_control_m(k);
    const struct wk_members_command raise = { .op = WK_MEMBERS_LEVEL, .level = WK_LEVEL_FLOOR };

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        if (n->state != WK_MEMBERS_REMOVED && n->level < WK_LEVEL_FLOOR)
            return;
    wk_control_wish(k, &raise, to);
}

void wk_control_discard_awaited(struct wk_control *k)
{
    atomic_store(&k->discards_awaited, true);
}

static void control_take_location(struct wk_control *k)
{
    pthread_mutex_lock(&k->lock);
    if (*k->reached)
        memcpy(k->opt.self.addresses, k->reached, sizeof(k->reached));
    *k->reached = 0;
    memcpy(k->opt.self.zone, k->zone, sizeof(k->zone));
    pthread_mutex_unlock(&k->lock);
}

void wk_control_set_zone(struct wk_control *k, const char *zone)
{
    pthread_mutex_lock(&k->lock);
    snprintf(k->zone, sizeof(k->zone), "%s", zone);
    pthread_mutex_unlock(&k->lock);
}

/* The first one stays: with several networks each link would tell another. */
void wk_control_reached(struct wk_control *k, const char *address)
{
    pthread_mutex_lock(&k->lock);
    if (!k->is_reached)
        snprintf(k->reached, sizeof(k->reached), "%s", address);
    k->is_reached = true;
    pthread_mutex_unlock(&k->lock);
}

static void control_beat(struct wk_timer *t)
{
    struct wk_control *k = WK_CONTAINER(t, struct wk_control, beat);

    (void)wk_timer_arm(&k->home->timers, t,
                       k->home->now_ms + (k->belongs ? WK_CONTROL_BEAT_MS : CONTROL_SOON_MS));
    if (wk_control_wants_restart(k))
        return;
    wk_control_position(k);
    control_take_location(k);
    wk_recovery_beat(k);
    if (!k->belongs) {
        wk_founding_beat(k);
        control_pulse_all(k);
    } else if (wk_control_member(k)) {
        const uint16_t to = control_whom(k);
        if (!to || to != wk_cluster_leader(k->cluster, WK_SLOT_CONTROL))
            control_note_leaderless(k);
        if (to)
            control_tell_self(k, to);
        if (to && atomic_load(&k->discards_awaited))
            control_discard_awaited(k, to);
        if (to && wk_control_m(k)->level < WK_LEVEL_FLOOR)
            control_raise_to_floor(k, to);
        if (to && to != k->own.id)
            wk_control_pulse(k, to);
    }
    if (k->leads) {
        wk_control_answer_waiting(k);
        wk_control_lead_beat(k);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

static void control_begin(struct wk_shard *sh, struct wk_post *p)
{
    struct wk_control *k = WK_CONTAINER(p, struct wk_control, start);
    (void)sh;

    k->started_ms = k->home->now_ms;
    if (k->belongs)
        wk_cluster_belong(k->cluster);
    wk_control_stand_aside(k);
    wk_control_meet_again(k);
    if (k->newest)
        wk_control_document_tell(k);
    control_beat(&k->beat);
}

int wk_control_new(struct wk_control **out, const struct wk_control_options *opt,
                   struct wkim_error *err)
{
    struct wk_control *k = wk_calloc(1, sizeof(*k));

    if (!k)
        return wk_fail(err, WKIM_ENOMEM, "control: out of memory");
    k->opt = *opt;
    memcpy(k->zone, opt->self.zone, sizeof(k->zone));
    k->own = (struct wk_members_claim){ .id = opt->self.id, .level = opt->self.level };
    pthread_mutex_init(&k->lock, NULL);
    wk_control_machine_init(k);
    wk_list_init(&k->runs);
    k->beat.fire = control_beat;
    k->start.run = control_begin;
    k->met = wk_calloc(WK_NODES_MAX, sizeof(*k->met));
    k->shards = wk_calloc(opt->n_shards, sizeof(*k->shards));
    for (uint32_t i = 0; k->shards && i < opt->n_shards; i++) {
        k->shards[i].k = k;
        k->shards[i].shard = &opt->shards[i];
        wk_control_slots_init(&k->shards[i]);
    }
    int rc = k->shards && k->met && wk_txn_new(&k->txn, opt->store) == WKIM_OK
                 ? wk_control_own_read(k, err)
                 : wk_fail(err, WKIM_ENOMEM, "control: out of memory");
    if (rc == WKIM_OK)
        rc = wk_control_document_read(k, err);
    if (rc == WKIM_OK && !k->newest)
        rc = wk_control_own_data(k, err);
    if (rc == WKIM_OK)
        rc = wk_founding_new(k, err);
    if (rc != WKIM_OK) {
        wk_control_free(k);
        return rc;
    }
    *out = k;
    return WKIM_OK;
}

bool wk_control_holds(const struct wk_control *k)
{
    return k->holds;
}

bool wk_control_is_new(const struct wk_control *k)
{
    return !k->newest && !k->holds;
}

const struct wk_slot_machine *wk_control_machine(const struct wk_control *k)
{
    return &k->machine;
}

int wk_control_start(struct wk_control *k, struct wk_cluster *c, struct wkim_error *err)
{
    const uint32_t n = wk_cluster_slot_count(c) + 1;

    if (k->newest && k->newest->m.n_slots + 1 != n)
        return wk_control_other_slots(n - 1, k->newest->m.n_slots, err);
    k->slots = wk_calloc(n, sizeof(*k->slots));
    k->reports = wk_calloc(n, sizeof(*k->reports));
    k->tolerances = wk_calloc(n, sizeof(*k->tolerances));
    if (!k->slots || !k->reports || !k->tolerances || wk_read_backs_new(k, n - 1) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "control: out of memory");
    k->cluster = c;
    wk_control_position(k);
    k->home = wk_cluster_shard_of(c, WK_SLOT_CONTROL);
    wk_shard_post(k->home, &k->start);
    return WKIM_OK;
}

void wk_control_stop(struct wk_control *k)
{
    if (!k)
        return;
    k->stopped = true;
    wk_recovery_stop(k);
    if (k->home)
        wk_timer_disarm(&k->home->timers, &k->beat);
    for (uint32_t i = 0; k->shards && i < k->opt.n_shards; i++)
        wk_timer_disarm(&k->shards[i].shard->timers, &k->shards[i].look);
}

void wk_control_free(struct wk_control *k)
{
    if (!k)
        return;
    wk_control_stop(k);
    for (uint32_t i = 0; k->shards && i < k->opt.n_shards; i++)
        wk_control_document_unref(k->shards[i].doc);
    for (uint32_t i = 0; i < WK_NODES_MAX; i++) {
        if (k->peers[i])
            wk_members_node_fini(&k->peers[i]->node);
        wk_free(k->peers[i]);
    }
    wk_control_document_unref(k->newest);
    wk_members_fini(&k->state);
    wk_found_free(k->found);
    wk_read_backs_free(k);
    wk_buf_fini(&k->stored);
    wk_buf_fini(&k->waits);
    wk_txn_free(k->txn);
    wk_free(k->shards);
    wk_free(k->met);
    wk_free(k->slots);
    wk_free(k->reports);
    wk_free(k->tolerances);
    pthread_mutex_destroy(&k->lock);
    wk_free(k);
}
