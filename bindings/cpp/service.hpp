// A node with everything that wk.yaml describes: client listeners, the HTTP API, the console,
// metrics and webhook delivery (wkim/service.h).
#ifndef WKIM_SERVICE_HPP
#define WKIM_SERVICE_HPP

#include "node.hpp"

namespace wkim {

// `node` overrides the environment, which overrides the file. Its data_dir is optional here.
struct ServiceOptions {
    std::string config_file{}; // path of a wk.yaml; empty for none
    bool environment = false;  // also read the WK_ variables
    std::string demo_dir{};    // holds the built demo page; empty for the library's own
    Options node{};
    std::string console_dir{}; // holds the built console; empty for the library's own
};

namespace detail {

// Reads the file and the variables. It prints their warnings, and counts them in `warnings`.
inline Result<Config> load_config(const ServiceOptions &options, size_t &warnings)
{
    if (has_nul(options.config_file))
        return nul();
    struct Problems {
        std::string errors;
        std::vector<std::string> warnings;
    } problems;
    const auto report = [](void *user, int level, const char *text) {
        Problems &p = *static_cast<Problems *>(user);
        if (level > 0)
            p.errors.append(p.errors.empty() ? "" : "; ").append(text);
        else if (level == 0)
            p.warnings.emplace_back(text);
    };
    Result<Config> config = make_config(options.node);
    if (!config)
        return config;
    const uint32_t flags = options.environment ? WKIM_LOAD_ENV : 0;
    const char *file = options.config_file.empty() ? nullptr : options.config_file.c_str();
    if (const int code = wkim_config_load(config->get(), file, flags, report, &problems))
        return problems.errors.empty() ? Error::last(code) : Error{code, 0, problems.errors};
    if (const Result<> r = add_hook_events(config->get(), options.node.hooks); !r)
        return r.error();
    warnings = problems.warnings.size();
    for (const std::string &warning : problems.warnings)
        std::fprintf(stderr, "wkim: %s\n", warning.c_str());
    return config;
}

} // namespace detail

// close() and the destructor stop the whole service.
class Service : public Node {
public:
    // Returns when it serves clients. In a cluster that needs a majority, so start the services of
    // one process on separate threads.
    static Result<Service> start(const ServiceOptions &options)
    {
        Service service(options);
        const Result<> r = service.open_service(options.node.ready_timeout);
        if (r.error().code == WKIM_EAGAIN)
            return Error{WKIM_ETIMEOUT, 0, r.error().text};
        if (!r)
            return r.error();
        return service;
    }
    // As Node::hold. The HTTP ports are open, and the client ports open within wait_ready().
    static Result<Service> hold(const ServiceOptions &options)
    {
        Service service(options);
        const Result<> r = service.open_service(Milliseconds(0));
        if (!r && r.error().code != WKIM_EAGAIN)
            return r.error();
        return service;
    }
    // Reads the configuration and the certificates again, and applies the keys that can change at
    // run time. If the configuration is invalid, no key changes.
    Result<> reload()
    {
        if (!native())
            return detail::closed();
        const Result<detail::Config> config = load();
        return config ? check(wkim_service_reload(service_, config->get())) : config.error();
    }

    // The URL of a listener such as "wsAddr", with the port that was chosen for 0; empty if none.
    std::string address(const std::string &key)
    {
        for (size_t i = 0; native(); i++) {
            const char *name = nullptr, *url = wkim_service_address(service_, i, &name);
            if (!url || key == name)
                return url ? url : "";
        }
        return "";
    }

    // What callers of the HTTP API send in the header `token`: managerToken, or the generated one.
    Result<std::string> token()
    {
        if (!native())
            return detail::closed();
        char *text = nullptr;
        const Result<> r = check(wkim_service_token(service_, &text));
        const std::unique_ptr<char, Release<wkim_text_free>> owner(text);
        return r ? Result<std::string>(text) : r.error();
    }

    // Searches message text.  The request and the result are the JSON of docs/features/search.md.
    Result<std::string> search(const std::string &request, wkim_scope scope = WKIM_SCOPE_USER)
    {
        if (!native())
            return detail::closed();
        char *text = nullptr;
        const Result<> r = check(wkim_service_search(service_, scope, request.c_str(), &text));
        const std::unique_ptr<char, Release<wkim_text_free>> owner(text);
        return r ? Result<std::string>(text) : r.error();
    }

private:
    explicit Service(ServiceOptions options) : options_(std::move(options)) {}

    Result<detail::Config> load() { return detail::load_config(options_, warnings_); }
    Result<> open_service(Milliseconds timeout)
    {
        if (detail::has_nul(options_.demo_dir) || detail::has_nul(options_.console_dir))
            return detail::nul();
        const Result<detail::Config> config = load();
        if (!config)
            return config.error();
        if (Result<> r = open_queues(options_.node, config->get()); !r)
            return r;

        const auto runtime = std::make_shared<detail::Runtime>();
        wkim_service_options o = WKIM_INIT(wkim_service_options);
        o.user = runtime.get();
        o.prepare = [](void *user, wkim_node *n) {
            return static_cast<detail::Runtime *>(user)->prepare(n);
        };
        o.release = [](void *user, wkim_node *) {
            static_cast<detail::Runtime *>(user)->release();
        };
        o.config_warnings = warnings_;
        o.demo_dir = or_null(options_.demo_dir);
        o.console_dir = or_null(options_.console_dir);
        if (const int code = wkim_service_new(&runtime->service, config->get(), &o))
            return Error::last(code);
        service_ = runtime->service;
        begin_hold({options_.node, nullptr, runtime});
        Result<> started = start_service(runtime, detail::milliseconds(timeout));
        if (started)
            end_hold();
        return started;
    }
    static const char *or_null(const std::string &s) { return s.empty() ? nullptr : s.c_str(); }

    ServiceOptions options_;
    wkim_service *service_ = nullptr; // valid while native() is
    size_t warnings_ = 0;
};

} // namespace wkim
#endif
