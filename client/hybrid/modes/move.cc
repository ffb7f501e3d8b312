#include "client/hybrid/modes/move.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/modes/handover.h"
#include "client/hybrid/modes/leave.h"
#include "client/hybrid/modes/move_checks.h"
#include "client/hybrid/rows/entity_rules.h"
#include "client/hybrid/state/compared.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/new_columns.h"
#include "client/hybrid/write_behind/own_guard.h"

namespace fastpath::hybrid {
namespace {

class Move {
 public:
  Move(ModeSession& session, const Mapping& mapping, const MoveRequest& request)
      : session_(session),
        mapping_(mapping),
        request_(request),
        guards_(session.postgres(), session.records().pair(), mapping.name,
                session.options().limit) {}

  absl::Status Run() {
    const EntityMode before = now();
    if (session_.modes().HasLeft(mapping_.name)) return absl::OkStatus();
    const bool led = FastpathLeads(before.mode) || FastpathLeads(request_.to);
    if (led || before.next || request_.take_over) {
      if (absl::Status status = ReadTable(); !status.ok()) return status;
    }
    if (before.next == before.mode) return Finish();
    if (before.next && request_.to == before.mode) return Cancel();
    if (request_.take_over) {
      if (absl::Status status = TakeOver(); !status.ok()) return status;
    }
    if (before.mode == Mode::kFastpath && !before.next) {
      absl::Status status = CheckRowsAreOwn(session_.postgres(), *table_);
      if (status.ok()) status = TakeNewColumns();
      if (!status.ok()) return status;
    }
    return led && request_.to != before.mode ? ChangeLeader() : KeepLeader();
  }

 private:
  EntityMode now() const { return session_.modes().Of(mapping_.name); }
  std::string rows() const { return QuotedTable(table_->relation()); }

  absl::Status ReadTable() {
    absl::StatusOr<EntityTable> table =
        EntityTable::Read(session_.postgres(), session_.client(), mapping_);
    if (!table.ok()) {
      if (!absl::IsFailedPrecondition(CheckLeftTableIsFree(session_.postgres(), mapping_)))
        return table.status();
      return {table.status().code(), absl::StrCat(table.status().message(),
                                                  "\nif an earlier move has renamed the table to ",
                                                  LeftTableOf(mapping_), ", rename it back first")};
    }
    table_.emplace(*std::move(table));
    return guards_.Prepare(rows());
  }

  absl::Status Save(Mode mode, std::optional<Mode> next) {
    EntityMode entity = now();
    entity.chosen |= mode != entity.mode || (!next && !entity.next);  // Not by a cancelled move.
    entity.mode = mode;
    entity.next = next;
    if (next) entity.shape.clear();  // CheckMove has found that it is retired.
    if (entity.shape.empty()) entity.table = mapping_.into;
    return session_.Save(mapping_.name, std::move(entity));
  }

  // The other pair may have made rows without their sequences.
  absl::Status TakeOver() {
    session_.Say("removing the triggers of other pairs");
    absl::Status status =
        RemoveOtherWriters(session_.postgres(), mapping_, session_.options().limit);
    if (!status.ok()) return status;
    if (!FastpathLeads(now().mode)) return AdvanceSequences(session_.postgres(), *table_);
    status = session_.SetReadOnly(mapping_.into, true);
    if (status.ok()) status = guards_.Set(Guard::kRows, rows(), Columns());
    if (status.ok()) status = VouchForRows(session_.postgres(), *table_, /*own=*/false);
    if (status.ok()) status = RewriteRows(session_, *table_);
    if (status.ok()) status = VouchForRows(session_.postgres(), *table_, /*own=*/true);
    if (!status.ok()) {
      return {status.code(),
              absl::StrCat(status.message(), "\nwrites are paused until this command succeeds")};
    }
    if (session_.modes().read_only != ReadOnly::kOff) return status;
    return session_.SetReadOnly(mapping_.into, false);
  }

  // Repositories need them once PostgreSQL is gone.
  absl::Status SaveRules() {
    const absl::StatusOr<EntityRules> rules = EntityRules::Read(session_.postgres(), *table_);
    if (!rules.ok()) return rules.status();
    api::UpdateTableRequest change;
    change.set_entity_rules(rules->Encode());
    return session_.Change(mapping_.into, std::move(change));
  }

  // The daemon reports new columns until Enforce, so their values are written before it. The second
  // round is for values that programs wrote in between.
  absl::Status TakeNewColumns() {
    const absl::StatusOr<api::Table> target = session_.Describe(mapping_.into);
    if (!target.ok()) return target.status();
    if (target->write_behind().items() && !target->write_behind().unfed() &&
        request_.to == Mode::kFastpath) {
      if (absl::Status left = CheckNoNewSecret(session_.client(), *table_); !left.ok()) return left;
    }
    const std::vector<std::string> names = NewAttributes(*table_, *target);
    if (names.empty()) return absl::OkStatus();
    session_.Say(absl::StrCat("writing new columns behind: ", absl::StrJoin(names, ", ")));
    const auto write = [&] {
      return WriteAttributes(session_.client(), session_.postgres(), *table_, names);
    };
    absl::Status status = write();
    if (status.ok()) status = Enforce();
    return status.ok() ? write() : status;
  }

  absl::Status KeepLeader() {
    absl::Status status;
    if (!now().chosen && !mapping_.protect) {
      if (!request_.confirmed) status = CheckProtection(session_, mapping_);
      if (!status.ok()) return status;
      session_.Say(
          absl::StrCat("programs can no longer write the mapped attributes in any item of ",
                       mapping_.into, ", also under keys that are not this mapping's"));
    }
    if (request_.to == Mode::kFastpathReads) status = session_.AwaitCopy(mapping_.name);
    if (status.ok()) status = Save(request_.to, std::nullopt);
    if (status.ok()) status = Enforce();
    return status.ok() ? session_.AwaitDaemon() : status;
  }

  absl::Status ChangeLeader() {
    if (absl::Status status = Begin(); !status.ok()) return status;
    absl::Status status = session_.AwaitDaemon();
    if (status.ok()) status = PauseAndDrain();
    if (status.ok()) status = Verify();
    if (status.ok() && !FastpathLeads(request_.to)) status = PrepareWayBack();
    if (status.ok()) status = Save(request_.to, request_.to);
    if (status.ok()) return Finish();
    if (const absl::Status cancelled = Cancel(); !cancelled.ok())
      session_.Say(absl::StrCat("cannot cancel: ", cancelled.message()));
    return status;
  }

  absl::Status Begin() {
    const absl::StatusOr<api::Table> target = session_.Describe(mapping_.into);
    if (!target.ok()) return target.status();
    if (target->read_only() && !now().next) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the table ", mapping_.into, " is read-only, and a move would make it writable"));
    }
    absl::Status status;
    if (request_.to == Mode::kFastpath) status = CheckReadyToLead(session_, *table_);
    if (request_.to == Mode::kFastpathOnly) {
      status = CheckNoSecretLeft(*table_);
      if (status.ok()) status = CheckNoOtherReaders(session_, *table_);
      if (status.ok()) status = CheckLeftTableIsFree(session_.postgres(), mapping_);
    }
    if (status.ok() && !now().next) status = CheckLossesAreNamed(session_, *table_, request_);
    if (status.ok() && request_.to == Mode::kFastpathOnly) status = SaveRules();
    if (status.ok() && request_.to != Mode::kFastpathOnly && !request_.accept_differences)
      status = CheckComparedReads(session_, mapping_, request_.compared_reads);
    return status.ok() ? Save(now().mode, request_.to) : status;
  }

  absl::Status PauseAndDrain() {
    session_.Say("pausing writes to Fastpath");
    if (absl::Status status = session_.SetReadOnly(mapping_.into, true); !status.ok())
      return status;
    session_.Say("draining write-behind");
    const absl::StatusOr<Backlog> left = DrainBacklog(
        session_.client(), mapping_.into, session_.options().limit, session_.options().stop);
    if (!left.ok()) return left.status();
    if (left->aside > 0) {
      return absl::FailedPreconditionError(absl::StrCat("PostgreSQL has refused changes of ",
                                                        mapping_.name,
                                                        ": `fastpath-pair owed` shows them"));
    }
    session_.Say("pausing writes to PostgreSQL");
    if (absl::Status status = guards_.Set(Guard::kPause, rows()); !status.ok()) return status;
    session_.Say("draining the projector");
    return session_.DrainProjector();
  }

  absl::Status Verify() {
    session_.Say("verifying all rows");
    absl::Status status;
    if (request_.to == Mode::kFastpath) {
      status = CheckOnlyWritingPair(session_.postgres(), mapping_);
      // The last write may have been a TRUNCATE.
      if (status.ok()) status = session_.AwaitCopy(mapping_.name);
      if (status.ok()) status = CheckNoRowAside(session_, mapping_);
    }
    return status.ok() ? VerifyAtRest(session_, *table_, request_.accept_differences) : status;
  }

  // The daemon projects as soon as the mode is saved, so the table has to take rows by then.
  absl::Status PrepareWayBack() {
    const absl::Status status = AdvanceSequences(session_.postgres(), *table_);
    return status.ok() ? SetWriteBehind(WriteBehindOf(table_->binding().mapping, Led::kDrafts))
                       : status;
  }

  // Cancel and Finish save the record first: that stops any earlier command.
  absl::Status Cancel() {
    session_.Say(absl::StrCat("cancelling: the mode stays ", NameOf(now().mode)));
    absl::Status status = Save(now().mode, now().next);
    // It sets no guard: that would wait for the open transaction that may have ended the move.
    if (status.ok() && FastpathLeads(now().mode)) status = LetFastpathLead();
    return status.ok() ? Resume() : status;
  }

  absl::Status Finish() {
    session_.Say("turning");
    absl::Status status = Save(now().mode, now().next);
    if (status.ok()) status = session_.AwaitDaemon();
    if (status.ok())
      status = ComparedReads(session_.client(), session_.records().pair(), mapping_.name).Forget();
    if (status.ok() && !FastpathLeads(now().mode)) {
      session_.Say("copying all rows");
      status = session_.AwaitCopy(mapping_.name);
      if (status.ok()) status = session_.DrainProjector();
    }
    if (status.ok()) status = Enforce();
    return status.ok() ? Resume() : status;
  }

  absl::Status Resume() {
    session_.Say("resuming writes");
    absl::Status status = guards_.Remove(Guard::kPause);
    if (status.ok()) status = session_.SetReadOnly(mapping_.into, false);
    return status.ok() ? Save(now().mode, std::nullopt) : status;
  }

  // Lets each store refuse what it does not lead. The daemon protects projected attributes, and
  // the columns of drafts.
  absl::Status Enforce() {
    if (!FastpathLeads(now().mode)) return guards_.Remove(Guard::kRows);
    absl::Status status = guards_.Set(Guard::kRows, rows(), Columns());
    if (status.ok()) status = VouchForRows(session_.postgres(), *table_, /*own=*/true);
    return status.ok() ? LetFastpathLead() : status;
  }

  absl::Status LetFastpathLead() {
    api::UpdateTableRequest unprotect;
    unprotect.mutable_projection();
    const absl::Status status = session_.Change(mapping_.into, unprotect);
    api::WriteBehind settings;
    if (now().mode == Mode::kFastpath)
      settings = WriteBehindOf(table_->binding().mapping, Led::kRows);
    settings.set_unfed(now().mode == Mode::kFastpathOnly);
    return status.ok() ? SetWriteBehind(std::move(settings)) : status;
  }

  absl::Status SetWriteBehind(api::WriteBehind settings) {
    api::UpdateTableRequest change;
    *change.mutable_write_behind() = std::move(settings);
    return session_.Change(mapping_.into, std::move(change));
  }

  std::vector<std::string> Columns() const {
    std::vector<std::string> names;
    const auto add = [&](size_t place) { names.push_back(table_->relation().columns[place].name); };
    std::ranges::for_each(table_->key_columns(), add);
    for (const EntityTable::Field& field : table_->fields()) add(field.column);
    return names;
  }

  ModeSession& session_;
  const Mapping& mapping_;
  const MoveRequest request_;
  Guards guards_;
  std::optional<EntityTable> table_;  // Only if PostgreSQL's table needs guards.
};

}  // namespace

absl::Status MoveEntity(ModeSession& session, const Mapping& mapping, const MoveRequest& request) {
  absl::Status status = CheckMove(session.config(), session.modes(), mapping, request);
  if (status.ok()) status = Move(session, mapping, request).Run();
  const EntityMode now = session.modes().Of(mapping.name);
  if (status.ok() || !now.next) return status;
  return {status.code(), absl::StrCat(status.message(), "\n", UnfinishedMove(mapping.name, now))};
}

absl::Status CheckNoMove(const Modes& modes) {
  for (const auto& [name, entity] : modes.entities) {
    if (entity.next)
      return absl::FailedPreconditionError("a move is unfinished, and " +
                                           UnfinishedMove(name, entity));
  }
  return absl::OkStatus();
}

std::string UnfinishedMove(const std::string& name, const EntityMode& entity) {
  const std::string command = absl::StrCat("`fastpath-pair mode ", name, " ");
  std::string text =
      absl::StrCat("writes may be paused: ", command, NameOf(*entity.next), "` finishes the move");
  if (entity.next != entity.mode)
    absl::StrAppend(&text, ", ", command, NameOf(entity.mode), "` cancels it");
  return text;
}

}  // namespace fastpath::hybrid
