/* Whom a message wakes, and what it is to the loop guard.  It is stored in the message's record.
 *
 * Layout, big-endian: u8 bits | u16 hop | u64 causation_id | str trace_id | (str uid)*.  The bits
 * are 1 for wake_all, 2 for reports_loop, and the turn times 4.  All functions are pure. */
#ifndef WK_PROTO_ROUTING_H
#define WK_PROTO_ROUTING_H
#include <jansson.h>
#include "base/buf.h"

#define WK_ROUTING_UIDS_MAX 64
#define WK_ROUTING_TRACE_BYTES_MAX 128
#define WK_ROUTING_BYTES_MAX 4096

/* The channel's leader decides this before the message enters the log. */
enum wk_turn {
    WK_TURN_PERSON,  /* It resets the count of its chat, as a message without routing does. */
    WK_TURN_NEUTRAL, /* It leaves the count as it is. */
    WK_TURN_AGENT    /* It counts, and is refused beyond the limit. */
};

struct wk_routing {
    wkim_slice wake_uids; /* (str uid)* */
    wkim_slice trace_id;
    uint64_t causation_id; /* The message that has caused this one, or 0. */
    uint16_t hop;
    uint8_t turn; /* enum wk_turn */
    bool wake_all;
    bool reports_loop; /* The webhook is told if the loop guard refuses the message. */
};
void wk_routing_encode(struct wk_buf *out, const struct wk_routing *r);
/* The result borrows from the bytes.  It is all zero unless they are a routing. */
struct wk_routing wk_routing_of(wkim_slice bytes);
/* Changes the hop in place.  wk_routing_of must have found a hop or a turn in the bytes. */
void wk_routing_patch_hop(uint8_t *bytes, uint16_t hop);

static inline bool wk_routing_wakes(const struct wk_routing *r)
{
    return r->wake_all || r->wake_uids.n;
}
bool wk_routing_names(const struct wk_routing *r, wkim_slice uid);
/* Appends to *uids those of `more` that it lacks.  Both are (str uid)*.  Returns their number. */
size_t wk_routing_join(struct wk_buf *uids, wkim_slice more);

/* Whether a message with these flags can have a routing in this channel. */
bool wk_routing_fits_channel(uint8_t type, wkim_slice id, uint8_t flags);
/* Appends the routing that a JSON object describes, in camelCase or snake_case.  It returns NULL,
 * or what is wrong with the object. */
const char *wk_routing_read(struct wk_buf *out, const json_t *object);
const char *wk_routing_read_text(struct wk_buf *out, wkim_slice json);
/* Whether readers see it.  They do not if the server has only marked the message as neutral. */
bool wk_routing_is_shown(wkim_slice bytes);
/* Appends it as a JSON object. */
void wk_routing_json(struct wk_buf *out, wkim_slice bytes, bool camel_case);
/* Appends (str uid)* as a JSON array. */
void wk_routing_uids_json(struct wk_buf *out, wkim_slice uids);
#endif
