/* Which plugins are running, and in which order they are called. */
#include "plugin/internal.h"

bool plugin_name_is_valid(wkim_slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == '/')
            return false;
    return name.n && name.n <= WK_PLUGIN_NO_BYTES_MAX && name.p[0] != '.' &&
           !memmem(name.p, name.n, "..", 2) && wk_slice_is_utf8(name);
}

struct plugin_conn *plugin_find(const struct wk_plugins *h, wkim_slice no)
{
    PLUGIN_EACH (it, &h->running) {
        struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, rank);

        if (wk_slice_eq(no, wk_str(c->no)))
            return c;
    }
    return NULL;
}

int plugin_order(const struct plugin_conn *c, int32_t priority, const char *no)
{
    if (c->priority != priority)
        return c->priority < priority ? -1 : 1;
    return strcmp(c->no, no);
}

/* An older connection with the same number stays open: its plugin would only dial again. */
static void registry_update(struct wk_plugins *h)
{
    uint64_t count = 0;

    wk_list_init(&h->running);
    h->hooks = 0;
    for (struct wk_list *it = h->conns.prev; it != &h->conns; it = it->prev) {
        struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, link);
        struct wk_list *at = h->running.next;

        if (!*c->no || plugin_find(h, wk_str(c->no)))
            continue;
        while (at != &h->running &&
               plugin_order(WK_CONTAINER(at, struct plugin_conn, rank), c->priority, c->no) < 0)
            at = at->next;
        wk_list_add_before(at, &c->rank);
        h->hooks |= c->hooks;
        count++;
    }
    h->stats[WK_PLUGINS_RUNNING] = count;
    h->tap.on = (h->hooks & (PLUGIN_PERSIST_AFTER | PLUGIN_RECEIVE)) != 0;
}

void plugin_unregister(struct plugin_conn *c)
{
    c->no[0] = '\0';
    registry_update(c->host);
}

void plugin_ask_to_stop(struct plugin_conn *c)
{
    if (!*c->no)
        return;
    (void)plugin_conn_ask(c, "/stop", WK_LIT(""), 0, NULL, NULL);
    plugin_unregister(c);
}

void plugin_register(struct plugin_conn *c, const Pdk__PluginInfo *info)
{
    static const char *const hooks[] = { "Send", "PersistAfter", "Receive" }; /* by bit */

    memcpy(c->no, info->no.data, info->no.len);
    c->no[info->no.len] = '\0';
    c->priority = info->priority;
    c->persist_sync = info->persist_after_sync;
    c->reply_sync = info->reply_sync;
    c->hooks = 0;
    for (size_t i = 0; i < info->n_methods; i++)
        for (size_t bit = 0; bit < sizeof(hooks) / sizeof(hooks[0]); bit++)
            if (wk_slice_eq(plugin_slice(info->methods[i]), wk_str(hooks[bit])))
                c->hooks |= 1u << bit;
    registry_update(c->host);
    plugin_log(c->host, WKIM_LOG_INFO, "plugin_started", c->no, plugin_slice(info->version));
}
