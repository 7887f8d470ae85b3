#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <set>
#include <utility>
#include <vector>

#include "cli/commands/import_window.h"
#include "cli/commands/transfer_commands.h"
#include "cli/io/next_step.h"
#include "cli/records/collection_check.h"
#include "cli/records/foreign_data.h"
#include "cli/records/input_form.h"

namespace flotilla::cli {

namespace {

// The default is long enough for a failover or two; --timeout overrides it.
constexpr std::chrono::milliseconds kImportTimeout = std::chrono::seconds(60);
constexpr size_t kRecordsShown = 10;
constexpr const char* kBase64Note =
    "all keys and values look like base64, which import does not decode; "
    "for data from etcd, use flotilla copy --from etcd://HOST:PORT";

// Finds what every cluster refuses, whatever its settings.
std::optional<Flaw> CheckLimits(const Record& record) {
  if (record.key.empty()) return Flaw{record.line, "the key is empty", "fix the line or remove it"};
  size_t longest = record.value.size();
  if (record.collection.has_value()) {
    for (const backup::Element& element : record.collection->elements) {
      for (const std::string& word : element) longest = std::max(longest, word.size());
    }
  }
  if (record.key.size() <= kMaxKeyBytes && longest <= kMaxValueBytes) return std::nullopt;
  return Flaw{record.line, "the record is too large", "a key has at most 4 KiB, and a value 8 MiB"};
}

Row RecordRow(const Record& record) {
  Row row = {{"key", record.key, Field::Use::kKey}, {"value", record.value, Field::Use::kValue}};
  if (record.collection.has_value()) {
    row.back().value = nullptr;
    const CollectionPart& part = *record.collection;
    row.push_back({part.type == kv::ValueType::kHash ? "hash_fields" : "elements",
                   uint64_t{part.elements.size()}, Field::Use::kDetail});
    row.push_back({"value_type", std::string(kv::RedisName(part.type)), Field::Use::kDetail});
  }
  if (record.expire_time_ms != 0)
    row.push_back({kExpiryField, record.expire_time_ms, Field::Use::kDetail});
  if (record.database != 0)
    row.push_back({kDatabaseField, uint64_t{record.database}, Field::Use::kDetail});
  return row;
}

// Reads the input once to find what is ambiguous, and once more to store it.
class Importer {
 public:
  Importer(Context& context, const ImportArguments& arguments, std::istream& in)
      : context_(context),
        arguments_(arguments),
        err_(context.environment().err),
        bytes_(context.environment(), in),
        form_(bytes_, arguments.input) {}

  ExitCode Run() {
    std::optional<Flaw> flaw = form_.Detect();
    if (!flaw.has_value()) flaw = Preview();
    if (!flaw.has_value()) return arguments_.dry_run ? Show() : Store();
    bytes_.Rewind(ByteSource::Pass::kFinal);  // clears its status line
    const ExitCode code = Report(*flaw);
    err_ << "more:  nothing was stored\n";
    return code;
  }

 private:
  // Hands `take` each record behind the skipped ones, until it returns false.
  template <typename Take>
  std::optional<Flaw> ReadAll(ByteSource::Pass pass, Take take) {
    TextReader text(form_.source(), pass);
    const std::unique_ptr<RecordReader> reader = form_.NewReader(text);
    uint64_t records = 0;
    CollectionCheck collections;
    bool all_base64 = !arguments_.input.chooses_columns();
    for (Record record; reader->Read(record);) {
      // A slow pipe's first record may come after the preview.
      if (!has_previewed_records_ && pass == ByteSource::Pass::kFinal) {
        if (auto foreign = reader->RefuseForeign()) return foreign;
      }
      all_base64 = all_base64 && LooksLikeBase64(record);
      if (++records <= arguments_.input.skip) continue;
      collections.Check(record);
      if (!take(record)) return std::nullopt;
    }
    if (pass == ByteSource::Pass::kPreview) {
      has_previewed_records_ = records > 0;
      if (auto foreign = reader->RefuseForeign()) return foreign;
    }
    if (!text.has_read_all()) return text.flaw();
    notes_ = reader->notes();
    if (records == 0) notes_.insert("the input holds no records");
    if (records > 0 && all_base64 && reader->marks().begins == 0) notes_.insert(kBase64Note);
    std::optional<Flaw> flaw = CheckCount(reader->marks(), records);
    // The preview lets this pass, so that --partial stores the records before the collection.
    if (!flaw.has_value() && pass == ByteSource::Pass::kFinal) flaw = collections.CheckEnd();
    return flaw;
  }

  std::optional<Flaw> CheckCount(const ExportMarks& marks, uint64_t records) {
    std::optional<std::string> missing = marks.WhatIsMissing(records);
    if (arguments_.whole == true && marks.ends == 0 && !missing.has_value())
      missing = "the input lacks the count of an export";
    if (!missing.has_value()) return std::nullopt;
    // People filter an export on its way through a pipe.
    if (arguments_.whole.value_or(bytes_.is_file()))
      return Flaw{0, *missing, "export it again; --partial imports what is there"};
    notes_.insert(*missing);
    return std::nullopt;
  }

  static std::optional<Flaw> CheckExpiry(const Record& record) {
    if (std::in_range<int64_t>(record.expire_time_ms)) return std::nullopt;
    return Flaw{record.line, "the expiry time does not fit a signed 64-bit number",
                "write it as milliseconds since 1970, or remove it"};
  }

  std::optional<Flaw> FlawOf(const Record& record) {
    if (record.flaw.has_value()) return record.flaw;
    const std::optional<Flaw> flaw = CheckLimits(record);
    return flaw.has_value() ? flaw : CheckExpiry(record);
  }

  std::optional<Flaw> Preview() {
    std::optional<Flaw> malformed;
    // The pass goes on behind a malformed record, because a later flaw may explain it.
    const std::optional<Flaw> flaw = ReadAll(ByteSource::Pass::kPreview, [&](const Record& record) {
      if (malformed.has_value() || form_.has_independent_lines()) return true;
      malformed = FlawOf(record);
      return true;
    });
    return flaw.has_value() ? flaw : malformed;
  }

  ExitCode Show() {
    Progress progress(context_.environment(), "check", bytes_.size());
    std::vector<Row> rows;
    uint64_t expired = 0;
    std::optional<Flaw> malformed;
    const std::optional<Flaw> flaw = ReadAll(ByteSource::Pass::kFinal, [&](const Record& record) {
      malformed = FlawOf(record);
      if (malformed.has_value()) return false;
      if (!TtlOf(record, context_.environment()).has_value()) {
        ++expired;
        return true;
      }
      progress.Add(record.input_bytes);
      if (rows.size() < kRecordsShown) rows.push_back(RecordRow(record));
      return true;
    });
    progress.Clear();
    Print(rows);
    if (malformed.has_value()) return Report(*malformed);
    if (flaw.has_value()) return Report(*flaw);
    err_ << "would import " << progress.records() << " records (" << form_.Describe()
         << "); nothing was stored\n";
    PrintNotes(expired);
    return kExitOk;
  }

  ExitCode Store() {
    Progress progress(context_.environment(), "import", bytes_.size());
    ImportWindow window(context_.environment(), context_.databases(), arguments_.in_flight,
                        context_.TimeoutOr(kImportTimeout), progress);
    std::optional<Flaw> malformed;
    const std::optional<Flaw> flaw = ReadAll(ByteSource::Pass::kFinal, [&](Record& record) {
      malformed = record.flaw.has_value() ? record.flaw : CheckExpiry(record);
      return !malformed.has_value() && window.Add(std::move(record)).ok();
    });
    const Status written = window.Drain();
    progress.Clear();
    const uint64_t stored = arguments_.input.skip + progress.records() + window.expired();
    if (!written.ok()) {
      const ExitCode code =
          context_.ReportWrite("import, record " + std::to_string(stored + 1), written);
      // The other cluster lacks the records that --skip would leave out.
      if (ReportsDifferentCluster(written.message())) return code;
      return AdviseSkip(code, stored, /*record_is_bad=*/code == kExitUsage);
    }
    if (const Status same = context_.databases().ConfirmCluster(); !same.ok())
      return context_.Report("import", same);
    if (malformed.has_value())
      return AdviseSkip(Report(*malformed), stored, /*record_is_bad=*/true);
    if (flaw.has_value()) return AdviseSkip(Report(*flaw), stored, /*record_is_bad=*/false);
    err_ << "imported " << progress.Summary() << "\n";
    PrintNotes(window.expired());
    if (context_.WantsJson()) {
      Print({{{"imported", progress.records(), Field::Use::kValue},
              {"bytes", progress.bytes(), Field::Use::kDetail}}});
    }
    return kExitOk;
  }

  ExitCode Report(const Flaw& flaw) {
    if (bytes_.failed()) return context_.Report("import", Status(StatusCode::kInternal, flaw.why));
    const ExitCode code = ReportWriteError(
        err_, flaw.line == 0 ? "import" : "import, line " + std::to_string(flaw.line),
        Status(StatusCode::kInvalidArgument, flaw.why, reason::kInvalidRequest), flaw.advice);
    if (!flaw.alternative.empty()) err_ << "more:  " << flaw.alternative << "\n";
    return code;
  }

  ExitCode AdviseSkip(ExitCode code, uint64_t stored, bool record_is_bad) {
    err_ << "more:  --skip " << stored << " continues after the stored records";
    if (record_is_bad)
      err_ << ", once this record is fixed; --skip " << stored + 1 << " leaves it out";
    err_ << "\n";
    return code;
  }

  void Print(const std::vector<Row>& rows) {
    Printer printer = context_.MakePrinter();
    for (const Row& row : rows) printer.Print(row);
  }

  void PrintNotes(uint64_t expired) {
    if (expired != 0) err_ << "note:  expired records left out: " << expired << "\n";
    for (const std::string& note : notes_) err_ << "note:  " << note << "\n";
  }

  Context& context_;
  const ImportArguments& arguments_;
  std::ostream& err_;
  ByteSource bytes_;
  InputForm form_;
  bool has_previewed_records_ = false;
  std::set<std::string> notes_;  // of the last whole pass
};

}  // namespace

ExitCode RunImport(Context& context, const ImportArguments& arguments) {
  Environment& environment = context.environment();
  const std::string name = arguments.file.value_or("-");
  std::ifstream file;
  if (name != "-") file.open(name, std::ios::binary);
  std::error_code unknown;
  if (file.is_open() && std::filesystem::is_directory(name, unknown))
    return ReportUsageError(environment.err, name + " is a directory", "name a file in it");
  if (!file)
    return ReportUsageError(environment.err, "cannot read " + name,
                            "name a file that exists, or pipe the records in");
  if (!arguments.dry_run && context.Connect() == nullptr) return kExitUsage;
  return Importer(context, arguments, file.is_open() ? file : environment.in).Run();
}

}  // namespace flotilla::cli
