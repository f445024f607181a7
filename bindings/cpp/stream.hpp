// Events on a message, such as the text of a streamed reply (wkim/event.h).
#ifndef WKIM_STREAM_HPP
#define WKIM_STREAM_HPP

#include "core.hpp"
#include "json.hpp"
#include "stream_text.hpp"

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
// client_msg_no and skip open(). The other calls take effect in their order, without waiting for
// each other. Text that a crash has lost is posted again, unless the lane has another writer.
// A call that has failed with the outcome RETRY or UNKNOWN may be repeated.
class Stream {
public:
    Stream(Caller &caller, std::string_view from, Channel to, std::string_view msg_no = {})
        : caller_(caller), text_(std::make_shared<detail::StreamText>())
    {
        text_->from = from.empty() ? WKIM_SYSTEM_UID : from;
        text_->to = {std::string(to.id), to.kind()};
        text_->name = detail::unique_id(caller.native());
        text_->client_msg_no = msg_no.empty() ? text_->name : msg_no;
    }
    // Copies share the text. Declaring this keeps a Stream usable after it was moved from.
    Stream(const Stream &) = default;

    const std::string &client_msg_no() const { return text_->client_msg_no; }
    Call<Sent> open(Bytes payload, uint8_t flags = 0) { return open_in({}, payload, flags); }
    // The same with a topic, such as that of a thread.
    Call<Sent> open_in(std::string_view topic, Bytes payload, uint8_t flags = 0)
    {
        wkim_send s = detail::native({.from = text_->actor.empty() ? text_->from : text_->actor,
                                      .to = text_->to,
                                      .payload = payload,
                                      .client_msg_no = text_->client_msg_no,
                                      .topic = topic,
                                      .flags = flags,
                                      .setting = WKIM_SETTING_STREAM});
        s.enforce = !text_->actor.empty();
        if (loop().stop_node) // the Node's own thread cannot write while it closes
            return caller_.call<Sent>(wkim_message_send, &s);
        return open_awaited(s);
    }
    // An empty text tells the node that a slow answer is still being written. A character may be
    // split between two calls, and bytes that are not UTF-8 become U+FFFD.
    Call<Lane> append(std::string_view text)
    {
        return write(detail::StreamWrite::delta(loop(), text_, text), text_->lane, "stream.delta");
    }
    // A Stream whose append(), close() and fail() work on another lane, such as "reasoning". Keep
    // it for all writes to that lane, and close it before the main lane.
    Stream lane(std::string_view key) const
    {
        Stream other(caller_, text_->from, text_->to, text_->client_msg_no);
        other.text_->actor = text_->actor;
        other.text_->lane = key;
        other.text_->calls = text_->calls;
        return other;
    }
    // close() and fail() end the main lane; finish() then marks the whole message as complete.
    Call<Lane> close() { return end("stream.close"); }
    Call<Lane> fail(std::string_view reason)
    {
        return end("stream.error", R"("error":)" + detail::json_string(reason));
    }
    Call<Lane> finish() { return end("stream.finish"); }

    // A lane that has ended stays unchanged: the result is then its final state or WKIM_EDENIED.
    Call<Lane> put(const StreamEvent &event)
    {
        const std::string id = event.id.empty() ? detail::unique_id(caller_.native()) : event.id;
        const bool in_lane = (event.key.empty() ? "main" : event.key) == text_->lane;
        const auto fill = [event, id](wkim_event &e) {
            e.event_key = slice(event.key);
            e.event_id = slice(id);
            e.event_type = slice(event.type);
            e.visibility = slice(event.visibility);
            e.payload = slice(event.payload);
            e.occurred_ms = event.unix_ms;
        };
        return write(detail::StreamWrite::given(loop(), text_, in_lane ? event.type : "", fill),
                     event.key, event.type);
    }
    // The newest stored event of each lane.
    Call<StreamEvents> events(const EventQuery &query = {})
    {
        auto range = text_->addressed<wkim_event_range>(query.key);
        range.from_seq = query.after_seq;
        range.limit = query.limit;
        range.include_private = query.include_private;
        return caller_.call<StreamEvents>(wkim_event_sync, &range);
    }

private:
    friend class Viewer;
    Call<Lane> end(const char *type, std::string members = {})
    {
        if (text_->characters.drop_incomplete())
            (void)append(detail::replacement_character);
        return write([last_write = detail::StreamWrite(loop(), text_, type, std::move(members)),
                      answering = std::move(text_->answering)](
                         auto... step) mutable { return last_write(step...); },
                     text_->lane, type);
    }
    // The Node's close() waits for the stream, unless its message is not stored. `s` is borrowed
    // only for the first step.
    Call<Sent> open_awaited(const wkim_send &s)
    {
        text_->answering = loop().end->streams.add(message_key(*text_), &loop());
        return caller_.call_in_steps<Sent>([&s, text = text_](wkim_node *node,
                                                              const wkim_reply *last,
                                                              wkim_queue *queue, uint64_t tag) {
            const int code = last ? wkim_reply_code(last) : wkim_message_send(node, &s, queue, tag);
            if (code != WKIM_OK)
                text->answering.reset();
            return last ? detail::no_further_step : code;
        });
    }
    // Runs the steps, and tells the Node when a reply shows that the stream has ended.
    Call<Lane> write(detail::Steps steps, std::string_view key, std::string_view type)
    {
        const bool is_main = key.empty() || key == "main" || type == "stream.finish";
        return caller_.call_in_steps<Lane>(
            [next = std::move(steps), text = text_, &streams = loop().end->streams,
             is_main](wkim_node *node, const wkim_reply *last, wkim_queue *queue, uint64_t tag) {
                const int code = next(node, last, queue, tag);
                if (code == detail::no_further_step && shows_end(last, is_main))
                    streams.remove_message(message_key(*text));
                return code;
            });
    }
    static bool shows_end(const wkim_reply *r, bool is_main)
    {
        const int code = wkim_reply_code(r);
        if (code == WKIM_OK) {
            const detail::Json json(view(wkim_reply_json(r)));
            const std::string status = json["stream_status"].text();
            const bool has_final_state = !json["stream_state"].text().empty();
            return has_final_state || (is_main && !status.empty() && status != "open");
        }
        const bool is_refused =
            wkim_err_outcome(code, wkim_reply_reason(r)) == WKIM_OUTCOME_REFUSED;
        const bool lane_has_ended = code == WKIM_EDENIED && is_refused && !wkim_reply_refusal(r);
        return is_main && lane_has_ended;
    }
    // The same for every Stream of one message, also for that of its recipient.
    static std::string message_key(const detail::StreamText &s)
    {
        const bool by_recipient = s.to.type == WKIM_CHANNEL_PERSON && s.to.id == s.from;
        const std::string &to = by_recipient && !s.actor.empty() ? s.actor : s.to.id;
        return s.from + '\0' + to + '\0' + std::to_string(s.to.type) + '\0' + s.client_msg_no;
    }
    detail::Loop &loop() const { return *caller_.loop_; }
    Caller &caller_;
    std::shared_ptr<detail::StreamText> text_;
};

// The text of a stream message's main lane, for messages from the history or a conversation.
inline std::string stream_text(const Message &m)
{
    std::string text(m.events.size(), '\0');
    const wkim_ssize length = wkim_stream_text(slice(m.events), text.data(), text.size());
    text.resize(length > 0 ? static_cast<size_t>(length) : 0);
    return text;
}

} // namespace wkim
#endif
