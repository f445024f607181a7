// Runs a node or a service with no settings but a node's folder, until it is killed.
// usage: host node|service
#include <wkim/wkim.hpp>

#include <unistd.h>

int main(int argc, char **argv)
{
    if (argc == 2 && std::string_view(argv[1]) == "service") {
        const auto service = wkim::Service::start({}).value();
        return pause();
    }
    auto node = wkim::Node::start({ .data_dir = "data" }).value();
    node.listen("ws://0.0.0.0:5200").value();
    node.listen("tcp://0.0.0.0:5100").value();
    node.set_token("anna", "of-anna").get();
    node.set_token("ben", "of-ben").get();
    return pause();
}
