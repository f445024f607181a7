// Imports data into a node that does not run, and exports its data as a bundle (wkim/import.h).
// These functions block, and their callbacks run on the calling thread.
#ifndef WKIM_IMPORT_HPP
#define WKIM_IMPORT_HPP

#include <exception>

#include "service.hpp"

namespace wkim {

// Each may be empty. If one throws, the work still ends, and the call then throws that exception.
struct TransferCallbacks {
    // Gets each record that was left out or replaced, as a JSON object.
    std::function<void(std::string_view why, std::string_view record)> left_out{};
    std::function<void(const wkim_import_counts &so_far)> progress{};
};

struct ImportOptions {
    std::vector<std::string> dirs{}; // bundles, or the data folder of each node of version 2
    bool merge = false;              // accepts a node that has data already
    bool dry_run = false;            // only reads and counts
    bool lossy = false;              // version 2: signs of missing data are reported, not an error
    bool follow = false;             // version 2: copies until the old server has stopped
    uint64_t skip_seq = 0;           // every channel continues this many sequence numbers later
    TransferCallbacks on{};
};

// The further options of import_continue_with.
struct ContinueOptions {
    // A chat may lose all or most of its messages, and the export may end before the newest one.
    bool allow_emptying = false;
    // Gets each chat that has something which the export lacks, before anything is written.
    std::function<void(const wkim_import_missing &chat)> missing{};
};

struct ExportOptions {
    std::string data_dir{};    // of a node that does not run
    std::string dir{};         // a new or empty folder for the bundle
    bool dry_run = false;      // only counts, and needs no dir
    uint64_t since_ms = 0;     // only the messages from this Unix time on
    bool since_import = false; // only the messages since the import from version 2
    TransferCallbacks on{};
};

namespace detail {

// Keeps the exceptions of callbacks out of the library.
class Callbacks {
public:
    template <class F, class... A> void guarded(const F &f, const A &...arguments)
    {
        if (!f || thrown_)
            return;
#ifdef __cpp_exceptions
        try {
            f(arguments...);
        } catch (...) {
            thrown_ = std::current_exception();
        }
#else
        f(arguments...);
#endif
    }
    void rethrow() const
    {
        if (thrown_)
            std::rethrow_exception(thrown_);
    }

private:
    std::exception_ptr thrown_;
};

// Connects the callbacks to the options of a C call.
class Transfer : Callbacks {
public:
    explicit Transfer(const TransferCallbacks &on) : on_(on) {}

    template <class O, class F> Result<wkim_import_counts> run(O options, F call)
    {
        wkim_import_counts counts = WKIM_INIT(wkim_import_counts);
        options.user = this;
        options.left_out = [](void *user, const char *why, const char *record) {
            auto *self = static_cast<Transfer *>(user);
            self->guarded(self->on_.left_out, why, record);
        };
        options.progress = [](void *user, const wkim_import_counts *so_far) {
            auto *self = static_cast<Transfer *>(user);
            self->guarded(self->on_.progress, *so_far);
        };
        const Result<> r = check(call(&options, &counts));
        rethrow();
        return r ? Result<wkim_import_counts>(counts) : r.error();
    }

    // Adds to options that run() has prepared.
    static void connect(wkim_import_options &options, const ContinueOptions &more)
    {
        static_cast<Transfer *>(options.user)->more_ = &more;
        options.allow_emptying = more.allow_emptying;
        options.missing = [](void *user, const wkim_import_missing *chat) {
            auto *self = static_cast<Transfer *>(user);
            self->guarded(self->more_->missing, *chat);
        };
    }

private:
    const TransferCallbacks &on_;
    const ContinueOptions *more_ = nullptr;
};

// The configuration of the node that does not run.
inline Result<Config> stopped_config(const Options &node)
{
    if (node.data_dir.empty())
        return Error{WKIM_EINVAL, 0, "Options::data_dir is empty: name a folder"};
    return make_config(node);
}
inline Result<Config> stopped_config(const ServiceOptions &service)
{
    size_t warnings = 0;
    return load_config(service, warnings);
}

template <class F, class O>
Result<wkim_import_counts> import_with(F function, const O &node, const ImportOptions &from)
{
    if (std::ranges::any_of(from.dirs, has_nul))
        return nul();
    Runtime runtime;
    if (!from.dry_run) {
        const Result<Config> config = stopped_config(node);
        if (!config)
            return config.error();
        if (const int code = wkim_node_new(&runtime.node, config->get()))
            return Error::last(code);
    }
    std::vector<const char *> dirs;
    dirs.reserve(from.dirs.size());
    for (const std::string &dir : from.dirs)
        dirs.push_back(dir.c_str());
    wkim_import_options o = WKIM_INIT(wkim_import_options);
    o.dirs = dirs.data();
    o.n_dirs = dirs.size();
    o.fresh = !from.merge;
    o.lossy = from.lossy;
    o.follow = from.follow;
    o.skip_seq = from.skip_seq;
    return Transfer(from.on).run(o, [&](const wkim_import_options *given, wkim_import_counts *out) {
        return function(runtime.node, given, out);
    });
}

template <class O>
Result<wkim_import_changes> continue_with(const O &node, ImportOptions from,
                                          const ContinueOptions &more)
{
    wkim_import_changes changes = WKIM_INIT(wkim_import_changes);
    const bool dry_run = from.dry_run;
    from.merge = true;
    from.dry_run = false;
    const auto function = [&](wkim_node *n, const wkim_import_options *o, wkim_import_counts *) {
        wkim_import_options options = *o;
        Transfer::connect(options, more);
        return wkim_import_continue(n, &options, dry_run, &changes);
    };
    const Result<wkim_import_counts> r = import_with(function, node, from);
    return r ? Result<wkim_import_changes>(changes) : r.error();
}

inline Result<wkim_import_counts> export_with(wkim_export_options o, const ExportOptions &what)
{
    if (has_nul(what.data_dir) || has_nul(what.dir))
        return nul();
    if (what.dir.empty() && !what.dry_run)
        return Error{WKIM_EINVAL, 0, "ExportOptions::dir is empty: name a new folder"};
    o.data_dir = what.data_dir.c_str();
    o.dir = what.dry_run ? nullptr : what.dir.c_str();
    o.since_ms = what.since_ms;
    o.since_import = what.since_import;
    return Transfer(what.on).run(o, wkim_export_bundle);
}

} // namespace detail

// `node` is what the program starts its node with afterwards; its callbacks are not used. That
// node must be alone, and others join it later. Check left_out in the result, which is no error.
// After a failure, the node does not start until the same import has succeeded.
inline Result<wkim_import_counts> import_bundle(const Options &node, const ImportOptions &from)
{
    return detail::import_with(wkim_import_bundle, node, from);
}
// The same for the data of WuKongIM version 2.
inline Result<wkim_import_counts> import_v2(const Options &node, const ImportOptions &from)
{
    return detail::import_with(wkim_import_v2, node, from);
}
// The same for one bundle from wkim-convert with a newer export of chats that were imported before.
// Each chat gets the export's messages, members and reactions. It loses those that the export
// lacks, but only where the export is known to be complete. One that has been used on this node is
// refused whole. `merge` is implied. A dry run opens the node and reports what the import would,
// but stores nothing.
inline Result<wkim_import_changes> import_continue_with(const Options &node, ImportOptions from,
                                                        const ContinueOptions &more)
{
    return detail::continue_with(node, std::move(from), more);
}
// The same without further options.
inline Result<wkim_import_changes> import_continue(const Options &node, ImportOptions from)
{
    return import_continue_with(node, std::move(from), {});
}

// The same for the data of a Service, with the options that it starts with afterwards.
inline Result<wkim_import_counts> import_bundle_for(const ServiceOptions &service,
                                                    const ImportOptions &from)
{
    return detail::import_with(wkim_import_bundle, service, from);
}
inline Result<wkim_import_counts> import_v2_for(const ServiceOptions &service,
                                                const ImportOptions &from)
{
    return detail::import_with(wkim_import_v2, service, from);
}
inline Result<wkim_import_changes>
import_continue_for(const ServiceOptions &service, ImportOptions from, const ContinueOptions &more)
{
    return detail::continue_with(service, std::move(from), more);
}

// Check left_out in the result: a member of a cluster may have only some of the slots.
// The bundle gets the attachments of the folder that the node has used.
inline Result<wkim_import_counts> export_bundle(const ExportOptions &what)
{
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
    wkim_export_options o = WKIM_INIT(wkim_export_options);
    o.files = &files;
    Result<wkim_import_counts> r = detail::export_with(o, what);
    if (!what.on.left_out)
        detail::warn_of(files);
    return r;
}

} // namespace wkim
#endif
