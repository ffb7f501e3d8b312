// Bind checks a mapping against its table once, to find errors that would affect every row.
#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/mapping/mapping.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/mapping/suggest.h"
#include "partition/model/encoded.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kOwnedLimit = 1000;  // Attributes that one projection may own.
// Not FULL: it does not reach partitions, makes no key unique, and can make UPDATEs fail.
constexpr char kIdentityByIndex[] =
    "make the key's columns NOT NULL, give them a unique index that is not DEFERRABLE, and name it "
    "in ALTER TABLE ... REPLICA IDENTITY USING INDEX, also for each partition";

}  // namespace

class BoundMapping::Binder {
 public:
  Binder(const Mapping& mapping, const Relation& relation, const TypeTable& types)
      : relation_(relation), types_(types) {
    bound_.mapping_ = mapping;
    for (const Column& column : relation.columns) bound_.columns_.push_back(column.name);
  }

  absl::StatusOr<BoundMapping> Bind() {
    if (absl::Status bad = BindKey(); !bad.ok()) return bad;
    if (absl::Status bad = CheckIdentity(); !bad.ok()) return bad;
    if (absl::Status bad = BindTtl(); !bad.ok()) return bad;
    const absl::Status bad = mapping().attributes ? BindListed() : BindAll();
    if (!bad.ok()) return bad;
    if (absl::Status wrong = CheckRowVersion(); !wrong.ok()) return wrong;
    if (absl::Status wrong = BindDrafts(); !wrong.ok()) return wrong;
    std::vector<BoundAttribute>& attributes = bound_.attributes_;
    std::vector<std::string>& owned = bound_.owned_;
    for (const BoundAttribute& attribute : attributes) owned.push_back(attribute.name);
    if (!mapping().exists.empty()) owned.push_back(mapping().exists);
    if (owned.size() > kOwnedLimit) {
      return Refuse(mapping().place, absl::StrCat("it has ", owned.size(),
                                                  " attributes, and may have ", kOwnedLimit));
    }
    std::sort(attributes.begin(), attributes.end(),
              [](const BoundAttribute& a, const BoundAttribute& b) { return a.name < b.name; });
    std::sort(owned.begin(), owned.end());
    return std::move(bound_);
  }

 private:
  const Mapping& mapping() const { return bound_.mapping_; }
  std::string Table() const { return absl::StrCat(relation_.schema, ".", relation_.name); }

  absl::Status Refuse(const std::string& place, const std::string& what) const {
    return absl::FailedPreconditionError(
        absl::StrCat(place, ": mapping \"", mapping().name, "\": ", what));
  }

  absl::StatusOr<size_t> Find(const std::string& name, const std::string& place) const {
    const std::vector<std::string>& columns = bound_.columns_;
    const auto found = std::find(columns.begin(), columns.end(), name);
    if (found != columns.end()) return static_cast<size_t>(found - columns.begin());
    if (!relation_.query.empty()) {
      return Refuse(
          place, absl::StrCat("the query gives no column \"", name, "\"", Suggest(name, columns)));
    }
    return Refuse(place, absl::StrCat(Table(), " sends no column \"", name,
                                      "\" (it is misspelled, renamed, dropped or generated)",
                                      Suggest(name, columns)));
  }

  absl::StatusOr<size_t> Find(const AttributeRule& rule) const {
    const absl::StatusOr<std::string> name = PresentName(rule, relation_);
    return name.ok() ? Find(*name, rule.place) : name.status();
  }

  // Only a column of the replica identity can replace a missing one, however similar others are.
  absl::StatusOr<size_t> FindOfKey(const std::string& name, const KeyRule& rule) const {
    absl::StatusOr<size_t> found = Find(name, rule.place);
    if (found.ok() || !relation_.query.empty()) return found;
    std::vector<std::string> unused;
    for (const Column& column : relation_.columns) {
      const bool used =
          std::any_of(mapping().key.begin(), mapping().key.end(), [&](const KeyRule& each) {
            const std::vector<std::string>& names = each.columns.columns();
            return std::find(names.begin(), names.end(), column.name) != names.end();
          });
      if (column.key && !used) unused.push_back(absl::StrCat("{", column.name, "}"));
    }
    if (unused.empty()) return found;
    return Refuse(
        rule.place,
        absl::StrCat(
            Table(), " sends no column \"", name, "\". If it is renamed or misspelled, write ",
            relation_.identity == 'f' ? "the right name" : absl::StrJoin(unused, " or "),
            " in place of {", name, "}, and keep the attribute's name \"", rule.attribute, "\""));
  }

  // If the type does not have that form, `remedy` is appended to the error.
  absl::StatusOr<Source> Read(size_t index, Form form, const std::string& place,
                              const char* remedy) const {
    const Column& column = relation_.columns[index];
    absl::StatusOr<ValueReader> reader =
        ValueReader::Of(types_, column.type, column.modifier, form);
    if (reader.ok()) return Source{index, *std::move(reader)};
    return Refuse(
        place, absl::StrCat("column \"", column.name, "\": ", reader.status().message(), remedy));
  }

  absl::Status BindKey() {
    for (const KeyRule& rule : mapping().key) {
      std::vector<Source>& sources = bound_.key_.emplace_back();
      for (const std::string& name : rule.columns.columns()) {
        const absl::StatusOr<size_t> index = FindOfKey(name, rule);
        if (!index.ok()) return index.status();
        absl::StatusOr<Source> source = Read(*index, Form::kNatural, rule.place, "");
        if (!source.ok()) return source.status();
        const char* why_not = source->reader.WhyNoKey();
        const bool whole = rule.columns.bare() && rule.form == Form::kNatural;
        if (why_not == nullptr && !whole && source->reader.KeyType() == model::Type::kBinary) {
          why_not = "bytes can be a key only by themselves, as \"{column}\"";
        }
        if (why_not != nullptr) {
          return Refuse(rule.place,
                        absl::StrCat("column \"", name, "\" cannot be part of a key: ", why_not));
        }
        sources.push_back(*std::move(source));
      }
    }
    return absl::OkStatus();
  }

  bool InKey(size_t column) const {
    for (const std::vector<Source>& part : bound_.key_) {
      for (const Source& source : part) {
        if (source.column == column) return true;
      }
    }
    return false;
  }

  // For a row that is deleted or gets another key, PostgreSQL sends only the columns of the replica
  // identity. So the item's key must consist of exactly these columns.
  absl::Status CheckIdentity() const {
    const std::vector<Column>& columns = relation_.columns;
    const auto is_key = [](const Column& column) { return column.key; };
    if (relation_.identity == 'n' || std::none_of(columns.begin(), columns.end(), is_key)) {
      return Refuse(mapping().place,
                    absl::StrCat(Table(),
                                 " has no replica identity: give it a primary key that is not "
                                 "DEFERRABLE, with REPLICA IDENTITY DEFAULT; or ",
                                 kIdentityByIndex));
    }
    for (size_t i = 0; i < columns.size(); ++i) {
      if (InKey(i) && !columns[i].key) {
        return Refuse(
            mapping().key[0].place,
            absl::StrCat("column \"", columns[i].name, "\" is not in the replica identity of ",
                         Table(), ", which is the primary key unless it was set, so that ",
                         "a DELETE would not identify the item: leave it out of the key; or ",
                         kIdentityByIndex));
      }
      if (!InKey(i) && columns[i].key && relation_.identity != 'f') {
        return Refuse(mapping().key[0].place,
                      absl::StrCat("rows of ", Table(), " that differ only in \"", columns[i].name,
                                   "\" would be one item: add {", columns[i].name, "} to the key"));
      }
    }
    return absl::OkStatus();
  }

  absl::Status Add(const AttributeRule& rule) {
    if (!model::IsUtf8(rule.attribute)) {
      return Refuse(rule.place, absl::StrCat("the name of column \"", absl::CHexEscape(rule.column),
                                             "\" is not UTF-8: rename the column"));
    }
    const absl::StatusOr<size_t> index = Find(rule);
    if (!index.ok()) return index.status();
    const char* remedy = mapping().attributes
                             ? "; as = \"string\" takes its text"
                             : "; as = \"string\" takes its text, and `leave` omits it";
    absl::StatusOr<Source> source = Read(*index, rule.form, rule.place, remedy);
    if (!source.ok()) return source.status();
    bound_.attributes_.push_back({rule.attribute, *std::move(source), false});
    return absl::OkStatus();
  }

  // The expiry comes from a date, a timestamp or a number of seconds.
  absl::Status BindTtl() {
    if (!mapping().ttl) return absl::OkStatus();
    AttributeRule rule = *mapping().ttl;
    const absl::StatusOr<size_t> index = Find(rule);
    if (!index.ok()) return index.status();
    const Column& column = relation_.columns[*index];
    if (!ValueReader::Of(types_, column.type, column.modifier, Form::kEpoch).ok()) {
      const absl::StatusOr<ValueReader> number =
          ValueReader::Of(types_, column.type, column.modifier, Form::kNatural);
      if (!number.ok() || number->KeyType() != model::Type::kNumber) {
        return Refuse(rule.place, absl::StrCat("column \"", rule.column,
                                               "\" cannot be an expiry time: neither a date "
                                               "or timestamp nor a number of seconds"));
      }
      rule.form = Form::kNatural;
    }
    absl::Status added = Add(rule);
    if (added.ok()) bound_.attributes_.back().ttl = true;
    return added;
  }

  absl::Status CheckRowVersion() const {
    const std::string& name = mapping().row_version;
    if (name.empty()) return absl::OkStatus();
    const absl::StatusOr<size_t> index = Find(name, mapping().place);
    if (!index.ok()) return index.status();
    const TypeInfo* const type = types_.FindBase(relation_.columns[*index].type);
    const bool integer = type != nullptr && (type->oid == oid::kInt2 || type->oid == oid::kInt4 ||
                                             type->oid == oid::kInt8);
    const std::vector<BoundAttribute>& made = bound_.attributes_;
    const bool projected = std::any_of(made.begin(), made.end(), [&](const BoundAttribute& each) {
      return each.source.column == *index && each.source.reader.KeyType() == model::Type::kNumber;
    });
    if (integer && projected && !InKey(*index)) return absl::OkStatus();
    return Refuse(
        mapping().place,
        absl::StrCat(
            "row_version \"", name,
            "\" must be an integer column outside the key that becomes a number attribute"));
  }

  absl::StatusOr<size_t> FindIdColumn(const char* key, const std::string& name, uint32_t type,
                                      const char* type_name) const {
    const auto found = std::ranges::find(relation_.columns, name, &Column::name);
    if (found == relation_.columns.end()) {
      return Refuse(mapping().place,
                    absl::StrCat("its drafts need the column \"", name, "\" in ", Table(),
                                 ": `fastpath-pair row-ids` prints the "
                                 "migration"));
    }
    if (found->type == type) return static_cast<size_t>(found - relation_.columns.begin());
    return Refuse(mapping().place,
                  absl::StrCat("column \"", name, "\" must have the type ", type_name,
                               ". If it is your own, name another one in `", key, "`"));
  }

  absl::Status BindDrafts() {
    if (!mapping().has_drafts()) return absl::OkStatus();
    for (const AttributeRule& rule : mapping().write_behind) {
      const absl::StatusOr<size_t> index = Find(rule);
      if (!index.ok()) return index.status();
      auto source = Read(*index, rule.form, rule.place, "; as = \"string\" takes its text");
      if (!source.ok()) return source.status();
      bound_.drafts_.push_back({rule.attribute, *std::move(source)});
    }
    std::ranges::sort(bound_.drafts_, {}, &BoundAttribute::name);
    const auto id = FindIdColumn("row_id", mapping().row_id, oid::kUuid, "uuid");
    const auto version =
        FindIdColumn("draft_version", mapping().draft_version, oid::kInt8, "bigint");
    if (!id.ok() || !version.ok()) return id.ok() ? version.status() : id.status();
    bound_.id_column_ = *id;
    bound_.version_column_ = *version;
    return absl::OkStatus();
  }

  absl::Status BindListed() {
    for (const AttributeRule& rule : *mapping().attributes) {
      if (absl::Status bad = Add(rule); !bad.ok()) return bad;
    }
    return absl::OkStatus();
  }

  absl::Status BindAll() {
    for (const std::string& name : mapping().leave) {
      if (mapping().dropped.contains(name)) continue;
      const absl::StatusOr<size_t> index = Find(name, mapping().place);
      if (!index.ok()) return index.status();
    }
    for (const AttributeRule& rule : mapping().as) {
      const absl::StatusOr<size_t> index = Find(rule);
      if (!index.ok()) return index.status();
    }
    for (size_t i = 0; i < bound_.columns_.size(); ++i) {
      if (absl::Status bad = AddByName(i); !bad.ok()) return bad;
    }
    for (const AttributeRule& rule : mapping().as) {
      const std::vector<BoundAttribute>& made = bound_.attributes_;
      const bool used = std::any_of(made.begin(), made.end(), [&](const BoundAttribute& attribute) {
        return attribute.name == rule.attribute && !attribute.ttl;
      });
      if (used) continue;
      return Refuse(rule.place, absl::StrCat("column \"", rule.column,
                                             "\" becomes no attribute that could have a form: it "
                                             "is in leave, ttl or the key, which has an as of its "
                                             "own: { columns = \"{id}\", as = \"string\" }"));
    }
    return absl::OkStatus();
  }

  absl::Status AddByName(size_t index) {
    const std::string& name = bound_.columns_[index];
    const std::vector<std::string>& leave = mapping().leave;
    if (std::find(leave.begin(), leave.end(), name) != leave.end()) return absl::OkStatus();
    if (mapping().WritesColumnBehind(name) || mapping().IsIdColumn(name)) return absl::OkStatus();
    const std::vector<std::string>& drafts = mapping().drafts_of_table;
    if (std::binary_search(drafts.begin(), drafts.end(), name))
      return Taken(name, "write_behind has");
    if (name == mapping().exists) return Taken(name, "exists sets");
    if (name == mapping().expires) return Taken(name, "ttl without a column has");
    if (const std::optional<AttributeRule>& ttl = mapping().ttl; ttl && ttl->attribute == name) {
      return ttl->column == name ? absl::OkStatus() : Taken(name, "ttl sets");
    }
    for (size_t part = 0; part < bound_.key_.size(); ++part) {
      if (mapping().key[part].attribute != name) continue;
      const std::vector<Source>& sources = bound_.key_[part];
      const bool holds_it = std::any_of(sources.begin(), sources.end(), [&](const Source& source) {
        return source.column == index;
      });
      return holds_it ? absl::OkStatus() : Taken(name, "the key has");
    }
    for (const AttributeRule& rule : mapping().as) {
      if (rule.column == name) return Add(rule);
    }
    if (IsLeftAsSecret(mapping(), relation_.columns[index], types_)) {
      bound_.left_secrets_.push_back(name);
      return absl::OkStatus();
    }
    return Add({name, name, Form::kNatural, mapping().place});
  }

  absl::Status Taken(const std::string& name, const char* by) const {
    return Refuse(mapping().place,
                  absl::StrCat("column \"", name, "\" needs another name, as ", by,
                               " an attribute \"", name, "\": list the attributes, or leave it"));
  }

  const Relation& relation_;
  const TypeTable& types_;
  BoundMapping bound_;
};

absl::StatusOr<std::string> PresentName(const AttributeRule& rule, const Relation& relation) {
  const auto has = [&](const std::string& name) {
    return std::ranges::count(relation.columns, name, &Column::name) > 0;
  };
  if (!has(rule.was)) return rule.column;
  if (!has(rule.column)) return rule.was;
  return absl::FailedPreconditionError(
      absl::StrCat(rule.place, ": ", relation.schema, ".", relation.name, " has both \"",
                   rule.column, "\" and \"", rule.was,
                   "\", so this is no renaming: name the draft's column in "
                   "`column`, and remove `was`"));
}

absl::StatusOr<BoundMapping> Bind(const Mapping& mapping, const Relation& relation,
                                  const TypeTable& types) {
  return BoundMapping::Binder(mapping, relation, types).Bind();
}

}  // namespace fastpath::hybrid
