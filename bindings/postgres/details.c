/* The tables of details.sql have cursors of their own, because an older mirror advances `cursors`
 * without them. While a slot's two cursors are equal, one transaction serves both. Otherwise the
 * feed is read a second time, so that catching up neither rewrites nor stops the other tables. */
#include "mirror.h"

bool details_apply(struct database *db, const char *slot, const char *from, const char *to,
                   const struct value *changes)
{
    PGresult *row = database_query(
        db, "UPDATE @detail_cursors SET cursor = $3 WHERE slot = $1 AND cursor = $2 RETURNING slot",
        3, (const char *[]){ slot, from, to });
    const bool ok = row && (!PQntuples(row) || changes_apply(db, DETAILS, slot, changes));

    PQclear(row);
    return ok;
}

static bool same(const struct value *page, const struct value *other, const char *name)
{
    const struct value *a = value_member(page, name), *b = value_member(other, name);
    return a && b ? a->size == b->size && !memcmp(a->text, b->text, a->size) : a == b;
}

static const struct value *read_page(struct feed *feed, int slot, const char *cursor)
{
    const struct value *answer = feed_call(
        feed, "/feed/read", json_pack("{s[{si ss}]}", "cursors", "slot", slot, "cursor", cursor));
    return value_next(value_member(answer, "slots"), NULL);
}

char *details_read(struct feed *feed, int slot, const char *from, const struct value *applied,
                   const struct value **changes)
{
    const struct value *page = read_page(feed, slot, from);

    if (value_flag(page, "expired") || value_flag(page, "epoch_changed"))
        page = read_page(feed, slot, "");
    /* Any cluster accepts an empty cursor. */
    if (!page || value_member(page, "error") || !same(page, applied, "epoch") ||
        !same(page, applied, "history")) {
        feed->move_on = true;
        return NULL;
    }
    *changes = value_member(page, "changes");
    /* At the feed's end, step back to the other cursor. Changes carry the current content, so
     * applying some again is harmless; joining in the middle of a copy is not. */
    const bool joins = !value_flag(page, "more") && !value_flag(page, "copying") &&
                       !value_flag(applied, "copying");
    return value_copy(value_member(joins ? applied : page, "cursor"));
}
