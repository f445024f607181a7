// Views of the history: the main view, threads and pinned messages (wkim/message.h).
#ifndef WKIM_VIEW_HPP
#define WKIM_VIEW_HPP

#include "update.hpp"

namespace wkim {

// The Outgoing::topic of a reply to the message with this seq.
inline std::string thread_topic(uint64_t root_seq) { return "re:" + std::to_string(root_seq); }

struct ViewQuery {
    std::string_view as{}; // who reads; needed for a person
    wkim_view view = WKIM_VIEW_MAIN;
    uint64_t root_seq = 0;               // for WKIM_VIEW_THREAD
    uint64_t start_seq = 0, end_seq = 0; // the end is left out; both 0: the newest messages
    bool forward = false;
    int32_t limit = 0; // 0: WKIM_SYNC_LIMIT_DEFAULT
    bool reactions = false;
    std::optional<bool> enforce{}; // false: with the back-end's rights, although a user is named
};

// Oldest first. It can be short or empty although there is more. While `more` is true, continue
// with start_seq at through_seq + 1 if you read forward, and at through_seq - 1 otherwise.
struct ViewPage {
    std::vector<Message> messages{};
    std::map<uint64_t, wkim_thread> threads{}; // of those with replies, by seq
    std::vector<Reaction> reactions{};
    bool more = false;
    uint64_t through_seq = 0;

    static ViewPage from_reply(const wkim_reply *r)
    {
        const wkim_page &page = *wkim_reply_page(r);
        ViewPage out{.more = page.more != 0, .through_seq = page.through_seq};
        for (size_t i = 0; const wkim_message *m = wkim_reply_message(r, i); i++) {
            out.messages.push_back(detail::message(*m));
            if (const wkim_thread &thread = *wkim_reply_thread(r, i); thread.count)
                out.threads[m->message_seq] = thread;
        }
        if (wkim_reply_updates(r))
            out.reactions = UpdatePage::from_reply(r).reactions;
        return out;
    }
};

inline Call<ViewPage> history_view(Caller &caller, Channel c, const ViewQuery &query = {})
{
    wkim_message_range r = WKIM_INIT(wkim_message_range);
    r.login_uid = slice(query.as);
    r.channel_id = slice(c.id);
    r.channel_type = c.kind();
    r.view = query.view;
    r.root_seq = query.root_seq;
    r.start_seq = query.start_seq;
    r.end_seq = query.end_seq;
    r.pull_up = query.forward;
    r.limit = query.limit;
    r.with_threads = 1;
    r.with_reactions = query.reactions;
    r.enforce = detail::enforcement(query.enforce);
    return caller.call<ViewPage>(wkim_message_sync, &r);
}

} // namespace wkim
#endif
