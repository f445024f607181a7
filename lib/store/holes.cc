#include "store/holes.hpp"
#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <algorithm>
#include <map>
#include <random>

namespace wk_holes
{
namespace
{

constexpr int64_t PROBE_BYTES = 512 << 10, PROBE_HOLE_BYTES = 32 << 10;
constexpr uint64_t BLOCK_BYTES_MAX = 64 << 10;
constexpr int PROBES_MAX = 8;

struct File {
    File(const std::string &path, int flags) : fd(open(path.c_str(), flags | O_CLOEXEC, 0640)) {}
    File(const File &) = delete;
    File &operator=(const File &) = delete;

    ~File()
    {
        const int error = errno;

        if (fd >= 0)
            close(fd);
        errno = error;
    }

    bool punch(int64_t from, int64_t bytes) const
    {
        return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, bytes) == 0;
    }

    const int fd;
};

struct Scratch : File {
    explicit Scratch(const std::string &name) : File(name, O_WRONLY | O_CREAT | O_TRUNC)
    {
        (void)unlink(name.c_str());
    }

    ~Scratch()
    {
        const int error = errno;

        if (ftruncate(fd, 0) == 0)
            (void)syncfs(fd);
        errno = error;
    }

    // btrfs counts space as free only after its next commit.
    int64_t free_bytes() const
    {
        struct statvfs st;

        if (syncfs(fd) != 0 || fstatvfs(fd, &st) != 0)
            return 0;
        return static_cast<int64_t>(st.f_bfree * st.f_frsize);
    }
};

bool about(int64_t bytes, int64_t expected)
{
    return bytes >= expected * 3 / 4 && bytes <= expected * 5 / 4;
}

// First many small holes, which empty no extent, then one over the whole file.
Frees probe(const std::string &path)
{
    const Scratch file(path);
    std::vector<uint32_t> noise(PROBE_BYTES / sizeof(uint32_t)); // which no compression shrinks

    // NOLINTNEXTLINE(bugprone-random-generator-seed): the noise may be the same each time
    std::generate(noise.begin(), noise.end(), std::mt19937());
    if (write(file.fd, noise.data(), PROBE_BYTES) != PROBE_BYTES || fsync(file.fd) != 0)
        return Frees::NOTHING;
    const int64_t before = file.free_bytes();
    for (int64_t at = 0; at < PROBE_BYTES; at += 2 * PROBE_HOLE_BYTES)
        if (!file.punch(at, PROBE_HOLE_BYTES))
            return Frees::NOTHING;
    if (about(file.free_bytes() - before, PROBE_BYTES / 2))
        return Frees::BLOCKS;
    const bool whole = file.punch(0, PROBE_BYTES) && about(file.free_bytes() - before, PROBE_BYTES);
    return whole ? Frees::WHOLE_EXTENTS : Frees::NOTHING;
}

} // namespace

// Other programs change the free space too, so a result counts only when it is seen twice.
Frees measure(const std::string &scratch)
{
    std::map<Frees, int> seen;

    for (int i = 0; i < PROBES_MAX; i++)
        if (const Frees frees = probe(scratch); frees != Frees::NOTHING && ++seen[frees] == 2)
            return frees;
    return Frees::NOTHING;
}

bool can_allocate(const std::string &scratch, uint64_t bytes)
{
    return fallocate(Scratch(scratch).fd, 0, 0, static_cast<off_t>(bytes)) == 0 ||
           errno == EOPNOTSUPP;
}

bool punch(const std::string &path, uint64_t bytes)
{
    const File file(path, O_WRONLY);
    struct stat st;

    if (file.fd < 0 || fstat(file.fd, &st) != 0)
        return false;
    return st.st_nlink > 1 || file.punch(0, static_cast<int64_t>(bytes)) || errno == EOPNOTSUPP;
}

Extents::Extents(const std::string &path)
{
    const File file(path, O_RDWR); // as a punch opens it: a read-only table cannot be freed
    struct statfs fs;
    struct stat st;

    if (file.fd < 0 || fstat(file.fd, &st) != 0 || fstatfs(file.fd, &fs) != 0)
        return;
    owner_ = st.st_nlink == 1 ? Owner::ALONE : Owner::SHARED;
    if (owner_ == Owner::SHARED)
        return;
    if (fs.f_type == TMPFS_MAGIC) { // it has no map of extents, and shares none
        const auto start = static_cast<uint64_t>(std::max<off_t>(lseek(file.fd, 0, SEEK_DATA), 0));
        const auto end = static_cast<uint64_t>(st.st_size);
        unshared_.push_back({ start, end, end });
    } else if (!read_map(file.fd)) {
        unshared_.clear();
        owner_ = Owner::UNKNOWN;
    }
}

// An overwritten block splits an allocation in the map.  Its parts keep the same distance between
// their places on the disk and in the file, and btrfs frees them together.
bool Extents::read_map(int fd)
{
    constexpr uint32_t AT_ONCE = 256;
    std::vector<uint64_t> buffer((sizeof(fiemap) + AT_ONCE * sizeof(fiemap_extent)) / 8);
    auto *const map = reinterpret_cast<fiemap *>(buffer.data());
    std::map<uint64_t, uint64_t> last_end; // by that distance
    std::vector<uint64_t> distances;

    for (uint64_t at = 0;;) {
        map->fm_start = at;
        map->fm_length = FIEMAP_MAX_OFFSET - at;
        map->fm_flags = FIEMAP_FLAG_SYNC;
        map->fm_extent_count = AT_ONCE;
        if (ioctl(fd, FS_IOC_FIEMAP, map) != 0)
            return false;
        for (uint32_t i = 0; i < map->fm_mapped_extents; i++) {
            const fiemap_extent &e = map->fm_extents[i];

            at = e.fe_logical + e.fe_length;
            if (e.fe_flags & FIEMAP_EXTENT_SHARED)
                owner_ = Owner::SHARED;
            // The others are shared, or compressed to a size that the map does not give.
            if (e.fe_flags & (FIEMAP_EXTENT_SHARED | FIEMAP_EXTENT_UNKNOWN |
                              FIEMAP_EXTENT_NOT_ALIGNED | FIEMAP_EXTENT_ENCODED))
                continue;
            unshared_.push_back({ e.fe_logical, at, at });
            distances.push_back(e.fe_physical - e.fe_logical);
            last_end[distances.back()] = at;
        }
        if (map->fm_mapped_extents < AT_ONCE)
            break;
    }
    for (size_t i = 0; i < unshared_.size(); i++)
        unshared_[i].held_until = last_end[distances[i]];
    return true;
}

uint64_t Extents::freed_by_punch(uint64_t bytes, Frees frees) const
{
    const uint64_t end = bytes - bytes % BLOCK_BYTES_MAX;
    uint64_t freed = 0;

    for (const Extent &e : unshared_) {
        if (e.start >= end)
            break;
        if (frees == Frees::BLOCKS || (frees == Frees::WHOLE_EXTENTS && e.held_until <= end))
            freed += std::min(e.end, end) - e.start;
    }
    return freed;
}

} // namespace wk_holes
