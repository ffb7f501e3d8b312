#include "client/hybrid/setup/publication.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// Changing a publication takes a lock that stops no query and no write. Autovacuum gives it up
// after a second, so the first wait is a little longer.
constexpr int kFirstAlterWaitMs = 1200;
constexpr int kLaterLockWaitMs = 20;

// Without ONLY the statement would also reach inheriting tables.
std::string OnlyTables(const std::vector<const Family*>& tables) {
  return absl::StrJoin(tables, ", ", [](std::string* out, const Family* family) {
    absl::StrAppend(out, "ONLY ", family->table().Quoted());
  });
}

std::string Alter(const Publication& publication) {
  return absl::StrCat("ALTER PUBLICATION ", Postgres::QuoteName(publication.name));
}

class Mender {
 public:
  Mender(Postgres& postgres, const Catalogue& catalogue, bool patient)
      : postgres_(postgres),
        catalogue_(catalogue),
        publication_(catalogue.publication),
        patient_(patient) {}

  absl::StatusOr<Mended> Run(const std::set<uint32_t>& wanted) {
    std::vector<const Family*> missing;
    for (const Family& family : catalogue_.families) {
      if (!family.entry.id.empty()) RemoveIfHarmed(family);
      if (wanted.contains(family.table().id) && !IsPublished(publication_, family)) {
        missing.push_back(&family);
      }
    }
    if (publication_.id.empty()) {
      Refuse(missing, Change(PublishSql(publication_, missing), "make"));
    } else if (!missing.empty()) {
      Add(missing);
    }
    if (!broken_.ok()) return broken_;
    return std::move(mended_);
  }

 private:
  // Returns why PostgreSQL refused the statement; empty if it did not.
  std::string Change(const std::string& sql, const std::string& verb) {
    if (!broken_.ok()) return Words(broken_);
    const absl::StatusOr<Rows> done = postgres_.Query(
        absl::StrCat("SET LOCAL lock_timeout = ",
                     patient_ && !mended_.locked ? kFirstAlterWaitMs : kLaterLockWaitMs, "; ", sql),
        absl::StrCat(verb, " the publication ", publication_.name));
    mended_.changed |= done.ok();
    if (done.ok()) return "";
    if (!absl::IsFailedPrecondition(done.status())) broken_ = done.status();
    const std::string state = SqlState(done.status());
    if (state == "55P03" || state == "40P01") {
      mended_.locked = true;
      return Words(done.status());
    }
    return absl::StrCat(Words(done.status()),
                        ". Or let a superuser, or the owner of the tables, run: ", sql);
  }

  void Refuse(const std::vector<const Family*>& tables, const std::string& why) {
    if (why.empty()) return;
    for (const Family* const family : tables) mended_.refusals[family->table().id] = why;
  }

  void RemoveIfHarmed(const Family& family) {
    const Hazards hazards = UpdateHazards(publication_, family);
    if (hazards.empty()) return;
    const std::string sql =
        absl::StrCat(Alter(publication_), " DROP TABLE ", OnlyTables({&family}));
    if (publication_.own && family.entry.listed && Change(sql, "take a table out of").empty()) {
      spdlog::error("table_unpublished table={} reason=\"{}\"", family.table().Shown(),
                    hazards.front().Text());
      return;
    }
    mended_.harms.push_back(absl::StrCat(
        "the publication ", publication_.name, " makes statements fail: ", hazards.front().Text(),
        family.entry.listed ? absl::StrCat(" Or let its owner run: ", sql) : ""));
  }

  void Add(const std::vector<const Family*>& missing) {
    if (!publication_.complete || !publication_.via_root) {
      const std::string sql = CompleteSql(publication_);
      const bool safe = publication_.complete || (!publication_.wide && mended_.harms.empty());
      Refuse(missing, safe ? Change(sql, "change")
                           : absl::StrCat("the publication ", publication_.name, " does not tell ",
                                          "all changes. If all its tables have a replica ",
                                          "identity, run: ", sql));
    }
    // One at a time, so that the pair never holds one table's lock while it waits for another's.
    for (const Family* const family : missing) {
      if (!family->entry.id.empty() || mended_.refusals.contains(family->table().id)) continue;
      Refuse({family}, Change(PublishSql(publication_, {family}), "add a table to"));
    }
  }

  Postgres& postgres_;
  const Catalogue& catalogue_;
  const Publication& publication_;
  const bool patient_;
  Mended mended_;
  absl::Status broken_;  // The connection cannot be used any more.
};

}  // namespace

bool IsPublished(const Publication& publication, const Family& family) {
  return !family.entry.id.empty() && publication.complete &&
         (publication.via_root || !family.partitioned());
}

std::string PublishSql(const Publication& publication, const std::vector<const Family*>& tables) {
  const std::string name = Postgres::QuoteName(publication.name);
  if (!publication.id.empty()) {
    return absl::StrCat(Alter(publication), " ADD TABLE ", OnlyTables(tables));
  }
  return absl::StrCat("CREATE PUBLICATION ", name, tables.empty() ? "" : " FOR TABLE ",
                      OnlyTables(tables), " WITH (publish_via_partition_root = true)");
}

std::string CompleteSql(const Publication& publication) {
  return absl::StrCat(Alter(publication), " SET (publish = 'insert, update, delete, truncate', ",
                      "publish_via_partition_root = true)");
}

absl::StatusOr<Mended> MendPublication(Postgres& postgres, const Catalogue& catalogue,
                                       const std::set<uint32_t>& wanted, bool patient) {
  return Mender(postgres, catalogue, patient).Run(wanted);
}

}  // namespace fastpath::hybrid
