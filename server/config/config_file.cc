// The YAML half of configuration.h, the only file that knows yaml-cpp and its exceptions.
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/status_macros.h"
#include "server/config/configuration.h"
#include "yaml-cpp/eventhandler.h"
#include "yaml-cpp/yaml.h"

namespace flotilla::server {
namespace {

std::string Place(const std::string& file_name, const YAML::Mark& mark) {
  return absl::StrCat("file ", file_name, ", line ", mark.line + 1);
}

// Both spellings of a key are welcome: node-id and node_id.
std::string KeyOf(const YAML::Node& key) {
  return absl::StrReplaceAll(key.as<std::string>(), {{"_", "-"}});
}

absl::Status Flatten(const YAML::Node& node, const std::string& prefix,
                     const std::string& file_name, std::vector<Assignment>* assignments) {
  for (const auto& entry : node) {
    const std::string name = absl::StrCat(prefix, KeyOf(entry.first));
    const std::string place = Place(file_name, entry.first.Mark());
    const YAML::Node& value = entry.second;
    if (value.IsMap()) {
      FLOTILLA_RETURN_IF_ERROR(Flatten(value, absl::StrCat(name, "."), file_name, assignments));
    } else if (value.IsSequence()) {
      assignments->push_back(
          {name, absl::StrJoin(value.as<std::vector<std::string>>(), ","), place});
    } else if (value.IsScalar()) {
      assignments->push_back({name, value.as<std::string>(), place});
    } else {
      return absl::InvalidArgumentError(absl::StrCat(place, ": ", name, " has no value"));
    }
  }
  return absl::OkStatus();
}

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
  std::vector<Assignment> assignments;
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
      FLOTILLA_RETURN_IF_ERROR(Flatten(root, "", file_name, &assignments));
    }
    FLOTILLA_RETURN_IF_ERROR(RefuseDuplicates(assignments));
  } catch (const YAML::Exception& error) {
    return absl::InvalidArgumentError(absl::StrCat(Place(file_name, error.mark), ": ", error.msg));
  }
  return assignments;
}

absl::StatusOr<std::vector<Assignment>> ReadConfigFile(const std::string& file_name) {
  struct stat info;
  if (::stat(file_name.c_str(), &info) != 0) {
    return absl::InvalidArgumentError(absl::StrCat("file ", file_name, ": ", std::strerror(errno)));
  }
  std::ifstream in(file_name);
  std::ostringstream text;
  text << in.rdbuf();
  if (!in || S_ISDIR(info.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat("file ", file_name, ": cannot be read"));
  }
  return ReadConfigText(text.str(), file_name);
}

}  // namespace flotilla::server
