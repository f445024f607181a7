/* The data folders of WuKongIM version 2, read as neutral records.
 *
 * Nothing in a folder is changed, and its server may run.  Tables are read where they lie: in
 * memory are the logs of a store (some dozen MB), one block a table, 1 MB of index for each GB of
 * data, and 80 bytes for each channel that has a list of members. */
#ifndef WK_FOREIGN_FOREIGN_H
#define WK_FOREIGN_FOREIGN_H
#include "bundle/item.h"

struct wk_foreign;
struct wk_foreign_options {
    /* Gets a sentence for each sign that data are missing, and reading goes on with what is there.
     * NULL: the first one is WKIM_ECORRUPT. */
    void (*lost)(void *user, const char *text);
    void *user;
    bool served;         /* the server runs: nothing that an orderly stop writes is expected */
    bool messages_only;  /* logs and messages, nothing else */
};
/* dirs: one for each node of the old cluster, each with db/wukongimdb (also below data/).
 * WKIM_ENOTFOUND, EVERSION, ECORRUPT, EIO, ENOMEM: err names folder and cause. */
int wk_foreign_open(struct wk_foreign **out, const char *const *dirs, size_t n,
                    const struct wk_foreign_options *opt, wkim_error *err);
void wk_foreign_close(struct wk_foreign *f);

struct wk_foreign_reader {
    wk_item_fn each;
    /* Before a log: messages up to the number returned are not wanted.  NULL: all are. */
    uint64_t (*have)(void *user, const struct wk_item *log);
    /* Before anything of a log is read: true when nothing is wanted of it.  Of one node only. */
    bool (*skip)(void *user, uint64_t channel_hash, uint64_t last_seq);
    void *user;
};
/* Every record: users, channels, lists, logs with their messages, conversations, events.  What
 * each() returned, or as open. */
int wk_foreign_read(struct wk_foreign *f, const struct wk_foreign_reader *r, wkim_error *err);

uint64_t wk_foreign_bytes(const struct wk_foreign *f);     /* of all tables and logs */
uint64_t wk_foreign_permille(const struct wk_foreign *f);  /* of the messages are read */
bool wk_foreign_was_stopped(const struct wk_foreign *f);   /* in order: it saved all it had */
/* 1: a server has the folder open; 0: none has, as on a copy; WKIM_EIO: that cannot be told. */
int wk_foreign_is_served(const char *dir, wkim_error *err);
/* Whether `dir` has the data of a version 2 node: for hints. */
bool wk_foreign_is_here(const char *dir);
#endif
