/* The shared value is (u16 node id, str password, str signing key)*, in the order of the ids,
 * and then the sign-outs (http/auth/keyring.c). */
#include "service/signin.h"

#include "base/clock.h"
#include "base/level.h"
#include "base/thread.h"
#include "http/auth/accounts.h"
#include "http/http.h"
#include "node/peers/secrets.h"
#include "service/service.h"

#define EXCHANGE_MS 3000
#define PERIOD_MS 2000

struct signin_table {
    bool member[WK_NODES_MAX], listed[WK_NODES_MAX];
    struct wk_credentials of[WK_NODES_MAX];
};

static int signin_decode(struct signin_table *t, wkim_slice stored)
{
    struct wk_cursor c = wk_cursor(wk_slice(stored.p, stored.n - wk_sign_outs_of(stored).n));

    while (wk_cursor_left(&c)) {
        const uint16_t id = wk_cursor_u16(&c);

        for (int kind = 0; kind < WK_CREDENTIALS; kind++) {
            const wkim_slice text = wk_cursor_str(&c);

            if (c.bad || id >= WK_NODES_MAX || text.n > WK_CREDENTIAL_CHARS)
                return WKIM_ECORRUPT;
            if (text.n)
                memcpy(t->of[id].text[kind], text.p, text.n);
            t->listed[id] = true;
        }
    }
    return WKIM_OK;
}

static void signin_encode(struct wk_buf *out, const struct signin_table *t)
{
    for (uint32_t id = 0; id < WK_NODES_MAX; id++) {
        if (!t->listed[id])
            continue;
        wk_buf_u16(out, (uint16_t)id);
        for (int kind = 0; kind < WK_CREDENTIALS; kind++)
            wk_buf_str(out, wk_slice(t->of[id].text[kind], strlen(t->of[id].text[kind])));
    }
}

/* Waits for the reply with the current tag; replies to calls that timed out are dropped. */
static int signin_await(struct wk_signin *in, uint64_t deadline, wkim_reply **out)
{
    for (uint64_t now = wk_now_ms(); now < deadline && !in->stopping; now = wk_now_ms()) {
        wkim_reply *r;

        if (wkim_queue_next(in->queue, &r, (int)(deadline - now)) != WKIM_OK)
            continue;
        const bool awaited = wkim_reply_tag(r) == in->tag;
        const int code = wkim_reply_code(r);

        if (awaited && out)
            *out = r;
        else
            wkim_reply_free(r);
        if (awaited)
            return code;
    }
    return WKIM_ETIMEOUT;
}

/* A node that has published before keeps its new files: deleting them is how they are revoked. */
static int signin_adopt(wkim_service *s, const struct signin_table *t)
{
    bool changed = false;

    for (int kind = 0; kind < WK_CREDENTIALS && !t->listed[s->node->set.node_id]; kind++) {
        for (uint32_t id = 0; id < WK_NODES_MAX && s->signin.is_new[kind]; id++) {
            if (!t->member[id] || !*t->of[id].text[kind] || !*s->signin.keyring.own.text[kind])
                continue;
            wk_accounts_file_write(s->config, (enum wk_credential)kind, t->of[id].text[kind]);
            s->signin.is_new[kind] = false;
            changed = true;
        }
    }
    return changed ? wk_http_reload(s->http, s->reloaded ? s->reloaded : s->config) : WKIM_OK;
}

/* Copies the other members' credentials into the keyring, and this node's into the table. */
static void signin_merge(struct wk_keyring *k, struct signin_table *t, uint64_t self)
{
    pthread_mutex_lock(&k->lock);
    k->n_others = 0;
    for (uint32_t id = 0; id < WK_NODES_MAX && k->n_others < WK_KEYRING_NODES; id++)
        if (id != self && t->member[id] && t->listed[id])
            k->others[k->n_others++] = t->of[id];
    t->of[self] = k->own;
    t->listed[self] = true;
    pthread_mutex_unlock(&k->lock);
}

static int signin_publish(wkim_service *s, const struct signin_table *t, wkim_slice stored,
                          uint64_t deadline)
{
    struct wk_signin *in = &s->signin;
    struct wk_buf value = WK_BUF_INIT;
    const wkim_slice sign_outs = wk_sign_outs_of(stored);

    signin_encode(&value, t);
    wk_buf_bytes(&value, sign_outs.p, sign_outs.n);
    int rc = value.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && !wk_slice_eq(wk_buf_slice(&value), stored)) {
        rc = wk_node_secrets_swap(s->node, stored, wk_buf_slice(&value), in->queue, ++in->tag);
        if (rc == WKIM_OK)
            rc = signin_await(in, deadline, NULL);
    }
    wk_buf_fini(&value);
    return rc;
}

static int signin_try_exchange(wkim_service *s, uint64_t deadline)
{
    struct wk_signin *in = &s->signin;
    struct signin_table *t = wk_calloc(1, sizeof(*t));
    wkim_reply *stored = NULL;
    int rc = t ? wk_node_secrets_get(s->node, in->queue, ++in->tag) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        rc = signin_await(in, deadline, &stored);
    if (rc == WKIM_OK)
        rc = signin_decode(t, wkim_reply_json(stored));
    if (rc == WKIM_OK)
        rc = wk_keyring_take_sign_outs(&in->keyring, wkim_reply_json(stored));
    if (rc == WKIM_OK && s->node->control)
        rc = wk_node_secrets_members(s->node, t->member);
    if (rc == WKIM_OK)
        rc = signin_adopt(s, t);
    if (rc == WKIM_OK && s->node->control) {
        signin_merge(&in->keyring, t, s->node->set.node_id);
        rc = signin_publish(s, t, wkim_reply_json(stored), deadline);
    }
    wkim_reply_free(stored);
    wk_free(t);
    return rc;
}

/* Without a majority this fails, and the keyring stays as it is.
 * True: a single node has read its sign-outs, and needs no further exchange. */
static bool signin_exchange(wkim_service *s)
{
    const uint64_t deadline = wk_now_ms() + EXCHANGE_MS;
    int rc = WKIM_ECONFLICT;

    while (rc == WKIM_ECONFLICT)
        rc = signin_try_exchange(s, deadline);
    return rc == WKIM_OK && !s->node->control;
}

static void *signin_run(void *user)
{
    wkim_service *s = user;

    (void)pthread_setname_np(pthread_self(), "wk-signin");
    for (;;) {
        s->signin.tag++; /* no call has this tag, so the wait lasts the whole period */
        (void)signin_await(&s->signin, wk_now_ms() + PERIOD_MS, NULL);
        if (s->signin.stopping || signin_exchange(s))
            return NULL;
    }
}

void wk_signin_prepare(wkim_service *s)
{
    for (int kind = 0; kind < WK_CREDENTIALS; kind++)
        s->signin.is_new[kind] = !wk_accounts_file_exists(s->config, (enum wk_credential)kind);
}

int wk_signin_start(wkim_service *s)
{
    struct wk_signin *in = &s->signin;

    const int rc = wkim_queue_new(&in->queue);
    if (rc != WKIM_OK || signin_exchange(s))
        return rc;
    /* From now on, the operator may have read the files. */
    memset(in->is_new, 0, sizeof(in->is_new));
    in->running = wk_thread_start(&in->thread, signin_run, s) == 0;
    return in->running ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "cannot start the sign-in thread");
}

void wk_signin_stop(wkim_service *s)
{
    struct wk_signin *in = &s->signin;

    if (in->running) {
        in->stopping = true;
        wkim_queue_wake(in->queue);
        pthread_join(in->thread, NULL);
    }
    if (in->queue)
        wkim_queue_free(in->queue);
    in->running = false;
    in->queue = NULL;
}
