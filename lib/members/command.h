/* A command as it is read: fixed fields at once, records one after the other from its bytes. */
#ifndef WK_MEMBERS_COMMAND_H
#define WK_MEMBERS_COMMAND_H
#include "members/internal.h"

/* Stored: never reuse a tag.  A new one needs a higher feature level: who does not know it stops.
 */
enum wk_command_tag {
    WK_COMMAND_CLUSTER = 1,
    WK_COMMAND_FLAGS = 2,
    WK_COMMAND_ORIGIN = 3,
    WK_COMMAND_SLOTS = 4,
    WK_COMMAND_REPLICAS = 5,
    WK_COMMAND_LEVEL = 6,
    WK_COMMAND_REPLACES = 7,
    WK_COMMAND_SEEN = 8,
    WK_COMMAND_ID = 9,
    WK_COMMAND_TO = 10,
    WK_COMMAND_SLOT = 11,
    WK_COMMAND_NODE = 12, /* record, repeated */
    WK_COMMAND_PLACE = 13 /* record, repeated */
};
enum { WK_COMMAND_HOLDS = 1, WK_COMMAND_FOUNDING = 2, WK_COMMAND_FORCE = 4 };

struct wk_parsed_command {
    struct wk_members_command c; /* without nodes, places and slots; their numbers are set */
    struct wk_cursor fields;     /* borrowed, for wk_command_next */
    bool unknown;                /* has fields of a newer release */
};
bool wk_command_decode(struct wk_parsed_command *out, wkim_slice in); /* false: damaged */
/* The next record under the tag. */
bool wk_command_next(struct wk_cursor *fields, uint64_t tag, wkim_slice *record);
/* Refuses to remove the node. */
int wk_members_still_holds(uint16_t node, uint32_t slots, struct wkim_error *err);
#endif
