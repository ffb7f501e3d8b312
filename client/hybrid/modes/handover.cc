#include "client/hybrid/modes/handover.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kShownDifferences = 20;

// A mapping that projects every mapped column, also the drafts, and no mark.
Mapping WithAllColumns(const EntityTable& table) {
  Mapping all = table.mapping();
  if (!all.attributes) {
    all.attributes.emplace();
    for (const BoundMapping::BoundAttribute& each : table.binding().mapping.attributes()) {
      if (each.ttl) continue;
      const auto as = std::find_if(all.as.begin(), all.as.end(), [&](const AttributeRule& rule) {
        return rule.attribute == each.name;
      });
      all.attributes->push_back(as == all.as.end() ? AttributeRule{each.name, each.name} : *as);
    }
  }
  for (AttributeRule& draft : std::exchange(all.write_behind, {}))
    all.attributes->push_back(std::move(draft));
  all.exists.clear();
  return all;
}

bool IsOfDraft(const EntityTable& table, const Difference& difference) {
  const EntityTable::Field* const field = table.Find(difference.attribute);
  return field != nullptr && field->draft;
}

}  // namespace

absl::Status VerifyAtRest(ModeSession& session, const EntityTable& table, bool accept) {
  VerifyTotals totals;
  uint64_t without_row = 0;
  const auto tell = [&](const Finding& finding) {
    for (const Difference& difference : finding.differences) {
      if (IsOfDraft(table, difference)) continue;
      if (difference.kind == Difference::Kind::kExtra) ++without_row;
      if (++totals.differences <= kShownDifferences)
        session.Say(TextOf(table.mapping(), finding, difference));
    }
  };
  absl::Status status = session.MakeVerifier().RunAtRest(WithAllColumns(table), tell, totals);
  if (!status.ok()) return status;
  session.Say(TextOf(totals));
  if (totals.unfit > 0)
    return absl::FailedPreconditionError("there are rows that no item can hold: change them first");
  if (without_row > 0) {
    return absl::FailedPreconditionError(
        "there are items without a row: delete them, or write them again in the store that leads");
  }
  if (totals.differences == 0 || accept) return absl::OkStatus();
  if (FastpathLeads(session.modes().Of(table.mapping().name).mode)) {
    return absl::FailedPreconditionError(
        "the stores differ: correct these items, or add --accept-differences to keep the values of "
        "the store that leads afterwards");
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the stores differ: see `fastpath-pair verify`. ", kRepairWarning));
}

absl::Status AdvanceSequences(Postgres& postgres, const EntityTable& table) {
  // A statement for each serial or identity column. It never moves a sequence back.
  constexpr char kStatements[] = R"(SELECT pg_catalog.format(
  'SELECT pg_catalog.setval(%1$$L, m) FROM %1$$s, (SELECT pg_catalog.%4$$s(%2$$I)::bigint m FROM %3$$s) t WHERE m %5$$s last_value',
  seqrelid::pg_catalog.regclass, attname, $0,
  CASE WHEN seqincrement > 0 THEN 'max' ELSE 'min' END,
  CASE WHEN seqincrement > 0 THEN '>=' ELSE '<=' END)
FROM pg_catalog.pg_attribute
JOIN pg_catalog.pg_depend ON refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass
  AND classid = refclassid AND refobjid = attrelid AND refobjsubid = attnum
JOIN pg_catalog.pg_sequence ON seqrelid = objid
WHERE attrelid = $0::pg_catalog.regclass
  AND atttypid = ANY ('{int2, int4, int8, numeric}'::pg_catalog.regtype[]))";
  const std::string name = QuotedTable(table.relation());
  const std::string trying = absl::StrCat("advance the sequences of ", name);
  const absl::StatusOr<Rows> statements =
      postgres.Query(absl::Substitute(kStatements, postgres.Quote(name)), trying);
  absl::Status status = statements.status();
  for (int i = 0; status.ok() && i < statements->size(); ++i)
    status = postgres.Query(std::string(statements->text(i, 0)), trying).status();
  return status;
}

}  // namespace fastpath::hybrid
