/* The requests and answers of the operations that summaries.c serves.  IM_CHANNEL_STATE names any
 * parts of the state.  Each of the others asks for one part, in the bytes of its release. */
#include "im/history/summaries.h"
#include "im/access_requests.h"

static void codec_take_key(struct im_state_entry *e, struct wk_cursor *items)
{
    im_channel_key_decode(items, &e->item.key);
}

static int codec_decode_state(struct im_state_query *q, wkim_slice in)
{
    struct im_state_request r;
    const int rc = im_state_request_decode(&r, in);

    q->uids[q->n_uids++] = r.uid;
    q->parts = r.parts;
    q->enforce = r.enforce;
    q->catch_up = r.catch_up;
    q->since_ms = r.since_ms;
    q->count = r.count;
    q->share = r.share;
    q->spare = r.spare;
    q->heads_max = r.heads_max;
    q->items = wk_cursor(r.items);
    return r.parts < 2 * IM_STATE_HEAD && (!r.enforce || wk_uid_fits(r.uid)) ? rc : WKIM_EPROTO;
}

static void codec_take_state(struct im_state_entry *e, struct wk_cursor *items)
{
    (void)im_state_item_take(&e->item, items);
}

static void codec_put_state(const struct im_state_entry *e, struct wk_buf *out)
{
    wk_buf_u8(out, !e->no_news);
    if (!e->no_news)
        im_state_facts_encode(out, &e->facts);
}

static bool codec_copy_state(struct wk_cursor *answer, struct wk_buf *out)
{
    struct im_state_entry e = { .no_news = !wk_cursor_u8(answer) };

    if (!e.no_news)
        (void)im_state_facts_take(&e.facts, answer);
    codec_put_state(&e, out);
    return e.facts.has_head;
}

static int codec_decode_unchanged(struct im_state_query *q, wkim_slice in)
{
    struct im_unchanged r;
    const int rc = im_unchanged_decode(&r, in);

    q->uids[q->n_uids++] = r.uid;
    q->since_ms = r.since_ms;
    q->enforce = r.enforce;
    q->items = wk_cursor(r.keys);
    return rc;
}

static void codec_put_unchanged(const struct im_state_entry *e, struct wk_buf *out)
{
    wk_buf_u64(out, e->unchanged);
}

static int codec_decode_revised(struct im_state_query *q, wkim_slice in)
{
    struct im_revised r;
    const int rc = im_revised_decode(&r, in);

    q->uids[q->n_uids++] = WK_LIT("");
    q->since_ms = r.since_ms;
    q->enforce = r.with_settings;
    q->items = wk_cursor(r.keys);
    return rc;
}

static void codec_put_revised(const struct im_state_entry *e, struct wk_buf *out)
{
    wk_buf_u8(out, e->facts.revised);
}

static int codec_decode_access(struct im_state_query *q, wkim_slice in)
{
    struct im_access r;
    const int rc = im_access_decode(&r, in);

    q->uids[q->n_uids++] = r.uid;
    q->items = wk_cursor(r.keys);
    return rc;
}

static void codec_put_access(const struct im_state_entry *e, struct wk_buf *out)
{
    im_access_item_encode(out,
                          &(struct im_access_item){ .error = e->facts.denied ? -WKIM_EDENIED : 0,
                                                    .first_seq = e->facts.first_seq });
}

static int codec_decode_newest(struct im_state_query *q, wkim_slice in)
{
    q->items = wk_cursor(in);
    q->uids[q->n_uids++] = wk_cursor_str(&q->items);
    return q->items.bad ? WKIM_EPROTO : WKIM_OK;
}

static void codec_take_newest(struct im_state_entry *e, struct wk_cursor *items)
{
    struct im_newest_item i;

    (void)im_newest_item_take(&i, items);
    e->item = (struct im_state_item){ .key = i.key, .from = i.from, .hidden = i.hidden };
}

static void codec_put_newest(const struct im_state_entry *e, struct wk_buf *out)
{
    wk_buf_u64(out, e->facts.newest_seq);
    wk_buf_u64(out, e->facts.newest_ms);
}

static int codec_decode_unread(struct im_state_query *q, wkim_slice in)
{
    struct im_unread r;
    const int rc = im_unread_decode(&r, in);
    struct wk_cursor uids = wk_cursor(r.uids);

    while (wk_cursor_left(&uids) && !uids.bad && q->n_uids < IM_UNREAD_USERS_MAX)
        im_field_get_uid(&uids, &q->uids[q->n_uids++]);
    q->enforce = q->counts_access = r.enforce;
    q->background = r.background;
    q->items = wk_cursor(r.items);
    return uids.bad ? WKIM_EPROTO : rc;
}

static void codec_take_unread(struct im_state_entry *e, struct wk_cursor *items)
{
    struct im_unread_item i;

    (void)im_unread_item_take(&i, items);
    e->user = i.user;
    e->item = (struct im_state_item){
        .key = i.key, .read = i.read, .forced = i.forced, .hidden = i.hidden
    };
}

static void codec_put_unread(const struct im_state_entry *e, struct wk_buf *out)
{
    wk_buf_u64(out, e->facts.unread);
}

static int codec_decode_heads(struct im_state_query *q, wkim_slice in)
{
    struct im_heads r;
    const int rc = im_heads_decode(&r, in);

    q->uids[q->n_uids++] = r.uid;
    q->enforce = q->codec->op == IM_HEADS_AS;
    q->spare = r.spare;
    q->heads_max = UINT32_MAX;
    q->items = wk_cursor(r.items);
    return rc;
}

static void codec_take_heads(struct im_state_entry *e, struct wk_cursor *items)
{
    struct im_heads_item i;

    (void)im_heads_item_take(&i, items);
    e->count = i.count;
    e->share = i.share;
    e->item = (struct im_state_item){
        .key = i.key, .from = i.from, .read = i.read, .forced = i.forced, .hidden = i.hidden
    };
}

static void codec_put_nothing(const struct im_state_entry *e, struct wk_buf *out)
{
    (void)e;
    (void)out;
}

static const struct im_state_codec codecs[] = {
    { IM_CHANNEL_STATE, 0, codec_decode_state, codec_take_state, codec_put_state,
      codec_copy_state },
    { IM_UNREAD, IM_STATE_UNREAD, codec_decode_unread, codec_take_unread, codec_put_unread, NULL },
    { IM_UNCHANGED, IM_STATE_CHANGED, codec_decode_unchanged, codec_take_key, codec_put_unchanged,
      NULL },
    { IM_REVISED, IM_STATE_REVISED, codec_decode_revised, codec_take_key, codec_put_revised, NULL },
    { IM_ACCESS, IM_STATE_ACCESS, codec_decode_access, codec_take_key, codec_put_access, NULL },
    { IM_NEWEST, IM_STATE_NEWEST, codec_decode_newest, codec_take_newest, codec_put_newest, NULL },
    { IM_HEADS, IM_STATE_HEAD, codec_decode_heads, codec_take_heads, codec_put_nothing, NULL },
    { IM_HEADS_AS, IM_STATE_HEAD, codec_decode_heads, codec_take_heads, codec_put_nothing, NULL },
};

int im_state_decode(struct im_state_query *q, const struct wk_call *c)
{
    for (q->codec = codecs; q->codec->op != c->op; q->codec++)
        WK_ASSERT(q->codec + 1 < codecs + sizeof(codecs) / sizeof(codecs[0]));
    q->parts = q->codec->parts;
    const int rc = q->codec->decode(q, wk_blob_slice(c->in));
    return (q->parts & IM_STATE_CHANGED) && !q->since_ms ? WKIM_EPROTO : rc;
}
