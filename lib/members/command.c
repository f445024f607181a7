/* Commands as bytes: u8 operation, fields. */
#include "members/command.h"

static void command_place_put(struct wk_buf *out, const struct wk_members_command *c)
{
    struct wk_buf record = WK_BUF_INIT;

    for (uint32_t i = 0; i < c->n_places; i++) {
        wk_members_place_encode(&record, c->places[i].slot, &c->places[i].place);
        wk_tlv_put_record(out, WK_COMMAND_PLACE, &record);
    }
    wk_buf_fini(&record);
}

static void command_nodes_put(struct wk_buf *out, const struct wk_members_command *c)
{
    struct wk_buf record = WK_BUF_INIT;

    for (uint32_t i = 0; i < c->n_nodes; i++) {
        struct wk_members_node n = c->nodes[i];
        n.generation = 0; /* the document gives these */
        n.state = n.state == WK_MEMBERS_AWAITED ? n.state : 0;
        n.changed = 0;
        n.more = NULL;
        wk_members_node_encode(&record, &n);
        wk_tlv_put_record(out, WK_COMMAND_NODE, &record);
    }
    wk_buf_fini(&record);
}

void wk_members_command(struct wk_buf *out, const struct wk_members_command *c)
{
    const uint64_t flags = (c->holds ? WK_COMMAND_HOLDS : 0u) |
                           (c->founding ? WK_COMMAND_FOUNDING : 0u) |
                           (c->force ? WK_COMMAND_FORCE : 0u);

    wk_buf_u8(out, c->op);
    if (!wk_members_uuid_none(c->cluster))
        wk_tlv_put(out, WK_COMMAND_CLUSTER, wk_slice(c->cluster, sizeof(c->cluster)));
    wk_tlv_put_number(out, WK_COMMAND_FLAGS, flags);
    wk_tlv_put_number(out, WK_COMMAND_ORIGIN, c->origin);
    wk_tlv_put_number(out, WK_COMMAND_SLOTS, c->n_slots);
    wk_tlv_put_number(out, WK_COMMAND_REPLICAS, c->replicas);
    wk_tlv_put_number(out, WK_COMMAND_LEVEL, c->level);
    wk_tlv_put_number(out, WK_COMMAND_REPLACES, c->replaces);
    wk_tlv_put_number(out, WK_COMMAND_SEEN, c->seen);
    wk_tlv_put_number(out, WK_COMMAND_ID, c->node);
    wk_tlv_put_number(out, WK_COMMAND_TO, c->to);
    wk_tlv_put_number(out, WK_COMMAND_SLOT, c->slot);
    command_nodes_put(out, c);
    command_place_put(out, c);
}

static void command_number(struct wk_cursor *c, const struct wk_tlv *f,
                           struct wk_parsed_command *out)
{
    struct wk_members_command *to = &out->c;

    switch (f->tag) {
    case WK_COMMAND_ORIGIN: to->origin = wk_tlv_number(c, f, UINT64_MAX); break;
    case WK_COMMAND_SLOTS: to->n_slots = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_COMMAND_REPLICAS: to->replicas = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_COMMAND_LEVEL: to->level = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_COMMAND_REPLACES: to->replaces = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_COMMAND_SEEN: to->seen = wk_tlv_number(c, f, UINT64_MAX); break;
    case WK_COMMAND_ID: to->node = (uint16_t)wk_tlv_number(c, f, UINT16_MAX); break;
    case WK_COMMAND_TO: to->to = (uint16_t)wk_tlv_number(c, f, UINT16_MAX); break;
    case WK_COMMAND_SLOT: to->slot = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    default: out->unknown = true; break;
    }
}

bool wk_command_decode(struct wk_parsed_command *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    uint64_t flags = 0;
    struct wk_tlv f;

    memset(out, 0, sizeof(*out));
    out->c.op = wk_cursor_u8(&c);
    out->fields = c;
    while (wk_tlv_next(&c, &f)) {
        switch (f.tag) {
        case WK_COMMAND_CLUSTER:
            c.bad |= f.bytes.n != sizeof(out->c.cluster);
            if (!c.bad)
                memcpy(out->c.cluster, f.bytes.p, sizeof(out->c.cluster));
            break;
        case WK_COMMAND_FLAGS: flags = wk_tlv_number(&c, &f, UINT64_MAX); break;
        case WK_COMMAND_NODE: out->c.n_nodes++; break;
        case WK_COMMAND_PLACE: out->c.n_places++; break;
        default: command_number(&c, &f, out); break;
        }
    }
    out->c.holds = flags & WK_COMMAND_HOLDS;
    out->c.founding = flags & WK_COMMAND_FOUNDING;
    out->c.force = flags & WK_COMMAND_FORCE;
    out->unknown |= flags & ~(uint64_t)(WK_COMMAND_HOLDS | WK_COMMAND_FOUNDING | WK_COMMAND_FORCE);
    return !c.bad && in.n > 0;
}

bool wk_command_next(struct wk_cursor *fields, uint64_t tag, wkim_slice *record)
{
    struct wk_tlv f;

    while (wk_tlv_next(fields, &f)) {
        if (f.tag == tag) {
            *record = f.bytes;
            return true;
        }
    }
    return false;
}
