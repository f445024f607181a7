/* The loop of one job: read its slots' cursors from the database, read the feed, commit each slot's
 * page together with its cursor. The database holds the only state that matters. */
#include "mirror.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    WAIT_MS = 1000,
    RETRY_S = 2,
    ACK_S = 5,
    PROGRESS_S = 2,
    GATHER_US = 20000,
    SOURCE_SIZE = 48
};

struct slot {
    char number[16];
    char *cursor;
    char *behind; /* The cursor of the details, if it is another. */
    bool expired; /* The stored cursor stays until the first page of the new copy replaces it. */
    char source[SOURCE_SIZE]; /* The epoch and history in which it expired. */
    bool unacknowledged, unavailable, rejected, caught_up;
    time_t retry_at;
};

struct worker {
    const struct options *options;
    struct feed feed, detail_feed;
    struct database db;
    struct slot *slots;
    int slot_count, index;
    time_t ack_at;
};

static time_t now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec;
}

static void set_cursor(struct slot *slot, const char *cursor)
{
    if (slot->cursor && !strcmp(slot->cursor, cursor))
        return;
    free(slot->cursor);
    slot->cursor = allocated(strdup(cursor));
    slot->expired = false;
    slot->unacknowledged = true;
}

static bool load_cursors(struct worker *w)
{
    PGresult *rows = database_query(
        &w->db,
        w->db.has_details ? "SELECT c.cursor, nullif(d.cursor, c.cursor) FROM @cursors c "
                            "LEFT JOIN @detail_cursors d USING (slot) ORDER BY slot"
                          : "SELECT cursor, NULL FROM @cursors ORDER BY slot",
        0, NULL);
    if (!rows)
        return false;
    if (PQntuples(rows) != w->slot_count) {
        report("the schema has %d cursors, but the cluster has %d slots: it is another cluster",
               PQntuples(rows), w->slot_count);
        stop(EXIT_EPOCH);
    }
    for (int i = w->index; running() && i < w->slot_count; i += w->options->jobs) {
        struct slot *slot = &w->slots[i];
        set_cursor(slot, PQgetvalue(rows, i, 0));
        free(slot->behind);
        slot->behind = PQgetisnull(rows, i, 1) ? NULL : allocated(strdup(PQgetvalue(rows, i, 1)));
    }
    PQclear(rows);
    return running();
}

/* Reports for all jobs, from the database. */
static void report_progress(struct database *db, bool copy_ended)
{
    static _Atomic time_t due;
    if (!copy_ended && now() < due)
        return;
    PGresult *row =
        database_query(db,
                       "SELECT bool_or(copying), format('%s of %s slots, %s changes applied', "
                       "count(*) FILTER (WHERE NOT copying), count(*), sum(changes)) FROM @cursors",
                       0, NULL);
    if (row && *PQgetvalue(row, 0, 0) == 'f') {
        report("copy complete: %s", PQgetvalue(row, 0, 1));
    } else if (row && now() >= due) {
        due = now() + PROGRESS_S;
        report("copying: %s", PQgetvalue(row, 0, 1));
    }
    PQclear(row);
}

static void reject(struct worker *w, struct slot *slot, const char *cause)
{
    if (!slot->rejected)
        report("slot %s is stopped: %s", slot->number, cause);
    slot->rejected = true;
    slot->retry_at = now() + RETRY_S;
    database_run(&w->db, "UPDATE @cursors SET error = $3 WHERE slot = $1 AND cursor = $2", 3,
                 (const char *[]){ slot->number, slot->cursor, cause });
}

static void roll_back(struct worker *w, struct slot *slot, bool overtaken)
{
    struct database *db = &w->db;

    if (db->failure == RECONNECT || !database_run(db, "ROLLBACK", 0, NULL) || overtaken)
        return;
    if (db->failure == RETRY) /* Triggers can deadlock the jobs. */
        report("slot %s tries again: %s", slot->number, db->error);
    else
        reject(w, slot, db->error);
}

/* Returns false if it failed, or if another mirror has advanced the cursor. */
static bool commit_page(struct worker *w, struct slot *slot, const struct value *page,
                        const char *cursor)
{
    const struct value *changes = value_member(page, "changes");
    struct database *db = &w->db;
    size_t size = 0;
    char count[24];

    for (const struct value *change = NULL; (change = value_next(changes, change));)
        size++;
    snprintf(count, sizeof(count), "%zu", size);
    db->failure = REJECTED;
    if (!changes_begin(db)) {
        db->failure = RECONNECT;
        return false;
    }
    PGresult *row =
        database_query(db,
                       "UPDATE @cursors SET cursor = $3, changes = changes + $4, error = NULL, "
                       "updated_at = now() WHERE slot = $1 AND cursor = $2 RETURNING copying",
                       4, (const char *[]){ slot->number, slot->cursor, cursor, count });
    const bool ours = PQntuples(row) == 1, overtaken = row && !ours;
    const bool copying = ours && (*PQgetvalue(row, 0, 0) == 't' || slot->expired || !*slot->cursor);
    PQclear(row);

    if (ours && changes_apply(db, BASE, slot->number, changes) &&
        (!db->has_details || details_apply(db, slot->number, slot->cursor, cursor, changes)) &&
        database_run(db, "COMMIT", 0, NULL)) {
        set_cursor(slot, cursor);
        if (copying)
            report_progress(db, !value_flag(page, "copying"));
        return true;
    }
    roll_back(w, slot, overtaken);
    return false;
}

/* Advances details that are behind by one page. `applied` is the slot's last one. */
static bool commit_details(struct worker *w, struct slot *slot, const struct value *applied)
{
    const struct value *changes = NULL;
    struct database *db = &w->db;
    char *cursor =
        details_read(&w->detail_feed, (int)(slot - w->slots), slot->behind, applied, &changes);

    if (!cursor) {
        slot->retry_at = now() + RETRY_S;
        return false;
    }
    db->failure = REJECTED;
    const bool ok =
        changes_begin(db) &&
        database_run(db, "UPDATE @cursors SET error = NULL WHERE slot = $1 AND error IS NOT NULL",
                     1, (const char *[]){ slot->number }) &&
        details_apply(db, slot->number, slot->behind, cursor, changes) &&
        database_run(db, "COMMIT", 0, NULL);
    if (!ok)
        roll_back(w, slot, false);
    free(cursor);
    return ok;
}

/* Returns whether the source differs from the one that was noted before. */
static bool note_source(struct slot *slot, const struct value *page)
{
    char *epoch = value_copy(value_member(page, "epoch"));
    char *history = value_copy(value_member(page, "history"));
    char source[SOURCE_SIZE];

    snprintf(source, sizeof(source), "%s %s", epoch ? epoch : "", history ? history : "0");
    free(epoch);
    free(history);
    const bool differs = strcmp(source, slot->source) != 0;
    memcpy(slot->source, source, sizeof(source));
    return differs;
}

static void take_page(struct worker *w, struct slot *slot, const struct value *page)
{
    char *error = value_copy(value_member(page, "error"));
    char *cursor = value_copy(value_member(page, "cursor"));

    if (value_flag(page, "epoch_changed")) {
        char advice[ERROR_SIZE];
        snprintf(advice, sizeof(advice),
                 "the server was restored from a backup, or holds other data. "
                 "Save the messages that only these "
                 "tables may hold, then run: UPDATE \"%s\".cursors SET cursor = ''",
                 w->options->schema);
        slot->rejected = false;
        reject(w, slot, advice);
        stop(EXIT_EPOCH);
    } else if (value_flag(page, "expired")) {
        report("slot %s: the feed has expired; copying the slot again", slot->number);
        slot->expired = true;
        note_source(slot, page);
    } else if (error || !cursor) {
        if (!slot->unavailable)
            report("slot %s is unavailable: %s", slot->number, error ? error : "no cursor");
        slot->retry_at = now() + RETRY_S;
        /* This node may be cut off from the slot's leader. */
        w->feed.move_on = true;
    } else if (slot->expired && note_source(slot, page)) {
        /* Any server accepts an empty cursor, so this one has to judge the stored one first. */
        slot->expired = false;
    } else if ((!strcmp(cursor, slot->cursor) || commit_page(w, slot, page, cursor)) &&
               (!slot->behind || commit_details(w, slot, page))) {
        if (slot->rejected || slot->unavailable)
            report("slot %s continues", slot->number);
        slot->rejected = false;
        slot->caught_up =
            !slot->behind && !value_flag(page, "more") && !value_flag(page, "copying");
    }
    slot->unavailable = error != NULL;
    free(error);
    free(cursor);
}

/* Acknowledgements only serve the server's lag metrics. */
static void acknowledge(struct worker *w)
{
    for (int i = w->index; running() && i < w->slot_count; i += w->options->jobs) {
        struct slot *slot = &w->slots[i];
        if (!slot->unacknowledged || slot->unavailable || slot->expired)
            continue;
        const struct value *answer =
            feed_call(&w->feed, "/feed/ack",
                      json_pack("{ss si ss}", "consumer", w->options->consumer, "slot", i, "cursor",
                                slot->cursor));
        if (!answer)
            break;
        slot->unacknowledged = false;
    }
    w->ack_at = now() + ACK_S;
}

static bool finished(const struct worker *w, const struct slot *slot)
{
    return w->options->once && (slot->caught_up || slot->rejected);
}

static void read_feed(struct worker *w)
{
    json_auto_t *cursors = allocated(json_array());
    bool more = false;

    for (int i = w->index; i < w->slot_count; i += w->options->jobs) {
        const struct slot *slot = &w->slots[i];
        if (finished(w, slot) || slot->retry_at > now())
            continue;
        more |= slot->behind != NULL;
        json_array_append_new(
            cursors, json_pack("{si ss}", "slot", i, "cursor", slot->expired ? "" : slot->cursor));
    }
    const struct value *answer = !json_array_size(cursors)
                                     ? NULL
                                     : feed_call(&w->feed, "/feed/read",
                                                 json_pack("{sO si}", "cursors", cursors, "wait_ms",
                                                           w->options->once || more ? 0 : WAIT_MS));
    if (!answer) {
        sleep(1);
        return;
    }
    const struct value *pages = value_member(answer, "slots"), *page = value_next(pages, NULL);
    for (size_t i = 0; running() && w->db.failure != RECONNECT && i < json_array_size(cursors);
         i++) {
        const json_t *number = json_object_get(json_array_get(cursors, i), "slot");
        take_page(w, &w->slots[json_integer_value(number)], page);
        more |= value_flag(page, "more");
        page = page ? value_next(pages, page) : NULL;
    }
    if (now() >= w->ack_at)
        acknowledge(w);
    if (!more)
        usleep(GATHER_US);
}

static void connect_database(struct worker *w)
{
    char last[ERROR_SIZE] = "";

    for (int i = 0; i < w->slot_count; i++) /* A new primary may lack the last commits. */
        w->slots[i].caught_up = false;
    for (; running(); sleep(1)) {
        database_close(&w->db);
        if (database_open(&w->db, w->options) && schema_create(&w->db, w->slot_count))
            return;
        if (strcmp(last, w->db.error))
            report("waiting for the database: %s", w->db.error);
        memcpy(last, w->db.error, sizeof(last));
    }
}

static bool all_finished(const struct worker *w)
{
    for (int i = w->index; i < w->slot_count; i += w->options->jobs)
        if (!finished(w, &w->slots[i]))
            return false;
    return true;
}

bool worker_run(const struct options *options, int slots, int index)
{
    struct worker w = { .options = options, .slot_count = slots, .index = index };
    bool ok = true;

    w.slots = allocated(calloc((size_t)slots, sizeof(*w.slots)));
    for (int i = 0; i < slots; i++)
        snprintf(w.slots[i].number, sizeof(w.slots[i].number), "%d", i);
    feed_open(&w.feed, options);
    feed_open(&w.detail_feed, options);
    connect_database(&w);
    while (running() && !all_finished(&w)) {
        if (w.db.failure != RECONNECT && load_cursors(&w)) {
            read_feed(&w);
        } else if (running()) {
            report("reconnecting to the database: %s", w.db.error);
            sleep(1);
            connect_database(&w);
        }
    }
    acknowledge(&w);
    for (int i = 0; i < slots; i++) {
        ok &= !w.slots[i].rejected;
        free(w.slots[i].cursor);
        free(w.slots[i].behind);
    }
    free(w.slots);
    feed_close(&w.feed);
    feed_close(&w.detail_feed);
    database_close(&w.db);
    return ok;
}
