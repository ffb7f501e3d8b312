// journey_test.py runs this beside east.toml and west.toml, after `cards` has left PostgreSQL for
// two regions. Neither PostgreSQL nor a daemon runs.
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

std::string StateIn(Repository& region, const Key& key, const WriteToken& after = {}) {
  const EntityPtr card = Must(region.Get(key, {.after = after})).entity;
  return card == nullptr ? "nothing" : card->Text("state");
}

void WriteAtHome(Repository& home, Repository& away, const Key& key) {
  const auto arrives = [&](const std::string& state) {
    Eventually("the other region has " + state, [&] { return StateIn(away, key) == state; });
  };
  EXPECT_EQ(StateIn(away, key), "nothing");
  const Saved made = Must(home.Save(key, {}, kNewRow));
  EXPECT_EQ(StateIn(home, key, made.token), "new");
  EXPECT_THAT(away.Get(key, {.after = made.token}), Fails(ErrorClass::kInvalid, "another region"));
  arrives("new");
  EXPECT_THAT(away.Save(key, {}, kNewRow), Fails(ErrorClass::kConflict, ""));
  EXPECT_THAT(home.Save(key, MakeItem({{"state", client::Value::Null()}}), kAnyVersion),
              Fails(ErrorClass::kInvalid, "NOT NULL"));
  Must(home.Save(key, MakeItem({{"state", "frozen"}}), kAnyVersion));
  arrives("frozen");
  Must(home.Snapshot(key));
  EXPECT_EQ(Must(home.Snapshots(key)).size(), 1);
  Must(home.Delete(key, kAnyVersion));
  arrives("nothing");
}

TEST(RepositoryRegions, EachRegionWritesItsOwnAndReadsTheOthers) {
  Repository east = Must(Repository::Open("east.toml"));
  Repository west = Must(Repository::Open("west.toml"));
  WriteAtHome(east, west, Key("cards", 3));
  WriteAtHome(west, east, Key("cards", 4));
}

}  // namespace
}  // namespace fastpath::hybrid
