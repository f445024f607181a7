/* Reconciles the controller's notes with the status that they are shown beside.
 *
 * The controller writes its notes once a beat, and the other nodes get them a beat later.  A status
 * takes its leaders and links from the node itself.  So after a start or an election, a note can
 * deny a leader that the same answer names, or miss a node that has returned.
 *
 * Such a note is left out.  But notes that missed one change may also miss what follows from
 * it, and whoever reads an empty list may stop a node.  So one entry takes their place until the
 * controller has caught up. */
#include "node/health/notes.h"

#include "base/doc.h"
#include "base/json.h"
#include "control/control.h"
#include "node/health/problem.h"
#include "node/node.h"
#include "node/peers/contact.h"

/* The pulse of a node, the note and passing it on take up to one beat each. */
#define NEWS_MS 3500

static bool notes_denies_slot_leader(const json_t *note, const struct wk_status *s)
{
    const json_int_t slot = wk_doc_int(note, "slot");

    return wk_problem_is(note, "slot_leaderless") && slot >= 0 && slot < s->n_slots &&
           s->slots[slot].leader;
}

/* A node can be linked and still send no pulse, so only a new link outdates the note. */
static bool notes_misses_return(const wkim_node *n, const json_t *note)
{
    const json_int_t id = wk_doc_int(note, "node");

    if (!wk_problem_is(note, "node_silent") || id <= 0 || id >= WK_NODES_MAX)
        return false;
    if ((uint64_t)id == n->set.node_id)
        return wk_node_has_just_started(n);
    return wk_cluster_member_link(n->cluster, (uint16_t)id) &&
           wk_node_now_ms(n) < wk_cluster_link_made_ms(n->cluster, (uint16_t)id) + NEWS_MS;
}

/* Returns whether any note was outdated. */
static bool notes_remove_outdated(const wkim_node *n, json_t *notes, const struct wk_status *s)
{
    const size_t before = json_array_size(notes);
    bool slots_changed = false;

    for (size_t i = 0; i < json_array_size(notes);) {
        const json_t *note = json_array_get(notes, i);
        const bool denies_slot = notes_denies_slot_leader(note, s);
        const bool denies_controller =
            s->controller && wk_problem_is(note, "controller_leaderless");
        /* The count of the slots that did not fit comes last, and is as old as the rest. */
        const bool miscounts = slots_changed && wk_problem_is(note, "slots_more");

        slots_changed |= denies_slot;
        if (denies_slot || denies_controller || miscounts || notes_misses_return(n, note))
            (void)json_array_remove(notes, i);
        else
            i++;
    }
    return json_array_size(notes) != before;
}

void wk_notes_reconcile(const wkim_node *n, const struct wk_status *s, struct wk_buf *out)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_buf_u8(&text, '[');
    wk_control_waits(n->control, &text);
    wk_buf_u8(&text, ']');
    json_t *notes = text.oom ? NULL : json_loadb((const char *)text.p, text.n, 0, NULL);

    if (notes_remove_outdated(n, notes, s)) {
        for (size_t i = 0; i < json_array_size(notes); i++) {
            wk_json_dump(out, json_array_get(notes, i), 0);
            wk_buf_u8(out, ',');
        }
        wk_buf_printf(out, "{\"key\":\"controller_changes\",\"text\":\"the controller has yet to "
                           "confirm the present nodes and leaders\"}");
    } else if (!text.oom) {
        wk_buf_bytes(out, text.p + 1, text.n - 2);
    }
    out->oom |= text.oom;
    json_decref(notes);
    wk_buf_fini(&text);
}
