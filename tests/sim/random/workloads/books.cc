#include "tests/sim/random/workloads/books.h"

#include <algorithm>

#include "client/internal/transact.h"

namespace fastpath::sim::mix {
namespace {

constexpr int64_t kOpening = 100;
constexpr uint64_t kCoinPlaces = 3;

std::string Account(size_t number) { return absl::StrCat("account", number); }
std::string Coin(uint64_t number) { return absl::StrCat("coin", number % kCoinPlaces); }

[[maybe_unused]] const bool kBooks = Register<Books>({"transactions"});
[[maybe_unused]] const bool kCrowd = Register<Books>({"contention"}, /*crowded=*/true);

}  // namespace

// The books and the receipts allow these values for one account.
struct Books::Expected {
  void Add(const Entry& entry, bool there, int64_t change) {
    if (there) {
      balance += change;
      last_call = std::max(last_call, entry.called);
    } else if (entry.outcome == Outcome::kOk) {
      first_missing = std::min(first_missing, entry.answered);
    }
  }

  int64_t balance = kOpening;
  Micros last_call = 0;
  Micros first_missing = INT64_MAX;
  Increments touches;
};

void Books::SetUp() {
  Create(accounts_);
  Create(receipts_);
  stage_.tables.insert({accounts_, receipts_});
  std::vector items = {TransactPut(Coin(0), "gold")};
  for (size_t i = 0; i < count_; ++i)
    items.push_back(TransactMove(Account(i), kOpening, 0, std::nullopt));
  Insist(In(accounts_, TransactWrite(items, absl::StrCat(random_.Next()))));
}

void Books::Run() {
  const Micros cycle = 3 * kSecond * stage_.pace;
  Users(crowded_ ? 8 : 0, 1'000, [this, cycle](ClientHost& host) {
    if (Now() % cycle > cycle / 8) return RunFor(100'000);
    random_.OneIn(8) ? Audit(host) : Write(host, Entry::kTransfer);
  });
  Users(3, 50'000 + UpTo(400'000), [this](ClientHost& host) { Write(host, Entry::kTransfer); });
  Users(1, 100'000, [this](ClientHost& host) {
    Write(host, random_.OneIn(2) ? Entry::kTouch : Entry::kReceipt);
  });
  Users(1, 400'000, [this](ClientHost& host) { random_.OneIn(2) ? Audit(host) : PassCoin(host); });
}

void Books::Write(ClientHost& host, Entry::Kind kind) {
  const size_t from = random_.Below(count_), to = (from + 1 + random_.Below(count_ - 1)) % count_;
  const std::string id = absl::StrCat(entries_.size());
  Entry& entry = entries_.emplace_back(Entry{kind, from, to, UpTo(60), Wall()});
  const Answer answer = Send(host, RequestFor(entry, id));
  entry.outcome = answer.outcome;
  entry.stamp = answer.reply.write().version();
  entry.answered = Wall();
  Note("transfers", kind == Entry::kTransfer && entry.outcome == Outcome::kOk);
}

api::Request Books::RequestFor(const Entry& entry, const std::string& id) {
  if (entry.kind == Entry::kReceipt) return In(receipts_, Put(id, "noted"));
  if (entry.kind == Entry::kTouch) {
    api::Request touch = In(accounts_, Increment(Account(entry.from), 1));
    api::UpdateTree& update = *touch.mutable_write()->mutable_update()->mutable_update();
    update.mutable_add(0)->mutable_path()->mutable_steps(0)->set_name("touches");
    return touch;
  }
  api::Request transfer = In(
      accounts_, TransactWrite({TransactPut(id, "paid"),
                                TransactMove(Account(entry.from), -entry.amount, 0, entry.amount),
                                TransactMove(Account(entry.to), entry.amount, 0, std::nullopt)},
                               random_.OneIn(2) ? absl::StrCat(random_.Next()) : ""));
  transfer.mutable_transact_write()->mutable_items(0)->set_table(receipts_);
  return transfer;
}

// A crowd's transactions start again after they have given way, as a user's do.
Answer Books::Send(ClientHost& host, const api::Request& request) {
  if (!crowded_ || !request.has_transact_write()) return Call(host, request);
  return Await([&](Core::Done done) {
    RunTransactWrite(host.core(), request.transact_write(), /*retry_conflicts=*/false, 0,
                     std::move(done));
  });
}

void Books::PassCoin(ClientHost& host) {
  const uint64_t place = random_.Below(kCoinPlaces);
  std::vector items = {TransactDelete(Coin(place)), TransactPut(Coin(place + 1), "gold")};
  *items[0].mutable_delete_()->mutable_condition() = TransactCheck("", "gold").check().condition();
  if (random_.OneIn(2)) std::swap(items[0], items[1]);  // The first item's group is the home.
  Call(host, In(accounts_, TransactWrite(items)));
}

void Books::Audit(ClientHost& host) {
  std::vector<std::string> keys(count_);
  for (size_t i = 0; i < count_; ++i) keys[i] = Account(i);
  const Answer answer = Call(host, In(accounts_, TransactGet(keys)));
  if (!Ok(answer)) return;
  int64_t sum = 0;
  for (const api::GetResult& account : answer.reply.transact_get().items())
    sum += CountOf(account.item(), "n");
  EXPECT_EQ(sum, kOpening * std::ssize(keys));
  Note("audits");
}

void Books::Check() { ExpectMoment({Wall(), Wall()}, ItemsOf(accounts_), ItemsOf(receipts_)); }

void Books::Survive(const Disaster& disaster) {
  ItemsByKey receipts = ItemsOf(receipts_);
  if (disaster.whole)
    return ExpectMoment({disaster.moment, disaster.moment}, ItemsOf(accounts_), receipts);
  // The groups are from different moments, so transfers may be torn.
  for (size_t id = 0; id < entries_.size(); ++id) {
    const Entry& entry = entries_[id];
    if (entry.kind == Entry::kTouch) continue;
    Require(receipts.erase(absl::StrCat(id)) != 0
                ? entry.called <= disaster.moment
                : !disaster.Keeps(entry.outcome, entry.answered, entry.stamp),
            absl::StrCat("receipt ", id, " is lost or invented"));
  }
  Require(receipts.empty(), "a receipt that no client has written");
}

void Books::ExpectMoment(Moment moment, ItemsByKey accounts, const ItemsByKey& receipts) {
  std::vector<Expected> expected(count_);
  Expected all;
  size_t found = 0;
  for (size_t id = 0; id < entries_.size(); ++id) {
    const Entry& entry = entries_[id];
    // After a rollback, a write may commit that was refused only in the undone history.
    const bool may = entry.called <= moment.until &&
                     (entry.outcome != Outcome::kRefused || entry.answered > moment.until);
    const bool must = entry.outcome == Outcome::kOk && entry.answered < moment.from;
    if (entry.kind == Entry::kTouch) {
      expected[entry.from].touches.least += must ? 1 : 0;
      expected[entry.from].touches.most += may ? 1 : 0;
      continue;
    }
    const bool there = receipts.contains(absl::StrCat(id));
    Require(
        there ? may : !must,
        absl::StrCat("receipt ", id, " of ", entry.called, "..", entry.answered,
                     there ? " is there at " : " is missing at ", moment.from, "..", moment.until));
    found += there ? 1 : 0;
    all.Add(entry, there, 0);
    if (entry.kind == Entry::kReceipt) continue;
    expected[entry.from].Add(entry, there, -entry.amount);
    expected[entry.to].Add(entry, there, entry.amount);
  }
  Require(found == receipts.size(), "a receipt that no client has written");
  Require(moment.by_clocks || all.last_call <= all.first_missing, "a write without an earlier one");
  Require(accounts.size() == count_ + 1, "an account or the coin is missing or doubled");
  for (size_t i = 0; i < count_; ++i) {
    const std::string& item = accounts[Account(i)];
    Require(CountOf(item, "n") == expected[i].balance && expected[i].balance >= 0,
            "a transfer is torn in " + Account(i));
    Require(expected[i].last_call <= expected[i].first_missing,
            "a transfer without an earlier one");
    expected[i].touches.Expect(CountOf(item, "touches"));
  }
}

}  // namespace fastpath::sim::mix
