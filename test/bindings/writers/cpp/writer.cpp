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
    bool as_user;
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

wkim::Stream stream_of(Remote &node, wkim::Channel to, bool as_user, std::string_view number = {})
{
    return as_user ? wkim::Viewer(node, "bot").stream(to, number)
                   : wkim::Stream(node, "bot", to, number);
}

void write(Answer &answer, const std::string &key, const std::string &hex, bool burst)
{
    std::string piece;
    for (size_t i = 1; i < hex.size(); i += 2) {
        const char digits[] = { hex[i], hex[i + 1], 0 };
        piece += static_cast<char>(std::strtoul(digits, nullptr, 16));
    }
    wkim::Stream &lane = key == "main"
                             ? answer.main
                             : answer.lanes.try_emplace(key, answer.main.lane(key)).first->second;
    if (burst) {
        repeated([&] { return lane.events(); }).value(); // The server may just have restarted.
        std::vector<wkim::Call<wkim::Lane>> calls;
        for (const char c : piece)
            calls.push_back(lane.append({ &c, 1 }));
        for (auto &call : calls)
            call.wait();
        for (auto &call : calls) {
            if (call.get().status != "open")
                throw std::runtime_error("ended");
        }
    } else if (repeated([&] { return lane.append(piece); }).value().status != "open") {
        throw std::runtime_error("ended");
    }
}

void end(wkim::Stream &lane, const std::string &kind)
{
    if (kind == "cancel")
        repeated([&] { return lane.put({ .type = "stream.cancel" }); }).value();
    else
        repeated([&] { return kind == "close" ? lane.close() : lane.fail("no model"); }).value();
}

void run(Remote &node, const std::string &command, const std::string &id, const std::string &a,
         const std::string &b)
{
    static std::map<std::string, Answer> answers;
    if (command == "open") {
        const wkim::ChannelName to{ a.substr(2), static_cast<uint8_t>(a[0] - '0') };
        wkim::Stream stream = stream_of(node, to, b == "user");
        stream.open(R"({"type":1,"content":""})").get();
        answers.emplace(id, Answer{ to, b == "user", stream });
    } else if (command == "continue") {
        const Answer old = answers.extract(id).mapped();
        answers.emplace(
            id, Answer{ old.channel, old.as_user,
                        stream_of(node, old.channel, old.as_user, old.main.client_msg_no()) });
    } else if (command == "write" || command == "burst") {
        write(answers.at(id), a == "-" ? "" : a, b, command == "burst");
    } else if (command == "end") {
        for (auto &[key, lane] : answers.at(id).lanes)
            end(lane, a);
        end(answers.at(id).main, a);
    } else {
        const auto page = node.history(answers.at(id).channel, { "bot", std::stoull(a), 1 }).get();
        for (const char c : wkim::stream_text(page.at(0)))
            std::printf("%02x", static_cast<uint8_t>(c));
        std::fflush(stdout);
    }
}

} // namespace

int main(int argc, char **argv)
try {
    std::ios::sync_with_stdio(false);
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
