#include "client/tools/attention/pairs.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace fastpath::client::attention {
namespace {

using model::Item;
using model::Type;

constexpr int64_t kReportAgeLimit_ms = 20'000;
constexpr int64_t kPairFarBehind_ms = 30'000;
constexpr int64_t kLargestRecordNumber = int64_t{1} << 52;  // A thousand times it still fits.
constexpr int64_t kRecentError_ms = 60'000;  // A daemon repeats an error while its cause lasts.
constexpr std::string_view kSeeLog = "look at the log";
constexpr char kLedByFastpath[] = "led by Fastpath";

// The records of one pair.
struct PairRecords {
  Item lease, status, modes;
  std::map<std::string, Item> mappings;
  std::map<std::string, int64_t> aside;  // By mapping.
};

const model::Value* ValueIn(const Item& item, std::string_view name, Type type) {
  const model::Value* value = item.Find(name);
  return value != nullptr && value->is(type) ? value : nullptr;
}

int64_t NumberOfText(const std::string& digits) {
  int64_t number = 0;
  return absl::SimpleAtoi(digits, &number) ? std::clamp<int64_t>(number, 0, kLargestRecordNumber)
                                           : 0;
}

int64_t NumberIn(const Item& item, const char* name) {
  const model::Value* value = ValueIn(item, name, Type::kNumber);
  return value == nullptr ? 0 : NumberOfText(value->number().ToString());
}

bool TruthIn(const Item& item, const char* name) {
  const model::Value* value = ValueIn(item, name, Type::kBool);
  return value != nullptr && value->boolean();
}

Item MapIn(const Item& item, std::string_view name) {
  const model::Value* value = ValueIn(item, name, Type::kMap);
  return value == nullptr ? Item() : value->map();
}

std::vector<std::string> TextsIn(const Item& item, const char* name) {
  std::vector<std::string> texts;
  const model::Value* value = ValueIn(item, name, Type::kList);
  if (value == nullptr) return texts;
  for (const model::Value& each : value->list())
    texts.push_back(each.is(Type::kString) ? each.text() : "(not UTF-8)");
  return texts;
}

std::map<std::string, PairRecords> RecordsByPair(const std::vector<Item>& items) {
  std::map<std::string, PairRecords> pairs;
  for (const Item& item : items) {
    std::vector<std::string> parts = absl::StrSplit(TextIn(item, "key"), absl::MaxSplits('/', 2));
    parts.resize(3);
    PairRecords& records = pairs[parts[0]];
    if (parts[1] == "lease") records.lease = item;
    if (parts[1] == "status") records.status = item;
    if (parts[1] == "modes") records.modes = item;
    if (parts[1] == "aside") ++records.aside[TextIn(item, "mapping")];
    // Such a mapping has left the pair's file.
    if (parts[1] == "mapping" && TextIn(item, "cause") != "left") records.mappings[parts[2]] = item;
  }
  return pairs;
}

void JudgeDaemon(const PairRecords& records, int64_t now_ms, Pair& pair) {
  const Item& status = records.status;
  pair.holder = TextIn(records.lease, "holder");
  pair.reported_s = NumberIn(status, "at");
  const int64_t age_ms = now_ms - 1000 * pair.reported_s;
  if (pair.holder.empty()) {
    pair.doubt = "no daemon is active";
  } else if (status.empty()) {
    pair.doubt = "the daemon has not reported its state";
  } else if (age_ms > kReportAgeLimit_ms) {
    pair.doubt = absl::StrCat("the daemon's last report is ", DurationInWords(age_ms), " old");
  } else if (age_ms < -kReportAgeLimit_ms) {
    pair.doubt = "the daemon's clock is ahead, so the age of its report is not known";
  } else {
    pair.reports = true;
    pair.warnings = TextsIn(status, "warnings");
    if (!TruthIn(status, "following")) pair.doubt = "the daemon " + TextIn(status, "health");
  }
  for (const std::string& error : TextsIn(status, "errors")) {
    const std::vector<std::string> parts = absl::StrSplit(error, absl::MaxSplits(' ', 2));
    if (parts.size() == 3) pair.errors.push_back({NumberOfText(parts[0]), parts[1], parts[2]});
    const bool explains = parts.size() == 3 && parts[1].empty() &&
                          now_ms - 1000 * NumberOfText(parts[0]) < kRecentError_ms;
    if (explains && pair.doubt.ends_with(kSeeLog))
      pair.doubt.replace(pair.doubt.size() - kSeeLog.size(), kSeeLog.size(), parts[2]);
  }
}

int64_t LagOfMapping(const Item& status, const std::string& mapping) {
  int64_t others_ms = NumberIn(status, "lag_ms");
  for (const std::string& lag : TextsIn(status, "lags")) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(lag, ' ');
    if (parts.second == mapping) return NumberOfText(parts.first);
    if (parts.second.empty()) others_ms = NumberOfText(parts.first);
  }
  return others_ms;
}

bool IsLedByFastpath(const std::string& mode) {
  return mode == "fastpath" || mode == "fastpath-only";
}

PairedMapping MappingOfRecord(const std::string& name, const Item& record, const Item& entity,
                              const api::Map& map) {
  PairedMapping mapping;
  mapping.name = name;
  mapping.mode = TextIn(entity, "mode");
  mapping.moving_to = TextIn(entity, "next");
  mapping.state = TextIn(record, "state");
  const auto table = std::ranges::find(
      map.tables(), static_cast<uint32_t>(NumberIn(record, "space")), &api::Table::space);
  if (table != map.tables().end()) mapping.table = table->name();
  if (IsLedByFastpath(mapping.mode)) {
    mapping.state = kLedByFastpath;
    if (mapping.table.empty()) mapping.table = TextIn(entity, "table");
  } else if (mapping.state == "filling") {
    mapping.reason = TextIn(record, "repair");
    mapping.state = mapping.reason.empty() ? "copying" : "repairing";
  } else if (mapping.state == "stopped") {
    mapping.reason = TextIn(record, "reason");
  } else if (mapping.state != "live") {
    mapping.state = "new";
  } else if (record.Find("sweep") != nullptr) {
    mapping.state = "copying";
  } else {
    mapping.differences = NumberIn(record, "differences");
  }
  mapping.rows = NumberIn(record, "rows");
  mapping.expected = NumberIn(record, "expected");
  mapping.verified_s = NumberIn(record, "verified");
  return mapping;
}

Pair PairOfRecords(const std::string& name, PairRecords& records, const Evidence& evidence) {
  Pair pair;
  pair.name = name;
  JudgeDaemon(records, evidence.now_ms, pair);
  pair.read_only = TextIn(records.modes, "read_only");
  if (pair.read_only == "off") pair.read_only.clear();
  const Item entities = MapIn(records.modes, "entities");
  for (const auto& [entity, value] : entities) {
    if (IsLedByFastpath(TextIn(MapIn(entities, entity), "mode")))
      records.mappings.try_emplace(entity);
  }
  for (const auto& [mapping, record] : records.mappings) {
    PairedMapping& added = pair.mappings.emplace_back(
        MappingOfRecord(mapping, record, MapIn(entities, mapping), evidence.map));
    added.aside = records.aside[mapping];
    if (added.state == "live" && pair.doubt.empty())
      added.lag_ms = LagOfMapping(records.status, mapping);
  }
  const Item owed = pair.reports ? MapIn(records.status, "owed") : Item();
  for (const auto& [table, value] : owed) {
    const Item news = MapIn(owed, table);
    pair.owed.push_back({table, NumberIn(news, "waiting"), NumberIn(news, "aside"),
                         NumberIn(news, "lag_ms"), TruthIn(news, "full"),
                         TruthIn(news, "failing")});
  }
  return pair;
}

void AddTablesInSql(const Item& status, std::vector<TableInSql>& all) {
  const Item sql = MapIn(status, "sql");
  const Item tables = MapIn(sql, "tables");
  for (const auto& [table, value] : tables) {
    const Item news = MapIn(tables, table);
    TableInSql copy{table, TextIn(news, "state"), TextIn(news, "error")};
    if (copy.state == "live") copy.lag_ms = NumberIn(sql, "lag_ms");
    if (copy.reason.empty()) copy.reason = TextIn(sql, "error");
    all.push_back(std::move(copy));
  }
}

std::string AfterColon(const std::string& text) { return text.empty() ? "" : ": " + text; }

// A text may have its own remedy already.
std::string WithRemedy(const std::string& text, const char* remedy) {
  constexpr char kLead[] = ". What to do: ";
  return absl::StrContains(text, kLead) ? text : absl::StrCat(text, kLead, remedy);
}

void AddMappingFindings(const PairedMapping& mapping, std::vector<Finding>& findings) {
  const auto add = [&](const char* effect, const auto&... words) {
    Finding& finding = findings.emplace_back(
        Finding{"pair", "mapping " + mapping.name,
                absl::StrCat(effect, ": its mapping ", mapping.name, words...)});
    if (!mapping.table.empty()) finding.tables = {finding.subject = mapping.table};
  };
  if (mapping.state == "stopped") {
    add("not current", " is stopped",
        WithRemedy(AfterColon(mapping.reason),
                   "undo the change of the table, or adapt the pair's file. `fastpath-pair check` "
                   "tests it"));
  }
  if (mapping.state == "repairing")
    add("may be wrong", " is repairing", AfterColon(mapping.reason));
  if (mapping.state == "copying" || mapping.state == "new")
    add("not complete", " is copying its rows");
  if (mapping.state == "live" && mapping.table.empty())
    add("not current", " has lost its table in Fastpath");
  if (mapping.lag_ms.value_or(0) >= kPairFarBehind_ms)
    add("not current", " is ", DurationInWords(mapping.lag_ms.value_or(0)), " behind");
  if (mapping.differences > 0)
    add("wrong", " has differences from PostgreSQL: ", mapping.differences);
  if (mapping.aside > 0) {
    add("not complete", " has rows set aside: ",
        WithRemedy(absl::StrCat(mapping.aside),
                   "correct the rows that `fastpath-pair set-aside` lists"));
  }
}

void AddOwedFindings(const OwedTable& owed, std::vector<Finding>& findings) {
  const auto add = [&](const auto&... words) {
    findings.push_back({"pair", owed.table, absl::StrCat(words...), {owed.table}});
  };
  if (owed.full) add("the backlog of write-behind is full");
  if (owed.failing) add("write-behind to PostgreSQL fails");
  if (owed.lag_ms >= kPairFarBehind_ms)
    add("write-behind is ", DurationInWords(owed.lag_ms), " behind");
  if (owed.aside > 0) {
    add(WithRemedy(absl::StrCat("PostgreSQL has refused rows of write-behind: ", owed.aside),
                   "remove the reasons that `fastpath-pair owed` lists"));
  }
}

void AddDaemonFindings(const Pair& pair, std::vector<Finding>& findings) {
  std::set<std::string> tables;
  bool needs_daemon = false;
  for (const PairedMapping& mapping : pair.mappings) {
    if (!mapping.table.empty()) tables.insert(mapping.table);
    needs_daemon = needs_daemon || mapping.mode != "fastpath-only";
  }
  const auto add = [&](std::string text) {
    findings.push_back(
        {"pair", "pair " + pair.name, std::move(text), {tables.begin(), tables.end()}});
  };
  if (!pair.doubt.empty() && needs_daemon) {
    const std::string text = "its tables are not current: " + pair.doubt;
    add(pair.holder.empty() ? WithRemedy(text, "start `fastpath-pair run`, or read its log")
                            : text);
  }
  if (!pair.read_only.empty()) add("its read-only mode is " + pair.read_only);
  for (const std::string& warning : pair.warnings)
    findings.push_back({"pair", "pair " + pair.name, warning});
}

void AddSqlFindings(const TableInSql& copy, std::vector<Finding>& findings) {
  const auto add = [&](const auto&... words) {
    findings.push_back({"pair",
                        copy.table,
                        absl::StrCat("its copy in SQL", words..., AfterColon(copy.reason)),
                        {copy.table},
                        !copy.state.empty()});
  };
  if (copy.state.empty()) {
    add("");
  } else if (!copy.lag_ms) {
    add(" cannot be queried (", copy.state, ")");
  } else if (*copy.lag_ms >= kPairFarBehind_ms) {
    add(" is ", DurationInWords(*copy.lag_ms), " behind");
  } else if (!copy.reason.empty()) {
    add(" is not being updated");
  }
}

}  // namespace

std::string TextIn(const Item& item, const char* name) {
  const model::Value* value = ValueIn(item, name, Type::kString);
  return value == nullptr ? "" : value->text();
}

Pairs PairsOf(const Evidence& evidence) {
  Pairs pairs;
  pairs.unread = evidence.pairs.unread;
  for (auto& [name, records] : RecordsByPair(evidence.pairs.items)) {
    Pair pair = PairOfRecords(name, records, evidence);
    if (pair.reports) AddTablesInSql(records.status, pairs.sql);
    if (!pair.mappings.empty() || !pair.holder.empty()) pairs.all.push_back(std::move(pair));
  }
  for (const api::Table& table : evidence.map.tables()) {
    if (table.fence_space() != 0 || table.has_write_behind()) pairs.tables.push_back(table.name());
    if (!table.sql_copy() || std::ranges::count(pairs.sql, table.name(), &TableInSql::table) > 0)
      continue;
    pairs.sql.push_back({table.name(), "",
                         pairs.unread.empty()
                             ? "no daemon with mappings reports it. Ask `fastpath-pair status`"
                             : pairs.unread});
  }
  std::ranges::stable_sort(pairs.sql, {}, &TableInSql::table);
  return pairs;
}

void AddPairFindings(const Pairs& pairs, std::vector<Finding>& findings) {
  if (!pairs.unread.empty())
    findings.push_back({"pair", "pairs with PostgreSQL", pairs.unread, pairs.tables, false});
  for (const Pair& pair : pairs.all) {
    AddDaemonFindings(pair, findings);
    for (const PairedMapping& mapping : pair.mappings) AddMappingFindings(mapping, findings);
    for (const OwedTable& owed : pair.owed) AddOwedFindings(owed, findings);
  }
  for (const TableInSql& copy : pairs.sql) AddSqlFindings(copy, findings);
}

}  // namespace fastpath::client::attention
