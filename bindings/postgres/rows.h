/* Changes in PostgreSQL's binary format. Arrays and COPY encode a cell alike: a 32-bit length,
 * which is -1 for NULL, and the bytes. */
#ifndef WKIM_MIRROR_ROWS_H
#define WKIM_MIRROR_ROWS_H

#include "mirror.h"

/* An ID is text in a key: the channel id, which is the first field, or a uid. */
enum type { TEXT, ID, BASE64, BOOLEAN, SMALLINT, BIGINT, JSON };
enum { MAX_FIELDS = 24, LENGTH_SIZE = 4 };

/* A member of a change, of its key, its data or its profile. A list of fields ends with a NULL
 * name. */
struct field {
    const char *name;
    enum type type;
};

/* Rows with the same fields. Starts zeroed. */
struct rows {
    struct buffer cells;
    struct buffer renames; /* Cells for each long id: channel, uid or nothing, short form */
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
/* Runs a statement whose parameters are the slot and one array for each field. */
PGresult *rows_execute(struct database *db, const char *statement, const char *slot,
                       const struct field *fields, const struct rows *rows);
bool rows_run(struct database *db, const char *statement, const char *slot,
              const struct field *fields, const struct rows *rows);

/* long_ids.c */
/* Shortens the last cell if need be. `row` and `cell` are the offsets of its row and of itself. */
void long_ids_shorten(struct rows *rows, size_t row, size_t cell);
/* Shortens the same ids in the tables: release 0.2.0 stored them whole if they compressed well. */
bool long_ids_rename(struct database *db, const char *slot, const struct rows *rows);

/* append.c */
/* Stores the messages that are certainly new with the statement `copy`, and leaves the others in
 * `rows`, each key's in order. A row starts with its key; `copy` takes slot and generation first.
 */
bool append_messages(struct database *db, const char *copy, const char *slot,
                     const struct field *fields, struct rows *rows);

#endif
