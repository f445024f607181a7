/* The payload of an event on a message: JSON, of which the server reads the members below. */
#ifndef WK_PROTO_EVENT_PAYLOAD_H
#define WK_PROTO_EVENT_PAYLOAD_H
#include "base/mem.h"
#include "base/slice.h"

struct wk_event_payload {
    bool text;          /* {"kind":"text","delta":"..."}: delta is the text */
    bool text_snapshot; /* {"kind":"text","text":"..."} and nothing else: delta is the text */
    bool no_delta;      /* with text: delta was null or missing, and counts as empty */
    bool bad_delta;     /* the kind is text, and delta is neither a string nor null */
    wkim_slice delta;
    wkim_slice snapshot; /* member "snapshot" as compact JSON; empty: none */
    bool snapshot_text;  /* the snapshot is a text: snapshot holds the text itself */
    wkim_slice error;    /* member "error" when it is a string */
    uint8_t end_reason;  /* number or numeric string, 0..255; anything else: 0 */
};
/* All slices lie in the arena.  Empty json gives an empty *out.  WKIM_OK, WKIM_EPROTO (not JSON),
 * WKIM_ENOMEM. */
int wk_event_payload_read(struct wk_event_payload *out, wkim_slice json, struct wk_arena *arena);
/* These two replace *json, which *p was read from, by a copy in the arena where readers would lose
 * text by it.  A missing delta becomes "", and an empty final snapshot is taken out of both.
 * WKIM_OK or WKIM_ENOMEM. */
int wk_event_payload_mend_delta(const struct wk_event_payload *p, wkim_slice *json,
                                struct wk_arena *arena);
int wk_event_payload_mend_end(struct wk_event_payload *p, wkim_slice *json, struct wk_arena *arena);
#endif
