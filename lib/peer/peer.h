/* One connection to another node as a pure machine: bytes in, frames out; frames in, bytes out.
 * The caller owns sockets, time and randomness.  No I/O, no log, no threads; one thread at a time.
 * Any split of the input gives the same result.
 *
 * Life of the side that dials:    HELLO -> ASKED -> PROOF -> OPEN -> CLOSED
 * Life of the side that answers:  HELLO -> PROOF -> ASKED -> OPEN -> CLOSED
 * In ASKED the caller looks at the hello of the other side (wk_peer_theirs) and accepts or refuses.
 * The side that dials proves the join token first: who does not know it gets no proof to guess on.
 * So what the dialler sees in ASKED may come from anybody.
 *
 * Frames of a class arrive whole and in order, or the connection ends and both sides are told. */
#ifndef WK_PEER_PEER_H
#define WK_PEER_PEER_H
#include "base/blob.h"
#include "base/buf.h"
#include "base/error.h"

#define WK_PEER_CLASSES 4          /* 0 leaves first, 1 and 2 in turns, 3 when nothing else waits */
#define WK_PEER_PIECE_BYTES 65536u /* larger frames are cut, so that class 0 waits for less */
#define WK_PEER_FRAME_BYTES_MAX 68157440u   /* 65 MiB */
#define WK_PEER_WAITING_BYTES_MAX 67108864u /* not sent yet: beyond it the connection ends */
#define WK_PEER_STALE_BYTES_MAX 1048576u    /* of class 0: beyond it the oldest ones are dropped */
#define WK_PEER_HELLO_BYTES_MAX 16384u
#define WK_PEER_SILENCE_US 3000000u /* without a byte; also the time to open */
#define WK_PEER_PING_US 1000000u
#define WK_PEER_EARLIER_BOOTS 32
#define WK_PEER_KINDS_OWN 16u /* kinds of frames below it belong to this room */
#define WK_PEER_SEEKS UINT64_MAX /* as `joins`: the dialler only wants to know who is there */

#define WK_PEER_VERSION_MIN 2u /* the proofs of 1 could be passed from node to node */
#define WK_PEER_VERSION_MAX 2u

/* Why a node does not want the connection.  Numbers are part of the protocol: never reuse one. */
enum wk_peer_refusal {
    WK_PEER_FINE,
    WK_PEER_VERSION,  /* the versions of both sides do not meet */
    WK_PEER_CLUSTER,  /* both belong to clusters, to different ones */
    WK_PEER_TOKEN,    /* cluster.joinToken differs */
    WK_PEER_STRANGER, /* no token is set, and the node is no member */
    WK_PEER_TWICE,    /* the node id is in use by another node */
    WK_PEER_SELF,     /* the address is the dialler's own */
    WK_PEER_OTHER,    /* another node answers at the address */
    WK_PEER_REMOVED,  /* the node was removed from the cluster */
    WK_PEER_SPARE,    /* both nodes are linked already, or about to be (pair.h) */
    WK_PEER_DATA,     /* what its data says of the node does not fit: the refusal has the words */
    WK_PEER_OUTDATED, /* its data is an old copy: it must take part in nothing */
    WK_PEER_REFUSALS
};

/* What a node says of itself.  Slices are borrowed. */
struct wk_peer_hello {
    uint16_t version_min, version_max; /* of this protocol; set by the room */
    uint16_t node;
    uint32_t generation;
    uint32_t level;        /* newest feature level that the node can write */
    uint8_t cluster[16];   /* zeros: it belongs to none yet */
    uint8_t uuid[16];      /* made with its data */
    uint64_t boot;         /* grows with each start */
    uint64_t log_position; /* durable */
    uint64_t clock_ms;     /* Unix time */
    uint64_t dial;         /* number of this dial, grows; 0 from the side that answers */
    uint64_t joins;        /* wk_peer_id of the connection that this one is added to; 0: none */
    bool token;            /* cluster.joinToken is set; set by the room */
    wkim_slice addresses;  /* where it can be dialled: host:port, separated by blanks */
    wkim_slice notes;      /* ids that are taken in its cluster, a bit each (node/id.c) */
    uint64_t earlier[WK_PEER_EARLIER_BOOTS]; /* boots before this one, newest first; then 0 */
    uint32_t release;      /* WK_RELEASE */
};

enum wk_peer_state { WK_PEER_HELLO, WK_PEER_ASKED, WK_PEER_PROOF, WK_PEER_OPEN, WK_PEER_CLOSED };

struct wk_peer;

/* Callbacks may put, refuse and close, never free or feed. */
struct wk_peer_events {
    /* Both sides have proved themselves; frames may be put from now on, and follow. */
    void (*open)(void *user);
    /* frame: borrowed, may be referenced.  WKIM_OK; an error ends the connection. */
    int (*frame)(void *user, unsigned class, uint16_t kind, struct wk_blob *frame);
};

struct wk_peer_options {
    const struct wk_peer_hello *own; /* copied */
    wkim_slice token;                /* cluster.joinToken; copied; empty: none */
    wkim_slice previous_token;       /* the side that answers accepts it too; copied */
    bool token_optional;             /* accept a dialler that has no token */
    bool dials;
    uint16_t expects;                    /* node that is dialled; 0: whoever answers */
    bool named;                          /* the dialler expects that node in its own cluster */
    bool member;                         /* with `named`: it has joined that cluster before */
    uint8_t nonce[16];                   /* random, never used before */
    const struct wk_peer_events *events; /* borrowed */
};
int wk_peer_new(struct wk_peer **out, const struct wk_peer_options *opt, void *user,
                uint64_t now_us);
void wk_peer_free(struct wk_peer *p);

/* WKIM_OK; an error when the connection ended because of it. */
int wk_peer_feed(struct wk_peer *p, wkim_slice in, uint64_t now_us);
/* Answers ASKED.  `voids` goes to the dialler (pair.h); 0 from the dialler. */
void wk_peer_accept(struct wk_peer *p, uint64_t voids);
/* Ends the connection and tells the other side why.  Any state */
void wk_peer_refuse(struct wk_peer *p, enum wk_peer_refusal why);
/* The same as WK_PEER_DATA, with these words for both sides. */
void wk_peer_refuse_data(struct wk_peer *p, const char *text);
/* The same as WK_PEER_OUTDATED, behind this side's proof, so that the other side can believe it. */
void wk_peer_refuse_outdated(struct wk_peer *p, const char *text);
/* Ends it without a word to the other side. */
void wk_peer_close(struct wk_peer *p, int code, const char *text);

/* Takes the frame.  WKIM_OK; WKIM_ESTOPPED: the connection is not open, or ended because too much
 * waits: the frame is lost.  What waits too long of class 0 is dropped in silence. */
int wk_peer_put(struct wk_peer *p, unsigned class, uint16_t kind, struct wk_blob *frame_take);

/* Bytes to be written next, in up to n parts; returns their number.  Borrowed until the next call
 * on the connection.  Then tell how many were written; both again until there are none. */
size_t wk_peer_drain(struct wk_peer *p, wkim_slice *parts, size_t n);
void wk_peer_sent(struct wk_peer *p, size_t n);

/* Pings, and ends a silent connection.  Returns when to come again; UINT64_MAX: never. */
uint64_t wk_peer_tick(struct wk_peer *p, uint64_t now_us);

enum wk_peer_state wk_peer_state(const struct wk_peer *p);
/* From ASKED on: the other side's hello.  Slices are borrowed while the connection lives. */
void wk_peer_theirs(const struct wk_peer *p, struct wk_peer_hello *out);
/* Known to both sides and to nobody else, once open. */
uint64_t wk_peer_id(const struct wk_peer *p);
uint64_t wk_peer_voids(const struct wk_peer *p);   /* what the other side gave to accept */
uint64_t wk_peer_rtt_us(const struct wk_peer *p);  /* 0: not known yet */
size_t wk_peer_waiting(const struct wk_peer *p);   /* bytes of frames that are not sent */
uint64_t wk_peer_dropped(const struct wk_peer *p); /* frames of class 0 */
/* Once CLOSED: why, in words for the operator. */
const struct wkim_error *wk_peer_why(const struct wk_peer *p);
/* WK_PEER_REFUSALS: a reason that only the other side knows. */
enum wk_peer_refusal wk_peer_refusal(const struct wk_peer *p);
/* The other side has proved the token and then refused this node as WK_PEER_OUTDATED. */
bool wk_peer_is_outdated(const struct wk_peer *p);
/* The dialler has proved the token, and its cluster, another one, expects this node.
 * wk_peer_voids is then its `member`. */
bool wk_peer_is_claimed(const struct wk_peer *p);
#endif
