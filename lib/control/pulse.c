/* Pulses: what a node tells of itself and its slots, and gets of the document in return.
 *
 * Members ask the controller's leader.  It keeps the question until the document changes, a beat at
 * most: so all follow at once, and one message a second each way is all that an idle node costs.
 * Before there is a cluster all ask all.
 *
 *   both ways   u8 version, record (members), cluster, u64 boot, u64 log position, notes (found.h)
 *   question    u64 version of the document that is there, u64 that of the slots, then for each
 *               slot that the node leads: u16 slot, u8 busy, u8 percent, u16 node that gets a
 *               replica
 *   answer      what is waited for (JSON), as the controller's leader knows it;
 *               u16 groups that change, u8 node and u8 zone failures that they
 *               survive; then what changed in the document (members), or nothing */
#include "control/internal.h"
#include "base/cursor.h"
#include "base/mem.h"

#define PULSE_VERSION 1
#define PULSE_KEPT_MS (WK_CONTROL_BEAT_MS / 4) /* an answer after so long was kept */

/* ---- what a node tells of itself ------------------------------------------------------------- */

static void pulse_head_put(struct wk_control *k, struct wk_buf *out)
{
    struct wk_members_node self = k->opt.self;
    struct wk_buf b = WK_BUF_INIT;

    memcpy(self.uuid, k->own.uuid, sizeof(self.uuid));
    wk_members_node_encode(&b, &self);
    wk_buf_u8(out, PULSE_VERSION);
    wk_buf_str(out, wk_buf_slice(&b));
    out->oom |= b.oom;
    wk_buf_clear(&b);
    wk_buf_bytes(out, k->own.cluster, sizeof(k->own.cluster));
    wk_buf_u64(out, k->own.boot);
    wk_buf_u64(out, k->own.log_position);
    /* Who has data and no cluster yet founds one by itself: nobody may count on him meanwhile. */
    if (!k->holds)
        wk_found_notes(k->found, k->belongs ? wk_control_m(k) : NULL, &b);
    wk_buf_str(out, wk_buf_slice(&b));
    out->oom |= b.oom;
    wk_buf_fini(&b);
}

static struct wk_control_peer *pulse_peer(struct wk_control *k, uint16_t node)
{
    if (!k->peers[node])
        k->peers[node] = wk_calloc(1, sizeof(*k->peers[node]));
    return k->peers[node];
}

/* Once a minute: it comes again with every beat. */
static void pulse_refused(struct wk_control *k, uint16_t node, const struct wkim_error *err)
{
    struct wk_control_peer *p = k->peers[node];

    if (p->said_ms && k->home->now_ms < p->said_ms + 60000)
        return;
    p->said_ms = k->home->now_ms;
    wk_log(k->opt.log, WK_LOG_WARN, "control", "node_refused", "node=%u code=%s reason=\"%s\"",
           node, wkim_err_name(err->code), err->text);
}

/* An empty node under a member's id does not speak for that member, which counts as silent. */
static bool pulse_lacks_data(const struct wk_control *k, const struct wk_members_claim *c)
{
    const struct wk_members_node *n = k->belongs ? wk_members_node(wk_control_m(k), c->id) : NULL;

    return n && wk_members_is_replaced_by(n, c->uuid);
}

/* WKIM_OK; else nothing of it counts. */
static int pulse_hear(struct wk_control *k, uint16_t from, struct wk_cursor *c)
{
    struct wk_control_peer *p = pulse_peer(k, from);
    struct wk_members_claim claim = { .id = from };
    struct wk_members_node node;
    struct wkim_error err = { 0 };

    if (!p)
        return WKIM_ENOMEM;
    if (wk_cursor_u8(c) != PULSE_VERSION)
        return WKIM_EVERSION;
    const wkim_slice record = wk_cursor_str(c);
    const wkim_slice cluster = wk_cursor_bytes(c, sizeof(claim.cluster));
    claim.boot = wk_cursor_u64(c);
    claim.log_position = wk_cursor_u64(c);
    const wkim_slice notes = wk_cursor_str(c);
    int rc = c->bad ? WKIM_EPROTO : wk_members_node_decode(&node, record);
    if (rc != WKIM_OK)
        return rc;
    if (node.id != from) {
        wk_members_node_fini(&node);
        return WKIM_EPROTO;
    }
    memcpy(claim.cluster, cluster.p, sizeof(claim.cluster));
    memcpy(claim.uuid, node.uuid, sizeof(claim.uuid));
    claim.level = node.level;
    if (notes.n > 0 && !k->belongs)
        rc = wk_found_heard(k->found, &claim, notes, &err);
    if (rc != WKIM_OK)
        pulse_refused(k, from, &err);
    wk_members_node_fini(&p->node);
    p->node = node;
    p->last = claim;
    if (!pulse_lacks_data(k, &claim))
        p->heard_ms = k->home->now_ms;
    wk_control_meet_told(k, &claim);
    return rc;
}

/* ---- questions ------------------------------------------------------------------------------- */

static void pulse_reports_put(const struct wk_control *k, struct wk_buf *out)
{
    wk_buf_u64(out, wk_control_slots_version(k));
    for (uint32_t i = 0; i < wk_cluster_slot_count(k->cluster); i++) {
        const uint32_t s = atomic_load_explicit(&k->slots[i], memory_order_relaxed);
        if (!(s & 1))
            continue;
        wk_buf_u16(out, (uint16_t)i);
        wk_buf_u8(out, (uint8_t)(s >> 1 & 0x7f));
        wk_buf_u8(out, (uint8_t)(s >> 8 & 0xff));
        wk_buf_u16(out, (uint16_t)(s >> 16));
    }
}

static void pulse_reports_take(struct wk_control *k, uint16_t from, struct wk_cursor *c)
{
    const uint64_t version = wk_cursor_u64(c);

    while (wk_cursor_left(c) > 0) {
        const uint16_t slot = wk_cursor_u16(c);
        const uint8_t busy = wk_cursor_u8(c);
        const uint8_t percent = wk_cursor_u8(c);
        const uint16_t arriving = wk_cursor_u16(c);
        if (c->bad || slot >= wk_cluster_slot_count(k->cluster))
            return;
        k->reports[slot] = (struct wk_control_report){ .heard_ms = k->home->now_ms,
                                                       .version = version,
                                                       .node = from,
                                                       .arriving = arriving,
                                                       .percent = percent,
                                                       .busy = busy };
    }
}

static void pulse_waits_put(struct wk_control *k, struct wk_buf *out)
{
    struct wk_buf b = WK_BUF_INIT;

    if (k->leads)
        wk_control_waits(k, &b);
    wk_buf_str(out, wk_buf_slice(&b));
    out->oom |= b.oom;
    wk_buf_fini(&b);
}

static void pulse_answer(struct wk_control *k, struct wk_call *c)
{
    const struct wk_members *m = wk_control_m(k);
    const uint64_t since = c->number[0];

    pulse_head_put(k, &c->out);
    pulse_waits_put(k, &c->out);
    wk_buf_u16(&c->out, k->changes.groups);
    wk_buf_u8(&c->out, k->changes.tolerance.nodes);
    wk_buf_u8(&c->out, k->changes.tolerance.zones);
    if (m && m->version > since)
        wk_members_encode(m, since, &c->out);
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

void wk_control_answer_waiting(struct wk_control *k)
{
    struct wk_list *n;

    while ((n = wk_list_pop(&k->waiting))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        pulse_answer(k, c);
        wk_call_finish(c);
    }
}

enum wk_call_result wk_control_pulsed(struct wk_control *k, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const struct wk_members *m = wk_control_m(k);

    c->code = pulse_hear(k, c->node, &cur);
    c->number[0] = wk_cursor_u64(&cur);
    if (c->code == WKIM_OK && cur.bad)
        c->code = WKIM_EPROTO;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (k->leads && m) {
        pulse_reports_take(k, c->node, &cur);
        if (m->version == c->number[0]) {
            wk_list_push(&k->waiting, &c->link);
            return WK_CALL_PENDING;
        }
    }
    pulse_answer(k, c);
    return WK_CALL_DONE;
}

/* ---- answers --------------------------------------------------------------------------------- */

struct pulse {
    struct wk_call call;
    struct wk_control *k;
    uint64_t asked_ms;
    uint16_t node;
};

static int pulse_learn(struct wk_control *k, wkim_slice changes, struct wkim_error *err)
{
    struct wk_members m;
    const int rc = wk_members_decode(&m, wk_control_m(k), changes, err);

    if (rc == WKIM_OK)
        wk_control_adopt(k, &m);
    return rc;
}

/* A node that is to join listens to every member of that cluster: the one that it asks may have
 * missed its own removal, and then never hears of a newer document. */
static bool pulse_learns_from(const struct wk_control *k, uint16_t node)
{
    const struct wk_control_peer *asked = k->joins ? k->peers[k->joins] : NULL;

    return k->belongs || (asked && memcmp(asked->last.cluster, k->peers[node]->last.cluster,
                                          sizeof(asked->last.cluster)) == 0);
}

static void pulse_back(struct wk_call *c)
{
    struct pulse *p = WK_CONTAINER(c, struct pulse, call);
    struct wk_control *k = p->k;
    const uint16_t node = p->node;
    const bool kept = k->home->now_ms - p->asked_ms >= PULSE_KEPT_MS;
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&c->out));
    struct wkim_error err = { 0 };
    int rc = c->code;

    k->peers[node]->asking = false;
    if (rc == WKIM_OK)
        rc = pulse_hear(k, node, &cur);
    const wkim_slice waits = wk_cursor_str(&cur);
    struct wk_control_changes changes = { 0 };
    changes.groups = wk_cursor_u16(&cur);
    changes.tolerance.nodes = wk_cursor_u8(&cur);
    changes.tolerance.zones = wk_cursor_u8(&cur);
    if (rc == WKIM_OK && !cur.bad && k->belongs && !k->leads &&
        node == wk_cluster_leader(k->cluster, WK_SLOT_CONTROL)) {
        wk_control_note_told(k, waits);
        wk_control_set_changes(k, changes);
    }
    const bool news = rc == WKIM_OK && wk_cursor_left(&cur) > 0 && pulse_learns_from(k, node);
    if (news)
        rc = pulse_learn(k, wk_cursor_rest(&cur), &err);
    if (err.code != WKIM_OK && rc != WKIM_EAGAIN)
        pulse_refused(k, node, &err);
    wk_call_fini(c);
    wk_free(p);
    /* The leader has kept the question until now: it gets the next one at once. */
    if (rc == WKIM_OK && (kept || news) && k->belongs && !k->saving &&
        node == wk_cluster_leader(k->cluster, WK_SLOT_CONTROL))
        wk_control_pulse(k, node);
}

void wk_control_pulse(struct wk_control *k, uint16_t node)
{
    struct wk_control_peer *peer = pulse_peer(k, node);
    const struct wk_members *m = wk_control_m(k);
    struct wk_buf b = WK_BUF_INIT;

    if (!peer || peer->asking || node == k->own.id)
        return;
    pulse_head_put(k, &b);
    wk_buf_u64(&b, m ? m->version : 0);
    pulse_reports_put(k, &b);
    struct wk_blob *in = b.oom ? NULL : wk_blob_copy(b.p, b.n);
    struct pulse *p = in ? wk_malloc(sizeof(*p)) : NULL;
    wk_buf_fini(&b);
    if (!p) {
        wk_blob_unref(in);
        return;
    }
    wk_call_init(&p->call, WK_CONTROL_PULSE, in, pulse_back);
    p->k = k;
    p->node = node;
    p->asked_ms = k->home->now_ms;
    p->call.slot = WK_SLOT_CONTROL;
    p->call.origin = k->home;
    peer->asking = true;
    wk_call_send_node(k->cluster, &p->call, node);
}
