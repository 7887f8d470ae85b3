# One function per kind of target. Sources are listed one by one: a file that nobody lists is
# found by tests/tidy.

include(GoogleTest)

# What clang needs before it can read the sources without building them (tests/suite/sources.py).
add_custom_target(flotilla_generated_headers)

# flotilla_library(<folder> [SOURCES <.cc>...] [PROGRAM_SOURCES <.cc>...] HEADERS <.h>...
#                  [DEPS <target>...] [PRIVATE_DEPS <target>...])
#
# The library of a folder: target flotilla_<folder>, alias flotilla::<folder>, included as
# "<folder>/header.h". DEPS are what its headers include, PRIVATE_DEPS what only its sources do.
# Only the programs need PROGRAM_SOURCES, so a build of the client alone leaves them out.
function(flotilla_library folder)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;PROGRAM_SOURCES;HEADERS;DEPS;PRIVATE_DEPS")
  _flotilla_check_arguments(flotilla_library)
  if(NOT FLOTILLA_CLIENT_ONLY)
    list(APPEND arg_SOURCES ${arg_PROGRAM_SOURCES})
  endif()

  set(target flotilla_${folder})
  if(arg_SOURCES)
    set(scope PUBLIC)
    add_library(${target} STATIC ${arg_SOURCES})
    target_link_libraries(${target} PRIVATE ${arg_PRIVATE_DEPS})
  else()
    set(scope INTERFACE)
    add_library(${target} INTERFACE)
  endif()
  # To another project, flotilla::client is the shared library (client/CMakeLists.txt).
  if(NOT (FLOTILLA_CLIENT_ONLY AND folder STREQUAL "client"))
    add_library(flotilla::${folder} ALIAS ${target})
  endif()
  target_sources(${target} ${scope}
    FILE_SET HEADERS BASE_DIRS ${PROJECT_SOURCE_DIR} FILES ${arg_HEADERS})
  target_link_libraries(${target} ${scope} ${arg_DEPS})
  _flotilla_speed_up(${target})
endfunction()

# flotilla_executable(<name> SOURCES <.cc>... [DEPS <target>...] [INSTALL])
#
# A program, build/<preset>/bin/<name>. With INSTALL it belongs to the package, and to the image
# (component "programs").
function(flotilla_executable name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "INSTALL" "" "SOURCES;DEPS")
  _flotilla_check_arguments(flotilla_executable)
  add_executable(${name} ${arg_SOURCES})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${arg_DEPS})
  _flotilla_speed_up(${name})
  if(arg_INSTALL)
    install(TARGETS ${name} RUNTIME COMPONENT programs)
  endif()
endfunction()

# flotilla_test(<folder> SOURCES <.cc>... [DEPS <target>...] [LABEL unit|grpc|simulation])
#
# All tests of a folder in one binary, <folder>_test, with the shared main. Each TEST is a ctest
# case <folder>/Suite.Name with the label (default: unit).
function(flotilla_test folder)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "LABEL" "SOURCES;DEPS")
  _flotilla_check_arguments(flotilla_test)
  if(NOT arg_LABEL)
    set(arg_LABEL unit)
  endif()
  add_executable(${folder}_test ${arg_SOURCES})
  target_link_libraries(${folder}_test PRIVATE ${arg_DEPS} flotilla::test_main)
  flotilla_compile_as_test(${folder}_test)
  # Builds what `ctest -L <label>` runs.
  if(NOT TARGET flotilla_${arg_LABEL}_tests)
    add_custom_target(flotilla_${arg_LABEL}_tests)
  endif()
  add_dependencies(flotilla_${arg_LABEL}_tests ${folder}_test)
  set_property(GLOBAL APPEND_STRING PROPERTY FLOTILLA_TEST_BINARIES
    "${arg_LABEL} ${CMAKE_CURRENT_BINARY_DIR}/${folder}_test\n")
  gtest_discover_tests(${folder}_test
    TEST_PREFIX ${folder}/
    DISCOVERY_MODE PRE_TEST
    WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}
    PROPERTIES LABELS ${arg_LABEL})
endfunction()

# flotilla_compile_as_test(<target>)
#
# A test says what happens; the work is done in libraries. Half of all sources are tests, so they
# are not optimised, share one precompiled header, and go to clang, which needs half of GCC's time.
function(flotilla_compile_as_test target)
  _flotilla_speed_up(${target} <gmock/gmock.h>)
  target_compile_options(${target} PRIVATE -O0 -pthread)
  if(FLOTILLA_SANITIZE MATCHES undefined)
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)
  endif()
  if(NOT FLOTILLA_UNITY)
    return()
  endif()
  # The sanitizers of the two compilers do not mix.
  find_program(FLOTILLA_TEST_COMPILER clang++-16)
  if(FLOTILLA_TEST_COMPILER AND FLOTILLA_CCACHE AND CMAKE_CXX_COMPILER_ID STREQUAL GNU
     AND NOT FLOTILLA_SANITIZE)
    # GCC has sized deallocation by default, and the layout of a type in Abseil depends on it.
    set_property(TARGET ${target} APPEND PROPERTY CXX_COMPILER_LAUNCHER
      "--clang=${FLOTILLA_TEST_COMPILER} -fpch-instantiate-templates -fsized-deallocation")
  endif()
  if(target STREQUAL "support_test")
    _flotilla_precompile(${target} <gmock/gmock.h> <absl/container/flat_hash_map.h>
      <absl/strings/str_cat.h> <filesystem> <thread>)
  else()
    target_precompile_headers(${target} REUSE_FROM support_test)
  endif()
endfunction()

# flotilla_optimize_less(<level> <target>...)
#
# For code whose speed matters little. GCC compiles -O1 in two thirds of the time of -O2, and -Og
# in half of it, which is less than -O0 takes. The linker keeps the first copy of each template, so
# such a target should come after the others.
function(flotilla_optimize_less level)
  foreach(target IN LISTS ARGN)
    target_compile_options(${target} PRIVATE
      $<$<CONFIG:RelWithDebInfo,Release>:${level}> $<$<CONFIG:Sanitize>:-O0>)
  endforeach()
endfunction()

# flotilla_proto(<name> [MESSAGES <path>...] [SERVICES <path>...] [DEPS <target>...]
#                [IMPORT_ROOT <folder>])
#
# The code of some .proto files, with gRPC's stubs for the SERVICES: target flotilla_proto_<name>,
# alias flotilla::proto_<name>. Paths are relative to IMPORT_ROOT (default: proto/) and the headers
# are included by the same path: "flotilla/v1/kv.pb.h". DEPS are the flotilla::proto_* targets whose
# files these import.
function(flotilla_proto name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "IMPORT_ROOT" "MESSAGES;SERVICES;DEPS")
  _flotilla_check_arguments(flotilla_proto)
  if(NOT arg_IMPORT_ROOT)
    set(arg_IMPORT_ROOT ${PROJECT_SOURCE_DIR}/proto)
  endif()
  set(generated_root ${PROJECT_BINARY_DIR}/generated)

  # All files are one unit, in every build: reflection finds a file by its name only, and the linker
  # would drop an object that nothing refers to. This header has a field that is named "schemas".
  set(unit "#include <google/protobuf/generated_message_reflection.h>\n")
  set(generated "")
  foreach(proto IN LISTS arg_MESSAGES arg_SERVICES)
    set(suffixes .pb.cc .pb.h)
    set(grpc_flags "")
    if(proto IN_LIST arg_SERVICES)
      list(PREPEND suffixes .grpc.pb.cc .grpc.pb.h)  # in the order of protoc's dependency file
      set(grpc_flags --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>
                     --grpc_out=${generated_root})
    endif()
    string(REGEX REPLACE "\\.proto$" "" stem ${proto})
    cmake_path(GET stem PARENT_PATH folder)
    file(MAKE_DIRECTORY ${generated_root}/${folder})
    list(TRANSFORM suffixes PREPEND ${generated_root}/${stem} OUTPUT_VARIABLE outputs)
    add_custom_command(
      OUTPUT ${outputs}
      COMMAND protobuf::protoc
              --proto_path=${arg_IMPORT_ROOT} --proto_path=${PROJECT_SOURCE_DIR}/proto
              --cpp_out=${generated_root} ${grpc_flags}
              --dependency_out=${generated_root}/${stem}.d ${proto}
      DEPENDS ${arg_IMPORT_ROOT}/${proto}
      DEPFILE ${generated_root}/${stem}.d
      COMMENT "Generating ${proto}"
      VERBATIM)
    list(APPEND generated ${outputs})

    # protoc uses these two local names in each file.
    string(MAKE_C_IDENTIFIER ${stem} id)
    foreach(local IN ITEMS schemas file_default_instances)
      string(APPEND unit "#undef ${local}\n#define ${local} ${local}_${id}\n")
    endforeach()
    list(FILTER suffixes INCLUDE REGEX "cc$")
    foreach(suffix IN LISTS suffixes)
      string(APPEND unit "#include \"${stem}${suffix}\"\n")
    endforeach()
  endforeach()

  set(target flotilla_proto_${name})
  add_custom_target(${target}_generated DEPENDS ${generated})
  add_dependencies(flotilla_generated_headers ${target}_generated)

  file(CONFIGURE OUTPUT ${generated_root}/${target}.cc CONTENT "${unit}")
  set_source_files_properties(${generated} PROPERTIES HEADER_FILE_ONLY ON)
  add_library(${target} STATIC ${generated_root}/${target}.cc ${generated})
  add_library(flotilla::proto_${name} ALIAS ${target})
  target_include_directories(${target} SYSTEM PUBLIC $<BUILD_INTERFACE:${generated_root}>)
  # Not our code: no warnings, and no checks of its arithmetic.
  target_compile_options(${target} PRIVATE -w)
  flotilla_optimize_less(-O1 ${target})
  if(FLOTILLA_SANITIZE MATCHES undefined)
    target_compile_options(${target} PRIVATE -fno-sanitize=undefined)
  endif()
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf ${arg_DEPS})
  if(arg_SERVICES)
    target_link_libraries(${target} PUBLIC gRPC::grpc++)
  endif()
endfunction()

# Most of a source's time goes into parsing the same headers and instantiating the same templates.
# A unity build does that once for a group of sources. Without it, a large target at least
# precompiles the libraries' headers, and those named here.
function(_flotilla_speed_up target)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "\\.cc$")
  list(LENGTH sources count)
  if(FLOTILLA_UNITY AND count GREATER 1)
    # Groups of equal size, so that no group pays for the headers on behalf of a few sources.
    math(EXPR groups "(${count} + ${FLOTILLA_UNITY_GROUP_MAX} - 1) / ${FLOTILLA_UNITY_GROUP_MAX}")
    math(EXPR size "(${count} + ${groups} - 1) / ${groups}")
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE ${size})
  elseif(count GREATER 8)
    _flotilla_precompile(${target} ${ARGN})
  endif()
endfunction()

function(_flotilla_precompile target)
  target_precompile_headers(${target} PRIVATE
    <algorithm> <chrono> <deque> <functional> <map> <memory> <optional> <set> <span> <sstream>
    <string> <variant> <vector> <absl/functional/any_invocable.h> <absl/status/statusor.h> ${ARGN})
  get_target_property(libraries ${target} LINK_LIBRARIES)
  if(gRPC::grpc++ IN_LIST libraries)
    target_precompile_headers(${target} PRIVATE <grpcpp/grpcpp.h> <google/protobuf/message.h>)
  endif()
  if(nlohmann_json::nlohmann_json IN_LIST libraries)
    target_precompile_headers(${target} PRIVATE <nlohmann/json.hpp>)
  endif()
endfunction()

# A misspelt keyword would otherwise be taken for nothing.
macro(_flotilla_check_arguments function)
  if(arg_UNPARSED_ARGUMENTS OR arg_KEYWORDS_MISSING_VALUES)
    message(FATAL_ERROR "${function}: unexpected ${arg_UNPARSED_ARGUMENTS} "
                        "${arg_KEYWORDS_MISSING_VALUES}")
  endif()
endmacro()
