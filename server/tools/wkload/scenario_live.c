/* An open live channel.  The last connection sends, and all others watch. */
#include "wkload.h"

#include <string.h>

static int open_channel(struct load *l, const struct channel *ch)
{
    char json[NAME_BYTES + 64];
    struct http h;

    if (!l->options.http || http_open(&h, l->options.http)) {
        load_fail(l, FAIL_SETUP, "%s", l->options.http ? h.error : "this scenario needs --http");
        return -1;
    }
    snprintf(json, sizeof(json), "{\"channel_id\":\"%s\",\"channel_type\":9,\"open\":1}", ch->id);
    const int rc = http_call(l, &h, "/channel", json, strlen(json));
    http_close(&h);
    return rc;
}

static void name_user(struct load *l, uint32_t conn, uint64_t user)
{
    char name[NAME_BYTES];

    snprintf(name, sizeof(name), "%su%llu", l->prefix, (unsigned long long)user);
    load_conn_name(l, conn, name);
}

static int build(struct load *l)
{
    const uint32_t viewers = l->options.members;

    load_reserve(l, viewers + 1, 1, 1, viewers);
    struct channel *ch = l->channels;
    /* Without the run's number, so that other programs can watch too. */
    ch->id_n = (uint32_t)snprintf(ch->id, sizeof(ch->id), "%slive", l->options.prefix);
    ch->senders = 1;
    for (uint32_t i = 0; i < viewers; i++) {
        name_user(l, i, i);
        l->conns[i].views = &l->views[i];
        l->conns[i].n_views = 1;
        l->views[i].starts_anywhere = true;
        if (load_view_init(l, &l->views[i], ch, false))
            return -1;
    }
    name_user(l, viewers, viewers);
    *l->senders = (struct sender){ .conn = &l->conns[viewers],
                                   .channel = ch,
                                   .target_n = ch->id_n,
                                   .deliveries = viewers,
                                   .channel_type = WKIM_CHANNEL_LIVE };
    memcpy(l->senders->target, ch->id, sizeof(ch->id));
    return l->options.n_nats ? 0 : open_channel(l, ch);
}

bool live_join(struct worker *w, struct conn *c)
{
    const struct load *l = w->load;

    if (l->scenario != &scenario_live || !c->n_views || l->options.n_nats)
        return false;
    const wkim_packet sub = { .size = sizeof(sub),
                              .type = WKIM_PACKET_SUB,
                              .channel_type = WKIM_CHANNEL_LIVE,
                              .channel_id = wkim_str(l->channels->id) };
    c->state = CONN_JOINING;
    conn_put(w, c, &sub);
    return true;
}

void live_joined(struct worker *w, struct conn *c, const wkim_packet *p)
{
    if (p->type != WKIM_PACKET_SUBACK || p->reason != WKIM_REASON_SUCCESS) {
        load_fail(w->load, FAIL_LOGIN, "%s: SUB answered by packet type %u, reason %u (%s)", c->uid,
                  p->type, p->reason, load_reason_name(p->reason));
        conn_close(w, c);
        return;
    }
    c->state = CONN_READY;
    worker_logged_in(w, c);
}

void live_churn(struct worker *w, uint64_t elapsed_us)
{
    struct load *l = w->load;
    const uint32_t viewer_threads = l->options.threads - l->options.apart;
    const uint64_t due = elapsed_us * l->options.churn / viewer_threads / 1000000u;

    for (; w->n_conns && w->replaced < due && elapsed_us < l->end_us; w->replaced++) {
        struct conn *c = w->conns[w->replaced % w->n_conns];
        if (c->is_sender || c->state != CONN_READY)
            continue;
        conn_close(w, c);
        name_user(l, c->index, l->n_conns + w->replaced * l->options.threads + w->index);
        c->views->starts_anywhere = true;
        c->ping_open = false;
        w->logging_in++;
        conn_open(w, c);
    }
}

const struct scenario scenario_live = {
    "live", "M viewers join the open live channel PREFIXlive, and one more user sends", build
};
