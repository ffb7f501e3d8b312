#include "client/hybrid/mapping/mapping_block.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/one_way.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/mapping/query.h"
#include "client/hybrid/mapping/suggest.h"
#include "partition/model/changes.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

using Taker = TomlFile::Taker;

constexpr size_t kTableNameMinBytes = 3;  // The same limit as in DynamoDB.
constexpr size_t kTableNameMaxBytes = 255;
constexpr uint64_t kWriteEveryMinMs = 10;
constexpr uint64_t kDayMs = 86'400'000;
constexpr char kNameCharacters[] =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";

Taker Name(const TomlFile& file, size_t least, size_t most, std::string& out) {
  return [&file, least, most, &out](const toml::node& node) {
    if (absl::Status taken = file.Text(out)(node); !taken.ok()) return taken;
    if (out.size() >= least && out.size() <= most &&
        out.find_first_not_of(kNameCharacters) == std::string::npos) {
      return absl::OkStatus();
    }
    return file.Error(node.source(),
                      absl::StrCat("a name has ", least, " to ", most,
                                   " of the characters a to z, A to Z, 0 to 9, _ . and -"));
  };
}

// source := name | name '.' name
// name   := characters without '.' | '"' (character | '""')* '"'
//
// Returns false for any other text. Names are as in PostgreSQL's catalogue, without case folding.
bool TakeSqlName(std::string_view& in, std::string& name) {
  if (in.empty() || in[0] != '"') {
    const size_t end = std::min(in.find('.'), in.size());
    name = in.substr(0, end);
    in.remove_prefix(end);
    return !name.empty();
  }
  for (in.remove_prefix(1); !in.empty(); in.remove_prefix(1)) {
    if (in[0] == '"') {
      in.remove_prefix(1);
      if (in.empty() || in[0] != '"') return !name.empty();
    }
    name.push_back(in[0]);
  }
  return false;
}

Taker Source(const TomlFile& file, Mapping& mapping) {
  return [&file, &mapping](const toml::node& node) {
    std::string text;
    if (absl::Status taken = file.Text(text)(node); !taken.ok()) return taken;
    std::string_view rest = text;
    mapping.schema = "public";
    bool good = TakeSqlName(rest, mapping.table);
    if (good && !rest.empty() && rest[0] == '.') {
      mapping.schema = std::exchange(mapping.table, "");
      rest.remove_prefix(1);
      good = TakeSqlName(rest, mapping.table);
    }
    if (good && rest.empty()) return absl::OkStatus();
    return file.Error(node.source(),
                      absl::StrCat("\"", text,
                                   "\" is not a table name such as \"public.orders\"; a "
                                   "name with a dot needs quotes"));
  };
}

Taker QueryText(const TomlFile& file, std::optional<Query>& query) {
  return [&file, &query](const toml::node& node) {
    std::string text;
    if (absl::Status taken = file.Text(text)(node); !taken.ok()) return taken;
    absl::StatusOr<Query> parsed =
        ParseQuery(text, [&](size_t offset) { return file.PlaceIn(node.source(), text, offset); });
    if (!parsed.ok()) return parsed.status();
    query = *std::move(parsed);
    return absl::OkStatus();
  };
}

// Where rows come from: `from` or `query`.
absl::Status CheckSource(Mapping& mapping) {
  const auto refuse = [&](const char* what) {
    return absl::InvalidArgumentError(absl::StrCat(mapping.place, ": ", what));
  };
  if (!mapping.query) {
    if (!mapping.time_zone.empty()) {
      return refuse("time_zone is for queries: the values of a table do not depend on it");
    }
    if (!mapping.table.empty()) return absl::OkStatus();
    return refuse("[[mapping]] needs from = \"public.orders\", or a query");
  }
  if (!mapping.table.empty()) return refuse("a mapping has from or query, and not both");
  if (mapping.time_zone.find('\0') != std::string::npos) return refuse("time_zone has a zero byte");
  if (mapping.atomic) {
    return refuse(
        "atomic is for mappings of a table: the rows of a query are read after the "
        "transaction, each by itself");
  }
  mapping.schema = mapping.query->tables[0].schema;
  mapping.table = mapping.query->tables[0].name;
  return absl::OkStatus();
}

struct FormName {
  const char* name;
  Form form;
};
constexpr FormName kForms[] = {{"string", Form::kString},
                               {"number", Form::kNumber},
                               {"epoch", Form::kEpoch},
                               {"epoch_ms", Form::kEpochMs},
                               {"vector", Form::kVector}};

Taker TakeForm(const TomlFile& file, Form& out) {
  return [&file, &out](const toml::node& node) {
    std::string text;
    if (absl::Status taken = file.Text(text)(node); !taken.ok()) return taken;
    std::vector<std::string> names;
    for (const FormName& known : kForms) {
      names.emplace_back(known.name);
      if (text == known.name) return out = known.form, absl::OkStatus();
    }
    return file.Error(node.source(),
                      absl::StrCat("there is no form \"", text, "\"", Suggest(text, names)));
  };
}

absl::Status CheckAttribute(const TomlFile& file, const toml::key& key) {
  const std::string_view name = key.str();
  if (!name.empty() && name.size() <= model::kAttributeNameLimitBytes) return absl::OkStatus();
  return file.Error(key.source(), "an attribute's name has 1 to 65,535 bytes");
}

// key := { attribute = "ORDER#{id}", ... } | { attribute = { columns = "{id}", as = "string" } }
Taker Key(const TomlFile& file, std::vector<KeyRule>& out) {
  return file.Entries([&file, &out](const toml::key& key, const toml::node& node) {
    KeyRule rule{std::string(key.str()), {}, Form::kNatural, file.Place(key.source())};
    if (absl::Status bad = CheckAttribute(file, key); !bad.ok()) return bad;
    if (out.size() == 2) {
      return file.Error(key.source(), "a key has one or two attributes: partition and sort key");
    }
    const Taker columns = [&](const toml::node& text) {
      std::string written;
      if (absl::Status taken = file.Text(written)(text); !taken.ok()) return taken;
      absl::StatusOr<KeyTemplate> parsed = KeyTemplate::Parse(written);
      if (!parsed.ok()) return file.Error(text.source(), std::string(parsed.status().message()));
      rule.columns = *std::move(parsed);
      return absl::OkStatus();
    };
    absl::Status taken = node.is_table() ? file.Take(*node.as_table(), "a key attribute",
                                                     {{"columns", columns, "columns = \"{id}\""},
                                                      {"as", TakeForm(file, rule.form)}})
                                         : columns(node);
    if (taken.ok() && rule.form != Form::kNatural && rule.form != Form::kString &&
        rule.form != Form::kNumber) {
      return file.Error(node.source(), "a key attribute is as \"string\" or \"number\"");
    }
    out.push_back(std::move(rule));
    return taken;
  });
}

// attributes := { attribute = "column", attribute = { column = "column", as = "string" }, ... }
//
// The table of a draft may also have `was = "column"`.
Taker Attributes(const TomlFile& file, bool drafts,
                 std::optional<std::vector<AttributeRule>>& out) {
  return [&file, drafts, &out](const toml::node& node) {
    std::vector<AttributeRule>& rules = out.emplace();
    return file.Entries([&file, drafts, &rules](const toml::key& key, const toml::node& value) {
      AttributeRule rule{std::string(key.str()), "", Form::kNatural, file.Place(key.source())};
      if (absl::Status bad = CheckAttribute(file, key); !bad.ok()) return bad;
      const Taker column = file.Text(rule.column);
      const Taker was = [&](const toml::node& name) {
        return drafts ? file.Text(rule.was)(name)
                      : file.Error(name.source(), "`was` is only for the drafts of write_behind");
      };
      absl::Status taken = value.is_table() ? file.Take(*value.as_table(), "an attribute",
                                                        {{"column", column, "column = \"total\""},
                                                         {"as", TakeForm(file, rule.form)},
                                                         {"was", was}})
                                            : column(value);
      rules.push_back(std::move(rule));
      return taken;
    })(node);
  };
}

// as := { column = "string", ... }
Taker Forms(const TomlFile& file, std::vector<AttributeRule>& out) {
  return file.Entries([&file, &out](const toml::key& key, const toml::node& value) {
    const std::string column(key.str());
    out.push_back({column, column, Form::kNatural, file.Place(key.source())});
    return TakeForm(file, out.back().form)(value);
  });
}

// ttl := { attribute = "expires", column = "expires_at" } | { attribute = "expires" }
Taker Ttl(const TomlFile& file, Mapping& mapping) {
  return [&file, &mapping](const toml::node& node) {
    AttributeRule rule;
    rule.form = Form::kEpoch;
    rule.place = file.Place(node.source());
    constexpr char kExample[] = "ttl = { attribute = \"expires\", column = \"expires_at\" }";
    if (!node.is_table()) {
      return file.Error(node.source(), absl::StrCat("a table is expected, such as ", kExample));
    }
    absl::Status taken = file.Take(
        *node.as_table(), "ttl",
        {{"attribute", file.Text(rule.attribute), kExample}, {"column", file.Text(rule.column)}});
    if (taken.ok() && rule.attribute.empty()) {
      return file.Error(node.source(), "an attribute's name must not be empty");
    }
    if (node.as_table()->contains("column")) {
      mapping.ttl = std::move(rule);
    } else {
      mapping.expires = std::move(rule.attribute);
    }
    return taken;
  };
}

Taker NonEmptyName(const TomlFile& file, std::string& out) {
  return [&file, &out](const toml::node& node) {
    absl::Status taken = file.Text(out)(node);
    if (!taken.ok() || (!out.empty() && out.size() <= model::kAttributeNameLimitBytes))
      return taken;
    return file.Error(node.source(), "a name has 1 to 65,535 bytes");
  };
}

Taker AlwaysOn(const TomlFile& file) {
  return [&file](const toml::node& node) {
    bool on = false;
    if (absl::Status taken = file.Flag(on)(node); !taken.ok() || on) return taken;
    return file.Error(node.source(),
                      "drafts always start from their columns, and end with their row: remove "
                      "this line");
  };
}

Taker Duration(const TomlFile& file, uint64_t least_ms, std::chrono::milliseconds& out) {
  return [&file, least_ms, &out](const toml::node& node) {
    uint64_t count = 0;
    absl::Status taken = file.Integer(least_ms, kDayMs, count)(node);
    out = std::chrono::milliseconds(count);
    return taken;
  };
}

// cache := { fast_ms = 1000, slow_ms = 60000, negative_ms = 1000 }
Taker TakeCacheTimes(const TomlFile& file, CacheTimes& out) {
  return [&file, &out](const toml::node& node) {
    if (!node.is_table()) {
      return file.Error(node.source(), "a table is expected, such as cache = { slow_ms = 60000 }");
    }
    absl::Status taken = file.Take(*node.as_table(), "cache",
                                   {{"fast_ms", Duration(file, 0, out.fast)},
                                    {"slow_ms", Duration(file, 0, out.slow)},
                                    {"negative_ms", Duration(file, 0, out.negative)}});
    if (!node.as_table()->contains("fast_ms")) out.fast = std::min(out.fast, out.slow);
    if (!taken.ok() || out.fast <= out.slow) return taken;
    return file.Error(node.source(),
                      absl::StrCat("fast_ms (", out.fast.count(), ") must not exceed slow_ms (",
                                   out.slow.count(), ")"));
  };
}

absl::Status CheckConstants(const std::vector<KeyRule>& key) {
  if (std::ranges::all_of(key, &KeyTemplate::constant, &KeyRule::columns)) {
    return absl::InvalidArgumentError(absl::StrCat(
        key[0].place,
        ": the key names no column, so all rows would be one item: write {id} for the column id"));
  }
  for (size_t part = 0; part < key.size(); ++part) {
    const KeyRule& rule = key[part];
    if (!rule.columns.constant()) continue;
    const std::string& text = rule.columns.prefix();
    const size_t limit = part == 0 ? model::kPartitionKeyLimitBytes : model::kSortKeyLimitBytes;
    if (text.size() > limit) {
      return absl::InvalidArgumentError(absl::StrCat(rule.place, ": the constant has ", text.size(),
                                                     " bytes, and may have ", limit));
    }
    const absl::StatusOr<model::Number> number = model::Number::Parse(text);
    if (rule.form == Form::kNumber && (!number.ok() || number->ToString() != text)) {
      return absl::InvalidArgumentError(
          absl::StrCat(rule.place, ": \"", text, "\" is not the usual text of a number"));
    }
  }
  return absl::OkStatus();
}

void TakeDefaults(const toml::table& block, Mapping& mapping) {
  const auto take = [&](const char* name, bool on, bool& setting) {
    if (!block.contains(name)) setting = on;
    return on && !block.contains(name);
  };
  Defaulted& defaulted = mapping.defaulted;
  defaulted.protect = take("protect", true, mapping.protect);
  defaulted.fresh = take("fresh", mapping.protect && !mapping.shared_table, mapping.fresh);
}

// Checks that need the whole block.
absl::Status CheckBlock(const Mapping& mapping) {
  const auto refuse = [](const std::string& place, const std::string& what) {
    return absl::InvalidArgumentError(absl::StrCat(place, ": ", what));
  };
  if (mapping.key.empty()) return refuse(mapping.place, "the key needs an attribute");
  if (absl::Status bad = CheckConstants(mapping.key); !bad.ok()) return bad;
  if (mapping.attributes && (!mapping.leave.empty() || !mapping.as.empty())) {
    return refuse(mapping.place,
                  "leave and as are for mappings without attributes, which take every column");
  }
  if (mapping.fresh && !mapping.protect) {
    return refuse(mapping.place,
                  "fresh needs protect = true, or programs could overwrite a commit");
  }
  const auto in_key = [&](const AttributeRule& rule) {
    return std::any_of(mapping.key.begin(), mapping.key.end(),
                       [&](const KeyRule& key) { return key.attribute == rule.attribute; });
  };
  std::vector<AttributeRule> rules = mapping.attributes.value_or(std::vector<AttributeRule>());
  for (const AttributeRule& rule : rules) {
    if (mapping.ttl && mapping.ttl->attribute == rule.attribute) {
      return refuse(rule.place, absl::StrCat("ttl sets \"", rule.attribute, "\" already"));
    }
  }
  if (mapping.ttl) rules.push_back(*mapping.ttl);
  for (const AttributeRule& rule : rules) {
    if (!in_key(rule)) continue;
    return refuse(rule.place, absl::StrCat("\"", rule.attribute, "\" is the key's attribute"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Mapping> ReadMappingBlock(const TomlFile& file, const toml::table& block) {
  Mapping mapping;
  mapping.place = file.Place(block.source());
  std::optional<std::vector<AttributeRule>> drafts;
  const absl::Status taken = file.Take(
      block, "[[mapping]]",
      {{"name", Name(file, 1, kMappingNameBytes, mapping.name), "name = \"orders\""},
       {"from", Source(file, mapping)},
       {"query", QueryText(file, mapping.query)},
       {"time_zone", NonEmptyName(file, mapping.time_zone)},
       {"into", Name(file, kTableNameMinBytes, kTableNameMaxBytes, mapping.into)},
       {"key", Key(file, mapping.key), "key = { id = \"{id}\" }"},
       {"attributes", Attributes(file, /*drafts=*/false, mapping.attributes)},
       {"leave", file.Texts(mapping.leave)},
       {"leave_secrets",
        [&](const toml::node& node) { return file.Flag(mapping.leave_secrets.emplace())(node); }},
       {"as", Forms(file, mapping.as)},
       {"ttl", Ttl(file, mapping)},
       {"write_behind", Attributes(file, /*drafts=*/true, drafts)},
       {"row_id", NonEmptyName(file, mapping.row_id)},
       {"draft_version", NonEmptyName(file, mapping.draft_version)},
       {"seed_drafts", AlwaysOn(file)},
       {"delete_ends_drafts", AlwaysOn(file)},
       {"keys_reused",
        [&](const toml::node& node) { return file.Flag(mapping.keys_reused.emplace())(node); }},
       {"shared_table", file.Flag(mapping.shared_table)},
       {"await_restore", file.Flag(mapping.await_restore)},
       {"write_every_ms", Duration(file, kWriteEveryMinMs, mapping.write_every)},
       {"owed_limit_bytes", file.Integer(1, model::kOwedLimitBytes, mapping.owed_limit_bytes)},
       {"exists", NonEmptyName(file, mapping.exists)},
       {"row_version", NonEmptyName(file, mapping.row_version)},
       {"cache", TakeCacheTimes(file, mapping.cache)},
       {"protect", file.Flag(mapping.protect)},
       {"fresh", file.Flag(mapping.fresh)},
       {"atomic", file.Flag(mapping.atomic)}});
  if (!taken.ok()) return taken;
  if (drafts) mapping.write_behind = *std::move(drafts);
  TakeDefaults(block, mapping);
  if (absl::Status bad = CheckSource(mapping); !bad.ok()) return bad;
  if (mapping.into.empty()) mapping.into = mapping.name;
  if (mapping.into.size() < kTableNameMinBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        mapping.place, ": a table of Fastpath has a name of at least 3 characters: add into"));
  }
  if (absl::Status bad = CheckBlock(mapping); !bad.ok()) return bad;
  if (absl::Status bad = CheckOneWay(mapping); !bad.ok()) return bad;
  return mapping;
}

}  // namespace fastpath::hybrid
