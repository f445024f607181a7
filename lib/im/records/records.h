/* The application's own records.  Handlers run on the slot's shard, the codec on any thread. */
#ifndef WK_IM_RECORDS_RECORDS_H
#define WK_IM_RECORDS_RECORDS_H
#include <wkim/store.h>
#include "im/internal.h"

/* The highest version that a request may propose; the counter cannot overflow from here. */
#define IM_RECORD_VERSION_MAX (1ull << 62)

/* Part of the log format. */
enum im_record_mode {
    IM_RECORD_ALWAYS = 0,
    IM_RECORD_IF_VERSION = 1,  /* only if the stored version is `expected`; 0: there is no record */
    IM_RECORD_KEEP_VERSION = 2 /* an import into an empty node: record.version is stored as it is */
};
/* The request of IM_RECORD_PUT and IM_RECORD_DELETE. */
struct im_record_write {
    uint8_t mode;
    uint64_t expected;
    wkim_record record; /* its version is the lowest that the write may get */
};

/* codec.c.  Decoded slices are borrowed from the input. */
bool im_record_fits(const wkim_record *r);
void im_record_write_encode(struct wk_buf *out, const struct im_record_write *w);
int im_record_write_decode(struct im_record_write *out, wkim_slice in); /* WKIM_EPROTO */
void im_record_row_key(struct wk_buf *out, wkim_slice partition, wkim_slice key);
void im_record_row_value(struct wk_buf *out, uint64_t version, wkim_slice value);
int im_record_value_decode(wkim_record *out, wkim_slice value);               /* WKIM_ECORRUPT */
int im_record_row_decode(wkim_record *out, wkim_slice key, wkim_slice value); /* WKIM_ECORRUPT */
/* Sets value and version from partition and key; the value points into `row`.  WKIM_ENOTFOUND. */
int im_record_load(struct wk_store *s, uint32_t slot, wkim_record *r, struct wk_buf *row);

/* records.c */
int im_record_write_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_record_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_record_scan_handle(struct im_slot *is, struct wk_call *c);

/* secrets.c */
int im_secrets_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_secrets_get_handle(struct im_slot *is, struct wk_call *c);
#endif
