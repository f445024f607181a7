// The new tables are 0.sst, 1.sst and so on in <family>.part.  That folder becomes <family>.done
// when it has all rows; then the family is replaced by one that ingests them.
#include "store/rocks_convert.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include "store/rocks_files.hpp"
#include "store/rocks_tables.hpp"

extern "C" { // base/folder.h is not valid C++
bool wk_folder_make(const char *path);
bool wk_folder_sync(const char *path);
bool wk_folder_remove(const char *path);
int wk_folder_has(const char *path);
}

using namespace rocksdb;

#define TRY(call)                                                                                  \
    if (Status s_ = (call); !s_.ok())                                                              \
    return s_

namespace
{

constexpr uint64_t MB = 1 << 20, PIECE_BYTES_MIN = MB / 4, PIECE_BYTES_MAX = 64 * MB;

Status checked(bool ok, const std::string &path)
{
    return ok ? Status::OK() : Status::IOError(path, strerror(errno));
}

Status exists(const std::string &path, bool &out)
{
    const int has = wk_folder_has(path.c_str());

    out = has > 0;
    return checked(has >= 0, path);
}

Status punch(const std::string &path, uint64_t from, uint64_t bytes)
{
    const int fd = open(path.c_str(), O_WRONLY | O_CLOEXEC);
    Status s =
        checked(fd >= 0 && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                     static_cast<off_t>(from), static_cast<off_t>(bytes)) == 0,
                path);

    if (fd >= 0)
        close(fd);
    return s;
}

ReadOptions in_order()
{
    ReadOptions read;

    read.total_order_seek = true;
    read.fill_cache = false;
    return read;
}

// Records the lowest offset that is read.
struct Watched : FileSystemWrapper {
    struct File : FSRandomAccessFileOwnerWrapper {
        File(std::unique_ptr<FSRandomAccessFile> &&file, uint64_t &out)
            : FSRandomAccessFileOwnerWrapper(std::move(file)), lowest(out)
        {
        }

        IOStatus Read(uint64_t offset, size_t n, const IOOptions &o, Slice *result, char *scratch,
                      IODebugContext *debug) const override
        {
            lowest = std::min(lowest, offset);
            return target()->Read(offset, n, o, result, scratch, debug);
        }

        uint64_t &lowest;
    };

    Watched() : FileSystemWrapper(FileSystem::Default()) {}
    const char *Name() const override { return "wkim"; }

    IOStatus NewRandomAccessFile(const std::string &name, const FileOptions &o,
                                 std::unique_ptr<FSRandomAccessFile> *out,
                                 IODebugContext *debug) override
    {
        IOStatus s = target()->NewRandomAccessFile(name, o, out, debug);

        if (s.ok())
            *out = std::make_unique<File>(std::move(*out), lowest);
        return s;
    }

    uint64_t lowest = UINT64_MAX;
};

// Gives new tables the name of their family, which a salvage needs, without the id that it loses.
struct NameOnly : ColumnFamilyHandle {
    explicit NameOnly(std::string n) : name(std::move(n)) {}

    const std::string &GetName() const override { return name; }
    uint32_t GetID() const override
    {
        return TablePropertiesCollectorFactory::Context::kUnknownColumnFamily;
    }
    Status GetDescriptor(ColumnFamilyDescriptor *) override { return Status::NotSupported(); }
    const Comparator *GetComparator() const override { return BytewiseComparator(); }

    const std::string name;
};

struct OldTable {
    std::string path, first, last;
    uint64_t bytes = 0, data_bytes = 0; // its rows come first, then its filter and index
    uint64_t freed = 0;
    bool passed = false;
};

class Converter
{
  public:
    Converter(const wk_conversion &c, DB *db, ColumnFamilyHandle *&family)
        : c_(c), db_(db), family_(family), name_(family->GetName()),
          part_(std::string(c.dir) + "/" + name_.name + ".part"),
          done_(std::string(c.dir) + "/" + name_.name + ".done"),
          piece_bytes_(std::clamp(c.free_bytes / 16, PIECE_BYTES_MIN, PIECE_BYTES_MAX))
    {
    }

    Status run();

  private:
    Status list_tables();
    bool needed() const;
    bool possible() const;
    Status free_before(const std::string &key);
    Status write_piece(Iterator &rows, size_t number, std::string &last);
    Status copy();
    Status replace();

    const wk_conversion &c_;
    DB *const db_;
    ColumnFamilyHandle *&family_;
    NameOnly name_;
    const std::string part_, done_;
    const uint64_t piece_bytes_;
    Options options_; // of the new tables
    std::vector<OldTable> tables_;
    uint64_t largest_ = 0; // of the tables of earlier releases
    int percent_ = 0;
};

Status list_pieces(const std::string &folder, std::vector<std::string> &out)
{
    for (bool more = true; more;) {
        const std::string path = folder + "/" + std::to_string(out.size()) + ".sst";
        TRY(exists(path, more));
        if (more)
            out.push_back(path);
    }
    return Status::OK();
}

// The new tables are compressed like the largest old one, so that they fit into its space.
Status Converter::list_tables()
{
    TablePropertiesCollection properties;
    ColumnFamilyMetaData meta;

    options_ = db_->GetOptions(family_);
    db_->GetColumnFamilyMetaData(family_, &meta);
    TRY(db_->GetPropertiesOfAllTables(family_, &properties));
    for (const auto &level : meta.levels)
        for (const auto &file : level.files) {
            const std::string path = file.directory + "/" + file.relative_filename;
            const TableProperties &p = *properties.at(path);

            tables_.push_back({ path, file.smallestkey, file.largestkey, file.size, p.data_size });
            if (file.size <= largest_ || p.user_collected_properties.count(wk_compaction::SAMPLES))
                continue;
            largest_ = file.size;
            if (p.compression_name == "ZSTD" || p.compression_name == "LZ4")
                options_.compression = p.compression_name == "LZ4" ? kLZ4Compression : kZSTD;
        }
    return Status::OK();
}

// A compaction may use the reserve for a table of ordinary size, but not for long.
bool Converter::needed() const
{
    const uint64_t spare = c_.free_bytes - std::min(c_.free_bytes, c_.reserve_bytes);

    return largest_ > std::max(spare * 3 / 4, std::min(c_.free_bytes / 2, 2 * PIECE_BYTES_MAX));
}

// There is no way back, so whatever could stop it halfway is checked first.
bool Converter::possible() const
{
    uint64_t room = 4 * piece_bytes_;
    ReadOptions read = in_order();
    struct stat st;

    for (const OldTable &t : tables_) {
        // Another link may be somebody's copy of the folder.
        if (stat(t.path.c_str(), &st) != 0 || st.st_nlink != 1 || !punch(t.path, t.bytes, 1).ok())
            return false;
        room += (t.bytes - t.data_bytes) * 5 / 4;
    }
    if (room > c_.free_bytes)
        return false;
    c_.progress(c_.user, 0);
    read.readahead_size = 2 * MB;
    return db_->VerifyChecksum(read).ok();
}

// Keeps what a seek to the key reads, and all behind it.
Status Converter::free_before(const std::string &key)
{
    uint64_t freed = 0, all = 1;

    for (OldTable &t : tables_) {
        uint64_t end = t.freed;

        if (t.first <= key && !t.passed) {
            const auto watched = std::make_shared<Watched>();
            const auto env = NewCompositeEnv(watched);
            Options options;
            options.env = env.get();
            SstFileReader reader(options);
            TRY(reader.Open(t.path));
            const std::unique_ptr<Iterator> it(reader.NewIterator(in_order()));
            it->Seek(key);
            TRY(it->status());
            end = std::min(watched->lowest, t.data_bytes);
            t.passed = t.last < key;
        }
        if (end > t.freed)
            TRY(punch(t.path, 0, end));
        t.freed = std::max(t.freed, end);
        freed += t.freed;
        all += t.data_bytes;
    }
    if (const auto percent = static_cast<int>(freed * 100 / all); percent >= percent_ + 10)
        c_.progress(c_.user, percent_ = percent);
    return Status::OK();
}

Status Converter::write_piece(Iterator &rows, size_t number, std::string &last)
{
    const std::string scratch = part_ + "/new",
                      path = part_ + "/" + std::to_string(number) + ".sst";
    SstFileWriter writer(EnvOptions(options_), options_, &name_);
    ExternalSstFileInfo info;

    TRY(writer.Open(scratch));
    for (; rows.Valid() && writer.FileSize() < piece_bytes_; rows.Next())
        TRY(writer.Put(rows.key(), rows.value()));
    TRY(rows.status());
    TRY(writer.Finish(&info));
    last = info.largest_key;
    return checked(rename(scratch.c_str(), path.c_str()) == 0 && wk_folder_sync(part_.c_str()),
                   path);
}

Status Converter::copy()
{
    std::vector<std::string> pieces;
    std::string last;

    TRY(checked(wk_folder_make(part_.c_str()) && wk_folder_sync(part_.c_str()), part_));
    TRY(list_pieces(part_, pieces));
    if (!pieces.empty()) {
        SstFileReader reader{ Options() };
        TRY(reader.Open(pieces.back()));
        const std::unique_ptr<Iterator> it(reader.NewIterator(in_order()));
        it->SeekToLast();
        if (!it->Valid())
            return Status::Corruption(pieces.back(), it->status().ToString());
        last = it->key().ToString();
    }
    const std::unique_ptr<Iterator> rows(wk_rocks_new_iterator(db_, in_order(), family_));
    rows->Seek(last);
    if (rows->Valid() && rows->key() == last)
        rows->Next();
    for (size_t n = pieces.size(); rows->Valid(); n++) {
        TRY(free_before(last));
        TRY(write_piece(*rows, n, last));
    }
    TRY(rows->status());
    return checked(rename(part_.c_str(), done_.c_str()) == 0 && wk_folder_sync(c_.dir), done_);
}

// After a crash the family has its old tables, none, or the new ones.
Status Converter::replace()
{
    if (largest_) {
        const ColumnFamilyOptions options = db_->GetOptions(family_);
        ColumnFamilyHandle *fresh = nullptr;

        TRY(db_->DropColumnFamily(family_));
        TRY(db_->CreateColumnFamily(options, name_.name, &fresh));
        std::swap(family_, fresh);
        TRY(db_->DestroyColumnFamilyHandle(fresh));
    }
    if (largest_ || tables_.empty()) {
        IngestExternalFileOptions ingest;
        std::vector<std::string> pieces;

        ingest.move_files = true;
        ingest.write_global_seqno = false;
        TRY(list_pieces(done_, pieces));
        TRY(db_->IngestExternalFile(family_, pieces, ingest));
    }
    return checked(wk_folder_remove(done_.c_str()) && wk_folder_sync(c_.dir), done_);
}

Status Converter::run()
{
    bool begun = false, copied = false;

    TRY(exists(part_, begun));
    TRY(exists(done_, copied));
    if (Status s = list_tables(); !s.ok())
        return begun || copied ? s : Status::OK(); // the compactor reports damage
    if (!begun && !copied && !needed())
        return Status::OK();
    if (!begun && !copied && !possible()) {
        c_.progress(c_.user, -1);
        return Status::OK();
    }
    TRY(checked(c_.lock(c_.user), c_.dir));
    if (!copied)
        TRY(copy());
    TRY(replace());
    c_.progress(c_.user, 100);
    return Status::OK();
}

} // namespace

// The handles of RocksDB's C API begin with their C++ object (rocks_heal.cc).
char *wk_rocks_convert(const wk_conversion *c, rocksdb_t *db,
                       rocksdb_column_family_handle_t *family)
{
    const Status s = Converter(*c, *reinterpret_cast<DB **>(db),
                               *reinterpret_cast<ColumnFamilyHandle **>(family))
                         .run();

    return s.ok() ? nullptr : strdup(s.ToString().c_str());
}
