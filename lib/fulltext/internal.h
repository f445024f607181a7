#ifndef WK_FULLTEXT_INTERNAL_H
#define WK_FULLTEXT_INTERNAL_H
#include <jansson.h>
#include <pthread.h>
#include <sqlite3.h>
#include <wkim/wkim.h>

#include "base/json.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "fulltext/fulltext.h"
#include "members/members.h"

#define FT_FIELDS_MAX 26 /* each has a letter, which starts its terms */
#define FT_TEXT_MAX 16384
#define FT_QUERY_MAX 2048
#define FT_HITS_MAX 10000
#define FT_TIMEOUT_MS 8000 /* of a search */
#define FT_PART_MS 2500    /* of one node's part in it */
#define FT_READERS_MAX 16
#define FT_PAGE_BYTES 4096
#define FT_CHECKSUM_BYTES 4
#define FT_CALLS_MAX 64
#define FT_PREFIX_MAX 6 /* each beginning of a word, up to so many letters, has its own list */
/* In a message's terms, one of these stands before each token. */
#define FT_BEFORE_WORD ' '
#define FT_BEFORE_PAIR '+' /* of unspaced letters, or the last of them */

/* A span is 2^32 consecutive sequence numbers of a channel, and `top` is the highest.  A message's
 * row id is (span number << 32) + (top - seq), so a span's rows are adjacent and newest first. */
#define FT_SPAN_BITS 32
#define FT_SPAN_MASK 0xffffffff

enum ft_statement {
    FT_SPAN,
    FT_SPANS,
    FT_ADD_SPAN,
    FT_ADD_SKEW,
    FT_NEIGHBOURS,
    FT_ADD_SOURCE,
    FT_ADD,
    FT_ADD_TERMS,
    FT_HAS,
    FT_DELETE,
    FT_CLEAR_MESSAGES,
    FT_CLEAR_SPANS,
    FT_SLOT_CHANNELS,
    FT_ID_CHANNELS,
    FT_ADD_THREAD,
    FT_ANY_THREAD,
    FT_THREADS,
    FT_DELETE_CURSOR,
    FT_CURSOR,
    FT_SET_CURSOR,
    FT_MATCHES,
    FT_ALL,
    FT_NOTE_DELETION,
    FT_COMPACTION_DUE,
    FT_LATER_SPAN,
    FT_DELETE_EMPTY_SPANS,
    FT_FREE_PAGES,
    FT_TRUNCATE_WAL,
    FT_STATEMENTS
};

/* A connection to the index. */
struct ft_db {
    sqlite3 *sql; /* NULL: closed */
    sqlite3_stmt *statements[FT_STATEMENTS];
    int64_t pending;  /* the first row of `source` that FTS5 has not seen; 0: none */
    int error;        /* the first SQLite error; later statements do nothing */
    bool is_outdated; /* That error only means another format, or other fields. */
    size_t stage;     /* of the compaction; 0: none is under way */
    int64_t compacted_span;
};

struct ft_vfs {
    sqlite3_vfs vfs, *system;
    char name[32];
};

/* A slot in one node's part of a search.  The numbers are on the wire. */
enum ft_state { FT_UNASKED, FT_BEHIND, FT_CURRENT };

/* How much of a slot the index has. */
struct ft_progress {
    uint64_t applied;     /* the log up to this entry */
    uint64_t complete_us; /* all that the leader had applied at this time */
    bool far_behind;
};

/* The latest read of a slot's feed. */
struct ft_read {
    uint64_t began_us, applied; /* the time, and the local replica's applied index then */
    uint64_t retry_us;          /* 0: it has not failed */
    bool local, latest;         /* it went to the local replica; to the leading one */
    bool waiting, more, replica_failed;
    bool emptied; /* there is none: the slot is foreign, and its rows are gone */
};

struct ft_slot {
    /* Under write_lock: */
    struct ft_read read;
    struct ft_progress written;
    /* Under lock: */
    struct ft_progress shown;           /* committed */
    uint64_t reset_us;                  /* when its rows last began to go */
    _Atomic uint64_t wanted_us;         /* a search waits for this complete_us */
    uint64_t awaited, awaited_since_ms; /* a log entry that `shown` lacked, and when that was */
    struct wk_members_place place;
    bool foreign; /* other nodes index it */
};

struct ft_reader {
    pthread_mutex_t lock;
    struct ft_db db;
};

struct wk_fulltext {
    wkim_node *node;
    const struct wk_log *log;
    char *folder, *path;
    const char *fields[FT_FIELDS_MAX];
    size_t n_fields;
    uint32_t fields_digest;
    uint64_t reserve; /* storage.reserve */
    int64_t compaction_delay_s;
    struct ft_vfs vfs;
    pthread_t indexer, threads[FT_READERS_MAX];
    size_t n_threads, n_readers;
    atomic_bool started, stop, damaged;
    atomic_bool hurry; /* a search waits for the next round */
    _Atomic enum wk_fulltext_trouble trouble;
    atomic_size_t fetching; /* messages that all searches have asked the leaders for */
    atomic_int scrubs;      /* waiting for write_lock */
    struct ft_reader readers[FT_READERS_MAX];

    pthread_mutex_t write_lock; /* taken before any other */
    struct ft_db writer;
    uint64_t rebuild_began_ms; /* 0: no rebuild is under way */
    wkim_queue *pages;
    uint32_t n_reads, next_slot, visited;
    uint64_t pass_us, pass_bytes; /* when the last pass began, and what the log had written */

    pthread_mutex_t lock;
    pthread_cond_t progress, hurried;
    struct ft_slot *slots;
    uint32_t n_slots;

    pthread_mutex_t jobs_lock; /* shards take it */
    pthread_cond_t job_added;
    struct wk_list jobs;
    size_t n_jobs;
};

/* What the index keeps of a message besides its terms.  The last three are digests. */
struct ft_row {
    int64_t time_ms, expires_ms, type;
    int64_t sender, topic, digest;
};

struct ft_channel {
    wkim_slice id;   /* as stored */
    wkim_slice name; /* as a request without a user spells it, or empty */
    int64_t key;     /* a digest of the id, with the type in its lowest byte */
    uint32_t slot;
    uint8_t type;
    bool has_hits, denied, is_checked;
    uint64_t cleared_seq;
};

struct ft_hit {
    struct ft_channel *channel;
    uint64_t seq, time_ms;
    int64_t digest;
};

struct ft_query {
    struct wk_fulltext *owner;
    json_t *request, *listed, *ignored; /* the members; its channels; names without effect */
    wkim_slice uid;                     /* empty: no user is checked */
    size_t page, limit;
    struct wk_fulltext_limits limits;
    uint64_t deadline_ms;
    struct wk_arena arena;
    struct wk_buf channel_memory;
    struct ft_channel *channels;
    struct ft_hit *hits; /* newest first */
    size_t n_channels, n_hits;
    bool everywhere; /* all channels, without a list */
    bool partial;
};

struct ft_payload {
    int64_t type;
    wkim_slice texts[FT_FIELDS_MAX]; /* they borrow from the payload's bytes, or from below */
    struct wk_buf copies[FT_FIELDS_MAX];
    json_t *tree;
    bool oom;
};

/* The order of the results: whether a comes after b. */
static inline bool ft_is_older(const struct ft_hit *a, const struct ft_hit *b)
{
    if (a->time_ms != b->time_ms)
        return a->time_ms < b->time_ms;
    return a->channel != b->channel ? a->channel->key > b->channel->key : a->seq < b->seq;
}

static inline int64_t ft_number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

/* NULL unless it is JSON. */
static inline json_t *ft_parse(wkim_slice text)
{
    return wk_json_load(text, 0, NULL);
}

/* index.c */
void ft_open(struct ft_db *db, const struct wk_fulltext *f);
void ft_close(struct ft_db *db);
void ft_exec(struct ft_db *db, const char *sql);
/* Binds an int64_t for each 'i' of `types` and a wkim_slice for each 's' (text) or 'b' (blob), and
 * takes the first step.  Returns the statement if it has a row; the caller then resets it. */
sqlite3_stmt *ft_run(struct ft_db *db, enum ft_statement which, const char *types, ...);
bool ft_step(struct ft_db *db, sqlite3_stmt *statement);
bool ft_is_damaged(const struct ft_db *db);
int64_t ft_digest(wkim_slice bytes);
int64_t ft_channel_key(wkim_slice stored_id, uint8_t type);
int64_t ft_parent_key(const struct ft_channel *c); /* 0 unless it is a thread channel */

/* rows.c: changes need a transaction, and ft_flush before it commits. */
void ft_add(struct ft_db *db, const struct ft_channel *channel, int64_t seq,
            const struct ft_row *row, wkim_slice terms); /* replaces a row with that seq */
/* Returns how many rows it deleted, FT_DELETE_ROWS at most. */
#define FT_DELETE_ROWS 2000
int ft_delete(struct ft_db *db, int64_t slot, int64_t channel, int64_t from, int64_t to);
bool ft_clear(struct ft_db *db, int64_t slot); /* deletes some rows; true: none is left */
void ft_flush(struct ft_db *db);
struct ft_row ft_row_decode(struct ft_db *db, wkim_slice bytes);

/* scan.c: fills q->hits with the newest matches in q->channels.  Failures are in db->error. */
void ft_scan(struct ft_db *db, struct ft_query *q, wkim_slice expression);

/* text.c: these append to `out`. */
void ft_terms(struct wk_buf *out, size_t field, wkim_slice text);
void ft_expression(struct wk_buf *out, size_t field, wkim_slice query);
void ft_highlight(struct wk_buf *out, wkim_slice text, const wkim_slice *queries, size_t n);

/* prefixes.c: gives the connection the tokenizer that the schema names.  Returns an SQLite code. */
int ft_prefixes_register(sqlite3 *sql);

/* payload.c */
/* Returns whether it is a JSON object.  Call ft_payload_fini in either case. */
bool ft_payload_read(struct ft_payload *out, const struct wk_fulltext *f, wkim_slice bytes);
void ft_payload_fini(struct ft_payload *p);
int64_t ft_integer(wkim_slice value); /* 0 unless the JSON value is an integer of 64 bits */

/* calls.c: runs `count` calls, FT_CALLS_MAX at a time.  `start` uses i as the tag.  The first error
 * of `start` or `finish` ends the run, and so does f->stop. */
int ft_calls(const struct wk_fulltext *f, size_t count,
             int (*start)(void *user, size_t i, wkim_queue *queue),
             int (*finish)(void *user, size_t i, const wkim_reply *reply), void *user,
             uint64_t deadline_ms);

/* checksum.c */
bool ft_vfs_register(struct ft_vfs *v);

/* frames.c: from now on the open file writes several frames at a time. */
void ft_frames_collect(sqlite3_file *wal);

/* indexer.c: reopening and repairing need write_lock. */
void *ft_indexer_run(void *fulltext);
bool ft_delete_files(const struct wk_fulltext *f);
bool ft_reopen(struct wk_fulltext *f, bool rebuild); /* false: the old files are still there */
void ft_repair(struct wk_fulltext *f);

/* follow.c and change.c need write_lock. */
bool ft_follow(struct wk_fulltext *f, size_t pages); /* one transaction; true: more is waiting */
bool ft_follow_has_work(const struct wk_fulltext *f);
void ft_follow_restart(struct wk_fulltext *f); /* forgets all progress and unanswered reads */
/* Returns how many rows it deleted below the floor of a channel. */
int ft_change_apply(struct wk_fulltext *f, uint32_t slot, wkim_slice change);

/* slots.c */
bool ft_is_partitioned(const struct wk_fulltext *f); /* nodes index only their own slots */
bool ft_leads(const struct wk_fulltext *f, uint32_t slot);
bool ft_reaches(const struct wk_fulltext *f, uint16_t node);
uint64_t ft_applied(const struct wk_fulltext *f, uint32_t slot); /* 0: no replica here */
void ft_slots_place(struct wk_fulltext *f);                      /* reads the cluster metadata */
void ft_slot_reset(struct wk_fulltext *f, uint32_t slot);        /* before its rows go */
void ft_slots_publish(struct wk_fulltext *f);                    /* after a commit */
/* Before a scan: turns FT_BEHIND into FT_CURRENT where the index is complete as of since_us. */
void ft_slots_await(struct wk_fulltext *f, uint8_t *states, uint64_t since_us, bool wait);
/* After it: takes that back where rows may have been missing. */
void ft_slots_confirm(struct wk_fulltext *f, uint8_t *states, uint64_t since_us);

/* serve.c */
bool ft_serve_start(struct wk_fulltext *f);
void ft_serve_stop(struct wk_fulltext *f); /* after f->stop is set */

/* channels.c */
int ft_find_channels(struct ft_query *q);
struct ft_channel *ft_channel_find(const struct ft_query *q, int64_t key); /* afterwards */
struct ft_channel ft_channel_of(const struct wk_fulltext *f, wkim_slice stored_id, uint8_t type);
int ft_channel_append(struct ft_query *q, struct ft_channel channel); /* copies the id */

/* gather.c: sets q->hits and q->partial. */
int ft_gather(struct ft_query *q);

/* request.c */
void ft_query_fini(struct ft_query *q);
int ft_request_read(struct ft_query *q, int scope, wkim_slice body);

/* verify.c: both remove the hits that fail. */
int ft_check_access(struct ft_query *q);
int ft_read_page(struct ft_query *q, json_t *messages);

/* answer.c */
/* The finished public answer among a message's event members, in base64; empty without one. */
wkim_slice ft_answer(const json_t *events);
/* The payload, or with an answer a copy in *out that includes it. */
wkim_slice ft_searched(const struct wk_fulltext *f, struct wk_buf *out, wkim_slice payload,
                       wkim_slice answer);

/* compact.c: one step, if a deletion is delay_s old.  True: more steps follow. */
bool ft_compact(struct ft_db *db, int64_t delay_s);
#endif
