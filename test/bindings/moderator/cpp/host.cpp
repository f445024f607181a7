// The C++ host of ../../admission.py.  usage: host TAKER WAY...
#include <iostream>
#include <thread>

#include <wkim/wkim.hpp>

using namespace wkim;

static Node *node;
static std::string team;

template <class T> static Task await(Call<T> call, std::optional<Error> &error)
{
    const Result<T> result = co_await call;
    error = result.error();
}

template <class T> static Error finish(Call<T> call, std::string_view way)
{
    std::optional<Error> error;

    while (way == "wait" && !call.wait(Milliseconds(10))) {
    }
    if (way == "then")
        std::move(call).then([&](const Result<T> &r) { error = r.error(); });
    else if (way == "co_await")
        await(std::move(call), error);
    else
        return call.result().error();
    while (!error)
        node->poll(forever);
    return *error;
}

static void run(Caller &c, std::string_view way)
{
    for (const std::string text : { "fine", "casino" }) {
        const auto show = [&](const char *kind, auto call) {
            const Error e = finish(std::move(call), way);
            std::cout << way << ' ' << kind << ' ' << text << ' '
                      << (e.code == WKIM_EDENIED ? e.reason : e.code) << '\n';
        };
        const Channel bob = person("bob");
        const int64_t id = c.send({ .from = "ann", .to = bob, .payload = "old" }).get().id;
        show("send", Viewer(c, "ann").send({ .to = bob, .payload = text }));
        show("edit", Updates(c, bob, "ann").edit({ .id = id, .payload = text, .enforce = true }));
        show("profile", People(c, "ann").set_profile(person("ann"), { .name = text }));
        show("create", Groups(c, "ann").create(text, { "bob" }));
        show("rename", People(c, "ann").set_profile(group(team), { .name = text }));
    }
}

static void judge(Offer o)
{
    if (o.token() == "casino" || o.payload().find("casino") != std::string_view::npos)
        o.refuse(200);
    else
        o.accept();
}

static void run_on_another_thread()
{
    const std::jthread other([] {
        Caller c = node->caller().value();
        run(c, "thread");
        node->quit();
    });
    node->run();
}

int main(int argc, char **argv)
try {
    const auto handler = [later = std::string_view(argv[1]) == "later"](Offer o) {
        if (o.payload() == "nest")
            run(*node, "nested");
        if (later)
            std::thread(judge, std::move(o)).detach();
        else
            judge(std::move(o));
    };
    Node started =
        Node::start({ .data_dir = "data",
                      .config = { { "cluster.slotCount", "2" }, { "tokenAuthOn", "false" } },
                      .on_login = handler,
                      .on_send = handler,
                      .admit_timeout = Milliseconds(30000) })
            .value();
    Caller second = started.caller().value();

    node = &started;
    node->listen("127.0.0.1:7100").value();
    team = Groups(*node, "ann").create("team", { "bob" }).get().id;
    for (const std::string_view way : std::span(argv + 2, argv + argc)) {
        if (way == "thread")
            run_on_another_thread();
        else if (way == "moved")
            std::thread([&] { run(*node, way); }).join();
        else if (way == "nested")
            Viewer(*node, "bob").send({ .to = person("ann"), .payload = "nest" }).get();
        else
            run(way == "caller" ? second : *node, way);
    }
    std::cout << "serving\n" << std::flush;
    node->run();
} catch (const std::exception &e) {
    std::cerr << e.what() << '\n';
    return 1;
}
