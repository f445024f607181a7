/* The sample team of a new development server.  It is added through the HTTP API, as a back-end
 * would add it.  After an interruption all steps are repeated, which at worst sends the picture
 * twice. */
#include "server.h"

#include <curl/curl.h>
#include <stdio.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define PICTURE NULL
#define PICTURE_TYPE "image/svg+xml"
#define UPLOAD_S 15L

struct sample_message {
    const char *from, *channel;
    int type;
    const char *text;
    bool pinned, in_thread;      /* of the last message that is in none */
    const char *reactions[3][2]; /* who, and the emoji */
};

#include "sample.def"

/* Takes body.  The answer is owned; NULL: it has failed. */
static json_t *sample_post(const wkim_config *cfg, const char *path, json_t *body)
{
    char *text = json_dumps(body, JSON_COMPACT);
    json_t *answer = NULL;

    if (text)
        (void)wk_ask(cfg, path, text, &answer);
    free(text);
    json_decref(body);
    return answer;
}

static bool sample_do(const wkim_config *cfg, const char *path, json_t *body)
{
    json_t *answer = sample_post(cfg, path, body);
    const bool ok = answer != NULL;

    json_decref(answer);
    return ok;
}

static size_t sample_discard(const char *data, size_t size, size_t count, void *user)
{
    (void)data;
    (void)user;
    return size * count;
}

/* Uploads to this node, even if files.publicUrl gives clients another address for it. */
static bool sample_put_picture(const wkim_config *cfg, const char *signed_url)
{
    const char *path = signed_url ? strstr(signed_url, "/files/") : NULL;
    struct curl_slist absent = { .data = (char[]){ "If-None-Match: *" } };
    struct curl_slist headers = { (char[]){ "Content-Type: " PICTURE_TYPE }, &absent };
    CURL *e = curl_easy_init();
    char url[2048];
    bool ok = e && path && wk_ask_url_at(cfg, "clientApi.addr", path, url, sizeof(url)) == 0;

    if (ok) {
        (void)curl_easy_setopt(e, CURLOPT_URL, url);
        (void)curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, "PUT");
        (void)curl_easy_setopt(e, CURLOPT_HTTPHEADER, &headers);
        (void)curl_easy_setopt(e, CURLOPT_POSTFIELDS, sample_picture);
        (void)curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, sample_discard);
        (void)curl_easy_setopt(e, CURLOPT_PROXY, "");
        (void)curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
        (void)curl_easy_setopt(e, CURLOPT_FAILONERROR, 1L);
        (void)curl_easy_setopt(e, CURLOPT_TIMEOUT, UPLOAD_S);
        const CURLcode rc = curl_easy_perform(e);

        ok = rc == CURLE_OK;
        if (!ok)
            fprintf(stderr, "dev: the sample's picture: %s\n", curl_easy_strerror(rc));
    }
    curl_easy_cleanup(e);
    return ok;
}

/* The message's content, owned.  NULL: its picture could not be uploaded. */
static json_t *sample_content(const wkim_config *cfg, const struct sample_message *m)
{
    if (m->text != PICTURE)
        return json_pack("{si ss}", "type", 1, "content", m->text);
    if (*wkim_config_get(cfg, "files.s3.publicUrl"))
        return json_pack("{si ss}", "type", 1, "content",
                         "The sample puts no picture in a bucket.");
    json_t *content = NULL;
    json_t *file =
        sample_post(cfg, "/file/upload",
                    json_pack("{ss ss si si ss}", "login_uid", m->from, "channel_id", m->channel,
                              "channel_type", m->type, "size", (int)strlen(sample_picture),
                              "content_type", PICTURE_TYPE));

    if (sample_put_picture(cfg, json_string_value(json_object_get(file, "url"))))
        content = json_pack("{si sO si si}", "type", 2, "url", json_object_get(file, "file_id"),
                            "width", 640, "height", 320);
    json_decref(file);
    return content;
}

/* Takes content.  The API accepts a payload as a list of bytes. */
static json_t *sample_payload(json_t *content)
{
    char *text = json_dumps(content, JSON_COMPACT);
    json_t *bytes = text ? json_array() : NULL;

    for (const char *p = text; p && *p; p++)
        (void)json_array_append_new(bytes, json_integer((unsigned char)*p));
    free(text);
    json_decref(content);
    return bytes;
}

/* *root is the message_seq of the last message that is in no thread. */
static bool sample_send(const wkim_config *cfg, const struct sample_message *m, json_int_t *root)
{
    char number[32], topic[32] = "";
    const char *id = NULL;
    json_int_t seq = 0;

    (void)snprintf(number, sizeof(number), "sample-%d", (int)(m - sample_messages));
    if (m->in_thread)
        (void)snprintf(topic, sizeof(topic), "re:%lld", (long long)*root);
    json_t *sent = sample_post(
        cfg, "/message/send",
        json_pack("{ss ss si ss ss s{si} si so}", "from_uid", m->from, "channel_id", m->channel,
                  "channel_type", m->type, "client_msg_no", number, "topic", topic, "header",
                  "red_dot", 1, "wait", 1, "payload", sample_payload(sample_content(cfg, m))));
    bool ok = json_unpack(sent, "{ss sI}", "message_idstr", &id, "message_seq", &seq) == 0;

    if (!m->in_thread)
        *root = seq;
    if (ok && m->pinned)
        ok = sample_do(cfg, "/message/pin",
                       json_pack("{ss ss si ss sb}", "login_uid", m->from, "channel_id", m->channel,
                                 "channel_type", m->type, "message_id", id, "on", true));
    for (size_t i = 0; ok && i < COUNT(m->reactions) && m->reactions[i][0]; i++)
        ok = sample_do(cfg, "/message/reaction",
                       json_pack("{ss ss si ss ss sb}", "login_uid", m->reactions[i][0],
                                 "channel_id", m->channel, "channel_type", m->type, "message_id",
                                 id, "emoji", m->reactions[i][1], "on", true));
    json_decref(sent);
    return ok;
}

bool wk_sample_add(const wkim_config *cfg)
{
    json_int_t root = 0;
    bool ok = true;

    for (size_t i = 0; ok && i < COUNT(sample_setup); i++)
        ok = sample_do(cfg, sample_setup[i][0], json_loads(sample_setup[i][1], 0, NULL));
    for (size_t i = 0; ok && i < COUNT(sample_messages); i++)
        ok = sample_send(cfg, &sample_messages[i], &root);
    return ok;
}
