/* What the files of this room share. */
#ifndef WK_MEMBERS_INTERNAL_H
#define WK_MEMBERS_INTERNAL_H
#include "members/members.h"
#include "members/tlv.h"

/* Stored: never reuse a tag. */
enum wk_members_node_tag {
    WK_NODE_ID = 1,
    WK_NODE_GENERATION = 2,
    WK_NODE_UUID = 3,
    WK_NODE_STATE = 4,
    WK_NODE_WEIGHT = 5,
    WK_NODE_LEVEL = 6,
    WK_NODE_ZONE = 7,
    WK_NODE_API = 8,
    WK_NODE_ADDRESSES = 9,
    WK_NODE_CHANGED = 10,
    WK_NODE_ABSENT = 11
};

/* The fields of a place; a slot and a planner's command have them under the same tags. */
enum wk_members_place_tag {
    WK_PLACE_SLOT = 1,
    WK_PLACE_WANTED = 2, /* u16 each */
    WK_PLACE_LEADER = 3,
    WK_PLACE_FLAGS = 4,
    WK_PLACE_CHANGED = 5,
    WK_PLACE_FIRST = 6 /* varints */
};
void wk_members_place_encode(struct wk_buf *out, uint32_t slot, const struct wk_members_place *p);
/* Takes a field; false: it is none of a place.  Damaged ones set c->bad. */
bool wk_members_place_field(struct wk_cursor *c, const struct wk_tlv *f, uint32_t *slot,
                            struct wk_members_place *p);
bool wk_members_place_votes(const struct wk_members_place *p, uint16_t node);
bool wk_members_place_same(const struct wk_members_place *a, const struct wk_members_place *b);

struct wk_members_node *wk_members_node_find(struct wk_members *m, uint16_t id);
struct wk_members_slot *wk_members_slot_find(struct wk_members *m, uint32_t slot);
/* A new record, in the order of ids; takes what *n owns.  NULL: no memory. */
struct wk_members_node *wk_members_node_add(struct wk_members *m, const struct wk_members_node *n);
bool wk_members_uuid_none(const uint8_t *uuid);
/* Nodes of the controller in a cluster of so many, unless the slots have more replicas. */
static inline uint32_t wk_members_control_size(uint32_t members)
{
    return members >= 7 ? 5 : members >= 3 ? 3 : members;
}
#endif
