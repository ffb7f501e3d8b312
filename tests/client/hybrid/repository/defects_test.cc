// The four defects of writing to both stores by hand (client/hybrid/DESIGN.md). Each scenario runs
// on the usual sketch, where it must go wrong, and on the repository.
#include "tests/client/hybrid/repository/servers.h"

namespace fastpath::hybrid {
namespace {

class Notes {
 public:
  explicit Notes(std::string table) : table_(std::move(table)) {}
  virtual ~Notes() = default;
  virtual void Save(int id, const std::string& title) = 0;
  virtual Entity Get(int id) = 0;
  virtual void Settle(int id) = 0;  // Waits for its background work.

  Key KeyOf(int id) const { return Key(table_, id); }
  void SaveAndSettle(int id, const std::string& title) { Save(id, title), Settle(id); }
  std::string Row(int id) {
    return app.Sql(absl::StrCat("SELECT title FROM ", table_, " WHERE id = ", id));
  }

  Process app{"notes"};

 private:
  std::string table_;
};

// Upserts the row, puts the item, and deletes the cache's key.
class SketchNotes : public Notes {
 public:
  SketchNotes() : Notes("sketch") {
    api::Table table;
    table.set_name("sketch");
    table.mutable_partition_key()->set_name("id");
    table.mutable_partition_key()->set_type(api::N);
    (void)app->fastpath().CreateTable(table).Wait();
  }
  void Save(int id, const std::string& title) override {
    app.Sql(absl::StrCat("INSERT INTO sketch VALUES (", id, ", '", title,
                         "') ON CONFLICT (id) DO UPDATE SET title = excluded.title"));
    Put(id, title);
    cache_.erase(id);
  }
  Entity Get(int id) override {
    if (cache_.contains(id)) return cache_[id];
    if (Entity item = app.ItemOf(KeyOf(id)); !item.Text("title").empty()) return cache_[id] = item;
    const std::string title = Row(id);
    app->metrics().Calls(Store::kPostgres, "get").Record(SteadyNow());  // For Process::After.
    Put(id, title);
    return cache_[id] = {Title(title)};
  }
  void Settle(int) override {}

  std::chrono::milliseconds deadline = kPatience;

 private:
  void Put(int id, const std::string& title) {
    const client::Item item = MakeItem({{"id", id}, {"title", title}});
    (void)app->fastpath().Put("sketch", item, client::PutOptions().Deadline(deadline)).Wait();
  }
  std::map<int, Entity> cache_;
};

class RepositoryNotes : public Notes {
 public:
  RepositoryNotes() : Notes("notes") {}
  void Save(int id, const std::string& title) override {
    Must(app->Save(KeyOf(id), Title(title), Row(id) == "no row" ? kNewRow : kAnyVersion));
  }
  Entity Get(int id) override { return *Must(app->Get(KeyOf(id))).entity; }
  void Settle(int id) override {
    app.AwaitItem(KeyOf(id), Row(id));
    app.passed = app.passed.load() + 1min;  // It no longer remembers its own write.
  }
};

class Defects : public testing::Test {
 protected:
  SketchNotes sketch_;
  RepositoryNotes ours_;
};

TEST_F(Defects, APutOfTheRowErasesOtherAttributes) {
  const auto scenario = [](Notes& notes) {
    notes.SaveAndSettle(21, "first");
    Must(notes.app->fastpath().Update(notes.KeyOf(21), client::Update().Set("visits", 3)));
    notes.SaveAndSettle(21, "second");
    return notes.Get(21).Integer("visits");
  };
  EXPECT_EQ(scenario(sketch_), 0);
  EXPECT_EQ(scenario(ours_), 3);
}

TEST_F(Defects, TheFallbackCachesAnEntityWithoutOtherAttributes) {
  const auto scenario = [](Notes& notes) {
    notes.SaveAndSettle(22, "first");
    Must(notes.app->fastpath().Put(notes.KeyOf(22).table, MakeItem({{"id", 22}, {"visits", 3}})));
    EXPECT_EQ(notes.Get(22).Text("title"), "first");
    return notes.Get(22).Integer("visits");
  };
  EXPECT_EQ(scenario(sketch_), 0);
  EXPECT_EQ(scenario(ours_), 3);
}

TEST_F(Defects, ARefillWritesAnOlderRowOverANewerOne) {
  const auto scenario = [](Notes& notes) {
    notes.SaveAndSettle(23, "older");
    Must(notes.app->fastpath().Delete(notes.KeyOf(23)));
    notes.app.After("postgres get", [&] { notes.SaveAndSettle(23, "newer"); });
    EXPECT_EQ(notes.Get(23).Text("title"), "older");
    return notes.Get(23).Text("title");
  };
  EXPECT_EQ(scenario(sketch_), "older");
  EXPECT_EQ(scenario(ours_), "newer");
  EXPECT_GT(ours_.app.Calls(Store::kFastpath, "refill"), 0);
}

TEST_F(Defects, AFailedSecondWriteLeavesTheItemOldForEver) {
  sketch_.SaveAndSettle(24, "before");
  ours_.SaveAndSettle(24, "before");
  Ask("kill_fastpath");
  sketch_.deadline = 50ms;
  sketch_.Save(24, "during");
  ours_.Save(24, "during");
  Eventually("the row stands in for the item", [&] {
    const auto got = ours_.app->Get(ours_.KeyOf(24), {.deadline = 400ms});
    return got.ok() && got->entity->only_row && got->entity->Text("title") == "during";
  });
  EXPECT_TRUE(ours_.app.HasMetric("cache_entries{cache=\"entities\"} 0"));
  Ask("start_fastpath");
  ours_.Settle(24);
  EXPECT_EQ(sketch_.Get(24).Text("title"), "before");
  EXPECT_EQ(ours_.Get(24).Text("title"), "during");
}

}  // namespace
}  // namespace fastpath::hybrid
