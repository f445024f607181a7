/* Single devices of a user.  @shard of the slot. */
#ifndef WK_IM_USER_DEVICES_H
#define WK_IM_USER_DEVICES_H
#include "im/device_rows.h"
#include "im/push_store.h"

/* device_store.c */
/* Reads the user's row as the store has it.  It stays empty if there is none. */
int im_devices_load(struct im_slot *is, wkim_slice uid, struct wk_buf *row);
/* Reads that row without its devices, but with its floors.  The next two append entries to it. */
int im_devices_load_head(struct im_slot *is, wkim_slice uid, struct wk_buf *row);
int im_devices_load_id(struct im_slot *is, wkim_slice uid, wkim_slice id, struct wk_buf *row);
int im_devices_load_token(struct im_slot *is, wkim_slice uid, wkim_slice digest,
                          struct wk_buf *row);

struct im_devices_edit {
    struct im_push_store *registry; /* It has the slot and the transaction. */
    wkim_slice uid;
    struct wk_buf row;
    struct im_device *all; /* They borrow from the row, or from the command. */
    size_t n;
    struct wk_buf touched; /* (str selector)* of the index rows that may have changed */
};
/* In apply: reads the entries, with room for one more.  Whatever it returns, end the edit. */
int im_devices_begin(struct im_devices_edit *e, struct im_push_store *registry, wkim_slice uid);
/* Call it for each entry that is added or changed.  im_devices_remove does so itself. */
void im_devices_touch(struct im_devices_edit *e, const struct im_device *d);
void im_devices_remove(struct im_devices_edit *e, struct im_device *d);
/* Saves the entries if rc is WKIM_OK.  Returns rc or an error. */
int im_devices_end(struct im_devices_edit *e, int rc);
/* In the apply of a sign-out: drops all entries of a flag, or with IM_ALL_DEVICES the row.
 * Without a command, it notes no kick. */
int im_devices_drop(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                    wkim_slice uid, int flag, wkim_slice farewell);

/* devices.c */
enum wk_call_result im_device_set_handle(struct im_slot *is, struct wk_call *c);
int im_device_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_device_set_applied(struct im_slot *is, const struct im_command *cmd);
int im_device_out_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_device_out_applied(struct im_slot *is, const struct im_command *cmd);
int im_device_seen_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* Applies an im_device_change of a bundle.  It undoes no later sign-in or sign-out. */
int im_device_import(struct im_push_store *registry, wkim_slice change);
/* device_list.c */
enum wk_call_result im_device_list_handle(struct im_slot *is, struct wk_call *c);
#endif
