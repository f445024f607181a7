/* The protocol state of one client connection.  Bytes go in, callbacks with decoded packets come
 * out; answers go in, bytes come out.  It does no I/O, writes no log and starts no thread; the
 * caller passes the time.  One thread at a time.  Works the same for TCP, WebSocket and tests.
 *
 * Life: new -> (CONNECT decoded: on_connect) -> wk_session_accept / refuse -> open -> closing.
 * After on_connect no input is used until accept or refuse; it is kept, up to a bound.
 * Callbacks come in the order of the frames, however the input is split into calls of feed. */
#ifndef WK_SESSION_SESSION_H
#define WK_SESSION_SESSION_H
#include "base/metric.h"
#include "crypto/crypto.h"
#include "proto/packet.h"
#include "proto/record.h"

struct wk_client_request;
struct wk_session;
struct wk_sealer;

/* Slices are borrowed until the callback returns.  Callbacks may call accept, refuse, sendack,
 * recv, event, disconnect, close and pause on the same session, never free or feed.  on_connect and
 * on_send are required, the others may be NULL. */
struct wk_session_events {
    /* The first packet.  Its uid is not checked yet. */
    void (*on_connect)(void *user, const struct wk_connect *c, bool json);
    /* A SEND; `plain` is its decrypted payload.  Pass `ack` to wk_session_sendack exactly once, in
     * any order.  With WK_CONN_INFLIGHT_SENDS_MAX unanswered, no further SEND is delivered until
     * half of them are answered. */
    void (*on_send)(void *user, const struct wk_send *s, uint8_t flags, wkim_slice plain,
                    uint64_t ack);
    /* A SEND with a wrong msgKey or a payload that cannot be decrypted.  Answer it with
     * WKIM_REASON_PAYLOAD_DECODE; `ack` as above. */
    void (*on_send_refused)(void *user, const struct wk_send *s, uint64_t ack);
    void (*on_recvack)(void *user, const struct wk_recvack *r, uint8_t flags);
    void (*on_ping)(void *user);
    /* The client disconnected or broke the protocol.  Called once; output may still be pending. */
    void (*on_close)(void *user, int code, const char *text);
    /* A frame or JSON object of an open session that had no effect, or got an error. */
    void (*on_useless)(void *user, size_t bytes);
    /* A SUB, as its answer will repeat it.  Returns the reason, or 0 if wk_session_suback follows
     * later; further SUBs wait for that. */
    uint8_t (*on_sub)(void *user, const struct wk_suback *sub);
    /* Whether the client is told that it may send requests (proto/requests.h). */
    bool (*takes_requests)(void *user);
    /* A request, or with NULL the wish for the next piece of its response.  After false, the client
     * is told to send the request over HTTP. */
    bool (*on_request)(void *user, wkim_slice id, const struct wk_client_request *request);
};

enum wk_session_state {
    WK_SESSION_NEW,        /* nothing or half a CONNECT so far */
    WK_SESSION_CONNECTING, /* on_connect was called; waits for accept or refuse */
    WK_SESSION_OPEN,
    WK_SESSION_CLOSING     /* input is ignored; close the transport once drained */
};

struct wk_session_options {
    bool encrypt;           /* binary clients: false when disableEncryption */
    bool allow_json;        /* false when disableJSONRPC */
    bool framed;            /* output is read by wk_session_next_frame, never as a stream */
    uint8_t version_max;    /* 5, or 6 */
    uint64_t node_id;       /* told in CONNACK */
    size_t outbound_bytes_max; /* 0: WK_OUTBOUND_BYTES_MAX */
    struct wk_crypto *crypto; /* borrowed, of the thread that drives the session */
    struct wk_sealer *sealer; /* borrowed, same thread; NULL: RECVs are sealed one by one */
};

/* Frames of all sessions of a thread by packet type (enum wk_packet_type), and their bytes in the
 * client protocol (without TLS or WebSocket).  Incoming frames count when the state allows them. */
#define WK_SESSION_TYPES 16
struct wk_session_counts {
    uint64_t in[WK_SESSION_TYPES], in_bytes[WK_SESSION_TYPES];
    uint64_t out[WK_SESSION_TYPES], out_bytes[WK_SESSION_TYPES];
};

/* *opt is copied; *ev is borrowed until wk_session_free. */
int wk_session_new(struct wk_session **out, const struct wk_session_options *opt,
                   const struct wk_session_events *ev, void *user);
void wk_session_free(struct wk_session *s);
/* The session moves to another thread or owner: sets the objects of that thread and `user`. */
void wk_session_rebind(struct wk_session *s, struct wk_crypto *crypto, struct wk_sealer *sealer,
                       void *user);

/* Count frames into `counts`, which belongs to the thread that drives the session; NULL:
 * nowhere. */
void wk_session_count_into(struct wk_session *s, struct wk_session_counts *counts);

/* Feed bytes.  All are taken; those that cannot be used yet are kept.  WKIM_OK, or a negative code
 * when the session went to CLOSING because of them. */
int wk_session_feed(struct wk_session *s, wkim_slice in, uint64_t now_ms, uint64_t wall_ms);
/* Continue with kept bytes after accept, or after wk_session_pause(s, false). */
int wk_session_resume(struct wk_session *s, uint64_t now_ms, uint64_t wall_ms);
/* While paused no input is used (back-pressure); the caller stops reading the transport. */
void wk_session_pause(struct wk_session *s, bool on);
/* True when input is kept instead of used: before accept or refuse, while paused, or with too many
 * SENDs unanswered.  The caller should then stop reading the transport.  Feeding on closes the
 * session when the kept bytes exceed their bound (WK_INBOUND_BYTES_MAX,
 * WK_INBOUND_BYTES_BEFORE_LOGIN_MAX). */
bool wk_session_blocked(const struct wk_session *s);
size_t wk_session_pending_in(const struct wk_session *s); /* bytes kept, not yet consumed */
size_t wk_session_pending_out(const struct wk_session *s); /* bytes queued; seals nothing */

/* A JSON client may ask in its CONNECT where the client API is.  The address is borrowed until
 * wk_session_accept, which sends it. */
bool wk_session_asks_client_api(const struct wk_session *s);
void wk_session_name_client_api(struct wk_session *s, wkim_slice address);
/* Derives the keys and queues CONNACK success.  When the client key is unusable it queues CONNACK
 * 21 or 2 instead (15: no randomness), goes to CLOSING and returns WKIM_ECRYPTO.  WKIM_ENOMEM:
 * CLOSING without an answer.  WKIM_ESTOPPED: the session is not in CONNECTING.  wall_ms is for
 * timeDiff. */
int wk_session_accept(struct wk_session *s, uint64_t wall_ms);
/* Derives the keys without an answer, to know whether accept will succeed.  Returns the reason of
 * the CONNACK: 1 success, 21, 2 or 15.  Only in CONNECTING; accept then uses these keys. */
uint8_t wk_session_key_check(struct wk_session *s, const struct wk_connect *c);
/* Adds bits of enum wk_json_dialect, from on_connect.  A connect in snake_case sets its own. */
void wk_session_add_dialect(struct wk_session *s, unsigned dialect);
/* CONNACK with `reason` (JSON: error object), then CLOSING. */
void wk_session_refuse(struct wk_session *s, uint8_t reason);

/* WKIM_OK also when the session is closing.  A message_seq that the version cannot carry is
 * answered with reason 15 instead.  WKIM_EINVAL: unknown ack.  WKIM_EBUSY, WKIM_ENOMEM: the answer
 * could not be queued and the session went to CLOSING.  May deliver kept SENDs through on_send. */
int wk_session_sendack(struct wk_session *s, uint64_t ack, int64_t message_id,
                       uint64_t message_seq, uint8_t reason);
void wk_session_suback(struct wk_session *s, uint8_t reason); /* may go on with kept input */
/* Seal and queue one message.  `channel_id` and `flags` are those that this receiver gets; the rest
 * comes from the record.  WKIM_OK; WKIM_EBUSY when outbound_bytes_max is exceeded (the session goes
 * to CLOSING without DISCONNECT); WKIM_ETOOBIG when the message does not fit a frame or the
 * version; WKIM_ESTOPPED when the session is not open; WKIM_ENOMEM (nothing queued).
 *
 * With a sealer, everything that *r, from_uid and channel_id point to must stay unchanged until the
 * sealer has run (wk_sealer_hold). */
int wk_session_recv(struct wk_session *s, const struct wk_record *r, wkim_slice from_uid,
                    wkim_slice channel_id, uint8_t flags);
/* The same for one of many copies.  *verdict remembers whether the payload is a JSON object, so
 * that only the first copy checks it.  It starts as 0, and threads may share it. */
int wk_session_recv_copy(struct wk_session *s, const struct wk_record *r, wkim_slice from_uid,
                         wkim_slice channel_id, uint8_t flags, _Atomic uint8_t *verdict);
/* RECVs for so many bytes of records follow: the output grows once instead of step by step. */
void wk_session_expect(struct wk_session *s, size_t bytes);
/* As recv.  WKIM_EUNSUPPORTED: a binary client below version 5, which does not know the packet,
 * or a hint for a client that did not enable them (proto/hints.h). */
int wk_session_event(struct wk_session *s, const struct wk_event *e);
/* Queue DISCONNECT, ignore further input; the caller closes after its delay or when drained.
 * Before login it is a plain close. */
void wk_session_disconnect(struct wk_session *s, uint8_t reason, wkim_slice text);
/* Queue DISCONNECT, but keep the session open; the caller closes it later. */
void wk_session_warn(struct wk_session *s, uint8_t reason, wkim_slice text);
void wk_session_close(struct wk_session *s); /* plain close after drain */
void wk_session_drop(struct wk_session *s);  /* close at once: queued output is discarded */
void wk_session_discard(struct wk_session *s); /* the same, also within callbacks */

/* Output: whole frames, oldest first.  *frame is borrowed until the next call on the session.
 * Returns 1 with a frame, 0 when there is none.  wk_session_is_json tells text from binary.  A
 * caller uses either this or the stream view, not both on one session. */
int wk_session_next_frame(struct wk_session *s, wkim_slice *frame);
/* Stream view for TCP: all queued bytes (may be several frames), then consume what was written. */
wkim_slice wk_session_out(const struct wk_session *s);
void wk_session_out_consume(struct wk_session *s, size_t n);

uint8_t wk_session_state(const struct wk_session *s);
bool wk_session_is_json(const struct wk_session *s);
uint8_t wk_session_version(const struct wk_session *s); /* negotiated */
size_t wk_session_memory(const struct wk_session *s);   /* bytes held, for metrics */
size_t wk_session_buffers(const struct wk_session *s);  /* the same without the fixed struct */
#endif
