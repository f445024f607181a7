/* nodes --seed S [--seeds N] [--nodes 1..5] [--clients N] ... [--twice] [--trace] [--first]
 *
 * Numbers that are not given are drawn from the seed.  A run that fails is shortened, and told with
 * the numbers that repeat it.  --twice runs each plan two times and compares; --first ends with the
 * first failure, as it is; --trace tells what happens in one run. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "gray.h"
#include "live.h"
#include "merge.h"
#include "planner.h"
#include "recovery.h"
#include "trial.h"

#define U(x) ((unsigned long long)(x))
#define RECOVERY_SEEDS 200 /* so many runs are sure to meet every kind of recovery */
#define QUIET_SEEDS 100 /* so many runs are sure to have quiet groups */

/* Of a plan by name, as they are given and printed. */
static const struct number {
    const char *name;
    size_t at;
    uint64_t max;
} numbers[] = {
    { "--seed", offsetof(struct plan, seed), UINT64_MAX },
    { "--nodes", offsetof(struct plan, nodes), NODES_MAX },
    { "--shards", offsetof(struct plan, shards), SHARDS_MAX },
    { "--slots", offsetof(struct plan, slots), SLOTS_MAX },
    { "--clients", offsetof(struct plan, clients), CLIENTS_MAX },
    { "--channels", offsetof(struct plan, channels), CHANNELS_MAX },
    { "--faults", offsetof(struct plan, faults), FAULTS_MAX },
    { "--without", offsetof(struct plan, without), UINT64_MAX },
    { "--length", offsetof(struct plan, length), 3600000 },
    { "--moves", offsetof(struct plan, moves), MOVES_PLANNED },
    { "--gray", offsetof(struct plan, gray), GRAY_ON },
    { "--viewers", offsetof(struct plan, viewers), VIEWERS_MAX },
    { "--merge", offsetof(struct plan, merge), MERGE_ON },
    { "--recover", offsetof(struct plan, recover), RECOVER_ON },
};
#define NUMBERS (sizeof(numbers) / sizeof(numbers[0]))

struct options {
    struct plan plan;
    uint64_t seeds;
    bool twice, trace, first;
};

static void print_plan(const struct plan *p)
{
    for (size_t i = 0; i < NUMBERS; i++) {
        const uint64_t v = *(const uint64_t *)(const void *)((const char *)p + numbers[i].at);
        if (v)
            printf(" %s %llu", numbers[i].name, U(v));
    }
    putchar('\n');
}

static bool read_number(struct options *o, const char *name, const char *value)
{
    const uint64_t v = strtoull(value, NULL, 0);

    if (strcmp(name, "--seeds") == 0) {
        o->seeds = v;
        return true;
    }
    for (size_t i = 0; i < NUMBERS; i++) {
        if (strcmp(name, numbers[i].name) != 0)
            continue;
        *(uint64_t *)(void *)((char *)&o->plan + numbers[i].at) = v;
        return v <= numbers[i].max;
    }
    return false;
}

static bool read_options(struct options *o, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--twice") == 0)
            o->twice = true;
        else if (strcmp(argv[i], "--trace") == 0)
            o->trace = true;
        else if (strcmp(argv[i], "--first") == 0)
            o->first = true;
        else if (i + 1 == argc || !read_number(o, argv[i], argv[i + 1]))
            return false;
        else
            i++;
    }
    return true;
}

static void tell_failure(struct plan *p, struct trial *t, bool shorten)
{
    printf("FAILED seed %llu after %.3f s: %s: %s\n", U(p->seed), (double)t->ended_us / 1e6,
           t->rule, t->why);
    printf("    it was");
    print_plan(p);
    if (!shorten)
        return;
    const unsigned runs = trial_shorten(p, t);
    printf("    %u runs found a shorter one: %s\n    repeat it with --trace", runs, t->why);
    print_plan(p);
}

static bool run_seed(const struct options *o, uint64_t seed, struct tally *sum)
{
    struct plan p = o->plan;
    struct trial t, again;

    p.seed = seed;
    plan_draw(&p);
    if (o->trace)
        trial_run(&p, true, &t);
    else
        trial_run_apart(&p, &t);
    for (size_t i = 0; i < sizeof(*sum) / sizeof(uint64_t); i++)
        ((uint64_t *)sum)[i] += ((const uint64_t *)&t.count)[i];
    if (t.rule[0] && !o->trace)
        tell_failure(&p, &t, !o->first);
    if (t.rule[0] || !o->twice)
        return !t.rule[0];
    trial_run_apart(&p, &again);
    if (t.hash != again.hash)
        printf("FAILED seed %llu: two runs of it differ\n", U(seed));
    return t.hash == again.hash;
}

/* False: the runs have missed a kind of recovery. */
static bool tell_recoveries(const struct tally *c, uint64_t seeds)
{
    const char *missed = seeds >= RECOVERY_SEEDS ? recovery_missed(c) : NULL;
    const uint64_t *at = c->interrupted;

    printf("%llu recoveries gave up %llu writes; lossy replicas %llu, with --lossy %llu, two at "
           "once %llu, returns %llu (%llu with a majority), interrupted by step %llu %llu %llu "
           "%llu %llu\n",
           U(c->recoveries), U(c->given_up), U(c->lossy), U(c->emptied), U(c->rivals),
           U(c->returned), U(c->returned_together), U(at[0]), U(at[1]), U(at[2]), U(at[3]),
           U(at[4]));
    if (missed)
        printf("FAILED: the runs lack %s\n", missed);
    return !missed;
}

int main(int argc, char **argv)
{
    struct options o = { .plan.seed = 1, .seeds = 1 };
    struct tally c = { 0 };
    uint64_t failed = 0, n = 0;

    if (!read_options(&o, argc, argv)) {
        fprintf(stderr, "usage: nodes [--seeds N] [--twice] [--trace] [--first]");
        for (size_t i = 0; i < NUMBERS; i++)
            fprintf(stderr, " [%s N]", numbers[i].name);
        fputc('\n', stderr);
        return 2;
    }
    const uint64_t begun = wk_now_us();
    for (; n < o.seeds && !(o.first && failed); n++)
        failed += !run_seed(&o, o.plan.seed + n, &c);
    printf("%llu seeds, %.1f a second; faults %llu kills %llu power cuts %llu stops %llu links "
           "%llu leaders %llu seeded %llu sent %llu refused %llu unknown %llu reads %llu "
           "faults in quiet groups %llu\n",
           U(n), (double)n * 1e6 / (double)(wk_now_us() - begun), U(c.faults), U(c.kills),
           U(c.cuts), U(c.stops), U(c.links), U(c.leaders), U(c.seeded), U(c.acked),
           U(c.refused), U(c.unknown), U(c.reads), U(c.quiet_faults));
    if (!failed && n >= QUIET_SEEDS && o.plan.nodes != 1 &&
        c.quiet_faults * 100 < c.faults) {
        printf("FAILED: hardly any fault met a quiet group\n");
        failed = 1;
    }
    if (o.plan.recover == RECOVER_ON && !tell_recoveries(&c, n) && !failed)
        failed = 1;
    if (o.plan.viewers)
        printf("viewers joined %llu times, got %llu messages and were expelled %llu times\n",
               U(c.joined), U(c.viewed), U(c.expelled));
    if (o.plan.merge == MERGE_ON)
        printf("%llu merges; replicas kept %llu deletions\n", U(c.merged), U(c.deletions_kept));
    if (!failed && n > 1 && o.plan.merge == MERGE_ON && !(c.merged && c.deletions_kept)) {
        printf("FAILED: nothing was merged\n");
        failed = 1;
    }
    if (o.plan.moves == MOVES_PLANNED)
        printf("slots grew %llu times and shrank %llu times\n", U(c.grown), U(c.shrunk));
    if (!failed && n > 1 && o.plan.moves == MOVES_PLANNED && !(c.grown && c.shrunk)) {
        printf("FAILED: the replica count did not change both ways\n");
        failed = 1;
    }
    printf("%llu passed, %llu failed\n", U(n - failed), U(failed)); /* for test/suites.sh */
    return failed != 0;
}
