/* What the SDKs make of a payload: `type` 99 is a command, 1000 to 2000 a system notice, and
 * `mention` names users. */
#ifndef WK_PROTO_CONTENT_H
#define WK_PROTO_CONTENT_H
#include "proto/record.h"

/* False only if no SDK can read the payload as a command or a notice.  Takes linear time, and
 * allocates nothing. */
bool wk_content_may_be_system(wkim_slice payload);
/* The same for the key `buttons`, which makes the payload a card. */
bool wk_content_may_have_buttons(wkim_slice payload);
/* Whether the payload is the command `typing`, and names no other sender or channel than those of
 * r.  r->channel_id is the sender's name for the channel. */
bool wk_content_is_typing(const struct wk_record *r);

/* `mention.all`, and the JSON of `mention.uids` and `visibles`, which borrows from the payload. */
struct wk_addressing {
    bool all;
    wkim_slice uids;
    wkim_slice visibles; /* empty: the message is for all recipients */
};
/* unescape: keys may contain escapes.  The stored index of mentions does not resolve them. */
struct wk_addressing wk_content_addressing(wkim_slice payload, bool unescape);
/* Appends (str uid)* for the strings, and if wanted the numbers, among the first `max` items.
 * True: more items follow. */
bool wk_content_uids(struct wk_buf *out, wkim_slice array, size_t max, bool numbers);
/* A string among JSON members without their braces, as it is written; empty if there is none. */
wkim_slice wk_content_text(wkim_slice members, const char *name);

/* These two read JSON without building a tree.  They check nothing, so the text must be valid for
 * the results to mean anything.  Values are as they are written, and borrow from the text. */

/* Sets values[i] to the last member that is called names[i], or to nothing.  Returns false if a key
 * has an escape, and so may be another spelling of a name. */
bool wk_content_members(wkim_slice object, const char *const *names, size_t n, wkim_slice *values);
/* Takes the next item off *rest, which begins as an array.  It is empty after the last one. */
wkim_slice wk_content_item(wkim_slice *rest);

/* Whom `mention` names, of those that `visibles` admits.  With both `mention.all` and `visibles`,
 * the latter are the names. */
#define WK_MENTIONS_MAX 100
struct wk_mentions {
    bool all;
    bool too_many; /* further names were left out */
    size_t n;
    wkim_slice uids[WK_MENTIONS_MAX]; /* sorted, each once; they borrow from text */
    struct wk_buf text;
};
/* A quick test, also for bytes that contain payloads. */
bool wk_content_may_mention(wkim_slice bytes);
/* Replicas index the result, so it must never change for the same arguments.  Takes linear time.
 * WKIM_OK or WKIM_ENOMEM; call wk_mentions_fini after either. */
int wk_content_mentions(struct wk_mentions *out, wkim_slice payload, bool numbers);
void wk_mentions_fini(struct wk_mentions *m);
#endif
