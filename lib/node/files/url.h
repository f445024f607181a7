/* The URLs of files in a folder: ADDRESS/files/ID?QUERY.  They are signed as a bucket's are, with
 * the folder's key.  The signature leaves the address out, so any node accepts them, behind any
 * proxy.  Any thread. */
#ifndef WK_NODE_FILES_URL_H
#define WK_NODE_FILES_URL_H
#include <wkim/config.h>

#include "crypto/sigv4.h"

#define WK_FILE_URL_PATH "/files/"
#define WK_FILE_NO_ADDRESS                                                                         \
    "this node can store and read the files of files.dir, but signs no URLs for them, because "    \
    "it has no client API. For URLs, set clientApi.addr in a service, or set files.publicUrl to "  \
    "the client API of a node that shares the folder"

/* Returns where clients reach the client API: files.publicUrl, or else the port of a service.  It
 * is empty if there is neither, and NULL without memory.  The caller frees it with wk_free. */
char *wk_file_url_address(const wkim_config *cfg, bool in_service);
/* Returns the signer of the URLs, without its times.  It borrows the key. */
struct wk_s3 wk_file_url_signer(const char *key);
/* Puts the address into a URL of that signer, or sets url->oom. */
void wk_file_url_set_address(struct wk_buf *url, const char *address);
#endif
