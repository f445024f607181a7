/* What a valid push registration is, and how it is written. */
#include "im/push_requests.h"
#include "proto/jsonrpc.h"

static const struct text {
    const char *name;
    size_t at;
} texts[] = {
#define TEXT(name) #name, offsetof(struct im_registration, name)
    { TEXT(device_id) }, { TEXT(provider) }, { TEXT(token) }, { TEXT(fid) },
    { TEXT(endpoint) },  { TEXT(p256dh) },   { TEXT(auth) },  { NULL, 0 },
};

static wkim_slice registration_text(const struct im_registration *r, const struct text *t)
{
    return *(const wkim_slice *)(const void *)((const char *)r + t->at);
}

wkim_slice im_provider_service(wkim_slice provider)
{
    const uint8_t *colon = provider.n ? memchr(provider.p, ':', provider.n) : NULL;

    return colon ? wk_slice(provider.p, (size_t)(colon - provider.p)) : provider;
}

const char *im_registration_problem(const struct im_registration *r)
{
    const wkim_slice https = WK_LIT("https://");
    size_t bytes = 0;

    for (const struct text *t = texts; t->name; t++) {
        const wkim_slice text = registration_text(r, t);
        if (text.n > WKIM_PUSH_BYTES_MAX - bytes)
            return "a registration has at most 4096 bytes";
        if ((text.n && !text.p) || !wk_slice_is_utf8(text))
            return "the texts of a registration must be UTF-8";
        bytes += text.n;
    }
    if (wk_slice_blank(r->device_id) || wk_slice_blank(r->provider))
        return "device_id and provider are required";
    if (!!r->token.n + !!r->fid.n + !!r->endpoint.n != 1)
        return "give exactly one of token, fid and endpoint";
    const wkim_slice service = im_provider_service(r->provider);
    if (r->fid.n && !wk_slice_eq(service, WK_LIT("fcm")))
        return "fid needs the provider \"fcm\"";
    /* With a token, "web:x" is a name of the app's own. */
    if (!wk_slice_eq(r->endpoint.n ? service : r->provider, WK_LIT("web")))
        return r->endpoint.n ? "endpoint needs the provider \"web\"" : NULL;
    if (r->endpoint.n <= https.n || memcmp(r->endpoint.p, https.p, https.n) != 0)
        return "the provider \"web\" needs an endpoint that starts with https://";
    return r->p256dh.n && r->auth.n ? NULL : "the provider \"web\" needs p256dh and auth";
}

void im_registration_json(struct wk_buf *out, const struct im_registration *r)
{
    wk_buf_lit(out, "{\"uid\":");
    wk_json_string(out, r->uid);
    for (const struct text *t = texts; t->name; t++) {
        if (!registration_text(r, t).n)
            continue;
        wk_buf_lit(out, ",\"");
        wk_buf_lit(out, t->name);
        wk_buf_lit(out, "\":");
        wk_json_string(out, registration_text(r, t));
    }
    wk_buf_lit(out, r->sandbox ? ",\"sandbox\":true,\"device_flag\":" : ",\"device_flag\":");
    wk_buf_decimal(out, r->device_flag);
    wk_buf_lit(out, ",\"registered_ms\":");
    wk_buf_decimal(out, r->registered_ms);
}

void im_push_target_add(struct wk_buf *list, const struct im_push_target *t)
{
    struct wk_buf item = WK_BUF_INIT;

    im_push_target_encode(&item, t);
    wk_buf_str(list, wk_buf_slice(&item));
    list->oom |= item.oom;
    wk_buf_fini(&item);
}
