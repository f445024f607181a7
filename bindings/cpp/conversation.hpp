// A user's conversations and commands (wkim/conversation.h, wkim/command.h).
#ifndef WKIM_CONVERSATION_HPP
#define WKIM_CONVERSATION_HPP

#include "core.hpp"

namespace wkim {

struct ConversationDetail {
    ChannelName channel;
    int64_t unread;
    uint64_t last_seq, read_seq, deleted_seq, unix_ms;
    int64_t version;                // grows with every change
    uint8_t state;                  // enum wkim_conversation_state; set by list() and retry() only
    std::vector<Message> recents{}; // newest first

    static ConversationDetail from_reply(const wkim_reply *r, size_t i)
    {
        const wkim_conversation &c = *wkim_reply_conversation(r, i);
        ConversationDetail out{.channel = {detail::text(c.channel_id), c.channel_type},
                               .unread = c.unread,
                               .last_seq = c.last_msg_seq,
                               .read_seq = c.readed_to_msg_seq,
                               .deleted_seq = c.deleted_to_seq,
                               .unix_ms = c.timestamp_ms,
                               .version = static_cast<int64_t>(c.version),
                               .state = c.state};
        for (size_t k = 0; k < c.n_recents; k++)
            out.recents.push_back(detail::message(*wkim_reply_recent(r, i, k)));
        return out;
    }
};

struct ConversationPage : Page<ConversationDetail> {
    uint64_t coverage_ms = 0; // set on the last page: pass it as since_ms next time
    bool reset = false;       // since_ms is too old to know all deletions: list everything again

    static ConversationPage from_reply(const wkim_reply *r)
    {
        const wkim_coverage &c = *wkim_reply_coverage(r);
        return {detail::read_page<ConversationDetail>(r), c.coverage_ms, c.reset != 0};
    }
};

struct ChannelPosition {
    Channel channel{};
    uint64_t seq = 0; // the newest message that the caller already has
};

struct ConversationQuery {
    uint32_t recents = 1; // messages per conversation
    bool only_unread = false;
    int64_t since_version = 0;
    std::vector<ChannelPosition> known{};
    std::vector<uint8_t> exclude_types{};
    int32_t page = 0, page_size = 0; // pages start at 1; 0 turns paging off
    std::optional<bool> enforce{};   // false: also what the user may not read
};

class Conversations {
public:
    using Details = Page<ConversationDetail>;

    Conversations(Caller &caller, std::string_view uid) : caller_(caller), uid_(uid) {}

    // Newest first.
    Call<Details> sync(const ConversationQuery &query = {}) { return sync_as(query, {}, false); }
    // One per channel, in the order given. An unknown one is empty.
    Call<Details> find(const std::vector<ChannelPosition> &wanted, uint32_t recents = 1)
    {
        return caller_.call<Details>(wkim_conversation_sync_channels, uid_,
                                     positions(wanted).data(), wanted.size(), recents);
    }
    // Pages, in a stable order, through those that changed after since_ms.
    Call<ConversationPage> list(std::string_view cursor = {}, uint32_t limit = 0,
                                uint64_t since_ms = 0)
    {
        return list_as(cursor, limit, since_ms, {}, false);
    }
    // Reads the entries again that list() left unresolved.
    Call<Details> retry(const std::vector<ChannelPosition> &wanted)
    {
        return caller_.call<Details>(wkim_conversation_retry, uid_, positions(wanted).data(),
                                     wanted.size());
    }
    // By stored id: a person channel is "a@b".
    Call<Page<ChannelName>> channels()
    {
        return caller_.call<Page<ChannelName>>(wkim_conversation_channels, uid_);
    }
    Call<> mark_read(Channel c) { return caller_.mark_read(uid_, c); }
    Call<> set_unread(Channel c, int64_t unread)
    {
        return caller_.call<Done>(wkim_conversation_set_unread, uid_, c.id, c.kind(), unread);
    }
    // Hides it until its next message.
    Call<> remove(Channel c)
    {
        return caller_.call<Done>(wkim_conversation_delete, uid_, c.id, c.kind());
    }
    // Makes list() show it before it has a message.
    Call<> activate(Channel c)
    {
        return caller_.call<Done>(wkim_conversation_activate, uid_, c.id, c.kind());
    }

private:
    friend class Viewer;
    Call<Details> sync_as(const ConversationQuery &query, const std::vector<ChannelPosition> &only,
                          bool enforce)
    {
        const auto named = positions(only);
        const auto known = positions(query.known);
        wkim_conversation_query q = WKIM_INIT(wkim_conversation_query);
        q.uid = slice(uid_);
        q.version = query.since_version;
        q.last_msg_seqs = known.data();
        q.n_last_msg_seqs = known.size();
        q.exclude_types = query.exclude_types.data();
        q.n_exclude_types = query.exclude_types.size();
        q.recents = query.recents;
        q.only_unread = query.only_unread;
        q.page = query.page;
        q.page_size = query.page_size;
        q.channels = named.data();
        q.n_channels = named.size();
        q.enforce = enforce ? 1 : detail::enforcement(query.enforce);
        return caller_.call<Details>(wkim_conversation_sync, &q);
    }
    Call<ConversationPage> list_as(std::string_view cursor, uint32_t limit, uint64_t since_ms,
                                   const std::vector<ChannelPosition> &only, bool enforce)
    {
        const auto named = positions(only);
        wkim_conversation_page page = WKIM_INIT(wkim_conversation_page);
        page.uid = slice(uid_);
        page.cursor = slice(cursor);
        page.coverage_ms = since_ms;
        page.limit = limit;
        page.channels = named.data();
        page.n_channels = named.size();
        page.enforce = enforce;
        return caller_.call<ConversationPage>(wkim_conversation_list, &page);
    }
    static std::vector<wkim_channel_pos> positions(const std::vector<ChannelPosition> &all)
    {
        std::vector<wkim_channel_pos> out;
        out.reserve(all.size());
        for (const ChannelPosition &p : all)
            out.push_back({slice(p.channel.id), p.seq, p.channel.kind(), {}});
        return out;
    }
    Caller &caller_;
    std::string uid_;
};

// Commands are messages with WKIM_FLAG_SYNC_ONCE. They wait until the user acknowledges them.
class Commands {
public:
    Commands(Caller &caller, std::string_view uid) : caller_(caller), uid_(uid) {}

    // Sends a command from this user to a list of users.
    Call<Sent> send(const Uids &to, Bytes payload)
    {
        wkim_send s =
            detail::native({.from = uid_, .payload = payload, .flags = WKIM_FLAG_SYNC_ONCE});
        s.subscribers = to.slices.data();
        s.n_subscribers = to.slices.size();
        return caller_.call<Sent>(wkim_message_send, &s);
    }
    Call<Page<Message>> sync(uint32_t limit = 0)
    {
        return caller_.call<Page<Message>>(wkim_command_sync, uid_, limit);
    }
    // Acknowledges the result of sync() whose last message has this seq.
    Call<> ack(uint64_t last_seq) { return caller_.call<Done>(wkim_command_ack, uid_, last_seq); }
    // The user receives the channel's commands even without being a member.
    Call<> bind(Channel c)
    {
        return caller_.call<Done>(wkim_command_bind, uid_, c.id, c.kind(), 1);
    }
    Call<> unbind(Channel c)
    {
        return caller_.call<Done>(wkim_command_bind, uid_, c.id, c.kind(), 0);
    }

private:
    Caller &caller_;
    std::string uid_;
};

} // namespace wkim
#endif
