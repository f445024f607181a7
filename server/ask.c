/* Commands that ask the server with this configuration through its HTTP API. */
#include "server.h"

#include <curl/curl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ANSWER_S 15

/* Sockets that listen everywhere are asked on this machine. */
int wk_ask_url_at(const wkim_config *cfg, const char *key, const char *path, char *out, size_t cap)
{
    static const char *const any[][2] = {
        {":", "127.0.0.1"}, {"*:", "127.0.0.1"}, {"0.0.0.0:", "127.0.0.1"}, {"[::]:", "[::1]"}};
    const char *address = wkim_config_get(cfg, key), *host = "";

    if (strstr(address, "://"))
        address = strstr(address, "://") + 3;
    if (!*address)
        return -1;
    for (size_t i = 0; i < sizeof(any) / sizeof(any[0]); i++)
        if (strncmp(address, any[i][0], strlen(any[i][0])) == 0)
            host = any[i][1];
    (void)snprintf(out, cap, "http://%s%s%s", host, *host ? strrchr(address, ':') : address, path);
    return 0;
}

int wk_ask_url(const wkim_config *cfg, const char *path, char *out, size_t cap)
{
    return wk_ask_url_at(cfg, "httpAddr", path, out, cap);
}

/* Replaces the text and the status in *a. */
static int ask_fetch(const char *url, const char *token, const char *body, struct wk_asked *a)
{
    char field[1024];
    struct curl_slist *headers = NULL;
    CURL *e = a->connection;
    CURLcode rc = CURLE_OUT_OF_MEMORY;

    free(a->text);
    a->text = NULL;
    a->status = 0;
    FILE *out = open_memstream(&a->text, &a->n);

    (void)snprintf(field, sizeof(field), "token: %s", token);
    if (*token)
        headers = curl_slist_append(NULL, field);
    (void)curl_easy_setopt(e, CURLOPT_URL, url);
    (void)curl_easy_setopt(e, CURLOPT_HTTPHEADER, headers);
    (void)curl_easy_setopt(e, CURLOPT_WRITEDATA, out);
    (void)curl_easy_setopt(e, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(e, CURLOPT_TIMEOUT, a->seconds);
    if (body)
        (void)curl_easy_setopt(e, CURLOPT_POSTFIELDS, body);
    if (out)
        rc = curl_easy_perform(e);
    if (out && fclose(out) != 0)
        rc = CURLE_OUT_OF_MEMORY;
    if (rc == CURLE_OK)
        (void)curl_easy_getinfo(e, CURLINFO_RESPONSE_CODE, &a->status);
    else if (!a->quiet)
        fprintf(stderr, "wkim-server: no server answers at %s: %s\n", url, curl_easy_strerror(rc));
    curl_slist_free_all(headers);
    return rc == CURLE_OK ? 0 : -1;
}

/* Without a token it asks all the same, because the server may be down, open, or of 0.10.0.
 * The file can be ahead of the node, which knows only the previous token until it has reloaded. */
static int ask_fetch_with_tokens(const char *url, const wkim_config *cfg, const char *body,
                                 struct wk_asked *a)
{
    const char *previous = wkim_config_get(cfg, "previousManagerToken");
    char *token = NULL;

    (void)wkim_config_token(cfg, &token);
    const int rc = ask_fetch(url, token ? token : "", body, a);

    wkim_text_free(token);
    if (rc != 0 || a->status != 401 || !*previous)
        return rc;
    return ask_fetch(url, previous, body, a);
}

/* The reason as the API gives it, else all of the answer. */
static void ask_say_refused(const char *url, long status, const char *text, size_t n)
{
    json_t *j = json_loadb(text, n, 0, NULL);
    const char *msg = json_string_value(json_object_get(j, "msg"));
    const char *detail = json_string_value(json_object_get(j, "detail"));

    if (msg && detail)
        fprintf(stderr, "wkim-server: %s: %s\n", msg, detail);
    else if (msg)
        fprintf(stderr, "wkim-server: %s\n", msg);
    else
        fprintf(stderr, "wkim-server: %s answers HTTP %ld: %.*s\n", url, status, (int)n, text);
    json_decref(j);
}

static void ask_explain_refusal(const wkim_config *cfg)
{
    char *token = NULL;
    const int rc = wkim_config_token(cfg, &token);

    if (rc == WKIM_OK)
        fprintf(stderr, "hint: the server has another managerToken: pass its file with -c FILE\n");
    else if (rc == WKIM_ENOTFOUND)
        wk_settings_hint(cfg, "managerToken");
    else
        fprintf(stderr, "hint: %s\nhint: run this command as the server's user\n",
                wkim_last_error()->text);
    wkim_text_free(token);
}

/* The advice of `status` and of the alerts names commands without their configuration file. */
static void ask_explain_failure(const wkim_config *cfg, long status)
{
    if (status == 401)
        ask_explain_refusal(cfg);
    else if (status == 0)
        wk_settings_hint(cfg, "httpAddr");
}

int wk_ask_bytes(const wkim_config *cfg, const char *path, const char *body, struct wk_asked *a)
{
    char url[400];
    int rc = -1;

    a->text = NULL;
    a->n = 0;
    a->status = 0;
    if (!a->connection)
        a->connection = curl_easy_init();
    if (!a->connection || wk_ask_url(cfg, path, url, sizeof(url)) != 0) {
        fprintf(stderr, "wkim-server: no memory, or httpAddr is empty\n");
    } else if (ask_fetch_with_tokens(url, cfg, body, a) == 0) {
        rc = a->status != 200;
        if (rc && !a->quiet)
            ask_say_refused(url, a->status, a->text, a->n);
    }
    if (rc && !a->quiet)
        ask_explain_failure(cfg, a->status);
    if (!a->keeps)
        wk_ask_end(a);
    return rc;
}

void wk_ask_end(struct wk_asked *a)
{
    curl_easy_cleanup(a->connection);
    a->connection = NULL;
}

static int ask_within(long seconds, const wkim_config *cfg, const char *path, const char *body,
                      json_t **out)
{
    struct wk_asked asked = {.seconds = seconds};
    int rc = wk_ask_bytes(cfg, path, body, &asked);

    *out = rc == 0 ? json_loadb(asked.text, asked.n, 0, NULL) : NULL;
    if (rc == 0 && !*out) {
        ask_say_refused(path, 200, asked.text, asked.n);
        rc = 1;
    }
    free(asked.text);
    return rc;
}

int wk_ask(const wkim_config *cfg, const char *path, const char *body, json_t **out)
{
    return ask_within(ANSWER_S, cfg, path, body, out);
}

int wk_ask_and_wait(const wkim_config *cfg, const char *path, const char *body, json_t **out)
{
    return ask_within(0, cfg, path, body, out);
}
