#include "process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>


static int process_fail(wkim_error *err, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static int process_fail(wkim_error *err, int code, const char *fmt, ...)
{
    va_list ap;

    err->code = code;
    va_start(ap, fmt);
    (void)vsnprintf(err->text, sizeof(err->text), fmt, ap);
    va_end(ap);
    return code;
}

static int process_run_path(const wkim_config *cfg, const char *name, char *out, size_t cap)
{
    int n = snprintf(out, cap, "%s/run/%s", wkim_config_get(cfg, "rootDir"), name);

    return n > 0 && (size_t)n < cap ? 0 : -1;
}

int wk_process_make_folder(const char *path, mode_t mode)
{
    char part[4096];
    size_t n = strlen(path);

    if (n == 0 || n >= sizeof(part)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    for (size_t i = 1; i <= n; i++) {
        if (path[i] != '/' && path[i] != '\0')
            continue;
        memcpy(part, path, i);
        part[i] = '\0';
        if (mkdir(part, i == n ? mode : 0755) != 0 && errno != EEXIST && errno != EISDIR)
            return -1;
    }
    return access(path, W_OK | X_OK);
}

int wk_process_folders(const wkim_config *cfg, wkim_error *err)
{
    static const char *const keys[] = {"rootDir", "dataDir"};
    char run[4096];

    for (int i = 0; i < 2; i++) {
        const char *path = wkim_config_get(cfg, keys[i]);

        if (wk_process_make_folder(path, i ? 0750 : 0755) != 0)
            return process_fail(err, WKIM_EIO, "config: %s: cannot create \"%.150s\": %s", keys[i],
                                path, strerror(errno));
    }
    if (process_run_path(cfg, ".", run, sizeof(run)) != 0)
        return process_fail(err, WKIM_ECONFIG, "config: rootDir: the name is too long");
    run[strlen(run) - 2] = '\0';
    if (wk_process_make_folder(run, 0750) != 0)
        return process_fail(err, WKIM_EIO, "config: rootDir: cannot create \"%.150s\": %s", run,
                            strerror(errno));
    return WKIM_OK;
}

static long process_read_pid(const char *path)
{
    char text[32] = "";
    FILE *f = fopen(path, "re");
    long pid = 0;

    if (!f)
        return 0;
    if (fgets(text, sizeof(text), f))
        pid = strtol(text, NULL, 10);
    (void)fclose(f);
    return pid > 0 ? pid : 0;
}

/* The pid in the lock file is valid only in its writer's container.  So the server also holds a
 * record lock, whose owner the kernel names as we see it.  0: it runs in another container. */
static long process_lock_owner(int fd, const char *path)
{
    struct flock lock = {.l_type = F_WRLCK};

    /* A file system may lack record locks, or not know their owner. */
    if (fcntl(fd, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK || lock.l_pid < 0)
        return process_read_pid(path);
    return lock.l_pid;
}

int wk_process_lock(const wkim_config *cfg, int *fd, wkim_error *err)
{
    char path[4096], pid[32];
    int n;

    if (process_run_path(cfg, "wkim.lock", path, sizeof(path)) != 0)
        return process_fail(err, WKIM_ECONFIG, "config: rootDir: the name is too long");
    *fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (*fd < 0)
        return process_fail(err, WKIM_EIO, "cannot open \"%.150s\": %s", path, strerror(errno));
    if (flock(*fd, LOCK_EX | LOCK_NB) != 0) {
        const long owner = process_lock_owner(*fd, path);

        (void)snprintf(pid, sizeof(pid), "pid %ld", owner);
        int rc = process_fail(err, WKIM_EBUSY, "rootDir \"%.150s\" is in use by %s",
                              wkim_config_get(cfg, "rootDir"), owner ? pid : "another container");

        (void)close(*fd);
        *fd = -1;
        return rc;
    }
    (void)fcntl(*fd, F_SETLK, &(struct flock){.l_type = F_WRLCK});
    n = snprintf(pid, sizeof(pid), "%ld\n", (long)getpid());
    /* In place: a full disk would not give the block back. */
    if (write(*fd, pid, (size_t)n) != n || ftruncate(*fd, n) != 0)
        return process_fail(err, WKIM_EIO, "cannot write \"%.150s\": %s", path, strerror(errno));
    return WKIM_OK;
}

int wk_process_pid_write(const wkim_config *cfg, wkim_error *err)
{
    char path[4096], lock[4096];
    FILE *f = NULL;
    int fd = -1;

    wk_process_pid_remove(cfg);
    if (process_run_path(cfg, "wukongim.pid", path, sizeof(path)) == 0)
        fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0)
        f = fdopen(fd, "w");
    if (!f || fprintf(f, "%ld\n", (long)getpid()) < 0 || fflush(f) != 0) {
        int rc = process_fail(err, WKIM_EIO, "cannot write \"%.150s\": %s", path, strerror(errno));

        if (f)
            (void)fclose(f);
        else if (fd >= 0)
            (void)close(fd);
        /* The lock has the same text, and a link to it needs no space. */
        if (fd >= 0 && process_run_path(cfg, "wkim.lock", lock, sizeof(lock)) == 0 &&
            unlink(path) == 0 && link(lock, path) == 0)
            return WKIM_OK;
        return rc;
    }
    (void)fclose(f);
    return WKIM_OK;
}

void wk_process_pid_remove(const wkim_config *cfg)
{
    char path[4096];

    if (process_run_path(cfg, "wukongim.pid", path, sizeof(path)) == 0)
        (void)unlink(path);
}

/* The process that holds the lock, -1: none. */
static long process_lock_holder(const wkim_config *cfg)
{
    char path[4096];
    long pid = -1;
    int fd;

    if (process_run_path(cfg, "wkim.lock", path, sizeof(path)) != 0)
        return -1;
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    if (flock(fd, LOCK_EX | LOCK_NB) != 0)
        pid = process_lock_owner(fd, path);
    (void)close(fd);
    return pid;
}

/* A pid file may be left from an earlier start.  Another process may have its pid by now. */
static long process_local_pid(void)
{
    char path[64], name[32] = "";
    long pid = process_read_pid("wukongim.pid");
    FILE *f;

    if (pid <= 1)
        return 0;
    (void)snprintf(path, sizeof(path), "/proc/%ld/comm", pid);
    f = fopen(path, "re");
    if (!f)
        return 0;
    if (!fgets(name, sizeof(name), f) || (strncmp(name, "wkim", 4) && strncmp(name, "wk\n", 3)))
        pid = 0;
    (void)fclose(f);
    return pid;
}

int wk_process_stop(const wkim_config *cfg, int timeout_s)
{
    static const struct timespec pause = {0, 50000000};
    long pid = process_lock_holder(cfg);

    /* The end of process 1 would kill this command, and a restart policy would undo the stop. */
    if (pid == 0 || pid == 1) {
        fprintf(stderr, "wkim-server: stop: the server %s container: stop that container, as with "
                        "\"docker stop\"\n", pid ? "is process 1 of this" : "runs in another");
        return 1;
    }
    if (pid < 0)
        pid = process_local_pid();
    if (!pid) {
        fprintf(stderr, "wkim-server: stop: no server is running on rootDir \"%s\"\n",
                wkim_config_get(cfg, "rootDir"));
        return 1;
    }
    if (kill((pid_t)pid, SIGTERM) != 0) {
        fprintf(stderr, "wkim-server: stop: pid %ld: %s\n", pid, strerror(errno));
        return 1;
    }
    for (long waited = 0; kill((pid_t)pid, 0) == 0; waited += 50) {
        if (waited >= timeout_s * 1000L) {
            fprintf(stderr, "wkim-server: stop: pid %ld still runs after %d s, killed\n", pid,
                    timeout_s);
            (void)kill((pid_t)pid, SIGKILL);
            break;
        }
        (void)nanosleep(&pause, NULL);
    }
    wk_process_pid_remove(cfg);
    return 0;
}

bool wk_process_warn_if_not_kept(void)
{
    const char *path = getenv("WKIM_NOT_KEPT");

    if (path)
        printf("%s will be lost with this container: copy it out, or use a named volume\n", path);
    return path != NULL;
}
