/* Runs the library's codecs for layouts.py, which compares the results with the recorded ones.
 *
 *   probe fields    prints a line for each layout: its name, and KIND:NAME for each field
 *   probe samples   reads lines of a layout's name and FIELD=N for each field that is to be set
 *
 * A field's value follows from N alone, so these rules must never change.  The answer to a sample
 * has its bytes, the length of their shortest prefix that decodes, and the fields that do not come
 * back from the decoder. */
#include <stdio.h>
#include <stdlib.h>
#include "probe.h"

enum { LAYOUTS_MAX = 1024, FIELDS_MAX = 8192, N_MAX = 128 };
static struct layout layouts[LAYOUTS_MAX];
static struct field all_fields[FIELDS_MAX];
static size_t n_layouts, n_all_fields;

static _Noreturn void fail(const char *problem, const char *name)
{
    (void)fprintf(stderr, "test/layouts/probe.c: %s: %s\n", problem, name);
    exit(1);
}

static void *copy_of(const void *from, size_t size)
{
    void *copy = calloc(1, size);

    if (!copy)
        fail("no memory", "copy");
    return from ? memcpy(copy, from, size) : copy;
}

void probe_add(struct layout layout)
{
    if (n_layouts == LAYOUTS_MAX)
        fail("too many layouts", layout.name);
    layout.base = copy_of(layout.base, layout.size);
    layout.fields = all_fields + n_all_fields;
    layouts[n_layouts++] = layout;
}

void probe_add_field(struct field field)
{
    if (n_all_fields == FIELDS_MAX)
        fail("too many fields", field.names);
    all_fields[n_all_fields++] = field;
    layouts[n_layouts - 1].n_fields++;
}

static const struct layout *layout_named(const char *prefix, const char *name)
{
    const size_t skip = strlen(prefix);

    for (const struct layout *l = layouts; l < layouts + n_layouts; l++) {
        if (strncmp(l->name, prefix, skip) == 0 && strcmp(l->name + skip, name) == 0)
            return l;
    }
    fail("no layout has this name, and TYPE_OF in probe.h does not know such a kind", name);
}

static bool is_kind(const struct field *f, const char *kind)
{
    return strcmp(f->kind, kind) == 0;
}

/* ---- values ---------------------------------------------------------------------------------- */

static wkim_slice text_of(unsigned n)
{
    static char texts[N_MAX][8];

    (void)snprintf(texts[n], sizeof(texts[n]), "t%u", n);
    return wk_str(texts[n]);
}

/* A wide number has several different bytes, which shows their order and a varint's length. */
static void set_number(void *to, const struct field *f, unsigned n)
{
    const uint64_t given = (uint64_t)f->value;

    if (f->size == sizeof(uint8_t))
        *(uint8_t *)to = (uint8_t)(given ? given : n);
    else if (f->size == sizeof(uint16_t))
        *(uint16_t *)to = (uint16_t)(given ? given : 0x0100 + n);
    else if (f->size == sizeof(uint32_t))
        *(uint32_t *)to = (uint32_t)(given ? given : 0x01020300 + n);
    else
        *(uint64_t *)to = given ? given : 0x010203040500U + n;
}

static struct im_list list_of(bool strings, unsigned n)
{
    static wkim_slice texts[N_MAX][2];
    static uint64_t numbers[N_MAX][2];

    texts[n][0] = text_of(n);
    texts[n][1] = text_of(0);
    numbers[n][0] = n;
    numbers[n][1] = UINT64_MAX;
    return (struct im_list){ .n = 2, .array = strings ? (void *)texts[n] : (void *)numbers[n] };
}

static void set_plain(void *row, const struct field *f, unsigned n)
{
    void *to = (char *)row + f->offset;
    const wkim_slice text = text_of(n);

    switch (f->type) {
    case FLAG: *(bool *)to = true; break;
    case NUMBER: set_number(to, f, n); break;
    case SLICE: *(wkim_slice *)to = text; break;
    case BUFFER: *(struct wk_buf *)to = (struct wk_buf){ (uint8_t *)text.p, text.n, 0, 0 }; break;
    case BYTES: memset(to, (int)n, f->size); break;
    case CHARS: memcpy(to, text.p, text.n + 1); break;
    case KEY: *(struct wk_channel_key *)to = (struct wk_channel_key){ 2, text }; break;
    case LIST: *(struct im_list *)to = list_of(is_kind(f, "strs"), n); break;
    case VIEWER: *(struct im_viewer *)to = (struct im_viewer){ text, n }; break;
    case NESTED: fail("layouts are nested more than once", f->names);
    }
}

/* The kind `profile` holds the layout im_profile.  That may gain tags, which stay empty. */
static void set(void *row, const struct field *f, unsigned n)
{
    if (f->type != NESTED) {
        set_plain(row, f, n);
        return;
    }
    const struct layout *inner = layout_named("im_", f->kind);
    for (size_t i = 0; i < inner->n_fields; i++) {
        if (strncmp(inner->fields[i].kind, "tag", strlen("tag")) != 0)
            set_plain((char *)row + f->offset, &inner->fields[i], ++n % N_MAX);
    }
}

/* Appends bytes that are equal for two structs exactly if the field is. */
static void show(struct wk_buf *out, const void *row, const struct field *f)
{
    const void *at = (const char *)row + f->offset;

    switch (f->type) {
    case SLICE: wk_buf_str(out, *(const wkim_slice *)at); break;
    case BUFFER: wk_buf_str(out, wk_buf_slice(at)); break;
    case KEY: im_field_put_key(out, *(const struct wk_channel_key *)at); break;
    case LIST: im_list_encode(out, at, is_kind(f, "strs")); break;
    case VIEWER: im_viewer_encode(out, *(const struct im_viewer *)at); break;
    case NESTED: layout_named("im_", f->kind)->encode(out, at); break;
    default: wk_buf_bytes(out, at, f->size); break;
    }
}

static bool same(const void *a, const void *b, const struct field *f)
{
    struct wk_buf first = WK_BUF_INIT, second = WK_BUF_INIT;

    show(&first, a, f);
    show(&second, b, f);
    const bool equal = wk_slice_eq(wk_buf_slice(&first), wk_buf_slice(&second));
    wk_buf_fini(&first);
    wk_buf_fini(&second);
    return equal;
}

/* ---- samples --------------------------------------------------------------------------------- */

/* Whether the bytes decode.  With a sample, prints the fields that differ from it. */
static bool read_back(const struct layout *l, wkim_slice bytes, const void *sample)
{
    char *decoded = copy_of(NULL, l->size);
    const bool decodes = l->decode(decoded, bytes);

    for (const struct field *f = l->fields; f < l->fields + l->n_fields; f++) {
        if (decodes && sample && !same(sample, decoded, f))
            printf(" %.*s", (int)strcspn(f->names, ", "), f->names);
        if (f->type == BUFFER)
            wk_buf_fini((void *)(decoded + f->offset));
    }
    free(decoded);
    return decodes;
}

static void set_named(const struct layout *l, void *sample, const char *word)
{
    const size_t length = strcspn(word, "=");
    const unsigned long n = word[length] ? strtoul(word + length + 1, NULL, 10) : 0;

    for (const struct field *f = l->fields; n && n < N_MAX && f < l->fields + l->n_fields; f++) {
        if (strcspn(f->names, ", ") == length && strncmp(f->names, word, length) == 0) {
            set(sample, f, (unsigned)n);
            return;
        }
    }
    fail("no such field, or a bad number", word);
}

static void answer(char *line)
{
    char *rest = NULL;
    const char *name = strtok_r(line, " \n", &rest);
    const struct layout *l = layout_named("", name ? name : "");
    void *sample = copy_of(l->base, l->size);
    struct wk_buf bytes = WK_BUF_INIT;
    size_t shortest = 0;

    for (const char *word; (word = strtok_r(NULL, " \n", &rest));)
        set_named(l, sample, word);
    l->encode(&bytes, sample);
    printf("x");
    for (size_t i = 0; i < bytes.n; i++)
        printf("%02x", bytes.p[i]);
    while (shortest < bytes.n && !read_back(l, wk_slice(bytes.p, shortest), NULL))
        shortest++;
    printf(" %zu", shortest);
    const bool decodes = read_back(l, wk_buf_slice(&bytes), sample);
    printf("%s\n", decodes ? "" : " everything");
    wk_buf_fini(&bytes);
    free(sample);
}

static void print_fields(const struct layout *l)
{
    printf("%s", l->name);
    for (const struct field *f = l->fields; f < l->fields + l->n_fields; f++) {
        printf(" %s:", f->kind);
        for (const char *c = f->names; *c; c++) {
            if (*c != ' ')
                putchar(*c);
        }
    }
    putchar('\n');
}

int main(int argc, char **argv)
{
    char line[8192];

    if (argc == 2 && strcmp(argv[1], "fields") == 0) {
        for (size_t i = 0; i < n_layouts; i++)
            print_fields(&layouts[i]);
    } else if (argc == 2 && strcmp(argv[1], "samples") == 0) {
        while (fgets(line, sizeof(line), stdin))
            answer(line);
    } else {
        fail("usage", "probe fields|samples");
    }
    return 0;
}
