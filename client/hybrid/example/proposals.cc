#include "client/hybrid/example/proposals.h"

#include <utility>
#include <vector>

#include "client/hybrid/postgres/texts.h"

namespace fastpath::example {
namespace {

using client::MakeItem;
using client::Value;
using hybrid::Store;

constexpr char kEntity[] = "proposals";
constexpr char kTeam[] = "demo";
constexpr uint32_t kListLimit = 200;

constexpr char kAuditSql[] =
    "SELECT (extract(epoch FROM at) * 1000)::bigint, editor, action, title"
    " FROM audit ORDER BY number DESC LIMIT 20";

client::Key KeyOf(const std::string& id) { return {kEntity, kTeam, id}; }

// The caller's earlier writes and this one.
std::string TokenAfter(const Call& call, const hybrid::Saved& saved) {
  // A draft's token does not cover an earlier write to the row.
  if (call.read.latest && saved.token.position == 0) return kLatestToken;
  hybrid::WriteToken token = call.read.after;
  token.Add(saved.token);
  return token.ToString();
}

std::string DraftTagOf(const Call& call) {
  return call.draft_tag == kAnyDraft ? hybrid::kNewestDraft : call.draft_tag;
}

client::Item BodyOf(const hybrid::EntitySnapshot& snapshot) {
  return MakeItem({{"number", snapshot.number}, {"text", snapshot.entity.Text("draft")}});
}

}  // namespace

Reply Proposals::List(const Call& call) {
  std::vector<Value> list;
  auto query = client::QueryOptions().Limit(kListLimit);
  Store store = Store::kCache;
  do {
    const auto listed = repository_.Query(kEntity, kTeam, query, call.read);
    if (!listed.ok()) return Refusal(listed.error());
    for (const hybrid::EntityPtr& each : listed->page->entities) {
      list.push_back(Value::Map(MakeItem({{"id", each->Text("id")},
                                          {"title", each->Text("title")},
                                          {"state", each->Text("state")},
                                          {"editor", each->Text("editor")}})));
    }
    store = listed->store;
    query.StartAfter(listed->page->last_key);
  } while (query.start_after && list.size() < kListLimit);
  return {MakeItem({{"proposals", Value::List(std::move(list))}}), store};
}

Reply Proposals::Fetch(const Call& call) {
  const auto got = repository_.Get(KeyOf(call.id), call.read);
  if (!got.ok()) return Refusal(got.error());
  if (got->entity == nullptr) return Refusal(hybrid::Error{hybrid::ErrorClass::kNotFound});
  return {MakeItem({{"proposal", ProposalOf(*got->entity)}}), got->store};
}

Reply Proposals::Snapshots(const Call& call) {
  const auto snapshots = repository_.Snapshots(KeyOf(call.id));
  if (!snapshots.ok()) return Refusal(snapshots.error());
  std::vector<Value> list;
  for (const hybrid::EntitySnapshot& each : *snapshots) {
    list.push_back(Value::Map(MakeItem({{"number", each.number},
                                        {"at_ms", each.taken_ms},
                                        {"by", each.note.substr(0, each.note.find('.'))},
                                        {"text", each.entity.Text("draft")}})));
  }
  return {MakeItem({{"snapshots", Value::List(std::move(list))}})};
}

Reply Proposals::Audit(const Call& call) {
  hybrid::ReportOptions options{.after = call.read.after, .deadline = kStoreDeadline};
  if (call.read.latest) options.max_age = {};
  const auto report = reports_.Run({kAuditSql}, options);
  if (!report.ok()) return Refusal(report.error());
  const hybrid::Rows& rows = report->result->rows;
  std::vector<Value> list;
  for (int i = 0; i < rows.size(); ++i) {
    list.push_back(Value::Map(MakeItem({{"at_ms", hybrid::NumberOf<int64_t>(rows.text(i, 0))},
                                        {"editor", rows.text(i, 1)},
                                        {"action", rows.text(i, 2)},
                                        {"title", rows.text(i, 3)}})));
  }
  return {MakeItem({{"rows", Value::List(std::move(list))}}), report->store};
}

Reply Proposals::Autosave(const Call& call) {
  const client::Item draft = MakeItem({{"draft", call.draft}});
  const auto saved = call.draft_tag == kAnyDraft
                         ? repository_.Save(KeyOf(call.id), draft, hybrid::kAnyVersion)
                         : repository_.Autosave(KeyOf(call.id), draft, call.draft_tag);
  if (!saved.ok()) return Refusal(saved.error());
  return {MakeItem({{"token", TokenAfter(call, *saved)}, {"draft_tag", saved->draft_tag}})};
}

Reply Proposals::Add(const Call& call) {
  const std::string& id = call.trace;
  const client::Item values = MakeItem({{"title", call.title}, {"editor", call.user}});
  return Committed(call, id, repository_.Save(KeyOf(id), values, hybrid::kNewRow));
}

Reply Proposals::Rename(const Call& call) {
  const client::Item changes = MakeItem({{"title", call.title}, {"editor", call.user}});
  return Committed(call, call.id, repository_.Save(KeyOf(call.id), changes, call.version));
}

Reply Proposals::Publish(const Call& call) {
  const client::Item changes = MakeItem({{"state", "published"}, {"editor", call.user}});
  hybrid::PublishOptions options{.copy = {{"published", "draft"}}};
  options.draft_tag = DraftTagOf(call);
  return Committed(call, call.id,
                   repository_.Publish(KeyOf(call.id), changes, call.version, options));
}

Reply Proposals::Delete(const Call& call) {
  const hybrid::IfDraft draft(DraftTagOf(call));
  return Committed(call, call.id, repository_.Delete(KeyOf(call.id), call.version, draft));
}

Reply Proposals::TakeSnapshot(const Call& call) {
  const auto newest = repository_.Snapshots(KeyOf(call.id));
  if (!newest.ok()) return Refusal(newest.error());
  for (const hybrid::EntitySnapshot& each : *newest) {
    if (each.note == call.trace) return {.body = BodyOf(each), .replayed = true};
  }
  return guards_.WithinQuota(call, [&] {
    const hybrid::IfDraft draft(DraftTagOf(call));
    const auto taken = repository_.Snapshot(KeyOf(call.id), call.trace, draft);
    return taken.ok() ? Reply{BodyOf(*taken)} : Refusal(taken.error());
  });
}

// The reply to a write to PostgreSQL. If an earlier try of the request has committed, this one is
// refused, and the audit table has the earlier result.
Reply Proposals::Committed(const Call& call, const std::string& id,
                           const hybrid::Expected<hybrid::Saved>& saved) {
  const auto done = [&](uint64_t version, const std::string& token) {
    return Reply{.body = MakeItem({{"id", id}, {"version", version}, {"token", token}}),
                 .store = Store::kPostgres,
                 .replayed = !saved.ok()};
  };
  if (saved.ok()) return done(saved->version, TokenAfter(call, *saved));
  if (saved.error().retryable()) return Refusal(saved.error());
  const auto earlier = repository_.pool().Read(
      {{"SELECT version FROM audit WHERE trace = $1 AND proposal = $2", {call.trace, id}}},
      "look for an earlier try", hybrid::SteadyNow() + kStoreDeadline);
  if (!earlier.ok()) return Refusal(hybrid::ErrorOf(earlier.status()));
  if (earlier->front().size() == 0) return Refusal(saved.error());
  return done(hybrid::NumberOf<uint64_t>(earlier->front().text(0, 0)), kLatestToken);
}

}  // namespace fastpath::example
