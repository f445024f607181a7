/* The quota class of a uid, a SEND and a channel, and the permissions that visitors lack. */
#include "im/internal.h"
#include "im/client.h"

uint32_t im_uid_classes(const struct im *im)
{
    return im->opt.token_auth && im->opt.visitor_suffix.n ? WK_UID_CLASSES : 1;
}

bool im_is_visitor(const struct im *im, wkim_slice uid)
{
    return im_uid_classes(im) > 1 && wk_slice_ends_with(uid, im->opt.visitor_suffix);
}

const struct wk_quota *im_quota_of(const struct im *im, wkim_slice uid)
{
    return &im->opt.quotas[im_is_visitor(im, uid) ? WK_CLASS_VISITOR : WK_CLASS_USER];
}

const struct wk_quota *im_quota_of_send(const struct im *im, const struct im_send_head *h,
                                        const struct wk_record *r)
{
    return h->bits & IM_SEND_API ? &im->opt.quotas[WK_CLASS_BACKEND] : im_quota_of(im, r->from_uid);
}

bool im_open_type(uint8_t type)
{
    return type == WKIM_CHANNEL_CUSTOMER_SERVICE || type == WKIM_CHANNEL_INFO ||
           type == WKIM_CHANNEL_VISITORS || type == WKIM_CHANNEL_AGENT;
}

bool im_open_to_users(const struct im *im, uint8_t type)
{
    return im_open_type(type) && !im->opt.clients.listed;
}

bool im_is_deleted(const struct im *im, uint8_t type, const struct wk_row_channel *row)
{
    return row->disband && !im_open_to_users(im, type);
}

bool im_type_is_offered(const struct im *im, uint8_t type)
{
    return !im->opt.clients.listed || im->opt.clients.types[type];
}

wkim_slice im_addressee(const wkim_channel_id *id, wkim_slice from)
{
    if (id->channel_type == WKIM_CHANNEL_PERSON || id->channel_type == WKIM_CHANNEL_AGENT)
        return wkim_channel_id_peer(id, from);
    return id->n_uids && !wk_slice_eq(id->uids[0], from) ? id->uids[0] : wk_slice(NULL, 0);
}

/* All messages of a channel have one class, whoever wrote them, so that its webhooks stay in order.
 * The class is not stored: the leader decides. */
enum wk_class im_class_of_channel(const struct im *im, uint8_t type, const wkim_channel_id *id)
{
    bool open = im_uid_classes(im) > 1 && im_open_type(type);

    for (uint8_t i = 0; i < id->n_uids; i++)
        open |= im_is_visitor(im, id->uids[i]);
    return open ? WK_CLASS_VISITOR : WK_CLASS_USER;
}

/* Events find their message by client_msg_no. A visitor could copy another sender's number and take
 * over its events, so a visitor's number counts only while no user has it. */
bool im_owns_msgno(const struct im *im, wkim_slice uid)
{
    return !im_is_visitor(im, uid);
}

/* Visitors could pile up any number of expired rows for each read to skip. */
bool im_may_expire(const struct im *im, wkim_slice uid)
{
    return !im_is_visitor(im, uid);
}
