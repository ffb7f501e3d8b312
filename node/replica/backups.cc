#include "node/replica/backups.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/replica/refusal.h"
#include "partition/commands/known_fields.h"
#include "partition/model/backup_rows.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

// A pin keeps the engine from freeing its write tables of that moment, and old rows on disk.
constexpr size_t kPinsLimit = 4;
constexpr size_t kPinNameLimitBytes = 64;
constexpr uint32_t kPinKeepLimit_s = 24 * 3600;
constexpr uint32_t kHoldLimit_ms = 2000;
constexpr size_t kHeldLimitBytes = 16u << 20;  // More commands end the hold.

// Null: the request is within its limits.
const char* OverBackupLimits(const api::BackupRequest& request) {
  if (request.group() == raft::kMetaGroup) return "backup.group: not a data group";
  if (request.has_load()) {
    const api::BackupRows& rows = request.load().rows();
    const bool fits = model::CountRows(rows) <= model::kLoadRowsLimit &&
                      request.ByteSizeLong() <= model::kLoadLimitBytes;
    return fits ? nullptr : "backup.load: more than 1,000 rows or 4 MiB";
  }
  if (request.pin().empty() || request.pin().size() > kPinNameLimitBytes) {
    return "backup.pin: a name has 1 to 64 bytes";
  }
  if (request.hold().limit_ms() > kHoldLimit_ms) return "backup.hold: longer than 2 s";
  if (request.has_take() && request.take().stamp() == 0) return "backup.take: no stamp";
  if (std::max(request.take().keep_seconds(), request.keep().seconds()) > kPinKeepLimit_s) {
    return "backup: a pin is kept for at most a day";
  }
  return nullptr;
}

command::Command PinCommand(const std::string& name, partition::Stamp stamp, uint32_t keep_s) {
  command::Command command;
  command.mutable_pin()->set_name(name);
  command.mutable_pin()->set_stamp(stamp);
  command.mutable_pin()->set_keep_seconds(keep_s);
  return command;
}

}  // namespace

Backups& Replica::backups() {
  if (backups_ == nullptr) backups_ = std::make_shared<Backups>(this);
  return *backups_;
}

void Replica::Backup(const api::BackupRequest& request, ReplyDone done) {
  backups().Serve(request, std::move(done));
}

void Backups::Serve(const api::BackupRequest& request, ReplyDone done) {
  if (!partition::FullyKnownTree(request) ||
      request.step_case() == api::BackupRequest::STEP_NOT_SET) {
    return replica_.Refuse(api::UNIMPLEMENTED, "this server does not know the backup step", done);
  }
  if (const char* why = OverBackupLimits(request)) return replica_.Refuse(api::INVALID, why, done);
  if (request.has_read()) return Read(request, std::move(done));
  if (replica_.RefusedUnlessServing(done)) return;
  if (request.has_hold()) return Hold(request, replica_.Covering(std::move(done)));
  if (request.has_take()) return Take(request, std::move(done));
  if (request.has_keep()) return Keep(request, std::move(done));
  Load(request, replica_.Covering(std::move(done)));
}

void Backups::Hold(const api::BackupRequest& request, ReplyDone done) {
  if (!held_for_.empty() && held_for_ != request.pin()) {
    return replica_.Refuse(api::TABLE_BUSY, "another backup begins just now", done);
  }
  if (pins_.size() >= kPinsLimit && !pins_.contains(request.pin())) {
    return replica_.Refuse(api::TABLE_BUSY,
                           absl::StrCat(kPinsLimit, " backups are under way or wait to be resumed"),
                           done);
  }
  Release();
  command::Command time;
  time.mutable_time();
  const size_t before = replica_.pending();
  replica_.ProposeWrite(&time, [done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() == api::OK) reply.mutable_backup()->set_stamp(reply.stamp());
    std::move(done)(reply);
  });
  if (replica_.pending() == before || request.hold().limit_ms() == 0) return;
  held_for_ = request.pin();
  const Environment& env = replica_.env_;
  env.executor->At(env.clock->Monotonic() + Micros{request.hold().limit_ms()} * 1000,
                   lifetime_.Guard([this, hold = ++holds_] {
                     if (hold == holds_) Release();
                   }));
}

bool Backups::HoldsBack(const command::Command& command, ProposedDone& done) {
  // The proposer of a digest relies on getting the next index.
  if (held_for_.empty() || command.has_digest()) return false;
  if (command.has_pin() && command.pin().name() == held_for_) return false;
  waiting_bytes_ += command.ByteSizeLong() + sizeof(command);
  waiting_.emplace_back(command, std::move(done));
  if (waiting_bytes_ > replica_.key_share().Scale(kHeldLimitBytes)) Release();
  return true;
}

void Backups::Release() {
  held_for_.clear();
  waiting_bytes_ = 0;
  for (auto& [command, done] : std::exchange(waiting_, {})) {
    replica_.Propose(&command, std::move(done));
  }
}

void Backups::Take(const api::BackupRequest& request, ReplyDone done) {
  const partition::Stamp stamp = request.take().stamp();
  command::Command command = PinCommand(request.pin(), stamp, request.take().keep_seconds());
  replica_.ProposeWrite(&command, [this, name = request.pin(), stamp,
                                   done = std::move(done)](api::Reply& reply) mutable {
    if (const auto pin = Find(name, stamp)) {  // Also if an earlier try has made it.
      reply.Clear();
      *reply.mutable_backup() = pin->transactions;
    } else if (reply.code() == api::OK) {
      return replica_.Refuse(api::CONDITION_FAILED, "the pin is gone already", done);
    }
    std::move(done)(reply);
  });
  if (held_for_ == request.pin()) Release();
}

void Backups::Keep(const api::BackupRequest& request, ReplyDone done) {
  if (held_for_ == request.pin()) Release();
  command::Command command = PinCommand(request.pin(), 0, request.keep().seconds());
  replica_.ProposeWrite(&command, std::move(done));
}

void Backups::Applied(const command::Pin& pin) {
  const partition::GroupState& state = replica_.machine()->state();
  if (pin.keep_seconds() == 0 || replica_.stopped()) {
    pins_.erase(pin.name());
    return;
  }
  if (pin.stamp() != 0) {
    pins_[pin.name()].pin =
        std::make_shared<partition::Pinned>(state, replica_.env_.engine, pin.stamp());
  }
  if (const auto kept = pins_.find(pin.name()); kept != pins_.end()) {
    kept->second.until = state.applied.stamp + pin.keep_seconds() * partition::kMicrosPerSecond;
  }
  if (pins_.size() > kPinsLimit) {  // A leader that has restarted counts fewer.
    pins_.erase(std::min_element(pins_.begin(), pins_.end(), [](const auto& a, const auto& b) {
      return a.second.until < b.second.until;
    }));
  }
}

bool Replica::held_by_backup() const { return backups_ != nullptr && backups_->holding(); }

void Replica::DropPins() {
  if (backups_ != nullptr) backups_->DropAll();
}

void Backups::DropExpired() {
  std::erase_if(pins_, [this](const auto& kept) {
    return replica_.stopped() || kept.second.until <= replica_.LogNow();
  });
}

std::shared_ptr<const partition::Pinned> Backups::Find(const std::string& name,
                                                       partition::Stamp stamp) const {
  const auto kept = pins_.find(name);
  return kept != pins_.end() && kept->second.pin->stamp == stamp ? kept->second.pin : nullptr;
}

void Backups::Read(const api::BackupRequest& request, ReplyDone done) {
  if (replica_.Unusable(done) || replica_.RefusedForPages(done)) return;
  auto pin = Find(request.pin(), request.read().stamp());
  if (pin == nullptr) {
    const bool behind = replica_.machine()->applied().stamp <= request.read().stamp();
    return replica_.Refuse(behind ? api::NOT_READY : api::CONDITION_FAILED,
                           "this replica does not have the backup's pin", done);
  }
  partition::ReadPinned(std::move(pin), request,
                        replica_.AnswerInto(&api::Reply::mutable_backup, std::move(done),
                                            std::make_unique<PageSlot>(*replica_.env_.metrics)));
}

// Needs no session: nobody else writes to the table, and apply refuses a load once it is open.
void Backups::Load(const api::BackupRequest& request, ReplyDone done) {
  const api::BackupRequest::Load& load = request.load();
  const api::Table* table = replica_.machine()->state().catalog.FindSpace(load.space());
  if (table == nullptr || table->name() != request.table() || table->restoring().empty() ||
      table->has_regions()) {
    return RefuseByState(replica_, {api::TABLE_NOT_FOUND, "the table is not being restored"},
                         std::move(done));
  }
  command::Command command;
  if (load.has_floor()) {
    command.mutable_raise_floor()->set_space(load.space());
    command.mutable_raise_floor()->set_source(load.floor().source());
    command.mutable_raise_floor()->set_position(load.floor().position());
  } else {
    command.mutable_load_rows()->set_space(load.space());
    *command.mutable_load_rows()->mutable_rows() = load.rows();
  }
  replica_.ProposeWrite(&command, std::move(done));
}

}  // namespace fastpath::node
