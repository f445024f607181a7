/* Calls to the HTTP API, with failover between nodes. */
#include "mirror.h"

#include <stdlib.h>
#include <string.h>

static int abort_when_stopped(void *user, curl_off_t down_total, curl_off_t down,
                              curl_off_t up_total, curl_off_t up)
{
    (void)user, (void)down_total, (void)down, (void)up_total, (void)up;
    return !running();
}

static size_t receive(char *bytes, size_t size, size_t count, void *response)
{
    buffer_put(response, bytes, size * count);
    return size * count;
}

static char *joined(const char *first, const char *second)
{
    char *text;
    return allocated(asprintf(&text, "%s%s", first, second) < 0 ? NULL : text);
}

static void trust(CURL *curl, CURLoption option, const char *path)
{
    if (path && *path)
        curl_easy_setopt(curl, option, path);
}

void feed_open(struct feed *feed, const struct options *options)
{
    *feed = (struct feed){ .options = options, .curl = allocated(curl_easy_init()) };
    feed->headers = allocated(curl_slist_append(NULL, "Content-Type: application/json"));
    if (options->token) {
        char *header = joined("token: ", options->token);
        allocated(curl_slist_append(feed->headers, header));
        free(header);
    }
    curl_easy_setopt(feed->curl, CURLOPT_HTTPHEADER, feed->headers);
    curl_easy_setopt(feed->curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(feed->curl, CURLOPT_WRITEDATA, &feed->response);
    curl_easy_setopt(feed->curl, CURLOPT_BUFFERSIZE, 256L * 1024);
    curl_easy_setopt(feed->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(feed->curl, CURLOPT_CONNECTTIMEOUT, 5L);
    curl_easy_setopt(feed->curl, CURLOPT_TIMEOUT, 60L);
    curl_easy_setopt(feed->curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(feed->curl, CURLOPT_XFERINFOFUNCTION, abort_when_stopped);
    trust(feed->curl, CURLOPT_CAINFO, getenv("SSL_CERT_FILE"));
    trust(feed->curl, CURLOPT_CAPATH, getenv("SSL_CERT_DIR"));
    /* Connections last long, so each new one can afford to read the current certificates. */
    curl_easy_setopt(feed->curl, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    curl_easy_setopt(feed->curl, CURLOPT_SSL_SESSIONID_CACHE, 0L);
}

void feed_close(struct feed *feed)
{
    curl_easy_cleanup(feed->curl);
    curl_slist_free_all(feed->headers);
    free(feed->response.bytes);
    free(feed->values.bytes);
}

static void failed(struct feed *feed, const char *path, CURLcode code, long status,
                   const char *text)
{
    const char *api = feed->options->apis[feed->api];
    const bool permanent =
        status >= 300 && status < 500 && status != 408 && status != 409 && status != 429;
    const uint64_t bit = UINT64_C(1) << feed->api;
    const bool is_news = !((permanent ? feed->refusing : feed->failing) & bit);

    feed->failing |= bit;
    feed->refusing = permanent ? feed->refusing | bit : feed->refusing & ~bit;
    feed->move_on = true;
    if (!running() || !is_news)
        return;
    if (status == 401)
        report("%s refuses the token: set WKIM_TOKEN to its managerToken, or to the generated one "
               "of <rootDir>/manager.token",
               api);
    else
        report("%s%s failed (HTTP status %ld): %.300s", api, path, status,
               code ? curl_easy_strerror(code) : text);
    if (__builtin_popcountll(feed->refusing) == feed->options->api_count)
        stop(EXIT_FAILURE);
}

const struct value *feed_call(struct feed *feed, const char *path, json_t *body)
{
    feed->api = (feed->api + feed->move_on) % feed->options->api_count;
    feed->move_on = false;

    char *url = joined(feed->options->apis[feed->api], path);
    char *request = allocated(json_dumps(body, JSON_COMPACT));
    long status = 0;

    curl_easy_setopt(feed->curl, CURLOPT_URL, url);
    curl_easy_setopt(feed->curl, CURLOPT_POSTFIELDS, request);
    feed->response.size = 0;
    const CURLcode code = curl_easy_perform(feed->curl);
    curl_easy_getinfo(feed->curl, CURLINFO_RESPONSE_CODE, &status);
    buffer_put(&feed->response, "", 1);

    const char *text = feed->response.bytes;
    const bool ok = code == CURLE_OK && status == 200;
    const struct value *answer =
        ok ? value_parse(&feed->values, text, feed->response.size - 1) : NULL;
    if (!answer)
        failed(feed, path, code, status, ok ? "the answer is not valid JSON" : text);
    else if (feed->failing)
        report("%s answers again", url);
    if (answer)
        feed->failing = feed->refusing = 0;
    json_decref(body);
    free(request);
    free(url);
    return answer;
}
