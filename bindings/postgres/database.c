/* The connection to PostgreSQL. A pooler may lend its session to the application between any two
 * transactions, so settings and locks are local to a transaction, and statements have no names. */
#include "mirror.h"

#include <string.h>

/* Returns the SQL with the schema in place of each "@", valid until the next call. */
static const char *qualify(struct database *db, const char *sql)
{
    db->sql.size = 0;
    for (const char *at; (at = strchr(sql, '@')); sql = at + 1) {
        buffer_put(&db->sql, sql, (size_t)(at - sql));
        buffer_put(&db->sql, db->schema, strlen(db->schema));
        buffer_put(&db->sql, ".", 1);
    }
    buffer_put(&db->sql, sql, strlen(sql) + 1);
    return db->sql.bytes;
}

static enum failure classify(const struct database *db, const char *state)
{
    /* 25006: the server has turned read-only, as in a switchover. */
    if (PQstatus(db->conn) != CONNECTION_OK || (state && !strcmp(state, "25006")))
        return RECONNECT;
    return state && (!strcmp(state, "40P01") || !strcmp(state, "40001")) ? RETRY : REJECTED;
}

PGresult *database_check(struct database *db, PGresult *result)
{
    if (PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK)
        return result;
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);
    db->failure = classify(db, state);
    db->forbidden = state && !strncmp(state, "42", 2);
    /* Only the first line: the details can quote a user's message. */
    const char *text = PQerrorMessage(db->conn);
    size_t length = strcspn(text, "\n");
    if (length >= sizeof(db->error)) {
        length = sizeof(db->error) - 1;
        while (length && (text[length] & 0xc0) == 0x80)
            length--;
    }
    memcpy(db->error, text, length);
    db->error[length] = '\0';
    PQclear(result);
    return NULL;
}

bool database_done(struct database *db, PGresult *result)
{
    if (!database_check(db, result))
        return false;
    PQclear(result);
    return true;
}

PGresult *database_query(struct database *db, const char *sql, int count, const char *const *values)
{
    sql = qualify(db, sql);
    return database_check(db, count
                                  ? PQexecParams(db->conn, sql, count, NULL, values, NULL, NULL, 0)
                                  : PQexec(db->conn, sql));
}

bool database_run(struct database *db, const char *sql, int count, const char *const *values)
{
    PGresult *result = database_query(db, sql, count, values);
    const bool ok = result != NULL;
    PQclear(result);
    return ok;
}

bool database_copy(struct database *db, const char *sql, const struct buffer *tuples)
{
    static const char header[19] =
        "PGCOPY\n\377\r\n"; /* The rest is zero: no flags, no extension. */
    PGresult *result = PQexec(db->conn, qualify(db, sql));

    if (PQresultStatus(result) != PGRES_COPY_IN)
        return database_done(db, result);
    PQclear(result);
    const bool sent = PQputCopyData(db->conn, header, sizeof(header)) == 1 &&
                      PQputCopyData(db->conn, tuples->bytes, (int)tuples->size) == 1 &&
                      PQputCopyData(db->conn, "\377\377", 2) == 1;
    PQputCopyEnd(db->conn, sent ? NULL : "the mirror could not send its rows");
    /* libpq discards the end of the results when the next command starts. */
    return database_done(db, PQgetResult(db->conn));
}

PGresult *database_query_binary(struct database *db, const char *sql, int count,
                                const char *const *values, const int *lengths, const int *binary)
{
    return database_check(
        db, PQexecParams(db->conn, qualify(db, sql), count, NULL, values, lengths, binary, 0));
}

bool database_parse(struct database *db, const char *sql)
{
    return database_done(db, PQprepare(db->conn, "", qualify(db, sql), 0, NULL));
}

bool database_open(struct database *db, const struct options *options)
{
    /* The connection string overrides the settings before it. */
    const char *keys[] = { "fallback_application_name",
                           "connect_timeout",
                           "keepalives_idle",
                           "tcp_user_timeout",
                           "dbname",
                           "client_encoding",
                           NULL };
    const char *values[] = { "wkim-mirror", "10", "30", "60000", options->database, "UTF8", NULL };

    db->conn = allocated(PQconnectdbParams(keys, values, 1));
    if (PQstatus(db->conn) == CONNECTION_OK)
        db->schema = PQescapeIdentifier(db->conn, options->schema, strlen(options->schema));
    db->failure = REJECTED;
    return db->schema || database_check(db, NULL);
}

void database_close(struct database *db)
{
    PQfinish(db->conn);
    PQfreemem(db->schema);
    free(db->sql.bytes);
    db->conn = NULL;
    db->schema = NULL;
    db->sql = (struct buffer){ 0 };
}
