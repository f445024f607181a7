// Results, calls and the event loop of the C++ binding. Programs include <wkim/wkim.hpp>.
#ifndef WKIM_CORE_HPP
#define WKIM_CORE_HPP

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <climits>
#include <coroutine>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <wkim/wkim.h>

#include "open_streams.hpp"

namespace wkim {

// ---- errors -------------------------------------------------------------------------------------

struct Error {
    int code = WKIM_OK; // enum wkim_err
    int reason = 0;     // with WKIM_EDENIED, and a call's WKIM_EBUSY: enum wkim_reason
    std::string text{};
    std::string_view refusal{}; // why a call of Updates was refused, such as "not_author"

    // Whether the call was refused for good, should be repeated, or may have been done.
    wkim_outcome outcome() const { return wkim_outcome(wkim_err_outcome(code, reason)); }
    // By the code alone, so it is false for a rate limit. outcome() also knows the reason.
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

namespace detail {
// Unset: the rights of the user, if one is named. True needs a user. False: the back-end's rights.
inline uint8_t enforcement(std::optional<bool> enforce)
{
    return enforce == false ? WKIM_ENFORCE_OFF : enforce.has_value();
}
} // namespace detail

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
inline bool valid_channel_id(std::string_view id)
{
    return wkim_channel_name_check(slice(id)) == WKIM_ID_FINE;
}

struct Outgoing {
    std::string_view from{}; // empty: the system account
    Channel to{};
    Bytes payload{};
    std::string_view client_msg_no{}; // empty: one is made; a repeated one is stored once
    std::string_view topic{};
    uint32_t expire_s = 0;
    uint8_t flags = 0;   // enum wkim_flag
    uint8_t setting = 0;
    std::optional<Uids> file_ids{}; // attachments whose ids the payload does not show
};

struct Range {
    std::string_view as{}; // who reads; needed for a person, because a chat has two sides
    uint64_t from_seq = 0; // the first message; 0: the newest `limit` messages
    int32_t limit = 0;     // 0: WKIM_SYNC_LIMIT_DEFAULT
    std::optional<bool> enforce{}; // false: with the back-end's rights, although a user is named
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
    std::string events{}; // wkim_message.events; stream_text() reads it
    uint64_t version = 0, updated_ms = 0; // of the last edit or the recall
    std::string revoker{};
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
    int64_t edited_message_id() const { return native().edited_message_id; } // 0: not an edit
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
inline Error held() { return {WKIM_EAGAIN, 0, "do this after wait_ready() has succeeded"}; }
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
    if (m.file_ids) {
        s.file_ids = m.file_ids->slices.data();
        s.n_file_ids = m.file_ids->slices.size();
    }
    return s;
}

inline Message message(const wkim_message &m)
{
    wkim_channel_id id;
    wkim_channel_id_read(&id, m.channel_type, m.channel_id);
    const wkim_slice peer = wkim_channel_id_peer(&id, m.from_uid);
    return {m.message_id,     m.message_seq, m.timestamp_ms,
            text(m.from_uid), {text(peer.n ? peer : id.base), m.channel_type},
            text(m.payload),  text(m.client_msg_no), text(m.topic), m.flags, text(m.events),
            m.version,        m.updated_ms,  text(m.revoker)};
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
// Prints what a wkim_backup has no member for.
inline void warn_of(const wkim_backup_files &files)
{
    if (files.left_out == WKIM_LEFT_OUT_FOLDER)
        std::fputs("wkim: the attachments are left out: see wkim/backup_files.hpp\n", stderr);
    if (files.left_out == WKIM_LEFT_OUT_BUCKET)
        std::fputs("wkim: the attachments are left out, because they are in a bucket\n", stderr);
    if (files.missing)
        std::fputs("wkim: the backup lacks attachments that its messages carry\n", stderr);
}
inline void read(Reply &r, wkim_backup &out)
{
    out = *wkim_reply_backup(r.get());
    warn_of(*wkim_reply_backup_files(r.get()));
}
inline void read(Reply &r, wkim_channel_info &out) { out = *wkim_reply_channel_info(r.get()); }
inline void read(Reply &r, Sent &out)
{
    const wkim_sent *s = wkim_reply_sent(r.get());
    out = {s->message_id, s->message_seq, text(s->client_msg_no)};
}
inline void read(Reply &r, wkim_newest &out) { out = *wkim_reply_newest(r.get()); }
inline void read(Reply &r, wkim_deleted &out) { out = *wkim_reply_deleted(r.get()); }
inline void read(Reply &r, wkim_history &out) { out = *wkim_reply_history(r.get()); }
inline void read(Reply &r, std::optional<Message> &out)
{
    if (const wkim_message *m = wkim_reply_message(r.get(), 0))
        out = message(*m);
}
// The result types of the other headers bring a static from_reply().
template <class T, class = decltype(&T::from_reply)> void read(Reply &r, T &out)
{
    out = T::from_reply(r.get());
}
template <class T, class = decltype(&T::from_reply)>
void read(const wkim_reply *r, size_t i, T &out)
{
    out = T::from_reply(r, i);
}
template <class T> Page<T> read_page(const wkim_reply *r)
{
    Page<T> out;
    out.resize(wkim_reply_count(r));
    for (size_t i = 0; i < out.size(); i++)
        read(r, i, out[i]);
    if (const wkim_page *page = wkim_reply_page(r)) {
        out.more = page->more;
        out.cursor = text(page->cursor);
    }
    return out;
}
template <class T> void read(Reply &r, Page<T> &out) { out = read_page<T>(r.get()); }

// The base of results that may gain members: it rules out structured bindings.
struct Growing {
    char reserved = 0;
};

// Makes an empty uid invalid, because C would give it the back-end's rights.
inline std::string_view actor(std::string_view uid) { return uid.empty() ? " " : uid; }

// A call of several steps. It starts the next C call with this queue and tag, given the reply to
// the last one or null, and returns that call's code, or no_further_step. After step_later it runs
// again, with null, when the steps of another call have put that tag into Loop::resumed.
using Steps = std::function<int(wkim_node *, const wkim_reply *, wkim_queue *, uint64_t)>;
inline constexpr int no_further_step = 1, step_later = 2;

struct Pending {
    Reply reply;
    Error error; // instead of a reply
    std::function<void(Pending &)> next;
    Steps steps;
    bool offered = false; // its offer is in Loop::own_offers

    bool done() const { return reply || error.code != WKIM_OK; }
    template <class T> Result<T> take()
    {
        if (!reply)
            return error;
        Reply r = std::move(reply);
        error = {WKIM_EINVAL, 0, "taken already"};
        if (const int code = wkim_reply_code(r.get())) {
            const char *refusal = wkim_reply_refusal(r.get());
            return Error{code, wkim_reply_reason(r.get()), wkim_reply_error(r.get()),
                         refusal ? refusal : ""};
        }
        T value{};
        read(r, value);
        return value;
    }
};

// What a Node shares with its Callers: the news that it has stopped, and its admission.
struct End {
    std::atomic<bool> came{false};
    Queue bell; // woken once and never read
    std::weak_ptr<std::function<void(Reply)>> on_offer;
    std::recursive_mutex handling; // for a Caller on a thread that the Node has just left
    std::atomic<int> answering{0}; // live results of Caller::answering
    OpenStreams streams;

    bool is_answering() const { return answering || streams.any(); }
};

using Clock = std::chrono::steady_clock;
inline constexpr int stop_ms = 10000;

// Answers and events have a queue each, so that waiting for an answer leaves events where the
// library bounds them.
struct Loop {
    static constexpr size_t turn = 512; // replies taken at once

    std::shared_ptr<wkim_node> node;    // null: closed
    std::function<Result<>(int)> stop_node;   // set for a Node, not for its other Callers
    std::function<wkim_ssize()> prepare_stop; // likewise, until close() begins
    bool in_handler = false, subscribed = false, closing = false;
    bool is_held = false; // from Node::hold until it is ready; the C node may be replaced meanwhile
    uint64_t events_handled = 0; // without lines of the log
    Clock::time_point handled_at{};
    Queue answers, events;
    Queue offers;                       // and hooks, or null; they wait behind no event
    std::shared_ptr<End> end = std::make_shared<End>();
    const pid_t owner = getpid();
    int fd = -1;                        // epoll of all queues
    std::atomic<bool> quit{false};
    uint64_t next_tag = 0;
    std::unordered_map<uint64_t, std::shared_ptr<Pending>> waiting;
    std::deque<std::shared_ptr<Pending>> due;
    std::deque<uint64_t> resumed;
    std::deque<Reply> own_offers; // those that came with the answers (WKIM_OWN_CALLS_OFFER)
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
    // Tells the library which thread takes the offers, as a Node may move between threads.
    void claim_offers() const
    {
        if (offers && node)
            wkim_queue_take(offers.get(), nullptr, 0, 0);
    }
    bool take_answers(int timeout_ms)
    {
        wkim_reply *taken[turn];
        const wkim_ssize n = wkim_queue_take(answers.get(), taken, turn, timeout_ms);
        for (wkim_ssize i = 0; i < n; i++) {
            Reply reply(taken[i]);
            if (wkim_reply_kind(taken[i]) == WKIM_EVENT_ADMIT) {
                mark_offered(reply, true);
                own_offers.push_back(std::move(reply));
                wkim_queue_wake(events.get());
            } else if (auto entry = waiting.extract(wkim_reply_tag(taken[i]))) {
                settle(std::move(entry.mapped()), std::move(reply));
            }
            for (; !resumed.empty(); resumed.pop_front())
                settle(std::move(waiting.extract(resumed.front()).mapped()), nullptr);
        }
        return n > 0;
    }
    void settle(std::shared_ptr<Pending> p, Reply reply)
    {
        const int code = p->steps && node
                             ? p->steps(node.get(), reply.get(), answers.get(), next_tag)
                             : no_further_step;
        if (code == WKIM_OK || code == step_later) {
            waiting.emplace(next_tag++, std::move(p));
            return;
        }
        p->steps = nullptr; // a Call that is kept must not keep its Stream open
        if (code == no_further_step)
            p->reply = std::move(reply);
        else
            p->error = Error::last(code);
        if (p->next)
            make_due(std::move(p));
    }
    void mark_offered(const Reply &offer, bool offered)
    {
        if (const auto call = waiting.find(wkim_reply_tag(offer.get())); call != waiting.end())
            call->second->offered = offered;
    }
    bool handle_own_offer()
    {
        if (own_offers.empty())
            return false;
        Reply offer = std::move(own_offers.front());
        own_offers.pop_front();
        mark_offered(offer, false);
        const std::lock_guard alone(end->handling);
        if (const auto handler = end->on_offer.lock())
            (*handler)(std::move(offer));
        return true;
    }
    // One step of a wait for p.  Earlier offers go before p's own, as it may queue behind them.
    bool advance(const Pending &p, int timeout_ms)
    {
        claim_offers();
        return (p.offered && handle_own_offer()) || take_answers(timeout_ms);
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
        if (&queue == &events && wkim_reply_kind(r) != WKIM_EVENT_LOG) {
            events_handled++;
            handled_at = Clock::now();
        }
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
        claim_offers();
        if (timeout_ms != 0)
            epoll_wait(fd, &ready, 1, timeout_ms);
        if (end->came) {
            (void)stop();
            return run_due();
        }
        const auto alone = offers ? std::unique_lock(end->handling)
                                  : std::unique_lock<std::recursive_mutex>();
        take_answers(0);
        size_t ran = run_due();
        for (size_t n = own_offers.size(); n && handle_own_offer(); n--)
            ran++;
        // Offers go first.  A flood of them gets one turn, and then alternates with events.
        for (size_t n = turn, credit = turn; n; n--, credit++, ran++) {
            for (; credit && node && handle_next(offers); credit--)
                ran++;
            if (!node || !handle_next(events) || (closing && !stop_waits(WKIM_READER_STATE_BUSY)))
                break;
        }
        if (!node)
            return ran + run_rest();
        if (!due.empty() || !own_offers.empty())
            wkim_queue_wake(events.get());
        return ran;
    }
    bool stop_waits(wkim_reader_state state, Clock::time_point since = Clock::now()) const
    {
        const auto age = std::chrono::duration_cast<Milliseconds>(Clock::now() - since);
        return wkim_node_stop_waits(node.get(), state, static_cast<uint64_t>(age.count()));
    }
    // Handles `count` more events, and what follows from them, while calls still work.  The
    // program's own sends may cause events without end, so later ones are not waited for.
    void answer_last_events(wkim_ssize count)
    {
        const uint64_t last = events_handled + static_cast<uint64_t>(count);
        while (events_handled < last && stop_waits(WKIM_READER_STATE_BUSY) && poll(0)) {}
        const auto state = [&] {
            if (!waiting.empty() || !due.empty() || end->is_answering())
                return WKIM_READER_STATE_BUSY;
            // A handler may have passed its event to another Caller's thread.
            return end.use_count() > 1 ? WKIM_READER_STATE_IDLE : WKIM_READER_STATE_NONE;
        };
        for (Clock::time_point active = handled_at; stop_waits(state(), active); poll(2)) {
            if (end->is_answering())
                active = Clock::now();
        }
    }
    // A step can start only while the node runs, and the program need not have waited for the call.
    void finish_steps()
    {
        const auto has_steps = [](const auto &entry) { return bool(entry.second->steps); };
        const auto until = Clock::now() + Milliseconds(2000);
        while (node && Clock::now() < until && std::ranges::any_of(waiting, has_steps))
            take_answers(10);
    }
    Result<> stop()
    {
        const std::shared_ptr<wkim_node> last = std::move(node);
        if (!last)
            return Done{};
        end->streams.remove_writer(this);
        Result<> stopped = stop_node ? stop_node(stop_ms) : Done{};
        epoll_ctl(fd, EPOLL_CTL_DEL, wkim_queue_fd(end->bell.get()), nullptr);
        if (stop_node) {
            end->came = true;
            wkim_queue_wake(end->bell.get());
        }
        if (offers) // nobody takes those that are left
            epoll_ctl(fd, EPOLL_CTL_DEL, wkim_queue_fd(offers.get()), nullptr);
        while (answers && take_answers(0)) {}
        own_offers.clear();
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
            for (Reply &offer : own_offers)
                (void)offer.release();
            node.reset();
            due.clear();
        }
        struct StopAnyway { // if a handler throws
            Loop &loop;
            ~StopAnyway() { (void)loop.stop(); }
        } anyway{*this};
        const auto prepare = std::exchange(prepare_stop, nullptr);
        if (prepare && node && (subscribed || end->is_answering())) {
            const wkim_ssize count = prepare();
            closing = true;
            if (stop_waits(WKIM_READER_STATE_BUSY) && with_events && !in_handler)
                answer_last_events(count);
        }
        finish_steps();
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
        while (!pending_->done() && (loop_->advance(*pending_, left) || left != 0)) {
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

    // co_await gives Result<T>, and the coroutine may be destroyed while it waits.  One that limits
    // what it awaits, such as asio::awaitable, needs an adapter: see README.md.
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

struct BackupOptions;
struct BackupResult;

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
    // their next poll() does.  Handlers first get the last events, and their calls still work.  If
    // a handler is who closes, they get them after it has returned, and calls fail.
    Result<> close() { return finish(true); }
    // The Node's close() waits, within its time limit, until the result and its copies are gone.
    // Pass it to the thread that answers an event.
    [[nodiscard]] std::shared_ptr<void> answering() const
    {
        loop_->end->answering++;
        return {loop_->end.get(), [end = loop_->end](void *) { end->answering--; }};
    }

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
        loop_->claim_offers();
        const int code = function(native(), detail::argument(arguments)..., loop_->answers.get(),
                                  loop_->next_tag);
        return {loop_, code == WKIM_OK ? Error{} : Error::last(code)};
    }
    // Any C call that takes the node and returns a code at once.
    template <class F, class... A> Result<> now(F function, A... arguments) const
    {
        return native() ? check(function(native(), arguments...)) : detail::closed();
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
        r.enforce = detail::enforcement(range.enforce);
        return call<Page<Message>>(wkim_message_sync, &r);
    }

    // A disbanded channel is purged first and starts empty, unless the flags have UNDELETE.
    Call<> set_channel(Channel c, uint32_t flags = 0) // enum wkim_channel_flag
    {
        return call<Done>(wkim_channel_set, c.id, c.kind(), flags);
    }
    Call<wkim_channel_info> channel(Channel c)
    {
        return call<wkim_channel_info>(wkim_channel_get, c.id, c.kind());
    }
    // A disbanded channel refuses messages. Purging also deletes its lists and messages.
    Call<> disband_channel(Channel c) { return call<Done>(wkim_channel_delete, c.id, c.kind(), 0); }
    Call<> purge_channel(Channel c) { return call<Done>(wkim_channel_delete, c.id, c.kind(), 1); }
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
    Call<> set_members(Channel c, const Uids &uids, wkim_list list = WKIM_LIST_SUBSCRIBER)
    {
        const wkim_list_op op = uids.slices.empty() ? WKIM_LIST_OP_CLEAR : WKIM_LIST_OP_SET;
        return change_list(c, uids, list, op);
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
    // The same, but logins with the token are refused once `lifetime` has passed.
    Call<> set_expiring_token(std::string_view uid, std::string_view token,
                              std::chrono::duration<uint32_t> lifetime,
                              uint8_t device = WKIM_DEVICE_APP, uint8_t level = WKIM_DEVICE_SLAVE)
    {
        return call<Done>(wkim_user_token_set_expiring, uid, token, device, level, lifetime.count());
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
    inline Call<BackupResult> backup_with(const BackupOptions &what); // in backup_files.hpp
    Result<> configure(const std::string &key, const std::string &value)
    {
        if (loop_->is_held)
            return detail::held();
        return now(wkim_node_configure, key.c_str(), value.c_str());
    }
    Result<wkim_node_stats> stats() const
    {
        wkim_node_stats counters = WKIM_INIT(wkim_node_stats);
        const Result<> r = now(wkim_node_stats_get, &counters);
        return r ? Result<wkim_node_stats>(counters) : r.error();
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
    friend class Stream;
    template <class T> Call<T> call_in_steps(detail::Steps steps)
    {
        Call<T> first = call<T>([&](wkim_node *n, wkim_queue *q, uint64_t tag) {
            const int code = steps(n, nullptr, q, tag);
            return code == detail::step_later ? WKIM_OK : code;
        });
        if (!first.pending_->done())
            first.pending_->steps = std::move(steps);
        return first;
    }
    friend class Stream;
    Caller() : loop_(std::make_shared<detail::Loop>()) {}
    Result<> finish(bool with_events)
    {
        return loop_ ? std::shared_ptr(loop_)->close(with_events) : Done{};
    }
    Call<> change_list(Channel c, const Uids &uids, wkim_list list, wkim_list_op op)
    {
        return call<Done>(wkim_channel_list_change, list, op, c.id, c.kind(), uids.slices.data(),
                          uids.slices.size());
    }
    std::shared_ptr<detail::Loop> loop_;
};

} // namespace wkim
#endif
