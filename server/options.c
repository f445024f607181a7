#include "options.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Most options only set a member of wk_options.  The others have an id of their own. */
enum option_id { O_MEMBER, O_SET, O_TIMEOUT, O_FROM_V2, O_SKIP_SEQ, O_CHECK, O_HELP, O_VERSION };
#define TEXT(member) 1, O_MEMBER, offsetof(struct wk_options, member)
#define SWITCH(member) 0, O_MEMBER, offsetof(struct wk_options, member)

static const struct {
    const char *name;
    char letter;
    char takes_value; /* switches take one only as --name=value */
    enum option_id id;
    size_t at;
    const char *text;
} table[] = {
    {"config", 'c', TEXT(config), "FILE       configuration file (YAML or JSON)"},
    {"ignoreMissingConfig", 'i', SWITCH(ignore_missing),
     "           start with defaults when the file is absent"},
    {"mode", 0, TEXT(mode), "MODE       debug, release, bench or test"},
    {"join", 0, TEXT(join), "HOST[:PORT] join the cluster through this node (cluster.seed)"},
    {"set", 0, 1, O_SET, 0, "KEY=VALUE  set any configuration key; may be repeated"},
    {"listen", 0, TEXT(listen), "HOST       init, dev: listen there in place of 127.0.0.1"},
    {"daemon", 'd', SWITCH(daemon), "           run in the background"},
    {"noStdout", 0, SWITCH(no_stdout), "           log to files only"},
    {"pingback", 0, TEXT(pingback), "ADDR       internal: where to report readiness"},
    {"check-config", 0, 0, O_CHECK, 0, "           check the configuration and exit"},
    {"strict-config", 0, SWITCH(strict), "           warnings are errors, except advice on compat"},
    {"verbose", 'v', SWITCH(verbose),
     "           check-config: print every value; dev: print the log"},
    {"timeout", 0, 1, O_TIMEOUT, 0,
     "SECONDS    stop: wait this long before killing (30); status --wait: give up (300)"},
    {"data", 0, TEXT(data), "DIR        check-data, repair-data, restore, export: the dataDir"},
    {"online", 0, SWITCH(online),
     "           restore: into the running, empty cluster of this node"},
    {"rehearsal", 0, SWITCH(rehearsal),
     "           restore: a trial copy that deletes no attachments and sends no webhooks"},
    {"skip-seq", 0, 1, O_SKIP_SEQ, 0,
     "N          restore, import: channels skip N numbers (restore: 1000000 or more)"},
    {"from-v2", 0, 1, O_FROM_V2, 0, "DIR        import: data of a WuKongIM 2 node; once for each"},
    {"out", 0, TEXT(out), "DIR        export: the new bundle; init: where the files go"},
    {"since", 0, TEXT(since), "WHEN       export: only messages since \"import\" or a Unix second"},
    {"dry-run", 0, SWITCH(dry_run), "           import, export, recover: change nothing"},
    {"follow", 0, SWITCH(follow),
     "           import: copy while the old server runs, the rest once it has stopped"},
    {"merge", 0, SWITCH(merge),
     "           import: into a node that has data; verify: merge replicas that differ"},
    {"continue", 0, SWITCH(continues),
     "           import: bring chats from wkim-convert up to date with a newer export"},
    {"allow-emptying", 0, SWITCH(allow_emptying),
     "           import --continue: a chat may lose all or most of its messages"},
    {"lossy", 0, SWITCH(lossy),
     "           import, recover: do without missing data; repair-data: allow a member"},
    {"partial", 0, SWITCH(partial),
     "           backup: exit with 0 even if slots are missing"},
    {"dedup", 0, SWITCH(dedup),
     "           backup -: an order in which restic stores only what is new"},
    {"files", 0, SWITCH(files), "           backup NAME: save the attachments (the default)"},
    {"files-to", 0, TEXT(files_to), "DIR        backup -: fetch the attachments into this folder"},
    {"previous", 0, TEXT(previous),
     "NAME|DIR   backup: link to the attachments of an earlier backup or --files-to"},
    {"files-from", 0, TEXT(files_from), "DIR        restore, check-backup: the saved attachments"},
    {"no-files", 0, SWITCH(no_files),
     "           backup, check-backup, export, restore: leave the attachments out"},
    {"lost-files", 0, SWITCH(lost_files),
     "           restore: only bring back the attachments that the verdict calls lost"},
    {"quick", 0, SWITCH(quick), "           check-backup: do not read the attachments"},
    {"restic", 0, SWITCH(restic),
     "           auto-backup: into restic, which gets the options after --"},
    {"newest", 0, SWITCH(newest), "           auto-backup: only print the backup to restore"},
    {"failed", 0, TEXT(failed), "REASON     auto-backup: only tell the node that it has failed"},
    {"yes", 0, SWITCH(yes), "           proceed, recover: do not ask for confirmation"},
    {"ok-to-stop", 0, SWITCH(ok_to_stop),
     "           status: exit 0 only if every slot keeps serving when this node stops now"},
    {"wait", 0, SWITCH(wait),
     "           status: first wait until the cluster is at rest and the exit code is 0"},
    {"help", 'h', 0, O_HELP, 0, "           this text"},
    {"version", 0, 0, O_VERSION, 0, "           print the version"},
};
#define N_OPTIONS (sizeof(table) / sizeof(table[0]))

static const struct {
    const char *name; /* and what has to follow: NAME, DIR or numbers */
    enum wk_command command;
    const char *text;
} commands[] = {
    {"server", WK_COMMAND_SERVE, "start the server (the default)"},
    {"dev", WK_COMMAND_DEV,
     "start an open server for development, with the demo and a sample team; takes --set"},
    {"init [HOST...]", WK_COMMAND_INIT,
     "write a secure wk.yaml, or a file for each node [ID@]HOST[:PORT]; takes --set"},
    {"stop", WK_COMMAND_STOP, "stop the server that runs on the same rootDir"},
    {"status", WK_COMMAND_STATUS,
     "show nodes and pending work; exit 0: safe to restart a node, 1: not, 2: no answer"},
    {"leave NODE", WK_COMMAND_LEAVE, "drain a node: move its replicas away and show progress"},
    {"stay NODE", WK_COMMAND_STAY, "cancel a drain"},
    {"remove NODE", WK_COMMAND_REMOVE, "remove a drained node from the cluster"},
    {"discard NODE", WK_COMMAND_DISCARD, "remove a permanently lost node from the cluster"},
    {"proceed", WK_COMMAND_PROCEED,
     "end a wait for lost data, or take over the attachments; first says what is given up"},
    {"recover NODE...", WK_COMMAND_RECOVER,
     "continue after a majority is lost for good; first says what can be lost"},
    {"lead SLOT NODE", WK_COMMAND_LEAD, "set the leader of a slot; node 0: automatic"},
    {"move SLOT FROM TO", WK_COMMAND_MOVE, "move a slot's replica or leadership to another node"},
    {"replicas COUNT", WK_COMMAND_REPLICAS,
     "set the replicas per slot (1, 3, 5, 7 or 9) and show progress"},
    {"upgrade", WK_COMMAND_UPGRADE,
     "enable new features once every node runs this release; no rollback afterwards"},
    {"verify", WK_COMMAND_VERIFY,
     "check the running node's tables and replicas now, in the background"},
    {"backup NAME", WK_COMMAND_BACKUP,
     "save the whole cluster in <backup.dir>/NAME, or with - to standard output"},
    {"auto-backup ...", WK_COMMAND_AUTO_BACKUP,
     "wkim-backup DIR KEEP: back up into DIR/auto-<time>, and keep the newest KEEP"},
    {"check-backup DIR", WK_COMMAND_CHECK_BACKUP,
     "verify a backup (folder, file or -); exit 1 if it is unusable, 3 if it lacks attachments"},
    {"restore DIR", WK_COMMAND_RESTORE,
     "restore a backup (folder, file or -) into an empty dataDir, or cluster (--online)"},
    {"check-config", WK_COMMAND_CHECK, "check the configuration; exit 78 if it is invalid"},
    {"describe-config", WK_COMMAND_DESCRIBE,
     "print the keys of the file as JSON, with its secrets; exit 78 if it is unreadable"},
    {"hash-password", WK_COMMAND_HASH, "read a password and print its hash for auth.users"},
    {"check-data", WK_COMMAND_CHECK_DATA,
     "check a stopped node's data, read-only; exit 1 if data is lost"},
    {"repair-data", WK_COMMAND_REPAIR_DATA,
     "repair a stopped node's data and keep the old files; exit 1 if data is lost"},
    {"import", WK_COMMAND_IMPORT,
     "import BUNDLE... or WuKongIM 2 data (--from-v2); exit 1 if records were skipped"},
    {"export", WK_COMMAND_EXPORT,
     "export a stopped node as a bundle (--out); exit 1 if records were skipped"},
    {"version", WK_COMMAND_VERSION, "print the version"},
    {"help", WK_COMMAND_HELP, "this text"},
};
#define N_COMMANDS (sizeof(commands) / sizeof(commands[0]))

void wk_options_help(void)
{
    printf("usage: wkim-server [COMMAND] [OPTION]...\n\ncommands:\n");
    for (size_t i = 0; i < N_COMMANDS; i++)
        printf("  %-17s %s\n", commands[i].name, commands[i].text);
    printf("\noptions:\n");
    for (size_t i = 0; i < N_OPTIONS; i++)
        printf("  %c%c --%-20s %s\n", table[i].letter ? '-' : ' ',
               table[i].letter ? table[i].letter : ' ', table[i].name, table[i].text);
    printf("\nA value is taken from the command line, else the environment (WK_CLUSTER_NODEID for\n"
           "cluster.nodeId), else the file, else its default.\n"
           "examples: wkim-server --config wk.yaml\n"
           "          wkim-server --mode release --set httpAddr=127.0.0.1:5001\n");
}

static int options_bad(const char *what, const char *arg)
{
    fprintf(stderr, "wkim-server: %s \"%s\"\nhint: wkim-server help\n", what, arg);
    return EXIT_USAGE_BAD;
}

static int options_switch_value(const char *value, int *out)
{
    if (!value || strcasecmp(value, "true") == 0 || strcmp(value, "1") == 0)
        *out = 1;
    else if (strcasecmp(value, "false") == 0 || strcmp(value, "0") == 0)
        *out = 0;
    else
        return -1;
    return 0;
}

static int options_take_set(struct wk_options *o, const char *value)
{
    const char *eq = strchr(value, '=');

    if (!eq || eq == value)
        return options_bad("--set needs key=value, not", value);
    if (o->n_sets == WK_OPTION_SETS_MAX)
        return options_bad("too many --set options at", value);
    o->sets[o->n_sets++] = value;
    return 0;
}

static int options_take_folder(const char **folders, size_t *n, const char *value)
{
    if (*n == WK_OPTION_FOLDERS_MAX)
        return options_bad("more than 64 arguments at", value);
    folders[(*n)++] = value;
    return 0;
}

static int options_take_value(struct wk_options *o, size_t i, const char *value)
{
    char *end;
    long seconds;

    switch (table[i].id) {
    case O_MEMBER:
        memcpy((char *)o + table[i].at, (const void *)&value, sizeof(value));
        return 0;
    case O_SET: return options_take_set(o, value);
    case O_FROM_V2: return options_take_folder(o->from_v2, &o->n_from_v2, value);
    case O_SKIP_SEQ:
        o->skip_seq = value;
        return *value && !value[strspn(value, "0123456789")]
                   ? 0
                   : options_bad("--skip-seq needs a number, not", value);
    case O_TIMEOUT:
        seconds = strtol(value, &end, 10);
        if (end == value || (*end && strcmp(end, "s") != 0) || seconds < 0 || seconds > 86400)
            return options_bad("--timeout needs seconds, not", value);
        o->stop_timeout_s = o->wait_timeout_s = (int)seconds;
        return 0;
    default: return options_bad("unknown flag", value);
    }
}

static int options_take_switch(struct wk_options *o, size_t i, const char *value, const char *arg)
{
    int on;

    if (options_switch_value(value, &on) != 0)
        return options_bad("a switch is true or false:", arg);
    if (table[i].id == O_MEMBER)
        memcpy((char *)o + table[i].at, &on, sizeof(on));
    else if (table[i].id == O_CHECK)
        o->command = on ? WK_COMMAND_CHECK : o->command;
    else
        o->command = table[i].id == O_HELP ? WK_COMMAND_HELP : WK_COMMAND_VERSION;
    return 0;
}

/* Index into table, N_OPTIONS: unknown.  *value points behind "=", NULL without one. */
static size_t options_find(const char *arg, const char **value)
{
    const char *name = arg + 2;
    size_t n = strcspn(name, "=");

    *value = name[n] == '=' ? name + n + 1 : NULL;
    for (size_t i = 0; i < N_OPTIONS; i++) {
        if (arg[1] == '-' && strlen(table[i].name) == n && strncasecmp(name, table[i].name, n) == 0)
            return i;
        if (arg[1] != '-' && table[i].letter && arg[1] == table[i].letter && arg[2] == '\0')
            return i;
    }
    return N_OPTIONS;
}

/* Options may stand between a command and its arguments. */
struct arguments {
    const char *command; /* its name in `commands` */
    const char *wanted;  /* the rest of that name, with a blank before each missing argument */
    unsigned numbers;    /* how many have been taken */
};

static int options_wants_word(const struct arguments *a)
{
    return !strcmp(a->wanted, " NAME") || !strcmp(a->wanted, " DIR");
}

static int options_report_missing(const struct arguments *a)
{
    return options_bad(options_wants_word(a) ? "an argument is missing:" : "numbers are missing:",
                       a->command);
}

static int options_take_argument(struct wk_options *o, struct arguments *a, const char *arg)
{
    char *end;
    const unsigned long value = strtoul(arg, &end, 10);

    if (options_wants_word(a))
        o->word = arg;
    else if (*arg >= '0' && *arg <= '9' && !*end && value <= UINT16_MAX)
        o->numbers[a->numbers++] = (unsigned)value;
    else
        return options_report_missing(a);
    a->wanted += 1 + strcspn(a->wanted + 1, " ");
    return 0;
}

static int options_bad_auto_backup(void)
{
    fprintf(stderr, "usage: wkim-backup DIR KEEP [--no-files] [OPTION]...   (KEEP: 1 to 999999)\n"
                    "       wkim-backup --restic [--no-files] [OPTION]... [-- RESTIC-OPTION...]\n"
                    "       wkim-backup --newest DIR\n"
                    "       wkim-backup --newest --restic [-- RESTIC-OPTION...]\n"
                    "       wkim-backup --failed REASON [OPTION]...\n");
    return EXIT_USAGE_BAD;
}

static int options_take_dir_or_keep(struct wk_options *o, const char *arg)
{
    const size_t digits = strspn(arg, "0123456789");

    if (!o->word && *arg)
        o->word = arg;
    else if (o->word && !o->keep && !arg[digits] && digits >= 1 && digits <= 6 && *arg != '0')
        o->keep = (unsigned)strtoul(arg, NULL, 10);
    else
        return options_bad_auto_backup();
    return 0;
}

static bool options_fit_auto_backup(const struct wk_options *o)
{
    if (o->failed)
        return *o->failed && !o->word && !o->restic && !o->newest;
    if (o->restic)
        return !o->word;
    return o->word && !*o->restic_options && (o->newest ? !o->keep : o->keep > 0);
}

static int options_take_word(struct wk_options *o, struct arguments *a, const char *arg)
{
    if (*a->wanted)
        return options_take_argument(o, a, arg);
    if (o->command == WK_COMMAND_AUTO_BACKUP)
        return options_take_dir_or_keep(o, arg);
    if (o->command == WK_COMMAND_IMPORT)
        return options_take_folder(o->bundles, &o->n_bundles, arg);
    if (o->command == WK_COMMAND_INIT || o->command == WK_COMMAND_RECOVER)
        return options_take_folder(o->nodes, &o->n_nodes, arg);
    for (size_t i = 0; i < N_COMMANDS; i++) {
        const char *name = commands[i].name;
        const size_t n = strcspn(name, " ");

        if (strlen(arg) != n || strncmp(arg, name, n) != 0)
            continue;
        o->command = commands[i].command;
        *a = (struct arguments){name, strstr(name, "...") ? "" : name + n, 0};
        return 0;
    }
    return options_bad("unknown command", arg);
}

/* An option that is ignored does harm: a "dry run" would write, or in another folder. */
static int options_check_command(const struct wk_options *o)
{
    const int imports = o->command == WK_COMMAND_IMPORT, exports = o->command == WK_COMMAND_EXPORT;
    const int recovers = o->command == WK_COMMAND_RECOVER;
    const int on_folder = exports || o->command == WK_COMMAND_RESTORE ||
                          o->command == WK_COMMAND_CHECK_DATA ||
                          o->command == WK_COMMAND_REPAIR_DATA;
    const int schedules = o->command == WK_COMMAND_AUTO_BACKUP;
    const int develops = o->command == WK_COMMAND_DEV;
    const int saves = o->command == WK_COMMAND_BACKUP, restores = o->command == WK_COMMAND_RESTORE;
    const struct {
        const char *name;
        int given, taken;
    } all[] = {{"--dry-run", o->dry_run, imports || exports || recovers},
               {"--data", o->data != NULL, on_folder && !o->online},
               {"--online", o->online, o->command == WK_COMMAND_RESTORE},
               {"--rehearsal", o->rehearsal, restores && !o->lost_files},
               {"--skip-seq", o->skip_seq != NULL, imports || o->command == WK_COMMAND_RESTORE},
               {"--from-v2", o->n_from_v2 > 0, imports},
               {"--follow", o->follow, imports},
               {"--continue", o->continues, imports && !o->n_from_v2},
               {"--allow-emptying", o->allow_emptying, imports && o->continues},
               {"--lossy", o->lossy, imports || recovers || o->command == WK_COMMAND_REPAIR_DATA},
               {"--daemon", o->daemon, o->command != WK_COMMAND_INIT},
               {"--listen", o->listen != NULL, develops || o->command == WK_COMMAND_INIT},
               {"--config", o->config != NULL, !develops},
               {"--set", o->n_sets > 0, o->command != WK_COMMAND_DESCRIBE},
               {"--join", o->join != NULL, !develops},
               {"--partial", o->partial, o->command == WK_COMMAND_BACKUP && *o->word != '-'},
               {"--dedup", o->dedup, o->command == WK_COMMAND_BACKUP && *o->word == '-'},
               {"--files", o->files, saves && strcmp(o->word, "-") != 0},
               {"--files-to", o->files_to != NULL, saves && strcmp(o->word, "-") == 0},
               {"--previous", o->previous != NULL,
                saves && (o->files_to || (strcmp(o->word, "-") != 0 && !o->no_files))},
               {"--files-from", o->files_from != NULL,
                (restores && !o->no_files) || o->command == WK_COMMAND_CHECK_BACKUP},
               {"--no-files", o->no_files,
                exports || restores || schedules || o->command == WK_COMMAND_CHECK_BACKUP ||
                    (saves && !o->files && !o->files_to)},
               {"--restic", o->restic, schedules},
               {"--newest", o->newest, schedules},
               {"--failed", o->failed != NULL, schedules},
               {"--lost-files", o->lost_files,
                restores && !o->data && !o->online && !o->skip_seq && !o->no_files &&
                    !o->files_from},
               {"--quick", o->quick, o->command == WK_COMMAND_CHECK_BACKUP},
               {"--yes", o->yes, recovers || o->command == WK_COMMAND_PROCEED},
               {"--merge", o->merge, imports || o->command == WK_COMMAND_VERIFY},
               {"--ok-to-stop", o->ok_to_stop, o->command == WK_COMMAND_STATUS},
               {"--wait", o->wait, o->command == WK_COMMAND_STATUS},
               {"--out", o->out != NULL, exports || o->command == WK_COMMAND_INIT},
               {"--since", o->since != NULL, exports}};

    for (size_t i = 0; o->command != WK_COMMAND_HELP && i < sizeof(all) / sizeof(all[0]); i++)
        if (all[i].given && !all[i].taken)
            return options_bad("this command does not take", all[i].name);
    /* An empty host, as from an unset variable, would mean all interfaces. */
    if (o->listen && (!*o->listen || (*o->listen != '[' && strchr(o->listen, ':'))))
        return options_bad("--listen needs a host, such as 0.0.0.0 or [::1], not", o->listen);
    return 0;
}

int wk_options_parse(struct wk_options *o, int argc, char **argv)
{
    struct arguments arguments = {.wanted = ""};

    memset(o, 0, sizeof(*o));
    o->stop_timeout_s = 30;
    o->wait_timeout_s = 300;
    o->restic_options = (const char *const *)argv + argc;
    for (int a = 1; a < argc; a++) {
        const char *arg = argv[a], *value;
        size_t i;
        int rc;

        if (o->command == WK_COMMAND_AUTO_BACKUP && strcmp(arg, "--") == 0) {
            o->restic_options = (const char *const *)argv + a + 1;
            break;
        }
        if (arg[0] != '-' || arg[1] == '\0') {
            rc = options_take_word(o, &arguments, arg);
            if (rc)
                return rc;
            continue;
        }
        i = options_find(arg, &value);
        if (strncmp(arg, "-config", 7) == 0)
            return options_bad("convert WuKongIM 3's file with wkim-from-v3, and pass the result "
                               "with --config: unknown flag", arg);
        if (i == N_OPTIONS)
            return options_bad("unknown flag", arg);
        if (table[i].takes_value && !value) {
            if (a + 1 == argc)
                return options_bad("a value is missing after", arg);
            value = argv[++a];
        }
        rc = table[i].takes_value ? options_take_value(o, i, value)
                                  : options_take_switch(o, i, value, arg);
        if (rc)
            return rc;
    }
    if (*arguments.wanted && o->command != WK_COMMAND_HELP)
        return options_report_missing(&arguments);
    if (o->command == WK_COMMAND_AUTO_BACKUP && !options_fit_auto_backup(o))
        return options_bad_auto_backup();
    return options_check_command(o);
}
