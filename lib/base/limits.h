/* Every limit of the product, named, with its unit.  Limits that an operator may change are the
 * defaults of keys in config/config.def. */
#ifndef WK_BASE_LIMITS_H
#define WK_BASE_LIMITS_H

#define WK_FRAME_BYTES_MAX 1048576        /* remaining length of one client frame */
#define WK_INBOUND_BYTES_MAX (WK_FRAME_BYTES_MAX + 5) /* unparsed bytes kept per connection */
#define WK_INBOUND_BYTES_BEFORE_LOGIN_MAX 65536
#define WK_JSON_BYTES_MAX (WK_FRAME_BYTES_MAX / 3 * 4 + 65536) /* one JSON-RPC object */
/* One that is sent: in the four names of a message each byte may take six. */
#define WK_JSON_OUT_BYTES_MAX (WK_JSON_BYTES_MAX + 4 * 6 * WK_PROTO_STRING_BYTES_MAX)
#define WK_JSON_PARSED_BYTES_MAX 65536    /* the same object without its base64 payload */
#define WK_JSON_DEPTH_MAX 32
#define WK_JSON_VALUES_BEFORE_LOGIN_MAX 1024 /* each costs the parser an allocation */
#define WK_PROTO_STRING_BYTES_MAX 32767
#define WK_PROTO_VERSION_MAX 6            /* 64-bit message_seq */
#define WK_PROTO_VERSION_DEFAULT 5        /* negotiated unless v6 is enabled */
#define WK_OUTBOUND_BYTES_MAX 4194304     /* queued for one client; beyond, it is disconnected */
#define WK_CONN_INFLIGHT_SENDS_MAX 512    /* SENDs of one connection not yet acknowledged */
#define WK_CONN_UNACKED_MAX 1000          /* RECVs awaiting RECVACK per connection */
#define WK_CONN_UNACKED_BURST 8000        /* for a moment; above what visitors may send at once */
#define WK_CONN_UNACKED_BYTES_MAX 16777216 /* of these messages, which stay in memory */
#define WK_ID_BYTES_MAX 4096              /* an id as stored; device id, client_msg_no in the API */
#define WK_CHANNEL_ID_BYTES_MAX 4089      /* WK_ID_BYTES_MAX less the suffix "____cmd" */
#define WK_UID_BYTES_MAX 2044             /* the id of a person channel holds two uids */
#define WK_PLUGIN_NO_BYTES_MAX 255
#define WK_REFUSED_BYTES 262144           /* memory for the refused SENDs in /message/trace */
#define WK_TRACE_RECEIVERS_MAX 100        /* named by /message/trace; the others are counted */
#define WK_LIST_UIDS_MAX 100000           /* uids in one API call */
#define WK_SLOT_COUNT_MAX 4096
#define WK_WAL_SEGMENT_BYTES 67108864     /* a segment is closed beyond this size */
#define WK_WAL_RECORD_BYTES_MAX 16777216  /* one log record */
#define WK_RAFT_UNCOMMITTED_BYTES_MAX 67108864 /* per group; beyond, proposals fail with EBUSY */
#define WK_NODE_ID_MAX 1023

#endif
