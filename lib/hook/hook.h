/* Webhooks of one shard: events that wait, requests under way, and when to try again.  A pure state
 * machine: time is a parameter; all work outside (read rows, send a request, remove rows, call
 * again later) is asked for through wk_webhook_ops.
 *
 * Each event has a queue of rows in the store.  The machine knows only how many rows of each slot
 * wait, and reads them when they are due.  But the receivers of a msg.offline are computed when its
 * message is delivered and wait in memory, bounded by bytes; what does not fit is computed again
 * later from its row.
 *
 * Threads: one.  Only wk_webhook_body may run elsewhere, on a request that was handed out. */
#ifndef WK_HOOK_HOOK_H
#define WK_HOOK_HOOK_H
#include <wkim/hook.h>
#include "base/blob.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/cursor.h"
#include "base/list.h"
#include "base/logger.h"
#include "base/metric.h"
#include "proto/record.h"
#include "shard/shard.h"

/* WK_WEBHOOK_NOTIFY, WK_WEBHOOK_OFFLINE, WK_WEBHOOK_ONLINESTATUS, WK_WEBHOOK_PUSH */
enum wk_webhook_event {
#define WK_WEBHOOK_ENUM(name, text) WK_WEBHOOK_##name,
    WKIM_HOOK_EVENTS(WK_WEBHOOK_ENUM)
#undef WK_WEBHOOK_ENUM
    WK_WEBHOOK_EVENTS
};
enum wk_webhook_target { WK_WEBHOOK_MAIN, WK_WEBHOOK_AGENT, WK_WEBHOOK_TARGETS };

#define WK_WEBHOOK_BATCH_BYTES_MAX 1048576     /* records in one msg.notify, beyond the first */
#define WK_WEBHOOK_TEXTS_MAX 4096              /* entries in one request with texts */
#define WK_WEBHOOK_TEXTS_WAIT_MS 500           /* an entry waits this long for others */
#define WK_WEBHOOK_PARTS_MAX 64                /* slots in one msg.notify */
#define WK_WEBHOOK_DEAD_MAX 256                /* rows given up at once */
#define WK_WEBHOOK_ROW_BYTES 128               /* what a waiting row counts against queueMaxBytes */
#define WK_WEBHOOK_REFUSALS_MAX 12             /* of one request, while others arrive */
#define WK_WEBHOOK_REFUSED_MS 360000           /* and for as long as their pauses add up to */
#define WK_WEBHOOK_LARGE_BYTES 65536           /* a shorter body is not given up for a 413 */
#define WK_WEBHOOK_STALL_MS 8000               /* without an answer, later requests may overtake */
#define WK_WEBHOOK_LIST_BODY_BYTES 900000      /* of a msg.offline; nginx takes 1 MB by default */
#define WK_WEBHOOK_DEVICES_MAX 500             /* in one msg.push */
#define WK_WEBHOOK_DELIVERY_LEN 32

const char *wk_webhook_event_name(int event);
/* Pause after a failed try, from 1: 1 s, 2 s, 4 s ... 1 min. */
uint64_t wk_webhook_backoff_ms(uint32_t attempt);
/* True when `name` is wanted: the list is empty or holds it. */
bool wk_webhook_focused(const char *const *names, size_t n, int event);

/* An item of msg.unread: str id, str uid, varint unread, and the messages, newest first. */
struct wk_webhook_reminder {
    wkim_slice id, uid;
    uint64_t unread;
    struct wk_cursor records; /* (str record)* */
};
struct wk_webhook_reminder wk_webhook_reminder_of(wkim_slice item);

struct wk_webhook_row {
    uint32_t slot, epoch;
    uint64_t id;
};

/* The row of one message, shared by its requests. */
struct wk_webhook_origin {
    uint64_t id;
    uint32_t slot, epoch;
    uint32_t left; /* its requests and other references; it is freed with the last */
    bool keep;     /* a request was not delivered, so the row stays */
    bool dead;     /* it is given up, and counted in backlog.dead */
};

/* One HTTP or gRPC request.  While `out` it belongs to its sender, until wk_webhook_answer. */
struct wk_webhook_request {
    struct wk_list link, age; /* private */
    struct wk_post post;      /* of the composition root, for the way back */
    void *owner;              /* of the composition root */
    void *requeued;           /* the same: its reply, while that is brought up to date */
    _Atomic uint32_t refs;    /* the machine's and the sender's */
    uint8_t event, target;
    bool out;
    bool dead;        /* given up: the sender stores it and does not send it */
    bool ok;          /* the answer, set by the sender */
    bool too_large;   /* the same: HTTP 413 */
    bool refused;     /* the same: it failed although the receiver was reached */
    uint32_t attempt; /* 1: the first */
    uint32_t n_items;
    uint32_t n_withdrawn; /* of them, left out of this try; if that is all, nothing was sent */
    uint64_t due_ms, born_ms, sent_ms;
    uint64_t event_ms; /* wall clock: the oldest thing it tells of */
    uint64_t accepted; /* requests that the receiver had accepted before the first try */
    char delivery[WK_WEBHOOK_DELIVERY_LEN + 1]; /* the same for every try of the same content */
    struct wk_buf body;                         /* made by wk_webhook_body */
    /* private */
    struct wk_buf items; /* NOTIFY: repeated str record; others: repeated str text */
    struct wk_blob *message; /* OFFLINE */
    struct wk_webhook_origin *origin; /* OFFLINE: its row; NULL: none */
    struct wk_record record; /* borrowed from message */
    bool list, unacked, pair_ids;
    uint32_t compress_above, lane;
    uint64_t node_id;
    size_t bytes;
    struct wk_webhook_row *rows; /* not of OFFLINE */
    uint32_t n_rows;
    struct wk_webhook_request *rest; /* owned: what was split off, and goes when this has ended */
    /* private to refused.c */
    uint64_t first_sent_ms;
    uint64_t keys;       /* a bit for its lane, or for each of its slots */
    uint32_t probes;     /* extra tries, which count towards neither limits nor backoff */
    uint8_t place;       /* enum wk_webhook_place */
    bool suspect;        /* it was refused for long enough to be overtaken */
    bool has_turn;       /* it takes part in the current round */
    bool overtaking;     /* the latest try passed an older request */
    bool probing;        /* the latest try is one of `probes` */
    bool receiver_works; /* another request was accepted since it last failed */
    bool superseded;     /* a newer status of its device was accepted */
};
void wk_webhook_request_unref(struct wk_webhook_request *r);
/* The JSON text, built on first use.  Borrowed until the answer.  WKIM_OK or WKIM_ENOMEM. */
int wk_webhook_body(struct wk_webhook_request *r);

/* Rows wanted of several slots.  The reader fills `out`, `more` and `rc` of each part.  The value
 * of a row is the record for NOTIFY, u64 ms and the text for ONLINESTATUS, and the argument of
 * ops.receivers for OFFLINE.  It is empty when the message of the row is deleted. */
struct wk_webhook_part {
    uint32_t slot, epoch, want;
    uint64_t from_id, last_id;
    struct wk_buf out; /* repeated (u64 id, str value) */
    bool more;         /* there are rows behind the last one */
    int rc;
};
struct wk_webhook_batch {
    uint8_t event;
    bool dead;
    uint32_t n_parts;
    struct wk_webhook_part parts[WK_WEBHOOK_PARTS_MAX];
};

struct wk_webhook_ops {
    /* Read the parts and answer with wk_webhook_read_done, from the same thread but not from
     * inside. An error: there will be no answer. */
    int (*read)(void *user, struct wk_webhook_batch *b);
    void (*send)(void *user, struct wk_webhook_request *r);
    /* The row has been dealt with and can be removed. */
    void (*remove)(void *user, int event, uint32_t slot, uint64_t id);
    /* Find out who is offline now and answer with wk_webhook_offline or wk_webhook_offline_lost,
     * or call wk_webhook_row_take.  *members: how many are looked up.  An error: none of these. */
    int (*receivers)(void *user, uint32_t slot, uint32_t epoch, uint64_t id, wkim_slice value,
                     uint64_t *members);
    /* Asks for a call of wk_webhook_run at that time.  The earliest time counts; a later call may
     * change it. */
    void (*wake)(void *user, uint64_t at_ms);
    /* A request about the message will not be tried again; NULL: nobody asks. */
    void (*given_up)(void *user, int event, int64_t message_id);
};

struct wk_webhook_options {
    struct wk_webhook_ops ops;
    void *user;
    const struct wk_log *log;
    uint32_t n_slots;
    uint64_t node_id;
    uint64_t notify_wait_ms;
    uint32_t notify_max;     /* messages per request */
    uint32_t tries_max;      /* 0: no limit, but see WK_WEBHOOK_REFUSALS_MAX */
    uint64_t age_max_ms;     /* what is older is given up when a try fails; 0: no limit */
    const struct wk_clock *clock; /* for ages; borrowed */
    uint32_t compress_above; /* 0: never */
    uint32_t uids_max;       /* per msg.offline; 0: all in one */
    uint32_t in_flight_max;  /* requests per event */
    uint64_t rows_max;       /* waiting rows of all events before the oldest are given up */
    size_t offline_bytes_max;
    uint64_t *accepted; /* borrowed: requests that arrived by target, of all machines of a shard */
    bool pair_ids; /* msg.notify and msg.offline have the stored channel id */
    bool agent; /* messages of agent channels have a receiver of their own */
    bool push;  /* all that is said of OFFLINE holds for PUSH instead, and its "uids" are devices */
};

/* Written by the machine's thread, read by any. */
struct wk_webhook_counts {
    _Atomic uint64_t ok, failed, retry_dropped, overflow_dropped;
    _Atomic uint64_t waiting;   /* messages, lists, entries */
    _Atomic uint64_t unsaved;   /* of these, those without a row */
    _Atomic uint64_t oldest_ms; /* when the oldest request under way was made; 0: none */
    _Atomic uint64_t event_ms;  /* wall clock: the oldest event in those requests; 0: none */
    struct wk_histogram duration; /* of answered requests, WK_BOUNDS_SECONDS */
};

struct wk_webhook;
int wk_webhook_new(struct wk_webhook **out, const struct wk_webhook_options *opt);
/* Requests that are out stay valid for their senders, who must not answer them any more. */
void wk_webhook_free(struct wk_webhook *w);
const struct wk_webhook_counts *wk_webhook_counts(const struct wk_webhook *w, int event);

/* lead: this node leads the slot from now on.  recovered: call for each event when its rows are
 * counted; `rows` of them wait.  lost: another node leads the slot. */
void wk_webhook_lead(struct wk_webhook *w, uint32_t slot);
void wk_webhook_recovered(struct wk_webhook *w, int event, uint32_t slot, uint64_t rows,
                          uint64_t now_ms);
void wk_webhook_lost(struct wk_webhook *w, uint32_t slot);
void wk_webhook_read_done(struct wk_webhook *w, struct wk_webhook_batch *b_take, uint64_t now_ms);
/* One more row of NOTIFY or ONLINESTATUS. */
void wk_webhook_stored(struct wk_webhook *w, int event, uint32_t slot, uint64_t now_ms);
/* One more row of OFFLINE; call in the order of the rows.  Returns the epoch with which to pass its
 * receivers now, or 0: the row will be read later. */
uint32_t wk_webhook_offline_stored(struct wk_webhook *w, uint32_t slot, uint64_t id,
                                   uint64_t now_ms);
struct wk_webhook_offline {
    uint32_t slot, epoch; /* epoch 0: there is no row */
    uint64_t id;
    struct wk_blob *message;
    const struct wk_record *record; /* borrowed from message */
    bool list;                      /* the receivers were named by the sender */
    bool unacked;                   /* they did not acknowledge it, and may have lost access */
    wkim_slice uids;                /* repeated str; empty: nobody is away */
};
void wk_webhook_offline(struct wk_webhook *w, const struct wk_webhook_offline *o, uint64_t now_ms);
/* Its receivers could not be computed: the row will be read later. */
void wk_webhook_offline_lost(struct wk_webhook *w, uint32_t slot, uint32_t epoch, uint64_t id,
                             uint64_t now_ms);
/* A row whose receivers become known in parts.  It stays stored while it has references, and holds
 * up no other row.  Call wk_webhook_run after these.  take is NULL without memory. */
struct wk_webhook_origin *wk_webhook_row_take(struct wk_webhook *w, uint32_t slot, uint32_t epoch,
                                              uint64_t id);
void wk_webhook_row_ref(struct wk_webhook_origin *o);
void wk_webhook_row_unref(struct wk_webhook *w, struct wk_webhook_origin *o, bool done);
/* As unref, and the slot is read again from this row on. */
void wk_webhook_row_again(struct wk_webhook *w, struct wk_webhook_origin *o, uint64_t now_ms);
bool wk_webhook_row_is_ours(const struct wk_webhook *w, const struct wk_webhook_origin *o);
void wk_webhook_row_add(struct wk_webhook *w, struct wk_webhook_origin *o,
                        const struct wk_webhook_offline *list, uint64_t now_ms);
/* What the caller holds for a row has changed.  Beyond offline_bytes_max in all, none are read. */
void wk_webhook_row_bytes(struct wk_webhook *w, size_t before, size_t now);
/* The answer to a request: r->ok tells whether it was accepted.  The request belongs to the machine
 * again. */
void wk_webhook_answer(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms);
void wk_webhook_run(struct wk_webhook *w, uint64_t now_ms);
/* The node stops: requests in memory are tried once more.  Of the rows only new ones of
 * ONLINESTATUS are still read. */
void wk_webhook_drain(struct wk_webhook *w, uint64_t now_ms);
bool wk_webhook_has_room(const struct wk_webhook *w); /* for more lists from rows */
bool wk_webhook_idle(const struct wk_webhook *w); /* nothing out, nothing in memory */

/* gzip.c: a whole gzip stream, appended. */
int wk_gzip(struct wk_buf *out, wkim_slice in);
#endif
