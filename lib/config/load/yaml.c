#include "config/load/load.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "config/load/document.h"

#define FILE_BYTES_MAX (4L << 20)

struct loader {
    wkim_config *cfg;
    const char *file;
    struct wk_problems *problems;
    const char *odd_space; /* the name of the first one, or NULL */
    size_t odd_line;
};

/* Web pages and input methods put these where a space belongs, and YAML reads them as letters. */
static const char *yaml_odd_space(const char *text)
{
    static const char *const spaces[][2] = { { "\u00a0", "a no-break space (U+00A0)" },
                                             { "\u2007", "a no-break space (U+2007)" },
                                             { "\u202f", "a no-break space (U+202F)" },
                                             { "\u200b", "a zero-width space (U+200B)" },
                                             { "\u3000", "a full-width space (U+3000)" } };

    for (size_t i = 0; i < sizeof(spaces) / sizeof(spaces[0]); i++)
        if (strncmp(text, spaces[i][0], strlen(spaces[i][0])) == 0)
            return spaces[i][1];
    return NULL;
}

/* The first such space of a line, apart from its comment and its quoted texts. */
static const char *yaml_odd_space_in(const char *line)
{
    char quote = 0, before = ' ';

    for (const char *at = line; *at; before = *at++) {
        if (quote == '"' && *at == '\\' && at[1])
            at++;
        else if (quote && *at == quote)
            quote = 0;
        else if (quote)
            continue;
        else if (*at == '#' && strchr(" \t", before))
            return NULL;
        else if (strchr("\"'", *at) && strchr(" \t[{,:'", before))
            quote = *at;
        else if (yaml_odd_space(at))
            return yaml_odd_space(at);
    }
    return NULL;
}

/* This reads lines, not tokens, because such a space often keeps the parser from finding any. */
static void yaml_find_odd_spaces(struct loader *l, FILE *f)
{
    char *text = NULL;
    size_t cap = 0, lines = 0;

    rewind(f);
    for (size_t line = 1; getline(&text, &cap, f) > 0; line++) {
        const bool is_utf16 = line == 1 && (unsigned char)*text >= 0xFE;
        const char *space = yaml_odd_space_in(text);

        if (is_utf16)
            break;
        if (space && lines++ == 0) {
            l->odd_space = space;
            l->odd_line = line;
        }
    }
    free(text);
    if (lines)
        wk_problems_add(l->problems, 0,
                        "config: %s:%zu: %s is no space in YAML: replace it with a plain one, or "
                        "quote a text that needs it%s",
                        l->file, l->odd_line, l->odd_space,
                        lines > 1 ? "; later lines have such spaces too" : "");
}

/* libyaml finds bytes that are not UTF-8 before it counts lines, so only their offset in the file
 * is known. */
static size_t yaml_line_of(FILE *f, size_t offset)
{
    size_t line = 1;
    int c;

    rewind(f);
    for (; offset > 0 && (c = getc(f)) != EOF; offset--)
        line += c == '\n';
    return line;
}

static const char *yaml_hint(const char *problem)
{
    if (strstr(problem, "cannot start any token"))
        return " (indent by blanks, not tabs; quote a text that begins with a sign)";
    if (strstr(problem, "mapping values are not allowed") || strstr(problem, "expected ':'"))
        return " (check the indentation here and above; a key needs an ASCII colon and a plain "
               "space after it)";
    return "";
}

static void yaml_syntax_error(struct loader *l, const yaml_parser_t *parser, FILE *f)
{
    const yaml_mark_t *mark = &parser->problem_mark;
    const char *text = parser->problem ? parser->problem : "not readable as YAML";

    if (parser->error == YAML_COMPOSER_ERROR && parser->context)
        text = "an anchor (&name) is defined twice";
    if (parser->error == YAML_READER_ERROR)
        wk_problems_add(l->problems, 1, "config: %s:%zu: %s (the file must be UTF-8)", l->file,
                        yaml_line_of(f, parser->problem_offset), text);
    else if (l->odd_space && l->odd_line <= mark->line + 1)
        wk_problems_add(l->problems, 1, "config: %s:%zu:%zu: %s (line %zu has %s)", l->file,
                        mark->line + 1, mark->column + 1, text, l->odd_line, l->odd_space);
    else
        wk_problems_add(l->problems, 1, "config: %s:%zu:%zu: %s%s", l->file, mark->line + 1,
                        mark->column + 1, text, yaml_hint(text));
}

/* The document loader has no limits of its own, so a first pass checks depth and size. */
static int yaml_check(struct loader *l, yaml_parser_t *parser, FILE *f)
{
    int depth = 0, nodes = 0, was_read = 0;
    yaml_event_t ev;

    while (yaml_parser_parse(parser, &ev)) {
        const yaml_event_type_t type = ev.type;
        const yaml_mark_t mark = ev.start_mark;

        yaml_event_delete(&ev);
        if (was_read && type == YAML_MAPPING_START_EVENT)
            wk_problems_add(l->problems, 1,
                            "config: %s:%zu: what follows \"---\" is not read: remove that line",
                            l->file, mark.line + 1);
        if (type == YAML_STREAM_END_EVENT || (was_read && type != YAML_DOCUMENT_START_EVENT))
            return 1;
        was_read |= type == YAML_DOCUMENT_END_EVENT;
        depth += type == YAML_MAPPING_START_EVENT || type == YAML_SEQUENCE_START_EVENT;
        depth -= type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT;
        if (depth > WK_YAML_DEPTH_MAX || ++nodes > WK_YAML_NODES_MAX) {
            wk_problems_add(l->problems, 1, "config: %s:%zu:%zu: %s", l->file, mark.line + 1,
                            mark.column + 1,
                            depth > WK_YAML_DEPTH_MAX ? "nested too deeply" : WK_YAML_TOO_LARGE);
            return 0;
        }
    }
    yaml_syntax_error(l, parser, f);
    return 0;
}

static int yaml_load(struct loader *l, yaml_parser_t *parser, FILE *f)
{
    yaml_document_t document;

    if (!yaml_parser_load(parser, &document)) {
        yaml_syntax_error(l, parser, f);
        return 0;
    }
    wk_config_document(l->cfg, &document, l->file, l->problems);
    yaml_document_delete(&document);
    return 1;
}

/* Runs one pass over the file.  0: it has reported an error. */
static int yaml_pass(struct loader *l, FILE *f,
                     int (*pass)(struct loader *l, yaml_parser_t *parser, FILE *f))
{
    yaml_parser_t parser;

    if (!yaml_parser_initialize(&parser)) {
        wk_problems_add(l->problems, 1, "config: out of memory");
        return 0;
    }
    rewind(f);
    yaml_parser_set_input_file(&parser, f);
    const int ok = pass(l, &parser, f);

    yaml_parser_delete(&parser);
    return ok;
}

static void yaml_read(struct loader *l, FILE *f, long size)
{
    if (size > 0) /* a device has no size, and may have no end */
        yaml_find_odd_spaces(l, f);
    if (yaml_pass(l, f, yaml_check))
        (void)yaml_pass(l, f, yaml_load);
}

static int yaml_supported(const char *path)
{
    const char *dot = strrchr(path, '.');
    const char *slash = strrchr(path, '/');

    return !dot || (slash && slash > dot) || strcasecmp(dot, ".yaml") == 0 ||
           strcasecmp(dot, ".yml") == 0 || strcasecmp(dot, ".json") == 0;
}

void wk_config_file(wkim_config *cfg, const char *path, int ignore_missing, struct wk_problems *p)
{
    struct loader l = {.cfg = cfg, .file = path, .problems = p};
    FILE *f;
    long size;

    if (!yaml_supported(path)) {
        wk_problems_add(p, 1, "config: unsupported file type \"%s\"", strrchr(path, '.'));
        if (strcasecmp(strrchr(path, '.'), ".toml") == 0)
            wk_problems_add(p, 1, "config: convert a file of WuKongIM 3 with: wkim-from-v3 config "
                                  "\"%s\" --out wk.yaml (docs/operations/from-wukongim3.md)",
                            path);
        return;
    }
    f = fopen(path, "rbe");
    if (!f) {
        if (errno != ENOENT || !ignore_missing)
            wk_problems_add(p, 1, "config: cannot read \"%s\": %s%s", path, strerror(errno),
                            errno == ENOENT ? " (use --ignoreMissingConfig to start without it)"
                                            : "");
        return;
    }
    if (fseek(f, 0, SEEK_END) != 0 || (size = ftell(f)) < 0 || fseek(f, 0, SEEK_SET) != 0)
        wk_problems_add(p, 1, "config: cannot read \"%s\": not a regular file", path);
    else if (size > FILE_BYTES_MAX)
        wk_problems_add(p, 1, "config: \"%s\" is larger than %ld bytes", path, FILE_BYTES_MAX);
    else
        yaml_read(&l, f, size);
    (void)fclose(f);
}
