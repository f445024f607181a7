/* Recognises a text that stands where a secret should be, and that anybody can guess.
 *
 * A deployment tool that does not know a name leaves its template as it is.  A real secret may
 * contain the same signs, so only a text that consists wholly of templates counts.  The more likely
 * a pair of signs is in a password, the more is asked of the text between them.  Nothing is ever
 * expanded or stripped. */
#include "config/secrets.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/secret.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

/* The values that our manual, examples and wk.yaml show, and then those of WuKongIM 2 and 3.
 * test/api/test_secrets_unfilled.py looks for further ones in our files. */
static const char *const samples[] = {
    "change-me",
    "change-me-too",
    "a-long-random-secret",
    "PASSWORD",
    "...",
    "\u2026",
    "secret_wukongim",
    "a1234567",
    "change-me-now",
    "wukongim-dev-manager-secret",
    "the-same-secret-as-existing-nodes",
    "replace-with-a-strong-password",
    "replace-with-the-same-strong-password",
    "replace-with-one-random-secret",
    "replace-with-a-random-64-character-secret",
    "replace-with-a-random-64-character-secret-before-production-use!",
    "replace-with-the-same-random-64-character-secret",
    "replace-with-strong-webhook-secret",
    "replace-with-strong-before-send-secret",
    "与现有节点相同的密钥",
};

static bool unfilled_begins(wkim_slice text, const char *start)
{
    return text.n >= strlen(start) && memcmp(text.p, start, strlen(start)) == 0;
}

static wkim_slice unfilled_from(wkim_slice text, size_t at)
{
    return wk_slice(text.p + at, text.n - at);
}

/* How many bytes at the start of the text are among `set`. */
static size_t unfilled_span(wkim_slice text, const char *set)
{
    size_t n = 0;

    while (n < text.n && text.p[n] && strchr(set, text.p[n]))
        n++;
    return n;
}

static bool unfilled_is_anything(wkim_slice text)
{
    (void)text;
    return true;
}

/* A command or a description, such as "openssl rand -hex 32" or "your-token". */
static bool unfilled_is_words(wkim_slice text)
{
    return unfilled_span(text, LOWER UPPER "_-./:#") == text.n || wk_slice_has_any(text, " ");
}

/* A name that no password resembles: TOKEN, MANAGER_TOKEN or db_password, but not Passw0rd. */
static bool unfilled_is_name(wkim_slice text)
{
    static const char *const nouns[] = { "token", "secret", "password", "key" };
    const bool capitals = unfilled_span(text, UPPER DIGITS "_") == text.n;

    if (!text.n || !isalpha(text.p[0]))
        return false;
    if (capitals && wk_slice_has_any(text, "_"))
        return true;
    if (!capitals && unfilled_span(text, LOWER DIGITS "_.-") != text.n)
        return false;
    for (size_t i = 0; i < COUNT(nouns); i++) {
        const size_t n = strlen(nouns[i]);

        if (text.n < n || strncasecmp((const char *)text.p + text.n - n, nouns[i], n) != 0)
            continue;
        if (capitals || text.n == n || !isalnum(text.p[text.n - n - 1]))
            return true;
    }
    return false;
}

static const struct form {
    const char *open, *close; /* close "": the template ends with its name */
    bool (*fits)(wkim_slice inside);
} forms[] = {
    { "${", "}", unfilled_is_anything },     /* shells, Compose, Terraform, GitHub Actions */
    { "$${", "}", unfilled_is_anything },    /* the same, escaped once too often */
    { "$(", ")", unfilled_is_anything },     /* shells, Kubernetes, make */
    { "$$(", ")", unfilled_is_anything },    /* the same, escaped once too often */
    { "{{", "}}", unfilled_is_anything },    /* Jinja, Go templates, Mustache */
    { "{%", "%}", unfilled_is_anything },    /* Jinja */
    { "<%", "%>", unfilled_is_anything },    /* ERB, EJS */
    { "#{", "}#", unfilled_is_anything },    /* Azure Pipelines */
    { "#{", "}", unfilled_is_anything },     /* Octopus, Ruby */
    { "%{", "}", unfilled_is_anything },     /* Hiera */
    { "%(", ")s", unfilled_is_anything },    /* supervisord */
    { "<path:", ">", unfilled_is_anything }, /* Argo CD */
    { "`", "`", unfilled_is_words },         /* shells */
    { "<", ">", unfilled_is_words },         /* manuals, and Go's <no value> */
    { "((", "))", unfilled_is_words },       /* Concourse */
    { "[[", "]]", unfilled_is_words },       /* Nomad Pack */
    { "{", "}", unfilled_is_name },          /* Python */
    { "%", "%", unfilled_is_name },          /* Windows */
    { "@", "@", unfilled_is_name },          /* Maven, CMake */
    { "__", "__", unfilled_is_name },        /* sed scripts */
    { "$env:", "", unfilled_is_anything },   /* PowerShell */
    { "$$", "", unfilled_is_name },          /* shells, escaped once too often */
    { "$", "", unfilled_is_name },           /* shells */
};

/* The length of the template of this form with which the text begins, or 0. */
static size_t unfilled_template(wkim_slice text, const struct form *form)
{
    if (!unfilled_begins(text, form->open))
        return 0;
    const wkim_slice rest = unfilled_from(text, strlen(form->open));
    size_t n = *form->close ? 0 : unfilled_span(rest, LOWER UPPER DIGITS "_");

    for (size_t depth = 0; depth || !unfilled_begins(unfilled_from(rest, n), form->close); n++) {
        if (n == rest.n)
            return 0;
        if (rest.p[n] == '(' || rest.p[n] == '{')
            depth++;
        else if (depth && (rest.p[n] == ')' || rest.p[n] == '}'))
            depth--;
    }
    return form->fits(wk_slice(rest.p, n)) ? strlen(form->open) + n + strlen(form->close) : 0;
}

/* One template, or several with at most separators between them. */
static bool unfilled_is_templates(wkim_slice text)
{
    for (;;) {
        size_t n = 0;

        for (size_t i = 0; !n && i < COUNT(forms); i++)
            n = unfilled_template(text, &forms[i]);
        if (!n || n == text.n)
            return n != 0;
        text = unfilled_from(text, n);
        text = unfilled_from(text, unfilled_span(text, " -.:/"));
    }
}

/* Takes one pair of quotes off *text, if it has one. */
static bool unfilled_unquote(wkim_slice *text)
{
    static const char *const pairs[][2] = { { "\"", "\"" },
                                            { "'", "'" },
                                            { "\\\"", "\\\"" },
                                            { "\u201c", "\u201d" },
                                            { "\u2018", "\u2019" } };

    for (size_t i = 0; i < COUNT(pairs); i++) {
        const size_t n = strlen(pairs[i][0]);

        if (text->n >= 2 * n && unfilled_begins(*text, pairs[i][0]) &&
            unfilled_begins(unfilled_from(*text, text->n - n), pairs[i][1])) {
            *text = wk_slice(text->p + n, text->n - 2 * n);
            return true;
        }
    }
    return false;
}

bool wk_unfilled_is_quoted(wkim_slice text)
{
    return unfilled_unquote(&text);
}

enum wk_unfilled wk_unfilled_of(wkim_slice text)
{
    if (!text.n)
        return WK_UNFILLED_EMPTY;
    do
        text = wk_secret_trim(text);
    while (unfilled_unquote(&text));
    if (!text.n || unfilled_is_templates(text))
        return WK_UNFILLED_PLACEHOLDER;
    for (size_t i = 0; i < COUNT(samples); i++)
        if (wk_slice_eq(text, wk_str(samples[i])))
            return WK_UNFILLED_SAMPLE;
    return WK_FILLED;
}
