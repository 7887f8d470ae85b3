# The linker keeps the first copy of each template and inline function. Tests are not optimised, so
# the libraries' copies must come first; scenarios then run in 60 % of the time. Only mold accepts
# libraries in front of the objects that need them.
if(FLOTILLA_MOLD)
  string(REPLACE "<OBJECTS>" "" CMAKE_CXX_LINK_EXECUTABLE "${CMAKE_CXX_LINK_EXECUTABLE}")
  string(APPEND CMAKE_CXX_LINK_EXECUTABLE " <OBJECTS>")
endif()

# What every test binary links: its main, and the way to files of the source tree.
# The definition is set on one file only, so that the tests' other objects are the same in every
# work tree and the compiler cache can share them.
add_library(flotilla_test_main STATIC
  support/event_counter.h
  support/fixed_names.h
  support/golden_file.cc
  support/golden_file.h
  support/memory_state.h
  support/slot_halves.h
  support/source_path.cc
  support/source_path.h
  support/test_main.cc)
add_library(flotilla::test_main ALIAS flotilla_test_main)
set_source_files_properties(support/source_path.cc PROPERTIES
  COMPILE_DEFINITIONS FLOTILLA_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
target_include_directories(flotilla_test_main PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(flotilla_test_main PUBLIC GTest::gmock GTest::gtest)
flotilla_optimize_less(-Og flotilla_test_main)
flotilla_test(support SOURCES support/test_main_test.cc)

# An ordered map that stands in for LevelDB, and behaves as badly.
flotilla_library(map_engine
  SOURCES support/map_engine.cc support/map_rows.cc support/map_state_store.cc
  HEADERS support/map_engine.h support/map_rows.h support/map_state_store.h
  DEPS flotilla::storage)

flotilla_library(tiny_leveldb
  SOURCES support/tiny_leveldb.cc
  HEADERS support/tiny_leveldb.h
  DEPS flotilla::storage)
string(CONCAT make_versions
  _ZN7leveldb10VersionSetC1ERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE
  PKNS_7OptionsEPNS_10TableCacheEPKNS_21InternalKeyComparatorE)
flotilla_redirect(flotilla_tiny_leveldb ${make_versions})

set(flotilla_test_folders
  support base raft storage sharding kv backup proto node server client cli bench chaos/programs
  fuzz simulation integration upgrade)
foreach(folder IN LISTS flotilla_test_folders)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()

# tests/suite plans its jobs from this list before anything is built.
get_property(test_binaries GLOBAL PROPERTY FLOTILLA_TEST_BINARIES)
file(WRITE ${PROJECT_BINARY_DIR}/test_binaries.txt "${test_binaries}")
