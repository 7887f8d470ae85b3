#include "client/shell/fake/fake_scans.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/decimal.h"
#include "client/shell/fake/fake_checks.h"
#include "client/shell/request_rules.h"

namespace flotilla::client::fake {

namespace {

constexpr uint64_t kSnapshotIdleMs = 60'000;
constexpr std::string_view kSnapshotTokenPrefix = "snapshot ";

ScanPage PageOf(const FakeStore::Rows& rows, const KeyRange& range, const ScanOptions& options,
                bool count_only) {
  std::vector<std::string> keys;
  for (const auto& [key, row] : rows) {
    if (key >= range.from && (range.to.empty() || key < range.to)) keys.push_back(key);
  }
  if (options.reverse) std::reverse(keys.begin(), keys.end());
  // The token is the key that a page begins with.
  const auto behind_token = [&](const std::string& key) {
    return options.reverse ? key <= options.page_token : key >= options.page_token;
  };
  auto next = options.page_token.empty() ? keys.begin()
                                         : std::find_if(keys.begin(), keys.end(), behind_token);
  uint64_t left = options.page_size == 0 ? kMaxPageSize : options.page_size;
  if (options.limit != 0) left = std::min(left, options.limit);
  ScanPage page;
  for (; next != keys.end() && left > 0; ++next, --left) {
    ++page.count;
    if (count_only) continue;
    page.entries.push_back(FakeStore::ToEntry(*next, rows.at(*next)));
    if (options.keys_only) page.entries.back().value.clear();
  }
  if (!count_only) page.count = 0;
  if (next != keys.end()) page.next_page_token = *next;
  return page;
}

// Takes the snapshot's number off the token, and leaves the token of a plain scan.
StatusOr<uint64_t> TakeSnapshotNumber(std::string& token) {
  const size_t start = kSnapshotTokenPrefix.size();
  const size_t end = token.find(' ', start);
  const std::optional<uint64_t> number =
      token.starts_with(kSnapshotTokenPrefix) && end != std::string::npos
          ? ParseNumber<uint64_t>(token.substr(start, end - start))
          : std::nullopt;
  if (!number.has_value()) {
    return Invalid("the page token is not from a snapshot_scan of this release");
  }
  token.erase(0, end + 1);
  return *number;
}

}  // namespace

StatusOr<ScanPage> FakeScans::ReadPage(const KeyRange& range, ScanOptions options,
                                       bool count_only) {
  if (!options.snapshot) return PageOf(store_.rows(), range, options, count_only);
  if (Status bad = CheckSnapshotLevel(options); !bad.ok()) return bad;
  std::erase_if(snapshots_, [this](const auto& snapshot) {
    return store_.now_ms() - snapshot.second.used_at_ms > kSnapshotIdleMs;
  });
  if (options.page_token.empty()) snapshots_[++last_snapshot_].rows = store_.rows();
  const StatusOr<uint64_t> number =
      options.page_token.empty() ? last_snapshot_ : TakeSnapshotNumber(options.page_token);
  if (!number.ok()) return number.status();
  const auto found = snapshots_.find(*number);
  if (found == snapshots_.end()) {
    return Status(
        StatusCode::kOutOfRange,
        "the snapshot is gone, because it was closed or unused for a minute; start the read again",
        reason::kSnapshotLost);
  }
  found->second.used_at_ms = store_.now_ms();
  ScanPage page = PageOf(found->second.rows, range, options, count_only);
  page.snapshot_token = std::string(kSnapshotTokenPrefix) + std::to_string(*number) + ' ';
  if (!page.next_page_token.empty()) {
    page.next_page_token.insert(0, page.snapshot_token);
  } else if (!options.keep_snapshot) {
    snapshots_.erase(found);
  }
  return page;
}

Status FakeScans::CloseSnapshot(ScanOptions options) {
  if (options.page_token.empty()) return Status();
  const StatusOr<uint64_t> number = TakeSnapshotNumber(options.page_token);
  if (number.ok()) snapshots_.erase(*number);
  return number.status();
}

}  // namespace flotilla::client::fake
