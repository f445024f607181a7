/* Runs another program, which shares this one's environment and standard error. */
#ifndef WK_BACKUP_JOB_PROGRAM_H
#define WK_BACKUP_JOB_PROGRAM_H
#include <sys/types.h>
#include <wkim/error.h>

enum wk_program_pipe {
    WK_PROGRAM_ALONE,
    WK_PROGRAM_READS, /* Its input ends only with wk_program_finish, even if this process dies. */
    WK_PROGRAM_WRITES
};
/* All zeros: none runs. */
struct wk_program {
    const char *name;
    pid_t pid, guard;
    int fd;        /* Our end of the pipe, or -1. */
    int to_guard;  /* -1 without a guard. */
    int tolerated; /* After the start, the caller may set an exit code that counts as 0 does. */
};
/* argv[0] must outlast the program.  After an error, none runs. */
int wk_program_start(struct wk_program *p, const char *const *argv, enum wk_program_pipe how,
                     wkim_error *err);
/* Closes the pipe and waits.  WKIM_EIO unless the program has exited with 0. */
int wk_program_finish(struct wk_program *p, wkim_error *err);
void wk_program_interrupt(struct wk_program *p); /* Ends it, if one runs. */
#endif
