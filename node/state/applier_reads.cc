// How an applier executes reads: in place, or on its read sequence. Digests are bulk work.
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "kv/redis/commands.h"
#include "kv/shared_scan.h"
#include "node/state/applier.h"
#include "storage/empty_row_iterator.h"

namespace flotilla::node {

namespace {

bool IsSmallLookUp(const kv::ReadRequest& read) {
  FLOTILLA_LIMIT(size_t, kFewWords, 64, 1);
  if (const auto* copy = std::get_if<kv::redis::CopyKeys>(&read.operation)) {
    return copy->ByteSize() <= kFewWords * sizeof(std::string);
  }
  const auto* redis = std::get_if<kv::redis::ReadCall>(&read.operation);
  if (redis == nullptr) {
    return std::holds_alternative<kv::Get>(read.operation) ||
           std::holds_alternative<kv::GetTxn>(read.operation);
  }
  size_t words = 0;
  for (const kv::redis::Words& command : redis->call.commands) words += command.size();
  return words <= kFewWords && !kv::redis::AnyHas(redis->call, kv::redis::kWalks);
}

// Serves gets only. A copy of keys fails here if it finds a hash.
class RowsInMemory final : public storage::StateReader {
 public:
  explicit RowsInMemory(storage::Engine& engine) : engine_(engine) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return engine_.GetFromMemory(key);
  }
  std::unique_ptr<storage::RowIterator> NewIterator() const override {
    return std::make_unique<storage::EmptyRowIterator>(
        absl::UnavailableError("the rows may be on disk"));
  }

 private:
  storage::Engine& engine_;
};

// Returns nullopt if the read needs the read sequence.
std::optional<kv::ReadResult> ReadFromMemory(storage::Engine& engine, const kv::AppliedState& state,
                                             const kv::ReadRequest& read, size_t& bytes_left) {
  // Looking a key up, which may read the page cache, counts as so many bytes, whatever is found.
  constexpr size_t kLookUpBytes = 128;
  std::optional<kv::ReadResult> found;
  const auto execute = [&](const storage::StateReader& rows) {
    absl::StatusOr<kv::ReadResult> result = kv::ExecuteRead(rows, state, read);
    if (result.ok()) found = *std::move(result);
  };
  if (const auto* page = std::get_if<kv::ScanPage>(&read.operation)) {
    if (!page->count_only) engine.ScanMemory(bytes_left, execute);
  } else if (const auto* changes = std::get_if<kv::ReadChanges>(&read.operation)) {
    if (changes->is_shared) engine.ScanMemory(bytes_left, execute);
  } else if (IsSmallLookUp(read)) {
    execute(RowsInMemory(engine));
    if (found.has_value()) bytes_left -= std::min(bytes_left, kLookUpBytes + found->ByteSize());
  }
  return found;
}

absl::StatusOr<kv::ReadResult> ReadPinned(const PinnedView* view, const kv::ReadRequest& read) {
  if (view == nullptr) return absl::NotFoundError("the view is gone");
  return kv::ExecuteRead(*view->rows, view->pinned_as->as_of, read);
}

}  // namespace

struct Applier::Reading {
  ShardId shard;
  std::shared_ptr<storage::Engine> engine;
  std::vector<kv::ReadRequest> reads;
  std::map<uint64_t, std::shared_ptr<const PinnedView>> views;  // that they name; null: it is gone
  absl::AnyInvocable<void(ReadResults)> done;                   // only on the executor
  size_t executed = 0;                                          // of the reads
  ReadResults results;                                          // of those that were executed last
};

std::shared_ptr<const std::vector<kv::ReadRequest>> Applier::Read(
    std::vector<kv::ReadRequest> reads, absl::AnyInvocable<void(ReadResults)> done,
    size_t* in_place_bytes) {
  FLOTILLA_CHECK(has_state());
  auto reading = std::make_shared<Reading>();
  reading->shard = shard_;
  reading->engine = holder_->engine;
  reading->reads = std::move(reads);
  reading->done = std::move(done);
  if (in_place_bytes != nullptr && IsIdle()) ReadInPlace(*reading, *in_place_bytes);
  if (reading->executed < reading->reads.size()) {
    for (kv::ReadRequest& read : reading->reads) {
      for (auto& page : read.pages) page = std::make_shared<kv::SharedScan>(*page);
      const auto* const scan = std::get_if<kv::ScanView>(&read.operation);
      if (scan != nullptr) reading->views[scan->view] = views_.Find(scan->view);
    }
    RunRead(reading);
  } else {
    home_.Post(Delivery(reading));
  }
  return {reading, &reading->reads};
}

// Stops at the first read that needs the read sequence.
void Applier::ReadInPlace(Reading& reading, size_t& in_place_bytes) {
  reading.results.reserve(reading.reads.size());
  for (const kv::ReadRequest& read : reading.reads) {
    if (in_place_bytes == 0) return;
    std::optional<kv::ReadResult> result =
        ReadFromMemory(*reading.engine, state(), read, in_place_bytes);
    if (!result.has_value()) return;
    reading.results.push_back(*std::move(result));
    ++reading.executed;
  }
}

void Applier::ReadNow(Reading& reading) {
  const auto view = reading.engine->OpenView();
  // Where the view stands is looked up once for all its reads.
  const auto as_of = view.ok() ? kv::LoadApplied(**view, reading.shard) : view.status();
  reading.results.reserve(reading.reads.size() - reading.executed);
  size_t bytes = 0;
  while (reading.executed < reading.reads.size() && bytes < kReadResultBytes) {
    const kv::ReadRequest& read = reading.reads[reading.executed++];
    if (const auto* const scan = std::get_if<kv::ScanView>(&read.operation)) {
      reading.results.push_back(ReadPinned(reading.views.at(scan->view).get(), read));
    } else {
      reading.results.push_back(as_of.ok() ? kv::ExecuteRead(**view, *as_of, read)
                                           : as_of.status());
    }
    if (reading.results.back().ok()) bytes += reading.results.back()->ByteSize();
  }
}

void Applier::RunRead(const std::shared_ptr<Reading>& reading) {
  read_->Run([reading] { ReadNow(*reading); }, Delivery(reading));
}

Task Applier::Delivery(std::shared_ptr<Reading> reading) {
  return lifetime_.Guard([this, reading = std::move(reading)] {
    FLOTILLA_CHECK_LE(reading->results.size(), reading->executed);
    FLOTILLA_CHECK_LE(reading->executed, reading->reads.size());
    ReadResults results = std::exchange(reading->results, {});
    // Schedule the rest first, because `done` may destroy the applier.
    if (reading->executed < reading->reads.size()) RunRead(reading);
    reading->done(std::move(results));
  });
}

// The check of the indexes is spread over the pages, and the last one completes it.
static absl::StatusOr<kv::PageDigest> DigestAndCheck(const storage::StateReader& view,
                                                     const kv::DigestPage& page) {
  FLOTILLA_LIMIT(size_t, kIndexesPerPage, 2, 1);
  FLOTILLA_ASSIGN_OR_RETURN(kv::PageDigest digest, kv::DigestOf(view, page));
  FLOTILLA_RETURN_IF_ERROR(
      view.CheckIndexes(digest.next.empty() ? SIZE_MAX : kIndexesPerPage).status());
  return digest;
}

void Applier::Digest(std::unique_ptr<PinnedPage> pinned,
                     absl::AnyInvocable<void(absl::StatusOr<kv::PageDigest>)> done) {
  auto digest = std::make_shared<absl::StatusOr<kv::PageDigest>>();
  bulk_->Run(
      [pinned = std::move(pinned), digest] {
        const auto& view = pinned->view;
        *digest = view.ok() ? DigestAndCheck(**view, pinned->page) : view.status();
      },
      lifetime_.Guard([digest, done = std::move(done)]() mutable { done(std::move(*digest)); }));
}

}  // namespace flotilla::node
