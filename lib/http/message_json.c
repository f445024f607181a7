#include "http/message_json.h"

#include "http/text.h"
#include "proto/thread_id.h"

#include <wkim/id.h>

#include <jansson.h>
#include <string.h>

wkim_slice wk_message_json_from(wkim_slice from_uid)
{
    if (wk_text_equal(from_uid, WKIM_SYSTEM_UID))
        return (wkim_slice){NULL, 0};
    return from_uid;
}

wkim_slice wk_message_json_channel(wkim_slice stored, uint8_t channel_type, wkim_slice shown_from)
{
    wkim_channel_id id;

    if (channel_type != WKIM_CHANNEL_PERSON)
        return stored;
    wkim_channel_id_read(&id, channel_type, stored);
    if (!id.n_uids)
        return stored;
    /* As in version 2 the suffix of a command channel belongs to the second uid. */
    const wkim_slice second = {id.uids[1].p, id.uids[1].n + (stored.n - id.base.n)};

    if (!wk_text_same(second, shown_from))
        return second;
    return wk_text_same(id.uids[0], shown_from) ? stored : id.uids[0];
}

#define PUT(p, literal)                                                                            \
    ((char *)memcpy((p), (literal), sizeof(literal) - 1) + (sizeof(literal) - 1))

/* Upper bound of the fixed texts, numbers and quotes of one message. */
#define FIXED_MAX 448u
/* content_edit repeats the payload.  Beyond this it could make a full page too large to send. */
#define EDITS_BYTES_MAX (2u << 20)

static char *json_put_flags(char *p, uint8_t flags)
{
    p = PUT(p, "{\"header\":{\"no_persist\":");
    *p++ = flags & WKIM_FLAG_NO_PERSIST ? '1' : '0';
    p = PUT(p, ",\"red_dot\":");
    *p++ = flags & WKIM_FLAG_RED_DOT ? '1' : '0';
    p = PUT(p, ",\"sync_once\":");
    *p++ = flags & WKIM_FLAG_SYNC_ONCE ? '1' : '0';
    return PUT(p, "},\"setting\":");
}

void wk_message_json_version(struct wk_jsonbuf *b, const wkim_message *m)
{
    if (m->version == 0)
        return;
    wk_jsonbuf_lit_u64(b, ",\"version\":\"", m->version);
    wk_jsonbuf_lit_u64(b, "\",\"updated_at_ms\":", m->updated_ms);
    if (m->revoker.n) {
        wk_jsonbuf_lit(b, ",\"revoke\":1,\"revoker\":");
        wk_jsonbuf_str(b, m->revoker);
    }
}

static char *json_put_quote_if(char *p, int quoted)
{
    if (quoted)
        *p++ = '"';
    return p;
}

/* The channel as the reader knows it: no suffix, and of a pair the other side. */
static wkim_slice json_plain_channel(const wkim_message *m, wkim_slice uid,
                                     struct wk_thread_name *room)
{
    wkim_channel_id id;

    if (wk_is_thread(m->channel_type, m->channel_id))
        return wk_thread_name_for(room, m->channel_type, m->channel_id, uid);
    wkim_channel_id_read(&id, m->channel_type, m->channel_id);
    const wkim_slice peer = wkim_channel_id_peer(&id, uid);

    return m->channel_type == WKIM_CHANNEL_PERSON && peer.n ? peer : id.base;
}

static void json_put_message(struct wk_jsonbuf *b, const wkim_message *m, struct wk_reader reader,
                             int quoted)
{
    struct wk_thread_name room;
    wkim_slice from = reader.is_version3 ? m->from_uid : wk_message_json_from(m->from_uid);
    wkim_slice channel = reader.uid.n
                             ? json_plain_channel(m, reader.uid, &room)
                             : wk_message_json_channel(m->channel_id, m->channel_type, from);
    char *p = wk_jsonbuf_room(
        b, FIXED_MAX + WK_JSON_BASE64_MAX(m->payload.n) + m->events.n +
               WK_JSON_STR_MAX(from.n + channel.n + m->client_msg_no.n + m->topic.n));
    char *id;

    if (!p)
        return;
    p = json_put_flags(p, m->flags);
    p = wk_json_put_u64(p, m->setting);
    p = PUT(p, ",\"message_id\":");
    id = p = json_put_quote_if(p, quoted);
    p = wk_json_put_i64(p, m->message_id);
    size_t id_n = (size_t)(p - id);

    p = json_put_quote_if(p, quoted);
    p = PUT(p, ",\"message_idstr\":\"");
    memcpy(p, id, id_n);
    p += id_n;
    p = PUT(p, "\",\"client_msg_no\":");
    p = wk_json_put_str(p, m->client_msg_no);
    p = PUT(p, ",\"message_seq\":");
    p = json_put_quote_if(p, quoted);
    p = wk_json_put_u64(p, m->message_seq);
    p = json_put_quote_if(p, quoted);
    p = PUT(p, ",\"from_uid\":");
    p = wk_json_put_str(p, from);
    p = PUT(p, ",\"channel_id\":");
    p = wk_json_put_str(p, channel);
    p = PUT(p, ",\"channel_type\":");
    p = wk_json_put_u64(p, m->channel_type);
    if (m->topic.n) {
        p = PUT(p, ",\"topic\":");
        p = wk_json_put_str(p, m->topic);
    }
    p = PUT(p, ",\"expire\":");
    p = wk_json_put_u64(p, m->expire_s);
    p = PUT(p, ",\"timestamp\":");
    p = wk_json_put_u64(p, m->timestamp_ms / 1000);
    p = PUT(p, ",\"payload\":");
    p = wk_json_put_base64(p, m->payload);
    if (m->events.n) {
        *p++ = ',';
        memcpy(p, m->events.p, m->events.n);
        p += m->events.n;
    }
    wk_jsonbuf_used(b, p);
    wk_message_json_version(b, m);
    if (m->routing.n) {
        wk_jsonbuf_lit(b, ",\"agent_routing\":");
        wk_jsonbuf_raw(b, (const char *)m->routing.p, m->routing.n);
    }
    wk_jsonbuf_char(b, '}');
}

void wk_message_json(struct wk_jsonbuf *b, const wkim_message *m)
{
    json_put_message(b, m, (struct wk_reader){ .is_version3 = false }, 0);
}

static bool json_is_an_object(wkim_slice text)
{
    json_t *parsed = text.n ? json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL) : NULL;
    const bool is_object = json_is_object(parsed);

    json_decref(parsed);
    return is_object;
}

void wk_message_json_add_extra(struct wk_jsonbuf *b, const wkim_message *m)
{
    if (m->version == 0)
        return;
    wk_jsonbuf_chop(b, '}');
    wk_jsonbuf_lit_u64(b, ",\"message_extra\":{\"message_id\":\"", (uint64_t)m->message_id);
    wk_jsonbuf_lit_u64(b, "\",\"message_id_str\":\"", (uint64_t)m->message_id);
    wk_jsonbuf_lit_u64(b, "\",\"extra_version\":", m->updated_ms);
    wk_jsonbuf_lit_u64(b, ",\"revoke\":", m->revoker.n != 0);
    if (m->revoker.n) {
        wk_jsonbuf_lit(b, ",\"revoker\":");
        wk_jsonbuf_str(b, m->revoker);
    } else {
        wk_jsonbuf_lit_u64(b, ",\"edited_at\":", m->updated_ms / 1000);
    }
    if (!m->revoker.n && b->n + m->payload.n <= EDITS_BYTES_MAX && json_is_an_object(m->payload)) {
        wk_jsonbuf_lit(b, ",\"content_edit\":");
        wk_jsonbuf_raw(b, (const char *)m->payload.p, m->payload.n);
    }
    wk_jsonbuf_lit(b, "}}");
}

void wk_message_json_for(struct wk_jsonbuf *b, const wkim_message *m, struct wk_reader reader)
{
    json_put_message(b, m, reader, 0);
    if (reader.uid.n)
        wk_message_json_add_extra(b, m);
}

void wk_message_json_update(struct wk_jsonbuf *b, const wkim_message *m, struct wk_reader reader)
{
    json_put_message(b, m, reader, 1);
}

void wk_message_json_add_reactions(struct wk_jsonbuf *b, const wkim_message *m,
                                   const wkim_updates *counts, size_t *next)
{
    wk_jsonbuf_chop(b, '}');
    wk_jsonbuf_lit(b, ",\"reactions\":[");
    for (; *next < counts->n_reactions; ++*next) {
        const wkim_reaction *reaction = &counts->reactions[*next];

        if (reaction->message_seq != m->message_seq)
            break;
        wk_jsonbuf_lit(b, "{\"emoji\":");
        wk_jsonbuf_str(b, reaction->emoji);
        wk_jsonbuf_member_u64(b, "count", reaction->count);
        wk_jsonbuf_lit(b, reaction->mine ? ",\"mine\":true}," : ",\"mine\":false},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "]}");
}
