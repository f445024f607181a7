/* An archive in a restic repository.  A backup is two snapshots: the stream under the path /wkim,
 * and then the attachments, with the tag wkim-files.  Pins are tags, and the operator prunes with
 * `restic forget --keep-tag wkim-last-copy`.
 *
 * A snapshot cannot be renamed, and a change of its tags needs the repository for itself.  So the
 * first snapshot says by a tag that the second follows, and is no backup without it.
 *
 * `forget` keeps some snapshots of each host and path, so both must be the same every night.
 * The host is therefore "wkim" with the operator's tags, and fetched files have a fixed folder. */
#include "backup/job/archive.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/file.h"
#include "backup/files.h"
#include "backup/job/program.h"
#include "backup/job/tally.h"
#include "backup/label.h"
#include "base/folder.h"
#include "base/mem.h"

#define STREAM_NAME "wkim"
#define TAG_FILES "wkim-files"
#define TAG_FILES_FOLLOW "wkim-with-files"
#define TAG_INCOMPLETE "wkim-incomplete" /* It takes the place of TAG_FILES. */
#define TAG_KEEP "wkim-last-copy"        /* Every pin has this tag. */
#define TAG_PREDECESSOR "wkim-predecessor"
#define EXIT_UNREAD 3 /* The snapshot lacks the files that restic could not read. */
#define OPTIONS_MAX 100
#define WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

struct restic {
    struct wk_archive archive;
    /* Those of the operator's options that every command of restic needs. */
    const char *access[OPTIONS_MAX + 1];
    size_t n_access;
    char host[200], tags[200];
    json_t *snapshots; /* A tag changes the id of a snapshot, so struct wk_saved has its time. */
    struct wk_program saver;
    int lock;
};

/* ---- commands -------------------------------------------------------------------------------- */

/* Returns the option's value, or NULL if it is another one.  *at moves to the last word of it. */
static const char *restic_value(const char *const *options, size_t *at, const char *name)
{
    const size_t n = strlen(name);
    const char *word = options[*at];

    if (strncmp(word, name, n) != 0)
        return NULL;
    if (!word[n])
        return options[*at + 1] ? options[++*at] : NULL;
    if (word[n] == '=')
        return word + n + 1;
    return name[1] == '-' ? NULL : word + n;
}

static bool restic_is_for_access(const char *const *options, size_t *at)
{
    static const char *const with_value[] = { "-r",
                                              "--repo",
                                              "--repository-file",
                                              "-p",
                                              "--password-file",
                                              "-o",
                                              "--option",
                                              "--key-hint",
                                              "--password-command",
                                              "--cacert",
                                              "--tls-client-cert",
                                              "--cache-dir",
                                              "--retry-lock",
                                              "--http-user-agent" };

    for (size_t i = 0; i < sizeof(with_value) / sizeof(*with_value); i++) {
        if (restic_value(options, at, with_value[i]))
            return true;
    }
    return strncmp(options[*at], "--insecure-", strlen("--insecure-")) == 0 ||
           strcmp(options[*at], "--no-cache") == 0;
}

static int restic_read_options(struct restic *r)
{
    const char *const *options = r->archive.job->restic;
    const char *host = getenv("RESTIC_HOST"), *value;
    size_t n_tags = 0, i;

    r->n_access = 0;
    for (i = 0; options[i] && i + 1 < OPTIONS_MAX && n_tags < sizeof(r->tags) / 2; i++) {
        size_t first = i;

        if ((value = restic_value(options, &i, "--tag")))
            n_tags += (size_t)snprintf(r->tags + n_tags, sizeof(r->tags) - n_tags, "%s%s",
                                       n_tags ? "," : "", value);
        else if ((value = restic_value(options, &i, "--host")) ||
                 (value = restic_value(options, &i, "-H")))
            host = value;
        else if (restic_is_for_access(options, &i))
            while (first <= i)
                r->access[r->n_access++] = options[first++];
    }
    if (options[i] || n_tags >= sizeof(r->tags) / 2 || (host && strlen(host) >= sizeof(r->host)))
        return wk_fail(r->archive.err, WKIM_ETOOBIG,
                       "restic gets at most 98 options, 99 bytes of tags and 199 of a host name");
    if (host && *host)
        (void)snprintf(r->host, sizeof(r->host), "%s", host);
    else
        (void)snprintf(r->host, sizeof(r->host), "wkim%s%.100s", n_tags ? "-" : "", r->tags);
    return WKIM_OK;
}

/* Starts `restic COMMAND`, with the operator's options between that and the other words. */
static int restic_start(struct restic *r, struct wk_program *p, const char *const *words,
                        enum wk_program_pipe how)
{
    const char *argv[OPTIONS_MAX + 20] = { "restic", words[0] };
    const bool saves = strcmp(words[0], "backup") == 0;
    size_t n = 2;

    for (const char *const *each = saves ? r->archive.job->restic : r->access; *each; each++)
        argv[n++] = *each;
    while (*++words)
        argv[n++] = *words;
    WK_ASSERT(n < sizeof(argv) / sizeof(*argv));
    return wk_program_start(p, argv, how, r->archive.err);
}

static int restic_run(struct restic *r, const char *const *words)
{
    struct wk_program p;
    const int rc = restic_start(r, &p, words, WK_PROGRAM_ALONE);

    return rc == WKIM_OK ? wk_program_finish(&p, r->archive.err) : rc;
}

/* Passes each JSON value that the command prints to `take`. */
static int restic_ask(struct restic *r, const char *const *words,
                      void (*take)(void *user, json_t *value), void *user)
{
    struct wk_program p;
    json_error_t problem = { 0 };
    int rc = restic_start(r, &p, words, WK_PROGRAM_WRITES), c;

    if (rc != WKIM_OK)
        return rc;
    FILE *in = fdopen(p.fd, "r");
    bool is_read = in != NULL;

    while (is_read && (c = getc(in)) != EOF) {
        if (isspace(c))
            continue;
        (void)ungetc(c, in);
        json_t *value = json_loadf(in, JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY, &problem);

        is_read = value != NULL;
        take(user, value);
        json_decref(value);
    }
    if (in) {
        (void)fclose(in);
        p.fd = -1;
    }
    rc = wk_program_finish(&p, r->archive.err);
    return is_read ? rc
                   : wk_fail(r->archive.err, WKIM_EIO, "cannot read the answer of restic %s: %s",
                             words[0], problem.text);
}

/* ---- snapshots ------------------------------------------------------------------------------- */

static const char *restic_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : "";
}

static bool restic_lists(const json_t *snapshot, const char *list, const char *text)
{
    const json_t *all = json_object_get(snapshot, list);

    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *each = json_string_value(json_array_get(all, i));

        if (each && strcmp(each, text) == 0)
            return true;
    }
    return false;
}

static void restic_take_snapshots(void *user, json_t *all)
{
    struct restic *r = user;

    json_decref(r->snapshots);
    r->snapshots = json_incref(all);
}

/* restic lists the oldest first.  The last pair of words is left out if there are no tags. */
static int restic_load(struct restic *r)
{
    return restic_ask(
        r, WORDS("snapshots", "--json", "--host", r->host, *r->tags ? "--tag" : NULL, r->tags),
        restic_take_snapshots, r);
}

static const char *restic_id(const struct restic *r, const char *time)
{
    for (size_t i = 0; i < json_array_size(r->snapshots); i++) {
        const json_t *each = json_array_get(r->snapshots, i);

        if (strcmp(restic_text(each, "time"), time) == 0)
            return restic_text(each, "short_id");
    }
    return "gone";
}

static unsigned restic_pins(const json_t *snapshot)
{
    if (restic_lists(snapshot, "tags", TAG_PREDECESSOR))
        return WK_PIN_PREDECESSOR;
    return restic_lists(snapshot, "tags", TAG_KEEP) ? WK_PIN_LAST_COPY : 0;
}

/* Whether the snapshot at this index is a stream that still waits for its attachments. */
static bool restic_is_unfinished(const struct restic *r, size_t at)
{
    if (!restic_lists(json_array_get(r->snapshots, at), "tags", TAG_FILES_FOLLOW))
        return false;
    for (const json_t *next; (next = json_array_get(r->snapshots, ++at));) {
        if (restic_lists(next, "tags", TAG_FILES))
            return false;
        if (restic_lists(next, "paths", "/" STREAM_NAME))
            break;
    }
    return true;
}

static int restic_list(struct wk_archive *a)
{
    struct restic *r = (struct restic *)a;
    struct wk_saved *s = NULL;
    int rc = restic_read_options(r);

    if (rc == WKIM_OK)
        rc = restic_load(r);
    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(r->snapshots); i++) {
        const json_t *each = json_array_get(r->snapshots, i);
        const bool has_files = restic_lists(each, "tags", TAG_FILES);

        if ((!has_files && !restic_lists(each, "paths", "/" STREAM_NAME)) ||
            restic_is_unfinished(r, i))
            continue;
        if ((!has_files || !s || *s->files) && !(s = wk_archive_add(a)))
            return WKIM_ENOMEM;
        (void)snprintf(has_files ? s->files : s->messages, WK_SAVED_NAME_BYTES, "%s",
                       restic_text(each, "time"));
        s->pins |= restic_pins(each);
    }
    return rc;
}

static void restic_name(struct wk_archive *a, const struct wk_saved *s, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s",
                   restic_id((struct restic *)a, *s->messages ? s->messages : s->files));
}

/* ---- the new backup -------------------------------------------------------------------------- */

/* Others can guess the folder's name, so it must be ours and closed to them. */
static int restic_lock(struct wk_archive *a)
{
    struct restic *r = (struct restic *)a;
    const char *parent = getenv("TMPDIR");
    char name[sizeof(r->host) + 40], place[PATH_MAX];
    struct stat st;
    int rc = restic_read_options(r);

    (void)snprintf(name, sizeof(name), "wkim-restic-%u-%s", (unsigned)geteuid(), r->host);
    for (char *slash; (slash = strchr(name, '/'));)
        *slash = '-';
    if (rc == WKIM_OK)
        rc = wk_backup_path(place, parent && *parent ? parent : "/tmp", name, a->err);
    if (rc != WKIM_OK)
        return rc;
    if ((mkdir(place, 0700) != 0 && errno != EEXIST) ||
        (r->lock = open(place, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) < 0 ||
        fstat(r->lock, &st) != 0)
        return wk_backup_errno(a->err, place);
    if (st.st_uid != geteuid() || (st.st_mode & 077))
        return wk_fail(a->err, WKIM_EDENIED,
                       "%.150s is open to another user: remove it, or set TMPDIR", place);
    return wk_archive_lock(a, r->lock, place);
}

static int restic_begin_messages(struct wk_archive *a, bool files_follow, int *fd)
{
    struct restic *r = (struct restic *)a;
    const int rc = restic_start(r, &r->saver,
                                WORDS("backup", "--host", r->host, "--stdin", "--stdin-filename",
                                      STREAM_NAME, files_follow ? "--tag" : NULL, TAG_FILES_FOLLOW),
                                WK_PROGRAM_READS);

    *fd = r->saver.fd;
    return rc;
}

static int restic_end_messages(struct wk_archive *a)
{
    return wk_program_finish(&((struct restic *)a)->saver, a->err);
}

/* Appends the folder's path and `rest` as a pattern of restic, with a NUL. */
static void restic_put_pattern(struct wk_buf *out, const char *folder, const char *rest)
{
    for (const char *c = folder; *c; c++) {
        if (strchr("*?[\\", *c))
            wk_buf_u8(out, '\\');
        wk_buf_u8(out, (uint8_t)*c);
    }
    wk_buf_bytes(out, rest, strlen(rest) + 1);
}

/* Of meta/, a backup needs only the awaited uploads.  Files may be deleted while restic reads, so
 * it is left to the tally whether an unread file is a failure. */
static int restic_snapshot_files(struct restic *r)
{
    struct wk_archive *a = &r->archive;
    struct wk_buf meta = WK_BUF_INIT, awaited = WK_BUF_INIT;
    struct wk_program p;
    int rc = WKIM_ENOMEM;

    restic_put_pattern(&meta, a->files, "/meta/*");
    wk_buf_u8(&awaited, '!');
    restic_put_pattern(&awaited, a->files, "/meta/awaited-*");
    if (!meta.oom && !awaited.oom)
        rc = restic_start(r, &p,
                          WORDS("backup", "--host", r->host, "--tag", TAG_FILES, "--exclude",
                                (char *)meta.p, "--exclude", (char *)awaited.p, "--", a->files),
                          WK_PROGRAM_ALONE);
    if (rc == WKIM_OK) {
        p.tolerated = EXIT_UNREAD;
        rc = wk_program_finish(&p, a->err);
    }
    wk_buf_fini(&meta);
    wk_buf_fini(&awaited);
    return rc;
}

/* The snapshot of attachments that was not there before this run, or NULL.  After a step of the
 * clock, it need not be the last one. */
static const char *restic_new_files(const struct restic *r)
{
    for (size_t i = json_array_size(r->snapshots); i-- > 0;) {
        const json_t *each = json_array_get(r->snapshots, i);
        bool is_new = restic_lists(each, "tags", TAG_FILES);

        for (size_t k = 0; is_new && k < r->archive.count; k++)
            is_new = strcmp(r->archive.older[k].files, restic_text(each, "time")) != 0;
        if (is_new)
            return restic_text(each, "id");
    }
    return NULL;
}

static void restic_tally_one(void *tally, json_t *entry)
{
    if (strcmp(restic_text(entry, "type"), "file") == 0)
        wk_tally_add_saved(tally, restic_text(entry, "path"),
                           (uint64_t)json_integer_value(json_object_get(entry, "size")));
}

/* A snapshot that lacks files may still be of use, so it only loses its tag. */
static int restic_verify_files(struct restic *r, struct wk_tally *tally)
{
    int rc = restic_load(r);
    const char *snapshot = restic_new_files(r);

    if (rc == WKIM_OK && !snapshot)
        rc = wk_fail(r->archive.err, WKIM_EIO, "restic has made no snapshot of the attachments");
    if (rc != WKIM_OK)
        return rc;
    rc = restic_ask(r, WORDS("ls", "--json", snapshot), restic_tally_one, tally);
    if (rc == WKIM_OK)
        rc = wk_tally_compare(tally);
    if (rc != WKIM_OK) {
        const wkim_error cause = *r->archive.err;

        (void)restic_run(
            r, WORDS("tag", "--quiet", "--remove", TAG_FILES, "--add", TAG_INCOMPLETE, snapshot));
        *r->archive.err = cause;
    }
    return rc;
}

/* Sets a->files.  restic reads the node's folder itself if this user on this host can read it. */
static int restic_find_files(struct wk_archive *a, const char *files_dir, wkim_backup_files *out)
{
    char key[PATH_MAX], real[PATH_MAX];
    int rc = wk_backup_path(key, files_dir, "meta/key", a->err);
    const int probe = rc == WKIM_OK ? open(key, O_RDONLY | O_CLOEXEC) : -1;

    if (probe >= 0)
        close(probe);
    else if (rc == WKIM_OK)
        rc = wk_archive_fetch_files(a, NULL, NULL, out);
    if (rc != WKIM_OK)
        return rc;
    const char *folder = probe >= 0 ? files_dir : a->files;

    /* restic saves a symbolic link as a link, also one that it is given. */
    if (!realpath(folder, real))
        return wk_backup_errno(a->err, folder);
    memcpy(a->files, real, strlen(real) + 1);
    return WKIM_OK;
}

static int restic_save_files(struct wk_archive *a, const char *files_dir, wkim_backup_files *out)
{
    struct restic *r = (struct restic *)a;
    struct wk_tally tally = { .folder = a->files, .err = a->err };
    int rc = restic_find_files(a, files_dir, out);

    if (rc == WKIM_OK)
        rc = wk_tally_begin(&tally);
    if (rc == WKIM_OK)
        rc = restic_snapshot_files(r);
    if (rc == WKIM_OK)
        rc = restic_verify_files(r, &tally);
    out->files = tally.files;
    out->bytes = tally.bytes;
    wk_tally_fini(&tally);
    return rc;
}

/* ---- the older ones -------------------------------------------------------------------------- */

/* restic dies of the closed pipe, so it must not take a lock, which it would leave behind. */
static int restic_read_head(struct wk_archive *a, const struct wk_saved *s,
                            struct wk_backup_head *out)
{
    struct restic *r = (struct restic *)a;
    const char *id = restic_id(r, s->messages);
    struct wk_program p;
    int rc = restic_start(r, &p, WORDS("dump", "--no-lock", id, STREAM_NAME), WK_PROGRAM_WRITES);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_backup_read_head(p.fd, id, out, a->err);
    if (rc == WKIM_ECORRUPT && wk_program_finish(&p, a->err) != WKIM_OK)
        return WKIM_EIO;
    wk_program_interrupt(&p);
    return rc;
}

struct restic_search {
    json_t *wanted;
    json_t *found; /* It has the path of each wanted file that the snapshot has in its full size. */
};

static void restic_find_one(void *user, json_t *file)
{
    const struct restic_search *s = user;
    const char *path = restic_text(file, "path");
    const size_t n = strlen(path);
    const char *id = path + (n > IM_FILE_ID_BYTES ? n - IM_FILE_ID_BYTES : 0);

    if (json_equal(json_object_get(s->wanted, id), json_object_get(file, "size")))
        (void)json_object_set(s->found, id, json_object_get(file, "path"));
}

/* restic takes the node's folder as it is.  So if the file is damaged there, the snapshot may have
 * that damage too.  Returns 1, 0 or an error. */
static int restic_is_intact(struct restic *r, const char *snapshot, const char *id,
                            const char *saved)
{
    struct wk_archive *a = &r->archive;
    struct wk_digest digest;
    struct wk_label label;
    struct wk_program p;
    char path[PATH_MAX];
    int rc = wk_backup_path(path, a->files, id, a->err);

    if (rc != WKIM_OK)
        return rc;
    if (wk_label_read(AT_FDCWD, path, &label) != 0 || label.kind != WK_LABEL_DIGEST)
        return 1;
    rc = restic_start(r, &p, WORDS("dump", snapshot, saved), WK_PROGRAM_WRITES);
    if (rc != WKIM_OK)
        return rc;
    const bool matches = wk_digest_read(p.fd, &digest) == 0 && wk_digest_eq(digest, label.digest);

    rc = wk_program_finish(&p, a->err);
    return rc == WKIM_OK ? matches : rc;
}

static int restic_strike_files(struct wk_archive *a, const struct wk_saved *s, json_t *wanted)
{
    struct restic *r = (struct restic *)a;
    struct restic_search search = { wanted, json_object() };
    const char *snapshot = restic_id(r, s->files), *id;
    json_t *path;
    int rc = search.found ? restic_ask(r, WORDS("ls", "--json", snapshot), restic_find_one, &search)
                          : wk_fail(a->err, WKIM_ENOMEM, "no memory to search a snapshot");

    json_object_foreach(search.found, id, path)
    {
        if (rc >= 0)
            rc = restic_is_intact(r, snapshot, id, json_string_value(path));
        if (rc > 0)
            (void)json_object_del(wanted, id);
    }
    json_decref(search.found);
    return rc < 0 ? rc : WKIM_OK;
}

static int restic_pin(struct wk_archive *a, const struct wk_saved *s, unsigned pins)
{
    struct restic *r = (struct restic *)a;
    const char *first = *s->messages ? s->messages : s->files;
    const char *second = *s->messages && *s->files ? restic_id(r, s->files) : NULL;
    const bool is_predecessor = pins & WK_PIN_PREDECESSOR;
    const int rc = restic_run(r, WORDS("tag", "--quiet", pins ? "--add" : "--remove", TAG_KEEP,
                                       is_predecessor ? "--add" : "--remove", TAG_PREDECESSOR,
                                       restic_id(r, first), second));

    return rc == WKIM_OK ? restic_load(r) : rc;
}

static void restic_free(struct wk_archive *a)
{
    struct restic *r = (struct restic *)a;

    wk_program_interrupt(&r->saver);
    if (*a->scratch)
        (void)wk_folder_remove(a->scratch);
    if (r->lock >= 0)
        close(r->lock);
    json_decref(r->snapshots);
    wk_free(r);
}

struct wk_archive *wk_archive_in_restic(const wkim_backup_job *job, wkim_error *err)
{
    static const struct wk_archive_calls calls = { .lock = restic_lock,
                                                   .list = restic_list,
                                                   .begin_messages = restic_begin_messages,
                                                   .end_messages = restic_end_messages,
                                                   .save_files = restic_save_files,
                                                   .name = restic_name,
                                                   .read_head = restic_read_head,
                                                   .strike_files = restic_strike_files,
                                                   .pin = restic_pin,
                                                   .free = restic_free };
    struct restic *r = wk_malloc(sizeof(*r));

    if (r)
        *r = (struct restic){
            .archive = { .calls = &calls, .job = job, .err = err, .place = "restic" }, .lock = -1
        };
    return (struct wk_archive *)r;
}
