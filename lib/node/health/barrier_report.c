/* What the barrier needs to know of a node beyond its status. */
#include "node/health/barrier.h"

#include "control/control.h"
#include "im/channel/heal.h"
#include "im/outbox.h"
#include "node/node.h"

static bool report_add(json_t *list, json_t *wait_take)
{
    return json_array_append_new(list, wait_take) == 0;
}

static json_t *report_wait(const char *key, uint32_t slot, json_t *text_take)
{
    return json_pack("{s:s, s:i, s:o}", "key", key, "slot", (int)slot, "text", text_take);
}

/* A new leader serves only after it has applied the entries of earlier terms. */
static bool report_is_in_office(const wkim_node *n, uint32_t slot)
{
    struct wk_slot_trouble trouble;

    return wk_cluster_trouble(n->cluster, slot, &trouble) == WK_SLOT_SERVING &&
           (!n->control || wk_control_is_as_placed(n->control, slot));
}

/* False: no memory. */
static bool report_rows(const wkim_node *n, uint32_t slot, json_t *list)
{
    uint64_t index;
    const int outbox = im_outbox_oldest(n->store, slot, &index);
    const int heals = im_heal_is_due(n->im, n->store, slot);

    if (outbox < 0 || heals < 0)
        return report_add(
            list,
            report_wait("slot_unreadable", slot,
                        json_sprintf("node %u cannot read slot %u: %s", (unsigned)n->set.node_id,
                                     slot, wkim_strerror(outbox < 0 ? outbox : heals))));
    if (heals)
        return report_add(
            list, report_wait("slot_heals", slot,
                              json_sprintf("slot %u is putting its chats back into their members' "
                                           "conversation lists",
                                           slot)));
    if (!outbox)
        return true;
    json_t *wait = report_wait("slot_outbox", slot,
                               json_sprintf("slot %u has changes to deliver to other slots", slot));
    const bool has_index = json_object_set_new(wait, "index", json_integer((json_int_t)index)) == 0;

    return report_add(list, wait) && has_index;
}

json_t *wk_barrier_report(wkim_node *n)
{
    struct wk_status *s;

    if (wk_node_status(n, &s) != WKIM_OK)
        return NULL;
    json_t *list = json_array();
    bool whole = list != NULL;

    if (n->control && s->n_slots && s->controller == s->node &&
        !wk_control_is_as_placed(n->control, WK_SLOT_CONTROL))
        whole &= report_add(list, json_pack("{s:s, s:s}", "key", "controller_changes", "text",
                                            "the controller's replicas or leader are changing"));
    for (const struct wk_status_slot *slot = s->slots; slot < s->slots + s->n_slots; slot++) {
        if (slot->leader == s->node && !report_is_in_office(n, slot->id))
            whole &= report_add(list, report_wait("slot_changes", slot->id,
                                                  json_sprintf("the replicas or the leader of slot "
                                                               "%u are changing",
                                                               slot->id)));
        if (wk_members_place_has(slot->place, s->node))
            whole &= report_rows(n, slot->id, list);
    }
    wk_status_free(s);
    if (whole)
        return list;
    json_decref(list);
    return NULL;
}
