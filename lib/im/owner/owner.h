/* The clients of this node.  The leader of a uid's slot knows who is online (im/user) and names a
 * connection by its number (im_conn_of); what stands behind the number is here, and only here.
 *
 * A connection lives on the shard of its uid's slot: everything is called there. */
#ifndef WK_IM_OWNER_OWNER_H
#define WK_IM_OWNER_OWNER_H
#include "base/map.h"
#include "im/device_id.h"
#include "im/im.h"
#include "quota/bucket.h"

/* A message as one of its receivers gets it. */
struct im_push {
    struct wk_blob *blob;         /* counted; holds the record's bytes */
    const struct wk_record *record;
    _Atomic uint8_t *verdict;     /* for wk_session_recv_copy; shared by all receivers */
    wkim_slice from_uid, channel_id; /* as this receiver sees them */
    uint8_t flags;
    bool live;                   /* for a viewer: it is sent once, and may be left out */
    uint32_t batch, batch_bytes; /* the pushes that begin with this one, and their blobs; or 0 */
};

/* Bytes for a client since it connected: all of them, and those that its socket has taken. */
struct im_output {
    uint64_t queued, written;
};
/* Of a connection that takes no messages: it is closing, or not open yet. */
#define IM_OUTPUT_LOST ((struct im_output){ UINT64_MAX, 0 })

/* Why a connection has ended.  Peers send these numbers, and the log has them. */
enum im_close {
    IM_CLOSE_LOST, /* Its node did not say. */
    IM_CLOSE_PEER,
    IM_CLOSE_KICKED,
    IM_CLOSE_REPLACED,
    IM_CLOSE_IDLE,
    IM_CLOSE_EXPIRED,
    IM_CLOSE_PROTOCOL,
    IM_CLOSE_POLICY,
    IM_CLOSE_OVERFLOW,
    IM_CLOSE_RESYNC,
    IM_CLOSE_STOP,
    IM_CLOSE_ERROR,
    IM_CLOSES
};

struct im_conn;
struct im_conn_ops {
    /* The answer to im_owner_login.  code: WKIM_OK, or why the leader of the slot did not decide;
     * reason: WKIM_REASON_SUCCESS or why it refuses; cause: enum im_refusal. */
    void (*login)(struct im_conn *c, int code, int32_t reason, uint16_t cause);
    void (*push)(struct im_conn *c, const struct im_push *p);
    void (*event)(struct im_conn *c, const struct wk_event *e);
    struct im_output (*output)(const struct im_conn *c);
    /* DISCONNECT with text unless silent; the socket closes after delay_ms. */
    void (*kick)(struct im_conn *c, uint8_t reason, wkim_slice text, uint32_t delay_ms,
                 bool silent);
    /* The node cannot tell any more what its client has missed: it ends without a word, comes back
     * and syncs. */
    void (*close)(struct im_conn *c);
    /* One row of /connz as JSON, appended. */
    void (*describe)(struct im_conn *c, struct wk_buf *out);
    /* A number of that row; order: enum wkim_conn_order. */
    uint64_t (*weigh)(const struct im_conn *c, uint8_t order);
    /* For viewers.h: whether it is too far behind for `bytes` more, and the verdict on its SUB. */
    bool (*is_behind)(const struct im_conn *c, size_t bytes);
    void (*joined)(struct im_conn *c, uint8_t reason);
};
/* A connection with a uid; node embeds this in its own object. */
struct im_conn {
    const struct im_conn_ops *ops;
    uint64_t id;                  /* its number, unique on this node, also after a restart */
    uint64_t conn;                /* im_conn_of it, since it asked to log in */
    wkim_slice uid, device_id;    /* borrowed for as long as it is known here */
    uint8_t device_flag, level;
    bool send_ban;                /* kept up to date by the leader */
    bool kicked;
    bool any_flag;                /* as in im_grant; kept for the next leader */
    bool online;                  /* the leader has let it in */
    uint8_t close;                /* enum im_close, for im_owner_gone */
    struct wk_blob *claim;        /* while it is online, if its JWT names another device */
    struct im_recent *recent;     /* of its shard */
    uint32_t who;                 /* stands for the uid there */
    uint32_t token_left_s;        /* how long its token was valid at the login; 0: no expiry */
    struct wk_map_entry entry;    /* private, as those below */
    struct owner_name *name;
    uint64_t login_no;
    uint64_t login_us;            /* im_cutoff_now when it was let in */
    uint64_t ban_no;              /* login_no of the last im_owner_ban */
    uint64_t login_index;         /* of the slot's log, applied when it was let in */
    struct im_subscription *subscriptions; /* viewers.c, as the next one */
    struct wk_bucket joins;
};

/* The device to which the connection belongs (wkim/device.h). */
static inline wkim_slice im_conn_signed_in_as(const struct im_conn *c)
{
    return c->claim ? wk_blob_slice(c->claim) : im_device_of(c->device_id);
}

/* owner.c */
/* Asks the leader of the uid's slot; ops->login comes once, perhaps before this returns, and not at
 * all when the connection goes before. */
void im_owner_login(struct im *im, struct im_conn *c, wkim_slice token);
/* The connection ends.  Harmless for one that never asked. */
void im_owner_gone(struct im *im, struct im_conn *c);
struct im_conn *im_owner_find(const struct im *im, uint32_t slot, uint64_t conn); /* NULL: gone */

/* What the leader of the slot has for a connection of this node.  One that went meanwhile hears
 * nothing. */
void im_owner_event(struct im *im, uint32_t slot, uint64_t conn, const struct wk_event *e);
void im_owner_kick(struct im *im, uint32_t slot, uint64_t conn, uint8_t reason, wkim_slice text,
                   uint32_t delay_ms, bool silent);
/* login_no: of the last login that the leader had let in by then. */
void im_owner_ban(struct im *im, uint32_t slot, uint64_t conn, bool send_ban, uint64_t login_no);
/* Its user is banned: a login that is not answered yet is refused. */
void im_owner_refuse(struct im *im, uint32_t slot, uint64_t conn);
void im_owner_close(struct im *im, uint32_t slot, uint64_t conn);

/* renewal.c: whether the connection's SENDs may be taken now (im/lease.h).  If not, close it. */
bool im_owner_has_lease(const struct im *im, const struct im_conn *c);

/* report.c: stored messages that a connection has not acknowledged */
bool im_owner_wants_reports(const struct im *im);
bool im_owner_has_room_to_report(const struct im *im); /* Without room, a report is lost. */
/* send: the bytes of im_push.blob.  It adds nothing if no event would come of the message. */
void im_owner_add_unacked(struct wk_buf *list, const struct im_conn *c, wkim_slice send);
/* Call it before im_owner_gone.  The list may be empty. */
void im_owner_report(struct im *im, const struct im_conn *c, struct wk_buf *list_take);

/* serve.c: what leaders on other nodes ask; ops.def has the layouts */
enum im_gather {
    IM_GATHER_COMPARE = 1, /* number[1]: the clients here are those that the leader knows */
    IM_GATHER_LIST,
    IM_GATHER_CLOSE        /* the node was written off: its clients have missed messages */
};
enum im_tell {
    IM_TELL_KICK = 1,
    IM_TELL_KICK_SILENT,
    IM_TELL_BAN,
    IM_TELL_NO_BAN,
    IM_TELL_CLOSE,
    IM_TELL_REFUSE
};
enum wk_call_result im_gather_handle(struct im *im, struct wk_call *c);
void im_owner_list(const struct im *im, uint32_t slot, struct wk_buf *out); /* IM_GATHER_LIST */
/* Whether a later leader than that of login_no has asked for the clients of the slot. */
bool im_owner_is_over(const struct im *im, uint32_t slot, uint64_t login_no);
enum wk_call_result im_tell_handle(struct im *im, struct wk_call *c);
enum wk_call_result im_report_handle(struct im *im, struct wk_call *c);
enum wk_call_result im_relay_handle(struct im *im, struct wk_call *c);

/* page.c: clients here, for pages of /connz */
enum wk_call_result im_conn_rank_handle(struct im *im, struct wk_call *c);
enum wk_call_result im_conn_rows_handle(struct im *im, struct wk_call *c);

/* im_set_cluster and im_free: when the slots are known, and when their shards have stopped. */
int im_owners_new(struct im *im);
void im_owners_free(struct im *im);
#endif
