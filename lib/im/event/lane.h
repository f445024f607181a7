/* Lanes of the events on one message: what an event does to its lane.  Pure: no
 * store, no clock, no threads. */
#ifndef WK_IM_EVENT_LANE_H
#define WK_IM_EVENT_LANE_H
#include "base/buf.h"
#include "base/cursor.h"
#include "base/error.h"
#include "base/mem.h"

#define IM_LANE_FINISH "__finish__"
#define IM_TIMEOUT_EVENT_ID "inactivity-timeout"
#define IM_SNAPSHOT_BYTES_MAX 4194304u
#define IM_STREAM_BYTES_MAX 33554432u /* of the lanes of one message: they are read together */

enum im_lane_status {
    IM_LANE_NONE,
    IM_LANE_OPEN,
    IM_LANE_CLOSED,
    IM_LANE_ERROR,
    IM_LANE_CANCELLED
};
enum im_event_kind {
    IM_EVENT_CUSTOM,
    IM_EVENT_DELTA,
    IM_EVENT_SNAPSHOT,
    IM_EVENT_CLOSE,
    IM_EVENT_ERROR,
    IM_EVENT_CANCEL,
    IM_EVENT_FINISH
};
enum im_event_bits {
    IM_EVENT_TEXT = 1,         /* delta is text to append */
    IM_EVENT_TEXT_WHOLE = 2,   /* payload is a text snapshot; delta is its text */
    IM_EVENT_SNAPSHOT_TEXT = 4, /* snapshot is text, not JSON */
    IM_EVENT_SEARCHED = 8,     /* the whole history was searched for its message: old_seq */
    IM_EVENT_OFFSET = 16,      /* has text_offset; in requests from feature level 5 */
    IM_EVENT_ACTOR = 32,       /* has actor; likewise */
    IM_EVENT_TIMEOUT = 64,     /* of timeout.c: it only names a stream whose time may be over */
    IM_EVENT_WATCH = 128       /* with that: the time of its last event is unknown */
};

/* One event as it arrives.  Slices borrowed. */
struct im_event {
    uint8_t bits, end_reason;
    uint8_t channel_type;
    int64_t message_id;
    uint64_t occurred_ms, now_ms;
    uint64_t old_seq;                  /* with IM_EVENT_SEARCHED; 0: there is no such message */
    uint64_t text_offset;              /* bytes of the lane's text before this delta */
    wkim_slice actor;                  /* the user in whose name it is posted */
    wkim_slice stored_id;              /* of the channel */
    wkim_slice channel_id, from_uid, client_msg_no, event_id, type, key, visibility;
    wkim_slice given_type;             /* as the caller wrote it, for clients; empty: type */
    wkim_slice payload;                /* JSON as given */
    wkim_slice delta, snapshot, error; /* out of the payload */
    uint16_t second_half, first_half; /* of UTF-16 pairs, before and after the text: half.c */
    bool allows_longer;               /* wkim_event.allow_longer */
    bool must_withdraw;               /* it is refused if it comes too late to withdraw the text */
    bool shows_addition; /* As a snapshot that only adds text, readers get it as a delta. */
    /* These two need feature level 10. */
    wkim_slice routing; /* Whom a stream.finish wakes (proto/routing.h). */
    uint64_t attempt;   /* A writer is shut out by one with a higher number.  0 never is. */
    /* The slot sets these, and they are not encoded. */
    wkim_slice routing_json, woken; /* wake.c */
    bool is_addition;  /* readers get only the text from text_offset on */
    bool has_gap;      /* its lane may lack text (gap.c) */
    bool opens;        /* as a snapshot, it opens its lane */
    bool unnumbered;   /* as a snapshot, it takes no msg_event_seq */
    bool untold;       /* it is stored, but not pushed */
    bool spares_text;  /* as a delta of another kind, it does not replace text */
    bool seals;        /* it ends the whole stream */
    bool gated;        /* it has passed the gate of a room already */
    bool append_only;  /* as a snapshot, it has been checked against the lane's text */
    bool own_payload;  /* payload is not borrowed from the request */
    wkim_slice private_key; /* of a stream.finish: the private lane that its snapshot is for */
    const char *state; /* of the stream, for the answer and the push; NULL: not shown */
};
void im_event_encode(struct wk_buf *out, const struct im_event *e);
int im_event_decode(struct im_event *out, wkim_slice in); /* WKIM_EPROTO */
enum im_event_kind im_event_kind_of(wkim_slice type);     /* lower case, trimmed */
/* Whether an empty final text can erase the lane's text.  In a regular end it is a mistake. */
static inline bool im_event_kind_withdraws(enum im_event_kind kind)
{
    return kind == IM_EVENT_CANCEL || kind == IM_EVENT_ERROR;
}
/* The JSON of its snapshot if that is a text with further members, and otherwise nothing. */
wkim_slice im_event_whole_snapshot(const struct im_event *e);
/* Whether it has no content.  Writers post an empty delta to show that they are alive. */
bool im_event_is_empty(const struct im_event *e);

struct im_lane {
    struct wk_buf key, event_id, type, visibility, error, from_uid;
    struct wk_buf snapshot;   /* text, or JSON */
    struct wk_buf kept;       /* what the last stored event says beyond that: the payload of an
                               * unknown type, or a whole snapshot with further members */
    struct wk_buf routing;    /* of a stream.finish, as JSON (wake.c); from feature level 10 */
    struct wk_buf seen;       /* repeat.c */
    size_t seen_saved;        /* bytes of it that have a row */
    bool saves_seen;          /* rows may have it: from feature level 5 */
    bool reuses_ids;          /* one id has come with two payloads */
    bool edited;              /* a user has replaced something that readers could see */
    bool rewritten;           /* text may have been erased, so none can be restored */
    bool saves_intact;        /* its row says if none was: from feature level 6 */
    bool needs_row;           /* its stored rows hold text that has been replaced since */
    bool seals;               /* its end was that of the whole stream */
    bool saves_seal;          /* its row says so: from feature level 6 */
    bool text, has_snapshot;
    uint16_t first_half;      /* of a UTF-16 pair, which follows the text (half.c); 0: none */
    bool saves_half;          /* rows may have it: from feature level 7 */
    uint8_t status, end_reason;
    uint64_t seq;             /* of the last stored event, 0: none */
    uint64_t occurred_ms;
    int64_t message_id;
    uint64_t chunk_first, chunk_next; /* rows of deltas since the stored snapshot */
    size_t unsaved_from;      /* bytes of the text from here on have no row yet */
    bool unsaved, unsaved_whole;
    bool ahead, has_gap;      /* gap.c; from feature level 10 */
    uint64_t attempt;         /* of its latest writer that has given one; likewise */
    bool settled;             /* closed with its message: no row of its own says so */
};
void im_lane_fini(struct im_lane *l);
bool im_lane_terminal(const struct im_lane *l);
bool im_lane_private(const struct im_lane *l);
const char *im_lane_status_name(uint8_t status);
/* A delta on a lane that is not terminal.  WKIM_ETOOBIG, WKIM_ENOMEM: nothing changed. */
int im_lane_delta(struct im_lane *l, const struct im_event *e);
/* A stored event that gets number seq.  WKIM_ENOMEM: the lane is to be read again. */
int im_lane_store(struct im_lane *l, const struct im_event *e, enum im_event_kind kind,
                  uint64_t seq);

/* Whether `kept` is the lane's whole snapshot.  It stays until the text changes. */
bool im_lane_has_whole_snapshot(const struct im_lane *l);
/* Keeps the further members of the text that a stream.finish has just written.  WKIM_ENOMEM. */
int im_lane_keep_snapshot(struct im_lane *l, wkim_slice whole);

/* The lane is about to get a row, which holds its whole text.  Earlier pieces then go. */
void im_lane_note_row(struct im_lane *l);

/* Whether the snapshot of an event that ends the lane replaces what the lane has. */
bool im_lane_takes(const struct im_lane *l, const struct im_event *e);
/* Whether a writer's whole text neither replaces what the lane has nor brings back what was erased.
 * The lane may have ended. */
bool im_lane_keeps_text(const struct im_lane *l, wkim_slice text);

/* Whether a text snapshot keeps all that readers have of the lane, which may be NULL. */
bool im_lane_is_extended(const struct im_lane *l, const struct im_event *e);

/* Whether a stream.snapshot has no content at all, and would only erase the lane's text. */
bool im_lane_would_lose(const struct im_lane *l, const struct im_event *e);

/* half.c */
/* Puts the half that the lane holds before the text of a delta.  l may be NULL.  WKIM_ENOMEM. */
int im_half_join(const struct im_lane *l, struct im_event *e, struct wk_arena *arena);
/* Whether a text_offset is so far beyond the lane's text only because it counts a waiting half. */
bool im_half_explains(const struct im_lane *l, uint64_t missing_bytes);

/* repeat.c */
enum im_lane_repeat { IM_LANE_REPEAT_NONE, IM_LANE_REPEAT_SAME, IM_LANE_REPEAT_ID_ONLY };
enum im_lane_repeat im_lane_repeat_find(const struct im_lane *l, const struct im_event *e);
int im_lane_repeat_make_room(struct im_lane *l); /* for one im_lane_repeat_note; WKIM_ENOMEM */
void im_lane_repeat_note(struct im_lane *l, const struct im_event *e);

/* The end of the message ends a lane that is open.  WKIM_ENOMEM: the lane is to be read again. */
int im_lane_settle(struct im_lane *l, const struct im_lane *finish);

/* Rows: a lane after a stored event; a piece of what deltas brought since. */
void im_lane_row_encode(struct wk_buf *out, const struct im_lane *l);
/* Whether these bytes decode.  Neither allocates. */
bool im_lane_row_is_valid(wkim_slice in);
bool im_lane_chunk_is_valid(wkim_slice in);
/* l zeroed but for key; WKIM_ECORRUPT, ENOMEM */
int im_lane_row_decode(struct im_lane *l, wkim_slice in);
void im_lane_chunk_encode(struct wk_buf *out, const struct im_lane *l);
int im_lane_chunk_apply(struct im_lane *l, uint64_t number, wkim_slice in);
void im_lane_strip_ids(struct wk_buf *row, bool chunk); /* for bundles, which any level reads */
wkim_slice im_lane_writer(wkim_slice row, bool chunk); /* its from_uid, borrowed */
#endif
