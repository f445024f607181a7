/* Records and the document as bytes.  Fields that this release does not know are kept and written
 * again, so that an older node may hold and pass on what a newer one wrote. */
#include "members/internal.h"
#include "base/mem.h"
#include "raft/survivor.h"

#define CODEC_VERSION 1
#define CODEC_NODES_MAX (WK_NODE_ID_MAX + 1u)

enum {
    DOCUMENT_CLUSTER = 1,
    DOCUMENT_VERSION = 2,
    DOCUMENT_ORIGIN = 3,
    DOCUMENT_LEVEL = 4,
    DOCUMENT_REPLICAS = 5,
    DOCUMENT_SLOTS = 6, /* how many */
    DOCUMENT_SINCE = 7, /* what follows changed after it */
    DOCUMENT_NODE = 8,
    DOCUMENT_SLOT = 9, /* the controller's, too */
    DOCUMENT_EPOCH = 10
};
enum { SLOT_PLACED = 1, SLOT_LED = 2 };

/* ---- texts and unknown fields ---------------------------------------------------------------- */

static void codec_text_read(struct wk_cursor *c, const struct wk_tlv *f, char *out, size_t cap)
{
    if (f->bytes.n >= cap)
        c->bad = true;
    for (size_t i = 0; i < f->bytes.n && !c->bad; i++)
        c->bad = f->bytes.p[i] < 0x20 || f->bytes.p[i] == 0x7f;
    if (c->bad)
        return;
    memcpy(out, f->bytes.p, f->bytes.n);
    out[f->bytes.n] = 0;
}

static void codec_text_put(struct wk_buf *out, uint64_t tag, const char *text)
{
    if (text[0])
        wk_tlv_put(out, tag, wk_str(text));
}

/* Takes the buffer. */
static int codec_more(struct wk_blob **out, struct wk_buf *unknown)
{
    const bool oom = unknown->oom;

    *out = unknown->n > 0 && !oom ? wk_blob_copy(unknown->p, unknown->n) : NULL;
    const bool failed = oom || (unknown->n > 0 && !*out);
    wk_buf_fini(unknown);
    return failed ? WKIM_ENOMEM : WKIM_OK;
}

static void codec_more_put(struct wk_buf *out, const struct wk_blob *more)
{
    if (more)
        wk_buf_bytes(out, more->p, more->n);
}

/* ---- nodes ----------------------------------------------------------------------------------- */

void wk_members_node_encode(struct wk_buf *out, const struct wk_members_node *n)
{
    wk_tlv_put_number(out, WK_NODE_ID, n->id);
    wk_tlv_put_number(out, WK_NODE_GENERATION, n->generation);
    wk_tlv_put(out, WK_NODE_UUID, wk_slice(n->uuid, sizeof(n->uuid)));
    wk_tlv_put_number(out, WK_NODE_STATE, n->state);
    wk_tlv_put_number(out, WK_NODE_WEIGHT, n->weight);
    wk_tlv_put_number(out, WK_NODE_LEVEL, n->level);
    codec_text_put(out, WK_NODE_ZONE, n->zone);
    codec_text_put(out, WK_NODE_API, n->api);
    codec_text_put(out, WK_NODE_ADDRESSES, n->addresses);
    wk_tlv_put_number(out, WK_NODE_CHANGED, n->changed);
    wk_tlv_put_number(out, WK_NODE_ABSENT, n->absent);
    codec_more_put(out, n->more);
}

static void codec_node_field(struct wk_cursor *c, const struct wk_tlv *f, struct wk_members_node *n,
                             struct wk_buf *unknown)
{
    switch (f->tag) {
    case WK_NODE_ID: n->id = (uint16_t)wk_tlv_number(c, f, WK_NODE_ID_MAX); break;
    case WK_NODE_GENERATION: n->generation = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_NODE_UUID:
        c->bad |= f->bytes.n != sizeof(n->uuid);
        if (!c->bad)
            memcpy(n->uuid, f->bytes.p, sizeof(n->uuid));
        break;
    case WK_NODE_STATE: n->state = (uint8_t)wk_tlv_number(c, f, WK_MEMBERS_AWAITED); break;
    case WK_NODE_WEIGHT: n->weight = (uint16_t)wk_tlv_number(c, f, WK_MEMBERS_WEIGHT_MAX); break;
    case WK_NODE_LEVEL: n->level = (uint32_t)wk_tlv_number(c, f, UINT32_MAX); break;
    case WK_NODE_ZONE: codec_text_read(c, f, n->zone, sizeof(n->zone)); break;
    case WK_NODE_API: codec_text_read(c, f, n->api, sizeof(n->api)); break;
    case WK_NODE_ADDRESSES: codec_text_read(c, f, n->addresses, sizeof(n->addresses)); break;
    case WK_NODE_ABSENT: n->absent = wk_tlv_number(c, f, 1); break;
    case WK_NODE_CHANGED: n->changed = wk_tlv_number(c, f, UINT64_MAX); break;
    default: wk_buf_bytes(unknown, f->whole.p, f->whole.n); break;
    }
}

int wk_members_node_decode(struct wk_members_node *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    struct wk_buf unknown = WK_BUF_INIT;
    struct wk_tlv f;

    memset(out, 0, sizeof(*out));
    while (wk_tlv_next(&c, &f))
        codec_node_field(&c, &f, out, &unknown);
    if (c.bad || out->id == 0 || wk_members_uuid_none(out->uuid)) {
        wk_buf_fini(&unknown);
        return WKIM_EPROTO;
    }
    return codec_more(&out->more, &unknown);
}

/* ---- slots ----------------------------------------------------------------------------------- */

void wk_members_place_encode(struct wk_buf *out, uint32_t slot, const struct wk_members_place *p)
{
    wk_tlv_put_number(out, WK_PLACE_SLOT, slot);
    if (p->n_wanted > 0) {
        wk_buf_varint(out, WK_PLACE_WANTED);
        wk_buf_varint(out, p->n_wanted * 2u);
        for (uint32_t i = 0; i < p->n_wanted; i++)
            wk_buf_u16(out, p->wanted[i]);
    }
    wk_tlv_put_number(out, WK_PLACE_LEADER, p->leader);
}

static void codec_wanted(struct wk_cursor *c, const struct wk_tlv *f, struct wk_members_place *p)
{
    struct wk_cursor in = wk_cursor(f->bytes);

    if (f->bytes.n % 2 != 0 || f->bytes.n / 2 > WK_MEMBERS_REPLICAS_MAX) {
        c->bad = true;
        return;
    }
    p->n_wanted = 0;
    while (wk_cursor_left(&in) > 0) {
        const uint16_t node = wk_cursor_u16(&in);
        c->bad |= node == 0 || node > WK_NODE_ID_MAX || wk_members_place_has(p, node);
        p->wanted[p->n_wanted++] = node;
    }
}

bool wk_members_place_field(struct wk_cursor *c, const struct wk_tlv *f, uint32_t *slot,
                            struct wk_members_place *p)
{
    switch (f->tag) {
    case WK_PLACE_SLOT: *slot = (uint32_t)wk_tlv_number(c, f, WK_MEMBERS_CONTROL); break;
    case WK_PLACE_WANTED: codec_wanted(c, f, p); break;
    case WK_PLACE_LEADER: p->leader = (uint16_t)wk_tlv_number(c, f, WK_NODE_ID_MAX); break;
    default: return false;
    }
    return true;
}

static void codec_first_put(struct wk_buf *out, const struct wk_members_slot *s)
{
    uint8_t bytes[10 * WK_MEMBERS_REPLICAS_MAX];
    size_t n = 0;

    if (s->n_first == 0)
        return;
    for (uint32_t i = 0; i < s->n_first; i++) {
        uint64_t rest = s->first[i];
        for (; rest >= 0x80; rest >>= 7)
            bytes[n++] = (uint8_t)(rest | 0x80);
        bytes[n++] = (uint8_t)rest;
    }
    wk_tlv_put(out, WK_PLACE_FIRST, wk_slice(bytes, n));
}

static void codec_first(struct wk_cursor *c, const struct wk_tlv *f, struct wk_members_slot *s)
{
    struct wk_cursor in = wk_cursor(f->bytes);

    s->n_first = 0;
    while (wk_cursor_left(&in) > 0 && !c->bad) {
        const uint64_t member = wk_cursor_varint(&in);
        c->bad |= in.bad || member == 0 || s->n_first == WK_MEMBERS_REPLICAS_MAX;
        if (!c->bad)
            s->first[s->n_first++] = member;
    }
}

static void codec_slot_encode(struct wk_buf *out, uint32_t slot, const struct wk_members_slot *s)
{
    wk_members_place_encode(out, slot, &s->place);
    wk_tlv_put_number(out, WK_PLACE_FLAGS,
                      (s->placed ? SLOT_PLACED : 0u) | (s->led ? SLOT_LED : 0u));
    wk_tlv_put_number(out, WK_PLACE_CHANGED, s->changed);
    codec_first_put(out, s);
    codec_more_put(out, s->more);
}

/* *out is not changed but with WKIM_OK, when it takes the place of the old record. */
static int codec_slot_decode(struct wk_members *m, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    struct wk_buf unknown = WK_BUF_INIT;
    struct wk_members_slot s = { 0 };
    uint32_t slot = 0;
    uint64_t flags = 0;
    struct wk_tlv f;

    while (wk_tlv_next(&c, &f)) {
        if (wk_members_place_field(&c, &f, &slot, &s.place))
            continue;
        if (f.tag == WK_PLACE_FLAGS)
            flags = wk_tlv_number(&c, &f, SLOT_PLACED | SLOT_LED);
        else if (f.tag == WK_PLACE_CHANGED)
            s.changed = wk_tlv_number(&c, &f, UINT64_MAX);
        else if (f.tag == WK_PLACE_FIRST)
            codec_first(&c, &f, &s);
        else
            wk_buf_bytes(&unknown, f.whole.p, f.whole.n);
    }
    s.placed = flags & SLOT_PLACED;
    s.led = flags & SLOT_LED;
    struct wk_members_slot *to = wk_members_slot_find(m, slot);
    for (uint32_t i = 0; i < s.place.n_wanted; i++)
        c.bad |= !wk_members_node(m, s.place.wanted[i]);
    if (c.bad || !to) {
        wk_buf_fini(&unknown);
        return WKIM_EPROTO;
    }
    const int rc = codec_more(&s.more, &unknown);
    if (rc != WKIM_OK)
        return rc;
    wk_blob_unref(to->more);
    *to = s;
    return WKIM_OK;
}

/* ---- the document ---------------------------------------------------------------------------- */

void wk_members_encode(const struct wk_members *m, uint64_t since, struct wk_buf *out)
{
    struct wk_buf record = WK_BUF_INIT;

    wk_buf_u8(out, CODEC_VERSION);
    wk_tlv_put(out, DOCUMENT_CLUSTER, wk_slice(m->cluster, sizeof(m->cluster)));
    wk_tlv_put_number(out, DOCUMENT_VERSION, m->version);
    wk_tlv_put_number(out, DOCUMENT_ORIGIN, m->origin);
    wk_tlv_put_number(out, DOCUMENT_LEVEL, m->level);
    wk_tlv_put_number(out, DOCUMENT_REPLICAS, m->replicas);
    wk_tlv_put_number(out, DOCUMENT_SLOTS, m->n_slots);
    wk_tlv_put_number(out, DOCUMENT_SINCE, since);
    wk_tlv_put_number(out, DOCUMENT_EPOCH, m->epoch);
    codec_more_put(out, m->more);
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (since && m->nodes[i].changed <= since)
            continue;
        wk_members_node_encode(&record, &m->nodes[i]);
        wk_tlv_put_record(out, DOCUMENT_NODE, &record);
    }
    codec_slot_encode(&record, WK_MEMBERS_CONTROL, &m->control);
    wk_tlv_put_record(out, DOCUMENT_SLOT, &record);
    for (uint32_t i = 0; i < m->n_slots; i++) {
        if (m->slots[i].changed <= since)
            continue;
        codec_slot_encode(&record, i, &m->slots[i]);
        wk_tlv_put_record(out, DOCUMENT_SLOT, &record);
    }
    wk_buf_fini(&record);
}

/* Everything but the records; unknown fields replace those known before. */
static int codec_head(struct wk_members *m, struct wk_cursor c, uint64_t *since)
{
    struct wk_buf unknown = WK_BUF_INIT;
    struct wk_blob *more;
    struct wk_tlv f;

    memset(m->cluster, 0, sizeof(m->cluster));
    m->version = m->origin = m->epoch = 0;
    m->level = m->n_slots = m->replicas = 0;
    while (wk_tlv_next(&c, &f)) {
        switch (f.tag) {
        case DOCUMENT_CLUSTER:
            c.bad |= f.bytes.n != sizeof(m->cluster);
            if (!c.bad)
                memcpy(m->cluster, f.bytes.p, sizeof(m->cluster));
            break;
        case DOCUMENT_VERSION: m->version = wk_tlv_number(&c, &f, UINT64_MAX); break;
        case DOCUMENT_ORIGIN: m->origin = wk_tlv_number(&c, &f, UINT64_MAX); break;
        case DOCUMENT_EPOCH: m->epoch = wk_tlv_number(&c, &f, INT64_MAX); break;
        case DOCUMENT_LEVEL: m->level = (uint32_t)wk_tlv_number(&c, &f, UINT32_MAX); break;
        case DOCUMENT_REPLICAS:
            m->replicas = (uint8_t)wk_tlv_number(&c, &f, WK_MEMBERS_REPLICAS_MAX);
            break;
        case DOCUMENT_SLOTS: m->n_slots = (uint32_t)wk_tlv_number(&c, &f, WK_SLOT_COUNT_MAX); break;
        case DOCUMENT_SINCE: *since = wk_tlv_number(&c, &f, UINT64_MAX); break;
        case DOCUMENT_NODE:
        case DOCUMENT_SLOT: break;
        default: wk_buf_bytes(&unknown, f.whole.p, f.whole.n); break;
        }
    }
    if (c.bad) {
        wk_buf_fini(&unknown);
        return WKIM_EPROTO;
    }
    const int rc = codec_more(&more, &unknown);
    if (rc == WKIM_OK) {
        wk_blob_unref(m->more);
        m->more = more;
    }
    return rc;
}

static int codec_node_take(struct wk_members *m, wkim_slice in)
{
    struct wk_members_node n;
    int rc = wk_members_node_decode(&n, in);

    if (rc != WKIM_OK)
        return rc;
    struct wk_members_node *known = wk_members_node_find(m, n.id);
    if (n.state == 0 || (!known && m->n_nodes == CODEC_NODES_MAX)) {
        rc = WKIM_EPROTO;
    } else if (known) {
        wk_members_node_fini(known);
        *known = n;
        return WKIM_OK;
    } else if (!wk_members_node_add(m, &n)) {
        rc = WKIM_ENOMEM;
    } else {
        return WKIM_OK;
    }
    wk_members_node_fini(&n);
    return rc;
}

static int codec_records(struct wk_members *m, struct wk_cursor c)
{
    int rc = WKIM_OK;
    struct wk_tlv f;

    while (rc == WKIM_OK && wk_tlv_next(&c, &f)) {
        if (f.tag == DOCUMENT_NODE)
            rc = codec_node_take(m, f.bytes);
        else if (f.tag == DOCUMENT_SLOT)
            rc = codec_slot_decode(m, f.bytes);
    }
    return rc;
}

/* A recovery has changed every record that still counts, so all of them follow. */
static void codec_forget_records(struct wk_members *m)
{
    while (m->n_nodes > 0)
        wk_members_node_fini(&m->nodes[--m->n_nodes]);
    for (uint32_t i = 0; i < m->n_slots; i++)
        m->slots[i].place = (struct wk_members_place){ 0 };
}

int wk_members_decode(struct wk_members *out, const struct wk_members *base, wkim_slice in,
                      struct wkim_error *err)
{
    struct wk_cursor c = wk_cursor(in);
    struct wk_members m = { 0 };
    uint64_t since = 0;

    if (in.n > WK_MEMBERS_BYTES_MAX)
        return wk_fail(err, WKIM_EPROTO, "a cluster document of %zu bytes", in.n);
    if (wk_cursor_u8(&c) != CODEC_VERSION)
        return wk_fail(err, WKIM_EVERSION, "the cluster document is of a newer release");
    int rc = base ? wk_members_copy(&m, base) : WKIM_OK;
    if (rc != WKIM_OK)
        return wk_fail(err, rc, "no memory for the cluster document");
    const uint32_t n_slots = m.n_slots;
    const uint64_t version = m.version;
    const bool founded = wk_members_founded(&m);
    rc = codec_head(&m, c, &since);
    const uint32_t told = m.n_slots;
    m.n_slots = n_slots; /* what there is memory for */
    if (rc == WKIM_OK && founded && memcmp(m.cluster, base->cluster, sizeof(m.cluster)) != 0)
        rc = wk_fail(err, WKIM_EDENIED, "the document is of another cluster");
    else if (rc == WKIM_OK && (since > version || version > m.version))
        rc = wk_fail(err, WKIM_EAGAIN, "changes from version %llu on, this document has %llu",
                     (unsigned long long)since, (unsigned long long)version);
    else if (rc == WKIM_OK && n_slots > 0 && told != n_slots)
        rc = WKIM_EPROTO;
    if (rc == WKIM_OK && n_slots == 0 && told > 0) {
        wk_free(m.slots);
        m.slots = wk_calloc(told, sizeof(*m.slots));
        m.n_slots = m.slots ? told : 0;
        rc = m.slots ? WKIM_OK : WKIM_ENOMEM;
    }
    if (rc == WKIM_OK && wk_era(m.version) > wk_era(version))
        codec_forget_records(&m);
    if (rc == WKIM_OK)
        rc = codec_records(&m, c);
    if (rc == WKIM_OK) {
        *out = m;
        return WKIM_OK;
    }
    wk_members_fini(&m);
    if (rc == WKIM_EPROTO)
        wk_fail(err, rc, "the cluster document is damaged");
    return rc;
}
