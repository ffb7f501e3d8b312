#include "client/hybrid/projector/notes.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"
#include "partition/model/encoded.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kNotedRowLimitBytes = 1000;  // It is a part of the note's key.
constexpr size_t kEscapedBytes = 200;         // An escape has four bytes for one.

}  // namespace

std::string NotedRow(const std::string& row) {
  if (row.size() <= kNotedRowLimitBytes && model::IsUtf8(row)) return row;
  return absl::StrCat(AsUtf8(row.substr(0, kEscapedBytes)), " #",
                      absl::Hex(model::XxHash64(row, 0)));
}

uint64_t PartitionOf(const client::Key& key) {
  std::string part;
  model::AppendKeyPart(part, key.partition);
  return model::KeyHash(part);
}

std::optional<uint64_t> PartitionOf(const BoundMapping& mapping, const RowChange& row) {
  const bool gone = row.kind == RowChange::Kind::kDelete && row.old;
  const absl::StatusOr<client::Key> key = mapping.KeyOf(gone ? *row.old : row.now);
  return key.ok() ? std::optional(PartitionOf(*key)) : std::nullopt;
}

absl::Status ReadNotes(client::Client& client, const std::string& pair,
                       absl::FunctionRef<void(Aside)> take) {
  client::Pages pages(
      client, kPairTable,
      client::ScanOptions().Filter(client::Attr("key").BeginsWith(pair + "/aside/")));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (page.code() == api::TABLE_NOT_FOUND) break;
    if (!page.ok()) return ToStatus(page.failure(), "read the rows that are set aside");
    for (const client::Item& note : page->items) {
      std::optional<uint64_t> partition;
      if (note.Find("partition") != nullptr) partition = NumberAt(note, "partition");
      take({TextAt(note, "mapping"), TextAt(note, "row"),
            Position::Decode(TextAt(note, "position")).value_or(Position{}), TextAt(note, "reason"),
            partition});
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::map<std::string, uint64_t>> CountNotes(client::Client& client,
                                                           const std::string& pair) {
  std::map<std::string, uint64_t> counts;
  const absl::Status status =
      ReadNotes(client, pair, [&](const Aside& note) { ++counts[note.mapping]; });
  if (!status.ok()) return status;
  return counts;
}

}  // namespace fastpath::hybrid
