/* The URLs of files lead to the client API.  Unless files.publicUrl says where that is, a client
 * gets the address at which it has just called it.  The answer goes to that client alone, so it
 * does not matter who wrote the headers.  A proxy that does not tell the address is reported,
 * because a guess would give URLs that lead nowhere. */
#include "http/transfer/transfer.h"

#include <stdio.h>

#include "http/answer.h"
#include "http/client/client.h"
#include "http/text.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define PART_BYTES_MAX 300

static bool address_consists_of(wkim_slice text, const char *characters)
{
    for (size_t i = 0; i < text.n; i++)
        if (!text.p[i] || !strchr(characters, text.p[i]))
            return false;
    return text.n <= PART_BYTES_MAX;
}

const char *wk_transfer_address(struct wk_req *r)
{
    const wkim_node *n = wk_req_node(r);
    const wkim_slice forwarded = wk_head_first_item(&r->head, "X-Forwarded-Host");
    const wkim_slice host = forwarded.n ? forwarded : wk_head_first_item(&r->head, "Host");
    const wkim_slice scheme = wk_head_first_item(&r->head, "X-Forwarded-Proto");
    wkim_slice prefix = wk_head_first_item(&r->head, "X-Forwarded-Prefix");

    if (!wk_req_is_client(r) || *wkim_config_get(n->cfg, "files.publicUrl") || !host.n)
        return wk_file_dir_address(n->file_dir);
    if (wk_text_ends(prefix, "/"))
        prefix.n--;
    const bool is_told = scheme.n || !wk_req_is_forwarded(r);
    const bool is_valid = address_consists_of(host, LETTERS ":[]") &&
                          address_consists_of(prefix, LETTERS "~/") &&
                          (!prefix.n || prefix.p[0] == '/');
    const size_t size = sizeof("https://") + host.n + prefix.n;
    char *address = is_told && is_valid ? wk_req_alloc(r, size) : NULL;

    if (address)
        (void)snprintf(address, size, "%s://%.*s%.*s",
                       wk_head_same(scheme, "https") ? "https" : "http", (int)host.n,
                       (const char *)host.p, (int)prefix.n, (const char *)prefix.p);
    else if (is_told && is_valid)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        wk_answer_coded(r, 404, "not_configured",
                        "attachments need the public address of the client API: set "
                        "files.publicUrl, or have the proxy send X-Forwarded-Proto, "
                        "X-Forwarded-Host and X-Forwarded-Prefix");
    return address;
}
