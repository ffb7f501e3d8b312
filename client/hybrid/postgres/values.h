// Converts a column's text to a value of an item, by the column's type. Stream and backfill use the
// same rules, so their texts must be equal: postgres.cc fixes datestyle and the like for all
// connections.
//
//   bool                        BOOL
//   integers, numeric, floats   N, exactly
//   date, timestamp(tz)         S in ISO 8601
//   bytea                       B
//   json, jsonb                 M, L, S, N, BOOL or NULL
//   arrays                      L of the element's values
//   everything else             S: the text as it is
//
// money and composite types have only Form::kString. A domain is like its base type.
//
// Thread-safe as values are.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/types.h"
#include "partition/model/value.h"

namespace fastpath::hybrid {

// How the mapping file wants a column: `as = "..."`.
enum class Form : uint8_t {
  kNatural,  // By the table above.
  kString,   // S: PostgreSQL's text.
  kNumber,   // N, also out of a text.
  kEpoch,    // N of whole seconds since 1970, out of a date or time.
  kEpochMs,  // N of whole milliseconds.
  kVector,   // L of N, out of pgvector's vector or halfvec.
};

class ValueReader {
 public:
  // FailedPrecondition: the type has no such form; says why.
  static absl::StatusOr<ValueReader> Of(const TypeTable& types, uint32_t type, int32_t modifier,
                                        Form form);

  // InvalidArgument: this single value has no such form.
  absl::StatusOr<model::Value> Read(std::string_view text) const;

  // The reverse of Read: input for such a column. NULL gives SQL's NULL, but JSON's null for json.
  // A set counts as a list. InvalidArgument: Read never returns a value of this type.
  absl::StatusOr<Datum> ToDatum(const model::Value& value) const;

  bool MayGive(model::Type type) const;  // False: Read never returns a value of this type.
  Form form() const { return form_; }
  // Why such a column cannot be an item's key. Null: it can.
  const char* WhyNoKey() const;
  // The type of the key: kString, kNumber or kBinary. Requires a column that can be a key.
  model::Type KeyType() const;

 private:
  enum class Kind : uint8_t {
    kText,
    kCaselessText,  // citext
    kNumber,
    kBool,
    kMoment,
    kBytes,
    kJson,
    kArray,
    kVector,
  };

  static absl::StatusOr<ValueReader> Natural(const TypeTable& types, const TypeInfo& type,
                                             int32_t modifier, int depth);

  absl::StatusOr<std::string> ToText(const model::Value& value) const;
  absl::StatusOr<std::string> ToArrayText(const model::Value& value) const;
  model::Type ScalarType() const;

  Kind kind_ = Kind::kText;
  Form form_ = Form::kNatural;
  int digits_ = 0;        // kMoment: of the second's fraction.
  char delimiter_ = ',';  // kArray: between elements.
  std::shared_ptr<const ValueReader> element_;
};

}  // namespace fastpath::hybrid
