/* What happened to messages a moment ago: a ring of words per shard, written by the shard's thread
 * and read by any.  Nothing waits: a reader leaves out what was overwritten meanwhile.  Writing
 * costs a few stores, reading is for people who ask (IM_TRACE). */
#ifndef WK_IM_RECENT_H
#define WK_IM_RECENT_H
#include <stdatomic.h>
#include "base/hash.h"
#include "base/slice.h"

enum im_recent_kind {
    IM_RECENT_SENT = 1, /* let in: stored, or only passed on */
    IM_RECENT_PUSHED,   /* to a connection; what: im_recent_who */
    IM_RECENT_ACKED,    /* its RECVACK came */
    IM_RECENT_UNREAD,   /* the connection took no more */
    IM_RECENT_GIVEN_UP, /* a webhook; what: enum im_pending */
    IM_RECENT_REFUSED
};

struct im_recent {
    _Atomic uint64_t *words;      /* NULL: nothing is kept */
    uint64_t mask;
    uint64_t since_ms;            /* wall clock; before the first item */
    _Atomic uint64_t first, end;  /* items are there from first to end, both only grow */
};
int im_recent_init(struct im_recent *r, uint64_t bytes, uint64_t wall_ms); /* 0: nothing is kept */
void im_recent_fini(struct im_recent *r);

/* An item: its head, the id of the message, then what its kind has. */
#define IM_RECENT_WORDS_MAX 800u
static inline uint64_t im_recent_head(enum im_recent_kind kind, uint32_t words, uint64_t wall_ms)
{
    return wall_ms << 16 | words << 4 | (uint64_t)kind;
}
void im_recent_put(struct im_recent *r, const uint64_t *item, uint32_t words);
static inline void im_recent_note(struct im_recent *r, enum im_recent_kind kind, int64_t message_id,
                                  uint64_t what, uint64_t wall_ms)
{
    const uint64_t item[] = { im_recent_head(kind, 3, wall_ms), (uint64_t)message_id, what };

    if (r && r->words)
        im_recent_put(r, item, 3);
}

/* Of a client_msg_no; 0: it has none. */
static inline uint64_t im_recent_no(wkim_slice client_msg_no)
{
    const uint64_t h = wk_hash64(client_msg_no.p, client_msg_no.n, 0x6d73676eu);

    return !client_msg_no.n ? 0 : h ? h : 1;
}
/* Bytes as words behind the first n of an item, cut where it would be too long; the new n. */
uint32_t im_recent_text(uint64_t *item, uint32_t n, wkim_slice text);

struct im_recent_item {
    enum im_recent_kind kind;
    uint64_t wall_ms;
    int64_t message_id;
    const uint64_t *more; /* of n words */
    uint32_t n;
};
struct im_recent_sent {
    int64_t message_id;
    uint64_t wall_ms, no_hash, seq; /* seq 0: not stored */
    uint64_t row;                   /* of its rows for webhooks, 0 without */
    uint32_t sender;                /* im_presence_hash of the uid, which outlives the message */
    uint8_t channel_type;
    wkim_slice id;                  /* of the channel, as stored */
};
void im_recent_sent_put(struct im_recent *r, const struct im_recent_sent *s);
/* Borrowed from the item. */
void im_recent_sent_read(struct im_recent_sent *out, const struct im_recent_item *it);
/* Oldest first; returns since when all is there: now, when nothing is kept.  Any thread. */
uint64_t im_recent_each(const struct im_recent *r,
                        void (*each)(void *arg, const struct im_recent_item *it), void *arg);
#endif
