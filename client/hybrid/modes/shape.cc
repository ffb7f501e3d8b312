#include "client/hybrid/modes/shape.h"

#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/modes/move_checks.h"

namespace fastpath::hybrid {
namespace {

std::set<std::string> ColumnsOfKey(const Mapping& mapping) {
  std::set<std::string> columns;
  for (const KeyRule& rule : mapping.key)
    columns.insert(rule.columns.columns().begin(), rule.columns.columns().end());
  return columns;
}

// Empty if nothing speaks against it.
std::string WhyNoShape(const Modes& modes, const Mapping& entity, const Mapping& shape) {
  if (entity.schema != shape.schema || entity.table != shape.table)
    return "its rows come from another table";
  if (ColumnsOfKey(entity) != ColumnsOfKey(shape)) return "its key has other columns";
  for (const Mapping* mapping : {&entity, &shape}) {
    const EntityMode its = modes.Of(mapping->name);
    if (FastpathLeads(its.mode) || its.next)
      return absl::StrCat("PostgreSQL has to lead ", mapping->name);
    if (!mapping->write_behind.empty() && entity.name != shape.name)
      return absl::StrCat("the drafts of ", mapping->name, " would be in only one of them");
  }
  return "";
}

}  // namespace

absl::Status SwitchShape(ModeSession& session, const Mapping& entity, const Mapping& shape) {
  if (const std::string why = WhyNoShape(session.modes(), entity, shape); !why.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(shape.name, " cannot be a shape of ", entity.name, ": ", why));
  }
  session.Say(absl::StrCat("waiting until ", shape.name, " is filled"));
  absl::Status status = session.DrainProjector();
  if (status.ok()) status = session.AwaitCopy(shape.name);
  if (status.ok()) status = CheckNoRowAside(session, shape);
  if (!status.ok()) return status;
  session.Say("verifying all rows");
  VerifyReport report(/*json=*/false);
  VerifyTotals totals;
  status = session.MakeVerifier().Run(shape, report, totals);
  if (!status.ok()) return status;
  report.End(totals);
  if (totals.differences > 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the stores differ: see `fastpath-pair verify ", shape.name, "`. ", kRepairWarning));
  }
  EntityMode now = session.modes().Of(entity.name);
  now.shape = shape.name == entity.name ? "" : shape.name;
  now.table = shape.into;
  status = session.Save(entity.name, std::move(now));
  return status.ok() ? session.AwaitDaemon() : status;
}

}  // namespace fastpath::hybrid
