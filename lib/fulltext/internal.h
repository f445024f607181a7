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
#include "base/mem.h"
#include "fulltext/fulltext.h"

#define FT_FIELDS_MAX 26 /* each has a letter, which starts its terms */
#define FT_TEXT_MAX 16384
#define FT_QUERY_MAX 256
#define FT_HITS_MAX 10000
#define FT_TIMEOUT_MS 2000
#define FT_CALLS_MAX 64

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
    FT_CLEAR,
    FT_CURSOR,
    FT_SET_CURSOR,
    FT_MATCHES,
    FT_ALL,
    FT_STATEMENTS
};

/* A connection to the index. */
struct ft_db {
    sqlite3 *sql; /* NULL: closed */
    sqlite3_stmt *statements[FT_STATEMENTS];
    fts5_tokenizer unicode61;
    Fts5Tokenizer *tokenizer;
    int64_t pending; /* the first row of `source` that FTS5 has not seen; 0: none */
    int error;       /* the first SQLite error; later statements do nothing */
};

struct wk_fulltext {
    wkim_node *node;
    const struct wk_log *log;
    char *folder, *path;
    const char *fields[FT_FIELDS_MAX];
    size_t n_fields;
    bool external_members; /* a data source keeps the member lists */
    pthread_t thread;
    bool started;
    pthread_mutex_t write_lock, read_lock; /* of the connections; taken in this order */
    struct ft_db writer, reader;
    atomic_bool stop, damaged, complete;
    atomic_int scrubs; /* waiting for write_lock */
};

/* What the index keeps of a message besides its terms.  The last three are digests. */
struct ft_row {
    int64_t time_ms, expires_ms, type;
    int64_t sender, topic, digest;
};

struct ft_channel {
    wkim_slice id; /* as stored */
    int64_t key;
    uint8_t type;
    bool has_hits, denied;
    uint64_t cleared_seq, joined_ms;
};

struct ft_hit {
    struct ft_channel *channel;
    uint64_t seq, time_ms;
    int64_t digest;
};

struct ft_query {
    struct wk_fulltext *owner;
    json_t *request;
    wkim_slice uid; /* empty: no user is checked */
    size_t page, limit;
    uint64_t deadline_ms;
    struct wk_arena arena;
    struct ft_channel *channels;
    struct ft_hit *hits; /* newest first */
    size_t n_channels, n_hits;
    bool partial;
};

static inline wkim_slice ft_text(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return wk_slice(json_string_value(value), json_string_length(value));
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

/* rows.c: changes need a transaction, and ft_flush before it commits. */
void ft_add(struct ft_db *db, int64_t slot, int64_t channel, int64_t seq, const struct ft_row *row,
            wkim_slice terms); /* the seq must be absent */
void ft_delete(struct ft_db *db, int64_t slot, int64_t channel, int64_t from, int64_t to);
void ft_clear(struct ft_db *db, int64_t slot);
void ft_flush(struct ft_db *db);
struct ft_row ft_row_decode(struct ft_db *db, wkim_slice bytes);

/* scan.c: fills q->hits with the newest matches in q->channels.  Failures are in db->error. */
void ft_scan(struct ft_db *db, struct ft_query *q, wkim_slice expression);

/* text.c: these append to `out`. */
void ft_terms(struct ft_db *db, struct wk_buf *out, size_t field, wkim_slice text);
void ft_expression(struct ft_db *db, struct wk_buf *out, size_t field, wkim_slice query);
void ft_highlight(struct ft_db *db, struct wk_buf *out, wkim_slice text, wkim_slice query);

/* calls.c: runs `count` calls, FT_CALLS_MAX at a time.  `start` uses i as the tag.  The first error
 * of `start` or `finish` ends the run, and so does f->stop. */
int ft_calls(const struct wk_fulltext *f, size_t count,
             int (*start)(void *user, size_t i, wkim_queue *queue),
             int (*finish)(void *user, size_t i, const wkim_reply *reply), void *user,
             uint64_t deadline_ms);

/* follow.c: applies one page of each slot.  True if more changes are waiting. */
bool ft_follow(struct wk_fulltext *f);

/* request.c */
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
#endif
