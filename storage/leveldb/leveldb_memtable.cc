// Directs all calls of LevelDB's MemTable to our Memtable (leveldb_overrides.h).
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/coding.h"
#include "storage/leveldb/leveldb_layouts.h"
#include "storage/leveldb/leveldb_status.h"
#include "storage/leveldb/memtable.h"

namespace flotilla::storage {

using MemTableStub = LevelDBMemtableLayout;

void MakeMemtable(MemTableStub* self, const void* comparator) asm(
    "__wrap__ZN7leveldb8MemTableC1ERKNS_21InternalKeyComparatorE");
void DestroyMemtable(MemTableStub* self) asm("__wrap__ZN7leveldb8MemTableD1Ev");
size_t MeasureMemtable(MemTableStub* self) asm(
    "__wrap__ZN7leveldb8MemTable22ApproximateMemoryUsageEv");
leveldb::Iterator* WalkMemtable(MemTableStub* self) asm(
    "__wrap__ZN7leveldb8MemTable11NewIteratorEv");
using AddVersion = void(MemTableStub* self, uint64_t sequence, uint32_t kind,
                        const leveldb::Slice& key, const leveldb::Slice& value);
AddVersion AddToMemtable asm("__wrap__ZN7leveldb8MemTable3AddEmNS_9ValueTypeERKNS_5SliceES4_");
using FindVersion = bool(MemTableStub* self, const LevelDBLookUpLayout& wanted, std::string* value,
                         leveldb::Status* status);
FindVersion FindInMemtable asm(
    "__wrap__ZN7leveldb8MemTable3GetERKNS_9LookupKeyEPNSt7__cxx1112basic_stringIcSt11char_traits"
    "IcESaIcEEEPNS_6StatusE");

namespace {

Memtable* MemtableOf(MemTableStub* self) { return static_cast<Memtable*>(self->replacement); }

}  // namespace

// All databases order their keys bytewise.
void MakeMemtable(MemTableStub* self, const void* /*comparator*/) {
  *self = {.replacement = new Memtable, .references = 0};
}

void DestroyMemtable(MemTableStub* self) { delete MemtableOf(self); }

size_t MeasureMemtable(MemTableStub* self) { return MemtableOf(self)->bytes(); }

leveldb::Iterator* WalkMemtable(MemTableStub* self) {
  return Memtable::Scope::NewIterator(*MemtableOf(self)).release();
}

void AddToMemtable(MemTableStub* self, uint64_t sequence, uint32_t kind, const leveldb::Slice& key,
                   const leveldb::Slice& value) {
  MemtableOf(self)->Add(sequence << 8 | kind, ToView(key), ToView(value));
}

// Returns whether the search ends here.
bool FindInMemtable(MemTableStub* self, const LevelDBLookUpLayout& wanted, std::string* value,
                    leveldb::Status* status) {
  const char* const trailer = wanted.end_of_trailer - kKeyTrailerBytes;
  const Memtable::Version* const version =
      MemtableOf(self)->Find({wanted.key, trailer}, LoadFixed64(trailer) >> 8);
  if (version == nullptr) return false;
  if (version->is_deletion()) {
    *status = leveldb::Status::NotFound({});
  } else {
    value->assign(version->value());
  }
  return true;
}

}  // namespace flotilla::storage
