/* The rows and requests of single devices.  user/devices.c says what they mean. */
#ifndef WK_IM_DEVICE_ROWS_H
#define WK_IM_DEVICE_ROWS_H
#include "im/device_id.h"
#include "im/request.h"

#define IM_ANY_FLAG 256 /* in place of a device flag */
#define IM_TOKEN_DIGEST_BYTES 32
#define IM_REVOCATIONS_MAX 128 /* of a user */

/* These are stored. */
enum im_device_state {
    IM_DEVICE_SIGNED_IN,
    IM_DEVICE_SIGNED_OUT,
    IM_DEVICE_BARRED, /* It is signed out, and no shared token admits it. */
    IM_DEVICE_FLOOR,  /* It has no id, and stands for the revocations that were dropped. */
    IM_DEVICE_STATES
};

/* clang-format off */
/* revoked_ms: the JWTs and shared tokens up to this time do not admit the device.
 * digest: the SHA-256 of its registered token, or nothing. */
#define IM_DEVICE_FIELDS(X) \
    X(str, id) X(varint, flag) X(u8, state) X(u8, level) X(varint, signed_in_ms) \
    X(varint, expires_ms) X(varint, revoked_ms) X(str, digest)
IM_REQUEST(im_device, IM_DEVICE_FIELDS)

/* A row of IM_TABLE_DEVICES.  devices: (im_device)*, in the order of their last changes.
 * user/device_store.c describes the parts of it that IM_TABLE_DEVICE_INDEX has. */
#define IM_DEVICES_ROW_FIELDS(X) X(flag, has_master) X(flag, has_tokens) X(bytes, devices)
IM_REQUEST(im_devices_row, IM_DEVICES_ROW_FIELDS)

/* What a DISCONNECT says.  No bytes stand for the usual code and text. */
#define IM_FAREWELL_FIELDS(X) X(u8, code) X(bytes, text)
IM_REQUEST(im_farewell, IM_FAREWELL_FIELDS)

/* A row of IM_TABLE_DEVICE_KICK.  spares: the command has kicked the other devices of the flag. */
#define IM_DEVICE_KICK_FIELDS(X) X(varint, flag) X(varint, index) X(flag, spares) X(str, farewell)
IM_REQUEST(im_device_kick, IM_DEVICE_KICK_FIELDS)

#define IM_DEVICE_CHANGE_FIELDS(X) X(uid, uid) IM_DEVICE_FIELDS(X) X(bytes, farewell)
IM_REQUEST(im_device_change, IM_DEVICE_CHANGE_FIELDS)

/* issued_ms: of the JWT.  A registered token has its digest instead. */
#define IM_DEVICE_SEEN_FIELDS(X) \
    X(uid, uid) X(str, id) X(u8, flag) X(varint, now_ms) X(varint, issued_ms) X(flag, is_signed)
IM_REQUEST(im_device_seen, IM_DEVICE_SEEN_FIELDS)

/* It follows the released fields of IM_CONN_KICK. */
#define IM_SESSION_END_FIELDS(X) X(varint, flag) X(bytes, farewell)
IM_REQUEST(im_session_end, IM_SESSION_END_FIELDS)

/* The text of a row in an answer, which becomes a wkim_device.  conn is an im_conn_of. */
#define IM_DEVICE_ITEM_FIELDS(X) \
    X(str, uid) X(str, id) X(u8, flag) X(flag, own_token) X(varint, conn) X(varint, connections) \
    X(varint, signed_in_ms)
IM_REQUEST(im_device_item, IM_DEVICE_ITEM_FIELDS)
/* clang-format on */

/* What a user's row says about one device. */
struct im_device_facts {
    struct im_device own; /* It borrows from the row, and counts only with has_own. */
    uint64_t revoked_ms;
    uint64_t revoked_any_ms; /* for a JWT that fits every flag */
    bool has_own, is_barred;
};

/* device_rows.c.  Any thread may call these, and an empty row has no devices. */
struct im_device_facts im_device_facts_of(wkim_slice row, uint8_t flag, wkim_slice id);
bool im_device_is_signed_in(const struct im_device_facts *f);
struct wk_cursor im_devices_of(wkim_slice row); /* for im_device_next */
bool im_device_is_valid(const struct im_device *d);
struct im_device im_device_of_change(const struct im_device_change *change);
void im_device_change_put(struct wk_buf *out, wkim_slice uid, const struct im_device *d,
                          wkim_slice farewell);
wkim_slice im_token_digest(uint8_t out[IM_TOKEN_DIGEST_BYTES], wkim_slice token);
/* Appends a row (answer.h) whose b is `position`. */
void im_device_item_add(struct wk_buf *out, const struct im_device_item *item, uint64_t position);
#endif
