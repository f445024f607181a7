/* Preloaded into a server: makes its storage slow or fail, steps its clock, as a shared file says.
 *
 * WKIM_FAULTS names the file; class Faults of load.py writes it.  Only files below a folder called
 * "log", "state", "webhook-dead", "copies" or "share" are touched, so that the server's own log
 * files and sockets stay as they are.  The file MET and the first two shards can be delayed too.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define WALL_S 1000000000 /* seconds: since 1970, not since the boot */
#define SLICE_NS 100000000

enum operation {
    WRITE, SYNC, OPEN, RENAME, ALLOCATE, READ, SYNC_FOLDER, LOOK, TURN, LINK, SENDFILE, OPERATIONS
};
enum area { LOG, STATE, DEAD, COPIES, SHARD_0, SHARD_1, MET, SHARE, AREAS };

struct fault {
    _Atomic int32_t error;    /* errno of a call that is not made */
    _Atomic int32_t delay_ms; /* before it */
    _Atomic uint64_t met;     /* calls that were delayed or failed */
};

struct control {
    _Atomic int64_t clock_ms; /* the wall clock is ahead by this */
    _Atomic uint64_t active;  /* 0: no fault is set, nothing is looked at */
    struct fault faults[AREAS][OPERATIONS];
};

static struct control *control;

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("WKIM_FAULTS");
    const int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *p = fd >= 0 ? mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)
                      : MAP_FAILED;

    if (fd >= 0)
        close(fd);
    control = p == MAP_FAILED ? NULL : p;
}

/* Whether the call fails, with errno set. */
static int met(enum operation op, const char *path)
{
    const int area = strstr(path, "/state/")          ? STATE
                     : strstr(path, "/log/")          ? LOG
                     : strstr(path, "/webhook-dead/") ? DEAD
                     : strstr(path, "/copies/")       ? COPIES
                     : strstr(path, "/MET/")          ? MET
                     : strstr(path, "/share/")        ? SHARE
                     : !strcmp(path, "wk-shard-0")    ? SHARD_0
                     : !strcmp(path, "wk-shard-1")    ? SHARD_1
                                                      : -1;

    if (area < 0)
        return 0;
    struct fault *f = &control->faults[area][op];
    const int32_t delay = f->delay_ms, error = f->error;
    if (delay || error)
        f->met++;
    for (int32_t left = delay; left > 0 && f->delay_ms; left -= 100) { /* ends with the fault */
        const struct timespec t = {0, (left < 100 ? left : 100) * 1000000L};
        nanosleep(&t, NULL);
    }
    if (error)
        errno = error;
    return error != 0;
}

static int path_met(enum operation op, const char *path)
{
    return control && control->active && met(op, path);
}

static int fd_met(enum operation op, int fd)
{
    char link[64], path[4096];

    if (!control || !control->active)
        return 0;
    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const ssize_t n = readlink(link, path, sizeof(path) - 2);
    strcpy(path + (n > 0 ? n : 0), "/"); /* it may be the folder */
    return met(op, path);
}

#define REAL(name) __typeof__(&name) real = (__typeof__(&name))dlsym(RTLD_NEXT, #name)

/* ---- storage --------------------------------------------------------------------------------- */
#define OF_FD(op, type, name, parameters, arguments) \
    type name parameters                             \
    {                                                \
        REAL(name);                                  \
        return fd_met(op, fd) ? -1 : real arguments; \
    }

OF_FD(WRITE, ssize_t, write, (int fd, const void *p, size_t n), (fd, p, n))
OF_FD(WRITE, ssize_t, pwrite, (int fd, const void *p, size_t n, off_t at), (fd, p, n, at))
OF_FD(WRITE, ssize_t, pwrite64, (int fd, const void *p, size_t n, off64_t at), (fd, p, n, at))
OF_FD(WRITE, ssize_t, pwritev, (int fd, const struct iovec *p, int n, off_t at), (fd, p, n, at))
OF_FD(WRITE, ssize_t, pwritev64, (int fd, const struct iovec *p, int n, off64_t at), (fd, p, n, at))
OF_FD(READ, ssize_t, pread, (int fd, void *p, size_t n, off_t at), (fd, p, n, at))
OF_FD(READ, ssize_t, pread64, (int fd, void *p, size_t n, off64_t at), (fd, p, n, at))
OF_FD(SENDFILE, ssize_t, sendfile, (int to, int fd, off_t *at, size_t n), (to, fd, at, n))
OF_FD(SENDFILE, ssize_t, sendfile64, (int to, int fd, off64_t *at, size_t n), (to, fd, at, n))
OF_FD(SYNC, int, fdatasync, (int fd), (fd))
OF_FD(ALLOCATE, int, fallocate, (int fd, int mode, off_t at, off_t n), (fd, mode, at, n))
OF_FD(ALLOCATE, int, fallocate64, (int fd, int mode, off64_t at, off64_t n), (fd, mode, at, n))

static int is_folder(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && S_ISDIR(st.st_mode);
}

int fsync(int fd)
{
    REAL(fsync);
    if (fd_met(SYNC, fd) || (is_folder(fd) && fd_met(SYNC_FOLDER, fd)))
        return -1;
    return real(fd);
}

struct dirent *readdir(DIR *dir)
{
    const int before = errno;

    REAL(readdir);
    if (fd_met(LOOK, dirfd(dir)))
        return NULL;
    errno = before; /* it tells the end from an error */
    return real(dir);
}

int access(const char *path, int mode)
{
    REAL(access);
    return path_met(LOOK, path) ? -1 : real(path, mode);
}

int posix_fallocate(int fd, off_t at, off_t n)
{
    REAL(posix_fallocate);
    return fd_met(ALLOCATE, fd) ? errno : real(fd, at, n);
}

int rename(const char *from, const char *to)
{
    REAL(rename);
    return path_met(RENAME, to) ? -1 : real(from, to);
}

int link(const char *from, const char *to)
{
    REAL(link);
    return path_met(LINK, to) ? -1 : real(from, to);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    REAL(renameat);
    return fd_met(RENAME, to_dir) ? -1 : real(from_dir, from, to_dir, to);
}

/* A variadic function makes no tail call.  Linux passes mode in the same register either way. */
#define OPENS(name)                                                        \
    int shim_##name(const char *path, int flags, int mode) __asm__(#name); \
    int shim_##name(const char *path, int flags, int mode)                 \
    {                                                                      \
        REAL(name);                                                        \
        return path_met(OPEN, path) ? -1 : real(path, flags, mode);        \
    }

OPENS(open)
OPENS(open64)

/* The log opens names relative to its folder. */
#define OPENS_AT(name)                                                               \
    int shim_##name(int dir, const char *path, int flags, int mode) __asm__(#name);  \
    int shim_##name(int dir, const char *path, int flags, int mode)                  \
    {                                                                                \
        REAL(name);                                                                  \
        const int fails = path[0] == '/' ? path_met(OPEN, path) : fd_met(OPEN, dir); \
        return fails ? -1 : real(dir, path, flags, mode);                            \
    }

OPENS_AT(openat)
OPENS_AT(openat64)

/* ---- threads --------------------------------------------------------------------------------- */
int epoll_wait(int fd, struct epoll_event *events, int n, int timeout_ms)
{
    char thread[16];

    if (control && control->active && prctl(PR_GET_NAME, thread) == 0)
        (void)met(TURN, thread);
    return epoll_pwait(fd, events, n, timeout_ms, NULL);
}

/* ---- clock ----------------------------------------------------------------------------------- */
static void step(struct timespec *t)
{
    const int64_t ms = control ? control->clock_ms : 0;

    t->tv_sec += ms / 1000;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    static _Atomic(int (*)(clockid_t, struct timespec *)) real;

    if (!real)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    const int rc = real(id, t);
    if (rc == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE))
        step(t);
    return rc;
}

int gettimeofday(struct timeval *restrict t, void *restrict zone)
{
    struct timespec now;
    (void)zone;

    const int rc = clock_gettime(CLOCK_REALTIME, &now);
    *t = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return rc;
}

time_t time(time_t *t)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (t)
        *t = now.tv_sec;
    return now.tv_sec;
}

static int passed(const struct timespec *end, const struct timespec *now)
{
    return now->tv_sec != end->tv_sec ? now->tv_sec > end->tv_sec : now->tv_nsec >= end->tv_nsec;
}

/* As with the clock of the system, a step moves the end of waits that have begun. */
static int wait_by_wall_clock(pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *end)
{
    struct timespec now, slice;

    for (;;) {
        (void)clock_gettime(CLOCK_REALTIME, &now);
        if (passed(end, &now))
            return ETIMEDOUT;
        (void)clock_gettime(CLOCK_MONOTONIC, &slice);
        slice.tv_nsec += end->tv_sec > now.tv_sec ? SLICE_NS : end->tv_nsec - now.tv_nsec;
        slice.tv_sec += slice.tv_nsec / 1000000000;
        slice.tv_nsec %= 1000000000;
        const int rc = pthread_cond_clockwait(c, m, CLOCK_MONOTONIC, &slice);
        if (rc != ETIMEDOUT)
            return rc;
    }
}

/* Times since the boot are told by their size. */
int pthread_cond_timedwait(pthread_cond_t *restrict c, pthread_mutex_t *restrict m,
                           const struct timespec *restrict end)
{
    return end->tv_sec < WALL_S ? pthread_cond_clockwait(c, m, CLOCK_MONOTONIC, end)
                                : wait_by_wall_clock(c, m, end);
}
