/* An import that continues chats: what it is going to change.  For lib/node/api only. */
#ifndef WK_NODE_API_IMPORT_PLAN_H
#define WK_NODE_API_IMPORT_PLAN_H
#include "base/map.h"
#include "bundle/bundle.h"
#include "im/channel/pins.h"
#include "node/api/import.h"

#define IMPORT_NO_PREFIX "import-" /* of a client_msg_no; the message's id follows */

/* The bundle's message `from` has the number `to` on the node, and so on until the next run. */
struct import_run {
    uint64_t from, to;
};
/* A stored message that the export no longer has in that place. */
struct import_drop {
    uint64_t seq, bytes;
};

struct import_chat {
    struct wk_map_entry entry;
    struct wk_channel_key key; /* borrows from name */
    uint32_t slot;
    char *refusal;      /* NULL: the chat is continued */
    bool has_messages;  /* on the node */
    bool loses_file;    /* a stored message with a file is dropped or overwritten */
    uint32_t pins;      /* how many it has after what was written so far */
    uint64_t read;      /* messages of the bundle */
    uint64_t last, end; /* the node's last number, before and after the import */
    uint64_t kept_to;   /* the last stored message from before the bundle's since_ms */
    uint64_t edited, joined, left;
    uint64_t first_dropped_ms, last_dropped_ms;
    struct wk_buf runs;    /* struct import_run, ascending */
    struct wk_buf drops;   /* struct import_drop, ascending */
    struct wk_buf leavers; /* (str uid)* */
    struct wk_buf roles;   /* the value of the bundle's "group" */
    uint8_t name[];        /* the type, then the id */
};

/* What import_plan.wanted remembers of a chat. */
enum import_fact {
    IMPORT_EDITED,    /* by the node's number: the export has another content */
    IMPORT_MEMBER,    /* by uid */
    IMPORT_REACTION,  /* by the node's number, uid and emoji */
    IMPORT_PINNED,    /* by the node's number: the export pins it */
    IMPORT_WAS_PINNED /* by timestamp and old id: a pinned message was dropped */
};
#define IMPORT_PIN_STORED 2 /* in place of 1, for an IMPORT_PINNED that needs no writing */

struct import_plan {
    struct importing *i;
    struct wk_map chats;
    struct import_seen wanted; /* hashes of facts */
    bool has_since;
    uint64_t since_ms;
    uint64_t first_ms, last_ms; /* of the bundle's messages */
    uint64_t id_offset;
    struct wk_buf name, topic, payload, no, stored;
    /* The chat whose messages are being matched, and its stored records that are yet to be. */
    struct import_chat *open;
    struct im_pins open_pins;
    struct wk_buf batch;
    struct wk_cursor unmatched;
    uint64_t next_seq; /* with which the next batch begins */
};

/* ---- import_plan.c --------------------------------------------------------------------------- */
/* These three make the plan, from every record of i->bundle.  They read the store and write
 * nothing.  Call import_plan_fini in any case. */
int import_plan_init(struct import_plan *p, struct importing *i);
int import_plan_item(struct import_plan *p, const struct wk_item *item);
int import_plan_judge(struct import_plan *p, wkim_error *err);
void import_plan_fini(struct import_plan *p);
struct import_chat *import_chat_of(struct import_plan *p, const struct wk_item *item); /* or NULL */
struct import_chat *import_chat_next(const struct import_plan *p, struct import_chat *after);
uint64_t import_chat_seq(const struct import_chat *c, uint64_t bundle_seq); /* the node's number */
/* Gives a message the numbers of the node, also in its topic and file ids.  It borrows from p. */
int import_renumber(struct import_plan *p, const struct import_chat *c, struct wk_item *message);
/* What follows the prefix and id in the client_msg_no of an imported message; may be empty. */
wkim_slice import_old_id(wkim_slice client_msg_no);

/* ---- import_chat.c: a chat in the store.  Without a node, every chat is empty ---------------- */
/* A record of the kind that names the chat, and has nothing else yet. */
struct wk_item import_chat_item(const struct import_chat *c, uint8_t kind);
/* Makes the whole chat stay as it is, unless that is decided already.  WKIM_OK or WKIM_ENOMEM. */
int import_chat_refuse(struct import_chat *c, const char *why, wkim_slice uid);
uint64_t import_fact(const struct import_chat *c, enum import_fact kind, uint64_t number,
                     wkim_slice text, wkim_slice more);
static inline bool import_is_wanted(const struct import_plan *p, uint64_t fact)
{
    return import_seen_last(&p->wanted, fact) != 0;
}
int import_chat_row(const struct import_plan *p, const struct import_chat *c,
                    struct wk_row_channel *out);
int import_chat_pins(const struct import_plan *p, const struct import_chat *c, struct im_pins *out);
/* Appends its roles as a bundle has them, if it has any. */
int import_chat_roles(const struct import_plan *p, const struct import_chat *c, struct wk_buf *out);
/* Replaces p->stored, from which *out borrows.  WKIM_ENOTFOUND. */
int import_chat_message(struct import_plan *p, const struct import_chat *c, uint64_t seq,
                        struct wk_record *out);
/* Calls each() for the key and value of the chat's rows in a table that im_key_with_number keys. */
int import_chat_scan(const struct import_plan *p, const struct import_chat *c, uint8_t table,
                     int (*each)(void *arg, wkim_slice key, wkim_slice value), void *arg);
/* After the whole bundle: refuses the chat if the import would undo something that was done on the
 * node, and otherwise finds its leavers. */
int import_chat_judge(struct import_plan *p, struct import_chat *c);
/* Counts a member of the export, or refuses the chat if that user may have been removed here. */
int import_chat_admit(struct import_plan *p, struct import_chat *c, wkim_slice uid);

/* ---- import_continue.c: the plan is carried out in these three steps ------------------------- */
int import_continue_remove(struct import_plan *p);
int import_continue_item(struct import_plan *p, const struct wk_item *item);
int import_continue_finish(struct import_plan *p);
#endif
