// Three ways to hear that a message is on disk: wait, be called back, co_await.
#include <wkim/wkim.hpp>

#include <iostream>

wkim::Task send_and_quit(wkim::Node &node, wkim::Outgoing message)
{
    if (auto sent = co_await node.send(message))
        std::cout << "awaited " << sent->seq << "\n";
    node.quit();
}

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    const wkim::Outgoing hello{.from = "ann", .to = wkim::person("ben"), .payload = "hello"};

    std::cout << "waited for " << node.send(hello).get().seq << "\n";
    node.send(hello).then([&](wkim::Result<wkim::Sent> sent) {
        std::cout << "called back for " << sent->seq << "\n";
        send_and_quit(node, hello);
    });
    node.run();
}
// Output:
// waited for 1
// called back for 2
// awaited 3
