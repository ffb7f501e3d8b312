// Turns changed rows into items. Bind combines a mapping of the file (pair_config.h) with
// PostgreSQL's description of the table. The result turns each row change into the writes for
// Fastpath:
//
//   absl::StatusOr<BoundMapping> orders = Bind(mapping, relation, types);
//   orders->Projections(change, position)
//
// Bind again when the stream describes the table anew.
//
// Thread-safe as values are: constant functions may run at the same time.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/types.h"
#include "client/project.h"
#include "partition/api.pb.h"

namespace fastpath::hybrid {

// The part of a mapping's state that its rows' drafts carry. The fields are those of
// client::ProjectedDrafts.
struct DraftCopy {
  bool copy = false;
  bool adopts = false;
  std::vector<std::string> added = {};
};

class BoundMapping {
 public:
  // Returns one write. If the row's key changed, two: the old item goes, then the new one comes. A
  // value that the stream did not send is in `left_out`. A column that is NULL has no attribute.
  //   InvalidArgument  no item can hold this row: set it aside under RowNames, and still apply
  //                    Departures. The error names row, column and remedy.
  //   DataLoss         the change does not fit the relation.
  absl::StatusOr<std::vector<client::Projection>> Projections(const RowChange& change,
                                                              const Position& position) const;
  // Only the part of Projections that removes an item: nothing, or the row's old item.
  absl::StatusOr<std::vector<client::Projection>> Departures(const RowChange& change,
                                                             const Position& position) const;

  client::Projection Deletion(client::Key key, const Position& position) const;
  // The key of a row's item. Only the key's columns need values. InvalidArgument: it has none.
  absl::StatusOr<client::Key> KeyOf(const Row& row) const;
  // The values of the changed row's key, up to the first that no item can have.
  std::vector<model::Value> FittingKeyParts(const RowChange& change) const;
  // The place (sort_place.h) of a row whose sort key does not fit. Nothing: it is unknown.
  std::optional<std::string> UnfitSortPlace(const RowChange& change) const;
  // The attributes that the change tells for sure, beginning with the key. A NULL column has no
  // value, and a column that cannot be read has one that is no key.
  std::vector<model::Item::Change> ToldValues(const RowChange& change) const;

  // Names of the row for people, such as "id=7", each at most 300 bytes: the present one, and the
  // old one if the key changed. A row is set aside under such a name. Once Fastpath has a change,
  // notes under all its names can go.
  std::vector<std::string> RowNames(const RowChange& change) const;

  const Mapping& mapping() const { return mapping_; }
  void SetFresh(bool fresh) { mapping_.fresh = fresh; }
  const DraftCopy& draft_copy() const { return draft_copy_; }
  void SetDraftCopy(DraftCopy copy) { draft_copy_ = std::move(copy); }
  // Adds attributes that the mapping owned before, such as those of dropped columns. Every row that
  // is written from now on removes them.
  void Retire(const std::vector<std::string>& attributes);

  // The attributes that the mapping owns, without the key: sorted, each once.
  const std::vector<std::string>& owned() const { return owned_; }
  // The columns that stay out only because of `leave_secrets`.
  const std::vector<std::string>& left_secrets() const { return left_secrets_; }
  // The table of Fastpath as the mapping needs it: name, keys, TTL attribute and fresh reads.
  api::Table Definition() const;

  struct Source {
    size_t column = 0;  // Index in the relation's columns.
    ValueReader reader;
  };
  struct BoundAttribute {
    std::string name;
    Source source;
    bool ttl = false;  // An infinite time gives no attribute.
  };
  // The projected attributes and their columns, sorted by name. `exists` has no column.
  const std::vector<BoundAttribute>& attributes() const { return attributes_; }
  const std::vector<BoundAttribute>& drafts() const { return drafts_; }  // Sorted likewise.
  // These two require drafts, and are indexes in the relation's columns.
  size_t id_column() const { return id_column_; }
  size_t version_column() const { return version_column_; }
  // Whether the mapping needs the column's value.
  bool Needs(size_t column) const;

 private:
  friend absl::StatusOr<BoundMapping> Bind(const Mapping& mapping, const Relation& relation,
                                           const TypeTable& types);
  class Binder;
  class RowView;

  absl::Status CheckShape(const RowChange& change) const;
  absl::StatusOr<client::Key> KeyOf(const RowView& row) const;
  absl::StatusOr<model::Value> KeyPart(size_t part, const RowView& row) const;
  absl::Status AddKeyParts(const RowView& row, std::vector<model::Value>& parts) const;
  absl::StatusOr<model::Value> ValueOf(const BoundAttribute& attribute, const RowView& row) const;
  absl::Status SetDrafts(const RowView& row, bool updated, client::ProjectedDrafts& drafts) const;
  absl::Status SetValues(const RowView& row, client::Projection& projection) const;
  absl::Status Refuse(const RowView& row, const std::string& what) const;
  std::string NameOf(const RowView& row) const;
  client::Projection Start(client::Key key, const Position& position) const;

  Mapping mapping_;
  std::vector<std::string> columns_;      // Of the relation, by their names.
  std::vector<std::vector<Source>> key_;  // For each key attribute the columns of its template.
  std::vector<BoundAttribute> attributes_;
  std::vector<BoundAttribute> drafts_;
  size_t id_column_ = 0;
  size_t version_column_ = 0;
  DraftCopy draft_copy_;
  std::vector<std::string> owned_;
  std::vector<std::string> left_secrets_;
};

// Returns the name by which the relation has the rule's column, or `column` if it has neither.
// FailedPrecondition: it has both.
absl::StatusOr<std::string> PresentName(const AttributeRule& rule, const Relation& relation);

// FailedPrecondition: the table does not fit the mapping: a column is missing, a type has no form,
// or a DELETE would not tell the item's key. The error has the place in the file and a remedy.
absl::StatusOr<BoundMapping> Bind(const Mapping& mapping, const Relation& relation,
                                  const TypeTable& types);

}  // namespace fastpath::hybrid
