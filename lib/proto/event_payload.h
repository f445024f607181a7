/* The payload of an event on a message: JSON, of which the server reads the members below. */
#ifndef WK_PROTO_EVENT_PAYLOAD_H
#define WK_PROTO_EVENT_PAYLOAD_H
#include "base/mem.h"
#include "base/slice.h"

/* The halves of UTF-16 surrogate pairs at the two ends of a text; 0: none. */
struct wk_event_halves {
    uint16_t second; /* the text begins with it, and has U+FFFD in its place */
    uint16_t first;  /* the text ended with it, and does not have it any more */
};

struct wk_event_payload {
    bool text;          /* {"kind":"text","delta":"..."}: delta is the text */
    bool text_snapshot; /* {"kind":"text","text":"...", ...}: delta is the text */
    bool no_delta;      /* with text: delta was null or missing, and counts as empty */
    bool bad_delta;     /* the kind is text, and delta is neither a string nor null */
    wkim_slice delta;
    wkim_slice snapshot; /* member "snapshot" as compact JSON; empty: none */
    bool snapshot_text;  /* the snapshot is a text: snapshot holds the text itself */
    wkim_slice error;    /* member "error" when it is a string */
    uint8_t end_reason;  /* number or numeric string, 0..255; anything else: 0 */
    struct wk_event_halves halves; /* for the caller of wk_event_payload_mend_halves to fill */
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
/* Likewise, for a JSON object.  The text must be UTF-8. */
int wk_event_payload_set_delta(wkim_slice *json, wkim_slice text, struct wk_arena *arena);
int wk_event_payload_drop_snapshot(wkim_slice *json, struct wk_arena *arena);

/* Replaces *json by a copy in which each lone half is U+FFFD.  Of a text in the member `name`,
 * which may be NULL, it reports the halves that another event can complete.  WKIM_EPROTO: *json is
 * no JSON, or not UTF-8.  WKIM_ENOMEM. */
int wk_event_payload_mend_halves(wkim_slice *json, const char *name, struct wk_event_halves *out,
                                 struct wk_arena *arena);
/* A member of a JSON object as it was written, which no parser keeps; empty if there is none. */
wkim_slice wk_event_payload_source(wkim_slice object, const char *name);
/* Whether the snapshot of a text has members beside its kind and its text. */
bool wk_event_payload_has_more(wkim_slice snapshot);
/* Whether the payload of an end has nothing but a snapshot, an end_reason and empty members. */
bool wk_event_payload_only_ends(wkim_slice json);
#endif
