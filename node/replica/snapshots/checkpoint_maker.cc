#include "node/replica/snapshots/checkpoint_maker.h"

#include <utility>

#include "base/status_macros.h"

namespace flotilla::node {

struct CheckpointMaker::Job {
  const std::string dir;
  const std::weak_ptr<void> wanted;
  const Done done;
  // On the bulk sequence only, once there is a checkpoint.
  std::unique_ptr<storage::SnapshotDescriber> describer = nullptr;
};

CheckpointMaker::CheckpointMaker(ShardId group, Applier& applier, ReplicaContext& context,
                                 Sequence& bulk)
    : group_(group),
      applier_(applier),
      context_(context),
      bulk_(bulk),
      leaving_(context.env.disk, context.retired) {}

std::string CheckpointMaker::DirOf(uint64_t transfer) const {
  return JoinPath(context_.dir.ShardPath(group_), "checkpoint-" + std::to_string(transfer));
}

void CheckpointMaker::Make(std::string dir, std::weak_ptr<void> wanted, Done done) {
  auto job =
      std::make_shared<Job>(Job{std::move(dir), std::move(wanted), std::move(done), nullptr});
  bulk_.Run([] {}, lifetime_.Guard([this, job] {
    if (!job->wanted.expired()) Begin(job);
  }));
}

void CheckpointMaker::Begin(const std::shared_ptr<Job>& job) {
  applier_.Checkpoint(context_.env.engines, job->dir,
                      lifetime_.Guard([this, job](absl::StatusOr<Applier::Copy> checkpoint) {
                        OnCheckpoint(job, std::move(checkpoint));
                      }));
}

void CheckpointMaker::OnCheckpoint(const std::shared_ptr<Job>& job,
                                   absl::StatusOr<Applier::Copy> checkpoint) {
  if (job->wanted.expired()) {
    // The caller cancelled before the directory existed, so remove it here.
    Remove(job->dir);
  } else if (!checkpoint.ok()) {
    context_.env.logger.Warning(
        "snapshot_checkpoint_failed",
        {{"shard", group_}, {"error", std::string(StdView(checkpoint.status().message()))}});
    job->done(checkpoint.status());
  } else {
    job->describer = std::make_unique<storage::SnapshotDescriber>(
        context_.env.disk, job->dir, group_, checkpoint->state.Meta(), std::move(checkpoint->note));
    Describe(job);
  }
}

void CheckpointMaker::Describe(const std::shared_ptr<Job>& job) {
  auto more = std::make_shared<absl::StatusOr<bool>>();
  bulk_.Run([job, more] { *more = job->describer->DescribeNext(); },
            lifetime_.Guard([this, job, more] {
              // A caller that cancelled has removed the directory itself.
              if (!job->wanted.expired()) OnDescribed(job, *more);
            }));
}

void CheckpointMaker::OnDescribed(const std::shared_ptr<Job>& job,
                                  const absl::StatusOr<bool>& more) {
  if (!more.ok()) {
    context_.env.logger.Error(
        "snapshot_read_failed",
        {{"shard", group_}, {"error", std::string(StdView(more.status().message()))}});
    job->done(more.status());
  } else if (*more) {
    Describe(job);
  } else {
    job->done(job->describer->manifest());
  }
}

}  // namespace flotilla::node
