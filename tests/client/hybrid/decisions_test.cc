// The pair's pure decisions, over all short sequences of events. Each model keeps the truth beside
// the facts that the daemon has.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/hybrid/daemon/truncation.h"
#include "client/hybrid/projector/aside_keys.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/write_behind/draft_rules.h"
#include "partition/requests/aside_hashes.h"
#include "tests/client/hybrid/sequences.h"

namespace fastpath::hybrid {
namespace {

struct LeftColumnModel {
  LeftColumnModel() {
    table.members.emplace_back().id = 7;
    Add("id");
    Add("token");
    Look();
  }
  void Add(const std::string& name) { table.columns.push_back({++table.last_column, {name}}); }

  void Look() {
    const bool present = Find("token") != table.columns.end();
    Mapping mapping{.leave = {"token"}};
    mapping.dropped = DroppedColumns({"token", "typo"}, table, saved);
    EXPECT_FALSE(mapping.dropped.contains("typo"));
    const bool doubtful = Find("plain") != table.columns.end() && plain_is_new && was_present;
    EXPECT_EQ(mapping.dropped.contains("token"), !present && !doubtful);
    if (!present && doubtful) return;
    saved.facts = {{"last 7", std::to_string(table.last_column)}};
    NoteLeftColumns(mapping, table, saved);
    was_present = present;
    plain_is_new = false;
  }

  bool On(char event) {
    if (event == 'l') return Look(), true;
    const std::string name = event == 't' ? "token" : "plain";
    const bool exists = Find(name) != table.columns.end();
    if (event == 'r') {
      if (exists || Find("token") == table.columns.end()) return false;
      Find("token")->column.name = name;
    } else if (exists) {
      table.columns.erase(Find(name));
    } else {
      Add(name);
    }
    plain_is_new |= event != 't';
    return true;
  }

  std::vector<Family::Attribute>::iterator Find(const std::string& name) {
    return std::ranges::find_if(table.columns,
                                [&](const auto& each) { return each.column.name == name; });
  }

  Family table;
  Fingerprint saved;
  bool was_present = false;
  bool plain_is_new = false;
};

// t and p add or drop the columns "token" and "plain", r renames one to the other, and l looks.
TEST(PairDecisions, OnlyAProvedDropIsExcused) { TryAllSequences(LeftColumnModel(), "tprl", 7); }

struct TruncationModel {
  bool On(char event) {
    using State = MappingRecord::State;
    if (event == 't') {
      until = kUntilSwept;
      const TruncateStep step = StepAtTruncate(record, /*fits=*/true, /*query=*/false, ++stream);
      EXPECT_EQ(step == TruncateStep::kNone, stream < record.shape_at);
      if (step == TruncateStep::kSweep) record = WithSweep(record, {1, stream, 2});
      unswept = record.sweep.has_value();
      overtaken_until = record.shape_at;
    } else if (event == 'c') {
      record.state = State::kFilling;
      record.shape_at = stream + 3;
      record = WithSweep(record, {1});
    } else if (event == 'f') {
      if (!record.sweep) return false;
      if (unswept) overtaken_until = record.shape_at;
      record.state = State::kLive;
      record.sweep.reset();
      record.whole = true;
      unswept = false;
    } else {  // A new stream knows only the record.
      until = 0;
    }
    until = TruncatedUntil(until, record, /*generation=*/1, /*awaits_copy=*/false,
                           std::max(stream, record.shape_at));
    record.truncated_until = {1, until};
    EXPECT_EQ(record.TruncatedUntilIn(2), Lsn{0});
    EXPECT_EQ(until == kUntilSwept, unswept);
    EXPECT_GE(until, overtaken_until);
    return true;
  }

  MappingRecord record{.state = MappingRecord::State::kLive, .whole = true};
  Lsn stream = 10;
  Lsn until = 0;
  Lsn overtaken_until = 0;
  bool unswept = false;
};

// t truncates, c begins a copy, f finishes it or the sweep, and n begins a new stream.
TEST(PairDecisions, NewRowsAreDoubtedUntilATruncationIsSwept) {
  TryAllSequences(TruncationModel(), "tcfn", 7);
}

// One key. Each commit has its number as transaction and position, and a row is named by its
// INSERT.
struct ReusedKeyModel {
  void Write() {
    sighting = RowSighting{writer, log}.After(sighting);
    if (!sighting.TakesDrafts(stream, IsOpen())) {
      EXPECT_TRUE(stream < log || IsOpen());
      return;
    }
    EXPECT_EQ(drafts_of, std::set{row});
    owed = false;
    writer = ++log;
    sighting = {writer};
  }

  void Seed() {
    const uint32_t deletion = deletions.front();
    deletions.pop_front();
    const Deletion seen{Deletion::Kind::kProjected, deletion};
    const bool repeated = deletion <= seeded;
    const bool tainted = IsStillTainted(seen, repeated || copied > deletion, copied);
    const DraftFate fate = FateOfDrafts(tainted, tainted, row != 0);
    EXPECT_FALSE(repeated && copied <= deletion && fate != DraftFate::kStays);
    EXPECT_FALSE(drafts_of.contains(row) && fate == DraftFate::kEnds);
    seeded = std::max(seeded, deletion);
    if (fate == DraftFate::kStays) return;
    drafts_of.clear();
    owed = false;
  }

  bool IsOpen() const { return !deletions.empty() && deletions.front() <= stream; }

  bool On(char event) {
    switch (event) {
      case 'k':  // Deletes the row, or inserts one.
        writer = ++log;
        if (row != 0) deletions.push_back(log);
        row = row == 0 ? log : 0;
        return true;
      case 's':  // A save owes all drafts of its item.
        drafts_of.insert(row);
        return row != 0 && !std::exchange(owed, true);
      case 'r':
        return std::exchange(stream, log) != log;
      case 'c':  // A copy passes the stream.
        return row != 0 && !deletions.empty() && std::exchange(copied, log) != log;
      case 'x':  // After a crash the stream repeats the last deletion.
        if (seeded == 0 || stream < seeded) return false;
        deletions.push_front(seeded);
        stream = seeded - 1;
        sighting = {};
        return true;
      case 'w':
        return owed && row != 0 && (Write(), true);
      default:
        return IsOpen() && (Seed(), true);
    }
  }

  uint32_t log = 1, stream = 1, row = 1, writer = 1, seeded = 0, copied = 0;
  std::deque<uint32_t> deletions;
  std::set<uint32_t> drafts_of;
  bool owed = false;
  RowSighting sighting;
};

TEST(PairDecisions, NoDraftReachesAnotherRow) { TryAllSequences(ReusedKeyModel(), "ksrcxwd", 9); }

struct AsideKeysModel {
  static inline const KeyHashes kRows[] = {{11, 5, "m"},
                                           {11, requests::kUnfitKeyHash, ""},
                                           {11},
                                           {12, 6, "c"},
                                           {requests::kUnfitKeyHash}};

  bool On(char event) {
    const int row = event - '0';
    const std::string mapping = row % 2 == 0 ? "even" : "odd";
    if (aside.erase(row) > 0) {
      keys.Remove(mapping, kRows[row]);
    } else {
      aside.insert(row);
      keys.Add(mapping, kRows[row]);
    }
    Expect({11, 5}, {0, 2});
    Expect({11, 6}, {2});
    Expect({11}, {0, 1, 2});
    Expect({12, 5}, {});
    Expect({12}, {3});
    Expect({13}, {});
    ExpectRange({"", "m"}, {1, 2});
    ExpectRange({"a", "m"}, {2});
    ExpectRange({"m"}, {0, 2});
    ExpectRange({"n"}, {2});
    return true;
  }

  void ExpectRange(const SortPlaces& range, const std::set<int>& rows) const {
    const bool meets = std::ranges::any_of(rows, [&](int row) { return aside.contains(row); });
    const ReadReach read{11, std::nullopt, range};
    EXPECT_EQ(keys.Meets({"even", "odd"}, read), meets);
  }

  void Expect(const ReadReach& read, const std::set<int>& rows) const {
    const bool meets = std::ranges::any_of(rows, [&](int row) { return aside.contains(row); });
    const std::vector<uint64_t> hashes = keys.Hashes({"even", "odd"}).value();
    EXPECT_EQ(hashes.empty(), aside.empty());
    EXPECT_EQ(keys.Meets({"even", "odd"}, read), meets);
    EXPECT_EQ(requests::NamesAside(hashes, *read.partition, read.sort), meets);
  }

  AsideKeys keys;
  std::set<int> aside;
};

TEST(PairDecisions, AReadMeetsOnlyTheRowsThatItCouldHold) {
  TryAllSequences(AsideKeysModel(), "01234", 5);
}

TEST(PairDecisions, ARowMeetsEveryReadOfAnIndexUntilItsValuesAreKnown) {
  const requests::AsideTerm rome{1, 10};
  const requests::AsideTerm oslo{1, 11};
  AsideKeys keys;
  const auto meets = [&](const requests::AsideTerm& term) {
    ReadReach read;
    read.terms.push_back(term);
    return keys.Meets({"m"}, read);
  };
  const KeyHashes known{.partition = 7, .values = {rome.knows, rome.has, rome.knows}};
  KeyHashes unread = known;
  unread.item.push_back(client::Value::String("key"));
  keys.Add("m", known);
  for (const KeyHashes& doubtful : {unread, KeyHashes{8}}) {
    keys.Add("m", doubtful);
    EXPECT_TRUE(meets(oslo));
    keys.Remove("m", doubtful);
    EXPECT_FALSE(meets(oslo));
    EXPECT_TRUE(meets(rome));
  }
  keys.Remove("m", known);
  EXPECT_FALSE(meets(rome));
}

TEST(PairDecisions, TheTermsOfOnePartitionTellNothingAboutAnother) {
  const requests::AsideTerm rome{4, 10};
  AsideKeys keys;
  keys.Add("m", KeyHashes{.partition = 7, .values = {rome.knows}});
  keys.Add("m", KeyHashes{.partition = 8, .values = {rome.knows, rome.has}});
  ReadReach read;
  read.terms.push_back(rome);
  for (const uint64_t partition : {6u, 7u, 8u, 9u}) {
    read.partition = partition;
    EXPECT_EQ(keys.Meets({"m"}, read), partition == 8);
  }
}

TEST(PairDecisions, ARowWithoutAnItemLacksTheAttributesThatItDoesNotDoubt) {
  const requests::AsideTerm doubted{4, 10};
  const requests::AsideTerm other{5, 11};
  const std::vector<uint64_t> values{requests::AsideDoubts(4), requests::kAsideLacksOthers};
  AsideKeys keys;
  keys.Add("m", KeyHashes{.partition = 7, .values = values});
  for (const KeyHashes& next : {KeyHashes{8, {}, {}, values}, KeyHashes{9, {}, {}, {4, 5}}}) {
    keys.Add("m", next);
    EXPECT_TRUE(keys.Meets({"m"}, ReadReach{.terms = {doubted}}));
    EXPECT_FALSE(keys.Meets({"m"}, ReadReach{.terms = {other}}));
  }
}

}  // namespace
}  // namespace fastpath::hybrid
