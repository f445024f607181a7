/* Messages on their way from the shards to the host, and the PersistAfter hook. */
#include "plugin/internal.h"

#include <event2/buffer.h>

#include "node/reply.h"

/* A synchronous plugin gets the next message of its backlog when it has finished the last one. */
static void persist_next(void *user, int code, wkim_slice body)
{
    struct plugin_conn *c = user;
    size_t size;

    if (code != WKIM_OK)
        plugin_warn(c->host, "plugin_persist_after_failed", c->no, body);
    c->persist_busy = false;
    while (!c->persist_busy && evbuffer_remove(c->persist_backlog, &size, sizeof(size)) > 0) {
        const uint8_t *batch = evbuffer_pullup(c->persist_backlog, (ev_ssize_t)size);

        c->persist_busy =
            batch && plugin_conn_ask(c, "/plugin/persist_after", wk_slice(batch, size),
                                     PLUGIN_CALL_MS, persist_next, c);
        if (!c->persist_busy)
            plugin_count_drop(c);
        (void)evbuffer_drain(c->persist_backlog, size);
    }
}

static bool persist_deliver(struct plugin_conn *c, wkim_slice batch)
{
    const struct plugin_frame f = { .type = PLUGIN_MESSAGE,
                                    .code = PLUGIN_MESSAGE_PERSIST_AFTER,
                                    .body = batch };

    if (!c->persist_sync)
        return plugin_conn_write(c, &f);
    if (evbuffer_get_length(c->persist_backlog) > PLUGIN_BACKLOG_MAX ||
        evbuffer_expand(c->persist_backlog, sizeof(batch.n) + batch.n) != 0)
        return false;
    (void)evbuffer_add(c->persist_backlog, &batch.n, sizeof(batch.n));
    (void)evbuffer_add(c->persist_backlog, batch.p, batch.n);
    if (!c->persist_busy)
        persist_next(c, WKIM_OK, WK_LIT(""));
    return true;
}

static void persist_announce(struct wk_plugins *h, const struct wk_record *record)
{
    const wkim_message stored = wk_reply_message_of(record);
    Pdk__Message message = plugin_message_of(&stored), *item = &message;
    Pdk__MessageBatch batch = PDK__MESSAGE_BATCH__INIT;
    struct wk_buf bytes = WK_BUF_INIT;

    batch.n_messages = 1;
    batch.messages = &item;
    plugin_pack(&bytes, &batch.base);
    PLUGIN_EACH (it, &h->running) {
        struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, rank);

        if (c->hooks & PLUGIN_PERSIST_AFTER &&
            (bytes.oom || !persist_deliver(c, wk_buf_slice(&bytes))))
            plugin_count_drop(c);
    }
    wk_buf_fini(&bytes);
}

static void persist_run(struct wk_plugins *h, struct plugin_job *job)
{
    struct plugin_message *m = WK_CONTAINER(job, struct plugin_message, job);
    const struct wk_record *record = im_tap_record(m->parcel);

    if (h->hooks & PLUGIN_PERSIST_AFTER && !(record->flags & WKIM_FLAG_NO_PERSIST))
        persist_announce(h, record);
    if (h->hooks & PLUGIN_RECEIVE && !(record->flags & WKIM_FLAG_SYNC_ONCE) &&
        !wk_slice_eq(record->from_uid, WK_LIT(WKIM_SYSTEM_UID)))
        plugin_receiver_add(h->receiver, m);
    else
        plugin_message_free(h, m);
}

void plugin_observe(struct im_tap *tap, struct im_parcel *parcel)
{
    struct wk_plugins *h = WK_CONTAINER(tap, struct wk_plugins, tap);
    struct plugin_message *m = plugin_message_new(h, parcel);

    if (!m)
        return;
    m->job.run = persist_run;
    plugin_post(h, &m->job);
}
