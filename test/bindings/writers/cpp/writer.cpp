// Writes streams with wkim::Stream. The commands are described in ../../streams.py.
#include <iostream>
#include <map>
#include <wkim/wkim.hpp>

namespace
{

// The binding has no remote node, but its calls work on one, and only such a node can be crashed.
struct Remote : wkim::Caller {
    explicit Remote(const char *url)
    {
        wkim_remote_options options = WKIM_INIT(wkim_remote_options);
        wkim_node *node = nullptr;
        options.urls = url;
        options.token = "manager";
        wkim::check(wkim_remote_new(&node, &options)).value();
        loop_->node.reset(node, wkim_node_free);
        loop_->open().value();
    }
};

struct Answer {
    wkim::ChannelName channel;
    wkim::Stream main;
    std::map<std::string, wkim::Stream> lanes{};
};

template <class F> auto repeated(F call)
{
    for (;;) {
        auto result = call().result();
        if (result.error().code != WKIM_EUNKNOWN && result.error().code != WKIM_EBUSY)
            return result;
    }
}

void write(Answer &answer, const std::string &key, const std::string &hex)
{
    std::string piece;
    for (size_t i = 1; i < hex.size(); i += 2)
        piece += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    wkim::Stream &lane = key == "main"
                             ? answer.main
                             : answer.lanes.try_emplace(key, answer.main.lane(key)).first->second;
    if (repeated([&] { return lane.append(piece); }).value().status != "open")
        throw std::runtime_error("ended");
}

void end(wkim::Stream &lane, const std::string &kind)
{
    repeated([&] { return kind == "close" ? lane.close() : lane.fail("no model"); }).value();
}

void run(Remote &node, const std::string &command, const std::string &id, const std::string &a,
         const std::string &b)
{
    static std::map<std::string, Answer> answers;
    if (command == "open") {
        const wkim::ChannelName to{ a.substr(2), static_cast<uint8_t>(a[0] - '0') };
        wkim::Stream stream =
            b == "user" ? wkim::Viewer(node, "bot").stream(to) : wkim::Stream(node, "bot", to);
        stream.open(R"({"type":1,"content":""})").get();
        answers.emplace(id, Answer{ to, stream });
    } else if (command == "write") {
        write(answers.at(id), a, b);
    } else if (command == "end") {
        for (auto &[key, lane] : answers.at(id).lanes)
            end(lane, a);
        end(answers.at(id).main, a);
    } else {
        const auto page = node.history(answers.at(id).channel, { "bot", std::stoull(a), 1 }).get();
        for (const char c : wkim::stream_text(page.at(0)))
            std::printf("%02x", static_cast<uint8_t>(c));
    }
}

} // namespace

int main(int argc, char **argv)
try {
    Remote node(argc == 2 ? argv[1] : "");
    for (std::string command, id, a, b; std::cin >> command >> id >> a >> b;) {
        try {
            run(node, command, id, a, b);
            std::cout << " ok\n";
        } catch (const std::runtime_error &e) {
            std::cout << ' ' << e.what() << '\n';
        }
        std::cout.flush();
    }
} catch (...) {
    return 1;
}
