// Webhook events as callbacks (wkim/hook.h).
#ifndef WKIM_HOOK_HPP
#define WKIM_HOOK_HPP

#include "core.hpp"
#include "json.hpp"
#include "people.hpp"
#include "push.hpp"

#include <map>

namespace wkim {

// Call done() when the event is handled, now or later and on any thread. If a HookAck is destroyed
// without it, the event comes again. While one is open, the data directory stays locked.
class HookAck {
public:
    HookAck(Reply reply, std::shared_ptr<wkim_node> node)
        : open_(new Open{std::move(node), std::move(reply)})
    {
    }
    void done()
    {
        if (const auto open = std::exchange(open_, nullptr))
            wkim_hook_answer(open->reply.release(), 1);
    }

private:
    struct Open {
        std::shared_ptr<wkim_node> node; // must outlive the reply
        Reply reply;

        ~Open()
        {
            constexpr int status_failed = 500; // no answer at all would hold back the later events
            if (reply)
                wkim_hook_answer_body(reply.release(), status_failed, {});
        }
    };
    std::unique_ptr<Open> open_;
};

// These run within poll(). Unlike Node::on_message they are durable: an event is delivered again,
// also after a restart or on another node, until it is acknowledged. Every node needs the same
// hooks.
struct Hooks {
    // msg.offline: a message and the recipients who were not connected.
    std::function<void(Message, std::vector<std::string>, HookAck)> offline{};
    // msg.notify: every stored message, in batches.
    std::function<void(std::vector<Message>, HookAck)> stored{};
    // user.onlinestatus: logins and disconnects, in batches.
    std::function<void(std::vector<Presence>, HookAck)> presence{};
    // The name and JSON body of an event that is no longer retried. By default they go to stderr.
    std::function<void(std::string, std::string)> given_up{};
};

// msg.push: a message and up to 500 devices to notify.
using PushHook = std::function<void(Message, std::vector<PushTarget>, HookAck)>;

// An item of group.change. The members from `ban` on belong to single actions.
struct GroupEvent : detail::Growing {
    std::string action; // create, add, remove, leave, role, mute, settings or disband
    ChannelName channel;
    std::string operator_uid, owner; // empty for the back-end
    std::vector<std::string> uids;
    uint64_t timestamp_ms = 0;
    bool ban = false;
    std::string role, who_adds, who_sends;
    int64_t mute_until = 0;
    uint64_t max_members = 0;
    std::string url;
    std::string history;   // all or joined, from the change that has set it
    int64_t slow_mode = 0; // of a room
};

// An item of msg.stream: a streamed answer that has ended.
struct StreamEnd : detail::Growing {
    Message message;
    std::string state;       // finished, cancelled, failed or abandoned
    std::string text;        // of the lane "main"
    bool is_private = false; // only its writer may see the text
};

// An item of msg.unread: a chat that has stayed unread for webhook.unreadAfter.
struct Reminder : detail::Growing {
    std::string uid;
    ChannelName channel; // In a person chat, it names the other user.
    uint64_t unread = 0;
    std::vector<Message> messages; // up to five, newest first
    std::string id{};              // It is the same whenever this reminder arrives again.
};

// An item of user.session.status: a connection that has opened or closed.
struct SessionStatus : detail::Growing {
    std::string uid, device_id;
    uint8_t device_flag = 0;
    uint64_t session_id = 0, node_id = 0;
    bool online = false;
    uint64_t device_count = 0, total_count = 0; // the user's connections afterwards
    std::string close_reason;
    uint8_t reason_code = 0; // This and `reason` are of its DISCONNECT.
    std::string reason;
    uint64_t timestamp_ms = 0;
};

using SessionStatusHook = std::function<void(std::vector<SessionStatus>, HookAck)>;
using ReminderHook = std::function<void(std::vector<Reminder>, HookAck)>;
using StreamEndHook = std::function<void(std::vector<StreamEnd>, HookAck)>;
using ReportHook = std::function<void(std::vector<MessageReport>, HookAck)>;
using GroupHook = std::function<void(std::vector<GroupEvent>, HookAck)>;

namespace detail {

// The hooks that are set after the start. Every event that the program takes has an entry.
using LateHooks = std::map<std::string, std::function<void(Json, HookAck)>>;
inline constexpr const char *hook_events_key = "webhook.inProcessEvents";

inline std::vector<std::string> listed_events(const wkim_config *config)
{
    std::vector<std::string> out;
    for (const char *item = nullptr;
         out.size() < wkim_config_list(config, hook_events_key, out.size(), &item);)
        out.emplace_back(item);
    return out;
}

inline std::string hook_events(const Hooks &hooks)
{
    return std::string(hooks.offline ? "msg.offline " : "") + (hooks.stored ? "msg.notify " : "") +
           (hooks.presence ? "user.onlinestatus" : "");
}

// Adds the events of `hooks` to those that the complete configuration lists.
inline Result<> add_hook_events(wkim_config *config, const Hooks &hooks)
{
    std::string events = hook_events(hooks);
    if (events.empty())
        return Done{};
    for (const std::string &event : listed_events(config))
        events += " " + event;
    return check(
        wkim_config_set(config, hook_events_key, events.c_str(), WKIM_SOURCE_FLAG, nullptr));
}

inline Message hook_message(Json json)
{
    const Json header = json["header"];
    const std::string from = json["from_uid"].text(), channel = json["channel_id"].text();
    wkim_channel_id id;
    wkim_channel_id_read(&id, json["channel_type"].number<uint8_t>(), slice(channel));
    const int flags = (header["no_persist"].is_true() ? WKIM_FLAG_NO_PERSIST : 0) |
                      (header["red_dot"].is_true() ? WKIM_FLAG_RED_DOT : 0) |
                      (header["sync_once"].is_true() ? WKIM_FLAG_SYNC_ONCE : 0);
    return {.id = json["message_id"].number<int64_t>(),
            .seq = json["message_seq"].number(),
            .unix_ms = json["timestamp"].number() * 1000,
            .from = from.empty() ? WKIM_SYSTEM_UID : from,
            .to = {text(id.base), id.channel_type},
            .payload = json["payload"].base64(),
            .client_msg_no = json["client_msg_no"].text(),
            .topic = json["topic"].text(),
            .flags = static_cast<uint8_t>(flags)};
}

// A row is uid-device-online-connection-deviceCount-userCount. The uid may contain hyphens.
inline Presence hook_presence(Json json)
{
    std::string row = json.text();
    uint8_t numbers[5] = {};
    for (size_t i = std::size(numbers); i > 0; i--) {
        const size_t hyphen = row.rfind('-');
        numbers[i - 1] = Json(row.substr(hyphen + 1)).number<uint8_t>();
        row = row.substr(0, hyphen);
    }
    return {row, numbers[0], numbers[1] != 0};
}

template <class F> auto each_item(Json array, F convert)
{
    std::vector<std::invoke_result_t<F, Json>> out;
    for (const Json &item : array.items())
        out.push_back(std::invoke(convert, item));
    return out;
}

inline GroupEvent group_event(Json j)
{
    return {{},
            j["action"].text(),
            {j["channel_id"].text(), j["channel_type"].number<uint8_t>()},
            j["operator"].text(),
            j["owner"].text(),
            each_item(j["uids"], &Json::text),
            j["timestamp_ms"].number(),
            j["ban"].is_true(),
            j["role"].text(),
            j["who_adds"].text(),
            j["who_sends"].text(),
            j["mute_until"].number<int64_t>(),
            j["max_members"].number(),
            j["url"].text(),
            j["history"].text(),
            j["slow_mode"].number<int64_t>()};
}

inline StreamEnd stream_end(Json j)
{
    return {{},
            hook_message(j),
            j["event_meta"]["state"].text(),
            j["stream_data"].base64(),
            j["stream_private"].is_true()};
}

inline Reminder reminder(Json j)
{
    return {{},
            j["uid"].text(),
            {j["channel_id"].text(), j["channel_type"].number<uint8_t>()},
            j["unread"].number(),
            each_item(j["messages"], hook_message),
            j["id"].text()};
}

inline SessionStatus session_status(Json j)
{
    return {{},
            j["uid"].text(),
            j["device_id"].text(),
            j["device_flag"].number<uint8_t>(),
            j["session_id"].number(),
            j["node_id"].number(),
            j["online"].is_true(),
            j["device_online_count"].number(),
            j["total_online_count"].number(),
            j["close_reason"].text(),
            j["reason_code"].number<uint8_t>(),
            j["reason"].text(),
            j["timestamp_ms"].number()};
}

inline void run_hook(const Hooks &hooks, LateHooks &late, Reply reply,
                     std::shared_ptr<wkim_node> node)
{
    const wkim_hook_request *request = wkim_reply_hook(reply.get());
    if (!request)
        return; // out of memory: the node tries again
    HookAck ack(std::move(reply), std::move(node));
    const std::string event = text(request->event);
    const Json body(view(request->body));
    if (request->dead) {
        if (hooks.given_up)
            hooks.given_up(event, body.raw());
        else
            std::fprintf(stderr, "wkim: gave up on %s: %s\n", event.c_str(), body.raw().c_str());
        ack.done();
    } else if (event == "msg.offline" && hooks.offline) {
        hooks.offline(hook_message(body), each_item(body["to_uids"], &Json::text), std::move(ack));
    } else if (event == "msg.push" || event == "msg.report" || event == "group.change" ||
               event == "msg.stream" || event == "msg.unread" || event == "user.session.status") {
        if (const auto hook = late[event]) // a copy: it may replace itself
            hook(body, std::move(ack));
    } else if (event == "msg.notify" && hooks.stored) {
        hooks.stored(each_item(body, hook_message), std::move(ack));
    } else if (event == "user.onlinestatus" && hooks.presence) {
        hooks.presence(each_item(body, hook_presence), std::move(ack));
    } else {
        ack.done();
    }
}

} // namespace detail

} // namespace wkim
#endif
