flotilla_test(backup
  SOURCES
    catalog_test.cc
    point_test.cc
    session_merge_test.cc
  DEPS
    flotilla::backup
)
