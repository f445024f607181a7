/* Links to the other nodes over TCP: sockets, names, dialling.  Gives the slots their transport
 * (struct wk_transport in cluster/cluster.h) and tells which nodes can be reached.
 *
 * The link to a node lives on shard `node mod shards`; whoever calls may be on any thread. */
#ifndef WK_LINK_LINK_H
#define WK_LINK_LINK_H
#include "base/error.h"
#include "base/logger.h"
#include "cluster/cluster.h"
#include "loop/loop.h"
#include "peer/peer.h"
#include "shard/shard.h"

struct wk_links;

/* Called on the shard of the link. */
struct wk_link_events {
    /* A node wants to speak: WKIM_OK, or *why not, in words for both sides.  A node that is dialled
     * is asked about twice; before it has proved the join token nothing of its hello may be kept.
     * WKIM_ECORRUPT: its data is an old copy, which it hears by `outdated`.
     * NULL: those that wk_links_peer has named. */
    int (*meet)(void *user, const struct wk_peer_hello *hello, bool proved, struct wkim_error *why);
    /* A proved node says that this one's data is an old copy, in these words.  Any shard; may be
     * NULL */
    void (*outdated)(void *user, const struct wk_peer_hello *by, const char *words);
    /* One side has refused the other after this unproved hello.  Returns the node that is thereby
     * known to run, or 0, and may reword *why.  `dialled` is 0 if the other side has dialled.  Any
     * shard; NULL: it is the dialled node. */
    uint16_t (*refusal)(void *user, uint16_t dialled, const struct wk_peer_hello *hello,
                        struct wkim_error *why);
    /* wk_link_status.foreign of a node is set, again or anew, by this unproved hello.  Without one
     * it is so no more.  May be NULL */
    void (*foreign)(void *user, uint16_t node, const struct wk_peer_hello *hello);
    /* Whether this node's cluster expects the node, and has it as a member.  May be NULL */
    bool (*expects)(void *user, uint16_t node, bool *member);
    /* wk_peer_is_claimed, by this node of another cluster.  Any shard; may be NULL */
    void (*claimed)(void *user, const struct wk_peer_hello *by, bool member);
    /* Others reach this node here: the address that it listens on or, if it listens on all, that of
     * a link.  Before `link`; NULL: nobody cares. */
    void (*here)(void *user, const char *address);
    /* With wk_links_seek: the node that says this is at the address and has proved the join token.
     * It is not dialled before wk_links_peer names it.  Its id is 0 if it has none yet.
     * False: ask again later. */
    bool (*found)(void *user, const char *address, const struct wk_peer_hello *hello);
    /* As wk_cluster_link and wk_cluster_receive. */
    void (*link)(void *user, uint16_t node, uint32_t link);
    int (*frame)(void *user, uint16_t node, struct wk_blob *frame);
};

/* Files for TLS: what signs the certificates of all nodes, this node's certificate and its key. */
struct wk_link_certificates {
    const char *ca, *cert, *key;
};

struct wk_link_options {
    const char *listen; /* "host:port", an IP address of this machine; port 0: any free one */
    const struct wk_peer_hello *hello; /* copied; the room fills in clock, dial and joins */
    wkim_slice token; /* cluster.joinToken; copied; empty: only nodes at their own address speak */
    wkim_slice previous_token; /* cluster.previousJoinToken; copied; may be empty */
    bool token_optional;       /* cluster.joinTokenOptional */
    const struct wk_link_certificates *tls; /* NULL: plain TCP */
    struct wk_shard *shards;
    struct wk_loop *const *loops; /* of the shards */
    uint32_t n_shards;
    const struct wk_log *log;
    const struct wk_link_events *events; /* borrowed */
    void *user;
};

/* Binds the address.  Nothing is accepted or dialled before wk_links_start.  Where a function has
 * no result, l may be NULL. */
int wk_links_new(struct wk_links **out, const struct wk_link_options *opt, struct wkim_error *err);
void wk_links_start(struct wk_links *l);
/* No new connections from now on; those that are open stay.  Before the shard threads stop. */
void wk_links_stop(struct wk_links *l);
/* The threads have stopped: every link ends, which is told, and no event follows. */
void wk_links_end(struct wk_links *l);
/* After what was posted to the shards has run; before the shards and their loops are freed. */
void wk_links_free(struct wk_links *l);

uint16_t wk_links_port(const struct wk_links *l); /* that it listens on */
const struct wk_transport *wk_links_transport(const struct wk_links *l);

/* What this node says of itself from the next connection on.  WKIM_OK or WKIM_ENOMEM */
int wk_links_say(struct wk_links *l, const struct wk_peer_hello *hello);
/* Replaces the join tokens for new connections; open links stay.  WKIM_OK or WKIM_ENOMEM */
int wk_links_set_tokens(struct wk_links *l, wkim_slice token, wkim_slice previous, bool optional);
/* Where a node can be dialled: "host:port" of names and addresses, separated by blanks.  Replaces
 * what was told before; addresses that worked are kept until new ones do.  Empty: it is not
 * dialled, but may dial.  WKIM_OK, WKIM_EINVAL or WKIM_ENOMEM */
int wk_links_peer(struct wk_links *l, uint16_t node, wkim_slice addresses);

#define WK_LINK_NAME_BYTES 272
bool wk_link_is_name(wkim_slice text); /* one "host:port", fit to be shown in logs and JSON */

/* Somebody can be dialled at each of these, separated by blanks.  Before wk_links_start.
 * WKIM_OK, WKIM_EINVAL, WKIM_ENOMEM or WKIM_ETOOBIG: there are too many */
#define WK_LINK_SEEKS_MAX 16u
int wk_links_seek(struct wk_links *l, wkim_slice addresses);
/* The same at any time, in place of those that it told before.  Where a node was found that has no
 * link now it is asked anew: the address may be another's.  WKIM_OK or WKIM_ENOMEM */
#define WK_LINK_DISCOVERED_MAX 1280u
int wk_links_discover(struct wk_links *l, wkim_slice addresses);
/* A node that runs, but that refuses this one or is refused by it (refusal.c). */
struct wk_link_refusal {
    bool stands;   /* it has happened in the last seconds, and no link has opened since */
    bool is_empty; /* that node has said that it belongs to no cluster */
    char address[64];
    struct wkim_error why;
};
struct wk_link_sought {
    char address[WK_LINK_NAME_BYTES]; /* as it was told; empty: it is sought no more */
    bool discovered;       /* by wk_links_discover */
    uint16_t node;         /* who is there; 0: it is not known */
    bool foreign;          /* a node of another cluster */
    struct wk_link_refusal refusal;
    struct wkim_error why; /* it is not known; WKIM_OK: it was not tried yet */
};
bool wk_links_sought(struct wk_links *l, uint32_t i, struct wk_link_sought *out); /* false: no i */

struct wk_link_status {
    bool up;
    bool foreign;          /* dialled last, it answered as a node of another cluster */
    struct wk_link_refusal refusal;
    uint64_t since_ms;     /* monotonic: when it came or went; 0: it never was up */
    char address[64];      /* of the other side; last tried while it is down */
    struct wkim_error why; /* why it is down; WKIM_OK: it was not tried yet */
    uint64_t rtt_us;       /* 0: not known yet */
    uint64_t waiting;      /* bytes that are not sent */
    uint64_t dropped;      /* stale messages of the present link that made room for newer ones */
    /* During the present link, a second process has dialled under the node's id: */
    uint64_t twin_first_ms, twin_last_ms;
    char twin_address[64];
    /* Since the start: */
    uint64_t in_bytes, out_bytes;
    uint64_t failures;     /* dials and links that ended */
    uint32_t dial_failures[WK_CLUSTER_ERRORS]; /* by -code */
};
/* False: nothing is known of the node. */
bool wk_links_status(struct wk_links *l, uint16_t node, struct wk_link_status *out);

/* The Unix times at which this node's certificate and the authority that has signed it expire.
 * Each is 0 without TLS, and ca_s also if the authority is not in the file. */
struct wk_link_expiry {
    int64_t cert_s, ca_s;
};
/* Loads the files if they have changed, and describes those that are then in use.  Any thread */
struct wk_link_expiry wk_links_expiry(struct wk_links *l);
#endif
