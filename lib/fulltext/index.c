#include "fulltext/internal.h"

#include <stdarg.h>

#include "crypto/crypto.h"

#define FORMAT 1 /* raise it when the schema or the tokens change */

static const char schema[] =
    "BEGIN;"
    "CREATE TABLE cursor(slot INTEGER PRIMARY KEY, value);"
    "CREATE TABLE message(id INTEGER PRIMARY KEY, slot, channel, seq, time, expires, sender, topic,"
    " type, digest, UNIQUE(slot, channel, seq));"
    "CREATE VIRTUAL TABLE terms USING fts5(text, tokenize=ascii, columnsize=0);"
    "CREATE TRIGGER removed AFTER DELETE ON message"
    " BEGIN DELETE FROM terms WHERE rowid = old.id; END;";

static const char select_hits[] =
    "SELECT channel, seq, time, digest FROM terms CROSS JOIN message ON id = terms.rowid"
    " WHERE terms MATCH ?1 AND time / 1000 >= ?2 AND (?3 = 0 OR time / 1000 <= ?3)"
    " AND (expires = 0 OR expires > ?4) AND ?5 IN (0, sender) AND ?6 IN (0, topic)"
    " AND (?7 = '' OR type IN (SELECT value FROM json_each(?7)))"
    " AND channel IN (SELECT value FROM json_each(?8)) ORDER BY time DESC, channel, seq DESC LIMIT "
    "?9";

static const char *const statements[FT_STATEMENTS] = {
    [FT_ADD] = "INSERT INTO message VALUES(NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    [FT_ADD_TERMS] = "INSERT INTO terms(rowid, text) VALUES(last_insert_rowid(), ?)",
    [FT_HAS] = "SELECT 1 FROM message WHERE slot = ? AND channel = ? AND seq BETWEEN ? AND ?",
    [FT_DELETE] = "DELETE FROM message WHERE slot = ? AND channel = ? AND seq BETWEEN ? AND ?",
    [FT_CLEAR] = "DELETE FROM message WHERE slot = ?",
    [FT_CURSOR] = "SELECT value FROM cursor WHERE slot = ?",
    [FT_SET_CURSOR] = "INSERT INTO cursor VALUES(?, ?) ON CONFLICT(slot) DO UPDATE SET value = ?2",
    [FT_SELECT] = select_hits,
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

/* Both orders of a pair have the same key. */
int64_t ft_channel_key(wkim_slice stored_id, uint8_t type)
{
    const uint8_t *at =
        type == WKIM_CHANNEL_PERSON && stored_id.n ? memchr(stored_id.p, '@', stored_id.n) : NULL;

    if (!at)
        return ft_digest(stored_id) ^ type;
    const size_t n = (size_t)(at - stored_id.p);
    return ft_digest(wk_slice(stored_id.p, n)) / 2 +
           ft_digest(wk_slice(at + 1, stored_id.n - n - 1)) / 2;
}

bool ft_is_damaged(const struct ft_db *db)
{
    return db->error == SQLITE_CORRUPT || db->error == SQLITE_NOTADB;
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

            db->error = sqlite3_bind_text(statement, i + 1, s.n ? (const char *)s.p : "", (int)s.n,
                                          SQLITE_STATIC);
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

static void index_open_tokenizer(struct ft_db *db)
{
    const char *options[] = { "remove_diacritics", "2", "categories", "L* N* Co M*" };
    sqlite3_stmt *statement = index_prepare(db, "SELECT fts5(?)");
    fts5_api *api = NULL;
    void *context = NULL;

    if (!statement)
        return;
    sqlite3_bind_pointer(statement, 1, (void *)&api, "fts5_api_ptr", NULL);
    (void)ft_step(db, statement);
    sqlite3_finalize(statement);
    db->error =
        api ? api->xFindTokenizer(api, "unicode61", &context, &db->unicode61) : SQLITE_ERROR;
    if (!db->error)
        db->error = db->unicode61.xCreate(context, options, 4, &db->tokenizer);
}

/* A file of another format, or with other fields, counts as damaged. */
static void index_check_schema(struct ft_db *db, const struct wk_fulltext *f)
{
    sqlite3_stmt *statement = index_prepare(db, "PRAGMA user_version");
    const int found = ft_step(db, statement) ? sqlite3_column_int(statement, 0) : 0;
    uint32_t hash = FORMAT;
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
    }
}

void ft_open(struct ft_db *db, const struct wk_fulltext *f)
{
    db->error = sqlite3_open_v2(
        f->path, &db->sql, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    ft_exec(db,
            "PRAGMA busy_timeout = 1000; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;"
            "PRAGMA cache_size = -32768; PRAGMA journal_size_limit = 67108864");
    index_check_schema(db, f);
    index_open_tokenizer(db);
    for (size_t i = 0; i < FT_STATEMENTS; i++)
        db->statements[i] = index_prepare(db, statements[i]);
}

void ft_close(struct ft_db *db)
{
    for (size_t i = 0; i < FT_STATEMENTS; i++)
        sqlite3_finalize(db->statements[i]);
    if (db->tokenizer)
        db->unicode61.xDelete(db->tokenizer);
    sqlite3_close(db->sql);
    *db = (struct ft_db){ 0 };
}
