#include "client/hybrid/modes/move_checks.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/state/compared.h"
#include "client/hybrid/write_behind/write_rows.h"

namespace fastpath::hybrid {
namespace {

template <class... Parts>
absl::Status Objection(const Parts&... parts) {
  return absl::FailedPreconditionError(absl::StrCat(parts...));
}

absl::Status CheckAlone(const PairConfig& config, const Modes& modes, const Mapping& mapping) {
  const std::string cannot = absl::StrCat("Fastpath cannot lead ", mapping.name, ": ");
  if (mapping.query) return Objection(cannot, "the result of a query cannot be written back");
  for (const Mapping& other : config.mappings) {
    if (other.name == mapping.name) continue;
    const EntityMode its = modes.Of(other.name);
    if (other.into == mapping.into)
      return Objection(cannot, "mapping ", other.name, " also writes the table ", mapping.into,
                       ". Give it a table of its own");
    if (its.shape == mapping.name || modes.Of(mapping.name).shape == other.name) {
      return Objection(cannot, "it and ", other.name,
                       " are two shapes of one entity. Retire one of them first");
    }
    const bool writes = FastpathLeads(its.mode) || its.next || !other.write_behind.empty();
    if (writes && other.schema == mapping.schema && other.table == mapping.table)
      return Objection(cannot, "mapping ", other.name, " writes its rows, too");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckMove(const PairConfig& config, const Modes& modes, const Mapping& mapping,
                       const MoveRequest& request) {
  const std::string& name = mapping.name;
  const EntityMode now = modes.Of(name);
  if ((now.next || FastpathLeads(now.mode)) && now.table != mapping.into) {
    return Objection(mapping.place, ": the items of ", name, " are in the table ", now.table,
                     ": name it in `into` again");
  }
  if (request.accept_differences && !FastpathLeads(now.mode) && now.next != now.mode) {
    return Objection("--accept-differences is only for leaving the mode fastpath");
  }
  if (request.to == now.mode) return absl::OkStatus();
  if (now.mode == Mode::kFastpathOnly)
    return Objection(name, " is in the mode fastpath-only, which has no way back");
  if (now.next && now.next != request.to)
    return Objection("a move is unfinished: run `fastpath-pair mode ", name, " ", NameOf(*now.next),
                     "` first");
  if (!FastpathLeads(now.mode) && !FastpathLeads(request.to)) return absl::OkStatus();
  if (modes.read_only != ReadOnly::kOff)
    return Objection("the leader cannot change in read-only mode");
  if (FastpathLeads(request.to) && static_cast<int>(request.to) != static_cast<int>(now.mode) + 1) {
    return Objection(name, " is in the mode ", NameOf(now.mode), ": the next one is ",
                     kModeNames[static_cast<size_t>(now.mode) + 1]);
  }
  if (request.to == Mode::kFastpathOnly && !request.confirmed) {
    return Objection("PostgreSQL would get no more changes of ", name,
                     ", and there is no way back. To go on, add: --confirm ", name);
  }
  return request.to == Mode::kFastpath ? CheckAlone(config, modes, mapping) : absl::OkStatus();
}

absl::Status CheckReadyToLead(ModeSession& session, const EntityTable& table) {
  const Mapping& mapping = table.mapping();
  if (absl::Status status = session.AwaitCopy(mapping.name); !status.ok()) return status;
  const absl::StatusOr<api::Table> target = session.Describe(mapping.into);
  if (!target.ok()) return target.status();
  if (!mapping.ttl && !target->ttl_attribute().empty()) {
    return Objection("items of ", mapping.into, " expire by `", target->ttl_attribute(),
                     "`, which no column has, and PostgreSQL could not refill them. ",
                     "Remove `ttl` from the mapping and from the table first");
  }
  return CheckWritable(session.postgres(), table, Led::kRows);
}

absl::Status CheckComparedReads(ModeSession& session, const Mapping& mapping, uint64_t demanded) {
  const Mode mode = session.modes().Of(mapping.name).mode;
  const absl::StatusOr<Evidence> evidence =
      ComparedReads(session.client(), session.records().pair(), mapping.name).Read(mode);
  if (!evidence.ok() || evidence->clean >= demanded) return evidence.status();
  return Objection(
      mapping.name, " has ", evidence->clean, " compared reads without a mismatch, and needs ",
      demanded,
      FastpathLeads(mode)
          ? ". If the way back cannot wait, add --compared-reads 0: all rows are still verified"
          : ". Applications gather them in the mode postgres",
      evidence->latest.empty() ? "" : ". The latest mismatch: " + evidence->latest.back());
}

absl::Status CheckNoRowAside(ModeSession& session, const Mapping& mapping) {
  std::string row;
  absl::Status status =
      ReadNotes(session.records().client(), session.records().pair(), [&](Aside note) {
        if (note.mapping == mapping.name) row = std::move(note.row);
      });
  if (!status.ok() || row.empty()) return status;
  return Objection("the row ", row, " of ", mapping.name,
                   " is set aside: change it so that an item can hold it");
}

}  // namespace fastpath::hybrid
