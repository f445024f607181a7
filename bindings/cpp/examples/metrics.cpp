// The text that an HTTP server of the program would give to Prometheus.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    node.send({.from = "ann", .to = wkim::person("ben"), .payload = "hello"}).get();
    std::cout << node.metrics().value();
}
