/* Inside of an import: rows on their way into the slots; for lib/node/api only. */
#ifndef WK_NODE_API_IMPORT_H
#define WK_NODE_API_IMPORT_H
#include <pthread.h>
#include <wkim/import.h>
#include "base/limits.h"
#include "base/settings.h"
#include "bundle/item.h"
#include "im/import/import.h"
#include "im/records/records.h"
#include "node/node.h"

/* ---- import_lanes.c -------------------------------------------------------------------------- */
/* Rows of one slot.  One command at a time is under way, so that they arrive in their order. */
struct import_lane {
    struct import_lanes *all;
    struct wk_buf rows;
    struct wk_call call;
    struct wk_blob *sent; /* to be sent again after a failure that ends */
    uint16_t op;
    bool busy;
    int code;
};
struct import_lanes {
    struct wk_cluster *cluster; /* NULL: rows are dropped */
    struct import_lane *lanes;
    uint32_t n;
    size_t bytes_max;     /* of a lane */
    pthread_mutex_t lock; /* busy and code of all */
    pthread_cond_t done;
};
int import_lanes_init(struct import_lanes *l, struct wk_cluster *c);
void import_lanes_fini(struct import_lanes *l); /* waits for what is under way */
/* Blocks while the slot is behind.  What an earlier command failed with is told here, too. */
int import_lane_put(struct import_lanes *l, uint32_t slot, enum im_import what, wkim_slice row);
/* A command of its own, behind the rows before it. */
int import_lane_send(struct import_lanes *l, uint32_t slot, enum im_op op, wkim_slice request);
int import_lanes_flush(struct import_lanes *l); /* all rows are stored */

/* ---- import_seen.c --------------------------------------------------------------------------- */
/* By the hash of a channel: the last number of its log that was read. */
struct import_seen {
    struct import_mark {
        uint64_t hash, last; /* last 0: free */
    } *marks;
    size_t cap, count;
};
uint64_t import_seen_last(const struct import_seen *s, uint64_t hash); /* 0: it was not read */
int import_seen_put(struct import_seen *s, uint64_t hash, uint64_t last);
void import_seen_fini(struct import_seen *s);

/* ---- import_event.c -------------------------------------------------------------------------- */
/* The state of a lane of events as IM_EVENT_PUT takes it; WKIM_EPROTO: the document is no such. */
int import_event_encode(struct wk_buf *out, const struct wk_item *item);

/* ---- import_compare.c: what the node has already.  Rows under way are not seen --------------- */
int import_has_data(const struct wkim_node *n); /* 1, 0, or why it is not known */
/* The last number that the channel of the record has given out. */
int import_stored_last(const struct wkim_node *n, const struct wk_item *item, uint64_t *last);
int import_has_channel(const struct wkim_node *n, const struct wk_item *item); /* 1, 0, an error */
/* 1: the item has other limits of retention for a channel with messages or limits; 0; an error. */
int import_limits_cut(const struct wkim_node *n, const struct wk_item *item);
enum import_stored { IMPORT_ABSENT, IMPORT_SAME, IMPORT_OTHER };
/* What stands in the place of the record, or an error.  ABSENT for kinds that cannot conflict. */
int import_compare(const struct wkim_node *n, const struct wk_item *item);
uint32_t import_slot_among(uint32_t count, const struct wk_item *item);
uint32_t import_slot(const struct wkim_node *n, const struct wk_item *item); /* 0 without a node */
void import_event_key(struct wk_buf *out, const struct wk_item *item); /* of a state or a delta */

/* ---- import_rows.c: records -> rows ---------------------------------------------------------- */
struct importing {
    struct wkim_node *node; /* NULL: nothing is written */
    struct wkim_node *target; /* the same, but also in a dry run for a node without data */
    const wkim_import_options *opt;
    bool continues, dry_run;  /* wkim_import_continue */
    struct import_plan *plan; /* of that call, once it is made */
    wkim_import_changes changes;
    struct wk_s3_client *bucket;
    bool opens_folder;        /* files.dir has yet to be looked at */
    wkim_error file_error;    /* of import_file */
    bool bundles;
    bool fresh;             /* the node was empty: nothing has to be compared */
    bool resumed;           /* an earlier run has stored a part of the same sources */
    bool only_adds;         /* WK_BUNDLE_CHATS: the node's chats and profiles stay as they are */
    struct wk_foreign *source;
    struct wk_bundle **all, *bundle; /* one for each folder, and the one that is being read */
    uint32_t bundle_slots;         /* of its cluster; 0: it does not say */
    bool stale[WK_SLOT_COUNT_MAX]; /* by such a slot: another bundle has a later state of it */
    struct import_lanes lanes;
    wkim_import_counts counts;
    struct wk_buf row, text;
    struct wk_buf erasures; /* (str uid)*: they start when all rows are there */
    struct wk_buf threads;  /* (str id)*: they are linked when all rows are there */
    uint64_t now_ms, told_ms, records;
    /* The log whose messages come now; its end is told behind them. */
    bool in_log;
    struct wk_buf log_id;
    uint8_t log_type;
    uint64_t log_last, log_have; /* log_have: the node has given out the numbers up to here */
    int rc;                      /* of have() */
    struct import_seen seen;
    struct import_seen shared;   /* messages that have the file of another one (import_shared.c) */
    struct import_seen forked;   /* channels that have another history here */
};
static inline bool import_has_settings(const struct wk_item *item)
{
    return item->state_ms ||
           wk_conversation_has_settings(item->mute_until, item->pinned, item->extra.n);
}
int import_item(struct importing *i, const struct wk_item *item);
/* The record's rows, whatever the node has. */
int import_write(struct importing *i, const struct wk_item *item);
int import_put(struct importing *i, const struct wk_item *item, enum im_import what); /* i->row */
int import_update(struct importing *i, const struct wk_item *item);
int import_range(struct importing *i, const struct wk_item *log, uint64_t last, uint64_t first);
int import_report(struct importing *i, const struct wk_item *item, const char *why);
int import_leave_out(struct importing *i, const struct wk_item *item, const char *why);
int import_start_erasures(struct importing *i);
int import_end_log(struct importing *i);
/* 1 if the item's chat goes on here after the bundle's last message; otherwise 0 or an error. */
int import_is_ahead(const struct importing *i, const struct wk_item *item);
const char *import_judge(const struct wk_item *item); /* NULL, or why no row has room for it */
void import_count(wkim_import_counts *c, uint8_t kind);

/* ---- import_threads.c ------------------------------------------------------------------------ */
int import_link_threads(struct importing *i); /* All rows must be stored. */

/* ---- import_shared.c ------------------------------------------------------------------------- */
int import_note_files(struct importing *i, const struct wk_item *message);
/* The n-th of the noted messages that have this file, from 0; 0 after the last. */
uint64_t import_shared_seq(const struct importing *i, wkim_slice id, uint64_t n);

/* ---- export_files.c ------------------------------------------------------------------------- */
int export_files(const wkim_export_options *opt, bool has_records, wkim_import_counts *counts,
                 wkim_backup_files *out, wkim_error *err);

/* ---- import_files.c: attachments ------------------------------------------------------------- */
int import_files_prepare(struct importing *i, wkim_error *err); /* before the node is started */
int import_files_begin(struct importing *i, wkim_error *err); /* for a bundle that has files */
/* Stores the attachments of the export in `dir`.  Returns 1 if the node has no place for them. */
int import_attachments(struct importing *i, const char *dir, wkim_error *err);
void import_files_end(struct importing *i);
int import_file(struct importing *i, const struct wk_item *item);
int import_file_record(struct importing *i, const struct wk_item *item);
/* The same for the file of a message that had the number former_seq, unless that is 0.  In a
 * folder, the new id shares the stored bytes of the former one. */
int import_moved_file(struct importing *i, const struct wk_item *item, uint64_t former_seq);
/* If `text` names a file of item's message: the end of its id, which does not depend on the
 * message's number.  Otherwise empty. */
wkim_slice import_file_named(const struct wk_item *item, wkim_slice text);
/* `text`, with the file ids of item's message changed for the number seq.  It may borrow from *out,
 * which must be empty. */
wkim_slice import_move_files(struct wk_buf *out, const struct wk_item *item, wkim_slice text,
                             uint64_t seq);

/* import_agents.c */
bool import_has_attributes(const struct wk_item *item);
const char *import_judge_agents(const struct wk_item *item); /* Returns NULL, or what is wrong. */
/* Fails below their feature level: without these parts, nothing would end the agents' loops. */
int import_require_agents(const struct importing *i, const struct wk_item *item);
#endif
