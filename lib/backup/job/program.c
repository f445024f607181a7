/* restic takes any end of its input for success, and a pipe ends when its writer dies.  So a second
 * process, the guard, holds the pipe open too.  It lets go when it is told that all was written.
 * If its own pipe ends without that word, it first ends the program. */
#include "backup/job/program.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"

#define INTERRUPT_MS 5000 /* restic removes its lock in this time. */

/* This runs after a fork, so it only makes system calls. */
static _Noreturn void program_guard(const struct wk_program *p, int word)
{
    struct pollfd input = { .fd = p->fd }; /* It reports an error when the reader has gone. */
    char c;

    if (read(word, &c, 1) != 1 && poll(&input, 1, 0) == 0 && kill(p->pid, SIGINT) == 0 &&
        poll(&input, 1, INTERRUPT_MS) == 0 && kill(p->pid, SIGKILL) == 0)
        (void)poll(&input, 1, INTERRUPT_MS);
    _exit(0);
}

/* Returns 0 or an errno. */
static int program_start_guard(struct wk_program *p)
{
    sigset_t all, before;
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return errno;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    p->guard = fork();
    const int error = p->guard < 0 ? errno : 0;

    if (p->guard == 0) {
        close(ends[1]);
        program_guard(p, ends[0]);
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    close(ends[0]);
    p->to_guard = ends[1];
    return error;
}

/* Gives the program `fd` as its descriptor `as`.  Returns 0 or an errno. */
static int program_spawn(pid_t *pid, const char *const *argv, int fd, int as)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none, all;

    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &all);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int error = fd < 0 ? 0 : posix_spawn_file_actions_adddup2(&actions, fd, as);

    if (!error)
        error = posix_spawnp(pid, argv[0], &actions, &attributes, (char *const *)argv, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

static int program_wait(pid_t pid)
{
    int status = -1;

    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    return status;
}

/* Returns the program's status. */
static int program_end(struct wk_program *p)
{
    if (p->to_guard >= 0)
        close(p->to_guard);
    if (p->fd >= 0)
        close(p->fd);
    (void)program_wait(p->guard);
    const int status = program_wait(p->pid);

    *p = (struct wk_program){ 0 };
    return status;
}

int wk_program_start(struct wk_program *p, const char *const *argv, enum wk_program_pipe how,
                     wkim_error *err)
{
    const int theirs = how == WK_PROGRAM_READS ? STDIN_FILENO : STDOUT_FILENO;
    int ends[2] = { -1, -1 };
    int error = how == WK_PROGRAM_ALONE || pipe2(ends, O_CLOEXEC) == 0 ? 0 : errno;

    *p = (struct wk_program){ .name = argv[0], .fd = ends[1 - theirs], .to_guard = -1 };
    if (!error)
        error = program_spawn(&p->pid, argv, ends[theirs], theirs);
    if (ends[theirs] >= 0)
        close(ends[theirs]);
    if (!error && how == WK_PROGRAM_READS && (error = program_start_guard(p)) != 0)
        (void)kill(p->pid, SIGKILL);
    if (!error)
        return WKIM_OK;
    (void)program_end(p);
    return wk_fail(err, WKIM_EIO, "cannot run %s: %s", argv[0], strerror(error));
}

int wk_program_finish(struct wk_program *p, wkim_error *err)
{
    const char *name = p->name;
    const int tolerated = p->tolerated;
    const bool is_told = p->to_guard < 0 || write(p->to_guard, "", 1) == 1;
    const int status = program_end(p);

    if (is_told && (status == 0 || (WIFEXITED(status) && WEXITSTATUS(status) == tolerated)))
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "%s has failed: see the output of the backup job", name);
}

void wk_program_interrupt(struct wk_program *p)
{
    if (p->pid)
        (void)program_end(p);
}
