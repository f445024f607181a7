/* `wkim-server backup NAME` asks the server that runs; so does `restore --online`. */
#include "server.h"

#include <errno.h>
#include <jansson.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <wkim/backup_job.h>
#include <wkim/remote.h>

#define STREAM "/cluster/backup/stream"
#define READ_S 600
#define STATUS_S 5
#define LOG_EVERY_S 10 /* progress, unless it goes to a terminal */
#define MISSING_SHOWN 20
#define EXIT_LACKS_FILES 3 /* check-backup: all can be restored but some attachments */

/* A thread shows progress and keeps the stream's lease while the main thread blocks. */
struct watch {
    const wkim_config *cfg;
    long long stream; /* 0: the server writes a file */
    sigset_t signals;
    const struct wk_options *o;
    pthread_t thread;
};

static long long backup_number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

struct size_text {
    char text[32];
};

static struct size_text backup_size(unsigned long long bytes)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    struct size_text out;
    double amount = (double)bytes / 1024;
    size_t unit = 0;

    for (; amount >= 1024 && unit + 1 < sizeof(units) / sizeof(*units); unit++)
        amount /= 1024;
    if (bytes < 1024)
        (void)snprintf(out.text, sizeof(out.text), "%llu bytes", bytes);
    else
        (void)snprintf(out.text, sizeof(out.text), "%.1f %s", amount, units[unit]);
    return out;
}

static void backup_show(const char *doing, long long slots, long long all, long long bytes)
{
    static time_t shown;
    const time_t now = time(NULL);

    if (now >= shown && now < shown + (isatty(STDERR_FILENO) ? 1 : LOG_EVERY_S))
        return;
    shown = now;
    fprintf(stderr, "%s: %lld%%, %lld/%lld slots, %s\n", doing, all ? 100 * slots / all : 0,
            slots, all, backup_size((unsigned long long)bytes).text);
}

/* Silent.  Without `stored`, a close cancels the stream. */
static json_t *backup_tell(const struct watch *w, const char *path)
{
    struct wk_asked asked = {.seconds = STATUS_S, .quiet = true};
    char body[64];

    (void)snprintf(body, sizeof(body), "{\"stream_id\":%lld}", w->stream);
    const int rc = wk_ask_bytes(w->cfg, path, w->stream ? body : NULL, &asked);
    json_t *answer = rc == 0 ? json_loadb(asked.text, asked.n, 0, NULL) : NULL;

    free(asked.text);
    return answer;
}

static void *backup_watch(void *arg)
{
    const struct watch *w = arg;

    (void)pthread_setname_np(pthread_self(), "wk-progress");
    for (int sig = -1; sig != SIGUSR1;
         sig = sigtimedwait(&w->signals, NULL, &(struct timespec){1, 0})) {
        if (sig > 0) {
            if (w->stream)
                json_decref(backup_tell(w, STREAM "/close"));
            fprintf(stderr, "backup: %s\n", w->stream ? "cancelled" : "the server goes on with it");
            _exit(128 + sig);
        }
        json_t *now = backup_tell(w, w->stream ? STREAM "/renew" : "/cluster/backup");

        if (json_is_true(json_object_get(now, "running")))
            backup_show("saving", backup_number(now, "slots"), backup_number(now, "slot_count"),
                        backup_number(now, "bytes"));
        json_decref(now);
    }
    return NULL;
}

static int backup_to_folder(const struct watch *w, const char *name, json_t **answer)
{
    const char *previous = w->o->previous ? w->o->previous : "";
    char path[200];

    if (strlen(previous) > 100 || previous[strcspn(previous, "/ &#%+?")]) {
        fprintf(stderr, "backup: --previous takes the name of a backup\n");
        return 1;
    }
    (void)snprintf(path, sizeof(path), "/cluster/backup?files=%d&previous=%s", !w->o->no_files,
                   previous);
    json_t *ask = json_pack("{ss}", "name", name);
    char *body = json_dumps(ask, 0);
    const int rc = wk_ask_and_wait(w->cfg, path, body ? body : "{}", answer);

    json_decref(ask);
    free(body);
    return rc;
}

static bool backup_watch_start(struct watch *w)
{
    (void)sigemptyset(&w->signals);
    (void)sigaddset(&w->signals, SIGINT);
    (void)sigaddset(&w->signals, SIGTERM);
    (void)sigaddset(&w->signals, SIGUSR1);
    (void)pthread_sigmask(SIG_BLOCK, &w->signals, NULL);
    if (pthread_create(&w->thread, NULL, backup_watch, w) == 0)
        return true;
    fprintf(stderr, "backup: cannot start a thread\n");
    return false;
}

static void backup_watch_stop(struct watch *w)
{
    (void)pthread_kill(w->thread, SIGUSR1);
    (void)pthread_join(w->thread, NULL);
    (void)pthread_sigmask(SIG_UNBLOCK, &w->signals, NULL);
}

static void backup_tell_files(const json_t *answer)
{
    const char *dir = json_string_value(json_object_get(answer, "files_dir"));

    if (json_object_get(answer, "files"))
        printf("backup: %lld attachments, %lld bytes\n", backup_number(answer, "files"),
               backup_number(answer, "files_bytes"));
    if (json_is_true(json_object_get(answer, "bucket")))
        fprintf(stderr, "backup: the attachments in the bucket are not included\n");
    if (dir)
        fprintf(stderr, "backup: the attachments in %s are not included, so this does not count "
                        "as the last good backup. A stream saves them with --files-to\n", dir);
    if (backup_number(answer, "files_damaged"))
        fprintf(stderr, "backup: %lld damaged attachments were left out: see `status`\n",
                backup_number(answer, "files_damaged"));
}

/* The way of a wkim_backup_job to the node. */
struct job {
    struct watch w;
    struct wk_asked chunk;
    json_t *opened;
    bool is_unanswered, has_failed;
};

static int backup_job_result(struct job *j, int asked)
{
    j->is_unanswered |= asked < 0;
    j->has_failed |= asked != 0;
    return asked == 0 ? WKIM_OK : WKIM_EIO;
}

static int backup_job_open(void *user, const wkim_backup_options *how, const char **files_dir)
{
    struct job *j = user;
    const bool dedup = how->dedup || j->w.o->dedup;
    char path[80];

    (void)snprintf(path, sizeof(path), STREAM "?dedup=%d&files=%d", dedup, how->files);
    const int rc = backup_job_result(j, wk_ask(j->w.cfg, path, "{}", &j->opened));
    const char *folder = json_string_value(json_object_get(j->opened, "files_dir"));

    j->w.stream = backup_number(j->opened, "stream_id");
    j->chunk.seconds = dedup ? 0 : READ_S; /* A read may have to wait for a pass over all data. */
    *files_dir = folder && *folder ? folder : NULL;
    if (json_is_true(json_object_get(j->opened, "bucket")))
        *files_dir = "";
    return rc == WKIM_OK && backup_watch_start(&j->w) ? WKIM_OK : WKIM_EIO;
}

/* Without a name, it reads the stream itself. */
static int backup_job_fetch(void *user, const char *name, uint64_t offset, wkim_slice *bytes)
{
    struct job *j = user;
    json_t *ask = json_pack("{sI sI ss*}", "stream_id", (json_int_t)j->w.stream, "offset",
                            (json_int_t)offset, "name", name);
    char *body = json_dumps(ask, 0);

    free(j->chunk.text);
    if (name) {
        j->chunk.keeps = true;
        j->chunk.seconds = READ_S;
    }
    const int rc = wk_ask_bytes(j->w.cfg, name ? STREAM "/files" : STREAM "/read",
                                body ? body : "{}", &j->chunk);

    *bytes = (wkim_slice){(const uint8_t *)j->chunk.text, j->chunk.n};
    json_decref(ask);
    free(body);
    return backup_job_result(j, rc);
}

static int backup_job_read(void *user, uint64_t offset, wkim_slice *bytes)
{
    return backup_job_fetch(user, NULL, offset, bytes);
}

static void backup_tell_made(FILE *to, const json_t *answer)
{
    const char *dir = json_string_value(json_object_get(answer, "dir"));

    fprintf(to, "backup: %lld of %lld slots, %lld bytes%s%s\n", backup_number(answer, "slots"),
            backup_number(answer, "slot_count"), backup_number(answer, "bytes"), dir ? ", in " : "",
            dir ? dir : "");
}

static int backup_job_close(void *user, const char *error, const char *predecessor)
{
    struct job *j = user;
    const bool is_scheduled = j->w.o->command == WK_COMMAND_AUTO_BACKUP;
    json_t *ask = json_pack("{sI sb}", "stream_id", (json_int_t)j->w.stream, "stored", !error);

    /* A text that is NULL, or no UTF-8, is left out. */
    if (is_scheduled || j->w.o->files_to)
        (void)json_object_set_new(ask, "error", json_string(error));
    (void)json_object_set_new(ask, "predecessor", json_string(predecessor));
    char *body = json_dumps(ask, 0);
    /* A stream that has failed answers with the cause that was printed already. */
    struct wk_asked quietly = {.seconds = STATUS_S, .quiet = true};
    json_t *answer = NULL;
    const int rc = error && j->has_failed
                       ? wk_ask_bytes(j->w.cfg, STREAM "/close", body ? body : "{}", &quietly)
                       : wk_ask(j->w.cfg, STREAM "/close", body ? body : "{}", &answer);

    backup_watch_stop(&j->w);
    if (rc == 0 && !error && !is_scheduled)
        backup_tell_made(stderr, answer);
    backup_tell_files(answer);
    json_decref(answer);
    json_decref(ask);
    free(quietly.text);
    free(body);
    return backup_job_result(j, rc);
}

static void backup_job_say(void *user, int is_warning, const char *line)
{
    const struct job *j = user;
    const bool is_scheduled = j->w.o->command == WK_COMMAND_AUTO_BACKUP;

    fprintf(is_scheduled && !is_warning ? stdout : stderr, "%s: %s\n",
            is_scheduled ? "wkim-backup" : "backup", line);
    (void)fflush(stdout);
}

/* `job` has only the destination. */
static int backup_job_run(const wkim_config *cfg, const struct wk_options *o, wkim_backup_job job)
{
    struct job j = {.w = {.cfg = cfg, .o = o}};
    const wkim_backup_options plain = {.size = sizeof(plain)};
    const char *unused;
    int rc;

    job.size = sizeof(job);
    job.no_files = o->no_files;
    job.reserve = (uint64_t)wkim_config_int(cfg, "storage.reserve");
    job.open = backup_job_open;
    job.read = backup_job_read;
    job.fetch = backup_job_fetch;
    job.close = backup_job_close;
    job.say = backup_job_say;
    job.user = &j;
    if (o->failed) {
        rc = backup_job_open(&j, &plain, &unused);
        if (rc == WKIM_OK)
            rc = backup_job_close(&j, o->failed, NULL);
    } else if ((rc = wkim_backup_job_run(&job)) != WKIM_OK) {
        backup_job_say(&j, true, wkim_last_error()->text);
    }
    free(j.chunk.text);
    wk_ask_end(&j.chunk);
    json_decref(j.opened);
    return j.is_unanswered ? 2 : rc != WKIM_OK;
}

static int backup_to_output(const wkim_config *cfg, const struct wk_options *o)
{
    if (isatty(STDOUT_FILENO) || errno == EBADF) {
        fprintf(stderr, "backup: redirect standard output to a file or a pipe\n");
        return 1;
    }
    return backup_job_run(cfg, o, (wkim_backup_job){.fd = STDOUT_FILENO, .files_to = o->files_to,
                                                    .previous = o->previous});
}

int wk_backup_command(const wkim_config *cfg, const struct wk_options *o)
{
    struct watch w = {.cfg = cfg, .o = o};
    json_t *answer = NULL;

    if (strcmp(o->word, "-") == 0)
        return backup_to_output(cfg, o);
    if (!backup_watch_start(&w))
        return 1;
    int rc = backup_to_folder(&w, o->word, &answer);

    backup_watch_stop(&w);
    if (rc == 0) {
        backup_tell_made(stdout, answer);
        printf("backup: %lld messages\n", backup_number(answer, "message_count"));
    }
    if (rc == 0 && backup_number(answer, "slots") < backup_number(answer, "slot_count")) {
        fprintf(stderr, "backup: incomplete: no node had the other slots\n");
        rc = !o->partial;
    }
    if (rc == 0)
        backup_tell_files(answer);
    json_decref(answer);
    return rc < 0 ? 2 : rc;
}

static wkim_backup_job backup_archive(const struct wk_options *o)
{
    return (wkim_backup_job){.size = sizeof(wkim_backup_job), .dir = o->word, .keep = o->keep,
                             .restic = o->restic ? o->restic_options : NULL};
}

int wk_auto_backup_command(const wkim_config *cfg, const struct wk_options *o)
{
    (void)umask(077);
    return backup_job_run(cfg, o, backup_archive(o));
}

int wk_newest_backup_command(const struct wk_options *o)
{
    const wkim_backup_job job = backup_archive(o);
    char *name;

    if (wkim_backup_job_newest(&job, &name) != WKIM_OK) {
        fprintf(stderr, "wkim-backup: %s\n", wkim_last_error()->text);
        return 1;
    }
    printf("%s\n", name);
    wkim_text_free(name);
    return 0;
}

struct loading {
    time_t began;
    size_t n_missing;
    char missing[MISSING_SHOWN][100];
};

static void backup_show_loading(void *user, const wkim_backup *b, int restoring)
{
    if (time(NULL) > ((const struct loading *)user)->began + 1)
        backup_show(restoring ? "restoring" : "checking", b->slots, b->slot_count,
                    (long long)b->bytes);
}

static void backup_note_missing(void *user, const char *id)
{
    struct loading *l = user;

    if (l->n_missing < MISSING_SHOWN)
        (void)snprintf(l->missing[l->n_missing++], sizeof(l->missing[0]), "%s", id);
}

static void backup_note_damaged(void *, const char *id)
{
    fprintf(stderr, "damaged attachment: %s\n", id);
}

static void backup_tell_restored(const char *command, const wkim_backup_files *files,
                                 const struct loading *l)
{
    if (files->files)
        printf("%s: %llu attachments, %s\n", command, (unsigned long long)files->files,
               backup_size(files->bytes).text);
    if (files->left_out == WKIM_LEFT_OUT_BUCKET)
        fprintf(stderr, "%s: the attachments in the bucket are not included\n", command);
    else if (files->left_out)
        fprintf(stderr, "%s: %sattachments are not included\n", command,
                files->files ? "the other " : "");
    if (files->damaged)
        fprintf(stderr, "%s: %llu attachments of the backup are damaged\n", command,
                (unsigned long long)files->damaged);
    if (files->missing)
        fprintf(stderr, "%s: the backup lacks %llu attachments that messages carry%s\n", command,
                (unsigned long long)files->missing,
                files->missing > MISSING_SHOWN ? ", such as:" : ":");
    for (size_t i = 0; files->missing && i < l->n_missing; i++)
        fprintf(stderr, "  %s\n", l->missing[i]);
}

static void backup_show_note(void *user, const char *text)
{
    (void)user;
    printf("restore: %s\n", text);
    (void)fflush(stdout);
}

static uint64_t backup_skip_seq(const char *digits)
{
    if (!digits)
        return 0;
    const uint64_t number = (uint64_t)strtoll(digits, NULL, 10);

    return number ? number : WKIM_SKIP_SEQ_NONE;
}

int wk_restore_command(const wkim_config *cfg, const struct wk_options *o, const char *data_dir,
                       wkim_node *node)
{
    wkim_backup b = WKIM_INIT(wkim_backup);
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    const char *dir = o->word, *command = data_dir || node ? "restore" : "check-backup";
    const bool piped = strcmp(dir, "-") == 0;
    struct loading l = {.began = time(NULL)};
    const wkim_restore_options how = {.size = sizeof(how), .dir = piped ? NULL : dir,
                                      .fd = STDIN_FILENO, .data_dir = data_dir, .node = node,
                                      .skip_seq = backup_skip_seq(o->skip_seq),
                                      .note = backup_show_note,
                                      .progress = backup_show_loading, .user = &l, .config = cfg,
                                      .files_from = o->files_from, .files = &files,
                                      .missing = backup_note_missing, .no_files = o->no_files,
                                      .rehearsal = o->rehearsal,
                                      .damaged = backup_note_damaged, .quick = o->quick};
    char when[40] = "";
    struct tm tm;

    if (piped && (isatty(STDIN_FILENO) || errno == EBADF)) {
        fprintf(stderr, "%s: redirect standard input from a file or a pipe\n", command);
        return 1;
    }
    if (data_dir || node ? wkim_restore(&how, &b) : wkim_backup_check_with(&how, &b)) {
        fprintf(stderr, "%s: %s\n", command, wkim_last_error()->text);
        return 1;
    }
    const time_t seconds = (time_t)(b.unix_ms / 1000);

    if (gmtime_r(&seconds, &tm))
        (void)strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S UTC", &tm);
    printf("%s: %s has all %u slots as of %s\n", command,
           node ? "the cluster" : data_dir ? data_dir : piped ? "the input" : dir, b.slots, when);
    printf("%s: %llu messages\n", command, (unsigned long long)b.messages);
    if (o->rehearsal)
        printf("restore: this is a rehearsal. It never deletes attachments, sends no webhooks, and "
               "copies nothing into a folder that has another cluster's attachments\n");
    backup_tell_restored(command, &files, &l);
    if (files.missing && !files.files && !data_dir && !node)
        fprintf(stderr, "hint: name the attachments with --files-from DIR, or check only the "
                        "messages with --no-files\n");
    if (data_dir && !wk_process_warn_if_not_kept())
        printf("restore: start it as a node alone; empty nodes may then join it\n");
    if (node)
        printf("restore: %s in %lld s; the cluster serves clients\n", backup_size(b.bytes).text,
               (long long)(time(NULL) - l.began));
    if (how.skip_seq == WKIM_SKIP_SEQ_NONE)
        printf("restore: with --skip-seq 0, the numbers of lost messages are used again. Clients "
               "that have cached those miss new messages until they drop their history\n");
    else if (how.skip_seq)
        printf("restore: every channel continues %s sequence numbers later\n", o->skip_seq);
    else if (data_dir || node)
        printf("restore: every channel continues at least 1000000 sequence numbers later\n");
    return (files.damaged || files.missing) && !data_dir && !node ? EXIT_LACKS_FILES : 0;
}

static int backup_restore_lost(const wkim_config *cfg, const struct wk_options *o, wkim_node *node)
{
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    struct loading l = {.began = time(NULL)};
    const wkim_restore_options how = {.size = sizeof(how), .dir = o->word, .user = &l,
                                      .config = cfg, .node = node, .files = &files,
                                      .missing = backup_note_missing, .lost_files = 1};

    if (wkim_restore(&how, NULL) != WKIM_OK) {
        fprintf(stderr, "restore: %s\n", wkim_last_error()->text);
        return 1;
    }
    printf("restore: %llu lost attachments are back\n", (unsigned long long)files.files);
    backup_tell_restored("restore", &(wkim_backup_files){.missing = files.missing}, &l);
    return files.missing ? 1 : 0;
}

int wk_restore_online(const wkim_config *cfg, const struct wk_options *o)
{
    char url[400], *token = NULL;
    wkim_node *node = NULL;
    json_t *answer;
    int rc = wk_ask(cfg, "/cluster/backup", NULL, &answer);

    json_decref(answer);
    if (rc != 0 || wk_ask_url(cfg, "", url, sizeof(url)) != 0)
        return rc > 0 ? 1 : 2;
    (void)wkim_config_token(cfg, &token);
    const wkim_remote_options remote = {.size = sizeof(remote), .urls = url, .token = token};

    if (wkim_remote_new(&node, &remote) != WKIM_OK)
        fprintf(stderr, "restore: %s\n", wkim_last_error()->text);
    wkim_text_free(token);
    if (!node)
        return 1;
    rc = o->lost_files ? backup_restore_lost(cfg, o, node) : wk_restore_command(cfg, o, NULL, node);
    wkim_node_free(node);
    return rc;
}
