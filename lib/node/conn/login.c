/* From CONNECT to CONNACK: checks, the move to the shard of the uid's slot, the result. */
#include "node/conn/conn.h"
#include "base/limits.h"
#include "im/client.h"
#include "proto/jsonrpc.h"

#define KEYS_PAUSE_MS 25

static void login_count_verdict(struct wk_conn *c, uint8_t reason)
{
    struct wk_node_counters *n = &wk_conn_per(c)->count;
    const uint64_t now = c->shard->now_us, us = now > c->connect_us ? now - c->connect_us : 0;

    wk_count(&n->auth[reason < WK_REASONS ? reason : 0], 1);
    wk_histogram_add(&n->auth_time, WK_BOUNDS_SECONDS, us);
    if (reason != WKIM_REASON_SUCCESS)
        wk_conn_why(c, WK_CLOSE_REFUSED);
}

static void login_tell_refused(const struct wk_conn *c, wkim_slice uid, uint8_t device_flag,
                               enum im_refusal why, int code)
{
    im_login_refused(c->node->im, &(struct im_refused){ .why = why,
                                                        .code = code,
                                                        .uid = uid,
                                                        .device_flag = device_flag });
}

/* IM_PERMITTED, or the reason why names or key are refused. */
static enum im_refusal login_check_connect(struct wk_conn *c, const struct wk_connect *p)
{
    const int name = wkim_uid_check(p->uid);

    if (name == WKIM_ID_BLANK || name == WKIM_ID_SPECIAL)
        return IM_REFUSED_UID_SILENT;
    if (p->device_id.n > WK_ID_BYTES_MAX)
        return IM_REFUSED_DEVICE_ID;
    if (name != WKIM_ID_FINE || !wk_name_is_unambiguous(p->uid))
        return IM_REFUSED_UID;
    const enum im_refusal limited = wk_limit_login(c, p);
    if (limited != IM_PERMITTED)
        return limited;
    switch (wk_session_key_check(c->session, p)) {
    case WKIM_REASON_SUCCESS: return IM_PERMITTED;
    case WKIM_REASON_CLIENT_KEY_EMPTY: return IM_REFUSED_KEY_EMPTY;
    case WKIM_REASON_AUTH_FAIL: return IM_REFUSED_KEY_BAD;
    default: return IM_REFUSED_KEY_FAILED;
    }
}

/* The token is apart, so that it takes no memory after the login. */
static int login_keep_names(struct wk_conn *c, const struct wk_connect *p)
{
    c->text = wk_malloc(p->uid.n + p->device_id.n);
    c->token = p->token.n ? wk_blob_copy(p->token.p, p->token.n) : NULL;
    if (!c->text || (p->token.n && !c->token))
        return WKIM_ENOMEM;
    memcpy(c->text, p->uid.p, p->uid.n);
    if (p->device_id.n)
        memcpy(c->text + p->uid.n, p->device_id.p, p->device_id.n);
    c->im.uid = wk_slice(c->text, p->uid.n);
    c->im.device_id = wk_slice(c->text + p->uid.n, p->device_id.n);
    return WKIM_OK;
}

void wk_conn_forget_token(struct wk_conn *c)
{
    if (c->token)
        explicit_bzero(c->token->p, c->token->n);
    wk_blob_unref(c->token);
    c->token = NULL;
}

/* The EasySDK for iOS sends binary frames, and reads only what WuKongIM 3 writes. */
static void login_choose_dialect(struct wk_conn *c)
{
    struct wkim_node *n = c->node;

    if (n->set.named_system_sender)
        wk_session_add_dialect(c->session, WK_JSON_NAMED_SYSTEM_SENDER);
    if (n->set.version3)
        wk_session_add_dialect(c->session, WK_JSON_SNAKE_TWINS);
    if (n->set.easy_sdk)
        wk_session_add_dialect(c->session, WK_JSON_VERSION_3);
    if (c->began_binary)
        wk_session_add_dialect(c->session, WK_JSON_VERSION_3 | WK_JSON_ALWAYS_STREAM);
}

void wk_conn_on_connect(void *user, const struct wk_connect *p, bool json)
{
    struct wk_conn *c = user;

    c->json = json;
    if (json)
        login_choose_dialect(c);
    c->connect_us = c->last_in_us;
    c->in_packets++;
    wk_count(&wk_conn_per(c)->count.in_packets, 1);
    const enum im_refusal why = login_check_connect(c, p);
    if (why != IM_PERMITTED)
        login_tell_refused(c, p->uid, p->device_flag, why, WKIM_OK);
    if (!json && (why == IM_REFUSED_UID_SILENT || why == IM_REFUSED_DEVICE_ID)) {
        wk_conn_why(c, WK_CLOSE_REFUSED);
        wk_session_close(c->session); /* as in version 2: no CONNACK */
        return;
    }
    if (why != IM_PERMITTED) {
        login_count_verdict(c, im_refusal_reason(why));
        wk_session_refuse(c->session, im_refusal_reason(why));
        return;
    }
    if (login_keep_names(c, p) != WKIM_OK) {
        login_tell_refused(c, p->uid, p->device_flag, IM_REFUSED_MEMORY, WKIM_OK);
        wk_conn_why(c, WK_CLOSE_ERROR);
        wk_session_close(c->session);
        return;
    }
    c->im.device_flag = p->device_flag;
    c->target_slot = wk_cluster_slot_of(c->node->cluster, c->im.uid);
    c->move = true; /* once feed has returned */
}

static void login_go_on(struct wk_conn *c, enum im_refusal why, uint8_t reason);

static void login_ask_again(struct wk_timer *t)
{
    t->fire = wk_conn_retry;
    login_go_on(WK_CONTAINER(t, struct wk_conn, retry), IM_PERMITTED, 0);
}

/* The slot's leader is fetching the identity provider's keys.  The login timeout bounds the wait,
 * and the timer is free because nothing was delivered yet. */
static bool login_await_keys(struct wk_conn *c)
{
    const uint64_t now = c->shard->now_ms, began = c->connect_us / 1000;
    const uint64_t pause = KEYS_PAUSE_MS + (now > began ? now - began : 0) / 2;

    c->retry.fire = login_ask_again;
    return wk_timer_arm(&c->shard->timers, &c->retry, now + pause) == WKIM_OK;
}

/* Where clients reach the client API.  Without a public URL, only its port is certain. */
static wkim_slice login_client_api(const wkim_config *cfg)
{
    const char *url = wkim_config_get(cfg, "files.publicUrl");
    const char *port = strrchr(wkim_config_get(cfg, "clientApi.addr"), ':');

    return wk_str(*url || !port ? url : port);
}

/* im_conn_ops.login */
void wk_conn_on_login(struct im_conn *ic, int code, int32_t reason, uint16_t cause)
{
    struct wk_conn *c = WK_CONTAINER(ic, struct wk_conn, im);
    const bool lacks_keys = code != WKIM_OK && cause == IM_REFUSED_JWT_KEY; /* im_refuse_login */

    if (lacks_keys && code == WKIM_EAGAIN && login_await_keys(c))
        return;
    if (lacks_keys)
        cause = IM_REFUSED_JWT_PROVIDER;
    wk_conn_forget_token(c);
    if (code != WKIM_OK || reason != WKIM_REASON_SUCCESS)
        login_tell_refused(c, c->im.uid, c->im.device_flag, cause, code);
    if (code == WKIM_EBUSY) /* too many logins are under way */
        wk_limit_reached(c, WK_LIMIT_CONNECT);
    else if (code != WKIM_OK && !lacks_keys)
        wk_count(&wk_conn_per(c)->count.failed_logins, 1);
    if (code != WKIM_OK) {
        wk_conn_why(c, WK_CLOSE_ERROR);
        wk_session_close(c->session); /* not ready: after such a close the SDK tries again */
    } else if (reason != WKIM_REASON_SUCCESS) {
        wk_count(&wk_conn_per(c)->count.refused_logins, 1);
        if (reason == WKIM_REASON_RATE_LIMIT)
            wk_limit_reached(c, WK_LIMIT_USER);
        login_count_verdict(c, (uint8_t)reason);
        wk_session_refuse(c->session, (uint8_t)reason);
    } else {
        wk_count(&wk_conn_per(c)->count.logins, 1);
        login_count_verdict(c, WKIM_REASON_SUCCESS);
        c->quota = im_quota_of(c->node->im, c->im.uid);
        im_client_expect(c->node->im, c->shard->index);
        wk_conn_count_login(c);
        if (wk_session_asks_client_api(c->session))
            wk_session_name_client_api(c->session, login_client_api(c->node->cfg));
        if (wk_session_accept(c->session, c->shard->wall_ms) == WKIM_OK) {
            c->out_packets++;
            c->paused = !wk_conn_is_known(c) && wk_conn_waits(c); /* with input behind CONNECT */
            wk_session_pause(c->session, c->paused);
            (void)wk_session_resume(c->session, c->last_in_ms, c->shard->wall_ms);
        }
        wk_conn_watch_token(c);
    }
    wk_conn_after_input(c);
}

static void login_refuse_offered(struct wk_conn *c, enum im_refusal why, uint8_t reason)
{
    const struct im_refused r = { .why = why,
                                  .reason = reason,
                                  .uid = c->im.uid,
                                  .device_flag = c->im.device_flag };

    wk_conn_forget_token(c);
    im_login_refused(c->node->im, &r);
    wk_count(&wk_conn_per(c)->count.refused_logins, 1);
    login_count_verdict(c, im_refused_reason(&r));
    if (why == IM_REFUSED_PROGRAM_LOGIN)
        wk_session_refuse(c->session, im_refused_reason(&r));
    else
        wk_session_close(c->session); /* it is not the client's fault, so it should try again */
    wk_conn_after_input(c);
}

/* With the verdict of the embedding program. */
static void login_go_on(struct wk_conn *c, enum im_refusal why, uint8_t reason)
{
    c->refs++;
    if (why == IM_PERMITTED)
        im_owner_login(c->node->im, &c->im, wk_blob_slice(c->token));
    else
        login_refuse_offered(c, why, reason);
    wk_conn_unref(c);
}

static void login_on_verdict(struct wk_offer *o)
{
    struct wk_conn *c = o->user;

    c->login_offer = NULL;
    login_go_on(c, o->why, o->reason);
    wk_offer_unref(o);
}

static void login_start(struct wk_conn *c)
{
    enum im_refusal why = IM_PERMITTED;

    if (c->node->admit_login) {
        const wkim_offer what = wk_conn_offer(c, WKIM_ADMIT_LOGIN);
        why = wk_offer_make(&c->login_offer, c->node->admit_login, wk_conn_per(c), &what);
    }
    if (!c->login_offer) {
        login_go_on(c, why, 0);
        return;
    }
    c->login_offer->done = login_on_verdict;
    c->login_offer->user = c;
}

static void login_arrive(struct wk_shard *s, struct wk_post *p)
{
    struct wk_conn *c = WK_CONTAINER(p, struct wk_conn, post);
    struct wk_node_shard *ns = wk_node_shard(c->node, s);

    wk_session_rebind(c->session, ns->crypto, ns->sealer, c);
    wk_list_push(&ns->conns, &c->link);
    wk_count(&ns->count.connections, 1);
    wk_session_count_into(c->session, &ns->count.frames);
    if (atomic_load(&c->node->closing) || c->tr->attach(c) != WKIM_OK) {
        wk_conn_why(c, atomic_load(&c->node->closing) ? WK_CLOSE_STOP : WK_CLOSE_ERROR);
        wk_conn_destroy(c);
        return;
    }
    c->tr->want_input(c, false);
    wk_conn_arm(c, s->now_ms + c->node->set.auth_ms);
    if (!c->closed)
        wk_limit_hold(c);
    if (!c->closed)
        login_start(c);
}

/* The connection moves to the shard of its uid's slot.  Presence and deliveries then need no hop
 * between shards. */
void wk_conn_move(struct wk_conn *c)
{
    struct wk_shard *to = wk_cluster_shard_of(c->node->cluster, c->target_slot);

    c->move = false;
    if (to == c->shard) {
        c->tr->want_input(c, false);
        login_start(c);
        return;
    }
    wk_limit_release(c);
    c->tr->detach(c);
    wk_timer_disarm(&c->shard->timers, &c->timer);
    wk_timer_disarm(&c->shard->timers, &c->pace);
    wk_list_remove(&c->link);
    wk_count(&wk_conn_per(c)->count.connections, (uint64_t)-1);
    c->shard = to;
    c->post.run = login_arrive;
    wk_shard_post(to, &c->post);
}
