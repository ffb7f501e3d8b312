// Snapshots belong to a row, not to its key.
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

// Each snapshot's note and a blank.
std::string ListedNotes(Process& app, const Key& key, const SnapshotsOptions& options = {}) {
  std::string notes;
  for (const EntitySnapshot& each : Must(app->Snapshots(key, options))) notes += each.note + " ";
  return notes;
}

TEST(Snapshots, ANewRowHasNoneOfTheEarlierOne) {
  for (const char* const table : {"owned", "notes", "numbered"}) {
    Process app(table);
    const Key key(table, 8101);
    Must(app->Save(key, Title("of Ann"), kNewRow));
    Must(app->Snapshot(key, "ann"));
    Must(app->Delete(key, kAnyVersion));
    EXPECT_EQ(ListedNotes(app, key), "ann ") << table;
    Must(app->Save(key, Title("of Bob"), kNewRow));
    const uint64_t number = Must(app->Snapshot(key, "bob")).number;
    EXPECT_EQ(ListedNotes(app, key), "bob ") << table;
    EXPECT_EQ(ListedNotes(app, key, {.before = number}), "") << table;
    app.Sql(absl::StrCat("UPDATE ", table, " SET title = 'edited' WHERE id = 8101"));
    EXPECT_EQ(ListedNotes(app, key), "bob ") << table;
    app.Sql(absl::StrCat("DELETE FROM ", table, " WHERE id = 8101"));
    app.Sql(absl::StrCat("INSERT INTO ", table, " (id) VALUES (8101), (8102)"));
    EXPECT_EQ(ListedNotes(app, key), "") << table;
    Must(app->Snapshot(key, "cy"));
    app.Sql(absl::StrCat("DELETE FROM ", table, " WHERE id = 8101"));
    app.Sql(absl::StrCat("UPDATE ", table, " SET id = 8101 WHERE id = 8102"));
    EXPECT_EQ(ListedNotes(app, key), "") << table;
  }
}

TEST(Snapshots, AreNotListedUntilTheDaemonHasHadTheNewRow) {
  Process app("notes");
  const Key key = app.Insert("notes", 8103);
  Must(app->Snapshot(key, "ann"));
  {
    const EndedPair ended;
    app.Sql("DELETE FROM notes WHERE id = 8103");
    app.Sql("INSERT INTO notes (id) VALUES (8103)");
    Must(app->Snapshot(key, "bob"));
    const auto listed = app->Snapshots(key, {.deadline = 400ms});
    EXPECT_TRUE(!listed.ok() && listed.error().retryable()) << Told(listed);
  }
  EXPECT_EQ(ListedNotes(app, key), "bob ");
}

TEST(Snapshots, ACopyAfterAGapHidesThoseOfAReplacedRow) {
  Process app("stayed");
  const Key replaced = app.Insert("stayed", 8104), kept = app.Insert("stayed", 8105);
  for (const Key& key : {replaced, kept}) {
    Must(app->Save(key, DraftOf("private"), kAnyVersion));
    app.AwaitNothingOwed(key);
    Must(app->Snapshot(key, "ann"));
  }
  app.Sql(
      "DO $$ BEGIN ALTER PUBLICATION repository DROP TABLE stayed; DELETE FROM stayed WHERE id = "
      "8104; INSERT INTO stayed (id, title) VALUES (8104, 'of Bob'); ALTER PUBLICATION repository "
      "ADD TABLE stayed; END $$");
  app.AwaitItem(replaced, "of Bob");
  Eventually("the repair ends", [&] { return app->Snapshots(kept).ok(); });
  EXPECT_EQ(ListedNotes(app, replaced), "");
  EXPECT_EQ(ListedNotes(app, kept), "ann ");
}

}  // namespace
}  // namespace fastpath::hybrid
