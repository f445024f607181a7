/* Ephemeral znodes, through ZooKeeper's C client.  The client is loaded at run time, so that only
 * those who use ZooKeeper have to install it. */
#include "registry/driver.h"

#include <dlfcn.h>
#include <string.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"
#include "registry/record.h"

#define SERVERS_KEY "cluster.discovery.zookeeper.servers"
#define PATH_KEY "cluster.discovery.zookeeper.path"

/* What we use of the client's interface, which its soname fixes.  It is declared here, so that
 * every build has this provider, whatever is installed on the build machine. */
#define CLIENT_SONAME "libzookeeper_mt.so.2"
enum { ZOK = 0, ZNONODE = -101, ZNODEEXISTS = -110 };
typedef struct zhandle zhandle_t;
struct ACL_vector;
struct String_vector {
    int32_t count;
    char **data;
};

#define CLIENT_SYMBOLS(X)                                                                          \
    X(zookeeper_init2)                                                                             \
    X(zookeeper_close)                                                                             \
    X(zoo_state)                                                                                   \
    X(zoo_create)                                                                                  \
    X(zoo_set)                                                                                     \
    X(zoo_get_children)                                                                            \
    X(zerror)                                                                                      \
    X(deallocate_String_vector) X(ZOO_OPEN_ACL_UNSAFE) X(ZOO_EPHEMERAL) X(ZOO_CONNECTED_STATE)

struct zookeeper {
    struct wk_registry_host *host;
    zhandle_t *session;
    _Atomic bool notified;
    char path[WK_RECORD_DIRECTORY_BYTES];
    struct wk_registration written; /* in this session */

    /* These are the addresses of CLIENT_SYMBOLS. */
    zhandle_t *(*zookeeper_init2)(const char *servers,
                                  void (*notify)(zhandle_t *, int, int, const char *, void *),
                                  int timeout_ms, const void *earlier_session, void *user,
                                  int flags, void (*log)(const char *));
    int (*zookeeper_close)(zhandle_t *session);
    int (*zoo_state)(zhandle_t *session);
    int (*zoo_create)(zhandle_t *session, const char *path, const char *value, int value_bytes,
                      const struct ACL_vector *acl, int mode, char *created, int created_bytes);
    int (*zoo_set)(zhandle_t *session, const char *path, const char *value, int value_bytes,
                   int version);
    int (*zoo_get_children)(zhandle_t *session, const char *path, int watch,
                            struct String_vector *names);
    const char *(*zerror)(int code);
    int (*deallocate_String_vector)(struct String_vector *names);
    const struct ACL_vector *ZOO_OPEN_ACL_UNSAFE;
    const int *ZOO_EPHEMERAL, *ZOO_CONNECTED_STATE;
};

/* Runs on the client's thread, for session and watch events. */
static void zookeeper_notify(zhandle_t *session, int type, int state, const char *path, void *user)
{
    struct zookeeper *z = user;

    (void)session;
    (void)type;
    (void)state;
    (void)path;
    z->notified = true;
    wk_curl_loop_wake(&z->host->loop);
}

/* The client would write every connection attempt to stderr. */
static void zookeeper_discard_log(const char *message)
{
    (void)message;
}

static void zookeeper_await_event(struct zookeeper *z, uint64_t ms)
{
    struct wk_curl_loop *loop = &z->host->loop;
    const uint64_t until = wk_now_ms() + ms;

    for (uint64_t now = wk_now_ms(); !z->notified && !loop->stop && now < until; now = wk_now_ms())
        (void)curl_multi_poll(loop->multi, NULL, 0, (int)(until - now), NULL);
}

static void zookeeper_disconnect(void *state)
{
    struct zookeeper *z = state;

    if (z->session)
        (void)z->zookeeper_close(z->session);
    z->session = NULL;
    z->written = (struct wk_registration){ 0 };
}

/* A lost session is replaced, not resumed: a server that has lost its data refuses the old session
 * forever without reporting it as expired. */
static int zookeeper_connect(struct zookeeper *z)
{
    const wkim_config *config = z->host->config;
    struct wk_buf servers = WK_BUF_INIT;
    const char *item = NULL;
    int rc = WKIM_OK;

    if (z->session && z->zoo_state(z->session) == *z->ZOO_CONNECTED_STATE)
        return WKIM_OK;
    zookeeper_disconnect(z);
    for (size_t i = 0; i < wkim_config_list(config, SERVERS_KEY, i, &item); i++) {
        const char *port = strrchr(item, ':');

        wk_buf_printf(&servers, "%s%s%s", i ? "," : "", item,
                      port && !strchr(port, ']') ? "" : ":2181");
    }
    wk_buf_u8(&servers, 0);
    if (servers.oom) {
        wk_buf_fini(&servers);
        return WKIM_ENOMEM;
    }
    z->notified = false;
    z->session = z->zookeeper_init2((const char *)servers.p, zookeeper_notify,
                                    (int)wkim_config_int(config, "cluster.discovery.ttl"), NULL, z,
                                    0, zookeeper_discard_log);
    if (z->session)
        zookeeper_await_event(z, WK_REGISTRY_TIMEOUT_MS);
    if (!z->session || z->zoo_state(z->session) != *z->ZOO_CONNECTED_STATE)
        rc = wk_refuse(WKIM_EIO, "cannot %s %s", z->session ? "connect to" : "resolve",
                       (const char *)servers.p);
    wk_buf_fini(&servers);
    return rc;
}

/* Creates the directory and its parents; returns a code of the client.  Only the last result
 * counts, because a parent may exist where we are not allowed to create it. */
static int zookeeper_create_path(struct zookeeper *z)
{
    char part[WK_RECORD_DIRECTORY_BYTES] = "";
    int code = ZOK;

    for (size_t i = 0; z->path[i]; i++) {
        part[i] = z->path[i];
        if (z->path[i + 1] == '/' || !z->path[i + 1])
            code = z->zoo_create(z->session, part, "", 0, z->ZOO_OPEN_ACL_UNSAFE, 0, NULL, 0);
    }
    return code == ZNODEEXISTS ? ZOK : code;
}

static int zookeeper_list(struct zookeeper *z, const struct wk_registration *record,
                          json_t *addresses, bool *registered)
{
    struct String_vector names = { 0 };
    int rc = WKIM_OK;

    z->notified = false;
    int code = z->zoo_get_children(z->session, z->path, 1, &names);
    if (code == ZNONODE) {
        code = zookeeper_create_path(z);
        if (code != ZOK)
            return wk_refuse(WKIM_EIO, "cannot create %s: %s", z->path, z->zerror(code));
        code = z->zoo_get_children(z->session, z->path, 1, &names);
    }
    if (code != ZOK)
        return wk_refuse(WKIM_EIO, "cannot list %s: %s", z->path, z->zerror(code));
    for (int32_t i = 0; rc == WKIM_OK && i < names.count; i++) {
        *registered |= *record->key && !strcmp(names.data[i], record->key + strlen(z->path) + 1);
        rc = wk_record_collect(addresses, names.data[i]);
    }
    (void)z->deallocate_String_vector(&names);
    return rc;
}

/* The znode of an earlier session stays until it expires; the watch then triggers a new one. */
static int zookeeper_register(struct zookeeper *z, const struct wk_registration *record,
                              bool exists)
{
    const int bytes = (int)strlen(record->value);
    int code = ZOK;

    if (!exists)
        code = z->zoo_create(z->session, record->key, record->value, bytes, z->ZOO_OPEN_ACL_UNSAFE,
                             *z->ZOO_EPHEMERAL, NULL, 0);
    else if (strcmp(record->value, z->written.value) != 0)
        code = z->zoo_set(z->session, record->key, record->value, bytes, -1);
    if (code == ZOK)
        z->written = *record;
    else if (code != ZNODEEXISTS && code != ZNONODE) /* after these, the watch fires */
        return wk_refuse(WKIM_EIO, "cannot register %s: %s", record->key, z->zerror(code));
    return WKIM_OK;
}

static int zookeeper_sync(void *state, json_t *addresses)
{
    struct zookeeper *z = state;
    struct wk_registration record;
    bool registered = false;
    int rc = wk_record_make(&record, z->host, z->path);

    if (rc != WKIM_OK)
        return rc;
    if (*z->written.key && strcmp(record.key, z->written.key) != 0)
        zookeeper_disconnect(z);
    rc = zookeeper_connect(z);
    if (rc == WKIM_OK)
        rc = zookeeper_list(z, &record, addresses, &registered);
    return rc == WKIM_OK && *record.key ? zookeeper_register(z, &record, registered) : rc;
}

static void zookeeper_wait(void *state)
{
    struct zookeeper *z = state;

    zookeeper_await_event(z, wk_record_renew_ms(&z->written, z->host->config));
}

static int zookeeper_load(void *state, struct wk_registry_host *host)
{
    struct zookeeper *z = state;
    /* Never unloaded: the client registers thread-local destructors. */
    void *client = dlopen(CLIENT_SONAME, RTLD_NOW | RTLD_LOCAL);
    bool loaded = client != NULL;

#define X(name) loaded = loaded && (z->name = dlsym(client, #name));
    CLIENT_SYMBOLS(X)
#undef X
    if (!loaded)
        return wk_refuse(WKIM_ECONFIG, SERVERS_KEY ": install libzookeeper-mt2: %s", dlerror());
    z->host = host;
    const int rc = wk_record_directory(z->path, host->config, PATH_KEY);
    if (rc == WKIM_OK && (*z->path != '/' || strstr(z->path, "//")))
        return wk_refuse(WKIM_ECONFIG, PATH_KEY ": must be an absolute path such as /wkim/nodes");
    return rc;
}

const struct wk_registry_driver wk_registry_zookeeper = {
    .name = "zookeeper",
    .key = SERVERS_KEY,
    .state_bytes = sizeof(struct zookeeper),
    .init = zookeeper_load,
    .sync = zookeeper_sync,
    .wait = zookeeper_wait,
    .close = zookeeper_disconnect,
};
