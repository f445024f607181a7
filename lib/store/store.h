/* The storage API: typed tables of the slots over an ordered key-value back end.
 *
 * Every row belongs to a slot; keys start with the slot so that a slot is a few key ranges.  State
 * is written with the back end's own log off: the slot log is the redo log.  One transaction per
 * applied batch carries the rows and the applied index of each slot in it.
 *
 * Threads: a wk_txn belongs to one thread; commit, gets and scans may run on any thread at once.
 * Commit and gets that hit memory do not block; scans belong on a reader thread (reader.h). */
#ifndef WK_STORE_STORE_H
#define WK_STORE_STORE_H
#include "base/buf.h"
#include "base/error.h"

/* The newest number in a FORMAT file.  It rises with the feature level (level.h), so that older
 * programs refuse the store instead of calling its rows damaged.  README: how to add a field. */
#define WK_STORE_FORMAT 12u

struct wk_conversion_host;
struct wk_store;
/* NULL or 0: defaults (256 MB, 128 MB, 2).  Up to three more memtables may wait to be written. */
enum wk_store_compression { WK_STORE_LZ4, WK_STORE_ZSTD, WK_STORE_PLAIN };
struct wk_store_options {
    uint64_t cache_bytes;        /* block cache */
    uint64_t memtable_bytes;     /* state kept in memory before it is written out */
    int background_threads;
    uint64_t reserve_bytes; /* storage.reserve: compactions leave it free while they can */
    uint64_t purge_s; /* deleted and replaced rows leave the tables after this long; 0: no limit */
    bool steady_deletions; /* old messages go as new ones come, so merging early frees space */
    /* NULL: the open leaves the large tables of earlier releases as they are (convert.h). */
    const struct wk_conversion_host *conversion;
    /* Of new tables; what is there stays readable.  One that the library was built without is
     * replaced by the next lighter. */
    enum wk_store_compression compression;
    /* For the offline reader.  Filters take memory for every row. */
    bool no_filters, no_compaction;
    bool never_flushed; /* by its user, so a forked child may open it (store/fork.h) */
    bool write_queue; /* commits reach the memtables on a thread of the store (write_queue.h) */
    /* Threads of the write queue (0: one), at most one for each of the shards that commit. */
    uint32_t writers, shards;
};
/* dir NULL: the in-memory back end.  WKIM_EVERSION when the directory was written by a newer
 * format, ECORRUPT, EIO; err names the path. */
int wk_store_open(struct wk_store **out, const char *dir, const struct wk_store_options *opt,
                  struct wkim_error *err);
void wk_store_close(struct wk_store *s);
/* The FORMAT file of a store that nobody has open: WKIM_ECORRUPT when it is missing or makes no
 * sense, then `mend` writes it; WKIM_EVERSION: of a newer program. */
int wk_store_format(const char *dir, bool mend, struct wkim_error *err);
/* A store that nobody has open, for wk_applied_get, wk_value_get and wk_store_look_slot alone;
 * nothing in it is changed. */
int wk_store_look(struct wk_store **out, const char *dir, struct wkim_error *err);
/* Reads every row of the slot; WKIM_ECORRUPT with what is damaged.  WKIM_EIO, here and in a
 * salvage: the disk fails, and nothing is known. */
int wk_store_look_slot(struct wk_store *s, uint32_t slot, struct wkim_error *err);
/* The same for the rows behind those of all slots: the node's and the store's own. */
int wk_store_look_rest(struct wk_store *s, uint32_t slots, struct wkim_error *err);
/* The applied index that the last flush left, from outside of the tables; 0: not known. */
uint64_t wk_store_flushed_index(const char *dir, uint32_t slot);
/* Writes every row that can be read of the store in `from` into a new one in `dir`.  look: that
 * store; NULL if it cannot even be looked at, then all table files in its folder are read. */
int wk_store_salvage(const char *from, struct wk_store *look, const char *dir,
                     struct wkim_error *err);
/* Make everything committed before the call durable (all tables atomically).  Blocks: maintenance
 * thread only. */
int wk_store_flush(struct wk_store *s, struct wkim_error *err);
/* Rewrites all table files without the deleted rows, a few at a time.  Blocks; one call at a time.
 * *cancel ends it early with an error. */
int wk_store_compact(struct wk_store *s, _Atomic bool *cancel, struct wkim_error *err);
/* Consistent copy into a new directory, after a flush (hard links where possible).  WKIM_EEXIST;
 * WKIM_EUNSUPPORTED in memory. */
int wk_store_checkpoint(struct wk_store *s, const char *dir, struct wkim_error *err);
/* True while flushes or merges are far behind: proposals should answer EBUSY.  Who goes on
 * committing all the same is blocked soon, until a flush ends.  Any thread. */
bool wk_store_stalled(struct wk_store *s);
/* WKIM_OK, or why nothing can be written at present: the disk refused a flush.  The store tries by
 * itself until it can; what was committed is kept and can be read.  Any thread. */
int wk_store_fault(const struct wk_store *s);
/* A read or a merge has met a damaged table: some rows answer WKIM_ECORRUPT, the others go on. */
bool wk_store_damaged(const struct wk_store *s);
/* Grows with commits that delete rows.  Queue rows come and go all the time, and count less. */
uint64_t wk_store_deletions(const struct wk_store *s);
/* Bytes that the running compaction has yet to write.  Takes no lock. */
uint64_t wk_store_unwritten(const struct wk_store *s);
struct wk_store_stats {
    uint64_t memtable_bytes, disk_bytes, cache_bytes, bytes_written /* flush + compaction */;
    uint64_t message_bytes;        /* of disk_bytes */
    uint64_t compaction_debt_bytes;
    uint64_t compactions, flushes; /* under way */
    uint64_t memtables, snapshots; /* not written out yet, held open */
    uint64_t rows_read;            /* on disk: gets, seeks, and the entries that scans passed */
};
void wk_store_stats(struct wk_store *s, struct wk_store_stats *out);

/* A channel as stored: type and stored id. */
struct wk_channel_key {
    uint8_t type;
    wkim_slice id;
};

/* ---- transactions ---------------------------------------------------------------------------- */
struct wk_txn;
int wk_txn_new(struct wk_txn **out, struct wk_store *s);  /* reusable: commit and clear empty it */
void wk_txn_free(struct wk_txn *t);
void wk_txn_clear(struct wk_txn *t);
size_t wk_txn_bytes(const struct wk_txn *t);
/* Several writers share a transaction one after the other.  A cut drops what was appended since the
 * mark and only the failure that came since then: rows of those before it are never committed
 * without one that is missing. */
struct wk_txn_mark {
    size_t bytes;
    int rc;
};
struct wk_txn_mark wk_txn_mark(const struct wk_txn *t);
void wk_txn_cut(struct wk_txn *t, const struct wk_txn_mark *to);
int wk_txn_rc(const struct wk_txn *t); /* what a commit would fail with before it wrote; WKIM_OK */
int wk_txn_commit(struct wk_txn *t, struct wkim_error *err); /* all or nothing, visible at return */
/* Puts and deletes cannot fail before commit, which reports WKIM_ENOMEM. */

/* ---- slot progress --------------------------------------------------------------------------- */
struct wk_row_applied { uint64_t index, term, mark; }; /* mark: of the slot's machine */
void wk_applied_put(struct wk_txn *t, uint32_t slot, const struct wk_row_applied *row);
void wk_applied_delete(struct wk_txn *t, uint32_t slot);
int wk_applied_get(struct wk_store *s, uint32_t slot, struct wk_row_applied *out); /* ENOTFOUND */
/* Deletes all that entries of the slot wrote, the applied index too, so that they can be applied
 * once more.  Named values stay. */
void wk_slot_rows_delete(struct wk_txn *t, uint32_t slot);
#define WK_NODE_ROWS 0xf001u /* instead of a slot: rows of this node, which no other one gets */
/* Small named values: cluster id, slot count, raft configuration of a slot ... */
void wk_value_put(struct wk_txn *t, uint32_t slot, wkim_slice name, wkim_slice value);
void wk_value_delete(struct wk_txn *t, uint32_t slot, wkim_slice name);
int wk_value_get(struct wk_store *s, uint32_t slot, wkim_slice name, struct wk_buf *out);
/* How many slots there are: fixed when the data is created, as another count would hide rows. */
void wk_slot_count_put(struct wk_txn *t, uint32_t count);
int wk_slot_count_get(struct wk_store *s, uint32_t *count); /* ENOTFOUND */

/* ---- messages -------------------------------------------------------------------------------- */
/* `record` is a message record (proto/record.h) with its message_seq patched; stored as it is. */
void wk_message_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch, uint64_t seq,
                    wkim_slice record);
/* The record that was put when wk_txn_bytes said `at`; borrowed until something else is put.  Empty
 * when it was left out, as the transaction fails. */
wkim_slice wk_message_written(const struct wk_txn *t, size_t at);
void wk_message_delete(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                       uint64_t seq);
void wk_message_delete_range(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                             uint64_t from_seq, uint64_t to_seq); /* [from, to] */
/* The commit of a deleted range costs about 1 us per row in it: take long histories in pieces. */
int wk_message_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, uint64_t seq,
                   struct wk_buf *out); /* appended */
/* Calls each() for rows with from <= seq <= to, ascending or descending, until it returns non-zero
 * (returned) or the range ends (WKIM_OK).  record is borrowed until each() returns. */
typedef int (*wk_message_each)(void *arg, uint64_t seq, wkim_slice record);
int wk_message_scan(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                    uint64_t from_seq, uint64_t to_seq, bool descending, wk_message_each each,
                    void *arg);
/* Ascending, but it may leave out the table files that are older than the newest one with a row in
 * the range.  The rows that it shows are current. */
int wk_message_scan_newest(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                           uint64_t from_seq, uint64_t to_seq, wk_message_each each, void *arg);
/* Highest stored row from from_seq on; WKIM_ENOTFOUND when none.  Deleted rows cost time until they
 * are merged away: a from_seq behind them spares the walk over them. */
int wk_message_last_seq(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                        uint64_t from_seq, uint64_t *seq);
/* Channels that have messages, one by one in the order of their keys, backwards: the one before
 * *before (NULL: the last of the slot).  id: cleared, then its bytes, which out->id borrows.
 * WKIM_ENOTFOUND: there is none. */
int wk_message_channel_before(struct wk_store *s, uint32_t slot,
                              const struct wk_channel_key *before, struct wk_channel_key *out,
                              struct wk_buf *id);

/* Last message_seq a uid sent to a channel (unread is computed from it). */
void wk_sent_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch, wkim_slice uid,
                 uint64_t seq);
void wk_sent_delete(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                    wkim_slice uid);
int wk_sent_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, wkim_slice uid,
                uint64_t *seq); /* ENOTFOUND */

/* ---- channels -------------------------------------------------------------------------------- */
/* Limits of a channel's history: those that are set hold instead of the node's; 0: none. */
enum wk_keep_bits {
    WK_KEEP_AGE = 1,
    WK_KEEP_MESSAGES = 2,
    WK_KEEP_BYTES = 4,
    WK_KEEP_AWAKE = 8 /* from feature level 9: they were set while retention was not off */
};
struct wk_keep {
    uint8_t set; /* enum wk_keep_bits */
    uint64_t age_s, messages, bytes;
};
enum wk_member_history { WK_HISTORY_UNSET, WK_HISTORY_ALL, WK_HISTORY_JOINED };
struct wk_row_channel {
    bool ban, large, disband, send_ban, allow_stranger;
    /* created through the API (a log alone does not make a channel exist) */
    bool exists;
    bool conversations;       /* conversation rows of the pair were made */
    bool renewed;             /* an erasure removed one: the next starts at the next message */
    bool known_only;          /* from feature level 4: as in the user's profile */
    bool has_roles;           /* from feature level 4: im/channel/roles.h */
    bool has_sleepers;        /* from feature level 5: im/channel/sleepers.h */
    uint8_t history;          /* enum wk_member_history */
    uint64_t last_seq_floor;  /* numbers up to here were given out, also when rows are deleted */
    uint64_t retained_from;   /* numbers below are deleted: readers do not see them any more */
    uint64_t members_version; /* grows with every change of subscribers or lists */
    uint64_t n_subscribers, n_allow, n_deny;
    uint64_t created_ms, updated_ms;
    uint64_t erased_to;       /* rows up to here have left the store; below retained_from */
    uint64_t holed_to;        /* highest number that was deleted by itself; 0: none */
    /* Bytes of the records with erased_to < seq <= sized_to, as far as they were added up. */
    uint64_t sized_to, sized_bytes;
    struct wk_keep keep;
    uint64_t folded_revision; /* from feature level 5: its revision when that row was swept */
    uint64_t send_bans_lifted; /* from feature level 5: im/flag_requests.h */
    bool send_ban_direct;      /* likewise */
    bool open;                 /* from feature level 5: a live channel that anybody may watch */
    uint32_t slow_mode_s;      /* likewise: between two messages of a user while it is open */
    /* From feature level 7, for each user whom the id names: messages up to here were sent before
     * that uid was erased, and are hidden from it.  0 once they are below retained_from. */
    uint64_t hidden_to[2];
    /* From feature level 10 (im/channel/thread_channels.h). */
    uint64_t root_seq; /* of a thread: the number of its root in the parent; 0: it has no link */
    bool has_threads;  /* A thread has been linked to one of its messages. */
    /* From feature level 10: an agent group's policy (im/agent_requests.h), and a chat's part in
     * the loop guard (im/message/turns.h). */
    bool agent_group;
    uint8_t max_agent_turns, max_hop_depth, agent_turns;
    uint64_t policy_changes, loop_reported_ms;
};
void wk_channel_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                    const struct wk_row_channel *row);
int wk_channel_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                   struct wk_row_channel *out);
/* Ascending by key, those behind `after` (NULL: from the first; it need not exist). */
typedef int (*wk_channel_each)(void *arg, const struct wk_channel_key *ch,
                               const struct wk_row_channel *row);
int wk_channel_scan(struct wk_store *s, uint32_t slot, const struct wk_channel_key *after,
                    wk_channel_each each, void *arg);

/* Three lists of uids per channel. */
enum wk_list_kind {
    WK_LIST_SUBSCRIBER = 1,
    WK_LIST_ALLOW = 2,
    WK_LIST_DENY = 3,
    WK_LIST_SOURCE = 4, /* who the data source last named as subscribers */
    WK_LIST_KINDS = 5
};
/* From feature level 10, what a subscriber of an agent group is (im/channel/waking.h). */
enum wk_member_attribute {
    WK_MEMBER_AGENT = 1,
    WK_MEMBER_TARGETED = 2, /* The member gets only the messages that wake them. */
    WK_MEMBER_READ_ONLY = 4,
    WK_MEMBER_ATTRIBUTES = 7
};
struct wk_row_member {
    uint64_t id, created_ms, updated_ms;
    uint64_t join_seq;
    uint64_t attribute_changes;
    uint8_t attributes;
};
void wk_member_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                   wkim_slice uid, const struct wk_row_member *row);
void wk_member_delete(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                      uint8_t list, wkim_slice uid);
void wk_member_delete_all(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                          uint8_t list);
int wk_member_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                  wkim_slice uid, struct wk_row_member *out);
/* Ascending by uid bytes, starting after `after` (empty: from the first). */
typedef int (*wk_member_each)(void *arg, wkim_slice uid, const struct wk_row_member *row);
int wk_member_scan(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                   wkim_slice after, wk_member_each each, void *arg);

/* ---- users ----------------------------------------------------------------------------------- */
struct wk_row_device {
    uint8_t flag, level;
    wkim_slice token;
    uint64_t created_ms, updated_ms;
    uint64_t expires_ms; /* 0: never; another value needs feature level 2 */
};
void wk_device_put(struct wk_txn *t, uint32_t slot, wkim_slice uid,
                   const struct wk_row_device *row);
void wk_device_delete(struct wk_txn *t, uint32_t slot, wkim_slice uid, uint8_t flag);
/* token is copied into *token (cleared first); row->token is borrowed from it. */
int wk_device_get(struct wk_store *s, uint32_t slot, wkim_slice uid, uint8_t flag,
                  struct wk_row_device *out, struct wk_buf *token);
/* The uid of each device, ascending by key, behind all devices of `after` (may be empty). */
int wk_device_scan(struct wk_store *s, uint32_t slot, wkim_slice after,
                   int (*each)(void *arg, wkim_slice uid), void *arg);
void wk_system_uid_put(struct wk_txn *t, uint32_t slot, wkim_slice uid);
void wk_system_uid_delete(struct wk_txn *t, uint32_t slot, wkim_slice uid);
int wk_system_uid_scan(struct wk_store *s, uint32_t slot, int (*each)(void *arg, wkim_slice uid),
                       void *arg);

/* ---- conversations --------------------------------------------------------------------------- */
/* From feature level 4, the kind of a chat whose user is on the deny list: it is not shown. */
#define WK_CONVERSATION_SUSPENDED 2
/* From feature level 5, the place of a row in its user's index (im/conversation/index.h). */
struct wk_dormancy {
    uint64_t generation; /* of that index; 0: it is in none */
    uint64_t rank_ms, changed_ms;
    uint8_t state;
};
struct wk_row_conversation {
    uint8_t kind;              /* 0 chat, 1 command, or WK_CONVERSATION_SUSPENDED */
    bool deleted;              /* row removed by the user; hidden until a newer message */
    uint64_t read_seq, deleted_seq, join_seq;
    int64_t unread_shift;      /* setUnread upward beyond what positions say; normally 0 */
    uint64_t created_ms, updated_ms;
    bool activated;            /* shown also without a message */
    bool withheld;             /* from feature level 4: a data source denied the last list */
    /* From feature level 3; stored only if state_ms is set. */
    bool pinned, has_extra;
    int64_t mute_until;        /* Unix time in seconds; -1: always */
    uint64_t state_ms;         /* when it was last configured or cleared */
    struct wk_dormancy dormancy;
};
void wk_conversation_put(struct wk_txn *t, uint32_t slot, wkim_slice uid,
                         const struct wk_channel_key *ch, const struct wk_row_conversation *row);
void wk_conversation_delete(struct wk_txn *t, uint32_t slot, wkim_slice uid,
                            const struct wk_channel_key *ch);
int wk_conversation_get(struct wk_store *s, uint32_t slot, wkim_slice uid,
                        const struct wk_channel_key *ch, struct wk_row_conversation *out);
typedef int (*wk_conversation_each)(void *arg, const struct wk_channel_key *ch,
                                    const struct wk_row_conversation *row);
int wk_conversation_scan(struct wk_store *s, uint32_t slot, wkim_slice uid,
                         wk_conversation_each each, void *arg);
/* Ascending by key, those behind `after` (NULL: from the first; it need not exist). */
int wk_conversation_scan_after(struct wk_store *s, uint32_t slot, wkim_slice uid,
                               const struct wk_channel_key *after, wk_conversation_each each,
                               void *arg);

/* ---- queues ---------------------------------------------------------------------------------- */
/* Durable effects that live in another slot; id is the raft index << 16 | number within the
 * entry. */
void wk_outbox_put(struct wk_txn *t, uint32_t slot, uint64_t id, wkim_slice body);
void wk_outbox_delete(struct wk_txn *t, uint32_t slot, uint64_t id);
int wk_outbox_scan(struct wk_store *s, uint32_t slot, uint64_t from_id,
                   int (*each)(void *arg, uint64_t id, wkim_slice body), void *arg);

#define WK_ROW_KEY_BYTES_MAX 8221
/* Generic rows of rooms whose tables come later (events, hook queue, command positions): the room
 * owns `table` numbers from 64 up. Same rules. */
void wk_row_put(struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice key, wkim_slice value);
void wk_row_delete(struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice key);
/* Keys from `from` up to, without, `end`; its cost does not depend on how many there could be. */
void wk_row_delete_range(struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice from,
                         wkim_slice end);
/* Every key with the prefix. */
void wk_row_delete_prefix(struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice prefix);
int wk_row_get(struct wk_store *s, uint32_t slot, uint8_t table, wkim_slice key,
               struct wk_buf *out);
/* Keys with `prefix`, ascending, starting at `from` (empty: the first). */
int wk_row_scan(struct wk_store *s, uint32_t slot, uint8_t table, wkim_slice prefix,
                wkim_slice from, int (*each)(void *arg, wkim_slice key, wkim_slice value),
                void *arg);

/* ---- slots as a whole ------------------------------------------------------------------------ */
/* The rows of the slot as they are now, for wk_applied_get and wk_part_read alone, while the store
 * goes on.  One thread at a time.  Close it soon: what is deleted meanwhile keeps its room. */
int wk_store_cut(struct wk_store **out, struct wk_store *s, uint32_t slot);
/* The same for all slots and the rows of the node, at one moment; also for wk_value_get. */
int wk_store_cut_all(struct wk_store **out, struct wk_store *s);

/* Rows that follow each other.  A slot is copied part by part: begin with zeros, wk_part_read,
 * wk_part_next ...  The applied index is in none: who copies writes it at the end. */
#define WK_PART_BYTES 1048576u /* a part ends with the row that reaches this */
struct wk_part {
    uint8_t column;
    struct wk_buf after; /* last key of the part before; empty: it begins the column */
    struct wk_buf to;    /* its last key; empty: it ends the column */
    struct wk_buf rows;  /* (key, value) ... */
};
void wk_part_fini(struct wk_part *p);
/* Reads the rows behind `after` up to `to`, but no more than a part holds; then `to` says where it
 * ends. */
int wk_part_read(struct wk_part *p, struct wk_store *cut, uint32_t slot);
/* Sets `p` to what follows it, without its rows.  False: that was the last part. */
bool wk_part_next(struct wk_part *p);
/* The slot has `own` and is to have `rows`, from own->after up to `to`, which is not behind
 * own->to: what differs is written.  WKIM_EPROTO: they are no such rows. */
int wk_part_write(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                  wkim_slice rows);
/* The same, but it only deletes. */
int wk_part_prune(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                  wkim_slice rows);
#endif
