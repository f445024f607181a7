/* On the leader, before the log: permission, then the sequence number of the message. */
#include "im/update/update.h"
#include "im/channel/channel.h"
#include "im/deliver/deliver.h"
#include "im/message/message.h"
#include "im/history_requests.h"

int im_update_is_member(struct im_slot *is, struct im_channel *ch, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id id = im_key_id(&key);

    for (uint8_t i = 0; i < id.n_uids; i++) {
        if (wk_slice_eq(id.uids[i], uid))
            return 1;
    }
    const int rc = im_channel_look_up(is, ch, WK_LIST_SUBSCRIBER, uid);
    return rc ? rc : im_channel_look_up(is, ch, WK_LIST_SOURCE, uid);
}

static int admit_member(struct im_slot *is, struct im_channel *ch, wkim_slice uid)
{
    const int member = im_update_is_member(is, ch, uid);
    const int denied = ch->row.n_deny ? im_channel_look_up(is, ch, WK_LIST_DENY, uid) : 0;

    if (member < 0 || denied < 0)
        return member < 0 ? member : denied;
    return (member || ch->type == WKIM_CHANNEL_INFO) && !denied ? WKIM_OK : IM_UPDATE_NO_ACCESS;
}

static int admit_receipts(struct im_slot *is, struct im_channel *ch)
{
    struct im_members *from_source;
    const int rc = im_channel_list(is, ch, WK_LIST_SOURCE, &from_source);

    if (rc != WKIM_OK)
        return rc;
    return ch->row.n_subscribers > WKIM_RECEIPT_MEMBERS_MAX ||
                   from_source->n > WKIM_RECEIPT_MEMBERS_MAX
               ? IM_UPDATE_CHANNEL_LARGE
               : WKIM_OK;
}

static int admit_check(struct im_slot *is, uint16_t op, const struct im_update *u)
{
    const bool replaces = op == IM_EDIT || op == IM_REVOKE;
    struct im_channel *ch;
    int rc = im_channel_get(is, u->key.type, u->key.id, &ch);

    if (rc != WKIM_OK || op == IM_REACTION_COUNTS)
        return rc;
    if (im_key_id(&u->key).command)
        return IM_UPDATE_NOT_UPDATABLE;
    if (ch->row.disband && !im_open_type(ch->type))
        return IM_UPDATE_NO_ACCESS;
    if (replaces && !(u->flags & IM_UPDATE_ENFORCE))
        return WKIM_OK;
    rc = admit_member(is, ch, u->uid);
    if (rc == WKIM_OK && op == IM_REACT && !im_member_may_send(is, ch, u->uid))
        return IM_UPDATE_NO_ACCESS;
    return rc == WKIM_OK && (op == IM_READ_MARK || op == IM_RECEIPTS) ? admit_receipts(is, ch) : rc;
}

/* A call that `waiting` needs the answer of. */
struct lookup {
    struct wk_call call;
    struct wk_call *waiting;
    struct im_slot *is;
    struct im_update u;
};

static void admit_answered(struct wk_call *c);

/* op: IM_SEND_PEER for the other person's lists, or IM_MESSAGE_GET. */
static int admit_ask(struct im_slot *is, struct wk_call *c, const struct im_update *u, uint16_t op)
{
    struct wk_cluster *cluster = wk_slot_cluster(is->slot);
    const wkim_channel_id id = im_key_id(&u->key);
    struct wk_buf in = WK_BUF_INIT;

    if (op == IM_SEND_PEER) {
        const struct wk_record r = { .channel_type = u->key.type,
                                     .channel_id = u->key.id,
                                     .from_uid = u->uid };
        im_send_encode(&in, &(struct im_send_head){ 0 }, &r);
    } else {
        const struct im_lookup by_id = { .key = u->key, .ids = { 1, .array = &u->message_id } };
        im_lookup_encode(&in, &by_id);
    }
    struct lookup *l = wk_malloc(sizeof(*l));
    struct wk_blob *blob = l && !in.oom ? wk_blob_copy(in.p, in.n) : NULL;
    wk_buf_fini(&in);
    if (!blob) {
        wk_free(l);
        return WKIM_ENOMEM;
    }
    *l = (struct lookup){ .waiting = c, .is = is, .u = *u };
    wk_call_init(&l->call, op, blob, admit_answered);
    l->call.slot = op == IM_SEND_PEER
                       ? wk_cluster_slot_of(cluster, wkim_channel_id_peer(&id, u->uid))
                       : c->slot;
    l->call.origin = wk_slot_shard(is->slot);
    wk_call_send(cluster, &l->call);
    return WKIM_OK;
}

static int admit_found(struct lookup *l)
{
    struct wk_cursor records = wk_cursor(wk_buf_slice(&l->call.out));
    struct wk_buf in = WK_BUF_INIT;
    struct wk_record r;

    if (wk_record_decode(&r, wk_cursor_str(&records)) != WKIM_OK)
        return IM_UPDATE_NOT_FOUND;
    l->u.seq = r.message_seq;
    if (l->waiting->op == IM_REACTION_USERS) {
        l->waiting->number[0] = r.message_seq;
        return im_read(l->is, l->waiting, im_update_read) == WK_CALL_PENDING ? WKIM_OK
                                                                             : l->waiting->code;
    }
    l->u.now_ms = im_wall_ms(l->is->im);
    /* Otherwise the client_msg_no could be that of somebody else's stream. */
    if (r.setting & WKIM_SETTING_STREAM && im_owns_msgno(l->is->im, r.from_uid))
        l->u.flags |= IM_UPDATE_PURGE_EVENTS;
    im_update_encode(&in, &l->u);
    im_propose_next(l->is, l->waiting, l->waiting->op, &in);
    return WKIM_OK;
}

static void admit_answered(struct wk_call *c)
{
    struct lookup *l = WK_CONTAINER(c, struct lookup, call);
    int rc = c->code == WKIM_EDENIED ? IM_UPDATE_NO_ACCESS : c->code;

    if (rc == WKIM_OK)
        rc = c->op == IM_SEND_PEER ? admit_ask(l->is, l->waiting, &l->u, IM_MESSAGE_GET)
                                   : admit_found(l);
    if (rc != WKIM_OK) {
        im_update_result(l->waiting, rc);
        wk_call_finish(l->waiting);
    }
    wk_call_fini(c);
    wk_free(l);
}

enum wk_call_result im_update_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_update u;
    int rc = im_update_parse(&u, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = admit_check(is, c->op, &u);
    im_channel_trim(is);
    if (rc == WKIM_OK) {
        if (c->op == IM_READ_MARK)
            return WK_CALL_PROPOSE;
        if (c->op == IM_UPDATES || c->op == IM_RECEIPTS || c->op == IM_REACTION_COUNTS)
            return im_read(is, c, im_update_read);
        const bool peer = c->op == IM_REACT && u.key.type == WKIM_CHANNEL_PERSON;
        rc = admit_ask(is, c, &u, peer ? IM_SEND_PEER : IM_MESSAGE_GET);
    }
    if (rc == WKIM_OK)
        return WK_CALL_PENDING;
    im_update_result(c, rc);
    return WK_CALL_DONE;
}
