/* One message as the HTTP API shows it. */
#ifndef WK_HTTP_MESSAGE_JSON_H
#define WK_HTTP_MESSAGE_JSON_H

#include "http/jsonbuf.h"

#include <wkim/update.h>

/* For whom a message is shown. */
struct wk_reader {
    wkim_slice uid;   /* the user from whose side channels are named, or none */
    bool is_version3; /* a back-end of WuKongIM 3, which sees the system account's uid */
};

/* The uid that is shown as the sender: "" for the system account. */
wkim_slice wk_message_json_from(wkim_slice from_uid);
/* The channel id that is shown.  The id of a person channel is stored as "a@b": the part that is
 * not the shown sender is shown, the last one if both differ from it, the whole id if both are the
 * sender.  Other types are shown as stored. */
wkim_slice wk_message_json_channel(wkim_slice stored, uint8_t channel_type, wkim_slice shown_from);
void wk_message_json(struct wk_jsonbuf *b, const wkim_message *m);
/* The same with the channel as `reader` names it, unless that has no uid. */
void wk_message_json_for(struct wk_jsonbuf *b, const wkim_message *m, struct wk_reader reader);
/* The same with id and seq as decimal strings, and a person channel named by the reader's peer. */
void wk_message_json_update(struct wk_jsonbuf *b, const wkim_message *m, struct wk_reader reader);
/* The members that an edited or recalled message has, each after a comma. */
void wk_message_json_version(struct wk_jsonbuf *b, const wkim_message *m);
/* Adds `reactions` to the message just written.  They start at index *next, which is advanced. */
void wk_message_json_add_reactions(struct wk_jsonbuf *b, const wkim_message *m,
                                   const wkim_updates *counts, size_t *next);

/* Adds message_extra, the mobile SDKs' form of an edit or recall, to the message just written.
 * wk_message_json_for does it if there is a reader. */
void wk_message_json_add_extra(struct wk_jsonbuf *b, const wkim_message *m);

#endif
