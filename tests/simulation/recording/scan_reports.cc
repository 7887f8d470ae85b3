#include "tests/simulation/recording/scan_reports.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "tests/simulation/history/history_text.h"
#include "tests/simulation/recording/history_reader.h"
#include "tests/simulation/recording/recorded_fields.h"

namespace flotilla::simulation {

namespace {

using Json = RecordedJson;

// Periods in which some write to a key may happen.
class KeyChanges {
 public:
  KeyChanges(const History::Calls& calls, const std::string& key) {
    for (const HistoryCall& call : calls) {
      if (call.fate == OpFate::kFail || !MayChange(call, key)) continue;
      const bool ends = call.fate != OpFate::kInfo;
      periods_.emplace_back(call.invoked, ends ? call.completed : Duration::max());
    }
    std::sort(periods_.begin(), periods_.end());
    // The latest end so far, so that a search finds whatever still goes on.
    Duration latest = Duration::min();
    for (auto& [begin, end] : periods_) end = latest = std::max(latest, end);
  }

  // Numbers the times without changes; none: a change may happen meanwhile.
  std::optional<size_t> QuietTime(Duration from, Duration to) const {
    const auto next =
        std::upper_bound(periods_.begin(), periods_.end(), std::pair(to, Duration::max()));
    const bool is_quiet = next == periods_.begin() || std::prev(next)->second < from;
    if (!is_quiet) return std::nullopt;
    return static_cast<size_t>(next - periods_.begin());
  }

 private:
  static bool MayChange(const HistoryCall& call, const std::string& key) {
    const auto changes = [&key](const Operation& op) {
      return op.kind == OpKind::kDeleteRange || (op.kind != OpKind::kRead && op.key == key);
    };
    return std::any_of(call.operations.begin(), call.operations.end(), changes) ||
           std::any_of(call.otherwise.begin(), call.otherwise.end(), changes);
  }

  std::vector<std::pair<Duration, Duration>> periods_;
};

}  // namespace

absl::StatusOr<ScanReport> ScanReport::Read(const Recording& recording, const HistoryReader& reader,
                                            size_t number) {
  ScanReport report;
  report.call_ = &recording.calls[number];
  report.number_ = number;
  RecordedFields fields(*report.call_);
  if (report.call_->f == "read-all") {
    report.TakeElements(fields);
  } else {
    report.TakeRows(fields);
  }
  if (!fields.ok()) return fields.status();
  // Lists are known by their elements, of which a scan does not tell.
  for (Row& row : report.rows_) {
    if (reader.IsList(row.key)) row.value.reset();
  }
  return report;
}

// They are keys of their own.
void ScanReport::TakeElements(RecordedFields& fields) {
  const std::string prefix = '{' + DecodeText(call_->key) + "}/";
  from_ = prefix;
  to_ = prefix + '~';
  for (const Json& element : fields.List(call_->value)) {
    rows_.push_back({.key = prefix + fields.Text(element)});
  }
  Sort(/*reverse=*/false);
}

void ScanReport::TakeRows(RecordedFields& fields) {
  const auto asked = [&](const char* name) -> const Json& {
    return fields.Member(call_->argument, name);
  };
  const auto bound = [&](const char* name) {
    const Json& key = asked(name);
    return key.is_null() ? std::string() : fields.Text(key);
  };
  from_ = bound("from");
  to_ = bound("to");
  const auto version = [&](const char* name, size_t place) {
    const Json& told = fields.More(name, place);
    return told.is_number_unsigned() ? told.get<uint64_t>() : 0;
  };
  const Json& rows = fields.List(call_->value);
  for (size_t i = 0; i < rows.size(); ++i) {
    const Json& pair = fields.Tuple(rows[i], 2);
    Row& row = rows_.emplace_back();
    row.key = fields.Text(pair[0]);
    if (!pair[1].is_null()) row.value = fields.Text(pair[1]);
    row.version = version("versions", i);
    row.created_version = version("created", i);
  }
  const bool reverse = asked("reverse") == true;
  const Json& limit = asked("limit");
  const bool stopped =
      limit.is_number_unsigned() && limit != 0 && rows_.size() >= limit.get<uint64_t>();
  if (stopped && reverse) from_ = rows_.back().key;
  if (stopped && !reverse) to_ = rows_.back().key + '\0';
  Sort(reverse);
}

void ScanReport::Sort(bool reverse) {
  if (reverse) std::reverse(rows_.begin(), rows_.end());
  for (size_t i = 0; i < rows_.size(); ++i) {
    const std::string& key = rows_[i].key;
    if (!defect_.empty()) break;
    if (!Covers(key)) defect_ = "it tells of " + key + ", which is out of its range";
    if (i == 0 || rows_[i - 1].key < key) continue;
    defect_ = rows_[i - 1].key == key ? "it tells twice of " + key : "it is not in order at " + key;
  }
  std::sort(rows_.begin(), rows_.end(), [](const Row& a, const Row& b) { return a.key < b.key; });
}

Operation ScanReport::ReadOf(const std::string& key) const {
  Operation read{.key = key};
  read.stale = call_->read == "stale";
  if (read.stale) read.lag = LagOf(*call_);
  const auto row = std::lower_bound(rows_.begin(), rows_.end(), key,
                                    [](const Row& a, const std::string& b) { return a.key < b; });
  if (row == rows_.end() || row->key != key) return read;
  read.keys_only = !row->value.has_value();
  read.value = row->value.value_or("");
  read.version = row->version;
  read.created_version = row->created_version;
  return read;
}

HistoryCall ScanReport::ReadsOf(const std::set<std::string>& keys) const {
  HistoryCall call;
  call.kind = CallKind::kReadMany;
  call.process = static_cast<uint32_t>(call_->process);
  call.recorded = number_;
  for (const std::string& key : keys) {
    if (Covers(key)) call.operations.push_back(ReadOf(key));
  }
  call.Stamp(OpFate::kOk, call_->invoked, call_->completed);
  return call;
}

void AddScans(const std::vector<const ScanReport*>& scans, const std::string& key,
              History::Calls& calls) {
  const KeyChanges changes(calls, key);
  std::set<std::tuple<size_t, std::string, uint64_t>> told;
  for (const ScanReport* scan : scans) {
    if (scan->call().page || !scan->Covers(key)) continue;
    const std::optional<size_t> quiet =
        changes.QuietTime(scan->call().invoked, scan->call().completed);
    HistoryCall reads = scan->ReadsOf({key});
    const Operation& read = reads.operations.front();
    const std::string value = read.value.has_value() ? '=' + *read.value : "";
    const bool is_new =
        !quiet.has_value() || read.stale || told.emplace(*quiet, value, read.version).second;
    if (is_new) calls.push_back(std::move(reads));
  }
}

}  // namespace flotilla::simulation
