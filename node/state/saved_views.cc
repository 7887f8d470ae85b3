#include "node/state/saved_views.h"

#include <cstdint>
#include <string_view>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kSavedViewKind = 'v';
constexpr std::string_view kSavedViewFile = "VIEW";
constexpr std::string_view kSavedViewName = "saved view";

// Nothing is synced, because the stop is waiting. LoadView notices what a power cut has lost.
absl::Status SaveView(Disk& disk, const PinnedView& view, const std::string& folder) {
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(folder));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string note, view.rows->SaveTo(disk, folder));
  std::string bytes;
  PutFormatHeader(bytes, kSavedViewKind, 1);
  PutString(bytes, note);
  PutString(bytes, kv::EncodeShardRow(view.pinned_as->as_of));
  PutString(bytes, kv::EncodeAppliedRow(view.pinned_as->as_of));
  PutVarint(bytes, view.pinned_as->views.size());
  for (const uint64_t number : view.pinned_as->views) PutFixed64(bytes, number);
  PutFixed32(bytes, Crc32c(bytes));
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk.Open(JoinPath(folder, kSavedViewFile), OpenMode::kCreate));
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, bytes));
  return file->Close();
}

absl::StatusOr<PinnedView> LoadView(NodeEnvironment& env, const std::string& folder) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes,
                            ReadWholeFile(env.disk, JoinPath(folder, kSavedViewFile)));
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kSavedViewKind, 1, kSavedViewName));
  const std::string_view note = in.String();
  const auto pinned_as = std::make_shared<kv::ViewToPin>();
  kv::AppliedState& as_of = pinned_as->as_of;
  FLOTILLA_RETURN_IF_ERROR(kv::DecodeShardRow(in.String(), &as_of));
  FLOTILLA_RETURN_IF_ERROR(kv::DecodeAppliedRow(in.String(), &as_of));
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    pinned_as->views.push_back(in.Fixed64());
  }
  const std::string_view body = std::string_view(bytes).substr(0, bytes.size() - sizeof(uint32_t));
  if (in.Fixed32() != Crc32c(body)) in.Fail();
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kSavedViewName));
  PinnedView view{.pinned_as = pinned_as};
  FLOTILLA_ASSIGN_OR_RETURN(view.rows, env.engines.OpenReadOnly(folder, note));
  FLOTILLA_ASSIGN_OR_RETURN(const kv::AppliedState found,
                            kv::LoadApplied(*view.rows, as_of.descriptor.shard));
  if (found.index != as_of.index) return absl::DataLossError("its rows are of another moment");
  return view;
}

}  // namespace

std::vector<SavedViews::View> SavedViews::Load() {
  std::vector<View> views;
  const absl::StatusOr<std::vector<std::string>> names = env_.disk.List(folder_);
  if (!names.ok()) {
    if (!absl::IsNotFound(names.status())) LogLoss(folder_, names.status());
    return views;
  }
  for (const std::string& name : *names) {
    const std::string folder = JoinPath(folder_, name);
    absl::StatusOr<PinnedView> view = LoadView(env_, folder);
    if (view.ok()) {
      views.push_back(loaded_[folder] = std::make_shared<PinnedView>(*std::move(view)));
    } else {
      LogLoss(folder, view.status());
      retired_.RemoveFolder(folder);
    }
  }
  return views;
}

void SavedViews::RemoveUnused() {
  for (auto next = loaded_.begin(); next != loaded_.end();) {
    const auto view = next++;
    if (view->second.use_count() > 1) continue;
    retired_.Close(view->first, std::move(view->second));
    retired_.RemoveFolder(view->first);
    loaded_.erase(view);
  }
}

void SavedViews::Add(const View& view) {
  if (view->is_saved()) return;
  const kv::AppliedState& as_of = view->pinned_as->as_of;
  queued_[JoinPath(folder_, ToString(as_of.descriptor.shard) + "-" + ToString(as_of.index))] = view;
}

bool SavedViews::Save(absl::FunctionRef<absl::StatusOr<bool>(ShardId, LogIndex)> flush) {
  for (auto next = queued_.begin(); next != queued_.end();) {
    const auto queued = next++;
    const std::string folder = queued->first;
    const View view = queued->second;
    const kv::AppliedState& as_of = view->pinned_as->as_of;
    const absl::StatusOr<bool> is_flushed = flush(as_of.descriptor.shard, as_of.index);
    if (is_flushed.ok() && !*is_flushed) continue;
    queued_.erase(queued);
    if (!is_flushed.ok()) {
      LogLoss(folder, is_flushed.status());
      continue;
    }
    ++saving_;
    const auto saved = std::make_shared<absl::Status>();
    sequence_.Run(
        [&disk = env_.disk, view, folder, saved] { *saved = SaveView(disk, *view, folder); },
        lifetime_.Guard([this, folder, saved] {
          --saving_;
          if (!saved->ok()) LogLoss(folder, *saved);
        }));
  }
  return queued_.empty() && saving_ == 0;
}

void SavedViews::LogLoss(const std::string& folder, const absl::Status& why) {
  env_.logger.Warning("view_lost",
                      {{"path", folder}, {"error", std::string(StdView(why.message()))}});
}

}  // namespace flotilla::node
