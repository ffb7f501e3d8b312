#include "client/tools/triggers/event.h"

#include <string_view>

#include "absl/strings/str_cat.h"
#include "client/common/formats/stream_record.h"
#include "partition/model/codec.h"

namespace fastpath::client::triggers {
namespace {

constexpr std::string_view kEventBegin = R"({"Records":[)";
constexpr std::string_view kEventEnd = "]}";

api::StreamRecord Encoded(const StreamRecord& record) {
  api::StreamRecord encoded;
  encoded.set_sequence(record.sequence);
  encoded.set_stamp(record.time());
  encoded.set_kind(record.kind);
  encoded.set_written(record.cause == api::StreamRecord::CLIENT ? record.stamp : record.written);
  encoded.set_cause(record.cause);
  *encoded.mutable_key() = record.key.ToProto();
  if (record.old_item) encoded.set_old_item(model::EncodeItem(*record.old_item));
  if (record.new_item) encoded.set_new_item(model::EncodeItem(*record.new_item));
  return encoded;
}

}  // namespace

std::vector<Record> RecordsOf(const StreamBatch& batch, const api::Table& table,
                              const std::string& region) {
  const std::string source =
      formats::StreamArn(ArnOf("dynamodb", region, "table/" + table.name()), table.stream());
  std::vector<Record> records;
  records.reserve(batch.records.size());
  for (const StreamRecord& record : batch.records) {
    model::JsonWriter json;
    const api::StreamRecord encoded = Encoded(record);
    formats::WriteRecord(json, encoded, table, batch.shard, region, source);
    records.push_back({formats::SequenceNumber(table.stream(), batch.shard, record.sequence),
                       static_cast<int64_t>(record.time()), json.Take(),
                       encoded.key().partition() + encoded.key().sort()});
  }
  return records;
}

size_t CountFitting(Records records) {
  size_t bytes = kEventBegin.size() + kEventEnd.size();
  for (size_t count = 0; count < records.size(); ++count) {
    bytes += records[count].json.size() + (count == 0 ? 0 : 1);
    if (count > 0 && bytes > kEventLimitBytes) return count;
  }
  return records.size();
}

std::string EventOf(Records records) {
  size_t bytes = kEventBegin.size() + kEventEnd.size();
  for (const Record& record : records) bytes += record.json.size() + 1;
  std::string event;
  event.reserve(bytes);
  event += kEventBegin;
  for (const Record& record : records) {
    if (&record != records.data()) event += ',';
    event += record.json;
  }
  event += kEventEnd;
  return event;
}

std::string ArnOf(const std::string& service, const std::string& region,
                  const std::string& resource) {
  return absl::StrCat("arn:aws:", service, ":", region, ":000000000000:", resource);
}

}  // namespace fastpath::client::triggers
