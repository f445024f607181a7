/* Creates the tables, and updates the view and functions of an older schema. */
#include "mirror.h"

extern const char mirror_schema[], mirror_details[];
__asm__(".pushsection .rodata\n"
        "mirror_schema: .incbin \"bindings/postgres/schema.sql\"\n"
        ".byte 0\n"
        "mirror_details: .incbin \"bindings/postgres/details.sql\"\n"
        ".byte 0\n"
        ".popsection");

/* Starts a transaction in which unqualified names are those of the mirror's schema. */
static bool begin(struct database *db)
{
    return database_run(db, BEGIN "SELECT pg_advisory_xact_lock(hashtext('wkim-mirror'), 0)", 0,
                        NULL) &&
           database_run(db, "SELECT set_config('search_path', $1, true)", 1,
                        (const char *[]){ db->schema });
}

static bool has_encoding(const struct database *db, const char *name)
{
    const char *encoding = PQparameterStatus(db->conn, "server_encoding");
    return !encoding || !strcmp(encoding, name);
}

static void describe_encoding(struct database *db)
{
    snprintf(db->error, sizeof(db->error),
             "the database's encoding is %s, which cannot represent all text: "
             "use one made by `createdb -E UTF8 -T template0`",
             PQparameterStatus(db->conn, "server_encoding"));
}

/* Checks before it creates, so that a role needs no right to create what exists. */
static bool create_tables(struct database *db)
{
    PGresult *found = database_query(
        db, "SELECT 'CREATE SCHEMA ' || $1::text, current_schema(), to_regclass('cursors')", 1,
        (const char *[]){ db->schema });
    bool ok = found && !PQgetisnull(found, 0, 2);

    if (found && !ok) {
        if (has_encoding(db, "UTF8") || has_encoding(db, "SQL_ASCII"))
            ok = (!PQgetisnull(found, 0, 1) ||
                  database_done(db, PQexec(db->conn, PQgetvalue(found, 0, 0)))) &&
                 database_run(db, mirror_schema, 0, NULL);
        else
            describe_encoding(db);
    }
    PQclear(found);
    return ok;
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

/* Writes nothing to the table, but fails without the rights to. */
#define PROBE(table)                                                                               \
    "INSERT INTO " table " (slot) SELECT 0 WHERE false; UPDATE " table                             \
    " SET slot = slot WHERE false; DELETE FROM " table " WHERE false; "

/* A role that an older mirror could work with may be unable to create or use these tables. */
static bool create_details(struct database *db)
{
    static const char prepare[] =
        "INSERT INTO detail_cursors (slot) SELECT slot FROM cursors "
        "EXCEPT SELECT slot FROM detail_cursors; " PROBE("detail_cursors") PROBE("channel_profiles")
            PROBE("group_settings") PROBE("member_roles");
    static atomic_bool reported;
    PGresult *found =
        database_query(db, "SAVEPOINT details; SELECT to_regclass('detail_cursors')", 0, NULL);

    db->has_details = found &&
                      (!PQgetisnull(found, 0, 0) || database_run(db, mirror_details, 0, NULL)) &&
                      database_run(db, prepare, 0, NULL);
    PQclear(found);
    if (db->has_details || !db->forbidden)
        return db->has_details;
    if (!atomic_exchange(&reported, true))
        report("warning: profiles, roles and group settings are not mirrored: %s", db->error);
    return database_run(db, "ROLLBACK TO details", 0, NULL);
}

bool schema_create(struct database *db, int slots)
{
    return begin(db) && create_tables(db) && create_cursors(db, slots) && create_details(db) &&
           database_run(db, "COMMIT", 0, NULL);
}

/* If the query `outdated` returns a row, runs the paragraph of schema.sql that has this start. */
static void replace(struct database *db, const char *start, const char *outdated, const char *loss)
{
    const char *from = strstr(mirror_schema, start), *end = strstr(from, "\n\n");
    char *statement = allocated(end ? strndup(from, (size_t)(end - from)) : strdup(from));
    /* The application's queries would queue up behind a long wait for the view. */
    PGresult *rows = begin(db) && database_run(db, "SET LOCAL lock_timeout = '2s'", 0, NULL)
                         ? database_query(db, outdated, 0, NULL)
                         : NULL;

    if (!rows || (PQntuples(rows) && !database_run(db, statement, 0, NULL)))
        report("%s: %s", loss, db->error);
    database_run(db, "COMMIT", 0, NULL);
    PQclear(rows);
    free(statement);
}

void schema_update(struct database *db)
{
    if (!has_encoding(db, "UTF8")) {
        describe_encoding(db);
        report("warning: %s", db->error);
    }
    /* The digest is that of release 0.2.0, so a function that the user has changed stays. */
    replace(db, "CREATE OR REPLACE FUNCTION as_json",
            "SELECT FROM pg_proc WHERE oid = to_regprocedure('as_json(bytea)') AND "
            "encode(sha256(convert_to(prosrc, 'UTF8')), 'hex') LIKE 'e425d0ae710c9975%'",
            "payload_json stays null for text with invalid characters");
    replace(db, "CREATE OR REPLACE VIEW",
            "SELECT FROM pg_attribute WHERE attrelid = to_regclass('messages_text') "
            "HAVING bool_and(attname <> 'stream_text')",
            "the view messages_text stays without stream_text");
}
