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

#include "client/hybrid/projector/aside_keys.h"
#include "client/hybrid/state/left_columns.h"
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
