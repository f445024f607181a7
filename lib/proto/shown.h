/* The chats that a connection says it shows, and the events that depend on that.
 *
 * A channel's leader does not know who shows it.  So it gives such an event a target in place of
 * its id, and the gateway node compares that with each connection's list. */
#ifndef WK_PROTO_SHOWN_H
#define WK_PROTO_SHOWN_H
#include "base/buf.h"
#include "proto/packet.h"

#define WK_HINTS_SHOW "message_updates.show"
#define WK_HINTS_SHOWN "message_updates.shown"

struct wk_shown {
    size_t n;
    uint64_t chats[]; /* digests; the lowest bit asks for receipts */
};

/* Reads the data of WK_HINTS_SHOW, and returns NULL or what is wrong with it.  Free *out with
 * wk_free.  It is NULL after an error, and for a connection that wants ordinary hints again. */
const char *wk_shown_parse(wkim_slice data, struct wk_shown **out);
size_t wk_shown_bytes(const struct wk_shown *shown); /* takes NULL */

/* The numbers travel between nodes. */
enum wk_audience {
    WK_TO_SHOWING,          /* the connections that show the chat, */
    WK_TO_SHOWING_RECEIPTS, /* with its receipts, */
    WK_TO_SHOWING_MESSAGES, /* or without them */
    WK_TO_UNDECLARED,       /* those that have not said what they show */
    WK_TO_ALL               /* and those that show it are told that a page follows */
};

struct wk_target {
    uint8_t audience, channel_type;
    uint64_t digest;
    wkim_slice channel_id; /* as the recipient names it */
};

/* Appends the id of an event for this audience. */
void wk_target_put(struct wk_buf *id, enum wk_audience to, uint8_t channel_type,
                   wkim_slice channel_id);
/* False: it is an ordinary id.  *out borrows from it. */
bool wk_target_read(struct wk_target *out, wkim_slice id);
/* Whether the list, which may be NULL, has the target's chat. */
bool wk_shown_has(const struct wk_shown *shown, const struct wk_target *t);
bool wk_shown_admits(const struct wk_shown *shown, const struct wk_target *t);
#endif
