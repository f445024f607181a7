/* `wkim-server verify`: starts a verification pass on the running server. */
#include "server.h"

#include <jansson.h>
#include <stdio.h>

int wk_verify_command(const wkim_config *cfg)
{
    json_t *answer = NULL;
    const int rc = wk_ask(cfg, "/cluster/verify", "{}", &answer);

    if (rc != 0)
        return rc < 0 ? 2 : 1;
    json_decref(answer);
    puts("the check has started: GET /cluster/verify shows its progress, and `status` any damage");
    return 0;
}
