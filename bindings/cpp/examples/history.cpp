// A chat from its beginning, page by page.
#include <wkim/wkim.hpp>

#include <iostream>

int main()
{
    auto node = wkim::Node::start({.data_dir = "data"}).value();
    for (const char *text : {"one", "two", "three"})
        node.send({.from = "ann", .to = wkim::person("ben"), .payload = text}).get();

    for (wkim::Range range{.as = "ben", .from_seq = 1, .limit = 2};;) {
        const auto page = node.history(wkim::person("ann"), range).get();
        for (const wkim::Message &m : page)
            std::cout << m.seq << " " << m.from << ": " << m.payload << "\n";
        if (!page.more)
            break;
        range.from_seq = page.back().seq + 1;
    }
}
// Output:
// 1 ann: one
// 2 ann: two
// 3 ann: three
