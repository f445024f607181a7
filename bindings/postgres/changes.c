/* Turns changes into SQL. Consecutive changes of one kind become one statement, whose parameters
 * are the slot and one binary array for each field. */
#include "mirror.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

enum type { TEXT, BASE64, NUMBER, OBJECT };
enum { MAX_FIELDS = 24, OID_BYTEA = 17, OID_INT8 = 20 };

struct statement {
    const char *kind;
    bool without_data;
    struct field {
        const char *name;
        enum type type;
    } fields[MAX_FIELDS];
    /* Continues a WITH clause in which `c` has the changes: slot, generation, the fields, and
     * their order n. */
    const char *sql;
};

#include "statements.def"

enum { STATEMENT_COUNT = sizeof(STATEMENTS) / sizeof(STATEMENTS[0]) };

struct name {
    char text[16];
};

static struct name name_of(const struct statement *s)
{
    struct name name;
    snprintf(name.text, sizeof(name.text), "%d", (int)(s - STATEMENTS));
    return name;
}

static void close_buffer(FILE *out)
{
    if (ferror(out) || fclose(out))
        allocated(NULL);
}

static bool prepare(struct database *db, const struct statement *s)
{
    char *sql;
    size_t size;
    FILE *out = allocated(open_memstream(&sql, &size));

    fputs("WITH c AS (SELECT slot, generation, u.* FROM cursors, unnest(", out);
    for (int i = 0; s->fields[i].name; i++)
        fprintf(out, "%s$%d::%s[]", i ? ", " : "", i + 2,
                s->fields[i].type == NUMBER ? "int8" : "bytea");
    fputs(") WITH ORDINALITY u (", out);
    for (int i = 0; s->fields[i].name; i++)
        fprintf(out, "%s, ", s->fields[i].name);
    fprintf(out, "n) WHERE slot = $1) %s", s->sql);
    close_buffer(out);

    PGresult *result = database_check(db, PQprepare(db->conn, name_of(s).text, sql, 0, NULL));
    const bool ok = result != NULL;
    PQclear(result);
    free(sql);
    return ok;
}

bool changes_prepare(struct database *db)
{
    for (int i = 0; i < STATEMENT_COUNT; i++)
        if (!prepare(db, &STATEMENTS[i]))
            return false;
    /* A plan that is cached while the tables are small must still use their keys. */
    return database_run(db,
                        "SET enable_seqscan = off; SET enable_hashjoin = off; "
                        "SET enable_mergejoin = off; SET jit = off",
                        0, NULL);
}

static const json_t *member(const json_t *change, const char *name)
{
    const json_t *value = json_object_get(json_object_get(change, "data"), name);
    if (!value)
        value = json_object_get(json_object_get(change, "key"), name);
    return value ? value : json_object_get(change, name);
}

static void put_u32(FILE *out, size_t value)
{
    const uint32_t bytes = htonl((uint32_t)value);
    fwrite_unlocked(&bytes, sizeof(bytes), 1, out);
}

static void put_element(FILE *out, const void *bytes, size_t size)
{
    put_u32(out, size);
    if (size)
        fwrite_unlocked(bytes, 1, size, out);
}

static bool put_base64(FILE *out, const json_t *value)
{
    const unsigned char *text = (const unsigned char *)json_string_value(value);
    const size_t length = json_string_length(value);
    unsigned char *bytes = allocated(malloc(length + 1));
    int size = length ? EVP_DecodeBlock(bytes, text, (int)length) : 0;

    if (size > 0)
        size -= (text[length - 1] == '=') + (text[length - 2] == '=');
    if (size >= 0)
        put_element(out, bytes, (size_t)size);
    free(bytes);
    return size >= 0;
}

/* An absent field is zero or empty. */
static bool put_field(FILE *out, const json_t *change, const struct field *field)
{
    const json_t *value = member(change, field->name);

    if (field->type == BASE64)
        return put_base64(out, value);
    if (field->type == NUMBER) {
        const uint64_t number = json_is_string(value) ? strtoull(json_string_value(value), NULL, 10)
                                : json_is_true(value) ? 1
                                                      : (uint64_t)json_integer_value(value);
        const uint64_t bytes = htobe64(number);
        put_element(out, &bytes, sizeof(bytes));
    } else if (field->type == OBJECT) {
        char *text = value ? allocated(json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY)) : NULL;
        put_element(out, text, text ? strlen(text) : 0);
        free(text);
    } else if (json_string_length(value)) {
        put_element(out, json_string_value(value), json_string_length(value));
    } else {
        char binary[64];
        snprintf(binary, sizeof(binary), "%s_base64", field->name);
        return put_base64(out, member(change, binary));
    }
    return true;
}

static bool execute(struct database *db, const struct statement *s, const char *slot,
                    const json_t *changes, size_t first, size_t end)
{
    char *values[MAX_FIELDS + 1] = { (char *)slot };
    int lengths[MAX_FIELDS + 1] = { 0 }, binary[MAX_FIELDS + 1] = { 0 }, count = 1;
    bool ok = true;

    for (const struct field *field = s->fields; field->name; field++, count++) {
        size_t size;
        FILE *out = allocated(open_memstream(&values[count], &size));
        put_u32(out, 1); /* dimensions */
        put_u32(out, 0); /* no NULL elements */
        put_u32(out, field->type == NUMBER ? OID_INT8 : OID_BYTEA);
        put_u32(out, end - first);
        put_u32(out, 1); /* lower bound */
        for (size_t i = first; ok && i < end; i++)
            ok = put_field(out, json_array_get(changes, i), field);
        close_buffer(out);
        lengths[count] = (int)size;
        binary[count] = 1;
    }
    if (ok) {
        PGresult *result =
            database_check(db, PQexecPrepared(db->conn, name_of(s).text, count,
                                              (const char *const *)values, lengths, binary, 0));
        ok = result != NULL;
        PQclear(result);
    } else {
        snprintf(db->error, sizeof(db->error), "a %s change has invalid base64", s->kind);
    }
    while (--count)
        free(values[count]);
    return ok;
}

static const char *kind_of(const json_t *change)
{
    const char *kind = json_string_value(json_object_get(change, "kind"));
    return kind ? kind : "";
}

static const struct statement *statement_for(const json_t *change)
{
    const char *kind = kind_of(change);
    const bool without_data = !json_is_object(json_object_get(change, "data"));

    for (int i = 0; i < STATEMENT_COUNT; i++)
        if (STATEMENTS[i].without_data == without_data && !strcmp(STATEMENTS[i].kind, kind))
            return &STATEMENTS[i];
    return NULL;
}

bool changes_apply(struct database *db, const char *slot, const json_t *changes)
{
    for (size_t first = 0, end; first < json_array_size(changes); first = end) {
        const json_t *change = json_array_get(changes, first);
        const struct statement *s = statement_for(change);
        if (!s) {
            snprintf(db->error, sizeof(db->error),
                     "unknown kind of change \"%.64s\": upgrade wkim-mirror", kind_of(change));
            return false;
        }
        end = first + 1;
        while (statement_for(json_array_get(changes, end)) == s)
            end++;
        if (!execute(db, s, slot, changes, first, end))
            return false;
    }
    return true;
}
