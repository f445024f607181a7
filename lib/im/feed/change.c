/* One change as JSON, with the content that its key has now.  Reader threads. */
#include "im/feed/internal.h"
#include "base/hash.h"
#include "im/channel/bounds.h"
#include "im/channel/pins.h"
#include "im/channel/mutes.h"
#include "im/event/event.h"
#include "im/profile.h"
#include "proto/jsonrpc.h"

#define STREAM_BYTES_MAX (32u << 20)

/* Starts a member of an object; `rest` follows its name. */
static void change_name(struct wk_buf *b, const char *name, const char *rest)
{
    wk_buf_lit(b, b->n && b->p[b->n - 1] == '{' ? "\"" : ",\"");
    wk_buf_lit(b, name);
    wk_buf_lit(b, rest);
}

static void change_number(struct wk_buf *b, const char *name, uint64_t value)
{
    change_name(b, name, "\":");
    wk_buf_decimal(b, value);
}

static void change_decimal(struct wk_buf *b, const char *name, uint64_t value)
{
    change_name(b, name, "\":\"");
    wk_buf_decimal(b, value);
    wk_buf_u8(b, '"');
}

static void change_bool(struct wk_buf *b, const char *name, bool value)
{
    change_name(b, name, value ? "\":true" : "\":false");
}

/* Ids may hold any bytes, and two of them must never become the same string. */
static void change_text(struct wk_buf *b, const char *name, wkim_slice text)
{
    const bool plain = !text.n || (wk_slice_is_utf8(text) && !memchr(text.p, 0, text.n));

    change_name(b, name, "\":");
    wk_json_string(b, plain ? text : WK_LIT(""));
    if (!plain) {
        change_name(b, name, "_base64\":\"");
        wk_json_base64(b, text);
        wk_buf_u8(b, '"');
    }
}

static void change_open(struct im_feed_page *p, const char *kind)
{
    wk_buf_lit(&p->json, p->json.n ? ",{" : "{");
    change_decimal(&p->json, "position", p->cursor.position);
    change_text(&p->json, "kind", wk_slice(kind, strlen(kind)));
}

void im_feed_put_marker(struct im_feed_page *p, const char *kind)
{
    change_open(p, kind);
    change_decimal(&p->json, "generation", p->cursor.generation);
    wk_buf_u8(&p->json, '}');
    p->changes_left--;
}

static int change_channel_row(struct im_feed_page *p, const struct im_change *c,
                              struct wk_row_channel *row)
{
    *row = (struct wk_row_channel){ 0 };
    const int rc = wk_channel_get(p->store, p->cursor.slot, &c->channel, row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Reads each channel about once per page.  If its floor rises meanwhile, a later page has that
 * change. */
static int change_floor(struct im_feed_page *p, const struct im_change *c, uint64_t *retained_from)
{
    const wkim_slice id = c->channel.id;
    struct im_feed_floor *known = &p->floors[wk_hash64(id.p, id.n, 0) % IM_FEED_FLOORS];

    if (!known->id_size || known->type != c->channel.type ||
        !wk_slice_eq(id, wk_slice(p->floor_ids.p + known->id_at, known->id_size))) {
        struct wk_row_channel row;
        const int rc = change_channel_row(p, c, &row);
        const uint32_t id_at = (uint32_t)p->floor_ids.n;

        wk_buf_bytes(&p->floor_ids, id.p, id.n);
        if (rc != WKIM_OK || p->floor_ids.oom)
            return rc != WKIM_OK ? rc : WKIM_ENOMEM;
        *known =
            (struct im_feed_floor){ row.retained_from, id_at, (uint32_t)id.n, c->channel.type };
    }
    *retained_from = known->retained_from;
    return WKIM_OK;
}

/* The message, in p->value.  WKIM_ENOTFOUND: it is deleted or has expired. */
static int change_record(struct im_feed_page *p, const struct im_change *c, struct wk_record *r)
{
    uint64_t retained_from;
    int rc = change_floor(p, c, &retained_from);

    if (rc != WKIM_OK)
        return rc;
    if (c->seq < retained_from)
        return WKIM_ENOTFOUND;
    wk_buf_clear(&p->value);
    if (p->record.n)
        wk_buf_bytes(&p->value, p->record.p, p->record.n);
    else
        rc = wk_message_get(p->store, p->cursor.slot, &c->channel, c->seq, &p->value);
    if (p->value.oom)
        return WKIM_ENOMEM;
    if (rc == WKIM_OK)
        rc = wk_record_decode(r, wk_buf_slice(&p->value));
    return rc == WKIM_OK && im_hidden(p->is->im, r, p->now_ms) ? WKIM_ENOTFOUND : rc;
}

/* The stored events of the message in p->value, as the history shows them. */
static int change_events(struct im_feed_page *p)
{
    struct wk_buf records = WK_BUF_INIT;

    wk_buf_str(&records, wk_buf_slice(&p->value));
    const int rc = records.oom
                       ? WKIM_ENOMEM
                       : im_events_annotate(p->is, &records, false, false, STREAM_BYTES_MAX);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&records));
    (void)wk_cursor_str(&c);
    const wkim_slice events = wk_cursor_str(&c);
    if (events.n > 1) {
        wk_buf_u8(&p->json, ',');
        wk_buf_bytes(&p->json, events.p + 1, events.n - 1);
    }
    wk_buf_fini(&records);
    return rc < 0 ? rc : WKIM_OK;
}

static int change_message(struct im_feed_page *p, const struct im_change *c)
{
    struct wk_buf *b = &p->json;
    struct wk_record r;
    const int rc = change_record(p, c, &r);

    if (rc != WKIM_OK)
        return rc;
    if (p->searchable && !im_record_is_searchable(&r))
        return WKIM_ENOTFOUND;
    wk_buf_printf(b, "\"message_id\":\"%lld\"", (long long)r.message_id);
    change_text(b, "from_uid", r.from_uid);
    change_text(b, "client_msg_no", r.client_msg_no);
    change_text(b, "topic", r.topic);
    change_number(b, "timestamp_ms", r.timestamp_ms);
    change_number(b, "expire", r.expire_s);
    change_number(b, "setting", r.setting);
    change_number(b, "red_dot", (r.flags & WKIM_FLAG_RED_DOT) != 0);
    change_number(b, "sync_once", (r.flags & WKIM_FLAG_SYNC_ONCE) != 0);
    change_name(b, "payload", "\":\"");
    wk_json_base64(b, r.payload);
    wk_buf_u8(b, '"');
    if (r.version) {
        change_decimal(b, "version", r.version);
        change_number(b, "updated_at_ms", r.updated_ms);
    }
    if (r.revoker.n) {
        change_number(b, "revoke", 1);
        change_text(b, "revoker", r.revoker);
    }
    return r.setting & WKIM_SETTING_STREAM ? change_events(p) : WKIM_OK;
}

/* The first number in the row of a reaction or a read position. */
static int change_row_number(struct im_feed_page *p, const struct im_change *c, uint8_t table,
                             uint64_t *number)
{
    wk_buf_clear(&p->key);
    wk_buf_clear(&p->value);
    im_channel_key_encode(&p->key, c->channel.type, c->channel.id);
    if (table == IM_TABLE_REACTION) {
        wk_buf_u64(&p->key, c->seq);
        wk_buf_str(&p->key, c->text);
    }
    wk_buf_bytes(&p->key, c->uid.p, c->uid.n);
    if (p->key.oom)
        return WKIM_ENOMEM;
    const int rc = wk_row_get(p->store, p->cursor.slot, table, wk_buf_slice(&p->key), &p->value);
    struct wk_cursor value = wk_cursor(wk_buf_slice(&p->value));
    *number = wk_cursor_u64(&value);
    return rc == WKIM_OK && value.bad ? WKIM_ECORRUPT : rc;
}

static int change_reaction(struct im_feed_page *p, const struct im_change *c)
{
    struct wk_record r;
    uint64_t created_ms;
    int rc = change_record(p, c, &r); /* its row outlasts a deleted history for a while */

    if (rc == WKIM_OK)
        rc = change_row_number(p, c, IM_TABLE_REACTION, &created_ms);
    if (rc == WKIM_OK)
        change_number(&p->json, "created_ms", created_ms);
    return rc;
}

static int change_read(struct im_feed_page *p, const struct im_change *c)
{
    uint64_t seq;
    const int rc = change_row_number(p, c, IM_TABLE_RECEIPT, &seq);

    if (rc == WKIM_OK)
        change_decimal(&p->json, "read_seq", seq);
    return rc;
}

/* *roles borrows from p->value. */
static int change_roles(struct im_feed_page *p, const struct im_change *c, struct im_roles *roles)
{
    wk_buf_clear(&p->value);
    const int rc = im_roles_read(p->store, p->cursor.slot, &c->channel, &p->value);

    *roles = im_roles_from(wk_buf_slice(&p->value));
    return rc;
}

static int change_entry(struct im_feed_page *p, const struct im_change *c)
{
    struct im_roles roles;
    struct im_entry s = { .role = 0 };
    int rc = change_roles(p, c, &roles);

    if (rc == WKIM_OK)
        rc = im_entry_get(p->store, p->cursor.slot, &c->channel, roles, c->uid, &s);
    if (s.role > WKIM_ROLE_MEMBER)
        change_text(&p->json, "role", wk_str(im_role_name(s.role)));
    if (s.mute_until)
        wk_buf_printf(&p->json, ",\"mute_until\":%lld", (long long)s.mute_until);
    return rc;
}

static int change_group(struct im_feed_page *p, const struct im_change *c)
{
    struct im_roles roles;
    const int rc = change_roles(p, c, &roles);

    change_text(&p->json, "owner", im_roles_owner(roles));
    im_roles_settings_json(&p->json, roles);
    return rc;
}

static int change_member(struct im_feed_page *p, const struct im_change *c)
{
    struct wk_row_member row;
    const int rc = wk_member_get(p->store, p->cursor.slot, &c->channel, c->list, c->uid, &row);

    if (rc == WKIM_OK)
        change_number(&p->json, "created_ms", row.created_ms);
    const bool has_role = c->list == WK_LIST_SUBSCRIBER && c->channel.type == WKIM_CHANNEL_GROUP;
    return rc == WKIM_OK && has_role ? change_entry(p, c) : rc;
}

static int change_channel(struct im_feed_page *p, const struct im_change *c)
{
    struct wk_row_channel row;
    const int rc = change_channel_row(p, c, &row);

    change_bool(&p->json, "exists", row.exists);
    change_bool(&p->json, "ban", row.ban);
    change_bool(&p->json, "disband", row.disband);
    change_bool(&p->json, "send_ban", row.send_ban);
    change_bool(&p->json, "large", row.large);
    change_bool(&p->json, "allow_stranger", row.allow_stranger);
    change_decimal(&p->json, "floor", row.retained_from ? row.retained_from - 1 : 0);
    if (row.open || row.slow_mode_s) {
        change_bool(&p->json, "open", row.open);
        change_number(&p->json, "slow_mode", row.slow_mode_s);
    }
    return row.has_roles && c->channel.type == WKIM_CHANNEL_GROUP ? change_group(p, c) : rc;
}

static int change_pins(struct im_feed_page *p, const struct im_change *c)
{
    struct im_pins pins;
    const int rc = im_pins_get(p->is, &c->channel, &pins);

    if (rc != WKIM_OK || !pins.n)
        return rc;
    change_name(&p->json, "pins", "\":[");
    for (uint32_t i = 0; i < pins.n; i++) {
        wk_buf_lit(&p->json, i ? ",\"" : "\"");
        wk_buf_decimal(&p->json, pins.seq[i]);
        wk_buf_u8(&p->json, '"');
    }
    wk_buf_u8(&p->json, ']');
    return WKIM_OK;
}

/* The pins and the profile are parts of the channel, because a released consumer stops at a kind
 * that it does not know. */
static int change_channel_and_profile(struct im_feed_page *p, const struct im_change *c)
{
    struct im_profile profile = { .flags = 0 };
    int rc = change_channel(p, c);

    if (rc == WKIM_OK && !p->searchable)
        rc = change_pins(p, c);
    if (rc == WKIM_OK && !p->searchable)
        rc = im_profile_get(p->store, p->cursor.slot, &c->channel, &p->value, &profile);
    if (im_profile_has_text(&profile)) {
        change_name(&p->json, "profile", "\":{");
        change_text(&p->json, "name", profile.name);
        change_text(&p->json, "avatar", profile.avatar);
        change_text(&p->json, "extra", profile.extra);
        wk_buf_u8(&p->json, '}');
    }
    return rc;
}

static const struct {
    const char *name;
    /* Writes the members of `data`.  WKIM_ENOTFOUND, or no function: it is null. */
    int (*data)(struct im_feed_page *p, const struct im_change *c);
} kinds[] = {
    [IM_CHANGE_MESSAGE] = { "message", change_message },
    [IM_CHANGE_REACTION] = { "reaction", change_reaction },
    [IM_CHANGE_READ] = { "read", change_read },
    [IM_CHANGE_MEMBER] = { "member", change_member },
    [IM_CHANGE_MEMBERS_CLEARED] = { "members_cleared", NULL },
    [IM_CHANGE_CHANNEL] = { "channel", change_channel_and_profile },
};

static void change_key(struct wk_buf *b, const struct im_change *c)
{
    static const char *const lists[WK_LIST_KINDS] = { "", "subscriber", "allow", "deny", "source" };

    change_text(b, "channel_id", c->channel.id);
    change_number(b, "channel_type", c->channel.type);
    change_name(b, "key", "\":{");
    if (c->kind == IM_CHANGE_MESSAGE || c->kind == IM_CHANGE_REACTION)
        change_decimal(b, "message_seq", c->seq);
    if (c->kind == IM_CHANGE_REACTION)
        change_text(b, "emoji", c->text);
    if (c->kind == IM_CHANGE_MEMBER && c->list < WK_LIST_KINDS)
        change_text(b, "list", wk_slice(lists[c->list], strlen(lists[c->list])));
    if (c->kind == IM_CHANGE_REACTION || c->kind == IM_CHANGE_READ || c->kind == IM_CHANGE_MEMBER)
        change_text(b, "uid", c->uid);
    wk_buf_u8(b, '}');
}

static int change_put(struct im_feed_page *p, const struct im_change *c)
{
    struct wk_buf *b = &p->json;
    const size_t start = b->n;

    change_open(p, kinds[c->kind].name);
    change_key(b, c);
    const size_t data = b->n;
    change_name(b, "data", "\":{");
    const int rc = kinds[c->kind].data ? kinds[c->kind].data(p, c) : WKIM_ENOTFOUND;
    if (rc == WKIM_OK) {
        wk_buf_lit(b, "}}");
    } else if (rc != WKIM_ENOTFOUND) {
        return rc;
    } else if (p->cursor.stage == IM_FEED_FOLLOWING) {
        b->n = data;
        change_name(b, "data", "\":null}");
    } else {
        b->n = start;
        return WKIM_OK;
    }
    p->changes_left--;
    return WKIM_OK;
}

/* Events name their message by client_msg_no.  Without such a message there is no change. */
static int change_stream(struct im_feed_page *p, const struct im_change *c)
{
    struct im_change message = { .kind = IM_CHANGE_MESSAGE, .channel = c->channel };
    const int rc = im_events_message_seq(p->is, &c->channel, c->text, &message.seq);

    return rc == WKIM_OK ? change_put(p, &message) : rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_feed_put_change(struct im_feed_page *p, const struct im_change *change)
{
    if (p->searchable && !im_change_is_searchable(change))
        return WKIM_OK;
    return change->kind == IM_CHANGE_STREAM ? change_stream(p, change) : change_put(p, change);
}
