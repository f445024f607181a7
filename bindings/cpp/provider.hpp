// The data source and discovery. The node waits for their answers, so they run on their own threads
// and not within poll(). They may block, but must not use the Node; close() waits for them.
#ifndef WKIM_PROVIDER_HPP
#define WKIM_PROVIDER_HPP

#include <thread>

#include "core.hpp"
#include "json.hpp"

namespace wkim {

// Lists from the application's database, asked for one at a time and cached for
// datasource.cacheExpire. After an error or an exception the node uses the previous answer.
struct DataSource {
    using UidList = Result<std::vector<std::string>>;

    std::function<UidList(Channel, wkim_list)> members{};
    // WKIM_CHANNEL_FLAG_BAN, _DISBAND and _LARGE. Requires `members`.
    std::function<Result<uint32_t>(Channel)> channel_flags{};
    std::function<UidList()> system_accounts{};
};

struct ClusterPeer {
    std::string address{}; // "host[:port]" of its cluster.addr
    uint64_t id = 0;       // 0 if unknown
};
// Lists the nodes of the cluster. After an error or an exception the previous list stays.
using Discover = std::function<Result<std::vector<ClusterPeer>>()>;

namespace detail {

// Turns an exception into an Error.
template <class F> std::invoke_result_t<F> guarded(const F &function)
{
#ifdef __cpp_exceptions
    try {
        return function();
    } catch (const std::exception &e) {
        return Error{WKIM_EIO, 0, e.what()};
    } catch (...) {
        return Error{WKIM_EIO, 0, "unknown exception"};
    }
#else
    return function();
#endif
}

inline int run_discover(void *discover, wkim_discovery_list *list)
{
    const auto peers = guarded(*static_cast<Discover *>(discover));
    if (!peers)
        return peers.error().code < 0 ? peers.error().code : WKIM_EIO;
    for (const ClusterPeer &peer : peers.value()) {
        if (const int code = wkim_discovery_add(list, peer.id, peer.address.c_str()))
            return code;
    }
    return WKIM_OK;
}

// Answers the questions in a queue until it is destroyed.
class DataSourceThread {
public:
    DataSourceThread(DataSource source, Queue queue)
        : source_(std::move(source)), queue_(std::move(queue)), thread_([this] { run(); })
    {
    }
    ~DataSourceThread()
    {
        stopping_ = true;
        wkim_queue_wake(queue_.get());
        thread_.join();
    }

private:
    void run()
    {
        constexpr int status_ok = 200, no_answer = 0;
        while (!stopping_) {
            wkim_reply *reply = nullptr;
            if (wkim_queue_next(queue_.get(), &reply, -1) != WKIM_OK)
                continue;
            const auto body = guarded([&] { return answer(wkim_reply_hook(reply)); });
            wkim_hook_answer_body(reply, body ? status_ok : no_answer,
                                  slice(body ? body.value() : body.error().text));
        }
    }
    Result<std::string> answer(const wkim_hook_request *question) const
    {
        if (!question)
            return Error::last(WKIM_ENOMEM);
        const Json data = Json(view(question->body))["data"];
        const ChannelName channel{data["channel_id"].text(),
                                  data["channel_type"].number<uint8_t>()};
        const std::string name = text(question->event);
        if (name == "getSystemUIDs")
            return source_.system_accounts ? encode(source_.system_accounts()) : std::string("[]");
        if (name == "getChannelInfo" && source_.channel_flags)
            return encode(source_.channel_flags(channel));
        if (name == "getSubscribers" && source_.members)
            return encode(source_.members(channel, WKIM_LIST_SUBSCRIBER));
        if (name == "getWhitelist" && source_.members)
            return encode(source_.members(channel, WKIM_LIST_ALLOW));
        if (name == "getBlacklist" && source_.members)
            return encode(source_.members(channel, WKIM_LIST_DENY));
        return Error{WKIM_EUNSUPPORTED, 0, "Options::data_source has no function for " + name};
    }
    static Result<std::string> encode(const DataSource::UidList &uids)
    {
        if (!uids)
            return uids.error();
        std::string json = "[";
        for (const std::string &uid : uids.value())
            json.append(json.size() > 1 ? "," : "").append(json_string(uid));
        return json + "]";
    }
    static Result<std::string> encode(const Result<uint32_t> &flags)
    {
        if (!flags)
            return flags.error();
        const auto bit = [&](uint32_t flag) { return flags.value() & flag ? '1' : '0'; };
        return std::string(R"({"ban":)") + bit(WKIM_CHANNEL_FLAG_BAN) + R"(,"disband":)" +
               bit(WKIM_CHANNEL_FLAG_DISBAND) + R"(,"large":)" + bit(WKIM_CHANNEL_FLAG_LARGE) + "}";
    }
    DataSource source_;
    Queue queue_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

} // namespace detail

} // namespace wkim
#endif
