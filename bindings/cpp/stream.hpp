// Events on a message, such as the text of a streamed reply (wkim/event.h).
#ifndef WKIM_STREAM_HPP
#define WKIM_STREAM_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

struct StreamEvent {
    std::string type{};       // such as "stream.delta"
    std::string payload{};    // JSON
    std::string key{};        // the lane; empty means "main"
    std::string id{};         // generated if empty; set it to make a retry safe
    std::string visibility{}; // "", "public", "private" or "restricted"
    uint64_t unix_ms = 0;
    uint64_t seq = 0; // assigned by the node
};

struct StreamEvents : Page<StreamEvent> {
    uint64_t next_seq = 0; // after_seq of the next page

    static StreamEvents from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        StreamEvents out;
        for (const detail::Json &e : json["events"].items())
            out.push_back({.type = e["event_type"].text(),
                           .payload = e["payload"].raw(),
                           .key = e["event_key"].text(),
                           .id = e["event_id"].text(),
                           .visibility = e["visibility"].text(),
                           .unix_ms = e["occurred_at"].number(),
                           .seq = e["msg_event_seq"].number()});
        out.more = json["more"].is_true();
        out.next_seq = json["next_msg_event_seq"].number();
        return out;
    }
};

struct Lane {
    std::string key, status; // "open" until it ends
    uint64_t seq;

    static Lane from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        return {json["event_key"].text(), json["stream_status"].text(),
                json["msg_event_seq"].number()};
    }
};

struct EventQuery {
    std::string_view key{}; // empty selects all lanes
    uint64_t after_seq = 0;
    uint32_t limit = 0;
    bool include_private = false;
};

// Call open() and wait for it, then append() and close(). To continue an existing message, pass its
// client_msg_no and skip open().
class Stream {
public:
    Stream(Caller &caller, std::string_view from, Channel to, std::string_view msg_no = {})
        : caller_(caller), from_(from.empty() ? WKIM_SYSTEM_UID : from),
          to_{std::string(to.id), to.kind()},
          client_msg_no_(msg_no.empty() ? unique_id(caller) : std::string(msg_no))
    {
    }

    const std::string &client_msg_no() const { return client_msg_no_; }
    Call<Sent> open(Bytes payload, uint8_t flags = 0)
    {
        return caller_.send({.from = from_,
                             .to = to_,
                             .payload = payload,
                             .client_msg_no = client_msg_no_,
                             .flags = flags,
                             .setting = WKIM_SETTING_STREAM});
    }
    Call<Lane> append(std::string_view text)
    {
        return put(
            {"stream.delta", R"({"kind":"text","delta":)" + detail::json_string(text) + "}"});
    }
    // close() and fail() end the main lane; finish() then marks the whole message as complete.
    Call<Lane> close() { return put({"stream.close"}); }
    Call<Lane> fail(std::string_view reason)
    {
        return put({"stream.error", R"({"error":)" + detail::json_string(reason) + "}"});
    }
    Call<Lane> finish() { return put({"stream.finish"}); }

    // A lane that has ended stays unchanged: the result is then its final state or WKIM_EDENIED.
    Call<Lane> put(const StreamEvent &event)
    {
        const std::string id = event.id.empty() ? unique_id(caller_) : event.id;
        auto e = addressed<wkim_event>(event.key);
        e.event_id = slice(id);
        e.event_type = slice(event.type);
        e.visibility = slice(event.visibility);
        e.payload = slice(event.payload);
        e.occurred_ms = event.unix_ms;
        return caller_.call<Lane>(wkim_event_put, &e);
    }
    // The newest stored event of each lane.
    Call<StreamEvents> events(const EventQuery &query = {})
    {
        auto range = addressed<wkim_event_range>(query.key);
        range.from_seq = query.after_seq;
        range.limit = query.limit;
        range.include_private = query.include_private;
        return caller_.call<StreamEvents>(wkim_event_sync, &range);
    }

private:
    static std::string unique_id(const Caller &caller)
    {
        return std::to_string(caller.native() ? wkim_message_id_make(caller.native()) : 0);
    }
    template <class T> T addressed(std::string_view key) const
    {
        T out = WKIM_INIT(T);
        out.channel_id = slice(to_.id);
        out.channel_type = to_.type;
        out.from_uid = slice(from_);
        out.client_msg_no = slice(client_msg_no_);
        out.event_key = slice(key);
        return out;
    }
    Caller &caller_;
    std::string from_;
    ChannelName to_;
    std::string client_msg_no_;
};

// The text of a stream message's main lane, for messages from the history or a conversation.
inline std::string stream_text(const Message &m)
{
    return detail::Json('{' + m.events + '}')["stream_data"].base64();
}

} // namespace wkim
#endif
