# The toolchain of the presets that need clang: the version that CI uses, or else the system's.
find_program(CMAKE_CXX_COMPILER NAMES clang++-16 clang++ REQUIRED)
