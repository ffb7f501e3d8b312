#include "client/hybrid/projector/birth_notes.h"

#include <chrono>
#include <functional>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/births.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kBirthThreads = 3;
constexpr size_t kBirthBatchRows = 1000;
constexpr std::chrono::milliseconds kBirthCallLimit{2000};

// A key that is too long has no snapshots. Read-only mode waits for the stream, so it must pass.
bool NeedsNoBirth(const client::Failure& failure) {
  const auto code = failure.code;
  return code == api::CONDITION_FAILED || code == api::TABLE_NOT_FOUND || code == api::INVALID ||
         code == api::READ_ONLY;
}

// Returns false if the client has no right to the table of snapshots. A table that is made after
// this look gets no snapshot of an earlier row.
absl::StatusOr<bool> NoteBirths(client::Client& client, const std::string& into,
                                const std::vector<Birth>& births) {
  const std::string trying = "note new rows in " + SnapshotTableOf(into);
  const auto table = client.DescribeTable(SnapshotTableOf(into), kBirthCallLimit).Wait();
  if (table.code() == api::ACCESS_DENIED) return false;
  if (table.code() == api::TABLE_NOT_FOUND || table.code() == api::INVALID) return true;
  if (!table.ok()) return ToStatus(table.failure(), trying);
  if (table->partition_key().name() != "entity") return true;  // A program's own table.
  std::vector<Pending<client::WriteAnswer>> writes;
  for (const Birth& birth : births) {
    writes.push_back(Launch(RaiseBirth(client, BirthKeyOf(birth.item), birth.attribute,
                                       birth.time_us, kBirthCallLimit)));
  }
  for (Pending<client::WriteAnswer>& write : writes) {
    const client::Result<client::WriteAnswer> noted = write.get();
    if (noted.code() == api::ACCESS_DENIED) return false;
    if (!noted.ok() && !NeedsNoBirth(noted.failure())) return ToStatus(noted.failure(), trying);
  }
  return true;
}

}  // namespace

BirthNotes::BirthNotes(client::Client& client, std::string pair, Notices& notices)
    : client_(client),
      pair_(std::move(pair)),
      notices_(notices),
      turns_({kBirthThreads, kBirthBatchRows}, stop_, std::bind_front(&BirthNotes::Serve, this)) {}

void BirthNotes::CheckRight(const Mapping& mapping) {
  turns_.Add(mapping.name, {{client::Key(mapping.into, 0)}, nullptr});
}

void BirthNotes::Add(const std::string& mapping, Birth birth, absl::AnyInvocable<void()> done) {
  turns_.Add(mapping, {std::move(birth), std::move(done)});
}

// A changed file can give the mapping another table.
void BirthNotes::Serve(std::monostate&, Jobs::Turn& turn) {
  const std::string into = turn.jobs.front().birth.item.table;
  std::vector<Birth> births;
  for (const Job& job : turn.jobs) {
    if (job.done && job.birth.item.table == into) births.push_back(job.birth);
  }
  const absl::StatusOr<bool> allowed = NoteBirths(client_, into, births);
  const absl::Status status = allowed.ok() ? TellRight(turn.mapping, *allowed) : allowed.status();
  turn.failed = !status.ok();
  if (turn.failed && !births.empty() && !stop_.stop_requested())
    notices_.Fail(turn.mapping, Words(status));
  if (turn.failed) return;
  for (Job& job : std::exchange(turn.jobs, {})) {
    if (job.birth.item.table != into) {
      turn.jobs.push_back(std::move(job));
    } else if (job.done) {
      job.done();
    }
  }
}

absl::Status BirthNotes::TellRight(const std::string& mapping, bool allowed) {
  if (std::lock_guard lock(mutex_); told_[mapping] == allowed) return absl::OkStatus();
  const client::Key key = UnbornKeyOf(pair_, mapping);
  const auto told =
      allowed ? client_.Delete(key, client::DeleteOptions().Deadline(kBirthCallLimit)).Wait()
              : client_
                    .Update(key, client::Update().Set("mapping", mapping),
                            client::UpdateOptions().Deadline(kBirthCallLimit))
                    .Wait();
  if (!told.ok()) return ToStatus(told.failure(), "note the daemon's right to snapshots");
  std::lock_guard lock(mutex_);
  told_[mapping] = allowed;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
