// Enforced reads and sends (wkim/access.h).
#ifndef WKIM_ACCESS_HPP
#define WKIM_ACCESS_HPP

#include "conversation.hpp"
#include "history.hpp"
#include "stream.hpp"
#include "update.hpp"

namespace wkim {

struct Access {
    uint64_t first_seq = 1; // earlier messages are hidden from the user

    static Access from_reply(const wkim_reply *r) { return {wkim_reply_access(r)->first_seq}; }
};

// A signed URL of an attachment (wkim/file.h). Messages hold the id, never the URL.
struct FileLink {
    std::string id, url;
    uint64_t expires_ms = 0;

    static FileLink from_reply(const wkim_reply *r, size_t i = 0)
    {
        const wkim_file *f = wkim_reply_file(r, i);
        return {std::string(view(f->file_id)), std::string(view(f->url)), f->expires_ms};
    }
};

// The prefix of all objects that uid has uploaded.
inline std::string file_prefix(std::string_view uid)
{
    char out[WKIM_FILE_PREFIX_BYTES];
    wkim_file_prefix(slice(uid), out);
    return out;
}

// Reads only what one user may read. A refused call has the refusal "channel_not_accessible".
class Viewer {
public:
    Viewer(Caller &caller, std::string_view uid) : caller_(caller), uid_(uid) {}

    Call<Access> check(Channel c, wkim_action action = WKIM_ACTION_READ)
    {
        return caller_.call<Access>(wkim_access_check, uid_, c.id, c.kind(), int{action});
    }
    // Sends as the user, whatever message.from says, with the checks that a client's SEND gets.
    Call<Sent> send(const Outgoing &message)
    {
        wkim_send s = detail::native(message);
        s.from_uid = slice(uid_);
        s.enforce = 1;
        return caller_.call<Sent>(wkim_message_send, &s);
    }
    // A Stream whose message and events get those checks. To stop another's answer, name its
    // client_msg_no and its author, and put a "stream.cancel".
    Stream stream(Channel c, std::string_view client_msg_no = {}, std::string_view author = {})
    {
        Stream out(caller_, author.empty() ? detail::actor(uid_) : author, c, client_msg_no);
        out.text_->actor = detail::actor(uid_);
        return out;
    }
    Call<> check_token(std::string_view token, uint8_t device = WKIM_DEVICE_APP)
    {
        return caller_.call<Done>(wkim_token_check, uid_, token, device);
    }
    Call<FileLink> file_upload(Channel c, uint64_t bytes, std::string_view content_type)
    {
        return caller_.call<FileLink>(wkim_file_upload, uid_, c.id, c.kind(), bytes, content_type);
    }
    Call<Page<FileLink>> file_links(Channel c, const Uids &ids)
    {
        return caller_.call<Page<FileLink>>(wkim_file_links, uid_, c.id, c.kind(),
                                            ids.slices.data(), ids.slices.size());
    }
    // For each id, the name under which browsers save the file.
    Call<Page<FileLink>> named_file_links(Channel c, const Uids &ids, const Uids &names)
    {
        return caller_.call<Page<FileLink>>(wkim_file_links_named, uid_, c.id, c.kind(),
                                            ids.slices.data(), ids.slices.size(),
                                            names.slices.data(), names.slices.size());
    }
    // Oldest first; from_seq 0 selects the newest messages.
    Call<Page<Message>> history(Channel c, uint64_t from_seq = 0, int32_t limit = 0)
    {
        auto r = request<wkim_message_range>(c);
        r.start_seq = from_seq;
        r.pull_up = from_seq != 0;
        r.limit = limit;
        return caller_.call<Page<Message>>(wkim_message_sync, &r);
    }
    Call<Page<Message>> find(Channel c, const Selection &s)
    {
        return History(caller_, c, uid_).select<Page<Message>>(wkim_message_get, s, true);
    }
    Call<StreamEvents> events(Channel c, std::string_view client_msg_no, const EventQuery &q = {})
    {
        auto r = request<wkim_event_range>(c);
        r.client_msg_no = slice(client_msg_no);
        r.event_key = slice(q.key);
        r.from_seq = q.after_seq;
        r.limit = q.limit;
        r.include_private = q.include_private;
        return caller_.call<StreamEvents>(wkim_event_sync, &r);
    }
    // As Updates::catch_up.
    Call<CatchUpPage> catch_up(Channel c, std::string_view cursor = {})
    {
        auto r = request<wkim_updates_query>(c);
        r.cursor = slice(cursor);
        r.include = CatchUpPage::everything;
        return caller_.call<CatchUpPage>(wkim_updates_sync, &r);
    }
    // As Updates::catch_up_with_pins.
    Call<PinsCatchUpPage> catch_up_with_pins(Channel c, std::string_view cursor = {})
    {
        auto r = request<wkim_updates_query>(c);
        r.cursor = slice(cursor);
        r.include = CatchUpPage::everything | WKIM_INCLUDE_PINS;
        return caller_.call<PinsCatchUpPage>(wkim_updates_sync, &r);
    }
    // As Conversations::sync, or with `only` as Conversations::find.
    Call<Conversations::Details> conversations(const ConversationQuery &query = {},
                                               const std::vector<ChannelPosition> &only = {})
    {
        return Conversations(caller_, uid_).sync_as(query, only, true);
    }
    // As Conversations::list, or with `only` as Conversations::retry.
    Call<ConversationPage> list(std::string_view cursor = {}, uint32_t limit = 0,
                                uint64_t since_ms = 0,
                                const std::vector<ChannelPosition> &only = {})
    {
        return Conversations(caller_, uid_).list_as(cursor, limit, since_ms, only, true);
    }

private:
    template <class T> T request(Channel c) const
    {
        T out{};
        out.size = sizeof(out);
        out.login_uid = slice(uid_);
        out.channel_id = slice(c.id);
        out.channel_type = c.kind();
        out.enforce = 1;
        return out;
    }
    Caller &caller_;
    std::string uid_;
};

} // namespace wkim
#endif
