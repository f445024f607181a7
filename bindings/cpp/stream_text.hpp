// Internal: writes a lane of a stream in the order of the calls, and with no hole after a crash.
//
// A node that dies can lose the last second of deltas. A Stream therefore keeps the text that it
// has appended, and each event says what it expects to find (append_only in wkim/event.h). After a
// loss the text is posted again. If somebody else writes to the lane too, the Stream no longer
// knows the whole text, and from then on only appends.
//
// A program need not wait for one call before it makes the next, so a call starts at once. Two
// rules keep the order when an event is refused:
// - Only a lane that is too short is a conflict (allow_longer). The calls behind the refused one
//   expect even more text, so the node refuses them too.
// - A call takes further steps only when all earlier calls have ended. New calls wait behind it.
// Under moderation, the calls run one after the other.
#ifndef WKIM_STREAM_TEXT_HPP
#define WKIM_STREAM_TEXT_HPP

#include <algorithm>
#include <map>
#include <set>

#include "core.hpp"
#include "json.hpp"
#include "stream_utf8.hpp"

namespace wkim::detail {

inline std::string unique_id(wkim_node *node)
{
    return std::to_string(node ? wkim_message_id_make(node) : 0);
}

// The limits of docs/features/streams.md. A part fits into an event even if JSON escapes all of it.
inline constexpr size_t lane_text_max = 4 << 20, user_lane_text_max = 1 << 20;
inline constexpr size_t event_part_max = 128 << 10;

// The calls under way of a Stream and its lanes, numbered in their order.
class StreamCalls {
public:
    uint64_t add() { return *running_.insert(running_.end(), ++last_); }
    bool is_oldest(uint64_t call) const { return *running_.begin() == call; }
    bool any_delayed() const { return !delayed_.empty(); }
    // Later calls wait until this one has ended. `tag` is for resuming it, if it waits itself.
    void delay(uint64_t call, std::optional<uint64_t> tag) { delayed_[call] = tag; }
    void remove(uint64_t call, Loop &loop)
    {
        running_.erase(call);
        delayed_.erase(call);
        if (!any_delayed())
            return;
        if (!is_oldest(delayed_.begin()->first))
            return;
        if (const auto tag = std::exchange(delayed_.begin()->second, std::nullopt))
            loop.resumed.push_back(*tag);
    }

private:
    uint64_t last_ = 0;
    std::set<uint64_t> running_;
    std::map<uint64_t, std::optional<uint64_t>> delayed_;
};

struct StreamText {
    std::string from, actor; // an empty actor is the back-end
    ChannelName to;
    std::string client_msg_no, name; // the ids of deltas begin with the name
    std::string lane = "main";
    std::shared_ptr<void> answering{}; // from open() to its end, on another Caller than the Node
    std::shared_ptr<StreamCalls> calls = std::make_shared<StreamCalls>();
    std::string adopted{};             // what a moderated lane had before the pieces
    std::vector<std::string> pieces{}; // one that has failed is empty
    size_t bytes = 0;                  // of all that
    Characters characters{};           // holds an incomplete one that follows the pieces
    size_t replaced = 0;               // the pieces before the program's own snapshot
    size_t running = 0;                // calls under way in this lane
    bool checked = true;               // the lane is known to have no less than the pieces
    bool takes_deltas = false;         // one with text has been accepted
    bool moderated = false;            // the node takes only whole texts

    template <class T> T addressed(std::string_view key) const
    {
        T out = WKIM_INIT(T);
        out.channel_id = slice(to.id);
        out.channel_type = to.type;
        out.from_uid = slice(from);
        out.client_msg_no = slice(client_msg_no);
        out.event_key = slice(key);
        out.login_uid = slice(actor);
        out.enforce = !actor.empty();
        return out;
    }
    std::string text(size_t count) const
    {
        std::string out = adopted;
        for (size_t i = 0; i < count; i++)
            out += pieces[i];
        return out;
    }
    std::string snapshot(size_t count, const std::string &more = {}) const
    {
        return R"({"kind":"text","text":)" + json_string(text(count) + more) + "}";
    }
    bool has_room_for(size_t more) const
    {
        return bytes + more <= (actor.empty() ? lane_text_max : user_lane_text_max);
    }
    // The lane's own text takes the place of the first `count` pieces.
    void adopt(std::string found, size_t count)
    {
        bytes = bytes - text(count).size() + found.size();
        adopted = std::move(found);
        std::fill_n(pieces.begin(), count, std::string());
    }
    // A piece that the program repeats gets the same place again, and so the same id.
    void drop_failed()
    {
        while (!running && !pieces.empty() && pieces.back().empty())
            pieces.pop_back();
        replaced = std::min(replaced, pieces.size());
    }
};

// One delta, end or other event, as the steps of a Call.
class StreamWrite {
public:
    using Fill = std::function<void(wkim_event &)>;

    static StreamWrite delta(Loop &loop, std::shared_ptr<StreamText> stream, std::string_view bytes)
    {
        const Characters::Mark mark = stream->characters.mark();
        const std::string text = stream->characters.add(bytes);
        StreamWrite write(loop, std::move(stream), "stream.delta",
                          R"("kind":"text","delta":)" + json_string(text));
        write.is_delta_ = true;
        write.adds_ = !text.empty();
        write.mark_ = mark;
        write.in_parts_ =
            write.members_.size() + std::string_view("{}").size() > WKIM_EVENT_PAYLOAD_MAX &&
            write.stream_->has_room_for(text.size());
        if (write.adds_)
            write.stream_->pieces.emplace_back(text);
        write.stream_->bytes += text.size();
        return write;
    }
    // An event that the program has made itself. `type` is empty unless it is for this lane.
    static StreamWrite given(Loop &loop, const std::shared_ptr<StreamText> &stream,
                             std::string_view type, Fill fill)
    {
        StreamWrite write(loop, stream, {});
        write.fill_ = std::move(fill);
        // Behind other calls, a delta is checked too, so that it is refused together with them.
        write.is_delta_ = type == "stream.delta" && stream->running;
        if (type == "stream.snapshot")
            stream->replaced = stream->pieces.size();
        if (type == "stream.snapshot" || (type == "stream.delta" && !write.is_delta_))
            stream->checked = false;
        return write;
    }
    // members: of the payload, without braces.
    StreamWrite(Loop &loop, std::shared_ptr<StreamText> stream, std::string type,
                std::string members = {})
        : loop_(&loop), stream_(std::move(stream)), type_(std::move(type)),
          members_(std::move(members)), index_(stream_->pieces.size()), offset_(stream_->bytes)
    {
    }

    int operator()(wkim_node *node, const wkim_reply *last, wkim_queue *queue, uint64_t tag)
    {
        StreamCalls &calls = *stream_->calls;
        int code = last ? wkim_reply_code(last) : WKIM_OK;
        const bool is_new = !number_;
        if (is_new) {
            number_ = calls.add();
            stream_->running++;
        }
        if (last && (step_ = after_reply(last)) == Step::done) {
            end(code);
            return no_further_step;
        }
        if (!is_new || calls.any_delayed() || may_overtake()) {
            const bool waits = !calls.is_oldest(number_);
            calls.delay(number_, waits ? std::optional(tag) : std::nullopt);
            if (waits)
                return step_later;
            offset_ = stream_->text(index_).size(); // an earlier piece may have failed
        }
        if (step_ == Step::first)
            step_ = first();
        while ((code = post(node, queue, tag)) != WKIM_OK) {
            if ((step_ = after(code)) == Step::done) {
                end(code);
                break;
            }
        }
        return code;
    }

private:
    enum class Step {
        first,   // it is not decided yet
        checked, // the event, with what it expects to find
        restore, // the text before it, which a crash has lost
        length,  // an empty delta, which only checks the length of the text
        plain,   // the event without a check
        read,    // the text of a moderated lane, which somebody else has begun
        whole,   // a snapshot in place of the delta
        done
    };

    // Moderation answers in any order, and an end must not overtake the deltas that it refuses.
    bool may_overtake() const
    {
        const bool is_unknown = !stream_->actor.empty() && !stream_->takes_deltas;
        return stream_->moderated || in_parts_ || (is_unknown && !is_delta_);
    }
    std::string next_part() const
    {
        const std::string &piece = stream_->pieces[index_];
        return piece.substr(sent_, character_start(piece, sent_ + event_part_max) - sent_);
    }
    bool is_piece() const { return adds_ && (step_ == Step::checked || step_ == Step::plain); }
    Step first() const
    {
        if (adds_ && stream_->moderated)
            return Step::whole;
        const bool checkable = is_delta_ || (!fill_ && offset_);
        return stream_->checked && checkable ? Step::checked : Step::plain;
    }
    Step after_reply(const wkim_reply *reply)
    {
        const int code = wkim_reply_code(reply);
        const char *refusal = wkim_reply_refusal(reply);
        if (adds_ && refusal && std::string_view(refusal) == "snapshot_required") {
            needs_whole_ = true;
            return Step::length;
        }
        if (code != WKIM_OK)
            return after(code);
        const Json json(view(wkim_reply_json(reply)));
        if (step_ == Step::read) {
            for (const Json &event : json["events"].items())
                stream_->adopt(event["payload"]["text"].text(), index_);
            return Step::length;
        }
        stream_->takes_deltas |= is_piece();
        const std::string status = json["stream_status"].text();
        const bool is_open = status.empty() || status == "open";
        if (is_open && in_parts_ && is_piece()) {
            sent_ += next_part().size();
            return sent_ < stream_->pieces[index_].size() ? first() : Step::done;
        }
        if (is_open)
            return after(code);
        stream_->checked = false;
        return is_delta_ ? Step::done : after(code);
    }
    Step after(int code)
    {
        if (step_ == Step::plain || step_ == Step::whole || step_ == Step::read)
            return Step::done;
        if (needs_whole_)
            return after_moderated(code);
        if (fill_)
            return code == WKIM_ECONFLICT || code == WKIM_EINVAL ? Step::plain : Step::done;
        if (code == WKIM_ECONFLICT && step_ == Step::length)
            return Step::done;
        if (code == WKIM_ECONFLICT && step_ == Step::checked && !stream_->calls->is_oldest(number_))
            return Step::first; // an earlier call deals with the cause
        if (code == WKIM_ECONFLICT && step_ == Step::checked && stream_->checked && offset_ + sent_)
            return Step::restore;
        if (code == WKIM_ECONFLICT) {
            stream_->checked = false;
            return Step::plain;
        }
        if (code == WKIM_OK && step_ == Step::restore)
            return first();
        if (is_delta_)
            return Step::done;
        if (code == WKIM_ETOOBIG && step_ == Step::checked)
            return Step::length; // too long for one event, so only its length can be checked
        if (code == WKIM_EDENIED || (code == WKIM_OK && step_ == Step::length))
            return Step::plain;
        return Step::done;
    }
    // A snapshot replaces the lane's text, so the first one is posted only when that text is known.
    Step after_moderated(int code)
    {
        if (code == WKIM_OK) {
            stream_->moderated = true;
            stream_->checked = false;
            return Step::whole;
        }
        if (code != WKIM_ECONFLICT || has_read_)
            return Step::done;
        if (step_ == Step::length && offset_)
            return Step::restore;
        has_read_ = true;
        return Step::read;
    }
    void end(int code)
    {
        if (code != WKIM_OK && adds_)
            stream_->bytes -= std::exchange(stream_->pieces[index_], {}).size();
        if (code != WKIM_OK && mark_)
            stream_->characters.take_back(*mark_);
        stream_->running--;
        stream_->drop_failed();
        stream_->calls->remove(number_, *loop_);
    }
    int post(wkim_node *node, wkim_queue *queue, uint64_t tag)
    {
        StreamText &s = *stream_;
        if (fill_) {
            auto given = s.addressed<wkim_event>({});
            fill_(given);
            given.append_only = given.allow_longer = step_ == Step::checked;
            given.text_offset = given.append_only ? offset_ : 0;
            return wkim_event_put(node, &given, queue, tag);
        }
        if (step_ == Step::read) {
            auto range = s.addressed<wkim_event_range>(s.lane);
            range.include_private = 1;
            return wkim_event_sync(node, &range, queue, tag);
        }
        if (needs_whole_ && s.moderated) // an earlier call has found out the text
            step_ = Step::whole;
        auto e = s.addressed<wkim_event>(s.lane);
        std::string type = type_, payload = members_.empty() ? "" : '{' + members_ + '}';
        if (step_ == Step::whole) {
            type = "stream.snapshot";
            payload = s.snapshot(index_ + 1);
        } else if (step_ == Step::restore) {
            type = "stream.snapshot";
            payload = s.snapshot(index_, sent_ ? s.pieces[index_].substr(0, sent_) : "");
        } else if (step_ == Step::length) {
            type = "stream.delta";
            payload.clear();
        } else if (adds_ && index_ < s.replaced) { // A snapshot has overtaken it.
            payload = R"({"kind":"text","delta":""})";
        } else if (in_parts_) {
            payload = R"({"kind":"text","delta":)" + json_string(next_part()) + '}';
        } else if (step_ == Step::checked && !is_delta_) {
            payload = '{' + members_ + (members_.empty() ? "" : ",") + R"("snapshot":)" +
                      s.snapshot(index_) + '}';
        }
        // A delta that the program repeats after a failure has the same id, and so is added once.
        const size_t hash = std::hash<std::string>()(payload) + sent_;
        const std::string id =
            is_piece() ? s.name + '-' + std::to_string(index_) + '-' + std::to_string(hash)
                       : unique_id(node);
        e.event_id = slice(id);
        e.event_type = slice(type);
        e.payload = slice(payload);
        e.append_only = step_ != Step::plain && step_ != Step::whole;
        e.text_offset = e.append_only && type == "stream.delta" ? offset_ + sent_ : 0;
        e.allow_longer = e.append_only && !needs_whole_ && step_ != Step::restore;
        return wkim_event_put(node, &e, queue, tag);
    }

    Loop *loop_; // which runs the steps
    std::shared_ptr<StreamText> stream_;
    std::string type_, members_;
    Fill fill_{};
    size_t index_, offset_; // the pieces and the bytes before it
    uint64_t number_ = 0;   // in StreamCalls
    bool is_delta_ = false, adds_ = false;
    bool in_parts_ = false; // the piece is too long for one event
    size_t sent_ = 0;       // its bytes that the node has taken
    std::optional<Characters::Mark> mark_{};
    bool needs_whole_ = false, has_read_ = false;
    Step step_ = Step::first;
};

} // namespace wkim::detail
#endif
