// A mapping's table in PostgreSQL, for code that starts from an item: the columns of its key, and
// the column of each attribute. The consolidator and the repository write rows by it.
//
// Thread-safe: immutable once made.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/key.h"

namespace fastpath::hybrid {

// The part of a row that Fastpath leads.
enum class Led : uint8_t {
  kDrafts,  // The columns of `write_behind`. Rows are never inserted or deleted.
  kRows,    // All mapped columns, and whether the row exists.
};

class EntityTable {
 public:
  struct Field {
    std::string attribute;
    size_t column = 0;  // Index in the relation's columns.
    ValueReader reader;
    bool draft = false;
    bool secret = false;  // For an uncopied one: `init` leaves it out for its name.
  };

  // FailedPrecondition: the mapping does not fit the table.
  static absl::StatusOr<EntityTable> Read(Postgres& postgres, const Mapping& mapping);
  // It also excuses the dropped columns of `leave` (state/left_columns.h).
  static absl::StatusOr<EntityTable> Read(Postgres& postgres, client::Client& client,
                                          const Mapping& mapping);

  const Binding& binding() const { return *binding_; }
  const Mapping& mapping() const { return binding_->mapping.mapping(); }
  const Relation& relation() const { return binding_->relation; }

  // The projected attributes, then the drafts.
  const std::vector<Field>& fields() const { return fields_; }
  const Field* Find(std::string_view attribute) const;  // Null: it has no column.
  // The columns that the items lack, each under its own name.
  const std::vector<Field>& uncopied() const { return uncopied_; }
  // InvalidArgument names the attribute and the column.
  absl::StatusOr<Datum> ToDatum(const Field& field, const client::Value& value) const;

  // Indexes in the relation's columns, and an item's text for each of them.
  const std::vector<size_t>& key_columns() const { return keys_.columns(); }
  // InvalidArgument: no row can have this key.
  absl::StatusOr<std::vector<std::string>> KeyTexts(const client::Key& key) const;

 private:
  explicit EntityTable(const BindingPtr& binding) : binding_(binding), keys_(binding) {}

  BindingPtr binding_;
  KeyReader keys_;
  std::vector<Field> fields_;
  std::vector<Field> uncopied_;
};

}  // namespace fastpath::hybrid
