#include "node/gateway/console/describe_attention.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/tools/attention/findings.h"
#include "client/tools/attention/pairs.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway::console {
namespace {

namespace attention = client::attention;

// An unknown number is left out.
void WriteAmount(const char* name, std::optional<int64_t> amount, model::JsonWriter& json) {
  if (amount) json.Name(name).Number(static_cast<uint64_t>(*amount));
}

void WriteMapping(const attention::PairedMapping& mapping, model::JsonWriter& json) {
  json.BeginObject().Name("name").String(mapping.name).Name("table").String(mapping.table);
  json.Name("state").String(mapping.state).Name("mode").String(mapping.mode);
  json.Name("movingTo").String(mapping.moving_to);
  WriteAmount("lagMs", mapping.lag_ms, json);
  WriteAmount("rows", mapping.rows, json);
  WriteAmount("expected", mapping.expected, json);
  WriteAmount("verified", mapping.verified_s, json);
  WriteAmount("differences", mapping.differences, json);
  WriteAmount("aside", mapping.aside, json);
  json.EndObject();
}

void WriteOwed(const attention::OwedTable& owed, model::JsonWriter& json) {
  json.BeginObject().Name("table").String(owed.table);
  json.Name("full").Bool(owed.full).Name("failing").Bool(owed.failing);
  WriteAmount("waiting", owed.waiting, json);
  WriteAmount("aside", owed.aside, json);
  WriteAmount("lagMs", owed.lag_ms, json);
  json.EndObject();
}

// A table that is written behind is listed also if no daemon reports its backlog.
void WriteUnreported(const attention::Pair& pair, const api::Map& map, model::JsonWriter& json) {
  for (const api::Table& table : map.tables()) {
    if (table.has_write_behind() &&
        std::ranges::count(pair.mappings, table.name(), &attention::PairedMapping::table) > 0 &&
        std::ranges::count(pair.owed, table.name(), &attention::OwedTable::table) == 0) {
      json.BeginObject().Name("table").String(table.name()).EndObject();
    }
  }
}

void WritePair(const attention::Pair& pair, const api::Map& map, model::JsonWriter& json) {
  json.BeginObject().Name("name").String(pair.name).Name("holder").String(pair.holder);
  json.Name("doubt").String(pair.doubt).Name("readOnly").String(pair.read_only);
  WriteAmount("reportedAt", pair.reported_s, json);
  json.Name("errors").BeginArray();
  for (const attention::Pair::Error& error : pair.errors) {
    json.BeginObject().Name("mapping").String(error.mapping).Name("text").String(error.text);
    WriteAmount("at", error.at_s, json);
    json.EndObject();
  }
  json.EndArray().Name("mappings").BeginArray();
  for (const attention::PairedMapping& mapping : pair.mappings) WriteMapping(mapping, json);
  json.EndArray().Name("owed").BeginArray();
  for (const attention::OwedTable& owed : pair.owed) WriteOwed(owed, json);
  WriteUnreported(pair, map, json);
  json.EndArray().EndObject();
}

std::string AttentionAsJson(const attention::Evidence& evidence) {
  model::JsonWriter json;
  attention::WriteFindings(attention::FindingsOf(evidence), json.BeginObject().Name("findings"));
  const attention::Pairs pairs = attention::PairsOf(evidence);
  json.Name("pairs").BeginArray();
  for (const attention::Pair& pair : pairs.all) WritePair(pair, evidence.map, json);
  json.EndArray().Name("sql").BeginArray();
  for (const attention::TableInSql& copy : pairs.sql) {
    json.BeginObject().Name("table").String(copy.table).Name("state").String(copy.state);
    json.Name("reason").String(copy.reason);
    WriteAmount("lagMs", copy.lag_ms, json);
    json.EndObject();
  }
  return json.EndArray().EndObject().Take();
}

}  // namespace

absl::Status DescribeAttention(Call& call) {
  const auth::Permit& permit = call.sender.caller.permit;
  attention::Inquiry inquiry;
  inquiry.may_view = permit.May(api::Rights::VIEW);
  for (std::string& table : attention::RecordTables()) {
    if (!permit.May(auth::Right::kRead, table)) inquiry.unreadable.insert(std::move(table));
  }
  api::Request request;
  request.mutable_map();
  call.core.Call(request, Target::Any(), 0,
                 [inquiry = std::move(inquiry), end = std::make_shared<Call::End>(call.TakeEnd()),
                  &core = call.core](const Answer& answer) mutable {
                   if (!answer.reply.has_map()) return (*end)(Render(ErrorOf(answer)));
                   inquiry.map = answer.reply.map();
                   attention::Gather(core, std::move(inquiry),
                                     [end](const attention::Evidence& evidence) {
                                       (*end)(Json(AttentionAsJson(evidence)));
                                     });
                 });
  return absl::OkStatus();
}

}  // namespace fastpath::node::gateway::console
