// Held nodes, import and export, and the streams that close() waits for. Runs in an empty folder,
// in a network of its own. test/bindings/operators.py tests a whole cluster.
#include <filesystem>
#include <fstream>
#include <wkim/wkim.hpp>

#define CHECK(...)                                                                                 \
    ((__VA_ARGS__) ? void() : (std::fprintf(stderr, "line %d\n", __LINE__), std::_Exit(1)))

using namespace wkim;
using namespace std::chrono_literals;

// NOLINTNEXTLINE(bugprone-throwing-static-initialization): an exception here fails the test
static const Outgoing hello{.from = "ann", .to = person("ben"), .payload = "hello"};

// Without an id, so the cluster gives it one and the node is made anew.
static Options joiner(const std::string &name, const std::string &port)
{
    return {.data_dir = name + "/data",
            .config = {{"rootDir", name},
                       {"cluster.joinToken", "a-long-shared-secret"},
                       {"cluster.addr", "tcp://127.0.0.1:" + port},
                       {"cluster.serverAddr", "127.0.0.1:" + port},
                       {"cluster.seed", "127.0.0.1:7001"}}};
}

static ServiceOptions without_http(Options node)
{
    node.config.insert(node.config.end(), {{"httpOn", "false"},
                                           {"manager.on", "false"},
                                           {"addr", "tcp://127.0.0.1:0"},
                                           {"wsAddr", "ws://127.0.0.1:0"}});
    return {.node = std::move(node)};
}

static void check_held(Node &node)
{
    CHECK(node.wait_ready(0ms).error().code == WKIM_EAGAIN);
    CHECK(!Cluster(node).status()->waits.empty() && !Cluster(node).may_stop().get().may_stop);
    CHECK(node.caller().error().code == WKIM_EAGAIN);
    CHECK(node.listen("tcp://127.0.0.1:0").error().code == WKIM_EAGAIN);
    CHECK(node.configure("connIdleTime", "5m").error().code == WKIM_EAGAIN);
}

static void check_gets_events(Node &node, const int &events)
{
    Cluster cluster(node);
    CHECK(node.wait_ready(0ms) && node.caller() && node.configure("connIdleTime", "5m"));
    CHECK(cluster.status()->slots.size() == 4);
    int i = 0;
    while (!events) { // It gets them once it leads a slot.
        (void)cluster.set_leader(0, cluster.status()->self).result();
        (void)node.send({.from = "ann", .to = person(std::to_string(i++))}).result();
        node.poll(20ms);
    }
}

static void held_nodes_and_services_join_and_keep_their_handlers()
{
    int at_plain = 0, at_service = 0;
    Node plain = Node::hold(joiner("plain", "7002")).value();
    Service service = Service::hold(without_http(joiner("service", "7003"))).value();
    check_held(plain);
    check_held(service);
    plain.on_message([&](const Message &) { at_plain++; });
    service.on_message([&](const Message &) { at_service++; });

    Options founder = joiner("seed", "7001");
    founder.config.back() = {"cluster.slotCount", "4"};
    const Node seed = Node::start(founder).value();
    for (int waiting = 1; waiting;) {
        waiting = 0;
        for (Node *node : {&plain, static_cast<Node *>(&service)}) {
            const Result<> r = node->wait_ready(50ms);
            CHECK(r || r.error().code == WKIM_EAGAIN);
            waiting += !r;
        }
    }
    check_gets_events(plain, at_plain);
    check_gets_events(service, at_service);
    CHECK(!service.address("addr").empty());
}

static void a_failed_or_abandoned_hold_frees_its_folder()
{
    Options options = joiner("late", "7004");
    Node abandoned = Node::hold(options).value();
    CHECK(abandoned.close() && abandoned.wait_ready().error().code == WKIM_ESTOPPED);

    options.config.push_back({"cluster.startTimeout", "1s"});
    Result<Service> late = Service::hold(without_http(options)); // slow machines fail here already
    CHECK((late ? late->wait_ready().error() : late.error()).code == WKIM_ETIMEOUT);
    CHECK(!late || !late->native());

    options.ready_timeout = 0ms;
    CHECK(Node::start(options).error().code == WKIM_ETIMEOUT);
    CHECK(Service::start(without_http(options)).error().code == WKIM_ETIMEOUT);
}

// The bundle has the chat of ann with herself, with its only message or without.
static void write_chat(const std::string &dir, bool has_message)
{
    const std::string chat = R"("channel_id": "ann@ann", "channel_type": 1)";
    const std::string lines = R"({"t": "log", "last_seq": 1, )" + chat + "}\n" +
                              (has_message ? R"({"t": "message", "seq": 1, "message_id": 7, )"
                                             R"("client_msg_no": "import-7", )" +
                                                 chat + "}\n"
                                           : "");
    std::filesystem::create_directory(dir);
    std::ofstream(dir + "/r") << lines;
    std::ofstream(dir + "/manifest.json")
        << R"({"format": "wkim-bundle", "version": 1, "scope": "chats", "since_ms": 0, "files": [)"
        << R"({"path": "r", "rows": )" << 1 + has_message << R"(, "bytes": )" << lines.size()
        << R"(, "sha256": ")"
        << (has_message ? "14d96500875c0737f38c65ad923e594e78f9fec656c579c3c183b188175642c3"
                        : "5ca5ad65db37ef83ad49d6870c6096ada4b30c0f6b12979225aea7d72a7e07a7")
        << "\"}]}";
}

static void emptying_a_chat_needs_an_option()
{
    const Options own{.data_dir = "staged"};
    uint64_t told = 0;
    const auto count = [&](const wkim_import_missing &chat) { told += chat.deleted; };

    write_chat("whole", true);
    write_chat("empty", false);
    CHECK(import_continue(own, {.dirs = {"whole"}})->added == 1);
    CHECK(import_continue(own, {.dirs = {"empty"}}).error().code == WKIM_EINVAL);
    CHECK(import_continue_with(own, {.dirs = {"empty"}}, {true, count})->deleted == 1 && told == 1);
}

static void import_takes_the_programs_options_and_reports_conflicts()
{
    for (const char *name : {"old", "used"})
        Node::start({.data_dir = name})->send({"ann", person("ben"), name}).get();
    CHECK(export_bundle({.data_dir = "old"}).error().code == WKIM_EINVAL);
    CHECK(export_bundle({.data_dir = "old", .dry_run = true})->messages == 1);
    CHECK(export_bundle({.data_dir = "old", .dir = "bundle"})->messages == 1);
    CHECK(import_bundle({}, {.dirs = {"bundle"}, .dry_run = true})->messages == 1);
    CHECK(import_v2({}, {.dirs = {"bundle"}, .dry_run = true}).error().code == WKIM_ENOTFOUND);
    CHECK(import_bundle({}, {.dirs = {"bundle"}}).error().code == WKIM_EINVAL);

    const Options own{.data_dir = "new", .config = {{"push.inProcess", "true"}}};
    CHECK(import_bundle(own, {.dirs = {"bundle"}, .skip_seq = 100})->left_out == 0);
    CHECK(Node::start(own)->send(hello).get().seq == 102);

    std::filesystem::create_directory("chats");
    std::ofstream("chats/manifest.json")
        << R"({"format": "wkim-bundle", "version": 1, "scope": "chats", "files": []})";
    CHECK(import_continue(own, {.dirs = {"chats"}, .dry_run = true})->refused_chats == 0);
    CHECK(import_continue(own, {.dirs = {"bundle"}}).error().code == WKIM_EINVAL);

    ImportOptions merge{.dirs = {"bundle"}};
    CHECK(import_bundle({"used"}, merge).error().code == WKIM_EEXIST);
    merge.merge = true;
    merge.on.left_out = [](std::string_view why, std::string_view) { throw std::string(why); };
    try {
        (void)import_bundle({"used"}, merge);
        CHECK(false);
    } catch (const std::string &why) {
        CHECK(!why.empty() && Node::start({"used"}));
    }
}

// A released function gets no overloads, because programs may take its address.
static_assert(std::is_same_v<decltype(&import_bundle), decltype(&import_v2)>);
static_assert(std::is_pointer_v<decltype(&import_continue)>);

// Uses the bundles of the test above.
static void import_takes_the_file_of_a_service()
{
    std::ofstream("wk.yaml") << "rootDir: moved\naddr: tcp://127.0.0.1:0\nhttpOn: false\n"
                                "wsAddr: ws://127.0.0.1:0\nmanager.on: false\ndemo.on: false\n"
                                "cluster.slotCount: 8\n";
    const ServiceOptions service{.config_file = "wk.yaml"};
    CHECK(!import_bundle_for({.config_file = "none.yaml"}, {.dirs = {"bundle"}}));
    CHECK(import_v2_for(service, {.dirs = {"bundle"}, .dry_run = true}).error().code ==
          WKIM_ENOTFOUND);
    CHECK(import_bundle_for(service, {.dirs = {"bundle"}})->messages == 1);
    CHECK(import_continue_for(service, {.dirs = {"chats"}, .dry_run = true}, {})->added == 0);
    Service started = Service::start(service).value();
    CHECK(Cluster(started).status()->slots.size() == 8 && started.send(hello).get().seq == 2);
}

// A Caller of another thread, which can tell whether the Node's close() would wait.
struct Worker : Caller {
    explicit Worker(const Node &node) : Caller(node.caller().value()) {}
    bool is_awaited() const { return loop_->end->is_answering(); }
};

static void close_waits_only_for_streams_that_can_still_be_written()
{
    Node node = Node::start({.data_dir = "streams"}).value();
    Worker worker(node);
    const auto ends = [&](const std::function<void(Stream &)> &end) {
        Stream stream(worker, "bot", person("ann"));
        stream.open("{}").get();
        stream.append("Hello").get();
        CHECK(worker.is_awaited());
        end(stream);
        return !worker.is_awaited();
    };
    for (const char *type : {"stream.close", "stream.error", "stream.cancel", "stream.finish"})
        CHECK(ends([&](Stream &s) { s.put({.type = type}).get(); }));
    CHECK(ends([](Stream &s) { s.close().get(); }));
    CHECK(ends([](Stream &s) { s.fail("no model").get(); }));
    CHECK(ends([](Stream &s) { s.lane("tool").finish().get(); }));
    CHECK(ends([](Stream &s) { Stream(std::move(s)).close().get(); }));
    CHECK(ends([&](Stream &s) { // the reader's stop button
        Viewer(node, "ann")
            .stream(person("bot"), s.client_msg_no(), "bot")
            .put({.type = "stream.cancel"})
            .get();
    }));
    CHECK(ends([&](Stream &s) { // the same from a client, which the writer learns at its next call
        wkim_event e = WKIM_INIT(wkim_event);
        e.channel_id = slice("ann"), e.channel_type = WKIM_CHANNEL_PERSON;
        e.from_uid = slice("bot"), e.client_msg_no = slice(s.client_msg_no());
        e.event_id = slice("stop"), e.event_type = slice("stream.cancel");
        node.call(wkim_event_put, &e).get();
        (void)s.append("more").result();
    }));
    CHECK(!ends([](Stream &s) {
        Stream tool = s.lane("tool");
        tool.append("x").get();
        tool.close().get();
        (void)tool.append("late").result();
        CHECK(!s.put({.type = "stream.delta", .payload = "no JSON"}).result());
    }));

    std::optional<Call<Lane>> kept; // outlives its abandoned Stream
    CHECK(!ends([&](Stream &s) { kept.emplace(s.append("!")).get(); }) && !worker.is_awaited());

    node.set_channel(group("banned"), WKIM_CHANNEL_FLAG_BAN).get();
    Stream refused(worker, "bot", group("banned")), invalid(worker, "bot", person(""));
    CHECK(!refused.open("{}").result() && !invalid.open("{}").result() && !worker.is_awaited());
    CHECK(ends([&](Stream &) { CHECK(worker.close()); }));
}

int main()
{
    close_waits_only_for_streams_that_can_still_be_written();
    import_takes_the_programs_options_and_reports_conflicts();
    import_takes_the_file_of_a_service();
    emptying_a_chat_needs_an_option();
    a_failed_or_abandoned_hold_frees_its_folder();
    held_nodes_and_services_join_and_keep_their_handlers();
}
