#include "client/internal/tables.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/each_group.h"
#include "client/internal/multi_call.h"
#include "partition/commands/table_fields.h"
#include "partition/model/backup_rows.h"
#include "partition/model/global_table.h"
#include "partition/model/index.h"
#include "partition/requests/fresh.h"

namespace fastpath::client::internal {
namespace {

constexpr Micros kPollPause = 20'000;
constexpr Micros kWaitPause = 100'000;
constexpr size_t kSampleRows = 16384;  // Of a table's rows, over all groups.

const api::Table* FindTable(const api::Map& map, const std::string& name) {
  for (const api::Table& table : map.tables()) {
    if (table.name() == name) return &table;
  }
  return nullptr;
}

// Every group has it; its TTL attribute may be changing.
bool Usable(const api::Table& table) {
  return table.state() == api::ACTIVE || table.state() == api::UPDATING;
}

// Creates or deletes a table: sends the request once, then polls the map until the change is done.
class CreateOrDelete : public MultiCall<CreateOrDelete> {
 public:
  CreateOrDelete(Core& core, api::Table table, bool present, Micros timeout, Core::Done done)
      : MultiCall(core, timeout),
        table_(std::move(table)),
        present_(present),
        done_(std::move(done)) {}

  void Create() {
    api::Request request;
    *request.mutable_create_table()->mutable_table() = table_;
    Call(std::move(request), Target::Group(0), &CreateOrDelete::Asked);
  }

  void Delete() {
    if (const api::Table* known = core_.FindTable(table_.name())) space_ = known->space();
    Call(RequestForTable(), Target::Group(0), &CreateOrDelete::DeleteFound);
  }

 private:
  // The cost of a whole map would grow with the other tables.
  api::Request RequestForTable() const {
    api::Request request;
    request.mutable_map()->set_of_leader(true);
    request.mutable_map()->set_only_table(table_.name());
    return request;
  }

  // The request names the table's space, so that a retry cannot delete a newer table.
  void DeleteFound(Answer answer) {
    if (answer.outcome != Outcome::kOk) {
      answer.outcome = Outcome::kRefused;
      return done_(std::move(answer));
    }
    const api::Table* found = FindTable(answer.reply.map(), table_.name());
    if (found == nullptr) {
      core_.ForgetTable({table_.name(), space_, answer.reply.map().version()});
      return done_(
          Refused(api::TABLE_NOT_FOUND, absl::StrCat("there is no table \"", table_.name(), "\"")));
    }
    space_ = found->space();
    api::Request request;
    request.mutable_delete_table()->set_name(table_.name());
    request.set_table_space(space_);
    Call(std::move(request), Target::Group(0), &CreateOrDelete::Asked);
  }

  void Asked(Answer answer) {
    if (present_ && answer.reply.code() == api::TABLE_NOT_FOUND) {
      last_ = answer.reply.table();
      return CreatedAndGone();
    }
    api::Code done_already = present_ ? api::TABLE_EXISTS : api::TABLE_NOT_FOUND;
    bool maybe_ours =
        answer.outcome == Outcome::kUnknown &&
        (answer.reply.code() == done_already || answer.reply.code() == api::TABLE_BUSY);
    if (answer.outcome != Outcome::kOk && !maybe_ours) {
      done_(std::move(answer));
      return;
    }
    if (answer.reply.has_table()) last_ = answer.reply.table();
    // Meta's leader answers a deletion without a table when it is gone everywhere.
    gone_ = !present_ && (answer.reply.code() == api::TABLE_NOT_FOUND ||
                          (answer.outcome == Outcome::kOk && !answer.reply.has_table()));
    if (present_ && Usable(last_)) {
      Fulfilled();
    } else {
      Look();
    }
  }

  void Look(Micros pause = 0) {
    if (Overdue()) return Late();
    Call(RequestForTable(), Target::Group(0), &CreateOrDelete::Looked, pause);
  }

  bool AwaitsArchive() const {
    return last_.state() == api::DELETING && last_.recovery_days() != 0;
  }

  void Late() {
    Answer late{.outcome = Outcome::kUnknown};
    late.reply.set_code(api::DEADLINE);
    late.reply.set_message(absl::StrCat("table \"", table_.name(), "\" is still being ",
                                        present_ ? "created" : "deleted"));
    if (AwaitsArchive()) {
      late.reply.mutable_message()->append(
          ". The cluster waits until its archive has its last writes, or `fastpath table update "
          "--recovery off` gives them up. A node that has just started needs up to a minute. "
          "Otherwise "
          "`fastpath cluster status` tells what is wrong. If log time is behind the clocks, "
          "`fastpath cluster repair-time --forward` helps, but overdue items then expire for good");
      *late.reply.mutable_table() = last_;
    }
    done_(std::move(late));
  }

  void Looked(Answer answer) {
    if (answer.outcome != Outcome::kOk && AwaitsArchive()) return Late();
    if (answer.outcome != Outcome::kOk) {
      answer.outcome = Outcome::kUnknown;
      done_(std::move(answer));
      return;
    }
    const api::Table* found = FindTable(answer.reply.map(), table_.name());
    if (!present_ && (found == nullptr || gone_ || IsAnother(*found))) {
      core_.ForgetTable({table_.name(), space_, answer.reply.map().version()});
      Fulfilled();
      return;
    }
    if (present_ && last_.space() != 0 && (found == nullptr || IsAnother(*found))) {
      return CreatedAndGone();
    }
    if (present_ && found != nullptr && !partition::SameDefinition(*found, table_)) {
      Answer other{.outcome = Outcome::kRefused};
      other.reply.set_code(api::TABLE_EXISTS);
      other.reply.set_message(absl::StrCat("table \"", table_.name(), "\" has other keys"));
      done_(std::move(other));
      return;
    }
    if (found != nullptr) last_ = *found;
    if (present_ && found != nullptr && Usable(*found)) {
      Fulfilled();
      return;
    }
    Look(kPollPause);
  }

  // Whether `found` is a newer table of the same name. Space ids are never reused.
  bool IsAnother(const api::Table& found) const {
    return last_.space() != 0 && found.space() != last_.space();
  }

  // The creation has taken effect, although another call has deleted the table since.
  void CreatedAndGone() {
    gone_ = true;
    last_.set_state(api::ACTIVE);
    Fulfilled();
  }

  void Fulfilled() {
    if (present_ && !gone_) core_.LearnTable(last_);
    last_.set_name(table_.name());  // The answer to a deletion may have no table.
    Answer answer{.outcome = Outcome::kOk};
    *answer.reply.mutable_table() = std::move(last_);
    done_(std::move(answer));
  }

  api::Table table_;  // As requested; for a deletion only the name.
  bool present_;      // True: create. False: delete.
  Core::Done done_;
  uint32_t space_ = 0;  // A deletion removes the table that has this space.
  api::Table last_;     // As last seen.
  bool gone_ = false;   // The deletion is confirmed: a table of this name is a new one.
};

// Polls a table until it is active or gone.
class TableWait : public MultiCall<TableWait> {
 public:
  TableWait(Core& core, std::string name, Until until, Micros timeout, Core::Done done)
      : MultiCall(core, timeout), name_(std::move(name)), until_(until), done_(std::move(done)) {}

  void Look(Micros pause = 0) {
    if (Overdue()) return Late();
    api::Request request;
    request.mutable_describe_table()->set_name(name_);
    Call(std::move(request), Target::Group(0), &TableWait::Looked, pause);
  }

 private:
  void Looked(Answer answer) {
    const bool there = answer.outcome == Outcome::kOk;
    const bool gone =
        answer.outcome == Outcome::kRefused && answer.reply.code() == api::TABLE_NOT_FOUND;
    if (!there && !gone) {
      if (answer.reply.code() == api::DEADLINE) return Late();
      return done_(std::move(answer));
    }
    if (there) last_ = answer.reply.table();
    seen_ = there ? model::StateName(last_) : "not there";
    const bool active = until_ == Until::kActiveButForIndexes
                            ? last_.state() == api::ACTIVE || last_.only_indexes_change()
                            : last_.state() == api::ACTIVE && last_.restoring().empty();
    const bool fulfilled = until_ == Until::kGone ? gone : there && active;
    if (!fulfilled) return Look(kWaitPause);
    last_.set_name(name_);
    Answer ended{.outcome = Outcome::kOk};
    *ended.reply.mutable_table() = std::move(last_);
    done_(std::move(ended));
  }

  void Late() {
    Answer late{.outcome = Outcome::kRefused};
    late.reply.set_code(api::DEADLINE);
    late.reply.set_message(absl::StrCat("table \"", name_, "\" is ", seen_));
    done_(std::move(late));
  }

  const std::string name_;
  const Until until_;
  Core::Done done_;
  api::Table last_;
  std::string seen_ = "not known yet";
};

// The sum of the groups' sizes, or the first failure.
Answer SumSizes(std::vector<Answer> answers) {
  Answer sum{.outcome = Outcome::kOk};
  api::TableSizeResult& all = *sum.reply.mutable_table_size();
  all.set_exact(true);
  for (Answer& answer : answers) {
    if (answer.outcome != Outcome::kOk) return std::move(answer);
    const api::TableSizeResult& part = answer.reply.table_size();
    all.set_items(all.items() + part.items());
    all.set_bytes(all.bytes() + part.bytes());
    all.set_filled_buckets(all.filled_buckets() + part.filled_buckets());
    all.set_exact(all.exact() && part.exact());
  }
  return sum;
}

// Only UpdateTable declares counters. They are checked first, so that bad names leave no table.
void CreateWithCounters(Core& core, api::Table table, Micros timeout, Core::Done done) {
  api::UpdateTableRequest change;
  change.set_name(table.name());
  change.mutable_counters()->mutable_add()->Swap(table.mutable_counters());
  api::Table checked = table;
  if (const absl::Status bad = model::AddCounters(change.counters().add(), checked); !bad.ok()) {
    return core.EndLater(std::move(done), Refused(api::INVALID, std::string(bad.message())));
  }
  auto declare = [&core, deadline = core.DeadlineAfter(timeout), change = std::move(change),
                  done = std::move(done)](Answer created) mutable {
    if (created.outcome != Outcome::kOk) return done(std::move(created));
    ChangeTable(core, std::move(change), core.TimeoutUntil(deadline),
                [done = std::move(done)](Answer answer) mutable {
                  if (answer.outcome != Outcome::kOk) {
                    answer.outcome = Outcome::kUnknown;
                    answer.reply.mutable_message()->insert(
                        0, "the table was created, but declaring its counters failed: ");
                  }
                  done(std::move(answer));
                });
  };
  CreateTable(core, std::move(table), timeout, std::move(declare));
}

}  // namespace

void CreateTable(Core& core, api::Table table, Micros timeout, Core::Done done) {
  if (!table.counters().empty()) {
    return CreateWithCounters(core, std::move(table), timeout, std::move(done));
  }
  std::make_shared<CreateOrDelete>(core, std::move(table), true, timeout, std::move(done))
      ->Create();
}

void DeleteTable(Core& core, std::string name, Micros timeout, Core::Done done) {
  api::Table table;
  table.set_name(std::move(name));
  std::make_shared<CreateOrDelete>(core, std::move(table), false, timeout, std::move(done))
      ->Delete();
}

void WaitForTable(Core& core, std::string name, Until until, Micros timeout, Core::Done done) {
  std::make_shared<TableWait>(core, std::move(name), until, timeout, std::move(done))->Look();
}

void ChangeTable(Core& core, api::UpdateTableRequest change, Micros timeout, Core::Done done) {
  const Micros deadline = core.DeadlineAfter(timeout);
  std::string name = change.name();
  api::Request request;
  *request.mutable_update_table() = std::move(change);
  core.Call(
      std::move(request), Target::Group(0), timeout,
      [&core, deadline, name = std::move(name), done = std::move(done)](Answer changed) mutable {
        if (changed.outcome != Outcome::kOk || changed.reply.table().state() == api::DELETING)
          return done(std::move(changed));
        WaitForTable(core, std::move(name), Until::kActiveButForIndexes,
                     core.TimeoutUntil(deadline), [done = std::move(done)](Answer answer) mutable {
                       // The change was made, even if the wait fails.
                       if (answer.outcome != Outcome::kOk) answer.outcome = Outcome::kUnknown;
                       done(std::move(answer));
                     });
      });
}

void TableSize(Core& core, std::string name, Micros timeout, Core::Done done, std::string index) {
  auto request_for = [name = std::move(name), index = std::move(index)](uint32_t group,
                                                                        size_t groups) {
    api::Request request;
    request.mutable_table_size()->set_table(name);
    request.mutable_table_size()->set_index(index);
    request.mutable_table_size()->set_group(group);
    request.mutable_table_size()->set_sample_rows(
        static_cast<uint32_t>(std::clamp<size_t>(kSampleRows / groups, 64, 1024)));
    return request;
  };
  CallEachGroup(core, {std::move(request_for), SumSizes}, timeout, std::move(done));
}

void LearnFirstMap(Core& core, std::string table, Micros timeout,
                   absl::AnyInvocable<void(std::optional<Answer>)> done) {
  api::Request request;
  request.mutable_map();
  core.Call(std::move(request), Target::Any(), std::min(timeout, requests::kFreshWait_us),
            [table = std::move(table), done = std::move(done)](Answer answer) mutable {
              if (answer.outcome == Outcome::kOk) return done(std::nullopt);
              if (answer.reply.code() == api::DEADLINE) {
                answer.reply = requests::NotFreshReply(table, api::NotFresh::NO_ANSWER,
                                                       answer.reply.message());
              }
              done(std::move(answer));
            });
}

void LearnTables(Core& core, std::set<std::string> names, Micros timeout,
                 absl::AnyInvocable<void(std::optional<Answer>)> done) {
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  // A caller may name a missing table many times, and a whole map may take milliseconds.
  request.mutable_map()->set_newer_than(core.map_version());
  core.Call(std::move(request), Target::Group(0), timeout,
            [&core, names = std::move(names), done = std::move(done)](Answer answer) mutable {
              if (answer.outcome != Outcome::kOk) {
                answer.outcome = Outcome::kRefused;
                return done(std::move(answer));
              }
              for (const api::Table& table : answer.reply.map().tables()) {
                if (names.contains(table.name())) core.LearnTable(table);
              }
              done(std::nullopt);
            });
}

bool SetLayout(const api::Index& index, api::IndexRead& read) {
  read.set_partitioned(index.partitioned() && index.state() == api::ACTIVE);
  read.set_async(read.partitioned() && index.async());
  return read.partitioned();
}

}  // namespace fastpath::client::internal
