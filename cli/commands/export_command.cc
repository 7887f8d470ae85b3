#include <algorithm>
#include <cerrno>
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "cli/commands/transfer_commands.h"
#include "cli/io/client_port.h"
#include "cli/io/cluster_collections.h"
#include "cli/io/entry_fields.h"
#include "cli/io/output_file.h"
#include "cli/io/progress.h"
#include "cli/records/record_writer.h"

namespace flotilla::cli {

namespace {

// Both functions return false if the output fails.
struct Output {
  std::function<bool(std::string_view)> write;
  std::function<bool()> finish;
};

// Counts the keys that an export cannot carry in full.
class Loss {
 public:
  void Add(const std::string& key) {
    if (count_++ == 0) first_ = key;
  }
  void Tell(std::ostream& err, std::string_view what) const {
    if (count_ == 0) return;
    err << "note:  " << what << ": " << count_ << ", first " << Quoted(first_) << "\n";
  }

 private:
  uint64_t count_ = 0;
  std::string first_;
};

std::string LastError() { return std::generic_category().message(errno != 0 ? errno : EIO); }

Status Unwritable() {
  return Status(StatusCode::kInternal, "the output cannot be written: " + LastError());
}

ExitCode ReportUnwritable(Context& context) { return context.Report("export", Unwritable()); }

class Exporter {
 public:
  Exporter(Context& context, const ExportArguments& arguments, const Output& output)
      : context_(context),
        arguments_(arguments),
        output_(output),
        progress_(context.environment(), "export", std::nullopt),
        writer_(arguments.format, arguments.count.value_or(is_json())) {}

  ExitCode Run() {
    if (!output_.write(writer_.Begin())) return ReportUnwritable(context_);
    const Status copied = CopyAll();
    progress_.Clear();
    if (is_unwritable_) return context_.Report("export", copied);
    if (!copied.ok()) return ReportIncomplete(copied);
    if (!output_.write(writer_.End(/*whole=*/true)) || !output_.finish())
      return ReportUnwritable(context_);
    std::ostream& err = context_.environment().err;
    err << "exported " << progress_.Summary() << "\n";
    collections_.Tell(err, is_json() ? "Redis collections left out"
                                     : "--format tab cannot hold hashes and other collections, but "
                                       "--format json can; Redis collections left out");
    if (!is_json() && !other_databases_.empty()) {
      err << "note:  --format tab holds one database, which --database selects; Redis databases "
             "left out: "
          << absl::StrJoin(other_databases_, ", ") << "\n";
    }
    if (context_.databases().has_denied()) {
      err << "note:  the Redis databases that you may not read were not searched\n";
    }
    unreadable_hashes_.Tell(err, "a node runs an older release; Redis hashes left out");
    leased_.Tell(err,
                 "keys of leases and locks left out, because an import would keep them forever");
    deadlines_.Tell(err, "keys written without their expiry time (--format json keeps it)");
    return kExitOk;
  }

 private:
  // The first pages of collections are read ahead, or each would cost a round trip.
  static constexpr size_t kReadAheadKeys = 64;
  static constexpr size_t kReadAheadValueBytes = 64 << 10;
  static constexpr size_t kWriteBytes = 32 << 10;
  static constexpr int kRereadsMax = 100;

  struct Queued {
    Entry entry;
    backup::Pending<CollectionStart> start;  // of a collection
  };

  bool is_json() const { return arguments_.format == RecordFormat::kJson; }
  ReadLevel level() const {
    return arguments_.stale ? ReadLevel::kStale : ReadLevel::kLinearizable;
  }

  ExitCode ReportIncomplete(const Status& why) {
    (void)output_.write(writer_.End(/*whole=*/false));
    const std::string what = "export, after " + std::to_string(progress_.records()) + " records";
    return context_.Report(what, ExplainOldRelease(why));
  }

  RedisOptions redis_options() const {
    return {.level = level(), .snapshot_token = scans_.back().snapshot_token()};
  }

  Status CopyAll() {
    // The snapshot outlasts a scan, for the collections of its last page and for other databases.
    ScanOptions options{
        .level = level(), .snapshot = arguments_.snapshot, .keep_snapshot = arguments_.snapshot};
    Status copied = CopyDatabase(arguments_.database.value_or(0), options);
    if (!copied.ok() || arguments_.database.has_value()) return copied;
    options.page_token = scans_.back().snapshot_token();
    StatusOr<std::set<uint32_t>> others =
        context_.databases().FindOthers(arguments_.range, options);
    if (!others.ok()) return others.status();
    other_databases_ = *std::move(others);
    for (const uint32_t database : other_databases_) {
      if (copied.ok() && is_json()) copied = CopyDatabase(database, options);
    }
    return copied.ok() ? context_.databases().ConfirmCluster() : copied;
  }

  Status CopyDatabase(uint32_t database, const ScanOptions& options) {
    const StatusOr<KvClient*> client = context_.databases().Get(database);
    if (!client.ok()) return client.status();
    client_ = *client;
    writer_.set_database(database);
    for (auto& entry : scans_.emplace_back(*client_, arguments_.range, options)) {
      if (!entry.ok()) return entry.status();
      const bool is_large = entry->value.size() > kReadAheadValueBytes;
      if (auto queued = Prepare(*std::move(entry))) queue_.push_back(*std::move(queued));
      if (Status failed = WriteQueue(is_large ? 0 : kReadAheadKeys); !failed.ok()) return failed;
    }
    return WriteQueue(0);
  }

  // Returns nullopt for a key that is left out.
  std::optional<Queued> Prepare(Entry entry) {
    if (entry.is_leased || (entry.is_hash && (!is_json() || arguments_.only_strings))) {
      (entry.is_leased ? leased_ : collections_).Add(entry.key);
      return std::nullopt;
    }
    Queued queued{.entry = std::move(entry)};
    if (queued.entry.is_hash)
      queued.start = PeekCollection(*client_, queued.entry, redis_options());
    return queued;
  }

  // Leaves at most `most` keys in the queue, and only if the first of them is a collection.
  Status WriteQueue(size_t most) {
    while (!queue_.empty() && (queue_.size() > most || !queue_.front().entry.is_hash)) {
      Queued next = std::move(queue_.front());
      queue_.pop_front();
      if (Status failed = WriteKey(next, kRereadsMax); !failed.ok()) return failed;
    }
    return Status();
  }

  Status WriteKey(Queued& queued, int rereads) {
    const Entry& entry = queued.entry;
    if (entry.expire_time_ms != 0 && !is_json()) deadlines_.Add(entry.key);
    if (!entry.is_hash) return Write(writer_.Add(entry.key, entry.value, entry.expire_time_ms));
    const uint64_t records_before = progress_.records();
    const absl::Status written = WriteCollection(entry, queued.start());
    if (written != backup::CollectionReplaced()) return written.ok() ? Status() : FromAbsl(written);
    // A last part would make the elements so far pass for the whole collection.
    if (progress_.records() != records_before || rereads == 0 || arguments_.snapshot) {
      return Status(StatusCode::kAborted, "the " + TypeNameOf(entry) + " " + Quoted(entry.key) +
                                              " was deleted or replaced while it was exported; run "
                                              "the export again, or add --snapshot");
    }
    // The key has changed since the scan saw it.
    const StatusOr<GetResult> current = client_->Get(entry.key, {.level = level()});
    if (!current.ok()) return IsNotFound(current.status()) ? Status() : current.status();
    std::optional<Queued> again = Prepare(static_cast<const Entry&>(*current));
    return again.has_value() ? WriteKey(*again, rereads - 1) : Status();
  }

  absl::Status WriteCollection(const Entry& entry, absl::StatusOr<CollectionStart> start) {
    // Exports keep working during an upgrade, as they did before it.
    if (FromAbsl(start.status()).reason() == "UNSUPPORTED" &&
        entry.value_type == ValueType::kHash) {
      unreadable_hashes_.Add(entry.key);
      return absl::OkStatus();
    }
    if (absl::IsNotFound(start.status()) && !IsFromCluster(start.status())) return absl::OkStatus();
    FLOTILLA_RETURN_IF_ERROR(start.status());
    const auto type = static_cast<kv::ValueType>(entry.value_type);
    CollectionParts parts(type, [&](const CollectionPart& part) {
      return ToAbsl(Write(writer_.Add(entry.key, part, start->expire_time_ms)));
    });
    const auto add = std::bind_front(&CollectionParts::Add, &parts);
    if (start->page.is_last) {
      for (backup::Element& element : start->page.elements)
        FLOTILLA_RETURN_IF_ERROR(add(std::move(element)));
    } else {
      FLOTILLA_RETURN_IF_ERROR(ReadCollection(*client_, entry.key, type, redis_options(), add));
    }
    return parts.Finish();
  }

  // The scan stands still during a large collection, and a slow output may take minutes for one
  // record.
  Status Write(std::string_view text) {
    for (std::string_view rest = text; !rest.empty();) {
      // A terminal would show the halves of a UTF-8 character as escapes.
      size_t size = std::min(rest.size(), kWriteBytes);
      while (size < rest.size() && (static_cast<uint8_t>(rest[size]) & 0xc0) == 0x80) ++size;
      is_unwritable_ = !output_.write(rest.substr(0, size));
      rest.remove_prefix(size);
      if (is_unwritable_) return Unwritable();
      scans_.back().KeepSnapshotAlive();
    }
    progress_.Add(text.size());
    return Status();
  }

  Context& context_;
  const ExportArguments& arguments_;
  const Output& output_;
  KvClient* client_ = nullptr;  // of the current database
  // The last is current. Destroying an earlier one would close the snapshot that they share.
  std::deque<ScanRange> scans_;
  std::set<uint32_t> other_databases_;
  Progress progress_;
  RecordWriter writer_;
  std::deque<Queued> queue_;
  Loss collections_;
  Loss unreadable_hashes_;
  Loss leased_;
  Loss deadlines_;
  bool is_unwritable_ = false;
};

ExitCode Export(Context& context, const ExportArguments& arguments, const Output& output) {
  if (context.Connect() == nullptr) return kExitUsage;
  return Exporter(context, arguments, output).Run();
}

ExitCode ExportToStandardOutput(Context& context, const ExportArguments& arguments) {
  std::ostream& out = context.environment().out;
  const ExitCode code =
      Export(context, arguments,
             {.write = [&](std::string_view text) { return (out << text).good(); },
              .finish = [&] { return out.flush().good(); }});
  if (code != kExitOk) {
    context.environment().err << "more:  the output is incomplete; flotilla export FILE keeps an "
                                 "older FILE until the new one is complete\n";
  }
  return code;
}

ExitCode ExportToFile(Context& context, const ExportArguments& arguments, const std::string& name) {
  std::ostream& err = context.environment().err;
  OutputFile file;
  if (!file.Open(name)) {
    return ReportUsageError(err, "cannot write " + name + ": " + LastError(),
                            "name a file in a directory that you may write to");
  }
  const ExitCode code = Export(context, arguments,
                               {.write = [&](std::string_view text) { return file.Write(text); },
                                .finish = [&] { return file.Commit(); }});
  if (code != kExitOk)
    err << "more:  " << name
        << (file.target_is_untouched() ? " is unchanged\n" : " is incomplete\n");
  if (arguments.format == RecordFormat::kJson && (name.ends_with(".csv") || name.ends_with(".tsv")))
    err << "note:  the format is JSON lines, whatever the file's name; see --format\n";
  return code;
}

}  // namespace

ExitCode RunExport(Context& context, const ExportArguments& arguments) {
  const std::string name = arguments.file.value_or("-");
  return name == "-" ? ExportToStandardOutput(context, arguments)
                     : ExportToFile(context, arguments, name);
}

}  // namespace flotilla::cli
