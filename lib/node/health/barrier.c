/* Decides whether a cluster is at rest, from the answers of all its members.
 *
 * The cluster is in order when every member answers, has the same metadata and waits for nothing,
 * the planner would change nothing, and each group has its planned leader.
 *
 * Under traffic there is never a moment without work, so the barrier waits only for the work that
 * came before it.  A pass marks the end of every slot's log, and is complete when each replica has
 * applied its log up to the mark and has nothing from those entries left in its outbox.  What the
 * outboxes delivered lies behind the marks, so further passes follow.
 *
 * Always:
 *   - Silence proves nothing.  A member that does not answer, and an outbox that no member can
 * show, keep the barrier closed.
 *   - Passes count only while the cluster is in order, because a recovery can shorten a log. */
#include "node/health/barrier.h"

#include <stdarg.h>
#include <string.h>

#include "base/doc.h"
#include "base/mem.h"
#include "members/plan.h"
#include "node/health/problem.h"
#include "node/node.h"

/* For a command, for its effects in other slots, and for the notices that those cause. */
#define PASSES 3
#define NO_SLOT (-1)

struct round {
    wkim_node *node;
    const struct wk_status *status;
    const json_t *answers;
    json_t *waits;
    uint32_t missing; /* also counts what there was no memory to list */
};

/* A cause is listed once for each node, with the first slot that has it. */
static void barrier_add(struct round *r, const char *key, json_int_t node, json_int_t slot,
                        const char *format, ...) __attribute__((format(printf, 5, 6)));

static void barrier_add(struct round *r, const char *key, json_int_t node, json_int_t slot,
                        const char *format, ...)
{
    va_list args;

    r->missing++;
    if (wk_problem_find(r->waits, key, node))
        return;
    va_start(args, format);
    json_t *text = json_vsprintf(format, args);
    va_end(args);
    json_array_append_new(r->waits,
                          json_pack("{s:s, s:o*, s:o*, s:o}", "key", key, "node",
                                    node ? json_integer(node) : NULL, "slot",
                                    slot == NO_SLOT ? NULL : json_integer(slot), "text", text));
}

static const json_t *barrier_answer(const struct round *r, uint16_t node)
{
    for (size_t i = 0; i < json_array_size(r->answers); i++)
        if (wk_doc_int(json_array_get(r->answers, i), "node_id") == node)
            return json_array_get(r->answers, i);
    return NULL;
}

static const json_t *barrier_part(const struct round *r, uint16_t node, const char *name)
{
    return json_object_get(json_object_get(barrier_answer(r, node), "body"), name);
}

/* A slot as this node has reported it. */
static const json_t *barrier_slot(const struct round *r, uint16_t node, uint32_t slot)
{
    return json_array_get(barrier_part(r, node, "slots"), slot);
}

/* ---- order ----------------------------------------------------------------------------------- */

/* Most entries come from the controller, so all members have them.  The others may say "this
 * node". */
static void barrier_take_waits(struct round *r, uint16_t node)
{
    const json_t *waits = barrier_part(r, node, "waits");

    for (size_t i = 0; i < json_array_size(waits); i++) {
        json_t *wait = json_array_get(waits, i);
        const char *key = wk_doc_str(wait, "key");

        r->missing++;
        if (node == r->status->node)
            json_array_append(r->waits, wait);
        else if (!wk_problem_find(r->waits, key, wk_doc_int(wait, "node")))
            barrier_add(r, key, wk_doc_int(wait, "node"), NO_SLOT, "on node %u: %s", node,
                        wk_doc_str(wait, "text"));
    }
}

static void barrier_check_member(struct round *r, uint16_t node)
{
    const json_t *answer = barrier_answer(r, node), *body = json_object_get(answer, "body");
    const json_int_t version = wk_doc_int(body, "version");

    if (wk_doc_int(answer, "status") != 200) {
        const char *why = wk_doc_str(json_object_get(body, "error"), "message");

        barrier_add(r, "node_silent", node, NO_SLOT, "node %u does not report its state%s%s%s",
                    node, *why ? " (" : "", why, *why ? ")" : "");
        return;
    }
    if (node != r->status->node)
        barrier_take_waits(r, node);
    if (strcmp(wk_doc_str(body, "cluster_id"), r->status->cluster_id) != 0 ||
        (uint64_t)version != r->status->members.version)
        barrier_add(r, "metadata_differs", node, NO_SLOT,
                    "node %u does not have the same metadata as node %u yet", node,
                    r->status->node);
    else if (!wk_doc_flag(body, "ready"))
        barrier_add(r, "node_not_ready", node, NO_SLOT, "node %u does not serve all slots yet",
                    node);
}

/* No leader hands over to a node that declines, such as one with a slow disk. */
static bool barrier_is_planned(const struct round *r, const struct wk_members_place *place,
                               uint16_t leader)
{
    return !place->leader || place->leader == leader ||
           wk_cluster_declines_lead(r->node->cluster, place->leader, wk_node_now_ms(r->node));
}

static void barrier_check_controller(struct round *r)
{
    const struct wk_status *s = r->status;
    bool is_known = s->controller != 0;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        is_known &= json_integer_value(barrier_part(r, n->id, "controller")) == s->controller;
    if (!is_known || !barrier_is_planned(r, &s->members.control.place, s->controller))
        barrier_add(r, "controller_changes", 0, NO_SLOT, "the controller's leader is changing");
}

static void barrier_check_slot(struct round *r, const struct wk_status_slot *slot)
{
    const struct wk_status *s = r->status;
    bool is_known = slot->leader != 0;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        is_known &= wk_doc_int(barrier_slot(r, n->id, slot->id), "leader") == slot->leader;
    if (!is_known)
        barrier_add(r, "slot_changes", 0, slot->id, "the leader of slot %u is changing", slot->id);
    else if (!barrier_is_planned(r, slot->place, slot->leader))
        barrier_add(r, "slot_transfers", slot->place->leader, slot->id,
                    "node %u has yet to take the lead of slot %u from node %u", slot->place->leader,
                    slot->id, slot->leader);
}

/* The controller's notes are up to a second old, so they may not show its next plan yet. */
static void barrier_check_plan(struct round *r)
{
    const struct wk_members *m = &r->status->members;
    struct wk_plan_node *nodes = wk_calloc(m->n_nodes, sizeof(*nodes));
    struct wk_plan_slot *slots = wk_calloc(m->n_slots, sizeof(*slots));
    const struct wk_plan_view view = { .nodes = nodes, .slots = slots, .control.leads = true };
    struct wk_buf plan = WK_BUF_INIT;

    for (uint32_t i = 0; nodes && i < m->n_nodes; i++)
        nodes[i].answers = m->nodes[i].state != WK_MEMBERS_REMOVED;
    for (uint32_t i = 0; slots && i < m->n_slots; i++)
        slots[i].leads = true;
    if (!nodes || !slots || wk_members_plan(m, &view, &plan) != WKIM_OK || plan.n)
        barrier_add(r, "controller_changes", 0, NO_SLOT,
                    "replicas or leaders have yet to be rearranged");
    wk_buf_fini(&plan);
    wk_free(slots);
    wk_free(nodes);
}

/* marks NULL: lists the work that belongs to no log entry.  Else that of entries up to the marks.
 */
static void barrier_check_reports(struct round *r, const uint64_t *marks)
{
    const struct wk_status *s = r->status;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++) {
        const json_t *report = barrier_part(r, n->id, "unfinished");

        for (size_t i = 0; i < json_array_size(report); i++) {
            const json_t *work = json_array_get(report, i), *index = json_object_get(work, "index");
            const json_int_t slot =
                json_object_get(work, "slot") ? wk_doc_int(work, "slot") : NO_SLOT;
            const bool is_marked = marks && index && slot >= 0 && slot < s->n_slots &&
                                   (uint64_t)json_integer_value(index) <= marks[slot];

            if (marks ? is_marked : !index)
                barrier_add(r, wk_doc_str(work, "key"), 0, slot, "%s", wk_doc_str(work, "text"));
        }
    }
}

/* A later check would only list the effects of what an earlier one has found. */
static bool barrier_is_in_order(struct round *r)
{
    const struct wk_status *s = r->status;

    barrier_take_waits(r, s->node);
    if (!s->n_slots || !wk_status_node(s, s->node))
        barrier_add(r, "no_cluster", 0, NO_SLOT, "this node is not a member of a cluster");
    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        barrier_check_member(r, n->id);
    if (r->missing)
        return false;
    barrier_check_controller(r);
    for (const struct wk_status_slot *slot = s->slots; slot < s->slots + s->n_slots; slot++)
        barrier_check_slot(r, slot);
    barrier_check_reports(r, NULL);
    if (!r->missing && r->node->control)
        barrier_check_plan(r);
    return !r->missing;
}

/* ---- passes ---------------------------------------------------------------------------------- */

static uint64_t barrier_committed(const struct round *r, const struct wk_status_slot *slot)
{
    json_int_t most = 0;

    for (uint32_t i = 0; i < slot->place->n_wanted; i++) {
        const json_int_t index =
            wk_doc_int(barrier_slot(r, slot->place->wanted[i], slot->id), "committed");

        most = index > most ? index : most;
    }
    return (uint64_t)most;
}

static void barrier_check_applied(struct round *r, const struct wk_status_slot *slot, uint64_t mark)
{
    for (uint32_t i = 0; i < slot->place->n_wanted; i++) {
        const uint16_t node = slot->place->wanted[i];
        const uint64_t applied = (uint64_t)wk_doc_int(barrier_slot(r, node, slot->id), "applied");

        if (applied < mark)
            barrier_add(r, "slot_applies", node, slot->id,
                        "node %u has yet to apply %llu entries of slot %u", node,
                        (unsigned long long)(mark - applied), slot->id);
    }
}

enum wk_barrier_state wk_barrier_step(struct wk_barrier *b, wkim_node *n, const struct wk_status *s,
                                      const json_t *answers, json_t *waits)
{
    struct round r = { .node = n, .status = s, .answers = answers, .waits = waits };

    WK_ASSERT(b->passes < PASSES && s->n_slots <= s->slot_count);
    if (!barrier_is_in_order(&r)) {
        *b = (struct wk_barrier){ .marks = b->marks };
        return WK_BARRIER_WAITS;
    }
    for (const struct wk_status_slot *slot = s->slots; slot < s->slots + s->n_slots; slot++) {
        if (!b->has_marks)
            b->marks[slot->id] = barrier_committed(&r, slot);
        barrier_check_applied(&r, slot, b->marks[slot->id]);
    }
    barrier_check_reports(&r, b->marks);
    /* The members answer at different moments, so the next marks need a later round. */
    b->has_marks = r.missing != 0;
    if (r.missing)
        return WK_BARRIER_WAITS;
    return ++b->passes == PASSES ? WK_BARRIER_PASSED : WK_BARRIER_ADVANCES;
}
