/* The content of files.dir (README).  `root` is its path.  Every call blocks, may be made by any
 * thread, and returns 0 or an errno. */
#ifndef WK_NODE_FILES_LAYOUT_H
#define WK_NODE_FILES_LAYOUT_H
#include "backup/label.h"

#define WK_FILE_KEY_CHARS 64
#define WK_FILE_TYPE_BYTES_MAX IM_FILE_TYPE_BYTES_MAX
#define WK_FILE_NOT_MOUNTED ENOMEDIUM /* The folder has no meta/. */
#define WK_FILE_ERASED EOWNERDEAD     /* The uploader was erased after the URL was signed. */

/* One process of a node.  The names of its unfinished files begin with this. */
struct wk_file_writer {
    const char *root;
    unsigned node;
    uint64_t run; /* Each process draws this at random. */
    _Atomic uint64_t drafts;
};

/* An unfinished file. */
struct wk_file_draft {
    int fd; /* This is -1 while no file is open. */
    char name[64];
    struct wk_hasher hasher; /* It has seen what wk_layout_append has written. */
};

/* What an upload URL has signed. */
struct wk_file_grant {
    char id[IM_FILE_ID_BYTES + 1];
    wkim_slice type;
    uint64_t signed_s;
};

struct wk_file_opened {
    int fd;
    uint64_t bytes;
    char type[WK_FILE_TYPE_BYTES_MAX + 1]; /* This is empty if no type is stored. */
};

int wk_layout_create(const char *root);
/* Reads the signing key, or makes one.  It returns EBADMSG if the file holds something else. */
int wk_layout_key(struct wk_file_writer *w, char key[WK_FILE_KEY_CHARS + 1]);

int wk_layout_draft(struct wk_file_writer *w, struct wk_file_draft *out);
/* A draft that is a hard link to the file `id`, so it is complete and cannot be written. */
int wk_layout_draft_of(struct wk_file_writer *w, const char *id, struct wk_file_draft *out);
int wk_layout_append(struct wk_file_draft *d, wkim_slice bytes);
/* Gives the draft its id, durably, or returns EEXIST if another file has it.  Discard the draft
 * afterwards. */
int wk_layout_commit(struct wk_file_writer *w, struct wk_file_draft *d,
                     const struct wk_file_grant *g);
void wk_layout_discard(const char *root, struct wk_file_draft *d);
/* Finds out whether a file of this size can be written, and leaves nothing behind. */
int wk_layout_probe(struct wk_file_writer *w, uint64_t bytes);
/* Returns 0 if the id is free, EEXIST if a durable file has it, or WK_FILE_ERASED. */
int wk_layout_vacant(const char *root, const struct wk_file_grant *g);
/* Returns ENOENT only if the folder is there and the file is not. */
int wk_layout_open(const char *root, const char *id, struct wk_file_opened *out);

/* Deletes one file and its type, durably.  It succeeds also if the folder is there without them. */
int wk_layout_delete(const char *root, const char *id);
/* Deletes the files whose ids begin with these IM_FILE_PART digits, and keeps out those whose URLs
 * were signed until until_s.  The files stay whose ids `spared` has, one after the other.
 * `goes_on` is called after each file; false ends it with ECANCELED. */
int wk_layout_erase(struct wk_file_writer *w, const char *uploader, uint64_t until_s,
                    wkim_slice spared, bool (*goes_on)(void *user), void *user);
/* Deletes what has ended in meta/ by age_ms, which is the time that guards deletion by age. */
int wk_layout_sweep(const struct wk_file_writer *w, uint64_t age_ms);

/* Appends the text of the owner's mark (claim.h), or returns ENOENT if the folder is there without
 * one.  *is_new says that a node has begun the folder from nothing, and has not marked it yet. */
int wk_layout_get_mark(const char *root, struct wk_buf *out, bool *is_new);
int wk_layout_put_mark(struct wk_file_writer *w, wkim_slice text);

/* A node writes a new `count` now and then, so a copy of the folder soon has an old one. */
struct wk_file_beacon {
    uint64_t run, count;
};
int wk_layout_put_beacon(const struct wk_file_writer *w, uint64_t count);
int wk_layout_get_beacon(const char *root, uint64_t run, struct wk_file_beacon *out);
void wk_layout_remove_beacon(const struct wk_file_writer *w);
#endif
