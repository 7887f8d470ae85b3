// Overlays the engine's rows with the changes that are not yet written, so that a command sees the
// effects of earlier ones. Overlays stack: an atomic batch runs on one of its own (NestedScope).
//
// A blind write costs nothing but its place in the batch: rows are indexed when one is first read.
// Then only the last write of each key is kept, so that a thousand appends to one row take the
// memory of one.
#ifndef FLOTILLA_KV_ROWS_PENDING_ROWS_H_
#define FLOTILLA_KV_ROWS_PENDING_ROWS_H_

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/hash/hash.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "storage/engine.h"

namespace flotilla::kv {

using Changes = std::vector<const storage::WriteBatch::Operation*>;

// What a command reads rows from.
class RowSource {
 public:
  virtual ~RowSource() = default;
  // nullopt when there is no such row; kDataLoss.
  virtual absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const = 0;
  // Adds the unwritten changes of [from, to), the newest layer's first.
  virtual void ListChanges(const std::string& /*from*/, const std::string& /*to*/,
                           Changes& /*changes*/) const {}
};

class EngineRows final : public RowSource {
 public:
  explicit EngineRows(const storage::StateReader& state) : state_(state) {}
  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const override {
    return state_.Get(key);
  }

 private:
  const storage::StateReader& state_;
};

class PendingRows final : public RowSource {
 public:
  // Both outlive it. Only this writes to `batch` while it lives.
  PendingRows(const RowSource& below, storage::WriteBatch& batch);
  PendingRows(const PendingRows&) = delete;
  PendingRows& operator=(const PendingRows&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) const override;
  void ListChanges(const std::string& from, const std::string& to, Changes& changes) const override;
  void Put(std::string key, std::string value) { batch_.Put(std::move(key), std::move(value)); }
  void Delete(std::string key) { batch_.Delete(std::move(key)); }
  void Append(storage::WriteBatch later) { batch_.Append(std::move(later)); }

  // Calls `visit` with the rows of [from, to) in key order, those of `engine` as the layers change
  // them, until it returns false. It must not write here. `engine` is the state below all layers.
  using Visit = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;
  absl::Status Walk(const storage::StateReader& engine, const std::string& from,
                    const std::string& to, Visit visit) const {
    return Walk(*engine.NewIterator(), from, to, visit);
  }
  absl::Status Walk(storage::RowIterator& engine, const std::string& from, const std::string& to,
                    Visit visit) const;
  absl::StatusOr<bool> HasAny(const storage::StateReader& engine, const std::string& from,
                              const std::string& to) const;

 private:
  // The index holds positions in the batch, one per key.
  struct KeyOf {
    using is_transparent = void;
    const storage::WriteBatch* batch;

    std::string_view operator()(std::string_view key) const { return key; }
    std::string_view operator()(size_t position) const { return batch->operations()[position].key; }
  };
  struct Hash : KeyOf {
    template <typename T>
    size_t operator()(const T& key) const {
      return absl::HashOf(KeyOf::operator()(key));
    }
  };
  struct Equal : KeyOf {
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return KeyOf::operator()(a) == KeyOf::operator()(b);
    }
  };
  struct Less : KeyOf {
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return KeyOf::operator()(a) < KeyOf::operator()(b);
    }
  };

  void IndexNewRows() const;

  const RowSource& below_;
  storage::WriteBatch& batch_;
  // Of the first `indexed_` writes, no two of which are of one key.
  mutable absl::flat_hash_set<size_t, Hash, Equal> index_;
  mutable size_t indexed_ = 0;
  // The first of those positions in key order. It pays only for a batch that is walked often.
  mutable std::set<size_t, Less> ordered_;
  mutable size_t walks_ = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_ROWS_PENDING_ROWS_H_
