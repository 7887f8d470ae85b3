#include "server/core/gateway/key_sampler.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

#include "kv/command.h"
#include "kv/read.h"

namespace flotilla::server {

namespace {

// The unit of work is to count one key.
constexpr size_t kWorkPerStride = 8192;
constexpr size_t kWorkPerSample = 7;
constexpr size_t kBytesPerUnitOfWork = 2048;

void ListCountedKeys(const kv::Command& command, OperationKind kind, kv::KeyVisitor use) {
  const auto* const begin = std::get_if<kv::BeginTxn>(&command.operation);
  // The Redis port's conditions only repeat what a script or a WATCH has read.
  if (begin != nullptr && kind == kKindOf<kv::redis::Call>) return begin->body.call.ListKeys(use);
  kv::ListKeys(command, use);
}

}  // namespace

void KeySampler::CountScript(std::span<const std::string> keys, uint32_t database,
                             std::string_view user, MonoTime now) {
  if (!Picks(now)) return;
  for (const std::string& key : keys) Add({kv::Access::kRead, key}, database, user);
  EndSample(/*decoded_bytes=*/0);
}

void KeySampler::BeginWindow(MonoTime now) {
  const bool follows = now < current_.end + kWindow;
  const MonoTime begin = follows ? current_.end : now;
  previous_ = std::exchange(current_, Window{.end = begin + kWindow});
  if (!follows) previous_ = Window();
  until_sample_ = 1;
}

void KeySampler::Sample(const ClientOperation& operation) {
  if (const auto* const read = std::get_if<node::ReadRequest>(&operation.request)) {
    if (!std::holds_alternative<kv::redis::CopyKeys>(read->read.operation)) {
      kv::ListKeys(read->read, [&](const kv::KeyUse& use) {
        Add(use, read->read.keyspace, read->context.principal);
      });
    }
    return EndSample(/*decoded_bytes=*/0);
  }
  const auto& write = std::get<node::WriteRequest>(operation.request);
  if (const auto command = kv::DecodeCommand(View(write.command)); command.ok()) {
    ListCountedKeys(*command, operation.answer.kind, [&](const kv::KeyUse& use) {
      Add(use, command->keyspace, write.context.principal);
    });
  }
  EndSample(View(write.command).size());
}

void KeySampler::Add(const kv::KeyUse& use, uint32_t database, std::string_view user) {
  ++current_.work;
  const bool reads = use.access == kv::Access::kRead;
  const node::Action action = reads ? node::Action::kRead : node::Action::kWrite;
  if (use.range_end != nullptr ||
      (guard_ != nullptr && !guard_->Allows(user, action, use.key, database)))
    return;
  const auto [place, is_new] = current_.tallies.try_emplace(std::pair(use.key, database));
  Tally& tally = place->second;
  const auto weight = static_cast<double>(current_.stride);
  (reads ? tally.reads : tally.writes) += weight;
  // A sample with n uses of the key adds n * n times the variance of one use.
  if (std::exchange(tally.last_sample, sample_number_) != sample_number_)
    tally.uses_in_last_sample = 0;
  tally.variance += weight * (weight - 1) * (2 * tally.uses_in_last_sample + 1);
  tally.uses_in_last_sample += 1;
  if (is_new) current_.key_bytes += use.key.size();
  while (current_.tallies.size() > kMaxKeys || current_.key_bytes > kMaxBytes)
    current_.ForgetRareKeys();
}

void KeySampler::EndSample(size_t decoded_bytes) {
  ++sample_number_;
  current_.work += kWorkPerSample + decoded_bytes / kBytesPerUnitOfWork;
  if (current_.work >= kWorkPerStride) {
    current_.work = 0;
    current_.stride *= 2;
  }
  until_sample_ = random_.Between(1, 2 * current_.stride - 1);
}

// Keys that tie with the median go too, so the result does not depend on the order of the map.
void KeySampler::Window::ForgetRareKeys() {
  std::vector<double> totals;
  totals.reserve(tallies.size());
  // The order does not matter, because only the median is used.
  for (const auto& [key, tally] : tallies) totals.push_back(tally.total());
  const auto median = totals.begin() + std::ssize(totals) / 2;
  std::ranges::nth_element(totals, median);
  absl::erase_if(tallies, [&](const auto& one) { return one.second.total() <= *median; });
  key_bytes = 0;
  // The order does not matter for a sum.
  for (const auto& [key, tally] : tallies) key_bytes += key.first.size();
}

std::vector<KeyRate> KeySampler::Rates(MonoTime now) const {
  std::map<std::pair<std::string_view, uint32_t>, Tally> sums;
  // The first requests after a pause must not pass for a high rate.
  Duration covered = std::chrono::seconds(1);
  uint64_t stride = 1;
  for (const Window* window : {&previous_, &current_}) {
    if (now >= window->end + kWindow) continue;
    covered = std::max<Duration>(covered, now - window->end + kWindow);
    stride = std::max(stride, window->stride);
    // The order does not matter, because `sums` is sorted.
    for (const auto& [key, tally] : window->tallies) {
      Tally& sum = sums[key];
      sum.reads += tally.reads;
      sum.writes += tally.writes;
      sum.variance += tally.variance;
    }
  }
  const double seconds = std::chrono::duration<double>(covered).count();
  std::vector<KeyRate> rates;
  for (const auto& [key, sum] : sums) {
    // One chance hit would make a cold key look hot. The estimate must exceed twice its standard
    // error, and what the gaps between the samples may hide.
    const double total = sum.total();
    if (total * total < 4 * sum.variance || total < static_cast<double>(stride)) continue;
    rates.push_back(
        {std::string(key.first), sum.reads / seconds, sum.writes / seconds, key.second});
  }
  return rates;
}

}  // namespace flotilla::server
