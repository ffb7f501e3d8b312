#include "client/hybrid/modes/read_only.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/modes/move.h"
#include "client/hybrid/write_behind/backlog.h"

namespace fastpath::hybrid {
namespace {

Guards GuardsOfPair(ModeSession& session) {
  return {session.postgres(), session.records().pair(), "", session.options().limit};
}

// PostgreSQL's tables that the pair reads or writes, quoted.
std::set<std::string> MappedTables(const ModeSession& session) {
  std::set<std::string> tables;
  const auto add = [&](const std::string& schema, const std::string& name) {
    tables.insert(absl::StrCat(Postgres::QuoteName(schema), ".", Postgres::QuoteName(name)));
  };
  for (const Mapping& mapping : session.config().mappings) {
    if (session.modes().Of(mapping.name).mode == Mode::kFastpathOnly) continue;
    add(mapping.schema, mapping.table);
    if (!mapping.query) continue;
    for (const QueryTable& table : mapping.query->tables) add(table.schema, table.name);
  }
  return tables;
}

bool IsTarget(const PairConfig& config, const std::string& table) {
  return std::any_of(config.mappings.begin(), config.mappings.end(),
                     [&](const Mapping& mapping) { return mapping.into == table; });
}

// Saves the tables' names before any is switched, so that the end finds them all.
absl::Status ChooseTables(ModeSession& session, const std::vector<std::string>& except) {
  const auto tables = session.client().ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  Modes modes = session.modes();
  std::set<std::string> chosen(modes.switched.begin(), modes.switched.end());
  std::set<std::string> unmet(except.begin(), except.end());
  for (const api::Table& table : *tables) {
    const std::string& name = table.name();
    const bool spared = !IsTarget(session.config(), name) && !chosen.contains(name) &&
                        (unmet.erase(name) > 0 || name.starts_with("fastpath_"));
    if (!spared && !table.read_only()) chosen.insert(name);
  }
  if (!unmet.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--except ", *unmet.begin(),
        ": name a table that exists, that no mapping writes, and that is not switched already"));
  }
  modes.switched.assign(chosen.begin(), chosen.end());
  modes.read_only = ReadOnly::kStarting;
  return session.Save(std::move(modes));
}

absl::Status HoldTables(ModeSession& session, bool on) {
  api::ClusterRequest request;
  request.set_hold_tables(on);
  const auto held = session.client().ManageCluster(request).Wait();
  return held.ok() ? absl::OkStatus() : ToStatus(held.failure(), "switch the creation of tables");
}

absl::Status SwitchTables(ModeSession& session, bool on) {
  for (const std::string& table : session.modes().switched) {
    absl::Status status = session.SetReadOnly(table, on);
    if (!status.ok() && !absl::IsNotFound(status)) return status;
  }
  return absl::OkStatus();
}

absl::Status StopFastpath(ModeSession& session, const std::vector<std::string>& except) {
  session.Say("stopping writes to Fastpath");
  if (absl::Status status = HoldTables(session, true); !status.ok()) return status;
  // A table may have been created since the first choice.
  if (absl::Status status = ChooseTables(session, except); !status.ok()) return status;
  if (absl::Status status = SwitchTables(session, true); !status.ok()) return status;
  session.Say("draining write-behind");
  const auto tables = session.client().ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  for (const api::Table& table : *tables) {
    if (!table.has_write_behind() || !IsTarget(session.config(), table.name())) continue;
    const absl::StatusOr<Backlog> left = DrainBacklog(
        session.client(), table.name(), session.options().limit, session.options().stop);
    if (!left.ok()) return left.status();
    if (left->aside == 0) continue;
    session.Say(absl::StrCat("warning: PostgreSQL has refused changes of ", table.name(),
                             ", which stay in Fastpath: `fastpath-pair owed` shows them"));
  }
  return absl::OkStatus();
}

absl::Status StopPostgres(ModeSession& session) {
  session.Say("stopping writes to PostgreSQL");
  for (const std::string& table : MappedTables(session)) {
    absl::Status status = GuardsOfPair(session).Set(Guard::kReadOnly, table);
    if (!status.ok()) return status;
  }
  session.Say("draining the projector");
  absl::Status status = session.DrainProjector();
  const PairConfig projected = ProjectedPart(session.config(), session.modes());
  for (const Mapping& mapping : projected.mappings) {
    if (status.ok()) status = session.AwaitCopy(mapping.name);
  }
  return status;
}

absl::Status SaveState(ModeSession& session, ReadOnly state) {
  Modes modes = session.modes();
  modes.read_only = state;
  if (state == ReadOnly::kOff) modes.switched.clear();
  return session.Save(std::move(modes));
}

absl::Status WithWayOut(const absl::Status& status) {
  if (status.ok()) return status;
  return {status.code(), absl::StrCat(status.message(),
                                      "\nsome writes are refused now: run `fastpath-pair "
                                      "read-only` again, with `on` or `off`")};
}

}  // namespace

absl::Status StartReadOnly(ModeSession& session, const std::vector<std::string>& except) {
  if (absl::Status status = CheckNoMove(session.modes()); !status.ok()) return status;
  for (const std::string& table : MappedTables(session)) {
    if (absl::Status status = GuardsOfPair(session).Prepare(table); !status.ok()) return status;
  }
  if (absl::Status status = ChooseTables(session, except); !status.ok()) return status;
  absl::Status status = StopFastpath(session, except);
  if (status.ok()) status = StopPostgres(session);
  return WithWayOut(status.ok() ? SaveState(session, ReadOnly::kOn) : status);
}

// PostgreSQL comes first, so that write-behind can always deliver what Fastpath takes.
absl::Status EndReadOnly(ModeSession& session) {
  if (session.modes().read_only != ReadOnly::kOff) {
    if (absl::Status status = SaveState(session, ReadOnly::kEnding); !status.ok()) return status;
  }
  session.Say("resuming writes");
  absl::Status status = GuardsOfPair(session).Remove(Guard::kReadOnly);
  if (status.ok()) status = SwitchTables(session, false);
  if (status.ok()) status = HoldTables(session, false);
  return WithWayOut(status.ok() ? SaveState(session, ReadOnly::kOff) : status);
}

}  // namespace fastpath::hybrid
