// Proposals: they get a stamp and an index, and are answered when applied.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/environment/hazard_notes.h"
#include "node/replica/backups.h"
#include "node/replica/refusal.h"
#include "node/replica/replica.h"
#include "node/replica/shown_id.h"
#include "partition/apply/shared_entry.h"
#include "partition/commands/command_traits.h"
#include "partition/commands/known_fields.h"
#include "partition/requests/write_hazards.h"
#include "partition/sessions/session.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

// The state machine ends a WRONG_GROUP with the group's number. It cannot give the id instead,
// since apply shares these texts, and its outcomes must never change.
void UseIdInRefusal(const Replica& replica, std::string& message) {
  const std::string number = absl::StrCat("group ", replica.group());
  if (!message.ends_with(number)) return;
  message.replace(message.size() - number.size(), number.size(), ShownName(replica));
}

api::Code CodeOf(const absl::Status& status) {
  switch (status.code()) {
    case absl::StatusCode::kFailedPrecondition:
      return api::NOT_LEADER;
    case absl::StatusCode::kResourceExhausted:
      return api::OVERLOADED;
    case absl::StatusCode::kInvalidArgument:
      return api::TOO_LARGE;
    default:
      return api::INTERNAL;
  }
}

// A field that a replica does not know stops it for good. Some commands hold data from peers, which
// may run a newer program. Writes were checked at admission.
bool Understood(const command::Command& command) {
  return command.has_write() || partition::FullyKnown(command);
}

void NoteHazardsOf(const command::Command& command, const partition::Catalog& catalog,
                   HazardNotes& notes) {
  const auto note = [&](const command::Write& write) {
    const api::Table* table = catalog.FindSpace(write.space());
    partition::HazardNames found;
    if (table != nullptr) partition::FindHazardsOfWrite(*table, write, found);
    if (!found.empty()) notes.Note(*table, found);
  };
  if (command.has_write()) return note(command.write());
  std::ranges::for_each(command.transact().begin().writes(), note);
  std::ranges::for_each(command.transact().prepare().writes(), note);
}

}  // namespace

void Replica::Write(const api::WriteRequest& request, const auth::SessionIds& ids,
                    command::Command* scratch, ReplyDone done) {
  if (RefusedUnlessServing(done)) return;
  if (auto refusal = machine_->Admit(request, scratch->mutable_write())) {
    return RefuseByState(*this, *refusal, std::move(done));
  }
  if (RefusedAsTooFarAhead(request.session(), done)) return;
  if (WaitsForItem(request, ids, scratch->write(), done)) return;
  if (ReadsItemFirst(request, ids, scratch->write(), done)) return;
  BindWrite(ids, *scratch->mutable_write()->mutable_session());
  ProposeWrite(scratch, std::move(done));
}

void Replica::BindWrite(const auth::SessionIds& ids, api::Session& session) {
  auth::Bind(ids, session);
  if (ids.nonce == 0) return;
  session.set_nonce(ids.nonce);
  session.set_runs_anew(ids.runs_anew);
}

// A new leader's state may lack committed entries. A refusal by that state would be wrong, and
// clients take it as final.
bool Replica::RefusedUnlessServing(ReplyDone& done) const {
  if (Unusable(done)) return true;
  if (leader() && serving_) return false;
  if (leader()) {
    Refuse(api::NOT_READY, "the new leader is catching up", done);
  } else {
    NotLeader(done);
  }
  return true;
}

// The client's clock is wrong. SESSION_EXPIRED makes it take the log time of the answer and try
// again; INVALID would not.
bool Replica::RefusedAsTooFarAhead(const api::Session& session, ReplyDone& done) const {
  const auto near = [&](partition::Stamp now) {
    return session.not_after() <= now + partition::kSessionHorizon;
  };
  if (near(machine_->applied().stamp) || near(LogNow())) return false;  // Usually reads no clock.
  Refuse(api::SESSION_EXPIRED, "the write's last moment is more than ten minutes ahead", done);
  return true;
}

void Replica::ProposeWrite(command::Command* command, ReplyDone done) {
  Propose(command, [this, done = std::move(done)](const Proposed& proposed) mutable {
    if (proposed.code == api::NOT_LEADER) return NotLeader(done);
    if (proposed.code != api::OK) return Refuse(proposed.code, proposed.message, done);
    api::Reply reply;
    reply.set_code(proposed.outcome->code());
    if (!proposed.outcome->message().empty()) reply.set_message(proposed.outcome->message());
    if (proposed.outcome->has_write()) *reply.mutable_write() = proposed.outcome->write();
    reply.set_stamp(proposed.stamp);
    reply.set_repeated_id(proposed.outcome->repeated_id());
    const partition::Stamp version = reply.write().version();  // A retry gets an earlier one.
    reply.set_shift_s(machine_->shifts().SecondsAt(version != 0 ? version : proposed.stamp));
    reply.set_log_time(LogNow());
    std::move(done)(reply);
  });
}

void Replica::Propose(command::Command* command, ProposedDone done) {
  if (stopped() || machine_ == nullptr) {
    return std::move(done)({.code = api::NOT_READY, .message = "the replica is not usable"});
  }
  if (!leader()) return std::move(done)({.code = api::NOT_LEADER});
  if (!serving_) {
    return std::move(done)({.code = api::NOT_READY, .message = "the new leader is catching up"});
  }
  if (shift_index_ != 0) {  // The command would have the new shift, and a stamp without the lift.
    return std::move(done)({.code = api::NOT_READY, .message = "log time is being repaired"});
  }
  if (backups_ != nullptr && backups_->HoldsBack(*command, done)) return;
  Append(command, std::move(done));
}

void Replica::Append(command::Command* command, ProposedDone done) {
  if (const auto refusal = RefusalForSpace(*command)) return std::move(done)(*refusal);
  if (const auto refusal = RefusalForOutbox(*command)) return std::move(done)(*refusal);
  command->set_version(machine_->version());
  if (!partition::OfItsVersion(*command)) {
    return std::move(done)(
        {.code = api::NOT_READY, .message = "the group's command version does not know this yet"});
  }
  if (!Understood(*command)) {
    return std::move(done)(
        {.code = api::NOT_READY, .message = "the command has a field that this program lacks"});
  }
  const Micros now = env_.clock->Monotonic();
  const partition::Stamp stamp = clock_.NextStamp(now);
  command->set_stamp(stamp);
  const bool shifts = command->time().has_shift();
  if (shifts) clock_.SetLift(stamp, now, *command->mutable_time()->mutable_shift());
  const uint64_t reign = now < reign_.until ? 0 : NextReign();
  command->set_reign(reign);
  const auto index = PutIntoLog(*command);
  if (!index.ok()) {
    return std::move(done)(
        {.code = CodeOf(index.status()), .message = std::string(index.status().message())});
  }
  if (reign != 0) ReignProposed(reign, now);
  if (shifts) shift_index_ = *index;
  if (!env_.options->region.name.empty()) {
    NoteHazardsOf(*command, machine_->state().catalog, *env_.hazards);
  }
  proposals_.push_back({*index, raft().term(), stamp, std::move(done)});
  if (command->has_transact()) NoteEndOfLocks(command->transact());
}

absl::StatusOr<raft::Index> Replica::PutIntoLog(const command::Command& command) {
  const bool shares = partition::MayShareEntry(command);
  const partition::SpaceNeed need = partition::TraitsOf(command).space;
  const size_t bytes = command.ByteSizeLong();
  if (shares && open_.writes > 0 && open_.writes < partition::kSharedWritesLimit &&
      open_.need == need && open_.bytes + bytes <= partition::kSharedEntryLimitBytes &&
      group_.Extend(open_.index, partition::EncodeAsLater(command))) {
    ++open_.writes;
    open_.bytes += bytes;
    return open_.index;
  }
  const auto index = group_.Propose(std::make_shared<std::string>(command.SerializeAsString()));
  open_ = shares && index.ok() ? OpenEntry{*index, need, 1, bytes} : OpenEntry{};
  return index;
}

void Replica::ProposeAdmitted(Admission admit, ReplyDone done) {
  if (RefusedUnlessServing(done)) return;
  command::Command command;
  if (const auto refusal = admit(machine_->state().catalog, &command)) {
    return RefuseByState(*this, *refusal, std::move(done));
  }
  ProposeWrite(&command, Covering(std::move(done)));
}

void Replica::OnOutcome(raft::Index index, raft::Term term, const command::Outcome& outcome) {
  if (proposals_.empty() || proposals_.front().index > index) return;
  DropOverwritten(index - 1);
  if (proposals_.empty() || proposals_.front().index != index) return;
  Proposal proposal = std::move(proposals_.front());
  proposals_.pop_front();
  if (proposal.term != term) return std::move(proposal.done)({.code = api::NOT_LEADER});
  if (outcome.code() == api::SESSION_LIMIT) {
    ++env_.metrics->limit_refusals;
    env_.metrics->limit_refusal = absl::StrCat("in ", ShownName(*this), ", ", outcome.message());
  }
  if (outcome.code() == api::WRONG_GROUP) {
    command::Outcome named = outcome;
    UseIdInRefusal(*this, *named.mutable_message());
    return std::move(proposal.done)({.outcome = &named, .stamp = proposal.stamp});
  }
  std::move(proposal.done)({.outcome = &outcome, .stamp = proposal.stamp});
}

// Ends proposals whose index was applied with another entry: they can never take effect.
void Replica::DropOverwritten(raft::Index through) {
  while (!proposals_.empty() && proposals_.front().index <= through) {
    ProposedDone done = std::move(proposals_.front().done);
    proposals_.pop_front();
    std::move(done)({.code = api::NOT_LEADER});
  }
}

void Replica::FailProposals(api::Code code, const std::string& why) {
  auto failed = std::exchange(proposals_, {});
  for (Proposal& proposal : failed) std::move(proposal.done)({.code = code, .message = why});
  if (backups_ != nullptr) backups_->Release();  // The replica does not serve, so they are refused.
  queue_.Close();
}

// -------------------------------------------------------------------- replies

void Replica::Refuse(api::Code code, const std::string& why, ReplyDone& done) const {
  api::Reply reply;
  reply.set_code(code);
  reply.set_message(why);
  if (machine_ != nullptr) {
    if (code == api::WRONG_GROUP) {
      UseIdInRefusal(*this, *reply.mutable_message());
      *reply.mutable_redirect() = Descriptor();
    }
    reply.set_stamp(machine_->applied().stamp);
    reply.set_log_time(LogNow());
  }
  std::move(done)(reply);
}

void Replica::NotLeader(ReplyDone& done) const {
  api::Reply reply;
  reply.set_code(api::NOT_LEADER);
  reply.set_message(leader_node() == 0
                        ? absl::StrCat(ShownName(*this), " has no known leader")
                        : absl::StrCat(ShownName(*this), " is led by node ", leader_node()));
  if (machine_ != nullptr) {
    *reply.mutable_redirect() = Descriptor();
    reply.set_log_time(LogNow());
  }
  std::move(done)(reply);
}

bool Replica::Unusable(ReplyDone& done) const {
  if (poisoned()) {
    api::Reply reply;
    reply.set_code(api::NOT_READY);
    reply.set_stopped(true);
    reply.set_message(absl::StrCat("this replica of ", ShownName(*this),
                                   " has stopped before the poisoned entry ", stopped_before_));
    std::move(done)(reply);
    return true;
  }
  if (stopped()) {
    Refuse(api::NOT_READY, absl::StrCat("this replica of ", ShownName(*this), " has stopped"),
           done);
    return true;
  }
  if (shunned_) {
    Refuse(api::NOT_READY, WhyShunned(), done);
    return true;
  }
  if (machine_ == nullptr || replacing_) {
    Refuse(api::NOT_READY, absl::StrCat(ShownName(*this), " is still being copied here"), done);
    return true;
  }
  if (HasOldVersion()) {
    Refuse(api::NOT_READY,
           absl::StrCat(ShownName(*this), " has command version ", machine_->version(),
                        " here, and serves once its leader has raised that"),
           done);
    return true;
  }
  return false;
}

}  // namespace fastpath::node
