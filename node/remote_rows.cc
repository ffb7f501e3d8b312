#include "node/remote_rows.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/model/key_range.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr Micros kRemoteRowsWait_us = 2'000'000;
constexpr size_t kRemoteRowsLimitBytes = 64u << 20;  // Of all jobs together.
constexpr size_t kRowsAnswerLimitBytes = 1u << 20;

using RemoteKeys = std::vector<std::string>;

storage::Bucket BucketOfDataKey(const std::string& key) {
  return storage::BucketOf(storage::ParseDataKey(key)->hash);
}

// The rows for the first keys of a call.
partition::OtherGroups::Rows RowsInAnswer(peer::Answer& answer, size_t asked) {
  partition::OtherGroups::Rows rows;
  if (answer.has_transact_read()) {
    for (api::GetResult& got : *answer.mutable_transact_read()->mutable_items()) {
      rows.emplace_back();
      if (got.found()) rows.back().value = std::move(*got.mutable_item());
    }
  } else if (answer.has_read_rows()) {
    for (peer::ReadRowsResult::Row& row : *answer.mutable_read_rows()->mutable_rows()) {
      rows.push_back({.removed = row.removed()});
      if (row.found()) rows.back().value = std::move(*row.mutable_value());
    }
  } else {
    rows.resize(asked);  // AwaitIndexes returns nothing.
  }
  return rows;
}

}  // namespace

void RemoteRows::GetItems(const api::Table& table, RemoteKeys keys, GotRows done) {
  api::Table schema;
  schema.set_name(table.name());
  *schema.mutable_partition_key() = table.partition_key();
  *schema.mutable_sort_key() = table.sort_key();
  auto call = [schema = std::move(schema)](raft::GroupId group, const RemoteKeys& some) {
    peer::Call whole;
    whole.mutable_transact_read()->set_group(group);
    for (const std::string& key : some) {
      api::TransactGetItem& item = *whole.mutable_transact_read()->mutable_request()->add_items();
      item.set_table(schema.name());
      // The group refuses an empty key.
      *item.mutable_key() =
          model::RequestKeyOfParts(schema, storage::ParseDataKey(key)->keys).value_or(api::Key());
    }
    return whole;
  };
  Start({.keys = std::move(keys), .call = std::move(call), .done = std::move(done)});
}

void RemoteRows::ReadRows(storage::SpaceId index, RemoteKeys keys, GotRows done) {
  auto call = [index](raft::GroupId group, const RemoteKeys& some) {
    peer::Call whole;
    whole.mutable_read_rows()->set_group(group);
    whole.mutable_read_rows()->set_index(index);
    whole.mutable_read_rows()->mutable_keys()->Assign(some.begin(), some.end());
    return whole;
  };
  Start({.keys = std::move(keys), .call = call, .done = std::move(done)});
}

void RemoteRows::AwaitIndexes(RemoteKeys keys, absl::AnyInvocable<void(absl::Status)> done) {
  auto call = [](raft::GroupId group, const RemoteKeys& some) {
    peer::Call whole;
    whole.mutable_await_indexes()->set_group(group);
    whole.mutable_await_indexes()->set_async(true);
    whole.mutable_await_indexes()->mutable_items()->Assign(some.begin(), some.end());
    return whole;
  };
  Start({.keys = std::move(keys),
         .call = call,
         .done = [done = std::move(done)](const absl::StatusOr<Rows>& rows) mutable {
           done(rows.status());
         }});
}

void RemoteRows::Start(Job job) {
  if (jobs_.size() >= std::max<size_t>(1, env_.options->limits.pages / 2)) {
    return job.done(
        absl::ResourceExhaustedError("too many reads of indexes wait for other groups"));
  }
  std::map<raft::GroupId, Places> by_group;
  for (size_t place = 0; place < job.keys.size(); ++place) {
    const auto group = calls_->GroupOf(BucketOfDataKey(job.keys[place]));
    if (!group) return job.done(absl::UnavailableError("the map has no group for an item"));
    by_group[*group].push_back(place);
  }
  job.rows.resize(job.keys.size());
  job.deadline = env_.clock->Monotonic() + kRemoteRowsWait_us;
  jobs_.emplace(++last_id_, std::move(job));
  for (auto& [group, places] : by_group) Ask(last_id_, group, std::move(places));
}

void RemoteRows::Ask(uint64_t id, raft::GroupId group, Places places) {
  Job& job = jobs_.at(id);
  RemoteKeys keys;
  for (const size_t place : places) keys.push_back(job.keys[place]);
  ++job.calls;
  auto heard = [this, id, group, places = std::move(places)](absl::StatusOr<peer::Answer> answer) {
    if (!jobs_.contains(id)) return;
    if (answer.ok() && answer->status() == peer::OK) return Heard(id, group, places, *answer);
    const std::string why = answer.ok() ? answer->message() : "no answer in time";
    End(id, absl::UnavailableError(
                absl::StrCat("the index needs group ", calls_->IdOf(group), ": ", why)));
  };
  calls_->Call(group, job.call(group, keys), job.deadline, lifetime_.Guard(std::move(heard)));
}

void RemoteRows::Heard(uint64_t id, raft::GroupId group, const Places& places,
                       peer::Answer& answer) {
  Job& job = jobs_.at(id);
  --job.calls;
  const api::Code code = answer.transact_read().code();
  if (code == api::TOO_LARGE && places.size() > 1) {
    const auto middle = places.begin() + std::ssize(places) / 2;
    Ask(id, group, {places.begin(), middle});
    return Ask(id, group, {middle, places.end()});
  }
  Rows rows = RowsInAnswer(answer, places.size());
  if (code != api::OK || rows.empty() || rows.size() > places.size()) {
    const std::string why = absl::StrCat("the index needs group ", calls_->IdOf(group), ": ",
                                         answer.transact_read().message());
    const bool busy = code == api::OVERLOADED;
    return End(id, busy ? absl::ResourceExhaustedError(why) : absl::UnavailableError(why));
  }
  for (size_t i = 0; i < rows.size(); ++i) {
    const size_t bytes = rows[i].value ? rows[i].value->size() : 0;
    job.bytes += bytes;
    held_bytes_ += bytes;
    job.rows[places[i]] = std::move(rows[i]);
  }
  if (held_bytes_ > kRemoteRowsLimitBytes) {
    return End(id, absl::ResourceExhaustedError("reads of indexes hold too many items"));
  }
  if (rows.size() < places.size())
    Ask(id, group, {places.begin() + std::ssize(rows), places.end()});
  if (job.calls == 0) End(id, absl::OkStatus());
}

void RemoteRows::End(uint64_t id, const absl::Status& status) {
  Job job = std::move(jobs_.extract(id).mapped());
  held_bytes_ -= job.bytes;
  status.ok() ? job.done(std::move(job.rows)) : job.done(status);
}

// --------------------------------------------------------------- the other side

void RemoteRows::Answer(const peer::ReadRows& read, Answerer answer) {
  Replica* replica = shard_->Find(read.group());
  if (replica == nullptr) return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  replica->Confirm(
      lifetime_.Guard([this, read, answer = std::move(answer)](api::Reply& confirmed) mutable {
        if (confirmed.code() == api::OK) return AnswerConfirmed(read, std::move(answer));
        AnswerCall(answer, peer::NOT_LEADER, confirmed.message());
      }));
}

void RemoteRows::AnswerConfirmed(const peer::ReadRows& read, Answerer answer) {
  const partition::Catalog& catalog = shard_->Find(read.group())->machine()->state().catalog;
  const auto here = [&catalog](const std::string& key) {
    return storage::ParseDataKey(key).has_value() && catalog.Owns(BucketOfDataKey(key));
  };
  if (read.keys().empty() || !std::all_of(read.keys().begin(), read.keys().end(), here)) {
    return AnswerCall(answer, peer::REFUSED, "a key is not in the group");
  }
  if (catalog.FindOwner(read.index()) == nullptr) {
    return AnswerCall(answer, peer::REFUSED, "the index is being removed");
  }
  auto got = [this, read, answer = std::move(answer)](auto values) mutable {
    Replica* replica = shard_->Find(read.group());
    if (replica != nullptr) replica->FoundDamaged(values.status());
    if (!values.ok()) return AnswerCall(answer, peer::BUSY, std::string(values.status().message()));
    if (replica == nullptr || !replica->leader()) {
      return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
    }
    peer::Answer whole;
    peer::ReadRowsResult& result = *whole.mutable_read_rows();
    for (std::optional<std::string>& value : *values) {
      const storage::Bucket bucket = BucketOfDataKey(read.keys(result.rows_size()));
      peer::ReadRowsResult::Row& row = *result.add_rows();
      row.set_removed(replica->machine()->state().removals.LastIn(bucket));
      row.set_found(value.has_value());
      if (value) row.set_value(*std::move(value));
    }
    std::move(answer)(std::move(whole));
  };
  env_.engine->MultiGetAt(env_.engine->Pin(), {read.keys().begin(), read.keys().end()},
                          kRowsAnswerLimitBytes, lifetime_.Guard(std::move(got)));
}

}  // namespace fastpath::node
