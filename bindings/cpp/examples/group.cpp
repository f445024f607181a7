// A group, its members, and what one of them has not read.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    const auto team = wkim::group("team");

    node.add_members(team, {"ann", "ben", "cay"}).get();
    node.remove_members(team, {"cay"}).get();
    node.send({.from = "ann", .to = team, .payload = "hello", .flags = WKIM_FLAG_RED_DOT}).get();
    for (const std::string &uid : node.members(team).get())
        std::cout << uid << ": " << node.unread(uid).get().messages << " unread\n";
    std::cout << "cay is " << (node.is_member(team, "cay").get() ? "in" : "out") << "\n";
}
// Output:
// ann: 0 unread
// ben: 1 unread
// cay is out
