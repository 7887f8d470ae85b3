# Added to the release's own CMake files: its larger libraries parse the common headers only once.
function(precompile_common_headers)
  foreach(folder IN ITEMS base raft storage sharding kv node server)
    if(TARGET flotilla_${folder})
      target_precompile_headers(flotilla_${folder} PRIVATE
        <algorithm> <chrono> <deque> <functional> <map> <memory> <optional> <set> <span> <string>
        <variant> <vector> <absl/functional/any_invocable.h> <absl/status/statusor.h>)
    endif()
  endforeach()
  target_precompile_headers(flotilla_server PRIVATE <grpcpp/grpcpp.h> <google/protobuf/message.h>)
endfunction()
cmake_language(DEFER CALL precompile_common_headers)
