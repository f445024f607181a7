#include "ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <wkim/channel.h>

#include "cluster/force.h"
#include "cluster/lossy.h"
#include "cluster/standing.h"
#include "proto/record.h"

#define U(x) ((unsigned long long)(x))
#define GROUPS 12
#define WRITES_MAX 4000
#define PAUSE_US (25 * WK_SIM_MS)

struct write {
    struct wk_call call;
    struct ledger *ledger;
    const struct node *through;
    uint32_t group, period;
    uint64_t seq; /* 0: it was not acknowledged */
    bool binding, settled, found;
};

struct ledger {
    struct world *world;
    struct wk_rng rng;
    struct wk_timer timer;
    uint32_t period; /* changes whenever `trusts` does */
    bool trusts;
    size_t n;
    struct write writes[WRITES_MAX]; /* the message id is the index plus one */
};

static struct wk_channel_key ledger_key(uint32_t group, char name[8])
{
    (void)snprintf(name, 8, "g%u", group);
    return (struct wk_channel_key){ WKIM_CHANNEL_GROUP, wk_str(name) };
}

static uint32_t ledger_slot(const struct ledger *l, uint32_t group)
{
    char name[8];

    return wk_slot_among((uint32_t)l->world->plan.slots, ledger_key(group, name).id);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void ledger_answered(struct wk_call *c)
{
    struct write *x = WK_CONTAINER(c, struct write, call);
    struct ledger *l = x->ledger;

    if (c->code == WKIM_OK && !x->through->ending) {
        for (const struct write *other = l->writes; other < l->writes + l->n; other++)
            if (other->group == x->group && other->seq == c->number[1])
                world_fail(l->world, "numbers", "group %u: number %llu was given twice", x->group,
                           U(other->seq));
        x->seq = c->number[1];
        x->binding = l->trusts && x->period == l->period;
        l->world->count.acked++;
        world_note(l->world, x->group, x->seq, 0);
    }
    wk_call_fini(c);
}

static void ledger_write(struct wk_timer *t)
{
    struct ledger *l = WK_CONTAINER(t, struct ledger, timer);
    const struct node *n = l->world->nodes[draw(&l->rng, l->world->plan.nodes)];
    struct wk_buf in = WK_BUF_INIT;
    char name[8], text[16];

    wk_sim_arm(&l->world->time, t, wk_sim_delay(&l->rng, PAUSE_US));
    if (!n->takes_calls || l->n == WRITES_MAX)
        return;
    struct write *x = &l->writes[l->n++];

    *x = (struct write){
        .ledger = l, .through = n, .group = (uint32_t)draw(&l->rng, GROUPS), .period = l->period
    };
    (void)snprintf(text, sizeof(text), "<write %zu>", l->n);
    const struct wk_record r = { .channel_type = WKIM_CHANNEL_GROUP,
                                 .message_id = (int64_t)l->n,
                                 .channel_id = ledger_key(x->group, name).id,
                                 .from_uid = WK_LIT("sender"),
                                 .payload = wk_str(text) };

    im_send_encode(&in, &(struct im_send_head){ .bits = IM_SEND_API }, &r);
    wk_call_init(&x->call, IM_SEND, wk_sim_must(wk_blob_take(&in)), ledger_answered);
    x->call.slot = ledger_slot(l, x->group);
    wk_call_send(n->host.cluster, &x->call);
}

struct ledger *ledger_new(struct world *w)
{
    struct ledger *l = wk_sim_must(calloc(1, sizeof(*l)));

    l->world = w;
    l->timer.fire = ledger_write;
    world_rng(w, &l->rng, 'L', 0);
    return l;
}

void ledger_free(struct ledger *l)
{
    free(l);
}

void ledger_pause(struct ledger *l, bool pauses)
{
    wk_sim_disarm(&l->world->time, &l->timer);
    if (!pauses)
        wk_sim_arm(&l->world->time, &l->timer, 1);
}

void ledger_trust(struct ledger *l, bool trusts)
{
    l->period++;
    l->trusts = trusts;
}

void ledger_begin_loss(struct ledger *l)
{
    ledger_trust(l, false);
    for (struct write *x = l->writes; x < l->writes + l->n; x++)
        x->binding = false;
}

/* ---- reading --------------------------------------------------------------------------------- */

static int ledger_find_row(void *arg, uint64_t seq, wkim_slice record)
{
    struct ledger *l = arg;
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK || r.message_id < 1 ||
        (size_t)r.message_id > l->n) {
        world_fail(l->world, "invented", "number %llu is a message that nobody sent", U(seq));
        return WKIM_OK;
    }
    struct write *x = &l->writes[r.message_id - 1];

    if (x->seq && x->seq != seq)
        world_fail(l->world, "once", "write %lld has the numbers %llu and %llu",
                   (long long)r.message_id, U(x->seq), U(seq));
    x->found = true;
    return WKIM_OK;
}

static void ledger_find_rows(struct ledger *l, const struct node *n, uint32_t slot)
{
    char name[8];

    for (struct write *x = l->writes; x < l->writes + l->n; x++)
        x->found = false;
    for (uint32_t group = 0; group < GROUPS; group++) {
        const struct wk_channel_key key = ledger_key(group, name);

        if (ledger_slot(l, group) == slot &&
            wk_message_scan(wk_sim_store_of(n->host.store), slot, &key, 1, UINT64_MAX, false,
                            ledger_find_row, l) != WKIM_OK)
            abort();
    }
}

static bool ledger_find_command(void *user, wkim_slice command)
{
    struct ledger *l = user;
    const char *text = memmem(command.p, command.n, "<write ", strlen("<write "));

    if (text)
        l->writes[strtoull(text + strlen("<write "), NULL, 10) - 1].found = true;
    return true;
}

void ledger_keep_those_of(struct ledger *l, const struct node *n)
{
    for (uint32_t slot = 0; slot < l->world->plan.slots; slot++) {
        struct wk_slot *s = wk_cluster_slot(n->host.cluster, slot);

        if (!s->open || s->seed)
            continue;
        ledger_find_rows(l, n, slot);
        wk_shard_own(s->shard);
        wk_slot_each_unapplied(s, ledger_find_command, l);
        s->shard->owner_thread = 0;
        for (struct write *x = l->writes; x < l->writes + l->n; x++)
            x->binding |= x->found && x->seq && !x->settled;
    }
}

void ledger_damage(struct ledger *l, struct node *n, uint32_t slot)
{
    struct wk_store *store = wk_sim_store_of(n->host.store);
    struct wk_row_applied applied;
    struct wk_txn *txn;
    char name[8];

    if (wk_slot_stored(store, slot, &applied) != WKIM_OK)
        return;
    if (wk_txn_new(&txn, store) != WKIM_OK)
        abort();
    for (uint32_t group = 0; group < GROUPS; group++) {
        const struct wk_channel_key key = ledger_key(group, name);
        uint64_t last = 0;

        /* A channel keeps its newest message, from which it knows its next number. */
        if (wk_message_last_seq(store, slot, &key, 0, &last) == WKIM_OK && last > 1)
            wk_message_delete(txn, slot, &key, 1);
    }
    wk_lossy_put(txn, slot, &(struct wk_lossy){ .is = true });
    if (wk_txn_commit(txn, NULL) != WKIM_OK || wk_store_flush(store, NULL) != WKIM_OK)
        abort();
    wk_txn_free(txn);
    l->world->count.lossy++;
}

static void ledger_check_replica(struct ledger *l, const struct node *n, uint32_t slot, bool whole)
{
    ledger_find_rows(l, n, slot);
    for (struct write *x = l->writes; x < l->writes + l->n; x++) {
        if (!x->seq || x->found || x->settled || ledger_slot(l, x->group) != slot)
            continue;
        if (x->binding || whole)
            world_fail(l->world, "lost", "write %zu, number %llu of group %u, is not on n%u",
                       (size_t)(x - l->writes) + 1, U(x->seq), x->group, n->id);
        x->settled = true;
        l->world->count.given_up++;
    }
}

void ledger_check(struct ledger *l, uint32_t recovered)
{
    const struct world *w = l->world;

    for (uint32_t slot = 0; slot < w->plan.slots; slot++) {
        const struct node *first = NULL;

        for (struct node *const *n = w->nodes; n < w->nodes + w->plan.nodes; n++) {
            if (!wk_cluster_slot((*n)->host.cluster, slot)->open)
                continue;
            ledger_check_replica(l, *n, slot, !(recovered >> slot & 1));
            if (first && first->hash[slot] != (*n)->hash[slot])
                world_fail(l->world, "equal rows", "slot %u differs on n%u and n%u", slot,
                           first->id, (*n)->id);
            first = *n;
        }
    }
}
