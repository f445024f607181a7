/* The connection to PostgreSQL and the creation of the schema. */
#include "mirror.h"

#include <string.h>

extern const char mirror_schema[];
__asm__(".pushsection .rodata\n"
        "mirror_schema: .incbin \"bindings/postgres/schema.sql\"\n"
        ".byte 0\n"
        ".popsection");

PGresult *database_check(struct database *db, PGresult *result)
{
    if (PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK)
        return result;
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
    PGresult *result = PQexec(db->conn, sql);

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

/* Checks before it creates, so that a role needs no right to create what exists. */
static bool create_schema(struct database *db, const char *schema)
{
    PGresult *found = database_query(
        db, "SELECT format('CREATE SCHEMA %I', $1::text), current_schema(), to_regclass('cursors')",
        1, &schema);
    const bool ok =
        found &&
        (!PQgetisnull(found, 0, 1) || database_run(db, PQgetvalue(found, 0, 0), 0, NULL)) &&
        (!PQgetisnull(found, 0, 2) || database_run(db, mirror_schema, 0, NULL));
    PQclear(found);
    return ok;
}

void database_update_view(struct database *db)
{
    PGresult *outdated = database_query(db,
                                        "SELECT FROM pg_attribute WHERE attrelid = "
                                        "to_regclass('messages_text') "
                                        "HAVING bool_and(attname <> 'stream_text')",
                                        0, NULL);
    if (PQntuples(outdated) &&
        !database_run(db, strstr(mirror_schema, "CREATE OR REPLACE VIEW"), 0, NULL))
        report("the view messages_text stays without stream_text: %s", db->error);
    PQclear(outdated);
}

/* A cluster with more slots is another one, and must not change cursors that are in use. */
static bool create_cursors(struct database *db, int slots)
{
    char count[16];
    snprintf(count, sizeof(count), "%d", slots);
    return database_run(db,
                        "INSERT INTO cursors (slot) SELECT generate_series(0, $1::int - 1) "
                        "WHERE (SELECT max(slot) = $1::int - 1 OR bool_and(cursor = '') "
                        "FROM cursors) IS NOT FALSE EXCEPT SELECT slot FROM cursors",
                        1, (const char *[]){ count });
}

bool database_open(struct database *db, const struct options *options, int slots)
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
    if (PQstatus(db->conn) != CONNECTION_OK) {
        database_check(db, NULL);
        return false;
    }
    /* The timeout frees the cursors that a frozen mirror has locked. */
    return database_run(db,
                        "SET idle_in_transaction_session_timeout = '60s'; "
                        "SELECT pg_advisory_lock(hashtext('wkim-mirror'))",
                        0, NULL) &&
           database_run(db, "SELECT set_config('search_path', quote_ident($1), false)", 1,
                        &options->schema) &&
           create_schema(db, options->schema) && create_cursors(db, slots) &&
           database_run(db, "SELECT pg_advisory_unlock_all()", 0, NULL);
}

void database_close(struct database *db)
{
    PQfinish(db->conn);
    db->conn = NULL;
}
