#include "http/manager/logs.h"

#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"

#define LINES_PER_LEVEL 2000
#define LEVELS 4

static const char *const level_names[LEVELS] = { "debug", "info", "warn", "error" };

struct line {
    uint64_t id, time_ms;
    char *text; /* owned: the event, a blank, the fields */
};

/* Each level has its own ring, so that debug lines do not push errors out. */
struct wk_log_ring {
    wk_log_sink next;
    void *next_user;
    pthread_mutex_t lock;
    uint64_t last_id, count[LEVELS];
    struct line lines[LEVELS][LINES_PER_LEVEL];
};

static void logs_sink(void *user, int level, const char *room, const char *event,
                      const char *fields)
{
    struct wk_log_ring *ring = user;
    const int k = level - WK_LOG_DEBUG;
    char *text = k >= 0 && k < LEVELS ? wk_format("%s %s", event, fields) : NULL;

    if (text) {
        pthread_mutex_lock(&ring->lock);
        struct line *line = &ring->lines[k][ring->count[k]++ % LINES_PER_LEVEL];
        wk_free(line->text);
        *line = (struct line){ ++ring->last_id, wk_wall_ms(), text };
        pthread_mutex_unlock(&ring->lock);
    }
    if (ring->next)
        ring->next(ring->next_user, level, room, event, fields);
}

struct wk_log_ring *wk_log_ring_attach(struct wk_log *log)
{
    struct wk_log_ring *ring = wk_calloc(1, sizeof(*ring));

    if (!ring)
        return NULL;
    pthread_mutex_init(&ring->lock, NULL);
    ring->next = log->sink;
    ring->next_user = log->user;
    if (!log->sink)
        log->level = WK_LOG_INFO;
    log->sink = logs_sink;
    log->user = ring;
    return ring;
}

void wk_log_ring_free(struct wk_log_ring *ring)
{
    if (!ring)
        return;
    for (int k = 0; k < LEVELS; k++)
        for (int i = 0; i < LINES_PER_LEVEL; i++)
            wk_free(ring->lines[k][i].text);
    pthread_mutex_destroy(&ring->lock);
    wk_free(ring);
}

/* The newest line that has not been taken yet, or NULL. */
static const struct line *logs_take(const struct wk_log_ring *ring, int lowest,
                                    uint64_t taken[LEVELS], int *level)
{
    const struct line *newest = NULL;

    for (int k = lowest; k < LEVELS; k++) {
        if (taken[k] == ring->count[k] || taken[k] == LINES_PER_LEVEL)
            continue;
        const struct line *line =
            &ring->lines[k][(ring->count[k] - taken[k] - 1) % LINES_PER_LEVEL];

        if (!newest || line->id > newest->id) {
            newest = line;
            *level = k;
        }
    }
    if (newest)
        taken[*level]++;
    return newest;
}

static void logs_put_page(struct wk_jsonbuf *b, const struct wk_log_ring *ring, int lowest,
                          const struct wk_respond_page *page)
{
    uint64_t taken[LEVELS] = { 0 }, found = 0;
    const struct line *line;
    int level = 0;

    wk_jsonbuf_lit(b, "{\"items\":[");
    while ((line = logs_take(ring, lowest, taken, &level))) {
        const size_t event = strcspn(line->text, " ");

        if (line->id >= page->before || (page->search.n && !memmem(line->text, strlen(line->text),
                                                                   page->search.p, page->search.n)))
            continue;
        if (found++ == page->limit)
            break;
        wk_jsonbuf_lit_u64(b, "{\"id\":", line->id);
        wk_jsonbuf_member_u64(b, "time_ms", line->time_ms);
        wk_jsonbuf_member_cstr(b, "level", level_names[level]);
        wk_jsonbuf_lit(b, ",\"event\":");
        wk_jsonbuf_str(b, (wkim_slice){ (const uint8_t *)line->text, event });
        wk_jsonbuf_member_cstr(b, "text", line->text + event + 1);
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    if (line)
        wk_jsonbuf_lit_u64(b, "],\"next_cursor\":\"", line->id + 1);
    wk_jsonbuf_lit(b, line ? "\"}" : "]}");
}

void wk_operator_logs(struct wk_req *r)
{
    struct wk_log_ring *ring = r->thread->http->host.log_ring;
    const wkim_slice level = wk_req_query(r, "level");
    struct wk_respond_page page;
    struct wk_jsonbuf b = { 0 };
    int lowest = 0;

    while (level.n && lowest < LEVELS && !wk_text_equal(level, level_names[lowest]))
        lowest++;
    if (lowest == LEVELS) {
        wk_respond_error(r, 400, "bad_parameter", "level must be debug, info, warn or error");
    } else if (!ring) {
        wk_respond_error(r, 409, "log_off", "this node keeps no log lines");
    } else if (wk_respond_page(r, &page)) {
        pthread_mutex_lock(&ring->lock);
        logs_put_page(&b, ring, lowest, &page);
        pthread_mutex_unlock(&ring->lock);
        wk_answer_json(r, &b);
    }
}
