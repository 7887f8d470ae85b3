// Streams, without consumer groups.
#include <algorithm>
#include <utility>

#include "base/decimal.h"
#include "kv/redis/collections/command_steps.h"
#include "kv/redis/collections/pop_arguments.h"
#include "kv/redis/collections/rebuild.h"
#include "kv/redis/collections/stream.h"

namespace flotilla::kv::redis {

namespace {

constexpr const char* kInvalidStreamId =
    "-ERR Invalid stream ID specified as stream command argument\r\n";
constexpr const char* kNoSuchStream = "-ERR no such key\r\n";
// Redis stores this many entries together, and a trim with ~ removes only whole groups.
constexpr uint64_t kEntriesTrimmedTogether = 100;

// The options of XADD and XTRIM.
class TrimOptions {
 public:
  // Moves `at` to the first word that is not an option.
  std::optional<Reply> Parse(const Words& words, size_t& at) {
    for (; at < words.size(); ++at) {
      const bool has_argument = at + 1 < words.size();
      if (has_argument && (Is(words[at], "maxlen") || Is(words[at], "minid"))) {
        if (std::optional<Reply> error = ParseThreshold(words, at)) return error;
      } else if (has_argument && Is(words[at], "limit")) {
        limit_ = ParseDecimal(words[++at]);
        if (!limit_.has_value()) return kNotAnInteger;
        if (*limit_ < 0) return Error("ERR The LIMIT argument must be >= 0.");
      } else if (words[0] == "xadd" && Is(words[at], "nomkstream")) {
        may_create_ = false;
      } else {
        break;
      }
    }
    return std::nullopt;
  }

  std::optional<Reply> Check(bool must_trim) const {
    if (!trims() && limit_ > 0)
      return Error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (!trims() && must_trim)
      return Error("ERR syntax error, XTRIM must be called with a trimming strategy");
    if (limit_.has_value() && !is_approximate_)
      return Error("ERR syntax error, LIMIT cannot be used without the special ~ option");
    return std::nullopt;
  }

  bool may_create() const { return may_create_; }

  // Returns the number of entries that it has removed.
  uint64_t Trim(Stream& stream) const {
    uint64_t excess = least_id_.has_value() ? stream.CountBefore(*least_id_) : 0;
    if (length_.has_value()) excess = RanksUpTo(*length_, stream.size()).count;
    if (is_approximate_) {
      if (limit_ != 0)
        excess = std::min<uint64_t>(excess, limit_.value_or(100 * kEntriesTrimmedTogether));
      if (excess < stream.size()) excess -= excess % kEntriesTrimmedTogether;
    }
    if (excess > 0) stream.Erase(0, excess);
    return excess;
  }

 private:
  bool trims() const { return length_.has_value() || least_id_.has_value(); }

  std::optional<Reply> ParseThreshold(const Words& words, size_t& at) {
    if (trims()) {
      return Error(
          "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    }
    const bool is_length = Is(words[at++], "maxlen");
    if (at + 1 < words.size() && (words[at] == "~" || words[at] == "="))
      is_approximate_ = words[at++] == "~";
    if (is_length) {
      length_ = ParseDecimal(words[at]);
      if (!length_.has_value()) return kNotAnInteger;
      if (*length_ < 0) return Error("ERR The MAXLEN argument must be >= 0.");
    } else {
      least_id_ = ParseStreamId(words[at]);
      if (!least_id_.has_value()) return kInvalidStreamId;
    }
    return std::nullopt;
  }

  std::optional<int64_t> length_;
  std::optional<StreamId> least_id_;
  std::optional<int64_t> limit_;  // 0: none
  bool is_approximate_ = false;
  bool may_create_ = true;
};

Reply StreamAdd(const Request& request) {
  // An entry has room for one value of the greatest size, and for a few short ones.
  constexpr size_t kEntryOverheadMax = 1024;
  const Words& words = request.words;
  TrimOptions options;
  size_t at = 2;
  if (std::optional<Reply> error = options.Parse(words, at)) return *error;
  std::string id_text = at < words.size() ? words[at] : "*";
  const bool takes_time = id_text == "*";
  const bool takes_sequence = takes_time || id_text.ends_with("-*");
  if (takes_sequence) id_text.back() = '0';
  std::optional<StreamId> id = ParseStreamId(id_text);
  if (!id.has_value()) return kInvalidStreamId;
  if (std::optional<Reply> error = options.Check(/*must_trim=*/false)) return *error;
  if (at + 3 > words.size() || (words.size() - at) % 2 == 0) return WrongArity(request.name());
  if ((words.size() - at) / 2 > Stream::kEntryFieldsMax)
    return Error("ERR a stream entry can have at most " + std::to_string(Stream::kEntryFieldsMax) +
                 " fields");
  if (!takes_sequence && id == StreamId())
    return Error("ERR The ID specified in XADD must be greater than 0-0");

  Stream stream(request.store, request.key());
  if (stream.has_wrong_type()) return kWrongType;
  if (!stream.exists() && !options.may_create()) return Null(request.resp3);
  StreamState state = stream.state();
  if (state.last == kGreatestStreamId)
    return Error("ERR The stream has exhausted the last possible ID, unable to add more items");
  if (takes_time) {
    id = std::max(StreamId{static_cast<uint64_t>(request.store.unix_ms())}, state.last.Next());
  } else if (takes_sequence && id->ms == state.last.ms) {
    id->sequence = state.last.sequence + 1;
  }
  if (*id <= state.last) {
    return Error(
        "ERR The ID specified in XADD is equal or smaller than the target stream top item");
  }
  const std::string element = StreamElement(*id, std::span(words).subspan(at + 1));
  if (element.size() > request.store.max_value_bytes() + kEntryOverheadMax) return kEntryTooLong;

  stream.Insert(stream.size(), element);
  state.last = *id;
  state.entries_added = AddExactly(state.entries_added, 1).value_or(state.entries_added);
  stream.SetState(state);
  options.Trim(stream);
  stream.Save();
  if (takes_time && request.effect != nullptr) {
    *request.effect = words;
    (*request.effect)[at] = id->ToString();
  }
  return Bulk(id->ToString());
}

Reply StreamTrim(const Request& request) {
  TrimOptions options;
  size_t at = 2;
  if (std::optional<Reply> error = options.Parse(request.words, at)) return *error;
  if (at < request.words.size()) return kSyntaxError;
  if (std::optional<Reply> error = options.Check(/*must_trim=*/true)) return *error;
  Stream stream(request.store, request.key());
  if (stream.has_wrong_type()) return kWrongType;
  const uint64_t removed = options.Trim(stream);
  if (removed > 0) stream.Save();
  return Count(removed);
}

Reply StreamDelete(const Request& request) {
  Stream stream(request.store, request.key());
  if (stream.has_wrong_type()) return kWrongType;
  if (!stream.exists()) return Count(0);
  StreamState state = stream.state();
  const uint64_t size_before = stream.size();
  for (size_t i = 2; i < request.words.size(); ++i) {
    const std::optional<StreamId> id = ParseStreamId(request.words[i]);
    if (!id.has_value()) return kInvalidStreamId;
    const uint64_t rank = stream.CountBefore(*id);
    if (stream.CountThrough(*id) <= rank) continue;
    stream.Erase(rank);
    state.greatest_deleted = std::max(state.greatest_deleted, *id);
  }
  if (stream.size() < size_before) {
    stream.SetState(state);
    stream.Save();
  }
  return Count(size_before - stream.size());
}

Reply StreamSetId(const Request& request) {
  const Words& words = request.words;
  const std::optional<StreamId> last = ParseStreamId(words[2]);
  if (!last.has_value()) return kInvalidStreamId;
  std::optional<int64_t> added;
  std::optional<StreamId> deleted;
  for (size_t i = 4; i <= words.size(); i += 2) {
    if (i < words.size() && Is(words[i - 1], "entriesadded")) {
      added = ParseDecimal(words[i]);
      if (!added.has_value()) return kNotAnInteger;
      if (*added < 0) return Error("ERR entries_added must be positive");
    } else if (i < words.size() && Is(words[i - 1], "maxdeletedid")) {
      deleted = ParseStreamId(words[i]);
      if (!deleted.has_value()) return kInvalidStreamId;
      if (*last < *deleted) {
        return Error(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
    } else {
      return kSyntaxError;
    }
  }
  Stream stream(request.store, request.key());
  if (stream.has_wrong_type()) return kWrongType;
  if (!stream.exists()) return kNoSuchStream;
  if (stream.CountThrough(*last) < stream.size())
    return Error("ERR The ID specified in XSETID is smaller than the target stream top item");
  if (added.has_value() && std::cmp_less(*added, stream.size())) {
    return Error(
        "ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  const StreamState old = stream.state();
  stream.SetState({*last, deleted > StreamId() ? *deleted : old.greatest_deleted,
                   added.value_or(old.entries_added)});
  stream.Save();
  return kOk;
}

// Sets `id` to the first or last id that the bound includes.
std::optional<Reply> ParseStreamBound(std::string_view text, bool is_upper, StreamId& id) {
  if (text == "-" || text == "+") {
    id = text == "+" ? kGreatestStreamId : StreamId();
    return std::nullopt;
  }
  const bool is_excluded = text.starts_with('(');
  const std::optional<StreamId> parsed =
      ParseStreamId(text.substr(is_excluded ? 1 : 0), is_upper ? UINT64_MAX : 0);
  if (!parsed.has_value()) return kInvalidStreamId;
  id = *parsed;
  if (!is_excluded) return std::nullopt;
  if (is_upper && id == StreamId()) return Error("ERR invalid end ID for the interval");
  if (!is_upper && id == kGreatestStreamId) return Error("ERR invalid start ID for the interval");
  id = is_upper ? id.Previous() : id.Next();
  return std::nullopt;
}

Reply StreamRange(const Request& request) {
  const Words& words = request.words;
  const bool is_reversed = request.name() == "xrevrange";
  StreamId low;
  StreamId high;
  if (auto error = ParseStreamBound(words[is_reversed ? 3 : 2], /*is_upper=*/false, low))
    return *error;
  if (auto error = ParseStreamBound(words[is_reversed ? 2 : 3], /*is_upper=*/true, high))
    return *error;
  std::optional<int64_t> count = INT64_MAX;
  for (size_t i = 4; i < words.size(); i += 2) {
    if (i + 1 == words.size() || !Is(words[i], "count")) return kSyntaxError;
    count = ParseDecimal(words[i + 1]);
    if (!count.has_value()) return kNotAnInteger;
  }
  const Stream stream(request.store, request.key());
  if (stream.has_wrong_type()) return kWrongType;
  if (*count <= 0) return stream.exists() ? NullArray(request.resp3) : ArrayHead(0);
  const uint64_t first = stream.CountBefore(low);
  return stream.List(RanksUpTo(first, stream.CountThrough(high)), BackwardIf(is_reversed), *count);
}

// Moves `at` to the word STREAMS.
std::optional<Reply> ParseReadOptions(const Words& words, size_t& at, uint64_t& count) {
  const auto needs_group = [](const std::string& option) {
    return Error("ERR The " + option +
                 " option is only supported by XREADGROUP. You called XREAD instead.");
  };
  for (; at < words.size(); at += 2) {
    if (Is(words[at], "noack")) return needs_group("NOACK");
    if (Is(words[at], "group") && at + 2 < words.size()) return needs_group("GROUP");
    if (at + 1 == words.size()) break;
    const std::optional<int64_t> number = ParseDecimal(words[at + 1]);
    if (Is(words[at], "count")) {
      if (!number.has_value()) return kNotAnInteger;
      count = std::max<int64_t>(*number, 0);
    } else if (Is(words[at], "block")) {
      if (!number.has_value()) return Error("ERR timeout is not an integer or out of range");
      if (*number < 0) return kNegativeTimeout;
    } else if (Is(words[at], "streams")) {
      if (words.size() % 2 == 0) return std::nullopt;
      return Error(
          "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
          "specified.");
    } else {
      break;
    }
  }
  return kSyntaxError;
}

Reply StreamRead(const Request& request) {
  const Words& words = request.words;
  size_t at = 1;
  uint64_t count = 0;
  if (std::optional<Reply> error = ParseReadOptions(words, at, count)) return *error;
  const size_t streams = (words.size() - at) / 2;
  size_t listed = 0;
  Reply items;
  for (size_t i = at + 1; i <= at + streams; ++i) {
    const Stream stream(request.store, words[i]);
    if (stream.has_wrong_type()) return kWrongType;
    const std::string& after = words[i + streams];
    if (after == "$") continue;
    if (after == ">") {
      return Error(
          "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
          "<consumer> option.");
    }
    const std::optional<StreamId> id = ParseStreamId(after);
    if (!id.has_value()) return kInvalidStreamId;
    const Ranks ranks = RanksUpTo(stream.CountThrough(*id), stream.size());
    if (ranks.count == 0) continue;
    const Reply entries = stream.List(ranks, Direction::kForward, count);
    if (IsError(entries) || items.size() > kReplyBytesMax) return kReplyTooLarge;
    items += (request.resp3 ? "" : ArrayHead(2)) + Bulk(words[i]) + entries;
    ++listed;
  }
  if (listed == 0) return NullArray(request.resp3);
  return (request.resp3 ? MapHead(listed, /*resp3=*/true) : ArrayHead(listed)) + items;
}

// The seven pairs with which both forms of XINFO STREAM begin. There is no radix tree, but clients
// expect its fields.
Reply StreamSummary(const Stream& stream) {
  const StreamState state = stream.state();
  const uint64_t groups = (stream.size() + kEntriesTrimmedTogether - 1) / kEntriesTrimmedTogether;
  const StreamId first = stream.empty() ? StreamId() : IdOfElement(stream.At(0));
  Reply pairs = Bulk("length") + Count(stream.size());
  pairs += Bulk("radix-tree-keys") + Count(groups);
  pairs += Bulk("radix-tree-nodes") + Count(groups + 1);
  pairs += Bulk("last-generated-id") + Bulk(state.last.ToString());
  pairs += Bulk("max-deleted-entry-id") + Bulk(state.greatest_deleted.ToString());
  pairs += Bulk("entries-added") + Integer(state.entries_added);
  return pairs + Bulk("recorded-first-entry-id") + Bulk(first.ToString());
}

Reply StreamInfo(const Request& request) {
  const Words& words = request.words;
  const auto refuse = [&](const std::string& problem) {
    return Error("ERR " + problem + " '" + words[1].substr(0, 128) + "'. Try XINFO HELP.");
  };
  const bool lists_groups = Is(words[1], "groups");
  if (!lists_groups && !Is(words[1], "stream")) return refuse("unknown subcommand");
  if (!FitsArity(lists_groups ? 3 : -3, words.size()))
    return WrongArity(lists_groups ? "xinfo|groups" : "xinfo|stream");
  const Stream stream(request.store, words[2]);
  if (stream.has_wrong_type()) return kWrongType;
  if (!stream.exists()) return kNoSuchStream;
  if (lists_groups) return ArrayHead(0);
  if (words.size() == 3) {
    const auto entry = [&](uint64_t rank) {
      return stream.empty() ? Null(request.resp3) : EntryReply(stream.At(rank));
    };
    Reply reply = MapHead(10, request.resp3) + StreamSummary(stream) + Bulk("groups") + Count(0);
    reply += Bulk("first-entry") + entry(0);
    return reply + Bulk("last-entry") + entry(stream.size() - 1);
  }
  const bool has_count = words.size() == 6 && Is(words[4], "count");
  if (!Is(words[3], "full") || (words.size() > 4 && !has_count))
    return refuse("unknown subcommand or wrong number of arguments for");
  const std::optional<int64_t> count = has_count ? ParseDecimal(words[5]) : -1;
  if (!count.has_value()) return kNotAnInteger;
  Reply entries = stream.List({0, stream.size()}, Direction::kForward, *count < 0 ? 10 : *count);
  if (IsError(entries)) return entries;
  return MapHead(9, request.resp3) + StreamSummary(stream) + Bulk("entries") + entries +
         Bulk("groups") + ArrayHead(0);
}

// Tells a blocking XREAD what $ stands for. No client can send a name in upper case.
Reply StreamLastId(const Request& request) {
  const Stream stream(request.store, request.key());
  return stream.has_wrong_type() ? kWrongType : Bulk(stream.state().last.ToString());
}

constexpr Command kStreamCommands[] = {
    {"xadd", -5, StreamAdd, kGrows | kBlind | kEnqueues},
    {"xtrim", -4, StreamTrim, kWrites | kBlind},
    {"xdel", -3, StreamDelete, kWrites | kBlind},
    {"xsetid", -3, StreamSetId, kGrows | kBlind},
    {"xlen", 2, OnCollection<ValueType::kStream, CountElements>},
    {"xrange", -4, StreamRange, kWalks},
    {"xrevrange", -4, StreamRange, kWalks},
    {"xread", -4, StreamRead, kWalks | kBlocks, Keys::kStreams},
    {"xinfo", -2, StreamInfo, kWalks, Keys::kSecond},
    {"LASTID", 2, StreamLastId},
};

}  // namespace

std::span<const Command> StreamCommands() { return kStreamCommands; }

void RebuildStream(Store& store, const Item& item, const std::string& key, EmitCommand emit) {
  const Stream stream(store, key, item);
  bool goes_on = !stream.empty() || emit({"xadd", key, "maxlen", "0", "0-1", "", ""});
  stream.Walk(0, Direction::kForward, [&](std::string_view element) {
    Words words = {"xadd", key};
    AppendEntryWords(element, words);
    goes_on = emit(std::move(words));
    return goes_on;
  });
  // XSETID can lower the last id below a deleted one, but not in the command that sets both.
  const auto [last, deleted, added] = stream.state();
  goes_on = goes_on && emit({"xsetid", key, std::max(last, deleted).ToString(), "entriesadded",
                             std::to_string(added), "maxdeletedid", deleted.ToString()});
  if (goes_on && last < deleted) emit({"xsetid", key, last.ToString()});
}

}  // namespace flotilla::kv::redis
