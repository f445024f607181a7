// The change feed (wkim/feed.h).
#ifndef WKIM_FEED_HPP
#define WKIM_FEED_HPP

#include "core.hpp"
#include "json.hpp"

namespace wkim {

struct FeedPage {
    std::vector<std::string> changes; // JSON objects, described in docs/features/feed.md
    std::string cursor;
    bool more = false;
    bool expired = false;       // copy the slot again
    bool epoch_changed = false; // a backup was restored

    static FeedPage from_reply(const wkim_reply *r)
    {
        const detail::Json json(view(wkim_reply_json(r)));
        FeedPage out;
        for (const detail::Json &change : json["changes"].items())
            out.changes.emplace_back(change.raw());
        out.cursor = detail::text(wkim_reply_page(r)->cursor);
        out.more = json["more"].is_true();
        out.expired = json["expired"].is_true();
        out.epoch_changed = json["epoch_changed"].is_true();
        return out;
    }
};

// The feed of one slot. Needs feed.on.
class Feed {
public:
    Feed(Caller &caller, uint32_t slot, std::string_view consumer = {})
        : caller_(caller), slot_(slot), consumer_(consumer)
    {
    }

    // An empty cursor resumes at the consumer's acknowledgement, or starts a copy.
    Call<FeedPage> read(std::string_view cursor = {}, uint32_t limit = 0, uint32_t max_bytes = 0)
    {
        return caller_.call<FeedPage>(wkim_feed_read, slot_, consumer_, cursor, limit, max_bytes);
    }
    // An empty cursor removes the consumer from the slot.
    Call<> ack(std::string_view cursor)
    {
        return caller_.call<Done>(wkim_feed_ack, slot_, consumer_, cursor);
    }

private:
    Caller &caller_;
    uint32_t slot_;
    std::string consumer_;
};

} // namespace wkim
#endif
