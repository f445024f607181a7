/* How other people stand towards one user: blocks, privacy and presence.  Feature level 4. */
#ifndef WK_IM_RELATION_H
#define WK_IM_RELATION_H
#include "im/request.h"

enum im_relation {
    IM_RELATION_BLOCKS = 1,   /* the other has blocked the user */
    IM_RELATION_UNLISTED = 2, /* allow lists are on, and the other's lacks the user */
    IM_RELATION_KNOWN_ONLY =
        4,                 /* the other wants no strangers, and has not allow-listed the user */
    IM_RELATION_WROTE = 8, /* the other has written to the user */
    IM_RELATION_ONLINE = 16,
    /* From level 5, if WKIM_SYSTEM_UID asks: */
    IM_RELATION_UNFIT = 32,  /* the other has ban or send_ban, or is a system account */
    IM_RELATION_ACCOUNT = 64 /* the other has a token or a profile */
};

/* Whether the user may write to the other, or add them to a group. */
static inline bool im_relation_admits(uint8_t r)
{
    return !(r & (IM_RELATION_BLOCKS | IM_RELATION_UNLISTED)) &&
           (!(r & IM_RELATION_KNOWN_ONLY) || r & IM_RELATION_WROTE);
}

/* Appends to `admitted` those of the invited whom a user may add to a group.  Both lists are
 * (str uid)*, and relations has one entry for each of the invited. */
struct im_admitted {
    uint64_t count;
    uint64_t strangers; /* those of them who have not written to the user */
};
struct im_admitted im_relations_admit(wkim_slice invited, const uint8_t *relations,
                                      struct wk_buf *admitted);

#define IM_RELATIONS_FIELDS(X) X(uid, uid) X(bytes, items)
IM_REQUEST(im_relations, IM_RELATIONS_FIELDS)
/* Without a chat it asks the other's slot; with the stored id of their chat, the slot of that.
 * Any other id is that of a group. */
#define IM_RELATIONS_ITEM_FIELDS(X) X(uid, other) X(str, chat)
IM_REQUEST(im_relations_item, IM_RELATIONS_ITEM_FIELDS)

/* As the request of IM_LIST_CHANGE. */
#define IM_BLOCK_FIELDS(X) X(key, key) X(u8, list) X(u8, change) X(u64, now_ms) X(bytes, uids)
IM_REQUEST(im_block, IM_BLOCK_FIELDS)

/* False: a data source supplies the lists, and the stored ones have no effect. */
bool im_relations_are_stored(const struct im *im);
/* relations: one for each of the others, borrowed; NULL unless code is WKIM_OK. */
typedef void im_relations_fn(void *user, int code, const uint8_t *relations);
/* others: (str uid)*; nothing is kept of it.  IM_RELATION_WROTE is looked up in their direct chats
 * if `with_chats`, and in the group, if one is named.  done() runs once, perhaps before this
 * returns: on `origin`, or without one on any thread. */
void im_relations_ask(struct im *im, struct wk_shard *origin, wkim_slice uid, wkim_slice others,
                      bool with_chats, wkim_slice group, im_relations_fn *done, void *user);
#endif
