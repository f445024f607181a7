// The records and the bytes of attachments (wkim/file.h). Viewer signs their download URLs.
#ifndef WKIM_FILE_HPP
#define WKIM_FILE_HPP

#include "access.hpp"

namespace wkim {

struct FileInfo : detail::Growing {
    std::string id, content_type;
    uint64_t bytes = 0;
    wkim_file_state state = WKIM_FILE_UNRECORDED;
    // Files::list sets these, for the message that carries the file.
    std::string from;
    int64_t message_id = 0;
    uint64_t seq = 0, unix_ms = 0;
    // Files::get sets these, unless the file is deleted.
    std::string url;
    uint64_t expires_ms = 0;

    static FileInfo from_reply(const wkim_reply *r, size_t i = 0)
    {
        const wkim_file_info *f = wkim_reply_file_info(r, i);
        return {{},
                detail::text(f->file_id),
                detail::text(f->content_type),
                f->bytes,
                static_cast<wkim_file_state>(f->state),
                detail::text(f->from_uid),
                f->message_id,
                f->message_seq,
                f->timestamp_ms,
                detail::text(f->url),
                f->expires_ms};
    }
};

struct Upload {
    Channel to{};
    std::string_view content_type{};
    // A stored message will have the id, unencrypted. Until then only the uploader gets links, and
    // after a week without that message the file ends.
    bool for_message = false;
};

// Acts as one user. Without a uid it is the back-end, which lists and reads all files, and names a
// direct chat "a@b". The back-end cannot add files, because each has an uploader.
class Files {
public:
    explicit Files(Caller &caller) : caller_(caller) {}
    Files(Caller &caller, std::string_view uid) : caller_(caller), uid_(uid) {}

    // The state of a file, and a URL until its bytes are deleted. It asks no access rule.
    static Call<FileInfo> get(Caller &caller, std::string_view id)
    {
        return caller.call<FileInfo>(wkim_file_get, id);
    }
    // Ends a file, whatever carries it. Its bytes go within seconds.
    static Call<> remove(Caller &caller, std::string_view id)
    {
        return caller.call<Done>(wkim_file_delete, id);
    }

    // The newest message comes first. While the page has `more`, continue with its cursor.
    Call<Page<FileInfo>> list(Channel c, wkim_file_kind kind = WKIM_FILE_ANY,
                              std::string_view cursor = {}, uint32_t limit = 0)
    {
        return caller_.call<Page<FileInfo>>(wkim_file_list, login(), c.id, c.kind(),
                                            static_cast<uint8_t>(kind), cursor, limit);
    }
    // As Viewer::file_upload, with the options of an Upload.
    Call<FileLink> upload(const Upload &file, uint64_t bytes)
    {
        const wkim_upload u = native(file, bytes);
        return caller_.call<FileLink>(wkim_file_upload_with, &u);
    }

    // The calls below need files.dir, and block while the folder works. To keep an event loop
    // responsive, make them on another thread, with a Node::caller().

    // Stores a new file under the rules of upload(), and returns its id once it is on the disk.
    Result<std::string> store(const Upload &file, Bytes data)
    {
        const wkim_upload u = native(file, data.n);
        const void *content = data.n ? static_cast<const void *>(data.p) : "";
        char id[WKIM_FILE_ID_BYTES];
        const Result<> r = caller_.now(wkim_file_store, &u, content, id);
        return r ? Result<std::string>(id) : r.error();
    }
    // Returns the bytes from `offset` on, at most `limit`. It is refused where Viewer::file_links
    // would be. With an empty Channel, the back-end reads a file of any channel.
    Result<std::string> read(Channel c, std::string_view id, uint64_t offset = 0,
                             size_t limit = SIZE_MAX)
    {
        if (!caller_.native())
            return detail::closed();
        std::string out;
        // The length is unknown, and each read asks the access rule, so the buffer doubles.
        for (;;) {
            const size_t done = out.size();
            const size_t wanted = std::min(limit - done, std::max(done, first_part_bytes));
            out.resize(done + wanted);
            const wkim_ssize got =
                wkim_file_read(caller_.native(), login(), slice(c.id), c.kind(), slice(id),
                               offset + done, out.data() + done, wanted);
            if (got < 0)
                return Error::last(static_cast<int>(got));
            out.resize(done + static_cast<size_t>(got));
            if (static_cast<size_t>(got) < wanted || out.size() == limit)
                return out;
        }
    }

private:
    static constexpr size_t first_part_bytes = size_t{256} << 10;

    // A call fails if the user's uid is empty, which would give it the back-end's rights.
    wkim_slice login() const { return uid_ ? wkim_as_user(slice(*uid_)) : wkim_slice{}; }
    wkim_upload native(const Upload &file, uint64_t bytes) const
    {
        wkim_upload u = WKIM_INIT(wkim_upload);
        u.login_uid = login();
        u.channel_id = slice(file.to.id);
        u.channel_type = file.to.kind();
        u.content_type = slice(file.content_type);
        u.bytes = bytes;
        u.for_message = file.for_message;
        return u;
    }
    Caller &caller_;
    std::optional<std::string> uid_;
};

} // namespace wkim
#endif
