// libwkim for C++20: #include <wkim/wkim.hpp>.  All is inline, so the ABI is that of the C library,
// whose headers tell limits and error codes.  It also compiles without exceptions and RTTI.
//
// Arguments are copied before a call returns; results own their bytes.
// Threads: a Node, with its Calls, is used by one thread at a time; Node::caller() is for others.
// Callbacks and coroutines run only within poll(), run() and close(), on the thread that is there.
#ifndef WKIM_WKIM_HPP
#define WKIM_WKIM_HPP

#include <sys/epoll.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <climits>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <wkim/wkim.h>

namespace wkim {

// ---- errors -------------------------------------------------------------------------------------

struct Error {
    int code = WKIM_OK; // enum wkim_err
    int reason = 0;     // with WKIM_EDENIED: enum wkim_reason
    std::string text{};

    bool retryable() const { return wkim_err_retryable(code); }
    // Of the C call that has just returned `code` on this thread.
    static Error last(int code)
    {
        const wkim_error *e = wkim_last_error();
        return {code, 0, e->code == code ? e->text : wkim_strerror(code)};
    }
};

struct Exception : std::runtime_error {
    explicit Exception(Error e) : std::runtime_error(e.text), error(std::move(e)) {}
    Error error;
};

struct Done {}; // the value of what has none

// A value or an error.  Test it, or just take the value: that throws Exception if there is none
// (without exceptions: prints the error and aborts).
template <class T = Done> class [[nodiscard]] Result {
public:
    Result(T value) : value_(std::move(value)) {}
    Result(Error error) : error_(std::move(error)) {}

    explicit operator bool() const { return value_.has_value(); }
    const Error &error() const { return error_; } // its code is WKIM_OK when there is a value
    T &value() & { return require(), *value_; }
    const T &value() const & { return require(), *value_; }
    T value() && { return std::move(value()); }
    T *operator->() { return &value(); }
    const T *operator->() const { return &value(); }

private:
    void require() const
    {
        if (value_)
            return;
#ifdef __cpp_exceptions
        throw Exception(error_);
#else
        std::fprintf(stderr, "wkim: %s\n", error_.text.c_str());
        std::abort();
#endif
    }
    std::optional<T> value_;
    Error error_;
};

// What a C call has just returned.
inline Result<> check(int code) { return code < 0 ? Result<>(Error::last(code)) : Done{}; }

// ---- arguments: they borrow ---------------------------------------------------------------------

using Milliseconds = std::chrono::milliseconds;
inline constexpr Milliseconds forever{-1};

inline std::string_view view(wkim_slice s) { return {reinterpret_cast<const char *>(s.p), s.n}; }
inline wkim_slice slice(std::string_view s)
{
    return {reinterpret_cast<const uint8_t *>(s.data()), s.size()};
}

// Text, or anything that makes a span of std::byte or uint8_t.
struct Bytes : wkim_slice {
    Bytes() : wkim_slice{} {}
    template <class S>
        requires std::convertible_to<const S &, std::string_view>
    Bytes(const S &text) : wkim_slice(slice(text)) {}
    template <class S>
        requires std::convertible_to<const S &, std::span<const std::byte>> ||
                 std::convertible_to<const S &, std::span<const uint8_t>>
    Bytes(const S &s) : wkim_slice{reinterpret_cast<const uint8_t *>(std::data(s)), std::size(s)} {}
};

// {"ann", "ben"}, or an array, vector or span of strings or string views.
struct Uids {
    Uids(std::initializer_list<std::string_view> uids) : Uids(std::span(uids)) {}
    template <class R>
        requires requires(const R &r) { slice(*std::data(r)); }
    Uids(const R &uids)
    {
        for (const auto &uid : uids)
            slices.push_back(slice(uid));
    }
    std::vector<wkim_slice> slices;
};

struct Channel {
    std::string_view id{};
    uint8_t type = WKIM_CHANNEL_PERSON; // 0 means the same
    uint8_t kind() const { return type ? type : uint8_t{WKIM_CHANNEL_PERSON}; }
    bool operator==(const Channel &) const = default;
};
inline Channel person(std::string_view uid) { return {uid, WKIM_CHANNEL_PERSON}; }
inline Channel group(std::string_view id) { return {id, WKIM_CHANNEL_GROUP}; }

struct Outgoing {
    std::string_view from{}; // empty: the system account
    Channel to{};
    Bytes payload{};
    std::string_view client_msg_no{}; // empty: one is made; a repeated one is stored once
    std::string_view topic{};
    uint32_t expire_s = 0;
    uint8_t flags = 0;   // enum wkim_flag
    uint8_t setting = 0;
};

struct Range {
    std::string_view as{}; // who reads; needed for a person, because a chat has two sides
    uint64_t from_seq = 0; // the first message; 0: the newest `limit` messages
    int32_t limit = 0;     // 0: WKIM_SYNC_LIMIT_DEFAULT
};

// ---- results: they own --------------------------------------------------------------------------

template <auto release> struct Release {
    void operator()(auto *p) const { release(p); }
};
using Reply = std::unique_ptr<wkim_reply, Release<wkim_reply_free>>;

struct ChannelName {
    std::string id;
    uint8_t type;
    operator Channel() const { return {id, type}; }
};
struct Sent {
    int64_t id;
    uint64_t seq; // 0: not stored
    std::string client_msg_no;
};
struct Message {
    int64_t id;
    uint64_t seq, unix_ms;
    std::string from;
    ChannelName to; // as its sender names it
    std::string payload, client_msg_no, topic;
    uint8_t flags;  // enum wkim_flag
};
struct Conversation {
    ChannelName channel;
    int64_t unread;
    std::optional<Message> last;
};
struct Presence {
    std::string uid;
    uint8_t device_flag;
    bool online;
};
struct LogLine {
    int level; // enum wkim_log_level
    std::string room, event, fields;
    uint64_t dropped; // so far, because poll() was not called
};
template <class T> struct Page : std::vector<T> {
    bool more = false;
    std::string cursor; // for the next page, where the call takes one
};

// A login or a SEND that waits for its answer (wkim/admit.h).  Answer once, now or later and on any
// thread; its views end then.  One that is destroyed without an answer gets Options::fallback.
class Offer {
public:
    explicit Offer(Reply reply) : reply_(std::move(reply)) {}
    const wkim_offer &native() const { return reply_ ? *wkim_reply_offer(reply_.get()) : answered; }
    std::string_view uid() const { return view(native().uid); }
    std::string_view token() const { return view(native().token); }
    std::string_view remote() const { return view(native().remote); }
    std::string_view payload() const { return view(native().payload); }
    Channel to() const { return {view(native().channel_id), native().channel_type}; }

    // false: the answer did not count, for instance it came too late; wkim_last_error says why.
    bool accept() { return wkim_admit_accept(reply_.release()) == WKIM_OK; }
    bool refuse(int reason = 0) { return wkim_admit_refuse(reply_.release(), reason) == WKIM_OK; }
    bool replace(Bytes bytes) { return wkim_admit_replace(reply_.release(), bytes) == WKIM_OK; }

private:
    static constexpr wkim_offer answered{};
    Reply reply_;
};

namespace detail {

using Queue = std::unique_ptr<wkim_queue, Release<wkim_queue_free>>;

inline std::string text(wkim_slice s) { return std::string(view(s)); }
inline int milliseconds(Milliseconds t)
{
    return t.count() < 0 ? -1 : t.count() > INT_MAX ? INT_MAX : static_cast<int>(t.count());
}
inline Error closed() { return {WKIM_ESTOPPED, 0, "the node or caller is closed"}; }
inline bool has_nul(const std::string &path) { return path.find('\0') != path.npos; }
inline Error nul() { return {WKIM_EINVAL, 0, "the path holds a NUL character: remove it"}; }

template <class A> auto argument(const A &a)
{
    if constexpr (std::is_convertible_v<const A &, std::string_view> && !std::is_null_pointer_v<A>)
        return slice(a);
    else
        return static_cast<std::decay_t<const A>>(a);
}

inline wkim_send native(const Outgoing &m)
{
    wkim_send s = WKIM_INIT(wkim_send);
    s.from_uid = slice(m.from);
    s.channel_id = slice(m.to.id);
    s.channel_type = m.to.type;
    s.payload = m.payload;
    s.client_msg_no = slice(m.client_msg_no);
    s.topic = slice(m.topic);
    s.expire_s = m.expire_s;
    s.flags = m.flags;
    s.setting = static_cast<uint8_t>(m.setting | (m.topic.empty() ? 0 : WKIM_SETTING_TOPIC));
    return s;
}

inline Message message(const wkim_message &m)
{
    wkim_channel_id id;
    wkim_channel_id_read(&id, m.channel_type, m.channel_id);
    const wkim_slice peer = wkim_channel_id_peer(&id, m.from_uid);
    return {m.message_id,     m.message_seq, m.timestamp_ms,
            text(m.from_uid), {text(peer.n ? peer : id.base), m.channel_type},
            text(m.payload),  text(m.client_msg_no), text(m.topic), m.flags};
}

// The i-th element of a list, and below a whole answer: one overload for each type of result.
inline void read(const wkim_reply *r, size_t i, Message &out)
{
    out = message(*wkim_reply_message(r, i));
}
inline void read(const wkim_reply *r, size_t i, std::string &out)
{
    const wkim_member *member = wkim_reply_member(r, i);
    out = text(member ? member->uid : wkim_reply_name(r, i));
}
inline void read(const wkim_reply *r, size_t i, ChannelName &out)
{
    out = {text(wkim_reply_channel(r, i)->stored_id), wkim_reply_channel(r, i)->channel_type};
}
inline void read(const wkim_reply *r, size_t i, Presence &out)
{
    out = {text(wkim_reply_device(r, i)->uid), wkim_reply_device(r, i)->device_flag, true};
}
inline void read(const wkim_reply *r, size_t i, Conversation &out)
{
    const wkim_conversation *c = wkim_reply_conversation(r, i);
    out.channel = {text(c->channel_id), c->channel_type};
    out.unread = c->unread;
    if (const wkim_message *last = wkim_reply_recent(r, i, 0))
        out.last = message(*last);
}
inline void read(Reply &, Done &) {}
inline void read(Reply &r, Reply &out) { out = std::move(r); }
inline void read(Reply &r, bool &out) { out = wkim_reply_count(r.get()) != 0; }
inline void read(Reply &r, wkim_unread &out) { out = *wkim_reply_unread(r.get()); }
inline void read(Reply &r, wkim_backup &out) { out = *wkim_reply_backup(r.get()); }
inline void read(Reply &r, wkim_channel_info &out) { out = *wkim_reply_channel_info(r.get()); }
inline void read(Reply &r, Sent &out)
{
    const wkim_sent *s = wkim_reply_sent(r.get());
    out = {s->message_id, s->message_seq, text(s->client_msg_no)};
}
template <class T> void read(Reply &r, Page<T> &out)
{
    out.resize(wkim_reply_count(r.get()));
    for (size_t i = 0; i < out.size(); i++)
        read(r.get(), i, out[i]);
    if (const wkim_page *page = wkim_reply_page(r.get())) {
        out.more = page->more;
        out.cursor = text(page->cursor);
    }
}

struct Pending {
    Reply reply;
    Error error; // instead of a reply
    std::function<void(Pending &)> next;

    bool done() const { return reply || error.code != WKIM_OK; }
    template <class T> Result<T> take()
    {
        if (!reply)
            return error;
        Reply r = std::move(reply);
        error = {WKIM_EINVAL, 0, "taken already"};
        if (const int code = wkim_reply_code(r.get()))
            return Error{code, wkim_reply_reason(r.get()), wkim_reply_error(r.get())};
        T value{};
        read(r, value);
        return value;
    }
};

// How the Callers of a Node hear that it has stopped.
struct End {
    std::atomic<bool> came{false};
    Queue bell; // woken once and never read
};

// Answers and events have a queue each, so that waiting for an answer leaves events where the
// library bounds them.
struct Loop {
    static constexpr size_t turn = 512; // replies taken at once

    std::shared_ptr<wkim_node> node;    // null: closed
    bool stops_node = false;
    bool in_handler = false;
    Queue answers, events;
    Queue offers;                       // null without handlers; they wait behind no event
    std::shared_ptr<End> end = std::make_shared<End>();
    const pid_t owner = getpid();
    int fd = -1;                        // epoll of all queues
    std::atomic<bool> quit{false};
    uint64_t next_tag = 0;
    std::unordered_map<uint64_t, std::shared_ptr<Pending>> waiting;
    std::deque<std::shared_ptr<Pending>> due;
    std::unordered_map<int, std::shared_ptr<std::function<void(Reply)>>> handlers; // by kind

    ~Loop()
    {
        if (fd >= 0)
            ::close(fd);
    }
    Result<> open()
    {
        fd = epoll_create1(EPOLL_CLOEXEC);
        for (Queue *queue : {&answers, &events, &end->bell}) {
            if (Result<> r = watch(*queue); !r)
                return r;
        }
        return Done{};
    }
    Result<> watch(Queue &queue)
    {
        wkim_queue *q = queue.get();
        epoll_event readable{EPOLLIN, {}};
        if (!q) {
            if (const int code = wkim_queue_new(&q))
                return Error::last(code);
            queue.reset(q);
        }
        if (epoll_ctl(fd, EPOLL_CTL_ADD, wkim_queue_fd(q), &readable) != 0)
            return Error{WKIM_EIO, 0, "epoll: no descriptor or no memory is left"};
        return Done{};
    }
    bool take_answers(int timeout_ms)
    {
        wkim_reply *taken[turn];
        const wkim_ssize n = wkim_queue_take(answers.get(), taken, turn, timeout_ms);
        for (wkim_ssize i = 0; i < n; i++) {
            Reply reply(taken[i]);
            if (auto entry = waiting.extract(wkim_reply_tag(taken[i]))) {
                entry.mapped()->reply = std::move(reply);
                if (entry.mapped()->next)
                    make_due(std::move(entry.mapped()));
            }
        }
        return n > 0;
    }
    void make_due(std::shared_ptr<Pending> p)
    {
        due.push_back(std::move(p));
        wkim_queue_wake(events.get()); // fd is readable until poll() has come by
    }
    size_t run_due()
    {
        size_t ran = 0;
        for (size_t n = due.size(); n && !due.empty(); n--, ran++) {
            const std::shared_ptr<Pending> p = std::move(due.front());
            due.pop_front();
            if (const auto next = std::exchange(p->next, nullptr))
                next(*p);
        }
        return ran;
    }
    bool handle_next(const Queue &queue)
    {
        wkim_reply *r;
        if (!queue || wkim_queue_next(queue.get(), &r, 0) != WKIM_OK)
            return false;
        Reply event(r);
        struct Restore {
            bool &flag, before;
            ~Restore() { flag = before; }
        } restore{in_handler, std::exchange(in_handler, true)};
        if (const auto handler = handlers[wkim_reply_kind(r)]) // a copy: it may replace itself
            (*handler)(std::move(event));
        return true;
    }
    // What a stopped node has left.  A handler that closes it returns before it is called again.
    size_t run_rest()
    {
        size_t ran = run_due();
        if (in_handler)
            return ran;
        while (handle_next(events))
            ran++;
        handlers.clear();
        return ran;
    }
    void drop_events()
    {
        size_t lost = 0;
        for (wkim_reply *r; events && wkim_queue_next(events.get(), &r, 0) == WKIM_OK;) {
            lost += wkim_reply_kind(r) != WKIM_EVENT_LOG;
            wkim_reply_free(r);
        }
        if (lost)
            std::fprintf(stderr, "wkim: %zu events were dropped: call close() to get them\n", lost);
    }
    size_t poll(int timeout_ms)
    {
        epoll_event ready;
        if (!node)
            return run_rest(); // those behind one that threw in close()
        if (timeout_ms != 0)
            epoll_wait(fd, &ready, 1, timeout_ms);
        if (end->came) {
            (void)stop();
            return run_due();
        }
        take_answers(0);
        size_t ran = run_due();
        // Offers go first.  A flood of them gets one turn, and then alternates with events.
        for (size_t n = turn, credit = turn; n; n--, credit++, ran++) {
            for (; credit && node && handle_next(offers); credit--)
                ran++;
            if (!node || !handle_next(events))
                break;
        }
        if (!node)
            return ran + run_rest();
        if (!due.empty())
            wkim_queue_wake(events.get());
        return ran;
    }
    Result<> stop()
    {
        const std::shared_ptr<wkim_node> last = std::move(node);
        if (!last)
            return Done{};
        Result<> stopped = check(stops_node ? wkim_node_stop(last.get(), 10000) : WKIM_OK);
        epoll_ctl(fd, EPOLL_CTL_DEL, wkim_queue_fd(end->bell.get()), nullptr);
        if (stops_node) {
            end->came = true;
            wkim_queue_wake(end->bell.get());
        }
        if (offers) // nobody takes those that are left
            epoll_ctl(fd, EPOLL_CTL_DEL, wkim_queue_fd(offers.get()), nullptr);
        while (answers && take_answers(0)) {}
        for (auto &[tag, p] : std::exchange(waiting, {})) {
            p->error = {WKIM_EUNKNOWN, 0, "closed before the answer came"};
            due.push_back(p);
        }
        return stopped;
    }
    Result<> close(bool with_events)
    {
        if (owner != getpid()) { // a forked child must not touch the queues
            for (Queue *queue : {&answers, &events, &offers, &end->bell})
                (void)queue->release();
            node.reset();
            due.clear();
        }
        Result<> stopped = stop();
        if (!with_events)
            drop_events();
        run_rest();
        return stopped;
    }
};

} // namespace detail

// ---- calls --------------------------------------------------------------------------------------

// A call that is under way.  Take its result once: get(), result(), then() or co_await.  Without
// that it is done all the same, but nobody hears of a failure.
template <class T = Done> class [[nodiscard]] Call {
public:
    Call(Call &&) noexcept = default;
    Call &operator=(Call &&) noexcept = default;

    // Whether the result came in time; if not, the call goes on.
    bool wait(Milliseconds timeout = forever)
    {
        using Clock = std::chrono::steady_clock;
        int left = detail::milliseconds(timeout);
        const auto end = left > 0 ? Clock::now() + Milliseconds(left) : Clock::time_point();
        while (!pending_->done() && (loop_->take_answers(left) || left != 0)) {
            if (left > 0)
                left = detail::milliseconds(
                    std::max(Milliseconds(0), std::chrono::ceil<Milliseconds>(end - Clock::now())));
        }
        return pending_->done();
    }
    Result<T> result() { return wait(), pending_->template take<T>(); }
    T get() { return result().value(); }
    // f(Result<T>) runs once, within poll() or close(); at once if it is closed already.
    template <std::invocable<Result<T>> F> void then(F f) &&
    {
        if constexpr (!std::copy_constructible<F>) {
            auto shared = std::make_shared<F>(std::move(f));
            std::move(*this).then([shared](Result<T> r) { (*shared)(std::move(r)); });
        } else if (!loop_->node) {
            f(result());
        } else {
            pending_->next = [g = std::move(f)](detail::Pending &p) mutable { g(p.take<T>()); };
            if (pending_->done())
                loop_->make_due(pending_);
        }
    }

    // co_await gives Result<T>, in any type of coroutine, which may be destroyed while it waits.
    struct Awaiter {
        explicit Awaiter(std::shared_ptr<detail::Pending> p) : pending(std::move(p)) {}
        ~Awaiter() { pending->next = nullptr; }
        bool await_ready() const { return pending->done(); }
        void await_suspend(std::coroutine_handle<> waiter)
        {
            pending->next = [waiter](detail::Pending &) { waiter.resume(); };
        }
        Result<T> await_resume() { return pending->template take<T>(); }
        std::shared_ptr<detail::Pending> pending;
    };
    Awaiter operator co_await() { return Awaiter(pending_); }

private:
    friend class Caller;
    // Of the C call that was given loop->next_tag, or failed.
    Call(std::shared_ptr<detail::Loop> loop, Error failed)
        : loop_(std::move(loop)), pending_(std::make_shared<detail::Pending>())
    {
        if (failed.code == WKIM_OK)
            loop_->waiting.emplace(loop_->next_tag++, pending_);
        else
            pending_->error = std::move(failed);
    }
    std::shared_ptr<detail::Loop> loop_;
    std::shared_ptr<detail::Pending> pending_;
};

// The simplest coroutine: it starts at once and frees itself.  As with a thread, an exception that
// leaves it ends the program.
struct Task {
    struct promise_type {
        Task get_return_object() { return {}; }
        std::suspend_never initial_suspend() noexcept { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() { std::terminate(); }
    };
};

// The calls of a node, for one thread at a time.
class Caller {
public:
    Caller(Caller &&) noexcept = default;
    Caller &operator=(Caller &&other) noexcept
    {
        Caller old(std::move(other));
        loop_.swap(old.loop_);
        return *this;
    }
    // As close(), but what callbacks throw is only written to stderr, and so is the number of the
    // events that wait: what their handlers use may be gone.
    ~Caller()
    {
#ifdef __cpp_exceptions
        do {
            try {
                (void)finish(false);
            } catch (const std::exception &e) {
                std::fprintf(stderr, "wkim: a callback threw in a destructor: %s\n", e.what());
            } catch (...) {
                std::fprintf(stderr, "wkim: a callback threw in a destructor\n");
            }
        } while (loop_ && !loop_->due.empty());
#endif
        (void)finish(false);
    }
    // Stops the node if this is a Node.  Calls under way get their answer, or WKIM_EUNKNOWN; later
    // ones WKIM_ESTOPPED.  The data directory is free when all Callers are closed, too, which
    // their next poll() does.  Handlers get all events that wait; if one of them is who closes,
    // after it has returned.
    Result<> close() { return finish(true); }

    // Waits until there is something to do, at most `timeout`, and runs callbacks and coroutines.
    // Returns how many.  What a callback throws comes out here; the others run next time.
    size_t poll(Milliseconds timeout = Milliseconds(0))
    {
        return std::shared_ptr(loop_)->poll(detail::milliseconds(timeout));
    }
    int fd() const { return loop_->fd; } // for a loop of your own: call poll() while it is readable
    void run()                           // polls until quit(), or close() of this or the Node
    {
        for (const auto loop = loop_; loop->node && !loop->quit.exchange(false);)
            loop->poll(-1);
    }
    void quit() // any thread
    {
        const auto loop = loop_; // who returns from run() may destroy *this
        loop->quit = true;
        wkim_queue_wake(loop->events.get());
    }

    wkim_node *native() const { return loop_->node.get(); } // null when closed
    // Any C call that takes a queue, without node, queue and tag; texts become slices:
    //   node.call(wkim_user_device_quit, "ann", -1).get();
    template <class T = Reply, class F, class... A> Call<T> call(F function, const A &...arguments)
    {
        if (!native())
            return {loop_, detail::closed()};
        const int code = function(native(), detail::argument(arguments)..., loop_->answers.get(),
                                  loop_->next_tag);
        return {loop_, code == WKIM_OK ? Error{} : Error::last(code)};
    }

    Call<Sent> send(const Outgoing &message)
    {
        const wkim_send s = detail::native(message);
        return call<Sent>(wkim_message_send, &s);
    }
    // As send() for each, but the node's threads are woken once.
    std::vector<Call<Sent>> send_many(std::span<const Outgoing> messages)
    {
        struct Hold {
            Hold() { wkim_calls_hold(); }
            ~Hold() { wkim_calls_release(); }
        } hold;
        std::vector<Call<Sent>> calls;
        calls.reserve(messages.size());
        for (const Outgoing &message : messages)
            calls.push_back(send(message));
        return calls;
    }
    Call<Page<Message>> history(Channel c, const Range &range = {}) // oldest first
    {
        wkim_message_range r = WKIM_INIT(wkim_message_range);
        r.login_uid = slice(range.as);
        r.channel_id = slice(c.id);
        r.channel_type = c.kind();
        r.start_seq = range.from_seq;
        r.pull_up = range.from_seq != 0;
        r.limit = range.limit;
        return call<Page<Message>>(wkim_message_sync, &r);
    }

    Call<> set_channel(Channel c, uint32_t flags = 0) // enum wkim_channel_flag
    {
        return call<Done>(wkim_channel_set, c.id, c.kind(), flags);
    }
    Call<wkim_channel_info> channel(Channel c)
    {
        return call<wkim_channel_info>(wkim_channel_get, c.id, c.kind());
    }
    Call<Page<ChannelName>> channels(std::string_view cursor = {}, uint32_t limit = 0)
    {
        return call<Page<ChannelName>>(wkim_channels, cursor, limit);
    }
    Call<> add_members(Channel c, const Uids &uids, wkim_list list = WKIM_LIST_SUBSCRIBER)
    {
        return change_list(c, uids, list, WKIM_LIST_OP_ADD);
    }
    Call<> remove_members(Channel c, const Uids &uids, wkim_list list = WKIM_LIST_SUBSCRIBER)
    {
        return change_list(c, uids, list, WKIM_LIST_OP_REMOVE);
    }
    Call<bool> is_member(Channel c, std::string_view uid, wkim_list list = WKIM_LIST_SUBSCRIBER)
    {
        return call<bool>(wkim_channel_list_has, list, c.id, c.kind(), uid);
    }
    Call<Page<std::string>> members(Channel c, std::string_view cursor = {}, uint32_t limit = 0,
                                    wkim_list list = WKIM_LIST_SUBSCRIBER)
    {
        return call<Page<std::string>>(wkim_channel_list_get, list, c.id, c.kind(), cursor, limit);
    }

    Call<> set_token(std::string_view uid, std::string_view token, uint8_t device = WKIM_DEVICE_APP,
                     uint8_t level = WKIM_DEVICE_SLAVE)
    {
        return call<Done>(wkim_user_token_set, uid, token, device, level);
    }
    // Ends the connections of a user, however they were let in, and takes the tokens away.
    Call<> kick(std::string_view uid, int device = -1)
    {
        return call<Done>(wkim_user_kick, uid, device);
    }
    Call<Page<std::string>> users(std::string_view cursor = {}, uint32_t limit = 0)
    {
        return call<Page<std::string>>(wkim_users, cursor, limit);
    }
    Call<Page<Presence>> online(const Uids &uids) // one for each connection
    {
        return call<Page<Presence>>(wkim_user_online, uids.slices.data(), uids.slices.size());
    }
    Call<Page<Conversation>> conversations(std::string_view uid) // newest first
    {
        wkim_conversation_query query = WKIM_INIT(wkim_conversation_query);
        query.uid = slice(uid);
        return call<Page<Conversation>>(wkim_conversation_sync, &query);
    }
    Call<wkim_unread> unread(std::string_view uid)
    {
        return call<wkim_unread>(wkim_conversation_unread, uid);
    }
    Call<> mark_read(std::string_view uid, Channel c)
    {
        return call<Done>(wkim_conversation_clear_unread, uid, c.id, c.kind());
    }

    Call<wkim_backup> backup(const std::string &dir)
    {
        if (detail::has_nul(dir))
            return {loop_, detail::nul()};
        return call<wkim_backup>([&](wkim_node *n, wkim_queue *q, uint64_t tag) {
            return wkim_node_backup(n, dir.c_str(), q, tag);
        });
    }
    Result<> configure(const std::string &key, const std::string &value)
    {
        return now(wkim_node_configure, key.c_str(), value.c_str());
    }
    Result<std::string> metrics() const // for Prometheus
    {
        char *text = nullptr;
        const Result<> r = now(wkim_node_metrics, &text);
        const std::unique_ptr<char, Release<wkim_text_free>> owner(text);
        return r ? Result<std::string>(text) : r.error();
    }

protected:
    friend class Node;
    Caller() : loop_(std::make_shared<detail::Loop>()) {}
    Result<> finish(bool with_events)
    {
        return loop_ ? std::shared_ptr(loop_)->close(with_events) : Done{};
    }
    template <class F, class... A> Result<> now(F function, A... arguments) const
    {
        return native() ? check(function(native(), arguments...)) : detail::closed();
    }
    Call<> change_list(Channel c, const Uids &uids, wkim_list list, wkim_list_op op)
    {
        return call<Done>(wkim_channel_list_change, list, op, c.id, c.kind(), uids.slices.data(),
                          uids.slices.size());
    }
    std::shared_ptr<detail::Loop> loop_;
};

// ---- the node -----------------------------------------------------------------------------------

struct Options {
    struct Key {
        std::string name, value;
    };
    std::string data_dir{};
    std::vector<Key> config{};             // as in wk.yaml: {{"tokenAuthOn", "true"}}
    std::function<void(Offer)> on_login{}; // not set: only the node's own rules count
    std::function<void(Offer)> on_send{};
    Milliseconds admit_timeout{3000};
    wkim_admit_fallback fallback = WKIM_FALLBACK_REFUSE;
    std::function<void(LogLine)> on_log{}; // not set: the node's threads write to stderr
    wkim_log_level log_level = WKIM_LOG_WARN;
    Milliseconds ready_timeout{60000};
};

class Node : public Caller {
public:
    // Beyond so many events (or 256 MiB) that wait for poll() the oldest are dropped and logged.
    static constexpr size_t events_max = 100000;

    // Returns when the node serves.
    static Result<Node> start(const Options &options)
    {
        for (int tries = 1;; tries++) { // who joins a cluster is told to begin anew: wkim/node.h
            Node node;
            const Result<> r = node.open(options);
            if (r)
                return node;
            if (r.error().code != WKIM_EAGAIN || tries == 3)
                return r.error();
        }
    }
    // For another thread.  Any thread, while this one is not being closed.
    Result<Caller> caller() const
    {
        Caller other;
        other.loop_->node = loop_->node;
        other.loop_->end = loop_->end;
        const Result<> r = native() ? other.loop_->open() : detail::closed();
        return r ? Result<Caller>(std::move(other)) : r.error();
    }
    // "tcp://host:port", "ws://...", with PEM files "tls://..." and "wss://...".  Gives the port.
    Result<uint16_t> listen(const std::string &address, const std::string &cert_file = {},
                            const std::string &key_file = {})
    {
        wkim_listen_options o = WKIM_INIT(wkim_listen_options);
        uint16_t port = 0;
        o.cert_file = cert_file.c_str();
        o.key_file = key_file.c_str();
        const Result<> r = now(wkim_node_listen, address.c_str(), &o, &port);
        return r ? Result<uint16_t>(port) : r.error();
    }
    // Each replaces the function before it.
    void on_message(std::invocable<Message> auto f) // stored from now on, the program's own too
    {
        subscribe(WKIM_EVENT_MESSAGE, [g = std::move(f)](Reply r) mutable {
            if (const wkim_message *m = wkim_reply_message(r.get(), 0))
                g(detail::message(*m));
        });
    }
    void on_presence(std::invocable<Presence> auto f)
    {
        subscribe(WKIM_EVENT_ONLINE, [g = std::move(f)](Reply r) mutable {
            const wkim_presence *p = wkim_reply_presence(r.get());
            g(Presence{detail::text(p->uid), p->device_flag, p->online != 0});
        });
    }

private:
    Node() = default;
    void handle(int kind, std::function<void(Reply)> f)
    {
        loop_->handlers[kind] = std::make_shared<decltype(f)>(std::move(f));
    }
    void subscribe(int kind, std::function<void(Reply)> f)
    {
        if (now(wkim_node_events, loop_->events.get(), event_mask_ |= 1u << kind, events_max))
            handle(kind, std::move(f));
    }
    int make(const Options &o)
    {
        wkim_config *c = nullptr;
        wkim_node *n = nullptr;
        int code = wkim_config_new(&c);
        const std::unique_ptr<wkim_config, Release<wkim_config_free>> owner(c);
        const auto set = [&](const char *key, const std::string &value) {
            code = code ? code : wkim_config_set(c, key, value.c_str(), WKIM_SOURCE_FLAG, nullptr);
        };
        set("dataDir", o.data_dir);
        for (const Options::Key &key : o.config)
            set(key.name.c_str(), key.value);
        if (code == WKIM_OK && (code = wkim_node_new(&n, c)) == WKIM_OK)
            loop_->node.reset(n, wkim_node_free);
        loop_->stops_node = true;
        return code;
    }
    int set_log(const Options &o)
    {
        const auto print = [](void *, int, const char *room, const char *event, const char *rest) {
            std::fprintf(stderr, "wkim: %s %s %s\n", room, event, rest);
        };
        if (!o.on_log) {
            wkim_node_set_log(native(), o.log_level, print, nullptr);
            return WKIM_OK;
        }
        handle(WKIM_EVENT_LOG, [f = o.on_log](Reply r) {
            using detail::text;
            const wkim_log_line *l = wkim_reply_log(r.get());
            f({l->level, text(l->room), text(l->event), text(l->fields), l->dropped});
        });
        // With room for the lines that tell of dropped events.
        return wkim_node_set_log_queue(native(), o.log_level, loop_->events.get(), events_max + 64);
    }
    int set_admission(const Options &o)
    {
        wkim_admit_options a = WKIM_INIT(wkim_admit_options);
        a.kinds = (o.on_login ? unsigned{WKIM_ADMIT_LOGIN} : 0) |
                  (o.on_send ? unsigned{WKIM_ADMIT_SEND} : 0);
        a.timeout_ms = static_cast<uint32_t>(detail::milliseconds(o.admit_timeout));
        a.fallback = o.fallback;
        handle(WKIM_EVENT_ADMIT, [on_login = o.on_login, on_send = o.on_send](Reply r) {
            const bool login = wkim_reply_offer(r.get())->kind == WKIM_ADMIT_LOGIN;
            (login ? on_login : on_send)(Offer(std::move(r)));
        });
        return a.kinds ? wkim_node_admit(native(), loop_->offers.get(), &a) : WKIM_OK;
    }
    Result<> open(const Options &o)
    {
        if (o.data_dir.empty())
            return Error{WKIM_EINVAL, 0, "Options::data_dir is empty: name a folder"};
        if (detail::has_nul(o.data_dir))
            return detail::nul();
        if (Result<> r = loop_->open(); !r)
            return r;
        if (Result<> r = o.on_login || o.on_send ? loop_->watch(loop_->offers) : Done{}; !r)
            return r;
        int code = make(o);
        code = code ? code : set_log(o);
        code = code ? code : set_admission(o);
        code = code ? code : wkim_node_start(native());
        code = code ? code : wkim_node_wait_ready(native(), detail::milliseconds(o.ready_timeout));
        return check(code);
    }
    uint32_t event_mask_ = 0;
};

// Makes data_dir, which has no data yet, from a backup (wkim/backup.h).  Blocks.
inline Result<wkim_backup> restore(const std::string &dir, const std::string &data_dir)
{
    if (detail::has_nul(dir) || detail::has_nul(data_dir))
        return detail::nul();
    wkim_backup found = WKIM_INIT(wkim_backup);
    const Result<> r = check(wkim_backup_restore(dir.c_str(), data_dir.c_str(), &found));
    return r ? Result<wkim_backup>(found) : r.error();
}

} // namespace wkim
#endif
