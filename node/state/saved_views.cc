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
absl::Status SaveView(Disk& disk, const PinnedView& view, const std::string& dir) {
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(dir));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string note, view.rows->SaveTo(disk, dir));
  FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<File> file,
                            disk.Open(JoinPath(dir, kSavedViewFile), OpenMode::kCreate));
  FLOTILLA_RETURN_IF_ERROR(file->Write(0, EncodeViewFile({note, *view.pinned_as})));
  return file->Close();
}

absl::StatusOr<PinnedView> LoadView(NodeEnvironment& env, const std::string& dir) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::string bytes,
                            ReadWholeFile(env.disk, JoinPath(dir, kSavedViewFile)));
  FLOTILLA_ASSIGN_OR_RETURN(const ViewFile file, DecodeViewFile(bytes));
  const kv::AppliedState& as_of = file.pinned_as.as_of;
  PinnedView view{.pinned_as = std::make_shared<kv::ViewToPin>(file.pinned_as)};
  FLOTILLA_ASSIGN_OR_RETURN(view.rows, env.engines.OpenReadOnly(dir, file.engine_note));
  FLOTILLA_ASSIGN_OR_RETURN(const kv::AppliedState found,
                            kv::LoadApplied(*view.rows, as_of.descriptor.shard));
  if (found.index != as_of.index) return absl::DataLossError("its rows are of another moment");
  return view;
}

}  // namespace

std::string EncodeViewFile(const ViewFile& file) {
  std::string bytes;
  PutFormatHeader(bytes, kSavedViewKind, 1);
  PutString(bytes, file.engine_note);
  PutString(bytes, kv::EncodeShardRow(file.pinned_as.as_of));
  PutString(bytes, kv::EncodeAppliedRow(file.pinned_as.as_of));
  PutVarint(bytes, file.pinned_as.views.size());
  for (const uint64_t number : file.pinned_as.views) PutFixed64(bytes, number);
  return WithCrc32c(std::move(bytes));
}

absl::StatusOr<ViewFile> DecodeViewFile(std::string_view bytes) {
  Decoder in(bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, kSavedViewKind, 1, kSavedViewName));
  ViewFile file{std::string(in.String()), {}};
  FLOTILLA_RETURN_IF_ERROR(kv::DecodeShardRow(in.String(), &file.pinned_as.as_of));
  FLOTILLA_RETURN_IF_ERROR(kv::DecodeAppliedRow(in.String(), &file.pinned_as.as_of));
  for (uint64_t left = in.Varint(); left > 0 && in.ok(); --left) {
    file.pinned_as.views.push_back(in.Fixed64());
  }
  if (in.Fixed32() != Crc32c(bytes.substr(0, bytes.size() - sizeof(uint32_t)))) in.Fail();
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kSavedViewName));
  return file;
}

std::vector<SavedViews::View> SavedViews::Load() {
  std::vector<View> views;
  const absl::StatusOr<std::vector<std::string>> names = env_.disk.List(dir_);
  if (!names.ok()) {
    if (!absl::IsNotFound(names.status())) LogLoss(dir_, names.status());
    return views;
  }
  for (const std::string& name : *names) {
    const std::string dir = JoinPath(dir_, name);
    absl::StatusOr<PinnedView> view = LoadView(env_, dir);
    if (view.ok()) {
      views.push_back(loaded_[dir] = std::make_shared<PinnedView>(*std::move(view)));
    } else {
      LogLoss(dir, view.status());
      // A view is only an earlier state of a replica, for a read that can begin again.
      retired_.RemoveDir(dir);
    }
  }
  return views;
}

void SavedViews::RemoveUnused() {
  for (auto next = loaded_.begin(); next != loaded_.end();) {
    const auto view = next++;
    if (view->second.use_count() > 1) continue;
    retired_.Close(view->first, std::move(view->second));
    retired_.RemoveDir(view->first);
    loaded_.erase(view);
  }
}

void SavedViews::Add(const View& view) {
  if (view->is_saved()) return;
  const kv::AppliedState& as_of = view->pinned_as->as_of;
  queued_[JoinPath(dir_, ToString(as_of.descriptor.shard) + "-" + ToString(as_of.index))] = view;
}

bool SavedViews::Save(absl::FunctionRef<absl::StatusOr<bool>(ShardId, LogIndex)> flush) {
  for (auto next = queued_.begin(); next != queued_.end();) {
    const auto queued = next++;
    const std::string dir = queued->first;
    const View view = queued->second;
    const kv::AppliedState& as_of = view->pinned_as->as_of;
    const absl::StatusOr<bool> is_flushed = flush(as_of.descriptor.shard, as_of.index);
    if (is_flushed.ok() && !*is_flushed) continue;
    queued_.erase(queued);
    if (!is_flushed.ok()) {
      LogLoss(dir, is_flushed.status());
      continue;
    }
    ++saving_;
    const auto saved = std::make_shared<absl::Status>();
    sequence_.Run([&disk = env_.disk, view, dir, saved] { *saved = SaveView(disk, *view, dir); },
                  lifetime_.Guard([this, dir, saved] {
                    --saving_;
                    if (!saved->ok()) LogLoss(dir, *saved);
                  }));
  }
  return queued_.empty() && saving_ == 0;
}

void SavedViews::LogLoss(const std::string& dir, const absl::Status& why) {
  env_.logger.Warning("view_lost", {{"path", dir}, {"error", std::string(StdView(why.message()))}});
}

}  // namespace flotilla::node
