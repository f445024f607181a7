/* Starts a plugin's process.  posix_spawn cannot ask for a signal at the parent's death, without
 * which a killed server would leave its plugins running, and fork would stall a large server. */
#include "plugin/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

struct launch {
    const char *folder;
    char *const *argv;
    pid_t parent;
    long max_fd;
    volatile int error; /* written by the child */
};

/* Shares the parent's memory, so it only makes system calls. */
static _Noreturn void spawn_child(struct launch *launch)
{
    const struct sigaction by_default = { .sa_handler = SIG_DFL };
    sigset_t none;

    for (int number = 1; number < NSIG; number++)
        (void)sigaction(number, &by_default, NULL);
    if (syscall(SYS_close_range, 3, ~0u, 0) != 0)
        for (int fd = 3; fd < launch->max_fd; fd++)
            close(fd);
    close(STDIN_FILENO);
    (void)open("/dev/null", O_RDONLY);
    sigemptyset(&none);
    if (setsid() >= 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == launch->parent &&
        chdir(launch->folder) == 0 && sigprocmask(SIG_SETMASK, &none, NULL) == 0)
        execv(launch->argv[0], launch->argv);
    launch->error = errno;
    _exit(127);
}

static __attribute__((noinline)) pid_t spawn_process(struct launch *launch)
{
    /* NOLINTBEGIN(*.vfork,*.Vfork) */
    const pid_t pid = vfork();

    if (pid == 0)
        spawn_child(launch);
    /* NOLINTEND(*.vfork,*.Vfork) */
    if (pid < 0)
        launch->error = errno;
    return pid;
}

pid_t plugin_spawn(const struct wk_plugins *h, const char *name)
{
    char program[WK_PLUGIN_NO_BYTES_MAX + 3], socket_flag[] = "--socket",
                                              sandbox_flag[] = "--sandbox";
    char *const argv[] = { program, socket_flag, h->socket_path, sandbox_flag, h->sandbox, NULL };
    struct launch launch = { h->folder, argv, getpid(), sysconf(_SC_OPEN_MAX), 0 };
    sigset_t all, before;

    (void)snprintf(program, sizeof(program), "./%s", name);
    sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before); /* no handler may run in the child */
    const pid_t pid = spawn_process(&launch);
    if (pid > 0 && launch.error)
        (void)waitpid(pid, NULL, 0);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    errno = launch.error;
    return launch.error ? -1 : pid;
}
