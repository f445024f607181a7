/* The id of a thread channel, as WuKongIM 3 has it: "t1/", the parent's type, "/", the root's
 * message id, "/", and the parent's id in URL-safe base64 without padding.
 *
 * A thread has exactly one spelling.  A channel of type 13 with any other id is an ordinary one.
 * In a direct chat, each user names the peer as the parent, and the stored id has the pair. */
#ifndef WK_PROTO_THREAD_ID_H
#define WK_PROTO_THREAD_ID_H
#include "base/slice.h"

#define WK_THREAD_ID_BYTES_MAX 1024
#define WK_THREAD_ROOTS_MAX 200 /* in one request for summaries */

/* An id taken apart. */
struct wk_thread_id {
    uint64_t root_id;
    uint8_t parent_type;
    size_t parent_bytes;
    uint8_t parent[WK_THREAD_ID_BYTES_MAX / 4 * 3];
};

/* Room for an id that is written. */
struct wk_thread_name {
    char text[WK_THREAD_ID_BYTES_MAX + 4]; /* The padding is written, and then cut off. */
};

bool wk_thread_id_parse(struct wk_thread_id *out, wkim_slice id);

/* Returns false if the channel is no thread. */
static inline bool wk_thread_id_read(struct wk_thread_id *out, uint8_t type, wkim_slice id)
{
    return type == WKIM_CHANNEL_THREAD && wk_thread_id_parse(out, id);
}

static inline bool wk_is_thread(uint8_t type, wkim_slice id)
{
    struct wk_thread_id thread;

    return wk_thread_id_read(&thread, type, id);
}

static inline wkim_slice wk_thread_parent_id(const struct wk_thread_id *t)
{
    return wk_slice(t->parent, t->parent_bytes);
}

static inline bool wk_type_has_threads(uint8_t type)
{
    return type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_GROUP ||
           type == WKIM_CHANNEL_AGENT_GROUP;
}

/* Returns the message id that the text spells in plain decimals, or 0 for any other text. */
uint64_t wk_thread_root_read(wkim_slice text);

/* Returns the id, which borrows from *out.  It is empty if it would be too long. */
wkim_slice wk_thread_id_write(struct wk_thread_name *out, uint8_t parent_type, wkim_slice parent_id,
                              uint64_t root_id);

/* The rest is defined in id.c, which takes the parent's id apart. */

/* Returns the id under which uid knows a stored channel.  That is `stored` itself, unless the
 * channel is a thread in one of uid's direct chats. */
wkim_slice wk_thread_name_for(struct wk_thread_name *out, uint8_t type, wkim_slice stored,
                              wkim_slice uid);

/* Whether the thread is in a direct chat of two other users than uid. */
bool wk_thread_is_of_others(const struct wk_thread_id *t, wkim_slice uid);

/* Returns the bytes that decide a stored channel's slot.  A thread and the channel of commands
 * share the slot of the channel that they belong to.  The result may borrow from *room. */
wkim_slice wk_channel_place(struct wk_thread_id *room, uint8_t type, wkim_slice stored);
#endif
