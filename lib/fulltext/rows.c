/* New rows wait in `source` until ft_flush gives them to FTS5 in the order of their ids. */
#include "fulltext/internal.h"

#include "base/cursor.h"

#define CLEAR_ROWS 500

static void rows_encode(struct wk_buf *out, const struct ft_row *row)
{
    wk_buf_varint(out, (uint64_t)row->time_ms);
    wk_buf_varint(out, (uint64_t)row->expires_ms);
    wk_buf_varint(out, (uint64_t)row->type);
    wk_buf_varint(out, (uint64_t)row->topic); /* usually 0 */
    wk_buf_u64(out, (uint64_t)row->sender);
    wk_buf_u64(out, (uint64_t)row->digest);
}

struct ft_row ft_row_decode(struct ft_db *db, wkim_slice bytes)
{
    struct wk_cursor in = wk_cursor(bytes);
    struct ft_row row;

    row.time_ms = (int64_t)wk_cursor_varint(&in);
    row.expires_ms = (int64_t)wk_cursor_varint(&in);
    row.type = (int64_t)wk_cursor_varint(&in);
    row.topic = (int64_t)wk_cursor_varint(&in);
    row.sender = (int64_t)wk_cursor_u64(&in);
    row.digest = (int64_t)wk_cursor_u64(&in);
    if (in.bad)
        db->error = SQLITE_CORRUPT;
    return row;
}

/* The number of the span, which is created if necessary. */
static int64_t rows_span(struct ft_db *db, const struct ft_channel *channel, int64_t top)
{
    const int64_t slot = channel->slot;
    sqlite3_stmt *found = ft_run(db, FT_SPAN, "iii", channel->key, top, slot);

    if (!found)
        ft_run(db, FT_ADD_SPAN, "iiib", channel->key, top, slot, channel->id);
    const int64_t number =
        found ? sqlite3_column_int64(found, 0) : sqlite3_last_insert_rowid(db->sql);
    const int64_t parent = found ? 0 : ft_parent_key(channel);
    sqlite3_reset(found);
    if (parent)
        ft_run(db, FT_ADD_THREAD, "ii", number, parent);
    if (!db->error && (number < 0 || number >= INT32_MAX))
        db->error = SQLITE_CORRUPT; /* a rebuild numbers the spans from 1 again */
    return db->error ? 0 : number;
}

static uint64_t rows_time(struct ft_db *db, sqlite3_stmt *row, int column, uint64_t otherwise)
{
    const void *bytes = sqlite3_column_blob(row, column);
    const size_t n = (size_t)sqlite3_column_bytes(row, column);

    return n ? (uint64_t)ft_row_decode(db, wk_slice(bytes, n)).time_ms : otherwise;
}

/* Imports and the clocks of successive leaders can make time go back within a channel.  The sum of
 * the backward steps between neighbours bounds the step between any two messages.  Returns
 * whether the row exists already, which the same statement tells. */
static bool rows_note_skew(struct ft_db *db, int64_t id, uint64_t time_ms)
{
    sqlite3_stmt *row = ft_run(db, FT_NEIGHBOURS, "i", id);

    if (!row)
        return false;
    const bool exists = sqlite3_column_int(row, 2) != 0;
    const uint64_t before = rows_time(db, row, 0, time_ms), after = rows_time(db, row, 1, time_ms);
    const uint64_t skew =
        (before > time_ms ? before - time_ms : 0) + (time_ms > after ? time_ms - after : 0);
    sqlite3_reset(row);
    if (skew)
        ft_run(db, FT_ADD_SKEW, "ii", skew < INT64_MAX ? (int64_t)skew : INT64_MAX,
               id >> FT_SPAN_BITS);
    return exists;
}

void ft_add(struct ft_db *db, const struct ft_channel *channel, int64_t seq,
            const struct ft_row *row, wkim_slice terms)
{
    const int64_t top = seq | FT_SPAN_MASK;
    const int64_t id = (rows_span(db, channel, top) << FT_SPAN_BITS) + (top - seq);
    struct wk_buf data = WK_BUF_INIT;

    rows_encode(&data, row);
    if (data.oom)
        db->error = SQLITE_NOMEM;
    if (rows_note_skew(db, id, (uint64_t)row->time_ms))
        ft_delete(db, channel->slot, channel->key, seq, seq);
    ft_run(db, FT_ADD_SOURCE, "is", id, terms);
    if (!db->error && !db->pending)
        db->pending = sqlite3_last_insert_rowid(db->sql);
    ft_run(db, FT_ADD, "ib", id, wk_buf_slice(&data));
    wk_buf_fini(&data);
}

void ft_flush(struct ft_db *db)
{
    if (db->pending)
        ft_run(db, FT_ADD_TERMS, "i", db->pending);
    db->pending = 0;
}

/* A flush makes a segment, so look first. */
int ft_delete(struct ft_db *db, int64_t slot, int64_t channel, int64_t from, int64_t to)
{
    sqlite3_stmt *row = ft_run(db, FT_HAS, "iiii", slot, channel, from, to);

    if (row) {
        sqlite3_reset(row);
        ft_flush(db);
        ft_run(db, FT_NOTE_DELETION, "");
        ft_run(db, FT_DELETE, "iiiii", slot, channel, from, to, (int64_t)FT_DELETE_ROWS);
    }
    return row && !db->error ? sqlite3_changes(db->sql) : 0;
}

bool ft_clear(struct ft_db *db, int64_t slot)
{
    ft_flush(db);
    ft_run(db, FT_NOTE_DELETION, "");
    ft_run(db, FT_CLEAR_MESSAGES, "ii", slot, (int64_t)CLEAR_ROWS);
    if (db->error || sqlite3_changes(db->sql) == CLEAR_ROWS)
        return false;
    ft_run(db, FT_CLEAR_SPANS, "ii", slot, (int64_t)CLEAR_ROWS);
    return sqlite3_changes(db->sql) < CLEAR_ROWS;
}
