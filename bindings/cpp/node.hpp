// Starting a node, and its listeners and event handlers (wkim/node.h).
#ifndef WKIM_NODE_HPP
#define WKIM_NODE_HPP

#include "backup.hpp"
#include "core.hpp"
#include "hook.hpp"
#include "provider.hpp"

namespace wkim {

struct Options {
    struct Key {
        std::string name, value;
    };
    std::string data_dir{};
    std::vector<Key> config{};             // as in wk.yaml: {{"cluster.nodeId", "1"}}
    std::function<void(Offer)> on_login{}; // not set: only the node's own rules count
    std::function<void(Offer)> on_send{};
    Milliseconds admit_timeout{3000};
    wkim_admit_fallback fallback = WKIM_FALLBACK_REFUSE;
    std::function<void(LogLine)> on_log{}; // not set: the node's threads write to stderr
    wkim_log_level log_level = WKIM_LOG_WARN;
    Milliseconds ready_timeout{60000};
    Hooks hooks{};
    DataSource data_source{};
    Discover discover{};
};

namespace detail {

using Config = std::unique_ptr<wkim_config, Release<wkim_config_free>>;

inline Result<Config> make_config(const Options &o)
{
    if (has_nul(o.data_dir))
        return nul();
    if (o.data_source.channel_flags && !o.data_source.members)
        return Error{WKIM_EINVAL, 0, "DataSource::channel_flags requires DataSource::members"};
    wkim_config *c = nullptr;
    int code = wkim_config_new(&c);
    Config config(c);
    const auto set = [&](const char *key, const std::string &value) {
        code = code ? code : wkim_config_set(c, key, value.c_str(), WKIM_SOURCE_FLAG, nullptr);
    };
    if (!o.data_dir.empty())
        set("dataDir", o.data_dir);
    for (const Options::Key &key : o.config)
        set(key.name.c_str(), key.value);
    if (o.hooks.offline)
        set("channel.subscriberCompressOfCount", "0"); // it takes the plain list
    if (o.data_source.members || o.data_source.system_accounts)
        set("datasource.inProcess", "true");
    if (o.data_source.members)
        set("datasource.membersOn", "true");
    if (o.data_source.channel_flags)
        set("datasource.channelInfoOn", "true");
    return code ? Error::last(code) : Result<Config>(std::move(config));
}

// Owns a plain node or a service, and what has to live as long. All Callers share it.
struct Runtime {
    wkim_node *node = nullptr;
    wkim_service *service = nullptr;
    std::function<int(wkim_node *)> prepare; // set while a service starts
    wkim_queue *hook_requests = nullptr;     // borrowed until release()
    std::unique_ptr<DataSourceThread> data_source;
    Discover discover;
    const pid_t owner = getpid();

    ~Runtime()
    {
        if (owner != getpid()) { // a forked child has no thread to join
            [[maybe_unused]] const auto *abandoned = data_source.release();
            return;
        }
        wkim_service_free(service);
        wkim_node_free(node);
    }
    wkim_ssize prepare_stop() const
    {
        return service ? wkim_service_prepare_stop(service, stop_ms)
                       : wkim_node_prepare_stop(node, stop_ms);
    }
    Result<> stop(int left_ms)
    {
        Result<> stopped =
            check(service ? wkim_service_stop(service, left_ms) : wkim_node_stop(node, left_ms));
        release();
        return stopped;
    }
    // A stopped node needs its requests back before it is freed.
    void release()
    {
        data_source.reset();
        wkim_queue *queue = std::exchange(hook_requests, nullptr);
        for (wkim_reply *r = nullptr; queue && wkim_queue_next(queue, &r, 0) == WKIM_OK;)
            wkim_reply_free(r);
    }
};

// What a held node needs to be made anew.
struct Start {
    Options options;
    Config config; // null for a service, which has its own copy
    std::weak_ptr<Runtime> runtime;
};

} // namespace detail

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
    // Returns as soon as the node runs, ready or not. Cluster(node).status() says what it waits
    // for, and proceed() ends that wait. A node that joins a cluster may be made anew, so
    // caller(), listen() and configure() fail with WKIM_EAGAIN until wait_ready() has succeeded.
    static Result<Node> hold(const Options &options)
    {
        Node node;
        const Result<> r = node.launch(options);
        return r ? Result<Node>(std::move(node)) : r.error();
    }
    // Completes the start of a held node. WKIM_EAGAIN: it is not ready yet, so call again. Any
    // other error is final, and has closed the node.
    Result<> wait_ready(Milliseconds timeout = forever)
    {
        if (!native())
            return detail::closed();
        if (!loop_->is_held)
            return Done{};
        Result<> r = continue_start(detail::milliseconds(timeout));
        if (r.error().code == WKIM_EAGAIN)
            return r;
        if (!r)
            (void)loop_->stop();
        end_hold();
        return r;
    }
    // For another thread.  Any thread, while this one is not being closed.
    Result<Caller> caller() const
    {
        if (loop_->is_held)
            return detail::held();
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
        if (loop_->is_held)
            return detail::held();
        wkim_listen_options o = WKIM_INIT(wkim_listen_options);
        uint16_t port = 0;
        o.cert_file = cert_file.c_str();
        o.key_file = key_file.c_str();
        const Result<> r = now(wkim_node_listen, address.c_str(), &o, &port);
        return r ? Result<uint16_t>(port) : r.error();
    }
    // Hands a connected socket to the node. After a failure it still belongs to the caller.
    Result<> attach(int socket, const std::string &remote = {})
    {
        return now(wkim_node_attach, socket, 0, remote.empty() ? nullptr : remote.c_str(), 0u);
    }
    Result<> reload_certificates() { return now(wkim_node_listen_reload); }
    // Connected clients stay.
    void close_listeners()
    {
        if (native())
            wkim_node_listen_close(native());
    }
    void set_log_level(wkim_log_level level)
    {
        if (start_)
            start_->options.log_level = level;
        if (native())
            wkim_node_set_log_level(native(), level);
    }
    // Runs within poll(), like Options::hooks. Needs the key push.inProcess.
    Result<> on_push(PushHook hook)
    {
        if (!takes("msg.push"))
            return Error{WKIM_EINVAL, 0, "on_push needs the configuration key push.inProcess"};
        (*late_)["msg.push"] = [f = std::move(hook)](detail::Json body, HookAck ack) {
            if (f)
                f(detail::hook_message(body),
                  detail::each_item(body["devices"], detail::push_target), std::move(ack));
        };
        return Done{};
    }
    // Likewise. The key webhook.inProcessEvents must list msg.report, group.change, msg.stream,
    // msg.unread or user.session.status.
    Result<> on_report(ReportHook hook)
    {
        return on_batch("msg.report", std::move(hook), MessageReport::from_json);
    }
    Result<> on_group_change(GroupHook hook)
    {
        return on_batch("group.change", std::move(hook), detail::group_event);
    }
    Result<> on_stream_end(StreamEndHook hook)
    {
        return on_batch("msg.stream", std::move(hook), detail::stream_end);
    }
    Result<> on_unread(ReminderHook hook)
    {
        return on_batch("msg.unread", std::move(hook), detail::reminder);
    }
    Result<> on_session_status(SessionStatusHook hook)
    {
        return on_batch("user.session.status", std::move(hook), detail::session_status);
    }
    // Each replaces the function before it.
    void on_message(std::invocable<Message> auto f) // stored from now on, the program's own too
    {
        subscribe(WKIM_EVENT_MESSAGE, [g = std::move(f)](Reply r) mutable {
            if (const wkim_message *m = wkim_reply_message(r.get(), 0))
                g(detail::message(*m));
        });
    }
    void on_change(std::invocable<const wkim_change &> auto f) // valid during the call
    {
        subscribe(WKIM_EVENT_CHANGE,
                  [g = std::move(f)](Reply r) mutable { g(*wkim_reply_change(r.get())); });
    }
    void on_presence(std::invocable<Presence> auto f)
    {
        subscribe(WKIM_EVENT_ONLINE, [g = std::move(f)](Reply r) mutable {
            const wkim_presence *p = wkim_reply_presence(r.get());
            g(Presence{detail::text(p->uid), p->device_flag, p->online != 0});
        });
    }

private:
    friend class Service;
    Node() = default;
    bool takes(const std::string &event) const { return late_ && late_->contains(event); }
    template <class F, class T>
    Result<> on_batch(const std::string &event, F hook, T (*read)(detail::Json))
    {
        if (!takes(event))
            return Error{WKIM_EINVAL, 0, "add " + event + " to the key " + detail::hook_events_key};
        (*late_)[event] = [f = std::move(hook), read](detail::Json body, HookAck ack) {
            if (f)
                f(detail::each_item(body, read), std::move(ack));
        };
        return Done{};
    }
    void handle(int kind, std::function<void(Reply)> f)
    {
        loop_->handlers[kind] = std::make_shared<decltype(f)>(std::move(f));
    }
    void subscribe(int kind, std::function<void(Reply)> f)
    {
        if (now(wkim_node_events, loop_->events.get(), event_mask_ |= 1u << kind, events_max)) {
            handle(kind, std::move(f));
            loop_->subscribed = true;
        }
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
        a.own_calls = WKIM_OWN_CALLS_OFFER;
        handle(WKIM_EVENT_ADMIT, [on_login = o.on_login, on_send = o.on_send](Reply r) {
            const bool login = wkim_reply_offer(r.get())->kind == WKIM_ADMIT_LOGIN;
            (login ? on_login : on_send)(Offer(std::move(r)));
        });
        loop_->end->on_offer = loop_->handlers[WKIM_EVENT_ADMIT];
        return a.kinds ? wkim_node_admit_v2(native(), loop_->offers.get(), &a) : WKIM_OK;
    }
    int set_hooks(detail::Runtime &runtime, const Options &o)
    {
        if (late_->empty())
            return WKIM_OK;
        handle(WKIM_EVENT_HOOK, [hooks = o.hooks, late = late_, loop = loop_.get()](Reply r) {
            detail::run_hook(hooks, *late, std::move(r), loop->node);
        });
        runtime.hook_requests = loop_->offers.get();
        const bool push = takes("msg.push");
        const int code = push ? wkim_node_push(native(), runtime.hook_requests) : WKIM_OK;
        if (code || (push && late_->size() == 1))
            return code;
        return wkim_node_hooks(native(), runtime.hook_requests);
    }
    int set_data_source(detail::Runtime &runtime, const Options &o)
    {
        if (!o.data_source.members && !o.data_source.system_accounts)
            return WKIM_OK;
        wkim_queue *queue = nullptr;
        if (const int code = wkim_queue_new(&queue))
            return code;
        runtime.data_source =
            std::make_unique<detail::DataSourceThread>(o.data_source, detail::Queue(queue));
        return wkim_node_datasource(native(), queue);
    }
    int set_discovery(detail::Runtime &runtime, const Options &o)
    {
        if (!o.discover)
            return WKIM_OK;
        runtime.discover = o.discover;
        return wkim_node_discovery(native(), "application", detail::run_discover,
                                   &runtime.discover);
    }
    // Adopts a node that has not started yet, and connects the functions of o to it.
    int prepare(const std::shared_ptr<detail::Runtime> &runtime, wkim_node *n, const Options &o)
    {
        loop_->node = std::shared_ptr<wkim_node>(runtime, n);
        loop_->stop_node = [owner = runtime.get()](int left_ms) { return owner->stop(left_ms); };
        loop_->prepare_stop = [owner = runtime.get()] { return owner->prepare_stop(); };
        int code = set_log(o);
        code = code ? code : set_admission(o);
        code = code ? code : set_hooks(*runtime, o);
        code = code ? code : set_data_source(*runtime, o);
        if (!code && event_mask_) // n replaces a held node
            code = wkim_node_events(n, loop_->events.get(), event_mask_, events_max);
        return code ? code : set_discovery(*runtime, o);
    }
    Result<> open_queues(const Options &o, const wkim_config *config)
    {
        if (wkim_config_int(config, "push.inProcess"))
            late_->try_emplace("msg.push");
        for (const std::string &event : detail::listed_events(config))
            late_->try_emplace(event);
        if (Result<> r = loop_->open(); !r)
            return r;
        const bool answers = o.on_login || o.on_send || !late_->empty();
        return answers ? loop_->watch(loop_->offers) : Done{};
    }
    Result<> open(const Options &o)
    {
        if (Result<> r = launch(o); !r)
            return r;
        end_hold();
        return check(wkim_node_wait_ready(native(), detail::milliseconds(o.ready_timeout)));
    }
    Result<> launch(const Options &o)
    {
        if (o.data_dir.empty())
            return Error{WKIM_EINVAL, 0, "Options::data_dir is empty: name a folder"};
        Result<detail::Config> config = detail::make_config(o);
        if (!config)
            return config.error();
        if (Result<> r = detail::add_hook_events(config->get(), o.hooks); !r)
            return r;
        if (Result<> r = open_queues(o, config->get()); !r)
            return r;
        const auto runtime = std::make_shared<detail::Runtime>();
        begin_hold({o, std::move(config).value(), runtime});
        return start_plain(runtime);
    }
    void begin_hold(detail::Start start)
    {
        start_ = std::make_unique<detail::Start>(std::move(start));
        loop_->is_held = true;
    }
    void end_hold()
    {
        start_.reset();
        loop_->is_held = false;
    }
    Result<> start_plain(const std::shared_ptr<detail::Runtime> &runtime)
    {
        int code = wkim_node_new(&runtime->node, start_->config.get());
        code = code ? code : prepare(runtime, runtime->node, start_->options);
        return check(code ? code : wkim_node_start(native()));
    }
    Result<> start_service(const std::shared_ptr<detail::Runtime> &runtime, int timeout_ms)
    {
        runtime->prepare = [&](wkim_node *n) { return prepare(runtime, n, start_->options); };
        Result<> started = check(wkim_service_start(runtime->service, timeout_ms));
        runtime->prepare = nullptr;
        return started;
    }
    Result<> continue_start(int timeout_ms)
    {
        const std::shared_ptr<detail::Runtime> runtime = start_->runtime.lock();
        if (runtime->service)
            return start_service(runtime, timeout_ms);
        int code = wkim_node_wait_ready(native(), timeout_ms);
        for (int tries = 1; code == WKIM_EAGAIN && tries < 3; tries++) {
            (void)runtime->stop(detail::stop_ms);
            wkim_node_free(std::exchange(runtime->node, nullptr));
            if (Result<> r = start_plain(runtime); !r)
                return r;
            code = wkim_node_wait_ready(native(), timeout_ms);
        }
        if (code == WKIM_ETIMEOUT)
            return Error{WKIM_EAGAIN, 0, Error::last(code).text};
        return check(code);
    }
    std::unique_ptr<detail::Start> start_; // while the node is held
    uint32_t event_mask_ = 0;
    std::shared_ptr<detail::LateHooks> late_ = std::make_shared<detail::LateHooks>();
};

inline std::string_view library_version() { return wkim_version(); }

// Reads a backup and reports whether it can be restored. Blocks.
inline Result<wkim_backup> check_backup(const std::string &dir)
{
    if (detail::has_nul(dir))
        return detail::nul();
    wkim_backup found = WKIM_INIT(wkim_backup);
    const Result<> r = check(wkim_backup_check(dir.c_str(), &found));
    return r ? Result<wkim_backup>(found) : r.error();
}

// Makes data_dir, which has no data yet, from a backup (wkim/backup.h).  Blocks.
// It leaves attachments out, and prints a warning then; restore_backup can restore them.
inline Result<wkim_backup> restore(const std::string &dir, const std::string &data_dir)
{
    if (detail::has_nul(dir) || detail::has_nul(data_dir))
        return detail::nul();
    wkim_restore_options options = WKIM_INIT(wkim_restore_options);
    options.dir = dir.c_str();
    options.data_dir = data_dir.c_str();
    return restore_with(options);
}

} // namespace wkim
#endif
