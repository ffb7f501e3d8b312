// Autosave and Publish with a draft's tag: two editors never lose each other's text.
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

EntityPtr Latest(Process& app, const Key& key) {
  return Must(app->Get(key, {.latest = true})).entity;
}

// The other editor's text, or else the outcome.
std::string Theirs(const Expected<Saved>& saved) {
  return saved.is(ErrorClass::kConflict) ? saved.error().current->Text("draft") : Told(saved);
}

Key InsertSeeded(Process& app, int id) {
  app.Sql(absl::StrCat("INSERT INTO edited (id, title, draft) VALUES (", id, ", 'first', 'seed')"));
  Ask("await_commits");
  return Key("edited", id);
}

TEST(Editors, TheSecondOneGetsAConflictAndARepeatedSaveSucceeds) {
  Process ann("edited");
  Process bob("edited");
  const Key key = InsertSeeded(ann, 1);
  const std::string seed = Latest(ann, key)->draft_tag;
  const std::string hers = Must(ann->Autosave(key, DraftOf("Ann's"), seed)).draft_tag;
  EXPECT_EQ(Must(ann->Autosave(key, DraftOf("Ann's"), seed)).draft_tag, hers);
  const Expected<Saved> refused = bob->Autosave(key, DraftOf("Bob's"), seed);
  ASSERT_EQ(Theirs(refused), "Ann's");
  EXPECT_EQ(refused.error().current->draft_tag, hers);
  const std::string both = Must(bob->Autosave(key, DraftOf("both"), hers)).draft_tag;
  EXPECT_EQ(Theirs(ann->Autosave(key, DraftOf("Ann's"), seed)), "both");

  // The text returns to the seed, and then Ann's first save arrives once more.
  const std::string undone = Must(bob->Autosave(key, DraftOf("seed"), both)).draft_tag;
  EXPECT_EQ(Theirs(ann->Autosave(key, DraftOf("Ann's"), seed)), "seed");
  Must(ann->Save(key, DraftOf("forced"), kAnyVersion));
  EXPECT_EQ(Theirs(bob->Autosave(key, DraftOf("Bob's"), undone)), "forced");

  EXPECT_EQ(Theirs(bob->Autosave(key, DraftOf("Bob's"), "no.such.tag")), "forced");
  EXPECT_THAT(bob->Autosave(key, DraftOf("x"), ""), Fails(ErrorClass::kInvalid, "empty"));
  EXPECT_THAT(bob->Publish(key, {}, 1, {.draft_tag = ""}), Fails(ErrorClass::kInvalid, "empty"));
  EXPECT_THAT(bob->Autosave(key, Title("x"), seed), Fails(ErrorClass::kInvalid, "no draft"));
}

TEST(Editors, ATagChangesWithTheDraftOrTheRowAndNeverOtherwise) {
  Process app("edited");
  const Key key = InsertSeeded(app, 2);
  const std::string seed = Latest(app, key)->draft_tag;
  app.Sql("DELETE FROM edited WHERE id = 2");
  app.AwaitItem(key, "");
  EXPECT_THAT(app->Autosave(key, DraftOf("late"), seed), Fails(ErrorClass::kNotFound, ""));
  InsertSeeded(app, 2);  // With the same text and version.
  EXPECT_EQ(Theirs(app->Autosave(key, DraftOf("late"), seed)), "seed");
  EXPECT_EQ(Theirs(app->Autosave(key, DraftOf("seed"), seed)), "seed");

  const std::string tag =
      Must(app->Autosave(key, DraftOf("text"), Latest(app, key)->draft_tag)).draft_tag;
  EXPECT_EQ(Must(app->Autosave(key, DraftOf("text"), tag)).draft_tag, tag);
  Must(app->Save(key, Title("renamed"), 1));
  Must(app->Publish(key, {}, 2, {.draft_tag = kNewestDraft}));
  app.AwaitNothingOwed(key);
  EXPECT_EQ(Latest(app, key)->draft_tag, tag);
  const client::Item expiring = MakeItem({{"draft", "text"}, {"expires", std::time(nullptr) - 5}});
  Must(app->Autosave(key, expiring, tag));
  app.AwaitNothingOwed(key);
  EXPECT_EQ(Latest(app, key)->draft_tag, tag);  // From the columns.
  EXPECT_EQ(Theirs(app->Autosave(key, DraftOf("late"), seed)), "text");
  Must(app->Autosave(key, DraftOf("more"), tag));
}

TEST(Editors, ASaveBetweenTheReadAndTheWriteIsNotOverwritten) {
  Process ann("edited");
  Process bob("edited");
  const auto race = [&](const Key& key, const std::string& tag) {
    bob.After("fastpath get", [&] { Must(ann->Autosave(key, DraftOf("Ann's"), tag)); });
    EXPECT_EQ(Theirs(bob->Autosave(key, DraftOf("Bob's"), tag)), "Ann's");
  };
  const Key seeded = InsertSeeded(ann, 3);
  race(seeded, Latest(ann, seeded)->draft_tag);

  const PausedPair paused;  // These rows have no item.
  race(Key("edited", 4), Must(ann->Save(Key("edited", 4), Title("new"), kNewRow)).draft_tag);
  const Key key("edited", 5);
  const std::string tag = Must(ann->Save(key, Title("new"), kNewRow)).draft_tag;
  bob.After("postgres get", [&] { Must(ann->Autosave(key, DraftOf("Ann's"), tag)); });
  EXPECT_EQ(Theirs(bob->Autosave(key, DraftOf("Bob's"), tag)), "Ann's");
}

TEST(Editors, ANewRowNeedsNoDaemonAndHasNoDraftOfTheDeletedOne) {
  Process app("stayed");
  const Key key = app.Insert("stayed", 12403);
  std::string tag;
  {
    const EndedPair ended;
    Must(app->Save(key, DraftOf("secret"), kAnyVersion));
    app.Sql("DELETE FROM stayed WHERE id = 12403");
    tag = Must(app->Save(key, Title("Bob's"), kNewRow)).draft_tag;
    EXPECT_EQ(Latest(app, key)->Text("draft"), "");
  }
  Must(app->Autosave(key, DraftOf("private"), tag));
  app.AwaitNothingOwed(key);
  EXPECT_EQ(app.Sql("SELECT draft FROM stayed WHERE id = 12403"), "private");
}

TEST(Editors, ANewRowsAutosaveStaysOutOfTheDeletedRowsItem) {
  Process app("edited");
  const Key key = InsertSeeded(app, 8);
  std::string tag;
  {
    const EndedPair ended;
    Must(app->Delete(key, kAnyVersion));
    app.Sql("INSERT INTO edited (id, title) VALUES (8, 'second')");
    tag = Latest(app, key)->draft_tag;
    const Expected<Saved> early = app->Autosave(key, DraftOf("private"), tag, 3000ms);
    EXPECT_TRUE(!early.ok() && early.error().retryable()) << Told(early);
    EXPECT_EQ(app.ItemOf(key).Text("title") + " " + app.ItemOf(key).Text("draft"), "first seed");
  }
  Must(app->Autosave(key, DraftOf("private"), tag));
  app.AwaitNothingOwed(key);
  EXPECT_EQ(app.Sql("SELECT draft FROM edited WHERE id = 8"), "private");
}

TEST(Editors, WithoutTheDaemonNoCallGivesANewRowTheDraftOfADeletedOne) {
  Process app("edited");
  const Key written = InsertSeeded(app, 21);
  const Key pending = InsertSeeded(app, 22);
  const Key updated = InsertSeeded(app, 23);
  Must(app->Save(written, DraftOf("early"), kAnyVersion));
  app.AwaitNothingOwed(written);
  const EndedPair ended;
  for (const Key& each : {pending, updated}) Must(app->Save(each, DraftOf("late"), kAnyVersion));
  app.Sql("DELETE FROM edited WHERE id IN (21, 22)");
  app.Sql("INSERT INTO edited (id, title, draft) VALUES (21, 'new', 'own'), (22, 'new', 'own')");
  app.Sql("UPDATE edited SET title = 'by SQL' WHERE id = 23");
  EXPECT_EQ(Latest(app, updated)->Text("draft"), "late");
  for (const Key& each : {written, pending}) {
    EXPECT_EQ(Latest(app, each)->Text("draft"), "own");
    EXPECT_EQ(Theirs(app->Save(each, Title("taken"), kNewRow)), "own");
    const Saved published =
        Must(app->Publish(each, Title("newer"), kAnyVersion, {.draft_tag = kNewestDraft}));
    EXPECT_EQ(Must(app->Get(each, {.after = published.token})).entity->Text("draft"), "own");
  }
  EXPECT_EQ(app.Sql("SELECT string_agg(draft, ' ') FROM edited WHERE id IN (21, 22)"), "own own");
}

TEST(Editors, AColumnWithoutASeedIsNotOverwritten) {
  Process app("proposals");
  const std::string empty = Latest(app, app.Insert("proposals", 12401))->draft_tag;
  const Key key("proposals", 12402);
  app.Sql("INSERT INTO proposals (id, title, draft) VALUES (12402, 'first', 'column')");
  app.AwaitItem(key, "first");
  EXPECT_EQ(Theirs(app->Autosave(key, DraftOf("mine"), empty)), "column");
}

TEST(Editors, ManyAppendAndNoWordIsLost) {
  constexpr int kEditors = 4;
  constexpr size_t kWords = 5;
  Process app("edited");
  const Key key = InsertSeeded(app, 6);
  InThreads(kEditors, [&](int editor) {
    for (size_t words = 0; words < kWords;) {
      const EntityPtr seen = Must(app->Get(key)).entity;
      const Expected<Saved> saved =
          app->Autosave(key, DraftOf(absl::StrCat(seen->Text("draft"), editor)), seen->draft_tag);
      if (saved.is(ErrorClass::kConflict)) continue;
      Must(saved);
      ++words;
    }
  });
  EXPECT_EQ(Latest(app, key)->Text("draft").size(), std::string("seed").size() + kEditors * kWords);
}

TEST(Editors, PublishTakesOnlyTheNamedDraft) {
  Process app("edited");
  const Key key = InsertSeeded(app, 7);
  const auto publish = [&](const std::string& tag) {
    return app->Publish(key, {}, kAnyVersion, {.copy = {{"body", "draft"}}, .draft_tag = tag});
  };
  const std::string seed = Latest(app, key)->draft_tag;
  std::string tag = Must(app->Autosave(key, DraftOf("added"), seed)).draft_tag;
  EXPECT_EQ(Theirs(publish(seed)), "added");
  app.After("fastpath get_owed", [&] {
    tag = Must(app->Autosave(key, DraftOf("overtook"), std::string(tag))).draft_tag;
    app.AwaitNothingOwed(key);
  });
  EXPECT_EQ(Theirs(publish(tag)), "overtook");
  EXPECT_EQ(app.Sql("SELECT concat(body, version) FROM edited WHERE id = 7"), "1");
  Must(publish(tag));
  EXPECT_EQ(app.Sql("SELECT concat(body, version) FROM edited WHERE id = 7"), "overtook2");
}

TEST(Editors, SavesAndConflictsNeedNoPostgres) {
  Process app("stayed");
  const Key key = app.Insert("stayed", 12401);  // Its draft is NULL, and so has no seed.
  const std::string empty = Latest(app, key)->draft_tag;
  Ask("stop_postgres");
  EXPECT_EQ(Told(app->Autosave(key, DraftOf("Ann's"), empty)), "ok");
  EXPECT_EQ(Told(app->Autosave(key, DraftOf("Ann's"), empty)), "ok");
  EXPECT_EQ(Theirs(app->Autosave(key, DraftOf("Bob's"), empty)), "Ann's");
  Ask("start_postgres");
  app.AwaitNothingOwed(key);
}

}  // namespace
}  // namespace fastpath::hybrid
