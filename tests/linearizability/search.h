// The search for one key's order. Internal to the checker.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "tests/linearizability/checker.h"

namespace fastpath::linearizability {

// Texts as small integers, so that states compare and hash at once.
class Interner {
 public:
  static constexpr int kAbsent = 0;
  int Of(const MaybeText& text);
  // Returns the state after adding `delta`; -1 if the text is not a number or the sum overflows.
  int Sum(int state, int64_t delta);
  std::string Name(int state) const;

 private:
  absl::flat_hash_map<std::string, int> ids_;
  std::vector<std::string> texts_{""};
};

// Searches the orders of one key's operations depth-first. An operation is "certain" if its outcome
// is known. Unknown operations stay concurrent with all later ones, so three rules prune the
// search:
// - Do not leave a state that a certain operation still has to see, unless a remaining operation
//   can restore it.
// - Among equal unknown operations, try only the earliest. They are interchangeable.
// - Place an unknown operation only if the next operation needs it. An order stays valid when a
//   superfluous one is removed.
class Search {
 public:
  // `history` outlives the search; `indices` are the key's operations.
  Search(const std::vector<Operation>& history, const std::vector<size_t>& indices,
         uint64_t steps_limit);
  Verdict Run();
  uint64_t steps() const { return steps_; }
  std::string Explanation() const;  // After kIllegal or kUndecided.

 private:
  static constexpr int kNothing = -1;

  struct Op {
    const Operation* source = nullptr;
    int value = 0;   // Interned: put, cas.
    int expect = 0;  // cas
    int result = 0;  // get's text, incr's new value.
    bool unknown = false;
    int sees = kNothing;   // The only state in which it can happen, if known in advance.
    int makes = kNothing;  // The only new state that it can lead to, if known in advance.
    uint64_t mark_low = 0, mark_high = 0;  // Its share of a configuration's hash.
  };
  // A call or a return of a certain operation, in a list in order of time.
  struct Event {
    int op = -1;
    bool is_call = false;
    int previous = -1, next = -1;
    int matching_return = -1;  // Calls only.
  };
  // Unknown operations that differ in nothing but their call.
  struct Group {
    std::vector<std::pair<int, int>> members;  // (position of the call, op), ascending.
    size_t used = 0;
  };
  // A placed operation, with the data needed to backtrack.
  struct Placed {
    int event = -1;  // The call event, for a certain operation.
    int group = -1;  // The group, for an unknown operation.
    int state_before = 0;
    int prior_before = -1;
  };

  void AddOps(const std::vector<size_t>& indices);
  void SetBounds(Op& op);  // `sees` and `makes`.
  void BuildEvents();
  int Apply(const Op& op, int state);  // -1: cannot happen in this state.
  bool StrandsAnObserver(const Op& op, int after) const;
  void Count(const Op& op, int by);
  int Try(int op);  // The state after it, or -1 if it leads nowhere new.
  bool Advance(int from_event, int from_group);
  void Place(Placed placed, int op, int state_after);
  Placed TakeBack();
  void Lift(int event);
  void Unlift(int event);
  int FirstReturn() const;
  void NoteDepth();

  const std::vector<Operation>& history_;
  const uint64_t steps_limit_;
  Interner interner_;
  std::vector<Op> ops_;
  std::vector<Event> events_;  // [0] heads the list; its position is the order of time.
  std::vector<Group> groups_;
  std::vector<Placed> stack_;
  absl::flat_hash_set<std::pair<uint64_t, uint64_t>> seen_;

  std::vector<int> observers_left_;  // For each state, the unplaced operations that see it.
  std::vector<int> makers_left_;     // For each state, the unplaced operations that produce it.
  bool any_sum_ = false;             // An unknown increment may make any number.

  int state_ = Interner::kAbsent;
  int prior_ = -1;  // The state before the last operation if that is unknown; otherwise -1.
  uint64_t hash_low_ = 0, hash_high_ = 0;
  size_t certain_left_ = 0, certain_total_ = 0;
  uint64_t steps_ = 0;

  size_t fewest_left_ = SIZE_MAX;  // The furthest point reached, for the explanation.
  int stuck_op_ = -1;
  int stuck_state_ = 0;
};

}  // namespace fastpath::linearizability
