#include "fulltext/internal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/fold.h"
#include "base/host.h"
#include "crypto/crypto.h"
#include "proto/thread_id.h"
#include "quota/shares.h"

#define FORMAT 6 /* raise it when the schema or the tokens change */

/* No message of a span is more than `skew` milliseconds later than one with a higher seq.  `source`
 * has the terms that FTS5 needs to delete a row; it is separate to keep `message` small. */
static const char schema[] =
    "BEGIN;"
    "CREATE TABLE cursor(slot INTEGER PRIMARY KEY, value);"
    "CREATE TABLE span(number INTEGER PRIMARY KEY, channel, top, slot, skew, name,"
    " UNIQUE(channel, top, slot));"
    "CREATE INDEX span_slot ON span(slot);"
    "CREATE TABLE message(id INTEGER PRIMARY KEY, source, data);"
    "CREATE TABLE source(id INTEGER PRIMARY KEY, message, text);"
    "CREATE VIRTUAL TABLE terms USING fts5(text, content='', tokenize=prefixes, columnsize=0);"
    "CREATE TRIGGER message_removed AFTER DELETE ON message BEGIN"
    " INSERT INTO terms(terms, rowid, text)"
    "  SELECT 'delete', old.id, text FROM source WHERE id = old.source;"
    " DELETE FROM source WHERE id = old.source; END;";

/* The spans of thread channels, by the key of their parent.  An index without this table has no
 * threads, so it needs no rebuild. */
static const char thread_schema[] =
    "CREATE TABLE IF NOT EXISTS thread(number INTEGER PRIMARY KEY, parent);"
    "CREATE INDEX IF NOT EXISTS thread_parent ON thread(parent);"
    "CREATE TRIGGER IF NOT EXISTS span_removed AFTER DELETE ON span BEGIN"
    " DELETE FROM thread WHERE number = old.number; END;";

/* The messages of slot ?1 and channel ?2 with a seq from ?3 to ?4. */
#define RANGE                                                                                      \
    "SELECT id FROM span CROSS JOIN message"                                                       \
    " WHERE slot = ?1 AND channel = ?2 AND top BETWEEN ?3 AND (?4 | 0xffffffff) AND id BETWEEN"    \
    " (number << 32) + max(top - ?4, 0) AND (number << 32) + min(top - ?3, 0xffffffff)"

#define FIRST_SPANS "(SELECT number FROM span WHERE slot = ?1 ORDER BY number LIMIT ?2)"

static const char clear_messages[] =
    "DELETE FROM message WHERE id IN (SELECT id FROM " FIRST_SPANS " CROSS JOIN message"
    " WHERE id BETWEEN number << 32 AND (number << 32) + 0xffffffff LIMIT ?2)";

static const char neighbours[] =
    "SELECT (SELECT data FROM message WHERE id > ?1 AND id <= (?1 | 0xffffffff) ORDER BY id),"
    " (SELECT data FROM message WHERE id < ?1 AND id >= (?1 & ~0xffffffff) ORDER BY id DESC),"
    " (SELECT 1 FROM message WHERE id = ?1)";

/* FTS5 starts a new segment whenever the row id goes down. */
static const char add_terms[] =
    "INSERT INTO terms(rowid, text) SELECT message, text FROM source WHERE id >= ? ORDER BY 1";

static const char *const statements[FT_STATEMENTS] = {
    [FT_SPAN] = "SELECT number FROM span WHERE channel = ? AND top = ? AND slot = ?",
    [FT_SPANS] = "SELECT number, top, skew FROM span WHERE channel = ?",
    [FT_ADD_SPAN] = "INSERT INTO span VALUES(NULL, ?, ?, ?, 0, ?)",
    [FT_ADD_SKEW] = "UPDATE span SET skew = skew + ? WHERE number = ?",
    [FT_NEIGHBOURS] = neighbours,
    [FT_ADD_SOURCE] = "INSERT INTO source VALUES(NULL, ?, ?)",
    [FT_ADD] = "INSERT INTO message VALUES(?, last_insert_rowid(), ?)",
    [FT_ADD_TERMS] = add_terms,
    [FT_HAS] = (RANGE),
    [FT_DELETE] = ("DELETE FROM message WHERE id IN (" RANGE " LIMIT ?5)"),
    [FT_CLEAR_MESSAGES] = clear_messages,
    [FT_CLEAR_SPANS] = ("DELETE FROM span WHERE number IN " FIRST_SPANS),
    [FT_SLOT_CHANNELS] = "SELECT slot, channel, name FROM span WHERE slot = ?",
    [FT_ID_CHANNELS] = "SELECT slot, channel, name FROM span WHERE channel BETWEEN ?1 AND ?1 + 255",
    [FT_ADD_THREAD] = "INSERT INTO thread VALUES(?, ?)",
    [FT_ANY_THREAD] = "SELECT 1 FROM thread",
    [FT_THREADS] =
        "SELECT DISTINCT slot, channel, name FROM thread JOIN span USING(number) WHERE parent = ?",
    [FT_DELETE_CURSOR] = "DELETE FROM cursor WHERE slot = ?",
    [FT_CURSOR] = "SELECT value FROM cursor WHERE slot = ?",
    [FT_SET_CURSOR] = "INSERT INTO cursor VALUES(?, ?) ON CONFLICT(slot) DO UPDATE SET value = ?2",
    [FT_MATCHES] = "SELECT rowid FROM terms WHERE rowid >= ? AND terms MATCH ? ORDER BY rowid",
    [FT_ALL] = "SELECT id FROM message WHERE id >= ? ORDER BY id",
    [FT_NOTE_DELETION] = "INSERT OR IGNORE INTO compaction VALUES(0, strftime('%s'))",
    [FT_COMPACTION_DUE] = "SELECT 1 FROM compaction WHERE begun OR abs(strftime('%s') - at) >= ?",
    [FT_LATER_SPAN] =
        "SELECT max(number) FROM (SELECT number FROM span WHERE number > ? ORDER BY 1 LIMIT ?)",
    [FT_DELETE_EMPTY_SPANS] =
        ("DELETE FROM span WHERE number > ? AND number <= ? AND NOT EXISTS"
         " (SELECT 1 FROM message WHERE id BETWEEN number << 32 AND (number << 32) + 0xffffffff)"),
    [FT_FREE_PAGES] = "PRAGMA freelist_count",
    [FT_TRUNCATE_WAL] = "PRAGMA wal_checkpoint(TRUNCATE)",
};

/* 0 for no bytes. */
int64_t ft_digest(wkim_slice bytes)
{
    uint8_t digest[16];
    uint64_t value = 0;

    if (!bytes.n)
        return 0;
    wk_md5(digest, bytes);
    for (size_t i = 0; i < sizeof(value); i++)
        value = value << 8 | digest[i];
    return (int64_t)(value >> 1);
}

int64_t ft_channel_key(wkim_slice stored_id, uint8_t type)
{
    return (ft_digest(stored_id) & ~(int64_t)UINT8_MAX) | type;
}

int64_t ft_parent_key(const struct ft_channel *c)
{
    struct wk_thread_id thread;

    if (!wk_thread_id_read(&thread, (uint8_t)c->key, c->id))
        return 0;
    return ft_channel_key(wk_thread_parent_id(&thread), thread.parent_type);
}

/* Our statements are valid, so the file is at fault unless the machine or a deadline is. */
bool ft_is_damaged(const struct ft_db *db)
{
    switch (db->error & UINT8_MAX) {
    case SQLITE_OK:
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_PROTOCOL:
    case SQLITE_NOMEM:
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_INTERRUPT: return false;
    case SQLITE_CANTOPEN:
        return sqlite3_system_errno(db->sql) == EISDIR || sqlite3_system_errno(db->sql) == EACCES;
    default: return true;
    }
}

void ft_exec(struct ft_db *db, const char *sql)
{
    if (!db->error)
        db->error = sqlite3_exec(db->sql, sql, NULL, NULL, NULL);
}

bool ft_step(struct ft_db *db, sqlite3_stmt *statement)
{
    const int rc = db->error ? db->error : sqlite3_step(statement);

    if (rc == SQLITE_ROW)
        return true;
    if (rc != SQLITE_DONE)
        db->error = rc;
    sqlite3_reset(statement);
    return false;
}

sqlite3_stmt *ft_run(struct ft_db *db, enum ft_statement which, const char *types, ...)
{
    sqlite3_stmt *statement = db->statements[which];
    va_list args;

    va_start(args, types);
    for (int i = 0; !db->error && types[i]; i++) {
        if (types[i] == 'i') {
            db->error = sqlite3_bind_int64(statement, i + 1, va_arg(args, int64_t));
        } else {
            const wkim_slice s = va_arg(args, wkim_slice);
            const char *p = s.n ? (const char *)s.p : "";

            db->error = types[i] == 'b'
                            ? sqlite3_bind_blob(statement, i + 1, p, (int)s.n, SQLITE_STATIC)
                            : sqlite3_bind_text(statement, i + 1, p, (int)s.n, SQLITE_STATIC);
        }
    }
    va_end(args);
    return ft_step(db, statement) ? statement : NULL;
}

static sqlite3_stmt *index_prepare(struct ft_db *db, const char *sql)
{
    sqlite3_stmt *statement = NULL;

    if (!db->error)
        db->error = sqlite3_prepare_v2(db->sql, sql, -1, &statement, NULL);
    return statement;
}

/* A file of another format, or with other fields, is as useless as a damaged one. */
static void index_check_schema(struct ft_db *db, const struct wk_fulltext *f)
{
    sqlite3_stmt *statement = index_prepare(db, "PRAGMA user_version");
    const int found = ft_step(db, statement) ? sqlite3_column_int(statement, 0) : 0;
    uint32_t hash = FORMAT + (uint32_t)ft_digest(wk_str(wk_fold_version()));
    char commit[64];

    sqlite3_finalize(statement);
    for (size_t i = 0; i < f->n_fields; i++)
        hash = hash * 31 + (uint32_t)ft_digest(wk_str(f->fields[i]));
    const int wanted = (int)(hash % INT32_MAX) + 1;
    if (!found) {
        ft_exec(db, schema);
        ft_exec(db, sqlite3_snprintf(sizeof(commit), commit, "PRAGMA user_version = %d; COMMIT",
                                     wanted));
    } else if (found != wanted) {
        db->error = SQLITE_NOTADB;
        db->is_outdated = true;
    }
}

/* Setting auto_vacuum writes to the file, which must not be needed to open it. */
static bool index_is_new(struct ft_db *db)
{
    sqlite3_stmt *statement = index_prepare(db, "PRAGMA page_count");
    const bool empty = ft_step(db, statement) && !sqlite3_column_int64(statement, 0);

    sqlite3_finalize(statement);
    return empty;
}

/* The writer and the first reader do most of the work. */
static void index_size_cache(struct ft_db *db, const struct wk_fulltext *f)
{
    const uint64_t share = wk_shares_of(wk_host_limits()).bytes[WK_FOR_SEARCH];
    const uint64_t bytes = db == &f->writer || db == &f->readers[0].db ? share : share / 4;
    char sql[48];

    (void)snprintf(sql, sizeof(sql), "PRAGMA cache_size = -%u", (unsigned)(bytes >> 10));
    ft_exec(db, sql);
}

void ft_open(struct ft_db *db, const struct wk_fulltext *f)
{
    int reserved = FT_CHECKSUM_BYTES;

    db->error = sqlite3_open_v2(f->path, &db->sql,
                                SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                                f->vfs.vfs.zName);
    ft_exec(db, "PRAGMA busy_timeout = 1000; PRAGMA page_size = 4096");
    if (!db->error)
        db->error = sqlite3_file_control(db->sql, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    if (index_is_new(db))
        ft_exec(db, "PRAGMA auto_vacuum = INCREMENTAL");
    /* The WAL is cut back when it starts over.  Its frames straddle disk blocks, so overwriting one
     * that has left the page cache waits for a read. */
    ft_exec(db, "PRAGMA mmap_size = 0; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
                "PRAGMA journal_size_limit = 1048576;"
                "PRAGMA wal_autocheckpoint = 8192; PRAGMA temp_store = MEMORY;"
                "PRAGMA secure_delete = ON");
    index_size_cache(db, f);
    if (!db->error)
        db->error = ft_prefixes_register(db->sql);
    index_check_schema(db, f);
    ft_exec(db, "CREATE TABLE IF NOT EXISTS compaction(begun INTEGER PRIMARY KEY, at)");
    ft_exec(db, thread_schema);
    for (size_t i = 0; i < FT_STATEMENTS; i++)
        db->statements[i] = index_prepare(db, statements[i]);
}

void ft_close(struct ft_db *db)
{
    for (size_t i = 0; i < FT_STATEMENTS; i++)
        sqlite3_finalize(db->statements[i]);
    sqlite3_close(db->sql);
    *db = (struct ft_db){ 0 };
}
