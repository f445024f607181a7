/* One step of an erasure, on a reader thread of the slot's leader. */
#include "im/erasure/erasure.h"
#include <stdlib.h>
#include <wkim/channel.h>
#include "im/files/file_records.h"
#include "im/channel/mutes.h"
#include "im/event/event.h"
#include "im/event/lane.h"
#include "im/event/requests.h"
#include "im/history/history.h"
#include "im/message/tombstone.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "im/report_requests.h"
#include "im/update/update.h"
#include "store/browse.h"

/* A step ends when it reaches one of these. */
#define SCANNED_BYTES_MAX (8u << 20)
#define FOUND_MAX 1000

struct finding {
    struct im_slot *is;
    wkim_slice uids[IM_ERASURES_AT_ONCE]; /* sorted */
    size_t n_uids;
    wkim_slice uid;  /* the one whom the next command erases */
    wkim_slice told; /* the one whom the last command has erased */
    char uploaders[IM_ERASURES_AT_ONCE][IM_FILE_PART]; /* of `uids`, in the stage of the files */
    struct wk_buf request, commands, resume;
    struct wk_buf chat; /* the key of the previous message's channel */
    bool keeps_record;  /* retention.keepAbuseRecords */
    bool drops_roots;   /* A command of this step may end a thread channel. */
    uint32_t found;
    size_t scanned_bytes;
    int (*visit)(struct finding *f, const struct wk_browse_row *row);
};

/* Whether this user is being erased.  If so, the commands that follow are theirs. */
static bool find_select(struct finding *f, wkim_slice uid)
{
    const wkim_slice *found = bsearch(&uid, f->uids, f->n_uids, sizeof(uid), wk_slice_order);

    if (found)
        f->uid = *found;
    return found != NULL;
}

static void find_emit(struct finding *f, enum im_op op)
{
    if (!wk_slice_eq(f->told, f->uid)) {
        wk_buf_u16(&f->commands, IM_ERASURE_FIND);
        wk_buf_str(&f->commands, f->uid);
        f->told = f->uid;
    }
    wk_buf_u16(&f->commands, (uint16_t)op);
    wk_buf_str(&f->commands, wk_buf_slice(&f->request));
    f->commands.oom |= f->request.oom;
    wk_buf_clear(&f->request);
    f->found++;
}

/* The user on any list, and anybody on the user's own allow and deny lists. */
static int find_member(struct finding *f, const struct wk_browse_row *row)
{
    if (((row->list == WK_LIST_DENY && f->keeps_record) || !find_select(f, row->uid)) &&
        !(row->channel.type == WKIM_CHANNEL_PERSON && find_select(f, row->channel.id)))
        return WKIM_OK;
    im_channel_key_encode(&f->request, row->channel.type, row->channel.id);
    wk_buf_u8(&f->request, row->list);
    wk_buf_u8(&f->request, WKIM_LIST_OP_REMOVE);
    wk_buf_u64(&f->request, im_wall_ms(f->is->im));
    wk_buf_str(&f->request, row->uid);
    find_emit(f, row->list == WK_LIST_SOURCE ? IM_SOURCE_SET : IM_LIST_CHANGE);
    return WKIM_OK;
}

static int find_mute_of_user(struct finding *f, const struct wk_browse_row *row)
{
    struct wk_cursor key = wk_cursor(row->key);
    struct im_group_user r = { .uid = f->uid };

    im_channel_key_decode(&key, &r.key);
    const struct im_roles roles = im_roles_from(row->u.record);
    if (r.key.type == WKIM_CHANNEL_LIVE && roles.part == IM_ROLES_ENTRY) /* it follows its bucket */
        return WKIM_OK;
    struct im_entry s = im_roles_find(roles, f->uid);
    /* The command that takes a role also sets the mute, which may be in another row. */
    const int rc = s.role > WKIM_ROLE_MEMBER
                       ? im_entry_get(wk_slot_store(f->is->slot), wk_slot_id(f->is->slot), &r.key,
                                      roles, f->uid, &s)
                       : WKIM_OK;
    if (rc != WKIM_OK)
        return rc;
    r.mute_until = f->keeps_record && im_is_muted(s, im_wall_ms(f->is->im)) ? s.mute_until : 0;
    if (r.key.type == WKIM_CHANNEL_LIVE ? s.role > WKIM_ROLE_MEMBER || s.mute_until != r.mute_until
                                        : s.absent && !r.mute_until) {
        im_group_user_encode(&f->request, &r);
        find_emit(f, IM_GROUP_FORGET);
    }
    return WKIM_OK;
}

static int find_mute(struct finding *f, const struct wk_browse_row *row)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < f->n_uids; i++) {
        f->uid = f->uids[i];
        rc = find_mute_of_user(f, row);
    }
    return rc;
}

static int find_update(struct finding *f, const struct wk_browse_row *row)
{
    struct im_update u;
    const int rc = im_update_of_row(&u, row->table, row->key, row->u.record);

    if (rc != WKIM_OK || !find_select(f, u.uid))
        return rc;
    if (row->table == IM_TABLE_RECEIPT)
        u.seq = 0;
    u.now_ms = im_wall_ms(f->is->im);
    im_update_encode(&f->request, &u);
    find_emit(f, IM_UPDATE_FORGET);
    return WKIM_OK;
}

/* Somebody else's message may name the user as its revoker. */
static int find_revoker(struct finding *f, const struct wk_record *r)
{
    if (r->revoker.n && find_select(f, r->revoker)) {
        const struct im_update u = { .key = { r->channel_type, r->channel_id },
                                     .uid = f->uid,
                                     .seq = r->message_seq,
                                     .now_ms = im_wall_ms(f->is->im) };

        im_update_encode(&f->request, &u);
        find_emit(f, IM_UPDATE_FORGET);
    }
    return WKIM_OK;
}

/* A channel whose id names the user needs no membership, so the next holder of the uid could read
 * it.  Its messages lead to it even if the user has no conversation there. */
static void find_own_chat(struct finding *f, const struct wk_browse_row *message)
{
    const wkim_slice chat = wk_slice(message->key.p, message->key.n - sizeof(message->seq));

    if (!f->chat.oom && wk_slice_eq(chat, wk_buf_slice(&f->chat)))
        return;
    wk_buf_clear(&f->chat);
    wk_buf_bytes(&f->chat, chat.p, chat.n);
    const wkim_channel_id id = im_key_id(&message->channel);
    for (uint8_t i = 0; !id.command && i < id.n_uids; i++) {
        if (!find_select(f, id.uids[i]))
            continue;
        im_chat_hide_encode(&f->request,
                            &(struct im_chat_hide){ .uid = f->uid, .key = message->channel });
        find_emit(f, IM_CHAT_HIDE);
    }
}

static int find_message(struct finding *f, const struct wk_browse_row *row)
{
    struct wk_row_channel channel = { 0 };
    struct wk_record r;

    if (wk_record_decode(&r, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    find_own_chat(f, row);
    if (!find_select(f, r.from_uid))
        return find_revoker(f, &r);
    const int rc = wk_channel_get(wk_slot_store(f->is->slot), wk_slot_id(f->is->slot),
                                  &row->channel, &channel);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    if (row->seq < channel.retained_from)
        return WKIM_EBUSY; /* IM_DROP would skip it: wait until the keeper has removed it */
    im_tombstone_add(f->is->im, &f->request, &r, true, 0);
    if (f->request.n)
        find_emit(f, IM_TOMBSTONES);
    im_channel_key_encode(&f->request, row->channel.type, row->channel.id);
    wk_buf_u64(&f->request, row->seq);
    im_drop_encode(f->is->im, &f->request, &r, row->u.record.n);
    find_emit(f, IM_DROP);
    f->drops_roots |= channel.has_threads;
    return WKIM_OK;
}

static void find_emit_lane(void *arg, const struct im_lane_key *k)
{
    struct finding *f = arg;

    im_lane_key_encode(&f->request, k);
    find_emit(f, IM_LANE_FORGET);
}

/* What the user has written on other people's messages, or on none. */
static int find_lane(struct finding *f, const struct wk_browse_row *row)
{
    struct im_lane_key k;

    if (find_select(f, im_lane_writer(row->u.record, row->table == IM_TABLE_CHUNK)) &&
        im_lane_key_decode(&k, row->key) == WKIM_OK)
        find_emit_lane(f, &k);
    return WKIM_OK;
}

static int find_sent(struct finding *f, const struct wk_browse_row *row)
{
    if (!find_select(f, row->uid))
        return WKIM_OK;
    wk_buf_str(&f->request, f->uid);
    im_channel_key_encode(&f->request, row->channel.type, row->channel.id);
    find_emit(f, IM_SENT_FORGET);
    return WKIM_OK;
}

static int find_conversation(struct finding *f, const struct wk_browse_row *row)
{
    const struct im_conv_erase erase = { .uid = f->uid,
                                         .key = row->channel,
                                         .now_ms = im_wall_ms(f->is->im) };

    im_conv_erase_encode(&f->request, &erase);
    find_emit(f, IM_CONV_ERASE);
    return WKIM_OK;
}

static int find_device(struct finding *f, const struct wk_browse_row *row)
{
    wk_buf_str(&f->request, f->uid);
    wk_buf_u8(&f->request, row->u.device.flag);
    find_emit(f, IM_USER_FORGET);
    return WKIM_OK;
}

static void find_user_rows(struct finding *f)
{
    wk_buf_str(&f->request, f->uid);
    find_emit(f, IM_USER_FORGET);
}

static void find_bindings(struct finding *f)
{
    wk_buf_str(&f->request, f->uid);
    wk_buf_u8(&f->request, IM_PLUGIN_SET);
    wk_buf_str(&f->request, WK_LIT(""));
    wk_buf_u64(&f->request, 0);
    find_emit(f, IM_PLUGIN_BIND);
}

static void find_push_devices(struct finding *f)
{
    const struct im_unregister all = { .uid = f->uid, .until_ms = UINT64_MAX };

    im_unregister_encode(&f->request, &all);
    find_emit(f, IM_PUSH_UNREGISTER);
}

static void find_profile(struct finding *f)
{
    const struct im_profile_change none = { .key = { WKIM_CHANNEL_PERSON, f->uid },
                                            .how = IM_PROFILE_REPLACE };

    im_profile_change_encode(&f->request, &none);
    find_emit(f, IM_PROFILE_FORGET);
}

static bool find_drops_report(struct finding *f, wkim_slice sender, wkim_slice reporter)
{
    return !f->keeps_record && (find_select(f, sender) || find_select(f, reporter));
}

static int find_report(struct finding *f, const struct wk_browse_row *row)
{
    const struct im_reports_drop drop = { .ids = { .n = 1, .array = &row->key } };
    struct im_reported r;

    if (im_reported_decode(&r, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (find_drops_report(f, r.from_uid, r.reporter)) {
        im_reports_drop_encode(&f->request, &drop);
        find_emit(f, IM_REPORTS_DROP);
    }
    return WKIM_OK;
}

static int find_queued_report(struct finding *f, const struct wk_browse_row *row)
{
    struct wk_record r;

    if (wk_record_decode(&r, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (find_drops_report(f, r.from_uid, r.client_msg_no)) {
        wk_buf_u8(&f->request, IM_PENDING_REPORT);
        wk_buf_bytes(&f->request, row->key.p, row->key.n);
        find_emit(f, IM_PENDING_DONE);
    }
    return WKIM_OK;
}

static int find_file(struct finding *f, const struct wk_browse_row *row)
{
    struct im_file file;

    if (!im_is_file_id(row->key) || im_file_parse(&file, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    for (size_t i = 0; file.state <= IM_FILE_ENDED && i < f->n_uids; i++) {
        if (memcmp(row->key.p, f->uploaders[i], IM_FILE_PART) != 0)
            continue;
        f->uid = f->uids[i];
        im_file_end_encode(&f->request, &(struct im_file_end){ .id = row->key, .erased = true });
        find_emit(f, IM_FILE_END);
    }
    return WKIM_OK;
}

static const struct rule {
    uint8_t table, stage, level;
    bool own;
    int (*visit)(struct finding *f, const struct wk_browse_row *row);
    void (*once)(struct finding *f);
} rules[] = {
#define SCAN(number, since, fn) .stage = (number), .level = (since), .visit = (fn)
#define OWN(number, since, fn) SCAN(number, since, fn), .own = true
#define ONCE(fn) .once = (fn)
#define RULES(id, export, import, erasure, deletion, feed, end) { .table = (id), COLUMN erasure },
#include "im/tables.def"
    { .table = 0 }
};

/* Stages are numbered without gaps; NULL after the last. */
static const struct rule *find_stage(uint8_t stage)
{
    for (const struct rule *r = rules; r->table; r++) {
        if (r->visit && r->stage == stage)
            return r;
    }
    return NULL;
}

bool im_erasure_advance(struct im_erasure *e, uint32_t slots, uint32_t level)
{
    for (e->stage++;; e->stage = 0, e->slots_done++) {
        for (const struct rule *r; (r = find_stage(e->stage)); e->stage++) {
            if (r->own == (e->slots_done >= slots) && r->level <= level)
                return true;
        }
        if (e->slots_done >= slots)
            return false;
    }
}

static int find_row(void *arg, const struct wk_browse_row *row)
{
    struct finding *f = arg;
    /* The next step sees whether the thread has ended, and then waits until its rows are gone. */
    const bool may_end = f->drops_roots && row->channel.type == WKIM_CHANNEL_THREAD;

    if (f->scanned_bytes >= SCANNED_BYTES_MAX || f->found >= FOUND_MAX || may_end) {
        wk_buf_bytes(&f->resume, row->key.p, row->key.n);
        return f->resume.oom ? WKIM_ENOMEM : 1;
    }
    f->scanned_bytes += row->key.n + row->stored.n;
    return f->visit(f, row);
}

static int find_scan(struct finding *f, const struct rule *stage, wkim_slice position)
{
    const struct wk_browse_range range = { wk_slot_id(f->is->slot), stage->table,
                                           .oldest_first = true,
                                           .uid = stage->own ? f->uid : WK_LIT(""),
                                           .from = position };

    f->visit = stage->visit;
    for (size_t i = 0; stage->table == IM_TABLE_FILE && i < f->n_uids; i++)
        im_file_uploader_part(f->uploaders[i], f->uids[i]);
    f->keeps_record = im_deletion_of(&f->is->im->opt).retention.abuse_records;
    const int rc = wk_browse(wk_slot_store(f->is->slot), &range, find_row, f);
    /* The devices are the last stage that every feature level has. */
    for (const struct rule *r = rules; r->table; r++) {
        if (r->once && rc == WKIM_OK && stage->table == WK_TABLE_DEVICE)
            r->once(f);
    }
    return rc < 0 ? rc : WKIM_OK;
}

/* Returns the stage, or NULL if the request is invalid.  Everything borrows from the call. */
static const struct rule *find_decode(struct finding *f, const struct wk_call *c,
                                      wkim_slice *position)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));

    f->uid = f->told = f->uids[f->n_uids++] = wk_cursor_str(&in);
    const struct rule *stage = find_stage(wk_cursor_u8(&in));
    *position = wk_cursor_str(&in);
    while (stage && !stage->own && wk_cursor_left(&in) && f->n_uids < IM_ERASURES_AT_ONCE)
        f->uids[f->n_uids++] = wk_cursor_str(&in);
    for (size_t i = 0; i < f->n_uids; i++)
        in.bad |= !wk_uid_fits(f->uids[i]);
    if (in.bad || wk_cursor_left(&in))
        return NULL;
    qsort(f->uids, f->n_uids, sizeof(*f->uids), wk_slice_order);
    return stage;
}

static void find_read(struct im_slot *is, struct wk_call *c)
{
    struct finding f = { .is = is };
    wkim_slice position;
    const struct rule *stage = find_decode(&f, c, &position);

    c->code = stage ? find_scan(&f, stage, position) : WKIM_EPROTO;
    if (c->code == WKIM_OK) {
        wk_buf_str(&c->out, wk_buf_slice(&f.resume));
        wk_buf_bytes(&c->out, f.commands.p, f.commands.n);
    }
    if (f.commands.oom || c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&f.resume);
    wk_buf_fini(&f.chat);
    wk_buf_fini(&f.request);
    wk_buf_fini(&f.commands);
}

/* On the shard: the newest lanes are only in memory, and would be saved after the scan. */
static void find_unsaved_lanes(struct im_slot *is, struct wk_call *c)
{
    struct finding f = { .is = is };
    wkim_slice position;
    const struct rule *stage = find_decode(&f, c, &position);

    if (c->code == WKIM_OK && stage->table == IM_TABLE_LANE) {
        if (f.n_uids > 1) /* The scan's commands may have ended with any of them. */
            f.told = WK_LIT("");
        for (size_t i = 0; i < f.n_uids; i++) {
            f.uid = f.uids[i];
            im_events_visit_lanes_of(is, f.uid, find_emit_lane, &f);
        }
        wk_buf_bytes(&c->out, f.commands.p, f.commands.n);
        if (f.commands.oom || c->out.oom)
            c->code = WKIM_ENOMEM;
    }
    wk_buf_fini(&f.request);
    wk_buf_fini(&f.commands);
    wk_call_finish(c);
}

enum wk_call_result im_erasure_find_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, find_read, find_unsaved_lanes);
}
