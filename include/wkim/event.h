/* Events on a message: streams of text, tools, states.  Call rules: node.h. */
#ifndef WKIM_EVENT_H
#define WKIM_EVENT_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* More would not fit into one EVENT frame (1 MiB) with everything around it. */
#define WKIM_EVENT_PAYLOAD_MAX 1032192u

typedef struct wkim_event {
    size_t size;
    wkim_slice channel_id;    /* as clients name it */
    wkim_slice from_uid;      /* empty: the sender of the message; needed for person channels */
    wkim_slice client_msg_no; /* of the message */
    wkim_slice event_id, event_type;
    wkim_slice event_key;     /* lane; empty: "main" */
    wkim_slice visibility;    /* empty, "public", "private", "restricted" */
    wkim_slice payload;       /* JSON; empty: none; at most WKIM_EVENT_PAYLOAD_MAX bytes */
    int64_t message_id;       /* 0: of the message */
    uint64_t occurred_ms;     /* 0: not told */
    uint8_t channel_type;
    uint8_t reserved[7];
    /* UTF-8 in place of the payload: what a "stream.delta" adds, or the lane's whole text for a
     * "stream.snapshot" or an end. */
    wkim_slice text;
    uint64_t text_offset; /* with append_only: the bytes of the lane's text before this delta */
    uint64_t append_only; /* 1: see below */
    wkim_slice login_uid; /* the acting user, for whom channel_id names the channel; may be empty */
    uint64_t enforce;     /* access.h; a user's event is checked, moderated and charged */
    uint64_t allow_longer; /* 1, with append_only: others may add to the lane too; see below */
} wkim_event;
/* JSON of the lane's state.  A "stream.delta" is answered when it is in memory and in the
 * log within a second; everything else is durable before it is answered.  WKIM_EDENIED: the lane
 * ended. WKIM_ENOTFOUND: no such message.  WKIM_EPROTO: payload is no JSON.  WKIM_ETOOBIG: a text
 * or the payload is too long.
 *
 * A crash can lose the last second of deltas.  To lose none, set append_only on each delta and on
 * the end, and give the end the whole text.  A delta is then WKIM_ECONFLICT unless it begins at
 * text_offset: post the whole text as a snapshot.  A snapshot or end with append_only is
 * WKIM_ECONFLICT if it would undo what somebody else has written to the lane.  With allow_longer, a
 * lane that has more text than expected is no conflict: a delta is appended, and an end leaves the
 * text as it is.  Calls that do not wait for each other need that to stay in order.
 *
 * An empty `text` is no final text.  To withdraw an answer (docs/features/streams.md), end it with
 * the payload {"snapshot":{"kind":"text","text":""}}.
 *
 * With a login_uid, wkim_reply_refusal names a refusal: "channel_not_accessible", "not_author",
 * "moderation_refused", "budget_exceeded" (repeat it later), or "snapshot_required" (moderation
 * needs whole texts: post snapshots, without append_only, in place of deltas). */
WKIM_API int wkim_event_put(wkim_node *n, const wkim_event *e, wkim_queue *q, uint64_t tag);

typedef struct wkim_event_range {
    size_t size;
    wkim_slice channel_id, from_uid, client_msg_no;
    wkim_slice event_key; /* empty: all lanes */
    uint64_t from_seq;    /* exclusive */
    uint32_t limit;       /* 0: 200, at most 2000 */
    uint8_t channel_type;
    uint8_t include_private;
    uint8_t reserved[2];
    wkim_slice login_uid; /* the reader, for whom channel_id names the channel; may be empty */
    uint64_t enforce; /* access.h; by default, only what login_uid may read */
} wkim_event_range;
/* JSON with the newest stored state of each lane. */
WKIM_API int wkim_event_sync(wkim_node *n, const wkim_event_range *r, wkim_queue *q, uint64_t tag);

/* Reads the text of the lane "main" from wkim_message.events, or from the JSON object of a report
 * (profile.h).  Returns its length in bytes, 0 if there is none, or WKIM_EPROTO.  The text is
 * copied to `out`, without a NUL, only if it fits into `size` bytes; json.n always suffices. */
WKIM_API wkim_ssize wkim_stream_text(wkim_slice json, char *out, size_t size);

#ifdef __cplusplus
}
#endif
#endif
