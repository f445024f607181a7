/* Inside im/event only: streams of events in memory. */
#ifndef WK_IM_EVENT_INTERNAL_H
#define WK_IM_EVENT_INTERNAL_H
#include "im/event/event.h"
#include "im/event/lane.h"
#include "im/message/gate.h"
#include "store/key.h"

/* The events on one message.  In memory while it is written to; everything but the newest deltas
 * can be read again from the store. */
struct im_stream {
    struct wk_map_entry entry;
    struct wk_list lru;
    struct wk_list dirty;    /* im_events.dirty: some deltas are not in the log; never when gone */
    struct wk_list flushing; /* im_events.flushing: the command under way carries deltas of it */
    struct im_lane **lanes;
    size_t n_lanes, cap_lanes;
    struct wk_buf from_uid; /* of the message, else of its first event */
    struct wk_buf routing;  /* of the message */
    uint64_t attempt;       /* the highest that an event has had since it is in memory */
    struct im_members *first_members; /* without a stored message: see message/tell.h */
    int64_t message_id;
    uint64_t message_seq;   /* 0: it has no stored message, or is not in the cache */
    uint64_t expires_ms;    /* of the message; 0: never */
    struct wk_buf address;  /* im_stream_key with the client_msg_no, by which events name it */
    struct wk_map_entry by_address; /* im_events.addresses, unless another has taken its place */
    uint64_t hints;         /* hash of the from_uid and message_id that last led to it */
    uint64_t seq;           /* highest number given to a stored event; no lane has a higher one */
    uint64_t deltas, used_ms;
    uint64_t written_ms;    /* monotonic: of the writer's last event, if `written` */
    uint64_t row_ms;        /* wall clock: the time in its row of open streams; 0: unknown */
    size_t bytes;           /* counted in im.event_bytes */
    uint32_t in_flight;     /* stored events on their way; it is not freed before they end */
    bool written;           /* since it is in memory */
    bool anchored;          /* its message was found */
    bool streamed;          /* its message was sent as a stream */
    bool passing;           /* its message is never stored, so neither are new events on it */
    bool stale;             /* a command failed, so memory is ahead of the store: read it again */
    bool gone;              /* its message is deleted; freed when nothing is under way any more */
    size_t key_n;
    uint8_t key[];          /* im_stream_key */
};

#define IM_ENDED_KEPT 64
struct im_flush;
struct im_events {
    struct im_slot *is;
    struct wk_map streams;
    struct wk_map addresses;  /* the stream that was last written to under each */
    uint64_t ended[IM_ENDED_KEPT], n_ended; /* ring: hashes of address and sender of deleted ones */
    struct wk_list lru;       /* of streams, longest unused first */
    struct wk_list dirty, flushing;
    struct wk_list puts;      /* stored events on their way (put.c) */
    struct wk_timer flush, sweep, timeout;
    uintptr_t rows_stored;    /* counts the occasions on which an open stream may have got a row */
    uintptr_t rows_gone;      /* what that was when a scan last found none */
    int flush_code;           /* of the last flush */
    struct im_flush *flush_call; /* under way: one at a time */
    size_t bytes;             /* of the streams: its part of im.event_bytes */
    size_t unsaved_bytes;     /* of deltas since the last flush began */
    bool unsaved;             /* flush_call or dirty: then it is counted in im.event_unsaved */
    struct wk_buf round_keys; /* rows.c: written in this round, repeated (u8 table, str key) */
};

/* stream.c.  The key is also the prefix of the rows; it is empty if no row could have it. */
wkim_slice im_stream_key(struct wk_key *k, const struct wk_channel_key *channel, wkim_slice name);
#define IM_STREAM_NAME_BYTES 12
wkim_slice im_stream_name(uint8_t out[IM_STREAM_NAME_BYTES], uint64_t message_seq);
/* From the store; any thread.  WKIM_OK also when there are no lanes. */
int im_stream_load(struct im_slot *is, const struct wk_channel_key *channel, wkim_slice name,
                   struct im_stream **out);
void im_stream_free(struct im_stream *st); /* may be NULL */
struct im_stream *im_stream_find(struct im_slot *is, const struct wk_channel_key *channel,
                                 wkim_slice name); /* in memory, NULL: not */
struct im_lane *im_stream_lane(const struct im_stream *st, wkim_slice key);
bool im_stream_any_open(const struct im_stream *st);
/* When the message is complete no lane stays open.  WKIM_ENOMEM: to be read again. */
int im_stream_settle(struct im_stream *st);
struct im_lane *im_stream_add_lane(struct im_stream *st, wkim_slice key); /* NULL: out of memory */
void im_stream_remove_lane(struct im_stream *st, struct im_lane *l);

/* parent.c */
struct im_event_target {
    struct wk_channel_key key;
    wkim_slice client_msg_no, from_uid; /* from_uid and message_id are optional */
    int64_t message_id;
};
static inline struct im_event_target im_event_target_of(const struct im_event *e)
{
    return (struct im_event_target){ { e->channel_type, e->stored_id }, e->client_msg_no,
                                     e->from_uid, e->message_id };
}
/* The message, which may have ended, in *bytes.  WKIM_ENOTFOUND; with `recent`, WKIM_EAGAIN. */
int im_parent_of_events(struct im_slot *is, const struct im_event_target *t, bool recent,
                       struct wk_buf *bytes, struct wk_record *out);
/* These three are about a stream under a client_msg_no. */
int im_parent_of_stream(struct im_slot *is, const struct im_stream *st, struct wk_buf *bytes,
                       struct wk_record *out);
int im_stream_belongs(struct im_slot *is, const struct im_stream *st,
                      const struct wk_record *r); /* 1, 0, or an error */
bool im_stream_stands_alone(const struct im *im, const struct im_stream *st); /* needs no message */
/* The message's stream from the store; without events, an empty one under its own name. */
int im_stream_of(struct im_slot *is, const struct wk_record *r, struct im_stream **out);
bool im_events_ended(const struct im *im, const struct wk_record *r); /* recalled or expired */

/* cache.c */
/* In memory, or NULL: the stream of a message; the unfinished one that the target means. */
struct im_stream *im_cache_of(struct im_slot *is, const struct wk_record *r);
struct im_stream *im_cache_running(struct im_slot *is, const struct im_event_target *t);
#define IM_STREAMS_ALWAYS 4 /* a slot may have so many, however much memory other slots hold */
/* The stream of the event, found or read.  WKIM_ENOTFOUND: there is no such message; WKIM_EBUSY: no
 * room; WKIM_EAGAIN: it is not a recent message, and the history was not searched;
 * WKIM_ECONFLICT: the stream is open under another name. */
int im_cache_open(struct im_slot *is, const struct im_event *e, struct im_stream **out);
void im_cache_recount(struct im_slot *is, struct im_stream *st); /* after each change of its size */
bool im_cache_clean(const struct im_stream *st); /* nothing of it is under way or unsaved */
void im_cache_drop(struct im_slot *is, struct im_stream *st);
void im_cache_gone(struct im_slot *is, struct im_stream *st); /* its message is deleted; frees it */
bool im_cache_room(const struct im_slot *is);
/* Drops clean streams, longest unused first: until enough(), or those idle for idle_ms when it is
 * NULL. */
void im_cache_evict(struct im_slot *is, uint64_t idle_ms, bool (*enough)(const struct im_slot *is));
void im_cache_unsaved(struct im_events *ev); /* after each change of dirty and flush_call */
void im_cache_sweep(struct wk_timer *t);

/* put.c */
struct im_lane *im_event_lane_for(struct im_stream *st, wkim_slice key); /* NULL: out of memory */
/* For e->state.  Only the end is announced, or every delta would repeat that the stream is open. */
const char *im_event_state(const struct im_stream *st);
void im_event_tell(struct im_slot *is, struct im_stream *st, const struct im_event *e,
                   const struct im_lane *l); /* the readers */
enum wk_call_result im_event_answer(struct wk_call *c, const struct im_event *e, uint64_t seq,
                                    uint8_t status);
/* Returns code.  The node that asks shows the cause to the caller. */
static inline int im_event_name_cause(struct wk_call *call, int code, const char *cause)
{
    wk_buf_lit(&call->out, cause);
    return code;
}
void im_event_puts_stop(struct im_events *ev); /* the commands under way end without effect here */
/* Takes the event through the gate of a room (message/gate.h), unless it is a back-end's. */
int im_event_pass_gate(struct im_slot *is, struct wk_call *c, const struct im_stream *st,
                       const struct im_event *e, enum im_event_kind kind);
/* Whether the event fits, can be saved and passes the gate.  A limit leaves its name in c->out. */
int im_event_admit(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                   const struct im_event *e, enum im_event_kind kind);
/* Stores an event that is no delta, and tells the readers.  Its slices borrow from c->in, from st
 * or from constants.  With `answers`, c ends with it: at once, or later if that returns 1. */
int im_event_put(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                 const struct im_event *e, bool answers);
/* Stores the deltas of e's lane now.  With `answers`, c has its answer, and ends later if this
 * returns 1. */
int im_event_save_deltas(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                         const struct im_event *e, bool answers);
enum wk_call_result im_event_result(struct wk_call *c, int rc); /* of those, or an error */
/* Answers an event that changes nothing with the end of the lane `end`. */
enum wk_call_result im_event_late(struct wk_call *c, const struct im_stream *st, struct im_event *e,
                                  const struct im_lane *end);

/* user.c */
/* Whether e->actor may post the event, which then names its message as the author would.  A stop
 * gets e->seals. */
int im_event_authorize(struct im_slot *is, const struct im_stream *st, struct im_event *e,
                       enum im_event_kind kind);
/* The limit of users that the event exceeds, or NULL. */
const char *im_event_exceeds(const struct im_stream *st, const struct im_event *e,
                             enum im_event_kind kind);
/* A user's event as the gate of a room sees it. */
struct im_content im_event_content(const struct im_stream *st, const struct im_event *e,
                                   enum im_event_kind kind);

/* version3.c: the dialect wukongim3, for the events of a back-end */
const char *im_version3_refusal(const struct im_options *o, const struct im_stream *st,
                                const struct im_event *e); /* NULL: it is accepted */
/* Adapts the event, and returns the kind as which it is handled. */
enum im_event_kind im_version3_adapt(struct im_event *e, enum im_event_kind kind);
int im_version3_close_lanes(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                            const struct im_event *finish);

/* life.c */
enum im_life {
    IM_LIFE_OPEN,
    IM_LIFE_FINISHED,
    IM_LIFE_CANCELLED,
    IM_LIFE_FAILED,
    IM_LIFE_ABANDONED
};
enum im_life im_life_of(const struct im_stream *st);
const char *im_life_name(enum im_life life);
bool im_life_awaits_answer(const struct im_stream *st);
bool im_life_goes_on(const struct im_stream *st); /* it needs a timeout */
/* Returns the command for a stored event that st already shows, and writes what comes before the
 * request of IM_EVENT_PUT in it. */
uint16_t im_life_begin_put(struct wk_buf *out, struct im_slot *is, struct im_stream *st,
                           const struct im_event *e, enum im_life before);
struct im_stream_open;
bool im_life_has_row(struct im_slot *is, const struct im_stream_open *row); /* any thread */

/* end.c */
const struct im_lane *im_end_seal_of(const struct im_stream *st); /* NULL: lanes can still begin */
enum wk_call_result im_end_all(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                               struct im_event *e);
enum wk_call_result im_end_timed_out(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                     struct im_event *e);
/* Ends with the error text_lost the lanes that the stream.finish would close with a gap. */
int im_end_with_gaps(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                     const struct im_event *finish);

/* wake.c */
/* Completes a stream.finish that may wake members.  What it rewrites lies in the arena. */
int im_wake_prepare(struct im_slot *is, struct wk_call *c, const struct im_stream *st,
                    struct im_event *e, struct wk_arena *arena);
wkim_slice im_wake_routing_json(const struct im_stream *st); /* of its finish; it may be empty */
void im_wake_view(struct wk_buf *out, const struct im_stream *st); /* members of event_meta */

/* gap.c */
/* Whether the writer of this delta would not notice that it was lost. */
bool im_gap_is_unchecked(const struct im_slot *is, const struct im_stream *st,
                         const struct im_event *e);
void im_gap_rest(struct im_lane *l); /* Its next piece takes the mark away. */
bool im_gap_is_marked(const struct im_stream *st);
void im_gap_note_loaded(struct im_events *ev, struct im_stream *st); /* The leader has loaded it. */
/* Whether the lane would still have a gap after this end.  Either may be NULL. */
bool im_gap_stays(const struct im_lane *l, const struct im_event *end);
void im_gap_make_error(struct im_event *e); /* It then ends its lane with the error text_lost. */

/* flush.c */
void im_flush_want(struct im_events *ev); /* soon, or now when there is much */
void im_flush_fire(struct wk_timer *t);
/* Appends what lanes of st have not saved.  False: b is full and something is left. */
bool im_flush_gather(struct im_stream *st, struct wk_buf *b);
/* A command with deltas of st failed: they go once more, as whole texts. */
void im_flush_failed(struct im_events *ev, struct im_stream *st);
void im_flush_stop(struct im_events *ev); /* the command under way ends without effect here */

/* timeout.c */
void im_timeout_note_event(struct im_slot *is, struct im_stream *st); /* also a refused one */
void im_timeout_watch(struct im_slot *is, struct im_stream *st);      /* after each change of st */
/* For an IM_EVENT_TIMEOUT.  WKIM_OK: end it; WKIM_EBUSY: leave it; WKIM_ENOTFOUND. */
int im_timeout_check(struct im_slot *is, struct im_stream *st, const struct im_event *e);
void im_timeout_fire(struct wk_timer *t);
/* Any thread: st was read from the store, and gets a timeout if it lacks one. */
void im_timeout_adopt(struct im_slot *is, const struct wk_record *r, const struct im_stream *st);

/* view.c: JSON */
void im_view_answer(struct wk_buf *out, const struct im_event *e, uint64_t seq, uint8_t status);
/* quoted: the ids are wanted as strings. */
void im_view_push(struct wk_buf *out, const struct im_event *e, uint64_t seq, uint8_t status,
                  const struct im_stream *st, bool quoted);
/* Members of a message object, without braces; nothing when no event came. */
void im_view_message(struct wk_buf *out, const struct im_stream *st, wkim_slice client_msg_no,
                     wkim_slice reader, bool basic);
/* room: bytes; one event always fits.  state is that of the stream, or NULL. */
void im_view_sync(struct wk_buf *out, const struct im_stream *st, const struct im_event_query *q,
                  size_t room, const char *state, bool version3);
#endif
