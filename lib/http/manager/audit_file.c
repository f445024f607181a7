/* The routes that read the audit log, which node/support/audit.c writes. */
#include "http/manager/audit.h"

#include <errno.h>

#include "base/buf.h"
#include "base/folder.h"
#include "http/manager/operator.h"
#include "http/manager/relay.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"
#include "node/node.h"

#define LINE_START "{\"id\":\""

static uint64_t audit_id(const json_t *entry)
{
    return wk_text_query_u64(wk_text_slice(wk_doc_str(entry, "id")));
}

/* Keeps the list newest first. */
static void audit_insert(json_t *items, json_t *entry)
{
    const uint64_t id = audit_id(entry);
    size_t low = 0, high = json_array_size(items);

    while (low < high) {
        const size_t middle = (low + high) / 2;

        if (audit_id(json_array_get(items, middle)) > id)
            low = middle + 1;
        else
            high = middle;
    }
    json_array_insert(items, low, entry);
}

static json_t *audit_page(json_t *items_take, uint64_t limit, bool more)
{
    for (; json_array_size(items_take) > limit; more = true)
        json_array_remove(items_take, json_array_size(items_take) - 1);
    return json_pack("{s:o, s:O*}", "items", items_take, "next_cursor",
                     more ? json_object_get(json_array_get(items_take, limit - 1), "id") : NULL);
}

/* Adds the newest matching lines, one more than a page holds.  `text` ends with a NUL. */
static void audit_scan(json_t *items, const char *text, size_t n,
                       const struct wk_respond_page *page)
{
    const size_t prefix = strlen(LINE_START);

    for (uint64_t found = 0; n > 0 && found <= page->limit;) {
        const char *newline = memrchr(text, '\n', n - 1), *line = newline ? newline + 1 : text;
        const size_t length = n - (size_t)(line - text);

        n -= length;
        if (length <= prefix || strtoull(line + prefix, NULL, 10) >= page->before ||
            (page->search.n && !memmem(line, length, page->search.p, page->search.n)))
            continue;
        json_t *entry = json_loadb(line, length, JSON_ALLOW_NUL, NULL);

        found += entry != NULL;
        audit_insert(items, entry);
        json_decref(entry);
    }
}

struct reading {
    const char *dir;
    struct wk_respond_page page;
};

static json_t *audit_read(void *arg, int *status)
{
    struct reading *s = arg;
    json_t *items = json_array(), *search = json_pack("[o]", wk_doc_text(s->page.search));
    struct wk_jsonbuf escaped = { 0 };

    /* The text is searched as the files spell it, without the [" and "] around it. */
    wk_doc_write(&escaped, search);
    json_decref(search);
    int error = escaped.failed ? ENOMEM : 0;
    if (!error)
        s->page.search = wk_slice(escaped.p + 2, escaped.n - 4);
    for (int i = 0; !error && i < 2 * WK_AUDIT_FILES; i++) {
        const char *name = wk_audit_file_name((enum wk_audit_file)(i / 2), i % 2);
        struct wk_buf text = WK_BUF_INIT;

        if (!wk_folder_get(s->dir, name, &text) && errno != ENOENT)
            error = errno;
        wk_buf_u8(&text, 0);
        if (text.oom)
            error = ENOMEM;
        else
            audit_scan(items, (const char *)text.p, text.n - 1, &s->page);
        wk_buf_fini(&text);
    }
    wk_jsonbuf_fini(&escaped);
    if (!error)
        return audit_page(items, s->page.limit, false);
    json_decref(items);
    *status = 503;
    return wk_doc_error("unreadable", strerror(error));
}

void wk_operator_audit_node(struct wk_req *r)
{
    struct reading *s = wk_req_alloc(r, sizeof(*s));

    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    s->dir = wk_req_node(r)->audit.dir;
    if (wk_respond_page(r, &s->page))
        wk_respond_later(r, WK_WORK_FILES, audit_read, s);
}

static void audit_merge(struct wk_req *r, json_t *nodes)
{
    struct wk_respond_page page;
    bool more = false;

    if (!wk_respond_page(r, &page))
        return;
    json_t *items = json_array();
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *body = json_object_get(json_array_get(nodes, i), "body");
        const json_t *own = json_object_get(body, "items");

        more |= json_object_get(body, "next_cursor") != NULL;
        for (size_t k = 0; k < json_array_size(own); k++)
            audit_insert(items, json_array_get(own, k));
    }
    json_t *answer = audit_page(items, page.limit, more);
    json_object_set_new(answer, "unreachable", wk_relay_unreachable(nodes));
    wk_respond(r, 200, answer);
}

void wk_operator_audit(struct wk_req *r)
{
    wk_relay_gather(r, "/manager/v1/audit/node", audit_merge);
}
