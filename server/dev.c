/* `wkim-server dev`: a server for development.
 *
 * Each start has `init` write <rootDir>/wk.yaml anew, with the settings below and the user's --set,
 * and then serves that file.  So `status`, `stop` and SIGHUP work as for any server.  This server
 * trusts everybody, so it opens only a folder that it has marked as its own. */
#include "server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_ROOT "wkim-dev"
#define OWN_MARK "DEVELOPMENT"
#define SAMPLE_MARK "SAMPLE_ADDED"
#define PLAIN_IN_SHELL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+"
#define EXIT_CONFIG_BAD 78
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* What differs from `init`, besides the missing managerToken.  The mode serves /docs. */
static const char *const dev_settings[] = { "httpOpen=true",
                                            "httpSameOrigin=true",
                                            "demo.on=true",
                                            "demo.openSignIn=true",
                                            "search.on=true",
                                            "mode=test",
                                            "clientApi.onSockets=true",
                                            "storage.requireDataDir=false" };
/* What `init` does not keep on the host of --listen: the text before that host, and the port. */
static const char *const dev_listeners[][2] = { { "addr=tcp://", "5100" },
                                                { "wsAddr=ws://", "5200" },
                                                { "demo.addr=", "5172" } };

static bool dev_fail(const char *subject, const char *reason)
{
    fprintf(stderr, "dev: %s: %s\n", subject, reason);
    return false;
}

/* Opens a mark in rootDir with these flags.  False, with errno, if that fails. */
static bool dev_mark(const char *root, const char *name, int flags)
{
    char path[PATH_MAX + 32];

    (void)snprintf(path, sizeof(path), "%s/%s", root, name);
    const int fd = open(path, flags | O_CLOEXEC, 0644);

    return fd >= 0 && close(fd) == 0;
}

/* The folder is usually in a project, and holds secrets.  A .gitignore that exists stays as is. */
static bool dev_hide_from_git(const char *root)
{
    char path[PATH_MAX + 32];

    (void)snprintf(path, sizeof(path), "%s/.gitignore", root);
    FILE *file = fopen(path, "wxe");

    if (!file)
        return errno == EEXIST || dev_fail(path, strerror(errno));
    const bool is_written = fputs("*\n", file) >= 0;

    if (fclose(file) == 0 && is_written)
        return true;
    (void)dev_fail(path, strerror(errno));
    (void)unlink(path);
    return false;
}

static bool dev_is_empty(const char *root)
{
    DIR *dir = opendir(root);
    bool empty = dir != NULL;

    for (const struct dirent *e; empty && (e = readdir(dir));)
        empty = !strcmp(e->d_name, ".") || !strcmp(e->d_name, "..");
    if (dir)
        (void)closedir(dir);
    return empty;
}

/* Makes rootDir ours, unless it is somebody else's or in use.  root gets its absolute path. */
static bool dev_claim(wkim_config *cfg, char root[PATH_MAX])
{
    const char *given = wkim_config_get(cfg, "rootDir");
    wkim_error err;
    int lock = -1;

    if (wkim_config_is_set(cfg, "dataDir"))
        return dev_fail("dataDir", "a development server keeps its data in rootDir: set only that");
    if (wk_process_make_folder(given, 0700) != 0 || !realpath(given, root))
        return dev_fail(given, strerror(errno));
    if (!dev_mark(root, OWN_MARK, O_RDONLY) && !dev_is_empty(root))
        return dev_fail(given, "wkim-server dev did not create this folder, and would open its "
                               "data to everybody. Name a new one with --set rootDir=DIR");
    if (!dev_mark(root, OWN_MARK, O_WRONLY | O_CREAT))
        return dev_fail(given, strerror(errno));
    if (!dev_hide_from_git(root))
        return false;
    const bool is_free =
        wk_process_folders(cfg, &err) == WKIM_OK && wk_process_lock(cfg, &lock, &err) == WKIM_OK;

    if (lock >= 0)
        (void)close(lock);
    return is_free || dev_fail("cannot start", err.text);
}

/* Of two --set for one key, the later one counts. */
static bool dev_write(const struct wk_options *o, const char *root)
{
    char listeners[COUNT(dev_listeners)][320], root_dir[PATH_MAX + 16];
    struct wk_options init = *o;

    if (o->n_sets + COUNT(dev_settings) + COUNT(dev_listeners) >= WK_OPTION_SETS_MAX)
        return dev_fail("--set", "there are too many");
    init.n_sets = 0;
    for (size_t i = 0; i < COUNT(dev_settings); i++)
        init.sets[init.n_sets++] = dev_settings[i];
    for (size_t i = 0; i < COUNT(dev_listeners); i++) {
        (void)snprintf(listeners[i], sizeof(listeners[i]), "%s%.255s:%s", dev_listeners[i][0],
                       o->listen ? o->listen : "127.0.0.1", dev_listeners[i][1]);
        init.sets[init.n_sets++] = listeners[i];
    }
    for (size_t i = 0; i < o->n_sets; i++)
        init.sets[init.n_sets++] = o->sets[i];
    (void)snprintf(root_dir, sizeof(root_dir), "rootDir=%s", root);
    init.sets[init.n_sets++] = root_dir;
    if (unlink(o->config) != 0 && errno != ENOENT)
        return dev_fail(o->config, strerror(errno));
    return wk_init_file(&init);
}

int wk_dev_prepare(struct wk_options *o)
{
    static char file[PATH_MAX + 16];
    struct wk_settings_problems problems = { 0 };
    wkim_config *cfg = wk_settings_from_flags(o, &problems);
    char root[PATH_MAX];
    bool ok = cfg && problems.errors == 0 &&
              wkim_config_set(cfg, "rootDir", DEFAULT_ROOT, WKIM_SOURCE_FILE, "dev") == WKIM_OK;

    if (ok) /* only for WK_ROOTDIR and WK_DATADIR: the whole configuration is judged later */
        (void)wkim_config_load(cfg, NULL, WKIM_LOAD_ENV | WKIM_LOAD_NO_CERTIFICATES, NULL, NULL);
    else
        wk_settings_problems_print(&problems);
    ok = ok && dev_claim(cfg, root);
    wk_settings_problems_fini(&problems);
    wkim_config_free(cfg);
    if (!ok)
        return EXIT_CONFIG_BAD;
    (void)snprintf(file, sizeof(file), "%s/wk.yaml", root);
    o->config = file;
    o->no_stdout |= !o->verbose;
    return dev_write(o, root) ? 0 : EXIT_CONFIG_BAD;
}

/* Prints text so that a shell reads it as one word. */
static void dev_print_word(const char *text)
{
    if (!text[strspn(text, PLAIN_IN_SHELL)]) {
        printf("%s", text);
        return;
    }
    putchar('\'');
    for (; *text; text++) {
        if (*text == '\'')
            printf("'\\''");
        else
            putchar(*text);
    }
    putchar('\'');
}

/* The program is named as the user has called it, because it may not be on the PATH. */
static void dev_print_stop_command(const char *config)
{
    printf("Stop it with: ");
    dev_print_word(program_invocation_name);
    printf(" stop -c ");
    dev_print_word(config);
    putchar('\n');
}

void wk_dev_greet(const struct server *s)
{
    static const struct {
        const char *title, *on, *key, *path, *remark;
    } links[] = {
        { "Chat", "demo.on", "demo.addr", "/chatdemo/", "sign in as ben, or under any name" },
        { "HTTP API", "httpOn", "httpAddr", "/docs", "for your back-end" },
        { "Client API", "tokenAuthOn", "clientApi.addr", "", "for your app" },
        { "Console", "manager.on", "manager.addr", "/web/", "sign in as admin" },
    };
    const char *root = wkim_config_get(s->config, "rootDir");
    char url[400];

    wk_settings_problems_print(&s->problems);
    printf("libwkim %s development server\n\n", wkim_version());
    for (size_t i = 0; i < COUNT(links); i++)
        if (wkim_config_int(s->config, links[i].on) &&
            wk_ask_url_at(s->config, links[i].key, links[i].path, url, sizeof(url)) == 0)
            printf("  %-11s %-32s %s\n", links[i].title, url, links[i].remark);
    printf("  %-11s %-32s data, logs, admin.password and manager.token\n\n", "Folder", root);
    if (wk_ask_url(s->config, "/message/send", url, sizeof(url)) == 0)
        printf(
            "Send Ben a message:\n\n"
            "  curl %s -d '{\"from_uid\": \"anna\", \"channel_id\": \"ben\",\n"
            "    \"channel_type\": 1, \"header\": {\"red_dot\": 1},\n"
            "    \"payload\": \"'$(echo '{\"type\": 1, \"content\": \"Hello Ben\"}' | base64 -w0)"
            "'\"}'\n\n",
            url);
    printf("Not for production: whoever reaches these ports can act as any user.\n");
    if (s->options->daemon)
        dev_print_stop_command(s->options->config);
    else
        printf("Ctrl-C stops it.\n");
    (void)fflush(stdout);
}

/* In a cluster, the first node of cluster.initNodes adds the sample. */
static bool dev_is_first_node(const wkim_config *cfg)
{
    const char *first;

    if (!wkim_config_list(cfg, "cluster.initNodes", 0, &first))
        return !wkim_config_list(cfg, "cluster.seed", 0, NULL);
    return strtoll(first, NULL, 10) == wkim_config_int(cfg, "cluster.nodeId");
}

void wk_dev_ready(const struct server *s)
{
    const char *root = wkim_config_get(s->config, "rootDir");
    const bool wants_sample =
        dev_is_first_node(s->config) && !dev_mark(root, SAMPLE_MARK, O_RDONLY);

    if (wants_sample &&
        !(wk_sample_add(s->config) && dev_mark(root, SAMPLE_MARK, O_WRONLY | O_CREAT)))
        (void)dev_fail("the sample team", "it is not complete; the next start tries again");
    if (!s->options->pingback)
        wk_dev_greet(s);
}
