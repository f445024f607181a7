/* Turns a YAML document into keys and values.  libyaml has resolved the aliases, so the nodes form
 * a graph that may repeat itself or have cycles; depth and total work are bounded. */
#include "config/load/document.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "config/config.h"
#include "config/protect.h"
#include "config/secrets.h"
#include "config/spelling.h"

#define PATH_BYTES_MAX 256
#define MERGED_MAX 64
#define NODE_COST 512 /* a node costs this plus the bytes of its text */
#define COST_MAX ((size_t)WK_YAML_NODES_MAX * NODE_COST)

struct walk {
    yaml_document_t *document;
    wkim_config *cfg;
    const char *file;
    struct wk_problems *problems;
    size_t cost;
    bool failed;
    char path[PATH_BYTES_MAX]; /* "a.b.c" of the current key */
    char where[PATH_BYTES_MAX + 32];
    size_t lines[WK_CONFIG_KEYS]; /* where each key was last given; 0: not yet */
};

/* A mapping, then those merged into it with "<<".  The first that has a key decides its value. */
struct merged {
    const yaml_node_t *maps[MERGED_MAX];
    size_t n;
};

static void document_fail(struct walk *w, const yaml_node_t *node, const char *text)
{
    if (!w->failed)
        wk_problems_add(w->problems, 1, "config: %s:%zu:%zu: %s", w->file,
                        node->start_mark.line + 1, node->start_mark.column + 1, text);
    w->failed = true;
}

/* "" for a list or a mapping. */
static const char *document_text(const yaml_node_t *node)
{
    return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

static bool document_is_word(const yaml_node_t *node, const char *word)
{
    return node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           strcasecmp(document_text(node), word) == 0;
}

static bool document_is_null(const yaml_node_t *node)
{
    return document_is_word(node, "") || document_is_word(node, "~") ||
           document_is_word(node, "null");
}

/* In a list of origins, null is the origin of a page from a file. */
static bool document_is_null_origin(int key, const yaml_node_t *node)
{
    return strcmp(wk_config_keys[key].extra, "origin") == 0 && document_is_word(node, "null");
}

static const yaml_node_t *document_visit(struct walk *w, int index)
{
    const yaml_node_t *node = yaml_document_get_node(w->document, index);
    const size_t n = strlen(document_text(node));

    w->cost += NODE_COST + n;
    if (w->cost > COST_MAX)
        document_fail(w, node, WK_YAML_TOO_LARGE);
    if (node->type == YAML_SCALAR_NODE && n != node->data.scalar.length)
        document_fail(w, node, "a NUL byte is not allowed");
    return node;
}

static const char *document_where(struct walk *w, const yaml_node_t *node)
{
    (void)snprintf(w->where, sizeof(w->where), "%s:%zu", w->file, node->start_mark.line + 1);
    return w->where;
}

static void document_put(struct walk *w, const yaml_node_t *node, bool add)
{
    wk_config_put(w->cfg, w->path, document_text(node), add, WKIM_SOURCE_FILE,
                  document_where(w, node), w->problems);
}

static void document_refuse(struct walk *w, const yaml_node_t *node, const char *reason)
{
    wk_config_refuse(w->path, reason, document_where(w, node), w->problems);
}

static void document_read_list(struct walk *w, const yaml_node_t *list)
{
    const int key = wk_config_find(w->path, NULL);
    size_t bytes = 0;

    if (key < 0 || wk_config_keys[key].kind == WK_CONFIG_LIST)
        document_put(w, list, false); /* reports the unknown key, or empties the list */
    for (const yaml_node_item_t *at = list->data.sequence.items.start;
         key >= 0 && at < list->data.sequence.items.top && !w->failed; at++) {
        const yaml_node_t *item = document_visit(w, *at);

        bytes += 16 + strlen(document_text(item));
        w->cost += bytes / 32; /* adding an item copies the list */
        if (item->type != YAML_SCALAR_NODE)
            document_refuse(w, item, "items of a list must be plain values");
        else if (!document_is_null(item) || document_is_null_origin(key, item))
            document_put(w, item, true);
    }
}

static void document_note_repeat(struct walk *w, const yaml_node_t *name)
{
    const size_t line = name->start_mark.line + 1;
    int alias;
    const int key = wk_config_find(w->path, &alias);

    if (key < 0 || alias)
        return;
    if (w->lines[key])
        wk_problems_add(w->problems, 0, "config: %s: already given at line %zu [%s:%zu]",
                        wk_config_keys[key].name, w->lines[key], w->file, line);
    w->lines[key] = line;
}

/* A list without brackets reaches to the next key, over any comments, so its last item ends it. */
static void document_note_place(struct walk *w, const yaml_node_t *name, const yaml_node_t *value)
{
    const int key = w->problems->places ? wk_config_find(w->path, NULL) : -1;

    if (key < 0)
        return;
    if (value->type == YAML_SEQUENCE_NODE &&
        value->data.sequence.style == YAML_BLOCK_SEQUENCE_STYLE)
        value = yaml_document_get_node(w->document, value->data.sequence.items.top[-1]);
    w->problems->places[key] = (struct wk_config_place){
        .name = { name->start_mark.line, name->start_mark.column },
        .name_end = { name->end_mark.line, name->end_mark.column },
        .value_end = { value->end_mark.line, value->end_mark.column },
        .found = true,
    };
}

static void document_merge(struct walk *w, struct merged *m, const yaml_node_t *map)
{
    if (map->type != YAML_MAPPING_NODE || m->n == MERGED_MAX) {
        document_fail(w, map, "\"<<\" takes up to 63 mappings, none of which may merge itself");
        return;
    }
    m->maps[m->n++] = map;
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start;
         pair < map->data.mapping.pairs.top && !w->failed; pair++) {
        if (!document_is_word(document_visit(w, pair->key), "<<"))
            continue;
        const yaml_node_t *value = document_visit(w, pair->value);

        if (value->type != YAML_SEQUENCE_NODE) {
            document_merge(w, m, value);
            continue;
        }
        for (const yaml_node_item_t *at = value->data.sequence.items.start;
             at < value->data.sequence.items.top && !w->failed; at++)
            document_merge(w, m, document_visit(w, *at));
    }
}

/* Whether one of the first n mappings has the key. */
static bool document_overrides(struct walk *w, const struct merged *m, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++) {
        for (const yaml_node_pair_t *pair = m->maps[i]->data.mapping.pairs.start;
             pair < m->maps[i]->data.mapping.pairs.top && !w->failed; pair++) {
            if (strcasecmp(document_text(document_visit(w, pair->key)), name) == 0)
                return true;
        }
    }
    return false;
}

/* YAML reads some unfilled secrets as no text at all: nothing, #{X}, {x} and []. */
static void document_note_secret(struct walk *w, const yaml_node_t *name, const yaml_node_t *value)
{
    const int key = wk_config_find(w->path, NULL);

    if (key < 0 || !wk_config_holds_secret(key))
        return;
    if (value->type == YAML_SEQUENCE_NODE && wk_config_keys[key].kind == WK_CONFIG_LIST)
        return;
    if (!*document_text(value) || document_is_null(value))
        wk_config_put_blank(w->cfg, w->path, WKIM_SOURCE_FILE, document_where(w, name),
                            w->problems);
    else if (value->tag && value->tag[0] == '!')
        wk_problems_add(w->problems, 0,
                        "config: %s: the tag (!...) has no effect, so the text after it is the "
                        "secret: set the secret itself, in quotes [%s]",
                        wk_config_keys[key].name, document_where(w, name));
}

/* Whether the value asks for nothing, as that of a section whose keys are all commented out. */
static bool document_is_nothing(const struct walk *w, const yaml_node_t *value)
{
    const bool is_empty = value->type == YAML_SEQUENCE_NODE
                              ? value->data.sequence.items.start == value->data.sequence.items.top
                              : !*document_text(value);

    return document_is_null(value) || (is_empty && wk_spelling_first_of_section(w->path));
}

/* Null, {} and [] leave a key unset.  An empty text does too, but the rules can see it. */
static void document_note_no_value(struct walk *w, const yaml_node_t *name,
                                   const yaml_node_t *value)
{
    const int key = wk_config_find(w->path, NULL);
    const bool has_text = value->type == YAML_SCALAR_NODE && !document_is_null(value);

    if (key >= 0 && !has_text && wk_protection_needs_value(key))
        wk_config_put(w->cfg, w->path, "", false, WKIM_SOURCE_FILE, document_where(w, name),
                      w->problems);
}

static void document_read_map(struct walk *w, const yaml_node_t *map, int depth);

static void document_read_pair(struct walk *w, const yaml_node_t *name, const yaml_node_t *value,
                               int depth)
{
    const size_t base = strlen(w->path), room = sizeof(w->path) - base;

    if (name->type != YAML_SCALAR_NODE && wk_config_find(w->path, NULL) >= 0) {
        document_refuse(w, name, "one value is expected (is this an unfilled {{ template }}?)");
    } else if (name->type != YAML_SCALAR_NODE) {
        document_fail(w, name, "a key must be a plain word");
    } else if (!*document_text(name) ||
               (size_t)snprintf(w->path + base, room, "%s%s", base ? "." : "",
                                document_text(name)) >= room) {
        document_fail(w, name, "key empty or too long");
    } else if (value->type == YAML_MAPPING_NODE) {
        document_read_map(w, value, depth + 1);
    } else if (!document_is_nothing(w, value)) {
        document_note_repeat(w, name);
        document_note_place(w, name, value);
        if (value->type == YAML_SEQUENCE_NODE)
            document_read_list(w, value);
        else
            document_put(w, value, false);
    }
    if (w->path[base]) {
        document_note_no_value(w, name, value);
        document_note_secret(w, name, value);
    }
    w->path[base] = '\0';
}

static void document_read_map(struct walk *w, const yaml_node_t *map, int depth)
{
    struct merged m = { .n = 0 };

    if (depth > WK_YAML_DEPTH_MAX)
        document_fail(w, map, "nested too deeply");
    document_merge(w, &m, map);
    for (size_t i = 0; i < m.n; i++) {
        for (const yaml_node_pair_t *pair = m.maps[i]->data.mapping.pairs.start;
             pair < m.maps[i]->data.mapping.pairs.top && !w->failed; pair++) {
            const yaml_node_t *name = yaml_document_get_node(w->document, pair->key);

            if (!document_is_word(name, "<<") && !document_overrides(w, &m, i, document_text(name)))
                document_read_pair(w, name, document_visit(w, pair->value), depth);
        }
    }
}

void wk_config_document(wkim_config *cfg, yaml_document_t *document, const char *file,
                        struct wk_problems *p)
{
    struct walk w = { .document = document, .cfg = cfg, .file = file, .problems = p };
    const yaml_node_t *root = yaml_document_get_root_node(document);

    if (root && root->type == YAML_MAPPING_NODE)
        document_read_map(&w, root, 1);
    else if (root && !document_is_null(root))
        document_fail(&w, root, "the file must hold \"key: value\" lines");
}
