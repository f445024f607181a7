#include "fulltext/internal.h"

#include "base/level.h"
#include "crypto/crypto.h"
#include "node/reply.h"
#include "proto/thread_id.h"

#define PAGE_BYTES_MAX (32U << 20)
#define MESSAGE_BYTES (1U << 20) /* that one under way counts for against bytes_max */
#define PAGE_COPIES 3            /* as values, and as a text that grows by doubling */
/* A link ends when 64 MiB wait for it, and all hits may be large and on one node.  So the 32
 * searches of a node share this many messages under way, and beyond that each asks for one. */
#define FETCHING_MAX 24U

struct access {
    struct ft_query *query;
    struct ft_channel **channels; /* those that are asked */
};

struct page {
    struct ft_query *query;
    struct ft_hit *hits;
    json_t **messages; /* one for each hit; NULL: it is outdated */
    size_t bytes;      /* of the payloads */
    size_t text_bytes; /* the answer will have at least so many */
};

/* The channel as `uid` names it. */
static wkim_slice verify_name(const struct ft_channel *c, wkim_slice uid)
{
    wkim_channel_id id;

    if (!uid.n && c->name.n)
        return c->name;
    wkim_channel_id_read(&id, c->type, c->id);
    return uid.n && c->type == WKIM_CHANNEL_PERSON ? wkim_channel_id_peer(&id, uid) : c->id;
}

static wkim_slice verify_prefix(wkim_slice id, char separator)
{
    const uint8_t *end = memchr(id.p, separator, id.n);

    return end ? wk_slice(id.p, (size_t)(end - id.p)) : id;
}

static void verify_hide_before(struct ft_channel *c, uint64_t first_seq)
{
    if (first_seq > c->cleared_seq)
        c->cleared_seq = first_seq - 1;
}

static int verify_ask_rule(void *user, size_t i, wkim_queue *queue)
{
    const struct access *a = user;
    const struct ft_query *q = a->query;
    const struct ft_channel *c = a->channels[i];
    /* A thread has no conversation, from which its cleared position could be known already. */
    const int action = wk_is_thread(c->type, c->id) ? WKIM_ACTION_READ : WKIM_ACTION_SEARCH;

    return wkim_access_check(q->owner->node, q->uid, c->id, c->type, action, queue, i);
}

static int verify_on_rule(void *user, size_t i, const wkim_reply *reply)
{
    const struct access *a = user;
    const wkim_access *access = wkim_reply_access(reply);
    struct ft_channel *c = a->channels[i];

    c->denied = !access;
    if (access)
        verify_hide_before(c, access->first_seq);
    return wkim_reply_code(reply) == WKIM_EDENIED ? WKIM_OK : wkim_reply_code(reply);
}

int ft_check_access(struct ft_query *q)
{
    struct access a = { q, (struct ft_channel **)wk_arena_alloc(
                               &q->arena, (q->n_hits + 1) * sizeof(struct ft_channel *)) };
    size_t count = 0, kept = 0;

    if (!a.channels)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < q->n_hits; i++) {
        struct ft_channel *c = q->hits[i].channel;

        if (c->is_checked)
            continue;
        c->is_checked = true;
        /* Conversation lists hide the chat with the system account. */
        c->denied = c->type == WKIM_CHANNEL_PERSON &&
                    wk_slice_eq(verify_name(c, q->uid), WK_LIT(WKIM_SYSTEM_UID));
        if (!c->denied)
            a.channels[count++] = c;
    }
    const int rc = ft_calls(q->owner, count, verify_ask_rule, verify_on_rule, &a, q->deadline_ms);
    for (size_t i = 0; i < q->n_hits; i++) {
        const struct ft_hit hit = q->hits[i];

        if (!hit.channel->denied && hit.seq > hit.channel->cleared_seq)
            q->hits[kept++] = hit;
    }
    q->n_hits = kept;
    return rc;
}

static json_t *verify_string(wkim_slice s)
{
    return s.n && wk_slice_is_utf8(s) ? json_stringn((const char *)s.p, s.n) : json_string("");
}

static json_t *verify_base64(wkim_slice bytes)
{
    char *text = wk_malloc(WK_BASE64_LEN(bytes.n) + 1);

    if (!text)
        return NULL;
    wk_base64_encode(text, bytes.p, bytes.n);
    json_t *value = json_stringn(text, WK_BASE64_LEN(bytes.n));
    wk_free(text);
    return value;
}

/* The payload in base64, with the requested highlights.  NULL: no memory. */
static json_t *verify_payload(const struct ft_query *q, wkim_slice bytes, wkim_slice searched)
{
    const json_t *names = json_object_get(q->request, "highlights");

    if (!json_array_size(names))
        return verify_base64(bytes);
    json_t *payload = ft_parse(searched), *marked = json_object(), *value = NULL;
    struct wk_buf text = WK_BUF_INIT;
    bool ok = true;

    for (size_t i = 0; ok && i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));

        if (name && strncmp(name, "payload.", strlen("payload.")) == 0)
            name += strlen("payload.");
        if (!name || !wk_json_member(payload, name).n || json_object_get(marked, name))
            continue;
        const wkim_slice queries[] = { wk_json_member(json_object_get(q->request, "payload"), name),
                                       wk_json_member(q->request, "text") };
        ft_highlight(&text, wk_json_member(payload, name), queries, 2);
        ok =
            !text.oom && json_object_set_new(marked, name, verify_string(wk_buf_slice(&text))) == 0;
        wk_buf_clear(&text);
    }
    wk_json_dump(&text, ok && json_object_update(payload, marked) == 0 ? payload : NULL, 0);
    if (!text.oom)
        value = verify_base64(wk_buf_slice(&text));
    wk_buf_fini(&text);
    json_decref(payload);
    json_decref(marked);
    return value;
}

static int verify_ask_message(void *user, size_t i, wkim_queue *queue)
{
    const struct page *p = user;
    const struct ft_channel *c = p->hits[i].channel;
    const wkim_slice viewer =
        c->type == WKIM_CHANNEL_PERSON ? verify_prefix(c->id, '@') : p->query->uid;
    const wkim_message_find find = { .size = sizeof(find),
                                     .login_uid = viewer,
                                     .channel_id = verify_name(c, viewer),
                                     .channel_type = c->type,
                                     .enforce = WKIM_ENFORCE_OFF, /* ft_check_access has run */
                                     .seqs = &p->hits[i].seq,
                                     .n_seqs = 1 };

    return wkim_message_get(p->query->owner->node, &find, queue, i);
}

static json_t *verify_version(const wkim_message *m)
{
    return json_pack("{so sI}", "version", json_sprintf("%llu", (unsigned long long)m->version),
                     "updated_at_ms", (json_int_t)m->updated_ms);
}

static int verify_result(struct page *p, size_t i, const wkim_message *m, wkim_slice searched,
                         wkim_slice answer)
{
    const struct wk_fulltext_limits *limits = &p->query->limits;
    const wkim_slice uid = p->query->uid;
    struct wk_thread_name room;
    const wkim_slice name =
        wk_thread_name_for(&room, m->channel_type, verify_name(p->hits[i].channel, uid), uid);

    if (wk_now_ms() > p->query->deadline_ms)
        return wk_refuse(WKIM_ETIMEOUT, "the page took too long: lower limit");
    p->bytes += searched.n;
    if (p->bytes > PAGE_BYTES_MAX)
        return wk_refuse(WKIM_EINVAL, "the page has more than 32 MiB of payloads: lower limit");
    p->messages[i] = json_pack(
        "{sI so sI so so so si so sI so so}", "message_id", (json_int_t)m->message_id,
        "message_idstr", json_sprintf("%lld", (long long)m->message_id), "message_seq",
        (json_int_t)m->message_seq, "client_msg_no", verify_string(m->client_msg_no), "from_uid",
        verify_string(m->from_uid), "channel_id", verify_string(name), "channel_type",
        m->channel_type, "topic", verify_string(m->topic), "timestamp",
        (json_int_t)(m->timestamp_ms / 1000), "payload",
        verify_payload(p->query, m->payload, searched), "payload_json", verify_string(m->payload));
    if (answer.n && json_object_set_new(p->messages[i], "stream_data", verify_string(answer)) != 0)
        return WKIM_ENOMEM;
    if (m->version && json_object_update_new(p->messages[i], verify_version(m)) != 0)
        return WKIM_ENOMEM;
    p->text_bytes += json_string_length(json_object_get(p->messages[i], "payload")) +
                     json_string_length(json_object_get(p->messages[i], "payload_json")) +
                     json_string_length(json_object_get(p->messages[i], "stream_data"));
    if (limits->bytes_max && p->text_bytes > limits->bytes_max)
        return wk_refuse(WKIM_ETOOBIG, "the page is too long: lower limit");
    if (limits->hold && !limits->hold(limits->user, PAGE_COPIES * p->text_bytes))
        return wk_refuse(WKIM_EBUSY, "there is no memory for the page now");
    return p->messages[i] ? WKIM_OK : WKIM_ENOMEM;
}

static int verify_on_message(void *user, size_t i, const wkim_reply *reply)
{
    struct page *p = user;
    const wkim_message *m = wkim_reply_message(reply, 0);
    struct wk_buf text = WK_BUF_INIT, copy = WK_BUF_INIT;

    if (!m)
        return wkim_reply_code(reply);
    wk_buf_u8(&text, '{');
    wk_buf_bytes(&text, m->events.p, m->events.n);
    wk_buf_u8(&text, '}');
    json_t *events = ft_parse(wk_buf_slice(&text));
    const wkim_slice searched = ft_searched(p->query->owner, &copy, m->payload, ft_answer(events));
    int rc = text.oom || copy.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && ft_digest(searched) == p->hits[i].digest)
        rc = verify_result(p, i, m, searched, ft_answer(events));
    json_decref(events);
    wk_buf_fini(&text);
    wk_buf_fini(&copy);
    return rc;
}

/* Returns how many of the wanted messages may be asked for now. */
static size_t verify_reserve(struct wk_fulltext *f, size_t wanted)
{
    size_t fetching = atomic_load(&f->fetching), count;

    do {
        const size_t left = fetching < FETCHING_MAX ? FETCHING_MAX - fetching : 1;

        count = wanted < left ? wanted : left;
    } while (!atomic_compare_exchange_weak(&f->fetching, &fetching, fetching + count));
    return count;
}

int ft_read_page(struct ft_query *q, json_t *messages)
{
    struct page p = { .query = q, .messages = (json_t **)wk_calloc(q->limit, sizeof(json_t *)) };
    size_t next = (q->page - 1) * q->limit, outdated = 0;
    int rc = p.messages ? WKIM_OK : WKIM_ENOMEM;

    while (rc == WKIM_OK && next < q->n_hits && json_array_size(messages) < q->limit) {
        const size_t missing = q->limit - json_array_size(messages);
        size_t count = missing < q->n_hits - next ? missing : q->n_hits - next;

        if (q->limits.bytes_max && count > q->limits.bytes_max / MESSAGE_BYTES + 1)
            count = q->limits.bytes_max / MESSAGE_BYTES + 1;
        count = verify_reserve(q->owner, count);
        p.hits = q->hits + next;
        next += count;
        rc = ft_calls(q->owner, count, verify_ask_message, verify_on_message, &p, q->deadline_ms);
        atomic_fetch_sub(&q->owner->fetching, count);
        for (size_t i = 0; i < count; i++) {
            if (!p.messages[i])
                outdated++;
            else if (json_array_append_new(messages, p.messages[i]) != 0)
                rc = WKIM_ENOMEM;
            p.messages[i] = NULL;
        }
    }
    q->n_hits -= outdated;
    wk_free((void *)p.messages);
    return rc;
}
