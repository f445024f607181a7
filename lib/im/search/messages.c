/* Searching messages.  Each channel is read from its newest message down, and the scan seeks past
 * messages that are too new or too old for the page. */
#include "im/search/internal.h"

#include "im/channel/gaps.h"
#include "im/event/event.h"
#include "im/search/text.h"
#include "proto/jsonrpc.h"

/* Ids and timestamps grow with message_seq only roughly, so skipping leaves a margin. */
#define CLOCK_SKEW_MS 2000   /* between nodes */
#define STORE_DELAY_MS 60000 /* from making an id to storing its message */
#define ID_TIME_SHIFT 22
#define BYTES_PER_COST 1024

enum { SCAN_PAUSE = 1, SCAN_SEEK = 2 };

struct messages {
    struct im_scan *scan;
    uint64_t now_ms;
    bool by_seq;          /* ranks are sequence numbers of one channel */
    bool holes;           /* which has deleted messages */
    bool by_recipient;    /* the query's channel is a user */
    struct wk_buf answer; /* the streamed text of the message being read */
    struct im_text_filter filter;
    /* The channel being read: */
    struct wk_buf id;
    uint8_t type;
    wkim_slice peer; /* the recipient's in this direct chat; borrowed from `id` */
    bool skip, bisected;
    uint64_t first_seq; /* older messages are deleted; 0: not read yet */
};

static struct im_stamp messages_stamp(const struct wk_record *record)
{
    return (struct im_stamp){ record->message_seq, (uint64_t)record->message_id,
                              record->timestamp_ms };
}

static int messages_take_stamp(void *arg, uint64_t seq, wkim_slice bytes)
{
    struct wk_record record;

    (void)seq;
    if (wk_record_decode(&record, bytes) != WKIM_OK)
        return WKIM_ECORRUPT;
    *(struct im_stamp *)arg = messages_stamp(&record);
    return 1;
}

int im_scan_newest(struct im_scan *scan, const struct wk_channel_key *channel, uint64_t first,
                   uint64_t last, bool holes, struct im_stamp *out)
{
    struct im_gaps g = { .is = scan->is, .key = *channel, .bounds = { 1, UINT64_MAX, 0 } };
    int rc = holes ? im_bounds_get(scan->is, channel, &g.bounds) : WKIM_OK;

    *out = (struct im_stamp){ 0 };
    scan->cost += IM_SCAN_SEEK_COST;
    if (rc == WKIM_OK)
        rc = im_gaps_scan(&g, first, last, true, messages_take_stamp, out);
    return rc < 0 ? rc : WKIM_OK;
}

static uint64_t messages_id_ms(uint64_t id)
{
    return (id >> ID_TIME_SHIFT) + WK_SNOWFLAKE_EPOCH_MS;
}

/* The lowest or highest rank that can still be on the page. */
static uint64_t messages_rank_bound(const struct im_scan *scan, bool highest)
{
    const bool inverted = scan->query.options & WKIM_SEARCH_OLDEST_FIRST;

    return im_score_rank(&scan->query,
                         highest != inverted ? scan->step.ceiling.rank : scan->best.cutoff.rank);
}

/* True if neither this message nor an earlier one of its channel can be a result. */
static bool messages_too_old(const struct messages *m, struct im_stamp at)
{
    const wkim_search_query *query = &m->scan->query;
    const uint64_t lowest = messages_rank_bound(m->scan, false), id_ms = messages_id_ms(at.id);
    const uint64_t latest_ms = (id_ms > at.timestamp_ms ? id_ms : at.timestamp_ms) + CLOCK_SKEW_MS;

    return at.seq < m->first_seq || latest_ms < query->since_ms ||
           (query->message_id > 0 && latest_ms < messages_id_ms((uint64_t)query->message_id)) ||
           (m->by_seq ? at.seq < lowest : latest_ms < messages_id_ms(lowest));
}

/* True if neither this message nor a later one of its channel can be a result. */
static bool messages_too_new(const struct messages *m, struct im_stamp at)
{
    const wkim_search_query *query = &m->scan->query;
    const uint64_t highest = messages_rank_bound(m->scan, true);
    const uint64_t earliest_ms = messages_id_ms(at.id) - STORE_DELAY_MS;

    return (query->until_ms && at.timestamp_ms > query->until_ms + CLOCK_SKEW_MS) ||
           (query->message_id > 0 && earliest_ms > messages_id_ms((uint64_t)query->message_id)) ||
           (m->by_seq ? at.seq > highest : earliest_ms > messages_id_ms(highest));
}

static int messages_seek_below(struct messages *m, const struct wk_browse_row *row, uint64_t seq)
{
    m->scan->cost += IM_SCAN_SEEK_COST;
    wk_browse_position_below(&m->scan->resume, row, seq);
    return m->scan->resume.oom ? WKIM_ENOMEM : SCAN_SEEK;
}

/* Seeks past the messages that are too new, of which `high` is one. */
static int messages_bisect(struct messages *m, const struct wk_browse_row *row, uint64_t high)
{
    m->bisected = true;
    for (uint64_t low = 1; low < high;) {
        const uint64_t middle = low + (high - low) / 2;
        struct im_stamp at;
        const int rc = im_scan_newest(m->scan, &row->channel, low, middle, m->holes, &at);

        if (rc != WKIM_OK)
            return rc;
        if (at.seq && messages_too_new(m, at))
            high = at.seq;
        else
            low = middle + 1;
    }
    return messages_seek_below(m, row, high);
}

/* Notes the other user, if the channel is a direct chat of the recipient. */
static bool messages_is_wanted_channel(struct messages *m)
{
    const wkim_search_query *query = &m->scan->query;
    wkim_channel_id id;

    m->peer = WK_LIT("");
    if (query->channel_type && m->type != query->channel_type)
        return false;
    if (m->by_recipient) {
        wkim_channel_id_read(&id, m->type, wk_buf_slice(&m->id));
        m->peer = wkim_channel_id_peer(&id, query->channel_id);
    }
    return m->peer.n || !query->channel_id.n ||
           wk_slice_eq(wk_buf_slice(&m->id), query->channel_id);
}

static int messages_enter_channel(struct messages *m, const struct wk_channel_key *channel,
                                  bool buffered)
{
    struct im_scan *scan = m->scan;
    const wkim_search_query *query = &scan->query;
    uint64_t sent;

    wk_buf_clear(&m->id);
    wk_buf_bytes(&m->id, channel->id.p, channel->id.n);
    if (m->id.oom)
        return WKIM_ENOMEM;
    /* To find a long channel, the store has read and discarded a buffer of its rows. */
    scan->cost += buffered || m->by_seq ? 0 : WK_BROWSE_BUFFER_ROWS;
    m->type = channel->type;
    m->first_seq = 0;
    m->bisected = false;
    m->skip = !messages_is_wanted_channel(m);
    /* The index of senders leaves out the system account. */
    if (m->skip || !query->uid.n || buffered || wk_slice_eq(query->uid, WK_LIT(WKIM_SYSTEM_UID)))
        return WKIM_OK;
    const int rc = wk_sent_get(scan->store, scan->slot, channel, query->uid, &sent);

    m->skip = rc == WKIM_ENOTFOUND;
    return m->skip ? WKIM_OK : rc;
}

static bool messages_match(const struct messages *m, const struct wk_record *record)
{
    const wkim_search_query *query = &m->scan->query;

    return (!query->uid.n || wk_slice_eq(record->from_uid, query->uid)) &&
           (!m->peer.n || wk_slice_eq(record->from_uid, m->peer)) &&
           (!query->message_id || record->message_id == query->message_id) &&
           (!query->client_msg_no.n || wk_slice_eq(record->client_msg_no, query->client_msg_no)) &&
           record->timestamp_ms >= query->since_ms &&
           (!query->until_ms || record->timestamp_ms <= query->until_ms) &&
           !im_hidden(m->scan->is->im, record, m->now_ms);
}

static int messages_add(struct messages *m, const struct wk_browse_row *row,
                        const struct wk_record *record)
{
    struct im_scan *scan = m->scan;
    const int loaded = im_events_answer(scan->is, record, &m->answer);

    scan->cost += m->answer.n / BYTES_PER_COST;
    if (loaded != WKIM_OK)
        return loaded;
    const int passes = im_text_filter_passes(&m->filter, record->payload, wk_buf_slice(&m->answer));
    if (passes != 1)
        return passes;
    if (!im_result_begin(scan, m->by_seq ? record->message_seq : (uint64_t)record->message_id,
                         row->key))
        return WKIM_OK;
    if (!m->first_seq) {
        struct wk_row_channel channel = { 0 };
        const int rc = wk_channel_get(scan->store, scan->slot, &row->channel, &channel);

        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
        m->first_seq = channel.retained_from ? channel.retained_from : 1;
    }
    if (record->message_seq < m->first_seq)
        return WKIM_OK;
    wk_buf_printf(&scan->json, ",\"message_id\":\"%lld\"", (long long)record->message_id);
    im_result_number(scan, "message_seq", record->message_seq);
    im_result_text(scan, "client_msg_no", record->client_msg_no);
    im_result_text(scan, "from_uid", record->from_uid);
    im_result_channel(scan, &row->channel);
    im_result_text(scan, "topic", record->topic);
    im_result_number(scan, "timestamp_ms", record->timestamp_ms);
    im_result_number(scan, "expire", record->expire_s);
    im_result_number(scan, "payload_bytes", record->payload.n);
    im_result_bool(scan, "is_stream", record->setting & WKIM_SETTING_STREAM);
    if (record->version) {
        im_result_number(scan, "version", record->version);
        im_result_number(scan, "updated_ms", record->updated_ms);
        im_result_text(scan, "revoker", record->revoker);
    }
    if (scan->query.options & WKIM_SEARCH_SECRETS) {
        wk_buf_printf(&scan->json, ",\"payload\":\"");
        wk_json_base64(&scan->json, record->payload);
        if (m->answer.n) {
            wk_buf_printf(&scan->json, "\",\"stream_data\":\"");
            wk_json_base64(&scan->json, wk_buf_slice(&m->answer));
        }
        wk_buf_u8(&scan->json, '"');
    }
    return im_result_end(scan);
}

static int messages_row(void *arg, const struct wk_browse_row *row)
{
    struct messages *m = arg;
    struct wk_record record;

    if (im_scan_pause(m->scan, row))
        return SCAN_PAUSE;
    m->scan->cost += row->u.record.n / BYTES_PER_COST;
    const bool same_channel =
        row->channel.type == m->type && wk_slice_eq(row->channel.id, wk_buf_slice(&m->id));

    if (same_channel && m->skip)
        return 0;
    if (wk_record_decode(&record, row->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    const struct im_stamp at = messages_stamp(&record);

    if (!same_channel) {
        const int rc = messages_enter_channel(m, &row->channel, row->buffered);

        if (rc != WKIM_OK)
            return rc;
    }
    m->skip = m->skip || messages_too_old(m, at);
    if (m->skip)
        return row->buffered ? 0 : messages_seek_below(m, row, 0);
    if (!m->bisected && !row->buffered && messages_too_new(m, at))
        return messages_bisect(m, row, at.seq);
    return messages_match(m, &record) ? messages_add(m, row, &record) : 0;
}

static int messages_row_of_channel(void *arg, uint64_t seq, wkim_slice record)
{
    struct messages *m = arg;
    const wkim_search_query *query = &m->scan->query;
    struct wk_browse_row row = { .table = WK_TABLE_MESSAGE,
                                 .channel = { query->channel_type, query->channel_id },
                                 .seq = seq,
                                 .u.record = record };
    struct wk_key key;

    wk_key_messages(&key, m->scan->slot, &row.channel);
    wk_key_u64(&key, seq);
    row.key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    return messages_row(m, &row);
}

/* As wk_browse for one channel, but it seeks past deleted and expired messages. */
static int messages_browse_channel(struct messages *m, const struct wk_browse_range *range)
{
    struct im_gaps g = { .is = m->scan->is, .key = range->channel, .now_ms = m->now_ms };
    uint64_t below = UINT64_MAX, first = 0;

    if (!wk_browse_position_seq(range->from, &below) || !wk_browse_position_seq(range->to, &first))
        return WKIM_EINVAL;
    const int rc = im_bounds_get(g.is, &g.key, &g.bounds);
    if (rc != WKIM_OK || !below)
        return rc;
    m->holes = g.bounds.holed_to >= g.bounds.first;
    return im_gaps_scan(&g, first, below - 1, true, messages_row_of_channel, m);
}

int im_scan_for_messages(struct im_scan *scan)
{
    const bool by_recipient = im_search_is_by_recipient(&scan->query);
    struct messages m = { .scan = scan,
                          .by_recipient = by_recipient,
                          .filter.query = scan->query.text,
                          .now_ms = im_wall_ms(scan->is->im),
                          .by_seq = scan->query.channel_id.n && scan->query.channel_type &&
                                    !by_recipient };
    struct wk_browse_range range = im_scan_range(scan, WK_TABLE_MESSAGE);
    int rc;

    if (m.by_seq)
        range.channel = (struct wk_channel_key){ scan->query.channel_type, scan->query.channel_id };
    while ((rc = m.by_seq ? messages_browse_channel(&m, &range)
                          : wk_browse(scan->store, &range, messages_row, &m)) == SCAN_SEEK)
        range.from = wk_buf_slice(&scan->resume);
    if (rc != SCAN_PAUSE)
        wk_buf_clear(&scan->resume);
    wk_buf_fini(&m.id);
    wk_buf_fini(&m.answer);
    im_text_filter_fini(&m.filter);
    return rc;
}
