/* HELLO: what nodes say of themselves, what they prove, and why they part. */
#include "peer/internal.h"
#include <endian.h>
#include <stdio.h>
#include "base/cursor.h"
#include "base/hex.h"
#include "crypto/crypto.h"

#define HELLO_MAGIC 0x574b4c4bu /* "WKLK" */

/* The fields up to `node` keep their places in every version: they explain why nodes cannot speak
 * with each other.  New fields are appended; a reader leaves out what it does not know. */
int wk_peer_hello_encode(struct wk_buf *out, const struct wk_peer_hello *h, const uint8_t nonce[16])
{
    wk_buf_u32(out, HELLO_MAGIC);
    wk_buf_u16(out, WK_PEER_VERSION_MIN);
    wk_buf_u16(out, WK_PEER_VERSION_MAX);
    wk_buf_u16(out, h->node);
    wk_buf_u32(out, h->generation);
    wk_buf_u32(out, h->level);
    wk_buf_bytes(out, h->cluster, sizeof(h->cluster));
    wk_buf_bytes(out, h->uuid, sizeof(h->uuid));
    wk_buf_u64(out, h->boot);
    wk_buf_u64(out, h->log_position);
    wk_buf_u64(out, h->clock_ms);
    wk_buf_u64(out, h->dial);
    wk_buf_u64(out, h->joins);
    wk_buf_u8(out, h->token);
    wk_buf_bytes(out, nonce, 16);
    wk_buf_str16(out, h->addresses);
    wk_buf_str16(out, h->notes);
    for (size_t i = 0; i < WK_PEER_EARLIER_BOOTS; i++)
        wk_buf_u64(out, h->earlier[i]);
    if (h->release)
        wk_buf_u32(out, h->release);
    if (out->oom)
        return WKIM_ENOMEM;
    return out->n <= WK_PEER_HELLO_BYTES_MAX ? WKIM_OK : WKIM_ETOOBIG;
}

int wk_peer_hello_decode(struct wk_peer_hello *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    memset(out, 0, sizeof(*out));
    const uint32_t magic = wk_cursor_u32(&c);
    out->version_min = wk_cursor_u16(&c);
    out->version_max = wk_cursor_u16(&c);
    out->node = wk_cursor_u16(&c);
    if (c.bad || magic != HELLO_MAGIC)
        return WKIM_EPROTO;
    if (out->version_min > WK_PEER_VERSION_MAX || out->version_max < WK_PEER_VERSION_MIN)
        return WKIM_EVERSION;
    out->generation = wk_cursor_u32(&c);
    out->level = wk_cursor_u32(&c);
    const wkim_slice cluster = wk_cursor_bytes(&c, sizeof(out->cluster));
    const wkim_slice uuid = wk_cursor_bytes(&c, sizeof(out->uuid));
    out->boot = wk_cursor_u64(&c);
    out->log_position = wk_cursor_u64(&c);
    out->clock_ms = wk_cursor_u64(&c);
    out->dial = wk_cursor_u64(&c);
    out->joins = wk_cursor_u64(&c);
    out->token = wk_cursor_u8(&c);
    wk_cursor_bytes(&c, 16); /* the nonce counts as a part of the whole */
    out->addresses = wk_cursor_str16(&c);
    out->notes = wk_cursor_str16(&c);
    for (size_t i = 0; i < WK_PEER_EARLIER_BOOTS && wk_cursor_left(&c) >= 8; i++)
        out->earlier[i] = wk_cursor_u64(&c);
    if (wk_cursor_left(&c) >= 4)
        out->release = wk_cursor_u32(&c);
    if (c.bad)
        return WKIM_EPROTO;
    memcpy(out->cluster, cluster.p, sizeof(out->cluster));
    memcpy(out->uuid, uuid.p, sizeof(out->uuid));
    return WKIM_OK;
}

static bool hello_zero(const uint8_t id[16])
{
    static const uint8_t zeros[16];

    return memcmp(id, zeros, sizeof(zeros)) == 0;
}

enum wk_peer_refusal wk_peer_hello_check(const struct wk_peer *p)
{
    struct wk_peer_hello own, h;

    if (wk_peer_hello_decode(&h, wk_buf_slice(&p->theirs)) == WKIM_EVERSION)
        return WK_PEER_VERSION;
    WK_ASSERT(wk_peer_hello_decode(&own, wk_buf_slice(&p->own)) == WKIM_OK);
    if (!hello_zero(own.cluster) && !hello_zero(h.cluster) &&
        memcmp(own.cluster, h.cluster, sizeof(own.cluster)) != 0)
        return WK_PEER_CLUSTER;
    if (own.token != h.token)
        return WK_PEER_TOKEN;
    if (own.node == h.node) { /* a copy of the data has the uuid, too, but starts by itself */
        const bool self = own.boot == h.boot && memcmp(own.uuid, h.uuid, sizeof(own.uuid)) == 0;
        if (self || h.node) /* 0: neither has an id yet */
            return self ? WK_PEER_SELF : WK_PEER_TWICE;
    }
    if (p->expects && p->expects != h.node)
        return WK_PEER_OTHER;
    return WK_PEER_FINE;
}

void wk_peer_prove(const struct wk_peer *p, bool dials, uint64_t voids, uint8_t out[32])
{
    const wkim_slice first = wk_buf_slice(p->dials ? &p->own : &p->theirs);
    const uint8_t side = dials;
    /* With the length no byte of one hello can pass for one of the other. */
    const uint64_t numbers[] = { htobe64(voids), htobe64(first.n) };
    const wkim_slice parts[] = { wk_slice(&side, 1), wk_slice(numbers, sizeof(numbers)), first,
                                 wk_buf_slice(p->dials ? &p->theirs : &p->own) };

    wk_hmac_sha256(out, wk_buf_slice(&p->token), parts, 4);
}

/* ---- words ----------------------------------------------------------------------------------- */

static void hello_id_text(char out[33], const uint8_t id[16])
{
    wk_hex_lower(out, id, 16);
    out[32] = 0;
}

void wk_peer_explain(const struct wk_peer *p, enum wk_peer_refusal why, bool by_them,
                     struct wkim_error *out)
{
    struct wk_peer_hello own, h = { 0 };
    char ours[33], other[33], who[32] = "this node";
    const char *by = by_them ? " (it refuses this node)" : "";

    WK_ASSERT(wk_peer_hello_decode(&own, wk_buf_slice(&p->own)) == WKIM_OK);
    (void)wk_peer_hello_decode(&h, wk_buf_slice(&p->theirs));
    hello_id_text(ours, own.cluster);
    hello_id_text(other, h.cluster);
    const unsigned node = h.node, subject = by_them ? own.node : node;
    if (!by_them)
        snprintf(who, sizeof(who), "node %u", node);
    switch (why) {
    case WK_PEER_VERSION:
        wk_fail(out, WKIM_EVERSION,
                "node %u speaks versions %u to %u of the protocol between nodes, this node %u to "
                "%u: update the older one%s",
                node, h.version_min, h.version_max, WK_PEER_VERSION_MIN, WK_PEER_VERSION_MAX, by);
        return;
    case WK_PEER_CLUSTER:
        wk_fail(out, WKIM_EDENIED,
                "node %u belongs to cluster %s, this node to %s: correct the address; before "
                "one is wiped, compare wkim-server status of both%s",
                node, other, ours, by);
        return;
    case WK_PEER_TOKEN:
        wk_fail(out, WKIM_EDENIED, "cluster.joinToken %s: set the same on all nodes%s%s",
                own.token == h.token ? "differs"
                : own.token          ? "is set on this node and not on the other"
                                     : "is set on the other node and not on this one",
                own.token == h.token ? "" : ", with cluster.joinTokenOptional until all have it",
                by);
        return;
    case WK_PEER_STRANGER:
        wk_fail(out, WKIM_EDENIED,
                "%s is no member: set the same cluster.joinToken on all nodes to let it in%s", who,
                by);
        return;
    case WK_PEER_TWICE:
        wk_fail(out, WKIM_EDENIED,
                "duplicate_node_id: another node runs as cluster.nodeId %u: give each its own%s",
                subject, by);
        return;
    case WK_PEER_SELF:
        wk_fail(out, WKIM_EDENIED, "this node itself answers");
        return;
    case WK_PEER_OTHER:
        if (by_them)
            wk_fail(out, WKIM_EDENIED, "node %u has this node's address for that of another", node);
        else
            wk_fail(out, WKIM_EDENIED, "node %u answers, not node %u: correct the address", node,
                    p->expects);
        return;
    case WK_PEER_REMOVED:
        wk_fail(out, WKIM_EDENIED, "%s was removed from the cluster%s", who, by);
        return;
    case WK_PEER_SPARE:
        wk_fail(out, WKIM_EEXIST, "both nodes are linked already");
        return;
    case WK_PEER_DATA:
    case WK_PEER_OUTDATED:
        wk_fail(out, WKIM_EDENIED, "%s%s", p->words, by);
        return;
    default: wk_fail(out, WKIM_EDENIED, "refused with the unknown reason %u%s", (unsigned)why, by);
    }
}
