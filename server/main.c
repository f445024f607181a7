#include "server.h"
#include "replicas.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "import.h"
#include "process.h"

#define EXIT_CONFIG_BAD 78 /* EX_CONFIG */

/* 0, or the exit code: every problem has been printed. */
static int main_judge(const struct server *s)
{
    if (wk_settings_usable(s->options, &s->problems))
        return 0;
    wk_settings_problems_print(&s->problems);
    return EXIT_CONFIG_BAD;
}

static int main_check(const struct server *s)
{
    wk_settings_problems_print(&s->problems);
    if (s->options->verbose)
        wk_settings_print(s->config);
    printf("config: ok, %d warning%s\n", s->problems.warnings,
           s->problems.warnings == 1 ? "" : "s");
    return 0;
}

static void main_print_line(void *user, const char *text)
{
    (void)user;
    printf("%s\n", text);
    (void)fflush(stdout); /* a repair that is killed has told what is lost */
}

/* Exit code: 0 nothing is lost, 1 something is lost, 2 the data could not be checked. */
static int main_data_command(const struct wk_options *o, const char *dir)
{
    const int repair = o->command == WK_COMMAND_REPAIR_DATA;
    const int bad = !repair    ? wkim_data_check(dir, main_print_line, NULL)
                    : o->lossy ? wkim_data_repair_lossy(dir, main_print_line, NULL)
                               : wkim_data_repair(dir, main_print_line, NULL);

    if (bad < 0) {
        fprintf(stderr, "%s: %s\n", repair ? "repair-data" : "check-data", wkim_last_error()->text);
        return 2;
    }
    if (bad == 0)
        printf("data: nothing is lost in %s\n", dir);
    else if (repair)
        printf("data: %s serves again, %d slot%s lost what is listed\n", dir, bad,
               bad == 1 ? "" : "s");
    else
        printf("data: %d slot%s lost something; \"wkim-server repair-data\" accepts that and lets "
               "them serve again\n", bad, bad == 1 ? "" : "s");
    return bad ? 1 : 0;
}

static int main_restore(const struct server *s)
{
    if (s->options->online)
        return wk_restore_online(s->config, s->options);
    const char *data = s->options->data ? s->options->data : wkim_config_get(s->config, "dataDir");
    const int rc = wk_restore_command(s->config, s->options, data, NULL);

    if (rc == 0 && wkim_config_list(s->config, "cluster.initNodes", 0, NULL) > 1)
        fprintf(stderr, "warning: restore on this node only, and remove cluster.initNodes on every "
                        "node before it starts. Otherwise the others form a second cluster\n");
    return rc;
}

static int main_daemon(const struct server *s, int argc, char **argv)
{
    const int rc = wk_process_daemon(argc, argv);

    if (rc == 0 && s->options->command == WK_COMMAND_DEV)
        wk_dev_greet(s);
    return rc;
}

/* Without its configuration, a command for a stopped node looks for the data in the wrong place. */
static int main_with_hint(const struct server *s, int rc, int failure)
{
    if (rc == failure && !s->options->config && !wkim_config_is_set(s->config, "dataDir"))
        wk_settings_hint(s->config, "rootDir");
    return rc;
}

static int main_run(struct server *s, int argc, char **argv)
{
    const struct wk_options *o = s->options;
    const char *data = wkim_config_get(s->config, "dataDir");
    const int rc = o->command == WK_COMMAND_STOP ? 0 : main_judge(s);

    /* The values help to find a problem, and wkim-setup reads them before the keys' files exist. */
    if (rc && o->command == WK_COMMAND_CHECK && o->verbose)
        wk_settings_print(s->config);
    if (rc)
        return rc;
    switch (o->command) {
    case WK_COMMAND_CHECK: return main_check(s);
    case WK_COMMAND_STATUS: return wk_status_command(s->config, o);
    case WK_COMMAND_LEAVE:
    case WK_COMMAND_STAY:
    case WK_COMMAND_REMOVE:
    case WK_COMMAND_DISCARD:
    case WK_COMMAND_LEAD:
    case WK_COMMAND_MOVE: return wk_change(s->config, o);
    case WK_COMMAND_PROCEED: return wk_proceed(s->config, o->yes);
    case WK_COMMAND_RECOVER: return wk_recover(s->config, o);
    case WK_COMMAND_REPLICAS: return wk_replicas(s->config, o->numbers[0]);
    case WK_COMMAND_UPGRADE: return wk_upgrade(s->config);
    case WK_COMMAND_VERIFY: return wk_verify_command(s->config, o->merge);
    case WK_COMMAND_BACKUP: return wk_backup_command(s->config, o);
    case WK_COMMAND_AUTO_BACKUP: return wk_auto_backup_command(s->config, o);
    case WK_COMMAND_RESTORE:
        return o->lost_files ? wk_restore_online(s->config, o) : main_restore(s);
    case WK_COMMAND_CHECK_DATA:
    case WK_COMMAND_REPAIR_DATA: return main_with_hint(s, main_data_command(o, data), 2);
    case WK_COMMAND_IMPORT: return wk_import(s->config, o);
    case WK_COMMAND_EXPORT:
        return main_with_hint(s, wk_export(s->config, o->data ? o->data : data, o), 2);
    case WK_COMMAND_STOP:
        return main_with_hint(s, wk_process_stop(s->config, o->stop_timeout_s), 1);
    default: return o->daemon ? main_daemon(s, argc, argv) : wk_serve(s);
    }
}

/* One line of standard input. */
static int main_hash_password(void)
{
    char line[1024], *hash = NULL;
    size_t n = 0;

    for (int c; n < sizeof(line) && (c = getchar()) != EOF && c != '\r' && c != '\n';)
        line[n++] = (char)c;
    if (n == 0 || n == sizeof(line)) {
        fprintf(stderr, "hash-password: %s on standard input\n",
                n ? "more than 1023 bytes" : "no password");
        return 1;
    }
    int rc = wkim_password_hash((wkim_slice){(const uint8_t *)line, n}, &hash);

    explicit_bzero(line, sizeof(line));
    if (rc == 0)
        printf("%s\n", hash);
    else
        fprintf(stderr, "hash-password: %s\n", wkim_last_error()->text);
    wkim_text_free(hash);
    return rc == 0 ? 0 : 1;
}

static int main_describe(const char *path)
{
    char *text;

    if (wkim_config_describe(path, &text) != WKIM_OK) {
        fprintf(stderr, "%s\n", wkim_last_error()->text);
        return EXIT_CONFIG_BAD;
    }
    printf("%s\n", text);
    wkim_text_free(text);
    return 0;
}

int main(int argc, char **argv)
{
    struct wk_options options;
    struct server s = {.options = &options};
    int rc;

    /* The write fails instead, and is handled like one to a full disk. */
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
    rc = wk_options_parse(&options, argc, argv);
    if (rc)
        return rc;
    if (options.command == WK_COMMAND_HELP) {
        wk_options_help();
        return 0;
    }
    if (options.command != WK_COMMAND_SERVE)
        wk_files_for_store();
    if (options.command == WK_COMMAND_INIT)
        return wk_init_command(&options);
    if (options.command == WK_COMMAND_HASH)
        return main_hash_password();
    if (options.command == WK_COMMAND_DESCRIBE)
        return main_describe(options.config);
    if (options.newest && options.command == WK_COMMAND_AUTO_BACKUP)
        return wk_newest_backup_command(&options);
    if (options.command == WK_COMMAND_CHECK_BACKUP)
        return wk_restore_command(NULL, &options, NULL, NULL);
    const bool has_settings = options.config || options.n_sets; /* they may name files.dir */

    /* A restore with --data may be a trial, which must not write into a live node's files.dir. */
    if (options.command == WK_COMMAND_RESTORE && options.data && !options.files_from)
        return wk_restore_command(NULL, &options, options.data, NULL);
    if (options.data &&
        (options.command == WK_COMMAND_CHECK_DATA || options.command == WK_COMMAND_REPAIR_DATA))
        return main_data_command(&options, options.data);
    if (options.data && options.command == WK_COMMAND_EXPORT && !has_settings)
        return wk_export(NULL, options.data, &options);
    if (options.command == WK_COMMAND_VERSION) {
        printf("wkim-server %s\n", wkim_version());
        return 0;
    }
    if (options.command == WK_COMMAND_DEV && (rc = wk_dev_prepare(&options)) != 0)
        return rc;
    s.config = wk_settings_load(&options, &s.problems);
    if (s.config)
        rc = main_run(&s, argc, argv);
    else
        rc = main_judge(&s);
    wk_settings_problems_fini(&s.problems);
    wkim_config_free(s.config);
    return rc;
}
