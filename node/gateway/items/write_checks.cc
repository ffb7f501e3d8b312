#include "node/gateway/items/write_checks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/gateway/wire/values.h"
#include "partition/expression/evaluate.h"
#include "partition/expression/rules.h"
#include "partition/model/codec.h"
#include "partition/model/index.h"
#include "partition/model/key.h"
#include "partition/model/key_schema.h"
#include "partition/model/project.h"

namespace fastpath::node::gateway {
namespace {

// The constants of a smaller update fit into an item, however DynamoDB counts them.
constexpr size_t kSmallUpdateBytes = model::kItemLimitBytes / 8;

const api::SetValue::Binary& SidesOf(const api::SetValue& value) {
  if (value.has_list_append()) return value.list_append();
  return value.has_plus() ? value.plus() : value.minus();
}

// Whether each sum and list_append can use the results of the functions inside it.
bool ResultsFit(const api::SetValue& value) {
  const bool appends = value.has_list_append();
  if (!appends && !value.has_plus() && !value.has_minus()) return true;
  const auto fits = [appends](const api::SetValue& side) {
    return !(appends ? side.has_plus() || side.has_minus() : side.has_list_append()) &&
           ResultsFit(side);
  };
  return fits(SidesOf(value).left()) && fits(SidesOf(value).right());
}

bool ReadsNoAttribute(const api::SetValue& value) {
  if (!value.has_list_append() && !value.has_plus() && !value.has_minus()) {
    return !value.operand().value().empty();
  }
  const api::SetValue::Binary& sides = SidesOf(value);
  return ReadsNoAttribute(sides.left()) && ReadsNoAttribute(sides.right());
}

bool NestsDeeperThan(const model::Value& value, int levels) {
  const auto deeper = [levels](const model::Value& part) {
    return NestsDeeperThan(part, levels - 1);
  };
  if (value.is(model::Type::kList)) {
    return levels <= 0 || std::any_of(value.list().begin(), value.list().end(), deeper);
  }
  if (!value.is(model::Type::kMap)) return false;
  for (const auto& [name, part] : value.map()) {
    if (deeper(part)) return true;
  }
  return levels <= 0;
}

// Whether the action puts a constant so far inside an attribute that it nests too deep there.
bool SetsTooDeep(const api::SetAction& set) {
  const std::string& encoded = set.value().operand().value();
  const int levels = model::kDepthLimit + 1 - set.path().steps_size();
  if (levels == model::kDepthLimit || std::ssize(encoded) <= levels) return false;
  const auto value = model::DecodeValue(encoded);
  return value.ok() && NestsDeeperThan(*value, levels);
}

// Applies the actions that read no attribute to an empty item, if they can overflow a number or the
// item. A missing map or list is no mistake here.
absl::Status CheckConstantActions(const api::UpdateTree& update) {
  const bool computes = std::any_of(update.set().begin(), update.set().end(), [](const auto& set) {
    return !set.value().has_operand() && ReadsNoAttribute(set.value());
  });
  if (!computes && update.ByteSizeLong() < kSmallUpdateBytes) return absl::OkStatus();
  api::UpdateTree constant;
  *constant.mutable_add() = update.add();
  for (const api::SetAction& set : update.set()) {
    if (ReadsNoAttribute(set.value())) *constant.add_set() = set;
  }
  model::Item item;
  const absl::Status applied = expression::Apply(constant, item);
  if (applied.ok() || absl::IsInvalidArgument(applied)) return absl::OkStatus();
  return absl::InvalidArgumentError(applied.message());
}

// The constant, or else some value of the result's type. Empty if the type depends on the item.
const std::string& EncodedSampleOf(const api::SetValue& value) {
  static const auto& list = *new std::string(model::EncodeValue(model::Value::List({})));
  static const auto& zero =
      *new std::string(model::EncodeValue(model::Value::Num(model::Number())));
  if (value.has_list_append()) return list;
  return value.has_plus() || value.has_minus() ? zero : value.operand().value();
}

// The constants and types that SET and ADD give to the keys of indexes, as an encoded item.
std::string IndexedConstantsOf(const api::UpdateTree& update, const api::Table& table) {
  model::Item constants;
  const auto add = [&](const api::Path& path, const std::string& encoded) {
    if (path.steps_size() != 1 || encoded.empty()) return;
    const std::string& name = path.steps(0).name();
    const auto has = [&](const api::Index& index) { return model::KeySchema(index).Has(name); };
    if (std::none_of(table.indexes().begin(), table.indexes().end(), has)) return;
    if (auto value = model::DecodeValue(encoded); value.ok())
      constants.Set(name, *std::move(value));
  };
  for (const api::SetAction& set : update.set()) add(set.path(), EncodedSampleOf(set.value()));
  for (const api::ValueAction& action : update.add()) add(action.path(), action.value());
  return model::EncodeItem(constants);
}

bool MistypesIndexKey(std::string_view item, const api::Table& table) {
  const auto mistyped = [&](const api::KeyAttribute* key) {
    const std::string_view value = model::FindEncoded(item, key->name());
    return !value.empty() && expression::TypeOf(value) != model::KeyModelType(key->type());
  };
  return std::ranges::any_of(table.indexes(), [&](const api::Index& index) {
    return std::ranges::any_of(model::KeySchema(index).All(), mistyped);
  });
}

}  // namespace

absl::Status CheckUpdateOf(const api::UpdateTree& update, const api::Table& table) {
  for (const api::SetAction& set : update.set()) {
    if (SetsTooDeep(set)) {
      return absl::InvalidArgumentError("Nesting Levels have exceeded supported limits");
    }
    if (ResultsFit(set.value())) continue;
    return absl::InvalidArgumentError(
        "An operand in the update expression has an incorrect data type");
  }
  if (absl::Status bad = CheckConstantActions(update); !bad.ok()) return bad;
  // Only the group knows whether the update repeats an invalid index key that a source has given.
  if (table.indexes().empty() || model::HadSource(table)) return absl::OkStatus();
  return Suspect(model::CheckIndexKeys(table, IndexedConstantsOf(update, table)));
}

Mismatch MismatchOf(const api::TransactItem& write, const api::Table& table) {
  if (write.has_put() && !model::KeyOfItem(table, write.put().item()).ok()) {
    return MismatchOf(KeyOfAction(write, table));
  }
  const bool mistyped =
      write.has_put() ? MistypesIndexKey(write.put().item(), table)
                      : MistypesIndexKey(IndexedConstantsOf(write.update().update(), table), table);
  return mistyped ? Mismatch::kIndexKey : Mismatch::kNone;
}

Mismatch MismatchOf(const api::Key& key) {
  const auto is_empty = [](const std::string& value) {
    return !value.empty() && model::EncodedValueSizeBytes(value) == 0;
  };
  return is_empty(key.partition()) || is_empty(key.sort()) ? Mismatch::kNone : Mismatch::kKey;
}

api::Key KeyOfAction(const api::TransactItem& item, const api::Table& table) {
  if (item.has_update()) return item.update().key();
  if (item.has_delete_()) return item.delete_().key();
  if (item.has_check()) return item.check().key();
  const std::string& put = item.put().item();
  api::Key key;
  key.set_partition(std::string(model::FindEncoded(put, table.partition_key().name())));
  if (!table.sort_key().name().empty()) {
    key.set_sort(std::string(model::FindEncoded(put, table.sort_key().name())));
  }
  return key;
}

}  // namespace fastpath::node::gateway
