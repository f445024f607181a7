/* The routes of the search plugin, served by the built-in index. */
#include "http/api/fulltext.h"

#include "base/slice.h"
#include "fulltext/fulltext.h"
#include "http/answer.h"
#include "http/decode.h"
#include "http/route.h"

/* For /docs and the validator.  fulltext/request.c reads the body, which C programs pass too. */
#define F(member, type) { .name = #member, .kind = WK_FIELD_##type }
static const struct wk_field channel_fields[] = { F(channel_id, STR), F(channel_type, U8) };
#define CHANNELS                                                                                   \
    { .name = "channels", .kind = WK_FIELD_OBJECTS, .sub = channel_fields, .sub_count = 2 }
#define FILTERS                                                                                    \
    F(payload, JSON), F(payload_types, I64S), F(from_uid, STR), F(channel_id, STR),                \
        F(channel_type, U8), F(topic, STR), F(start_time, U64), F(end_time, U64), F(page, I64),    \
        F(limit, I64), F(highlights, STRS), F(text, STR), CHANNELS
static const struct wk_field user_fields[] = { F(uid, STR), FILTERS };
static const struct wk_field channels_fields[] = { FILTERS };
WK_BODY(fulltext_user, "search", user_fields);
WK_BODY(fulltext_channels, "search", channels_fields);

struct search {
    struct wk_work work;
    struct wk_req *req;
    int scope, code;
    char *answer;
    wkim_error error;
};

static bool fulltext_hold(void *user, size_t bytes)
{
    return wk_reading_hold(user, bytes);
}

int wk_fulltext_search_for(struct wk_req *r, int scope, wkim_slice request, char **out)
{
    const struct wk_fulltext_limits limits = { wk_answer_bytes_max(r), fulltext_hold, r };

    return wk_fulltext_search(r->thread->http->host.fulltext, scope, request, limits, out);
}

static void fulltext_run(struct wk_work *work)
{
    struct search *s = (struct search *)work;

    s->code = wk_fulltext_search_for(s->req, s->scope, wk_slice(s->req->body.p, s->req->body.n),
                                     &s->answer);
    s->error = *wkim_last_error();
}

static void fulltext_drop(struct wk_work *work)
{
    wkim_text_free(((struct search *)work)->answer);
}

static void fulltext_done(struct wk_work *work)
{
    struct search *s = (struct search *)work;
    struct wk_req *r = s->req;

    if (s->code == WKIM_OK) {
        const size_t n = strlen(s->answer);

        wk_answer_json(r, &(struct wk_jsonbuf){ .p = s->answer, .n = n, .cap = n });
    } else if (s->code == WKIM_EBUSY && r->reading.state == WK_READING_TRYING) {
        wk_reading_set_aside(r);
    } else if (s->code == WKIM_ETOOBIG && wk_answer_bytes_max(r)) {
        wk_answer_too_long(r);
    } else {
        wk_answer_problem(r, s->code == WKIM_EINVAL ? 400 : 503, WK_JSON_TYPE, s->error.text, NULL);
    }
    r->calls--;
    wk_req_settle(r);
}

bool wk_api_fulltext(struct wk_req *r)
{
    const bool user = wk_slice_eq(r->head.path, WK_LIT("/plugins/wk.plugin.search/usersearch"));

    /* On the manager port, the grant for plugins must not reveal payloads. */
    if (!r->thread->http->host.fulltext || r->listener->side == WK_SIDE_MANAGER ||
        (!user && !wk_slice_eq(r->head.path, WK_LIT("/plugins/wk.plugin.search/search"))))
        return false;
    struct search *s = wk_req_alloc(r, sizeof(*s));
    if (!s) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return true;
    }
    s->work = (struct wk_work){
        .thread = r->thread, .run = fulltext_run, .done = fulltext_done, .drop = fulltext_drop
    };
    s->req = r;
    s->scope = user ? WKIM_SCOPE_USER : WKIM_SCOPE_CHANNELS;
    if (wk_work_add(&r->thread->http->workers, WK_WORK_SEARCH, &s->work))
        r->calls++;
    else
        wk_answer_problem(r, 503, WK_JSON_TYPE, "too many searches are waiting, try again", NULL);
    return true;
}
