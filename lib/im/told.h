/* Whether a user is told of a message.  Every outlet asks im_is_told, or im_told_after if it works
 * with positions, and has no rule of its own.  outlets.def says what stops each outlet.
 *
 * The facts lie in two slots: that of the channel (message/audience.h), and that of the user
 * (told/user.h).  A fact that is zero stops nothing.  So each slot can ask with the facts that it
 * has, and the user is told if both agree.  Any thread. */
#ifndef WK_IM_TOLD_H
#define WK_IM_TOLD_H
#include "im/internal.h"

enum im_untold {
    IM_UNTOLD_NO_ACCESS = 1 << 0, /* The user may not read the message now. */
    IM_UNTOLD_JOINED_LATER = 1 << 1,
    IM_UNTOLD_UNLISTED = 1 << 2,    /* The user's list lacks the chat. */
    IM_UNTOLD_SYSTEM_CHAT = 1 << 3, /* It is the system account's direct chat, which no list has. */
    IM_UNTOLD_BLOCKED = 1 << 4,
    IM_UNTOLD_MUTED = 1 << 5,
    IM_UNTOLD_READ = 1 << 6, /* The user has read it, or has written it. */
    IM_UNTOLD_FOR_OTHERS = 1 << 7,

    IM_UNTOLD_OUTSIDER = IM_UNTOLD_NO_ACCESS | IM_UNTOLD_JOINED_LATER | IM_UNTOLD_UNLISTED,
    IM_UNTOLD_UNINTERESTED =
        IM_UNTOLD_BLOCKED | IM_UNTOLD_MUTED | IM_UNTOLD_READ | IM_UNTOLD_FOR_OTHERS,
    IM_UNTOLD_NOT_UNREAD =
        IM_UNTOLD_NO_ACCESS | IM_UNTOLD_UNLISTED | IM_UNTOLD_SYSTEM_CHAT | IM_UNTOLD_READ,
};

enum im_outlet {
#define IM_OUTLET(name, number, reasons) IM_OUTLET_##name = (number),
#include "im/outlets.def"
#undef IM_OUTLET
    IM_OUTLETS
};

/* How one user stands towards one chat. */
struct im_recipient {
    /* The channel's slot knows these. */
    bool denied;
    bool system_chat;
    uint64_t first_seq; /* The user may not read earlier messages. */
    uint64_t join_seq;  /* This is the first message after the user joined. */
    uint64_t own;       /* This is the user's last send that marked the chat as read. */
    /* The user's slot knows these. */
    bool banned, unlisted, muted;
    uint64_t read, forced; /* These are as for im_read_to. */
    uint64_t cleared;      /* The user has deleted the messages up to this one. */
};

/* Commands and unstored messages have this number, which lies above every position. */
#define IM_SEQ_UNNUMBERED ((uint64_t)INT64_MAX)

/* What one message is to that user. */
struct im_told_message {
    uint64_t seq;
    bool is_own, is_blocked;
    bool is_for_others;  /* Its list `visibles` lacks the user. */
    bool overrides_mute; /* It mentions the user by name, and is to be pushed. */
};

static inline bool im_outlet_heeds(enum im_outlet outlet, enum im_untold reason)
{
    static const uint8_t reasons_of[IM_OUTLETS] = {
#define IM_OUTLET(name, number, reasons) [number] = (reasons),
#include "im/outlets.def"
#undef IM_OUTLET
    };

    return reasons_of[outlet] & reason;
}

static inline uint64_t im_later_seq(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* What counts as read to a user whose last send that reads is `own`: it counts from the number
 * on that was the last when a number of unread ones was set (`forced`). */
static inline uint64_t im_read_to(uint64_t read, uint64_t forced, uint64_t own)
{
    return own > read && own > forced ? own : read;
}

/* The user is told of no message up to this one.  UINT64_MAX means that they are told of none. */
static inline uint64_t im_told_after(enum im_outlet outlet, const struct im_recipient *r)
{
    uint64_t after = 0;

    if ((im_outlet_heeds(outlet, IM_UNTOLD_NO_ACCESS) && (r->denied || r->banned)) ||
        (im_outlet_heeds(outlet, IM_UNTOLD_UNLISTED) && r->unlisted) ||
        (im_outlet_heeds(outlet, IM_UNTOLD_SYSTEM_CHAT) && r->system_chat))
        return UINT64_MAX;
    if (im_outlet_heeds(outlet, IM_UNTOLD_NO_ACCESS))
        after = im_later_seq(r->cleared, r->first_seq ? r->first_seq - 1 : 0);
    if (im_outlet_heeds(outlet, IM_UNTOLD_JOINED_LATER) && r->join_seq)
        after = im_later_seq(after, r->join_seq - 1);
    if (im_outlet_heeds(outlet, IM_UNTOLD_READ))
        after = im_later_seq(after, im_read_to(r->read, r->forced, r->own));
    return after;
}

static inline bool im_is_told(enum im_outlet outlet, const struct im_recipient *r,
                              const struct im_told_message *m)
{
    return m->seq > im_told_after(outlet, r) &&
           !(im_outlet_heeds(outlet, IM_UNTOLD_READ) && m->is_own) &&
           !(im_outlet_heeds(outlet, IM_UNTOLD_BLOCKED) && m->is_blocked) &&
           !(im_outlet_heeds(outlet, IM_UNTOLD_FOR_OTHERS) && m->is_for_others) &&
           !(im_outlet_heeds(outlet, IM_UNTOLD_MUTED) && r->muted && !m->overrides_mute);
}

/* Whether it is uid's direct chat with the system account. */
static inline bool im_is_system_chat(const wkim_channel_id *id, wkim_slice uid)
{
    return id->channel_type == WKIM_CHANNEL_PERSON &&
           wk_slice_eq(wkim_channel_id_peer(id, uid), WK_LIT(WKIM_SYSTEM_UID));
}

/* Whether a block of this sender counts.  Nobody can block a system account.  @shard of the slot */
static inline bool im_can_be_blocked(struct im_slot *is, wkim_slice sender)
{
    return sender.n && wk_uid_fits(sender) &&
           !im_is_system(is->im, wk_slot_shard(is->slot)->index, sender);
}
#endif
