#include "backup/collection_reader.h"

#include <algorithm>
#include <string_view>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/redis/reply.h"

namespace flotilla::backup {

namespace {

using kv::ValueType;

FLOTILLA_LIMIT(size_t, kPageElementsMax, 2000, 1);

absl::Status MalformedPage() { return absl::InternalError("a page of a collection is malformed"); }

bool IsTooLarge(const Reply& reply) {
  return reply.kind == Reply::Kind::kDiscarded ||
         (reply.is_error() && kv::redis::Error(reply.text) == kv::redis::kReplyTooLarge);
}

absl::Status CheckPageReplies(std::span<const Reply> replies) {
  for (const Reply& reply : replies) {
    if (reply.number == kTtlOfAbsentKey || reply.text == "ERR no such key")
      return absl::NotFoundError("the key is absent");
    if (!reply.is_error()) continue;
    return reply.text.starts_with("WRONGTYPE") ? CollectionReplaced()
                                               : absl::InternalError(reply.text);
  }
  return absl::OkStatus();
}

// Makes an element of every `width` strings.
Elements ToElements(Reply& array, size_t width) {
  Elements elements(array.elements.size() / width);
  for (size_t i = 0; i < elements.size() * width; ++i) {
    elements[i / width].push_back(std::move(array.elements[i].text));
  }
  return elements;
}

}  // namespace

size_t NextPageSize(size_t count, size_t bytes, size_t most) {
  return std::clamp<size_t>(count * kReadPageBytes / std::max(bytes, kReadPageBytes / 4), 1, most);
}

absl::Status CollectionReplaced() {
  return absl::AbortedError("a large collection was deleted or replaced while it was read");
}

absl::Status ElementTooLarge() {
  return absl::OutOfRangeError("an element is too large for a reply");
}

CollectionReader::Commands CollectionReader::NextCommands() const {
  const std::string count = std::to_string(count_);
  Commands commands;
  if (type_ == ValueType::kList) {
    commands.push_back({"lrange", key_, std::to_string(elements_read_),
                        std::to_string(elements_read_ + count_ - 1)});
  } else if (needs_stream_info()) {
    commands.push_back({"xrange", key_, "-", "+", "count", count});
    kv::redis::Words info = {"xinfo", "stream", key_};
    if (count_ == 0) info.insert(info.end(), {"full", "count", "1"});
    commands.push_back(std::move(info));
  } else if (type_ == ValueType::kStream) {
    commands.push_back(
        {"xrange", key_, cursor_.empty() ? "-" : "(" + cursor_, last_id_, "count", count});
  } else {
    const char* const of_set = type_ == ValueType::kSet ? "sscan" : "zscan";
    commands.push_back({type_ == ValueType::kHash ? "hscan" : of_set, key_,
                        cursor_.empty() ? "0" : cursor_, "count", count});
  }
  // The TTL comes last, so a key that expires in between counts as absent.
  commands.push_back({"pttl", key_});
  return commands;
}

absl::StatusOr<CollectionPage> CollectionReader::TakeReplies(std::span<Reply> replies) {
  CollectionPage page;
  if (!replies.empty() && !replies.back().is_error()) page.ttl_ms = replies.back().number;
  if (std::ranges::any_of(replies, IsTooLarge)) {
    FLOTILLA_RETURN_IF_ERROR(ShrinkPage());
    return page;
  }
  FLOTILLA_RETURN_IF_ERROR(CheckPageReplies(replies));
  if (replies.size() != (needs_stream_info() ? 3 : 2)) return MalformedPage();
  if (type_ == ValueType::kList) {
    page.elements = ToElements(replies[0], 1);
    page.is_last = page.elements.size() < count_;
  } else {
    FLOTILLA_RETURN_IF_ERROR(type_ == ValueType::kStream ? TakeEntries(replies, page)
                                                         : TakeScan(replies[0], page));
  }
  elements_read_ += page.elements.size();
  if (page.is_last && elements_read_ == 0) return absl::NotFoundError("the key was absent");
  size_t bytes = 0;
  for (const Element& element : page.elements) bytes += ElementBytes(element);
  count_ = NextPageSize(count_, bytes, kPageElementsMax);
  return page;
}

absl::Status CollectionReader::ShrinkPage() {
  // The reply to XINFO STREAM includes the first and the last entry, which may be too large by
  // themselves. With a count of 0, NextCommands asks for a form that includes only the first.
  const size_t least = needs_stream_info() ? 0 : 1;
  if (count_ <= least) return ElementTooLarge();
  count_ = std::max(count_ / 16, least);
  return absl::OkStatus();
}

absl::Status CollectionReader::TakeScan(Reply& reply, CollectionPage& page) {
  if (reply.elements.size() != 2) return MalformedPage();
  cursor_ = std::move(reply.elements[0].text);
  page.elements = ToElements(reply.elements[1], type_ == ValueType::kSet ? 1 : 2);
  page.is_last = cursor_ == "0";
  return absl::OkStatus();
}

absl::Status CollectionReader::TakeEntries(std::span<Reply> replies, CollectionPage& page) {
  if (needs_stream_info()) {
    const std::vector<Reply>& info = replies[1].elements;
    for (size_t i = 0; i + 1 < info.size(); i += 2) {
      if (info[i].text == "last-generated-id") last_id_ = info[i + 1].text;
      if (info[i].text == "groups") page.has_consumer_groups = info[i + 1].number != 0;
    }
    if (last_id_.empty()) return MalformedPage();
  }
  for (Reply& entry : replies[0].elements) {
    if (entry.elements.size() != 2) return MalformedPage();
    cursor_ = std::move(entry.elements[0].text);
    Element& element = page.elements.emplace_back(Element{cursor_});
    for (Reply& word : entry.elements[1].elements) element.push_back(std::move(word.text));
  }
  page.is_last = page.elements.size() < count_ || cursor_ == last_id_;
  if (page.is_last && cursor_ != last_id_) page.elements.push_back({last_id_});
  return absl::OkStatus();
}

absl::Status CollectionReader::ReadRest(const Runner& run, const ElementVisitor& visit) {
  while (true) {
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<Reply> replies, run(NextCommands()));
    absl::StatusOr<CollectionPage> page = TakeReplies(replies);
    if (!page.ok()) return absl::IsNotFound(page.status()) ? CollectionReplaced() : page.status();
    for (Element& element : page->elements) FLOTILLA_RETURN_IF_ERROR(visit(std::move(element)));
    if (page->is_last) return absl::OkStatus();
  }
}

}  // namespace flotilla::backup
