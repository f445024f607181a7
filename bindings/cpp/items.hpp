// History, conversations and members as ranges that are read page by page.
#ifndef WKIM_ITEMS_HPP
#define WKIM_ITEMS_HPP

#include "access.hpp"

#include <algorithm>
#include <iterator>

namespace wkim {

// A single-pass range that blocks for each page. It borrows its Caller.
// A loop over it fails as Result::value() does; next() returns the error instead.
template <class T> class PagedRange {
public:
    explicit PagedRange(std::function<Result<Page<T>>(const std::string &cursor)> read)
        : read_(std::move(read))
    {
        page_.more = true;
    }
    // Null at the end, and valid until the next call. After an error, that call tries again.
    Result<T *> next()
    {
        while (at_ == page_.size() && page_.more) {
            Result<Page<T>> page = read_(page_.cursor);
            if (!page)
                return page.error();
            page_ = std::move(page).value();
            at_ = 0;
        }
        return at_ < page_.size() ? &page_[at_++] : nullptr;
    }

    struct iterator {
        using value_type = T;
        using difference_type = std::ptrdiff_t;
        PagedRange *range;
        T *item;

        T &operator*() const { return *item; }
        iterator &operator++()
        {
            item = range->next().value();
            return *this;
        }
        void operator++(int) { ++*this; }
        bool operator==(std::default_sentinel_t) const { return !item; }
    };
    iterator begin() { return {this, next().value()}; }
    std::default_sentinel_t end() const { return {}; }

private:
    std::function<Result<Page<T>>(const std::string &)> read_;
    Page<T> page_;
    size_t at_ = 0;
};

struct HistoryScan {
    std::string as{};       // who reads; needed for a person
    uint64_t after_seq = 0; // only messages above it
    bool newest_first = false;
    std::optional<bool> enforce{}; // false: with the back-end's rights, although a user is named
};

inline PagedRange<Message> all_history(Caller &caller, Channel c, const HistoryScan &scan = {})
{
    wkim_message_range r = WKIM_INIT(wkim_message_range);
    r.channel_type = c.kind();
    r.start_seq = scan.newest_first ? 0 : scan.after_seq + 1;
    r.pull_up = !scan.newest_first;
    r.enforce = detail::enforcement(scan.enforce);
    return PagedRange<Message>(
        [&caller, id = std::string(c.id), s = HistoryScan(scan), r](const std::string &) mutable {
            r.login_uid = slice(s.as);
            r.channel_id = slice(id);
            Result<Page<Message>> page = caller.call<Page<Message>>(wkim_message_sync, &r).result();
            if (!page || page->empty())
                return page;
            r.start_seq = s.newest_first ? page->front().seq - 1 : page->back().seq + 1;
            page->more = page->more && r.start_seq > s.after_seq;
            std::erase_if(page.value(), [&](const Message &m) { return m.seq <= s.after_seq; });
            if (s.newest_first)
                std::reverse(page->begin(), page->end());
            return page;
        });
}

// By rising uid.
inline PagedRange<std::string> all_members(Caller &caller, Channel c,
                                           wkim_list list = WKIM_LIST_SUBSCRIBER)
{
    const ChannelName name{std::string(c.id), c.type};
    return PagedRange<std::string>([&caller, channel = name, list](const std::string &cursor) {
        return caller.members(channel, cursor, WKIM_SYNC_LIMIT_DEFAULT, list).result();
    });
}

// In an order that new messages do not change. WKIM_EAGAIN: one cannot be read now.
inline PagedRange<ConversationDetail> all_conversations(Caller &caller, std::string_view uid,
                                                        bool enforce = true)
{
    using Details = Conversations::Details;
    return PagedRange<ConversationDetail>([&caller, as = std::string(uid),
                                           enforce](const std::string &cursor) -> Result<Details> {
        wkim_conversation_page query = WKIM_INIT(wkim_conversation_page);
        query.uid = slice(as);
        query.cursor = slice(cursor);
        query.enforce = detail::enforcement(enforce);
        auto page = caller.call<ConversationPage>(wkim_conversation_list, &query).result();
        if (!page)
            return page.error();
        Details &found = page.value();
        std::erase_if(found, [](const auto &c) { return c.state == WKIM_CONVERSATION_DELETED; });
        for (const ConversationDetail &c : found)
            if (c.state == WKIM_CONVERSATION_UNRESOLVED)
                return Error{WKIM_EAGAIN, 0,
                             "the conversation " + c.channel.id + " cannot be read now"};
        return std::move(found);
    });
}

} // namespace wkim
#endif
