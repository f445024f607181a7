/* `wkim-server init`: writes docs/operations/security.md's settings with new secrets.  Every file
 * is checked before it is written, and a failure removes those written so far. */
#include "server.h"
#include "claim.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODES_MAX 99 /* the ports of nodes on one machine count up from 5001 and 5100 */
#define SECRET_BYTES 32
#define CLUSTER_PORT 11110

struct node {
    char id[16], host[256], address[300], path[PATH_MAX];
    int rank;    /* among the nodes of its machine */
    bool shares; /* its machine */
};

struct init {
    const struct wk_options *options;
    struct node nodes[NODES_MAX];
    int count; /* 0: a single node without cluster settings */
    char members[NODES_MAX * 320];
    char manager_token[2 * SECRET_BYTES + 1], join_token[2 * SECRET_BYTES + 1];
};

struct setting {
    const char *key, *value, *comment; /* value NULL: left out */
    bool per_node;                     /* --set cannot give it to several nodes */
};

static bool init_fail(const char *subject, const char *reason)
{
    fprintf(stderr, "init: %s: %s\n", subject, reason);
    return false;
}

static bool init_secret(char *out)
{
    unsigned char bytes[SECRET_BYTES];

    if (getentropy(bytes, sizeof(bytes)) != 0)
        return init_fail("no random numbers", strerror(errno));
    for (size_t i = 0; i < sizeof(bytes); i++)
        (void)snprintf(out + 2 * i, 3, "%02x", bytes[i]);
    return true;
}

static bool init_is_loopback(const char *host)
{
    return strncmp(host, "127.", 4) == 0 || !strcasecmp(host, "localhost") ||
           !strcmp(host, "[::1]");
}

/* text: [ID@]HOST[:PORT].  The configuration's own checks judge the parts later. */
static bool init_add_node(struct init *in, const char *text)
{
    const char *at = strchr(text, '@'), *host = at ? at + 1 : text;
    const char *bracket = *host == '[' ? strchr(host, ']') : NULL;
    const char *port = bracket ? bracket + 1 : host + strcspn(host, ":");
    struct node *n = &in->nodes[in->count];

    if (in->count == NODES_MAX)
        return init_fail(text, "init writes at most 99 nodes; more can join later");
    (void)snprintf(n->host, sizeof(n->host), "%.*s", (int)(port - host), host);
    if (!*n->host || strlen(text) >= sizeof(n->host) || !strcmp(n->host, "0.0.0.0") ||
        !strcmp(n->host, "[::]") || *host == '*' ||
        (*port && (*port != ':' || strtol(port + 1, NULL, 10) <= 0)))
        return init_fail(text, "a node is [ID@]HOST[:PORT], where the other nodes reach it");
    if (init_is_loopback(n->host) != init_is_loopback(in->nodes[0].host))
        return init_fail(text, "nodes on other machines cannot reach a loopback address");
    for (struct node *other = in->nodes; other < n; other++) {
        if (init_is_loopback(n->host) || !strcasecmp(n->host, other->host)) {
            n->shares = other->shares = true;
            n->rank++;
        }
    }
    (void)snprintf(n->id, sizeof(n->id), "%d", ++in->count);
    if (at)
        (void)snprintf(n->id, sizeof(n->id), "%.*s", (int)(at - text), text);
    (void)snprintf(n->address, sizeof(n->address), *port ? "%s" : "%s:%d", host,
                   CLUSTER_PORT + n->rank);
    char member[320];

    (void)snprintf(member, sizeof(member), " %s@%s", n->id, n->address);
    (void)strncat(in->members, member + (n == in->nodes), sizeof(in->members) / NODES_MAX);
    return true;
}

static bool init_add_nodes(struct init *in, const char *list)
{
    char *copy = strdup(list), *rest;
    const int before = in->count;
    bool ok = copy || init_fail(list, "out of memory");

    for (char *from = copy, *item; ok && (item = strtok_r(from, ", \n", &rest)); from = NULL)
        ok = init_add_node(in, item);
    free(copy);
    return ok && (in->count > before || init_fail("a node", "its address is empty"));
}

/* Writes a key with the value that it has in cfg.  JSON scalars and lists are valid YAML. */
static bool init_print(FILE *f, const wkim_config *cfg, const char *key, const char *name)
{
    const char *text = wkim_config_get(cfg, key), *item;
    const size_t items = wkim_config_list(cfg, key, 0, NULL);
    const bool days = strcmp(text + strspn(text, "0123456789"), "d") == 0;
    const bool plain = !items && !days && *text && !text[strspn(text, "0123456789abcdeflrstu")];
    json_t *value = items ? json_array() : json_string(text);
    bool ok = value != NULL;

    for (size_t i = 0; ok && i < items; i++) {
        (void)wkim_config_list(cfg, key, i, &item);
        json_t *number =
            item[strspn(item, "0123456789")] ? NULL : json_loads(item, JSON_DECODE_ANY, NULL);
        ok = json_array_append_new(value, number ? number : json_string(item)) == 0;
    }
    fprintf(f, "%s: %s", name, plain ? text : "");
    ok = ok && (plain || json_dumpf(value, f, JSON_ENCODE_ANY) == 0);
    json_decref(value);
    return ok || init_fail(key, "the value is not UTF-8");
}

/* The settings in their order, then whatever else --set has given. */
static bool init_print_all(FILE *f, const wkim_config *cfg, const struct setting *settings)
{
    const char *previous = "", *key;
    const struct setting *s;
    bool ok = true;

    fputs("# Written by wkim-server init.\n"
          "# Contains secrets. `wkim-server check-config -v` lists all keys.\n",
          f);
    for (s = settings; ok && s->key; s++) {
        const int section = strchr(s->key, '.') ? (int)strcspn(s->key, ".") + 1 : 0;

        if (!wkim_config_is_set(cfg, s->key))
            continue;
        if (strncmp(previous, s->key, (size_t)section) != 0)
            fprintf(f, "%.*s:\n", section - 1, s->key);
        if (s->comment)
            fprintf(f, "%s# %s\n", section ? "  " : "", s->comment);
        fputs(section ? "  " : "", f);
        ok = init_print(f, cfg, s->key, s->key + section) && fputc('\n', f) != EOF;
        previous = s->key;
    }
    for (size_t i = 0; ok && wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++) {
        for (s = settings; s->key && strcmp(s->key, key) != 0;)
            s++;
        if (!s->key && wkim_config_is_set(cfg, key))
            ok = init_print(f, cfg, key, key) && fputc('\n', f) != EOF;
    }
    return ok;
}

static bool init_save(const char *path, const wkim_config *cfg, const struct setting *settings)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return init_fail(path, errno == EEXIST ? "exists already, and init never overwrites a file"
                                               : strerror(errno));
    FILE *f = fdopen(fd, "w");
    bool ok = f ? init_print_all(f, cfg, settings) : init_fail(path, strerror(errno));

    if (ok && (fflush(f) != 0 || ferror(f) || fsync(fd) != 0))
        ok = init_fail(path, strerror(errno));
    (void)(f ? fclose(f) : close(fd));
    if (!ok)
        (void)unlink(path);
    return ok;
}

/* The file must lead to the same data from any working directory and for any HOME. */
static bool init_make_absolute(wkim_config *cfg, const char *key)
{
    const char *path = wkim_config_get(cfg, key);
    char here[PATH_MAX] = "", whole[2 * PATH_MAX];

    if (*path != '/' && !getcwd(here, sizeof(here)))
        return init_fail("the working directory", strerror(errno));
    (void)snprintf(whole, sizeof(whole), "%s%s%s", here, strlen(here) > 1 ? "/" : "", path);
    return wkim_config_set(cfg, key, whole, WKIM_SOURCE_FLAG, "init") == WKIM_OK ||
           init_fail(key, wkim_last_error()->text);
}

static bool init_check_and_save(const struct init *in, const struct node *n,
                                const struct setting *settings)
{
    struct wk_settings_problems problems = { 0 };
    wkim_config *cfg = wk_settings_from_flags(in->options, &problems);
    bool ok = cfg != NULL;

    for (const struct setting *s = settings; ok && s->key; s++) {
        if (s->per_node && in->count > 1 && wkim_config_is_set(cfg, s->key))
            ok = init_fail(s->key, "init sets it for each of these nodes: leave it out");
        else if (s->value && wkim_config_set(cfg, s->key, s->value, WKIM_SOURCE_FILE, "init") < 0)
            ok = init_fail(n->path, wkim_last_error()->text);
    }
    ok = ok && init_make_absolute(cfg, "rootDir") &&
         (!wkim_config_is_set(cfg, "dataDir") || init_make_absolute(cfg, "dataDir"));
    /* These are printed as dotted keys, so that a section `files` can still be appended. */
    const bool wants_folder = ok && !in->count && *wkim_config_get(cfg, "clientApi.addr") &&
                              !*wkim_config_get(cfg, "files.s3.publicUrl");

    if (wants_folder && wkim_config_set(cfg, "files.dir", "files", WKIM_SOURCE_FILE, "init") < 0)
        ok = init_fail(n->path, wkim_last_error()->text);
    if (ok && wkim_config_set(cfg, "files.deleteAfter", "7d", WKIM_SOURCE_FILE, "init") < 0)
        ok = init_fail(n->path, wkim_last_error()->text);
    /* Even a file of one byte takes two blocks of a folder, with its type. */
    if (ok && wkim_config_set(cfg, "files.minCharge", "8KiB", WKIM_SOURCE_FILE, "init") < 0)
        ok = init_fail(n->path, wkim_last_error()->text);
    if (ok)
        (void)wkim_config_check(cfg, wk_settings_report, &problems);
    ok = ok && wk_settings_usable(in->options, &problems);
    if (!ok || (n == in->nodes && in->options->command == WK_COMMAND_INIT))
        wk_settings_problems_print(&problems);
    ok = ok && init_save(n->path, cfg, settings);
    if (ok && !in->count && wkim_config_int(cfg, "storage.requireDataDir") &&
        !wk_claim_data_folder(wkim_config_get(cfg, "dataDir"))) {
        (void)unlink(n->path);
        ok = false;
    }
    wk_settings_problems_fini(&problems);
    wkim_config_free(cfg);
    return ok;
}

static bool init_write(const struct init *in, const struct node *n)
{
    const bool cluster = in->count > 0, shares = n->shares;
    const char *inner = in->options->listen ? in->options->listen : "127.0.0.1";
    char root[32], tcp[40], ws[40], demo[40];
    char api[320], client[320], manager[320], peers[320] = "";
    const struct setting settings[] = {
        { "rootDir", shares ? root : NULL, "Data and logs.", shares },
        { "dataDir", NULL, NULL, shares },
        { "mode", "release", NULL, false },
        { "addr", tcp, "Clients. Serve them over TLS: tlsAddr and wssAddr, or a proxy.", shares },
        { "wsAddr", ws, NULL, shares },
        { "tokenAuthOn", "true", "Clients need a token from your back-end.", false },
        { "demo.addr", shares ? demo : NULL, NULL, false },
        { "httpAddr", api, "HTTP API. Use a private address if the back-end is elsewhere.",
          shares },
        { "managerToken", *in->manager_token ? in->manager_token : NULL,
          "The back-end sends it in the header `token`.", false },
        { "clientApi.addr", client, "HTTP API for clients. Publish it through a TLS proxy.",
          shares },
        { "clientApi.onSockets", "false", "Once it is published, let WebSockets carry it.", false },
        { "clientApi.selfService", "true", "Users manage their profiles and groups.", false },
        { "clientApi.streams", "true", "Bots stream answers with their own token.", false },
        { "clientApi.page", "true", "Web apps embed the chat from /chat/embed.js.", false },
        { "manager.addr", manager, "Console and metrics.", shares },
        { "proxyProtocol.trusted", "127.0.0.1", "List your load balancers here.", false },
        { "storage.requireDataDir", cluster ? NULL : "true",
          "Do not start empty when the disk is not mounted.", false },
        { "cluster.nodeId", cluster ? n->id : NULL, NULL, true },
        { "cluster.initNodes", cluster ? in->members : NULL, NULL, false },
        { "cluster.joinToken", cluster ? in->join_token : NULL, "The same on all nodes.", false },
        { "cluster.addr", cluster ? peers : NULL, NULL, true },
        { "cluster.serverAddr", cluster ? n->address : NULL, NULL, true },
        { 0 }
    };
    const char *any = *n->host == '[' ? "[::]" : "0.0.0.0";

    (void)snprintf(root, sizeof(root), "node%s", n->id);
    (void)snprintf(tcp, sizeof(tcp), "tcp://0.0.0.0:%d", 5100 + n->rank);
    (void)snprintf(ws, sizeof(ws), "ws://0.0.0.0:%d", 5200 + n->rank);
    (void)snprintf(api, sizeof(api), "%.255s:%d", inner, 5001 + n->rank);
    (void)snprintf(client, sizeof(client), "%.255s:%d", inner, 5400 + n->rank);
    (void)snprintf(manager, sizeof(manager), "%.255s:%d", inner, 5300 + n->rank);
    (void)snprintf(demo, sizeof(demo), "0.0.0.0:%d", 5172 + n->rank);
    (void)snprintf(peers, sizeof(peers), "tcp://%s%.32s", init_is_loopback(n->host) ? n->host : any,
                   n->address + strlen(n->host));
    return init_check_and_save(in, n, settings);
}

static bool init_name_file(const struct init *in, struct node *n)
{
    const struct wk_options *o = in->options;
    char name[32] = "wk.yaml";

    if (o->config && (o->out || in->count > 1))
        return init_fail("--config", "names one file; use only --out DIR for a folder of files");
    if (in->count)
        (void)snprintf(name, sizeof(name), "node%s.yaml", n->id);
    return snprintf(n->path, sizeof(n->path), "%s%s%s", o->out ? o->out : "", o->out ? "/" : "",
                    o->config ? o->config : name) < PATH_MAX ||
           init_fail(name, "the path is too long");
}

bool wk_init_file(const struct wk_options *o)
{
    static struct init in;

    in.options = o;
    return init_name_file(&in, in.nodes) && init_write(&in, in.nodes);
}

int wk_init_command(const struct wk_options *o)
{
    static struct init in;
    bool ok = init_secret(in.manager_token) && init_secret(in.join_token);
    int written = 0;

    in.options = o;
    for (size_t i = 0; ok && i < o->n_nodes; i++)
        ok = init_add_nodes(&in, o->nodes[i]);
    if (ok && o->out && mkdir(o->out, 0750) != 0 && errno != EEXIST)
        ok = init_fail(o->out, strerror(errno));
    for (; ok && written < (in.count ? in.count : 1); written += ok)
        ok = init_name_file(&in, &in.nodes[written]) && init_write(&in, &in.nodes[written]);
    for (const struct node *n = in.nodes; n < in.nodes + written; n++) {
        if (ok)
            printf("init: wrote %s; start it%s%s with: wkim-server -c %s\n", n->path,
                   in.count ? " on " : "", n->host, n->path);
        else
            (void)unlink(n->path);
    }
    return ok ? 0 : 1;
}
