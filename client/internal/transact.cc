#include "client/internal/transact.h"

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/multi_call.h"
#include "client/internal/tables.h"
#include "client/internal/write_barriers.h"
#include "client/transaction.h"
#include "partition/model/codec.h"

namespace fastpath::client::internal {
namespace {

constexpr char kTooLarge[] = "The aggregate size of the items in the transaction exceeds 4 MB";
constexpr char kTwice[] = "Transaction request cannot include multiple operations on one item";

std::optional<Answer> CheckCount(int count, const char* call) {
  if (count == 0) return Refused(api::INVALID, "a transaction has at least one item");
  if (count <= static_cast<int>(kTransactLimit)) return std::nullopt;
  return Refused(api::INVALID, absl::StrCat("Too many items requested for the ", call,
                                            " call: ", count, ", at most ", kTransactLimit));
}

// Checks the puts: only their sizes are known before the items are read.
std::optional<Answer> CheckSizes(const api::TransactWriteRequest& request) {
  size_t sum = 0;
  for (const api::TransactItem& item : request.items()) {
    if (!item.has_put()) continue;
    const size_t bytes = model::EncodedItemSizeBytes(item.put().item());
    if (bytes > model::kItemLimitBytes) return Refused(api::TOO_LARGE, kItemTooLarge);
    sum += bytes;
  }
  if (sum > kTransactLimitBytes) return Refused(api::TOO_LARGE, kTooLarge);
  return std::nullopt;
}

// Encoded values are self-delimiting, so different keys get different names.
std::string NameOf(const std::string& table, std::string_view partition, std::string_view sort) {
  std::string name = model::EncodeValue(Value::String(table));
  return name.append(partition).append(sort);
}

std::string NameOf(const std::string& table, const api::Key& key) {
  return NameOf(table, key.partition(), key.sort());
}

// Empty for a put whose key cannot be determined here.
std::string NameOf(const api::TransactItem& item, const api::Table* table) {
  if (item.has_update()) return NameOf(item.table(), item.update().key());
  if (item.has_delete_()) return NameOf(item.table(), item.delete_().key());
  if (item.has_check()) return NameOf(item.table(), item.check().key());
  if (item.has_project()) return NameOf(item.table(), item.project().key());
  if (table == nullptr) return "";
  const std::string& put = item.put().item();
  const std::string& sort = table->sort_key().name();
  const std::string_view partition = model::FindEncoded(put, table->partition_key().name());
  if (partition.empty()) return "";
  return NameOf(item.table(), partition, sort.empty() ? "" : model::FindEncoded(put, sort));
}

bool Cancelled(const Answer& answer) {
  return answer.outcome == Outcome::kRefused && answer.reply.code() == api::TRANSACTION_CANCELLED;
}

// A cancellation without reasons: it gave way to an older request, a group has split, or the
// coordinator was lost.
bool MustStartAgain(const Answer& answer) {
  return Cancelled(answer) && answer.reply.transact_write().reasons().empty();
}

bool CancelledOnlyBy(const Answer& answer, api::Code code) {
  return Cancelled(answer) && OnlyReason(answer.reply.transact_write().reasons(), code) != nullptr;
}

class TransactWriteCall : public MultiCall<TransactWriteCall> {
 public:
  TransactWriteCall(Core& core, api::TransactWriteRequest request, bool retry_conflicts,
                    Micros timeout, Core::Done done, int earlier_tries, bool no_fresh)
      : MultiCall(core, timeout),
        has_session_(request.has_session()),
        retry_conflicts_(retry_conflicts),
        done_(std::move(done)),
        earlier_tries_(earlier_tries) {
    *request_.mutable_transact_write() = std::move(request);
    if (no_fresh) request_.set_fresh_conditions(false);
  }

  // Never ends inside this call.
  void Begin() {
    const api::TransactWriteRequest& write = request_.transact_write();
    std::optional<Answer> refusal = CheckCount(write.items_size(), "TransactWriteItems");
    if (!refusal) refusal = CheckSizes(write);
    if (refusal) return core_.EndLater(std::move(done_), *std::move(refusal));
    if (!TablesOfPutsAreKnown() || NamesAnItemTwice()) return AskForTables();
    Send(0);
  }

 private:
  static constexpr int kRestartsAtOnce = 3;

  bool TablesOfPutsAreKnown() const {
    for (const api::TransactItem& item : request_.transact_write().items()) {
      if (item.has_put() && core_.FindTable(item.table()) == nullptr) return false;
    }
    return true;
  }

  bool NamesAnItemTwice() const {
    std::set<std::string> seen;
    for (const api::TransactItem& item : request_.transact_write().items()) {
      std::string name = NameOf(item, core_.FindTable(item.table()));
      if (!name.empty() && !seen.insert(std::move(name)).second) return true;
    }
    return false;
  }

  // Fetches known tables too, since their keys may have changed. If meta lacks a table, the servers
  // refuse the put.
  void AskForTables() {
    std::set<std::string> named;
    for (const auto& item : request_.transact_write().items()) named.insert(item.table());
    LearnTables(core_, std::move(named), TimeLeft(),
                [self = shared_from_this()](std::optional<Answer> refusal) {
                  if (refusal) return self->done_(*std::move(refusal));
                  if (self->NamesAnItemTwice()) return self->done_(Refused(api::INVALID, kTwice));
                  self->Send(0);
                });
  }

  // Each attempt is a transaction of its own, with a new sequence: the core's, or the next of the
  // caller's session. So a caller that repeats the whole call uses the same sequences.
  void Send(Micros pause) {
    sent_ = request_.SerializeAsString();
    Call(std::move(request_), Target::Key(), &TransactWriteCall::Answered, pause);
  }

  void SendAgain(Answer cancellation, Micros pause) {
    if (!request_.ParseFromString(sent_)) return EndCancelled(std::move(cancellation));
    cancellation_ = std::move(cancellation);
    request_.set_age_us(static_cast<uint64_t>(core_.ports().clock->Monotonic() + pause - began_));
    api::TransactWriteRequest& next = *request_.mutable_transact_write();
    if (has_session_) next.mutable_session()->set_sequence(next.session().sequence() + 1);
    Send(pause);
  }

  void Answered(Answer answer) {
    const bool too_late =
        answer.outcome == Outcome::kRefused && answer.reply.code() == api::DEADLINE;
    if (too_late && cancellation_) return EndCancelled(*std::move(cancellation_));
    if (earlier_tries_ > 0 && CancelledOnlyBy(answer, api::OVERLOADED)) {
      --earlier_tries_;
      return SendAgain(std::move(answer), 0);
    }
    if (CancelledOnlyBy(answer, api::NO_ROW) && AskForRows(answer)) return;
    const bool again =
        MustStartAgain(answer) || (retry_conflicts_ && CancelledOnlyBy(answer, api::CONFLICT));
    if (!again) return done_(std::move(answer));
    // One that gave way waits in the servers' queues, and a pause would let younger ones pass.
    const bool at_once = MustStartAgain(answer) && ++restarts_ <= kRestartsAtOnce;
    const Micros pause =
        at_once ? 0 : BackoffMicros(*core_.ports().random, Cause::kBusy, conflicts_++);
    if (Overdue(pause)) return EndCancelled(std::move(answer));
    SendAgain(std::move(answer), pause);
  }

  // False: the pair has been asked for all of them.
  bool AskForRows(Answer& cancellation) {
    if (!request_.ParseFromString(sent_)) return false;
    api::Request barrier = BarrierForRows(
        request_.transact_write(), cancellation.reply.transact_write(), core_.routing(), asked_);
    if (barrier.barrier().keys().empty()) return false;
    asked_.insert(barrier.barrier().table());
    cancellation_ = std::move(cancellation);
    Call(std::move(barrier), Target::Key(), &TransactWriteCall::RowsAnswered);
    return true;
  }

  void RowsAnswered(Answer barrier) {
    if (barrier.outcome == Outcome::kOk) return SendAgain(*std::move(cancellation_), 0);
    Answer answer = RowIsUnknown(barrier.reply);
    if (has_session_) answer.outcome = Outcome::kUnknown;  // As in EndCancelled.
    done_(std::move(answer));
  }

  // No time is left for another attempt. If the caller gave the session, another core may have
  // executed the next sequence.
  void EndCancelled(Answer answer) {
    if (has_session_) {
      answer = Refused(api::DEADLINE, "it was cancelled, and there was no time to try it again");
      answer.outcome = Outcome::kUnknown;
    }
    done_(std::move(answer));
  }

  api::Request request_;  // Until it is sent.
  std::string sent_;      // Without what the core adds. These bytes cost less than a copy.
  const bool has_session_;
  const bool retry_conflicts_;
  Core::Done done_;
  int earlier_tries_;            // Whose cancellations may still be ahead.
  std::set<std::string> asked_;  // The tables whose missing rows the pair has looked for.
  int conflicts_ = 0;
  int restarts_ = 0;
  const Micros began_ = core_.ports().clock->Monotonic();
  std::optional<Answer> cancellation_;  // The last one.
};

}  // namespace

const api::TransactReason* OnlyReason(
    const google::protobuf::RepeatedPtrField<api::TransactReason>& reasons, api::Code code) {
  const api::TransactReason* first = nullptr;
  for (const api::TransactReason& reason : reasons) {
    if (reason.code() != api::OK && reason.code() != code) return nullptr;
    if (reason.code() == code && first == nullptr) first = &reason;
  }
  return first;
}

void RunTransactWrite(Core& core, api::TransactWriteRequest request, bool retry_conflicts,
                      Micros timeout, Core::Done done, int earlier_tries, bool no_fresh) {
  std::make_shared<TransactWriteCall>(core, std::move(request), retry_conflicts, timeout,
                                      std::move(done), earlier_tries, no_fresh)
      ->Begin();
}

void RunTransactGet(Core& core, api::TransactGetRequest request, Micros timeout, Core::Done done) {
  std::optional<Answer> refusal = CheckCount(request.items_size(), "TransactGetItems");
  std::set<std::string> seen;
  for (const api::TransactGetItem& item : request.items()) {
    if (!seen.insert(NameOf(item.table(), item.key())).second && !refusal) {
      refusal = Refused(api::INVALID, kTwice);
    }
  }
  if (refusal) return core.EndLater(std::move(done), *std::move(refusal));
  api::Request get;
  *get.mutable_transact_get() = std::move(request);
  core.Call(std::move(get), Target::Key(), timeout, std::move(done));
}

}  // namespace fastpath::client::internal
