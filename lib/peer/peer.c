/* The life of a connection: hellos, proofs, frames, pings, the end. */
#include "peer/peer.h"
#include <stdio.h>
#include "base/cursor.h"
#include "base/level.h"
#include "base/mem.h"
#include "peer/internal.h"

#define PEER_DOUBT_US 200000u
#define PEER_QUIET_TICKS 10u /* with traffic both ways a PING only measures */

/* The connection ends; returns why it did first. */
static int peer_fail(struct wk_peer *p, int code, const char *text)
{
    if (p->state == WK_PEER_CLOSED)
        return p->why.code;
    p->state = WK_PEER_CLOSED;
    wk_peer_outbound_clear(&p->out);
    return wk_fail(&p->why, code, "%s", text);
}

void wk_peer_close(struct wk_peer *p, int code, const char *text)
{
    (void)peer_fail(p, code, text);
}

/* Frames of this room.  Without memory the connection ends. */
static void peer_say(struct wk_peer *p, enum wk_peer_kind kind, const void *bytes, size_t n)
{
    struct wk_blob *frame = wk_blob_copy(bytes, n);

    if (!frame || wk_peer_outbound_put(&p->out, 0, (uint16_t)kind, frame) != WKIM_OK)
        (void)peer_fail(p, WKIM_ENOMEM, "no memory for a frame");
    p->spoke = true;
}

/* A hello that still waits is sent: the other side takes its words from it. */
static void peer_refused(struct wk_peer *p, enum wk_peer_refusal why, bool by_them)
{
    if (p->state == WK_PEER_OPEN || by_them)
        wk_peer_outbound_clear(&p->out);
    p->state = WK_PEER_CLOSED;
    wk_peer_explain(p, why, by_them, &p->why);
    p->refusal = why < WK_PEER_REFUSALS ? why : WK_PEER_REFUSALS;
}

/* For the log: nothing in them may look like another line. */
static void peer_words(struct wk_peer *p, wkim_slice text)
{
    const size_t n = text.n < sizeof(p->words) ? text.n : sizeof(p->words) - 1;

    for (size_t i = 0; i < n; i++)
        p->words[i] =
            text.p[i] >= ' ' && text.p[i] < 127 && text.p[i] != '"' ? (char)text.p[i] : '?';
    p->words[n] = 0;
}

void wk_peer_refuse(struct wk_peer *p, enum wk_peer_refusal why)
{
    uint8_t bytes[1 + sizeof(p->words)] = { (uint8_t)why };
    const size_t n = strlen(p->words);

    if (p->state == WK_PEER_CLOSED)
        return;
    peer_refused(p, why, false);
    memcpy(bytes + 1, p->words, n);
    peer_say(p, WK_PEER_KIND_REFUSE, bytes, 1 + n); /* without memory the other side sees the end */
}

void wk_peer_refuse_data(struct wk_peer *p, const char *text)
{
    peer_words(p, wk_str(text));
    wk_peer_refuse(p, WK_PEER_DATA);
}

/* ---- construction ---------------------------------------------------------------------------- */

int wk_peer_new(struct wk_peer **out, const struct wk_peer_options *opt, void *user,
                uint64_t now_us)
{
    struct wk_peer *p = wk_calloc(1, sizeof(*p));
    struct wk_peer_hello own = *opt->own;

    if (!p)
        return WKIM_ENOMEM;
    p->events = opt->events;
    p->user = user;
    p->dials = opt->dials;
    p->expects = opt->expects;
    p->named = opt->named;
    p->member = opt->member;
    p->began_us = p->heard_us = p->ticked_us = now_us;
    own.token = opt->token.n > 0;
    wk_buf_bytes(&p->token, opt->token.p, opt->token.n);
    if (own.token && !p->dials)
        wk_buf_bytes(&p->previous_token, opt->previous_token.p, opt->previous_token.n);
    int rc = wk_peer_hello_encode(&p->own, &own, opt->nonce);
    own.token = false;
    if (rc == WKIM_OK && opt->token_optional && !p->dials)
        rc = wk_peer_hello_encode(&p->own_without_token, &own, opt->nonce);
    if (rc == WKIM_OK && (p->token.oom || p->previous_token.oom))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && p->dials) {
        peer_say(p, WK_PEER_KIND_HELLO, p->own.p, p->own.n);
        rc = p->state == WK_PEER_CLOSED ? WKIM_ENOMEM : WKIM_OK;
    }
    if (rc != WKIM_OK) {
        wk_peer_free(p);
        return rc;
    }
    *out = p;
    return WKIM_OK;
}

void wk_peer_free(struct wk_peer *p)
{
    if (!p)
        return;
    wk_peer_inbound_fini(&p->in);
    wk_peer_outbound_fini(&p->out);
    wk_buf_fini(&p->token);
    wk_buf_fini(&p->previous_token);
    wk_buf_fini(&p->own);
    wk_buf_fini(&p->own_without_token);
    wk_buf_fini(&p->theirs);
    wk_free(p);
}

/* ---- opening --------------------------------------------------------------------------------- */

static void peer_drop_token(struct wk_peer *p)
{
    const struct wk_buf with_token = p->own;

    p->own = p->own_without_token;
    p->own_without_token = with_token;
    wk_buf_clear(&p->token);
    wk_buf_clear(&p->previous_token);
}

static void peer_send_proof(struct wk_peer *p, uint64_t voids);

static int peer_hello(struct wk_peer *p, const struct wk_blob *frame)
{
    struct wk_peer_hello h;
    const int rc = wk_peer_hello_decode(&h, wk_blob_slice(frame));

    if (p->state != WK_PEER_HELLO || (rc != WKIM_OK && rc != WKIM_EVERSION))
        return peer_fail(p, WKIM_EPROTO, "who answers is no node of this product");
    wk_buf_bytes(&p->theirs, frame->p, frame->n);
    if (p->theirs.oom)
        return peer_fail(p, WKIM_ENOMEM, "no memory for a hello");
    if (!h.token && p->own_without_token.n)
        peer_drop_token(p);
    if (!p->dials) /* also before a refusal: both sides find words for it */
        peer_say(p, WK_PEER_KIND_HELLO, p->own.p, p->own.n);
    const enum wk_peer_refusal bad = wk_peer_hello_check(p);
    /* A proof in front of this refusal says that the dialler misses the node in its own cluster.
     * A node below the floor gets none, because it may stop serving. */
    const bool may_claim = bad == WK_PEER_CLUSTER && h.token && p->token.n;
    if (may_claim && p->dials && p->named && p->expects == h.node && h.level >= WK_LEVEL_FLOOR)
        peer_send_proof(p, p->member);
    if (bad != WK_PEER_FINE && (p->dials || !may_claim))
        wk_peer_refuse(p, bad);
    else if (p->state != WK_PEER_CLOSED)
        p->state = p->dials ? WK_PEER_ASKED : WK_PEER_PROOF;
    return p->why.code;
}

static void peer_send_proof(struct wk_peer *p, uint64_t voids)
{
    uint8_t bytes[40];

    for (unsigned i = 0; i < 8; i++)
        bytes[i] = (uint8_t)(voids >> (56 - 8 * i));
    wk_peer_prove(p, p->dials, voids, bytes + 8);
    if (!p->dials)
        memcpy(&p->id, bytes + 8, sizeof(p->id));
    peer_say(p, WK_PEER_KIND_PROOF, bytes, sizeof(bytes));
}

void wk_peer_refuse_outdated(struct wk_peer *p, const char *text)
{
    if (p->state == WK_PEER_ASKED)
        peer_send_proof(p, 0);
    peer_words(p, wk_str(text));
    wk_peer_refuse(p, WK_PEER_OUTDATED);
}

static void peer_open(struct wk_peer *p)
{
    if (p->state == WK_PEER_CLOSED)
        return;
    p->state = WK_PEER_OPEN;
    p->events->open(p->user);
}

void wk_peer_accept(struct wk_peer *p, uint64_t voids)
{
    if (p->state == WK_PEER_CLOSED)
        return;
    WK_ASSERT(p->state == WK_PEER_ASKED);
    peer_send_proof(p, voids);
    if (!p->dials)
        peer_open(p);
    else if (p->state != WK_PEER_CLOSED)
        p->state = WK_PEER_PROOF;
}

static int peer_proof(struct wk_peer *p, const struct wk_blob *frame)
{
    struct wk_cursor c = wk_cursor(wk_blob_slice(frame));
    uint8_t right[32];

    p->voids = wk_cursor_u64(&c);
    const wkim_slice told = wk_cursor_rest(&c);
    if (p->state != WK_PEER_PROOF || told.n != sizeof(right))
        return peer_fail(p, WKIM_EPROTO, "a proof came that was not asked for");
    wk_peer_prove(p, !p->dials, p->voids, right);
    if (p->previous_token.n && !wk_slice_eq_ct(told, wk_slice(right, sizeof(right)))) {
        const struct wk_buf current = p->token;

        p->token = p->previous_token; /* also for this side's proof */
        p->previous_token = current;
        wk_peer_prove(p, !p->dials, p->voids, right);
    }
    const bool foreign = wk_peer_hello_check(p) == WK_PEER_CLUSTER;
    p->proved = wk_slice_eq_ct(told, wk_slice(right, sizeof(right)));
    if (!p->proved || foreign) {
        p->claimed = p->proved;
        wk_peer_refuse(p, foreign ? WK_PEER_CLUSTER : WK_PEER_TOKEN);
        return p->why.code;
    }
    if (p->dials) {
        memcpy(&p->id, right, sizeof(p->id));
        peer_open(p);
    } else {
        p->state = WK_PEER_ASKED;
    }
    return p->why.code;
}

/* ---- frames ---------------------------------------------------------------------------------- */

static int peer_pong(struct wk_peer *p, const struct wk_blob *frame)
{
    struct wk_cursor c = wk_cursor(wk_blob_slice(frame));
    const uint64_t of = wk_cursor_u64(&c);

    if (of && of == p->pinged_us) {
        p->rtt_us = p->heard_us > of ? p->heard_us - of : 1;
        p->pinged_us = 0;
    }
    return WKIM_OK;
}

static int peer_take(struct wk_peer *p, unsigned class, uint16_t kind, struct wk_blob *frame)
{
    if (kind == WK_PEER_KIND_REFUSE && frame->n > 0) {
        peer_words(p, wk_slice(frame->p + 1, frame->n - 1));
        peer_refused(p, (enum wk_peer_refusal)frame->p[0], true);
        p->outdated = p->proved && p->refusal == WK_PEER_OUTDATED;
        return p->why.code;
    }
    if (p->state != WK_PEER_OPEN) {
        if (kind == WK_PEER_KIND_HELLO)
            return peer_hello(p, frame);
        if (kind == WK_PEER_KIND_PROOF)
            return peer_proof(p, frame);
        return peer_fail(p, WKIM_EPROTO, "the other side speaks before it proved itself");
    }
    if (kind >= WK_PEER_KINDS_OWN) {
        const int rc = p->events->frame(p->user, class, kind, frame);
        return rc == WKIM_OK ? p->why.code : peer_fail(p, rc, "a frame could not be taken");
    }
    if (kind == WK_PEER_KIND_PING && frame->n == 8)
        peer_say(p, WK_PEER_KIND_PONG, frame->p, frame->n);
    else if (kind == WK_PEER_KIND_PONG)
        return peer_pong(p, frame);
    else
        return peer_fail(p, WKIM_EPROTO, "a frame of an unknown kind came");
    return p->why.code;
}

static void peer_arrives(struct wk_peer *p, wkim_slice *in)
{
    struct wk_peer_arrival a;
    const int rc = wk_peer_inbound(p, in, &a);

    if (rc != WKIM_OK)
        (void)peer_fail(p, rc, a.why);
    if (a.frame)
        (void)peer_take(p, a.class, a.kind, a.frame);
    wk_blob_unref(a.frame);
}

int wk_peer_feed(struct wk_peer *p, wkim_slice in, uint64_t now_us)
{
    p->heard_us = now_us;
    p->heard = true;
    p->doubted_us = 0;
    while (in.n && p->state != WK_PEER_CLOSED)
        peer_arrives(p, &in);
    return p->state == WK_PEER_CLOSED ? p->why.code : WKIM_OK;
}

int wk_peer_put(struct wk_peer *p, unsigned class, uint16_t kind, struct wk_blob *frame_take)
{
    char text[128];

    WK_ASSERT(class < WK_PEER_CLASSES && kind >= WK_PEER_KINDS_OWN);
    WK_ASSERT(frame_take->n <= WK_PEER_FRAME_BYTES_MAX);
    if (p->state == WK_PEER_OPEN && class && p->out.waiting > WK_PEER_WAITING_BYTES_MAX) {
        snprintf(text, sizeof(text), "the other side does not read: %zu bytes wait for it",
                 p->out.waiting);
        (void)peer_fail(p, WKIM_EBUSY, text);
    }
    if (p->state != WK_PEER_OPEN) {
        wk_blob_unref(frame_take);
        return WKIM_ESTOPPED;
    }
    p->spoke = true;
    if (wk_peer_outbound_put(&p->out, class, kind, frame_take) == WKIM_OK)
        return WKIM_OK;
    (void)peer_fail(p, WKIM_ENOMEM, "no memory for a frame");
    return WKIM_ESTOPPED;
}

/* ---- time ------------------------------------------------------------------------------------ */

static void peer_ping(struct wk_peer *p, uint64_t now_us)
{
    uint8_t bytes[8];

    p->ticked_us = now_us;
    if (p->spoke && p->heard && ++p->quiet_ticks < PEER_QUIET_TICKS) {
        p->spoke = p->heard = false;
        return;
    }
    for (unsigned i = 0; i < 8; i++)
        bytes[i] = (uint8_t)(now_us >> (56 - 8 * i));
    p->pinged_us = now_us;
    peer_say(p, WK_PEER_KIND_PING, bytes, sizeof(bytes));
    p->quiet_ticks = 0;
    p->spoke = p->heard = false;
}

uint64_t wk_peer_tick(struct wk_peer *p, uint64_t now_us)
{
    if (p->state == WK_PEER_CLOSED)
        return UINT64_MAX;
    if (p->state != WK_PEER_OPEN) {
        if (now_us < p->began_us + WK_PEER_SILENCE_US)
            return p->began_us + WK_PEER_SILENCE_US;
        (void)peer_fail(p, WKIM_ETIMEOUT, "no hello of a node within 3 s");
        return UINT64_MAX;
    }
    if (now_us >= p->heard_us + WK_PEER_SILENCE_US) {
        /* This node itself may have stood still, and what came meanwhile is not read yet. */
        if (!p->doubted_us)
            p->doubted_us = now_us;
        if (now_us < p->doubted_us + PEER_DOUBT_US)
            return p->doubted_us + PEER_DOUBT_US;
        (void)peer_fail(p, WKIM_ETIMEOUT, "nothing was heard for 3 s");
        return UINT64_MAX;
    }
    if (now_us >= p->ticked_us + WK_PEER_PING_US)
        peer_ping(p, now_us);
    const uint64_t silent = p->heard_us + WK_PEER_SILENCE_US, ping = p->ticked_us + WK_PEER_PING_US;
    return silent < ping ? silent : ping;
}

/* ---- what is known --------------------------------------------------------------------------- */

enum wk_peer_state wk_peer_state(const struct wk_peer *p)
{
    return p->state;
}

void wk_peer_theirs(const struct wk_peer *p, struct wk_peer_hello *out)
{
    (void)wk_peer_hello_decode(out, wk_buf_slice(&p->theirs));
}

uint64_t wk_peer_id(const struct wk_peer *p)
{
    return p->id;
}
uint64_t wk_peer_voids(const struct wk_peer *p)
{
    return p->voids;
}
uint64_t wk_peer_rtt_us(const struct wk_peer *p)
{
    return p->rtt_us;
}
size_t wk_peer_waiting(const struct wk_peer *p)
{
    return p->out.waiting;
}
uint64_t wk_peer_dropped(const struct wk_peer *p)
{
    return p->out.dropped;
}
const struct wkim_error *wk_peer_why(const struct wk_peer *p)
{
    return &p->why;
}
enum wk_peer_refusal wk_peer_refusal(const struct wk_peer *p)
{
    return p->refusal;
}
bool wk_peer_is_outdated(const struct wk_peer *p)
{
    return p->outdated;
}
bool wk_peer_is_claimed(const struct wk_peer *p)
{
    return p->claimed;
}
