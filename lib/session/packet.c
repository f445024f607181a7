/* Packets of an open session, whether they came in binary or in JSON. */
#include "session/state.h"
#include "base/error.h"
#include "proto/hints.h"
#include "proto/requests.h"
#include <stdio.h>

static int packet_on_ping(struct wk_session *s, bool has_id, wkim_slice id)
{
    if (s->ev->on_ping)
        s->ev->on_ping(s->user);
    if (s->state != WK_SESSION_OPEN)
        return WKIM_OK;
    const struct wk_packet pong = { .type = WK_PACKET_PONG };
    const int rc = wk_session_queue(s, &pong, has_id, id);
    return rc ? wk_session_die(s, rc, wkim_strerror(rc)) : WKIM_OK;
}

static int packet_on_disconnect(struct wk_session *s, const struct wk_packet *p, bool has_id,
                                 wkim_slice id)
{
    if (s->wire == WK_WIRE_JSON)
        (void)wk_session_queue(s, p, has_id, id);
    return wk_session_die(s, WKIM_OK, "disconnected by the client");
}

static int packet_answer_event(struct wk_session *s, const struct wk_event *e, wkim_slice type,
                               wkim_slice data)
{
    const struct wk_event answer = {
        .timestamp = e->timestamp, .id = e->id.n ? e->id : type, .type = type, .data = data
    };
    const int rc = wk_session_event(s, &answer);

    return rc && rc != WKIM_EUNSUPPORTED ? wk_session_die(s, rc, wkim_strerror(rc)) : WKIM_OK;
}

/* A list that is refused leaves the connection with ordinary hints, so it misses nothing. */
static int packet_on_show(struct wk_session *s, const struct wk_event *e)
{
    char answer[128];

    wk_free(s->shown);
    const char *error = wk_shown_parse(e->data, &s->shown);
    if (error)
        snprintf(answer, sizeof(answer), "{\"error\":\"%s\"}", error);
    else
        snprintf(answer, sizeof(answer), "{\"count\":%zu}", s->shown ? s->shown->n : 0);
    return packet_answer_event(s, e, wk_str(WK_HINTS_SHOWN), wk_str(answer));
}

static int packet_on_request(struct wk_session *s, const struct wk_event *e)
{
    struct wk_client_request request;

    if (!wk_client_request_parse(&request, e))
        return packet_answer_event(s, e, WK_LIT(WK_RESPONSE), WK_RESPONSE_BARE(400));
    if (e->data.n > WK_REQUEST_BYTES_MAX || !s->ev->on_request(s->user, e->id, &request))
        return packet_answer_event(s, e, WK_LIT(WK_RESPONSE), WK_RESPONSE_USE_HTTP);
    return WKIM_OK;
}

/* The offer comes before WK_HINTS_READY, which therefore tells the client that none will come. */
static int packet_on_enable(struct wk_session *s, const struct wk_event *e, bool knows_requests)
{
    int rc = WKIM_OK;

    if (knows_requests && s->hints & WK_HINTS_REQUESTS && s->ev->takes_requests(s->user))
        rc = packet_answer_event(s, e, WK_LIT(WK_REQUESTS_READY), WK_LIT("{}"));
    return rc ? rc : packet_answer_event(s, e, wk_str(WK_HINTS_READY), e->data);
}

/* Every EVENT counts against the frame limit, because a client needs only a few. */
static int packet_on_event(struct wk_session *s, const struct wk_event *e)
{
    const bool shows = wk_slice_eq(e->type, wk_str(WK_HINTS_SHOW));
    const bool knows_requests = s->wire == WK_WIRE_BINARY && s->ev->on_request &&
                                wk_packet_understood(WK_PACKET_EVENT, s->version);

    if (s->ev->on_useless)
        s->ev->on_useless(s->user, shows ? e->data.n : 0);
    if (s->state != WK_SESSION_OPEN)
        return WKIM_OK;
    if (shows)
        return packet_on_show(s, e);
    if (knows_requests && wk_slice_eq(e->type, WK_LIT(WK_REQUEST)))
        return packet_on_request(s, e);
    if (knows_requests && wk_slice_eq(e->type, WK_LIT(WK_REQUEST_MORE)) && e->id.n &&
        e->id.n <= WK_REQUEST_ID_BYTES_MAX)
        (void)s->ev->on_request(s->user, e->id, NULL);
    return wk_hints_parse(e, &s->hints) ? packet_on_enable(s, e, knows_requests) : WKIM_OK;
}

int wk_session_dispatch(struct wk_session *s, const struct wk_packet *p, bool has_id,
                        wkim_slice id)
{
    if (p->type == WK_PACKET_SUB && s->ev->on_sub)
        return wk_session_sub(s, &p->u.sub, id);
    switch (p->type) {
    case WK_PACKET_SEND:
        return wk_session_send(s, p, has_id, id);
    case WK_PACKET_RECVACK:
        if (s->ev->on_recvack)
            s->ev->on_recvack(s->user, &p->u.recvack, p->flags);
        return WKIM_OK;
    case WK_PACKET_PING: return packet_on_ping(s, has_id, id);
    case WK_PACKET_DISCONNECT: return packet_on_disconnect(s, p, has_id, id);
    case WK_PACKET_EVENT: return packet_on_event(s, &p->u.event);
    default: /* A second CONNECT and packets that only servers send have no effect. */
        if (s->ev->on_useless)
            s->ev->on_useless(s->user, 0);
        return WKIM_OK;
    }
}
