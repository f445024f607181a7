/* `wkim-server backup NAME` asks the server that runs; check-backup and restore need none. */
#include "server.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int wk_backup_command(const wkim_config *cfg, const char *name)
{
    json_t *ask = json_pack("{ss}", "name", name), *answer = NULL;
    char *body = json_dumps(ask, 0);
    const int rc = wk_ask_and_wait(cfg, "/cluster/backup", body ? body : "{}", &answer);
    json_int_t bytes, slots, all;
    const char *dir;

    if (rc == 0 && json_unpack(answer, "{sssIsIsI}", "dir", &dir, "bytes", &bytes, "slots", &slots,
                               "slot_count", &all) == 0) {
        printf("backup: %lld of %lld slots, %lld bytes, in %s\n", slots, all, bytes, dir);
        if (slots < all)
            printf("backup: the other slots are on other nodes: do the same there, and put all "
                   "files into one folder\n");
    }
    json_decref(ask);
    json_decref(answer);
    free(body);
    return rc < 0 ? 2 : rc;
}

int wk_restore_command(const char *dir, const char *data_dir)
{
    wkim_backup b = WKIM_INIT(wkim_backup);
    const char *command = data_dir ? "restore" : "check-backup";
    char when[40] = "";
    struct tm tm;

    if ((data_dir ? wkim_backup_restore(dir, data_dir, &b) : wkim_backup_check(dir, &b)) < 0) {
        fprintf(stderr, "%s: %s\n", command, wkim_last_error()->text);
        return 1;
    }
    const time_t seconds = (time_t)(b.unix_ms / 1000);

    if (gmtime_r(&seconds, &tm))
        (void)strftime(when, sizeof(when), "%Y-%m-%d %H:%M:%S UTC", &tm);
    printf("%s: %s has all %u slots as of %s\n", command, data_dir ? data_dir : dir, b.slots, when);
    if (data_dir)
        printf("restore: start it as a node alone; empty nodes may then --join it\n");
    return 0;
}
