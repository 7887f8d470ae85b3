#include <cerrno>
#include <functional>
#include <system_error>

#include "cli/commands/transfer_commands.h"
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

ExitCode ReportUnwritable(Context& context) {
  return context.Report(
      "export", Status(StatusCode::kInternal, "the output cannot be written: " + LastError()));
}

ExitCode Export(Context& context, const ExportArguments& arguments, const Output& output) {
  KvClient* client = context.Connect();
  if (client == nullptr) return kExitUsage;
  Progress progress(context.environment(), "export", std::nullopt);
  RecordWriter writer(arguments.format,
                      arguments.count.value_or(arguments.format == RecordFormat::kJson));
  if (!output.write(writer.Begin())) return ReportUnwritable(context);
  ScanOptions options;
  if (arguments.stale) options.level = ReadLevel::kStale;
  Loss hashes;
  Loss deadlines;
  for (auto& entry : client->Scan(arguments.range, options)) {
    if (!entry.ok()) {
      (void)output.write(writer.End(/*whole=*/false));
      progress.Clear();
      return context.Report("export, after " + std::to_string(progress.records()) + " records",
                            entry.status());
    }
    if (entry->is_hash) {
      hashes.Add(entry->key);
      continue;
    }
    if (entry->expire_time_ms != 0 && arguments.format != RecordFormat::kJson)
      deadlines.Add(entry->key);
    const std::string text = writer.Add(entry->key, entry->value, entry->expire_time_ms);
    if (!output.write(text)) return ReportUnwritable(context);
    progress.Add(text.size());
  }
  progress.Clear();
  if (!output.write(writer.End(/*whole=*/true)) || !output.finish())
    return ReportUnwritable(context);
  std::ostream& err = context.environment().err;
  err << "exported " << progress.Summary() << "\n";
  hashes.Tell(err, "Redis hashes left out");
  deadlines.Tell(err, "keys written without their expiry time (--format json keeps it)");
  return kExitOk;
}

ExitCode ExportToStandardOutput(Context& context, const ExportArguments& arguments) {
  std::ostream& out = context.environment().out;
  const ExitCode code =
      Export(context, arguments,
             {.write = [&](std::string_view text) { return (out << text).good(); },
              .finish = [&] { return out.flush().good(); }});
  if (code != kExitOk) {
    context.environment().err << "more:  the output is not whole; flotilla export FILE keeps an "
                                 "older FILE until the new one is complete\n";
  }
  return code;
}

ExitCode ExportToFile(Context& context, const ExportArguments& arguments, const std::string& name) {
  std::ostream& err = context.environment().err;
  OutputFile file;
  if (!file.Open(name)) {
    return ReportUsageError(err, "cannot write " + name + ": " + LastError(),
                            "name a file in a folder that you may write to");
  }
  const ExitCode code = Export(context, arguments,
                               {.write = [&](std::string_view text) { return file.Write(text); },
                                .finish = [&] { return file.Commit(); }});
  if (code != kExitOk)
    err << "more:  " << name
        << (file.target_is_untouched() ? " is left as it was\n" : " is not whole\n");
  if (arguments.format == RecordFormat::kJson && (name.ends_with(".csv") || name.ends_with(".tsv")))
    err << "note:  the format is JSON lines, whatever the file's name; --format chooses\n";
  return code;
}

}  // namespace

ExitCode RunExport(Context& context, const ExportArguments& arguments) {
  const std::string name = arguments.file.value_or("-");
  return name == "-" ? ExportToStandardOutput(context, arguments)
                     : ExportToFile(context, arguments, name);
}

}  // namespace flotilla::cli
