// A short form of the batch that most tests of engines write.

#ifndef FLOTILLA_TESTS_STORAGE_SHORTHAND_H_
#define FLOTILLA_TESTS_STORAGE_SHORTHAND_H_

#include <string>
#include <utility>

#include "storage/engine.h"

namespace flotilla::storage {

inline WriteBatch Put(std::string key, std::string value) {
  WriteBatch batch;
  batch.Put(std::move(key), std::move(value));
  return batch;
}

}  // namespace flotilla::storage

#endif  // FLOTILLA_TESTS_STORAGE_SHORTHAND_H_
