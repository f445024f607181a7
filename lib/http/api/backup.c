/* POST /cluster/backup.  The caller gives a name and no path: it writes below backup.dir only. */
#include "http/answer.h"

#include "http/decode.h"
#include "http/route.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <wkim/backup.h>

#define NAME_BYTES_MAX 100

struct backup_body {
    wkim_slice name;
};

static const struct wk_field backup_fields[] = {WK_FIELD(struct backup_body, name, STR)};
WK_BODY(backup, "backupReq", backup_fields);

static int backup_name_is_good(wkim_slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.p[i]) && (i == 0 || !memchr("._-", name.p[i], 3)))
            return 0;
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

static void backup_made(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_backup *made = wkim_reply_backup(reply);
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"bytes\":", made->bytes);
    wk_jsonbuf_member_u64(&b, "slots", made->slots);
    wk_jsonbuf_member_u64(&b, "slot_count", made->slot_count);
    wk_jsonbuf_member_cstr(&b, "dir", c->req->state);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_backup(struct wk_req *r)
{
    const char *base = wk_req_options(r)->backup_dir;
    const size_t cap = strlen(base) + NAME_BYTES_MAX + 2;
    struct backup_body b = {0};

    if (wk_decode_object(r, &wk_body_backup, &b) != WKIM_OK)
        return;
    if (!backup_name_is_good(b.name)) {
        wk_answer_error(r, "name: up to 100 letters, digits and ._- that begin with a letter or "
                           "digit; it becomes a folder in backup.dir");
        return;
    }
    r->state = wk_req_alloc(r, cap);
    if (!r->state) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    (void)snprintf(r->state, cap, "%s/%.*s", base, (int)b.name.n, (const char *)b.name.p);
    const int rc = wkim_node_backup(wk_req_node(r), r->state, wk_req_queue(r), WKIM_TAG(&r->call));

    if (wk_req_try(&r->call, backup_made, rc) != WKIM_OK)
        wk_answer_code(r, rc, wkim_last_error()->text);
}
