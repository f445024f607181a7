/* Which slots this node indexes, and whether the index has their latest changes. */
#include "fulltext/internal.h"

#include "base/level.h"
#include "cluster/watch.h"
#include "node/cluster.h"
#include "node/node.h"

#define CATCH_UP_MS 500

bool ft_leads(const struct wk_fulltext *f, uint32_t slot)
{
    struct wk_slot_trouble trouble;

    return wk_cluster_trouble(f->node->cluster, slot, &trouble) == WK_SLOT_SERVING ||
           wk_cluster_is_alone(f->node->cluster);
}

uint64_t ft_applied(const struct wk_fulltext *f, uint32_t slot)
{
    struct wk_slot_look look;

    wk_cluster_look(f->node->cluster, slot, &look);
    return look.applied;
}

bool ft_reaches(const struct wk_fulltext *f, uint16_t node)
{
    return node == f->node->set.node_id || (node && wk_cluster_linked(f->node->cluster, node));
}

bool ft_is_partitioned(const struct wk_fulltext *f)
{
    return !wk_cluster_is_alone(f->node->cluster);
}

void ft_slots_place(struct wk_fulltext *f)
{
    struct wk_members m = { 0 };

    if (!ft_is_partitioned(f) || wk_node_document(f->node, &m) != WKIM_OK)
        return;
    pthread_mutex_lock(&f->lock);
    for (uint32_t i = 0; i < f->n_slots && i < m.n_slots; i++) {
        f->slots[i].place = m.slots[i].place;
        f->slots[i].foreign =
            !ft_applied(f, i) &&
            !wk_members_place_has(&m.slots[i].place, (uint16_t)f->node->set.node_id);
    }
    pthread_mutex_unlock(&f->lock);
    wk_members_fini(&m);
}

void ft_slot_reset(struct wk_fulltext *f, uint32_t slot)
{
    pthread_mutex_lock(&f->lock);
    f->slots[slot].shown = f->slots[slot].written = (struct ft_progress){ 0 };
    f->slots[slot].awaited = 0;
    f->slots[slot].reset_us = wk_now_us();
    pthread_mutex_unlock(&f->lock);
}

void ft_slots_publish(struct wk_fulltext *f)
{
    pthread_mutex_lock(&f->lock);
    for (uint32_t i = 0; i < f->n_slots; i++)
        f->slots[i].shown = f->slots[i].written;
    pthread_cond_broadcast(&f->progress);
    pthread_mutex_unlock(&f->lock);
}

/* The caller samples, and not the indexer, so that an indexer that hangs shows too. */
uint64_t wk_fulltext_lag_ms(struct wk_fulltext *f)
{
    uint64_t lag_ms = 0;

    if (!f || !f->started)
        return 0;
    pthread_mutex_lock(&f->lock);
    const uint64_t now_ms = wk_now_ms();

    for (uint32_t i = 0; i < f->n_slots; i++) {
        struct ft_slot *s = &f->slots[i];
        const uint64_t applied = s->foreign ? 0 : ft_applied(f, i);
        const bool still_lacks = s->shown.applied < s->awaited && s->awaited <= applied;

        if (!still_lacks) {
            s->awaited = applied;
            s->awaited_since_ms = now_ms;
        }
        if (now_ms - s->awaited_since_ms > lag_ms)
            lag_ms = now_ms - s->awaited_since_ms;
    }
    pthread_mutex_unlock(&f->lock);
    return lag_ms;
}

/* Needs f->lock.  True if the indexer is about to bring the slot up to date. */
static bool slots_check(struct wk_fulltext *f, uint32_t slot, uint64_t since_us, uint8_t *state)
{
    struct ft_slot *s = &f->slots[slot];

    if (s->shown.complete_us >= since_us ||
        (s->shown.applied && ft_leads(f, slot) && s->shown.applied == ft_applied(f, slot)))
        *state = FT_CURRENT;
    if (*state == FT_CURRENT || s->foreign || s->shown.far_behind || f->trouble)
        return false;
    if (s->wanted_us < since_us) {
        s->wanted_us = since_us;
        f->hurry = true;
        pthread_cond_signal(&f->hurried);
        wk_cluster_wake(f->node->cluster);
    }
    return true;
}

void ft_slots_await(struct wk_fulltext *f, uint8_t *states, uint64_t since_us, bool wait)
{
    const uint64_t until_ms = wait ? since_us / 1000 + CATCH_UP_MS : 0;

    pthread_mutex_lock(&f->lock);
    for (;;) {
        bool coming = false;

        for (uint32_t i = 0; i < f->n_slots; i++)
            coming |= states[i] == FT_BEHIND && slots_check(f, i, since_us, &states[i]);
        if (!coming || f->stop || wk_now_ms() >= until_ms)
            break;
        (void)wk_cond_wait_until(&f->progress, &f->lock, until_ms);
    }
    pthread_mutex_unlock(&f->lock);
}

void ft_slots_confirm(struct wk_fulltext *f, uint8_t *states, uint64_t since_us)
{
    pthread_mutex_lock(&f->lock);
    for (uint32_t i = 0; i < f->n_slots; i++)
        if (states[i] == FT_CURRENT && (f->damaged || f->slots[i].reset_us >= since_us))
            states[i] = FT_BEHIND;
    pthread_mutex_unlock(&f->lock);
}
