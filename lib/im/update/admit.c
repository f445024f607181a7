/* On the leader, before the log: permission, then the sequence number of the message. */
#include "im/update/update.h"
#include "im/access_requests.h"
#include "im/actor.h"
#include "im/files/file_links.h"
#include "im/channel/channel.h"
#include "im/channel/mention.h"
#include "im/channel/pins.h"
#include "im/channel/revision.h"
#include "im/deliver/deliver.h"
#include "im/event/event.h"
#include "im/message/check.h"
#include "im/message/gate.h"
#include "im/history_requests.h"
#include "im/parent.h"
#include "im/relation.h"
#include "im/update/spelling.h"

static bool admit_replaces(uint16_t op)
{
    return op == IM_EDIT || op == IM_REVOKE;
}

/* A refusal of the gate has its own cause. */
static void admit_refuse(struct wk_call *c, int result)
{
    im_update_result(c, result == WKIM_EDENIED && !c->cause ? IM_UPDATE_NO_ACCESS : result);
    wk_call_finish(c);
}

static void admit_read_done(struct im_slot *is, struct wk_call *c)
{
    struct im_update_view *view = c->mark;
    (void)is;

    im_members_unref(view->from_source);
    wk_free(view);
    wk_call_finish(c);
}

/* Here and below, WKIM_OK means that the call has been taken. */
static int admit_read(struct im_slot *is, struct wk_call *c, uint64_t first_seq,
                      struct im_members *from_source, bool open)
{
    struct im_update_view *view = c->mark = wk_malloc(sizeof(*view));

    if (!view)
        return WKIM_ENOMEM;
    *view = (struct im_update_view){ first_seq, from_source ? im_members_ref(from_source) : NULL,
                                     open };
    if (im_read_small(is, c, WK_LIT(""), im_update_read, admit_read_done) == WK_CALL_DONE)
        admit_read_done(is, c);
    return WKIM_OK;
}

/* A call that `waiting` needs the answer of. */
struct lookup {
    struct wk_call call;
    struct wk_call *waiting;
    struct im_slot *is;
    struct im_update u;
    uint64_t first_seq;
    bool repeats; /* the user has this reaction already */
    struct wk_buf stale_pins;
    struct im_pins other_pins;
    uint8_t users_asked; /* of a direct chat, how far they have hidden it */
    uint64_t hidden_seq; /* the least of their answers */
};

/* Frees l. */
static void admit_end(struct lookup *l, int result)
{
    struct wk_buf in = WK_BUF_INIT;

    if (result == WKIM_OK) {
        im_mentions_expect(l->is, l->u.payload);
        im_update_encode(&in, &l->u);
        im_propose_next(l->is, l->waiting, l->waiting->op, &in);
    } else {
        admit_refuse(l->waiting, result);
    }
    wk_call_fini(&l->call);
    wk_buf_fini(&l->stale_pins);
    wk_free(l);
}

/* A silenced admin has the rights of an author only. */
static void admit_got_actor(struct wk_call *c)
{
    const int rc = im_actor_verdict(c);

    admit_end(WK_CONTAINER(c, struct lookup, call), rc == WKIM_EDENIED ? IM_UPDATE_NOT_AUTHOR : rc);
}

/* False only if apply is sure to refuse the edit, or to answer it as a repeat. */
static bool admit_may_edit(const struct im_update *u, const struct wk_record *r)
{
    return wk_slice_eq(r->from_uid, u->uid) && !r->revoker.n &&
           !(r->setting & WKIM_SETTING_STREAM) && r->version <= u->version &&
           !im_update_is_late(u, r);
}

static int admit_pass_gate(const struct lookup *l, size_t bytes)
{
    const struct im_content content = { .uid = l->u.uid, .size = bytes, .copy_bytes = bytes };
    const int rc = im_gate_admit(l->is, l->waiting, &l->u.key, &content);

    im_channel_trim(l->is);
    return rc;
}

/* Whether a reaction puts a user's text before a room.  An emoji is no text: viewers can like a
 * message while they wait for their turn. */
static bool admit_adds_words(const struct lookup *l)
{
    const struct im_update *u = &l->u;

    return l->waiting->op == IM_REACT && u->key.type == WKIM_CHANNEL_LIVE &&
           u->flags & IM_UPDATE_AS_USER && u->flags & IM_UPDATE_ON &&
           im_spelling_is_words(u->emoji);
}

static void admit_find_reaction(struct im_slot *is, struct wk_call *c)
{
    struct lookup *l = c->mark;
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc =
        wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REACTION,
                   im_key_of_reaction(&k, &l->u.key, l->u.seq, l->u.emoji, l->u.uid), &row);

    wk_buf_fini(&row);
    l->repeats = rc == WKIM_OK;
    c->code = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static void admit_found_reaction(struct im_slot *is, struct wk_call *c)
{
    struct lookup *l = c->mark;
    (void)is;

    admit_end(l, c->code != WKIM_OK || l->repeats ? c->code : admit_pass_gate(l, l->u.emoji.n));
}

/* Takes l through the gate of a room, if it brings new text of a user's.  r is its message. */
static void admit_publish(struct lookup *l, struct wk_record r)
{
    struct im_slot *is = l->is;
    struct wk_call *c = l->waiting;

    if (c->op == IM_EDIT && l->u.flags & IM_UPDATE_ENFORCE && admit_may_edit(&l->u, &r)) {
        r.payload = l->u.payload;
        admit_end(l, admit_pass_gate(l, im_copy_bytes(&r)));
    } else if (admit_adds_words(l) && !r.revoker.n) {
        c->mark = l;
        if (im_read_small(is, c, WK_LIT(""), admit_find_reaction, admit_found_reaction) ==
            WK_CALL_DONE)
            admit_found_reaction(is, c);
    } else {
        admit_end(l, WKIM_OK);
    }
}

/* Only the leader can say that a message has expired, and apply must not count such a pin. */
static void admit_find_stale_pins(struct im_slot *is, struct wk_call *c)
{
    struct lookup *l = c->mark;
    struct im_gaps g = { .is = is, .key = l->u.key, .now_ms = l->u.now_ms };
    struct wk_buf record = WK_BUF_INIT;
    struct im_pins pins;
    int rc = im_pins_get(is, &g.key, &pins);

    if (rc == WKIM_OK)
        rc = im_bounds_get(is, &g.key, &g.bounds);
    for (uint32_t i = 0; rc == WKIM_OK && i < pins.n; i++) {
        rc = im_pins_message(&g, pins.seq[i], &record);
        if (rc == WKIM_ENOTFOUND) {
            wk_buf_u64(&l->stale_pins, pins.seq[i]);
            rc = WKIM_OK;
        } else {
            (void)im_pins_add(&l->other_pins, pins.seq[i]);
        }
    }
    wk_buf_fini(&record);
    c->code = rc;
}

static void admit_end_pin(struct lookup *l, int result)
{
    l->u.stale_pins = wk_buf_slice(&l->stale_pins);
    admit_end(l, l->stale_pins.oom ? WKIM_ENOMEM : result);
}

static void admit_ask_hidden(struct lookup *l);

static void admit_got_hidden(struct wk_call *c)
{
    struct lookup *l = WK_CONTAINER(c, struct lookup, call);

    if (c->code != WKIM_OK) {
        admit_end(l, c->code);
        return;
    }
    if (c->number[0] < l->hidden_seq)
        l->hidden_seq = c->number[0];
    admit_ask_hidden(l);
}

/* A pin that both users of a direct chat have cleared is stale too: nobody can see or remove it.
 * That never happens in a group, whose next member sees all pins. */
static void admit_ask_hidden(struct lookup *l)
{
    const wkim_channel_id id = im_key_id(&l->u.key);
    struct wk_buf in = WK_BUF_INIT;

    if (l->users_asked == id.n_uids) {
        for (uint32_t i = 0; i < l->other_pins.n && l->other_pins.seq[i] <= l->hidden_seq; i++)
            wk_buf_u64(&l->stale_pins, l->other_pins.seq[i]);
        admit_end_pin(l, WKIM_OK);
        return;
    }
    const wkim_slice uid = id.uids[l->users_asked++];

    wk_call_fini(&l->call);
    im_conv_hidden_encode(&in, &(struct im_conv_hidden){ .uid = uid, .key = l->u.key });
    im_ask(l->is->im, wk_slot_shard(l->is->slot), &l->call, IM_CONV_HIDDEN,
           wk_cluster_slot_of(wk_slot_cluster(l->is->slot), uid), &in, admit_got_hidden);
}

static void admit_found_stale_pins(struct im_slot *is, struct wk_call *c)
{
    struct lookup *l = c->mark;
    const bool lacks_room = l->u.flags & IM_UPDATE_ON && l->other_pins.n == WKIM_PINS_MAX &&
                            !im_pins_has(&l->other_pins, l->u.seq);
    const bool is_direct = l->u.key.type == WKIM_CHANNEL_PERSON && im_key_id(&l->u.key).n_uids;
    (void)is;

    l->hidden_seq = UINT64_MAX;
    if (c->code == WKIM_OK && lacks_room && is_direct)
        admit_ask_hidden(l);
    else
        admit_end_pin(l, c->code);
}

static void admit_pin(struct lookup *l)
{
    struct im_slot *is = l->is;
    struct wk_call *c = l->waiting;

    c->mark = l;
    if (im_read_for_user(is, c, l->u.uid, false, admit_find_stale_pins, admit_found_stale_pins) ==
        WK_CALL_DONE)
        admit_found_stale_pins(is, c);
}

/* WKIM_OK: it has taken l. */
static int admit_found(struct lookup *l)
{
    struct wk_cursor records = wk_cursor(wk_buf_slice(&l->call.out));
    struct wk_record r;

    if (wk_record_decode(&r, wk_cursor_str(&records)) != WKIM_OK ||
        (r.message_seq < l->first_seq && l->waiting->op != IM_REVOKE))
        return IM_UPDATE_NOT_FOUND;
    /* An author may also recall from before a rejoin; an admin only what they can see. */
    if (r.message_seq < l->first_seq && !wk_slice_eq(r.from_uid, l->u.uid))
        return IM_UPDATE_NOT_AUTHOR;
    l->u.seq = r.message_seq;
    if (l->waiting->op == IM_REACTION_USERS) {
        l->waiting->number[0] = r.message_seq;
        wk_call_fini(&l->call);
        const int rc = admit_read(l->is, l->waiting, l->first_seq, NULL, false);
        if (rc == WKIM_OK)
            wk_free(l);
        return rc;
    }
    l->u.now_ms = im_wall_ms(l->is->im);
    if (l->waiting->op == IM_EDIT)
        l->u.time_in_doubt = im_files_doubt_time(l->is->im, l->u.payload, l->u.file_ids);
    if (l->waiting->op == IM_REACT)
        l->u.any_spelling = true;
    /* Otherwise the client_msg_no could be that of somebody else's stream. */
    if (l->waiting->op == IM_REVOKE && im_events_shared_name(l->is->im, &r).n)
        l->u.flags |= IM_UPDATE_PURGE_EVENTS;
    if (l->waiting->op == IM_REVOKE && l->u.flags & IM_UPDATE_ENFORCE &&
        !wk_slice_eq(r.from_uid, l->u.uid)) {
        wk_call_fini(&l->call);
        im_actor_ask(l->is->im, wk_slot_shard(l->is->slot), &l->call, l->u.uid, admit_got_actor);
    } else if (l->waiting->op == IM_PIN) {
        admit_pin(l);
    } else {
        admit_publish(l, r);
    }
    return WKIM_OK;
}

static void admit_answered(struct wk_call *c)
{
    struct lookup *l = WK_CONTAINER(c, struct lookup, call);
    const int rc = c->code == WKIM_OK ? admit_found(l) : c->code;

    if (rc != WKIM_OK)
        admit_end(l, rc);
}

/* In the chat with a blocked person, the call succeeds but the receipt stays where it is. */
static void admit_got_relation(void *user, int code, const uint8_t *relation)
{
    struct lookup *l = user;

    if (relation && *relation & IM_RELATION_BLOCKS)
        l->u.seq = 0;
    admit_end(l, code);
}

static void admit_receipt(struct lookup *l)
{
    const wkim_channel_id id = im_key_id(&l->u.key);
    struct wk_buf reader = WK_BUF_INIT;

    if (l->u.key.type == WKIM_CHANNEL_PERSON && !l->u.blocks_nobody &&
        im_relations_are_stored(l->is->im))
        wk_buf_str(&reader, l->u.uid);
    if (reader.n && !reader.oom)
        im_relations_ask(l->is->im, wk_slot_shard(l->is->slot), wkim_channel_id_peer(&id, l->u.uid),
                         wk_buf_slice(&reader), false, WK_LIT(""), admit_got_relation, l);
    else
        admit_end(l, reader.oom ? WKIM_ENOMEM : WKIM_OK);
    wk_buf_fini(&reader);
}

static int admit_run(struct im_slot *is, struct wk_call *c, const struct im_verdict *v)
{
    struct wk_buf in = WK_BUF_INIT;

    if ((c->op == IM_READ_MARK || c->op == IM_RECEIPTS) &&
        (v->open || v->members > WKIM_RECEIPT_MEMBERS_MAX))
        return IM_UPDATE_CHANNEL_LARGE;
    if (c->op == IM_UPDATES || c->op == IM_RECEIPTS || c->op == IM_REACTION_COUNTS)
        return admit_read(is, c, v->first_seq, v->from_source, v->open);
    struct lookup *l = wk_malloc(sizeof(*l));
    if (!l)
        return WKIM_ENOMEM;
    *l = (struct lookup){ .waiting = c, .is = is, .first_seq = v->first_seq };
    (void)im_update_decode(&l->u, wk_blob_slice(c->in));
    if (!admit_replaces(c->op))
        l->u.checked = 0;
    if (c->op == IM_PIN && !(l->u.flags & IM_UPDATE_ON))
        l->first_seq = v->pinned_from; /* whoever sees a pin can take it away */
    if (c->op != IM_READ_MARK) {
        const struct im_list id = { .n = 1, .array = &l->u.message_id };
        im_lookup_encode(&in, &(struct im_lookup){ .key = l->u.key, .ids = id });
        im_ask_within(is, c, &l->call, IM_MESSAGE_GET, &in, admit_answered);
        return WKIM_OK;
    }
    if (v->from_source && im_members_has(v->from_source, l->u.uid))
        l->u.flags |= IM_UPDATE_MEMBER;
    admit_receipt(l);
    return WKIM_OK;
}

static void admit_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                          size_t n)
{
    const int rc = v->code == WKIM_OK ? admit_run(is, c, v) : v->code;
    (void)n;

    if (rc != WKIM_OK)
        admit_refuse(c, c->op == IM_PIN && v->why == IM_REFUSED_ROLE ? IM_UPDATE_FORBIDDEN : rc);
}

/* A back-end acts for itself.  It may take text out of a disbanded group, but put none in. */
static int admit_backend(struct im_slot *is, uint16_t op, const struct im_update *u)
{
    struct wk_row_channel row = { 0 };
    struct wk_thread_id room;
    const struct wk_channel_key key = im_parent_key(&u->key, &room);
    const bool adds = op == IM_EDIT || (op == IM_PIN && u->flags & IM_UPDATE_ON);
    const int rc = adds ? im_channel_row(is, key.type, key.id, &row) : WKIM_OK;

    return im_is_deleted(is->im, key.type, &row) ? WKIM_EDENIED : rc;
}

static enum wkim_action admit_action(uint16_t op, const struct im_update *u)
{
    struct wk_thread_id room;

    if (op == IM_PIN && im_parent_key(&u->key, &room).type != WKIM_CHANNEL_PERSON)
        return IM_ACTION_PIN;
    return op == IM_EDIT || op == IM_REACT || op == IM_PIN ? WKIM_ACTION_UPDATE : WKIM_ACTION_READ;
}

enum wk_call_result im_update_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_update u;
    int rc = im_update_parse(&u, wk_blob_slice(c->in));

    if (rc == WKIM_OK && c->op != IM_REACTION_COUNTS && im_key_id(&u.key).command)
        rc = IM_UPDATE_NOT_UPDATABLE;
    if (rc != WKIM_OK) {
        im_update_result(c, rc);
        return WK_CALL_DONE;
    }
    if ((c->op == IM_REACTION_COUNTS && !(u.flags & IM_UPDATE_AS_USER)) ||
        (c->op == IM_UPDATES && u.include & IM_INCLUDE_FOR_VIEWERS) ||
        (c->op == IM_PIN && !(u.flags & IM_UPDATE_AS_USER)) ||
        (admit_replaces(c->op) && !(u.flags & IM_UPDATE_ENFORCE))) {
        admit_checked(is, c, &(struct im_verdict){ .code = admit_backend(is, c->op, &u) }, 1);
        return WK_CALL_PENDING;
    }
    const struct im_check check = { .uid = u.uid,
                                    .keys = wk_blob_slice(c->in),
                                    .n_keys = 1,
                                    .action = admit_action(c->op, &u),
                                    .hide_deleted = u.flags & IM_UPDATE_AS_USER,
                                    .asks_ban = c->op == IM_REVOKE || c->op == IM_READ_MARK ||
                                                c->op == IM_RECEIPTS,
                                    .checked = admit_replaces(c->op) ? 0 : u.checked,
                                    .then = admit_checked };
    return im_check_start(is, c, &check);
}
