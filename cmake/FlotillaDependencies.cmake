# The libraries the tree is built on. All are packages of Debian 12 (scripts/packages).
#
# Targets to name in DEPS: absl::status absl::statusor absl::strings ..., leveldb_static,
# isal, csv, protobuf::libprotobuf, gRPC::grpc++, CLI11::CLI11, yaml-cpp,
# nlohmann_json::nlohmann_json, PkgConfig::HTTPLIB, PkgConfig::TCMALLOC, benchmark::benchmark,
# GTest::gmock, OpenSSL::SSL, argon2.

find_package(Threads REQUIRED)
find_package(absl REQUIRED CONFIG)
find_package(Protobuf REQUIRED)
find_package(gRPC REQUIRED CONFIG)
find_package(OpenSSL 3 REQUIRED)
find_library(FLOTILLA_ISAL isal REQUIRED)
if(FLOTILLA_CLIENT_ONLY)
  return()
endif()

if(NOT gRPC_VERSION MATCHES "^1\\.51\\.")
  message(WARNING "Found gRPC ${gRPC_VERSION}, but the server replaces a private function that has "
    "been checked only for 1.51. See server/network/rpc/stream_window.h, and run server_grpc_test.")
endif()

find_library(FLOTILLA_CSV csv REQUIRED)
find_library(FLOTILLA_ARGON2 argon2 REQUIRED)
find_package(CLI11 REQUIRED CONFIG)
find_package(yaml-cpp REQUIRED CONFIG)
find_package(nlohmann_json REQUIRED CONFIG)

# LevelDB is linked statically, because storage/CMakeLists.txt redirects some of its internal calls.
# Debian's CMake package, which checks the version, describes only the shared library.
find_package(leveldb REQUIRED CONFIG)
if(NOT leveldb_VERSION VERSION_EQUAL 1.23)
  message(FATAL_ERROR "Found LevelDB ${leveldb_VERSION}, but Flotilla relies on private functions "
    "and layouts that have been checked only for 1.23. Install that version, or see "
    "docs/supply-chain.md for what to check in another.")
endif()
find_library(FLOTILLA_LEVELDB libleveldb.a REQUIRED)
find_library(FLOTILLA_SNAPPY snappy REQUIRED)
add_library(leveldb_static STATIC IMPORTED)
set_target_properties(leveldb_static PROPERTIES
  IMPORTED_LOCATION ${FLOTILLA_LEVELDB}
  INTERFACE_LINK_LIBRARIES "snappy;Threads::Threads")

# These come without a CMake package.
find_package(PkgConfig REQUIRED)
pkg_check_modules(TCMALLOC REQUIRED IMPORTED_TARGET libtcmalloc_minimal)
pkg_check_modules(LUA REQUIRED lua5.1)
find_library(FLOTILLA_LUA_BITOP lua5.1-bitop REQUIRED)
# Static, because server/core/lua/CMakeLists.txt redirects some of their calls.
find_library(FLOTILLA_LUA liblua5.1.a REQUIRED)
find_library(FLOTILLA_LUA_CJSON liblua5.1-cjson.a REQUIRED)

# The programs build without these. Then the tests and the microbenchmarks are left out.
find_package(GTest CONFIG QUIET)
find_package(benchmark CONFIG QUIET)
pkg_check_modules(HTTPLIB QUIET IMPORTED_TARGET cpp-httplib)
if(NOT (GTest_FOUND AND HTTPLIB_FOUND))
  message(STATUS "GoogleTest or cpp-httplib was not found: the tests are left out")
endif()
