// Who writes to "robot" gets the same message back.
#include <wkim/wkim.hpp>

#include <iostream>

wkim::Task answer(wkim::Node &node, wkim::Message m)
{
    auto sent = co_await node.send({.from = "robot", .to = {m.from}, .payload = m.payload});
    if (!sent)
        std::cerr << sent.error().text << "\n";
}

int main()
{
    auto node = wkim::Node::start({.data_dir = "data", .config = {{"tokenAuthOn", "false"}}})
                    .value();
    node.on_message([&](wkim::Message m) {
        if (m.to == wkim::person("robot") && m.from != "robot")
            answer(node, std::move(m));
    });
    node.listen("ws://127.0.0.1:5200").value();
    std::cout << "port " << node.listen("tcp://127.0.0.1:5100").value() << std::endl;
    node.run();
}
