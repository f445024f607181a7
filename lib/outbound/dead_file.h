/* Private to the dead letters: one file and the places of its letters.  Call with the lock of
 * wk_dead held. */
#ifndef WK_SERVER_OUT_DEAD_FILE_H
#define WK_SERVER_OUT_DEAD_FILE_H

#include "outbound/dead.h"

#define WK_DEAD_LINE_MAX ((size_t)1 << 30) /* bytes of a letter */
#define WK_DEAD_NAME_MAX 4352              /* bytes of the path of a file */

struct wk_dead_place {
    uint32_t at, size; /* of the line in its file */
    uint8_t event;     /* wk_dead_event */
    bool gone, marked;
};

struct wk_dead_file {
    uint64_t first; /* id of its first letter */
    struct wk_dead_place *places;
    size_t n, cap, open; /* `open` are not gone */
    uint64_t bytes;      /* with the list of those that are gone */
    uint64_t end;        /* where the next line starts */
    uint64_t done_end;   /* the same in its .done list */
    uint64_t first_s, newest_s; /* times of its letters, settled ones too */
    bool listed;         /* the folder was synced, so its name survives a power cut */
    bool sealed;         /* the next letter goes to a new file: the end of this one is in doubt */
};

/* The number of an event; 0 for "" and for an unknown one. */
uint8_t wk_dead_event(const char *event);

/* Reads a file and its list.  *bad counts lines that cannot be read.  WKIM_OK, WKIM_EIO,
 * WKIM_ENOMEM. */
int wk_dead_file_read(struct wk_dead_file **out, const char *dir, uint64_t first, uint64_t *bad);
int wk_dead_file_new(struct wk_dead_file **out, uint64_t first);
bool wk_dead_file_create(const char *dir, struct wk_dead_file *f); /* empty, and synced */
void wk_dead_file_free(struct wk_dead_file *f);
bool wk_dead_file_unlink(const char *dir, const struct wk_dead_file *f); /* false: it stays */

/* Room for one more place; WKIM_OK or WKIM_ENOMEM. */
int wk_dead_file_room(struct wk_dead_file *f);
/* Appends a line of that id; WKIM_OK, or WKIM_EIO with errno and the file as before. */
int wk_dead_file_append(const char *dir, struct wk_dead_file *f, const wkim_hook_request *r,
                        uint64_t time_s);
int wk_dead_file_sync(const char *dir, struct wk_dead_file *f); /* 0, or an errno */
/* Settles the letters first..last of that kind (0: any), counts their marks off *marked and returns
 * how many; or WKIM_EIO, and they stay open.  Not synced: after a power cut they may be back. */
wkim_ssize wk_dead_file_settle(const char *dir, struct wk_dead_file *f, uint64_t first,
                               uint64_t last, uint8_t kind, uint64_t *marked);
int wk_dead_file_get(const char *dir, const struct wk_dead_file *f, uint64_t id,
                     struct wk_dead_item *out, char **body);

#endif
