cmake_minimum_required(VERSION 3.25)
project(Flotilla VERSION 0.5.0 DESCRIPTION "A distributed, strongly consistent key-value store"
        LANGUAGES CXX)

# Another project takes this tree by FetchContent or add_subdirectory for its client library.
if(PROJECT_IS_TOP_LEVEL)
  set(FLOTILLA_CLIENT_ONLY OFF)
else()
  set(FLOTILLA_CLIENT_ONLY ON)
endif()

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(FlotillaOptions)
include(FlotillaDependencies)
include(FlotillaTargets)

# In the order of the arrows: a folder may depend only on folders before it (docs/architecture.md).
if(FLOTILLA_CLIENT_ONLY)
  set(flotilla_folders base sharding proto health client)
else()
  enable_testing()
  set(flotilla_folders base raft storage sharding kv backup proto node health server client cli
      bench chaos/programs packaging)
  if(GTest_FOUND AND HTTPLIB_FOUND)
    list(APPEND flotilla_folders tests)
  endif()
endif()
foreach(folder IN LISTS flotilla_folders)
  add_subdirectory(${folder})
endforeach()
