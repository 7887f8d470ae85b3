// The ordered key-value engine that holds one replica's applied state. It has two implementations:
// LevelDB (storage/leveldb/leveldb_engine.h), and an ordered map for the simulator
// (tests/support/map_engine.h). One model test, which includes crashes, holds both to this
// contract.
//
// The Raft log is the engine's only write-ahead log, so a write is *not* durable when Write
// returns. After a crash the engine holds a prefix of the batches that reaches at least the last
// reported durable point, and the owner replays the rest. Every batch includes the applied index,
// which Durable() returns right after opening.
//
// Calls block and belong on a Sequence, except WriteToMemory, GetFromMemory and ScanMemory. Only
// the single writer may call those three, Write and Flush. All other methods may run beside the
// writer, on other sequences. Destroy views and iterators before their engine.
#ifndef FLOTILLA_STORAGE_ENGINE_H_
#define FLOTILLA_STORAGE_ENGINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/disk.h"
#include "base/ids.h"

namespace flotilla::storage {

// Iterates over rows in bytewise key order. key() and value() stay valid until the next move. After
// an error Valid() is false and status() says why.
class RowIterator {
 public:
  virtual ~RowIterator() = default;
  virtual void Seek(std::string_view key) = 0;         // first row at or after key
  virtual void SeekForPrev(std::string_view key) = 0;  // last row at or before key
  // Like Seek, for a caller that then moves only forward and needs no row from `to` on. The
  // iterator may end there, instead of stepping over any number of deleted rows to the next one.
  virtual void SeekWithin(std::string_view from, std::string_view /*to*/) { Seek(from); }
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual bool Valid() const = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual absl::Status status() const = 0;
};

// A state to read from.
class StateReader {
 public:
  virtual ~StateReader() = default;
  // Returns nullopt if the row does not exist. kDataLoss means corruption, and the replica must be
  // dropped. Other errors come from the disk and may be transient.
  virtual absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const = 0;
  virtual std::unique_ptr<RowIterator> NewIterator() const = 0;
  // For background scans. It reads the files even where their blocks are cached, and evicts none
  // of the rows that clients read.
  virtual std::unique_ptr<RowIterator> NewUncachedIterator() const { return NewIterator(); }
  // Verifies what iterators do not read again, such as the indexes and filters of tables. Each call
  // goes on with at most `files_max` more files, and returns whether the round is complete. The
  // next call then begins another. One thread at a time may call it for the views of an engine.
  virtual absl::StatusOr<bool> CheckIndexes(size_t /*files_max*/) const { return true; }
  // Like Engine::Checkpoint, for a view whose writes are all durable. The copy has exactly the
  // view's rows, and only EngineSource::OpenReadOnly may open it.
  virtual absl::StatusOr<std::string> SaveTo(Disk& /*disk*/, const std::string& /*dir*/) const {
    return absl::UnimplementedError("only the view of an engine can be saved");
  }
};

// An atomic set of puts and deletes. The last operation on a key wins. The empty key is reserved
// for the engine.
class WriteBatch {
 public:
  struct Operation {
    std::string key;
    std::optional<std::string> value;  // nullopt deletes
  };

  void Put(std::string key, std::string value) {
    bytes_ += key.size() + value.size();
    operations_.push_back({std::move(key), std::move(value)});
  }
  void Delete(std::string key) {
    bytes_ += key.size();
    operations_.push_back({std::move(key), std::nullopt});
  }
  // Appends the operations of `later`.
  void Append(WriteBatch later) {
    bytes_ += later.bytes_;
    for (Operation& operation : later.operations_) operations_.push_back(std::move(operation));
  }
  // Keeps one operation per key among those from position `first` on. `place(i)` returns the
  // position of the first operation with the same key as the one at i, which may be i itself.
  template <typename Place>
  void Merge(size_t first, Place place) {
    size_t end = first;
    for (size_t from = first; from < operations_.size(); ++from) {
      if (from != end) operations_[end] = std::move(operations_[from]);
      const size_t at = place(end);
      if (at == end) {
        ++end;
        continue;
      }
      Operation& earlier = operations_[at];
      bytes_ -= earlier.key.size() + (earlier.value.has_value() ? earlier.value->size() : 0);
      earlier.value = std::move(operations_[end].value);
    }
    operations_.resize(end);
  }
  void Clear() {
    operations_.clear();
    bytes_ = 0;
  }
  const std::vector<Operation>& operations() const { return operations_; }
  size_t bytes() const { return bytes_; }
  bool empty() const { return operations_.empty(); }

 private:
  std::vector<Operation> operations_;
  size_t bytes_ = 0;
};

// How far the state is proven durable.
struct DurablePoint {
  LogIndex index;
  // The owner must store this durably (in the log's CompactRecord) *before* it relies on `index`,
  // and pass it to the next Open. For LevelDB it is the synced length of the MANIFEST.
  std::string note;
};

struct EngineStats {
  uint64_t bytes = 0;                // the approximate size of all rows
  uint64_t memtable_bytes = 0;       // written and not yet durable
  uint64_t largest_table_bytes = 0;  // a compaction needs at least this much free space
  int level0_files = 0;
  uint64_t compaction_debt_bytes = 0;  // about what compactions must write until none is due
  // The bytes per second that the owner should write at most, so that they catch up. 0: no limit.
  uint64_t write_limit = 0;
  bool is_behind = false;  // compactions lag, and a flush would add to their work
  bool stalled = false;    // a Write would wait for compaction, so the owner should admit less
};

// What some rows take on disk.
struct SpaceUse {
  uint64_t bytes = 0;
  // The part of `bytes` that holds deleted and replaced rows, and the deletions themselves.
  uint64_t garbage_bytes = 0;
  // For a range: the key at which the next one begins, or nullopt after the last.
  std::optional<std::string> next{};
  // For the whole state: the keys of some live rows, drawn in proportion to the rows' sizes.
  std::vector<std::string> live_keys{};
};

class Engine : public StateReader {
 public:
  // Applies the batch, which readers see on return. The engine stores the log index `applied`
  // atomically with it. Indexes never decrease. If several batches have the same index, a durable
  // point at that index may lack the later ones.
  //
  // May wait for compaction. On an error nothing was applied:
  //   kResourceExhausted  the disk is full; the same batch may be tried again later;
  //   kDataLoss           the state is damaged: the replica must be dropped;
  //   else                a background job failed: the engine takes no more writes until it is
  //                       opened again (and the log replayed). Reads go on.
  virtual absl::Status Write(const WriteBatch& batch, LogIndex applied) = 0;

  // These three never block, so the writer can call them without a switch of threads. They fail if
  // they would need the disk or a compaction, or on any error. The caller then uses a sequence.
  //
  // Returns whether the batch was applied.
  virtual bool WriteToMemory(const WriteBatch& /*batch*/, LogIndex /*applied*/) { return false; }
  virtual absl::StatusOr<std::optional<std::string>> GetFromMemory(std::string_view /*key*/) {
    return absl::UnavailableError("not in memory");
  }
  // Calls `scan`, unless the engine is busy. Its iterators deduct the rows that they pass from
  // `bytes`, deleted ones included, and fail when nothing is left. They must not outlive the call.
  virtual void ScanMemory(size_t& /*bytes*/, absl::FunctionRef<void(const StateReader&)> /*scan*/) {
  }

  // A consistent view of the state as of now, unaffected by later writes. Thread-safe.
  virtual absl::StatusOr<std::unique_ptr<StateReader>> OpenView() const = 0;

  // Starts to make all earlier writes durable; the durable listener reports when they are. Does
  // nothing if they are already. It may wait for compaction and fail as Write does.
  virtual absl::Status Flush() = 0;
  // Whether Flush would wait for an earlier flush, and all writes with it. Thread-safe.
  virtual bool IsFlushing() const { return false; }

  // The listener runs whenever the durable point advances, on any thread and possibly inside Write.
  // Set it before the first Write. A later call replaces it.
  virtual void SetDurableListener(absl::AnyInvocable<void(DurablePoint)> listener) = 0;
  // The last reported durable point, or else the one found at opening.
  virtual DurablePoint Durable() const = 0;

  // Copies a durable state, at least as new as Durable(), into `dir`, which must be absent or
  // empty. Writes may go on meanwhile. To include unflushed writes, call Flush and wait for the
  // listener first. Returns the note with which EngineSource opens the copy.
  //
  // A copy may be lost in a crash until it is opened as an engine, which is enough for snapshots.
  // From then on its contents are durable, but the caller must sync the directory's name and its
  // parents. After an error other than kAlreadyExists, the directory holds garbage.
  virtual absl::StatusOr<std::string> Checkpoint(const std::string& dir) = 0;

  // These estimate the space of all flushed rows, or of the range that ReclaimSpace(from) would
  // compact. They read a bounded number of rows, and may run beside all other calls.
  virtual absl::StatusOr<SpaceUse> MeasureSpace() const { return SpaceUse(); }
  virtual absl::StatusOr<SpaceUse> MeasurePart(const std::string& /*from*/) const {
    return SpaceUse();
  }

  // Compacts one range of rows, beginning at key `from`, to free the space of deleted and replaced
  // rows. Returns the key at which the next range begins, nullopt after the last range, or `from`
  // if the caller should try again later. It is slow, and may run beside all other calls. A range
  // that fails stays as it is. It takes account of all writes before the last MeasureSpace, and
  // with an empty `from` of all writes so far.
  virtual std::optional<std::string> ReclaimSpace(const std::string& /*from*/) {
    return std::nullopt;
  }

  // Whether iterators have spent so long on deleted and replaced rows that CompactSkippedRows would
  // pay. It never blocks.
  virtual bool SkipsManyRows() const { return false; }
  // Like ReclaimSpace, for a range in which they have done so.
  virtual void CompactSkippedRows() {}

  virtual EngineStats Stats() const = 0;
};

// Opens engines in directories.
class EngineSource {
 public:
  virtual ~EngineSource() = default;
  // `note` is the DurablePoint::note that the log holds for this directory, or empty. A missing
  // directory is created if `create` is set, and is kNotFound otherwise. kDataLoss: the directory
  // is damaged, and the caller must drop the replica. kUnimplemented: its format is newer. Only one
  // engine at a time may have a directory open.
  virtual absl::StatusOr<std::unique_ptr<Engine>> Open(const std::string& dir,
                                                       std::string_view note, bool create) = 0;
  // Like Open, for a checkpoint that an engine of this source has just made. A split waits for this
  // call, so it may skip checks of files that were known to be sound when they were copied.
  virtual absl::StatusOr<std::unique_ptr<Engine>> OpenCopy(const std::string& dir,
                                                           std::string_view note) {
    return Open(dir, note, /*create=*/false);
  }

  // Opens a directory that no engine has open, such as a checkpoint, and changes nothing in it.
  virtual absl::StatusOr<std::unique_ptr<StateReader>> OpenReadOnly(const std::string& dir,
                                                                    std::string_view note) = 0;
};

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_ENGINE_H_
