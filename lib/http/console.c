/* /web on the manager port: the console, or the built-in status page if it is not installed. */
#include "http/files.h"

#include <stdio.h>

#include "http/route.h"
#include "node/service/people.h"

/* Reported pictures come from the origin of the bucket. */
#define POLICY                                                                                     \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'%.*s; "                \
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

void wk_console_file(struct wk_req *r)
{
    struct wk_buf link = WK_BUF_INIT;
    char policy[sizeof(POLICY) + 400];
    int n = 0;

    wk_buf_u8(&link, ' ');
    wk_file_link(&link, wk_req_node(r), WK_LIT(""), 0, WK_LIT(""));
    for (int slashes = 0; link.n > 1 && n < (int)link.n && (link.p[n] != '/' || ++slashes < 3);)
        n++;
    (void)snprintf(policy, sizeof(policy), POLICY, n, n ? (const char *)link.p : "");
    wk_buf_fini(&link);
    if (!wk_files_answer(r, "/web/", r->thread->http->host.options.console_dir, policy))
        wk_api_console(r);
}
