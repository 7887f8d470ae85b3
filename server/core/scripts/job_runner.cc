#include "server/core/scripts/job_runner.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/limit.h"
#include "kv/commands/validator.h"
#include "kv/redis/commands.h"
#include "node/api/errors.h"

namespace flotilla::server::scripts {

namespace {

FLOTILLA_LIMIT(size_t, kKeysPerBatch, 1024, 1);
// A key that had a conflict is likely to stay busy.
FLOTILLA_LIMIT(int, kBatchesToReserve, 16, 1);
// Without a reservation, such a batch may lock a key that the holder of the reservation needs next.
FLOTILLA_LIMIT(int, kBatchesToReserveForFurtherKeys, 256, 1);

template <typename T>
void SortUnique(std::vector<T>& items) {
  std::ranges::sort(items);
  items.erase(std::ranges::unique(items).begin(), items.end());
}

std::vector<std::string> KeysOfJob(const Job& job, const kv::Limits& limits) {
  std::vector<std::string> keys;
  for (const kv::redis::WatchedKey& watched : job.watched) keys.push_back(watched.key);
  for (const Step& step : job.steps) {
    if (step.kind == Step::Kind::kCommand) {
      kv::redis::FindCommand(step.words[0])->ListKeys(step.words, [&keys](const kv::KeyUse& use) {
        keys.push_back(use.key);
      });
    }
    // A script may declare an invalid key, as long as no command uses it.
    for (const std::string& key : step.keys()) {
      if (!key.empty() && key.size() <= limits.max_key_bytes) keys.push_back(key);
    }
  }
  SortUnique(keys);
  return keys;
}

// Workers move jobs from one list to lists of their own, and would all conflict in separate queues.
// Naming the slot twice keeps them apart from its scripts, which need no other shard.
std::vector<sharding::Slot> SlotsOfQueue(const Job& job) {
  if (job.steps.size() == 1 && job.steps[0].kind == Step::Kind::kCommand) {
    const kv::redis::Words& words = job.steps[0].words;
    if (kv::redis::FindCommand(words[0])->Has(kv::redis::kMoves))
      return {sharding::SlotOf(words[1]), sharding::SlotOf(words[1])};
  }
  std::vector<sharding::Slot> slots;
  for (const std::string& key : job.keys) slots.push_back(sharding::SlotOf(key));
  SortUnique(slots);
  return slots;
}

// A job may have waited for long, and its batch travels with the login of another connection.
node::Error RefuseToStart(const Job& job, MonoTime now, const kv::Limits& limits) {
  kv::Validator check(limits);
  check.Limit("an atomic command, in keys,", job.keys.size(),
              kv::TxnLimits(limits, job.may_be_large).keys);
  if (!check.ok()) return node::InvalidRequest(check.Finish());
  if (now >= job.deadline)
    return node::Overloaded(
        "other scripts or writers have kept the command waiting until its timeout");
  return job.auth->Check() ? job.auth->refusal() : node::Unauthenticated("log in again");
}

}  // namespace

JobRunner::JobRunner(ShardCaller& shards, const CallPolicy& policy, const Options& options)
    : limits_(options.limits),
      random_(options.seed),
      evaluations_{options.limits, options.keyless, options.script_limits},
      script_thread_(options.sequences, shards.gateway().executor(), shards.gateway().clock()),
      context_{shards, policy, evaluations_, script_thread_, random_, guessers_} {}

void JobRunner::Run(std::unique_ptr<Job> job) {
  job->limits = &*limits_;
  job->keys = KeysOfJob(*job, *job->limits);
  std::vector<sharding::Slot> slots = SlotsOfQueue(*job);
  const MonoTime now = context_.shards.gateway().clock().Now();
  context_.shards.gateway().key_sampler().CountScript(job->keys, job->database, job->auth->user(),
                                                      now);
  job->deadline = now + context_.policy.timeout;
  job->seed = random_.Next();
  const auto [place, is_new] =
      queues_.try_emplace({std::move(slots), job->database, job->auth->user()});
  place->second.waiting.push_back(std::move(job));
  Executor& executor = context_.shards.gateway().executor();
  const TimerId idle_timer = std::exchange(place->second.idle_timer, 0);
  if (idle_timer != 0) executor.Cancel(idle_timer);
  if (!is_new && idle_timer == 0) return;
  // The jobs that arrive in this turn join the batch.
  executor.Post(lifetime_.Guard([this, queue = place] { StartBatch(queue); }));
}

// Answering a job may add its connection's next one to any queue, here and in OnBatchDone.
void JobRunner::StartBatch(Queues::iterator place) {
  Queue& queue = place->second;
  const MonoTime now = context_.shards.gateway().clock().Now();
  for (size_t keys = 0; !queue.waiting.empty();) {
    const Job& next = *queue.waiting.front();
    keys += std::max<size_t>(next.keys.size(), 1);
    if (!queue.running.empty() &&
        (keys > kKeysPerBatch || next.runs_alone || queue.running.front()->runs_alone))
      break;
    std::unique_ptr<Job> job = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    if (node::Error refusal = RefuseToStart(*job, now, *limits_); !refusal.ok()) {
      job->done({std::move(refusal)});
    } else {
      queue.running.push_back(std::move(job));
    }
  }
  if (queue.running.empty()) return OnIdle(place);
  const bool reserves = queue.batches_to_reserve > 0;
  if (reserves) --queue.batches_to_reserve;
  queue.batch.emplace(context_, queue.running, queue.expected, reserves,
                      [this, place](BatchResult batch) { OnBatchDone(place, std::move(batch)); });
  queue.batch->Start();
}

// A worker soon sends its next script, which would need several conflicts to find its busy keys
// again.
void JobRunner::OnIdle(Queues::iterator place) {
  FLOTILLA_LIMIT(Duration, kIdleQueueTime, 500ms, 10ms);
  Queue& queue = place->second;
  const auto erase = [this, place] { queues_.erase(place); };
  if (!queue.had_conflict || queue.expected.empty()) return erase();
  Gateway& gateway = context_.shards.gateway();
  queue.idle_timer =
      gateway.executor().PostAt(gateway.clock().Now() + kIdleQueueTime, lifetime_.Guard(erase));
}

void JobRunner::OnBatchDone(Queues::iterator place, BatchResult batch) {
  Queue& queue = place->second;
  queue.batch.reset();
  Jobs jobs = std::exchange(queue.running, {});
  if (batch.had_conflict) {
    queue.batches_to_reserve =
        batch.had_further_keys ? kBatchesToReserveForFurtherKeys : kBatchesToReserve;
    queue.had_conflict = true;
    ++jobs.front()->conflicts;
  }
  if (jobs.size() > 1 && DependsOnCommands(batch.error)) {
    for (const auto& job : jobs) job->runs_alone = true;
    batch.results.clear();
  } else if (!batch.error.ok()) {
    for (JobResult& result : batch.results)
      result = {.error = batch.error, .messages = std::move(result.messages)};
  }
  for (; jobs.size() > batch.results.size(); jobs.pop_back()) {
    queue.waiting.push_front(std::move(jobs.back()));
  }
  for (size_t i = 0; i < jobs.size(); ++i) jobs[i]->done(std::move(batch.results[i]));
  StartBatch(place);
}

bool JobRunner::Kill(absl::FunctionRef<bool(const std::string& user)> may_kill) {
  std::multimap<std::pair<Job::Script, MonoTime>, std::pair<Job*, Queues::iterator>> scripts;
  for (auto queue = queues_.begin(); queue != queues_.end(); ++queue) {
    for (const auto& job : queue->second.running) {
      const Job::Script state = job->script;
      if (state != Job::Script::kNone) scripts.insert({{state, job->deadline}, {job.get(), queue}});
    }
  }
  for (const auto& [order, script] : scripts) {
    const auto [job, queue] = script;
    if (!may_kill(std::get<std::string>(queue->first))) continue;
    job->is_killed = true;
    queue->second.batch->OnKill();
    return true;
  }
  return false;
}

}  // namespace flotilla::server::scripts
