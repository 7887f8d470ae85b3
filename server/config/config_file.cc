// The YAML half of configuration.h, the only file that knows yaml-cpp and its exceptions.
#include <algorithm>
#include <cstddef>
#include <map>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/posix/posix_small_file.h"
#include "base/status_macros.h"
#include "server/config/configuration.h"
#include "yaml-cpp/eventhandler.h"
#include "yaml-cpp/yaml.h"

namespace flotilla::server {
namespace {

// The parser needs some hundred bytes of memory for a byte of the worst input.
constexpr size_t kMaxFileBytes = 256 << 10;

std::string PlaceInFile(const std::string& file_name, const YAML::Mark& mark) {
  return absl::StrCat("file ", file_name, ", line ", mark.line + 1);
}

// Both spellings of a key are welcome: node-id and node_id.
std::string KeyOf(const YAML::Node& key) {
  return absl::StrReplaceAll(key.as<std::string>(), {{"_", "-"}});
}

// Turns nested maps into dotted names. An alias repeats a part of the document, so a few lines can
// stand for an endless or a huge one.
class Flattener {
 public:
  explicit Flattener(std::string file_name) : file_name_(std::move(file_name)) {}

  absl::Status AddMap(const YAML::Node& map, const std::string& prefix) {
    open_maps_.push_back(map);
    for (const auto& entry : map) {
      const std::string place = PlaceInFile(file_name_, entry.first.Mark());
      if (!entry.first.IsScalar()) return Refuse(place, "a name must be plain text");
      FLOTILLA_RETURN_IF_ERROR(Add(prefix + KeyOf(entry.first), entry.second, place));
    }
    open_maps_.pop_back();
    return absl::OkStatus();
  }

  const std::vector<Assignment>& assignments() const { return assignments_; }

 private:
  static constexpr size_t kMaxDepth = 8;
  static constexpr size_t kMaxNameBytes = 200;

  static absl::Status Refuse(const std::string& place, const std::string& why) {
    return absl::InvalidArgumentError(absl::StrCat(place, ": ", why));
  }

  absl::Status Add(const std::string& name, const YAML::Node& value, const std::string& place) {
    if (name.size() > kMaxNameBytes) return Refuse(place, "no setting has so long a name");
    FLOTILLA_RETURN_IF_ERROR(Count(name, place));
    if (std::ranges::any_of(open_maps_, [&](const YAML::Node& map) { return map.is(value); })) {
      return Refuse(place, name + " is an alias that refers to itself");
    }
    if (value.IsMap()) {
      if (open_maps_.size() == kMaxDepth) return Refuse(place, name + " is nested too deeply");
      return AddMap(value, name + ".");
    }
    if (!value.IsScalar() && !value.IsSequence()) return Refuse(place, name + " has no value");
    std::string text = value.Scalar();
    FLOTILLA_RETURN_IF_ERROR(Count(text, place));
    const char* separator = "";
    for (const YAML::Node& item : value) {
      if (item.is(value)) return Refuse(place, name + " is an alias that refers to itself");
      if (!item.IsScalar()) return Refuse(place, "the items of " + name + " must be plain text");
      FLOTILLA_RETURN_IF_ERROR(Count(item.Scalar(), place));
      absl::StrAppend(&text, std::exchange(separator, ","), item.Scalar());
    }
    assignments_.push_back({name, std::move(text), place});
    return absl::OkStatus();
  }

  absl::Status Count(const std::string& text, const std::string& place) {
    expanded_bytes_ += text.size() + 1;
    if (expanded_bytes_ <= kMaxFileBytes) return absl::OkStatus();
    return Refuse(place, absl::StrCat("with aliases expanded, the settings are larger than ",
                                      kMaxFileBytes >> 10, " KiB"));
  }

  const std::string file_name_;
  std::vector<YAML::Node> open_maps_;  // from the root to the one that is being read
  size_t expanded_bytes_ = 0;
  std::vector<Assignment> assignments_;
};

// A key may come back in another spelling, as `raft: {tick: ...}` and `raft.tick: ...`.
absl::Status RefuseDuplicates(const std::vector<Assignment>& assignments) {
  std::map<std::string, std::string> places;
  for (const Assignment& one : assignments) {
    const auto [first, is_new] = places.emplace(one.name, one.origin);
    if (is_new) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(one.origin, ": ", one.name, " is given twice; first in ", first->second));
  }
  return absl::OkStatus();
}

// yaml-cpp decodes UTF-16 itself, but takes the line ends of old Macs for text.
std::string WithLineFeeds(const std::string& text) {
  if (text.find('\0') != std::string::npos) return text;
  return absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
}

struct IgnoredEvents final : YAML::EventHandler {
  using Mark = const YAML::Mark&;
  using Text = const std::string&;
  void OnDocumentStart(Mark) override {}
  void OnDocumentEnd() override {}
  void OnNull(Mark, YAML::anchor_t) override {}
  void OnAlias(Mark, YAML::anchor_t) override {}
  void OnScalar(Mark, Text, YAML::anchor_t, Text) override {}
  void OnSequenceStart(Mark, Text, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(Mark, Text, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnMapEnd() override {}
};

// YAML::LoadAll finds empty documents for ever at a stray comma, so this looks first.
bool DocumentsEnd(const std::string& text) {
  constexpr int kDocumentsMax = 1000;
  std::istringstream in(text);
  YAML::Parser parser(in);
  IgnoredEvents sink;
  for (int documents = 0; documents < kDocumentsMax; ++documents) {
    if (!parser.HandleNextDocument(sink)) return true;
  }
  return false;
}

bool ReadsBackUnquoted(const std::string& value) {
  if (value.empty() || value.find_first_of("[]{}#&*!|>'\"%@`\r\n") != std::string::npos)
    return false;
  const auto read = ReadConfigText(absl::StrCat("name: ", value, "  # origin\n"), "");
  return read.ok() && read->size() == 1 && read->front().value == value;
}

}  // namespace

std::string ToYaml(const std::string& value) {
  if (ReadsBackUnquoted(value)) return value;
  // The library's emitter would replace the bytes of a path that are other than UTF-8.
  std::string text = "\"";
  for (const char c : value) {
    if (c == '"' || c == '\\') text += '\\';
    text += absl::ascii_iscntrl(c) ? absl::StrCat("\\x", absl::Hex(c, absl::kZeroPad2))
                                   : std::string(1, c);
  }
  return text + '"';
}

absl::StatusOr<std::vector<Assignment>> ReadConfigText(const std::string& text,
                                                       const std::string& file_name) {
  Flattener settings(file_name);
  try {
    const std::string lines = WithLineFeeds(text);
    if (!DocumentsEnd(lines))
      return absl::InvalidArgumentError(absl::StrCat("file ", file_name, ": it has a stray comma"));
    // A new document begins at "---", and where an indented start ends.
    for (const YAML::Node& root : YAML::LoadAll(lines)) {
      if (root.IsNull()) continue;
      if (!root.IsMap()) {
        return absl::InvalidArgumentError(
            absl::StrCat("file ", file_name, ": settings are written `name: value`, one a line"));
      }
      FLOTILLA_RETURN_IF_ERROR(settings.AddMap(root, ""));
    }
    FLOTILLA_RETURN_IF_ERROR(RefuseDuplicates(settings.assignments()));
  } catch (const YAML::Exception& error) {
    // The parser has only these words for reaching its limit of depth.
    const bool is_too_deep = error.msg == YAML::ErrorMsg::BAD_FILE;
    return absl::InvalidArgumentError(
        absl::StrCat(PlaceInFile(file_name, error.mark), ": ",
                     is_too_deep ? "it is nested too deeply" : error.msg));
  }
  return settings.assignments();
}

absl::StatusOr<std::vector<Assignment>> ReadConfigFile(const std::string& file_name) {
  const absl::StatusOr<std::string> text = ReadSmallFile(file_name, kMaxFileBytes);
  if (!text.ok()) return absl::InvalidArgumentError(absl::StrCat("file ", text.status().message()));
  return ReadConfigText(*text, file_name);
}

}  // namespace flotilla::server
