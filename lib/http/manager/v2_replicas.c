/* Version 2 has a Raft group for each channel.  Here a channel is replicated with its slot, so
 * these routes describe that slot. */
#include "http/manager/v2.h"

#include "http/api/cluster.h"
#include "http/api/connz.h"
#include "http/reply_json.h"

#include <time.h>

#define STATUS_CHANNELS_MAX 1000

void wk_v2_no_channel_group(struct wk_req *r)
{
    wk_page_refuse(r, 501,
                   "a channel has no Raft group to start, stop or migrate: it is served by its "
                   "slot, which /cluster/slots/:id/migrate moves");
}

void wk_v2_no_raft_log(struct wk_req *r)
{
    wk_page_refuse(r, 501,
                   "Raft log entries cannot be inspected: /cluster/slots/:id/replicas shows the "
                   "log positions");
}

/* A node that has not joined yet knows no placement. */
static const struct wk_status_slot *replicas_slot(const struct wk_page *page, const json_t *channel)
{
    static const struct wk_members_place nowhere;
    static const struct wk_status_slot none = { .place = &nowhere };
    const json_int_t id = wk_doc_int(channel, "slot");

    return id < page->req->cluster->n_slots ? &page->req->cluster->slots[id] : &none;
}

static void replicas_set_age(json_t *row, const char *name, const json_t *channel)
{
    const json_int_t stored_s = wk_doc_int(channel, "last_message_ms") / 1000;
    const json_int_t age_s = time(NULL) - stored_s;
    char text[32] = "";

    if (stored_s)
        wk_text_uptime(age_s > 0 ? (uint64_t)age_s : 0, text);
    wk_v2_set_text(row, name, text);
}

static void replicas_set_last(json_t *row, const json_t *channel)
{
    wk_v2_set_number(row, "last_msg_seq", wk_doc_int(channel, "last_seq"));
    wk_v2_set_number(row, "last_msg_time",
                     wk_doc_int(channel, "last_message_ms") * WK_V2_NS_PER_MS);
}

/* The slot has just answered the search, so its channels are running. */
static bool replicas_convert_channel(struct wk_page *page, json_t *row)
{
    const struct wk_status_slot *slot = replicas_slot(page, row);

    wk_v2_set_text(row, "channel_type_format", wk_v2_channel_type(row));
    wk_v2_set_number(row, "replica_count", page->req->cluster->members.replicas);
    json_object_set_new(row, "replicas", wk_api_slot_nodes(slot));
    wk_v2_set_number(row, "leader_id", slot->leader);
    wk_v2_set_number(row, "slot_leader_id", slot->leader);
    wk_v2_set_number(row, "term", (json_int_t)slot->term);
    wk_v2_set_number(row, "slot_id", wk_v2_take(row, "slot"));
    wk_v2_set_number(row, "last_message_seq", wk_v2_take(row, "last_seq"));
    replicas_set_age(row, "last_append_time", row);
    json_object_del(row, "last_message_ms");
    json_object_update_new(row, json_pack("{s:i, s:s, s:i, s:s, s:i, s:i}", "active", 1,
                                          "active_format", "运行中", "status", 0, "status_format",
                                          "正常", "migrate_from", 0, "migrate_to", 0));
    wk_v2_convert_times(row);
    return true;
}

static void replicas_answer_node_channels(struct wk_page *page)
{
    wk_v2_set_number(page->response, "running", (json_int_t)json_array_size(page->rows));
    wk_v2_answer_list(page, replicas_convert_channel);
}

void wk_v2_node_channels(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;
    uint64_t node_id = 0;

    if (!page || !wk_param_channel_query(r, &query) ||
        !wk_v2_paging(r, "offset_created_at", &query) || !wk_req_cluster(page->req))
        return;
    if (!wk_text_u64(r->params[0], &node_id) || !wk_connz_is_member(r, node_id)) {
        wk_answer_error(r, "node not found");
        return;
    }
    uint8_t *led = wk_req_alloc(r, r->cluster->n_slots + 1);

    if (!led) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    for (size_t i = 0; i < r->cluster->n_slots; i++)
        led[i] = r->cluster->slots[i].leader == node_id;
    query.slots = (wkim_slice){ led, r->cluster->n_slots };
    query.options |= WKIM_SEARCH_IMPLICIT;
    wk_page_search(page, &query, replicas_answer_node_channels);
}

typedef void channel_view(struct wk_page *page, const json_t *channel);

static void replicas_channel_found(struct wk_page *page)
{
    channel_view **view = page->own;

    if (!json_array_size(page->rows))
        wk_answer_error(page->req, "not found");
    else if (wk_req_cluster(page->req))
        (*view)(page, json_array_get(page->rows, 0));
}

static void replicas_find_channel(struct wk_req *r, channel_view *view)
{
    struct wk_page *page = wk_page_new(r, sizeof(view));
    wkim_slice id;
    uint8_t type;

    if (!page || !wk_v2_path_channel(r, &id, &type))
        return;
    const wkim_search_query query = wk_one_channel_query(id, type);

    *(channel_view **)page->own = view;
    wk_page_search(page, &query, replicas_channel_found);
}

static void replicas_answer_config(struct wk_page *page, const json_t *channel)
{
    const struct wk_status_slot *slot = replicas_slot(page, channel);
    json_t *config = page->response;
    char text[40];

    json_object_set(config, "channel_id", json_object_get(channel, "channel_id"));
    json_object_set(config, "channel_type", json_object_get(channel, "channel_type"));
    json_object_set_new(config, "replicas", wk_api_slot_nodes(slot));
    wk_v2_set_number(config, "replica_max_count", page->req->cluster->members.replicas);
    wk_v2_set_number(config, "learder_id", slot->leader); /* sic */
    wk_v2_set_number(config, "term", (json_int_t)slot->term);
    wk_v2_set_number(config, "conf_version", (json_int_t)page->req->cluster->members.version);
    wk_text_time((uint64_t)wk_doc_int(channel, "created_ms") * WK_V2_NS_PER_MS, text);
    wk_v2_set_text(config, "created_at", text);
    wk_text_time((uint64_t)wk_doc_int(channel, "updated_ms") * WK_V2_NS_PER_MS, text);
    wk_v2_set_text(config, "updated_at", text);
    wk_respond(page->req, 200, json_incref(config));
}

void wk_v2_channel_config(struct wk_req *r)
{
    replicas_find_channel(r, replicas_answer_config);
}

/* Only the leader was asked for the last message, so only its replica shows one. */
static json_t *replicas_of_channel(const struct wk_page *page, const json_t *channel)
{
    json_t *replicas = wk_api_slot_replicas(page->req->cluster, replicas_slot(page, channel));

    for (size_t i = 0; i < json_array_size(replicas); i++) {
        json_t *replica = json_array_get(replicas, i);

        json_object_del(replica, "last_log_seq");
        json_object_del(replica, "committed_index");
        json_object_del(replica, "applied_index");
        wk_v2_set_number(replica, "conf_version", (json_int_t)page->req->cluster->members.version);
        if (wk_doc_int(replica, "replica_id") == wk_doc_int(replica, "leader_id")) {
            replicas_set_last(replica, channel);
            replicas_set_age(replica, "last_msg_time_format", channel);
        }
    }
    return replicas;
}

static void replicas_answer_all(struct wk_page *page, const json_t *channel)
{
    wk_respond(page->req, 200, replicas_of_channel(page, channel));
}

void wk_v2_channel_replicas(struct wk_req *r)
{
    replicas_find_channel(r, replicas_answer_all);
}

static void replicas_answer_local(struct wk_page *page, json_t *replicas_take)
{
    json_t *local = NULL;

    for (size_t i = 0; i < json_array_size(replicas_take); i++) {
        json_t *replica = json_array_get(replicas_take, i);

        if (wk_doc_int(replica, "replica_id") == page->req->cluster->node)
            local = replica;
    }
    if (local)
        wk_respond(page->req, 200, json_incref(local));
    else
        wk_answer_error(page->req, "this node has no replica of the slot");
    json_decref(replicas_take);
}

static void replicas_answer_local_channel(struct wk_page *page, const json_t *channel)
{
    replicas_answer_local(page, replicas_of_channel(page, channel));
}

void wk_v2_channel_local_replica(struct wk_req *r)
{
    replicas_find_channel(r, replicas_answer_local_channel);
}

void wk_v2_slot_local_replica(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    const struct wk_status_slot *slot = page ? wk_req_slot(r, r->params[0]) : NULL;

    if (slot)
        replicas_answer_local(page, wk_api_slot_replicas(page->req->cluster, slot));
}

/* Transfers leadership to a follower, which unlike an election interrupts nothing. */
void wk_v2_slot_election(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    const struct wk_status_slot *slot = page ? wk_req_slot(r, r->params[0]) : NULL;
    uint32_t follower = 0;

    if (!slot)
        return;
    json_t *replicas = wk_api_slot_replicas(page->req->cluster, slot);

    for (size_t i = 0; i < json_array_size(replicas); i++) {
        const json_t *replica = json_array_get(replicas, i);

        if (wk_text_equal(wk_json_member(replica, "role_format"), "follower"))
            follower = (uint32_t)wk_doc_int(replica, "replica_id");
    }
    json_decref(replicas);
    if (follower)
        wk_page_call(r, wk_answer_then_ok,
                     wkim_node_cluster_change(wk_req_node(r), WKIM_CLUSTER_LEAD, follower, slot->id,
                                              0, wk_req_queue(r), WKIM_TAG(&r->call)));
    else if (slot->place->n_wanted > 1)
        wk_answer_error(r, "no follower of the slot can be reached");
    else
        wk_answer_error(r, "slot has one replica");
}

struct status_channel {
    wkim_slice channel_id;
    uint8_t channel_type;
};
static const struct wk_field channel_fields[] = {
    WK_FIELD(struct status_channel, channel_id, STR),
    WK_FIELD(struct status_channel, channel_type, U8),
};
static const struct wk_field status_fields[] = {
    { "channels", WK_FIELD_OBJECTS, 0, channel_fields, WK_COUNT(channel_fields),
      sizeof(struct status_channel), 0 },
};
WK_BODY(channel_status, "channelStatusReq", status_fields);

static void replicas_status_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    json_t *row = json_array_get(page->rows, c->index);

    if (c->req->answered || wk_answer_failed(c, reply))
        return;
    json_t *found = wk_reply_json_rows(reply);

    wk_v2_set_number(row, "running", json_array_size(found) != 0);
    replicas_set_last(row, json_array_get(found, 0));
    json_decref(found);
    wk_many_next(&page->many, c);
}

static int replicas_ask_status(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const json_t *row = json_array_get(page->rows, i);
    const wkim_search_query query = wk_one_channel_query(wk_json_member(row, "channel_id"),
                                                         (uint8_t)wk_doc_int(row, "channel_type"));

    return wk_req_try(c, replicas_status_received,
                      wkim_search(wk_req_node(r), &query, wk_req_queue(r), WKIM_TAG(c)));
}

static void replicas_answer_status(struct wk_page *page)
{
    wk_respond(page->req, 200, json_incref(page->rows));
}

void wk_v2_channel_status(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    struct wk_objects channels = { 0 };

    if (!page || wk_decode_object(r, &wk_body_channel_status, &channels) != WKIM_OK ||
        !wk_decode_at_most(r, "channels", channels.n, STATUS_CHANNELS_MAX))
        return;
    for (size_t i = 0; i < channels.n; i++) {
        const struct status_channel *one = (const struct status_channel *)channels.p + i;

        if (!wk_page_add(page, json_pack("{s:o, s:i}", "channel_id", wk_doc_text(one->channel_id),
                                         "channel_type", one->channel_type)))
            return;
    }
    wk_page_each(page, channels.n, replicas_ask_status, replicas_answer_status);
}
