/* People: profiles of users and groups, blocking, privacy, presence and reports
 * (docs/features/people.md).  Call rules: node.h.  All calls are safe to repeat.  A refusal has a
 * name in wkim_reply_refusal. */
#ifndef WKIM_PROFILE_H
#define WKIM_PROFILE_H

#include <wkim/file.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_PROFILE_NAME_MAX 100   /* Unicode code points */
#define WKIM_PROFILE_BYTES_MAX 2048 /* of avatar, of extra, and of a report's reason */
#define WKIM_PROFILES_MAX 4096      /* entries of one list in a call */
#define WKIM_BLOCKED_MAX 10000
#define WKIM_AVATAR_BYTES_MAX 10485760

/* Of a user (uid), or of a channel (channel_id and channel_type, which is not 1). */
typedef struct wkim_profile {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id;
    wkim_slice name;   /* one line of UTF-8 */
    wkim_slice avatar; /* a file id from wkim_avatar_upload; the back-end may give an http(s) URL */
    wkim_slice extra;  /* UTF-8, for the application */
    uint8_t channel_type;
    /* A user's flags read as 0 for other users. */
    uint8_t name_locked; /* only the back-end may change the name, or this flag */
    uint8_t known_only;  /* only people whom the user has written to or allow-listed may write */
    uint8_t reserved[5];
} wkim_profile;

enum wkim_profile_field {
    WKIM_PROFILE_NAME = 1,
    WKIM_PROFILE_AVATAR = 2,
    WKIM_PROFILE_EXTRA = 4,
    WKIM_PROFILE_NAME_LOCKED = 8,
    WKIM_PROFILE_KNOWN_ONLY = 16
};

/* Changes the `fields` (enum wkim_profile_field, or-ed) of a profile.  An empty login_uid is the
 * back-end.  A user may change their own profile, or a group's as its admin, and the texts pass
 * moderation (admit.h).  WKIM_EDENIED: "forbidden", "channel_not_accessible", "name_locked" or
 * "moderation_refused". */
WKIM_API int wkim_profile_set(wkim_node *n, wkim_slice login_uid, const wkim_profile *profile,
                              uint32_t fields, wkim_queue *q, uint64_t tag);
/* Answers one profile for each of `wanted`, in order; only their ids count.  An unknown profile is
 * empty, and so is that of a channel which login_uid, if given, may not read. */
WKIM_API int wkim_profiles_get(wkim_node *n, wkim_slice login_uid, const wkim_profile *wanted,
                               size_t n_wanted, wkim_queue *q, uint64_t tag);
/* Owned by the reply; NULL beyond wkim_reply_count. */
WKIM_API const wkim_profile *wkim_reply_profile(const wkim_reply *r, size_t i);

/* As wkim_file_upload and wkim_file_links, for pictures that belong to no channel and that every
 * user may see.  content_type is an image type other than SVG.  An avatar ends with the last
 * profile that has it.  The links then leave it out, and answer WKIM_EDENIED if none is left. */
WKIM_API int wkim_avatar_upload(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                                wkim_slice content_type, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_avatar_links(wkim_node *n, const wkim_slice *file_ids, size_t n_file_ids,
                               wkim_queue *q, uint64_t tag);

/* Adds to the user's deny list, or removes from it if `on` is 0; wkim_channel_list_get reads it.
 * Answers WKIM_ETOOBIG beyond WKIM_BLOCKED_MAX, and WKIM_EINVAL for a system account.  This call,
 * the next and known_only return WKIM_ECONFIG if a data source supplies the lists. */
WKIM_API int wkim_user_block(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids,
                             size_t n_uids, int on, wkim_queue *q, uint64_t tag);
/* Answers, as wkim_reply_name and in order, those of uids who are online, have written to login_uid
 * and have not blocked login_uid. */
WKIM_API int wkim_user_presence(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids,
                                size_t n_uids, wkim_queue *q, uint64_t tag);

/* Keeps a copy of a message that login_uid can read, and causes the webhook msg.report.  Channels
 * are named as in message.h.  Answers WKIM_ENOTFOUND, or WKIM_EDENIED with "channel_not_accessible"
 * or, beyond clients.reportsPerHour, "budget_exceeded". */
WKIM_API int wkim_message_report(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 uint8_t channel_type, int64_t message_id, wkim_slice reason,
                                 wkim_queue *q, uint64_t tag);
/* Answers JSON: {"items": [reports, as in msg.report], "next_cursor": "unless that was all"}, those
 * of the newest message first.  limit: at most 1000; 0: 20. */
WKIM_API int wkim_reports_get(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q,
                              uint64_t tag);
/* Deletes the reports with these ids, if they exist. */
WKIM_API int wkim_reports_dismiss(wkim_node *n, const wkim_slice *ids, size_t n_ids, wkim_queue *q,
                                  uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
