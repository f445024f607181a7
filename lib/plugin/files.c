/* Keeps one process running for each executable in the plugin folder.  The folder is polled, which
 * also works on mounted volumes, and so are the processes, because SIGCHLD is not the library's. */
#include "plugin/internal.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/folder.h"

#define QUIET_MS 500 /* a file must stay unchanged this long */
#define KILL_MS 5000
#define GONE_MS 3000 /* a file may be missing this long while it is being replaced */
#define BACKOFF_MIN_MS 1000
#define BACKOFF_MAX_MS 60000 /* a process that runs this long resets its back-off */

struct file {
    struct wk_list link;
    struct stat seen;
    bool present;
    bool changed;      /* at the last scan */
    bool runnable;     /* present, and was quiet since it appeared */
    pid_t pid;         /* 0: not running */
    int signal;        /* the last one sent */
    uint64_t seen_ms;  /* when a scan last found it */
    uint64_t start_ms; /* when it was started, or is to be */
    uint64_t stop_ms;  /* when it was asked to stop, or 0 */
    uint64_t backoff_ms, restarts;
    char name[];
};

bool plugin_file_name_is_valid(const char *name)
{
    return plugin_name_is_valid(wk_str(name)) && wk_slice_ends_with(wk_str(name), WK_LIT(".wkp"));
}

static struct file *files_find(const struct wk_plugins *h, const char *name)
{
    PLUGIN_EACH (it, &h->files) {
        struct file *f = WK_CONTAINER(it, struct file, link);

        if (name && strcmp(f->name, name) == 0)
            return f;
    }
    return NULL;
}

static void files_stop(struct wk_plugins *h, struct file *f)
{
    bool connected = false;

    if (!f->pid || f->stop_ms)
        return;
    PLUGIN_EACH (it, &h->conns) {
        struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, link);

        if (c->group == f->pid) {
            plugin_ask_to_stop(c);
            connected = true;
        }
    }
    f->stop_ms = wk_now_ms();
    if (!connected) {
        f->signal = SIGTERM;
        (void)kill(-f->pid, SIGTERM);
    }
}

static bool files_same(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mode == b->st_mode &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

static void files_note(struct wk_plugins *h, const char *name, const struct stat *st)
{
    struct file *f = files_find(h, name);

    if (!f) {
        f = wk_calloc(1, sizeof(*f) + strlen(name) + 1);
        if (!f)
            return;
        memcpy(f->name, name, strlen(name) + 1);
        wk_list_push(&h->files, &f->link);
    }
    const bool first_scan = !h->scan_ms, same = first_scan || files_same(&f->seen, st);
    if (same && (first_scan || f->changed)) {
        files_stop(h, f);
        f->start_ms = f->backoff_ms = 0;
        f->runnable = st->st_mode & 0111;
        if (!f->runnable)
            plugin_warn(h, "plugin_ignored", name, WK_LIT("the file is not executable"));
    }
    f->changed = !same;
    f->seen = *st;
    f->seen_ms = wk_now_ms();
    f->present = true;
}

static void files_set_present(struct wk_plugins *h, bool present)
{
    PLUGIN_EACH (it, &h->files)
        WK_CONTAINER(it, struct file, link)->present = present;
}

static void files_scan(struct wk_plugins *h)
{
    DIR *dir = opendir(h->folder);
    int error = dir || errno == ENOENT ? 0 : errno;

    files_set_present(h, false);
    while (dir && !error) {
        const struct dirent *entry = wk_folder_next(dir, &error);
        struct stat st;

        if (!entry)
            break;
        if (plugin_file_name_is_valid(entry->d_name) &&
            fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 && S_ISREG(st.st_mode))
            files_note(h, entry->d_name, &st);
    }
    if (dir)
        closedir(dir);
    if (error) /* an unreadable folder stops nothing */
        files_set_present(h, true);
    h->scan_ms = wk_now_ms();
}

static void files_retry(struct wk_plugins *h, struct file *f, const char *what, const char *cause)
{
    const uint64_t now = wk_now_ms();
    char text[300];

    f->backoff_ms =
        !f->backoff_ms || now - f->start_ms >= BACKOFF_MAX_MS ? BACKOFF_MIN_MS : f->backoff_ms * 2;
    if (f->backoff_ms > BACKOFF_MAX_MS)
        f->backoff_ms = BACKOFF_MAX_MS;
    f->start_ms = now + f->backoff_ms;
    f->restarts++;
    h->stats[WK_PLUGINS_RESTARTS]++;
    (void)snprintf(text, sizeof(text), "%s %s; restarting in %u s", what, cause,
                   (unsigned)(f->backoff_ms / 1000));
    plugin_log(h, WKIM_LOG_ERROR, "plugin_failed", f->name, wk_str(text));
}

static void files_start(struct wk_plugins *h, struct file *f)
{
    const char *cause = plugin_socket_open(h);

    f->start_ms = wk_now_ms();
    if (cause) {
        files_retry(h, f, "plugin.socketPath:", cause);
        return;
    }
    if (strpbrk(h->socket_path, "ABCDEFGHIJKLMNOPQRSTUVWXYZ"))
        plugin_warn(h, "plugin_socket_case", f->name,
                    WK_LIT("Go plugins need a plugin.socketPath without upper-case letters"));
    const pid_t pid = plugin_spawn(h, f->name);
    if (pid < 0)
        files_retry(h, f, "cannot be executed:", strerror(errno));
    else
        f->pid = pid;
}

static void files_reap(struct wk_plugins *h, struct file *f)
{
    siginfo_t info = { 0 };
    char status[16] = "unknown"; /* if the embedding program has reaped it */

    if (waitid(P_PID, (id_t)f->pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0) {
        if (!info.si_pid)
            return;
        (void)kill(-f->pid, SIGKILL); /* its children; the id is ours until it is reaped */
        (void)waitpid(f->pid, NULL, WNOHANG);
        (void)snprintf(status, sizeof(status), "%d", info.si_status);
    }
    if (!f->stop_ms)
        files_retry(h, f,
                    info.si_pid && info.si_code != CLD_EXITED ? "killed by signal"
                                                              : "exited with status",
                    status);
    f->pid = f->signal = 0;
    f->stop_ms = 0;
}

static void files_escalate(struct file *f, uint64_t waited_ms)
{
    const int due = waited_ms >= KILL_MS ? SIGKILL : SIGTERM;

    if (waited_ms >= PLUGIN_CONTROL_MS && f->signal != due) {
        f->signal = due;
        (void)kill(-f->pid, due);
    }
}

void plugin_files_tick(struct wk_plugins *h)
{
    if (h->stopped_ms)
        files_set_present(h, false);
    else if (!h->scan_ms || wk_now_ms() - h->scan_ms >= QUIET_MS)
        files_scan(h);
    for (struct wk_list *it = h->files.next, *next; it != &h->files; it = next) {
        struct file *f = WK_CONTAINER(it, struct file, link);

        next = it->next;
        if (f->pid)
            files_reap(h, f);
        if (!f->present)
            files_stop(h, f);
        if (f->stop_ms)
            files_escalate(f, wk_now_ms() - f->stop_ms);
        if (f->pid)
            continue;
        if (!f->present && (h->stopped_ms || wk_now_ms() - f->seen_ms >= GONE_MS)) {
            wk_list_remove(it);
            wk_free(f);
        } else if (f->present && f->runnable && !f->changed && wk_now_ms() >= f->start_ms) {
            files_start(h, f);
        }
    }
}

const char *plugin_file_of(const struct plugin_conn *c)
{
    PLUGIN_EACH (it, &c->host->files) {
        const struct file *f = WK_CONTAINER(it, struct file, link);

        if (f->pid && f->pid == c->group)
            return f->name;
    }
    return NULL;
}

bool plugin_file_is_installed(const struct wk_plugins *h, const char *name)
{
    return !h->scan_ms || files_find(h, name);
}

bool plugin_files_starting(const struct wk_plugins *h)
{
    int missing = 0;

    PLUGIN_EACH (it, &h->files)
        missing += WK_CONTAINER(it, struct file, link)->pid != 0;
    PLUGIN_EACH (it, &h->running)
        missing -= plugin_file_of(WK_CONTAINER(it, struct plugin_conn, rank)) != NULL;
    return missing > 0;
}

uint64_t plugin_file_restarts(const struct wk_plugins *h, const char *name)
{
    const struct file *f = files_find(h, name);

    return f ? f->restarts : 0;
}

bool plugin_file_delete(struct wk_plugins *h, const char *name)
{
    struct file *f = files_find(h, name);

    if (!plugin_file_name_is_valid(name))
        return true;
    char *path = wk_format("%s/%s", h->folder, name);
    const bool gone = path && (unlink(path) == 0 || errno == ENOENT);
    wk_free(path);
    if (gone && f) {
        f->present = false;
        files_stop(h, f);
    }
    return gone;
}
