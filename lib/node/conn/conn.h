/* One client connection: transport, session, presence entry, unacknowledged messages.  Lives on one
 * shard; until login on the shard that accepted it, from CONNECT on the shard of its uid's slot. */
#ifndef WK_NODE_CONN_CONN_H
#define WK_NODE_CONN_CONN_H
#include "im/owner/owner.h"
#include "im/refusal.h"
#include "node/admit.h"
#include "node/node.h"

struct wk_conn;

/* How bytes leave and how the transport is closed. @shard */
struct wk_transport_ops {
    /* Writes the output that waits.  WKIM_OK; WKIM_EAGAIN: some is left, and the transport calls
     * flush again when it can; WKIM_EIO: the transport is gone. */
    int (*flush)(struct wk_conn *c);
    uint64_t (*written)(const struct wk_conn *c); /* of out_bytes, those that reached the socket */
    void (*read)(struct wk_conn *c);             /* reads what waited for the connection's turn */
    void (*want_input)(struct wk_conn *c, bool on);
    void (*detach)(struct wk_conn *c);           /* the connection leaves this shard */
    int (*attach)(struct wk_conn *c);            /* it has arrived on c->shard */
    void (*close)(struct wk_conn *c);
};

/* A message without RECVACK, shared by the clients of a shard. */
struct wk_kept {
    struct wk_blob *blob;
    uint32_t clients;
    _Atomic uint8_t verdict; /* for wk_session_recv_copy */
};

/* A RECV without RECVACK. */
struct wk_unacked {
    int64_t message_id;
    struct wk_kept *kept;
    const uint8_t *channel_id; /* as this client sees it; borrowed from kept or constant */
    uint32_t sent_ms, due_ms;  /* of the monotonic clock; they wrap */
    uint16_t channel_id_len, count;
    uint8_t flags;
};

struct wk_conn {
    struct im_conn im;
    struct wk_list link;
    struct wkim_node *node;
    struct wk_shard *shard;
    struct wk_session *session;
    const struct wk_quota *quota;   /* of its class, which the login decides */
    const struct wk_transport_ops *tr;
    struct wk_io io;                /* socket transport */
    struct wkim_session *foreign;   /* the other transport */
    struct wk_deferred flush;
    struct wk_timer timer;          /* idle limits, delayed close */
    struct wk_timer retry;
    struct wk_timer overdue;        /* reports the messages that count as missed */
    struct wk_timer order;          /* SENDACKs that wait for one before them */
    struct wk_timer pace;           /* the next frame of a client that wants them one by one */
    struct wk_timer rest;           /* it is not read until its class has tokens again */
    struct wk_post post;            /* adopt, move */
    struct wk_unacked *unacked;     /* ring */
    uint32_t unacked_head, unacked_n, unacked_cap; /* cap: a power of two, or 0 */
    uint32_t unacked_reported;      /* so many at the head of the ring */
    uint32_t unacked_bytes;         /* of their messages */
    uint32_t refs;                  /* one until it is closed, one for each SEND under way */
    uint32_t inflight_bytes;        /* of these SENDs */
    uint32_t buffered_bytes;        /* of input in its session, as input.c counted them */
    struct wk_list input_turn;      /* in the queue of input.c */
    struct send_op *sends, *sends_end; /* SENDs without SENDACK, in the order they came */
    struct wk_list offers;          /* struct wk_offer of SENDs that have not gone on, in order */
    struct wk_offer *login_offer;   /* while it has no verdict */
    struct wk_wait stranger;        /* in strangers of the shard until it is logged in */
    struct wk_list turn;            /* in a queue of turns.c, to be read */
    struct wk_list write_turn;      /* likewise to be written to, until the write has ended */
    uint64_t last_in_ms, close_at_ms;
    uint64_t waited_ms;             /* from its accept to wk_conn_start */
    uint64_t login_by_ms;           /* CONNECT must be complete by then, whatever comes */
    uint64_t last_in_us;            /* when what is being handled was read */
    uint64_t connect_us;            /* when CONNECT was */
    struct wk_bucket send_rate;     /* limits.sendPerSecond */
    struct wk_address *address;     /* counted in; NULL: not */
    uint32_t out_left;              /* bytes that the transport did not take */
    uint32_t passed_on;             /* bytes in the buffers of the caller's transport */
    uint32_t waiting;               /* bytes of its buffers and ring, as in wk_client_memory */
    uint32_t fixed_bytes;           /* what it costs before its login, whatever it sends */
    uint8_t listener, why;          /* enum wkim_listener, enum wk_close_reason */
    bool rereading;                 /* retry.c; holds a reference */
    bool counted;                   /* among those logged in */
    char *text;                     /* uid and device id: one allocation */
    char *remote;
    struct wk_blob *token;          /* until the leader is asked */
    uint64_t connected_ms;
    uint64_t sent_ms;               /* its last SEND */
    uint32_t in_msgs, out_msgs, in_packets, out_packets;
    uint64_t in_bytes, out_bytes;
    uint64_t in_msg_bytes, out_msg_bytes; /* payloads alone */
    bool closed;                    /* wk_conn_destroy was called: it is in no list, has no timer */
    bool move;                      /* to the shard of its uid's slot, at the end of the round */
    bool want_in;                   /* the transport reads */
    bool proxy;                     /* a PROXY header may come first */
    bool json;                      /* it speaks JSON-RPC */
    bool began_binary;              /* its first bytes came in a binary frame of WebSocket */
    bool paused;                    /* not read: too many SENDs under way, or over its quota */
    uint32_t target_slot;
    uint32_t frame_left;            /* what is to be written of the frame begun */
    struct wk_buf head;             /* bytes of an incomplete PROXY header */
};

int wk_conn_new(struct wk_conn **out, struct wkim_node *n, const struct wk_transport_ops *tr,
                const char *remote, bool proxy);
void wk_conn_start(struct wk_conn *c);      /* @shard: first call on its first shard */
void wk_conn_begin(struct wk_conn *c);      /* @shard: it gets its session when its turn comes */
void wk_conn_input(struct wk_conn *c, wkim_slice in); /* @shard */
void wk_conn_wake(struct wk_conn *c);       /* ask for a flush at the end of the round */
void wk_conn_write(struct wk_conn *c);      /* now, whoever's turn it is */
void wk_conn_destroy(struct wk_conn *c);    /* @shard; the object lives until its last reference */
void wk_conn_unref(struct wk_conn *c);
/* Why it will be closed; the first reason counts. */
void wk_conn_why(struct wk_conn *c, enum wk_close_reason why);
void wk_conn_count_login(struct wk_conn *c);
/* Counts a message, and notes it for the trace, when it is first sent. @shard */
void wk_conn_count_recv(struct wk_conn *c, const struct wk_record *r);
/* Wake it at at_ms for its limits; closes it where that cannot be had. @shard */
void wk_conn_arm(struct wk_conn *c, uint64_t at_ms);
void wk_conn_watch_token(struct wk_conn *c); /* after the login: it closes when its token expires */
/* Call after any change of the session. @shard */
void wk_conn_after_input(struct wk_conn *c);
struct wk_node_shard *wk_conn_per(const struct wk_conn *c); /* the shard it lives on now */
wkim_offer wk_conn_offer(const struct wk_conn *c, enum wkim_admit_kind kind); /* who c is */

/* limits.c */
bool wk_limit_enter(struct wk_conn *c);     /* false: one connection too many, close it */
void wk_limit_leave(struct wk_conn *c);
enum im_refusal wk_limit_login(struct wk_conn *c, const struct wk_connect *p);
void wk_limit_count_login(struct wk_conn *c, int more);
/* Checks and charges a SEND.  why: the verdict so far; a refused one is charged, too. */
enum im_refusal wk_limit_send(struct wk_conn *c, const struct wk_send *s, wkim_slice payload,
                              enum im_refusal why);
void wk_limit_frame(struct wk_conn *c, size_t bytes);  /* charges another frame like a SEND */
bool wk_limit_resend(struct wk_conn *c, size_t bytes); /* false: give it up */
bool wk_limit_pace(struct wk_conn *c); /* whether a frame may have a write to itself */
void wk_limit_reached(struct wk_conn *c, enum wk_limit_scope scope);
/* Counts what c costs before its login, and makes room where all together cost too much. @shard */
void wk_limit_hold(struct wk_conn *c);
/* WKIM_OK: the node runs and may have one more connection. */
int wk_conn_room(struct wkim_node *n);
void wk_limit_release(struct wk_conn *c);   /* it ends, or leaves the shard: nothing is counted */

/* memory.c.  @shard */
#define WK_MEMORY_LITTLE 8192u /* buffers up to this are not counted, nor a user closed for them */
/* Call when the output of c has changed.  Where all clients hold too much, others that hold most
 * get WK_SESSION_CLOSING; none is destroyed. */
void wk_memory_look(struct wk_conn *c);
void wk_memory_release(struct wk_conn *c);  /* what its buffers hold is not counted any more */
struct wk_kept *wk_memory_keep(struct wk_node_shard *ns, struct wk_blob *b); /* NULL: no memory */
void wk_memory_unkeep(struct wk_node_shard *ns, struct wk_kept *k);

static inline bool wk_conn_is_known(const struct wk_conn *c) /* it never waits for a turn */
{
    return !c->quota->slice_us;
}
/* turns.c.  Whether c may not begin or be read now; wk_conn_begin, wk_conn_resume or its
 * transport's read() is called when it may. @shard */
bool wk_conn_waits(struct wk_conn *c);
bool wk_conn_waits_to_write(struct wk_conn *c); /* likewise for wk_conn_write */

/* input.c.  @shard */
void wk_input_init(struct wk_node_shard *ns, void (*resume)(struct wk_conn *c));
size_t wk_input_read_bytes(const struct wk_conn *c, size_t most); /* to give to wk_conn_input */
void wk_input_count(struct wk_conn *c); /* after its session has used input; may pause c */
void wk_input_release(struct wk_conn *c);
void wk_input_note_answer(const struct wk_conn *c, uint64_t waited_ms); /* of a slot, to a SEND */
bool wk_input_refuses(const struct wk_conn *c); /* its next SEND, because of overload */

/* coalesce.c */
void wk_coalesce_note_send(struct wk_conn *c);

/* login.c */
void wk_conn_on_connect(void *conn, const struct wk_connect *p, bool json);
void wk_conn_on_login(struct im_conn *ic, int code, int32_t reason, uint16_t cause);
void wk_conn_forget_token(struct wk_conn *c);
void wk_conn_move(struct wk_conn *c); /* to the shard of its uid's slot; login goes on there */
/* send.c */
void wk_conn_on_send(void *conn, const struct wk_send *s, uint8_t flags, wkim_slice plain,
                     uint64_t ack);
void wk_conn_on_send_refused(void *conn, const struct wk_send *s, uint64_t ack);
void wk_conn_rested(struct wk_timer *t);
void wk_conn_resume(struct wk_conn *c); /* it is paused, and its turn has come */
/* push.c */
extern const struct im_conn_ops wk_conn_im_ops;

/* tunnel.c */
bool wk_conn_takes_requests(void *conn);
bool wk_conn_on_request(void *conn, wkim_slice id, const struct wk_client_request *request);

/* socket.c */
void wk_conn_pace(struct wk_timer *t);
void wk_conn_order(struct wk_timer *t);

/* retry.c */
int wk_conn_track(struct wk_conn *c, const struct im_push *p);
void wk_conn_acked(struct wk_conn *c, int64_t message_id, bool command);
void wk_conn_untrack_all(struct wk_conn *c); /* They count as missed. */
void wk_conn_retry(struct wk_timer *t);
void wk_conn_report_overdue(struct wk_timer *t);
/* command.c: a master device has the command in the blob: its user has read up to there. */
void wk_conn_command_read(struct wk_conn *c, struct wk_blob *blob);
#endif
