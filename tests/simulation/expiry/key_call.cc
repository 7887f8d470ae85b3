#include "tests/simulation/expiry/key_call.h"

#include <algorithm>
#include <span>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/simulation/expiry/resp_text.h"

namespace flotilla::simulation {

namespace {

using Replies = std::span<const std::string>;

bool IsNil(const KeyCall& call, const std::string& reply, char resp2_type) {
  return reply == (call.resp3 ? "_\r\n" : RespLine(resp2_type, -1));
}

bool Place(KeyCall& call, Replies replies, const std::string& head = "") {
  if (replies.size() != call.places.size()) return false;
  for (size_t i = 0; i < replies.size(); ++i) {
    KeyStep& step = call.parts[call.places[i].first].step;
    step.replies[call.places[i].second] = head + replies[i];
    if (step.fate != KeyFate::kUnknown) step.fate = std::max(step.fate, FateOfReply(replies[i]));
  }
  return true;
}

std::vector<std::string> ItemsOfPages(Replies pages) {
  std::vector<std::string> items;
  for (const std::string& page : pages) {
    const std::vector<std::string> halves = RespItems(page);
    if (halves.size() != 2) return {page};
    for (std::string& item : RespItems(halves[1])) items.push_back(std::move(item));
  }
  return items;
}

// Each step asks for its keys, one by one. Unless `is_whole`, the others may exist too.
bool PlaceListed(KeyCall& call, const std::vector<std::string>& items, bool is_whole) {
  std::set<std::string> listed;
  for (const std::string& item : items) {
    if (!listed.insert(RespText(item)).second) return false;
  }
  for (KeyCall::Part& part : call.parts) {
    for (size_t i = 0; i < part.step.commands.size(); ++i) {
      const bool is_listed = listed.erase(part.step.commands[i][1]) > 0;
      if (is_listed || is_whole) part.step.replies[i] = RespLine(':', is_listed ? 1 : 0);
    }
  }
  return std::ranges::includes(call.unjudged_keys, listed);
}

bool PlaceFields(KeyCall& call, Replies pages) {
  if (pages.back().starts_with('-')) return Place(call, pages);
  const std::vector<std::string> items = ItemsOfPages(pages);
  const std::string joined = RespLine('*', std::ssize(items)) + absl::StrJoin(items, "");
  return Place(call, {&joined, 1});
}

// Precondition: the last reply tells of no failure.
bool PlaceByForm(KeyCall& call, Replies replies) {
  using enum KeyCall::Form;
  const std::string& last = replies.back();
  if (call.form == kTransaction) {
    KeyStep& step = call.parts.front().step;
    step.is_aborted = IsNil(call, last, '*');
    return step.is_aborted || Place(call, RespItems(last));
  }
  if (call.form == kValues) return Place(call, RespItems(last), "*1\r\n");
  if (call.form == kSum) return RespInteger(last).has_value();
  if (call.form == kFields) return PlaceFields(call, replies);
  if (call.form == kRandomKey)
    return IsNil(call, last, '$') ? PlaceListed(call, {}, true) : PlaceListed(call, {last}, false);
  if (call.form != kListing) return last == kRespOk;
  return last.starts_with('*') &&
         PlaceListed(call, call.cursor_at ? ItemsOfPages(replies) : RespItems(last), true);
}

std::string DescribeNative(const KeyStep& step) {
  const auto name = [](const auto& operation) { return std::string(operation.kName); };
  const char* const fate = step.fate == KeyFate::kRefused ? "refused" : "unknown";
  std::string text = step.write ? std::visit(name, *step.write) : std::visit(name, *step.read);
  if (step.fate != KeyFate::kDone) return absl::StrCat(text, " -> ", fate);
  if (step.write.has_value()) {
    return absl::StrCat(text, " ", kv::EncodeCommand({.operation = *step.write}), " -> ",
                        std::string(kv::ToString(step.write_result.code)), " version ",
                        step.write_result.version);
  }
  absl::StrAppend(&text, " -> count ", step.read_result.count);
  for (const std::optional<kv::Row>& row : step.read_result.rows) {
    if (!row.has_value()) continue;
    absl::StrAppend(&text, ", ", row->key, "=", row->value, " version ", row->version, " created ",
                    row->created_version, " expires ", row->expire_unix_ms);
  }
  return text;
}

}  // namespace

KeyFate FateOfReply(const std::string& reply) {
  if (reply.starts_with("-UNKNOWN")) return KeyFate::kUnknown;
  const bool is_refused = reply.starts_with("-CLUSTERDOWN") || reply.starts_with("-TRYAGAIN") ||
                          reply.starts_with("-OOM");
  return is_refused ? KeyFate::kRefused : KeyFate::kDone;
}

void KeyCall::AddToStep(JudgedGroup& group, KeyWords words) {
  const auto part =
      static_cast<size_t>(std::ranges::find(parts, &group, &Part::group) - parts.begin());
  if (part == parts.size()) parts.push_back({.group = &group});
  KeyStep& step = parts[part].step;
  places.emplace_back(part, step.commands.size());
  step.writes = step.writes || ModelCommandWrites(words[0]);
  step.runs_on_copies |=
      group.spans_slots && (words[0].starts_with("rename") || words[0] == "msetnx");
  step.commands.push_back(std::move(words));
  step.replies.emplace_back();
}

void KeyCall::Add(JudgedGroup& group, const KeyWords& words) {
  commands.push_back(words);
  AddToStep(group, words);
}

void KeyCall::AddFixed(KeyWords words, std::string reply) {
  commands.push_back(std::move(words));
  fixed_replies.push_back(std::move(reply));
}

std::string KeyCall::DivideReplies() {
  const bool writes = std::ranges::any_of(parts, [](const Part& part) { return part.step.writes; });
  const bool has_one_fate = is_lost || (form != Form::kPipeline && form != Form::kNative);
  const KeyFate fate = has_one_fate ? Fate() : KeyFate::kDone;
  for (Part& part : parts) {
    if (form != Form::kNative) part.step.fate = fate;
    part.step.resp3 = resp3;
    part.step.may_be_logged = writes || form == Form::kTransaction;
    part.step.sent = sent;
    part.step.answered = answered;
  }
  if (form == Form::kNative || fate != KeyFate::kDone) return "";
  const Replies rest = Replies(replies).subspan(fixed_replies.size());
  const bool fits = std::ranges::equal(fixed_replies, Replies(replies).first(fixed_replies.size()),
                                       RespMatches) &&
                    (form == Form::kPipeline ? Place(*this, rest) : PlaceByForm(*this, rest));
  return fits ? "" : "impossible answer";
}

KeyFate KeyCall::Fate() const { return is_lost ? KeyFate::kUnknown : FateOfReply(replies.back()); }

bool KeyCall::AddsUp() const {
  const std::optional<int64_t> sum = is_lost ? std::nullopt : RespInteger(replies.back());
  if (!sum.has_value()) return true;
  NumberRange range{0, std::ssize(unjudged_keys)};
  for (const Part& part : parts) {
    range.min += part.group->judge.count().min;
    range.max += part.group->judge.count().max;
  }
  return range.min <= *sum && *sum <= range.max;
}

std::string KeyCall::Describe() const {
  constexpr size_t kLongest = 500;
  std::string text;
  if (form == Form::kNative) {
    text = absl::StrCat(parts[0].group->keys[0], " ", DescribeNative(parts[0].step));
  } else {
    for (KeyWords words : commands) {
      const bool is_script = words[0].starts_with("eval");
      if (is_script) words.erase(words.begin() + 1);
      text += absl::StrJoin(words, " ").substr(0, is_script ? kLongest : kLongest / 4) + "; ";
    }
    text = text.substr(0, kLongest) + "->";
    for (const std::string& reply : replies) text += " " + reply.substr(0, kLongest / 4);
    if (is_lost) text += " lost";
    std::erase(text, '\r');
    std::ranges::replace(text, '\n', ' ');
  }
  return absl::StrCat("at node ", node, ", from ", sent.clocks.fast / std::chrono::milliseconds(1),
                      " ms: ", absl::CEscape(text.substr(0, 2 * kLongest)));
}

}  // namespace flotilla::simulation
