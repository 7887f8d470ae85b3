#include "kv/commands/restore_page.h"

#include "base/field_codec.h"

namespace flotilla::kv {

void PutRestorePage(std::string& out, const RestorePage& page) {
  FieldWriter{out}(page);
  if (page.database != 0) FieldWriter{out}(page.database);
}

RestorePage TakeRestorePage(Decoder& in) {
  RestorePage page;
  FieldReader{in}(page);
  if (!in.done()) FieldReader{in}(page.database);
  if (page.database >= kDatabaseCount) in.Fail();
  return page;
}

}  // namespace flotilla::kv
