/* Audit entries as JSON lines in <rootDir>/audit, and the routes that read them.  An id is the time
 * in microseconds followed by the node id, so one cursor orders the entries of all nodes. */
#include "http/manager/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/folder.h"
#include "base/logger.h"
#include "http/manager/operator.h"
#include "http/manager/relay.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"

#define FILE_BYTES_MAX (32 << 20)
#define NODE_BITS 10
#define LINE_START "{\"id\":\""

/* The current file and the previous one. */
static const char *const names[WK_AUDIT_FILES][2] = { { "actions.jsonl", "actions.1.jsonl" },
                                                      { "attempts.jsonl", "attempts.1.jsonl" } };

/* Returns 0 or an errno. */
static int audit_write(const char *dir, enum wk_audit_file file, const struct wk_jsonbuf *line)
{
    char path[PATH_MAX], previous[PATH_MAX], last = '\n';
    struct stat st;

    (void)snprintf(path, sizeof(path), "%s/%s", dir, names[file][0]);
    (void)snprintf(previous, sizeof(previous), "%s/%s", dir, names[file][1]);
    (void)mkdir(dir, 0700);
    if (stat(path, &st) == 0 && st.st_size >= FILE_BYTES_MAX)
        (void)rename(path, previous);
    const int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    /* A full disk or a power cut may have left half a line. */
    const bool torn = pread(fd, &last, 1, lseek(fd, 0, SEEK_END) - 1) == 1 && last != '\n';
    errno = ENOSPC; /* a short write sets none */
    const bool written =
        (!torn || write(fd, "\n", 1) == 1) && write(fd, line->p, line->n) == (ssize_t)line->n;
    const int error = written ? 0 : errno;
    (void)close(fd);
    return error;
}

void wk_audit_append(struct wk_http *h, enum wk_audit_file file, json_t *entry_take)
{
    struct wk_operator *o = h->ops;
    struct wk_jsonbuf line = { 0 };
    struct timeval now;

    (void)gettimeofday(&now, NULL);
    const uint64_t now_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_usec;
    pthread_mutex_lock(&o->audit_lock);
    o->audit_us = now_us > o->audit_us ? now_us : o->audit_us + 1;
    json_t *entry =
        json_pack("{s:o, s:I, s:I}", "id", wk_doc_id(o->audit_us << NODE_BITS | o->node_id),
                  "time_ms", (json_int_t)(now_us / 1000), "node_id", (json_int_t)o->node_id);
    line.failed = json_object_update_new(entry, entry_take) != 0;
    wk_doc_write(&line, entry);
    wk_jsonbuf_char(&line, '\n');
    const int error = line.failed ? ENOMEM : audit_write(o->audit_dir, file, &line);
    pthread_mutex_unlock(&o->audit_lock);
    if (error)
        wk_service_logf(h->host.log, WKIM_LOG_ERROR, "audit_not_written", "reason=\"%s\"",
                        strerror(error));
    json_decref(entry);
    wk_jsonbuf_fini(&line);
}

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
        struct wk_buf text = WK_BUF_INIT;

        if (!wk_folder_get(s->dir, names[i / 2][i % 2], &text) && errno != ENOENT)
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
    s->dir = wk_operator_of(r)->audit_dir;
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
