/* What a conversation can ask about its channel, and the rules that both sides must share: the
 * user's slot, which asks (conversation/rounds.c), and the channel's slot, which answers
 * (history/summaries.c).  Any thread. */
#ifndef WK_IM_CHANNEL_STATE_H
#define WK_IM_CHANNEL_STATE_H
#include "im/channel/bounds.h"
#include "im/history_requests.h"
#include "im/told.h"

/* The parts of a channel's state, in the order in which they are found.  A channel without news
 * gets none after the first, and one that the user may not read gets none after the access. */
enum im_state_part {
    IM_STATE_CHANGED = 1, /* whether it has news since since_ms */
    IM_STATE_REVISED = 2, /* whether stored messages or the access have changed since then */
    IM_STATE_ACCESS = 4,  /* whether the user may read it, and from which message on */
    IM_STATE_NEWEST = 8,  /* the number and time of the newest message that it shows */
    IM_STATE_UNREAD = 16,
    IM_STATE_HEAD = 32 /* bounds and recent messages; with NEWEST, only if it has some to show */
};

/* clang-format off */
/* IM_CHANNEL_STATE.  Each head has `count` messages in `share` bytes, and may use what those before
 * it have left of theirs and of `spare`.  At most heads_max channels get one. */
#define IM_STATE_REQUEST_FIELDS(X) \
    X(str, uid) X(u8, parts) X(flag, enforce) X(flag, catch_up) X(varint, since_ms) \
    X(u32, count) X(u32, share) X(u32, spare) X(u32, heads_max) X(bytes, items)
IM_REQUEST(im_state_request, IM_STATE_REQUEST_FIELDS)
/* changed, revised: the user's slot knows that already.  known: the client's last message. */
#define IM_STATE_ITEM_FIELDS(X) \
    X(key, key) X(flag, changed) X(flag, revised) X(varint, from) X(varint, read) \
    X(varint, forced) X(varint, hidden) X(varint, known)
IM_REQUEST(im_state_item, IM_STATE_ITEM_FIELDS)
/* The answer for an item is a byte 0 if it has no news.  Otherwise it is a byte 1 and these facts,
 * which are 0 for parts that were not asked for or reached. */
#define IM_STATE_FACTS_FIELDS(X) \
    X(flag, revised) X(flag, denied) X(flag, has_head) X(varint, first_seq) \
    X(varint, newest_seq) X(varint, newest_ms) X(varint, unread)
IM_REQUEST(im_state_facts, IM_STATE_FACTS_FIELDS)
/* clang-format on */

/* With a data source, IM_STATE_ACCESS takes a round of its own. */
static inline bool im_state_has_source(const struct im *im)
{
    return im->opt.source.members || im->opt.source.info;
}

/* Whether an incremental reader can leave the conversation out.  newest: as IM_UNCHANGED answers.
 * A catch-up also tells what the client lacks, or has and should not. */
static inline bool im_state_has_no_news(const struct im_state_item *item, bool catch_up,
                                        uint64_t newest)
{
    if (newest == IM_UNDECIDED || item->changed)
        return false;
    if (!catch_up)
        return true;
    if (newest <= item->hidden)
        return !item->known;
    return newest <= (item->known ? item->known : item->read);
}

/* What precedes the join is hidden in the same way as what the user has deleted. */
static inline void im_state_hide_before(uint64_t first_seq, uint64_t *hidden, uint64_t *from)
{
    if (first_seq > *hidden)
        *hidden = first_seq - 1;
    if (first_seq > *from)
        *from = first_seq;
}

/* The first message that a catch-up sends.  The last one always comes.  After a revision, so do
 * those that the client has. */
static inline uint64_t im_state_catch_up_from(uint64_t from, uint64_t known, uint64_t newest,
                                              bool revised)
{
    const uint64_t first = revised ? 1 : known < newest ? known + 1 : newest;

    return first > from ? first : from;
}

/* What an unread count is made of. */
struct im_unread_terms {
    uint64_t read, forced, own; /* as for im_read_to */
    uint64_t hidden;            /* the user has deleted these messages, or may not see them */
    uint64_t floor, last;       /* the channel has the numbers above floor, up to last */
    uint64_t gaps;              /* im_gaps_count and im_sent_count above im_unread_after */
};

/* No message up to this one is unread. */
static inline uint64_t im_unread_after(const struct im_unread_terms *t)
{
    const struct im_recipient r = {
        .read = t->read, .forced = t->forced, .own = t->own, .cleared = t->hidden
    };

    return im_later_seq(im_told_after(IM_OUTLET_COUNT, &r), t->floor);
}

/* Hides what the access rule keeps from the user. */
static inline void im_unread_restrict(struct im_unread_terms *t, bool denied, uint64_t first_seq)
{
    const struct im_recipient r = { .denied = denied, .first_seq = first_seq };
    const uint64_t after = im_told_after(IM_OUTLET_COUNT, &r);

    t->hidden = im_later_seq(t->hidden, after == UINT64_MAX ? t->last : after);
}

static inline uint64_t im_unread_count(const struct im_unread_terms *t)
{
    const uint64_t after = im_unread_after(t);

    return t->last > after && t->last - after > t->gaps ? t->last - after - t->gaps : 0;
}
#endif
