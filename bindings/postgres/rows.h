/* Changes in PostgreSQL's binary format. Arrays and COPY encode a cell alike: a 32-bit length,
 * which is -1 for NULL, and the bytes. */
#ifndef WKIM_MIRROR_ROWS_H
#define WKIM_MIRROR_ROWS_H

#include "mirror.h"

enum type { TEXT, BASE64, BOOLEAN, SMALLINT, BIGINT, JSON };
enum { MAX_FIELDS = 24, LENGTH_SIZE = 4 };

/* A member of a change, of its key or of its data. A list of fields ends with a NULL name. */
struct field {
    const char *name;
    enum type type;
};

/* Rows with the same fields. Starts zeroed. */
struct rows {
    struct buffer cells;
    struct row {
        const char *cells;
        size_t size;
    } *row;
    size_t count;
};

/* rows.c */
const char *type_name(enum type type);
/* Encodes `count` consecutive changes. False: one has an invalid string. Free the rows anyway. */
bool rows_encode(struct rows *rows, const struct field *fields, const struct value *first,
                 size_t count);
void rows_free(struct rows *rows);
/* Includes the length. */
size_t cell_size(const char *cell);
/* Runs a prepared statement whose parameters are the slot and one array for each field. */
PGresult *rows_execute(struct database *db, const char *statement, const char *slot,
                       const struct field *fields, const struct rows *rows);

/* append.c */
bool append_prepare(struct database *db);
/* Stores the messages that are certainly new with the statement `copy`, and leaves the others in
 * `rows`, each key's in order. A row starts with its key; `copy` takes slot and generation first.
 */
bool append_messages(struct database *db, const char *copy, const char *slot,
                     const struct field *fields, struct rows *rows);

#endif
