/* Inside the room only. */
#ifndef WK_LINK_INTERNAL_H
#define WK_LINK_INTERNAL_H
#include <pthread.h>
#include <sys/socket.h>
#include "base/clock.h"
#include "link/link.h"
#include "link/resolve.h"
#include "peer/dial.h"
#include "peer/pair.h"
#include "quota/fair.h"
#include "quota/pool.h"

#define WK_LINK_KIND_SLOTS 16 /* kind of the frames that events->frame takes */
#define WK_LINK_STRANGERS_MAX 128u /* connections that have not proved themselves */
#define WK_LINK_CONNECT_US 3000000u
#define WK_LINK_READ_BYTES 65536u

/* What belongs to one shard, and the nodes whose links live there. */
struct wk_link_shard {
    struct wk_links *links;
    struct wk_shard *shard;
    struct wk_loop *loop;
    struct wk_rng rng;
    struct wk_list conns; /* every struct wk_link_conn of the shard */
    struct wk_post lost;  /* a frame could not be made: struct wk_link_node.lost */
    _Atomic bool lost_told;
    struct wk_post start;
    uint64_t said_ms;  /* when a stranger was last refused aloud */
    uint8_t *read_buf; /* WK_LINK_READ_BYTES */
};

/* One connection.  It is freed at the end of a round, so that whoever ends it may still look. */
struct wk_link_conn {
    struct wk_list link;
    struct wk_wait stranger; /* in wk_links.strangers until it has proved itself */
    struct wk_link_shard *at;
    struct wk_link_node *node; /* NULL: it is not known who dials */
    struct wk_peer *peer;      /* NULL: the socket is not connected yet */
    struct wk_link_tls *tls;   /* NULL: none */
    struct wk_io io;
    struct wk_timer tick;
    struct wk_deferred flush;
    struct wk_post move;            /* to the shard of its node */
    struct wk_peer_address address; /* of the other side */
    uint64_t began_us;
    uint64_t dial;         /* its number, of the side that dials */
    uint64_t joins;        /* not 0: it carries the seeds of that connection */
    struct wkim_error why; /* it ended before there was a peer */
    uint8_t cluster[16];   /* in this side's hello */
    bool dials, opened, ended;
    bool flush_waits; /* The flush was put off for one round. */
    bool expected; /* it comes from where a node is */
};

/* Another node.  Never freed before the links are. */
struct wk_link_node {
    struct wk_link_shard *at;
    uint16_t id;
    struct wk_post change; /* of `names`; one is on its way while told */
    _Atomic bool told;
    _Atomic uint32_t lost; /* number of a link that a frame was lost for */
    struct wk_pair pair;
    struct wk_dial dial;
    struct wk_timer timer;      /* dial again; for seeds while the link is up */
    struct wk_link_conn *main;  /* the link, once it is open */
    struct wk_link_conn *trial; /* a dial under way */
    struct wk_link_conn *bulk;  /* of the seeds; open or not */
    struct wk_list seeds;       /* struct wk_link_parcel: they wait for `bulk` */
    size_t seed_bytes;
    _Atomic size_t posted, unsent; /* bytes on their way to this shard, and waiting in `main` */
    uint32_t link;  /* number of the present link; 0: there is none */
    uint32_t links; /* of the newest one */
    uint64_t up_us;
    bool tries_previous; /* it refused the current join token: dials prove the previous one */
    bool lacks_token;    /* it had none when it last refused a dial */
    uint64_t in_bytes, out_bytes, failures; /* wk_count: any thread may look */
    uint64_t said_ms; /* since when `said` counts */
    uint64_t said;    /* reasons that the log has: 1 << -code */
    bool said_early;  /* those lines were no warnings, as this node had just started */
    /* Under the lock of the links: */
    char *names; /* as wk_links_peer told; NULL: it was not named */
    struct wk_link_status status;
    uint64_t refused_ms; /* of status.refusal; 0: there is none */
    uint64_t garbled_ms; /* when its host last dialled and was not understood; 0: never */
    struct wk_peer_address hosts[WK_DIAL_ADDRESSES]; /* where it is dialled */
    uint8_t n_hosts;
    struct wk_peer_address linked_from; /* its newest link */
    uint16_t found; /* seek.c: the node that answers at `names`, whose own id is 0 here */
    bool foreign;   /* it belongs to another cluster */
};

/* A frame on its way to the shard of its link. */
struct wk_link_parcel {
    struct wk_post post;
    struct wk_list link;
    struct wk_links *links;
    struct wk_blob *frame;
    uint32_t number;
    uint16_t node;
    uint8_t class;
};

struct wk_links {
    struct wk_transport transport;
    const struct wk_link_events *events;
    void *user;
    const struct wk_log *log;
    uint64_t made_ms;
    uint32_t n_shards;
    struct wk_link_shard *shards;
    _Atomic(struct wk_link_node *) nodes[WK_NODES_MAX];
    _Atomic bool running; /* dials and accepts */
    uint16_t id;          /* of this node */
    pthread_mutex_t lock; /* of what the hello says, the resolver, names and status of nodes */
    struct wk_peer_hello hello;
    char *addresses, *notes; /* of hello */
    struct wk_buf token, previous_token; /* under the lock */
    bool token_optional;                 /* under the lock */
    struct wk_link_tls_files *tls; /* NULL: plain TCP */
    struct wk_resolver *resolver;  /* NULL once stopped */
    /* accept.c, on shard 0 */
    struct wk_io gate;
    int fd;
    uint16_t port;
    struct wk_peer_address bound; /* empty: it listens on all addresses */
    struct wk_timer rest; /* there was no descriptor for a connection */
    struct wk_pool strangers[2]; /* by wk_link_conn.expected */
    struct wk_link_node *seeks[WK_LINK_SEEKS_MAX + WK_LINK_DISCOVERED_MAX]; /* seek.c */
    uint32_t n_seeks, n_fixed; /* changed under the lock; the first ones are of wk_links_seek */
    char *discovered;          /* under the lock; not NULL: `discover` is on its way */
    struct wk_post discover;
    struct wk_fair turns; /* the time of strangers on shard 0 */
    uint64_t accept_ms;
    uint32_t accepted; /* in that millisecond */
};

/* link.c */
static inline struct wk_link_shard *wk_link_home(struct wk_links *l, uint16_t node)
{
    return &l->shards[node % l->n_shards];
}
/* The record of a node, made when there is none.  NULL: no memory.  Any thread */
struct wk_link_node *wk_link_node_of(struct wk_links *l, uint16_t id);

/* address.c */
#define WK_LINK_ADDRESS_TEXT 64
struct wk_link_name { /* "host:port" in two */
    char host[256], port[8];
};
/* The next one of a list separated by blanks.  0: the end; 1; -1: it has another form. */
int wk_link_name_next(wkim_slice *list, struct wk_link_name *out);
/* From the socket interface; false: it is neither IPv4 nor IPv6. */
bool wk_link_address_take(struct wk_peer_address *out, const struct sockaddr *sa);
void wk_link_address_text(const struct wk_peer_address *a, char out[WK_LINK_ADDRESS_TEXT]);
wkim_slice wk_link_address_host(const struct wk_peer_address *a); /* its bytes without the port */
bool wk_link_address_same_host(const struct wk_peer_address *a, const struct wk_peer_address *b);
bool wk_link_address_is_loopback(const struct wk_peer_address *a);
void wk_link_address_set_port(struct wk_peer_address *a, uint16_t port);
/* It is dialled at this host, or its newest link came from there.  Under the lock of the links */
bool wk_link_node_is_from(const struct wk_link_node *n, const struct wk_peer_address *a);

/* conn.c  @shard of the connection */
/* Begins to dial.  `joins`: for the seeds of that connection.  NULL with *why. */
struct wk_link_conn *wk_link_conn_dial(struct wk_link_node *n, const struct wk_peer_address *to,
                                       uint64_t dial, uint64_t joins, struct wkim_error *why);
/* Takes fd.  NULL: no memory, fd is closed. */
struct wk_link_conn *wk_link_conn_accept(struct wk_link_shard *s, int fd,
                                         const struct wk_peer_address *from);
/* Its owner does not want it any more, and is not told of the end. */
void wk_link_conn_end(struct wk_link_conn *c);
/* It ends at the end of the round, with this reason. */
void wk_link_conn_fail(struct wk_link_conn *c, int code, const char *text);
void wk_link_conn_free(struct wk_link_conn *c);
const struct wkim_error *wk_link_conn_why(const struct wk_link_conn *c);
/* The frame leaves at the end of the round. */
void wk_link_conn_put(struct wk_link_conn *c, unsigned class, struct wk_blob *frame_take);

/* node.c  @shard of the node */
void wk_link_node_dial(struct wk_link_node *n);                   /* if there is reason to */
void wk_link_node_changed(struct wk_shard *s, struct wk_post *p); /* run of wk_link_node.change */
void wk_link_node_timer(struct wk_timer *t);
/* The other side said who it is, and has proved itself if it dials: accept or refuse. */
void wk_link_node_asked(struct wk_link_node *n, struct wk_link_conn *c);
void wk_link_node_opened(struct wk_link_conn *c);
void wk_link_node_ended(struct wk_link_conn *c); /* by itself */
void wk_link_node_send(struct wk_link_node *n, uint32_t link, unsigned class,
                       struct wk_blob *frame_take);
void wk_link_node_lost(struct wk_link_node *n, uint32_t link);
void wk_link_node_measure(struct wk_link_node *n);
void wk_link_node_end(struct wk_link_node *n); /* the link and all dials, for good */
void wk_link_node_free(struct wk_link_node *n);

/* refusal.c */
void wk_link_refusal_note(struct wk_link_conn *c); /* it has ended.  @shard of the connection */
struct wk_link_refusal wk_link_refusal_of(const struct wk_link_node *n); /* under the lock */

/* accept.c  @shard 0 */
int wk_link_listen(struct wk_links *l, const char *address, struct wkim_error *err);
void wk_link_accept_start(struct wk_links *l);
void wk_link_accept_stop(struct wk_links *l); /* threads are gone */
void wk_link_known(struct wk_link_conn *c);   /* it is no stranger any more */
void wk_link_stranger_ended(struct wk_link_conn *c);
bool wk_link_stranger_waits(struct wk_link_conn *c); /* this round has no time for it */
#endif
