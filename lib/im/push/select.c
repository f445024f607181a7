/* IM_PUSH_SELECT: reads the message and its recipients, asks their slots, and drops those who have
 * answered, left or are denied.  That comes last, as it costs reads and few get so far. */
#include "im/push/push.h"
#include "base/json.h"
#include "cluster/scatter.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/deliver/deliver.h"
#include "im/event/event.h"
#include "im/message/audience.h"
#include "im/parent.h"
#include "im/profile.h"
#include "im/push/narrow.h"
#include "im/told/told.h"
#include "proto/content.h"

#define TITLE_BYTES_MAX 400
#define SHARD_DEVICES_MAX 16
#define SHARD_MEMBERS_MAX 128 /* more are gone through on a reader thread */

struct selection {
    struct im_slot *is;
    struct wk_call *call;
    struct wk_store *store;
    struct im_push_select_row row;
    struct im_push_select request;
    /* The next three are those of the parent if the message is in a thread. */
    struct wk_channel_key chat;
    wkim_channel_id id;
    struct wk_row_channel channel;
    struct wk_thread_id thread;
    bool in_thread;
    uint64_t root_seq;
    struct wk_buf record;
    struct wk_record message; /* borrows from record */
    bool group;               /* false: the id names all recipients */
    struct im_audience *audience;
    const struct im_members *subscribers; /* from the data source, or NULL */
    struct im_narrowing *narrowing;       /* NULL: every member is a candidate */
    struct im_members *mentioned;
    struct im_members *visibles; /* NULL: the message is for all recipients */
    struct wk_buf title;         /* the payload's push.title, if it is trusted */
    struct wk_buf names;         /* the JSON members that each device gets */
    struct wk_scatter *filters, *sender;
    bool filtered, any_failed, any_device;
    bool newest;             /* the channel has no later message */
    struct wk_buf undecided; /* (str im_push_target)* */
    bool *failed;            /* by slot: it was not reached, or could not answer */
    bool unanswered[];       /* by slot: im_window_unanswered */
};

static void select_end(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;
    (void)is;

    im_audience_free(s->audience);
    im_narrowing_free(s->narrowing);
    im_members_unref(s->mentioned);
    im_members_unref(s->visibles);
    wk_scatter_free(s->filters);
    wk_scatter_free(s->sender);
    wk_buf_fini(&s->names);
    wk_buf_fini(&s->record);
    wk_buf_fini(&s->title);
    wk_buf_fini(&s->undecided);
    wk_free(s);
    wk_call_finish(c);
}

/* ---- the candidates: on a reader thread, or on the shard from memory ------------------------- */

/* WKIM_ENOTFOUND: nobody is to be notified of it any more. */
static int select_check_message(struct selection *s)
{
    const struct im_push_select *r = &s->request;
    const uint64_t now_ms = im_wall_ms(s->is->im);

    if (wk_record_decode(&s->message, wk_buf_slice(&s->record)) != WKIM_OK ||
        s->message.revoker.n || im_expired(s->is->im->opt.clock, &s->message, now_ms) ||
        s->message.timestamp_ms + s->is->im->opt.push_max_age_ms < now_ms ||
        (s->in_thread ? s->root_seq : r->seq) < s->channel.retained_from)
        return WKIM_ENOTFOUND;
    return WKIM_OK;
}

/* *out stays NULL if there is no array. */
static int select_read_uids(const struct selection *s, wkim_slice uids, size_t max, bool numbers,
                            struct im_members **out)
{
    struct wk_buf list = WK_BUF_INIT;

    (void)wk_content_uids(&list, uids, max, numbers);
    int rc = list.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && uids.n)
        rc = im_members_build(out, wk_slot_cluster(s->is->slot), wk_buf_slice(&list));
    wk_buf_fini(&list);
    return rc;
}

/* The SDKs take JSON that is refused here, so such a payload may hide itself from anybody. */
static bool select_may_be_hidden(wkim_slice payload)
{
    const wkim_slice name = WK_LIT("\"visibles\"");

    return payload.n && memmem(payload.p, payload.n, name.p, name.n);
}

static int select_read_title(struct selection *s, const json_t *payload)
{
    const json_t *title = json_object_get(json_object_get(payload, "push"), "title");
    const wkim_slice text = wk_slice(json_string_value(title), json_string_length(title));
    size_t n = text.n < TITLE_BYTES_MAX ? text.n : TITLE_BYTES_MAX;

    while (n && n < text.n && (text.p[n] & 0xc0) == 0x80)
        n--;
    wk_buf_bytes(&s->title, text.p, n);
    return s->title.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int select_read_payload(struct selection *s)
{
    json_t *payload = wk_json_load(s->message.payload, 0, NULL);

    if (!payload)
        return select_may_be_hidden(s->message.payload) ? WKIM_ENOTFOUND : WKIM_OK;
    const struct wk_addressing to = wk_content_addressing(s->message.payload, true);
    const size_t names = s->is->im->opt.clients.self_service ? WK_MENTIONS_MAX : SIZE_MAX;
    int rc = select_read_uids(s, to.uids, names, true, &s->mentioned);
    if (rc == WKIM_OK)
        rc = select_read_uids(s, to.visibles, SIZE_MAX, false, &s->visibles);
    if (rc == WKIM_OK)
        rc = select_read_title(s, payload);
    json_decref(payload);
    return rc;
}

static bool select_reaches(const struct selection *s, uint32_t slot)
{
    return im_told_reaches(s->is->im, slot);
}

static void select_begin_filter(const struct selection *s, uint32_t slot, struct wk_buf *filter)
{
    const struct im_push_filter head = { .key = s->chat,
                                         .seq = s->in_thread ? IM_SEQ_UNNUMBERED : s->request.seq,
                                         .listed = im_audience_is_listed(s->audience, &s->channel),
                                         .badge = s->is->im->opt.push_badge };

    im_push_filter_at_encode(filter,
                             &(struct im_push_filter_at){ .stored_ms = s->message.timestamp_ms,
                                                          .answered = !s->unanswered[slot] });
    im_push_filter_encode(filter, &head);
    im_push_candidate_encode(filter, &(struct im_push_candidate){ .sender = s->message.from_uid });
}

/* Whether uid is told, as far as the message and these facts go. */
static bool select_is_told(const struct selection *s, wkim_slice uid, const struct im_recipient *r)
{
    const struct im_told_message m = {
        .seq = s->in_thread ? s->root_seq : s->request.seq,
        .is_own = wk_slice_eq(uid, s->message.from_uid),
        .is_for_others = s->visibles && !im_members_has(s->visibles, uid),
    };

    /* Positions in the parent say only whether the user sees the root. */
    const struct im_recipient access = { .denied = r->denied, .first_seq = r->first_seq };

    return im_is_told(IM_OUTLET_PUSH, s->in_thread ? &access : r, &m);
}

/* The candidates are gone through twice if a slot fails: then its own are left undecided. */
static void select_add(struct selection *s, wkim_slice uid, wkim_slice device_id, uint64_t join_seq)
{
    if (!uid.n || !select_is_told(s, uid, &(struct im_recipient){ .join_seq = join_seq }))
        return;
    const uint32_t slot = wk_cluster_slot_of(wk_slot_cluster(s->is->slot), uid);
    if (s->filtered) {
        if (s->failed[slot])
            im_push_target_add(&s->undecided,
                               &(struct im_push_target){ .uid = uid, .device_id = device_id });
        return;
    }
    if (!wk_scatter_answer(s->filters, slot) && (s->failed[slot] || !select_reaches(s, slot))) {
        s->failed[slot] = s->any_failed = true;
        return;
    }
    const struct im_push_candidate candidate = {
        .uid = uid,
        .device_id = device_id,
        .mentioned = s->mentioned && im_members_has(s->mentioned, uid),
    };
    struct wk_buf *filter = wk_scatter_request(s->filters, slot);

    if (!filter->n)
        select_begin_filter(s, slot, filter);
    im_push_candidate_encode(filter, &candidate);
}

static bool select_id_names(const struct selection *s, wkim_slice uid)
{
    for (uint8_t i = 0; i < s->id.n_uids; i++) {
        if (wk_slice_eq(uid, s->id.uids[i]))
            return true;
    }
    return false;
}

static int select_add_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct selection *s = arg;

    if (!select_id_names(s, uid))
        select_add(s, uid, WK_LIT(""), row->join_seq);
    return WKIM_OK;
}

static int select_add_recipients(struct selection *s, const struct im_members *members)
{
    struct im_members_at at = { 0 };
    wkim_slice uid;

    for (uint8_t i = 0; i < s->id.n_uids; i++)
        select_add(s, s->id.uids[i], WK_LIT(""), 0);
    while (members && im_members_next(members, &at, &uid))
        (void)select_add_member(s, uid, &(struct wk_row_member){ 0 });
    if (members || !s->group)
        return WKIM_OK;
    return wk_member_scan(s->store, s->call->slot, &s->chat, WK_LIST_SUBSCRIBER, WK_LIT(""),
                          select_add_member, s);
}

static int select_add_candidates(struct selection *s, const struct im_members *stored)
{
    struct wk_cursor only = wk_cursor(s->request.only);
    struct im_push_target t;

    if (s->narrowing && !s->filtered) /* of a failed slot, any member may have a device */
        return select_add_recipients(s, im_narrowing_result(s->narrowing));
    if (!s->request.only.n)
        return select_add_recipients(s, s->subscribers ? s->subscribers : stored);
    while (im_push_target_decode(&t, wk_cursor_str(&only)) == WKIM_OK)
        select_add(s, t.uid, t.device_id, 0);
    return WKIM_OK;
}

/* stored: the channel's own subscribers, or NULL to read them. */
static int select_find_candidates(struct selection *s, const struct im_members *stored)
{
    int rc = select_check_message(s);

    if (rc == WKIM_OK)
        rc = im_audience_subscribers(s->audience, &s->subscribers);
    if (rc == WKIM_OK)
        rc = select_read_payload(s);
    return rc == WKIM_OK ? select_add_candidates(s, stored) : rc;
}

/* WKIM_ENOTFOUND: the thread has ended, or no longer has the message. */
static int select_read_root(struct selection *s)
{
    struct wk_row_channel thread;
    const int rc = im_channel_row_as_read(s->store, s->call->slot, &s->request.key, &thread);

    s->root_seq = thread.root_seq;
    if (rc == WKIM_OK && (!thread.root_seq || s->request.seq < thread.retained_from))
        return WKIM_ENOTFOUND;
    return rc;
}

static void select_read_candidates(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;
    const struct im_push_select *r = &s->request;
    int rc = im_push_optional(wk_channel_get(s->store, c->slot, &s->chat, &s->channel));

    if (rc == WKIM_OK && s->in_thread)
        rc = select_read_root(s);
    if (rc == WKIM_OK)
        rc = wk_message_get(s->store, c->slot, &r->key, r->seq, &s->record);
    if (rc == WKIM_OK)
        rc = select_find_candidates(s, NULL);
    if (rc == WKIM_OK)
        rc = im_events_show_answer(is, &s->record, &s->message);
    c->code = im_push_optional(rc);
}

static void select_read_narrowed(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;

    c->code = im_narrowing_read(s->narrowing);
    if (c->code == WKIM_OK && !im_narrowing_has_questions(s->narrowing))
        select_read_candidates(is, c);
}

/* Borrows the members from the data source or the channel.  NULL: they are not in memory. */
static const struct im_members *select_members_in_memory(const struct selection *s)
{
    const struct im_channel *ch = im_channel_peek(s->is, &s->chat);
    const struct im_members *members;

    if (im_audience_subscribers(s->audience, &members) != WKIM_OK)
        return NULL;
    return members || !ch || !s->group ? members : ch->lists[WK_LIST_SUBSCRIBER];
}

/* False: it takes a reader.  select_keep drops the members who joined after the message. */
static bool select_from_memory(struct selection *s)
{
    const struct im_channel *ch = im_channel_peek(s->is, &s->request.key);
    const struct im_members *members;
    struct wk_record copy;

    if (!ch || s->in_thread || wk_record_decode(&copy, s->row.record) != WKIM_OK ||
        copy.setting & WKIM_SETTING_STREAM ||
        !im_messages_are_unchanged(s->is->im, s->call->slot, s->row.id) ||
        im_audience_subscribers(s->audience, &members) != WKIM_OK)
        return false;
    if (!members && s->group)
        members = ch->lists[WK_LIST_SUBSCRIBER];
    if (members ? members->n > SHARD_MEMBERS_MAX : s->group)
        return false;
    s->channel = ch->row;
    wk_buf_bytes(&s->record, s->row.record.p, s->row.record.n);
    s->call->code =
        s->record.oom ? WKIM_ENOMEM : im_push_optional(select_find_candidates(s, members));
    return true;
}

/* ---- the answer: on a reader thread, or as a small read, which may be repeated --------------- */

static uint32_t select_sender_slot(const struct selection *s)
{
    return wk_cluster_slot_of(wk_slot_cluster(s->is->slot), s->message.from_uid);
}

/* A device's title replaces that of the payload. */
static int select_read_names(struct selection *s)
{
    struct im_profile sender = { .flags = 0 }, group = { .flags = 0 };
    struct wk_buf row = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (s->sender && wk_scatter_code(s->sender) == WKIM_OK)
        (void)im_profile_take(&sender, wk_scatter_answer(s->sender, select_sender_slot(s)));
    if (s->group && !s->title.n)
        rc = im_profile_get(s->store, s->call->slot, &s->chat, &row, &group);
    const wkim_slice name = group.name.n ? group.name : sender.name;
    if (name.n || s->is->im->opt.clients.plain_content) {
        wk_buf_printf(&s->names, ",\"title\":");
        wk_json_string(&s->names, name.n ? name : wk_buf_slice(&s->title));
    }
    if (group.name.n && sender.name.n) {
        wk_buf_printf(&s->names, ",\"sender_name\":");
        wk_json_string(&s->names, sender.name);
    }
    wk_buf_fini(&row);
    return s->names.oom ? WKIM_ENOMEM : rc;
}

static int select_put(struct selection *s, struct im_push_target t)
{
    struct wk_buf json = WK_BUF_INIT;

    if (s->names.n) {
        wk_buf_bytes(&json, t.json.p, t.json.n - 1);
        wk_buf_bytes(&json, s->names.p, s->names.n);
        wk_buf_u8(&json, '}');
        t.json = wk_buf_slice(&json);
    }
    im_push_target_add(&s->call->out, &t);
    s->call->number[0]++;
    const int rc = json.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&json);
    return rc;
}

static int select_keep(struct selection *s, wkim_slice target)
{
    struct im_push_target t;
    struct im_recipient recipient = { 0 };
    int rc = im_push_target_decode(&t, target);

    if (rc == WKIM_OK && !t.json.n) {
        wk_buf_str(&s->undecided, target);
        return WKIM_OK;
    }
    /* Only a later send can have read it. */
    if (rc == WKIM_OK)
        rc = im_audience_recipient(s->audience, &s->channel, t.uid, !s->newest, &recipient);
    return rc == WKIM_OK && select_is_told(s, t.uid, &recipient) ? select_put(s, t) : rc;
}

static struct wk_cursor select_targets_of(const struct selection *s, uint32_t slot)
{
    const struct wk_cursor *targets = wk_scatter_answer(s->filters, slot);

    return targets && !s->failed[slot] ? *targets : wk_cursor(WK_LIT(""));
}

static void select_read_answer(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;

    wk_buf_clear(&s->names);
    wk_buf_clear(&s->undecided);
    c->code = s->any_device ? select_read_names(s) : WKIM_OK;
    wk_buf_str(&c->out, wk_buf_slice(&s->record));
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(wk_slot_cluster(is->slot)); slot++) {
        struct wk_cursor targets = select_targets_of(s, slot);
        while (c->code == WKIM_OK && wk_cursor_left(&targets))
            c->code = select_keep(s, wk_cursor_str(&targets));
    }
    if (c->code == WKIM_OK && s->any_failed)
        c->code = select_add_candidates(s, NULL);
    wk_buf_bytes(&c->out, s->undecided.p, s->undecided.n);
    c->number[1] = s->undecided.n;
    if (s->undecided.oom || c->out.oom)
        c->code = WKIM_ENOMEM;
    else if (s->undecided.n && c->op == IM_PUSH_SELECT)
        c->code = WKIM_EBUSY;
}

/* ---- on the shard ---------------------------------------------------------------------------- */

/* Groups are slow jobs, which leave a reader to the clients. */
static void select_read(struct selection *s, im_read_fn run, im_read_fn after)
{
    const struct im_channel *ch = im_channel_peek(s->is, &s->request.key);
    const bool few =
        s->filtered && !s->any_failed && wk_scatter_sum(s->filters) <= SHARD_DEVICES_MAX;

    s->newest = ch && ch->last_seq == s->request.seq;
    const enum wk_call_result result =
        few ? im_read_small(s->is, s->call, WK_LIT(""), run, after)
            : (s->group ? im_read_slowly : im_read_then)(s->is, s->call, run, after);
    if (result == WK_CALL_DONE)
        select_end(s->is, s->call);
}

static void select_sender_known(struct wk_scatter *sender)
{
    select_read(wk_scatter_user(sender), select_read_answer, select_end);
}

/* A notification does not wait for the sender's slot to come back: it goes without the name. */
static void select_ask_sender(struct selection *s)
{
    const uint32_t slot = select_sender_slot(s);
    struct wk_slot *own = s->is->slot;

    if (s->title.n || !s->message.from_uid.n || s->failed[slot] || !select_reaches(s, slot) ||
        wk_scatter_new(&s->sender, wk_slot_cluster(own), wk_slot_shard(own)) != WKIM_OK) {
        select_read(s, select_read_answer, select_end);
        return;
    }
    struct wk_buf *request = wk_scatter_request(s->sender, slot);
    im_profiles_encode(request, &(struct im_profiles){ .reader = WK_LIT("") });
    im_channel_key_encode(request, WKIM_CHANNEL_PERSON, s->message.from_uid);
    wk_scatter_send(s->sender, IM_PROFILES, select_sender_known, s);
}

static bool select_has_device(struct wk_cursor targets)
{
    struct im_push_target t;

    while (im_push_target_decode(&t, wk_cursor_str(&targets)) == WKIM_OK) {
        if (t.json.n)
            return true;
    }
    return false;
}

static void select_filtered(struct wk_scatter *filters)
{
    struct selection *s = wk_scatter_user(filters);

    s->filtered = true;
    for (uint32_t slot = 0; slot < s->is->im->n_owners; slot++) {
        s->failed[slot] |= wk_scatter_code_of(filters, slot) != WKIM_OK;
        s->any_failed |= s->failed[slot];
        s->any_device |= select_has_device(select_targets_of(s, slot));
    }
    if (s->any_failed || s->any_device) {
        select_ask_sender(s);
        return;
    }
    if (wk_scatter_sum(filters))
        select_read_answer(s->is, s->call); /* all are undecided, so it reads nothing */
    select_end(s->is, s->call);
}

static void select_ask(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;

    /* An edit does not record whether a client made it. */
    if (is->im->opt.clients.plain_content && s->title.n &&
        (s->message.client_seq || s->message.version) &&
        !im_is_system(is->im, wk_slot_shard(is->slot)->index, s->message.from_uid))
        wk_buf_clear(&s->title);
    if (c->code == WKIM_OK)
        wk_scatter_send(s->filters, IM_PUSH_FILTER_AT, select_filtered, s);
    else
        select_end(is, c);
}

static void select_slots_answered(struct wk_scatter *questions);

static void select_narrowed(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark;

    if (im_narrowing_has_questions(s->narrowing) && c->code == WKIM_OK) {
        im_narrowing_ask(s->narrowing, select_slots_answered, s);
        return;
    }
    im_narrowing_keep(s->narrowing);
    select_ask(is, c);
}

static void select_slots_answered(struct wk_scatter *questions)
{
    select_read(wk_scatter_user(questions), select_read_narrowed, select_narrowed);
}

/* False: every member is a candidate. */
static bool select_narrow(struct selection *s)
{
    const struct im_members *members = s->request.only.n ? NULL : select_members_in_memory(s);

    if (!members || !im_narrowing_pays(s->is->im, members))
        return false;
    for (uint32_t slot = 0; slot < s->is->im->n_owners; slot++)
        s->failed[slot] = !select_reaches(s, slot);
    s->narrowing = im_narrowing_new(s->is, s->chat, members, s->failed);
    if (!s->narrowing)
        return false;
    im_narrowing_ask(s->narrowing, select_slots_answered, s);
    return true;
}

static void select_begin(struct im_slot *is, struct wk_call *c)
{
    c->stage = 0;
    if (c->code != WKIM_OK)
        select_end(is, c);
    else if (select_from_memory(c->mark))
        select_ask(is, c);
    else if (!select_narrow(c->mark))
        select_read(c->mark, select_read_candidates, select_ask);
}

enum wk_call_result im_push_select_handle(struct im_slot *is, struct wk_call *c)
{
    struct selection *s = c->mark = wk_calloc(1, sizeof(*s) + (size_t)2 * is->im->n_owners);
    struct im_push_select_row row = { .select = wk_blob_slice(c->in) };

    c->number[0] = c->number[1] = 0;
    c->code = s ? WKIM_OK : WKIM_ENOMEM;
    if (c->code == WKIM_OK && c->op == IM_PUSH_SELECT_ROW)
        c->code = im_push_select_row_decode(&row, row.select);
    if (c->code == WKIM_OK)
        c->code = im_push_select_decode(&s->request, row.select);
    if (c->code == WKIM_OK)
        c->code = wk_scatter_new(&s->filters, wk_slot_cluster(is->slot), wk_slot_shard(is->slot));
    if (c->code != WKIM_OK) {
        wk_free(s);
        return WK_CALL_DONE;
    }
    s->is = is;
    s->call = c;
    s->row = row;
    s->store = wk_slot_store(is->slot);
    s->chat = im_parent_key(&s->request.key, &s->thread);
    s->in_thread = s->chat.type != s->request.key.type;
    s->id = im_key_id(&s->chat);
    s->group = s->chat.type != WKIM_CHANNEL_PERSON;
    s->failed = s->unanswered + is->im->n_owners;
    if (row.id)
        im_window_unanswered(is, row.id, s->unanswered);
    c->stage = IM_PUSH_ASKS_SOURCE;
    const int rc = im_audience_start(&s->audience, is, c, &s->chat, select_begin);
    if (rc != WKIM_OK) {
        c->code = rc;
        select_end(is, c);
    }
    return WK_CALL_PENDING;
}
