/* A restore starts every node with an empty data directory.  The configuration often does not say
 * who the other nodes are: `--join` was given once, or the founders have been replaced.  Such nodes
 * would found several clusters, or none.
 *
 * So each member keeps the ids and addresses of all members in <rootDir>/members.json, outside its
 * data directory.  A node that starts empty dials them, and joins their cluster if they have one.
 * It creates no cluster until all of them answer and are empty too (members/found.h).
 *
 * The file is only a hint about whom to ask.  It never admits a node, which takes the join token,
 * and a node with data ignores it. */
#include "node/peers/last_members.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

#include "base/folder.h"
#include "control/control.h"
#include "control/own.h"
#include "members/found.h"
#include "node/links.h"

static const char *const last_keys[] = { "cluster.initNodes", "cluster.seed", NULL };

/* ---- reading --------------------------------------------------------------------------------- */

/* Whether an item of those keys, "[id@]host[:port]", is this address. */
static bool last_is_address(const char *item, const char *address)
{
    const char *at = strchr(item, '@'), *name = at ? at + 1 : item;
    const size_t n = strlen(name);

    return strncmp(name, address, n) == 0 && (!address[n] || address[n] == ':');
}

static bool last_knows(const struct wk_last_members *last, const json_t *configured,
                       const char *item)
{
    for (size_t i = 0; i < json_array_size(configured); i++) {
        const char *known = json_string_value(json_array_get(configured, i));

        if (known && strcmp(known, item) == 0)
            return true;
    }
    for (uint32_t i = 0; i < last->n; i++)
        if (last_is_address(item, last->addresses[i]))
            return true;
    return false;
}

/* Another id, or an address that is new, means that the node is meant for another cluster. */
static bool last_applies(const struct wkim_node *n, const json_t *configured, int id)
{
    const char *item = NULL;

    for (const char *const *key = last_keys; *key; key++)
        for (size_t i = 0; i < wkim_config_list(n->cfg, *key, i, &item); i++)
            if (!last_knows(n->last_members, configured, item))
                return false;
    return !wkim_config_is_set(n->cfg, "cluster.nodeId") || (uint64_t)id == n->set.node_id;
}

/* False: the file is damaged. */
static bool last_parse(const struct wkim_node *n, json_t *file)
{
    struct wk_last_members *last = n->last_members;
    json_t *configured = NULL, *members = NULL;
    int own = 0, founder = 0;

    if (json_unpack(file, "{s:i, s:b, s:o, s:o}", "node", &own, "founder", &founder, "configured",
                    &configured, "members", &members) != 0 ||
        own <= 0 || own >= (int)WK_NODES_MAX || json_array_size(members) == 0 ||
        json_array_size(members) > WK_MEMBERS_NODES_MAX)
        return false;
    for (; last->n < json_array_size(members); last->n++) {
        const char *address = NULL;
        int id = 0;

        if (json_unpack(json_array_get(members, last->n), "{s:i, s:s}", "id", &id, "address",
                        &address) != 0 ||
            id <= 0 || id >= (int)WK_NODES_MAX)
            return false;
        last->ids[last->n] = (uint16_t)id;
        snprintf(last->addresses[last->n], sizeof(last->addresses[0]), "%.*s",
                 (int)strcspn(address, " "), address);
    }
    if (last_applies(n, configured, own)) {
        last->id = (uint16_t)own;
        last->joins = !founder || (uint64_t)own != n->set.node_id;
    }
    return true;
}

static void last_read(const struct wkim_node *n)
{
    struct wk_last_members *last = n->last_members;
    struct wk_buf text = WK_BUF_INIT;
    const char *why = NULL;

    if (wk_folder_get(last->folder, WK_LAST_MEMBERS_FILE, &text)) {
        json_t *file = json_loadb((const char *)text.p, text.n, 0, NULL);

        why = last_parse(n, file) ? NULL : "it is damaged";
        json_decref(file);
    } else if (errno != ENOENT) {
        why = strerror(errno);
    }
    if (why)
        wk_log(&n->log, WK_LOG_WARN, "node", "members_not_read", "reason=\"%s/%s: %s\"",
               last->folder, WK_LAST_MEMBERS_FILE, why);
    if (!last->id)
        last->n = 0;
    wk_buf_fini(&text);
}

int wk_last_members_open(struct wkim_node *n, struct wkim_error *err)
{
    struct wk_last_members *last = n->last_members = wk_calloc(1, sizeof(*last));
    const char *root = wkim_config_get(n->cfg, "rootDir");
    bool empty = false;

    if (!last)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    /* A program that sets only dataDir may share the default rootDir among unrelated nodes. */
    if (n->world || strcmp(root, wkim_config_get(n->cfg, "dataDir")) == 0 ||
        (wkim_config_is_set(n->cfg, "dataDir") && !wkim_config_is_set(n->cfg, "rootDir")))
        return WKIM_OK;
    last->folder = wk_folder_absolute(root);
    if (!last->folder)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    if (!*wkim_config_get(n->cfg, "cluster.joinToken") &&
        wkim_config_list(n->cfg, "cluster.initNodes", 0, NULL) < 2)
        return WKIM_OK;
    const int rc = wk_control_is_empty(n->store, &empty, err);

    if (rc == WKIM_OK && empty)
        last_read(n);
    return rc;
}

void wk_last_members_free(struct wkim_node *n)
{
    if (!n->last_members)
        return;
    wk_readers_stop(n->background); /* a start that failed may have left a job */
    wk_free(n->last_members->folder);
    wk_free(n->last_members);
    n->last_members = NULL;
}

const char *wk_last_members_address(const struct wkim_node *n, uint16_t id)
{
    const struct wk_last_members *last = n->last_members;
    uint16_t listed;

    for (uint32_t i = 0; last->n && (listed = wk_node_listed(n, i)); i++)
        if (listed == id)
            return NULL;
    for (uint32_t i = 0; id != last->id && i < last->n; i++)
        if (last->ids[i] == id && wk_link_is_name(wk_str(last->addresses[i])))
            return last->addresses[i];
    return NULL;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct last_job {
    struct wk_read_job job;
    const struct wkim_node *node;
};

/* The file's text, or nothing for a node that is alone or no member any more. */
static void last_format(const struct wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    const uint16_t own = (uint16_t)n->set.node_id;
    json_t *configured = json_array(), *members = json_array();
    const char *item = NULL;
    bool others = false;

    for (const char *const *key = last_keys; *key; key++)
        for (size_t i = 0; i < wkim_config_list(n->cfg, *key, i, &item); i++)
            out->oom |= json_array_append_new(configured, json_string(item)) != 0;
    for (const struct wk_members_node *x = m->nodes; x < m->nodes + m->n_nodes; x++) {
        if (x->state == WK_MEMBERS_REMOVED || wk_members_awaits(x) || !x->weight)
            continue;
        others |= x->id != own;
        out->oom |= json_array_append_new(members, json_pack("{s:i, s:s}", "id", x->id, "address",
                                                             x->addresses)) != 0;
    }
    json_t *file = json_pack("{s:i, s:b, s:o, s:o}", "node", own, "founder",
                             m->origin == wk_found_origin_of(&own, 1), "configured", configured,
                             "members", members);
    const size_t bytes = file ? json_dumpb(file, NULL, 0, JSON_INDENT(1)) : 0;

    out->oom |= bytes == 0;
    if (others && !wk_control_is_out(n->control) && !out->oom &&
        wk_buf_reserve(out, bytes) == WKIM_OK)
        out->n = json_dumpb(file, (char *)out->p, bytes, JSON_INDENT(1));
    json_decref(file);
}

static bool last_store(const char *folder, wkim_slice text)
{
    struct wk_buf old = WK_BUF_INIT;
    const bool there = wk_folder_get(folder, WK_LAST_MEMBERS_FILE, &old);
    const bool same = wk_slice_eq(wk_buf_slice(&old), text);
    char path[4200];

    wk_buf_fini(&old);
    if (text.n)
        return same || wk_folder_put(folder, WK_LAST_MEMBERS_FILE, text);
    snprintf(path, sizeof(path), "%s/%s", folder, WK_LAST_MEMBERS_FILE);
    return !there || (unlink(path) == 0 && wk_folder_sync(folder));
}

static void last_not_kept(const struct wkim_node *n, int error)
{
    wk_log(&n->log, WK_LOG_WARN, "node", "members_not_kept", "reason=\"%s/%s: %s\"",
           n->last_members->folder, WK_LAST_MEMBERS_FILE, strerror(error));
}

static void last_write(struct wk_read_job *job)
{
    const struct wkim_node *n = WK_CONTAINER(job, struct last_job, job)->node;
    struct wk_buf text = WK_BUF_INIT;
    struct wk_members m;

    atomic_store(&n->last_members->saving, false);
    text.oom = wk_control_document(n->control, &m) != WKIM_OK;
    if (!text.oom)
        last_format(n, &m, &text);
    if (text.oom || !last_store(n->last_members->folder, wk_buf_slice(&text)))
        last_not_kept(n, text.oom ? ENOMEM : errno);
    wk_members_fini(&m);
    wk_buf_fini(&text);
}

static void last_written(struct wk_read_job *job)
{
    wk_free(WK_CONTAINER(job, struct last_job, job));
}

void wk_last_members_save(struct wkim_node *n)
{
    static const uint8_t none[WK_MEMBERS_UUID_BYTES];
    struct wk_last_members *last = n->last_members;
    struct wk_members_claim own;

    wk_control_self(n->control, &own);
    if (memcmp(own.cluster, none, sizeof(none)) == 0)
        return; /* until it has joined, it may need what the file says */
    atomic_store(&last->joined, true);
    if (!last->folder || atomic_exchange(&last->saving, true))
        return;
    struct last_job *j = wk_malloc(sizeof(*j));

    if (j)
        *j = (struct last_job){ .job = { .run = last_write, .done = last_written, .slow = true },
                                .node = n };
    if (j && wk_readers_submit(n->background, &j->job) == WKIM_OK)
        return;
    if (!atomic_load(&n->stopping))
        last_not_kept(n, j ? EBUSY : ENOMEM);
    atomic_store(&last->saving, false);
    wk_free(j);
}
