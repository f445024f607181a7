// A program for 0.4.0, where callbacks run only within poll(), run() and close(), so that it may
// hold a lock of theirs while it waits for a call.  It prints where on_send ran for each of its
// edits.
//
// usage: blocking_edit DATA_DIR COMPAT
#include <iostream>

#include <wkim/wkim.hpp>

int main(int argc, char **argv)
try {
    if (argc != 3)
        return 2;
    const char *place = "start";
    const auto on_send = [&](wkim::Offer offer) {
        std::cout << "on_send in " << place << '\n';
        offer.accept();
    };
    wkim::Options options{ .data_dir = argv[1],
                           .config = { { "cluster.slotCount", "1" } },
                           .on_send = on_send,
                           .admit_timeout = wkim::Milliseconds(30000) };

    if (*argv[2])
        options.config.push_back({ "compat", argv[2] });
    wkim::Node node = wkim::Node::start(options).value();
    const auto edit = [&] {
        const wkim::Channel bob = wkim::person("bob");
        const int64_t id = node.send({ .from = "ann", .to = bob, .payload = "helo" }).get().id;

        return wkim::Updates(node, bob, "ann")
            .edit({ .id = id, .payload = "hello", .enforce = true });
    };

    place = "get";
    edit().get();
    place = "poll";
    edit().then([&](const auto &result) {
        (void)result.value();
        node.quit();
    });
    node.run();
} catch (const std::exception &e) {
    std::cerr << e.what() << '\n';
    return 1;
}
