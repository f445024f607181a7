/* /web on the manager port: the console, or the built-in status page if it is not installed. */
#include "http/files.h"
#include "http/route.h"

#define POLICY                                                                                     \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "                    \
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

void wk_console_file(struct wk_req *r)
{
    if (!wk_files_answer(r, "/web/", r->thread->http->host.options.console_dir, POLICY))
        wk_api_console(r);
}
