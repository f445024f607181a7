/* Admission: logins and the SENDs of clients are offered to the program before they count.  It
 * accepts each, refuses it with a reason, or changes the payload.
 *
 * What the program accepts is still subject to the node's own rules (tokenAuthOn, bans, lists of
 * the channel).  Each node offers what its own clients do.  A SEND that a client repeats is offered
 * again.  In a service, plugins and the msg.before_send webhook check a SEND after the program has
 * accepted it.
 * Enforced sends and edits, and the names and profiles that users set, are offered as a SEND with
 * conn_id 0, on the node that was asked.  Other messages of the program or the HTTP API are not.
 *
 * Offers may be answered in any order: the SENDs of one connection go on in the order they came.
 * A client with too many SENDs under way is not read until some are answered.
 *
 * Threads: wkim_node_admit as wkim_node_start; answers from any thread. */
#ifndef WKIM_ADMIT_H
#define WKIM_ADMIT_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum wkim_admit_kind { WKIM_ADMIT_LOGIN = 1, WKIM_ADMIT_SEND = 2 };

/* For an offer that is not answered in time, or is freed without an answer. */
enum wkim_admit_fallback {
    /* A SEND gets WKIM_REASON_SYSTEM_ERROR.  A login is closed without CONNACK: SDKs try again. */
    WKIM_FALLBACK_REFUSE = 0,
    WKIM_FALLBACK_ACCEPT = 1
};

/* For a call that causes an offer, if the only living thread that has taken offers from their queue
 * makes it and then waits on another queue.  The first two apply if it waits for a second or more,
 * and that queue has no other call under way. */
enum wkim_own_calls {
    WKIM_OWN_CALLS_PASS = 0,  /* the same as WKIM_OWN_CALLS_FAIL */
    WKIM_OWN_CALLS_FAIL = 1,  /* the call fails with WKIM_REASON_SYSTEM_ERROR */
    WKIM_OWN_CALLS_OFFER = 2, /* the wait returns the offer, with the call's tag */
    WKIM_OWN_CALLS_WAIT = 3   /* the offer stays in its queue, for another thread */
};

typedef struct wkim_admit_options {
    size_t size;
    uint32_t kinds;      /* enum wkim_admit_kind, or-ed; 0: both */
    uint32_t timeout_ms; /* 0: 3000.  A login waits no longer than limits.loginTimeout. */
    int32_t fallback;    /* enum wkim_admit_fallback */
    int32_t reserved;
    /* Memory of the offers of one kind that the program or the node still holds; 0: 64 MiB.
     * Beyond it there are no offers, and all is refused as by WKIM_FALLBACK_REFUSE. */
    uint64_t max_bytes;
    uint64_t tag;        /* of each offer: wkim_reply_tag, wkim_reply_user */
    /* Instead of a queue.  Runs on the node's threads, on several at once, and must not block.
     * It owns `offer`, and answers it now or later. */
    void (*on_offer)(wkim_reply *offer);
    uint64_t own_calls;  /* enum wkim_own_calls */
} wkim_admit_options;

/* Offers (kind WKIM_EVENT_ADMIT) go into q, or to opt->on_offer when q is NULL.  opt may be NULL.
 * Before wkim_node_start; a later call replaces an earlier one for its `kinds`, so that logins and
 * SENDs can have different options.  WKIM_EINVAL: the node is started, there is neither a queue nor
 * a callback or there are both, or an option is unknown. */
#define wkim_node_admit wkim_node_admit_v2
/* The symbol of wkim_node_admit. */
WKIM_API int wkim_node_admit_v2(wkim_node *n, wkim_queue *q, const wkim_admit_options *opt);

typedef struct wkim_offer {
    size_t size;
    int32_t kind;         /* enum wkim_admit_kind */
    int32_t listener;     /* enum wkim_listener */
    int64_t conn_id;
    wkim_slice uid;
    wkim_slice device_id;
    wkim_slice remote;    /* the client's address as /connz shows it; may be empty */
    wkim_slice token;     /* of a login */
    uint8_t device_flag;  /* enum wkim_device_flag */
    /* What follows is of a SEND. */
    uint8_t channel_type;
    uint8_t flags;        /* enum wkim_flag */
    uint8_t setting;
    uint32_t expire_s;
    wkim_slice channel_id; /* as the sender names it */
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice payload;   /* decrypted */
    int64_t edited_message_id; /* not 0: an enforced edit (update.h), which has no connection */
} wkim_offer;
/* Owned by the reply.  NULL: it is no offer. */
WKIM_API const wkim_offer *wkim_reply_offer(const wkim_reply *r);

/* The three answers.  Each takes r, also when it fails, and may come after wkim_node_free.
 * WKIM_OK; WKIM_ETIMEOUT: it is too late, the time limit has passed or the node has stopped;
 * WKIM_EINVAL: r is no offer.  After any other failure the offer is refused. */
WKIM_API int wkim_admit_accept(wkim_reply *r);
/* The client gets `reason` in its CONNACK or SENDACK: enum wkim_reason or one of your own, 2 to 255
 * (else WKIM_EINVAL).  0: WKIM_REASON_AUTH_FAIL for a login, WKIM_REASON_NOT_ALLOW_SEND for a
 * SEND. */
WKIM_API int wkim_admit_refuse(wkim_reply *r, int reason);
/* Accepts a SEND with this payload, which is copied, in place of the client's.  WKIM_ETOOBIG: over
 * limits.maxPayload; WKIM_EINVAL: it is a login; WKIM_ENOMEM. */
WKIM_API int wkim_admit_replace(wkim_reply *r, wkim_slice payload);

#ifdef __cplusplus
}
#endif
#endif
