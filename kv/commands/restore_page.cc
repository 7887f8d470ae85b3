#include "kv/commands/restore_page.h"

#include "base/field_codec.h"

namespace flotilla::kv {

void PutRestorePage(std::string& out, const RestorePage& page) { FieldWriter{out}(page); }

RestorePage TakeRestorePage(Decoder& in) {
  RestorePage page;
  FieldReader{in}(page);
  return page;
}

}  // namespace flotilla::kv
