#include "im/people/people.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json_write.h"
#include "crypto/crypto.h"
#include "im/access_requests.h"
#include "im/conversation/conversation.h"
#include "im/erasure_row.h"
#include "im/file_requests.h"
#include "im/outbox.h"
#include "im/report_requests.h"
#include "proto/thread_id.h"
#include "store/uncommitted.h"

#define PAGE_BYTES ((size_t)4 << 20)

_Static_assert(IM_REPORT_SLOT == IM_ERASURE_SLOT, "apply reads the erasures");

static void reports_json(struct wk_buf *out, wkim_slice id, const struct im_reported *r)
{
    wk_buf_printf(out, "{\"id\":\"%.*s\",\"reporter\":", (int)id.n, (const char *)id.p);
    wk_json_string(out, r->reporter);
    wk_buf_printf(out, ",\"reason\":");
    wk_json_string(out, r->reason);
    wk_buf_printf(out, ",\"reported_ms\":%" PRIu64 ",\"channel_id\":", r->reported_ms);
    wk_json_string(out, r->key.id);
    wk_buf_printf(out, ",\"channel_type\":%u,\"message_id\":\"%" PRId64 "\"", r->key.type,
                  (int64_t)r->message_id);
    wk_buf_printf(out, ",\"message_seq\":%" PRIu64 ",\"from_uid\":", r->seq);
    wk_json_string(out, r->from_uid);
    wk_buf_printf(out, ",\"timestamp_ms\":%" PRIu64 ",\"payload\":\"", r->timestamp_ms);
    wk_json_base64(out, r->payload);
    if (r->stream_data.n) {
        wk_buf_printf(out, "\",\"stream_data\":\"");
        wk_json_base64(out, r->stream_data);
    }
    wk_buf_printf(out, "\",\"truncated\":%s,\"edited\":%s}", r->truncated ? "true" : "false",
                  r->version ? "true" : "false");
}

static uint64_t reports_digest(const struct im_reported *r)
{
    const uint64_t numbers[] = { htobe64(r->message_id), htobe64(r->version), htobe64(r->key.type),
                                 htobe64(r->key.id.n) };
    uint8_t digest[32];

    wk_sha256(digest,
              (wkim_slice[]){ wk_slice(numbers, sizeof(numbers)), r->key.id, r->reporter,
                              r->stream_data },
              4);
    struct wk_cursor c = wk_cursor(wk_slice(digest, sizeof(digest)));
    return wk_cursor_u64(&c);
}

/* 1 if an erasure of the user is running or has ended since; otherwise 0, or an error. */
static int reports_is_erased(const struct wk_txn *txn, uint32_t slot, wkim_slice uid,
                             uint64_t since_ms)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_erasure e;
    int rc = wk_uncommitted_row_get(txn, slot, IM_TABLE_ERASURE, uid, &row);

    if (rc == WKIM_OK && im_erasure_decode(&e, wk_buf_slice(&row)) == WKIM_OK)
        rc = !e.finished_ms || e.finished_ms >= since_ms;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? 0 : rc;
}

static int reports_queue(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                         wkim_slice id, const struct im_reported *r)
{
    struct wk_buf json = WK_BUF_INIT, row = WK_BUF_INIT;

    reports_json(&json, id, r);
    wk_record_encode(&row, &(struct wk_record){ .message_id = (int64_t)(reports_digest(r) >> 1),
                                                .timestamp_ms = r->reported_ms,
                                                .from_uid = r->from_uid,
                                                .client_msg_no = r->reporter,
                                                .payload = wk_buf_slice(&json) });
    const int rc = json.oom || row.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        im_pending_put(is, txn, IM_PENDING_REPORT, cmd->id, wk_buf_slice(&row));
    if (cmd->call)
        cmd->call->stage = 1;
    wk_buf_fini(&json);
    wk_buf_fini(&row);
    return rc;
}

static void reports_hold_files(struct im_slot *is, wkim_slice id, const struct im_reported *r,
                               bool begins)
{
    struct wk_thread_id room;
    struct im_file_hold hold = { .place = wk_channel_place(&room, r->key.type, r->key.id),
                                 .holder = id,
                                 .begins = begins };

    for (size_t at = 0; at + IM_FILE_ID_BYTES <= r->files.n; at += IM_FILE_ID_BYTES) {
        hold.id = wk_slice(r->files.p + at, IM_FILE_ID_BYTES);
        im_holds_add(is, &hold, r->reported_ms);
    }
}

enum wk_call_result im_report_put_handle(struct im_slot *is, struct wk_call *c)
{
    if (wk_blob_slice(c->in).n && !im_pending_wanted(is->im, IM_PENDING_REPORT))
        c->in->p[0] = false;
    return WK_CALL_PROPOSE;
}

int im_report_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf old = WK_BUF_INIT;
    char id[IM_REPORT_ID_BYTES + 1];
    struct im_report_put put;
    struct im_reported r;

    if (im_report_put_decode(&put, cmd->in) != WKIM_OK ||
        im_reported_decode(&r, put.row) != WKIM_OK || r.from_uid.n > WK_UID_BYTES_MAX)
        return WKIM_EPROTO;
    int rc = reports_is_erased(txn, slot, r.from_uid, r.reported_ms);
    if (rc == 0)
        rc = reports_is_erased(txn, slot, r.reporter, r.reported_ms);
    if (rc > 0 && cmd->call)
        cmd->call->number[0] = 1;
    if (rc != 0)
        return rc < 0 ? rc : WKIM_OK;
    (void)snprintf(id, sizeof(id), "%016" PRIx64 "%016" PRIx64, ~r.message_id, reports_digest(&r));
    rc = wk_uncommitted_row_get(txn, slot, IM_TABLE_REPORT, wk_str(id), &old);
    wk_buf_fini(&old);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    wk_row_put(txn, slot, IM_TABLE_REPORT, wk_str(id), put.row);
    reports_hold_files(is, wk_str(id), &r, true);
    return put.notify ? reports_queue(is, txn, cmd, wk_str(id), &r) : WKIM_OK;
}

bool im_report_put_applied(struct im_slot *is, const struct im_command *cmd)
{
    if (cmd->call->stage)
        im_pending_tell(is, IM_PENDING_REPORT, WK_CLASS_USER);
    return true;
}

static int reports_drop(struct im_slot *is, struct wk_txn *txn, wkim_slice id)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_reported r;
    const int rc = wk_uncommitted_row_get(txn, wk_slot_id(is->slot), IM_TABLE_REPORT, id, &row);

    if (rc == WKIM_OK && im_reported_decode(&r, wk_buf_slice(&row)) == WKIM_OK)
        reports_hold_files(is, id, &r, false);
    wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_REPORT, id);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_reports_drop_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_reports_drop r;
    const int decoded = im_reports_drop_decode(&r, cmd->in);
    int rc = WKIM_OK;

    for (uint64_t i = 0; rc == WKIM_OK && i < r.ids.n; i++) {
        const wkim_slice id = wk_cursor_str(&r.ids.items);

        if (id.n == IM_REPORT_ID_BYTES)
            rc = reports_drop(is, txn, id);
    }
    return rc == WKIM_OK ? decoded : rc;
}

struct page {
    struct wk_buf *out;
    uint32_t n, limit;
};

static int reports_add(void *arg, wkim_slice id, wkim_slice row)
{
    struct page *p = arg;
    struct im_reported r;

    if (p->n == p->limit || p->out->n >= PAGE_BYTES) {
        wk_buf_printf(p->out, "],\"next_cursor\":\"%.*s\"}", (int)id.n, (const char *)id.p);
        return 1;
    }
    if (im_reported_decode(&r, row) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (p->n++)
        wk_buf_u8(p->out, ',');
    reports_json(p->out, id, &r);
    return 0;
}

static void reports_read(struct im_slot *is, struct wk_call *c)
{
    struct im_reports r;
    int rc = im_reports_decode(&r, wk_blob_slice(c->in));

    wk_buf_printf(&c->out, "{\"items\":[");
    if (rc == WKIM_OK)
        rc = wk_row_scan(wk_slot_store(is->slot), c->slot, IM_TABLE_REPORT, WK_LIT(""), r.from,
                         reports_add, &(struct page){ .out = &c->out, .limit = r.limit });
    if (rc == WKIM_OK)
        wk_buf_printf(&c->out, "]}");
    c->code = rc < 0 ? rc : WKIM_OK;
}

enum wk_call_result im_reports_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, reports_read);
}

static int reports_match_left(void *arg, const struct wk_channel_key *key, uint64_t left_ms)
{
    struct wk_call *c = arg;
    struct im_conv_hidden r;
    const int rc = im_conv_hidden_decode(&r, wk_blob_slice(c->in));

    if (key->type == r.key.type && wk_slice_eq(key->id, r.key.id))
        im_left_at_encode(&c->out, &(struct im_left_at){ .left_ms = left_ms });
    return c->out.oom ? WKIM_ENOMEM : rc;
}

static void reports_read_left(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_hidden r;

    c->code = im_conv_hidden_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_left_read(is, r.uid, &(uint64_t){ 0 }, reports_match_left, c);
}

enum wk_call_result im_left_at_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, reports_read_left);
}
