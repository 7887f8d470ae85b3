#include "cli/records/heading.h"

#include <algorithm>
#include <cctype>
#include <string_view>

#include "base/decimal.h"

namespace flotilla::cli {

namespace {

constexpr std::string_view kUsualNames[] = {
    "amount",      "city",   "code",      "column1", "column2",  "content", "count",   "data",
    "description", "email",  "field",     "id",      "item",     "key",     "keys",    "label",
    "name",        "number", "parameter", "price",   "property", "setting", "sku",     "string",
    "text",        "title",  "username",  "val",     "value",    "values",  "clave",   "valor",
    "clé",         "valeur", "schlüssel", "wert",    "age",      "e-mail",  "user-id", "user_id",
    "col1",        "col2",   "column 1",  "column 2"};

bool IsNamed(std::string_view field, std::string_view name) {
  return std::ranges::equal(Trimmed(field), Trimmed(name), [](unsigned char a, unsigned char b) {
    return std::tolower(a) == std::tolower(b);
  });
}

bool IsLabel(std::string_view field) {
  return field.size() > 1 && field.size() <= 40 && std::ranges::all_of(field, [](unsigned char c) {
           return std::isalpha(c) != 0 || c >= 0x80 || c == ' ' || c == '_' || c == '-' ||
                  c == '(' || c == ')';
         });
}

bool BeginsWithCapital(std::string_view field) {
  return IsLabel(field) && field[0] >= 'A' && field[0] <= 'Z';
}

int UsualNamesIn(const Record& record) {
  const auto count = [](std::string_view field) {
    return std::ranges::count_if(kUsualNames,
                                 [&](std::string_view name) { return IsNamed(field, name); });
  };
  return static_cast<int>(count(record.key) + count(record.value));
}

std::optional<size_t> ByNumber(std::string_view column) {
  const size_t number = ParseNumber<size_t>(column).value_or(0);
  return number > 0 ? std::optional(number - 1) : std::nullopt;
}

std::optional<size_t> Find(const TableRow& row, std::string_view column) {
  auto found = std::ranges::find(row.fields, column);
  if (found == row.fields.end() && ByNumber(column).has_value()) return ByNumber(column);
  if (found == row.fields.end()) {
    found = std::ranges::find_if(row.fields,
                                 [&](const std::string& field) { return IsNamed(field, column); });
  }
  if (found == row.fields.end()) return std::nullopt;
  return found - row.fields.begin();
}

}  // namespace

std::optional<Columns> ColumnsByHeading(const TableRow& row, const InputOptions& options) {
  std::optional<size_t> key = Find(row, options.key_column.value_or("key"));
  std::optional<size_t> value = Find(row, options.value_column.value_or("value"));
  // Of two columns, one choice settles both.
  if (row.fields.size() == 2) {
    if (options.key_column.has_value() && !options.value_column.has_value())
      value = key == 0 ? 1 : 0;
    if (options.value_column.has_value() && !options.key_column.has_value())
      key = value == 0 ? 1 : 0;
    if (!options.chooses_columns() && (key == 1 || value == 0)) return Columns{1, 0};
  }
  if (!key.has_value() || !value.has_value()) return std::nullopt;
  return Columns{*key, *value};
}

std::optional<Columns> ColumnsByNumber(const InputOptions& options) {
  const auto key = ByNumber(options.key_column.value_or(options.value_column == "1" ? "2" : "1"));
  const auto value = ByNumber(options.value_column.value_or(key == 1 ? "1" : "2"));
  if (!key.has_value() || !value.has_value()) return std::nullopt;
  return Columns{*key, *value};
}

bool IsHeading(const TableRow& row, const InputOptions& options) {
  if (options.header == false) return false;
  // Numbers fit every row, so they prove nothing.
  if (ColumnsByNumber(options).has_value())
    return Find(row, "key").has_value() && Find(row, "value").has_value();
  return ColumnsByHeading(row, options).has_value();
}

void FirstRecordCheck::Add(const Record& record) {
  if (++records_ == 1) first_ = record;
  if (records_ == 2) has_gap_below_ = record.line > first_.line + 1;
  // A heading is the last row of words above keys of another kind.
  if (IsLabel(record.key)) {
    const bool may_be_heading = records_ > 1 && records_ <= 5 && UsualNamesIn(record) == 2;
    lower_heading_line_ = may_be_heading ? record.line : 0;
  }
  last_line_ = record.line;
  if (IsLabel(record.key)) ++label_keys_;
  if (IsLabel(record.value)) ++label_values_;
  if (record.value.empty()) ++empty_values_;
  if (record.key.find(' ') != std::string::npos) ++keys_with_space_;
}

bool FirstRecordCheck::HasLabels() const { return IsLabel(first_.key) && IsLabel(first_.value); }

int FirstRecordCheck::UsualNames() const { return UsualNamesIn(first_); }

bool FirstRecordCheck::IsCapitalized() const {
  return BeginsWithCapital(first_.key) && BeginsWithCapital(first_.value);
}

bool FirstRecordCheck::HasDefaultNames() const {
  const std::string names = first_.key + ',' + first_.value;
  return names == "k,v" || names == "V1,V2" || names == "0,1";
}

bool FirstRecordCheck::LooksLikeTitle() const {
  const bool alone_is_empty = first_.value.empty() && empty_values_ == 1;
  const bool is_capitalized = BeginsWithCapital(first_.key);
  const bool alone_is_prose =
      (first_.key.find(' ') != std::string::npos && keys_with_space_ == 1) ||
      (is_capitalized && label_keys_ == 1);
  const int signs = int{alone_is_empty} + int{alone_is_prose} + int{has_gap_below_} +
                    int{first_.key.starts_with("# ")};
  return records_ > 1 && signs >= 2;
}

}  // namespace flotilla::cli
