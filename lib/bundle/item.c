/* Records as JSON: one table says which members a kind has and how they are written. */
#include "bundle/item.h"
#include <jansson.h>
#include <stddef.h>
#include <stdio.h>
#include "base/error.h"
#include "base/json_write.h"

#define VALUES_MAX 65536u /* in one line: each costs the parser up to 200 bytes */

enum form {
    FORM_TEXT,   /* bytes that are no UTF-8 stand as <name>_b64 */
    FORM_BASE64,
    FORM_BOOL,
    FORM_U8,
    FORM_U32,
    FORM_U64,    /* text from 2^63 on */
    FORM_ID,     /* text: more digits than some readers of JSON keep */
    FORM_LIST,
    FORM_JSON
};

#define K(kind) (1u << WK_ITEM_##kind)
#define MESSAGES (K(MESSAGE) | K(ORPHAN))
#define EVENT_ROWS (K(EVENT_STATE) | K(EVENT_DELTA))
#define USER_ROWS (K(COMMANDS_HANDED) | K(CONVERSATIONS_LEFT))
#define RESPONSES (K(REACTION) | K(RECEIPT))
#define FILES (K(FILE) | K(FILE_RECORD))
#define IN_CHANNEL \
    (K(CHANNEL) | K(MEMBER) | K(LOG) | MESSAGES | K(CONVERSATION) | K(CHANNEL_STATE) | \
     K(DELETED) | K(SENT) | EVENT_ROWS | RESPONSES | K(GROUP) | K(SKIPPED) | K(PROFILE) | \
     K(REPORT) | K(PIN) | FILES)
#define OF_SOMEBODY \
    (K(USER) | K(DEVICE) | K(MEMBER) | K(CONVERSATION) | K(SYSTEM_UID) | K(PLUGIN_USER) | \
     K(SENT) | USER_ROWS | K(REVOCATION) | K(ERASURE) | RESPONSES | K(PUSH_DEVICE) | K(REPORT))
#define TIMED (K(USER) | K(DEVICE) | K(CHANNEL) | K(MEMBER) | K(CONVERSATION) | K(PLUGIN_USER))

static const struct field {
    const char *name;
    uint32_t kinds;
    enum form form;
    size_t at;
    bool optional; /* not written when it is 0 or empty */
} fields[] = {
#define FIELD(name, kinds, form, member) \
    { name, kinds, FORM_##form, offsetof(struct wk_item, member), false }
#define OPTIONAL(member, kinds, form) \
    { #member, kinds, FORM_##form, offsetof(struct wk_item, member), true }
    FIELD("channel_id", IN_CHANNEL | K(EVENT), TEXT, channel_id),
    FIELD("channel_type", IN_CHANNEL | K(EVENT), U8, channel_type),
#define CHANNEL_FIELDS 2
    FIELD("list", K(MEMBER), LIST, list),
    FIELD("uid", OF_SOMEBODY, TEXT, uid),
    FIELD("flag", K(DEVICE) | K(REVOCATION) | K(PUSH_DEVICE), U64, device_flag),
    FIELD("level", K(DEVICE), U8, level),
    FIELD("token", K(DEVICE), TEXT, token),
    FIELD("ban", K(CHANNEL), BOOL, ban),
    FIELD("large", K(CHANNEL), BOOL, large),
    FIELD("disband", K(CHANNEL), BOOL, disband),
    FIELD("send_ban", K(CHANNEL), BOOL, send_ban),
    FIELD("allow_stranger", K(CHANNEL), BOOL, allow_stranger),
    FIELD("last_seq", K(LOG), U64, last_seq),
    FIELD("seq", MESSAGES | K(SKIPPED) | K(DELETED) | K(SENT) | RESPONSES | K(PIN), U64, seq),
    FIELD("count", K(SKIPPED), U64, skipped),
    FIELD("message_id", MESSAGES, ID, message_id),
    FIELD("from_uid", MESSAGES, TEXT, from_uid),
    FIELD("term", MESSAGES, U64, term),
    FIELD("client_msg_no", MESSAGES, TEXT, client_msg_no),
    FIELD("timestamp_ms", MESSAGES, U64, timestamp_ms),
    FIELD("flags", MESSAGES, U8, flags),
    FIELD("setting", MESSAGES, U8, setting),
    FIELD("expire_s", MESSAGES, U32, expire_s),
    FIELD("topic", MESSAGES, TEXT, topic),
    FIELD("payload", MESSAGES, BASE64, payload),
    FIELD("kind", K(CONVERSATION), U8, command),
    FIELD("read_seq", K(CONVERSATION), U64, read_seq),
    FIELD("deleted_seq", K(CONVERSATION), U64, deleted_seq),
    FIELD("plugin_no", K(PLUGIN) | K(PLUGIN_USER), TEXT, plugin_no),
    FIELD("config", K(PLUGIN), JSON, document),
    FIELD("created_ms", TIMED | K(PUSH_DEVICE), U64, created_ms),
    FIELD("updated_ms", TIMED, U64, updated_ms),
    FIELD("key", EVENT_ROWS, BASE64, key),
    FIELD("partition", K(RECORD), TEXT, partition),
    FIELD("key", K(RECORD), TEXT, key),
    FIELD("version", K(RECORD), U64, version),
    FIELD("value", EVENT_ROWS | USER_ROWS | K(RECORD) | K(GROUP), BASE64, value),
    FIELD("revoked_ms", K(REVOCATION), U64, updated_ms),
    FIELD("emoji", K(REACTION), TEXT, emoji),
    FIELD("name", K(PROFILE), TEXT, name),
    FIELD("avatar", K(PROFILE), TEXT, avatar),
    FIELD("extra", K(PROFILE), TEXT, extra),
    FIELD("flags", K(PROFILE), U8, flags),
    FIELD("token_ms", K(PROFILE), U64, updated_ms),
    FIELD("reason", K(REPORT), TEXT, reason),
    FIELD("created_ms", K(REPORT), U64, created_ms),
    FIELD("message_id", K(REPORT), ID, message_id),
    FIELD("seq", K(REPORT), U64, seq),
    FIELD("version", K(REPORT), U64, version),
    FIELD("from_uid", K(REPORT), TEXT, from_uid),
    FIELD("timestamp_ms", K(REPORT), U64, timestamp_ms),
    FIELD("payload", K(REPORT), BASE64, payload),
    FIELD("truncated", K(REPORT), BOOL, truncated),
    FIELD("seq", FILES, U64, seq),
    FIELD("file_id", FILES, TEXT, file_id),
    FIELD("content_type", FILES, TEXT, content_type),
    FIELD("bytes", FILES, U64, bytes),
    FIELD("sha256", K(FILE), TEXT, sha256),
    FIELD("state", K(FILE_RECORD), U8, state),
    FIELD("created_ms", K(FILE_RECORD), U64, created_ms),
    FIELD("upload_until_ms", K(FILE_RECORD), U64, expires_ms),
    FIELD("ended_ms", K(FILE_RECORD), U64, updated_ms),
    OPTIONAL(flags, K(SENT), U8),
    OPTIONAL(stream_data, K(REPORT), BASE64),
    OPTIONAL(version, MESSAGES, U64),
    OPTIONAL(updated_ms, MESSAGES | RESPONSES | K(PIN), U64),
    OPTIONAL(revoker, MESSAGES, TEXT),
    OPTIONAL(original_digest, MESSAGES, BASE64),
    OPTIONAL(file_ids, MESSAGES | K(REPORT), TEXT),
    OPTIONAL(all_devices, K(REVOCATION), BOOL),
    OPTIONAL(expires_ms, K(DEVICE), U64),
    OPTIONAL(implicit, K(CHANNEL), BOOL),
    OPTIONAL(history_all, K(CHANNEL), BOOL),
    OPTIONAL(history_joined, K(CHANNEL), BOOL),
    OPTIONAL(send_ban_direct, K(CHANNEL), BOOL),
    OPTIONAL(send_bans_lifted, K(CHANNEL), U64),
    OPTIONAL(open, K(CHANNEL), BOOL),
    OPTIONAL(slow_mode, K(CHANNEL), U32),
    OPTIONAL(agent_group, K(CHANNEL), BOOL),
    OPTIONAL(max_agent_turns, K(CHANNEL), U8),
    OPTIONAL(max_hop_depth, K(CHANNEL), U8),
    OPTIONAL(policy_version, K(CHANNEL), U64),
    OPTIONAL(agent, K(MEMBER), BOOL),
    OPTIONAL(targeted, K(MEMBER), BOOL),
    OPTIONAL(read_only, K(MEMBER), BOOL),
    OPTIONAL(attr_version, K(MEMBER), U64),
    OPTIONAL(routing, MESSAGES, JSON),
    OPTIONAL(member_id, K(MEMBER), U64),
    OPTIONAL(join_seq, K(MEMBER) | K(CONVERSATION), U64),
    OPTIONAL(first_seq, K(LOG), U64),
    OPTIONAL(after_seq, K(LOG), U64),
    OPTIONAL(client_seq, MESSAGES, U32),
    OPTIONAL(stream_no, MESSAGES, TEXT),
    OPTIONAL(root_id, MESSAGES, TEXT),
    OPTIONAL(file_hidden, MESSAGES, BOOL),
    OPTIONAL(partial_reactions, MESSAGES, TEXT),
    OPTIONAL(hidden, K(CONVERSATION), BOOL),
    OPTIONAL(shown, K(CONVERSATION), BOOL),
    OPTIONAL(activated, K(CONVERSATION), BOOL),
    OPTIONAL(unread_shift, K(CONVERSATION), U64),
    OPTIONAL(state_ms, K(CONVERSATION), U64),
    OPTIONAL(mute_until, K(CONVERSATION), ID),
    OPTIONAL(pinned, K(CONVERSATION), BOOL),
    OPTIONAL(extra, K(CONVERSATION), TEXT),
    OPTIONAL(conversations, K(CHANNEL_STATE), BOOL),
    OPTIONAL(renewed, K(CHANNEL_STATE), BOOL),
    OPTIONAL(first_hidden_to, K(CHANNEL_STATE), U64),
    OPTIONAL(second_hidden_to, K(CHANNEL_STATE), U64),
    OPTIONAL(members_version, K(CHANNEL_STATE), U64),
    OPTIONAL(subscribers, K(CHANNEL_STATE), U64),
    OPTIONAL(keep_set, K(CHANNEL_STATE), U8),
    OPTIONAL(keep_age_s, K(CHANNEL_STATE), U64),
    OPTIONAL(keep_messages, K(CHANNEL_STATE), U64),
    OPTIONAL(keep_bytes, K(CHANNEL_STATE), U64),
    OPTIONAL(device_id, K(PUSH_DEVICE) | K(DEVICE) | K(REVOCATION), TEXT),
    OPTIONAL(token_sha256, K(DEVICE), BASE64),
    OPTIONAL(barred, K(REVOCATION), BOOL),
    OPTIONAL(unlisted, K(REVOCATION), BOOL),
    OPTIONAL(made_by, K(PUSH_DEVICE), TEXT),
    OPTIONAL(provider, K(PUSH_DEVICE), TEXT),
    OPTIONAL(token, K(PUSH_DEVICE), TEXT),
    OPTIONAL(fid, K(PUSH_DEVICE), TEXT),
    OPTIONAL(endpoint, K(PUSH_DEVICE), TEXT),
    OPTIONAL(p256dh, K(PUSH_DEVICE), TEXT),
    OPTIONAL(auth, K(PUSH_DEVICE), TEXT),
    OPTIONAL(sandbox, K(PUSH_DEVICE), BOOL),
#undef OPTIONAL
#undef FIELD
};

static const char *const names[WK_ITEM_KINDS] = {
    "user",         "device",     "channel", "member",      "log",  "message", "orphan",
    "conversation", "system_uid", "plugin",  "plugin_user", "event", "channel_state",
    "deleted", "sent", "event_state", "event_delta", "commands_handed", "conversations_left",
    "record", "revocation", "reaction", "receipt", "erasure", "push_device", "profile", "report",
    "group", "skipped", "pin", "file", "file_record"
};
/* By enum wk_list_kind. */
static const char *const lists[] = { "", "subscriber", "allow", "deny", "source" };
#define N(array) (sizeof(array) / sizeof((array)[0]))

const char *wk_item_name(uint8_t kind)
{
    return kind < WK_ITEM_KINDS ? names[kind] : "unknown";
}

bool wk_item_has_uid(uint8_t kind)
{
    return OF_SOMEBODY & 1u << kind;
}

/* ---- encode ---------------------------------------------------------------------------------- */

static void item_put_base64(struct wk_buf *out, wkim_slice s)
{
    wk_buf_u8(out, '"');
    wk_json_base64(out, s);
    wk_buf_u8(out, '"');
}

static void item_put_name(struct wk_buf *out, const char *name, const char *tail)
{
    wk_buf_bytes(out, ",\"", 2);
    wk_buf_bytes(out, name, strlen(name));
    wk_buf_bytes(out, tail, strlen(tail));
    wk_buf_bytes(out, "\":", 2);
}

static void item_put_slice(struct wk_buf *out, const char *name, wkim_slice s)
{
    const bool text = wk_slice_is_utf8(s);

    item_put_name(out, name, text ? "" : "_b64");
    if (text)
        wk_json_quote(out, s, WK_JSON_CODES);
    else
        item_put_base64(out, s);
}

/* Of a slice: its length. */
static uint64_t item_number(enum form form, const void *at)
{
    switch (form) {
    case FORM_BOOL: return *(const bool *)at;
    case FORM_LIST:
    case FORM_U8: return *(const uint8_t *)at;
    case FORM_U32: return *(const uint32_t *)at;
    case FORM_ID:
    case FORM_U64: return *(const uint64_t *)at;
    default: return ((const wkim_slice *)at)->n;
    }
}

static void item_put_field(struct wk_buf *out, const struct field *f, const struct wk_item *item)
{
    const void *at = (const char *)item + f->at;
    const uint64_t v = item_number(f->form, at);
    const wkim_slice s = f->form == FORM_TEXT || f->form == FORM_BASE64 || f->form == FORM_JSON
                             ? *(const wkim_slice *)at
                             : wk_slice(NULL, 0);

    if (f->optional && v == 0)
        return;
    if (f->form == FORM_TEXT) {
        item_put_slice(out, f->name, s);
        return;
    }
    item_put_name(out, f->name, "");
    switch (f->form) {
    case FORM_BASE64: item_put_base64(out, s); break;
    case FORM_BOOL: wk_buf_printf(out, "%s", v ? "true" : "false"); break;
    case FORM_U8:
    case FORM_U32:
    case FORM_U64:
        if (v > INT64_MAX)
            wk_buf_printf(out, "\"%llu\"", (unsigned long long)v);
        else
            wk_buf_decimal(out, v);
        break;
    case FORM_ID: wk_buf_printf(out, "\"%lld\"", (long long)v); break;
    case FORM_LIST: wk_buf_printf(out, "\"%s\"", lists[v < N(lists) ? v : 0]); break;
    case FORM_JSON:
        wk_buf_bytes(out, s.n ? s.p : (const uint8_t *)"null", s.n ? s.n : 4);
        break;
    case FORM_TEXT: break;
    }
}

void wk_item_encode(struct wk_buf *out, const struct wk_item *item)
{
    wk_buf_printf(out, "{\"t\":\"%s\"", wk_item_name(item->kind));
    if (item->kind == WK_ITEM_EVENT) { /* its members stand beside "t" */
        wk_buf_u8(out, ',');
        wk_buf_bytes(out, item->document.p + 1, item->document.n - 1);
        return;
    }
    if (item->nameless)
        wk_buf_printf(out, ",\"channel_hash\":\"%016llx\"", (unsigned long long)item->channel_hash);
    for (size_t i = item->nameless ? CHANNEL_FIELDS : 0; i < N(fields); i++) {
        if (fields[i].kinds & 1u << item->kind)
            item_put_field(out, &fields[i], item);
    }
    wk_buf_u8(out, '}');
}

/* ---- decode ---------------------------------------------------------------------------------- */

static wkim_slice item_text(const json_t *v)
{
    return wk_slice(json_string_value(v), json_string_length(v));
}

/* n: it is none of them. */
static uint8_t item_find(const char *const *words, size_t n, const json_t *v)
{
    uint8_t i = 0;

    while (i < n && !wk_slice_eq(item_text(v), wk_str(words[i])))
        i++;
    return i;
}

/* A number, or its digits as a text. */
static bool item_take_number(const json_t *v, bool is_signed, uint64_t *out)
{
    const wkim_slice s = item_text(v);
    const size_t minus = is_signed && s.n && s.p[0] == '-';
    const uint64_t max = is_signed ? (uint64_t)INT64_MAX + minus : UINT64_MAX;

    *out = (uint64_t)json_integer_value(v);
    if (json_is_integer(v))
        return is_signed || *out <= INT64_MAX;
    for (size_t i = minus; i < s.n; i++) {
        const uint8_t digit = (uint8_t)(s.p[i] - '0');
        if (digit > 9 || *out > (max - digit) / 10)
            return false;
        *out = *out * 10 + digit;
    }
    *out = minus ? 0 - *out : *out;
    return s.n > minus;
}

/* These two write into room that is reserved, so that earlier slices stay where they are. */
static bool item_take_base64(struct wk_buf *b, const json_t *v, wkim_slice *out)
{
    const wkim_slice s = item_text(v);

    if (!json_is_string(v) || s.n > b->cap - b->n)
        return false;
    const wkim_ssize n = s.n ? wk_base64_decode_lines(b->p + b->n, s) : 0;
    *out = wk_slice(b->p + b->n, n < 0 ? 0 : (size_t)n);
    b->n += out->n;
    return n >= 0;
}

static bool item_take_json(struct wk_buf *b, const json_t *v, wkim_slice *out)
{
    const size_t room = b->cap - b->n;
    const size_t n = json_dumpb(v, (char *)b->p + b->n, room, JSON_COMPACT | JSON_ENCODE_ANY);

    *out = wk_slice(b->p + b->n, n > room ? 0 : n);
    b->n += out->n;
    return out->n > 0;
}

static bool item_take_value(struct wk_buf *b, enum form form, const json_t *v, void *at)
{
    uint64_t n = 0;

    switch (form) {
    case FORM_TEXT:
        *(wkim_slice *)at = item_text(v);
        return json_is_string(v);
    case FORM_BASE64: return item_take_base64(b, v, at);
    case FORM_JSON: return item_take_json(b, v, at);
    case FORM_BOOL:
        *(bool *)at = json_is_true(v);
        return json_is_boolean(v);
    case FORM_LIST:
        *(uint8_t *)at = item_find(lists, N(lists), v);
        return json_is_string(v) && *(uint8_t *)at < N(lists);
    case FORM_ID:
    case FORM_U64: return item_take_number(v, form == FORM_ID, at);
    case FORM_U8:
    case FORM_U32: break;
    }
    if (!item_take_number(v, false, &n) || n > (form == FORM_U8 ? UINT8_MAX : UINT32_MAX))
        return false;
    if (form == FORM_U8)
        *(uint8_t *)at = (uint8_t)n;
    else
        *(uint32_t *)at = (uint32_t)n;
    return true;
}

static int item_take_fields(struct wk_item_decoder *d, struct wk_item *out, wkim_error *err)
{
    char name[40];

    d->unknown = json_object_size(d->json);
    for (const struct field *f = fields; f < fields + N(fields); f++) {
        if (!(f->kinds & 1u << out->kind))
            continue;
        const json_t *v = json_object_get(d->json, f->name);
        enum form form = f->form;
        if (!v && form == FORM_TEXT) {
            snprintf(name, sizeof(name), "%.30s_b64", f->name);
            v = json_object_get(d->json, name);
            form = FORM_BASE64;
        }
        if (v && !item_take_value(&d->bytes, form, v, (char *)out + f->at))
            return wk_fail(err, WKIM_ECORRUPT, "\"%s\" has a wrong type or value", f->name);
        d->unknown -= v != NULL;
    }
    if (out->kind != WK_ITEM_EVENT)
        return WKIM_OK;
    d->unknown = 0;
    return json_object_size(d->json) && item_take_json(&d->bytes, d->json, &out->document)
               ? WKIM_OK
               : wk_fail(err, WKIM_ECORRUPT, "the event is empty");
}

/* At most so many values stand in the line. */
static size_t item_count_values(wkim_slice line)
{
    bool in_text = false;
    size_t n = 1;

    for (size_t i = 0; i < line.n; i++) {
        const uint8_t c = line.p[i];
        if (c == '\\')
            i++;
        else if (c == '"')
            in_text = !in_text;
        else if (!in_text)
            n += c == ',' || c == '[' || c == '{';
    }
    return n;
}

int wk_item_decode(struct wk_item_decoder *d, struct wk_item *out, wkim_slice line,
                   wkim_error *err)
{
    const size_t values = item_count_values(line);
    json_error_t why;

    if (values > VALUES_MAX)
        return wk_fail(err, WKIM_ECORRUPT, "more than %u values in one record", VALUES_MAX);
    json_decref(d->json);
    d->json = json_loadb((const char *)line.p, line.n, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES,
                         &why);
    const json_t *kind = json_object_get(d->json, "t");
    if (!json_is_string(kind))
        return wk_fail(err, WKIM_ECORRUPT, "%.100s", d->json ? "\"t\" is missing" : why.text);
    *out = (struct wk_item){ .kind = item_find(names, N(names), kind) };
    if (out->kind == WK_ITEM_KINDS)
        return WKIM_EUNSUPPORTED;
    json_object_del(d->json, "t");
    wk_buf_clear(&d->bytes);
    /* Every byte may be decoded and written anew, and a real number grows to 24 characters. */
    if (wk_buf_reserve(&d->bytes, 2 * line.n + 24 * values) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    return item_take_fields(d, out, err);
}

void wk_item_decoder_fini(struct wk_item_decoder *d)
{
    json_decref(d->json);
    d->json = NULL;
    wk_buf_fini(&d->bytes);
}
