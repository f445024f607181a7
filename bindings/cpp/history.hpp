// Looking up, tracing, deleting and limiting a channel's messages (wkim/message.h).
#ifndef WKIM_HISTORY_HPP
#define WKIM_HISTORY_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

struct Selection {
    std::vector<uint64_t> seqs{};
    std::vector<int64_t> ids{};
    std::vector<std::string> client_msg_nos{};
    bool oldest = false;           // of a repeated client_msg_no; otherwise the newest
    std::optional<bool> enforce{}; // false: with the back-end's rights, although a user is named
};

// Each limit is 0 for the node's setting, WKIM_UNLIMITED, or a number.
struct Retention {
    int64_t max_age_s = 0, max_messages = 0, max_bytes = 0;
};

struct MessageTrace {
    struct Receiver {
        std::string uid, state; // such as "acknowledged", "pushed" or "offline"
    };
    struct Refusal {
        int reason; // enum wkim_reason
        std::string cause;
    };
    int64_t id;
    uint64_t seq;                      // 0 if it was not stored
    std::string json;                  // the full document, as in GET /message/trace
    std::vector<Receiver> receivers{}; // up to 100, starting with those who were not reached
    std::vector<Refusal> refusals{};

    static MessageTrace from_reply(const wkim_reply *r)
    {
        const detail::Json root(view(wkim_reply_trace(r)->json));
        MessageTrace out{root["message_id"].number<int64_t>(),
                         root["stored"]["message_seq"].number(), root.raw()};
        for (const detail::Json &item : root["receivers"]["list"].items())
            out.receivers.push_back({item["uid"].text(), item["state"].text()});
        for (const detail::Json &item : root["refused"].items())
            out.refusals.push_back({item["reason"].number<int>(), item["cause"].text()});
        return out;
    }
};

class History {
public:
    // The calls have the rights of `as`, which newest_own() needs. No user may remove messages or
    // set limits: leave `as` empty, and name a direct chat "a@b".
    History(Caller &caller, Channel c, std::string_view as = {})
        : caller_(caller), id_(c.id), as_(as), type_(c.kind())
    {
    }

    // The selected messages that exist, in the order of the selection.
    Call<Page<Message>> find(const Selection &s)
    {
        return select<Page<Message>>(wkim_message_get, s);
    }
    Call<std::optional<Message>> last()
    {
        return call<std::optional<Message>>(wkim_message_last, 1);
    }
    Call<wkim_newest> newest_own() { return call<wkim_newest>(wkim_message_own); }
    // Takes one id or client_msg_no. With an empty channel it searches recent messages only.
    Call<MessageTrace> trace(const Selection &s)
    {
        return select<MessageTrace>(wkim_message_trace, s);
    }

    // At most 1000 messages.
    Call<wkim_deleted> remove(const Selection &s)
    {
        return select<wkim_deleted>(wkim_message_delete, s);
    }
    Call<wkim_deleted> remove_through(uint64_t seq)
    {
        return call<wkim_deleted>(wkim_history_delete, seq);
    }
    Call<> set_retention(const Retention &r)
    {
        wkim_limits limits = WKIM_INIT(wkim_limits);
        limits.max_age_s = r.max_age_s;
        limits.max_messages = r.max_messages;
        limits.max_bytes = r.max_bytes;
        return call<Done>(wkim_limits_set, &limits);
    }
    Call<wkim_history> retention() { return call<wkim_history>(wkim_limits_get); }

private:
    friend class Viewer;
    template <class T, class F, class... A> Call<T> call(F function, A... arguments)
    {
        return caller_.call<T>(function, as_, id_, type_, arguments...);
    }
    template <class T, class F> Call<T> select(F function, const Selection &s, bool enforce = false)
    {
        const Uids numbers(s.client_msg_nos);
        wkim_message_find f = WKIM_INIT(wkim_message_find);
        f.login_uid = slice(as_);
        f.channel_id = slice(id_);
        f.channel_type = type_;
        f.seqs = s.seqs.data();
        f.n_seqs = s.seqs.size();
        f.ids = s.ids.data();
        f.n_ids = s.ids.size();
        f.client_msg_nos = numbers.slices.data();
        f.n_client_msg_nos = numbers.slices.size();
        f.oldest = s.oldest;
        f.enforce = enforce ? 1 : detail::enforcement(s.enforce);
        return caller_.call<T>(function, &f);
    }
    Caller &caller_;
    std::string id_, as_;
    uint8_t type_;
};

} // namespace wkim
#endif
