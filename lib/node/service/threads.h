/* Thread channels (im/channel/thread_channels.h), for the routes. */
#ifndef WK_NODE_SERVICE_THREADS_H
#define WK_NODE_SERVICE_THREADS_H
#include <stdbool.h>
#include <wkim/message.h>

struct wk_thread_roots {
    wkim_slice login_uid, channel_id; /* the reader, and the parent as they name it */
    uint8_t channel_type;
    bool with_last_reply;
    const uint64_t *ids;
    size_t n_ids;
};
/* Reads the threads of these messages that have a reply which the user can see, in their order.
 * wkim_reply_message has the newest reply of each, and wkim_reply_thread its counts.  Without
 * with_last_reply, the message has only its channel and its number.  WKIM_EDENIED: the user may not
 * read the parent. */
int wk_thread_summaries(wkim_node *n, const struct wk_thread_roots *roots, wkim_queue *q,
                        uint64_t tag);

/* Refuses a message to a thread that no slot has to be asked about.  Others give WKIM_OK. */
int wk_thread_check_send(wkim_node *n, const wkim_send *s);
/* Refuses a thread below the feature level that can store one.  Other channels give WKIM_OK. */
int wk_thread_check_level(const wkim_node *n, uint8_t type, wkim_slice id);
#endif
