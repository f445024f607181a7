/* A bundle: a folder of compressed JSON lines and a manifest with their checksums (README).
 * One thread at a time; every call blocks on files.  err names the file and, if known, the line. */
#ifndef WK_BUNDLE_BUNDLE_H
#define WK_BUNDLE_BUNDLE_H
#include "bundle/item.h"

#define WK_BUNDLE_LINE_BYTES_MAX (32u << 20)

enum wk_bundle_scope {
    WK_BUNDLE_FULL,
    WK_BUNDLE_NODE,  /* some slots are missing, or their newest changes */
    WK_BUNDLE_DELTA, /* only the messages since some time */
    WK_BUNDLE_CHATS  /* of another system: the same id need not mean the same chat */
};
struct wk_bundle_source {
    enum wk_bundle_scope scope;
    const char *version;
    uint64_t created_ms;
    uint32_t slot_count;
    const bool *slots;      /* by slot: the bundle has all of it; NULL: it does not say */
    const char *cluster_id; /* only with slots */
    const uint64_t *applied; /* only with slots, by slot: the last log index in its rows */
    const uint64_t *terms;   /* of those entries; may be NULL */
};

/* Where a bundle of chats is complete, so that what it lacks was deleted at its source. */
struct wk_bundle_coverage {
    uint64_t since_ms;   /* it says nothing about earlier messages */
    bool since_is_exact; /* otherwise it may begin at any later time */
    /* Whether its source has a file for each day, any of which may be missing. */
    enum { WK_BUNDLE_NO_DAYS, WK_BUNDLE_STATED_DAYS, WK_BUNDLE_UNSTATED_DAYS } days;
    /* Whether groups have real lists of members, apart from those of wk_bundle_unlisted. */
    enum { WK_BUNDLE_SOME_MEMBERS, WK_BUNDLE_ALL_MEMBERS, WK_BUNDLE_UNSTATED_MEMBERS } members;
};

/* ---- write.c --------------------------------------------------------------------------------- */
struct wk_bundle_writer;
/* dir is made if it is missing; the files of an unfinished bundle in it are deleted.  file_bytes:
 * of lines, after which a new file begins.  WKIM_EEXIST: dir has anything else; EBUSY, EIO. */
int wk_bundle_create(struct wk_bundle_writer **out, const char *dir, uint64_t file_bytes,
                     wkim_error *err);
int wk_bundle_put(struct wk_bundle_writer *w, const struct wk_item *item, wkim_error *err);
/* Writes the manifest: only then it is a bundle, and all of it is on the disk.  *bytes: of the
 * compressed files. */
int wk_bundle_finish(struct wk_bundle_writer *w, const struct wk_bundle_source *source,
                     uint64_t *bytes, wkim_error *err);
void wk_bundle_writer_free(struct wk_bundle_writer *w);

/* ---- read.c ---------------------------------------------------------------------------------- */
struct wk_bundle;
/* Checks size and checksum of every file.  WKIM_ENOTFOUND: there is no manifest; WKIM_EVERSION,
 * WKIM_ECORRUPT, WKIM_EIO, WKIM_ENOMEM. */
int wk_bundle_open(struct wk_bundle **out, const char *dir, wkim_error *err);
void wk_bundle_close(struct wk_bundle *b);
struct wk_bundle_reader {
    wk_item_fn each;
    /* A line with a kind or with members that this version does not know.  In the second case
     * each() gets the rest of it. */
    int (*unknown)(void *user, wkim_slice line);
    void *user;
};
/* Every record in its order.  What a callback returned, or as open. */
int wk_bundle_read(struct wk_bundle *b, const struct wk_bundle_reader *r, wkim_error *err);
enum wk_bundle_scope wk_bundle_scope(const struct wk_bundle *b);
/* The slot count of its source; 0: it does not say which slots it has. */
uint32_t wk_bundle_slot_count(const struct wk_bundle *b);
/* If b is of the same cluster and slot count as `like`: true, and its slots are set in `have`. */
bool wk_bundle_add_slots(const struct wk_bundle *b, const struct wk_bundle *like, bool *have);
/* Sets in `stale` the slots of b of which `other`, of the same cluster, has a later state. */
void wk_bundle_find_stale(const struct wk_bundle *b, const struct wk_bundle *other, bool *stale);
/* WKIM_ECORRUPT: the manifest's fields for it are malformed. */
int wk_bundle_coverage(const struct wk_bundle *b, struct wk_bundle_coverage *out, wkim_error *err);
/* After that call: the number of the stated day that has this time, or -1. */
int64_t wk_bundle_day_of(const struct wk_bundle *b, uint64_t ms);
/* The id of the n-th group whose list of members is incomplete; empty after the last. */
wkim_slice wk_bundle_unlisted(const struct wk_bundle *b, size_t n);
bool wk_bundle_has_files(const struct wk_bundle *b); /* it has the folder of attachments */
bool wk_bundle_has_all_files(const struct wk_bundle *b); /* it says that it lacks no attachment */
/* The descriptor of a "file" record's content, after checking it.  WKIM_ENOTFOUND, WKIM_ECORRUPT;
 * WKIM_EIO with errno. */
int wk_bundle_open_file(const struct wk_bundle *b, const struct wk_item *file);
uint64_t wk_bundle_bytes(const struct wk_bundle *b);
uint64_t wk_bundle_permille(const struct wk_bundle *b); /* of the records are read */

/* ---- file.c: for this room and its tests ----------------------------------------------------- */
#define WK_BUNDLE_MANIFEST "manifest.json"
#define WK_BUNDLE_FILES "files"
#define WK_BUNDLE_ATTACHMENTS "attachments" /* of an export: a copy of files.dir */
#define WK_BUNDLE_FORMAT "wkim-bundle"
#define WK_BUNDLE_VERSION 1
struct wk_bundle_sum {
    uint64_t bytes;
    char sha256[65]; /* in hexadecimal */
};
int wk_bundle_sum(int fd, struct wk_bundle_sum *out); /* of the whole file; WKIM_EIO */
const char *wk_bundle_scope_name(unsigned scope);     /* NULL: there is no such */
#endif
