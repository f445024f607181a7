/* The asking side of IM_RELATIONS; people/relations.c answers. */
#include "im/relation.h"

#include "cluster/scatter.h"
#include "im/internal.h"

struct asking {
    im_relations_fn *done;
    void *user;
    struct wk_buf slots; /* (u32)*: whom each item asks */
    size_t items_each;
    uint8_t relations[];
};

bool im_relations_are_stored(const struct im *im)
{
    return !im->opt.source.members;
}

static void relation_answered(struct wk_scatter *s)
{
    struct asking *a = wk_scatter_user(s);
    struct wk_cursor slots = wk_cursor(wk_buf_slice(&a->slots));
    int rc = a->slots.oom ? WKIM_ENOMEM : wk_scatter_code(s);

    for (size_t i = 0; rc == WKIM_OK && wk_cursor_left(&slots); i++) {
        struct wk_cursor *answer = wk_scatter_answer(s, wk_cursor_u32(&slots));

        a->relations[i / a->items_each] |= wk_cursor_u8(answer);
        rc = answer->bad ? WKIM_EPROTO : WKIM_OK;
    }
    wk_scatter_free(s);
    wk_buf_fini(&a->slots);
    a->done(a->user, rc, rc == WKIM_OK ? a->relations : NULL);
    wk_free(a);
}

static void relation_add(struct asking *a, struct wk_scatter *s, uint32_t slot, wkim_slice uid,
                         const struct im_relations_item *item)
{
    struct wk_buf *request = wk_scatter_request(s, slot);

    if (!request->n)
        im_relations_encode(request, &(struct im_relations){ .uid = uid });
    im_relations_item_encode(request, item);
    wk_buf_u32(&a->slots, slot);
}

struct im_admitted im_relations_admit(wkim_slice invited, const uint8_t *relations,
                                      struct wk_buf *admitted)
{
    struct im_admitted result = { 0 };

    for (struct wk_cursor uids = wk_cursor(invited); wk_cursor_left(&uids); relations++) {
        const wkim_slice uid = wk_cursor_str(&uids);

        if (uids.bad)
            break;
        if (!im_relation_admits(*relations))
            continue;
        wk_buf_str(admitted, uid);
        result.count++;
        result.strangers += !(*relations & IM_RELATION_WROTE);
    }
    return result;
}

void im_relations_ask(struct im *im, struct wk_shard *origin, wkim_slice uid, wkim_slice others,
                      bool with_chats, wkim_slice group, im_relations_fn *done, void *user)
{
    struct wk_cluster *cluster = im->opt.cluster;
    struct asking *a = wk_calloc(1, sizeof(*a) + others.n);
    struct wk_buf chat = WK_BUF_INIT;
    struct wk_scatter *s;

    if (!a || wk_scatter_new(&s, cluster, origin) != WKIM_OK) {
        wk_free(a);
        done(user, WKIM_ENOMEM, NULL);
        return;
    }
    *a = (struct asking){ .done = done, .user = user, .items_each = 1u + with_chats + !!group.n };
    for (struct wk_cursor c = wk_cursor(others); wk_cursor_left(&c) && !c.bad;) {
        struct im_relations_item item = { .other = wk_cursor_str(&c) };

        relation_add(a, s, wk_cluster_slot_of(cluster, item.other), uid, &item);
        item.chat = group;
        if (group.n)
            relation_add(a, s, im_channel_slot(cluster, WKIM_CHANNEL_GROUP, group), uid, &item);
        if (!with_chats)
            continue;
        wk_buf_clear(&chat);
        wk_channel_id_put(&chat, WKIM_CHANNEL_PERSON, item.other, uid, false);
        item.chat = wk_buf_slice(&chat);
        a->slots.oom |= chat.oom;
        relation_add(a, s, im_channel_slot(cluster, WKIM_CHANNEL_PERSON, item.chat), uid, &item);
    }
    wk_buf_fini(&chat);
    wk_scatter_send(s, IM_RELATIONS, relation_answered, a);
}
