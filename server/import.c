#include "import.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <wkim/wkim.h>

#include "process.h"

#define STOP_MS 60000
#define LINE_MS 5000 /* between lines about the progress when nobody sits at a terminal */
#define SHOWN 20     /* records that are left out, on the terminal */

struct import {
    const struct wk_options *options;
    const char *name;       /* of the command */
    int report;             /* -1: not open */
    char report_path[4200]; /* empty: there is no file */
    uint64_t began_ms, line_ms;
    uint64_t left_out, passes;
    wkim_import_changes changes; /* of --continue */
    uint64_t kept, members_kept, keeping_chats;
    int terminal;
};

static uint64_t import_now_ms(void)
{
    struct timespec ts;

    (void)clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

static unsigned long long import_ull(uint64_t v)
{
    return v;
}

static void import_clear_line(const struct import *i)
{
    if (i->terminal)
        fprintf(stderr, "\r\033[K");
}

/* Appended, since an import that goes on does not meet again what it replaced before. */
static void import_write_report(struct import *i, const char *why, const char *record)
{
    json_t *text = json_string(why);
    char *quoted = json_dumps(text, JSON_ENCODE_ANY);

    if (i->report < 0)
        i->report = open(i->report_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (i->report < 0 ||
        dprintf(i->report, "{\"why\":%s,\"record\":%s}\n", quoted ? quoted : "null", record) < 0) {
        fprintf(stderr, "import: %s: %s\n", i->report_path, strerror(errno));
        i->report_path[0] = 0;
    }
    free(quoted);
    json_decref(text);
}

/* Without a file for the report, all of it is printed. */
static void import_on_left_out(void *user, const char *why, const char *record)
{
    struct import *i = user;
    const int has_record = strcmp(record, "{}") != 0;

    if (i->report_path[0])
        import_write_report(i, why, record);
    if (i->left_out++ < SHOWN || !i->report_path[0]) {
        import_clear_line(i);
        fprintf(stderr, "%s: %s%s%.300s\n", i->name, why, has_record ? ": " : "",
                has_record ? record : "");
    }
}

/* In quotes, because it is a user's text.  The caller frees it; NULL if it is no UTF-8. */
static char *import_quote(wkim_slice s)
{
    json_t *text = json_stringn(s.n ? (const char *)s.p : "", s.n);
    char *quoted = json_dumps(text, JSON_ENCODE_ANY);

    json_decref(text);
    return quoted;
}

static void import_on_missing(void *user, const wkim_import_missing *m)
{
    struct import *i = user;
    char *id = import_quote(m->channel_id), *name = m->name.n ? import_quote(m->name) : NULL;
    const char *chat = id ? id : "?", *space = name ? " " : "", *title = name ? name : "";

    import_clear_line(i);
    if (m->deleted || m->members_removed)
        printf("chat %s%s%s loses %llu of %llu messages and %llu members\n", chat, space, title,
               import_ull(m->deleted), import_ull(m->messages), import_ull(m->members_removed));
    if ((m->kept || m->members_kept) && i->keeping_chats++ < SHOWN)
        printf("chat %s%s%s keeps %llu messages and %llu members that the export does not cover\n",
               chat, space, title, import_ull(m->kept), import_ull(m->members_kept));
    (void)fflush(stdout);
    i->kept += m->kept;
    i->members_kept += m->members_kept;
    free(id);
    free(name);
}

/* The old server runs, and everything it had is here. */
static void import_tell_pass(struct import *i, const wkim_import_counts *c)
{
    i->passes = c->passes;
    i->line_ms = import_now_ms();
    import_clear_line(i);
    fprintf(stderr, "import: in step with the old server: %llu new messages in %llu.%llu s; stop "
                    "it when you are ready, the rest follows by itself%s",
            import_ull(c->fresh), import_ull(c->pass_ms / 1000),
            import_ull(c->pass_ms % 1000 / 100), i->terminal ? "" : "\n");
}

static void import_on_progress(void *user, const wkim_import_counts *c)
{
    struct import *i = user;
    const uint64_t now = import_now_ms(), ms = now - i->began_ms;
    char left[40] = "";

    if (c->passes > i->passes) {
        import_tell_pass(i, c);
        return;
    }
    if (!i->terminal && now - i->line_ms < LINE_MS)
        return;
    i->line_ms = now;
    if (c->permille >= 10 && ms > 3000)
        (void)snprintf(left, sizeof(left), ", %llu s left",
                       import_ull(ms * (1000 - c->permille) / c->permille / 1000));
    import_clear_line(i);
    fprintf(stderr, "%s: %llu %%, %llu messages, %llu a second%s%s", i->name,
            import_ull(c->permille / 10), import_ull(c->messages),
            import_ull(c->messages * 1000 / (ms ? ms : 1)), left, i->terminal ? "" : "\n");
}

static void import_print_changes(const wkim_import_changes *c, uint64_t ms)
{
    printf("read: %llu messages in %llu.%llu s\n"
           "messages: %llu added, %llu edited, %llu deleted\n"
           "members: %llu added, %llu removed\nfiles: %llu added\nchats: %llu refused\n",
           import_ull(c->messages), import_ull(ms / 1000), import_ull(ms % 1000 / 100),
           import_ull(c->added), import_ull(c->edited), import_ull(c->deleted),
           import_ull(c->members_added), import_ull(c->members_removed), import_ull(c->files),
           import_ull(c->refused_chats));
}

static void import_print_read(const wkim_import_counts *c, uint64_t ms)
{
    printf("read: %llu users, %llu tokens, %llu channels, %llu members, %llu messages in %llu "
           "logs, %llu conversations, %llu events, %llu others; %llu MB in %llu.%llu s\n",
           import_ull(c->users), import_ull(c->devices), import_ull(c->channels),
           import_ull(c->members), import_ull(c->messages), import_ull(c->logs),
           import_ull(c->conversations), import_ull(c->events), import_ull(c->others),
           import_ull(c->bytes >> 20), import_ull(ms / 1000), import_ull(ms % 1000 / 100));
}

static void import_print_counts(const struct import *i, const wkim_import_counts *c)
{
    import_clear_line(i);
    if (i->options->continues)
        import_print_changes(&i->changes, import_now_ms() - i->began_ms);
    else
        import_print_read(c, import_now_ms() - i->began_ms);
    if (i->keeping_chats)
        printf("kept: %llu messages and %llu members in %llu chats, which the export does not "
               "cover\n", import_ull(i->kept), import_ull(i->members_kept),
               import_ull(i->keeping_chats));
    if (c->present)
        printf("%llu messages were here already\n", import_ull(c->present));
    if (c->expired)
        printf("%llu messages were left out because their time is over\n", import_ull(c->expired));
    if (c->left_out)
        printf("%llu records were left out or are missing\n", import_ull(c->left_out));
    if (c->replaced)
        printf("%llu records replaced other values\n", import_ull(c->replaced));
    if (i->left_out && i->report_path[0])
        printf("all of them, and why: %s\n", i->report_path);
    if (i->options->dry_run)
        printf("nothing was written: this was a dry run\n");
    if (i->options->dry_run && i->options->merge && !i->options->continues)
        printf("it has not looked for conflicts; only a dry run with --continue does\n");
}

/* ---- the import ------------------------------------------------------------------------------ */

static void import_on_log(void *user, int level, const char *room, const char *event,
                          const char *fields)
{
    (void)user;
    /* A node that others may join listens for some seconds before it leads its slots. */
    if (level >= WKIM_LOG_ERROR && strcmp(event, "leader_unreachable") != 0)
        fprintf(stderr, "import: %s.%s %s\n", room, event, fields);
}

static int import_read(struct import *i, wkim_node *n, wkim_import_counts *c)
{
    const struct wk_options *o = i->options;
    const wkim_import_options opt = {.size = sizeof(opt),
                                     .dirs = o->n_bundles ? o->bundles : o->from_v2,
                                     .n_dirs = o->n_bundles + o->n_from_v2,
                                     .lossy = o->lossy,
                                     .follow = o->follow,
                                     .fresh = !o->merge && !o->continues,
                                     .left_out = import_on_left_out,
                                     .progress = import_on_progress,
                                     .missing = import_on_missing,
                                     .allow_emptying = o->allow_emptying,
                                     .user = i,
                                     .skip_seq = o->skip_seq ? strtoull(o->skip_seq, NULL, 10) : 0};
    const int rc = o->continues ? wkim_import_continue(n, &opt, o->dry_run, &i->changes)
                                : (o->n_bundles ? wkim_import_bundle : wkim_import_v2)(n, &opt, c);

    c->left_out += i->changes.left_out;
    if (rc == WKIM_OK)
        return 0;
    import_clear_line(i);
    fprintf(stderr, "import: %s\n", wkim_last_error()->text);
    if (rc == WKIM_EEXIST)
        fprintf(stderr, "import: name an empty folder with --set rootDir=..., or give --merge, "
                        "which adds what is missing, replaces flags, tokens and positions, and "
                        "reports every conflict; for a newer export of imported chats, give "
                        "--continue\n");
    else if (n && !o->dry_run && rc != WKIM_ECONFIG && rc != WKIM_EUNSUPPORTED &&
             rc != WKIM_EINVAL && rc != WKIM_ENOTFOUND && rc != WKIM_EVERSION)
        fprintf(stderr, "import: not finished; the same command goes on with it\n");
    return 2;
}

static int import_write(struct import *i, wkim_config *cfg, wkim_import_counts *c)
{
    wkim_error err = {0};
    wkim_node *n = NULL;
    int lock = -1, rc = 2;

    if (wk_process_folders(cfg, &err) != WKIM_OK || wk_process_lock(cfg, &lock, &err) != WKIM_OK) {
        fprintf(stderr, "import: %s\n", err.text);
        return 2;
    }
    if (!i->options->dry_run)
        (void)snprintf(i->report_path, sizeof(i->report_path), "%s/import-left-out.jsonl",
                       wkim_config_get(cfg, "rootDir"));
    if (wkim_node_new(&n, cfg) == WKIM_OK) {
        wkim_node_set_log(n, WKIM_LOG_ERROR, import_on_log, NULL);
        rc = import_read(i, n, c);
        (void)wkim_node_stop(n, STOP_MS);
        wkim_node_free(n);
    } else {
        fprintf(stderr, "import: %s\n", wkim_last_error()->text);
    }
    if (i->report >= 0)
        (void)close(i->report);
    (void)close(lock);
    return rc;
}

static void import_init(struct import *i, const char *name, const struct wk_options *o)
{
    *i = (struct import){.options = o, .name = name, .report = -1,
                         .changes.size = sizeof(i->changes),
                         .terminal = isatty(STDERR_FILENO)};
    i->began_ms = i->line_ms = import_now_ms();
}

/* Whether the export says that it begins at some time, as `wkim-convert --since` does. */
static bool import_has_beginning(const char *bundle)
{
    char path[4200];

    (void)snprintf(path, sizeof(path), "%s/manifest.json", bundle);
    json_t *manifest = json_load_file(path, 0, NULL);
    const bool has = json_integer_value(json_object_get(manifest, "since_ms")) > 0;

    json_decref(manifest);
    return has;
}

/* Nothing tells a quiet time from one whose stage was refused or skipped, so an export of a part of
 * the history cannot vouch for the rest. */
static void import_print_stored(const struct import *i, const wkim_import_counts *c)
{
    const struct wk_options *o = i->options;

    if (o->continues && (i->kept || import_has_beginning(o->bundles[0])))
        printf("this export covers only a part of the history. If an earlier stage was refused or "
               "skipped, its messages are still missing: continue with a complete export\n"
               "%sthis export is stored: start the server\n", c->left_out ? "the rest of " : "");
    else
        printf("everything%s is stored: start the server\n", c->left_out ? " else" : "");
}

/* WuKongIM is open by default.  Its users must learn of these keys before they switch over. */
static void import_print_keys(const wkim_config *cfg)
{
    if (!wkim_config_int(cfg, "compat.wukongim2") && !wkim_config_int(cfg, "compat.wukongim3"))
        printf("WuKongIM's apps and back-ends need compat: [wukongim2] (WK_COMPAT=wukongim2)\n");
    if (!wkim_config_is_set(cfg, "tokenAuthOn"))
        printf("logins need the user's token, unless you set tokenAuthOn: false\n");
    if (!*wkim_config_get(cfg, "managerToken") && !wkim_config_int(cfg, "httpOpen"))
        printf("back-ends need the token in <rootDir>/manager.token, unless you set a managerToken "
               "or httpOpen: true (WK_HTTPOPEN=true)\n");
}

int wk_import(wkim_config *cfg, const struct wk_options *o)
{
    wkim_import_counts c = {.size = sizeof(c)};
    struct import i;

    if (!o->n_from_v2 == !o->n_bundles) {
        fprintf(stderr, "import: name either bundles, or the old data with --from-v2 DIR, once for "
                        "each node of the old cluster\n");
        return 64;
    }
    import_init(&i, "import", o);
    if (o->dry_run && !o->continues ? import_read(&i, NULL, &c) : import_write(&i, cfg, &c))
        return 2;
    import_print_counts(&i, &c);
    if (!i.left_out && i.report_path[0] && access(i.report_path, F_OK) == 0)
        printf("an earlier run has left a report: %s\n", i.report_path);
    if (!o->dry_run && o->skip_seq)
        printf("every channel continues %s sequence numbers later\n", o->skip_seq);
    if (!o->dry_run && o->n_bundles)
        printf("if users were erased after the export, they are back:\n  " WK_ERASE_AGAIN "\n");
    if (o->n_from_v2)
        import_print_keys(cfg);
    if (!o->dry_run && !wk_process_warn_if_not_kept())
        import_print_stored(&i, &c);
    return i.left_out ? 1 : 0;
}

/* ---- the export ------------------------------------------------------------------------------ */

static int import_parse_since(const char *text, wkim_export_options *opt)
{
    char *end;
    const unsigned long long s = strtoull(text, &end, 10);

    opt->since_import = strcmp(text, "import") == 0;
    opt->since_ms = s * 1000;
    return opt->since_import || (!*end && s > 0 && s <= UINT32_MAX) ? 0 : -1;
}

int wk_export(const wkim_config *cfg, const char *data_dir, const struct wk_options *o)
{
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    wkim_import_counts c = {.size = sizeof(c)};
    struct import i;
    wkim_export_options opt = {.size = sizeof(opt),
                               .data_dir = data_dir,
                               .dir = o->dry_run ? NULL : o->out,
                               .left_out = import_on_left_out,
                               .progress = import_on_progress,
                               .user = &i,
                               .config = cfg,
                               .files = &files,
                               .no_files = o->no_files};

    if (o->n_from_v2 || (!o->out && !o->dry_run)) {
        fprintf(stderr, "export: %s\n", o->n_from_v2 ? "import the data of version 2 first"
                                                     : "name a new folder with --out DIR");
        return 64;
    }
    if (o->since && import_parse_since(o->since, &opt) != 0) {
        fprintf(stderr, "export: --since needs \"import\" or Unix seconds, not \"%s\"\n", o->since);
        return 64;
    }
    import_init(&i, "export", o);
    if (wkim_export_bundle(&opt, &c) != WKIM_OK) {
        import_clear_line(&i);
        fprintf(stderr, "export: %s\n", wkim_last_error()->text);
        return 2;
    }
    import_print_counts(&i, &c);
    if (files.files)
        printf("%llu attachments, %llu MB\n", import_ull(files.files),
               import_ull(files.bytes >> 20));
    if (!o->dry_run && !wk_process_warn_if_not_kept())
        printf("everything%s is in %s\n", c.left_out || files.left_out ? " else" : "", o->out);
    return c.left_out ? 1 : 0;
}
