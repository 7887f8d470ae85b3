#include "server/network/rpc/stream_window.h"

#include <dlfcn.h>

#include "base/check.h"

// grpc_core::chttp2::StreamFlowControl::DesiredAnnounceSize() const, which has no public header.
#define FLOTILLA_WINDOW_UPDATE_SYMBOL \
  "_ZNK9grpc_core6chttp217StreamFlowControl19DesiredAnnounceSizeEv"

namespace flotilla::server {
namespace {

constexpr int64_t kWindowStepBytes = 64 << 10;

thread_local uint64_t small_window_updates = 0;

}  // namespace

// A member function takes its object as the first argument.
using WindowUpdateSize = int64_t(const void* stream);
WindowUpdateSize WidenedWindowUpdate asm(FLOTILLA_WINDOW_UPDATE_SYMBOL);

int64_t WidenedWindowUpdate(const void* stream) {
  static auto* const kOfGrpc =
      reinterpret_cast<WindowUpdateSize*>(::dlsym(RTLD_NEXT, FLOTILLA_WINDOW_UPDATE_SYMBOL));
  FLOTILLA_CHECK(kOfGrpc != nullptr);
  const int64_t due = kOfGrpc(stream);
  if (due == 0 || due >= kWindowStepBytes) return due;
  ++small_window_updates;
  return due + kWindowStepBytes;
}

uint64_t SmallWindowUpdates() { return small_window_updates; }

}  // namespace flotilla::server
