// A Listing turns the pages of a scan into steps of the model. The keys that a page passes over
// must have been absent.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LISTING_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LISTING_H_

#include <cstdint>
#include <string>
#include <vector>

#include "tests/simulation/store/callers/caller.h"

namespace flotilla::v1 {
class ScanRequest;
class ScanResponse;
}  // namespace flotilla::v1

namespace flotilla::simulation::store {

class Listing {
 public:
  Listing(const Caller& caller, const v1::ScanRequest& scan);

  const KeyRange& range() const { return range_; }
  // Takes the next page of a plain scan. `request` has been served.
  void AddPage(Request& request, const v1::ScanResponse& page, bool is_last);
  // Takes the next page of a snapshot, and returns what all its pages have shown.
  Step AddSnapshotPage(const v1::ScanResponse& page, bool is_last);

 private:
  SeenRows Take(const v1::ScanResponse& page, bool is_last);

  RunRecord& record_;
  const Moment begun_;
  const KeyRange range_;
  const bool has_values_;
  const uint32_t page_size_;
  std::vector<std::string> unlisted_;  // the next one last
  bool is_first_page_ = true;
  SeenRows snapshot_;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_CALLERS_LISTING_H_
