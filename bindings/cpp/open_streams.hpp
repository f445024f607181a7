// Internal: the streams that a Node's close() waits for.
//
// A stream that another thread has opened is an answer that is still being written. But its Stream
// object may outlive the answer, so the object alone proves nothing. A stream therefore counts only
// until the first of these: any Stream of the node learns that it has ended, its open() fails, its
// Caller is closed, or its last copy is destroyed. Any thread may use this.
#ifndef WKIM_OPEN_STREAMS_HPP
#define WKIM_OPEN_STREAMS_HPP

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace wkim::detail {

class OpenStreams {
public:
    // The stream counts at most as long as the result lives. `writer` identifies its Caller.
    std::shared_ptr<void> add(std::string message, const void *writer)
    {
        auto entry = std::make_shared<Entry>(Entry{std::move(message), writer});
        const std::lock_guard alone(lock_);
        std::erase_if(entries_, [](const auto &other) { return other.expired(); });
        entries_.push_back(entry);
        return entry;
    }
    void remove_message(const std::string &message)
    {
        remove_if([&](const Entry &entry) { return entry.message == message; });
    }
    void remove_writer(const void *writer)
    {
        remove_if([&](const Entry &entry) { return entry.writer == writer; });
    }
    bool any() const
    {
        const std::lock_guard alone(lock_);
        return std::ranges::any_of(entries_, [](const auto &entry) { return !entry.expired(); });
    }

private:
    struct Entry {
        std::string message;
        const void *writer;
    };
    template <class F> void remove_if(F matches)
    {
        const std::lock_guard alone(lock_);
        std::erase_if(entries_, [&](const std::weak_ptr<Entry> &weak) {
            const std::shared_ptr<Entry> entry = weak.lock();
            return !entry || matches(*entry);
        });
    }
    mutable std::mutex lock_;
    std::vector<std::weak_ptr<Entry>> entries_;
};

} // namespace wkim::detail
#endif
