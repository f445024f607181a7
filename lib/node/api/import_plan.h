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
/* Stored messages that stay although the export lacks them. */
struct import_kept {
    uint64_t first, last;
};

struct import_chat {
    struct wk_map_entry entry;
    struct wk_channel_key key; /* borrows from name */
    uint32_t slot;
    char *refusal; /* NULL: the chat is continued */
    /* These three tell whether the bundle has a real list of members. */
    bool is_unlisted, has_silent_member, has_notices;
    uint32_t pins;           /* how many it has after what was written so far */
    uint64_t read;           /* messages of the bundle */
    uint64_t last_ms;        /* of those, so far */
    uint64_t last, end;      /* the node's last number, before and after the import */
    uint64_t stored;         /* messages on the node */
    uint64_t lost, n_kept;   /* those of them that the export lacks: deleted, and kept */
    uint64_t lost_files;     /* stored messages whose attachment the bundle lacks */
    uint64_t last_absent_ms; /* of the messages from since_ms on that the export lacks */
    uint64_t edited, joined, left, stayed;
    struct wk_buf runs;   /* struct import_run, ascending */
    struct wk_buf drops;  /* struct import_drop, ascending */
    struct wk_buf kept;   /* struct import_kept, ascending */
    struct wk_buf absent; /* (str uid)*: the members that the export lacks; all leave or all stay */
    struct wk_buf moved;  /* (str im_update)*: unlisted reactions that follow their message */
    struct wk_buf roles;  /* the value of the bundle's "group" */
    uint8_t name[];       /* the type, then the id */
};

/* What import_plan.wanted remembers of a chat. */
enum import_fact {
    IMPORT_EDITED,     /* by the node's number: the export has another content */
    IMPORT_MEMBER,     /* by uid */
    IMPORT_WRITER,     /* by uid, if the bundle does not say which lists of members are real */
    IMPORT_REACTION,   /* by the node's number, uid and emoji */
    IMPORT_PINNED,     /* by the node's number: the export pins it */
    IMPORT_WAS_PINNED, /* by the node's new number: a pinned message has moved there */
    /* The following facts have a value. */
    IMPORT_ROOT,      /* by the bundle's number: the kept message to which it replies */
    IMPORT_FILE_FROM, /* by the node's new number: the former one of a message with a file */
    IMPORT_PAYLOAD,   /* by the node's new number: 1 + the offset of its payload in `carried` */
    IMPORT_PARTIAL,   /* by the node's number and an emoji with unlisted users: its new number */
    /* These are in import_plan.passed, and their value is the node's number. */
    IMPORT_KEPT_ID, /* by old id */
    IMPORT_TIE      /* by timestamp, and old id or sender: it may yet come in the export */
};
#define IMPORT_PIN_STORED 2 /* in place of 1, for an IMPORT_PINNED that needs no writing */

/* The bundle's messages of a chat on either side of a stored one that it lacks. */
struct import_gap {
    bool has_before, has_after;
    uint64_t before_ms, after_ms;
};

struct import_plan {
    struct importing *i;
    struct wk_map chats;
    struct import_seen wanted; /* hashes of facts */
    struct wk_bundle_coverage coverage;
    uint64_t last_ms;      /* of the bundle's messages */
    struct wk_buf carried; /* (str payload)*: stored ones that take the place of the bundle's */
    uint64_t id_offset;
    struct wk_buf name, topic, payload, no, stored;
    /* The chat whose messages are being matched, and its stored records that are yet to be. */
    struct import_chat *open;
    struct im_pins open_pins;
    struct import_seen passed; /* facts about its stored messages that the export has passed over */
    bool previous_hides_file;  /* a message of the bundle at its last_ms has file_hidden */
    struct wk_buf batch;
    struct wk_cursor unmatched;
    uint64_t next_seq; /* with which the next batch begins */
};

/* ---- import_plan.c --------------------------------------------------------------------------- */
/* These three make the plan, from every record of i->bundle.  They read the store and write
 * nothing.  Call import_plan_fini in any case. */
int import_plan_init(struct import_plan *p, struct importing *i, wkim_error *err);
int import_plan_item(struct import_plan *p, const struct wk_item *item);
int import_plan_judge(struct import_plan *p);
void import_plan_fini(struct import_plan *p);
struct import_chat *import_chat_of(struct import_plan *p, const struct wk_item *item); /* or NULL */
struct import_chat *import_chat_next(const struct import_plan *p, struct import_chat *after);
uint64_t import_chat_seq(const struct import_chat *c, uint64_t bundle_seq); /* the node's number */
bool import_chat_keeps(const struct import_chat *c, uint64_t seq); /* the export lacks it */
/* Gives a message the numbers of the node, also in its topic and file ids, and the stored payload
 * if that says more.  It borrows from p. */
int import_renumber(struct import_plan *p, const struct import_chat *c, struct wk_item *message);
/* What follows the prefix and id in the client_msg_no of an imported message; may be empty. */
wkim_slice import_old_id(wkim_slice client_msg_no);

/* ---- import_cover.c: whether the bundle proves that something was deleted -------------------- */
bool import_covers(const struct import_plan *p, uint64_t ms, bool lacks_root,
                   struct import_gap gap);
bool import_covers_members(const struct import_plan *p, const struct import_chat *c);

/* ---- import_loss.c --------------------------------------------------------------------------- */
/* Tells the caller what the plan removes and keeps.  WKIM_EINVAL: it must not be carried out. */
int import_losses_judge(struct import_plan *p, wkim_error *err);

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
/* The value of a fact that has only a number, or 0. */
static inline uint64_t import_value(const struct import_plan *p, const struct import_chat *c,
                                    enum import_fact kind, uint64_t number)
{
    return import_seen_last(&p->wanted, import_fact(c, kind, number, WK_LIT(""), WK_LIT("")));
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
 * node, and otherwise finds the members that the export lacks. */
int import_chat_judge(struct import_plan *p, struct import_chat *c);
/* Counts a member of the export, or refuses the chat if that user may have been removed here. */
int import_chat_admit(struct import_plan *p, struct import_chat *c, wkim_slice uid);

/* ---- import_continue.c: the plan is carried out in these three steps ------------------------- */
int import_continue_remove(struct import_plan *p);
int import_continue_item(struct import_plan *p, const struct wk_item *item);
int import_continue_finish(struct import_plan *p);
#endif
