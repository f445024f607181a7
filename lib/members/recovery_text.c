/* The plan of a recovery, as the operator reads it before confirming. */
#include "members/recovery.h"

#include "base/json_write.h"

static const struct {
    const char *name, *text;
} rows[WK_RECOVERY_ROWS] = {
    [WK_RECOVERY_INTACT] = { "intact", "continues these slots with its intact replica" },
    [WK_RECOVERY_LOSSY] = { "lossy",
                            "continues these slots with a replica that lacks rows since a repair" },
    [WK_RECOVERY_PARTIAL] = { "partial", "continues these slots with an unfinished copy, which "
                                         "may lack any of their data" },
    [WK_RECOVERY_EMPTY] = { "empty", "starts these slots empty, so ALL their data is lost" },
};

void wk_node_set_print(struct wk_buf *out, const struct wk_node_set *s, const char *between)
{
    const char *before = "";

    for (uint16_t id = 0; id <= WK_NODE_ID_MAX; id++) {
        if (!wk_node_set_has(s, id))
            continue;
        wk_buf_printf(out, "%s%u", before, id);
        before = between;
    }
}

static bool text_is_of(const struct wk_recovery_slot *s, uint16_t node, uint8_t kind)
{
    return s->node == node && s->rows == kind;
}

/* One line, with runs of slots as ranges. */
static void text_slots(struct wk_buf *out, const struct wk_recovery_plan *p, uint16_t node,
                       uint8_t kind)
{
    const struct wk_recovery_slot *end = p->slots + p->n_slots;
    bool any = false;

    for (const struct wk_recovery_slot *s = p->slots; s < end; s++) {
        const uint32_t first = s->slot;

        if (!text_is_of(s, node, kind))
            continue;
        while (s + 1 < end && s[1].slot == s->slot + 1 && text_is_of(s + 1, node, kind))
            s++;
        if (!any)
            wk_buf_printf(out, "Node %u %s", node, rows[kind].text);
        wk_buf_printf(out, "%s %u", any ? "," : ":", first);
        if (s->slot != first)
            wk_buf_printf(out, "-%u", s->slot);
        any = true;
    }
    if (any)
        wk_buf_printf(out, ".\n");
}

static void text_plan(struct wk_buf *out, const struct wk_members *m,
                      const struct wk_recovery_plan *p)
{
    if (p->begun)
        wk_buf_printf(out, "This finishes a recovery that was interrupted.\n");
    wk_buf_printf(out, "The old data directories of these nodes are refused for good: ");
    wk_node_set_print(out, &p->named, ", ");
    wk_buf_printf(out, ".\nNode %u continues the cluster metadata.\n", p->controller);
    for (uint32_t i = 0; i < m->n_nodes; i++)
        for (int kind = 0; kind < WK_RECOVERY_ROWS; kind++)
            text_slots(out, p, m->nodes[i].id, (uint8_t)kind);
    if (p->n_slots < m->n_slots)
        wk_buf_printf(out, "%u of %u slots have a majority, keep serving, and lose nothing.\n",
                      m->n_slots - p->n_slots, m->n_slots);
    if (!p->n_slots)
        return;
    wk_buf_printf(out,
                  "In %u slots, acknowledged writes that have reached no survivor are lost. "
                  "Their channels skip sequence numbers, and clients drop their caches.\n"
                  "Until other nodes have copied these slots, a single node acknowledges "
                  "their writes.\n"
                  "A node that is only out of reach looks the same as a lost one, and may still "
                  "be serving clients. Those writes would be lost too, so check first.\n",
                  p->n_slots);
}

void wk_recovery_json(struct wk_buf *out, const struct wk_members *m,
                      const struct wk_recovery_plan *p)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_buf_printf(out, "{\"nodes\":[");
    wk_node_set_print(out, &p->named, ",");
    wk_buf_printf(out, "],\"controller\":%u,\"slots\":[", p->controller);
    for (const struct wk_recovery_slot *s = p->slots; s < p->slots + p->n_slots; s++)
        wk_buf_printf(out, "%s{\"slot\":%u,\"node\":%u,\"replica\":\"%s\"}",
                      s == p->slots ? "" : ",", s->slot, s->node, rows[s->rows].name);
    wk_buf_printf(out, "],\"text\":");
    text_plan(&text, m, p);
    wk_json_quote(out, wk_slice(text.p, text.n - (text.n > 0)), WK_JSON_CODES);
    wk_buf_u8(out, '}');
    out->oom |= text.oom;
    wk_buf_fini(&text);
}
