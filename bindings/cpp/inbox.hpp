// One user's state of their conversations (wkim/conversation.h).
#ifndef WKIM_INBOX_HPP
#define WKIM_INBOX_HPP

#include "core.hpp"

namespace wkim {

struct ConversationSettings {
    ChannelName channel;
    int64_t mute_until; // Unix time in seconds, 0 (off) or WKIM_MUTE_ALWAYS
    bool pinned;
    std::string extra;

    static ConversationSettings from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_conversation &c = *wkim_reply_conversation(r, i);
        const wkim_conversation_settings &s = *wkim_reply_conversation_settings(r, i);
        return {{detail::text(c.channel_id), c.channel_type},
                s.mute_until,
                s.pinned != 0,
                detail::text(s.extra)};
    }
};

struct UnreadMention : detail::Growing {
    ChannelName channel;
    uint64_t seq = 0; // of the first unread message that mentions the user; 0: none

    static UnreadMention from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_conversation &c = *wkim_reply_conversation(r, i);
        const wkim_mention *m = wkim_reply_conversation_mention(r, i);
        return {{}, {detail::text(c.channel_id), c.channel_type}, m ? m->message_seq : 0};
    }
};

// Settings without a value stay as they are.
struct SettingsChange {
    std::optional<int64_t> mute_until{};
    std::optional<bool> pinned{};
    std::optional<std::string_view> extra{};
};

struct UnreadTotal {
    uint64_t total = 0, muted = 0; // outside and inside muted conversations
    bool partial = false;          // over 250,000 live conversations, so some may not be counted

    static UnreadTotal from_reply(const wkim_reply *r)
    {
        const wkim_unread_total &sum = *wkim_reply_unread_total(r);
        return {sum.total, sum.muted, sum.partial != 0};
    }
};

class Inbox {
public:
    // Unless `enforce` is false, only for the channels that the user may read.
    Inbox(Caller &caller, std::string_view uid, bool enforce = true)
        : caller_(caller), uid_(uid), enforce_(detail::enforcement(enforce))
    {
    }

    Call<> configure(Channel c, const SettingsChange &s)
    {
        wkim_conversation_change r = change(c, 0);
        r.fields = static_cast<uint8_t>((s.mute_until ? WKIM_CONVERSATION_MUTE : 0) |
                                        (s.pinned.has_value() ? WKIM_CONVERSATION_PIN : 0) |
                                        (s.extra ? WKIM_CONVERSATION_EXTRA : 0));
        r.mute_until = s.mute_until.value_or(0);
        r.pinned = s.pinned.value_or(false);
        r.extra = slice(s.extra.value_or(""));
        return caller_.call<Done>(wkim_conversation_configure, &r);
    }
    // Of these channels in order, or without any, of those that Conversations::sync() shows.
    Call<Page<ConversationSettings>> settings(const std::vector<Channel> &channels = {})
    {
        return each<ConversationSettings>(channels);
    }
    // Of the same conversations as settings().
    Call<Page<UnreadMention>> mentions(const std::vector<Channel> &channels = {})
    {
        return each<UnreadMention>(channels);
    }
    // Marks the messages up to seq as read, and advances the receipt where there are receipts.
    Call<> read(Channel c, uint64_t seq)
    {
        const wkim_conversation_change r = change(c, seq);
        return caller_.call<Done>(wkim_conversation_read, &r);
    }
    // Hides the messages up to seq. The conversation stays listed.
    Call<> clear(Channel c, uint64_t seq)
    {
        const wkim_conversation_change r = change(c, seq);
        return caller_.call<Done>(wkim_conversation_clear, &r);
    }
    Call<UnreadTotal> unread()
    {
        return caller_.call<UnreadTotal>(wkim_conversation_unread_total, uid_, int{enforce_});
    }

private:
    template <class T> Call<Page<T>> each(const std::vector<Channel> &channels)
    {
        std::vector<wkim_channel_pos> named;
        named.reserve(channels.size());
        for (const Channel &c : channels)
            named.push_back({slice(c.id), 0, c.kind(), {}});
        wkim_conversation_query q = WKIM_INIT(wkim_conversation_query);
        q.uid = slice(uid_);
        q.channels = named.data();
        q.n_channels = named.size();
        q.enforce = enforce_;
        return caller_.call<Page<T>>(wkim_conversation_sync, &q);
    }
    wkim_conversation_change change(Channel c, uint64_t seq) const
    {
        wkim_conversation_change r = WKIM_INIT(wkim_conversation_change);
        r.uid = slice(uid_);
        r.channel_id = slice(c.id);
        r.channel_type = c.kind();
        r.message_seq = seq;
        r.enforce = enforce_;
        return r;
    }
    Caller &caller_;
    std::string uid_;
    uint8_t enforce_;
};

} // namespace wkim
#endif
