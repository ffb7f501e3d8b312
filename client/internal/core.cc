#include "client/internal/core.h"

#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "client/internal/micros.h"
#include "client/internal/op.h"
#include "partition/model/encoded.h"
#include "partition/protocol/frame.h"
#include "partition/requests/fresh.h"

namespace fastpath::client::internal {
namespace {

// Room for the fields that the core adds to a request: id, route, session.
constexpr size_t kEnvelopeBytes = 128;
// A patient core waits so long for the rest of a frame, and for a server that answers later
// requests.
constexpr Micros kStallPatience_us = 5'000'000;
// A leader that owes an answer for a shorter time may only be far away or busy. Its group could not
// have elected another one yet.
constexpr Micros kLeaderSilence_us = 500'000;

// Names that are not UTF-8 make a frame that no server can read.
bool NamesTablesInUtf8(const api::Request& request, const requests::RequestTraits& traits) {
  // The map has no table of such a name, so this request ends before it is sent.
  if (traits.route.by == requests::Route::By::kTableSpace) return true;
  const auto named = [](const auto& items) {
    return std::all_of(items.begin(), items.end(),
                       [](const auto& item) { return model::IsUtf8(item.table()); });
  };
  return model::IsUtf8(traits.table) && named(request.transact_write().items()) &&
         named(request.transact_get().items());
}

constexpr char kStoppedByProgram[] = "the program has stopped the call";

std::string_view FirstTableOf(const api::Request& request, const requests::RequestTraits& traits) {
  if (!request.transact_write().items().empty()) return request.transact_write().items(0).table();
  if (!request.transact_get().items().empty()) return request.transact_get().items(0).table();
  return traits.table;
}

}  // namespace

Answer Refused(api::Code code, std::string_view message) {
  Answer answer{.outcome = Outcome::kRefused};
  answer.reply.set_code(code);
  answer.reply.set_message(message.data(), message.size());
  return answer;
}

Core::Core(Options options, Ports ports)
    : options_(std::move(options)),
      ports_(ports),
      session_(*ports.random),
      links_(ports, {.opened = [this](Link& link) { OnOpened(link); },
                     .frame = [this](Link& link, std::string_view frame) { OnFrame(link, frame); },
                     .closed = [this](Link& link) { OnClosed(link); },
                     .greeted = std::bind_front(&Core::OnGreeting, this)}),
      wakeups_([this](const Wakeups::Entry& entry) {
        auto found = ops_.find(entry.id);
        return found != ops_.end() && found->second->wake_at == entry.at;
      }),
      any_cursor_(ports.random->Next()) {
  routing_.Translate(&options_.addresses);
}

Core::~Core() {
  if (timer_ != 0) ports_.executor->Cancel(timer_);
}

void Core::Share(SharedState* shared) {
  shared_ = shared;
  cores_ = shared->cores();
  routing_.Share(shared);
  short_page_ends_.Share(shared);
}

void Core::Call(api::Request request, Target target, Micros timeout, Done done, Micros pause,
                std::optional<uint64_t> began) {
  auto owned = std::make_unique<Op>();
  Op& op = *owned;
  op.id = next_id_++;
  op.request = std::move(request);
  if (!trace_.empty()) op.request.set_trace(trace_.data(), trace_.size());
  if (caller_ != nullptr) *op.request.mutable_caller() = *caller_;
  if (!op.request.has_fresh_conditions() && !options_.no_fresh &&
      requests::HasCondition(op.request)) {
    op.request.set_fresh_conditions(true);
  }
  op.target = target;
  op.done = std::move(done);
  op.bytes = op.request.ByteSizeLong();
  op.traits = requests::TraitsOf(op.request);
  if (op.counted() && !op.session().client().empty()) {
    op.remember = static_cast<Micros>(op.session().not_after());
  }
  op.started = ports_.clock->Monotonic();
  op.deadline = DeadlineAfter(op.started, timeout);
  op.try_timeout = ToMicros(options_.try_timeout) + op.traits.serving.wait_us;
  op.pause = pause;
  op.fresh = requests::FreshOf(op.request);
  op.began = began.value_or(barriers_sent_);
  op.record = record_;
  if (record_ && record_->table.empty()) record_->table = FirstTableOf(op.request, op.traits);

  const bool waits = !waiting_.empty() || !HasRoom(op);
  std::optional<Failure> refusal = WhyNot(op, waits);
  if (!refusal && shared_ != nullptr) refusal = CountAmongCores(op);
  if (refusal) {
    EndLater(std::move(op.done), Refused(refusal->code, refusal->message));
    return;
  }
  ops_.emplace(op.id, std::move(owned));
  if (record_) record_->unfinished.insert(op.id);
  if (!waits) {
    Admit(op, op.started);
    return;
  }
  waiting_.insert(op.id);
  waiting_bytes_ += op.bytes;
  if (op.fresh != api::FRESH_NO && !FreshTableOf(op).empty()) {
    op.fresh_until = op.started + requests::kFreshWait_us;
  }
  SetWake(op, op.deadline);
}

void Core::Cancel(CallRecord& record) {
  record.stopped = true;
  while (!record.unfinished.empty()) {
    const OpId id = *record.unfinished.begin();
    LeaveSilent(*Find(id), ports_.clock->Monotonic());
    GiveUp(id, api::CANCELLED, kStoppedByProgram);
  }
}

// A call whose pause lasts until its deadline sends nothing.
void Core::Sleep(Micros pause, Done done) {
  const bool cut_short = record_ && record_->deadline <= ports_.clock->Monotonic() + pause;
  if (pause == 0) {
    if (record_ && record_->stopped) return done(Refused(api::CANCELLED, kStoppedByProgram));
    return done(cut_short ? Refused(api::DEADLINE, "the deadline has passed")
                          : Answer{Outcome::kOk});
  }
  auto woken = [cut_short, done = std::move(done)](Answer&& answer) mutable {
    const bool slept = answer.reply.code() == api::DEADLINE && !cut_short;
    done(slept ? Answer{Outcome::kOk} : std::move(answer));
  };
  Call({}, Target::Any(), pause, std::move(woken), pause);
}

void Core::EndLater(Done done, Answer answer) {
  auto caller = caller_ == nullptr ? nullptr : std::make_unique<api::Caller>(*caller_);
  ports_.executor->Post([this, alive = std::weak_ptr<char>(alive_), done = std::move(done),
                         answer = std::move(answer), caller = std::move(caller),
                         record = record_]() mutable {
    if (alive.expired()) return;
    const Acting acting(*this, caller.get());
    const Recording recording(*this, std::move(record));
    done(std::move(answer));
  });
}

Micros Core::DeadlineAfter(Micros timeout) const {
  return DeadlineAfter(ports_.clock->Monotonic(), timeout);
}

Micros Core::DeadlineAfter(Micros now, Micros timeout) const {
  if (timeout == 0) timeout = ToMicros(options_.deadline);
  const Micros own = now + std::min(timeout, ToMicros(kDeadlineLimit));
  return record_ ? std::min(own, record_->deadline) : own;
}

Micros Core::TimeoutUntil(Micros deadline) const {
  const Micros left = deadline - ports_.clock->Monotonic();
  return left > 0 ? left : -1;
}

// The largest request has room alone.
bool Core::HasRoom(const Op& op) const {
  return in_flight_ * cores_ < options_.max_in_flight &&
         (in_flight_ == 0 ||
          (in_flight_bytes_ + op.bytes) * cores_ <= options_.max_in_flight_bytes);
}

std::optional<Failure> Core::WhyNot(const Op& op, bool waits) const {
  auto refuse = [](api::Code code, std::string message) {
    return Failure{Outcome::kRefused, code, std::move(message), std::nullopt};
  };
  if (stopped_) return refuse(api::SHUTTING_DOWN, "the client is closed");
  if (op.record && op.record->stopped) return refuse(api::CANCELLED, kStoppedByProgram);
  if (in_node_ && !op.request.has_caller() && op.traits.access != requests::Access::kAnyCaller) {
    return refuse(api::ACCESS_DENIED,
                  "the node has lost this request's caller, so it has no rights");
  }
  if (!NamesTablesInUtf8(op.request, op.traits)) {
    return refuse(api::INVALID, "a table's name that is not UTF-8");
  }
  if (op.bytes + kEnvelopeBytes > kClientFrameLimitBytes) {
    return refuse(api::TOO_LARGE, absl::StrCat("a request of ", op.bytes, " bytes is over ",
                                               kClientFrameLimitBytes));
  }
  if (waits && shared_ == nullptr &&
      (waiting_.size() >= options_.max_waiting ||
       waiting_bytes_ + op.bytes > options_.max_waiting_bytes)) {
    return refuse(api::OVERLOADED,
                  absl::StrCat("the client has ", in_flight_, " operations in flight and ",
                               waiting_.size(), " waiting"));
  }
  return std::nullopt;
}

// One core may take all the room to wait, so an uneven load is refused no earlier than an even one.
std::optional<Failure> Core::CountAmongCores(Op& op) {
  op.shared = shared_->BeginOperation(op.bytes, options_.max_in_flight + options_.max_waiting,
                                      options_.max_in_flight_bytes + options_.max_waiting_bytes);
  if (op.shared) return std::nullopt;
  return Failure{Outcome::kRefused, api::OVERLOADED,
                 "the client has too many operations in flight and waiting", std::nullopt};
}

void Core::Admit(Op& op, Micros now) {
  op.admitted = true;
  ++in_flight_;
  if (op.mutates()) ++writes_in_flight_;
  in_flight_bytes_ += op.bytes;
  if (op.counted() && !op.foreign()) op.sequence = session_.Begin();
  if (op.pause > 0) {
    op.state = Op::State::kBackoff;
    SetWake(op, now + op.pause);
    return;
  }
  Try(op, now);
}

void Core::AdmitWaiting() {
  while (!waiting_.empty()) {
    Op& op = *Find(*waiting_.begin());
    if (!HasRoom(op)) return;
    waiting_.erase(waiting_.begin());
    waiting_bytes_ -= op.bytes;
    Admit(op, ports_.clock->Monotonic());
  }
}

void Core::Finish(OpId id, Answer&& answer) {
  auto found = ops_.find(id);
  if (found == ops_.end()) return;
  std::unique_ptr<Op> op = std::move(found->second);
  ops_.erase(found);
  want_map_.erase(id);
  want_leaders_map_.erase(id);
  if (op->sequence != 0) session_.Finish(op->sequence);
  if (op->shared) shared_->EndOperation(op->bytes);
  if (op->parked) {
    --parked_;
    parked_bytes_ -= op->bytes;
  } else if (op->admitted) {
    --in_flight_;
    if (op->mutates()) --writes_in_flight_;
    in_flight_bytes_ -= op->bytes;
  } else if (waiting_.erase(id) != 0) {
    waiting_bytes_ -= op->bytes;
  }
  if (CallRecord* record = op->record.get()) {
    record->unfinished.erase(id);
    record->tries += op->tries;
    if (op->mutates() && answer.outcome != Outcome::kRefused) record->wrote = true;
  }
  if (!stopped_) AdmitWaiting();
  const Recording recording(*this, std::move(op->record));
  const Tracing tracing(*this, op->request.trace());
  const Acting acting(*this, op->request.has_caller() ? &op->request.caller() : nullptr);
  op->done(std::move(answer));
}

// From inside Call, where `done` must not run yet.
void Core::FinishLater(Op& op, api::Code code, std::string message) {
  FinishLater(op, Refused(code, message));
}

void Core::FinishLater(Op& op, Answer answer) {
  op.fresh_until = 0;
  op.state = Op::State::kBackoff;
  op.link = nullptr;
  SetWake(op, op.deadline);
  ports_.executor->Post([this, alive = std::weak_ptr<char>(alive_), id = op.id,
                         answer = std::move(answer)]() mutable {
    if (alive.expired()) return;
    Op* op = Find(id);
    if (op == nullptr) return;
    if (op->mutates() && op->maybe_executed) answer.outcome = Outcome::kUnknown;
    Finish(id, std::move(answer));
  });
}

void Core::GiveUp(OpId id, api::Code code, std::string_view why) {
  Op& op = *Find(id);
  std::string message(why);
  Op* map = op.state != Op::State::kMap ? nullptr
            : want_map_.contains(id)    ? Find(refresh_)
                                        : Find(leaders_refresh_);
  std::string last = map != nullptr ? LastErrorOf(*map) : "";
  if (last.empty()) last = LastErrorOf(op);
  if (!last.empty()) absl::StrAppend(&message, "; last: ", last);
  const bool sent = op.state == Op::State::kSent;
  // An SDK takes a conflict as final, but its earlier try may run once the item is free.
  const bool after_try = op.at_deadline == api::CONFLICT && op.request.caller().earlier_tries() > 0;
  const bool unknown = op.mutates() && (op.maybe_executed || sent || after_try);
  if (code == api::DEADLINE && (!unknown || ClassOf(op.at_deadline).maybe_executed)) {
    code = op.at_deadline;
  }
  Answer answer = Refused(code, message);
  if (unknown) answer.outcome = Outcome::kUnknown;
  if (op.throttled != nullptr && code == api::DEADLINE) {
    *answer.reply.mutable_throttled() = op.throttled->throttled();
    if (!unknown) answer.reply = *op.throttled;
  }
  Finish(id, std::move(answer));
}

void Core::Stop() {
  stopped_ = true;
  for (OpId id : OpsWhere([](const Op&) { return true; })) {
    if (Find(id) != nullptr) GiveUp(id, api::SHUTTING_DOWN, "the client was closed");
  }
}

Core::Op* Core::Find(OpId id) {
  auto found = ops_.find(id);
  return found == ops_.end() ? nullptr : found->second.get();
}

std::vector<Core::OpId> Core::OpsWhere(const std::function<bool(const Op&)>& matches) const {
  std::vector<OpId> ids;
  for (const auto& [id, op] : ops_) {
    if (matches(*op)) ids.push_back(id);
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

// ----------------------------------------------------------------------- time

void Core::SetWake(Op& op, Micros at) {
  op.wake_at = std::min(at, op.deadline);
  if (op.fresh_until != 0) op.wake_at = std::min(op.wake_at, op.fresh_until);
  wakeups_.Push({op.wake_at, op.id}, ops_.size());
  if (timer_ == 0 || op.wake_at < timer_at_) ArmTimer();
}

void Core::ArmTimer() {
  const Wakeups::Entry* top = wakeups_.Top();
  if (top == nullptr || (timer_ != 0 && timer_at_ <= top->at)) return;
  if (timer_ != 0) ports_.executor->Cancel(timer_);
  timer_at_ = top->at;
  timer_ = ports_.executor->At(timer_at_, [this, alive = std::weak_ptr<char>(alive_)] {
    if (!alive.expired()) OnTimer();
  });
}

void Core::OnTimer() {
  timer_ = 0;
  Micros now = ports_.clock->Monotonic();
  while (const Wakeups::Entry* top = wakeups_.Top()) {
    if (top->at > now) break;
    OpId id = top->id;
    wakeups_.Pop();
    Wake(*Find(id), now);
  }
  ArmTimer();
}

// Answers leave in the order in which they are ready. So once a much later request has its answer,
// this one is not waiting for the network.
bool Core::WaitsBehindBytes(Op& op, Micros now) {
  const Link& link = *op.link;
  if (link.answered_through > op.sent_at + kStallPatience_us) return false;
  const Micros until =
      link.part_at != 0 ? link.part_at + kStallPatience_us : link.heard_at + op.try_timeout;
  if (until <= now) return false;
  // A redirect that has waited in the queue must leave time for another try. Quick refusals get
  // none.
  if (now - op.sent_at >= op.try_timeout) op.deadline = std::max(op.deadline, until);
  op.wake_at = until;
  wakeups_.Push({until, op.id}, ops_.size());
  return true;
}

void Core::Wake(Op& op, Micros now) {
  if (patient_ && op.state == Op::State::kSent && WaitsBehindBytes(op, now)) return;
  if (op.state == Op::State::kBarrier) return BarrierTimedOut(op);
  if (now >= op.deadline) {
    LeaveSilent(op, now);
    GiveUp(op.id, api::DEADLINE,
           absl::StrCat("no answer within ", (op.deadline - op.started + 999) / 1000, " ms"));
    return;
  }
  if (op.fresh_until != 0 && now >= op.fresh_until) return FreshReadTimedOut(op, now);
  switch (op.state) {
    case Op::State::kBackoff:
      Try(op.id);
      return;
    case Op::State::kDial:
    case Op::State::kSent:
      TryTimedOut(op, now);
      return;
    case Op::State::kWaiting:
    case Op::State::kBarrier:
    case Op::State::kMap:
      SetWake(op, op.deadline);
      return;
  }
}

// An operation too short for a second try leaves word for those after it. The silence is that of
// the link, so it adds up over many short operations, and any answer ends it.
void Core::LeaveSilent(Op& op, Micros now) {
  if (op.state != Op::State::kSent && op.state != Op::State::kDial) return;
  Link& link = *op.link;
  if (link.silent_since == 0) return;
  const Micros silent = now - std::max(link.silent_since, link.part_at);
  const Micros try_timeout = ToMicros(options_.try_timeout);
  if (silent < std::min(kLeaderSilence_us, try_timeout)) return;
  if (op.routed) routing_.ForgetLeader(op.group, op.node);
  RefreshMap();
  if (silent >= try_timeout) {
    links_.BreakSilent(link, absl::StrCat("no answer within ", silent / 1000, " ms"));
  }
}

void Core::TryTimedOut(Op& op, Micros now) {
  if (op.leader_first && op.tries == 1 && op.state == Op::State::kSent) {
    op.state = Op::State::kBackoff;
    op.link = nullptr;
    return Try(op.id);
  }
  Link& link = *op.link;
  // A greeting has a time of its own, after that for connecting.
  if (const Micros progress = std::max(link.silent_since, link.part_at);
      link.greeting && progress > op.sent_at) {
    op.sent_at = progress;
    return SetWake(op, progress + (op.try_timeout << std::min(op.timeouts, 4)));
  }
  ++op.timeouts;
  std::string why = absl::StrCat("no answer within ", (now - op.sent_at) / 1000, " ms");
  // A link on which nothing at all arrived is taken for dead; its closing
  // retries everything that it carried.
  if (op.state == Op::State::kDial || link.heard_at < op.sent_at) {
    links_.BreakSilent(link, std::move(why));
    return;
  }
  op.maybe_executed = true;
  op.last_error = absl::StrCat(link.address, ": ", why);
  // Another copy would only wait behind this one.
  if (link.channel->unsent() > 0) {
    SetWake(op, now + (op.try_timeout << std::min(op.timeouts, 4)));
    return;
  }
  op.state = Op::State::kBackoff;
  op.link = nullptr;
  if (op.routed) routing_.ForgetLeader(op.group, op.node);
  RefreshMap();
  Try(op.id);
}

}  // namespace fastpath::client::internal
