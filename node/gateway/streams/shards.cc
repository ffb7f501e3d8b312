// ListStreams and DescribeStream.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/each_group.h"
#include "client/internal/multi_call.h"
#include "node/gateway/operations.h"
#include "node/gateway/streams/names.h"
#include "node/gateway/table_results.h"
#include "partition/model/history.h"

namespace fastpath::node::gateway::streams {
namespace {

constexpr int64_t kListedLimit = 100;  // Streams or shards in one answer.

size_t ListedLimitOf(const Call& call) {
  return static_cast<size_t>(
      std::min(IntegerOf(call.parameters, "Limit", kListedLimit), kListedLimit));
}

// CHILD_SHARDS is the only type of filter, so a ShardId alone means it too.
bool AsksForChildren(const Call& call) {
  const auto filter = Find(call.parameters, "ShardFilter");
  return filter && (Find(ObjectOf(*filter), "Type") || Find(ObjectOf(*filter), "ShardId"));
}

api::Request NewestMap() {
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  return request;
}

void WriteStreamNames(model::JsonWriter& json, const api::Table& table,
                      const std::string& table_arn) {
  json.Name("StreamArn").String(StreamArn(table_arn, table.stream()));
  json.Name("StreamLabel").String(LabelOf(table.stream()));
  json.Name("TableName").String(table.name());
}

// A shard that never had a record starts at its origin, which no record has. So
// AFTER_SEQUENCE_NUMBER with that start finds the first record, also if the record is written
// before the iterator is made.
void WriteSequenceRange(model::JsonWriter& json, const api::Stream& stream, uint32_t group,
                        const api::ReadStreamResult& range) {
  const uint64_t origin = model::OriginOfShard(stream, range.trimmed());
  const uint64_t first = range.last() == origin ? origin : range.trimmed() + 1;
  json.Name("SequenceNumberRange").BeginObject();
  json.Name("StartingSequenceNumber").String(SequenceNumber(stream, group, first));
  if (range.closed()) {
    json.Name("EndingSequenceNumber")
        .String(SequenceNumber(stream, group, std::max(first, range.last())));
  }
  json.EndObject();
}

struct Listing {
  std::string only;   // A table, or empty for all.
  std::string after;  // A table.
  std::string arn_prefix;
  size_t limit = 0;
};

HttpResponse StreamsListed(const api::Map& map, const Listing& listing) {
  std::map<std::string, const api::Table*> tables;
  bool found = listing.only.empty();
  for (const api::Table& table : map.tables()) {
    if (!listing.only.empty() && table.name() != listing.only) continue;
    found = true;
    if (table.has_stream() && table.name() > listing.after) tables[table.name()] = &table;
  }
  if (!found)
    return Render(TableError(client::internal::Refused(api::TABLE_NOT_FOUND, ""), listing.only));
  const bool more = tables.size() > listing.limit;
  while (tables.size() > listing.limit) tables.erase(std::prev(tables.end()));
  model::JsonWriter json;
  json.BeginObject().Name("Streams").BeginArray();
  for (const auto& [name, table] : tables) {
    WriteStreamNames(json.BeginObject(), *table, listing.arn_prefix + name);
    json.EndObject();
  }
  json.EndArray();
  if (more) {
    const auto& [name, table] = *tables.rbegin();
    json.Name("LastEvaluatedStreamArn")
        .String(StreamArn(listing.arn_prefix + name, table->stream()));
  }
  return Json(json.EndObject().Take());
}

// Reads the map, and then asks each listed shard for the range of its records.
class StreamDescription : public client::internal::MultiCall<StreamDescription> {
 public:
  StreamDescription(gateway::Call& call, StreamName name)
      : MultiCall(call.core, 0),
        name_(std::move(name)),
        table_arn_(ArnOf(call, name_.table)),
        after_(call.Text("ExclusiveStartShardId")),
        limit_(ListedLimitOf(call)),
        only_children_(AsksForChildren(call)),
        end_(call.TakeEnd()) {}

  void Begin() { Call(NewestMap(), Target::Group(0), &StreamDescription::ChooseShards); }

 private:
  void ChooseShards(Answer answer) {
    if (answer.outcome != Outcome::kOk) return end_(Render(ErrorOf(answer)));
    for (const api::Table& table : answer.reply.map().tables()) {
      if (table.name() == name_.table && table.state() != api::DELETING) table_ = table;
    }
    if (!name_.Names(table_)) return end_(Render(ErrorOf(name_.NotFound(table_.has_stream()))));
    const absl::StatusOr<GroupRanges> groups = DataGroupsOf(answer.reply.map());
    if (!groups.ok()) return end_(Render(ErrorOf(client::internal::WalkRefused(groups.status()))));
    for (const GroupRange& range : *groups) {
      const bool listed = !only_children_ && ShardId(table_.stream(), range.group) > after_;
      if (listed) shards_.try_emplace(range.group);
    }
    more_ = shards_.size() > limit_;
    while (shards_.size() > limit_) shards_.erase(std::prev(shards_.end()));
    missing_ = shards_.size();
    if (shards_.empty()) return end_(Response());
    for (const GroupRange& range : *groups) {
      if (shards_.contains(range.group)) Ask(range);
    }
  }

  void Ask(const GroupRange& range) {
    api::Request request;
    api::ReadStreamRequest& read = *request.mutable_read_stream();
    read.set_table(table_.name());
    read.set_space(table_.stream().space());
    read.set_group(range.group);
    read.set_from(api::ReadStreamRequest::NEWEST);
    core_.Call(std::move(request), Target::Group(range.group), TimeLeft(),
               [self = shared_from_this(), range](const Answer& answer) {
                 self->Answered(range, answer);
               });
  }

  void Answered(const GroupRange& range, const Answer& answer) {
    const api::Code code = answer.reply.code();
    const bool not_yet = code == api::STREAM_NOT_FOUND || code == api::TABLE_NOT_FOUND;
    if (code != api::OK && !not_yet) error_ = ErrorOf(answer);
    if (const absl::Status same = CheckCovered(range, CoveredBy(answer.reply)); !same.ok()) {
      error_ = ErrorOf(client::internal::WalkRefused(same));
    }
    shards_[range.group] = answer.reply.read_stream();
    changing_ |= not_yet || (table_.stream().closed() && !shards_[range.group].closed());
    if (--missing_ == 0) end_(error_ ? Render(*error_) : Response());
  }

  HttpResponse Response() const {
    const api::Stream& stream = table_.stream();
    model::JsonWriter json;
    WriteStreamNames(json.BeginObject().Name("StreamDescription").BeginObject(), table_,
                     table_arn_);
    json.Name("StreamStatus")
        .String(stream.closed() ? (changing_ ? "DISABLING" : "DISABLED")
                                : (changing_ ? "ENABLING" : "ENABLED"));
    json.Name("StreamViewType").String(api::Stream::View_Name(stream.view()));
    json.Name("CreationRequestDateTime").Raw(SecondsText(stream.created()));
    WriteTableKeySchema(json, table_);
    json.Name("Shards").BeginArray();
    for (const auto& [group, range] : shards_) {
      json.BeginObject().Name("ShardId").String(ShardId(stream, group));
      WriteSequenceRange(json, stream, group, range);
      json.EndObject();
    }
    json.EndArray();
    if (more_) json.Name("LastEvaluatedShardId").String(ShardId(stream, shards_.rbegin()->first));
    return Json(json.EndObject().EndObject().Take());
  }

  const StreamName name_;
  const std::string table_arn_;
  const std::string after_;
  const size_t limit_;
  const bool only_children_;  // No shard has any.
  gateway::Call::End end_;

  api::Table table_;
  std::map<uint32_t, api::ReadStreamResult> shards_;
  size_t missing_ = 0;
  bool more_ = false;
  bool changing_ = false;  // Some group has not opened or closed the stream yet.
  std::optional<Error> error_;
};

}  // namespace

const Shape& ListStreamsShape() {
  static const Shape shape = [] {
    Shape table = TableName();
    table.required = false;
    return Structure({{"TableName", std::move(table)},
                      {"Limit", Integer().AtLeast(1)},
                      {"ExclusiveStartStreamArn", StreamArnShape()}});
  }();
  return shape;
}

const Shape& DescribeStreamShape() {
  static const Shape shape =
      Structure({{"StreamArn", StreamArnShape().Required()},
                 {"Limit", Integer().AtLeast(1)},
                 {"ExclusiveStartShardId", ShardIdShape()},
                 {"ShardFilter",
                  Structure({{"Type", OneOf({"CHILD_SHARDS"})}, {"ShardId", ShardIdShape()}})}});
  return shape;
}

absl::Status ListStreams(Call& call) {
  Listing listing{.only = std::string(call.Text("TableName")),
                  .arn_prefix = ArnOf(call, ""),
                  .limit = ListedLimitOf(call)};
  if (const std::string_view arn = call.Text("ExclusiveStartStreamArn"); !arn.empty()) {
    const auto start = ParseStreamArn(arn);
    if (!start.ok()) return start.status();
    listing.after = start->table;
  }
  call.Send(NewestMap(), Target::Group(0), [listing = std::move(listing)](const Answer& answer) {
    if (answer.outcome != Outcome::kOk) return Render(ErrorOf(answer));
    return StreamsListed(answer.reply.map(), listing);
  });
  return absl::OkStatus();
}

absl::Status DescribeStream(Call& call) {
  auto name = ParseStreamArn(call.Text("StreamArn"));
  if (!name.ok()) return name.status();
  std::make_shared<StreamDescription>(call, *std::move(name))->Begin();
  return absl::OkStatus();
}

}  // namespace fastpath::node::gateway::streams
