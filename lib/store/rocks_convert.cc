// Converts a column family whose largest table does not fit on the disk a second time.
//
// The rows are copied in key order into small tables, the pieces, and holes are punched into the
// old tables behind them.  After the first hole there is no way back.  So the whole copy first runs
// as a trial that writes and punches nothing: it reads every row, compresses every piece, and
// counts only the space that holes.hpp can prove to return.  A conversion begins only if the trial
// never needs more than is free.
//
// The pieces are 0.sst, 1.sst and so on in <family>.part, and after an interruption the copy goes
// on behind the last one.  That folder becomes <family>.done when it has all rows; then the family
// is replaced by one that ingests them.
#include "store/rocks_convert.h"
#include <errno.h>
#include <sys/resource.h>
#include <algorithm>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include "store/holes.hpp"
#include "store/rocks_files.hpp"
#include "store/rocks_tables.hpp"

extern "C" { // base/folder.h is not valid C++
bool wk_folder_make(const char *path);
bool wk_folder_sync(const char *path);
bool wk_folder_remove(const char *path);
int wk_folder_has(const char *path);
}

using namespace rocksdb;
using wk_holes::Extents;
using wk_holes::Frees;

#define TRY(call)                                                                                  \
    if (Status s_ = (call); !s_.ok())                                                              \
    return s_

namespace
{

constexpr uint64_t MB = 1 << 20, PIECE_BYTES_MIN = MB / 4, PIECE_BYTES_MAX = 64 * MB;
constexpr uint64_t PIECES_WANTED = 512;        // at most, because each takes a file descriptor
constexpr uint64_t PIECES_SHRINKING = 2048;    // later pieces keep their size, for the same reason
constexpr uint64_t FILE_OVERHEAD_BYTES = 8192; // its last block, inode and entry in the MANIFEST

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

// The file system of a trial, which discards what is written.
struct Discarding : FileSystemWrapper {
    struct File : FSWritableFile {
        using FSWritableFile::Append;

        IOStatus Append(const Slice &, const IOOptions &, IODebugContext *) override { return {}; }
        IOStatus Close(const IOOptions &, IODebugContext *) override { return {}; }
        IOStatus Flush(const IOOptions &, IODebugContext *) override { return {}; }
        IOStatus Sync(const IOOptions &, IODebugContext *) override { return {}; }
        uint64_t GetFileSize(const IOOptions &, IODebugContext *) override { return 0; }
    };

    Discarding() : FileSystemWrapper(FileSystem::Default()) {}
    const char *Name() const override { return "wkim"; }

    IOStatus NewWritableFile(const std::string &, const FileOptions &,
                             std::unique_ptr<FSWritableFile> *out, IODebugContext *) override
    {
        *out = std::make_unique<File>();
        return {};
    }
};

struct OldTable {
    std::string path, first, last;
    uint64_t bytes = 0, data_bytes = 0; // its rows come first, then its filter and index
    uint64_t copied = 0;                // so many of its first bytes are not read again
    bool passed = false;
};

struct Trial {
    uint64_t limit = 0; // it ends early once it needs more
    uint64_t needs = 0; // the free bytes with which the copy succeeds
    size_t pieces = 0;
};

class Converter
{
  public:
    Converter(const wk_conversion &c, DB *db, ColumnFamilyHandle *&family)
        : c_(c), db_(db), family_(family), name_(family->GetName()),
          part_(std::string(c.dir) + "/" + name_.name + WK_CONVERT_PART),
          done_(std::string(c.dir) + "/" + name_.name + WK_CONVERT_DONE),
          scratch_(std::string(c.dir) + "/" WK_CONVERT_SCRATCH)
    {
    }

    Status run();
    Status rest_needs(uint64_t &out);

  private:
    bool cancelled() const { return c_.host->cancelled(c_.host->user); }
    uint64_t spare_bytes() const;
    Status list_tables();
    bool needed() const;
    void compress_more();
    Status open_rows(std::unique_ptr<Iterator> &rows, size_t &pieces, std::string &last) const;
    Status write_piece(const Options &options, uint64_t bytes, Iterator &rows,
                       ExternalSstFileInfo &out);
    Status try_copy(Frees frees, Trial &trial);
    std::string obstacle();
    Status free_before(const std::string &key);
    Status copy();
    Status replace();

    const wk_conversion &c_;
    DB *const db_;
    ColumnFamilyHandle *&family_;
    NameOnly name_;
    const std::string part_, done_, scratch_;
    uint64_t piece_bytes_ = 0;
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

// Finds what a seek to the key reads of a table.  That and all behind it must stay.
Status advance(OldTable &t, const std::string &key)
{
    if (t.first > key || t.passed)
        return Status::OK();
    const auto watched = std::make_shared<Watched>();
    const auto env = NewCompositeEnv(watched);
    Options options;
    options.env = env.get();
    SstFileReader reader(options);
    TRY(reader.Open(t.path));
    const std::unique_ptr<Iterator> it(reader.NewIterator(in_order()));
    it->Seek(key);
    TRY(it->status());
    t.copied = std::max(t.copied, std::min(watched->lowest, t.data_bytes));
    t.passed = t.last < key;
    return Status::OK();
}

// Beyond the free space at which the node accepts writes.
uint64_t Converter::spare_bytes() const
{
    return c_.free_bytes - std::min(c_.free_bytes, c_.reserve_bytes);
}

Status Converter::list_tables()
{
    TablePropertiesCollection properties;
    ColumnFamilyMetaData meta;

    options_ = db_->GetOptions(family_);
    db_->GetColumnFamilyMetaData(family_, &meta);
    piece_bytes_ = std::clamp(std::max(c_.free_bytes / 16, meta.size / PIECES_WANTED),
                              PIECE_BYTES_MIN, PIECE_BYTES_MAX);
    TRY(db_->GetPropertiesOfAllTables(family_, &properties));
    for (const auto &level : meta.levels)
        for (const auto &file : level.files) {
            const std::string path = file.directory + "/" + file.relative_filename;
            const TableProperties &p = *properties.at(path);

            tables_.push_back({ path, file.smallestkey, file.largestkey, file.size, p.data_size });
            if (!p.user_collected_properties.count(wk_compaction::SAMPLES))
                largest_ = std::max<uint64_t>(largest_, file.size);
        }
    return Status::OK();
}

// A compaction may use the reserve for a table of ordinary size, but not for long.
bool Converter::needed() const
{
    return largest_ >
           std::max(spare_bytes() * 3 / 4, std::min(c_.free_bytes / 2, 2 * PIECE_BYTES_MAX));
}

// ZSTD at its default level is stronger than every setting of storage.compression.
void Converter::compress_more()
{
    const std::vector<CompressionType> linked = GetSupportedCompressions();

    options_.compression_opts = CompressionOptions();
    for (const CompressionType type : { kLZ4Compression, kZSTD })
        if (std::count(linked.begin(), linked.end(), type))
            options_.compression = type;
}

// The rows behind the pieces that exist.  `last` is the last key in those.
Status Converter::open_rows(std::unique_ptr<Iterator> &rows, size_t &pieces,
                            std::string &last) const
{
    std::vector<std::string> paths;

    TRY(list_pieces(part_, paths));
    pieces = paths.size();
    if (!paths.empty()) {
        SstFileReader reader{ Options() };
        TRY(reader.Open(paths.back()));
        const std::unique_ptr<Iterator> it(reader.NewIterator(in_order()));
        it->SeekToLast();
        if (!it->Valid())
            return Status::Corruption(paths.back(), it->status().ToString());
        last = it->key().ToString();
    }
    rows.reset(wk_rocks_new_iterator(db_, in_order(), family_));
    rows->Seek(last);
    if (rows->Valid() && rows->key() == last)
        rows->Next();
    return rows->status();
}

Status Converter::write_piece(const Options &options, uint64_t bytes, Iterator &rows,
                              ExternalSstFileInfo &out)
{
    SstFileWriter writer(EnvOptions(options), options, &name_);

    if (cancelled())
        return Status::Aborted();
    TRY(writer.Open(scratch_));
    for (; rows.Valid() && writer.FileSize() < bytes; rows.Next())
        TRY(writer.Put(rows.key(), rows.value()));
    TRY(rows.status());
    return writer.Finish(&out);
}

// The margin covers pieces that end at other keys after an interruption, and the file system's own
// bookkeeping.
Status Converter::try_copy(Frees frees, Trial &trial)
{
    const auto env = NewCompositeEnv(std::make_shared<Discarding>());
    std::vector<OldTable> tables = tables_;
    std::vector<Extents> extents;
    std::unique_ptr<Iterator> rows;
    Options options = options_;
    ExternalSstFileInfo piece;
    uint64_t written = 0;

    options.env = env.get();
    for (const OldTable &t : tables)
        extents.emplace_back(t.path);
    TRY(open_rows(rows, trial.pieces, piece.largest_key));
    for (; rows->Valid() && trial.needs <= trial.limit; trial.pieces++) {
        uint64_t freed = 0;

        for (size_t i = 0; i < tables.size(); i++) {
            TRY(advance(tables[i], piece.largest_key));
            freed += extents[i].freed_by_punch(tables[i].copied, frees);
        }
        TRY(write_piece(options, piece_bytes_, *rows, piece));
        written += piece.file_size + FILE_OVERHEAD_BYTES;
        const uint64_t held = written - std::min(written, freed);
        trial.needs = std::max(trial.needs, (held + piece_bytes_) * 9 / 8 + MB);
    }
    return Status::OK();
}

// Why the conversion might not end; empty if it will.  Chooses the compression of the pieces: the
// configured one, unless that would eat into the reserve.
std::string Converter::obstacle()
{
    for (const OldTable &t : tables_) {
        const Extents::Owner owner = Extents(t.path).owner();

        if (owner == Extents::Owner::SHARED)
            return "a hard link, a reflink copy or a snapshot shares its space";
        if (owner == Extents::Owner::UNKNOWN)
            return "it is read-only, or the file system does not tell if a snapshot holds it";
    }
    const Frees frees = cancelled() ? Frees::NOTHING : wk_holes::measure(scratch_);
    if (frees == Frees::NOTHING)
        return "a hole punched into a file did not free space";
    c_.host->progress(c_.host->user, 0);
    Trial trial{ spare_bytes() - std::min(spare_bytes(), c_.reserve_bytes / 4) };
    Status s = try_copy(frees, trial);
    if (s.ok() && trial.needs > trial.limit) {
        compress_more();
        trial = { c_.free_bytes };
        s = try_copy(frees, trial);
    }
    if (!s.ok())
        return s.IsCorruption() ? "a table is damaged" : "a table cannot be read";
    if (trial.needs > trial.limit || !wk_holes::can_allocate(scratch_, trial.needs))
        return frees == Frees::BLOCKS ? "the new tables do not fit"
                                      : "the file system frees only whole extents, too late";
    if (rlimit files;
        getrlimit(RLIMIT_NOFILE, &files) == 0 && trial.pieces > files.rlim_cur * 3 / 4)
        return "the new tables exceed the limit of open files";
    return "";
}

Status Converter::free_before(const std::string &key)
{
    uint64_t copied = 0, all = 1;

    for (OldTable &t : tables_) {
        const uint64_t before = t.copied;

        TRY(advance(t, key));
        if (t.copied > before)
            TRY(checked(wk_holes::punch(t.path, t.copied), t.path));
        copied += t.copied;
        all += t.data_bytes;
    }
    if (const auto percent = static_cast<int>(copied * 100 / all); percent >= percent_ + 10)
        c_.host->progress(c_.host->user, percent_ = percent);
    return Status::OK();
}

Status Converter::copy()
{
    std::unique_ptr<Iterator> rows;
    ExternalSstFileInfo piece;
    size_t n = 0;

    TRY(checked(wk_folder_make(part_.c_str()) && wk_folder_sync(part_.c_str()), part_));
    TRY(open_rows(rows, n, piece.largest_key));
    for (; rows->Valid(); n++) {
        const std::string path = part_ + "/" + std::to_string(n) + ".sst";

        TRY(free_before(piece.largest_key));
        // Small pieces let a stronger compression win space back on a disk that 0.5.0 has filled.
        const uint64_t free_bytes = wk_convert_settle(c_.dir, 4 * piece_bytes_);
        const uint64_t fits = n < PIECES_SHRINKING ? free_bytes / 4 + 1 : piece_bytes_;
        TRY(write_piece(options_, std::min(piece_bytes_, fits), *rows, piece));
        TRY(checked(rename(scratch_.c_str(), path.c_str()) == 0 && wk_folder_sync(part_.c_str()),
                    path));
    }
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
    if (begun || copied) {
        compress_more(); // no trial could change the course now
    } else if (!needed()) {
        return Status::OK();
    } else if (const std::string reason = obstacle(); !reason.empty()) {
        if (cancelled())
            return Status::Aborted();
        c_.host->refused(c_.host->user, reason.c_str());
        return Status::OK();
    }
    TRY(checked(c_.lock(c_.user), c_.dir));
    if (!copied)
        TRY(copy());
    TRY(replace());
    (void)wk_convert_settle(c_.dir, UINT64_MAX);
    c_.host->progress(c_.host->user, 100);
    return Status::OK();
}

// On a disk that is too full to be measured, the safe guess is that only whole extents return.
Status Converter::rest_needs(uint64_t &out)
{
    Trial trial{ UINT64_MAX };
    bool begun = false;

    TRY(exists(part_, begun));
    if (!begun)
        return Status::OK();
    TRY(list_tables());
    compress_more();
    TRY(try_copy(std::max(wk_holes::measure(scratch_), Frees::WHOLE_EXTENTS), trial));
    out = trial.needs;
    return Status::OK();
}

// The handles of RocksDB's C API begin with their C++ object (rocks_heal.cc).
Converter converter_of(const wk_conversion *c, rocksdb_t *db,
                       rocksdb_column_family_handle_t *family)
{
    return { *c, *reinterpret_cast<DB **>(db), *reinterpret_cast<ColumnFamilyHandle **>(family) };
}

} // namespace

char *wk_rocks_convert(const wk_conversion *c, rocksdb_t *db,
                       rocksdb_column_family_handle_t *family)
{
    const Status s = converter_of(c, db, family).run();

    return s.ok() ? nullptr : strdup(s.ToString().c_str());
}

uint64_t wk_rocks_convert_needs(const wk_conversion *c, rocksdb_t *db,
                                rocksdb_column_family_handle_t *family)
{
    uint64_t needs = 0;

    return converter_of(c, db, family).rest_needs(needs).ok() ? needs : 0;
}
