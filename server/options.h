/* The command line of wkim-server.  Texts are borrowed from argv. */
#ifndef WK_SERVER_OPTIONS_H
#define WK_SERVER_OPTIONS_H

#include <stddef.h>

enum wk_command {
    WK_COMMAND_SERVE,
    WK_COMMAND_INIT,
    WK_COMMAND_DEV,
    WK_COMMAND_CHECK,
    WK_COMMAND_DESCRIBE,
    WK_COMMAND_STOP,
    WK_COMMAND_STATUS,
    WK_COMMAND_LEAVE,
    WK_COMMAND_STAY,
    WK_COMMAND_REMOVE,
    WK_COMMAND_DISCARD,
    WK_COMMAND_PROCEED,
    WK_COMMAND_RECOVER,
    WK_COMMAND_LEAD,
    WK_COMMAND_MOVE,
    WK_COMMAND_REPLICAS,
    WK_COMMAND_UPGRADE,
    WK_COMMAND_VERIFY,
    WK_COMMAND_BACKUP,
    WK_COMMAND_AUTO_BACKUP,
    WK_COMMAND_CHECK_BACKUP,
    WK_COMMAND_RESTORE,
    WK_COMMAND_HASH,
    WK_COMMAND_CHECK_DATA,
    WK_COMMAND_REPAIR_DATA,
    WK_COMMAND_IMPORT,
    WK_COMMAND_EXPORT,
    WK_COMMAND_VERSION,
    WK_COMMAND_HELP
};

#define EXIT_USAGE_BAD 64
#define WK_OPTION_SETS_MAX 64
#define WK_OPTION_FOLDERS_MAX 64

struct wk_options {
    enum wk_command command;
    unsigned numbers[3]; /* behind the command: nodes and slots */
    const char *word;    /* or a NAME or DIR */
    const char *config;                   /* file, NULL: none */
    const char *data;                     /* check-data, repair-data; NULL: dataDir */
    const char *mode;                     /* NULL: not given */
    const char *join;                     /* cluster.seed; NULL: not given */
    const char *listen;                   /* init, dev: a host; NULL: loopback */
    const char *pingback;                 /* NULL: started in the foreground */
    const char *sets[WK_OPTION_SETS_MAX]; /* key=value */
    size_t n_sets;
    const char *from_v2[WK_OPTION_FOLDERS_MAX]; /* import: data of old nodes */
    size_t n_from_v2;
    const char *bundles[WK_OPTION_FOLDERS_MAX]; /* import */
    size_t n_bundles;
    const char *nodes[WK_OPTION_FOLDERS_MAX]; /* init, recover */
    size_t n_nodes;
    const char *out, *since;                      /* export; NULL: not given */
    int dry_run, follow, lossy, merge, continues; /* import */
    int allow_emptying;                           /* import --continue */
    int partial, dedup;                           /* backup */
    int files, no_files;                          /* backup; also export and restore */
    int lost_files, quick;                        /* restore; check-backup */
    const char *files_to, *previous, *files_from; /* backup; restore.  NULL: not given */
    int restic, newest;                           /* auto-backup, whose DIR is `word` */
    unsigned keep;                                /* 0: not given */
    const char *const *restic_options, *failed;   /* what follows "--"; a reason, or NULL */
    int yes;                                      /* proceed, recover */
    int online, rehearsal;                        /* restore */
    const char *skip_seq;                         /* restore: digits; NULL: not given */
    int ignore_missing, daemon, no_stdout, strict, verbose, ok_to_stop, wait;
    int stop_timeout_s, wait_timeout_s;
};

/* 0, or the exit code for a bad command line; the reason was printed on standard error. */
int wk_options_parse(struct wk_options *o, int argc, char **argv);
void wk_options_help(void);

#endif
