/* A cluster whose nodes are processes of their own, so that one can be killed.  The program starts
 * itself again for each of them: main() begins with processes_main.  Every function ends the
 * process with a message when it cannot do its part. */
#ifndef TEST_PROCESSES_H
#define TEST_PROCESSES_H
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include "tmpdir.h"

#define PROCESSES_MAX 5

struct processes {
    struct tmpdir dir;
    unsigned n, founders;
    unsigned slots; /* cluster.slotCount of those that start next */
    pid_t pid[PROCESSES_MAX]; /* 0: it does not run */
    int fd[PROCESSES_MAX];
};

/* Runs a node and does not return, if this process was started for one. */
void processes_main(int argc, char **argv);

/* Nodes 1..n, of which none runs yet: 1..founders found the cluster, the others join through them.
 */
void processes_new(struct processes *p, unsigned n, unsigned founders, unsigned slots);
void processes_free(struct processes *p);
void processes_start(struct processes *p, unsigned i);
void processes_kill(struct processes *p, unsigned i); /* as kill -9 */
int processes_stop(struct processes *p, unsigned i);  /* its exit code */

enum process_ask {
    PROCESS_READY, /* 1: it serves clients; what: slots that take writes anywhere */
    PROCESS_SEND,  /* message `what` of group g<where>: its number, or a negative code */
    PROCESS_LAST,  /* highest number of group g<where>, or a negative code */
    PROCESS_LEADS, /* slots that it leads */
    PROCESS_FULL,  /* of these, slots with `what` voters, of whom any majority is a quorum */
    PROCESS_CPU_US /* its CPU time so far */
};
int64_t processes_ask(struct processes *p, unsigned i, enum process_ask ask, uint32_t where,
                      uint32_t what);
/* All that run serve clients; false: not within 60 s. */
bool processes_ready(struct processes *p);
#endif
