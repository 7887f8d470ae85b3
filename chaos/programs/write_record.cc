#include "chaos/programs/write_record.h"

#include "base/decimal.h"

namespace flotilla::chaos {

bool WriteRecord::NextIsIncrement() const {
  return writes_ % kWritesPerIncrement == kWritesPerIncrement - 1;
}

std::string WriteRecord::PutKey(uint64_t number) const {
  return pattern_.put_prefixes[number % pattern_.put_prefixes.size()] + std::to_string(number);
}

Future<StatusOr<int64_t>> WriteRecord::WriteNext(KvClient& client) {
  Future<StatusOr<int64_t>> sent = NextIsIncrement() ? Increment(client) : Put(client);
  ++writes_;
  return sent;
}

Future<StatusOr<int64_t>> WriteRecord::Put(KvClient& client) {
  uint64_t number = 0;
  {
    MutexLock lock(mu_);
    number = puts_.size();
    puts_.push_back(Fate::kPending);
  }
  return client.PutAsync(PutKey(number), PutValue(number))
      .then([this, number](const StatusOr<PutResult>& put) -> StatusOr<int64_t> {
        MutexLock lock(mu_);
        const bool unknown = put.status().outcome() != Outcome::kNotApplied;
        puts_[number] = put.ok() ? Fate::kAcknowledged : unknown ? Fate::kUnknown : Fate::kRefused;
        if (!put.ok()) return put.status();
        return 0;
      });
}

Future<StatusOr<int64_t>> WriteRecord::Increment(KvClient& client) {
  return client.IncrementAsync(pattern_.counter_key, 1)
      .then([this](const StatusOr<IncrementResult>& increment) -> StatusOr<int64_t> {
        MutexLock lock(mu_);
        if (increment.ok()) {
          ++increments_acknowledged_;
          // A lost increment and a repeated one would cancel each other in the final value.
          if (!counter_values_.insert(increment->value).second) ++verdict_.lost;
          return increment->value;
        }
        if (increment.status().outcome() != Outcome::kNotApplied) ++increments_unknown_;
        return increment.status();
      });
}

void WriteRecord::Verify(KvClient& client, CallWindow& window, WriteVerdict& verdict) {
  VerifyPuts(client, window);
  VerifyCounter(client, window);
  window.Drain();
  MutexLock lock(mu_);
  verdict.acked += verdict_.acked;
  verdict.unknown += verdict_.unknown;
  verdict.lost += verdict_.lost;
  verdict.repeated += verdict_.repeated;
}

void WriteRecord::VerifyPuts(KvClient& client, CallWindow& window) {
  std::vector<Fate> puts;
  {
    MutexLock lock(mu_);
    puts = puts_;
  }
  for (uint64_t number = 0; number < puts.size(); ++number) {
    const bool refused = puts[number] == Fate::kRefused;
    if (puts[number] != Fate::kAcknowledged && !refused) {
      MutexLock lock(mu_);
      verdict_.unknown += puts[number] == Fate::kUnknown;
      continue;
    }
    window.Enter();
    (void)client.GetAsync(PutKey(number))
        .then([this, number, refused, &window](const StatusOr<GetResult>& got) {
          if (refused) {
            MutexLock lock(mu_);
            verdict_.repeated += got.ok();
          } else {
            MutexLock lock(mu_);
            ++verdict_.acked;
            verdict_.lost +=
                IsNotFound(got.status()) || (got.ok() && got->value != PutValue(number));
          }
          window.Leave(IsNotFound(got.status()) ? Status() : got.status());
        });
  }
}

void WriteRecord::VerifyCounter(KvClient& client, CallWindow& window) {
  window.Enter();
  (void)client.GetAsync(pattern_.counter_key).then([this, &window](const StatusOr<GetResult>& got) {
    {
      MutexLock lock(mu_);
      // A counter that is missing or malformed has lost all its increments.
      const uint64_t value = got.ok() ? ParseNumber<uint64_t>(got->value).value_or(0) : 0;
      const uint64_t most = increments_acknowledged_ + increments_unknown_;
      verdict_.acked += increments_acknowledged_;
      verdict_.unknown += increments_unknown_;
      if (value < increments_acknowledged_) verdict_.lost += increments_acknowledged_ - value;
      if (value > most) verdict_.repeated += value - most;
    }
    window.Leave(IsNotFound(got.status()) ? Status() : got.status());
  });
}

}  // namespace flotilla::chaos
