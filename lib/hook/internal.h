/* Private to this room. */
#ifndef WK_HOOK_INTERNAL_H
#define WK_HOOK_INTERNAL_H
#include "base/mem.h"
#include "hook/hook.h"

/* How the machine treats an event; filled from webhook.def. */
struct wk_webhook_rules {
    bool messages; /* an item is the record of a message, else a text */
    bool lanes;    /* its requests go through offline.c, not queue.c */
    bool drained;  /* a node that stops still reads its rows */
    bool on_request; /* an empty list of wanted events does not include it */
    uint8_t rank;  /* when too many rows wait, the event of the highest rank gives way first */
};
extern const struct wk_webhook_rules wk_webhook_rules[WK_WEBHOOK_EVENTS];

/* Rows of an event in all slots that are led here. */
struct wk_webhook_backlog {
    uint64_t rows;
    uint64_t dead; /* of them, those being given up */
};

/* ---- queue.c: events whose rows are read in batches ------------------------------------------ */
struct wk_webhook_slot {
    uint64_t next_id; /* first row that was not read yet */
    uint64_t waiting; /* rows assumed to exist from next_id on; a read corrects it */
    uint64_t rows;    /* waiting and in requests; rows >= waiting */
    uint32_t epoch;   /* of our leadership: rows of another one are not ours to remove */
    uint32_t held;    /* reads and requests under way; unless 0 no other read begins */
    uint64_t mark;    /* number of the last walk that visited the slot */
    bool ready;       /* we lead the slot and its rows are counted */
};

struct wk_webhook_queue {
    uint8_t event;
    bool stuck;      /* a try failed while the node stops: nothing more is read */
    uint32_t cursor; /* of the slots, so that each gets its turn */
    uint32_t reading, out; /* reads and requests under way; together in_flight_max at most */
    uint32_t detached;     /* requests in refused.c */
    uint32_t batch_max;
    uint64_t wait_ms;
    uint64_t eligible; /* sum of `waiting` over the slots that are ready and not held */
    uint64_t due_ms;   /* 0: nothing waits */
    uint64_t walk;     /* marks the slots of one request */
    struct wk_webhook_backlog *backlog;
    struct wk_list requests;
    struct wk_webhook_slot *slots;
};

/* ---- offline.c: msg.offline ------------------------------------------------------------------ */
/* Either every new message is taken as it comes, or the slot is behind and its rows are read, in
 * their order, until none is left. */
struct wk_webhook_offline_slot {
    uint64_t next_id;   /* first row that was not taken yet */
    uint64_t last_id;   /* newest row known of */
    uint64_t rows;      /* existing rows, as far as known */
    uint64_t held;      /* of these, those already taken */
    uint64_t due_ms;    /* the next read is not before */
    uint32_t computing; /* of `held`: the receivers are not known yet */
    uint32_t epoch;     /* number of our leadership; answers for an earlier one are ignored */
    bool ready;         /* we lead the slot and its rows are counted */
    bool behind;        /* new messages are not taken: their rows are read later */
    bool reading;       /* one read at a time */
};

/* Requests of one lane go one after the other. */
struct wk_webhook_lane {
    struct wk_list queue;
};

struct wk_webhook_offline_state {
    struct wk_webhook_offline_slot *slots;
    uint32_t cursor;    /* of the slots, so that each gets its turn */
    uint32_t reads;     /* under way */
    uint32_t n_behind;  /* slots that are ready and behind */
    uint32_t computing; /* of all slots */
    uint64_t in_memory; /* requests without a row */
    struct wk_webhook_lane *lanes;
    uint32_t n_lanes;
    uint64_t stall_ms; /* when the first request under way stalls */
    /* Requests in lanes, oldest first, and their bytes: [0] without a row, [1] with one.  Apart, so
     * that who makes room among the ones need not pass all the others. */
    struct wk_list age[2];
    size_t bytes[2];
    size_t row_bytes; /* wk_webhook_row_bytes */
};

/* ---- refused.c: requests that the receiver does not take ------------------------------------- */
enum wk_webhook_place {
    WK_WEBHOOK_IN_ORDER, /* it holds its slots or its lane */
    WK_WEBHOOK_QUEUED,
    WK_WEBHOOK_ISOLATED
};

/* Of one event and receiver. */
struct wk_webhook_refused {
    struct wk_list queued; /* suspects and the requests behind them, oldest first */
    struct wk_list isolated;
    uint64_t keys; /* of all in `queued` */
    uint32_t n_queued;
    size_t queued_bytes;
    uint64_t impatient_until_ms; /* until then one refusal makes a suspect */
    uint64_t refusals;  /* since the last accepted request */
    uint64_t next_ms;   /* nothing to do before; 0: the lists have changed */
    uint64_t oldest_ms; /* born_ms; UINT64_MAX: both lists are empty */
    uint64_t event_ms;  /* the same of event_ms */
};

struct wk_webhook {
    struct wk_webhook_options opt;
    struct wk_webhook_queue queues[WK_WEBHOOK_EVENTS]; /* not of msg.offline */
    struct wk_webhook_offline_state offline;
    struct wk_webhook_refused refused[WK_WEBHOOK_EVENTS][WK_WEBHOOK_TARGETS];
    struct wk_webhook_backlog backlog[WK_WEBHOOK_EVENTS];
    struct wk_webhook_counts counts[WK_WEBHOOK_EVENTS];
    uint8_t lane_event; /* OFFLINE or PUSH */
    uint64_t wake_ms;   /* the call that it has asked for; 0: none */
    uint64_t rest_ms;   /* nothing is sent before */
    bool draining;
    bool running; /* wk_webhook_run, or something that ends with it */
};

/* refused_queue.c */
#define WK_REFUSED_QUEUED_MAX 512 /* requests; twice as many after splits */
/* Releases what a request holds before it is queued; NULL for a request in a lane. */
typedef void wk_webhook_detach(struct wk_webhook *w, const struct wk_webhook_request *r);
/* Sends a request that is due, or queues it behind a suspect.  If there is no room, it stays. */
void wk_webhook_dispatch(struct wk_webhook *w, struct wk_webhook_request *r,
                         wk_webhook_detach *detach, uint64_t now_ms);
/* Queues a request whose answer is overdue.  Returns when to look again. */
uint64_t wk_webhook_watch(struct wk_webhook *w, struct wk_webhook_request *r,
                          wk_webhook_detach *detach, uint64_t now_ms);
/* Call when a request is answered or removed. */
void wk_webhook_refused_changed(struct wk_webhook *w, const struct wk_webhook_request *r);
struct wk_webhook_refused *wk_refused_of(struct wk_webhook *w, const struct wk_webhook_request *r);
uint64_t wk_refused_keys(const struct wk_webhook_request *r);
size_t wk_refused_bytes(const struct wk_webhook_request *r);
size_t wk_refused_bytes_max(const struct wk_webhook *w);
bool wk_refused_has_room(const struct wk_webhook *w, const struct wk_webhook_refused *f);
void wk_refused_insert(struct wk_webhook_refused *f, struct wk_list *position,
                       struct wk_webhook_request *r);
void wk_refused_enqueue(struct wk_webhook *w, struct wk_webhook_request *r,
                        wk_webhook_detach *detach);

/* refused.c */
void wk_webhook_refused_init(struct wk_webhook *w);
void wk_webhook_refused_free(struct wk_webhook *w); /* after wk_webhook_lanes_free */
void wk_webhook_refused_accepted(struct wk_webhook *w, const struct wk_webhook_request *accepted,
                                 uint64_t now_ms);
/* True: the request was split, and its parts are due. */
bool wk_webhook_refused_failed(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms);
void wk_webhook_refused_hurry(struct wk_webhook_refused *f);
uint64_t wk_webhook_refused_run(struct wk_webhook *w, uint64_t now_ms); /* time of the next call */

/* request.c */
struct wk_webhook_request *wk_webhook_request_new(struct wk_webhook *w, int event, uint64_t now_ms);
void wk_webhook_send(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms);
enum wk_webhook_why { WK_WEBHOOK_GOES_ON, WK_WEBHOOK_FULL, WK_WEBHOOK_TRIES, WK_WEBHOOK_AGE,
                      WK_WEBHOOK_REFUSED, WK_WEBHOOK_TOO_LARGE };
/* Passes the request to the sender once more, marked `dead`, to be stored. */
void wk_webhook_give_up(struct wk_webhook *w, struct wk_webhook_request *r, enum wk_webhook_why why,
                        uint64_t now_ms);
void wk_webhook_set_delivery(struct wk_webhook_request *r, uint64_t a, uint64_t b);
uint64_t wk_webhook_rows_over(const struct wk_webhook *w, int event); /* rows above the limit */

/* queue.c */
int wk_webhook_queue_init(struct wk_webhook *w, int event);
void wk_webhook_queue_free(struct wk_webhook_queue *q);
void wk_webhook_queue_lead(struct wk_webhook_queue *q, uint32_t slot);
void wk_webhook_queue_recovered(struct wk_webhook_queue *q, uint32_t slot, uint64_t rows,
                                uint64_t now_ms);
void wk_webhook_queue_lost(struct wk_webhook_queue *q, uint32_t slot);
/* One more row.  True: wk_webhook_run must be called now. */
bool wk_webhook_queue_stored(struct wk_webhook *w, struct wk_webhook_queue *q, uint32_t slot,
                             uint64_t now_ms);
void wk_webhook_queue_read(struct wk_webhook *w, struct wk_webhook_batch *b_take, uint64_t now_ms);
void wk_webhook_queue_pump(struct wk_webhook *w, struct wk_webhook_queue *q, uint64_t now_ms);
/* Both return the time of the next call. */
uint64_t wk_webhook_queue_retry(struct wk_webhook *w, struct wk_webhook_queue *q, uint64_t now_ms);
uint64_t wk_webhook_queue_next(const struct wk_webhook *w, const struct wk_webhook_queue *q,
                               uint64_t now_ms);
/* The rows after the first `keep` become the request r->rest.  False: no memory. */
bool wk_webhook_queue_split(struct wk_webhook *w, struct wk_webhook_request *r, uint32_t keep,
                            uint64_t now_ms);
/* Releases the slots of a request that moves to refused.c. */
void wk_webhook_queue_detach(struct wk_webhook *w, const struct wk_webhook_request *r);
/* Before a request is tried again or given up.  Returns how many rows are left in it. */
uint32_t wk_webhook_queue_drop_lost(struct wk_webhook *w, struct wk_webhook_request *r);
void wk_webhook_queue_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove);
bool wk_webhook_queue_idle(const struct wk_webhook_queue *q); /* of a machine that is drained */

/* offline.c.  Functions that return bool: true means that wk_webhook_run must be called now. */
int wk_webhook_lanes_init(struct wk_webhook *w);
void wk_webhook_lanes_free(struct wk_webhook *w);
void wk_webhook_lanes_lead(struct wk_webhook *w, uint32_t slot);
void wk_webhook_lanes_recovered(struct wk_webhook *w, uint32_t slot, uint64_t rows);
void wk_webhook_lanes_lost(struct wk_webhook *w, uint32_t slot);
uint32_t wk_webhook_lanes_stored(struct wk_webhook *w, uint32_t slot, uint64_t id);
bool wk_webhook_lanes_postpone(struct wk_webhook *w, uint32_t slot, uint32_t epoch, uint64_t id,
                               uint64_t now_ms);
bool wk_webhook_lanes_add(struct wk_webhook *w, const struct wk_webhook_offline *o,
                          uint64_t now_ms);
void wk_webhook_lanes_read(struct wk_webhook *w, struct wk_webhook_batch *b_take, uint64_t now_ms);
void wk_webhook_lanes_hurry(struct wk_webhook *w, uint64_t now_ms);
void wk_webhook_lanes_drain(struct wk_webhook *w, uint64_t now_ms); /* all are due now */
bool wk_webhook_lanes_idle(const struct wk_webhook *w);
uint64_t wk_webhook_lanes_oldest(const struct wk_webhook *w); /* born_ms; 0: none waits */
uint64_t wk_webhook_lanes_event_ms(const struct wk_webhook *w); /* UINT64_MAX: none waits */
void wk_webhook_lanes_pump(struct wk_webhook *w, uint64_t now_ms);
void wk_webhook_lanes_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove);
uint64_t wk_webhook_lanes_next(const struct wk_webhook *w, uint64_t now_ms);
#endif
