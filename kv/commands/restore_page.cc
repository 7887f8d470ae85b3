#include "kv/commands/restore_page.h"

namespace flotilla::kv {

void PutRestorePage(std::string& out, const RestorePage& page) {
  PutFixed8(out, static_cast<uint8_t>(page.step));
  PutFixed64(out, page.id);
  PutFixed16(out, page.arc.first.value);
  PutFixed16(out, page.arc.last.value);
  PutFixed64(out, page.source.value());
  PutFixed8(out, page.epoch);
  PutVarint(out, page.revision);
  PutVarint(out, page.fields.size());
  for (const RestorePage::Field& field : page.fields) {
    PutString(out, field.key);
    PutVarint(out, field.hash);
    PutString(out, field.name);
    PutString(out, field.row);
  }
  PutVarint(out, page.keys.size());
  for (const RestorePage::Key& key : page.keys) {
    PutString(out, key.key);
    PutString(out, key.value);
    PutVarint(out, key.version);
    PutVarint(out, key.created_version);
    PutVarint(out, key.expire_unix_ms);
    PutFixed8(out, key.is_hash ? 1 : 0);
  }
  PutVarint(out, page.sessions.size());
  for (const RestorePage::Session& session : page.sessions) {
    PutString(out, session.token);
    PutVarint(out, session.acknowledged_below);
    PutString(out, session.answers);
  }
}

RestorePage TakeRestorePage(Decoder& in) {
  const auto text = [&in] { return std::string(in.String()); };
  RestorePage page{.step = static_cast<RestorePage::Step>(in.Fixed8()),
                   .id = in.Fixed64(),
                   .arc = {{in.Fixed16()}, {in.Fixed16()}},
                   .source = ClusterId(in.Fixed64()),
                   .epoch = in.Fixed8(),
                   .revision = in.Varint()};
  if (page.step < RestorePage::Step::kCheck || page.step > RestorePage::Step::kCancel) in.Fail();
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    page.fields.push_back({text(), in.Varint(), text(), text()});
  }
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    page.keys.push_back({text(), text(), in.Varint(), in.Varint(), in.Varint(), in.Bool()});
  }
  for (uint64_t left = in.Varint(); in.ok() && left > 0; --left) {
    page.sessions.push_back({text(), in.Varint(), text()});
  }
  return page;
}

}  // namespace flotilla::kv
