# A project of somebody else: it takes Flotilla as an installed package, or from a git URL. It is in
# C++17 and has no gRPC, protobuf or Abseil headers in sight.
cmake_minimum_required(VERSION 3.16)
project(Consumer LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 17)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
add_compile_options(-Wall -Wextra -Werror)

if(FLOTILLA_URL)
  include(FetchContent)
  FetchContent_Declare(Flotilla GIT_REPOSITORY ${FLOTILLA_URL} GIT_TAG main)
  FetchContent_MakeAvailable(Flotilla)
else()
  find_package(Flotilla 0.1 REQUIRED)
endif()

add_executable(quickstart ${QUICKSTART})
target_link_libraries(quickstart PRIVATE flotilla::client)

add_executable(inventory_test inventory_test.cc)
target_link_libraries(inventory_test PRIVATE flotilla::testing)

enable_testing()
add_test(NAME inventory COMMAND inventory_test)
