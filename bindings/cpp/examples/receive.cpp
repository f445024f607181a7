// Tells who comes and goes, and what clients on port 5100 write.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    node.set_token("ann", "sesame").get();
    node.on_presence([](const wkim::Presence &p) {
        std::cout << p.uid << (p.online ? " came" : " went") << std::endl;
    });
    node.on_message([](const wkim::Message &m) {
        std::cout << m.from << " to " << m.to.id << ": " << m.payload << std::endl;
    });
    std::cout << "port " << node.listen("tcp://127.0.0.1:5100").value() << std::endl;
    node.run();
}
