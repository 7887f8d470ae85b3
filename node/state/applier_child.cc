// The child of a split as the applier sees it: a draft that goes along with what is applied, or a
// copy of what stands at the split.
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "node/state/applier.h"

namespace flotilla::node {

// --- A draft. It is opened elsewhere, because that takes a while; what is applied meanwhile is
// kept for it. Closing one may take long as well, so that is bulk work, too.

void Applier::BeginDraft(Generation generation, uint64_t shard_version, std::string dir,
                         uint64_t kept_bytes_max, absl::AnyInvocable<void(LogIndex)> done) {
  FLOTILLA_CHECK(has_state());
  auto drafting = std::make_shared<Drafting>();
  drafting->dir = std::move(dir);
  drafting->kept_bytes_left = kept_bytes_max;
  FLOTILLA_CHECK(!drafts_.contains(generation));
  drafts_[generation] = drafting;
  auto applied = std::make_shared<LogIndex>();
  apply_->Run(
      [holder = holder_, drafting = std::move(drafting), shard_version, applied] {
        const kv::AppliedState& state = holder->machine->applied();
        GiveUpDraft(*holder);
        holder->drafting = drafting;
        if (state.descriptor.version != shard_version) GiveUpDraft(*holder);
        *applied = state.index;
      },
      lifetime_.Guard([applied, done = std::move(done)]() mutable { done(*applied); }));
}

void Applier::OpenDraft(Generation generation, Disk& disk, storage::EngineSource& engines,
                        Task on_durable, absl::AnyInvocable<void(absl::Status)> done) {
  // The engine may call from any thread.
  auto listener = [&home = home_, call = std::make_shared<Task>(std::move(on_durable)),
                   alive = lifetime_.token()] {
    home.Post([call, alive] {
      if (!alive.expired()) (*call)();
    });
  };
  bulk_->Run(
      [engine = holder_->engine, shard = shard_, &disk, &engines, drafting = drafts_.at(generation),
       listener = std::move(listener)]() mutable {
        if (drafting->given_up) return;
        drafting->opened =
            ChildDraft::Open(*engine, shard, disk, engines, drafting->dir, std::move(listener));
      },
      lifetime_.Guard([this, generation, done = std::move(done)]() mutable {
        AdoptDraft(drafts_.at(generation), std::move(done));
      }));
}

void Applier::AdoptDraft(std::shared_ptr<Drafting> drafting,
                         absl::AnyInvocable<void(absl::Status)> done) {
  auto result = std::make_shared<absl::Status>();
  apply_->Run([holder = holder_, drafting = std::move(drafting),
               result] { *result = AdoptDraftNow(*holder, drafting); },
              lifetime_.Guard([result, done = std::move(done)]() mutable { done(*result); }));
}

// The draft stays open until DropDraft.
void Applier::GiveUpDraft(Holder& holder) {
  if (holder.drafting == nullptr) return;
  holder.drafting->given_up = true;
  holder.drafting->kept = {};
  holder.drafting.reset();
}

absl::Status Applier::AdoptDraftNow(Holder& holder, const std::shared_ptr<Drafting>& drafting) {
  if (drafting->given_up) return absl::AbortedError("the draft was given up");
  FLOTILLA_RETURN_IF_ERROR(drafting->opened.status());
  drafting->draft = *std::exchange(drafting->opened, absl::UnknownError("adopted"));
  absl::Status followed = drafting->draft->Follow(std::exchange(drafting->kept, {}));
  if (!followed.ok()) GiveUpDraft(holder);
  return followed;
}

// The state has already applied these entries and must not wait for a slow or failed draft.
void Applier::FollowWithDraft(Holder& holder, std::span<const raft::Entry> entries) {
  if (holder.drafting == nullptr) return;
  Drafting& drafting = *holder.drafting;
  if (drafting.draft != nullptr) {
    if (drafting.draft->IsStalled() || !drafting.draft->Follow(entries).ok()) GiveUpDraft(holder);
    return;
  }
  for (const raft::Entry& entry : entries) {
    if (entry.ByteSize() > drafting.kept_bytes_left) {
      GiveUpDraft(holder);
      return;
    }
    drafting.kept_bytes_left -= entry.ByteSize();
    drafting.kept.push_back(entry);
  }
}

std::unique_ptr<ChildDraft> Applier::TakeDraftAtSplit(Holder& holder) {
  const std::shared_ptr<Drafting> drafting = holder.drafting;
  GiveUpDraft(holder);
  if (drafting == nullptr || drafting->draft == nullptr) return nullptr;
  if (!drafting->draft->BecomeChild(*holder.machine).ok()) return nullptr;
  return std::move(drafting->draft);
}

void Applier::CancelDraft(Generation generation) {
  const std::shared_ptr<Drafting>& drafting = drafts_.at(generation);
  drafting->given_up = true;
  apply_->Run(
      [holder = holder_, drafting] {
        if (holder->drafting == drafting) GiveUpDraft(*holder);
      },
      [] {});
}

void Applier::DropDraft(Generation generation, std::unique_ptr<ChildDraft> taken, Disk& disk) {
  CancelDraft(generation);
  if (taken != nullptr) TakeBack(generation, std::move(taken));
  // Runs after the cancellation, and after any job that is opening the draft.
  apply_->Run([] {}, lifetime_.Guard([this, generation, &disk] {
    bulk_->Run(
        [drafting = drafts_.at(generation), &disk] {
          drafting->draft.reset();
          drafting->opened = absl::CancelledError();
          // The parent has all rows of a draft. The next start removes any leftovers.
          (void)disk.RemoveTree(drafting->dir);
        },
        lifetime_.Guard([this, generation] { drafts_.erase(generation); }));
  }));
}

void Applier::TakeBack(Generation generation, std::unique_ptr<ChildDraft> taken) {
  drafts_.at(generation)->draft = std::move(taken);
}

void Applier::CloseDraft(std::unique_ptr<ChildDraft> draft) {
  auto closed = std::make_shared<std::unique_ptr<ChildDraft>>(std::move(draft));
  bulk_->Run([closed] { closed->reset(); }, [] {});
}

// --- A copy at the split.

void Applier::PrepareChild(Disk& disk, std::string dir) {
  apply_->Run(
      [holder = holder_, &disk, dir = std::move(dir)] {
        const absl::Status made = MakeDurableDir(disk, dir);
        holder->child_dir = made.ok() ? absl::StatusOr<std::string>(dir) : made;
      },
      [] {});
}

// Runs on the apply sequence: on the bulk sequence the whole shard would wait behind other work.
void Applier::MakeChild(Disk& disk, storage::EngineSource& engines,
                        absl::AnyInvocable<void(absl::StatusOr<Child>)> done) {
  auto made = std::make_shared<absl::StatusOr<Child>>();
  apply_->Run(
      [holder = holder_, &disk, &engines, made] { *made = MakeChildNow(*holder, disk, engines); },
      lifetime_.Guard([made, done = std::move(done)]() mutable { done(std::move(*made)); }));
}

absl::StatusOr<Applier::Child> Applier::MakeChildNow(Holder& holder, Disk& disk,
                                                     storage::EngineSource& engines) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string dir, holder.child_dir);
  const auto make = [&]() -> absl::StatusOr<Child> {
    Child made;
    FLOTILLA_ASSIGN_OR_RETURN(made.note, holder.engine->Checkpoint(dir));
    FLOTILLA_ASSIGN_OR_RETURN(made.state.engine, engines.OpenCopy(dir, made.note));
    made.state.machine = holder.machine->MakeChild();
    made.state.dir = dir;
    return made;
  };
  absl::StatusOr<Child> made = make();
  // Leftover hard links would pin the space of tables that the engine later deletes.
  if (!made.ok()) (void)disk.RemoveTree(dir);
  return made;
}

}  // namespace flotilla::node
