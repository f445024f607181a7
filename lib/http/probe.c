#include "http/probe.h"

#include "base/mem.h"
#include "base/logger.h"
#include "node/cluster.h"
#include "node/links.h"
#include "outbound/curl_loop.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROUND_MS 2000
#define ANSWER_MS 3000
#define AGAIN_ROUNDS 15 /* once there is a verdict */
#define FAILURES 3      /* in a row: a node is linked a moment before it serves HTTP */

struct peer {
    int failures, rounds_left; /* of the thread */
    int known;                 /* under the lock, as the next one */
    char warning[WK_PROBE_TEXT];
};

struct wk_probe {
    struct wk_http *http;
    struct wk_curl_loop loop;
    pthread_mutex_t lock;
    char identity[64];
    char solo_id[33];  /* stands in for the cluster id, which a single node lacks */
    char own_url[512]; /* cluster.apiUrl as configured */
    struct peer peers[WK_PROBE_NODES];
};

/* What is wrong, or NULL.  No token is sent: anybody may be there. */
static const char *probe_ask(struct wk_probe *p, const char *api, const char *cluster, long id)
{
    const size_t n = strlen(cluster), bytes = strlen(api);
    const char *why = NULL;
    struct curl_header *field = NULL;
    char url[600];
    struct wk_curl c;
    CURLcode rc = CURLE_OUT_OF_MEMORY;

    (void)snprintf(url, sizeof(url), "%.500s%slivez", api, api[bytes - 1] == '/' ? "" : "/");
    if (wk_curl_init(&c, &p->loop, url, ANSWER_MS)) {
        (void)curl_easy_setopt(c.easy, CURLOPT_FORBID_REUSE, 1L);
        rc = wk_curl_perform(&c);
    }
    if (rc != CURLE_OK && rc != CURLE_FILESIZE_EXCEEDED) /* only the head counts */
        why = curl_easy_strerror(rc);
    else if (curl_easy_header(c.easy, WK_PROBE_FIELD, 0, CURLH_HEADER, -1, &field) != CURLHE_OK ||
             strncmp(field->value, cluster, n) != 0 || field->value[n] != '/')
        why = "what answers there is no node of this cluster";
    else if (strtol(field->value + n + 1, NULL, 10) != id)
        why = "another node answers there";
    wk_curl_fini(&c);
    return why;
}

static void probe_node(struct wk_probe *p, const char *api, const char *cluster, long id)
{
    const struct wk_log *log = p->http->host.log;
    struct peer *peer = &p->peers[id];
    char warning[WK_PROBE_TEXT] = "";

    if (peer->rounds_left && --peer->rounds_left)
        return;
    const char *why = probe_ask(p, api, cluster, id);

    peer->failures = why ? peer->failures + (peer->failures < FAILURES) : 0;
    if (p->loop.stop || (why && peer->failures < FAILURES))
        return;
    peer->rounds_left = AGAIN_ROUNDS;
    if (why)
        (void)snprintf(warning, sizeof(warning),
                       "cluster.apiUrl %.200s does not lead to node %ld: %.100s", api, id, why);
    if (why && log && strcmp(warning, peer->warning) != 0)
        wk_service_logf(log, WKIM_LOG_WARN, "api_url_wrong", "node=%ld reason=\"%s\"", id, warning);
    pthread_mutex_lock(&p->lock);
    peer->known = 1;
    memcpy(peer->warning, warning, sizeof(warning));
    pthread_mutex_unlock(&p->lock);
}

static void probe_round(struct wk_probe *p, const struct wk_status *all)
{
    const char *cluster = *all->cluster_id ? all->cluster_id : p->solo_id;
    const long self = all->node;
    char linked[WK_PROBE_NODES] = {0};
    size_t i;

    if (!*cluster)
        return;
    pthread_mutex_lock(&p->lock);
    (void)snprintf(p->identity, sizeof(p->identity), "%.32s/%ld", cluster, self);
    pthread_mutex_unlock(&p->lock);
    for (i = 0; i < all->n_nodes; i++) {
        const long id = all->nodes[i].id;
        const char *api = id == self ? p->own_url : all->nodes[i].member->api;

        if (p->loop.stop || id >= WK_PROBE_NODES || !*api || !all->nodes[i].linked)
            continue;
        if (wk_node_has_new_data(p->http->node, all->nodes[i].member))
            continue; /* it has not joined yet, so it cannot name the cluster */
        linked[id] = 1;
        probe_node(p, api, cluster, id);
    }
    pthread_mutex_lock(&p->lock);
    for (i = 0; i < WK_PROBE_NODES; i++) {
        if (!linked[i] && (p->peers[i].known || p->peers[i].failures))
            p->peers[i] = (struct peer){0};
    }
    pthread_mutex_unlock(&p->lock);
}

static void *probe_run(void *arg)
{
    struct wk_probe *p = arg;

    (void)pthread_setname_np(pthread_self(), "wk-probe");
    while (!p->loop.stop) {
        struct wk_status *all;

        if (wk_node_status(p->http->node, &all) == WKIM_OK)
            probe_round(p, all);
        wk_status_free(all);
        if (!p->loop.stop)
            (void)curl_multi_poll(p->loop.multi, NULL, 0, ROUND_MS, NULL);
    }
    return NULL;
}

int wk_probe_start(struct wk_http *h, const wkim_config *cfg, wkim_error *err)
{
    const int solo = wkim_config_list(cfg, "cluster.initNodes", 0, NULL) < 2 &&
                     !*wkim_config_get(cfg, "cluster.joinToken");

    if (solo && !*wkim_config_get(cfg, "cluster.apiUrl"))
        return WKIM_OK;
    struct wk_probe *p = h->probe = wk_calloc(1, sizeof(*p));

    if (p)
        pthread_mutex_init(&p->lock, NULL);
    if (!p || wk_curl_loop_init(&p->loop, h->host.tls, 1) != 0) {
        (void)snprintf(err->text, sizeof(err->text), "probe of cluster.apiUrl: out of memory");
        return err->code = WKIM_ENOMEM;
    }
    p->http = h;
    if (solo)
        (void)snprintf(p->solo_id, sizeof(p->solo_id), "%llx", (long long)wk_http_now_ns());
    (void)snprintf(p->own_url, sizeof(p->own_url), "%s", wkim_config_get(cfg, "cluster.apiUrl"));
    return wk_curl_loop_start(&p->loop, probe_run, p, "probe of cluster.apiUrl", err);
}

void wk_probe_stop(struct wk_probe *p)
{
    if (!p)
        return;
    wk_curl_loop_stop(&p->loop);
    wk_curl_loop_fini(&p->loop);
    pthread_mutex_destroy(&p->lock);
    wk_free(p);
}

void wk_probe_identity(struct wk_probe *p, char out[WK_PROBE_TEXT])
{
    *out = 0;
    if (!p)
        return;
    pthread_mutex_lock(&p->lock);
    memcpy(out, p->identity, sizeof(p->identity));
    pthread_mutex_unlock(&p->lock);
}

int wk_probe_verdict(struct wk_probe *p, uint64_t node, char out[WK_PROBE_TEXT])
{
    if (!p || node >= WK_PROBE_NODES)
        return -1;
    pthread_mutex_lock(&p->lock);
    memcpy(out, p->peers[node].warning, WK_PROBE_TEXT);
    const int verdict = p->peers[node].known ? *out != 0 : -1;

    pthread_mutex_unlock(&p->lock);
    return verdict;
}
