/* Ids of users and channels: which names may be given, and what a stored id says.  Pure functions,
 * any thread.
 *
 * Clients name a person channel by the other person's uid.  It is stored under both, "a@b", an
 * agent channel under "uid@agent", all others under their name; the commands of a channel lie
 * beside it, under its id with "____cmd" behind it. */
#ifndef WKIM_ID_H
#define WKIM_ID_H

#include <wkim/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_SYSTEM_UID "____system" /* who speaks when nobody is named; cannot log in */

/* Why a name is refused; WKIM_ID_FINE: it is not.  What clients name over the network must also be
 * UTF-8, with no NUL and no two numbers before a bar (":2:99|"); these checks leave that out. */
enum wkim_id_check {
    WKIM_ID_FINE = 0,
    WKIM_ID_BLANK = 1,    /* empty, or nothing but white space */
    WKIM_ID_SPECIAL = 2,  /* holds one of @ # & */
    WKIM_ID_RESERVED = 3, /* ends in "____cmd" */
    WKIM_ID_LONG = 4      /* more than 2044 bytes (user), 4089 bytes (channel) */
};
WKIM_API int wkim_uid_check(wkim_slice uid);
WKIM_API int wkim_channel_name_check(wkim_slice name);

/* A stored id taken apart.  Slices are borrowed from it.  A value: it never grows. */
typedef struct wkim_channel_id {
    wkim_slice stored;
    wkim_slice base;      /* of the channel itself: without the suffix of its commands */
    wkim_slice uids[2];   /* person: both; agent: user and agent; customer service, visitors: one */
    uint8_t channel_type;
    uint8_t command;      /* 1: its commands, 0: the channel itself */
    uint8_t n_uids;       /* different ones; 0: it names nobody, members are on a list */
    uint8_t reserved[5];
} wkim_channel_id;
WKIM_API void wkim_channel_id_read(wkim_channel_id *out, uint8_t channel_type, wkim_slice stored);
/* Of a pair the one that is not uid (of a note to oneself: uid); empty when it is no pair of it. */
WKIM_API wkim_slice wkim_channel_id_peer(const wkim_channel_id *id, wkim_slice uid);

#ifdef __cplusplus
}
#endif
#endif
