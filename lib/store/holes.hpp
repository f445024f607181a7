// How much space a hole punched into a file really gives back.
//
// That the call succeeds proves nothing.  btrfs frees an extent only when all of it is gone, and
// no file system frees blocks that a snapshot, a reflink copy or a hard link still uses.  So the
// file system is measured with a scratch file, and each table is asked for its extents.  Whatever
// cannot be proved counts as not freed.
#ifndef WK_STORE_HOLES_HPP
#define WK_STORE_HOLES_HPP
#include <cstdint>
#include <string>
#include <vector>

namespace wk_holes
{

enum class Frees { NOTHING, WHOLE_EXTENTS, BLOCKS };

// Both create the file `scratch` and delete it again.
Frees measure(const std::string &scratch);
bool can_allocate(const std::string &scratch, uint64_t bytes); // which a quota may forbid

// Discards the first bytes of a file, unless it has another link or its file system cannot.
// False: the disk has failed, and errno says how.
bool punch(const std::string &path, uint64_t bytes);

class Extents
{
  public:
    enum class Owner { ALONE, SHARED, UNKNOWN };

    explicit Extents(const std::string &path);

    Owner owner() const { return owner_; }
    uint64_t freed_by_punch(uint64_t bytes, Frees frees) const;

  private:
    struct Extent {
        uint64_t start, end; // in the file
        uint64_t held_until; // the end of the last part of the file that uses the same allocation
    };

    bool read_map(int fd);

    std::vector<Extent> unshared_; // by start
    Owner owner_ = Owner::UNKNOWN;
};

} // namespace wk_holes
#endif
