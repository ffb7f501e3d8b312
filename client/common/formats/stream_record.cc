#include "client/common/formats/stream_record.h"

#include <ctime>

#include "absl/strings/str_cat.h"
#include "client/common/formats/encoded_json.h"
#include "partition/model/codec.h"
#include "partition/model/history.h"
#include "partition/protocol/group_id.h"

namespace fastpath::client::formats {
namespace {

size_t KeyPartBytes(const api::KeyAttribute& attribute, const std::string& encoded) {
  if (encoded.empty()) return 0;
  return attribute.name().size() +
         model::ValueSizeBytes(model::DecodeValue(encoded).value_or(model::Value()));
}

// Writes the image if there is one, and returns its size.
size_t WriteImage(model::JsonWriter& json, std::string_view name, const std::string& encoded) {
  if (encoded.empty()) return 0;
  WriteItem(json.Name(name), encoded);
  return model::EncodedItemSizeBytes(encoded);
}

// SDKs drop members that DynamoDB's model lacks, so a record's cause travels as its identity.
// Null: a client of this region made the change.
const char* PrincipalOfCause(api::StreamRecord::Cause cause) {
  switch (cause) {
    case api::StreamRecord::EXPIRY:
      return "dynamodb.amazonaws.com";
    case api::StreamRecord::REPLICATION:
      return "replication.fastpath";
    case api::StreamRecord::CONFLICT:
      return "conflict.fastpath";
    default:
      return nullptr;
  }
}

// Parsers of Lambda's events refuse any identity but that of expiry.
void WriteCause(model::JsonWriter& json, api::StreamRecord::Cause cause, bool for_lambda) {
  const char* principal = PrincipalOfCause(cause);
  if (principal == nullptr) return;
  if (for_lambda && cause != api::StreamRecord::EXPIRY) {
    json.Name("fastpathPrincipalId").String(principal);
    return;
  }
  json.Name("userIdentity").BeginObject();
  json.Name(for_lambda ? "principalId" : "PrincipalId").String(principal);
  json.Name(for_lambda ? "type" : "Type").String("Service").EndObject();
}

// Handlers take the id for unique everywhere, but clusters count their spaces alike. The readers of
// GetRecords have stored ids with the space, so that form stays.
std::string EventId(const api::Stream& stream, uint32_t group, uint64_t sequence,
                    bool for_handler) {
  if (for_handler) {
    return absl::StrCat(absl::Hex(stream.created(), absl::kZeroPad13),
                        absl::Hex(NumberOfId(group), absl::kZeroPad5),
                        absl::Hex(sequence, absl::kZeroPad14));
  }
  return absl::StrCat(absl::Hex(stream.space(), absl::kZeroPad8), absl::Hex(group, absl::kZeroPad8),
                      absl::Hex(sequence, absl::kZeroPad16));
}

}  // namespace

std::string LabelOf(const api::Stream& stream) {
  const uint64_t millis = stream.created() / 1000;
  const auto seconds = static_cast<std::time_t>(millis / 1000);
  std::tm parts{};
  char text[32] = "";
  std::strftime(text, sizeof(text), "%FT%T.", gmtime_r(&seconds, &parts));
  return absl::StrCat(text, absl::Dec(millis % 1000, absl::kZeroPad3));
}

std::string StreamArn(const std::string& table_arn, const api::Stream& stream) {
  return absl::StrCat(table_arn, kStreamPart, LabelOf(stream));
}

uint64_t NumberOffset(const api::Stream& stream) {
  return stream.space() >= model::kFirstRandomSpace ? stream.created() : 0;
}

std::string SequenceNumber(const api::Stream& stream, uint32_t group, uint64_t sequence) {
  return absl::StrCat("1", absl::Dec(NumberOffset(stream) + sequence, absl::kZeroPad20),
                      absl::Dec(NumberOfId(group), absl::kZeroPad5));
}

api::Table TableAtTimeOf(const api::Stream& stream, const api::Table& table) {
  api::Table then;
  then.set_name(table.name());
  *then.mutable_partition_key() = table.partition_key();
  if (table.has_sort_key()) *then.mutable_sort_key() = table.sort_key();
  *then.mutable_stream() = stream;
  if (table.has_regions()) *then.mutable_regions() = table.regions();
  return then;
}

void WriteRecord(model::JsonWriter& json, const api::StreamRecord& record, const api::Table& table,
                 uint32_t group, const std::string& region, std::string_view source_arn) {
  json.BeginObject().Name("eventID");
  json.String(EventId(table.stream(), group, record.sequence(), !source_arn.empty()));
  json.Name("eventName").String(api::StreamRecord::Kind_Name(record.kind()));
  json.Name("eventVersion").String("1.1").Name("eventSource").String("aws:dynamodb");
  json.Name("awsRegion").String(region);
  json.Name("dynamodb").BeginObject();
  json.Name("ApproximateCreationDateTime").Number(record.stamp() / 1'000'000 - record.shift_s());
  WriteKey(json.Name("Keys"), record.key(), table);
  size_t bytes = KeyPartBytes(table.partition_key(), record.key().partition()) +
                 KeyPartBytes(table.sort_key(), record.key().sort());
  bytes += WriteImage(json, "NewImage", record.new_item());
  bytes += WriteImage(json, "OldImage", record.old_item());
  json.Name("SequenceNumber").String(SequenceNumber(table.stream(), group, record.sequence()));
  json.Name("SizeBytes").Number(bytes);
  json.Name("StreamViewType").String(api::Stream::View_Name(table.stream().view())).EndObject();
  WriteCause(json, record.cause(), !source_arn.empty());
  if (!source_arn.empty() && table.has_regions() && record.written() != 0)
    json.Name("fastpathWriteId").String(absl::StrCat(record.written()));
  if (!source_arn.empty()) json.Name("eventSourceARN").String(source_arn);
  json.EndObject();
}

}  // namespace fastpath::client::formats
