/* The cluster for people: who belongs to it, how its slots are, what is waited for.
 *
 * Notes are made where their reasons are known: by a node that belongs to no cluster yet, else by
 * the controller's leader, whose text comes to the others with each pulse. */
#include "control/internal.h"
#include "base/level.h"

/* ---- what is waited for ---------------------------------------------------------------------- */

static void status_keep(struct wk_control *k, struct wk_buf *json_take)
{
    struct wk_buf old = *json_take;

    if (!json_take->oom) {
        pthread_mutex_lock(&k->lock);
        old = k->waits;
        k->waits = *json_take;
        pthread_mutex_unlock(&k->lock);
    }
    wk_buf_fini(&old);
}

void wk_control_note(struct wk_control *k, const struct wk_notes *notes)
{
    struct wk_buf b = WK_BUF_INIT;

    for (uint32_t i = 0; i < notes->n; i++) {
        if (i > 0)
            wk_buf_u8(&b, ',');
        wk_note_json(&b, &notes->p[i]);
    }
    status_keep(k, &b);
}

void wk_control_note_told(struct wk_control *k, wkim_slice json)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_bytes(&b, json.p, json.n);
    status_keep(k, &b);
}

void wk_control_note_joining(struct wk_control *k, const struct wk_members *m)
{
    for (uint32_t i = 0; i < m->n_nodes && k->waits.n == 0; i++) {
        struct wk_note note = { .kind = WK_NOTE_NODE_JOINING, .node = m->nodes[i].id };
        if (m->nodes[i].state == WK_MEMBERS_JOINING)
            wk_control_note(k, &(struct wk_notes){ .p = &note, .n = 1, .max = 1 });
    }
}

void wk_control_waits(struct wk_control *k, struct wk_buf *out)
{
    pthread_mutex_lock(&k->lock);
    wk_buf_bytes(out, k->waits.p, k->waits.n);
    pthread_mutex_unlock(&k->lock);
}

/* ---- nodes and slots ------------------------------------------------------------------------- */

static const char *status_state(uint8_t state)
{
    static const char *const names[] = { [WK_MEMBERS_JOINING] = "joining",
                                         [WK_MEMBERS_ACTIVE] = "active",
                                         [WK_MEMBERS_LEAVING] = "leaving",
                                         [WK_MEMBERS_REMOVED] = "removed",
                                         [WK_MEMBERS_AWAITED] = "awaited" };

    WK_ASSERT(state >= WK_MEMBERS_JOINING && state <= WK_MEMBERS_AWAITED);
    return names[state];
}

/* Zones and addresses are the operator's words. */
static void status_text(struct wk_buf *out, const char *name, const char *text)
{
    wk_buf_printf(out, ",\"%s\":\"", name);
    for (; *text; text++) {
        if (*text == '"' || *text == '\\' || (uint8_t)*text < 0x20)
            wk_buf_printf(out, "\\u%04x", (uint8_t)*text);
        else
            wk_buf_u8(out, (uint8_t)*text);
    }
    wk_buf_u8(out, '"');
}

/* Who led when it was heard last may be gone, or back without its data. */
static uint16_t status_leader(const struct wk_control_view *v, uint16_t heard)
{
    return heard == v->self || wk_cluster_member_link(v->cluster, heard) ? heard : 0;
}

static void status_node(const struct wk_control_view *v, const struct wk_members_node *n,
                        struct wk_buf *out)
{
    const uint32_t release = n->id == v->self ? WK_RELEASE_THIS
                             : v->peers       ? wk_control_release(v->peers, n)
                                              : 0;
    uint32_t replicas = 0, leads = 0;

    for (uint32_t i = 0; i < v->m->n_slots; i++) {
        replicas += wk_members_place_has(&v->m->slots[i].place, n->id);
        leads += status_leader(v, wk_cluster_leader(v->cluster, i)) == n->id;
    }
    wk_buf_printf(out, "{\"id\":%u,\"state\":\"%s\",\"linked\":%s,\"weight\":%u", n->id,
                  status_state(n->state),
                  n->id == v->self || wk_cluster_linked(v->cluster, n->id) ? "true" : "false",
                  n->weight);
    wk_buf_printf(out, ",\"replicas\":%u,\"leads\":%u,\"level\":%u", replicas, leads, n->level);
    status_text(out, "addresses", n->addresses);
    status_text(out, "api", n->api);
    status_text(out, "zone", n->zone);
    if (release)
        wk_buf_printf(out, ",\"app_version\":\"%u.%u.%u\"", release >> 16, release >> 8 & 0xff,
                      release & 0xff);
    wk_buf_u8(out, '}');
}

static void status_slot(const struct wk_control_view *v, uint32_t slot, struct wk_buf *out)
{
    const struct wk_members_place *p = &v->m->slots[slot].place;
    struct wk_slot_look s;

    wk_cluster_look(v->cluster, slot, &s);
    wk_buf_printf(out, "{\"id\":%u,\"leader\":%u,\"term\":%llu,\"replicas\":[", slot,
                  status_leader(v, s.leader), (unsigned long long)s.term);
    for (uint32_t i = 0; i < p->n_wanted; i++)
        wk_buf_printf(out, "%s%u", i ? "," : "", p->wanted[i]);
    wk_buf_printf(out, "]");
    if (wk_members_place_has(p, v->self))
        wk_buf_printf(out, ",\"committed\":%llu,\"applied\":%llu", (unsigned long long)s.committed,
                      (unsigned long long)s.applied);
    wk_buf_u8(out, '}');
}

void wk_control_status(const struct wk_control_view *v, struct wk_buf *out)
{
    struct wk_slot_look control;
    const char *between = "";

    wk_cluster_look(v->cluster, v->control, &control);
    wk_buf_printf(out, "\"node\":%u,\"controller\":%u,\"term\":%llu,\"version\":%llu", v->self,
                  status_leader(v, control.leader), (unsigned long long)control.term,
                  (unsigned long long)v->m->version);
    wk_buf_printf(out, ",\"slot_count\":%u,\"slot_replicas\":%u,\"level\":%u,\"nodes\":[",
                  wk_cluster_slot_count(v->cluster), v->m->replicas, v->m->level);
    for (uint32_t i = 0; i < v->m->n_nodes; i++) {
        if (v->m->nodes[i].state == WK_MEMBERS_REMOVED)
            continue;
        wk_buf_printf(out, "%s", between);
        between = ",";
        status_node(v, &v->m->nodes[i], out);
    }
    wk_buf_printf(out, "],\"slots\":[");
    for (uint32_t i = 0; i < v->m->n_slots; i++) {
        if (i > 0)
            wk_buf_u8(out, ',');
        status_slot(v, i, out);
    }
    wk_buf_u8(out, ']');
}

void wk_control_count(const struct wk_control_view *v, struct wk_control_counts *out)
{
    *out = (struct wk_control_counts){ 0 };
    out->is_controller = wk_cluster_leader(v->cluster, v->control) == v->self;
    for (uint32_t i = 0; i < v->m->n_nodes; i++) {
        const struct wk_members_node *n = &v->m->nodes[i];

        if (n->state == WK_MEMBERS_REMOVED)
            continue;
        out->nodes[n->id != v->self && !wk_cluster_linked(v->cluster, n->id) ? WK_NODES_OFFLINE
                   : n->state == WK_MEMBERS_ACTIVE                           ? WK_NODES_ONLINE
                   : n->state == WK_MEMBERS_LEAVING                          ? WK_NODES_LEAVING
                                                                             : WK_NODES_JOINING]++;
    }
    for (uint32_t i = 0; i < wk_cluster_slot_count(v->cluster); i++) {
        struct wk_slot_look s;

        wk_cluster_look(v->cluster, i, &s);
        out->leaderless_slots += !status_leader(v, s.leader);
        if (s.leader == v->self && s.lag > out->replica_lag)
            out->replica_lag = s.lag;
    }
}
