// A backup of a node that runs, and a second node made from it.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    node.send({.from = "ann", .to = wkim::person("ben"), .payload = "before"}).get();
    node.backup("monday").get();
    node.send({.from = "ann", .to = wkim::person("ben"), .payload = "after"}).get();

    wkim::restore("monday", "restored").value();
    auto copy = wkim::Node::start({.data_dir = "restored"}).value();
    for (const wkim::Message &m : copy.history(wkim::person("ann"), {.as = "ben"}).get())
        std::cout << m.payload << "\n";
}
// Output:
// before
