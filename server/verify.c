/* `wkim-server verify`: starts a verification pass or a merge on the running server.  `status`
 * shows it. */
#include "verify.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "server.h"

#define FORECAST_DAYS_MAX 3650

static long long verify_number(const json_t *o, const char *name)
{
    return json_integer_value(json_object_get(o, name));
}

static void verify_print_pass(const json_t *pass)
{
    const char *state = json_string_value(json_object_get(pass, "state"));
    const time_t last = (time_t)(verify_number(pass, "last_pass_ms") / 1000);
    char date[32];
    struct tm tm;

    if (state && strcmp(state, "running") == 0)
        printf("verifying (tables checked: %lld, slots left: %lld), ",
               verify_number(pass, "tables_checked"), verify_number(pass, "slots_left"));
    if (last && gmtime_r(&last, &tm) && strftime(date, sizeof(date), "%F %R UTC", &tm))
        printf("last verified %s", date);
    else
        printf("not verified yet");
}

void wk_verify_print(const json_t *health)
{
    const json_t *nodes = json_object_get(health, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const long long days = verify_number(node, "disk_days_left");

        if (!json_object_get(node, "verification"))
            continue;
        printf("storage of %lld: ", verify_number(node, "id"));
        verify_print_pass(json_object_get(node, "verification"));
        if (days < FORECAST_DAYS_MAX)
            printf("; days of space left: %lld\n", days);
        else
            printf("; days of space left: over %d\n", FORECAST_DAYS_MAX);
    }
}

int wk_verify_command(const wkim_config *cfg, int merge)
{
    json_t *answer = NULL;
    const int rc = wk_ask(cfg, merge ? "/cluster/verify/merge" : "/cluster/verify", "{}", &answer);

    if (rc != 0)
        return rc < 0 ? 2 : 1;
    json_decref(answer);
    if (merge)
        puts(
            "slots that differ or have rows set aside are being merged: `status` shows the result");
    else
        puts("the check has started: `status` shows its progress and any damage");
    return 0;
}
