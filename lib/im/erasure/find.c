/* One step of an erasure, on a reader thread of the slot's leader. */
#include "im/erasure/erasure.h"
#include <wkim/channel.h>
#include "im/channel/file_records.h"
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
    wkim_slice uid;
    struct wk_buf request, commands, resume;
    struct wk_buf hidden; /* the last request of IM_CHAT_HIDE */
    bool keeps_record;    /* retention.keepAbuseRecords */
    uint32_t found;
    size_t scanned_bytes;
    int (*visit)(struct finding *f, const struct wk_browse_row *row);
};

static void find_emit(struct finding *f, enum im_op op)
{
    wk_buf_u16(&f->commands, (uint16_t)op);
    wk_buf_str(&f->commands, wk_buf_slice(&f->request));
    f->commands.oom |= f->request.oom;
    wk_buf_clear(&f->request);
    f->found++;
}

/* The user on any list, and anybody on the user's own allow and deny lists. */
static int find_member(struct finding *f, const struct wk_browse_row *row)
{
    if ((!wk_slice_eq(row->uid, f->uid) || (row->list == WK_LIST_DENY && f->keeps_record)) &&
        !(row->channel.type == WKIM_CHANNEL_PERSON && wk_slice_eq(row->channel.id, f->uid)))
        return WKIM_OK;
    im_channel_key_encode(&f->request, row->channel.type, row->channel.id);
    wk_buf_u8(&f->request, row->list);
    wk_buf_u8(&f->request, WKIM_LIST_OP_REMOVE);
    wk_buf_u64(&f->request, im_wall_ms(f->is->im));
    wk_buf_str(&f->request, row->uid);
    find_emit(f, row->list == WK_LIST_SOURCE ? IM_SOURCE_SET : IM_LIST_CHANGE);
    return WKIM_OK;
}

static int find_mute(struct finding *f, const struct wk_browse_row *row)
{
    struct wk_cursor key = wk_cursor(row->key);
    struct im_group_user r = { .uid = f->uid };

    im_channel_key_decode(&key, &r.key);
    const struct im_roles roles = im_roles_from(row->u.record);
    if (r.key.type == WKIM_CHANNEL_LIVE && roles.part == IM_ROLES_ENTRY) /* it follows its bucket */
        return WKIM_OK;
    struct im_standing s = im_roles_find(roles, f->uid);
    /* The command that takes a role also sets the mute, which may be in another row. */
    const int rc = s.role > WKIM_ROLE_MEMBER
                       ? im_standing_get(wk_slot_store(f->is->slot), wk_slot_id(f->is->slot),
                                         &r.key, roles, f->uid, &s)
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

static int find_update(struct finding *f, const struct wk_browse_row *row)
{
    struct im_update u;
    const int rc = im_update_of_row(&u, row->table, row->key, row->u.record);

    if (rc != WKIM_OK || !wk_slice_eq(u.uid, f->uid))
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
    const struct im_update u = { .key = { r->channel_type, r->channel_id },
                                 .uid = f->uid,
                                 .seq = r->message_seq,
                                 .now_ms = im_wall_ms(f->is->im) };

    if (wk_slice_eq(r->revoker, f->uid)) {
        im_update_encode(&f->request, &u);
        find_emit(f, IM_UPDATE_FORGET);
    }
    return WKIM_OK;
}

/* A channel whose id names the user needs no membership, so the next holder of the uid could read
 * it.  Its messages lead to it even if the user has no conversation there. */
static void find_own_chat(struct finding *f, const struct wk_channel_key *key)
{
    const wkim_channel_id id = im_key_id(key);
    bool named = false;

    for (uint8_t i = 0; i < id.n_uids; i++)
        named |= wk_slice_eq(id.uids[i], f->uid);
    if (!named || id.command)
        return;
    im_chat_hide_encode(&f->request, &(struct im_chat_hide){ .uid = f->uid, .key = *key });
    if (!f->request.oom && wk_slice_eq(wk_buf_slice(&f->request), wk_buf_slice(&f->hidden))) {
        wk_buf_clear(&f->request);
        return;
    }
    wk_buf_clear(&f->hidden);
    wk_buf_bytes(&f->hidden, f->request.p, f->request.n);
    find_emit(f, IM_CHAT_HIDE);
}

static int find_message(struct finding *f, const struct wk_browse_row *row)
{
    struct wk_row_channel channel = { 0 };
    struct wk_record r;

    if (wk_record_decode(&r, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    find_own_chat(f, &row->channel);
    if (!wk_slice_eq(r.from_uid, f->uid))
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

    if (wk_slice_eq(im_lane_writer(row->u.record, row->table == IM_TABLE_CHUNK), f->uid) &&
        im_lane_key_decode(&k, row->key) == WKIM_OK)
        find_emit_lane(f, &k);
    return WKIM_OK;
}

static int find_sent(struct finding *f, const struct wk_browse_row *row)
{
    if (!wk_slice_eq(row->uid, f->uid))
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

static bool find_drops_report(const struct finding *f, wkim_slice sender, wkim_slice reporter)
{
    return !f->keeps_record && (wk_slice_eq(sender, f->uid) || wk_slice_eq(reporter, f->uid));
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
    if (file.state <= IM_FILE_ENDED && im_file_is_uploader(row->key, f->uid)) {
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

    if (f->scanned_bytes >= SCANNED_BYTES_MAX || f->found >= FOUND_MAX) {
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
    f->keeps_record = im_deletion_of(&f->is->im->opt).retention.abuse_records;
    const int rc = wk_browse(wk_slot_store(f->is->slot), &range, find_row, f);
    /* The devices are the last stage that every feature level has. */
    for (const struct rule *r = rules; r->table; r++) {
        if (r->once && rc == WKIM_OK && stage->table == WK_TABLE_DEVICE)
            r->once(f);
    }
    return rc < 0 ? rc : WKIM_OK;
}

static void find_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct finding f = { .is = is, .uid = wk_cursor_str(&in) };
    const struct rule *stage = find_stage(wk_cursor_u8(&in));
    const wkim_slice position = wk_cursor_str(&in);

    c->code =
        in.bad || !wk_uid_fits(f.uid) || !stage ? WKIM_EPROTO : find_scan(&f, stage, position);
    if (c->code == WKIM_OK) {
        wk_buf_str(&c->out, wk_buf_slice(&f.resume));
        wk_buf_bytes(&c->out, f.commands.p, f.commands.n);
    }
    if (f.commands.oom || c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&f.resume);
    wk_buf_fini(&f.hidden);
    wk_buf_fini(&f.request);
    wk_buf_fini(&f.commands);
}

/* On the shard: the newest lanes are only in memory, and would be saved after the scan. */
static void find_unsaved_lanes(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct finding f = { .is = is, .uid = wk_cursor_str(&in) };
    const struct rule *stage = find_stage(wk_cursor_u8(&in));

    if (c->code == WKIM_OK && stage->table == IM_TABLE_LANE) {
        im_events_visit_lanes_of(is, f.uid, find_emit_lane, &f);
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
