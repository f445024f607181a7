// The bot of ../../restarts.py.
#include <wkim/wkim.hpp>

#include <csignal>
#include <iostream>
#include <thread>

static wkim::Task answer(wkim::Node &node, wkim::Message m)
{
    const std::string number = std::to_string(m.id);
    const wkim::Outgoing reply{
        .from = "robot", .to = { m.from }, .payload = m.payload, .client_msg_no = number
    };

    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    for (int stored = 0; stored < 2;) {
        const auto sent = co_await node.send(reply);
        if (!sent && sent.error().code == WKIM_ESTOPPED)
            std::abort();
        stored += sent ? 1 : 0;
    }
}

int main(int argc, char **argv)
try {
    wkim::Options options{ .data_dir = argv[1] };
    sigset_t term;

    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &term, nullptr);
    for (const std::string key : std::span(argv + 3, argv + argc))
        options.config.push_back({ key.substr(0, key.find('=')), key.substr(key.find('=') + 1) });
    auto node = wkim::Node::start(options).value();
    node.on_message([&](wkim::Message m) {
        if (m.to == wkim::person("robot"))
            answer(node, std::move(m));
    });
    node.listen(argv[2]).value();
    std::cout << "ready\n" << std::flush;
    const std::jthread signals([&] {
        int signal = 0;
        sigwait(&term, &signal);
        node.quit();
    });
    node.run();
    node.close().value();
} catch (const std::exception &e) {
    std::cerr << e.what() << "\n";
    return 1;
}
