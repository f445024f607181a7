/* Reads the texts of a route's row once.  A mistake in the table breaks an assertion at the route's
 * first request, which test/api/test_validation.py makes for every route. */
#include "http/validate/rules.h"

#include "base/error.h"
#include "base/slice.h"
#include "http/route_doc.h"
#include "http/text.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

/* The macro expands to one summand of a sum. */
#define WK_ROUTE(...) +1 /* NOLINT(bugprone-macro-parentheses) */
enum {
    ROUTES = 0
#include "http/routes.def"
};
#undef WK_ROUTE

static const struct their_route {
    const char *method, *path;
    struct {
        const char *term, *text;
    } needs[5];
} their_routes[] = {
#define WK_THEIR_ROUTE(method_, path_, ...) { .method = (method_), .path = (path_), __VA_ARGS__ },
#define WK_THEIR_FIELD(...)
#include "http/validate/dialect.def"
};

static bool rules_lists(const char *list, const char *name)
{
    const size_t n = strlen(name);

    for (const char *at = list; (at = strstr(at, name)); at += n) {
        if (at[-1] == ' ' && at[n] == ' ')
            return true;
    }
    return false;
}

static enum wk_trait rules_trait(const struct wk_field *f)
{
    const bool is_number = f->kind == WK_FIELD_I64 || f->kind == WK_FIELD_U8;

    if (rules_lists(" uid uids login_uid from_uid sender_uid subscribers member ", f->name))
        return WK_TRAIT_USER;
    if (strcmp(f->name, "channel_id") == 0)
        return WK_TRAIT_CHANNEL;
    if (f->kind == WK_FIELD_I64 && strcmp(f->name, "device_flag") == 0)
        return WK_TRAIT_DEVICE;
    if (is_number && rules_lists(" all allow_stranger async ban dedup device_level disband exact "
                                 "files force include_private intranet is_stream large no_persist "
                                 "only_unread order_by_last pre pull_mode purge red_dot reset "
                                 "reveal send_ban sync_once temp_subscriber wait ",
                                 f->name))
        return WK_TRAIT_FLAG;
    return WK_TRAIT_NONE;
}

/* Cuts off what stands before the next separator, and that separator. */
static wkim_slice rules_cut(wkim_slice *rest, char separator)
{
    wkim_slice first = *rest;

    if (!wk_text_split(*rest, separator, &first, rest))
        rest->n = 0;
    return first;
}

static const struct wk_field *rules_field(const struct wk_shape *shape, wkim_slice name)
{
    for (size_t i = 0; i < shape->n; i++) {
        if (wk_text_equal(name, shape->fields[i].name))
            return &shape->fields[i];
    }
    return NULL;
}

static void rules_shape(struct wk_shape *shape, const struct wk_field *fields, size_t n)
{
    WK_ASSERT(n <= WK_SHAPE_FIELDS_MAX);
    shape->fields = fields;
    shape->n = n;
    for (size_t i = 0; i < n; i++)
        shape->of[i].trait = rules_trait(&fields[i]);
}

/* A body's `uid` names who acts if the route has `enforce`, or if clients may call it. */
static bool rules_acts_as_uid(const struct wk_route *route, const struct wk_shape *body)
{
    for (size_t i = 0; i < wk_routes_count; i++) {
        if (wk_routes[i].side == WK_SIDE_CLIENT && wk_routes[i].body == route->body)
            return true;
    }
    return rules_field(body, WK_LIT("enforce"));
}

static void rules_read_body(struct wk_rules *rules, const struct wk_route *route)
{
    struct wk_shape *body = &rules->body, *inner = rules->inner;

    rules_shape(body, route->body->fields, route->body->n);
    for (size_t i = 0; i < body->n; i++) {
        if (!body->fields[i].sub)
            continue;
        WK_ASSERT(inner < rules->inner + WK_RULES_INNER_MAX);
        rules_shape(inner, body->fields[i].sub, body->fields[i].sub_count);
        body->of[i].inner = inner++;
    }
    body->login_uid = wk_shape_bit(body, rules_field(body, WK_LIT("login_uid")));
    if (rules_acts_as_uid(route, body))
        body->uid = wk_shape_bit(body, rules_field(body, WK_LIT("uid")));
}

static enum wk_field_kind rules_kind_of_example(wkim_slice name, wkim_slice example)
{
    uint64_t number;

    if (wk_text_equal(example, "true") || wk_text_equal(example, "false"))
        return WK_FIELD_BOOL;
    if (wk_text_equal(name, "channel_type"))
        return WK_FIELD_U8;
    return wk_text_u64(example, &number) ? WK_FIELD_I64 : WK_FIELD_STR;
}

static bool rules_is_in_path(const char *path, wkim_slice name)
{
    for (wkim_slice rest = wk_str(path); rest.n;) {
        const wkim_slice part = rules_cut(&rest, '/');

        if (part.n && part.p[0] == ':' && wk_slice_eq(wk_slice(part.p + 1, part.n - 1), name))
            return true;
    }
    return false;
}

static void rules_read_query(struct wk_rules *rules, const struct wk_route_doc *doc)
{
    const char *const lists[] = { doc->query, doc->more };
    char *names = rules->parameter_names;
    uint32_t counts = 0; /* A name of a flag can be a count in a query, as `wait` is. */
    size_t n = 0;

    for (size_t i = 0; i < WK_COUNT(lists); i++) {
        for (wkim_slice rest = wk_text_slice(lists[i]), name, example; rest.n;) {
            wk_text_next_parameter(&rest, &name, &example);
            if (rules_is_in_path(doc->path, name))
                continue;
            WK_ASSERT(n < WK_SHAPE_FIELDS_MAX &&
                      names + name.n < rules->parameter_names + sizeof(rules->parameter_names));
            counts |= (uint32_t)(wk_text_query_u64(example) > 1) << n;
            rules->parameters[n++] =
                (struct wk_field){ .name = memcpy(names, name.p, name.n),
                                   .kind = rules_kind_of_example(name, example) };
            names += name.n + 1;
        }
    }
    struct wk_shape *query = &rules->query;

    rules_shape(query, rules->parameters, n);
    for (size_t i = 0; i < n; i++) {
        if (counts >> i & 1 && query->of[i].trait == WK_TRAIT_FLAG)
            query->of[i].trait = WK_TRAIT_NONE;
    }
    query->login_uid = wk_shape_bit(query, rules_field(query, WK_LIT("login_uid")));
}

/* The bits of "a|b". */
static uint32_t rules_bits(const struct wk_shape *shape, wkim_slice names)
{
    uint32_t bits = 0;

    while (names.n) {
        const uint32_t bit = wk_shape_bit(shape, rules_field(shape, rules_cut(&names, '|')));

        WK_ASSERT(bit);
        /* Where a body has both, uid is another name for login_uid. */
        bits |= bit == shape->login_uid ? bit | shape->uid : bit;
    }
    return bits;
}

static void rules_add_need(struct wk_rules *rules, wkim_slice term, const char *their_text)
{
    struct wk_shape *shape = rules->body.n ? &rules->body : &rules->query;
    struct wk_need need = { .their_text = their_text, .may_be_empty = wk_text_ends(term, "=") };
    wkim_slice left;

    term.n -= need.may_be_empty;
    if (wk_text_split(term, '.', &left, &term)) {
        const struct wk_field *parent = rules_field(shape, left);

        WK_ASSERT(parent && parent->sub);
        shape = &rules->inner[shape->of[parent - shape->fields].inner - rules->inner];
    }
    if (wk_text_split(term, ':', &left, &term))
        need.when = rules_bits(shape, left);
    need.any = rules_bits(shape, term);
    struct wk_needs *needs = their_text ? &shape->theirs : &shape->ours;

    WK_ASSERT(needs->n < WK_SHAPE_NEEDS_MAX);
    needs->of[needs->n++] = need;
}

static void rules_read_doc(struct wk_rules *rules, const struct wk_route_doc *doc)
{
    rules->is_opaque = doc->opaque;
    rules->has_loose_names = doc->loose_names;
    rules_read_query(rules, doc);
    for (wkim_slice rest = wk_text_slice(doc->required); rest.n;)
        rules_add_need(rules, rules_cut(&rest, ' '), NULL);
    for (wkim_slice rest = wk_text_slice(doc->words); rest.n;) {
        wkim_slice words = rules_cut(&rest, ' ');
        const struct wk_field *f = rules_field(&rules->body, rules_cut(&words, '='));

        WK_ASSERT(f);
        rules->body.of[f - rules->body.fields].words = (const char *)words.p;
    }
}

static void rules_read_dialect(struct wk_rules *rules, const struct wk_route *route)
{
    for (size_t i = 0; i < WK_COUNT(their_routes); i++) {
        const struct their_route *their = &their_routes[i];

        if (strcmp(their->path, route->path) != 0 || strcmp(their->method, route->method) != 0)
            continue;
        rules->is_theirs = true;
        for (size_t k = 0; k < WK_COUNT(their->needs) && their->needs[k].term; k++)
            rules_add_need(rules, wk_str(their->needs[k].term), their->needs[k].text);
    }
}

const struct wk_rules *wk_rules_of(const struct wk_route *route)
{
    /* Only the pages of routes that are called take memory. */
    static struct wk_rules all[ROUTES];
    static _Atomic bool is_made[ROUTES];
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    const ptrdiff_t i = route - wk_routes;

    if (atomic_load_explicit(&is_made[i], memory_order_acquire))
        return &all[i];
    pthread_mutex_lock(&lock);
    if (!atomic_load(&is_made[i])) {
        const struct wk_route_doc *doc = wk_route_doc_of(route);

        rules_read_body(&all[i], route);
        if (doc)
            rules_read_doc(&all[i], doc);
        rules_read_dialect(&all[i], route);
        atomic_store(&is_made[i], true);
    }
    pthread_mutex_unlock(&lock);
    return &all[i];
}
