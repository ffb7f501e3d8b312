// Writes to PostgreSQL.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/repository/internal/draft.h"
#include "client/hybrid/repository/internal/draft_tag.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/repository/internal/transaction.h"
#include "client/hybrid/repository/internal/write.h"
#include "client/hybrid/rows/compare.h"

namespace fastpath::hybrid::repository {
namespace {

// The pair's trigger lets such a transaction write drafts.
Statement AsWriteBehind(bool on) {
  return {absl::StrCat("SELECT pg_catalog.set_config('fastpath.write_behind', '",
                       on ? "drafts" : "", "', true)")};
}

// The transaction of one write.
class RowWrite {
 public:
  RowWrite(Request& request, const RowSql& sql, const std::string& verb)
      : request_(request), sql_(sql) {
    request.store = Store::kPostgres;
    transaction_.emplace(request.stores, verb + " " + request.type.mapping.name, request.until);
  }

  // The last statement returns the row. Also refuses a row that no item could hold.
  Done Change(std::vector<Statement> statements, uint64_t seen) {
    const auto rows = Run(std::move(statements));
    if (!rows.ok()) return rows.error();
    Expected<std::optional<client::Projection>> row = sql_.Read(rows->back());
    if (!row.ok()) return row.error();
    if (!*row) {
      RollBack();
      return ExplainMismatch(request_, seen);
    }
    version_ = request_.type.VersionIn((*row)->values);
    drafts_ = std::move((*row)->drafts).value_or(client::ProjectedDrafts());
    return client::Nothing();
  }

  void RollBack() { transaction_.reset(); }  // A read may need its connection.

  Expected<Saved> Commit(bool deleted = false) {
    const Expected<Lsn> position = transaction_->Commit();
    if (!position.ok()) {
      request_.type.cache.Bust(request_.key, 0);
      return position.error();
    }
    Saved saved{request_.NewToken(), deleted ? 0 : version_};
    // Without a row version, items count as version 0. So the token's reads go to PostgreSQL.
    saved.token.version = std::max<uint64_t>(version_ + (deleted ? 1 : 0), 1);
    saved.token.position = *position;
    saved.token.deleted = deleted;
    request_.type.cache.NoteOwnWrite(request_.key, saved.token);
    if (EntityType* const shape = request_.type.shape; shape != &request_.type) {
      const Expected<Request> other = request_.In(*shape);
      if (other.ok()) shape->cache.NoteOwnWrite(other->key, saved.token);
    }
    return saved;
  }

  Expected<std::vector<Rows>> Run(std::vector<Statement> statements) {
    return transaction_->Run(std::move(statements));
  }

  // These two are of the row that Change has returned last.
  const client::ProjectedDrafts& drafts() const { return drafts_; }
  std::string DraftTag() const {
    return DraftTagOf(request_.type.mapping, drafts_.row, drafts_.values);
  }

 private:
  Request& request_;
  const RowSql& sql_;
  std::optional<Transaction> transaction_;
  client::ProjectedDrafts drafts_;
  uint64_t version_ = 0;
};

// Locks the row, and fails unless it has the named draft together with `draft`. The draft's own
// values count for that, since a column may round them.
Done LockIfDraftIs(Request& request, RowWrite& write, const Draft& draft, uint64_t seen,
                   const std::string& draft_tag, std::vector<Statement> first = {}) {
  const Mapping& mapping = request.type.mapping;
  first.push_back(request.Sql()->Lock(seen));
  const Done locked = write.Change(std::move(first), seen);
  if (!locked.ok()) return locked;
  const bool belongs = draft.BelongsTo(write.drafts());
  const std::string tag =
      DraftTagAfter(mapping, write.DraftTag(), belongs ? ValuesOf(mapping, draft) : client::Item());
  if (draft_tag == kNewestDraft || draft_tag == tag) return locked;
  write.RollBack();
  return OtherDraft(request, ReadLatest(request));
}

// Returns the columns that `draft` has to set in the locked row.
Expected<Assignments> ColumnsToSet(Request& request, const RowWrite& write, const Draft& draft) {
  if (!draft.BelongsTo(write.drafts()) || draft.id.saved == write.drafts().saved)
    return Assignments();
  return ColumnsOf(*request.type.table, draft);
}

}  // namespace

Expected<Saved> InsertRow(Request& request, const Assignments& values) {
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  RowWrite write(request, *sql, "create");
  const Done changed = write.Change({sql->Insert(values)}, kNewRow);
  Expected<Saved> saved = changed.ok() ? write.Commit() : changed.error();
  if (saved.ok()) saved->draft_tag = write.DraftTag();
  return saved;
}

Expected<Saved> UpdateRow(Request& request, const Assignments& values, uint64_t seen) {
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  RowWrite write(request, *sql, "save");
  const Done changed = write.Change({sql->Update(values, seen)}, seen);
  return changed.ok() ? write.Commit() : changed.error();
}

// It reads the draft first, so that no lock is held while Fastpath is asked.
Expected<Saved> PublishRow(Request& request, Assignments values, uint64_t seen,
                           const PublishOptions& options) {
  const EntityTable& table = *request.type.table;
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  request.store = Store::kFastpath;
  const Expected<Draft> draft = request.type.has_drafts() ? ReadDraft(request) : Draft();
  if (!draft.ok()) return draft.error();
  RowWrite write(request, *sql, "publish");
  if (request.type.has_drafts()) {
    const Done locked =
        LockIfDraftIs(request, write, *draft, seen, *options.draft_tag, {AsWriteBehind(true)});
    if (!locked.ok()) return locked.error();
    Expected<Assignments> drafts = ColumnsToSet(request, write, *draft);
    if (!drafts.ok()) return drafts.error();
    values.merge(*drafts);
  }
  for (const auto& [target, source] : options.copy) {
    const size_t from = table.Find(source)->column;
    values[table.Find(target)->column] =
        values.contains(from) ? values[from] : Assignment{{}, from};
  }
  if (Done changed = write.Change({sql->Update(values, seen)}, seen); !changed.ok())
    return changed.error();
  if (request.type.has_drafts() && !options.also.empty()) {
    if (const auto rows = write.Run({AsWriteBehind(false)}); !rows.ok()) return rows.error();
  }
  for (const Statement& statement : options.also) {
    if (const auto rows = write.Run({statement}); !rows.ok()) return rows.error();
  }
  Expected<Saved> saved = write.Commit();
  if (!saved.ok()) return saved;
  saved->draft_version = write.drafts().saved;
  saved->token.item_version = std::min(write.drafts().saved, draft->item_version);
  return saved;
}

Expected<Saved> DeleteRow(Request& request, uint64_t seen, const NamedDraft& tag) {
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  request.store = Store::kFastpath;
  const Expected<Draft> draft = NamesDraft(tag) ? ReadDraft(request) : Draft();
  if (!draft.ok()) return draft.error();
  RowWrite write(request, *sql, "delete");
  if (NamesDraft(tag)) {
    if (Done locked = LockIfDraftIs(request, write, *draft, seen, *tag); !locked.ok())
      return locked.error();
  }
  const Done changed = write.Change({sql->Delete(seen)}, seen);
  return changed.ok() ? write.Commit(/*deleted=*/true) : changed.error();
}

}  // namespace fastpath::hybrid::repository
