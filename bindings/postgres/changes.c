/* Turns changes into SQL. Consecutive changes of one kind become one statement, whose parameters
 * are the slot and one binary array for each field. */
#include "rows.h"

struct statement {
    const char *kind;
    bool without_data;
    struct field fields[MAX_FIELDS];
    /* Continues a WITH clause in which `c` has the changes: slot, generation, the fields, and
     * their order n. */
    const char *sql;
    const char *copy; /* For append_messages, or NULL */
    enum tables tables;
};

#include "statements.def"

enum { STATEMENT_COUNT = sizeof(STATEMENTS) / sizeof(STATEMENTS[0]) };

/* Returns a string to free. */
static char *sql_of(const struct statement *s)
{
    char *sql;
    size_t size;
    FILE *out = allocated(open_memstream(&sql, &size));

    fprintf(out, "WITH c AS (SELECT slot, generation, u.* FROM @%s, unnest(",
            s->tables == DETAILS ? "detail_cursors" : "cursors");
    for (int i = 0; s->fields[i].name; i++)
        fprintf(out, "%s$%d::%s[]", i ? ", " : "", i + 2, type_name(s->fields[i].type));
    fputs(") WITH ORDINALITY u (", out);
    for (int i = 0; s->fields[i].name; i++)
        fprintf(out, "%s, ", s->fields[i].name);
    fprintf(out, "n) WHERE slot = $1) %s", s->sql);
    if (ferror(out) || fclose(out))
        allocated(NULL);
    return sql;
}

bool changes_check(struct database *db)
{
    bool ok = true;

    for (int i = 0; ok && i < STATEMENT_COUNT; i++) {
        if (STATEMENTS[i].tables == DETAILS && !db->has_details)
            continue;
        char *sql = sql_of(&STATEMENTS[i]);
        ok = database_parse(db, sql);
        free(sql);
    }
    return ok;
}

/* Plans must use the keys even if the statistics are those of small tables. Triggers find what
 * they find in any session of the role, and then the mirror's tables. */
bool changes_begin(struct database *db)
{
    return database_run(db,
                        BEGIN "SET LOCAL enable_seqscan = off; SET LOCAL enable_hashjoin = off; "
                              "SET LOCAL enable_mergejoin = off; SET LOCAL jit = off",
                        0, NULL) &&
           database_run(db,
                        "SELECT set_config('search_path', concat_ws(', ', "
                        "nullif(current_setting('search_path'), ''), $1::text), true)",
                        1, (const char *[]){ db->schema });
}

static bool execute(struct database *db, const struct statement *s, const char *slot,
                    const struct value *first, size_t count)
{
    struct rows rows = { 0 };
    bool ok = rows_encode(&rows, s->fields, first, count);

    if (!ok)
        snprintf(db->error, sizeof(db->error), "a %s change has invalid text or base64", s->kind);
    ok = ok && long_ids_rename(db, slot, &rows);
    if (ok && s->copy)
        ok = append_messages(db, s->copy, slot, s->fields, &rows);
    if (ok && rows.count) {
        char *sql = sql_of(s);
        ok = rows_run(db, sql, slot, s->fields, &rows);
        free(sql);
    }
    rows_free(&rows);
    return ok;
}

static const struct statement *statement_for(enum tables tables, const struct value *change)
{
    const struct value *kind = value_member(change, "kind");
    const bool without_data = !value_starts(value_member(change, "data"), '{');

    for (int i = 0; i < STATEMENT_COUNT; i++)
        if (STATEMENTS[i].tables == tables && STATEMENTS[i].without_data == without_data &&
            value_equals(kind, STATEMENTS[i].kind))
            return &STATEMENTS[i];
    return NULL;
}

bool changes_apply(struct database *db, enum tables tables, const char *slot,
                   const struct value *changes)
{
    for (const struct value *next = value_next(changes, NULL); next;) {
        const struct value *first = next;
        const struct statement *s = statement_for(tables, first);
        size_t count = 0;
        if (!s && tables == BASE) {
            char *kind = value_copy(value_member(first, "kind"));
            snprintf(db->error, sizeof(db->error),
                     "unknown kind of change \"%.64s\": upgrade wkim-mirror", kind ? kind : "");
            free(kind);
            return false;
        }
        for (; next && statement_for(tables, next) == s; next = value_next(changes, next))
            count++;
        if (s && !execute(db, s, slot, first, count))
            return false;
    }
    return true;
}
