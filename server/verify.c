/* `wkim-server verify`: starts a verification pass or a merge on the running server.  `status`
 * shows it. */
#include "server.h"

#include <stdio.h>

int wk_verify_command(const wkim_config *cfg, int merge)
{
    json_t *answer = NULL;
    const int rc = wk_ask(cfg, merge ? "/cluster/verify/merge" : "/cluster/verify", "{}", &answer);

    if (rc != 0)
        return rc < 0 ? 2 : 1;
    json_decref(answer);
    if (merge)
        puts("slots that differ or have rows set aside are being merged: `status` shows the "
             "result");
    else
        puts("the check has started: `status` shows its progress and any damage");
    return 0;
}
