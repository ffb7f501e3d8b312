// An exhaustive model of transactions that end with a Commit (partition/txn/DESIGN.md "Committing
// last"). It has two items, which a split puts into two groups, and a token's home. A caller tries
// one session twice, and another sends the same token. Messages come late or twice, any condition
// may fail, any waiting step may give way, and leaders fail. Each rule is also left out once, and
// the search must then find a violation.
//
// The transaction may only check its second item. Attempts then share that lock, and a stranger
// writes the item at any time: a single write, a merge, or a group that commits last.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <string_view>

#include "absl/container/flat_hash_set.h"

namespace fastpath::partition {
namespace {

enum class Broken {
  kNothing,
  kFreshIds,
  kPendingWhileTheJobLives,
  kNoAbortAfterTheProposal,
  kOnlyServingLeadersAnswer,
  kLoggedCancellations,
  kAskingAboutTheSession,
  kResolvingEarlierAttempts,
  kWritersWaitForAllHolders,
  kARowForEachHolder,
};

// An id, or an answer: the id of the transaction that was committed.
using Id = int8_t;
constexpr Id kNoId = -1;
constexpr Id kCancelled = -2;
constexpr Id kWithoutLocks = 7;  // Committed in one entry, or by two phases.
constexpr size_t kAttempts = 2;

struct Item {
  Id token = kNoId;
  std::array<Id, 2> answers = {kNoId, kNoId};  // By session.
  uint8_t writes = 0;                          // Or committed checks.
  uint8_t revoked = 0;                         // Claims up to this one.
  uint8_t prepared = 0;                        // A bit for each id, like the next three.
  uint8_t locks = 0;
  uint8_t outdated = 0;  // The stranger has written since the Prepare.
  uint8_t records = 0;
};
struct Home {
  std::array<Id, 2> answers = {kNoId, kNoId};
  uint8_t claims = 0;
  uint8_t claim = 0;
  uint8_t place = 0;
  uint8_t voided = 0;
  bool taken = false;  // By a transaction of two phases.
};
struct Try {
  enum Stage : uint8_t { kUnsent, kAtHome, kRevoking, kForwarded, kEnded } stage = kUnsent;
  uint8_t claim = 0;  // Its own if it is forwarded, else the one that it revokes.
  uint8_t place = 0;
};
struct Attempt {
  enum Stage : uint8_t { kUnused, kPreparing, kQueued, kProposed, kAborting, kDone } stage{};
  uint8_t by = 0;  // The try.
  bool possible = true;
  bool deposed = false;
  bool prepare_under_way = false;
};
struct Universe {
  std::array<Item, 2> items;
  Home home;
  std::array<Try, 3> tries;
  std::array<Attempt, kAttempts> attempts;
  std::array<bool, 2> told_cancelled{};
  std::array<bool, 2> committed{};
  bool told_too_early = false;
  bool committed_outdated = false;
  bool split = false;
  uint8_t failovers = 0;
};

int SessionOf(int try_number) { return try_number == 2 ? 1 : 0; }

std::string_view ViolationIn(const Universe& world) {
  if (world.committed_outdated) return "committed on an outdated check";
  for (const int i : {0, 1}) {
    const Item& item = world.items[i];
    const Item& other = world.items[1 - i];
    const bool follows = (item.records & other.locks) != 0;
    if (item.writes > 1) return "written twice";
    if (item.writes > other.writes && !follows) return "torn";
    if (world.told_cancelled[i] && world.committed[i]) return "cancelled, and committed";
  }
  return world.told_too_early ? "answered before its writes" : "";
}

class Search {
 public:
  struct Size {
    bool token = true;
    int tries = 2;  // The third is the other caller's.
    int failovers = 2;
    bool checks = false;
  };
  Search(Size size, Broken broken) : size_(size), broken_(broken) {}

  // The first violation; empty if there is none.
  std::string_view Run() {
    Reach({});
    for (; !open_.empty() && violation_.empty(); open_.pop_front()) Expand(Universe(open_.front()));
    return violation_;
  }
  size_t states() const { return seen_.size(); }

 private:
  void Reach(const Universe& world) {
    if (!seen_.insert(std::bit_cast<std::array<char, sizeof(Universe)>>(world)).second) return;
    if (violation_.empty()) violation_ = ViolationIn(world);
    open_.push_back(world);
  }
  template <typename Step>
  void Take(Universe world, const Step& step) {
    step(world);
    Reach(world);
  }

  void Expand(const Universe& now) {
    for (int t = 0; t < size_.tries; ++t) ExpandTry(now, t);
    for (size_t a = 0; a < kAttempts; ++a) ExpandAttempt(now, a);
    for (const int i : {0, 1}) {
      for (Id id = 0; id < Id{kAttempts}; ++id) Take(now, [&](Universe& w) { Settle(w, i, id); });
      Take(now, [&](Universe& w) { ResolveAndForget(w, i); });
      if (now.failovers < size_.failovers) Take(now, [&](Universe& w) { FailOver(w, i); });
    }
    Take(now, [](Universe& w) { w.split = true; });
    if (size_.checks) Take(now, [&](Universe& w) { WriteAsStranger(w); });
  }

  // --- the home

  void ExpandTry(const Universe& now, int t) {
    const Try::Stage stage = now.tries[t].stage;
    if (stage == Try::kUnsent) Take(now, [&](Universe& w) { Arrive(w, t); });
    if (stage == Try::kRevoking) Take(now, [&](Universe& w) { Revoke(w, t); });
    for (const bool either : {false, true}) {
      if (stage == Try::kForwarded) Take(now, [&](Universe& w) { Deliver(w, t, either); });
      if (stage != Try::kAtHome) continue;
      Take(now, [&](Universe& w) { Forward(w, t, either && size_.token && w.split ? 1 : 0); });
      Take(now, [&](Universe& w) { RunTwoPhases(w, t, either); });
    }
  }

  Id& AnswerAtHome(Universe& w, int session) const {
    return (size_.token ? w.home.answers : w.items[0].answers)[session];
  }

  // The home has one job for a session. The earlier one is gone, but its messages are not.
  void Arrive(Universe& w, int t) const {
    if (t < 2 && (w.tries[1 - t].stage == Try::kAtHome || w.tries[1 - t].stage == Try::kRevoking)) {
      w.tries[1 - t] = {.stage = Try::kEnded};
    }
    const Id answer = AnswerAtHome(w, SessionOf(t));
    w.tries[t].stage = answer == kNoId ? Try::kAtHome : Try::kEnded;
    if (answer != kNoId) Tell(w, t, answer);
  }

  bool GetsToken(Universe& w, int t) const {
    const Home& home = w.home;
    if (home.taken) {
      w.tries[t] = {.stage = Try::kEnded};
      Tell(w, t, kWithoutLocks);
      return false;
    }
    if (home.claim == 0 || home.claim == w.tries[t].claim || home.claim == home.voided) return true;
    w.tries[t] = {.stage = Try::kRevoking, .claim = home.claim, .place = home.place};
    return false;
  }

  void Forward(Universe& w, int t, uint8_t place) const {
    if (!GetsToken(w, t)) return;
    if (size_.token) w.home.claim = ++w.home.claims;
    w.home.place = place;
    w.tries[t] = {.stage = Try::kForwarded, .claim = w.home.claim, .place = place};
  }

  // That protocol is one step here. Its Prepares carry the caller's session.
  void RunTwoPhases(Universe& w, int t, bool holds) const {
    const int session = SessionOf(t);
    if (AnswerAtHome(w, session) != kNoId || !GetsToken(w, t)) return;
    for (const int i : {0, 1}) {
      holds = holds && IsFree(w, i) && w.items[i].answers[session] == kNoId;
    }
    if (holds) WriteBoth(w, session);
    w.home.claim = 0;
    w.home.taken = holds && size_.token;
    w.tries[t] = {.stage = Try::kEnded};
    Tell(w, t, AnswerAtHome(w, session) = holds ? kWithoutLocks : kCancelled);
  }

  void Revoke(Universe& w, int t) const {
    Try& one = w.tries[t];
    Item& item = w.items[one.place];
    const Id own = item.answers[SessionOf(t)];
    const Id answer = own != kNoId ? own : item.token;
    if (answer != kNoId) {
      one = {.stage = Try::kEnded};
      return Tell(w, t, answer);
    }
    item.revoked = std::max(item.revoked, one.claim);
    one.stage = Try::kAtHome;
  }

  void Tell(Universe& w, int t, Id answer) const {
    if (answer == kCancelled) {
      w.told_cancelled[SessionOf(t)] = true;
      return;
    }
    for (Item& item : w.items) {
      if (broken_ != Broken::kResolvingEarlierAttempts) Resolve(item, answer, true);
      w.told_too_early = w.told_too_early || item.writes == 0;
    }
  }

  // --- the decider

  void Deliver(Universe& w, int t, bool holds) const {
    if (!w.split) {
      if (AnswersWithoutTrial(w, t)) return;
      if (holds) WriteBoth(w, SessionOf(t));
      return Record(w, t, holds ? kWithoutLocks : kCancelled);
    }
    for (size_t a = 0; a < kAttempts; ++a) {
      if (w.attempts[a].stage != Attempt::kUnused) continue;
      w.attempts[a] = {
          .stage = Attempt::kPreparing, .by = static_cast<uint8_t>(t), .prepare_under_way = true};
      return;
    }
  }

  void ExpandAttempt(const Universe& now, size_t a) {
    const Attempt& attempt = now.attempts[a];
    for (const bool holds : {false, true}) {
      if (attempt.prepare_under_way) Take(now, [&](Universe& w) { Prepare(w, a, holds); });
      if (attempt.stage == Attempt::kProposed) Take(now, [&](Universe& w) { Commit(w, a, holds); });
    }
    if (attempt.stage == Attempt::kPreparing || attempt.stage == Attempt::kQueued) {
      Take(now, [&](Universe& w) {  // It gives way.
        w.attempts[a].stage = Attempt::kQueued;
        w.attempts[a].possible = false;
      });
    }
    if (attempt.stage == Attempt::kQueued) Take(now, [&](Universe& w) { Propose(w, a); });
    if (attempt.stage == Attempt::kProposed && attempt.deposed) {
      Take(now, [&](Universe& w) { w.attempts[a].stage = Attempt::kDone; });  // It is overwritten.
    }
    if (attempt.stage == Attempt::kAborting ||
        (attempt.stage == Attempt::kProposed && broken_ == Broken::kNoAbortAfterTheProposal)) {
      Take(now, [&](Universe& w) { Resolve(w.items[1 - PlaceOf(w, a)], IdOf(w, a), false); });
    }
  }

  static int PlaceOf(const Universe& w, size_t a) { return w.tries[w.attempts[a].by].place; }
  Id IdOf(const Universe& w, size_t a) const {
    return static_cast<Id>(broken_ == Broken::kFreshIds ? SessionOf(w.attempts[a].by) : a);
  }

  void Prepare(Universe& w, size_t a, bool holds) const {
    Attempt& attempt = w.attempts[a];
    Item& item = w.items[1 - PlaceOf(w, a)];
    const Id id = IdOf(w, a);
    if ((item.prepared >> id & 1) == 0 && holds && IsFree(w, 1 - PlaceOf(w, a))) {
      item.locks |= 1 << id;
      item.prepared |= 1 << id;
    }
    attempt.prepare_under_way = false;
    if (attempt.stage != Attempt::kPreparing) return;
    const bool met =
        item.answers[SessionOf(attempt.by)] != kNoId && broken_ != Broken::kAskingAboutTheSession;
    attempt.possible = (item.prepared >> id & 1) != 0 && !met;
    attempt.stage = Attempt::kQueued;
  }

  void Propose(Universe& w, size_t a) const {
    Attempt& attempt = w.attempts[a];
    attempt.stage = attempt.deposed ? Attempt::kDone : Attempt::kProposed;
    if (!attempt.possible && broken_ == Broken::kLoggedCancellations) {
      attempt.stage = Attempt::kAborting;
      Tell(w, attempt.by, kCancelled);
    }
  }

  void Commit(Universe& w, size_t a, bool holds) const {
    Attempt& attempt = w.attempts[a];
    Item& item = w.items[PlaceOf(w, a)];
    attempt.stage = Attempt::kAborting;
    if (AnswersWithoutTrial(w, attempt.by)) return;
    if (!attempt.possible || !holds || !IsFree(w, PlaceOf(w, a))) {
      return Record(w, attempt.by, kCancelled);
    }
    w.committed_outdated = (w.items[1 - PlaceOf(w, a)].outdated >> IdOf(w, a) & 1) != 0;
    attempt.stage = Attempt::kDone;
    ++item.writes;
    item.records |= 1 << IdOf(w, a);
    w.committed[SessionOf(attempt.by)] = true;
    Record(w, attempt.by, IdOf(w, a));
  }

  bool AnswersWithoutTrial(Universe& w, int t) const {
    const Item& item = w.items[w.tries[t].place];
    const Id answer = item.answers[SessionOf(t)];
    if (answer != kNoId) Tell(w, t, answer);
    return answer != kNoId || (size_.token && w.tries[t].claim <= item.revoked);
  }

  // The caller learns of a Commit's success from a later step, which resolves the lock.
  void Record(Universe& w, int t, Id answer) const {
    Item& item = w.items[w.tries[t].place];
    item.answers[SessionOf(t)] = answer;
    if (answer != kCancelled) {
      item.token = size_.token ? answer : kNoId;
      return;
    }
    w.home.voided = w.tries[t].claim;
    Tell(w, t, kCancelled);
  }

  // A split of the decider has the same effect: jobs end, and the leader stops serving.
  void FailOver(Universe& w, int i) const {
    ++w.failovers;
    // The next leader has loaded the locks from their rows, as after a split or a snapshot.
    if (broken_ == Broken::kARowForEachHolder) w.items[i].locks = std::bit_floor(w.items[i].locks);
    for (size_t a = 0; a < kAttempts; ++a) {
      if (w.attempts[a].stage != Attempt::kUnused && PlaceOf(w, a) == i) {
        w.attempts[a].deposed = true;
      }
    }
  }

  // --- locks

  bool IsFree(const Universe& w, int i) const {
    return w.items[i].locks == 0 || (size_.checks && i == 1);
  }

  void WriteAsStranger(Universe& w) const {
    Item& item = w.items[1];
    const uint8_t before = item.locks;
    if (before != 0) Settle(w, 1, static_cast<Id>(std::countr_zero(before)));
    const bool hasty = broken_ == Broken::kWritersWaitForAllHolders && item.locks != before;
    if (item.locks == 0 || hasty) item.outdated = item.prepared;
  }

  // A request meets a lock of the item, and asks the other group.
  void Settle(Universe& w, int i, Id id) const {
    if ((w.items[i].locks >> id & 1) == 0) return;
    if ((w.items[1 - i].records >> id & 1) != 0) return Resolve(w.items[i], id, true);
    for (size_t a = 0; a < kAttempts; ++a) {
      const Attempt& attempt = w.attempts[a];
      if (attempt.stage == Attempt::kUnused || attempt.stage > Attempt::kProposed ||
          PlaceOf(w, a) == i) {
        continue;
      }
      const bool pending = !attempt.deposed && attempt.possible && IdOf(w, a) == id;
      const bool catching_up = attempt.deposed && attempt.stage == Attempt::kProposed;
      if (pending && broken_ != Broken::kPendingWhileTheJobLives) return;
      if (catching_up && broken_ != Broken::kOnlyServingLeadersAnswer) return;
    }
    Resolve(w.items[i], id, false);
  }

  static void ResolveAndForget(Universe& w, int i) {
    if (w.items[i].records == 0) return;
    Resolve(w.items[1 - i], static_cast<Id>(std::countr_zero(w.items[i].records)), true);
    w.items[i].records = 0;
  }

  static void Resolve(Item& item, Id id, bool commit) {
    if ((item.locks >> id & 1) == 0) return;
    item.locks &= ~(1 << id);
    if (commit) ++item.writes;
  }

  static void WriteBoth(Universe& w, int session) {
    for (Item& item : w.items) ++item.writes;
    w.committed[session] = true;
  }

  const Size size_;
  const Broken broken_;
  absl::flat_hash_set<std::array<char, sizeof(Universe)>> seen_;
  std::deque<Universe> open_;
  std::string_view violation_;
};

TEST(CommitModel, NoOrderOfStepsBreaksATransaction) {
  const int failovers = std::getenv("FASTPATH_LONG") == nullptr ? 0 : 2;
  for (const Search::Size size :
       {Search::Size{.token = false}, Search::Size{}, Search::Size{.token = false, .checks = true},
        Search::Size{.failovers = failovers, .checks = true},
        Search::Size{.tries = 3, .failovers = failovers}}) {
    Search search(size, Broken::kNothing);
    EXPECT_EQ(search.Run(), "") << size.tries << " tries, token: " << size.token
                                << ", checks: " << size.checks;
    std::printf("%zu states\n", search.states());
  }
}

TEST(CommitModel, EachRuleIsNeeded) {
  const auto run = [](Broken rule) { return Search({}, rule).Run(); };
  EXPECT_EQ(run(Broken::kFreshIds), "torn");
  EXPECT_EQ(run(Broken::kPendingWhileTheJobLives), "torn");
  EXPECT_EQ(run(Broken::kNoAbortAfterTheProposal), "torn");
  EXPECT_EQ(run(Broken::kOnlyServingLeadersAnswer), "torn");
  EXPECT_EQ(run(Broken::kLoggedCancellations), "cancelled, and committed");
  EXPECT_EQ(run(Broken::kAskingAboutTheSession), "cancelled, and committed");
  EXPECT_EQ(run(Broken::kResolvingEarlierAttempts), "answered before its writes");
  const auto check = [](Broken rule) { return Search({.checks = true}, rule).Run(); };
  EXPECT_EQ(check(Broken::kWritersWaitForAllHolders), "committed on an outdated check");
  EXPECT_EQ(check(Broken::kARowForEachHolder), "torn");
}

}  // namespace
}  // namespace fastpath::partition
