#include "partition/model/row_id.h"

#include "partition/model/attributes.h"
#include "partition/model/codec.h"

namespace fastpath::model {

RowId RowIdOf(std::string_view item) {
  const std::string_view encoded = FindEncoded(item, kRowAttribute);
  if (encoded.empty()) return {};
  const absl::StatusOr<Value> row = DecodeValue(encoded);
  const absl::StatusOr<Value> saved = DecodeValue(FindEncoded(item, kSavedAttribute));
  int64_t number = 0;
  if (!row.ok() || !row->is(Type::kString) || !saved.ok() || !saved->is(Type::kNumber) ||
      !saved->number().ToInt64(number) || static_cast<uint64_t>(number) > 2 * (kSavedLimit - 1)) {
    return {};
  }
  return {row->text(), static_cast<uint64_t>(number)};
}

std::string WithRowId(std::string_view item, const RowId& id) {
  std::string values;
  if (!id.row.empty()) {
    AppendAttribute(values, kRowAttribute, EncodeValue(Value::String(id.row)));
    AppendAttribute(values, kSavedAttribute,
                    EncodeValue(Value::Num(static_cast<int64_t>(id.saved))));
  }
  return WithValues(item, values, {kRowAttribute, kSavedAttribute});
}

}  // namespace fastpath::model
