/* The Send hook: all plugins that have it, one after another, form one stage of
 * node/send/stages.h. */
#include "plugin/internal.h"

#include "node/send/stages.h"

#define STAGE_MARGIN_MS 1000 /* the node's own timeout only backs up ours */

struct chain {
    struct plugin_job job;
    struct wk_plugins *host;
    wkim_reply *offer;
    uint64_t deadline_ms;
    struct wk_arena arena; /* holds the payload of the last response */
    wkim_slice payload;
    uint32_t reason;
    uint64_t absences; /* the host's count before the first plugin was asked */
    /* The plugin asked last.  This is no pointer, because plugins come and go meanwhile. */
    int32_t priority;
    char no[WK_PLUGIN_NO_BYTES_MAX + 1];
};

static void send_advance(struct chain *chain);

static void send_refuse_unfiltered(const struct chain *chain)
{
    struct wk_plugins *h = chain->host;

    h->stats[WK_PLUGINS_SEND_FAILURES]++;
    plugin_warn(h, "plugin_send_failed", h->last_absent.no,
                wk_str(wk_filter_trouble_text(h->last_absent.trouble)));
    wk_stage_fail(chain->offer, false);
}

/* Notes for the verdict how the call of the plugin that was asked last has ended. */
static void send_note_result(const struct chain *chain, bool failed)
{
    struct plugin_conn *c = plugin_find(chain->host, wk_str(chain->no));

    if (c)
        c->send_failed_ms = failed ? wk_now_ms() : 0;
}

static void send_free(struct chain *chain)
{
    wk_arena_fini(&chain->arena);
    wk_free(chain);
}

/* True if the chain goes on without this plugin; otherwise it has ended. */
static bool send_survives(struct chain *chain, wkim_slice cause)
{
    chain->host->stats[WK_PLUGINS_SEND_FAILURES]++;
    plugin_warn(chain->host, "plugin_send_failed", chain->no, cause);
    if (plugin_fails_open(chain->host, chain->no))
        return true;
    send_note_result(chain, true);
    wk_stage_fail(chain->offer, false);
    send_free(chain);
    return false;
}

static bool send_take_response(struct chain *chain, wkim_slice body)
{
    struct wk_arena arena;
    const Pdk__SendPacket *packet = plugin_unpack(&arena, &pdk__send_packet__descriptor, body);

    /* An empty response must not turn the message into an empty one. */
    if (!packet || !body.n || packet->reason > UINT8_MAX) {
        wk_arena_fini(&arena);
        return false;
    }
    wk_arena_fini(&chain->arena);
    chain->arena = arena;
    chain->payload = plugin_slice(packet->payload);
    chain->reason = packet->reason ? packet->reason : WKIM_REASON_SUCCESS;
    send_note_result(chain, false);
    return true;
}

static void send_on_response(void *user, int code, wkim_slice body)
{
    struct chain *chain = user;

    if ((code == WKIM_OK && send_take_response(chain, body)) ||
        send_survives(chain, code == WKIM_OK ? WK_LIT("the response is malformed") : body))
        send_advance(chain);
}

static bool send_ask(struct chain *chain, struct plugin_conn *c, uint64_t timeout_ms)
{
    const wkim_offer *offer = wkim_reply_offer(chain->offer);
    Pdk__SendPacket packet = PDK__SEND_PACKET__INIT;
    Pdk__Conn conn = PDK__CONN__INIT;
    struct wk_buf bytes = WK_BUF_INIT;

    conn.uid = packet.from_uid = plugin_text(offer->uid);
    conn.conn_id = offer->conn_id;
    conn.device_id = plugin_text(offer->device_id);
    conn.device_flag = offer->device_flag;
    conn.device_level = wk_stage_device_level(chain->offer);
    packet.channel_id = plugin_text(offer->channel_id);
    packet.channel_type = offer->channel_type;
    packet.edited_message_id = offer->edited_message_id;
    packet.payload = plugin_bytes(chain->payload);
    packet.reason = chain->reason;
    packet.conn = &conn;
    plugin_pack(&bytes, &packet.base);
    const bool asked = !bytes.oom && plugin_conn_ask(c, "/plugin/send", wk_buf_slice(&bytes),
                                                     timeout_ms, send_on_response, chain);
    wk_buf_fini(&bytes);
    return asked;
}

/* Counts the plugins that have not been asked yet, and finds the first of them. */
static size_t send_remaining(const struct chain *chain, struct plugin_conn **first)
{
    size_t count = 0;

    PLUGIN_EACH (it, &chain->host->running) {
        struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, rank);

        if (c->hooks & PLUGIN_SEND && plugin_order(c, chain->priority, chain->no) > 0 && !count++)
            *first = c;
    }
    return count;
}

static void send_advance(struct chain *chain)
{
    struct plugin_conn *c = NULL;

    for (size_t left = send_remaining(chain, &c); left; left = send_remaining(chain, &c)) {
        const uint64_t now = wk_now_ms();

        chain->priority = c->priority;
        memcpy(chain->no, c->no, sizeof(chain->no));
        /* A plugin that may fail must leave time for those behind it. */
        const size_t parts = plugin_fails_open(chain->host, chain->no) ? left : 1;
        if (now < chain->deadline_ms && send_ask(chain, c, (chain->deadline_ms - now) / parts))
            return;
        if (!send_survives(chain, WK_LIT("the plugins do not keep up")))
            return;
    }
    if (chain->reason != WKIM_REASON_SUCCESS)
        (void)wkim_admit_refuse(chain->offer, (int)chain->reason);
    else if (chain->absences != chain->host->absences) /* a filter may have missed its turn */
        send_refuse_unfiltered(chain);
    else if (wk_slice_eq(chain->payload, wkim_reply_offer(chain->offer)->payload))
        (void)wkim_admit_accept(chain->offer);
    else if (wkim_admit_replace(chain->offer, chain->payload) == WKIM_ETOOBIG)
        plugin_warn(chain->host, "plugin_send_failed", chain->no,
                    WK_LIT("the new payload exceeds limits.maxPayload"));
    send_free(chain);
}

static void send_run(struct wk_plugins *h, struct plugin_job *job)
{
    struct chain *chain = WK_CONTAINER(job, struct chain, job);

    if (h->is_absent) {
        send_refuse_unfiltered(chain);
        send_free(chain);
        return;
    }
    chain->absences = h->absences;
    send_advance(chain);
}

/* @shard */
static void send_on_offer(wkim_reply *offer)
{
    struct wk_plugins *h = wkim_reply_user(offer);
    struct chain *chain = wk_malloc(sizeof(*chain));

    if (!chain) {
        wk_stage_fail(offer, false);
        return;
    }
    *chain = (struct chain){ .job.run = send_run,
                             .host = h,
                             .offer = offer,
                             .deadline_ms = wk_now_ms() + h->send_timeout_ms,
                             .payload = wkim_reply_offer(offer)->payload,
                             .reason = WKIM_REASON_SUCCESS,
                             .priority = INT32_MIN };
    plugin_post(h, &chain->job);
}

int plugin_send_install(struct wk_plugins *h)
{
    h->send_timeout_ms = (uint32_t)wkim_config_int(h->config, "plugin.timeout");
    const wkim_admit_options options = { .size = sizeof(options),
                                         .timeout_ms = h->send_timeout_ms + STAGE_MARGIN_MS,
                                         .tag = WKIM_TAG(h),
                                         .on_offer = send_on_offer };

    return wk_stage_install(h->node, WK_SEND_STAGE_PLUGINS, NULL, &options, 0);
}
