// What the examples do not show: errors, lifetimes, threads.  Runs in an empty folder.
#include <wkim/wkim.hpp>

#include <poll.h>
#include <thread>

#define CHECK(...) \
    ((__VA_ARGS__) ? void() : (std::fprintf(stderr, "line %d\n", __LINE__), std::_Exit(1)))

using namespace wkim;
using namespace std::chrono_literals;

static const Outgoing hello{.from = "ann", .to = person("ben"), .payload = "hello"};

static int never_answers(wkim_node *, wkim_queue *, uint64_t) { return WKIM_OK; }
static bool readable(const Caller &c)
{
    pollfd p{c.fd(), POLLIN, 0};
    return poll(&p, 1, 0) == 1;
}
static bool says(const Error &e, int code, const char *words)
{
    return e.code == code && e.text.find(words) != e.text.npos;
}

static void errors_are_values_or_exceptions(Node &node)
{
    const Error too_fast{WKIM_EDENIED, WKIM_REASON_RATE_LIMIT};
    CHECK(too_fast.outcome() == WKIM_OUTCOME_RETRY && !too_fast.retryable());
    CHECK(says(Node::start({}).error(), WKIM_EINVAL, "data_dir"));
    CHECK(says(Node::start({.data_dir = "data"}).error(), WKIM_EBUSY, "in use"));
    CHECK(says(Node::start({"x", {{"connIdleTime", "soon"}}}).error(), WKIM_ECONFIG, "soon"));
    CHECK(node.listen("gopher://x").error().code == WKIM_EINVAL);
    CHECK(says(restore_with({}).error(), WKIM_EINVAL, "data_dir"));
    CHECK(restore("nothing", "x").error().code == WKIM_ENOTFOUND);
    const std::string cut("a\0b", 3);
    CHECK(says(node.backup(cut).result().error(), WKIM_EINVAL, "NUL"));
    CHECK(says(restore("x", cut).error(), WKIM_EINVAL, "NUL"));
    CHECK(says(Node::start({.data_dir = cut}).error(), WKIM_EINVAL, "NUL"));
    CHECK(!Offer(nullptr).accept() && Offer(nullptr).uid().empty()); // as after its answer
    node.set_channel(group("banned"), WKIM_CHANNEL_FLAG_BAN).get();
    try {
        node.send({.from = "ann", .to = group("banned"), .payload = "x"}).get();
        CHECK(false);
    } catch (const Exception &e) {
        CHECK(e.error.code == WKIM_EDENIED && e.error.reason == WKIM_REASON_BAN);
    }
    const Outgoing three[] = {hello, {.payload = "to nobody"}, hello};
    auto calls = node.send_many(three);
    CHECK(calls[2].get().seq == 2 && calls[0].get().seq == 1);
    CHECK(says(calls[1].result().error(), WKIM_EINVAL, "channel_id"));
    CHECK(says(calls[0].result().error(), WKIM_EINVAL, "taken"));
}

static void results_have_what_was_given(Node &node)
{
    const Channel g = group("g");
    node.add_members(g, std::vector<std::string>{"cay", "dan"}).get();
    const Sent sent = node.send({"cay", g, std::vector<uint8_t>{0, 255}, "no", "topic", 0, 2}).get();
    const Conversation c = node.conversations("dan").get().at(0);
    CHECK(c.channel == g && c.unread == 1 && c.last->id == sent.id && sent.client_msg_no == "no");
    CHECK(c.last->payload == std::string("\0\377", 2) && c.last->topic == "topic");
    node.mark_read("dan", g).get();
    CHECK(node.unread("dan").get().messages == 0 && node.channel(g).get().subscribers == 2);
    CHECK(node.members(g, node.members(g, {}, 1).get().cursor).get().at(0) == "dan");
    CHECK(node.is_member(g, "dan").get() && !node.is_member(g, "dan", WKIM_LIST_DENY).get());
    CHECK(node.channels().get().size() == 2 && node.online({"dan"}).get().empty());
    node.set_token("eve", "secret", WKIM_DEVICE_PC).get();
    CHECK(node.users().get().at(0) == "eve");
    const Reply devices = node.call(wkim_user_devices, "eve").get();
    CHECK(wkim_reply_device(devices.get(), 0)->device_flag == WKIM_DEVICE_PC);
    CHECK(node.kick("eve").result() && node.kick("").result().error().code == WKIM_EINVAL);
}

static void callbacks_run_in_poll_only_and_survive_each_other(Caller caller)
{
    int ran = 0;
    caller.send({}).then([](Result<Sent> r) { r.value(); });
    caller.send(hello).then([&, one = std::make_unique<int>(1)](Result<Sent>) {
        caller.send(hello).get();
        ran += *one;
    });
    caller.send(hello).get(); // takes the other answer, too
    CHECK(ran == 0 && readable(caller));
    try {
        caller.poll();
        CHECK(false);
    } catch (const Exception &) {
        CHECK(ran == 0 && readable(caller));
    }
    CHECK(caller.poll(forever) == 1 && ran == 1 && !readable(caller));
    CHECK(!caller.call(never_answers).wait(5ms) && !caller.call(never_answers).wait(0ms));
}

struct OwnHandle : std::suspend_always {
    std::coroutine_handle<> *out;
    bool await_suspend(std::coroutine_handle<> h) { return *out = h, false; }
};
template <class T> static Task await(Call<T> call, int &code, std::coroutine_handle<> &self)
{
    OwnHandle own{{}, &self};
    co_await own;
    const Result<T> result = co_await call;
    code = result.error().code;
}

static void coroutines_may_be_destroyed_and_are_ended_by_close(Caller caller)
{
    std::coroutine_handle<> self;
    int code = 1;
    await(caller.send(hello), code, self);
    self.destroy();
    caller.send(hello).get();
    CHECK(caller.poll() == 0 && code == 1);
    await(caller.call(never_answers), code, self);
    CHECK(caller.close() && code == WKIM_EUNKNOWN);
    await(caller.send(hello), code, self);
    CHECK(code == WKIM_ESTOPPED && caller.metrics().error().code == WKIM_ESTOPPED);
}

static void other_threads_call_and_quit(Node &node)
{
    int seen = 0;
    node.on_message([&](const Message &m) { seen += m.to == person("ben"); });
    std::thread other([&] {
        Caller caller = node.caller().value();
        for (int i = 0; i < 20; i++)
            caller.send(hello).get();
        node.quit();
    });
    node.send(hello).get();
    node.run();
    other.join();
    while (seen < 21)
        node.poll(forever);
    node.on_message([](const Message &) {});
}

static void calls_and_callers_outlive_the_node(Node &node)
{
    Caller caller = node.caller().value();
    auto under_way = node.send(hello);
    node = Node::start({.data_dir = "other"}).value();
    const uint64_t seq = under_way.get().seq;
    CHECK(caller.send(hello).result().error().code == WKIM_ESTOPPED && caller.close());
    CHECK(Node::start({.data_dir = "data"})->send(hello).get().seq == seq + 1);
}

static void callbacks_may_throw_in_a_destructor(Node &node)
{
    int ran = 0;
    {
        Caller caller = node.caller().value();
        for (int i = 0; i < 2; i++)
            caller.call(never_answers).then([&](Result<Reply> r) { ran++, r.value(); });
    }
    CHECK(ran == 2);
}

static void the_end_of_the_node_ends_the_run_of_its_callers(Node &node)
{
    Caller one = node.caller().value(), two = node.caller().value();
    std::thread other([&] { one.run(); });
    CHECK(node.close());
    other.join();
    CHECK(readable(two) && two.poll(forever) == 0 && !readable(two));
    CHECK(Node::start({.data_dir = "other"}));
}

static void close_delivers_the_events_that_wait()
{
    const std::vector<Outgoing> many(2000, hello);
    for (const std::string how : {"close", "handler", "throw", "destructor"}) {
        uint64_t seen = 0;
        bool inside = false;
        Node node = Node::start({.data_dir = how}).value();
        node.on_message([&](const Message &m) {
            CHECK(m.seq == ++seen && how != "destructor" && !std::exchange(inside, true));
            CHECK(how != "handler" || node.close());
            inside = false;
            if (how == "throw" && seen == 5)
                throw 5;
        });
        node.send_many(many).back().get();
        if (how == "destructor")
            continue; // run.py reads its line
        try {
            how == "handler" ? node.run() : (void)node.close();
        } catch (int) {
            CHECK(seen == 5 && node.close());
        }
        CHECK(seen == many.size());
    }
}

static void close_lets_handlers_answer()
{
    Node node = Node::start({.data_dir = "answers"}).value();
    int answered = 0;
    node.on_message([&](const Message &m) {
        if (m.from != "robot")
            node.history(m.to, {.as = m.from}).then([&, to = m.from](auto) {
                node.send({.from = "robot", .to = {to}, .payload = "yes"})
                    .then([&](const Result<Sent> &sent) { answered += sent ? 1 : 0; });
            });
    });
    const std::vector<Outgoing> questions(20, {.from = "ann", .to = {"robot"}, .payload = "?"});
    node.send_many(questions).back().get();
    CHECK(node.close() && answered == 20);
}

static void offers_go_before_events()
{
    int seen = 0, seen_at_login = -1;
    const auto on_login = [&](Offer offer) { seen_at_login = seen, offer.accept(); };
    Node node = Node::start({.data_dir = "offers",
                             .config = {{"tokenAuthOn", "false"}},
                             .on_login = on_login,
                             .admit_timeout = 60s})
                    .value();
    wkim_session *session;
    const auto log_in = [&] {
        wkim_session_options options = WKIM_INIT(wkim_session_options);
        wkim_packet p = WKIM_INIT(wkim_packet);
        uint8_t frame[256];
        options.on_ready = [](void *) {};
        p.type = WKIM_PACKET_CONNECT, p.version = 5, p.uid = slice("cay");
        p.key = slice("CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
        const auto n = static_cast<size_t>(wkim_packet_encode(&p, 5, frame, sizeof(frame)));
        CHECK(wkim_session_open(&session, node.native(), &options) == WKIM_OK);
        CHECK(wkim_session_feed(session, frame, n) == WKIM_OK);
    };
    node.on_message([&](const Message &) {
        if (seen++ == 0)
            log_in();
        if (seen_at_login < 0)
            std::this_thread::sleep_for(10ms);
    });
    node.send_many(std::vector<Outgoing>(500, hello)).back().get();
    while (seen_at_login < 0)
        node.poll(forever);
    CHECK(seen_at_login < 500);
    wkim_session_close(session);
    CHECK(node.close());
}

// Its pause is longer than any wait for a reader that shows no work.
static void close_waits_for_a_stream_on_another_thread()
{
    Node node = Node::start({.data_dir = "writing"}).value();
    std::thread writer;
    node.on_message([&](const Message &m) {
        if (m.from != "ann")
            return;
        writer = std::thread([own = node.caller().value(), passed = node.answering()]() mutable {
            std::this_thread::sleep_for(100ms);
            Stream answer(own, "ben", person("ann"));
            answer.open("{}").get();
            passed.reset();
            std::this_thread::sleep_for(2200ms);
            CHECK(answer.append("late").result() && answer.close().result());
        });
    });
    node.send(hello).get();
    CHECK(node.close());
    writer.join();
}

static void type_zero_is_a_person_in_all_calls()
{
    Node node = Node::start({.data_dir = "zero"}).value();
    node.send({.from = "ann", .to = {"ben", 0}}).get();
    CHECK(node.history({"ben", 0}, {.as = "ann"}).get().size() == 1);
    node.add_members({"ben", 0}, {"eve"}, WKIM_LIST_DENY).get();
    CHECK(node.is_member(person("ben"), "eve", WKIM_LIST_DENY).get());
}

int main()
{
    bool logged = false;
    const auto log = [&](const LogLine &line) { logged |= line.event == "backup_failed"; };
    Node node = Node::start({.data_dir = "data", .on_log = log}).value();

    CHECK(!node.backup("data/LOCK/x").result() && !logged && node.poll() && logged);
    close_delivers_the_events_that_wait();
    close_lets_handlers_answer();
    close_waits_for_a_stream_on_another_thread();
    offers_go_before_events();
    type_zero_is_a_person_in_all_calls();
    errors_are_values_or_exceptions(node);
    results_have_what_was_given(node);
    callbacks_run_in_poll_only_and_survive_each_other(node.caller().value());
    coroutines_may_be_destroyed_and_are_ended_by_close(node.caller().value());
    other_threads_call_and_quit(node);
    calls_and_callers_outlive_the_node(node);
    callbacks_may_throw_in_a_destructor(node);
    the_end_of_the_node_ends_the_run_of_its_callers(node);
}
