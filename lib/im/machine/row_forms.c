/* Says for each table which values can be in it.  The store asks before it shows a row to anybody,
 * and treats any other value as damage (store/row_check.c).
 *
 * A form must accept all that any release has written, because one row that it refuses by mistake
 * is refused on every replica.  So it checks only the structure: each field is there, and nothing
 * follows the last one.  Whether the values are within today's limits is not its business.
 *
 * A row of several fields is read by the decoder of the module that writes it, so that its form
 * cannot lag behind.  Only single numbers, and lists of keys or strings, are counted here.
 *
 * Each function reads a value to its end, and leaves the cursor bad if it cannot. */
#include "im/row_forms.h"

#include "im/channel/due.h"
#include "im/channel/mention.h"
#include "im/channel/pins.h"
#include "im/channel/sleepers.h"
#include "im/channel/thread.h"
#include "im/command/command.h"
#include "im/conversation/index.h"
#include "im/conversation/left_row.h"
#include "im/effect_requests.h"
#include "im/erasure_row.h"
#include "im/event/lane.h"
#include "im/feed/feed.h"
#include "im/feed_rows.h"
#include "im/files/file_links.h"
#include "im/group/group.h"
#include "im/group_requests.h"
#include "im/history/sweep.h"
#include "im/history_requests.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "im/push_store.h"
#include "im/queue_rows.h"
#include "im/records/records.h"
#include "im/remind_requests.h"
#include "im/report_requests.h"
#include "im/restored.h"
#include "im/skipped.h"
#include "im/stream_requests.h"
#include "im/tenure.h"
#include "im/update/update.h"
#include "im/device_rows.h"
#include "im/user_rows.h"
#include "store/row_decode.h"

enum { U32 = sizeof(uint32_t), U64 = sizeof(uint64_t) };

/* These read one `struct layout`, or as many as there are, and discard the fields. */
#define FORM_ONE(layout, c) ((void)layout##_take(&(struct layout){ 0 }, c))
/* clang-format off */
#define FORM_ANY(layout, c) do { while (form_has_more(c)) FORM_ONE(layout, c); } while (0)
/* clang-format on */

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

static void form_handed(struct wk_cursor *c)
{
    const uint8_t format = wk_cursor_u8(c);
    struct im_handed handed;

    c->bad |= format != IM_HANDED_FORMAT;
    while (form_has_more(c)) {
        const int rc = im_handed_decode(&handed, wk_cursor_str(c));
        struct wk_cursor positions = wk_cursor(handed.positions);

        FORM_ANY(im_handed_position, &positions);
        c->bad |= rc != WKIM_OK || positions.bad;
    }
}

static void form_left(struct wk_cursor *c)
{
    struct im_left_head head;

    c->bad = !im_left_head_take(&head, c) || head.format != IM_LEFT_FORMAT;
    FORM_ANY(im_left_entry, c);
}

static void form_registrations(struct wk_cursor *c)
{
    FORM_ONE(im_registration, c);
    FORM_ANY(im_registration, c);
}

/* The head of a user may have no entry. */
static void form_devices(struct wk_cursor *c, bool has_entries)
{
    struct im_devices_row row;

    if (!im_devices_row_take(&row, c))
        return;
    struct wk_cursor devices = wk_cursor(row.devices);

    if (has_entries)
        FORM_ONE(im_device, &devices);
    FORM_ANY(im_device, &devices);
    c->bad = devices.bad;
}

static void form_present(struct wk_cursor *c)
{
    form_skip(c, 1);
    if (form_has_more(c))
        (void)wk_cursor_str(c);
}

static void form_device_index(struct wk_cursor *c, wkim_slice key)
{
    struct wk_cursor selector = wk_cursor(key);

    (void)wk_cursor_str16(&selector);
    if (!wk_cursor_left(&selector)) {
        form_devices(c, false);
        return;
    }
    FORM_ONE(im_device, c);
    FORM_ANY(im_device, c);
}

static void form_binding(struct wk_cursor *c)
{
    struct im_binding_row row;

    c->bad = !im_binding_row_take(&row, c) || row.format != IM_BINDING_FORMAT;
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

/* The key of a user's head is only the uid.  The entries have no value. */
static void form_conversation_index(struct wk_cursor *c, wkim_slice key)
{
    struct wk_cursor k = wk_cursor(key);

    (void)wk_cursor_str16(&k);
    if (form_is_read(&k))
        FORM_ONE(im_index_head, c);
}

static void form_sleepers(struct wk_cursor *c)
{
    FORM_ONE(im_sleepers_item, c);
    FORM_ANY(im_sleepers_item, c);
}

static void form_due(struct wk_cursor *c, wkim_slice key)
{
    switch (key.n ? key.p[0] : IM_DUE_MARK) {
    case IM_DUE_STATE: FORM_ONE(im_due_state, c); break;
    case IM_DUE_QUEUE: form_skip(c, 1); break;
    case IM_DUE_ENTRY: form_skip(c, U64); break;
    default: break;
    }
}

static void form_update(struct wk_cursor *c)
{
    struct im_update_row row;

    if (!im_update_row_take(&row, c))
        return;
    struct wk_cursor counts = wk_cursor(row.counts), edits = wk_cursor(row.edits);

    FORM_ANY(im_reaction_count, &counts);
    /* A last single byte says that the message has been removed. */
    while (!edits.bad && wk_cursor_left(&edits) > 1)
        FORM_ONE(im_recent_edit, &edits);
    c->bad = counts.bad || edits.bad;
}

/* ---- queues and the state of the cluster ----------------------------------------------------- */

static void form_outbox(struct wk_cursor *c)
{
    FORM_ONE(im_outbox_head, c);
    while (form_has_more(c))
        (void)wk_cursor_str(c);
}

static void form_pending(struct wk_cursor *c, enum im_pending what)
{
    struct wk_record record;

    switch (what) {
    case IM_PENDING_NOTIFY:
    case IM_PENDING_STREAM: FORM_ONE(im_queued_message, c); break;
    case IM_PENDING_PUSH:
        FORM_ONE(im_queued_message, c);
        while (wk_cursor_left(c) && !c->bad) /* the devices that have not acknowledged it */
            c->bad |= !wk_cursor_str(c).n;
        break;
    case IM_PENDING_OFFLINE:
        FORM_ONE(im_queued_message, c);
        FORM_ONE(im_queued_receivers, c);
        break;
    case IM_PENDING_ONLINESTATUS:
    case IM_PENDING_SESSION:
    case IM_PENDING_LOOP:
    case IM_PENDING_GROUP: FORM_ONE(im_queued_text, c); break;
    case IM_PENDING_REPORT: c->bad = wk_record_decode(&record, wk_cursor_rest(c)) != WKIM_OK; break;
    case IM_PENDING_UNREAD: FORM_ONE(im_reminder, c); break;
    case IM_PENDINGS: break;
    }
}

static void form_sweep(struct wk_cursor *c, wkim_slice key)
{
    if (!key.n) {
        FORM_ONE(im_sweep_state, c);
        return;
    }
    FORM_ONE(im_sweep_item, c);
    FORM_ANY(im_sweep_item, c);
}

static void form_feed_state(struct wk_cursor *c, wkim_slice key)
{
    if (wk_slice_eq(key, IM_FEED_HEAD_KEY)) {
        FORM_ONE(im_feed_head, c);
    } else if (wk_slice_eq(key, IM_FEED_EPOCH_KEY) || wk_slice_eq(key, IM_FEED_IMPORTED_KEY)) {
        form_skip(c, U64);
    } else if (wk_slice_eq(key, IM_FEED_HISTORY_KEY)) {
        FORM_ONE(im_feed_history, c);
    } else if (wk_slice_eq(key, IM_FEED_POINTS_KEY)) {
        FORM_ONE(im_feed_point, c);
        FORM_ANY(im_feed_point, c);
    } else if (wk_slice_eq(key, IM_FEED_CONSUMERS_KEY)) {
        FORM_ANY(im_feed_consumer, c);
    } else {
        c->bad = true;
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
        FORM_ONE(im_file, c);
    else if (table == IM_TABLE_FILE_CARRIER)
        FORM_ONE(im_file_carrier, c);
    else if (table == IM_TABLE_FILE_HOLD)
        FORM_ONE(im_file_holds, c);
    else if (table == IM_TABLE_FILE_TOTALS)
        FORM_ONE(im_file_totals, c);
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
    case IM_TABLE_HOLDER: form_skip(c, 1); break;
    case IM_TABLE_PRESENT: form_present(c); break;
    case IM_TABLE_REVOKED:
    case IM_TABLE_REACTION:
    case IM_TABLE_WITHDRAWN:
    case IM_TABLE_REMINDED:
    case IM_TABLE_REVISION:
    case IM_TABLE_DELIVERED:
    case IM_TABLE_FORGOTTEN: form_skip(c, U64); break;
    case IM_TABLE_RECEIPT: FORM_ONE(im_receipt_row, c); break;
    case IM_TABLE_MENTION: FORM_ONE(im_mention_row, c); break;
    case IM_TABLE_EFFECTS: FORM_ONE(im_effect_mark, c); break;
    case IM_TABLE_ERASE: form_skip(c, form_has_more(c) ? U64 : 0); break; /* empty before level 3 */
    case IM_TABLE_MSGNO: form_skip_items(c, U32); break;
    case IM_TABLE_CONV_EXTRA: /* These two belong to their callers, so any bytes are valid. */
    case IM_TABLE_SECRETS: form_skip_rest(c); break;
    case IM_TABLE_GROUP_REQUEST: FORM_ONE(im_group_made, c); break;
    case IM_TABLE_REVISION_INDEX: FORM_ONE(im_revision_entry, c); break;
    case IM_TABLE_GROUP: form_roles(c); break;
    case IM_TABLE_TENURE: FORM_ONE(im_tenure, c); break;
    case IM_TABLE_REHEARSAL: form_skip(c, 1); break;
    case IM_TABLE_RESTORE: FORM_ONE(im_restore_state, c); break;
    case IM_TABLE_SKIPPED: FORM_ONE(im_skips, c); break;
    case IM_TABLE_LANE: c->bad = !im_lane_row_is_valid(wk_cursor_rest(c)); break;
    case IM_TABLE_CHUNK: c->bad = !im_lane_chunk_is_valid(wk_cursor_rest(c)); break;
    case IM_TABLE_HANDED: form_handed(c); break;
    case IM_TABLE_LEFT: form_left(c); break;
    case IM_TABLE_PLUGIN: form_binding(c); break;
    case IM_TABLE_PUSH: form_registrations(c); break;
    case IM_TABLE_PUSH_OWNER: (void)im_push_owner_skip(c); break;
    case IM_TABLE_PROFILE: FORM_ONE(im_profile, c); break;
    case IM_TABLE_REPORT: FORM_ONE(im_reported, c); break;
    case IM_TABLE_RECORD:
    case IM_TABLE_RECORD_VERSION: form_record(c); break;
    case IM_TABLE_FILE ... IM_TABLE_FILE_HOLD: form_file(table, c); break;
    case IM_TABLE_PINS: form_pins(c); break;
    case IM_TABLE_ERASURE: form_erasure(c); break;
    case IM_TABLE_ERASURE_QUEUE: form_erasure_queue(c, key); break;
    case IM_TABLE_TOMBSTONE: FORM_ONE(im_tombstone, c); break;
    case IM_TABLE_MENTIONS: form_index_by_message(c, key, im_mentions.key_bytes); break;
    case IM_TABLE_REPLY: form_index_by_message(c, key, im_replies.key_bytes); break;
    case IM_TABLE_THREAD: (void)im_reply_expiry_next(&(struct im_reply_expiry){ 0 }, c); break;
    case IM_TABLE_THREAD_CHANNEL: form_skip(c, U64); break;
    case IM_TABLE_CONV_INDEX: form_conversation_index(c, key); break;
    case IM_TABLE_SLEEPERS: form_sleepers(c); break;
    case IM_TABLE_DUE: form_due(c, key); break;
    case IM_TABLE_UPDATE: form_update(c); break;
    case IM_TABLE_NOTIFY: form_pending(c, IM_PENDING_NOTIFY); break;
    case IM_TABLE_OFFLINE: form_pending(c, IM_PENDING_OFFLINE); break;
    case IM_TABLE_STATUS: form_pending(c, IM_PENDING_ONLINESTATUS); break;
    case IM_TABLE_REPORT_QUEUE: form_pending(c, IM_PENDING_REPORT); break;
    case IM_TABLE_PENDING: break; /* It stands for several tables, which the caller tells apart. */
    case IM_TABLE_OPEN_STREAM: FORM_ONE(im_stream_open, c); break;
    case IM_TABLE_REMIND_QUEUE: FORM_ONE(im_remind_period, c); break;
    case IM_TABLE_HINT: FORM_ONE(im_update, c); break;
    case IM_TABLE_SWEEP: form_sweep(c, key); break;
    case IM_TABLE_KICK: FORM_ONE(im_kick_row, c); break;
    case IM_TABLE_DEVICES: form_devices(c, true); break;
    case IM_TABLE_DEVICE_INDEX: form_device_index(c, key); break;
    case IM_TABLE_DEVICE_KICK: FORM_ONE(im_device_kick, c); break;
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
