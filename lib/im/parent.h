/* The channel whose members and rules a thread channel has (channel/thread_channels.h).
 * Any thread. */
#ifndef WK_IM_PARENT_H
#define WK_IM_PARENT_H
#include "im/im.h"
#include "proto/thread_id.h"

static inline bool im_is_thread(const struct wk_channel_key *key)
{
    return wk_is_thread(key->type, key->id);
}

static inline struct wk_channel_key im_thread_parent(const struct wk_thread_id *t)
{
    return (struct wk_channel_key){ t->parent_type, wk_thread_parent_id(t) };
}

/* Returns the parent of a thread, which borrows from *room, and any other channel itself. */
static inline struct wk_channel_key im_parent_key(const struct wk_channel_key *key,
                                                  struct wk_thread_id *room)
{
    return wk_thread_id_read(room, key->type, key->id) ? im_thread_parent(room) : *key;
}

/* Returns the id under which one of a pair knows their channel or a thread of it.  The result may
 * borrow from *room. */
static inline wkim_slice im_name_in_pair(const struct wk_channel_key *key, wkim_slice uid,
                                         struct wk_thread_name *room)
{
    wkim_channel_id id;

    if (key->type == WKIM_CHANNEL_THREAD)
        return wk_thread_name_for(room, key->type, key->id, uid);
    wkim_channel_id_read(&id, key->type, key->id);
    return wkim_channel_id_peer(&id, uid);
}

/* im_send_head.root_seq after a search that has not found the root. */
#define IM_ROOT_NONE UINT64_MAX
/* Sets im_send_head.root_seq in the request that h was decoded from. */
void im_send_set_root(struct wk_blob *request, const struct im_send_head *h, uint64_t root_seq);
/* Returns the id under which uid gets a reply in a direct chat.  `thread` is that of its head, and
 * the result borrows from it. */
wkim_slice im_send_thread_name(wkim_slice thread, wkim_slice uid);
#endif
