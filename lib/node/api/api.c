/* From a public call to a call of a slot, and back into the caller's queue. */
#include "node/reply.h"
#include "base/level.h"
#include "base/limits.h"
#include "node/service/checks.h"
#include "node/peers/level.h"
#include "node/service/threads.h"
#include "proto/thread_id.h"
#include "store/fork.h"

int wk_api_started(const struct wkim_node *n)
{
    if (n && n->remote)
        return wk_node_refuse_remote();
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    if (!n->started || atomic_load(&n->stopping))
        return wk_refuse(WKIM_ESTOPPED, "the node is not started, or it stops");
    return n->world ? WKIM_OK : wk_fork_check(wk_error_last());
}

int wk_api_require_level(const struct wkim_node *n, uint32_t level, const char *feature)
{
    const int rc = wk_api_started(n);
    const uint32_t current = wkim_node_level(n);

    if (rc != WKIM_OK || level <= WK_LEVEL_FLOOR || current >= level)
        return rc;
    if (current == 0)
        return wk_refuse(WKIM_ENOLEADER, "the node has not joined its cluster yet");
    return wk_refuse(WKIM_EUNSUPPORTED,
                     "%s needs feature level %u, but the cluster is at %u: update every node, then "
                     "run `wkim-server upgrade`",
                     feature, level, current);
}

int wk_api_enter(struct wkim_node *n)
{
    const int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (atomic_fetch_add(&n->api_calls, 1) >= WK_API_CALLS_MAX) {
        atomic_fetch_sub(&n->api_calls, 1);
        atomic_fetch_add(&n->api_refused, 1);
        return wk_refuse(WKIM_EBUSY, "%d calls are under way, there may not be more",
                         WK_API_CALLS_MAX);
    }
    return WKIM_OK;
}

void wk_api_leave(struct wkim_node *n)
{
    atomic_fetch_sub(&n->api_calls, 1);
}

uint32_t wk_api_slot(struct wkim_node *n, wkim_slice key)
{
    return wk_cluster_slot_of(n->cluster, key);
}

/* ---- arguments ------------------------------------------------------------------------------- */

/* A blank, so that a copy of it is no uid either.  A literal could share its address. */
static const uint8_t nobody[] = { ' ' };
const wkim_slice wk_api_nobody = { nobody, sizeof(nobody) };

int wk_api_check_given(const char *name, const void *p, size_t n)
{
    if (p == nobody)
        return wk_refuse(WKIM_EINVAL, "%s: wkim_as_user got an empty uid, or one that no user has",
                         name);
    return p || !n ? WKIM_OK : wk_refuse(WKIM_EINVAL, "%s is NULL, but its length is %zu", name, n);
}

int wk_api_check_bytes(const char *name, size_t bytes, size_t max)
{
    return bytes <= max ? WKIM_OK
                        : wk_refuse(WKIM_ETOOBIG, "%s has %zu bytes, at most %zu are allowed", name,
                                    bytes, max);
}

int wk_api_check_node(uint64_t node_id)
{
    if (node_id >= WK_NODES_MAX)
        return wk_refuse(WKIM_ENOTFOUND, "node_id is %llu, the highest is %d",
                         (unsigned long long)node_id, WK_NODES_MAX - 1);
    return WKIM_OK;
}

int wk_api_check_count(const char *name, size_t count, size_t max)
{
    return count <= max ? WKIM_OK
                        : wk_refuse(WKIM_ETOOBIG, "%s has %zu elements, at most %zu are allowed",
                                    name, count, max);
}

static int api_check_name(const char *name, wkim_slice id, size_t max)
{
    if (wk_api_check_given(name, id.p, id.n) != WKIM_OK)
        return WKIM_EINVAL;
    return id.n ? wk_api_check_bytes(name, id.n, max) : wk_refuse(WKIM_EINVAL, "%s is empty", name);
}

int wk_api_check_id(const char *name, wkim_slice id)
{
    return api_check_name(name, id, WK_ID_BYTES_MAX);
}

int wk_api_check_uid(const char *name, wkim_slice uid)
{
    return api_check_name(name, uid, WK_UID_BYTES_MAX);
}

int wk_api_check_uids(const char *name, const wkim_slice *uids, size_t n)
{
    int rc = wk_api_check_count(name, n, WK_LIST_UIDS_MAX);

    if (!uids && n)
        return wk_refuse(WKIM_EINVAL, "%s is NULL", name);
    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        if (!uids[i].p || wk_slice_blank(uids[i]))
            return wk_refuse(WKIM_EINVAL, "%s[%zu] is blank", name, i);
        rc = wk_api_check_uid(name, uids[i]);
    }
    return rc;
}

int wk_api_ready(const struct wkim_node *n, wkim_slice channel_id)
{
    const int rc = wk_api_started(n);

    return rc == WKIM_OK ? wk_api_check_id("channel_id", channel_id) : rc;
}

int wk_api_ready_uid(const struct wkim_node *n, wkim_slice uid)
{
    const int rc = wk_api_started(n);

    return rc == WKIM_OK ? wk_api_check_uid("uid", uid) : rc;
}

int wk_thread_check_level(const wkim_node *n, uint8_t type, wkim_slice id)
{
    return wk_is_thread(type, id) ? wk_api_require_level(n, WK_LEVEL_10, "a thread of type 13")
                                  : WKIM_OK;
}

int wk_api_channel_slot(struct wkim_node *n, uint8_t type, const struct wk_buf *stored_id,
                        uint32_t *slot)
{
    wkim_channel_id id;

    if (stored_id->oom)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    wkim_channel_id_read(&id, type, wk_buf_slice(stored_id));
    *slot = im_channel_slot(n->cluster, type, id.stored);
    return wk_channel_id_fits(&id)
               ? wk_thread_check_level(n, type, id.stored)
               : wk_refuse(WKIM_ETOOBIG,
                           "channel_id is too long: it would be stored with %zu bytes",
                           stored_id->n);
}

int wk_api_put_channel(struct wkim_node *n, struct wk_buf *in, uint8_t type, wkim_slice channel_id,
                       wkim_slice login_uid, uint32_t *slot)
{
    struct wk_buf sid = WK_BUF_INIT;

    if (wk_api_check_given("login_uid", login_uid.p, login_uid.n) != WKIM_OK)
        return WKIM_EINVAL;
    wk_channel_id_put(&sid, type, channel_id, login_uid, false);
    const int rc = wk_api_channel_slot(n, type, &sid, slot);
    if (rc == WKIM_OK)
        im_channel_key_encode(in, type, wk_buf_slice(&sid));
    wk_buf_fini(&sid);
    return rc;
}

static void api_free(struct wk_api_call *a)
{
    wk_queue_unref(a->queue);
    wk_free(a);
}

static void api_signal(struct wk_shard *s, struct wk_deferred *d)
{
    struct wk_api_call *a = WK_CONTAINER(d, struct wk_api_call, signal);
    (void)s;

    wk_queue_signal(a->queue);
    api_free(a);
}

/* The shard in whose round the call ends; NULL: it ends outside of one. */
static struct wk_shard *api_shard(const struct wk_api_call *a)
{
    struct wk_shard *s = atomic_load(&a->node->stopping)
                             ? NULL
                             : wk_cluster_shard_of(a->node->cluster, a->call.slot);

    return s && wk_shard_is_owner(s) ? s : NULL;
}

/* The caller is woken once for all answers of a round, not for each of them. */
static void api_signal_soon(struct wk_api_call *a)
{
    struct wk_shard *s = api_shard(a);

    a->signal.run = api_signal;
    if (s)
        wk_shard_defer(s, WK_STAGE_END, &a->signal);
    else
        api_signal(s, &a->signal);
}

void wk_api_done(struct wk_call *c)
{
    struct wk_api_call *a = WK_CONTAINER(c, struct wk_api_call, call);
    struct wkim_reply *r = a->queue ? wk_reply_new(WKIM_REPLY_CALL, a->tag) : NULL;
    struct wk_shard *measuring = a->began_us ? api_shard(a) : NULL;
    bool first = false;

    if (measuring)
        wk_node_measure(wk_node_shard(a->node, measuring), WK_API_SENT, a->began_us);
    if (r) {
        wk_reply_result(r, c->code, c->reason);
        r->token_passed = a->token_passed;
        if (c->code == WKIM_OK)
            wk_reply_fill(r, &c->out, a->layout);
        if (r->code == WKIM_EDENIED && im_op_rights(c->op) & IM_AS_USER)
            r->refusal = "channel_not_accessible";
        if (a->fill)
            a->fill(a, r);
        first = wk_queue_put_quietly(a->queue, r);
    } else if (a->queue) {
        wk_log(&a->node->log, WK_LOG_ERROR, "node", "answer_lost", "reason=\"out of memory\"");
    }
    wk_buf_fini(&a->text);
    wk_call_fini(c);
    wk_api_leave(a->node);
    if (first)
        api_signal_soon(a);
    else
        api_free(a);
}

/* Refuses a request that would give a thread what only its parent has. */
static int api_check_thread(uint16_t op, wkim_slice request)
{
    const unsigned rights = im_op_rights(op);
    struct wk_cursor at = wk_cursor(request);
    struct wk_channel_key key;
    wkim_channel_id id;

    if (!(rights & (IM_NO_THREAD | IM_NO_THREAD_OF_UID)))
        return WKIM_OK;
    if (rights & IM_NO_THREAD_OF_UID)
        (void)wk_cursor_str(&at);
    im_channel_key_decode(&at, &key);
    wkim_channel_id_read(&id, key.type, key.id);
    if (!wk_is_thread(key.type, id.base))
        return WKIM_OK;
    return wk_refuse(WKIM_EINVAL, "a thread has no members, settings, commands or conversation of "
                                  "its own: name its parent");
}

int wk_api_prepare(struct wk_api_call **out, struct wkim_node *n, uint16_t op, uint32_t slot,
                   struct wk_buf *in, wkim_slice text, wkim_queue *q, uint64_t tag)
{
    int rc = wk_api_require_level(n, im_op_level(op), "this call");

    if (rc == WKIM_OK)
        rc = wk_checks_admit(op);
    if (rc == WKIM_OK)
        rc = api_check_thread(op, wk_buf_slice(in));
    if (rc == WKIM_OK)
        rc = wk_api_enter(n);
    if (rc != WKIM_OK) {
        wk_buf_fini(in);
        return rc;
    }
    struct wk_api_call *a = wk_calloc(1, sizeof(*a));
    struct wk_blob *blob =
        a && !in->oom && in->n < WK_WAL_RECORD_BYTES_MAX / 2 ? wk_blob_copy(in->p, in->n) : NULL;
    const size_t in_n = in->n;
    wk_buf_fini(in);
    if (a && blob && text.n) {
        wk_buf_bytes(&a->text, text.p, text.n);
        if (a->text.oom) {
            wk_blob_unref(blob);
            blob = NULL;
        }
    }
    if (!blob) {
        wk_free(a);
        wk_api_leave(n);
        rc = wk_api_check_bytes("the call", in_n, WK_WAL_RECORD_BYTES_MAX / 2 - 1);
        return rc != WKIM_OK ? rc : wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    wk_call_init(&a->call, op, blob, wk_api_done);
    a->call.slot = slot;
    a->node = n;
    a->queue = wk_queue_ref(q);
    wk_queue_expect(q);
    a->call.waiting = wk_queue_waiting(q);
    a->call.memory = wk_queue_memory(q);
    a->tag = tag;
    *out = a;
    return WKIM_OK;
}

int wk_api_send(struct wkim_node *n, uint16_t op, uint32_t slot, struct wk_buf *in, uint8_t layout,
                void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_slice text,
                wkim_queue *q, uint64_t tag)
{
    struct wk_api_call *a = NULL;
    const int rc = wk_api_prepare(&a, n, op, slot, in, text, q, tag);

    if (!a)
        return rc;
    a->layout = layout;
    a->fill = fill;
    if (!wk_checks_take(a, false))
        wk_call_send(n->cluster, &a->call);
    return WKIM_OK;
}

void wkim_calls_hold(void)
{
    wk_shard_hold();
}

void wkim_calls_release(void)
{
    wk_shard_release();
}
