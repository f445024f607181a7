/* Backup of a node that runs, and what a restore takes and refuses.  Clusters: test/cluster. */
#include "node_test.h"
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/draft.h"
#include "base/folder.h"

static struct test_node t, copy;
static char dir[600], file[600], data[600];

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    tmpdir_new(&copy.dir);
    tmpdir_path(&t.dir, dir, sizeof(dir), "backups/one");
    tmpdir_path(&t.dir, file, sizeof(file), "backups/one/node-7.backup");
    tmpdir_path(&copy.dir, data, sizeof(data), "data");
    node_start(&t, (const char *[]){ "cluster.nodeId", "7", NULL });
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    if (t.n)
        node_stop(&t);
    if (copy.n)
        node_stop(&copy);
    tmpdir_remove(&t.dir);
    tmpdir_remove(&copy.dir);
    return 0;
}

static int backup(void)
{
    assert_int_equal(wkim_node_backup(t.n, dir, t.q, 0), WKIM_OK);
    return take_code(t.q);
}

static wkim_slice payload_of(uint64_t seq)
{
    static uint8_t bytes[20000];

    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)((seq = seq * 6364136223846793005u + 1) >> 56);
    return (wkim_slice){ bytes, sizeof(bytes) };
}

static void send_number(struct test_node *n, uint64_t seq, wkim_queue *q)
{
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text("ann"),
                          .channel_id = text("ben"),
                          .payload = payload_of(seq) };

    assert_int_equal(wkim_message_send(n->n, &s, q, 0), WKIM_OK);
}

/* How many messages there are; each is the one of its number. */
static size_t history_of(struct test_node *n)
{
    const wkim_message_range all = { .size = sizeof(all),
                                     .login_uid = text("ann"),
                                     .channel_id = text("ben"),
                                     .channel_type = 1,
                                     .limit = 1000 };

    assert_int_equal(wkim_message_sync(n->n, &all, n->q, 0), WKIM_OK);
    wkim_reply *r = take_reply(n->q);
    const size_t count = wkim_reply_count(r);
    assert_string_equal(wkim_reply_error(r), "");
    for (size_t i = 0; i < count; i++) {
        const wkim_message *m = wkim_reply_message(r, i);
        const wkim_slice sent = payload_of(i + 1);
        assert_int_equal(m->message_seq, i + 1);
        assert_int_equal(m->payload.n, sent.n);
        assert_memory_equal(m->payload.p, sent.p, sent.n);
    }
    wkim_reply_free(r);
    return count;
}

static void what_was_acknowledged_is_restored_while_more_is_written(void **state)
{
    const char *const other[] = { "cluster.nodeId", "9", "tokenAuthOn", "true", NULL };
    wkim_backup found = WKIM_INIT(wkim_backup);
    struct client ben;
    struct stat st;
    (void)state;

    assert_int_equal(wkim_user_token_set(t.n, text("ben"), text("pw"), 0, 0, t.q, 0), WKIM_OK);
    for (uint64_t i = 1; i <= 120; i++) /* more than two parts */
        send_number(&t, i, t.q);
    for (int i = 0; i <= 120; i++)
        assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(history_of(&t), 120);
    assert_int_equal(wkim_node_backup(t.n, dir, t.q, 0), WKIM_OK);
    for (uint64_t i = 121; i <= 200; i++)
        send_number(&t, i, NULL);
    wkim_reply *r = take_reply(t.q);
    assert_string_equal(wkim_reply_error(r), "");
    const wkim_restore_options dense = {
        .size = sizeof(dense), .dir = dir, .data_dir = data, .skip_seq = WKIM_SKIP_SEQ_NONE
    };
    assert_int_equal(wkim_restore(&dense, &found), WKIM_OK);
    assert_memory_equal(&found, wkim_reply_backup(r), sizeof(found));
    wkim_reply_free(r);
    assert_int_equal(stat(file, &st), 0);
    assert_int_equal(found.bytes, st.st_size);
    assert_int_equal(st.st_mode & 077, 0);

    node_start(&copy, other);
    const size_t count = history_of(&copy);
    assert_in_range(count, 120, 200);
    client_login(&ben, &copy, "ben", "d", "pw");
    send_number(&copy, count + 1, copy.q);
    assert_int_equal(take_code(copy.q), WKIM_OK);
    client_expect(&ben, WKIM_PACKET_RECV);
    client_close(&ben);

    assert_int_equal(backup(), WKIM_EEXIST); /* nothing is overwritten */
    assert_int_equal(wkim_backup_restore(dir, data, NULL), WKIM_EEXIST);
    node_stop(&copy);
    assert_int_equal(wkim_backup_restore(dir, data, NULL), WKIM_EEXIST);
    node_start(&copy, other);
    assert_int_equal(history_of(&copy), count + 1);
}

static int restore_of(const char *path, const uint8_t *p, size_t n)
{
    (void)unlink(path);
    FILE *f = fopen(path, "w");
    assert_int_equal(fwrite(p, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
    return wkim_backup_restore(dir, data, NULL);
}

static void damaged_unfinished_and_mixed_backups_are_refused_before_a_write(void **state)
{
    uint8_t p[4096] = { 0 };
    char other[700];
    (void)state;

    assert_int_equal(wkim_backup_check(t.dir.path, NULL), WKIM_ENOTFOUND);
    assert_int_equal(call_send(&t, "ann", "ben", "1", NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(backup(), WKIM_OK);
    FILE *f = fopen(file, "r");
    const size_t n = fread(p, 1, sizeof(p), f);
    fclose(f);
    assert_in_range(n, 100, sizeof(p) - 1);
    snprintf(other, sizeof(other), "%s/node-8.backup", dir);
    assert_int_equal(restore_of(other, p, n), WKIM_EINVAL);
    assert_int_equal(unlink(other), 0);
    snprintf(other, sizeof(other), "%s/node-8.backup.part", dir);
    assert_int_equal(restore_of(other, p, n), WKIM_ECORRUPT);
    assert_int_equal(unlink(other), 0);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(restore_of(file, p, i), WKIM_ECORRUPT);
        p[i] ^= 0x10;
        assert_int_equal(restore_of(file, p, n), WKIM_ECORRUPT);
        p[i] ^= 0x10;
    }
    assert_int_equal(restore_of(file, p, n + 1), WKIM_ECORRUPT);
    assert_non_null(strstr(wkim_last_error()->text, "node-7.backup"));
    assert_int_equal(access(data, F_OK), -1);
    assert_int_equal(restore_of(file, p, n), WKIM_OK);
}

static bool is_there(const char *folder, const char *rest)
{
    char path[PATH_MAX + 100];

    snprintf(path, sizeof(path), "%s%s", folder, rest);
    return access(path, F_OK) == 0;
}

/* Into a new folder, and into one that is there already. */
static void what_a_killed_backup_left_has_no_name_and_is_written_over(void **state)
{
    static struct wk_backup_draft d;
    (void)state;

    for (int exists = 0; exists < 2; exists++) {
        d = (struct wk_backup_draft){ 0 };
        assert_int_equal(wk_backup_draft_begin(&d, dir, 7, NULL), WKIM_OK);
        assert_true(wk_folder_make(d.files));
        assert_int_equal(backup(), WKIM_EEXIST); /* somebody still writes it */
        assert_true(is_there(d.files, ""));
        wk_backup_file_close(&d.file);
        assert_int_equal(is_there(dir, ""), exists);
        assert_int_equal(wkim_backup_check(dir, NULL), WKIM_ENOTFOUND);
        assert_int_equal(wkim_backup_check(d.folder, NULL), WKIM_ECORRUPT);
        assert_int_equal(backup(), WKIM_OK);
        assert_int_equal(wkim_backup_check(dir, NULL), WKIM_OK);
        assert_false(is_there(d.folder, "") || is_there(dir, "/files"));
        assert_int_equal(unlink(file), 0);
    }
}

static void two_nodes_that_write_one_folder_at_once_both_end_up_in_it(void **state)
{
    static struct wk_backup_draft d[2];
    static const char *const ids[] = {
        "/00000000000000000000000000000001/00000000000000000000000000000002",
        "/00000000000000000000000000000001/00000000000000000000000000000003"
    };
    const char *const name = "00000000000000000000000000000004";
    char path[PATH_MAX + 200];
    (void)state;

    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(wk_backup_draft_begin(&d[i], dir, i + 1, NULL), WKIM_OK);
        snprintf(path, sizeof(path), "%s%s", d[i].files, ids[i]);
        assert_true(wk_folder_make(path) && wk_folder_put(path, name, WK_LIT("bytes")));
    }
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(wk_backup_draft_publish(&d[i], NULL), WKIM_OK);
        wk_backup_draft_end(&d[i]);
        snprintf(path, sizeof(path), "/files%s/%s", ids[i], name);
        assert_true(is_there(dir, path) && !is_there(d[i].folder, ""));
    }
    assert_true(is_there(dir, "/node-1.backup") && is_there(dir, "/node-2.backup"));
}

static uint64_t send_once(struct test_node *n, unsigned number)
{
    char no[16];

    snprintf(no, sizeof(no), "%u", number);
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text("ann"),
                          .channel_id = text("ben"),
                          .client_msg_no = text(no),
                          .payload = text("p") };

    assert_int_equal(wkim_message_send(n->n, &s, n->q, 0), WKIM_OK);
    wkim_reply *r = take_reply(n->q);
    assert_string_equal(wkim_reply_error(r), "");
    const uint64_t seq = wkim_reply_sent(r)->message_seq;
    wkim_reply_free(r);
    return seq;
}

/* The first message is in a stored block of fingerprints, and the last ones are not. */
static void a_send_is_recognized_across_skips(void **state)
{
    static const uint64_t skips[] = { 1000000, 5000, 6000 };
    const char *const options[] = { "cluster.nodeId", "7", NULL };
    uint64_t seqs[140];
    unsigned sent = 0;
    (void)state;

    for (; sent < 130; sent++)
        seqs[sent] = send_once(&t, sent);
    tmpdir_path(&t.dir, data, sizeof(data), "data");
    for (size_t round = 0; round < 3; round++) {
        const wkim_restore_options how = {
            .size = sizeof(how), .dir = dir, .data_dir = data, .skip_seq = skips[round]
        };

        assert_int_equal(backup(), WKIM_OK);
        node_stop(&t);
        assert_true(wk_folder_remove(data));
        assert_int_equal(wkim_restore(&how, NULL), WKIM_OK);
        assert_true(wk_folder_remove(dir));
        node_start(&t, options);
        seqs[sent] = send_once(&t, sent);
        assert_int_equal(seqs[sent], seqs[sent - 1] + skips[round] + 1);
        sent++;
        for (int is_reloaded = 0; is_reloaded < 2; is_reloaded++) {
            if (is_reloaded) {
                node_stop(&t);
                node_start(&t, options);
            }
            assert_int_equal(send_once(&t, 0), seqs[0]);
            for (unsigned i = 127; i < sent; i++)
                assert_int_equal(send_once(&t, i), seqs[i]);
        }
    }
}

/* Checksums are right, so that it shows only when the rows are written. */
static void no_node_starts_on_a_restore_that_failed_half_way(void **state)
{
    static struct wk_backup_file f;
    wkim_config *cfg;
    wkim_node *n;
    (void)state;

    f.head.slot_count = 1;
    f.head.applied[0] = (struct wk_row_applied){ 5, 2, 0 };
    assert_int_equal(wk_backup_file_create(&f, t.dir.path, "node-1.backup", NULL), WKIM_OK);
    assert_int_equal(wk_backup_file_write_head(&f, NULL), WKIM_OK);
    wk_buf_bytes(&f.frame, "\0\0\0\0\77\1k\1v", 9); /* there is no such column */
    assert_int_equal(wk_backup_file_write(&f, NULL), WKIM_OK);
    assert_int_equal(wk_backup_file_write(&f, NULL), WKIM_OK);
    wk_backup_file_close(&f);
    assert_int_equal(wkim_backup_restore(t.dir.path, data, NULL), WKIM_ECORRUPT);
    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    assert_int_equal(wkim_config_set(cfg, "dataDir", data, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    assert_int_equal(wkim_node_new(&n, cfg), WKIM_OK);
    assert_int_equal(wkim_node_start(n), WKIM_ECORRUPT);
    assert_non_null(strstr(wkim_last_error()->text, "restore did not finish"));
    wkim_node_free(n);
    wkim_config_free(cfg);
}

static int read_nothing(void *code, uint32_t slot, const struct wk_backup_window *window,
                        struct wk_part *p, wkim_error *err)
{
    (void)slot, (void)window, (void)p, (void)err;
    return *(int *)code;
}

static void a_stream_counts_when_it_is_stored_and_ends_without_a_reader(void **state)
{
    wkim_backup_status status = WKIM_INIT(wkim_backup_status);
    uint64_t id, offset = 0;
    int ends[2];
    (void)state;

    assert_int_equal(wkim_backup_stream_open(t.n, 1, &id), WKIM_OK);
    for (int i = 0; i < 6000 && !status.failures; i++) {
        usleep(10000);
        assert_int_equal(wkim_node_backup_status(t.n, &status), WKIM_OK);
    }
    assert_int_equal(wkim_backup_stream_renew(t.n, id), WKIM_ETIMEOUT);

    send_number(&t, 1, t.q);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(wkim_backup_stream_open(t.n, 0, &id), WKIM_OK);
    assert_int_equal(wkim_node_backup(t.n, dir, t.q, 0), WKIM_EBUSY);
    assert_int_equal(wkim_backup_stream_read(t.n, id + 1, 0, t.q, 0), WKIM_ENOTFOUND);
    for (size_t n = 1; n; offset += n) {
        assert_int_equal(wkim_backup_stream_close(t.n, id, 1, t.q, 0), WKIM_EINVAL);
        assert_int_equal(wkim_backup_stream_read(t.n, id, offset + 1, t.q, 0), WKIM_EINVAL);
        assert_int_equal(wkim_backup_stream_read(t.n, id, offset, t.q, 0), WKIM_OK);
        wkim_reply *r = take_reply(t.q);
        n = wkim_reply_backup_bytes(r).n;
        assert_true(n == 0 || write(ends[1], wkim_reply_backup_bytes(r).p, n) == (ssize_t)n);
        wkim_reply_free(r);
    }
    assert_int_equal(wkim_node_backup_status(t.n, &status), WKIM_OK);
    assert_true(status.running && status.bytes == offset && status.last_good_ms == 0);
    assert_int_equal(wkim_backup_stream_close(t.n, id, 1, t.q, 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(wkim_node_backup_status(t.n, &status), WKIM_OK);
    assert_true(!status.running && status.last_good_ms > 0);
    close(ends[1]);
    assert_int_equal(wkim_backup_load(NULL, ends[0], data, NULL, NULL, NULL), WKIM_OK);
    close(ends[0]);
    node_start(&copy, (const char *[]){ NULL });
    assert_int_equal(history_of(&copy), 1);
    assert_int_equal(wkim_backup_stream_open(t.n, 0, &id), WKIM_OK); /* the stop ends it */
}

static int save(const struct wk_backup_source *from)
{
    static struct wk_backup_draft d;

    d = (struct wk_backup_draft){ 0 };
    assert_int_equal(wk_backup_draft_begin(&d, dir, 7, NULL), WKIM_OK);
    const int rc = wk_backup_save(from, &d.file, NULL);

    wk_backup_draft_end(&d);
    return rc;
}

static void a_stop_or_a_failing_disk_leaves_no_file(void **state)
{
    static const struct wk_backup_head head = { .slot_count = 1, .applied = { { 5, 2, 0 } } };
    struct wk_backup_progress progress = { 0 };
    int result = WKIM_ESTOPPED;
    const struct wk_backup_source from = { &head, read_nothing, &result, &progress };
    struct rlimit was;
    (void)state;

    assert_int_equal(wkim_node_backup(t.n, data, t.q, 0), WKIM_OK);
    assert_int_equal(wkim_node_stop(t.n, 10000), WKIM_OK);
    const int code = take_code(t.q);
    assert_true(code == WKIM_OK || code == WKIM_ESTOPPED);
    assert_int_equal(wkim_backup_check(data, NULL), code == WKIM_OK ? WKIM_OK : WKIM_ENOTFOUND);
    assert_int_equal(wkim_node_backup(t.n, dir, t.q, 0), WKIM_ESTOPPED);
    node_stop(&t);

    assert_int_equal(save(&from), WKIM_ESTOPPED);
    result = WKIM_OK;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &was);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 10, was.rlim_max });
    const int full = save(&from);
    setrlimit(RLIMIT_FSIZE, &was);
    assert_int_equal(full, WKIM_EIO);
    assert_false(is_there(dir, "") || is_there(dir, ".incomplete-7"));
}

/* The folder lists no loss, and only a node can tell whether that means that there is none. */
static void lost_files_are_not_restored_without_a_node(void **state)
{
    char path[600];
    wkim_config *cfg;

    (void)state;
    const char *const folders[] = { "saved", "saved/files", "files", "files/meta" };
    for (size_t i = 0; i < sizeof(folders) / sizeof(*folders); i++) {
        tmpdir_path(&copy.dir, path, sizeof(path), folders[i]);
        assert_int_equal(mkdir(path, 0700), 0);
    }
    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    tmpdir_path(&copy.dir, path, sizeof(path), "files");
    assert_int_equal(wkim_config_set(cfg, "files.dir", path, WKIM_SOURCE_FLAG, NULL), WKIM_OK);
    tmpdir_path(&copy.dir, path, sizeof(path), "saved");
    const wkim_restore_options how = {
        .size = sizeof(how), .dir = path, .config = cfg, .lost_files = 1
    };
    assert_int_equal(wkim_restore(&how, NULL), WKIM_EINVAL);
    assert_non_null(strstr(wkim_last_error()->text, "needs a node"));
    wkim_config_free(cfg);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_was_acknowledged_is_restored_while_more_is_written),
        TEST(damaged_unfinished_and_mixed_backups_are_refused_before_a_write),
        TEST(what_a_killed_backup_left_has_no_name_and_is_written_over),
        TEST(two_nodes_that_write_one_folder_at_once_both_end_up_in_it),
        TEST(a_send_is_recognized_across_skips),
        TEST(no_node_starts_on_a_restore_that_failed_half_way),
        TEST(a_stream_counts_when_it_is_stored_and_ends_without_a_reader),
        TEST(a_stop_or_a_failing_disk_leaves_no_file),
        TEST(lost_files_are_not_restored_without_a_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
