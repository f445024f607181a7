#include "config/spelling.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "config/config.h"

#define LETTERS_MAX 63 /* No key is nearly as long. */
#define SEPARATORS "._- "
#define LONG_WORD 8     /* From this length on, two wrong letters are still the same word. */
#define SHORTEST_STEM 3 /* This is the length of abbreviations such as iss and aud. */

/* The order says which explanation of a name is the likeliest. */
enum likeness { SAME, ONE_LETTER, TWO_LETTERS, MISPLACED, ABBREVIATED, UNLIKE };

struct letters {
    char text[LETTERS_MAX + 1];
    size_t n;
};

static struct letters spelling_letters(const char *name, size_t n)
{
    struct letters l = { .n = 0 };

    for (size_t i = 0; i < n && l.n < LETTERS_MAX; i++)
        if (!strchr(SEPARATORS, name[i]))
            l.text[l.n++] = (char)tolower((unsigned char)name[i]);
    return l;
}

static void spelling_unify_switch(struct letters *l)
{
    static const char *const synonyms[] = { "enabled", "enable" };

    for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
        const size_t n = strlen(synonyms[i]);

        if (l->n >= n && strcmp(l->text + l->n - n, synonyms[i]) == 0) {
            memcpy(l->text + l->n - n, "on", sizeof("on"));
            l->n = strlen(l->text);
        }
    }
}

static bool spelling_same_letters(struct letters a, struct letters b)
{
    spelling_unify_switch(&a);
    spelling_unify_switch(&b);
    return strcmp(a.text, b.text) == 0;
}

static bool spelling_same(const char *a, size_t a_n, const char *b, size_t b_n)
{
    return spelling_same_letters(spelling_letters(a, a_n), spelling_letters(b, b_n));
}

static const char *spelling_leaf(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot ? dot + 1 : name;
}

static bool spelling_same_leaf(const char *a, const char *b)
{
    a = spelling_leaf(a);
    b = spelling_leaf(b);
    return spelling_same(a, strlen(a), b, strlen(b));
}

static size_t spelling_wrong_letters(const char *a, const char *b)
{
    const size_t a_n = strlen(a), b_n = strlen(b);

    if (a_n > b_n + TWO_LETTERS || b_n > a_n + TWO_LETTERS)
        return UNLIKE;
    return wk_config_distance(a, b);
}

static size_t spelling_depth(const char *name)
{
    size_t dots = 0;

    for (; *name; name++)
        dots += *name == '.';
    return dots;
}

static enum likeness spelling_compare_letters(const char *name, const char *key)
{
    const struct letters typed = spelling_letters(name, strlen(name));
    const struct letters real = spelling_letters(key, strlen(key));
    const size_t most = strlen(spelling_leaf(key)) >= LONG_WORD ? TWO_LETTERS : ONE_LETTER;
    const size_t wrong = spelling_wrong_letters(typed.text, real.text);

    if (spelling_same_letters(typed, real))
        return SAME;
    /* A short section that holds an anchor, as in `x.demo.on`, is no stray letter. */
    if (spelling_depth(name) > spelling_depth(key))
        return UNLIKE;
    return wrong <= most ? (enum likeness)wrong : UNLIKE;
}

bool wk_spelling_is_within(const char *name, const char *section)
{
    for (const char *end = name; *end; end++)
        if (strchr(SEPARATORS, end[1]) &&
            spelling_same(name, (size_t)(end + 1 - name), section, strlen(section)))
            return true;
    return false;
}

/* Whether the name is the key without some of its sections, as after too little indentation. */
static bool spelling_lacks_sections(const char *name, const char *key)
{
    for (const char *dot; (dot = strchr(key, '.')); key = dot + 1) {
        const size_t n = strcspn(name, ".");

        if (name[n] && spelling_same(name, n, key, (size_t)(dot - key)))
            name += n + 1;
    }
    return !strchr(name, '.');
}

/* A last word such as `startChats` shows the key by itself, whereas `mode` or `maxAge` does not. */
static bool spelling_leaf_is_telling(const char *key)
{
    const char *leaf = spelling_leaf(key);

    for (int i = 0; i < WK_CONFIG_KEYS; i++)
        if (wk_config_keys[i].name != key && spelling_same_leaf(wk_config_keys[i].name, key))
            return false;
    return strpbrk(leaf, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_") != nullptr;
}

/* Another program's section, or one that only holds an anchor, may have any keys. */
static bool spelling_is_in_wrong_section(const char *name, const char *key)
{
    const size_t n = strlen(name), key_n = strlen(key), first = strcspn(name, ".") + 1;
    const bool ends_in_key = strchr(key, '.') && n > key_n && name[n - key_n - 1] == '.' &&
                             strcasecmp(name + n - key_n, key) == 0;

    for (int i = 0; i < WK_CONFIG_KEYS; i++)
        if (strncasecmp(name, wk_config_keys[i].name, first) == 0)
            return ends_in_key || spelling_leaf_is_telling(key);
    return false;
}

static enum likeness spelling_compare_in_file(const char *name, const char *key)
{
    const enum likeness by_letters = spelling_compare_letters(name, key);
    const size_t n = strlen(name), key_n = strlen(key);
    const size_t stem = strlen(spelling_leaf(name));

    if (by_letters != UNLIKE)
        return by_letters;
    /* The key was given a mapping in place of its value. */
    if (n > key_n && name[key_n] == '.' && strncasecmp(name, key, key_n) == 0)
        return SAME;
    if (spelling_same_leaf(name, key) &&
        (spelling_lacks_sections(name, key) || spelling_is_in_wrong_section(name, key)))
        return MISPLACED;
    if (stem < n && stem >= SHORTEST_STEM && strncasecmp(name, key, n) == 0)
        return ABBREVIATED;
    return UNLIKE;
}

static const char *spelling_likeliest(const char *name,
                                      enum likeness (*compare)(const char *name, const char *key))
{
    const struct wk_config_key *found = nullptr;
    enum likeness best = UNLIKE;

    for (const struct wk_config_key *k = wk_config_keys; k < wk_config_keys + WK_CONFIG_KEYS; k++) {
        const enum likeness likeness = compare(name, k->name);
        const bool wins_tie = found && likeness == best && found->flags & WK_CONFIG_INERT;

        if (likeness < best || wins_tie) {
            best = likeness;
            found = k;
        }
    }
    return found && !(found->flags & WK_CONFIG_INERT) ? found->name : nullptr;
}

const char *wk_spelling_typo_of(const char *name)
{
    return spelling_likeliest(name, spelling_compare_letters);
}

const char *wk_spelling_meant(const char *name)
{
    return spelling_likeliest(name, spelling_compare_in_file);
}

const char *wk_spelling_first_of_section(const char *name)
{
    for (const struct wk_config_key *k = wk_config_keys; k < wk_config_keys + WK_CONFIG_KEYS; k++)
        for (const char *dot = strchr(k->name, '.'); dot; dot = strchr(dot + 1, '.'))
            if (!(k->flags & WK_CONFIG_INERT) &&
                spelling_same(name, strlen(name), k->name, (size_t)(dot - k->name)))
                return k->name;
    return nullptr;
}
