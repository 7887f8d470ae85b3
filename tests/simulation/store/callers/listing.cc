#include "tests/simulation/store/callers/listing.h"

#include <algorithm>
#include <memory>

#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation::store {

Listing::Listing(const Caller& caller, const v1::ScanRequest& scan)
    : record_(caller.context.run.record),
      begun_(caller.context.Now()),
      range_{scan.start_key(), scan.end_key()},
      has_values_(!scan.keys_only()),
      page_size_(scan.page_size()),
      unlisted_(caller.KeysIn(range_)) {
  std::erase_if(unlisted_, [&scan](const std::string& key) {
    return scan.has_slots() && sharding::SlotOf(key).value != scan.slots().first_slot();
  });
  if (!scan.reverse()) std::ranges::reverse(unlisted_);
}

SeenRows Listing::Take(const v1::ScanResponse& page, bool is_last) {
  SeenRows rows;
  int next = 0;
  for (; !unlisted_.empty() && (is_last || next < page.rows_size()); unlisted_.pop_back()) {
    const bool is_listed = next < page.rows_size() && page.rows(next).key() == unlisted_.back();
    rows[unlisted_.back()] =
        std::make_shared<v1::KeyValue>(is_listed ? page.rows(next++) : v1::KeyValue());
  }
  if (next < page.rows_size() || (page_size_ != 0 && std::cmp_greater(next, page_size_))) {
    record_.Fail("impossible answer: a page is too long, out of order or outside its range: " +
                 page.ShortDebugString());
  }
  return rows;
}

void Listing::AddPage(Request& request, const v1::ScanResponse& page, bool is_last) {
  const std::vector<std::string> ahead = unlisted_;
  SeenRows rows = Take(page, is_last);
  // An earlier page may have passed over the keys before this one's first row.
  for (auto key = ahead.rbegin(); !is_first_page_ && key != ahead.rend() && rows.contains(*key) &&
                                  rows.at(*key)->key().empty();
       ++key) {
    request.Add(SeeRows({{*key, rows.extract(*key).mapped()}})).context.sent = begun_;
  }
  is_first_page_ = false;
  AddForEachSlot(request, rows, has_values_);
}

Step Listing::AddSnapshotPage(const v1::ScanResponse& page, bool is_last) {
  snapshot_.merge(Take(page, is_last));
  return SeeRows(snapshot_, has_values_);
}

}  // namespace flotilla::simulation::store
