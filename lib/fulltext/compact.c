/* A deleted message leaves its words in older segments of FTS5, and perhaps an empty span.  So the
 * index is compacted some time after a deletion, in short steps between the indexer's rounds.
 *
 * The schedule survives restarts in the table `compaction`, which earlier releases ignore.  Row 0
 * has the time of the first deletion since the last compaction began.  Row 1: one is under way. */
#include "fulltext/internal.h"

#define SPANS_IN_STEP 4096

static int64_t compact_number(sqlite3_stmt *row)
{
    const int64_t number = row ? sqlite3_column_int64(row, 0) : 0;

    sqlite3_reset(row);
    return number;
}

/* Each stage returns whether it needs another step. */
static bool compact_wait(struct ft_db *db, int64_t delay_s)
{
    if (!compact_number(ft_run(db, FT_COMPACTION_DUE, "i", delay_s)))
        return true;
    ft_exec(db, "UPDATE OR REPLACE compaction SET begun = 1 WHERE NOT begun;"
                "INSERT INTO terms(terms, rank) VALUES('usermerge', 2);"
                "INSERT INTO terms(terms, rank) VALUES('merge', -1)"); /* takes in all segments */
    return false;
}

static bool compact_terms(struct ft_db *db)
{
    const unsigned before = (unsigned)sqlite3_total_changes(db->sql);

    ft_exec(db, "INSERT INTO terms(terms, rank) VALUES('merge', 256)");
    return (unsigned)sqlite3_total_changes(db->sql) - before > 1;
}

static bool compact_spans(struct ft_db *db)
{
    const int64_t after = db->compacted_span;

    db->compacted_span =
        compact_number(ft_run(db, FT_LATER_SPAN, "ii", after, (int64_t)SPANS_IN_STEP));
    ft_run(db, FT_DELETE_EMPTY_SPANS, "ii", after, db->compacted_span);
    return db->compacted_span != 0;
}

/* No effect on a file of release 0.4, which lacks auto_vacuum. */
static bool compact_file(struct ft_db *db)
{
    const int64_t before = compact_number(ft_run(db, FT_FREE_PAGES, ""));

    ft_exec(db, "PRAGMA incremental_vacuum(256)");
    return before - compact_number(ft_run(db, FT_FREE_PAGES, "")) >= 256;
}

static bool compact_wal(struct ft_db *db)
{
    if (compact_number(ft_run(db, FT_TRUNCATE_WAL, "")))
        return true; /* a search still reads it */
    ft_exec(db, "DELETE FROM compaction WHERE begun");
    return false;
}

bool ft_compact(struct ft_db *db, int64_t delay_s)
{
    static bool (*const stages[])(struct ft_db *db) = { NULL, compact_terms, compact_spans,
                                                        compact_file, compact_wal };

    if (!db->error && !(db->stage ? stages[db->stage](db) : compact_wait(db, delay_s)))
        db->stage = (db->stage + 1) % (sizeof(stages) / sizeof(*stages));
    return db->stage != 0;
}
