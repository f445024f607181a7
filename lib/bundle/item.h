/* One record of the data of a node, in words of no particular store: what a bundle holds a line of,
 * what is read from other products, what an import writes. */
#ifndef WK_BUNDLE_ITEM_H
#define WK_BUNDLE_ITEM_H
#include "base/buf.h"
#include "base/error.h"
#include "base/mem.h"

enum wk_item_kind {
    WK_ITEM_USER,
    WK_ITEM_DEVICE,
    WK_ITEM_CHANNEL,
    WK_ITEM_MEMBER,
    WK_ITEM_LOG,          /* what follows are its messages, ascending */
    WK_ITEM_MESSAGE,
    WK_ITEM_ORPHAN,       /* a message that lost its place to another one */
    WK_ITEM_CONVERSATION,
    WK_ITEM_SYSTEM_UID,
    WK_ITEM_PLUGIN,
    WK_ITEM_PLUGIN_USER,
    WK_ITEM_EVENT,
    WK_ITEM_CHANNEL_STATE, /* retention limits and counters; behind the members of the channel */
    WK_ITEM_DELETED,       /* the number of a message that was deleted by itself */
    WK_ITEM_SENT,          /* the last message of a sender, where that message is deleted */
    WK_ITEM_EVENT_STATE,   /* these four carry a stored value, which begins with its format */
    WK_ITEM_EVENT_DELTA,
    WK_ITEM_COMMANDS_HANDED,
    WK_ITEM_CONVERSATIONS_LEFT,
    WK_ITEM_RECORD,        /* of the application: partition, key, value, version */
    WK_ITEM_REVOCATION,    /* of JWTs: uid, device_flag or all_devices, updated_ms */
    WK_ITEM_REACTION,      /* channel, seq, uid, emoji, updated_ms; after its message */
    WK_ITEM_RECEIPT,       /* channel, seq, uid, updated_ms; after its member */
    WK_ITEM_ERASURE,       /* uid: its erasure had not finished */
    WK_ITEM_PUSH_DEVICE,   /* a push registration, made at created_ms */
    WK_ITEM_PROFILE,       /* of a channel; a user's has channel_type 1 and the uid as channel_id */
    WK_ITEM_REPORT,        /* of a message, by uid at created_ms */
    WK_ITEM_GROUP,         /* channel, value: its settings, roles and mutes; after its members */
    WK_ITEM_SKIPPED,       /* channel, seq, skipped; with seq 0, what every channel has to skip */
    WK_ITEM_PIN,           /* channel, seq, updated_ms; after its message */
    WK_ITEM_FILE,         /* channel, seq, file_id, content_type, bytes, sha256: an attachment */
    WK_ITEM_FILE_RECORD,  /* what the node knows of an attachment; after the messages */
    WK_ITEM_KINDS
};

/* Which members count depends on the kind (item.c has a table).  Everything is borrowed. */
struct wk_item {
    uint8_t kind;          /* enum wk_item_kind */
    bool nameless;         /* of the channel only its hash is known */
    uint8_t channel_type;
    uint8_t list;          /* enum wk_list_kind of the store */
    uint8_t flags, setting; /* of a message */
    uint8_t level;         /* of a device */
    uint8_t command;       /* conversation: 1 for commands */
    bool ban, large, disband, send_ban, allow_stranger;
    bool history_all, history_joined, renewed; /* as in wk_row_channel */
    bool send_ban_direct, open;
    uint64_t send_bans_lifted;
    bool agent_group, agent, targeted, read_only;
    uint8_t max_agent_turns, max_hop_depth;
    uint64_t policy_version, attr_version; /* 0 stands for 1 */
    wkim_slice routing;                    /* JSON */
    uint64_t first_hidden_to, second_hidden_to; /* wk_row_channel.hidden_to */
    bool implicit;         /* channel: it was not created through the API */
    bool conversations;    /* channel state: the conversations of its receivers were made */
    /* Conversation: it is hidden if deleted_seq is above 0, unless one of these says otherwise. */
    bool hidden, shown;
    bool activated, all_devices, pinned, sandbox;
    int64_t mute_until;
    uint64_t state_ms;
    bool barred, unlisted; /* revocation: enum im_device_state */
    wkim_slice token_sha256, made_by;
    wkim_slice extra, device_id, provider, fid, endpoint, p256dh, auth;
    uint8_t keep_set;      /* enum wk_keep_bits of the store */
    uint32_t expire_s, client_seq, slow_mode;
    uint64_t first_seq, join_seq, unread_shift, member_id, members_version, subscribers;
    uint64_t after_seq;    /* of a log: the last message that was too old for this export */
    uint64_t keep_age_s, keep_messages, keep_bytes;
    uint64_t skipped;      /* how many sequence numbers */
    int64_t message_id;
    uint64_t channel_hash, device_flag;
    uint64_t seq, last_seq, term, read_seq, deleted_seq;
    uint64_t created_ms, updated_ms, timestamp_ms, expires_ms;
    wkim_slice channel_id; /* as stored */
    wkim_slice uid, from_uid, token, client_msg_no, topic, payload, plugin_no, stream_no;
    wkim_slice key, value; /* of a stored row; key: what follows the channel */
    wkim_slice partition, emoji, revoker, original_digest, file_ids;
    wkim_slice name, avatar, reason, stream_data;
    wkim_slice file_id, content_type, sha256;
    uint64_t bytes;
    uint8_t state;         /* enum im_file_state */
    bool truncated;
    wkim_slice root_id; /* of a reply whose root is not in the bundle: its id in the old system */
    bool file_hidden;   /* the old system no longer describes a file of this message */
    wkim_slice partial_reactions; /* the emoji whose users are not all listed, between spaces */
    uint64_t version;
    wkim_slice document;   /* JSON: an event as a whole, the configuration of a plugin */
};
typedef int (*wk_item_fn)(void *user, const struct wk_item *item); /* not WKIM_OK: it ends there */

const char *wk_item_name(uint8_t kind); /* "user" */
bool wk_item_has_uid(uint8_t kind);     /* records of the kind belong to somebody */
/* One JSON object without a line end; out->oom is set without memory. */
void wk_item_encode(struct wk_buf *out, const struct wk_item *item);

/* What the slices of a decoded record point into, until the next one.  Begins as zeros. */
struct wk_item_decoder {
    void *json;
    struct wk_buf bytes;
    size_t unknown; /* members of the last record that this version does not know */
};
/* A member that is missing is 0 or empty.  WKIM_EUNSUPPORTED: a kind that this version does not
 * know; WKIM_ECORRUPT, WKIM_ENOMEM. */
int wk_item_decode(struct wk_item_decoder *d, struct wk_item *out, wkim_slice line,
                   wkim_error *err);
void wk_item_decoder_fini(struct wk_item_decoder *d);
#endif
