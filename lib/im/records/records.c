/* Writes and reads of records.  The slot's version counter is the row with the empty key in
 * IM_TABLE_RECORD_VERSION; it has the format of a record without a value. */
#include "im/records/records.h"

#define PAGE_BYTES_MAX (4u << 20)

/* An answer has three rows for each record. */
static void record_answer(struct wk_buf *out, const wkim_record *r)
{
    im_row_a(out, r->partition, r->version, 0, 0);
    im_row_a(out, r->key, 0, 0, 0);
    im_row_a(out, r->value, 0, 0, 0);
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* The version in a row, including the changes of this round; 0 if there is no row. */
static int record_version_get(struct im_slot *is, uint8_t table, wkim_slice key, uint64_t *version)
{
    struct wk_buf row = WK_BUF_INIT;
    wkim_record stored = { .version = 0 };
    wkim_slice noted;
    int rc = im_round_get(is, IM_ROUND_RECORD, key, &noted);

    if (rc == WKIM_OK)
        memcpy(version, noted.p, sizeof(*version));
    if (rc != WKIM_ENOTFOUND)
        return rc;
    rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), table, key, &row);
    if (rc == WKIM_OK)
        rc = im_record_value_decode(&stored, wk_buf_slice(&row));
    *version = stored.version;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Version 0 deletes the row. */
static int record_row_set(struct im_slot *is, struct wk_txn *txn, uint8_t table, wkim_slice key,
                          uint64_t version, wkim_slice value)
{
    struct wk_buf row = WK_BUF_INIT;

    im_record_row_value(&row, version, value);
    const int rc =
        row.oom ? WKIM_ENOMEM
                : im_round_put(is, IM_ROUND_RECORD, key, wk_slice(&version, sizeof(version)));
    if (rc == WKIM_OK && version)
        wk_row_put(txn, wk_slot_id(is->slot), table, key, wk_buf_slice(&row));
    else if (rc == WKIM_OK)
        wk_row_delete(txn, wk_slot_id(is->slot), table, key);
    wk_buf_fini(&row);
    return rc;
}

static int record_version_issue(struct im_slot *is, struct wk_txn *txn,
                                const struct im_record_write *w, uint64_t *version)
{
    const wkim_slice empty = WK_LIT("");
    const bool keep = w->mode == IM_RECORD_KEEP_VERSION && w->record.version;
    uint64_t highest = 0;
    const int rc = record_version_get(is, IM_TABLE_RECORD_VERSION, empty, &highest);

    *version = keep || w->record.version > highest ? w->record.version : highest + 1;
    if (rc != WKIM_OK || *version <= highest)
        return rc;
    return record_row_set(is, txn, IM_TABLE_RECORD_VERSION, empty, *version, empty);
}

static int record_write(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                        const struct im_record_write *w, wkim_slice key)
{
    wkim_record written = { .partition = w->record.partition, .key = w->record.key };
    uint64_t stored = w->expected;
    int rc = WKIM_OK;

    if (w->mode == IM_RECORD_IF_VERSION)
        rc = record_version_get(is, IM_TABLE_RECORD, key, &stored);
    if (rc == WKIM_OK && stored != w->expected) {
        if (cmd->call)
            cmd->call->code = WKIM_ECONFLICT;
        return WKIM_OK;
    }
    if (rc == WKIM_OK && cmd->op == IM_RECORD_PUT)
        rc = record_version_issue(is, txn, w, &written.version);
    if (rc == WKIM_OK)
        rc = record_row_set(is, txn, IM_TABLE_RECORD, key, written.version, w->record.value);
    if (rc != WKIM_OK || !cmd->call || cmd->op != IM_RECORD_PUT)
        return rc;
    wk_buf_clear(&cmd->call->out); /* a round that was undone is applied again */
    record_answer(&cmd->call->out, &written);
    return cmd->call->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_record_write_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf key = WK_BUF_INIT;
    struct im_record_write w;
    int rc = im_record_write_decode(&w, cmd->in);

    if (rc != WKIM_OK)
        return rc;
    im_record_row_key(&key, w.record.partition, w.record.key);
    rc = key.oom ? WKIM_ENOMEM : record_write(is, txn, cmd, &w, wk_buf_slice(&key));
    wk_buf_fini(&key);
    return rc;
}

/* ---- reads, on a reader thread --------------------------------------------------------------- */

static void record_get(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct wk_buf row = WK_BUF_INIT;
    wkim_record r = { .partition = wk_cursor_str(&in) };

    r.key = wk_cursor_str(&in);
    c->code = in.bad || !im_record_fits(&r)
                  ? WKIM_EPROTO
                  : im_record_load(wk_slot_store(is->slot), c->slot, &r, &row);
    if (c->code == WKIM_OK)
        record_answer(&c->out, &r);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&row);
}

enum wk_call_result im_record_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), record_get, NULL);
}

struct record_page {
    struct wk_buf *out;
    uint32_t left;
    size_t bytes_max;
};

/* Returns 1 at the first record that does not fit. */
static int record_page_add(void *arg, wkim_slice key, wkim_slice value)
{
    struct record_page *page = arg;
    wkim_record r;

    if (page->left == 0 || (page->out->n && page->out->n + value.n > page->bytes_max))
        return 1;
    if (im_record_row_decode(&r, key, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    record_answer(page->out, &r);
    page->left--;
    return page->out->oom ? WKIM_ENOMEM : 0;
}

static void record_scan(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice partition = wk_cursor_str(&in);
    const wkim_slice prefix = wk_cursor_str(&in);
    const wkim_slice after = wk_cursor_str(&in);
    const size_t room = im_page_room(c);
    struct record_page page = { &c->out, wk_cursor_u32(&in),
                                room < PAGE_BYTES_MAX ? room : PAGE_BYTES_MAX };
    struct wk_buf range = WK_BUF_INIT, from = WK_BUF_INIT;

    if (in.bad || partition.n > WKIM_STORE_PARTITION_MAX || page.left == 0) {
        c->code = WKIM_EPROTO;
        return;
    }
    im_record_row_key(&range, partition, prefix);
    im_record_row_key(&from, partition, after);
    wk_buf_u8(&from, 0); /* the lowest key above `after` */
    const int rc = range.oom || from.oom ? WKIM_ENOMEM
                                         : wk_row_scan(wk_slot_store(is->slot), c->slot,
                                                       IM_TABLE_RECORD, wk_buf_slice(&range),
                                                       wk_buf_slice(&from), record_page_add, &page);
    c->number[1] = rc == 1;
    c->code = rc < 0 ? rc : WKIM_OK;
    wk_buf_fini(&range);
    wk_buf_fini(&from);
}

enum wk_call_result im_record_scan_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, record_scan);
}
