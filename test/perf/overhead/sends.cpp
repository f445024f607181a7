// Sends through the C++ header.  Usage and rules: README.
#include "../../../bindings/cpp/wkim.hpp"

#include <algorithm>

constexpr size_t window = 4096, turn = 512, people = 100;

int main(int argc, char **argv)
{
    if (argc != 4)
        return std::fprintf(stderr, "usage: %s DATA_DIR single|batch CALLS\n", argv[0]), 2;
    const bool batch = std::string_view(argv[2]) == "batch";
    const size_t total = std::stoul(argv[3]);
    std::vector<std::string> names;
    std::vector<wkim::Outgoing> all;
    for (size_t i = 0; i < people; i++)
        names.push_back("bob" + std::to_string(i));
    for (size_t i = 0; i < turn + people; i++)
        all.push_back({"alice", {names[i % people]}, R"({"type":1,"content":"hello"})"});

    size_t answered = 0, stored = 0;
    const auto count = [&](wkim::Result<wkim::Sent> r) { answered++, stored += r->seq != 0; };
    auto node = wkim::Node::start({.data_dir = argv[1]}).value();
    const auto begin = std::chrono::steady_clock::now();
    for (size_t sent = 0; answered < total;) {
        const size_t n = std::min({turn, total - sent, answered + window - sent});
        const auto next = std::span(all).subspan(sent % people, n);
        if (batch) {
            for (auto &call : node.send_many(next))
                std::move(call).then(count);
        } else {
            for (const auto &message : next)
                node.send(message).then(count);
        }
        sent += n;
        node.poll(n ? wkim::Milliseconds(0) : wkim::forever);
    }
    const std::chrono::duration<double> seconds = std::chrono::steady_clock::now() - begin;
    std::printf("%f\n", seconds.count());
    return stored != total;
}
