/* The generated managerToken of a service.  Threads: the one that uses the service. */
#ifndef WK_SERVICE_TOKEN_H
#define WK_SERVICE_TOKEN_H
#include <wkim/service.h>

#include "config/generated.h"

struct wk_service_token {
    struct wk_token own; /* empty while managerToken is set */
    bool is_new;         /* this run has generated it */
    bool is_unsaved;     /* its file could not be written */
};

/* Fails if cfg has no managerToken, and the file in the rootDir of `place` is there but unusable.
 */
int wk_service_token_check(const wkim_config *cfg, const wkim_config *place);
/* Reads the file, or generates it, unless cfg has a managerToken.  Call it before the node starts.
 * It fails as wk_token_read does for a file that is there. */
int wk_service_token_load(wkim_service *s, const wkim_config *cfg);
/* The same for a running service, whose HTTP ports and cluster then get the tokens of cfg. */
int wk_service_token_reload(wkim_service *s, const wkim_config *cfg);
/* Replaces a node's first token by its cluster's, which takes three seconds at most.  Call it
 * before the service reports that it is ready, because the operator may then read the file. */
int wk_service_token_settle(wkim_service *s);
#endif
