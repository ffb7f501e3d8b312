#include "client/hybrid/mapping/pair_config.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/mapping/mapping_block.h"
#include "client/hybrid/mapping/one_way.h"
#include "client/hybrid/mapping/sql_choice.h"
#include "client/hybrid/mapping/toml_file.h"
#include "client/hybrid/mapping/variables.h"
#include "client/hybrid/postgres/texts.h"
#include "partition/model/key.h"
#include "partition/protocol/host_port.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSlotNameBytes = 63;  // PostgreSQL's, also for a publication.
constexpr size_t kSqlTablesLimit = 1000;
constexpr uint64_t kVerifyRateLimit = 1'000'000;
constexpr uint64_t kVerifyPauseLimitS = 31'536'000;  // A year.

absl::Status CheckAddress(const TomlFile& file, const toml::node& node,
                          const std::string& address) {
  if (HasHostAndPort(address)) return absl::OkStatus();
  return file.Error(node.source(),
                    absl::StrCat("\"", address, "\" is not an address such as \"127.0.0.1:7400\""));
}

// A text that differs between machines, so it may name variables.
TomlFile::Taker LocalText(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    if (absl::Status taken = file.Text(out)(node); !taken.ok()) return taken;
    const absl::StatusOr<std::string> text = ExpandVariables(out);
    if (!text.ok()) return file.Error(node.source(), Words(text.status()));
    out = *text;
    return absl::OkStatus();
  };
}

TomlFile::Taker Addresses(const TomlFile& file, std::vector<std::string>& out) {
  return [&file, &out](const toml::node& node) {
    if (absl::Status taken = file.Texts(out)(node); !taken.ok()) return taken;
    if (out.empty()) return file.Error(node.source(), "an address of the cluster is expected");
    out.clear();
    for (const toml::node& element : *node.as_array()) {
      std::string list;
      if (absl::Status taken = LocalText(file, list)(element); !taken.ok()) return taken;
      for (const auto address : absl::StrSplit(list, ',')) {
        out.emplace_back(address);
        if (absl::Status bad = CheckAddress(file, node, out.back()); !bad.ok()) return bad;
      }
    }
    return absl::OkStatus();
  };
}

TomlFile::Taker AddressOrNone(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    absl::Status taken = LocalText(file, out)(node);
    return taken.ok() && !out.empty() ? CheckAddress(file, node, out) : taken;
  };
}

TomlFile::Taker Url(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    if (absl::Status taken = file.Text(out)(node); !taken.ok()) return taken;
    const absl::StatusOr<std::string> url = ExpandUrl(
        out, "others could read here: put it into a file of its own, named by password_file");
    if (!url.ok()) return file.Error(node.source(), Words(url.status()));
    out = *url;
    return absl::OkStatus();
  };
}

TomlFile::Taker SlotName(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    if (absl::Status taken = LocalText(file, out)(node); !taken.ok()) return taken;
    const bool good = !out.empty() && out.size() <= kSlotNameBytes &&
                      out.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == out.npos;
    if (good) return absl::OkStatus();
    return file.Error(node.source(),
                      "a slot's name has 1 to 63 of the characters a to z, 0 to 9 and _");
  };
}

TomlFile::Taker PublicationName(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    absl::Status taken = LocalText(file, out)(node);
    const bool good = !out.empty() && out.size() <= kSlotNameBytes && out.find('\0') == out.npos;
    if (!taken.ok() || good) return taken;
    return file.Error(node.source(), "a publication's name has 1 to 63 bytes");
  };
}

bool IsNameOfTable(const std::string& name) {
  api::Table table;
  table.set_name(name);
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  return model::ValidateTable(table).ok();
}

TomlFile::Taker SqlTables(const TomlFile& file, PairConfig::Sql& out) {
  return [&file, &out](const toml::node& node) {
    out.present = true;
    if (absl::Status taken = file.Texts(out.tables)(node); !taken.ok()) return taken;
    if (out.tables.size() > kSqlTablesLimit) {
      return file.Error(node.source(), absl::StrCat("at most ", kSqlTablesLimit, " tables fit"));
    }
    for (const std::string& name : out.tables) {
      if (std::ranges::count(out.tables, name) > 1)
        return file.Error(node.source(), InQuotes(name) + " is named twice");
      if (IsNameOfTable(name)) continue;
      return file.Error(node.source(), InQuotes(name) +
                                           " cannot be a table of Fastpath: a name has 3 to 255 "
                                           "of the characters a to z, A to Z, 0 to 9, _, - and .");
    }
    return absl::OkStatus();
  };
}

TomlFile::Taker SqlChoices(const TomlFile& file, PairConfig::Sql& out) {
  return file.Entries([&file, &out](const toml::key& table, const toml::node& section) {
    return ReadSqlChoice(file, section, out.choices[std::string(table.str())]);
  });
}

// A mistyped name would leave its table with the default choice.
absl::Status CheckSqlChoices(const TomlFile& file, const toml::table& all,
                             const PairConfig::Sql& sql) {
  for (const auto& [table, choice] : sql.choices) {
    if (std::ranges::count(sql.tables, table) > 0) continue;
    return file.Error(all["sql"]["table"][table].node()->source(),
                      absl::StrCat("`tables` in [sql] does not name ", InQuotes(table)));
  }
  return absl::OkStatus();
}

TomlFile::Taker Section(const TomlFile& file, const char* name,
                        std::vector<TomlFile::Field> fields) {
  return [&file, name, fields = std::move(fields)](const toml::node& node) {
    if (node.is_table()) return file.Take(*node.as_table(), name, fields);
    return file.Error(node.source(),
                      absl::StrCat("a section is expected, which begins with ", name));
  };
}

// Finds conflicts between two mappings.
absl::Status CheckTogether(const Mapping& one, const Mapping& other) {
  const auto refuse = [&](const std::string& what) {
    return absl::InvalidArgumentError(absl::StrCat(other.place, ": mapping \"", other.name,
                                                   "\" has ", what, " mapping \"", one.name,
                                                   "\" at ", one.place));
  };
  if (one.name == other.name) return refuse("the same name as");
  if (one.into != other.into) return CheckOwnColumns(one, other);
  const bool same_key =
      std::equal(one.key.begin(), one.key.end(), other.key.begin(), other.key.end(),
                 [](const KeyRule& a, const KeyRule& b) { return a.attribute == b.attribute; });
  if (!same_key) {
    return refuse(absl::StrCat("the table \"", one.into, "\" and other key attributes than"));
  }
  if (!one.ttl_attribute().empty() && !other.ttl_attribute().empty() &&
      one.ttl_attribute() != other.ttl_attribute()) {
    return refuse(absl::StrCat("the table \"", one.into, "\" and another ttl attribute than"));
  }
  if (one.fresh != other.fresh && !one.defaulted.fresh && !other.defaulted.fresh) {
    return refuse(absl::StrCat("the table \"", one.into, "\" and another value of fresh than"));
  }
  return CheckOneWay(one, other);
}

TomlFile::Taker TakeMappings(const TomlFile& file, std::vector<Mapping>& out) {
  return [&file, &out](const toml::node& node) {
    const toml::array* blocks = node.as_array();
    const absl::Status no_list =
        file.Error(node.source(), "mappings are blocks that begin with [[mapping]]");
    if (blocks == nullptr) return no_list;
    for (const toml::node& block : *blocks) {
      if (!block.is_table()) return no_list;
      absl::StatusOr<Mapping> mapping = ReadMappingBlock(file, *block.as_table());
      if (!mapping.ok()) return mapping.status();
      for (const Mapping& earlier : out) {
        if (absl::Status bad = CheckTogether(earlier, *mapping); !bad.ok()) return bad;
      }
      out.push_back(*std::move(mapping));
    }
    ListDraftsOfTables(out);
    return absl::OkStatus();
  };
}

}  // namespace

std::vector<std::string> AttributeRule::ColumnNames() const {
  if (was.empty()) return {column};
  return {column, was};
}

bool Mapping::WritesColumnBehind(std::string_view column) const {
  return std::ranges::any_of(write_behind,
                             [&](const AttributeRule& rule) { return rule.HasColumn(column); });
}

bool Mapping::IsIdColumn(std::string_view column) const {
  return (has_drafts() && (column == row_id || column == draft_version)) ||
         std::ranges::count(id_columns_of_table, column) > 0;
}

std::vector<std::string> Mapping::DraftColumns() const {
  std::vector<std::string> columns;
  for (const AttributeRule& rule : write_behind) {
    for (std::string& name : rule.ColumnNames()) columns.push_back(std::move(name));
  }
  if (has_drafts()) columns.insert(columns.end(), {row_id, draft_version});
  return columns;
}

std::string SectionOfSqlChoice(const std::string& table) {
  return absl::StrCat("[sql.table.", table.find('.') == table.npos ? table : InQuotes(table), "]");
}

SqlChoice PairConfig::Sql::ChoiceOf(const std::string& table) const {
  const auto found = choices.find(table);
  return found == choices.end() ? SqlChoice() : found->second;
}

bool HasDrafts(const std::vector<Mapping>& mappings) {
  return std::ranges::any_of(mappings, &Mapping::has_drafts);
}

absl::StatusOr<PairConfig> ParsePairConfig(std::string_view text, const std::string& name) {
  const TomlFile file(name);
  const absl::StatusOr<toml::table> table = file.Parse(text);
  if (!table.ok()) return table.status();
  PairConfig config;
  const std::vector<TomlFile::Field> postgres = {
      {"url", Url(file, config.postgres.url), "url = \"host=127.0.0.1 dbname=shop user=fastpath\""},
      {"password_file", LocalText(file, config.postgres.password_file)},
      {"slot", SlotName(file, config.postgres.slot)},
      {"publication", PublicationName(file, config.postgres.publication)},
      {"unlimited_wal", file.Flag(config.postgres.unlimited_wal)}};
  const std::vector<TomlFile::Field> fastpath = {
      {"endpoints", Addresses(file, config.fastpath.endpoints)},
      {"key_file", LocalText(file, config.fastpath.key_file)},
      {"tls_ca_file", LocalText(file, config.fastpath.tls.ca_file)},
      {"tls_cert_file", LocalText(file, config.fastpath.tls.cert_file)},
      {"tls_key_file", LocalText(file, config.fastpath.tls.key_file)},
      {"tls_crl_file", LocalText(file, config.fastpath.tls.crl_file)}};
  const std::vector<TomlFile::Field> http = {{"listen", AddressOrNone(file, config.http.listen)}};
  const std::vector<TomlFile::Field> verify = {
      {"rows_per_second", file.Integer(0, kVerifyRateLimit, config.verify.rows_per_second)},
      {"pause_seconds", file.Integer(1, kVerifyPauseLimitS, config.verify.pause_seconds)},
      {"repair", file.Flag(config.verify.repair)}};
  const std::vector<TomlFile::Field> sql = {
      {"tables", SqlTables(file, config.sql), "tables = [\"orders\"]"},
      {"table", SqlChoices(file, config.sql)},
      {"url", Url(file, config.sql.url)},
      {"password_file", LocalText(file, config.sql.password_file)}};
  const absl::Status taken =
      file.Take(*table, "the file",
                {{"postgres", Section(file, "[postgres]", postgres), "a section [postgres]"},
                 {"fastpath", Section(file, "[fastpath]", fastpath)},
                 {"http", Section(file, "[http]", http)},
                 {"verify", Section(file, "[verify]", verify)},
                 {"sql", Section(file, "[sql]", sql)},
                 {"mapping", TakeMappings(file, config.mappings)}});
  if (!taken.ok()) return taken;
  if (absl::Status bad = CheckSqlChoices(file, *table, config.sql); !bad.ok()) return bad;
  config.verify.names_rate = (*table)["verify"]["rows_per_second"].is_integer();
  for (Mapping& mapping : config.mappings) mapping.pair = config.postgres.slot;
  if (config.sql.url.empty()) {  // The password of [postgres] is only for its own server.
    config.sql.url = config.postgres.url;
    if (config.sql.password_file.empty()) config.sql.password_file = config.postgres.password_file;
  }
  return config;
}

}  // namespace fastpath::hybrid
