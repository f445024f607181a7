#include "trial.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define RUN_S 120    /* of the machine's time: a run takes far less than one */
#define SHORTEN_RUNS 400

void trial_run(const struct plan *p, bool trace, struct trial *out)
{
    struct world *w = world_new(p, trace);

    *out = (struct trial){ .rule = "" };
    if (!world_play(w)) {
        snprintf(out->rule, sizeof(out->rule), "%s", w->rule);
        snprintf(out->why, sizeof(out->why), "%s", w->why);
    }
    out->hash = w->hash;
    out->ended_us = w->time.now_us;
    out->count = w->count;
    world_free(w);
}

void trial_run_apart(const struct plan *p, struct trial *out)
{
    struct trial *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int status = 0;

    if (shared == MAP_FAILED)
        abort();
    fflush(NULL);
    const pid_t child = fork();
    if (child == 0) {
        alarm(RUN_S);
        trial_run(p, false, shared);
        exit(0); /* leaks are told here */
    }
    if (child < 0 || waitpid(child, &status, 0) != child)
        abort();
    *out = *shared;
    munmap(shared, sizeof(*shared));
    if (!out->rule[0] && status != 0) {
        snprintf(out->rule, sizeof(out->rule), "process");
        snprintf(out->why, sizeof(out->why), "it ended with %s %d",
                 WIFSIGNALED(status) ? "signal" : "status",
                 WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    }
}

/* ---- shorter plans --------------------------------------------------------------------------- */

struct shortening {
    struct plan *best;
    struct trial *trial;
    unsigned runs;
};

static bool takes(struct shortening *s, const struct plan *p)
{
    struct trial t;

    if (s->runs == SHORTEN_RUNS)
        return false;
    s->runs++;
    trial_run_apart(p, &t);
    if (strcmp(t.rule, s->trial->rule) != 0)
        return false;
    *s->trial = t;
    *s->best = *p;
    return true;
}

/* First halves of the faults, then ever fewer at once. */
static bool drop_faults(struct shortening *s)
{
    const uint64_t n = s->best->faults;
    bool any = false;

    for (uint64_t size = (n + 1) / 2; size > 0; size /= 2) {
        for (uint64_t at = 0; at < n; at += size) {
            struct plan p = *s->best;
            for (uint64_t i = at; i < at + size && i < n; i++)
                p.without |= 1ull << i;
            any |= p.without != s->best->without && takes(s, &p);
        }
    }
    return any;
}

static bool lower(struct shortening *s, size_t field)
{
    uint64_t *const now = (uint64_t *)(void *)((char *)s->best + field);
    bool any = false, more = true;

    while (more && *now > 1) {
        const uint64_t tries[] = { 1, *now / 2, *now - *now / 8 - 1 };
        more = false;
        for (size_t i = 0; i < 3 && !more; i++) {
            struct plan p = *s->best;
            *(uint64_t *)(void *)((char *)&p + field) = tries[i];
            more = tries[i] > 0 && tries[i] < *now && takes(s, &p);
        }
        any |= more;
    }
    return any;
}

unsigned trial_shorten(struct plan *p, struct trial *t)
{
    static const size_t fields[] = { offsetof(struct plan, length), offsetof(struct plan, clients),
                                     offsetof(struct plan, channels), offsetof(struct plan, slots),
                                     offsetof(struct plan, shards) };
    struct shortening s = { .best = p, .trial = t };
    bool more = true;

    while (more && s.runs < SHORTEN_RUNS) {
        more = drop_faults(&s);
        for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
            more |= lower(&s, fields[i]);
    }
    return s.runs;
}
