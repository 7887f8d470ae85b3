// The calls of the gRPC API on ranges: scans, counts, snapshot reads and range deletes.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "flotilla/v1/snapshot.pb.h"
#include "tests/simulation/store/callers/listing.h"

namespace flotilla::simulation::store {

namespace {

v1::ScanRequest DrawScan(Caller& caller) {
  const KeyRange range = caller.DrawInSlot().Range();
  v1::ScanRequest scan;
  scan.set_start_key(range.from);
  scan.set_end_key(range.to);
  scan.set_keys_only(caller.random.Chance(1, 5));
  scan.set_page_size(
      static_cast<uint32_t>(caller.random.Below(2 + caller.KeysIn(range).size() / 2)));
  caller.FillHeader(*scan.mutable_header());
  return scan;
}

// Asks any node for each page of a snapshot, or of one slot.
class PagedRead : public std::enable_shared_from_this<PagedRead> {
 public:
  PagedRead(Caller& caller, bool is_snapshot)
      : caller_(caller), is_snapshot_(is_snapshot), scan_(DrawScan(caller)) {
    scan_.set_reverse(!is_snapshot && caller.random.Chance(1, 3));
    scan_.set_keep_snapshot(is_snapshot && caller.random.Chance(1, 2));
    if (!is_snapshot) {
      scan_.mutable_slots()->set_first_slot(sharding::SlotOf(caller.DrawInSlot().AnyKey()).value);
      scan_.mutable_slots()->set_last_slot(scan_.slots().first_slot());
    }
    listing_.emplace(caller, scan_);
  }

  void ReadPage() {
    v1::PipelineOperation operation;
    *(is_snapshot_ ? operation.mutable_snapshot_scan() : operation.mutable_scan()) = scan_;
    Ask(operation, [this](Request& request, const v1::PipelineResult& result) {
      const v1::ScanResponse& page = is_snapshot_ ? result.snapshot_scan() : result.scan();
      const bool is_last = page.next_page_token().empty();
      if (is_snapshot_) {
        rows_ = listing_->AddSnapshotPage(page, is_last);
        AddToSnapshot(request, rows_);
      } else {
        listing_->AddPage(request, page, is_last);
      }
      if (is_last && !scan_.keep_snapshot()) return caller_.done(true);
      scan_.set_page_token(is_last ? page.snapshot_token() : page.next_page_token());
      caller_.endpoint.node = caller_.AnyNode();
      caller_.Pause(std::bind_front(is_last ? &PagedRead::ReadFields : &PagedRead::ReadPage,
                                    shared_from_this()));
    });
  }

 private:
  void Ask(const v1::PipelineOperation& operation,
           std::function<void(Request&, const v1::PipelineResult&)> then) {
    const RequestPtr request = caller_.Begin(operation.ShortDebugString());
    request->Uses(Request::kReads, listing_->range());
    if (operation.has_redis_read()) {
      request->access().may_need = std::exchange(request->access().needs, {});
      DeclareKeys(*request, operation);
    }
    caller_.context.ports.Send(caller_.endpoint, operation,
                               [this, self = shared_from_this(), request,
                                then = std::move(then)](const v1::PipelineResult& result) {
                                 if (result.has_error())
                                   return caller_.done(request->End(result.error()));
                                 request->End(Ending::kServed, result.ShortDebugString());
                                 then(*request, result);
                               });
  }

  // All that a snapshot shows is of one moment during its first page.
  void AddToSnapshot(Request& request, Step step) {
    StepContext& context = request.Add(std::move(step)).context;
    if (!opening_.has_value()) opening_ = context;
    context = *opening_;
  }

  void ReadFields() {
    const Words words{"hgetall", caller_.random.Pick(caller_.KeysIn(listing_->range()))};
    v1::PipelineOperation operation;
    operation.mutable_redis_read()->add_commands()->mutable_words()->Add(words.begin(),
                                                                         words.end());
    operation.mutable_redis_read()->mutable_header()->set_keyspace(scan_.header().keyspace());
    operation.mutable_redis_read()->set_snapshot_token(scan_.page_token());
    Ask(operation, [this, words](Request& request, const v1::PipelineResult& result) {
      AddToSnapshot(request, [rows = rows_, words,
                              reply = result.redis_read().replies().at(0)](StepRun& run) {
        rows(run);
        RunRedisCommand(run, words, reply);
      });
      v1::PipelineOperation close;
      *close.mutable_close_snapshot() = scan_;
      Ask(close, [this](Request&, const auto&) { caller_.done(true); });
    });
  }

  Caller& caller_;
  const bool is_snapshot_;
  v1::ScanRequest scan_;
  std::optional<Listing> listing_;
  std::optional<StepContext> opening_;
  Step rows_;
};

void StreamScan(Caller& caller) {
  v1::ScanRequest scan = DrawScan(caller);
  scan.set_reverse(caller.random.Chance(1, 3));
  scan.set_count_only(caller.random.Chance(1, 3));
  if (!scan.count_only() && caller.random.Chance(1, 4)) scan.set_limit(caller.random.Between(1, 5));
  const auto listing = std::make_shared<Listing>(caller, scan);
  const RequestPtr request = caller.Begin("Scan " + scan.ShortDebugString());
  request->Uses(Request::kReads, listing->range());
  caller.context.ports.Call(
      caller.endpoint, "KvService/Scan", scan,
      [=, &caller](const grpc::Status& status, const std::vector<std::string>& pages) {
        if (!request->End(status)) return caller.done(false);
        uint64_t count = 0;
        for (const std::string& bytes : pages) {
          v1::ScanResponse page;
          page.ParseFromString(bytes);
          count += scan.count_only() ? page.count() : page.rows_size();
          if (!scan.count_only())
            listing->AddPage(
                *request, page,
                &bytes == &pages.back() && (scan.limit() == 0 || count < scan.limit()));
        }
        if (scan.count_only()) {
          for (const std::string& key : caller.KeysIn(listing->range()))
            request->Add(CountKey("exists", key));
          request->AddSum(static_cast<int64_t>(count));
        }
        request->Expect(!pages.empty() && (scan.limit() == 0 || count <= scan.limit()));
        caller.done(true);
      });
}

void StreamSnapshot(Caller& caller) {
  v1::ScanRequest scan = DrawScan(caller);
  v1::SnapshotScanRequest asked;
  *asked.mutable_header() = scan.header();
  asked.set_keys_only(scan.keys_only());
  asked.set_page_size(scan.page_size());
  const auto listings = std::make_shared<std::vector<Listing>>();
  for (uint64_t left = caller.random.Between(1, 2); left > 0; --left) {
    // The first range spans all shards.
    const KeyRange range = listings->empty()
                               ? KeyRange{"a/", caller.random.Chance(1, 2) ? "a0" : ""}
                               : caller.DrawInSlot().Range();
    v1::SnapshotScanRequest::Range& added = *asked.add_ranges();
    added.set_start_key(*scan.mutable_start_key() = range.from);
    added.set_end_key(*scan.mutable_end_key() = range.to);
    listings->emplace_back(caller, scan);
  }
  const RequestPtr request = caller.Begin("snapshot Scan " + asked.ShortDebugString());
  for (const Listing& listing : *listings) request->Uses(Request::kReads, listing.range());
  caller.context.ports.Call(
      caller.endpoint, "SnapshotService/Scan", asked,
      [=, &caller](const grpc::Status& status, const std::vector<std::string>& pages) {
        if (!request->End(status)) return caller.done(false);
        for (const std::string& bytes : pages) {
          v1::SnapshotScanResponse response;
          response.ParseFromString(bytes);
          v1::ScanResponse page;
          *page.mutable_rows() = response.rows();
          listings->at(response.range()).AddSnapshotPage(page, false);
        }
        std::vector<Step> ranges;
        for (Listing& listing : *listings) ranges.push_back(listing.AddSnapshotPage({}, true));
        request->Add([ranges](StepRun& run) {
          for (const Step& range : ranges) range(run);
        });
        caller.done(true);
      });
}

// The shards may also have deleted keys behind the one at which the next page begins.
void DeleteRange(Caller& caller) {
  KeyRange range = caller.DrawInSlot().Range();
  range.from = std::max<std::string>(range.from, "a");
  v1::PipelineOperation operation;
  operation.mutable_delete_range()->set_start_key(range.from);
  operation.mutable_delete_range()->set_end_key(range.to);
  operation.mutable_delete_range()->set_page_size(static_cast<uint32_t>(caller.random.Below(4)));
  caller.FillHeader(*operation.mutable_delete_range()->mutable_header());
  const RequestPtr request = caller.Begin(operation.ShortDebugString());
  request->Uses(Request::kReadsAndWrites, range);
  caller.context.ports.Send(
      caller.endpoint, operation, [=, &caller](const v1::PipelineResult& result) {
        const bool is_served = result.has_error()
                                   ? request->End(result.error())
                                   : request->End(Ending::kServed, result.ShortDebugString());
        const v1::DeleteRangeResponse& page = result.delete_range();
        for (const std::string& key : caller.KeysIn(range)) {
          Chain& chain = request->Add(CountKey("del", key), {key});
          if (!page.next_page_token().empty() && key >= page.resume_key())
            chain.fate = Chain::Fate::kOptional;
        }
        request->AddSum(static_cast<int64_t>(page.deleted()));
        caller.done(is_served);
      });
}

}  // namespace

std::vector<Action> ScanActions() {
  using enum Feature;
  return {
      {"scan in pages", kKeys, 5,
       [](Caller& caller) { std::make_shared<PagedRead>(caller, false)->ReadPage(); }},
      {"snapshot in pages", kSnapshotReads, 5,
       [](Caller& caller) { std::make_shared<PagedRead>(caller, true)->ReadPage(); }},
      {"scan", kKeys, 5, StreamScan},
      {"snapshot scan", kSnapshotReads, 4, StreamSnapshot},
      {"range delete", kKeys, 3, DeleteRange},
  };
}

}  // namespace flotilla::simulation::store
