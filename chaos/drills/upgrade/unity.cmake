# Added to a release's own CMake files. It compiles each library in unity groups, at -O0.

# Releases 0.1.0 and 0.2.0 use some file-local names twice in a library, or also in a header. In one
# group such functions could become overloads of each other without an error. The sources of each
# list below have no such name in common, and neither have those that are in no list.
set(apart_1 applier_reads cluster_admin_nodes cluster_status connection_commands directory_reporter
    forgetful_tree grpc_endpoint grpc_status guarded_pages json_reply key_commands leader_membership
    log_write_job memory_trimmer metrics_page node_requests operation_record pending_writes
    plan_progress read_codec replica_reopen reporter server_error shard_map_codec shard_order
    slot_ring survey well_formed wire_cluster_codec)
set(apart_2 backup_service cluster_admin_replicas command_codec key_call keyspace_commands
    replica_requests)
set(apart_3 listing_commands string_commands)
set(apart_4 hash_commands server_commands)
set(apart_5 transaction_commands)

if(PROJECT_VERSION VERSION_LESS 0.4)
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
endif()

function(group_sources target)
  get_target_property(sources ${target} SOURCES)
  get_target_property(folder ${target} SOURCE_DIR)
  list(FILTER sources INCLUDE REGEX "\\.cc$")
  set(count 0)
  foreach(source IN LISTS sources)
    cmake_path(GET source STEM name)
    math(EXPR group "${count} / 25")
    foreach(apart IN ITEMS apart_1 apart_2 apart_3 apart_4 apart_5)
      if(name IN_LIST ${apart})
        set(group ${apart})
      endif()
    endforeach()
    if(NOT group MATCHES apart)
      math(EXPR count "${count} + 1")
    endif()
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder})
    set_source_files_properties(${source} TARGET_DIRECTORY ${target}
                                PROPERTIES UNITY_GROUP group_${group})
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
endfunction()

# Later releases have groups of their own, and half of their time goes into the libraries' headers.
function(share_headers target)
  if(NOT TARGET shared_headers)
    file(CONFIGURE OUTPUT shared_headers.cc CONTENT "")
    add_library(shared_headers STATIC ${CMAKE_BINARY_DIR}/shared_headers.cc)
    target_precompile_headers(shared_headers PRIVATE
      <chrono> <deque> <functional> <map> <optional> <set> <span> <sstream> <variant>
      <absl/container/btree_map.h> <absl/container/flat_hash_map.h>
      <absl/functional/any_invocable.h> <absl/status/statusor.h> <absl/strings/str_format.h>
      <google/protobuf/message.h> <grpcpp/grpcpp.h> <grpcpp/impl/codegen/proto_utils.h>)
  endif()
  # The header is valid only for the default visibility.
  get_target_property(visibility ${target} CXX_VISIBILITY_PRESET)
  if(NOT visibility)
    target_precompile_headers(${target} REUSE_FROM shared_headers)
  endif()
  # The release's own launcher would take the header of another checkout from the cache.
  if(FLOTILLA_CCACHE)
    set(launcher ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../../../cmake/cached-compile)
    set_target_properties(shared_headers ${target} PROPERTIES
      CXX_COMPILER_LAUNCHER "${launcher};${PROJECT_SOURCE_DIR};${FLOTILLA_CCACHE}")
  endif()
endfunction()

function(group_libraries)
  foreach(folder IN ITEMS base raft storage sharding kv proto node server client)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    foreach(target IN LISTS targets)
      get_target_property(type ${target} TYPE)
      if(NOT type STREQUAL STATIC_LIBRARY)
        continue()
      elseif(PROJECT_VERSION VERSION_GREATER_EQUAL 0.4)
        share_headers(${target})
      elseif(folder STREQUAL proto)
        # All sources that protoc generates have the same local names. The release asks for -O1.
        target_compile_options(${target} PRIVATE -O0)
      else()
        group_sources(${target})
      endif()
    endforeach()
  endforeach()
endfunction()
cmake_language(DEFER CALL group_libraries)
