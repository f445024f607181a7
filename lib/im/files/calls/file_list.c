/* A page of the files that a channel's messages carry, the newest message first.  It reads the
 * index by message and kind (files/file_records.h), so its cost does not depend on how many files
 * or messages the channel has.  The pinned messages from before a user's join come last. */
#include "im/files/calls/calls.h"

#include "im/files/file_links.h"
#include "im/channel/pins.h"
#include "im/message/check.h"
#include "store/row_range.h"

/* A page ends early after so many messages or bytes, because deleted files keep their rows. */
#define MESSAGES_MAX 1000
#define READ_BYTES_MAX ((size_t)16 << 20)

enum { PAGE_FULL = 1 };

struct listing {
    struct wk_call *call;
    struct wk_store *store;
    uint32_t slot;
    struct im_file_list asked;
    struct im_gaps messages;
    uint64_t listed, visited;
    size_t read_bytes;
    struct wk_buf message, record;
};

static int list_end_page(const struct listing *l, uint64_t seq, uint64_t skip)
{
    im_file_cursor_put(l->call, (struct im_file_cursor){ .from_seq = seq, .skip = skip });
    return PAGE_FULL;
}

/* position: of the file in its message, from 0. */
static int list_add_file(struct listing *l, const struct wk_record *r, wkim_slice id,
                         uint64_t position)
{
    struct im_file f;
    const int rc = im_file_stored(l->store, l->slot, id, &l->record, &f);

    if (rc != WKIM_OK || f.state != IM_FILE_CARRIED)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    if (l->listed++ == l->asked.limit)
        return list_end_page(l, r->message_seq, position);
    im_file_listed_encode(&l->call->out,
                          &(struct im_file_listed){ .id = id,
                                                    .content_type = f.content_type,
                                                    .bytes = f.bytes,
                                                    .from_uid = r->from_uid,
                                                    .message_id = (uint64_t)r->message_id,
                                                    .seq = r->message_seq,
                                                    .timestamp_ms = r->timestamp_ms });
    return l->call->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int list_add_message(void *arg, wkim_slice key, wkim_slice row)
{
    struct listing *l = arg;
    struct wk_cursor end = wk_cursor(wk_slice(key.p + key.n - sizeof(uint64_t), sizeof(uint64_t)));
    const uint64_t seq = wk_cursor_u64(&end);
    const uint64_t skip = seq == l->asked.from_seq ? l->asked.skip : 0;
    struct im_message_file file;
    struct wk_cursor files;
    struct wk_record r;

    if (l->visited++ == MESSAGES_MAX || l->read_bytes > READ_BYTES_MAX)
        return list_end_page(l, seq, 0);
    int rc = im_message_files_open(&files, row);

    if (rc == WKIM_OK)
        rc = im_pins_message(&l->messages, seq, &l->message);
    l->read_bytes += l->message.n;
    if (rc == WKIM_OK)
        rc = wk_record_decode(&r, wk_buf_slice(&l->message));
    for (uint64_t i = 0; rc == WKIM_OK && im_message_files_next(&files, &file); i++) {
        if (i >= skip && (l->asked.kind == WKIM_FILE_ANY || l->asked.kind == file.kind))
            rc = list_add_file(l, &r, file.id, i);
    }
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int list_scan(struct listing *l, uint64_t from, uint64_t to)
{
    struct wk_key first, last;

    if (from < l->messages.bounds.first)
        from = l->messages.bounds.first;
    if (l->asked.from_seq && to > l->asked.from_seq)
        to = l->asked.from_seq;
    if (from > to)
        return WKIM_OK;
    const struct wk_row_range range = {
        im_message_files_key(&first, &l->asked.key, l->asked.kind, from),
        im_message_files_key(&last, &l->asked.key, l->asked.kind, to), true
    };

    return wk_row_scan_range(l->store, l->slot, IM_TABLE_MESSAGE_FILES, &range, list_add_message,
                             l);
}

/* On a reader thread. */
static void list_read(struct im_slot *is, struct wk_call *c, struct im_visible v)
{
    struct listing l = { .call = c, .store = wk_slot_store(is->slot), .slot = c->slot };
    struct im_pins pins = { .n = 0 };

    (void)im_file_list_decode(&l.asked, wk_blob_slice(c->in));
    im_file_cursor_put(c, (struct im_file_cursor){ 0 });
    l.messages = (struct im_gaps){ .is = is, .key = l.asked.key, .now_ms = im_wall_ms(is->im) };
    int rc = im_bounds_get(is, &l.asked.key, &l.messages.bounds);

    if (rc == WKIM_OK)
        rc = list_scan(&l, v.first_seq, l.messages.bounds.last);
    if (rc == WKIM_OK && v.pinned_from < v.first_seq)
        rc = im_pins_get(is, &l.asked.key, &pins);
    for (uint32_t i = pins.n; rc == WKIM_OK && i > 0; i--) {
        const uint64_t seq = pins.seq[i - 1];

        if (seq >= v.pinned_from && seq < v.first_seq)
            rc = list_scan(&l, seq, seq);
    }
    c->code = rc < 0 ? rc : WKIM_OK;
    wk_buf_fini(&l.message);
    wk_buf_fini(&l.record);
}

static void list_read_all(struct im_slot *is, struct wk_call *c)
{
    list_read(is, c, (struct im_visible){ 0 });
}

static void list_checked(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                         size_t n)
{
    const struct im_visible visible = { v->first_seq, v->pinned_from };
    struct im_file_list r;
    (void)n;

    (void)im_file_list_decode(&r, wk_blob_slice(c->in));
    c->code = v->code;
    c->mark = NULL;
    if (c->code != WKIM_OK ||
        im_read_visible(is, c, r.uid, false, visible, list_read) == WK_CALL_DONE)
        wk_call_finish(c);
}

enum wk_call_result im_file_list_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_file_list r;

    if (im_file_list_decode(&r, wk_blob_slice(c->in)) != WKIM_OK || r.kind > WKIM_FILE_OTHER ||
        !r.limit || r.limit > WKIM_FILE_PAGE_MAX || r.uid.n > WK_UID_BYTES_MAX) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    if (!r.uid.n)
        return im_read(is, c, list_read_all);
    const struct im_check check = { .uid = r.uid,
                                    .keys = wk_blob_slice(c->in),
                                    .n_keys = 1,
                                    .action = WKIM_ACTION_READ,
                                    .hide_deleted = true,
                                    .then = list_checked };

    return im_check_start(is, c, &check);
}
