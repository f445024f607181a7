/* In a bucket with versions, DELETE only hides an object behind a delete marker, and its bytes can
 * still be downloaded.  So the versions are listed and deleted one by one.  If the bucket refuses
 * that, the deletion fails, stays due, and is in the verdict.  The object is hidden meanwhile.
 *
 * A page of a listing may be empty although more follows, because a store scans only so many
 * entries for one request.  Only IsTruncated says where a listing ends. */
#include "node/files/objects.h"

#include "base/cursor.h"
#include "node/files/bucket.h"
#include "node/files/owner.h"
#include "node/files/signing.h"

/* These references must not pull libcurl into a program that has no service. */
#pragma weak wk_s3_client_new
#pragma weak wk_s3_client_stop_with
#pragma weak wk_s3_client_free
#pragma weak wk_s3_client_has
#pragma weak wk_s3_client_get
#pragma weak wk_s3_client_put_text
#pragma weak wk_s3_client_delete
#pragma weak wk_s3_client_versions
#pragma weak wk_s3_client_list

enum method { HAS, GET, PUT, DELETE, LIST };

struct request {
    enum method method;
    wkim_slice name, version, text;
    struct wk_buf *body;
    const struct wk_sigv4_listing *listing;
    struct wk_s3_page *page;
};

static bool objects_have_versions(const struct wk_file_objects *o)
{
    const enum wk_s3_versions sign = wk_file_ownership(o->task->node).versions;

    return sign == WK_S3_VERSIONS_NAMED || sign == WK_S3_VERSIONS_HIDDEN;
}

static int objects_open(struct wk_file_objects *o, wkim_error *err)
{
    if (o->client)
        return WKIM_OK;
    if (!wk_s3_client_new)
        return wk_fail(err, WKIM_ECONFIG,
                       "a bucket needs the HTTP client, which this program lacks: link wkim "
                       "instead of wkim-node");
    const int rc = wk_s3_client_new(&o->client, o->task->node, err);

    if (rc == WKIM_OK)
        wk_s3_client_stop_with(o->client, &o->task->stop);
    else
        wk_objects_close(o);
    return rc;
}

void wk_objects_close(struct wk_file_objects *o)
{
    if (o->client)
        wk_s3_client_free(o->client);
    o->client = NULL;
}

static void objects_sign(struct wk_file_signing *s, const struct request *r)
{
    s->s3.conditional = false;
    switch (r->method) {
    case HAS:
    case GET: wk_sigv4_get(&s->url, &s->s3, r->name, WK_LIT("")); break;
    case PUT: wk_sigv4_put(&s->url, &s->s3, r->name, r->text.n, WK_LIT("text/plain")); break;
    case DELETE: wk_sigv4_delete(&s->url, &s->s3, r->name, r->version); break;
    case LIST: wk_sigv4_list(&s->url, &s->s3, r->listing); break;
    }
    wk_buf_u8(&s->url, 0);
}

static int objects_send(struct wk_s3_client *b, const char *url, const struct request *r,
                        wkim_error *err)
{
    switch (r->method) {
    case HAS: return wk_s3_client_has(b, url, err);
    case GET: return wk_s3_client_get(b, url, r->body, err);
    case PUT: return wk_s3_client_put_text(b, url, r->text, err);
    case DELETE: return wk_s3_client_delete(b, url, err);
    case LIST: return wk_s3_client_list(b, url, r->listing->of_versions, r->page, err);
    }
    return WKIM_EINVAL;
}

static int objects_ask(struct wk_file_objects *o, const struct request *r, wkim_error *err)
{
    struct wk_file_signing s;
    int rc = o->task->stop ? WKIM_ESTOPPED : objects_open(o, err);

    if (rc != WKIM_OK)
        return rc;
    rc = WKIM_ENOMEM;
    if (wk_file_signing_init(&s, o->task->node))
        objects_sign(&s, r);
    if (s.url.n && !s.url.oom)
        rc = objects_send(o->client, (const char *)s.url.p, r, err);
    if (wk_s3_client_versions(o->client) != WK_S3_VERSIONS_UNSEEN)
        wk_file_owner_note_versions(o->task->node, wk_s3_client_versions(o->client));
    wk_file_signing_fini(&s);
    return rc;
}

/* ---- listings -------------------------------------------------------------------------------- */

/* What happens to the entries of a listing. */
enum purpose { FIND_FILE, DELETE_FILES, DELETE_OLD_VERSIONS };

/* Returns how many entries served the purpose, or an error. */
static int objects_take_page(struct wk_file_objects *o, const struct wk_s3_page *page,
                             wkim_slice prefix, enum purpose purpose, wkim_error *err)
{
    int taken = 0;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&page->entries)); wk_cursor_left(&c);) {
        struct request r = { .method = DELETE, .name = wk_cursor_str(&c) };

        r.version = wk_cursor_str(&c);
        const bool is_latest = wk_cursor_u8(&c);
        const bool is_file = im_is_file_id(r.name) && memcmp(r.name.p, prefix.p, prefix.n) == 0;
        const bool is_old = wk_slice_eq(r.name, prefix) && r.version.n && !is_latest;

        if ((purpose == DELETE_OLD_VERSIONS ? !is_old : !is_file) ||
            im_file_is_among(r.name, o->spared))
            continue;
        const int rc = purpose == FIND_FILE ? WKIM_OK : objects_ask(o, &r, err);

        if (rc != WKIM_OK)
            return rc;
        taken++;
    }
    return taken;
}

static void objects_free_page(struct wk_s3_page *page)
{
    wk_buf_fini(&page->entries);
    wk_buf_fini(&page->next_key);
    wk_buf_fini(&page->next_version);
}

static bool objects_are_equal(const struct wk_buf *a, const struct wk_buf *b)
{
    return wk_slice_eq(wk_buf_slice(a), wk_buf_slice(b));
}

static void objects_exchange(struct wk_buf *a, struct wk_buf *b)
{
    const struct wk_buf kept = *a;

    *a = *b;
    *b = kept;
}

/* A page on which something was deleted is listed again.  That proves the deletions, and needs no
 * marker that names a deleted version.  Returns 1 if FIND_FILE has found one, 0, or an error. */
static int objects_walk(struct wk_file_objects *o, wkim_slice prefix, bool of_versions,
                        enum purpose purpose, wkim_error *err)
{
    struct wk_s3_page page = { 0 }, last = { 0 };
    int rc = WKIM_OK;

    for (bool goes_on = true; rc == WKIM_OK && goes_on;) {
        const struct wk_sigv4_listing listing = { .prefix = prefix,
                                                  .of_versions = of_versions,
                                                  .after = wk_buf_slice(&last.next_key),
                                                  .after_version =
                                                      wk_buf_slice(&last.next_version) };

        rc = objects_ask(o, &(struct request){ LIST, .listing = &listing, .page = &page }, err);
        if (rc == WKIM_OK && last.entries.n && objects_are_equal(&page.entries, &last.entries))
            rc = wk_fail(err, WKIM_EIO, "the bucket still lists what it has called deleted");
        const int taken = rc == WKIM_OK ? objects_take_page(o, &page, prefix, purpose, err) : rc;
        const bool is_stuck = objects_are_equal(&page.next_key, &last.next_key) &&
                              objects_are_equal(&page.next_version, &last.next_version);

        goes_on = taken || page.is_truncated;
        if (taken < 0) {
            rc = taken;
        } else if (taken) {
            rc = purpose == FIND_FILE;
            objects_exchange(&page.entries, &last.entries);
        } else if (goes_on && (!page.next_key.n || is_stuck)) {
            rc = wk_fail(err, WKIM_EIO, "the bucket does not say where its listing goes on");
        } else {
            wk_buf_clear(&last.entries);
            objects_exchange(&page.next_key, &last.next_key);
            objects_exchange(&page.next_version, &last.next_version);
        }
    }
    objects_free_page(&page);
    objects_free_page(&last);
    return rc;
}

/* A store without versions need not be able to list them. */
static int objects_delete_versions(struct wk_file_objects *o, wkim_slice prefix, wkim_error *err)
{
    wkim_error cause = { 0 };
    const int rc = objects_walk(o, prefix, true, DELETE_FILES, &cause);

    if (rc == WKIM_OK || (rc == WKIM_EUNSUPPORTED && !objects_have_versions(o)))
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "old versions stay: %.120s",
                   *cause.text ? cause.text : wkim_strerror(rc));
}

/* ---- files ----------------------------------------------------------------------------------- */

/* Each DELETE of a hidden object would add a marker, and a failed deletion is repeated for good. */
int wk_objects_delete(struct wk_file_objects *o, wkim_slice id, wkim_error *err)
{
    int rc =
        objects_have_versions(o) ? objects_ask(o, &(struct request){ HAS, .name = id }, err) : 1;

    if (rc == 1)
        rc = objects_ask(o, &(struct request){ DELETE, .name = id }, err);
    return rc == WKIM_OK && objects_have_versions(o) ? objects_delete_versions(o, id, err) : rc;
}

/* Older avatars and files have no record, so only a listing finds them. */
int wk_objects_erase(struct wk_file_objects *o, wkim_slice prefix, wkim_error *err)
{
    const int rc = objects_walk(o, prefix, false, DELETE_FILES, err);

    return rc == WKIM_OK ? objects_delete_versions(o, prefix, err) : rc;
}

int wk_objects_has(struct wk_file_objects *o, wkim_slice id, wkim_error *err)
{
    return objects_ask(o, &(struct request){ HAS, .name = id }, err);
}

bool wk_objects_are_reachable(void)
{
    return wk_s3_client_new != NULL;
}

int wk_objects_have_file(struct wk_file_objects *o, wkim_error *err)
{
    return objects_walk(o, WK_LIT(""), false, FIND_FILE, err);
}

int wk_objects_get(struct wk_file_objects *o, const char *name, struct wk_buf *out, wkim_error *err)
{
    return objects_ask(o, &(struct request){ GET, .name = wk_str(name), .body = out }, err);
}

int wk_objects_replace(struct wk_file_objects *o, const char *name, wkim_slice text,
                       wkim_error *err)
{
    const int rc =
        objects_ask(o, &(struct request){ PUT, .name = wk_str(name), .text = text }, err);

    if (rc == WKIM_OK && objects_have_versions(o))
        (void)objects_walk(o, wk_str(name), true, DELETE_OLD_VERSIONS, &(wkim_error){ 0 });
    return rc;
}
