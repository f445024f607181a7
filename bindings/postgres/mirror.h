/* wkim-mirror: follows the change feed over HTTP and applies it to PostgreSQL. */
#ifndef WKIM_MIRROR_H
#define WKIM_MIRROR_H

#include "json.h"

#include <curl/curl.h>
#include <jansson.h>
#include <libpq-fe.h>
#include <stdatomic.h>
#include <stdbool.h>

enum { MAX_APIS = 64, MAX_JOBS = 64, ERROR_SIZE = 512 };
enum { RUNNING = -1, EXIT_USAGE = 2, EXIT_EPOCH = 3 };

struct options {
    const char *apis[MAX_APIS];
    int api_count, jobs;
    const char *database, *schema, *consumer, *token;
    bool once;
};

/* main.c */
bool running(void);
void stop(int exit_code);
void report(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* feed.c */
struct feed {
    const struct options *options;
    CURL *curl;
    struct curl_slist *headers;
    struct buffer response, values;
    int api;
    /* A bit for each node that has failed since the last answer, or refused the call for good. */
    uint64_t failing, refusing;
    bool move_on; /* The next call goes to the next node. */
};
void feed_open(struct feed *feed, const struct options *options);
void feed_close(struct feed *feed);
/* Consumes body. The answer is valid until the next call. NULL: it failed, and the next call goes
 * to the next node. */
const struct value *feed_call(struct feed *feed, const char *path, json_t *body);

/* database.c: after a failure, `error` has the cause. In SQL, "@name" is a table of the mirror. */
struct database { /* Starts zeroed. */
    PGconn *conn;
    char *schema;     /* Quoted */
    bool has_details; /* The tables of details.sql can be used. */
    struct buffer sql;
    enum failure { REJECTED, RETRY, RECONNECT } failure;
    bool forbidden; /* The failure is of SQL's class 42: a missing right, or a name in use. */
    char error[ERROR_SIZE];
};
/* The timeout frees what a frozen mirror has locked. */
#define BEGIN                                                                                      \
    "BEGIN ISOLATION LEVEL READ COMMITTED; "                                                       \
    "SET LOCAL idle_in_transaction_session_timeout = '60s'; "
bool database_open(struct database *db, const struct options *options);
void database_close(struct database *db);
/* Returns a successful result; frees any other and returns NULL. */
PGresult *database_check(struct database *db, PGresult *result);
/* Frees the result, and returns whether it was successful. */
bool database_done(struct database *db, PGresult *result);
PGresult *database_query(struct database *db, const char *sql, int count,
                         const char *const *values);
bool database_run(struct database *db, const char *sql, int count, const char *const *values);
PGresult *database_query_binary(struct database *db, const char *sql, int count,
                                const char *const *values, const int *lengths, const int *binary);
bool database_parse(struct database *db, const char *sql); /* Checks it without running it. */
/* Runs a binary COPY FROM STDIN; adds the header and the trailer to the tuples. */
bool database_copy(struct database *db, const char *sql, const struct buffer *tuples);

/* schema.c */
/* Creates the tables and the slots' cursors if they are missing. Close `db` after a failure. */
bool schema_create(struct database *db, int slots);
void schema_update(struct database *db); /* A failure is reported. */

/* changes.c */
enum tables { BASE, DETAILS };           /* Of schema.sql, and of details.sql */
bool changes_check(struct database *db); /* Whether the statements fit the tables */
bool changes_begin(struct database *db); /* Starts a transaction for changes_apply. */
/* Applies a slot's changes in order, inside the caller's transaction. */
bool changes_apply(struct database *db, enum tables tables, const char *slot,
                   const struct value *changes);

/* details.c */
/* Inside a transaction: if the slot's cursor is `from`, applies the changes and sets it to `to`. */
bool details_apply(struct database *db, const char *slot, const char *from, const char *to,
                   const struct value *changes);
/* Reads the changes after `from`, and returns the cursor to store with them, to be freed, or NULL.
 * `applied` is the last page of the other tables, which another `struct feed` has read. */
char *details_read(struct feed *feed, int slot, const char *from, const struct value *applied,
                   const struct value **changes);

/* worker.c: mirrors every slot whose number modulo options->jobs is `index`, until stopped.
 * Returns false if a slot is left with a rejected change. */
bool worker_run(const struct options *options, int slots, int index);

#endif
