// Backups, restores and exports with their attachments (wkim/backup.h).
#ifndef WKIM_BACKUP_FILES_HPP
#define WKIM_BACKUP_FILES_HPP

#include <filesystem>

#include "backup.hpp"
#include "import.hpp"

namespace wkim {

struct BackupOptions {
    std::string dir{};
    bool files = true;      // false: without the attachments, so it is not the last good backup
    std::string previous{}; // an earlier backup, whose attachments become hard links
};

// Set either data_dir or node.
struct RestoreOptions {
    std::string dir{};      // the backup
    std::string data_dir{}; // has no data yet
    Caller *node = nullptr; // of a running, empty cluster
    // Gets the attachments: the folder that files.dir names. If it is empty, a node uses its own
    // folder, and a restore into data_dir leaves them out.
    std::string files_dir{};
    bool no_files = false; // leaves the attachments out
    // Every channel continues this many sequence numbers later. With 0, the restore chooses a
    // million or more. WKIM_SKIP_SEQ_NONE uses the numbers of lost messages again.
    uint64_t skip_seq = 0;
    // Gets the id of each attachment that messages carry and the backup lacks. May be empty.
    std::function<void(std::string_view file_id)> missing{};
    // Gets the id of each attachment of the backup that is damaged. May be empty.
    std::function<void(std::string_view file_id)> damaged{};
    // Makes a trial copy, which never deletes attachments, and sends no webhooks or notifications.
    bool rehearsal = false;
};

struct ExportFiles {
    std::string files_dir{}; // the node's files.dir; empty: the folder that the node has used
    bool no_files = false;   // leaves the attachments out
};

struct ExportResult : detail::Growing {
    wkim_import_counts counts = WKIM_INIT(wkim_import_counts);
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);
};

namespace detail {

// A configuration that names only this folder, or null for an empty name.
inline Result<Config> files_config(const std::string &dir)
{
    if (has_nul(dir))
        return nul();
    if (dir.empty())
        return Config();
    std::error_code error;
    // The key would take a relative path from rootDir.
    const std::filesystem::path path = std::filesystem::absolute(dir, error);
    if (error)
        return Error{WKIM_EIO, 0, dir + ": " + error.message()};
    return make_config({.config = {{"files.dir", path.string()}}});
}

template <class F> Result<BackupResult> load_backup(F function, const RestoreOptions &what)
{
    if (has_nul(what.dir) || has_nul(what.data_dir))
        return nul();
    if (what.node && !what.node->native())
        return closed();
    const Result<Config> config = files_config(what.files_dir);
    if (!config)
        return config.error();
    struct State {
        const RestoreOptions &what;
        Callbacks callbacks{};
    } state{what};
    BackupResult done;
    wkim_restore_options o = WKIM_INIT(wkim_restore_options);
    o.dir = what.dir.c_str();
    o.data_dir = what.data_dir.empty() ? nullptr : what.data_dir.c_str();
    o.node = what.node ? what.node->native() : nullptr;
    o.skip_seq = what.skip_seq;
    o.config = config->get();
    o.files = &done.files;
    o.no_files = what.no_files;
    o.rehearsal = what.rehearsal;
    o.user = &state;
    o.missing = [](void *user, const char *file_id) {
        State &s = *static_cast<State *>(user);
        s.callbacks.guarded(s.what.missing, file_id);
    };
    o.damaged = [](void *user, const char *file_id) {
        State &s = *static_cast<State *>(user);
        s.callbacks.guarded(s.what.damaged, file_id);
    };
    const Result<> r = check(function(&o, &done.backup));
    state.callbacks.rethrow();
    return r ? Result<BackupResult>(done) : r.error();
}

} // namespace detail

// As Caller::backup. If only the attachments fail, the file with the messages stays.
inline Call<BackupResult> Caller::backup_with(const BackupOptions &what)
{
    if (detail::has_nul(what.dir) || detail::has_nul(what.previous))
        return {loop_, detail::nul()};
    return call<BackupResult>([&](wkim_node *n, wkim_queue *q, uint64_t tag) {
        wkim_backup_options o = WKIM_INIT(wkim_backup_options);
        o.dir = what.dir.c_str();
        o.previous = what.previous.empty() ? nullptr : what.previous.c_str();
        o.no_files = !what.files;
        return wkim_node_backup_with(n, &o, q, tag);
    });
}

// As check_backup. Attachments that are missing or damaged are no error: `files` counts them.
inline Result<BackupResult> check_backup_with(const std::string &dir,
                                              std::function<void(std::string_view)> missing = {},
                                              std::function<void(std::string_view)> damaged = {})
{
    return detail::load_backup(
        wkim_backup_check_with,
        {.dir = dir, .missing = std::move(missing), .damaged = std::move(damaged)});
}

// Restores the messages and the attachments. Blocks.
inline Result<BackupResult> restore_backup(const RestoreOptions &what)
{
    return detail::load_backup(wkim_restore, what);
}

// As export_bundle, with options and a result for the attachments.
inline Result<ExportResult> export_bundle_with(const ExportOptions &what, const ExportFiles &files)
{
    const Result<detail::Config> config = detail::files_config(files.files_dir);
    if (!config)
        return config.error();
    ExportResult done;
    wkim_export_options o = WKIM_INIT(wkim_export_options);
    o.config = config->get();
    o.files = &done.files;
    o.no_files = files.no_files;
    const Result<wkim_import_counts> r = detail::export_with(o, what);
    if (!r)
        return r.error();
    done.counts = r.value();
    return done;
}

} // namespace wkim
#endif
