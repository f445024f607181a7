/* wkim_search: sends bounded steps to one slot after another and merges their results.
 *
 * A part is the range of rows that fits into one call's scan limit.  While a part has more
 * results, the cursor holds its start, its end and the score of the last result; after that, only
 * the start of the next part. */
#include "node/api/page_memory.h"
#include "node/reply.h"

#include "im/search/search.h"
#include "proto/id.h"
#include "store/browse.h"

#define PAGE_DEFAULT 100
#define STEP_ROWS 30000
#define FILTER_BYTES_MAX 4096
#define END_UNKNOWN UINT16_MAX

static const struct im_score no_ceiling = { UINT64_MAX, UINT64_MAX };

struct place {
    uint16_t slot;
    struct wk_buf position; /* empty: the start of the slot */
};

struct search {
    struct wk_call call;
    struct wkim_node *node;
    struct wkim_queue *queue;
    struct wkim_reply *reply;
    uint8_t kind;
    struct wk_buf query;  /* encoded */
    struct wk_buf wanted; /* a byte per slot */
    struct place start, at, end;
    struct im_score ceiling;
    struct im_best best;
    size_t held;     /* of the read memory, for `best` */
    uint64_t budget; /* rows left while the end of the part is unknown */
};

static void search_free(struct search *s)
{
    wk_buf_fini(&s->query);
    wk_buf_fini(&s->wanted);
    wk_buf_fini(&s->start.position);
    wk_buf_fini(&s->at.position);
    wk_buf_fini(&s->end.position);
    im_best_fini(&s->best);
    wk_free(s);
}

static int search_place_set(struct place *place, uint16_t slot, wkim_slice position)
{
    place->slot = slot;
    wk_buf_clear(&place->position);
    wk_buf_bytes(&place->position, position.p, position.n);
    return place->position.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void search_cursor_encode(struct wk_buf *out, uint8_t kind, const struct place *start,
                                 const struct place *end, struct im_score ceiling)
{
    wk_buf_u8(out, kind);
    wk_buf_u16(out, start->slot);
    wk_buf_u16(out, end->slot);
    wk_buf_str(out, wk_buf_slice(&start->position));
    wk_buf_str(out, wk_buf_slice(&end->position));
    im_score_encode(out, ceiling);
}

static int search_cursor_decode(struct search *s, wkim_slice cursor)
{
    struct wk_cursor in = wk_cursor(cursor);
    const uint8_t kind = wk_cursor_u8(&in);
    const uint16_t first = wk_cursor_u16(&in), last = wk_cursor_u16(&in);
    const wkim_slice from = wk_cursor_str(&in), to = wk_cursor_str(&in);
    const struct im_score ceiling = im_score_decode(&in);

    if (in.bad || wk_cursor_left(&in) || kind != s->kind || first >= s->wanted.n || last < first ||
        from.n > WK_BROWSE_POSITION_MAX || to.n > WK_BROWSE_POSITION_MAX)
        return wk_refuse(WKIM_EINVAL, "cursor does not belong to this list");
    if (im_score_below(ceiling, s->ceiling))
        s->ceiling = ceiling;
    if (search_place_set(&s->start, first, from) != WKIM_OK ||
        search_place_set(&s->at, first, from) != WKIM_OK)
        return WKIM_ENOMEM;
    return search_place_set(&s->end, last, to);
}

static int search_fill_reply(struct search *s)
{
    static const struct place unknown = { .slot = END_UNKNOWN };
    const struct place *end = s->end.slot == END_UNKNOWN ? &s->at : &s->end;
    struct wk_buf cursor = WK_BUF_INIT, rows = WK_BUF_INIT;

    if (s->best.n && s->best.cutoff.tie)
        search_cursor_encode(&cursor, s->kind, &s->start, end,
                             s->best.results[s->best.n - 1].score);
    else if (end->slot < s->wanted.n)
        search_cursor_encode(&cursor, s->kind, end, &unknown, no_ceiling);
    s->reply->cursor = (char *)cursor.p;
    for (size_t i = 0; i < s->best.n; i++) {
        const wkim_slice json = wk_blob_slice(s->best.results[i].json);

        if (i)
            wk_buf_u8(&rows, ',');
        wk_buf_bytes(&rows, json.p, json.n);
    }
    if (cursor.oom || rows.oom) {
        wk_buf_fini(&rows);
        return WKIM_ENOMEM;
    }
    WK_REPLY_PAGE(s->reply, .cursor = wk_buf_slice(&cursor), .more = cursor.n != 0);
    wk_reply_fill(s->reply, &rows, WK_REPLY_JSON);
    return WKIM_OK;
}

static void search_finish(struct search *s, int code)
{
    struct wkim_node *node = s->node;

    wk_reply_result(s->reply, code == WKIM_OK ? search_fill_reply(s) : code, 0);
    (void)wk_page_memory_hold(s->queue, &s->held, 0);
    wk_queue_put(s->queue, s->reply);
    wk_queue_unref(s->queue);
    search_free(s);
    wk_api_leave(node);
}

static int search_merge(struct search *s, const struct wk_call *c)
{
    struct wk_cursor out = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice resume = wk_cursor_str(&out);
    const int rc = im_best_merge(&s->best, &out);

    if (rc != WKIM_OK)
        return rc;
    if (s->end.slot == END_UNKNOWN)
        s->budget -= c->number[0] < s->budget ? c->number[0] : s->budget;
    return search_place_set(&s->at, (uint16_t)(s->at.slot + !resume.n), resume);
}

static void search_continue(struct search *s);

static void search_step_done(struct wk_call *c)
{
    struct search *s = WK_CONTAINER(c, struct search, call);
    int rc = c->code == WKIM_OK ? search_merge(s, c) : c->code;

    wk_call_fini(c);
    if (rc == WKIM_OK)
        rc = wk_page_memory_hold(s->queue, &s->held, s->best.bytes);
    if (rc == WKIM_OK && atomic_load(&s->node->stopping))
        rc = WKIM_ESTOPPED;
    if (rc == WKIM_OK)
        search_continue(s);
    else
        search_finish(s, rc);
}

static bool search_part_done(const struct search *s)
{
    return !s->budget || s->at.slot >= s->wanted.n || s->at.slot > s->end.slot ||
           (s->at.slot == s->end.slot && !s->end.position.n);
}

static void search_continue(struct search *s)
{
    for (; s->at.slot < s->wanted.n && !s->wanted.p[s->at.slot]; s->at.slot++)
        wk_buf_clear(&s->at.position);
    if (search_part_done(s)) {
        search_finish(s, WKIM_OK);
        return;
    }
    const struct im_search_step step = {
        .from = wk_buf_slice(&s->at.position),
        .to = s->at.slot == s->end.slot ? wk_buf_slice(&s->end.position) : wk_slice(NULL, 0),
        .ceiling = s->ceiling,
        .cutoff = s->best.cutoff,
        .budget = s->budget < STEP_ROWS ? (uint32_t)s->budget : STEP_ROWS,
    };
    struct wk_buf in = WK_BUF_INIT;

    im_search_step_encode(&in, &step);
    wk_buf_bytes(&in, s->query.p, s->query.n);
    struct wk_blob *request = wk_blob_take(&in);

    if (!request) {
        search_finish(s, WKIM_ENOMEM);
        return;
    }
    wk_call_init(&s->call, IM_SEARCH, request, search_step_done);
    s->call.slot = s->at.slot;
    s->call.memory = wk_queue_memory(s->queue);
    wk_call_send(s->node->cluster, &s->call);
}

/* A query that names a user or a channel needs only that one's slot. */
static void search_choose_slots(struct search *s, const wkim_search_query *query)
{
    const bool by_channel = s->kind == WKIM_SEARCH_CHANNELS || s->kind == WKIM_SEARCH_MESSAGES;
    const uint32_t count = wk_cluster_slot_count(s->node->cluster);
    uint32_t only = count;

    if (by_channel && query->channel_id.n && !im_search_is_by_recipient(query))
        only = im_channel_slot(s->node->cluster, query->channel_type, query->channel_id);
    else if (!by_channel && query->uid.n)
        only = wk_api_slot(s->node, query->uid);
    for (uint32_t slot = 0; slot < count; slot++)
        wk_buf_u8(&s->wanted, (only == count || only == slot) &&
                                  (slot >= query->slots.n || query->slots.p[slot]));
}

static int search_prepare(struct search *s, wkim_search_query query)
{
    struct wk_buf stored_id = WK_BUF_INIT;

    /* A sender and a recipient have only one chat. */
    if (query.channel_id.n)
        wk_channel_id_put(&stored_id, query.channel_type, query.channel_id,
                          im_search_is_by_recipient(&query) ? query.uid : wk_slice(NULL, 0), false);
    query.channel_id = wk_buf_slice(&stored_id);
    query.limit = query.limit ? query.limit : PAGE_DEFAULT;
    query.until_ms = query.until_ms > INT64_MAX ? 0 : query.until_ms;
    s->kind = (uint8_t)query.kind;
    s->best.limit = query.limit;
    s->budget = query.scan_limit ? query.scan_limit : WKIM_SEARCH_SCAN_DEFAULT;
    s->end.slot = END_UNKNOWN;
    s->ceiling = query.after_rank ? (struct im_score){ im_score_rank(&query, query.after_rank), 0 }
                                  : no_ceiling;
    search_choose_slots(s, &query);
    im_search_query_encode(&s->query, &query);
    const bool oom = stored_id.oom || s->wanted.oom || s->query.oom;

    wk_buf_fini(&stored_id);
    if (oom)
        return WKIM_ENOMEM;
    return query.cursor.n ? search_cursor_decode(s, query.cursor) : WKIM_OK;
}

static int search_check(const wkim_search_query *query)
{
    const struct {
        const char *name;
        wkim_slice value;
        size_t max;
    } slices[] = {
        { "cursor", query->cursor, SIZE_MAX },
        { "slots", query->slots, SIZE_MAX },
        { "uid", query->uid, FILTER_BYTES_MAX },
        { "channel_id", query->channel_id, FILTER_BYTES_MAX },
        { "text", query->text, FILTER_BYTES_MAX },
        { "client_msg_no", query->client_msg_no, FILTER_BYTES_MAX },
    };
    int rc = WKIM_OK;

    if (query->kind < WKIM_SEARCH_USERS || query->kind > WKIM_SEARCH_MESSAGES)
        return wk_refuse(WKIM_EINVAL, "kind is %u, not one of enum wkim_search_kind", query->kind);
    if (query->limit > WKIM_SEARCH_PAGE_MAX)
        return wk_refuse(WKIM_ETOOBIG, "limit is %u, at most %d is allowed", query->limit,
                         WKIM_SEARCH_PAGE_MAX);
    for (size_t i = 0; rc == WKIM_OK && i < sizeof(slices) / sizeof(slices[0]); i++) {
        rc = wk_api_check_given(slices[i].name, slices[i].value.p, slices[i].value.n);
        if (rc == WKIM_OK)
            rc = wk_api_check_bytes(slices[i].name, slices[i].value.n, slices[i].max);
    }
    return rc;
}

static int search_start(wkim_node *n, const wkim_search_query *query, wkim_queue *q, uint64_t tag)
{
    struct search *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return WKIM_ENOMEM;
    s->node = n;
    s->reply = wk_reply_new(WKIM_REPLY_CALL, tag);
    int rc = s->reply ? search_prepare(s, *query) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        rc = wk_api_enter(n);
    if (rc != WKIM_OK) {
        wkim_reply_free(s->reply);
        search_free(s);
        return rc;
    }
    s->queue = wk_queue_ref(q);
    search_continue(s);
    return WKIM_OK;
}

int wkim_search(wkim_node *n, const wkim_search_query *query, wkim_queue *q, uint64_t tag)
{
    wkim_search_query sized;
    int rc = WK_SIZED_IN(&sized, query, "query");

    if (rc == WKIM_OK)
        rc = search_check(&sized);
    if (rc == WKIM_OK)
        rc = wk_api_started(n);
    if (rc == WKIM_OK)
        rc = search_start(n, &sized, q, tag);
    return rc == WKIM_ENOMEM ? wk_refuse(rc, "%s", wkim_strerror(rc)) : rc;
}
