#include "node/replica/soundness.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

constexpr Micros kConditionLasts_us = 3'500'000;  // A member repeats it every second.
constexpr size_t kDamageLimitBytes = 300;

// Whether another replica in the verdict has the member's digest.
bool HasEqual(const peer::Verdict& verdict, const peer::Verdict::Member& member) {
  return member.has_digest() && std::ranges::any_of(verdict.members(), [&](const auto& other) {
           return &other != &member && other.has_digest() && other.digest() == member.digest();
         });
}

// Whether the group's rows were ever compared. The last release may have left one replica short,
// and its copy would then outvote the right one. A voter that is away could still tell.
bool HasComparedRows(const peer::Verdict& verdict) {
  const auto has_answered = [](const auto& each) { return each.has_digest() || each.unreadable(); };
  return verdict.checked_at() != 0 || std::ranges::all_of(verdict.members(), has_answered) ||
         std::ranges::any_of(verdict.members(),
                             [&](const auto& each) { return HasEqual(verdict, each); });
}

}  // namespace

const peer::Verdict::Member* FindMember(const peer::Verdict& verdict, raft::ReplicaId replica) {
  const auto found = std::ranges::find(verdict.members(), replica, &peer::Verdict::Member::replica);
  return found == verdict.members().end() ? nullptr : &*found;
}

Doubt DoubtOf(const peer::Verdict& verdict, raft::ReplicaId replica) {
  const peer::Verdict::Member* member = FindMember(verdict, replica);
  return member == nullptr ? api::ReplicaStatus::NO_DOUBT : member->doubt();
}

std::string StoredCheckKey(raft::GroupId group) {
  std::string name = "check/";
  storage::PutBig32(name, group);
  return storage::StoreKey(name);
}

storage::KeyRange StoredCheckKeys() {
  return {storage::StoreKey("check/"), storage::StoreKey("check0")};
}

Soundness::Soundness(const Environment& environment, raft::GroupId group, raft::ReplicaId id,
                     peer::StoredCheck stored)
    : env_(environment), group_(group), id_(id), stored_(std::move(stored)) {}

// ------------------------------------------------------------------- own rows

// A verdict from before the last install was about other rows.
bool Soundness::wants_rows() const {
  const peer::Verdict::Member* self = FindMember(verdict(), id_);
  if (self == nullptr || verdict().index() <= own().installed_at()) return false;
  if (env_.faults->failing() || AwaitsOperator(self->doubt())) return false;
  return self->doubt() == api::ReplicaStatus::OVERRULED ||
         (self->unreadable() && unreadable() && HasComparedRows(verdict()));
}

peer::Condition Soundness::condition() const {
  peer::Condition condition = own();
  condition.set_stalled(stalled_);
  condition.set_wants_rows(wants_rows());
  condition.set_disk_fails(unreadable() && env_.faults->failing());
  return condition;
}

bool Soundness::FoundDamage(const absl::Status& why) {
  ++findings_;
  if (unreadable()) return false;
  // The engine's errors may contain keys, and a status must be valid UTF-8.
  const std::string damage = absl::CHexEscape(why.message().substr(0, kDamageLimitBytes));
  stored_.mutable_condition()->set_damage(damage.empty() ? "a read has failed" : damage);
  // A row that does not decode is no fault of the disk.
  if (env_.clock->Monotonic() < relapse_until_ && env_.engine->usage().failed_reads > failed_reads_)
    env_.faults->NoteRelapse();
  Store();
  return true;
}

void Soundness::ReadAll(uint64_t findings) {
  if (findings != findings_ || stalled_ || in_bad_file_ || !unreadable()) return;
  EndDamage();
  Store();
}

void Soundness::EndDamage() {
  stored_.mutable_condition()->clear_damage();
  relapse_until_ = env_.clock->Monotonic() + DiskFaults::kMemory_us;
  failed_reads_ = env_.engine->usage().failed_reads;
}

void Soundness::WillInstall() {
  stored_.mutable_condition()->set_unchecked(true);
  Store();
}

void Soundness::Installed(raft::Index index) {
  stalled_ = in_bad_file_ = false;
  if (unreadable()) EndDamage();
  stored_.mutable_condition()->set_installed_at(index);
  stored_.mutable_condition()->set_unchecked(true);
  Store();
}

// ---------------------------------------------------------------- the group's

bool Soundness::Take(const peer::Verdict& newer) {
  if (newer.index() <= verdict().index()) return false;
  const bool was_open = HasDoubts() || own().unchecked();
  *stored_.mutable_verdict() = newer;
  const peer::Verdict::Member* self = FindMember(newer, id_);
  if (self != nullptr && self->has_digest() && newer.index() > own().installed_at() &&
      (HasEqual(newer, *self) || self->doubt() != api::ReplicaStatus::NO_DOUBT ||
       newer.members_size() == 1)) {
    stored_.mutable_condition()->set_unchecked(false);
  }
  Store();
  // A crash must not make a replica forget that it is wrong, or repeat the checks of its installs.
  if (was_open || HasDoubts()) env_.engine->Flush([](const absl::Status&) {});
  return true;
}

bool Soundness::HasDoubts() const {
  return std::ranges::any_of(verdict().members(), [](const peer::Verdict::Member& member) {
    return member.doubt() != api::ReplicaStatus::NO_DOUBT;
  });
}

void Soundness::Hear(raft::ReplicaId member, peer::Condition condition) {
  const Micros now = env_.clock->Monotonic();
  std::erase_if(heard_,
                [now](const auto& old) { return old.second.at + kConditionLasts_us < now; });
  heard_[member] = {std::move(condition), now};
}

std::optional<peer::Condition> Soundness::ConditionOf(raft::ReplicaId member) const {
  if (member == id_) return condition();
  const auto found = heard_.find(member);
  if (found == heard_.end() || found->second.at + kConditionLasts_us < env_.clock->Monotonic()) {
    return std::nullopt;
  }
  return found->second.condition;
}

Flaw Soundness::FlawOf(raft::ReplicaId member) const {
  const std::optional<peer::Condition> said = ConditionOf(member);
  if (said && said->stalled()) return Flaw::kStalled;
  const peer::Verdict::Member* judged = FindMember(verdict(), member);
  if (judged != nullptr && IsOutvoted(judged->doubt())) return Flaw::kOutvoted;
  const bool damaged = said ? !said->damage().empty() : judged != nullptr && judged->unreadable();
  return damaged ? Flaw::kUnreadable : Flaw::kNone;
}

bool Soundness::Agrees(raft::ReplicaId member) const {
  const peer::Verdict::Member* judged = FindMember(verdict(), member);
  if (judged == nullptr || judged->doubt() != api::ReplicaStatus::NO_DOUBT) return false;
  const std::optional<peer::Condition> said = ConditionOf(member);
  if (said && (said->installed_at() >= verdict().index() || !said->damage().empty())) return false;
  return judged->old_program() || HasEqual(verdict(), *judged);
}

// ------------------------------------------------------------------ the store

void Soundness::Store() {
  changed_ = true;
  StoreIfChanged();
}

void Soundness::StoreIfChanged() {
  if (!std::exchange(changed_, false)) return;
  storage::WriteBatch batch;
  batch.Put(StoredCheckKey(group_), stored_.SerializeAsString());
  env_.engine->Write(std::move(batch), lifetime_.Guard([this](const absl::Status& written) {
    if (!written.ok()) changed_ = true;
  }));
}

}  // namespace fastpath::node
