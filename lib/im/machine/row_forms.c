/* Says for each table which values can be in it.  The store asks before it shows a row to anybody,
 * and treats any other value as damage (store/row_check.c).
 *
 * A form must accept all that any release has written, because one row that it refuses by mistake
 * is refused on every replica.  So it checks only the structure: each field is there, and nothing
 * follows the last one.  Whether the values are within today's limits is not its business.
 *
 * Each function reads a value to its end, and leaves the cursor bad if it cannot. */
#include "im/row_forms.h"

#include "im/channel/due.h"
#include "im/files/file_links.h"
#include "im/channel/pins.h"
#include "im/conversation/index.h"
#include "im/effect_requests.h"
#include "im/erasure_row.h"
#include "im/event/lane.h"
#include "im/feed/feed.h"
#include "im/group_requests.h"
#include "im/history/sweep.h"
#include "im/history_requests.h"
#include "im/tenure.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "im/records/records.h"
#include "im/remind_requests.h"
#include "im/report_requests.h"
#include "im/restored.h"
#include "im/skipped.h"
#include "im/stream_requests.h"
#include "im/update/update.h"
#include "store/row_decode.h"

enum { U32 = sizeof(uint32_t), U64 = sizeof(uint64_t), FIRST_FORMAT = 1 };
enum { EDIT_BYTES = 48 }; /* as in update/apply.c */

/* ---- fields ---------------------------------------------------------------------------------- */

static void form_skip(struct wk_cursor *c, size_t bytes)
{
    (void)wk_cursor_bytes(c, bytes);
}

static void form_skip_rest(struct wk_cursor *c)
{
    (void)wk_cursor_rest(c);
}

static void form_skip_items(struct wk_cursor *c, size_t item_bytes)
{
    form_skip(c, wk_cursor_left(c) / item_bytes * item_bytes);
}

static void form_skip_channel_and_number(struct wk_cursor *c)
{
    form_skip(c, 1);
    (void)wk_cursor_str(c);
    form_skip(c, U64);
}

static void form_skip_format(struct wk_cursor *c)
{
    const uint8_t format = wk_cursor_u8(c);

    c->bad |= format != FIRST_FORMAT;
}

static bool form_has_more(const struct wk_cursor *c)
{
    return !c->bad && wk_cursor_left(c);
}

static bool form_is_read(const struct wk_cursor *c)
{
    return !c->bad && !wk_cursor_left(c);
}

/* ---- content --------------------------------------------------------------------------------- */

static void form_roles(struct wk_cursor *c)
{
    struct im_entry entry;
    struct im_invite invite;
    struct im_roles roles;

    if (!im_roles_take(&roles, c))
        return;
    struct wk_cursor entries = wk_cursor(roles.entries), tail = wk_cursor(roles.invite);
    unsigned n = 0;

    while (im_entry_next(&entry, &entries))
        n++;
    (void)im_invite_next(&invite, &tail);
    c->bad = !form_is_read(&entries) || !form_is_read(&tail) || roles.part > IM_ROLES_ENTRY ||
             (roles.part == IM_ROLES_ENTRY && n != 1);
}

static void form_number_and_id(struct wk_cursor *c)
{
    form_skip(c, U64);
    form_skip_rest(c);
}

static void form_channel_list(struct wk_cursor *c)
{
    while (form_has_more(c))
        form_skip_channel_and_number(c);
}

static void form_handed(struct wk_cursor *c)
{
    form_skip_format(c);
    while (form_has_more(c)) {
        struct wk_cursor generation = wk_cursor(wk_cursor_str(c));

        form_skip(&generation, 2 * U64);
        form_channel_list(&generation);
        c->bad |= generation.bad;
    }
}

static void form_left(struct wk_cursor *c)
{
    form_skip_format(c);
    form_skip(c, U64);
    form_channel_list(c);
}

static void form_registrations(struct wk_cursor *c)
{
    struct im_registration registration;

    while (im_registration_take(&registration, c) && form_has_more(c))
        continue;
}

static void form_push_owner(struct wk_cursor *c)
{
    (void)wk_cursor_str(c);
    form_skip(c, U64);
}

static void form_binding(struct wk_cursor *c)
{
    form_skip_format(c);
    form_skip(c, U64);
}

static void form_record(struct wk_cursor *c)
{
    wkim_record record;

    c->bad = im_record_value_decode(&record, wk_cursor_rest(c)) != WKIM_OK;
}

static void form_pins(struct wk_cursor *c)
{
    const wkim_slice row = wk_cursor_rest(c);
    struct im_pins pins;

    c->bad = !row.n || im_pins_decode(&pins, row) != WKIM_OK;
}

/* The value repeats the uid with which the key ends. */
static void form_erasure_queue(struct wk_cursor *c, wkim_slice key)
{
    struct wk_cursor k = wk_cursor(key);

    form_skip(&k, U64);
    c->bad = !wk_slice_eq(wk_cursor_rest(c), wk_cursor_rest(&k));
}

static void form_erasure(struct wk_cursor *c)
{
    const wkim_slice row = wk_cursor_rest(c);
    struct im_erasure e;

    c->bad = im_erasure_decode(&e, row) != WKIM_OK || e.position.p + e.position.n != row.p + row.n;
}

static void form_skipped(struct wk_cursor *c)
{
    (void)wk_cursor_varint(c);
    for (unsigned n = 0; n < IM_SKIPS_MAX && form_has_more(c); n++) {
        (void)wk_cursor_varint(c);
        (void)wk_cursor_varint(c);
    }
}

/* ---- indexes --------------------------------------------------------------------------------- */

/* The switch may be empty.  A channel's mark is one number, and a message has a list of keys. */
static void form_index_by_message(struct wk_cursor *c, wkim_slice key, size_t entry_key_bytes)
{
    static const uint8_t zero[U64];
    const bool is_switch = key.n < U64;

    if (is_switch) {
        form_skip(c, form_has_more(c) ? U64 : 0);
    } else if (memcmp(key.p + key.n - U64, zero, U64) == 0) {
        form_skip(c, U64);
    } else {
        form_skip(c, entry_key_bytes);
        form_skip_items(c, entry_key_bytes);
    }
}

/* Only a reply that expires has a value. */
static void form_thread_entry(struct wk_cursor *c)
{
    form_skip(c, form_has_more(c) ? U64 + U32 : 0);
    form_skip_rest(c);
}

/* The key of a user's head is only the uid.  The entries have no value. */
static void form_conversation_index(struct wk_cursor *c, wkim_slice key)
{
    struct wk_cursor k = wk_cursor(key);
    struct im_index_head head;

    (void)wk_cursor_str16(&k);
    if (form_is_read(&k))
        (void)im_index_head_take(&head, c);
}

static void form_sleepers(struct wk_cursor *c)
{
    do
        (void)wk_cursor_str(c);
    while (form_has_more(c));
}

static void form_due(struct wk_cursor *c, wkim_slice key)
{
    switch (key.n ? key.p[0] : IM_DUE_MARK) {
    case IM_DUE_STATE: form_skip(c, 5 * U64 + 1); break;
    case IM_DUE_QUEUE: form_skip(c, 1); break;
    case IM_DUE_ENTRY: form_skip(c, U64); break;
    default: break;
    }
}

/* After the counts come the latest edits, and one byte if the message has been removed. */
static void form_update(struct wk_cursor *c)
{
    form_skip(c, U64);
    struct wk_cursor counts = wk_cursor(wk_cursor_str(c));

    while (form_has_more(&counts)) {
        (void)wk_cursor_str(&counts);
        form_skip(&counts, U32);
    }
    c->bad |= counts.bad;
    form_skip_items(c, EDIT_BYTES);
    form_skip(c, form_has_more(c) ? 1 : 0);
}

/* ---- queues and the state of the cluster ----------------------------------------------------- */

static void form_outbox(struct wk_cursor *c)
{
    form_skip(c, 2);
    form_skip_channel_and_number(c);
    form_skip(c, U64);
    while (form_has_more(c))
        (void)wk_cursor_str(c);
}

static void form_pending(struct wk_cursor *c, enum im_pending what)
{
    struct wk_record record;

    switch (what) {
    case IM_PENDING_NOTIFY:
    case IM_PENDING_PUSH:
    case IM_PENDING_STREAM: form_skip_channel_and_number(c); break;
    case IM_PENDING_OFFLINE:
        form_skip_channel_and_number(c);
        form_skip(c, 1);
        form_skip_rest(c);
        break;
    case IM_PENDING_ONLINESTATUS:
    case IM_PENDING_GROUP:
        form_skip(c, U64);
        form_skip_rest(c);
        break;
    case IM_PENDING_REPORT: c->bad = wk_record_decode(&record, wk_cursor_rest(c)) != WKIM_OK; break;
    case IM_PENDING_UNREAD: (void)im_reminder_take(&(struct im_reminder){ 0 }, c); break;
    case IM_PENDINGS: break;
    }
}

static void form_kick(struct wk_cursor *c)
{
    (void)wk_cursor_varint(c);
    form_skip(c, 1);
}

static void form_sweep(struct wk_cursor *c, wkim_slice key)
{
    struct im_sweep_state state;
    struct im_sweep_item item;

    if (!key.n) {
        (void)im_sweep_state_take(&state, c);
        return;
    }
    while (im_sweep_item_take(&item, c) && form_has_more(c))
        continue;
}

/* The keys are in changes.c, and in consumers.c, history.c and upkeep.c of feed/. */
static void form_feed_state(struct wk_cursor *c, wkim_slice key)
{
    switch (key.n == 1 ? key.p[0] : 0) {
    case 'h': form_skip(c, 1 + 5 * U64); break;
    case 'e':
    case 'm': form_skip(c, U64); break;
    case 'i': form_skip(c, 2 * U64); break;
    case 'p':
        form_skip(c, 3 * U64);
        form_skip_items(c, 3 * U64);
        break;
    case 'c':
        while (form_has_more(c)) {
            (void)wk_cursor_str(c);
            form_skip(c, U64);
        }
        break;
    default: c->bad = true;
    }
}

static void form_change(struct wk_cursor *c)
{
    const wkim_slice row = wk_cursor_rest(c);
    struct im_change change;

    c->bad = !im_change_decode(&change, row) || change.text.p + change.text.n != row.p + row.n;
}

static void form_file(enum im_table table, struct wk_cursor *c)
{
    struct wk_cursor start = *c, files;

    if (table == IM_TABLE_FILE)
        (void)im_file_take(&(struct im_file){ 0 }, c);
    else if (table == IM_TABLE_FILE_CARRIER)
        (void)im_file_carrier_take(&(struct im_file_carrier){ 0 }, c);
    else if (table == IM_TABLE_FILE_TOTALS)
        (void)im_file_totals_take(&(struct im_file_totals){ 0 }, c);
    else if (table == IM_TABLE_FILE_QUEUE)
        form_skip(c, 1);
    else if (im_message_files_open(&files, wk_cursor_rest(c)) != WKIM_OK || !wk_cursor_left(&files))
        c->bad = true;
    c->bad |= wk_cursor_u8(&start) != IM_FILE_FORMAT;
}

/* ---- the tables ------------------------------------------------------------------------------ */

/* Without a case for a table of tables.def, this does not compile. */
#pragma GCC diagnostic error "-Wswitch"
static void form_read(enum im_table table, wkim_slice key, struct wk_cursor *c)
{
    switch (table) {
    case IM_TABLE_HOLE:
    case IM_TABLE_EXPIRY: break;
    case IM_TABLE_HOLDER:
    case IM_TABLE_PRESENT: form_skip(c, 1); break;
    case IM_TABLE_REVOKED:
    case IM_TABLE_REACTION:
    case IM_TABLE_WITHDRAWN:
    case IM_TABLE_REMINDED:
    case IM_TABLE_REVISION:
    case IM_TABLE_DELIVERED:
    case IM_TABLE_FORGOTTEN: form_skip(c, U64); break;
    case IM_TABLE_RECEIPT:
    case IM_TABLE_MENTION: form_skip(c, 2 * U64); break;
    case IM_TABLE_EFFECTS: (void)im_effect_mark_take(&(struct im_effect_mark){ 0 }, c); break;
    case IM_TABLE_ERASE: form_skip(c, form_has_more(c) ? U64 : 0); break; /* empty before level 3 */
    case IM_TABLE_MSGNO: form_skip_items(c, U32); break;
    case IM_TABLE_CONV_EXTRA: /* These two belong to their callers, so any bytes are valid. */
    case IM_TABLE_SECRETS: form_skip_rest(c); break;
    case IM_TABLE_GROUP_REQUEST:
    case IM_TABLE_REVISION_INDEX: form_number_and_id(c); break;
    case IM_TABLE_GROUP: form_roles(c); break;
    case IM_TABLE_TENURE: (void)im_tenure_take(&(struct im_tenure){ 0 }, c); break;
    case IM_TABLE_REHEARSAL: form_skip(c, 1); break;
    case IM_TABLE_RESTORE: (void)im_restore_state_take(&(struct im_restore_state){ 0 }, c); break;
    case IM_TABLE_SKIPPED: form_skipped(c); break;
    case IM_TABLE_LANE: c->bad = !im_lane_row_is_valid(wk_cursor_rest(c)); break;
    case IM_TABLE_CHUNK: c->bad = !im_lane_chunk_is_valid(wk_cursor_rest(c)); break;
    case IM_TABLE_HANDED: form_handed(c); break;
    case IM_TABLE_LEFT: form_left(c); break;
    case IM_TABLE_PLUGIN: form_binding(c); break;
    case IM_TABLE_PUSH: form_registrations(c); break;
    case IM_TABLE_PUSH_OWNER: form_push_owner(c); break;
    case IM_TABLE_PROFILE: (void)im_profile_take(&(struct im_profile){ 0 }, c); break;
    case IM_TABLE_REPORT: (void)im_reported_take(&(struct im_reported){ 0 }, c); break;
    case IM_TABLE_RECORD:
    case IM_TABLE_RECORD_VERSION: form_record(c); break;
    case IM_TABLE_FILE:
    case IM_TABLE_FILE_CARRIER:
    case IM_TABLE_MESSAGE_FILES:
    case IM_TABLE_FILE_TOTALS:
    case IM_TABLE_FILE_QUEUE: form_file(table, c); break;
    case IM_TABLE_PINS: form_pins(c); break;
    case IM_TABLE_ERASURE: form_erasure(c); break;
    case IM_TABLE_ERASURE_QUEUE: form_erasure_queue(c, key); break;
    case IM_TABLE_TOMBSTONE: (void)im_tombstone_take(&(struct im_tombstone){ 0 }, c); break;
    case IM_TABLE_MENTIONS: form_index_by_message(c, key, 3 * U64); break;
    case IM_TABLE_REPLY: form_index_by_message(c, key, 2 * U64); break;
    case IM_TABLE_THREAD: form_thread_entry(c); break;
    case IM_TABLE_CONV_INDEX: form_conversation_index(c, key); break;
    case IM_TABLE_SLEEPERS: form_sleepers(c); break;
    case IM_TABLE_DUE: form_due(c, key); break;
    case IM_TABLE_UPDATE: form_update(c); break;
    case IM_TABLE_NOTIFY: form_pending(c, IM_PENDING_NOTIFY); break;
    case IM_TABLE_OFFLINE: form_pending(c, IM_PENDING_OFFLINE); break;
    case IM_TABLE_STATUS: form_pending(c, IM_PENDING_ONLINESTATUS); break;
    case IM_TABLE_REPORT_QUEUE: form_pending(c, IM_PENDING_REPORT); break;
    case IM_TABLE_PENDING: break; /* It stands for several tables, which the caller tells apart. */
    case IM_TABLE_OPEN_STREAM: (void)im_stream_open_take(&(struct im_stream_open){ 0 }, c); break;
    case IM_TABLE_REMIND_QUEUE:
        (void)im_remind_period_take(&(struct im_remind_period){ 0 }, c);
        break;
    case IM_TABLE_HINT: (void)im_update_take(&(struct im_update){ 0 }, c); break;
    case IM_TABLE_SWEEP: form_sweep(c, key); break;
    case IM_TABLE_KICK: form_kick(c); break;
    case IM_TABLE_FEED: form_change(c); break;
    case IM_TABLE_FEED_STATE: form_feed_state(c, key); break;
    case IM_TABLE_FEED_CURSOR: c->bad = !im_feed_cursor_is_valid(wk_cursor_rest(c)); break;
    }
}

bool im_row_has_form(uint8_t table, wkim_slice key, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_record record;

    if (table == WK_TABLE_MESSAGE)
        return wk_record_decode(&record, value) == WKIM_OK;
    if (table == WK_TABLE_OUTBOX)
        form_outbox(&c);
    else if (table >= IM_TABLE_PENDING && table < IM_TABLE_PENDING + IM_PENDINGS)
        form_pending(&c, (enum im_pending)(table - IM_TABLE_PENDING));
    else
        form_read((enum im_table)table, key, &c);
    return form_is_read(&c);
}

bool im_row_decodes(wkim_slice key, wkim_slice value)
{
    return wk_row_decodes(im_row_has_form, key, value);
}
