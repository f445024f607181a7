/* The calls that read or end the records of files (im/files/file_records.h).
 *
 * An id holds only a digest of its channel, which does not lead to the channel's slot.  So a call
 * that has nothing but an id asks one slot after the other.  Such calls are rare. */
#include "node/api/files/file.h"

#include <inttypes.h>
#include <stdio.h>

#include "im/files/file_records.h"
#include "node/files/store.h"

#define PAGE_DEFAULT 50
#define CURSOR_BYTES 48

const wkim_file_info *wkim_reply_file_info(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return r->answer == WK_ANSWER_FILE_INFOS && i < r->n_items ? (wkim_file_info *)r->items + i
                                                               : NULL;
}

/* Gives the reply room for so many items.  Returns NULL after it has set the error. */
static wkim_file_info *records_items(struct wkim_reply *r, size_t n)
{
    r->items = wk_calloc(n, sizeof(wkim_file_info));
    if (r->items)
        r->answer = WK_ANSWER_FILE_INFOS;
    else
        wk_reply_result(r, WKIM_ENOMEM, 0);
    return r->items;
}

/* ---- the list -------------------------------------------------------------------------------- */

/* A cursor is the two numbers of im_file_list, with a dot between them. */
static bool records_read_cursor(wkim_slice cursor, struct im_file_list *out)
{
    uint64_t *number = &out->from_seq;
    size_t digits = 0;

    for (size_t i = 0; i < cursor.n; i++) {
        if (cursor.p[i] == '.' && digits && number == &out->from_seq) {
            number = &out->skip;
            digits = 0;
        } else if (cursor.p[i] >= '0' && cursor.p[i] <= '9' && ++digits < 20) {
            *number = *number * 10 + (uint64_t)(cursor.p[i] - '0');
        } else {
            return false;
        }
    }
    return !cursor.n || (out->from_seq && digits && number == &out->skip);
}

static void records_fill_list(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));
    const struct im_file_cursor next = im_file_cursor_of(&a->call);
    struct im_file_listed f;

    if (r->code == WKIM_EDENIED)
        r->refusal = "channel_not_accessible";
    wkim_file_info *items = r->code == WKIM_OK ? records_items(r, WKIM_FILE_PAGE_MAX) : NULL;

    if (!items)
        return;
    while (r->n_items < WKIM_FILE_PAGE_MAX && im_file_listed_next(&f, &c))
        items[r->n_items++] = (wkim_file_info){ .size = sizeof(*items),
                                                .file_id = f.id,
                                                .content_type = f.content_type,
                                                .bytes = f.bytes,
                                                .from_uid = f.from_uid,
                                                .message_id = (int64_t)f.message_id,
                                                .message_seq = f.seq,
                                                .timestamp_ms = f.timestamp_ms,
                                                .state = WKIM_FILE_CARRIED };
    r->cursor = wk_calloc(1, CURSOR_BYTES);
    if (c.bad || wk_cursor_left(&c) || !r->cursor) {
        r->n_items = 0;
        wk_reply_result(r, r->cursor ? WKIM_ECORRUPT : WKIM_ENOMEM, 0);
        return;
    }
    if (next.from_seq)
        (void)snprintf(r->cursor, CURSOR_BYTES, "%" PRIu64 ".%" PRIu64, next.from_seq, next.skip);
    WK_REPLY_PAGE(r, .cursor = wk_str(r->cursor), .more = next.from_seq != 0);
}

int wkim_file_list(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                   uint8_t kind, wkim_slice cursor, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &kind, &cursor, &limit);
    struct im_file_list list = { .uid = login_uid, .kind = kind, .limit = limit };
    struct wk_api_target t;
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("cursor", cursor.p, cursor.n);
    if (rc == WKIM_OK && login_uid.n)
        rc = wk_api_check_uid("login_uid", login_uid);
    if (rc != WKIM_OK)
        return rc;
    if (kind > WKIM_FILE_OTHER)
        return wk_refuse(WKIM_EINVAL, "kind is not a wkim_file_kind");
    if (!records_read_cursor(cursor, &list))
        return wk_refuse(WKIM_EINVAL, "cursor is not that of a page of files");
    if (!limit || limit > WKIM_FILE_PAGE_MAX)
        list.limit = limit ? WKIM_FILE_PAGE_MAX : PAGE_DEFAULT;
    rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    list.key = t.key;
    im_file_list_encode(&t.request, &list);
    return wk_api_target_send(&t, IM_FILE_LIST, WK_REPLY_NONE, records_fill_list, q, tag);
}

/* ---- one file by its id, which is the call's text -------------------------------------------- */

/* Returns false if the search is over.  A slot that does not answer ends it, because the file may
 * be there. */
static bool records_ask_next_slot(struct wk_api_call *a)
{
    struct wk_buf id = WK_BUF_INIT;

    if (a->call.code != WKIM_ENOTFOUND ||
        a->call.slot + 1 == wk_cluster_slot_count(a->node->cluster))
        return false;
    wk_buf_bytes(&id, a->text.p, a->text.n);
    wk_file_call_next(a, IM_FILE_GET, a->call.slot + 1, &id, a->call.done);
    return true;
}

static int records_find(wkim_node *n, wkim_slice id, void (*done)(struct wk_call *c),
                        void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                        uint64_t tag)
{
    struct wk_buf request = WK_BUF_INIT;
    struct wk_api_call *a = NULL;
    int rc = wk_file_check_id(id);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_bytes(&request, id.p, id.n);
    rc = wk_api_prepare(&a, n, IM_FILE_GET, 0, &request, id, q, tag);
    if (!a)
        return rc;
    a->fill = fill;
    a->call.done = done;
    wk_call_send(n->cluster, &a->call);
    return WKIM_OK;
}

static void records_on_got(struct wk_call *c)
{
    if (records_ask_next_slot(WK_CONTAINER(c, struct wk_api_call, call)))
        return;
    if (c->code == WKIM_ENOTFOUND) {
        c->code = WKIM_OK;
        wk_buf_clear(&c->out);
    }
    wk_api_done(c);
}

static uint8_t records_public_state(uint8_t state)
{
    static const uint8_t states[] = {
        [0] = WKIM_FILE_UNRECORDED,
        [IM_FILE_UPLOADED] = WKIM_FILE_UPLOADED,
        [IM_FILE_DECLARED] = WKIM_FILE_DECLARED,
        [IM_FILE_CARRIED] = WKIM_FILE_CARRIED,
        [IM_FILE_ENDED] = WKIM_FILE_ENDED,
        [IM_FILE_ERASED] = WKIM_FILE_ENDED,
        [IM_FILE_DELETING] = WKIM_FILE_DELETING,
        [IM_FILE_DELETED] = WKIM_FILE_DELETED,
    };

    return states[state];
}

/* The reply's bytes are the record, or nothing.  They become the id, the type and the URL. */
static void records_fill_info(struct wk_api_call *a, struct wkim_reply *r)
{
    const wkim_slice id = wk_buf_slice(&a->text);
    struct im_file f = { .state = 0 };
    struct wk_buf texts = WK_BUF_INIT;
    struct wk_file_signing s;

    if (r->code == WKIM_OK && r->bytes.n)
        wk_reply_result(r, im_file_parse(&f, wk_buf_slice(&r->bytes)), 0);
    wkim_file_info *info = r->code == WKIM_OK ? records_items(r, 1) : NULL;

    if (!info)
        return;
    const bool is_only_counted = im_file_is_stray(&f) && f.state == IM_FILE_UPLOADED;
    const uint8_t state = is_only_counted ? WKIM_FILE_UNRECORDED : records_public_state(f.state);

    texts.oom = !wk_file_signing_init(&s, a->node);
    wk_buf_str(&texts, id);
    wk_buf_str(&texts, f.content_type);
    if (!texts.oom && state < WKIM_FILE_DELETING) {
        wk_sigv4_get(&s.url, &s.s3, id, WK_LIT(""));
        const wkim_slice url = wk_file_signing_url(&s);

        wk_buf_bytes(&texts, url.p, url.n);
        info->expires_ms = wk_file_signing_expires_ms(&s);
    }
    if (texts.oom || s.url.oom)
        wk_reply_result(r, WKIM_ENOMEM, 0);
    wk_file_signing_fini(&s);
    wk_reply_fill(r, &texts, WK_REPLY_NONE);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));

    info->size = sizeof(*info);
    info->file_id = wk_cursor_str(&c);
    info->content_type = wk_cursor_str(&c);
    info->url = wk_cursor_rest(&c);
    info->bytes = f.bytes;
    info->state = state;
    r->n_items = r->code == WKIM_OK;
}

int wkim_file_get(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&file_id);
    const int rc = wk_file_ready(n, true);

    return rc == WKIM_OK ? records_find(n, file_id, records_on_got, records_fill_info, q, tag) : rc;
}

/* A restore cannot count the strays of a bucket, so they have no record at all.  Neither has an
 * avatar from below level 10, which is deleted in the same way. */
static bool records_is_deletable_stray(const struct wk_api_call *a)
{
    const wkim_slice id = wk_buf_slice(&a->text);
    struct im_file_missing missing;

    if (a->call.code == WKIM_ENOTFOUND && im_is_avatar_id(id) && !im_file_had_record(id))
        return true;
    return a->call.code == WKIM_ENOTFOUND &&
           im_file_missing_decode(&missing, wk_buf_slice(&a->call.out)) == WKIM_OK &&
           missing.may_be_stray;
}

static void records_on_found(struct wk_call *c)
{
    struct wk_api_call *a = WK_CONTAINER(c, struct wk_api_call, call);
    struct wk_buf request = WK_BUF_INIT;

    if (records_ask_next_slot(a))
        return;
    if (records_is_deletable_stray(a)) {
        im_file_add_encode(&request, &(struct im_file_add){ .id = wk_buf_slice(&a->text),
                                                            .state = IM_FILE_DELETING });
        wk_file_call_next(a, IM_FILE_ADD, c->slot, &request, wk_api_done);
        return;
    }
    if (c->code != WKIM_OK) {
        wk_api_done(c);
        return;
    }
    im_file_end_encode(&request, &(struct im_file_end){ .id = wk_buf_slice(&a->text) });
    wk_file_call_next(a, IM_FILE_END, c->slot, &request, wk_api_done);
}

static void records_fill_deleted(struct wk_api_call *a, struct wkim_reply *r)
{
    (void)a;
    if (r->code == WKIM_ENOTFOUND)
        (void)snprintf(r->text, sizeof(r->text),
                       "the file has no record: it has been deleted, or is from before release "
                       "0.9.0");
}

int wkim_file_delete(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&file_id);
    const int rc = wk_file_store_is_missing(n) ? wk_api_started(n) : wk_file_ready(n, false);

    return rc == WKIM_OK ? records_find(n, file_id, records_on_found, records_fill_deleted, q, tag)
                         : rc;
}
