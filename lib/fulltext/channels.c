/* The channels that a search covers. */
#include "fulltext/internal.h"

#include <stdlib.h>

#include "base/level.h"
#include "node/node.h"
#include "proto/id.h"

struct ft_channel ft_channel_of(const struct wk_fulltext *f, wkim_slice stored_id, uint8_t type)
{
    return (struct ft_channel){ .id = stored_id,
                                .key = ft_channel_key(stored_id, type),
                                .slot = im_channel_slot(f->node->cluster, type, stored_id),
                                .type = type };
}

int ft_channel_append(struct ft_query *q, struct ft_channel channel)
{
    channel.id.p = wk_arena_dup(&q->arena, channel.id.p, channel.id.n);
    wk_buf_bytes(&q->channel_memory, &channel, sizeof(channel));
    q->channels = (void *)q->channel_memory.p;
    q->n_channels = q->channel_memory.n / sizeof(channel);
    return channel.id.p && !q->channel_memory.oom ? WKIM_OK : WKIM_ENOMEM;
}

static int channels_compare(const void *a, const void *b)
{
    const struct ft_channel *x = a, *y = b;

    return (x->key > y->key) - (x->key < y->key);
}

static void channels_sort(struct ft_query *q)
{
    if (q->n_channels)
        qsort(q->channels, q->n_channels, sizeof(*q->channels), channels_compare);
}

struct ft_channel *ft_channel_find(const struct ft_query *q, int64_t key)
{
    const struct ft_channel wanted = { .key = key };

    return q->n_channels
               ? bsearch(&wanted, q->channels, q->n_channels, sizeof(wanted), channels_compare)
               : NULL;
}

static int channels_add_typed(struct ft_query *q, wkim_slice name, uint8_t type)
{
    struct wk_buf id = WK_BUF_INIT;

    wk_channel_id_put(&id, type, name, q->uid, false);
    struct ft_channel c = ft_channel_of(q->owner, wk_buf_slice(&id), type);
    if (!q->uid.n)
        c.name = name;
    const int rc = id.oom ? WKIM_ENOMEM : ft_channel_append(q, c);
    wk_buf_fini(&id);
    return rc;
}

/* Without a type, the name may also be that of a pair, which is stored under another id. */
static int channels_add_named(struct ft_query *q, wkim_slice name, int64_t type)
{
    int rc = name.n ? channels_add_typed(q, name, (uint8_t)type) : WKIM_OK;

    if (rc == WKIM_OK && name.n && !type)
        rc = channels_add_typed(q, name, WKIM_CHANNEL_PERSON);
    return rc;
}

static bool channels_has(const struct ft_query *set, const struct ft_channel *c)
{
    return ft_channel_find(set, c->key) || ft_channel_find(set, c->key & ~(int64_t)UINT8_MAX);
}

/* Whether the channel passes channel_id and channel_type. */
static bool channels_is_wanted(const struct ft_query *q, const struct ft_channel *c)
{
    const wkim_slice only = wk_json_member(q->request, "channel_id");
    const int64_t type = ft_number(q->request, "channel_type");
    wkim_channel_id id, pair;

    if (type && c->type && type != c->type)
        return false;
    if (!only.n || wk_slice_eq(only, c->id))
        return true;
    wkim_channel_id_read(&id, c->type, c->id);
    wkim_channel_id_read(&pair, c->type, only);
    return wk_slice_eq(only, wkim_channel_id_peer(&id, q->uid)) ||
           (c->type == WKIM_CHANNEL_PERSON && pair.n_uids &&
            wk_slice_eq(pair.uids[0], id.uids[1]) && wk_slice_eq(pair.uids[1], id.uids[0]));
}

static int channels_ask_conversations(void *user, size_t i, wkim_queue *queue)
{
    const struct ft_query *q = user;

    return wkim_conversation_channels(q->owner->node, q->uid, queue, i);
}

static int channels_on_conversations(void *user, size_t call, const wkim_reply *reply)
{
    struct ft_query *q = user;
    int rc = wkim_reply_code(reply);

    (void)call;
    for (size_t i = 0; rc == WKIM_OK && i < wkim_reply_count(reply); i++) {
        const wkim_channel_name *name = wkim_reply_channel(reply, i);
        struct ft_channel c = ft_channel_of(q->owner, name->stored_id, name->channel_type);

        c.cleared_seq = name->deleted_to_seq;
        if (channels_is_wanted(q, &c))
            rc = ft_channel_append(q, c);
    }
    /* Large groups and info channels are readable without a conversation. */
    const int64_t type = ft_number(q->request, "channel_type");
    if (rc == WKIM_OK && !q->n_channels && type > WKIM_CHANNEL_PERSON)
        rc = channels_add_named(q, wk_json_member(q->request, "channel_id"), type);
    return rc;
}

int ft_find_channels(struct ft_query *q)
{
    const wkim_slice only = wk_json_member(q->request, "channel_id");
    const size_t n_listed = json_array_size(q->listed);
    struct ft_query filter = { .owner = q->owner, .uid = q->uid }; /* a user's `channels` */
    size_t kept = 0;
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < n_listed; i++) {
        const json_t *item = json_array_get(q->listed, i);

        rc = channels_add_named(q->uid.n ? &filter : q, wk_json_member(item, "channelId"),
                                ft_number(item, "channelType"));
    }
    if (rc == WKIM_OK && q->uid.n)
        rc = ft_calls(q->owner, 1, channels_ask_conversations, channels_on_conversations, q,
                      q->deadline_ms);
    else if (rc == WKIM_OK && !n_listed)
        rc = channels_add_named(q, only, ft_number(q->request, "channel_type"));
    channels_sort(&filter);
    for (size_t i = 0; rc == WKIM_OK && i < q->n_channels; i++)
        if (q->uid.n ? !n_listed || channels_has(&filter, &q->channels[i])
                     : channels_is_wanted(q, &q->channels[i]))
            q->channels[kept++] = q->channels[i];
    q->n_channels = kept;
    channels_sort(q);
    ft_query_fini(&filter);
    return rc;
}
