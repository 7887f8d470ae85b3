// Whom the client believes, for how long, and when it asks somebody else.
//
// A shard's version is a fact: it only grows, so a newer one replaces what was known, whoever tells
// it. All else that nodes say of shards is advice, which may be long out of date: that one leads,
// or that nothing is new. A node that is cut off knows least of all that it is, and others like it
// agree with it. So advice saves time, and never decides where a call ends up:
//
//   try       1st  2nd | 3rd   4th  5th   6th ...
//   asked     advised  | ring  adv. ring  adv.
//
// The ring is all nodes that are known, the endpoints given at the start among them, each in its
// turn. A try that was in vain, whatever it was told, brings the search a step further. Hence, of n
// nodes that can be reached, each is asked within 2n + 1 tries, and one that can help is found
// whatever the others say. A call that has no time for so many leaves its search to the next one.
//
// The questions for the shard map are a search of their own, in which each counts as vain. It
// begins again when somebody has seen a newer version of a shard: of such news there is an end.
//
// Costs nothing as long as calls are answered.
#ifndef FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_
#define FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_

#include <cstddef>
#include <cstdint>

namespace flotilla::client {

class NodeSearch {
 public:
  void InVain() { ++vain_; }
  // After a first try in vain: from where another call had to stop.
  void GoOnWith(const NodeSearch& ended) {
    vain_ = ended.vain_;
    next_ = ended.next_;
  }
  // There is advice that is better than what was followed so far.
  void BeginAgain() { vain_ = 0; }
  bool has_begun() const { return vain_ > 0; }
  bool follows_advice() const { return vain_ < 2 || was_in_ring_; }
  void Advised() { was_in_ring_ = false; }

  // The first node of the ring, from where the search was last on, that `may_be_asked`; `count` if
  // there is none.
  template <typename MayBeAsked>
  size_t NextInRing(size_t count, MayBeAsked may_be_asked) {
    for (size_t i = 0; i < count; ++i) {
      const size_t index = (next_ + i) % count;
      if (!may_be_asked(index)) continue;
      next_ = index + 1;
      was_in_ring_ = true;
      return index;
    }
    return count;
  }

 private:
  uint32_t vain_ = 0;  // tries in a row
  size_t next_ = 0;
  bool was_in_ring_ = false;  // the latest try
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_NODE_SEARCH_H_
