/* Download links with the options that only the HTTP API has. */
#ifndef WK_NODE_FILES_FILE_LINKS_H
#define WK_NODE_FILES_FILE_LINKS_H
#include <wkim/file.h>

struct wk_file_links {
    wkim_slice login_uid, channel_id; /* Avatars have neither. */
    const wkim_slice *file_ids, *names;
    size_t n_file_ids, n_names;
    uint8_t channel_type;
    bool are_avatars;
    bool no_store; /* The download tells browsers to keep no copy. */
};

/* As wkim_file_links_named or wkim_avatar_links. */
int wk_file_links_with(wkim_node *n, const struct wk_file_links *links, wkim_queue *q,
                       uint64_t tag);
#endif
