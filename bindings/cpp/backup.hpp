// A backup of the cluster as a stream (wkim/backup.h).
#ifndef WKIM_BACKUP_HPP
#define WKIM_BACKUP_HPP

#include "core.hpp"

namespace wkim {

// files.left_out says whether attachments were left out.
struct BackupResult : detail::Growing {
    wkim_backup backup = WKIM_INIT(wkim_backup);
    wkim_backup_files files = WKIM_INIT(wkim_backup_files);

    static BackupResult from_reply(const wkim_reply *r)
    {
        return {{}, *wkim_reply_backup(r), *wkim_reply_backup_files(r)};
    }
};

struct BackupChunk {
    std::string bytes; // empty at the end

    static BackupChunk from_reply(const wkim_reply *r)
    {
        return {detail::text(wkim_reply_backup_bytes(r))};
    }
};

// Read it to its end, store the bytes, then confirm(). The destructor cancels an open stream.
// A stream has no attachments, so if the node has some, it is not the last good backup.
class BackupStream {
public:
    explicit BackupStream(Caller &caller) : caller_(caller) {}
    BackupStream(const BackupStream &) = delete;
    BackupStream &operator=(const BackupStream &) = delete;
    ~BackupStream()
    {
        if (caller_.native())
            (void)wkim_backup_stream_close(caller_.native(), id_, 0, nullptr, 0);
    }

    Result<> open() { return caller_.now(wkim_backup_stream_open, 0U, &id_); }
    // Unchanged history gives unchanged bytes, for tools such as restic.
    Result<> open_dedup() { return caller_.now(wkim_backup_stream_open_dedup, 0U, &id_); }
    // offset: the number of bytes read so far.
    Call<BackupChunk> read(uint64_t offset)
    {
        return caller_.call<BackupChunk>(wkim_backup_stream_read, id_, offset);
    }
    Call<wkim_backup> confirm()
    {
        return caller_.call<wkim_backup>(wkim_backup_stream_close, id_, 1);
    }

private:
    Caller &caller_;
    uint64_t id_ = 0;
};

inline Result<wkim_backup_status> backup_status(const Caller &caller)
{
    wkim_backup_status status = WKIM_INIT(wkim_backup_status);
    const Result<> r = caller.now(wkim_node_backup_status, &status);
    return r ? Result<wkim_backup_status>(status) : r.error();
}

// Restores into options.data_dir, or into the running, empty cluster of options.node. Blocks.
inline Result<wkim_backup> restore_with(wkim_restore_options options)
{
    wkim_backup found = WKIM_INIT(wkim_backup);
    wkim_backup_files unasked = WKIM_INIT(wkim_backup_files);
    options.size = sizeof(options);
    if (!options.files)
        options.files = &unasked;
    const Result<> r = check(wkim_restore(&options, &found));
    detail::warn_of(unasked);
    return r ? Result<wkim_backup>(found) : r.error();
}

} // namespace wkim
#endif
