/* Moderation knows only messages, and a filter that is written for them must not miss what users
 * publish in other ways.  So every kind of content is shown to it as a text message, and what it
 * makes of that message is put back into the request.  staged_send.c takes all kinds through the
 * same steps; a new way to publish is a row of the table at the end of this file. */
#include "node/api/content.h"

#include "base/json.h"
#include "im/client.h"

/* Makes the record a text message.  c->shown stays open for further members. */
static void content_begin_text(struct wk_content *c, wkim_slice client_msg_no, wkim_slice text)
{
    c->record.client_msg_no = client_msg_no;
    wk_buf_printf(&c->shown, "{\"type\":1,\"content\":");
    wk_json_quote(&c->shown, text, WK_JSON_PLAIN);
}

static bool content_end_text(struct wk_content *c)
{
    wk_buf_u8(&c->shown, '}');
    c->record.payload = wk_buf_slice(&c->shown);
    return !c->shown.oom;
}

/* False: the message has no such string, and *text stays. */
static bool content_take(wkim_slice *text, const json_t *message, const char *name)
{
    const json_t *value = json_object_get(message, name);

    if (json_is_string(value))
        *text = wk_slice(json_string_value(value), json_string_length(value));
    return json_is_string(value);
}

/* ---- messages -------------------------------------------------------------------------------- */

static bool content_show_send(struct wk_content *c, wkim_slice request)
{
    return im_send_decode(&c->head, request) == WKIM_OK &&
           wk_record_decode(&c->record, c->head.record) == WKIM_OK;
}

static enum im_refusal content_rewrite_send(struct wk_content *c, struct wk_api_call *a,
                                            struct wk_buf *out)
{
    if (!wk_node_recv_fits(a->node, &c->record, c->record.channel_id))
        return IM_REFUSED_RECV_LONG;
    im_send_encode(out, &c->head, &c->record);
    return IM_PERMITTED;
}

/* ---- edits and reactions --------------------------------------------------------------------- */

static bool content_show_update(struct wk_content *c, struct im_update *u, wkim_slice request)
{
    if (im_update_decode(u, request) != WKIM_OK)
        return false;
    const wkim_channel_id id = im_key_id(&u->key);
    const wkim_slice peer = wkim_channel_id_peer(&id, u->uid);
    const bool direct = peer.n && id.channel_type == WKIM_CHANNEL_PERSON;

    c->record = (struct wk_record){ .channel_type = id.channel_type,
                                    .channel_id = direct ? peer : id.stored,
                                    .from_uid = u->uid,
                                    .payload = u->payload };
    return true;
}

static bool content_show_edit(struct wk_content *c, wkim_slice request)
{
    return content_show_update(c, &c->edit, request);
}

static enum im_refusal content_check_edit(const struct wk_content *c,
                                          const struct wk_node_shard *ns)
{
    struct im *im = ns->node->im;
    const struct wk_quota *q = im_quota_of(im, c->record.from_uid);
    const size_t bytes = c->record.payload.n;

    if (bytes > ns->node->set.payload_max)
        return IM_REFUSED_PAYLOAD_LONG;
    if (q->shed_first && bytes > q->payload_bytes)
        return IM_REFUSED_VISITOR_PAYLOAD_LONG;
    return im_client_may(im, ns->shard->index, &c->record);
}

static enum im_refusal content_rewrite_edit(struct wk_content *c, struct wk_api_call *a,
                                            struct wk_buf *out)
{
    (void)a;
    if (c->record.payload.n > WKIM_EDIT_BYTES_MAX)
        return IM_REFUSED_PAYLOAD_LONG;
    c->edit.payload = c->record.payload;
    im_update_encode(out, &c->edit);
    return IM_PERMITTED;
}

static bool content_show_reaction(struct wk_content *c, wkim_slice request)
{
    if (!content_show_update(c, &c->reaction, request))
        return false;
    content_begin_text(c, WK_LIT("____reaction"), c->reaction.emoji);
    return content_end_text(c);
}

/* Its user takes a reaction back by its text, so that has to stay. */
static enum im_refusal content_rewrite_reaction(struct wk_content *c, struct wk_api_call *a,
                                                struct wk_buf *out)
{
    json_t *message = wk_json_load(c->record.payload, 0, NULL);
    wkim_slice text = WK_LIT("");
    const bool same =
        content_take(&text, message, "content") && wk_slice_eq(text, c->reaction.emoji);
    (void)a;

    json_decref(message);
    im_update_encode(out, &c->reaction);
    return same ? IM_PERMITTED : IM_REFUSED_REACTION_REWRITE;
}

/* ---- events of a stream ---------------------------------------------------------------------- */

/* What moderation sees: the snapshot's text if the payload has nothing else, or the payload. */
static wkim_slice *content_of_event(struct im_event *e)
{
    json_t *root = e->bits & IM_EVENT_SNAPSHOT_TEXT ? wk_json_load(e->payload, 0, NULL) : NULL;
    const bool final = json_object_size(root) == 1;

    json_decref(root);
    if (im_event_whole_snapshot(e).n)
        return &e->payload;
    return final ? &e->snapshot : e->bits & IM_EVENT_TEXT_WHOLE ? &e->delta : &e->payload;
}

static bool content_show_event(struct wk_content *c, wkim_slice request)
{
    if (im_event_decode(&c->event, request) != WKIM_OK)
        return false;
    c->record = (struct wk_record){ .channel_type = c->event.channel_type,
                                    .channel_id = c->event.channel_id,
                                    .from_uid = c->event.actor };
    content_begin_text(c, WK_LIT("____stream"), *content_of_event(&c->event));
    return content_end_text(c);
}

static enum im_refusal content_rewrite_event(struct wk_content *c, struct wk_api_call *a,
                                             struct wk_buf *out)
{
    json_t *message = wk_json_load(c->record.payload, 0, NULL);
    struct im_event *e = &c->event;
    wkim_slice *content = content_of_event(e), text = WK_LIT("");
    const bool valid = content_take(&text, message, "content") &&
                       (content != &e->payload || wk_slice_eq(text, e->payload));
    const bool final = content == &e->snapshot;
    struct wk_buf payload = WK_BUF_INIT;
    (void)a;

    wk_buf_printf(&payload, "%s{\"kind\":\"text\",\"text\":", final ? "{\"snapshot\":" : "");
    wk_json_quote(&payload, text, WK_JSON_PLAIN);
    wk_buf_bytes(&payload, "}}", final ? 2 : 1);
    e->payload = wk_buf_slice(&payload);
    *content = text;
    im_event_encode(out, e);
    out->oom |= payload.oom;
    wk_buf_fini(&payload);
    json_decref(message);
    return valid ? IM_PERMITTED : IM_REFUSED_EVENT_REWRITE;
}

/* ---- names, pictures and notices ------------------------------------------------------------- */

static bool content_show_profile(struct wk_content *c, wkim_slice request)
{
    const struct im_profile_change *change = &c->profile;
    const wkim_slice rest = wk_slice(request.p + c->at, request.n - c->at);

    if (im_profile_change_decode(&c->profile, rest) != WKIM_OK)
        return false;
    c->record = (struct wk_record){ .channel_type = change->key.type,
                                    .channel_id = change->key.id,
                                    .from_uid = change->actor };
    content_begin_text(c, WK_LIT("____profile"), change->to.name);
    wk_buf_printf(&c->shown, ",\"avatar\":");
    wk_json_quote(&c->shown, change->to.avatar, WK_JSON_PLAIN);
    wk_buf_printf(&c->shown, ",\"extra\":");
    wk_json_quote(&c->shown, change->to.extra, WK_JSON_PLAIN);
    return content_end_text(c);
}

static enum im_refusal content_rewrite_profile(struct wk_content *c, struct wk_api_call *a,
                                               struct wk_buf *out)
{
    json_t *message = wk_json_load(c->record.payload, 0, NULL);
    struct im_profile *to = &c->profile.to;

    (void)content_take(&to->avatar, message, "avatar");
    (void)content_take(&to->extra, message, "extra");
    const bool valid = content_take(&to->name, message, "content") && !im_profile_problem(to);
    if (a->call.op == IM_GROUP_CREATE && to->name.n)
        c->profile.fields |= WKIM_PROFILE_NAME;
    wk_buf_bytes(out, a->call.in->p, c->at);
    im_profile_change_encode(out, &c->profile);
    json_decref(message);
    return valid ? IM_PERMITTED : IM_REFUSED_PROFILE_REWRITE;
}

/* A send is charged by enforced_send.c, and an event by user_event.c. */
static const struct wk_way ways[] = {
    { IM_SEND, WK_ORDER_CHANNEL, .backend = true, .awaited = true, .show = content_show_send,
      .rewrite = content_rewrite_send },
    { IM_EDIT, WK_ORDER_CHANNEL, .awaited = true, .charged = true, .show = content_show_edit,
      .check = content_check_edit, .rewrite = content_rewrite_edit },
    { IM_REACT, WK_ORDER_NONE, .awaited = true, .charged = true, .show = content_show_reaction,
      .rewrite = content_rewrite_reaction },
    { IM_EVENT, WK_ORDER_SENDER, .show = content_show_event, .rewrite = content_rewrite_event },
    { IM_PROFILE_SET, WK_ORDER_NONE, .awaited = true, .charged = true, .show = content_show_profile,
      .rewrite = content_rewrite_profile },
};

const struct wk_way *wk_way_of(uint16_t op)
{
    const struct wk_way *way = ways;

    while (way->op != op && way + 1 < ways + sizeof(ways) / sizeof(ways[0]))
        way++;
    WK_ASSERT(way->op == op);
    return way;
}
