// A node inside a program, with errors as values.  It stops when it goes out of scope.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"});
    if (!node) {
        std::cerr << node.error().text << "\n";
        return 1;
    }
    std::cout << "the node runs\n";
    if (auto changed = node->configure("limits.sendPerSecond", "many"); !changed)
        std::cout << wkim_err_name(changed.error().code) << "\n";
}
// Output:
// the node runs
// ECONFIG
