/* The cluster for people: who belongs to it, how its slots are, what is waited for.
 *
 * Notes are made where their reasons are known: by a node that belongs to no cluster yet, else by
 * the controller's leader, whose text comes to the others with each pulse. */
#include "control/status.h"
#include <stdio.h>
#include "base/json_write.h"
#include "base/level.h"
#include "base/mem.h"
#include "control/internal.h"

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
    wk_buf_printf(out, ",\"%s\":", name);
    wk_json_quote(out, wk_str(text), WK_JSON_CODES);
}

/* Who led when it was heard last may be gone, or back without its data. */
static uint16_t status_leader(const struct wk_control_view *v, uint16_t heard)
{
    return heard == v->self || wk_cluster_member_link(v->cluster, heard) ? heard : 0;
}

static void status_add_node(const struct wk_control_view *v, struct wk_status *s,
                            const struct wk_members_node *m)
{
    const uint32_t release = m->id == v->self ? WK_RELEASE_THIS
                             : v->peers       ? wk_control_release(v->peers, m)
                                              : 0;
    struct wk_status_node *n = &s->nodes[s->n_nodes++];

    *n = (struct wk_status_node){ .member = m, .id = m->id };
    n->linked = m->id == v->self || wk_cluster_linked(v->cluster, m->id);
    const bool is_empty = n->linked && v->peers && wk_control_has_new_data(v->peers, m);

    for (uint32_t i = 0; i < s->n_slots; i++) {
        n->replicas += !is_empty && wk_members_place_has(s->slots[i].place, m->id);
        n->leads += s->slots[i].leader == m->id;
    }
    if (release)
        snprintf(n->app_version, sizeof(n->app_version), "%u.%u.%u", release >> 16,
                 release >> 8 & 0xff, release & 0xff);
}

struct wk_status *wk_control_status(const struct wk_control_view *v)
{
    const struct wk_members *m = v->m;
    struct wk_slot_look look;
    struct wk_status *s =
        wk_calloc(1, sizeof(*s) + m->n_slots * sizeof(*s->slots) + m->n_nodes * sizeof(*s->nodes));

    if (!s || wk_members_copy(&s->members, m) != WKIM_OK) {
        wk_free(s);
        return NULL;
    }
    s->slots = (void *)(s + 1);
    s->nodes = (void *)(s->slots + m->n_slots);
    wk_cluster_look(v->cluster, v->control, &look);
    s->node = v->self;
    s->controller = status_leader(v, look.leader);
    s->term = look.term;
    s->slot_count = wk_cluster_slot_count(v->cluster);
    for (size_t i = 0; v->peers && wk_members_founded(m) && i < sizeof(m->cluster); i++)
        snprintf(s->cluster_id + 2 * i, 3, "%02x", m->cluster[i]);
    for (uint32_t i = 0; i < m->n_slots; i++) {
        const struct wk_members_place *place = &s->members.slots[i].place;

        wk_cluster_look(v->cluster, i, &look);
        if (!wk_members_place_has(place, v->self))
            look.committed = look.applied = 0;
        s->slots[s->n_slots++] = (struct wk_status_slot){
            place, i, status_leader(v, look.leader), look.term, look.committed, look.applied
        };
    }
    for (uint32_t i = 0; i < m->n_nodes; i++)
        if (m->nodes[i].state != WK_MEMBERS_REMOVED)
            status_add_node(v, s, &s->members.nodes[i]);
    return s;
}

void wk_status_free(struct wk_status *s)
{
    if (s)
        wk_members_fini(&s->members);
    wk_free(s);
}

const struct wk_status_node *wk_status_node(const struct wk_status *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].id == id)
            return &s->nodes[i];
    return NULL;
}

bool wk_status_linked(const struct wk_status *s, uint64_t id)
{
    const struct wk_status_node *node = wk_status_node(s, id);

    return node && node->linked;
}

static void status_node(const struct wk_status_node *n, struct wk_buf *out)
{
    wk_buf_printf(out, "{\"id\":%u,\"state\":\"%s\",\"linked\":%s,\"weight\":%u", n->id,
                  status_state(n->member->state), n->linked ? "true" : "false", n->member->weight);
    wk_buf_printf(out, ",\"replicas\":%u,\"leads\":%u,\"level\":%u", n->replicas, n->leads,
                  n->member->level);
    status_text(out, "addresses", n->member->addresses);
    status_text(out, "api", n->member->api);
    status_text(out, "zone", n->member->zone);
    if (*n->app_version)
        status_text(out, "app_version", n->app_version);
    wk_buf_u8(out, '}');
}

static void status_slot(const struct wk_status_slot *s, uint16_t self, struct wk_buf *out)
{
    wk_buf_printf(out, "%s{\"id\":%u,\"leader\":%u,\"term\":%llu,\"replicas\":[", s->id ? "," : "",
                  s->id, s->leader, (unsigned long long)s->term);
    for (uint32_t i = 0; i < s->place->n_wanted; i++)
        wk_buf_printf(out, "%s%u", i ? "," : "", s->place->wanted[i]);
    wk_buf_printf(out, "]");
    if (wk_members_place_has(s->place, self))
        wk_buf_printf(out, ",\"committed\":%llu,\"applied\":%llu", (unsigned long long)s->committed,
                      (unsigned long long)s->applied);
    wk_buf_u8(out, '}');
}

void wk_status_json(const struct wk_status *s, struct wk_buf *out)
{
    wk_buf_printf(out, "\"node\":%u,\"controller\":%u,\"term\":%llu,\"version\":%llu", s->node,
                  s->controller, (unsigned long long)s->term,
                  (unsigned long long)s->members.version);
    wk_buf_printf(out, ",\"slot_count\":%u,\"slot_replicas\":%u,\"level\":%u,\"nodes\":[",
                  s->slot_count, s->members.replicas, s->members.level);
    for (uint32_t i = 0; i < s->n_nodes; i++) {
        wk_buf_printf(out, "%s", i ? "," : "");
        status_node(&s->nodes[i], out);
    }
    wk_buf_printf(out, "],\"slots\":[");
    for (uint32_t i = 0; i < s->n_slots; i++)
        status_slot(&s->slots[i], s->node, out);
    wk_buf_u8(out, ']');
    status_text(out, "cluster_id", s->cluster_id);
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
