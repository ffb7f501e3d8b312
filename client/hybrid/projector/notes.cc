#include "client/hybrid/projector/notes.h"

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/pages.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/key.h"
#include "partition/requests/aside_hashes.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kNotedRowLimitBytes = 1000;  // It is a part of the note's key.
constexpr size_t kEscapedBytes = 200;         // An escape has four bytes for one.

uint64_t HashOfKeyValue(const client::Value& value) {
  std::string part;
  model::AppendKeyPart(part, value);
  return model::KeyHash(part);
}

std::optional<uint64_t> HashOfAskedValue(const std::string& encoded) {
  const absl::StatusOr<client::Value> value = model::DecodeValue(encoded);
  const bool fits =
      value.ok() && (value->is(model::Type::kNumber) || value->is(model::Type::kString) ||
                     value->is(model::Type::kBinary));
  return fits ? std::optional(HashOfKeyValue(*value)) : std::nullopt;
}

}  // namespace

std::string NotedRow(const std::string& row) {
  if (row.size() <= kNotedRowLimitBytes && model::IsUtf8(row)) return row;
  return absl::StrCat(AsUtf8(row.substr(0, kEscapedBytes)), " #",
                      absl::Hex(model::XxHash64(row, 0)));
}

KeyHashes HashesOf(const client::Key& key) {
  return {HashOfKeyValue(key.partition),
          key.sort ? std::optional(HashOfKeyValue(*key.sort)) : std::nullopt};
}

KeyHashes HashesOf(const BoundMapping& mapping, const RowChange& row) {
  const std::vector<client::Value> parts = mapping.FittingKeyParts(row);
  if (parts.empty()) return {requests::kUnfitKeyHash};
  if (mapping.mapping().key.size() == 1) return {HashOfKeyValue(parts[0])};
  return {HashOfKeyValue(parts[0]),
          parts.size() == 1 ? requests::kUnfitKeyHash : HashOfKeyValue(parts[1])};
}

std::vector<KeyHashes> HashesOf(const api::BarrierRequest& request) {
  std::vector<KeyHashes> hashes;
  for (const api::Key& key : request.keys()) {
    hashes.push_back({HashOfAskedValue(key.partition()),
                      request.whole_partitions() ? std::nullopt : HashOfAskedValue(key.sort())});
  }
  return hashes;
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
      KeyHashes key;
      if (note.Find("partition") != nullptr) key.partition = NumberAt(note, "partition");
      if (note.Find("sort") != nullptr) key.sort = NumberAt(note, "sort");
      take({TextAt(note, "mapping"), TextAt(note, "row"),
            Position::Decode(TextAt(note, "position")).value_or(Position{}), TextAt(note, "reason"),
            key});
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
