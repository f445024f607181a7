/* Encodes changes as binary rows, and passes rows to a statement as arrays. */
#include "rows.h"

#define NULL_LENGTH UINT32_MAX

static const struct {
    const char *name;
    Oid oid;
} TYPES[] = {
    [TEXT] = { "bytea", 17 },    [BASE64] = { "bytea", 17 }, [BOOLEAN] = { "bool", 16 },
    [SMALLINT] = { "int2", 21 }, [BIGINT] = { "int8", 20 },  [JSON] = { "json", 114 },
    [ID] = { "bytea", 17 },
};

const char *type_name(enum type type)
{
    return TYPES[type].name;
}

struct change {
    const struct value *data, *key, *whole, *profile;
};

static const struct value *member(const struct change *change, const char *name)
{
    const struct value *value = value_member(change->data, name);
    if (!value)
        value = value_member(change->key, name);
    if (!value)
        value = value_member(change->whole, name);
    return value ? value : value_member(change->profile, name);
}

/* The feed leaves a field empty if it is not text, and adds another with the suffix _base64. */
static bool put_text(struct buffer *out, const struct change *change, const char *name,
                     const struct value *value)
{
    char binary[64];

    if (!value_equals(value, ""))
        return value_put_text(out, value);
    memcpy(mempcpy(binary, name, strlen(name)), "_base64", sizeof("_base64"));
    return value_put_base64(out, member(change, binary));
}

/* An absent field is zero or empty, or NULL if it is JSON. */
static bool put_cell(struct buffer *out, const struct change *change, const struct field *field)
{
    const struct value *value = member(change, field->name);
    const size_t start = out->size;
    bool ok = true;

    buffer_put_number(out, NULL_LENGTH, LENGTH_SIZE);
    switch (field->type) {
    case ID:
    case TEXT: ok = put_text(out, change, field->name, value); break;
    case BASE64: ok = value_put_base64(out, value); break;
    case BOOLEAN: buffer_put_number(out, value_number(value) != 0, 1); break;
    case SMALLINT: buffer_put_number(out, value_number(value), 2); break;
    case BIGINT: buffer_put_number(out, value_number(value), 8); break;
    case JSON:
        if (!value)
            return true;
        buffer_put(out, value->text, value->size);
    }
    const uint32_t length = htobe32((uint32_t)(out->size - start - LENGTH_SIZE));
    memcpy(out->bytes + start, &length, LENGTH_SIZE);
    return ok;
}

bool rows_encode(struct rows *rows, const struct field *fields, const struct value *first,
                 size_t count)
{
    const struct value *value = first;

    rows->row = allocated(calloc(count, sizeof(*rows->row)));
    rows->count = count;
    for (size_t i = 0; i < count; i++, value += value->span) {
        const struct value *data = value_member(value, "data");
        const struct change change = { data, value_member(value, "key"), value,
                                       value_member(data, "profile") };
        const size_t start = rows->cells.size;
        for (const struct field *field = fields; field->name; field++) {
            const size_t cell = rows->cells.size;
            if (!put_cell(&rows->cells, &change, field))
                return false;
            if (field->type == ID)
                long_ids_shorten(rows, start, cell);
        }
        rows->row[i].size = rows->cells.size - start;
    }
    /* Only now has the buffer stopped moving. */
    for (size_t i = 0, start = 0; i < count; start += rows->row[i++].size)
        rows->row[i].cells = rows->cells.bytes + start;
    return true;
}

void rows_free(struct rows *rows)
{
    free(rows->cells.bytes);
    free(rows->renames.bytes);
    free(rows->row);
}

size_t cell_size(const char *cell)
{
    uint32_t length;
    memcpy(&length, cell, LENGTH_SIZE);
    return LENGTH_SIZE + (length == NULL_LENGTH ? 0 : (size_t)be32toh(length));
}

PGresult *rows_execute(struct database *db, const char *statement, const char *slot,
                       const struct field *fields, const struct rows *rows)
{
    struct buffer arrays[MAX_FIELDS] = { 0 };
    const char *values[MAX_FIELDS + 1] = { slot };
    int lengths[MAX_FIELDS + 1] = { 0 }, binary[MAX_FIELDS + 1] = { 0 }, count = 0;

    for (; fields[count].name; count++) {
        /* Dimensions, whether NULL may occur, element type, length, lower bound */
        const size_t header[] = { 1, 1, TYPES[fields[count].type].oid, rows->count, 1 };
        for (size_t i = 0; i < sizeof(header) / sizeof(header[0]); i++)
            buffer_put_number(&arrays[count], header[i], 4);
    }
    for (size_t i = 0; i < rows->count; i++) {
        const char *cell = rows->row[i].cells;
        for (int column = 0; column < count; column++, cell += cell_size(cell))
            buffer_put(&arrays[column], cell, cell_size(cell));
    }
    for (int i = 0; i < count; i++) {
        values[i + 1] = arrays[i].bytes;
        lengths[i + 1] = (int)arrays[i].size;
        binary[i + 1] = 1;
    }
    PGresult *result = database_query_binary(db, statement, count + 1, values, lengths, binary);
    for (int i = 0; i < count; i++)
        free(arrays[i].bytes);
    return result;
}

bool rows_run(struct database *db, const char *statement, const char *slot,
              const struct field *fields, const struct rows *rows)
{
    PGresult *result = rows_execute(db, statement, slot, fields, rows);
    return result && database_done(db, result);
}
