#include "node/budgets/sdk_tries.h"

#include <cstddef>
#include <utility>

#include "partition/model/key.h"
#include "partition/sessions/session.h"

namespace fastpath::node {
namespace {

constexpr size_t kSdkWritesLimit = 200'000;  // In one generation, which then takes 6 MiB.

const api::Session& SessionOfWrite(const api::Request& request) {
  return request.has_write() ? request.write().session() : request.transact_write().session();
}

uint64_t HashOfSdkWrite(const api::Request& request) {
  const api::Session& session = SessionOfWrite(request);
  return model::XxHash64(session.client(), session.sequence());
}

// A first attempt that was signed anew is no copy. Its token keeps it from counting twice.
bool SendsTokenAgain(const api::Request& request, uint32_t first_nonce) {
  const uint64_t nonce = request.caller().nonce();
  return !request.transact_write().token().empty() && nonce != 0 &&
         static_cast<uint32_t>(nonce) != first_nonce;
}

}  // namespace

bool IsSdkWrite(const api::Request& request) {
  const api::Session& session = SessionOfWrite(request);
  return request.has_caller() && !session.client().empty() && session.done_below() == 0;
}

bool SdkTries::Tries::HaveEnded(const api::Caller& caller, Micros now) const {
  const bool numbered = caller.earlier_tries() > 0 || caller.nonce() != 0;
  const bool new_call = caller.runs_anew() && static_cast<uint32_t>(caller.nonce()) != nonce;
  return numbered && !new_call && caller.earlier_tries() + (ended ? 0 : 1) < throttled &&
         now < throttled_at + static_cast<Micros>(partition::kUnconfirmedLife);
}

SdkTries::Past SdkTries::PastOf(const api::Request& request, Micros now) const {
  const bool by_sdk = IsSdkWrite(request);
  const Tries* tries = by_sdk ? Find(HashOfSdkWrite(request)) : nullptr;
  if (tries != nullptr && tries->HaveEnded(request.caller(), now) &&
      !SendsTokenAgain(request, tries->nonce)) {
    return Past::kEnded;
  }
  const uint32_t earlier = by_sdk ? request.caller().earlier_tries() : 0;
  const bool clear = tries == nullptr ? earlier == 0 : tries->ended && tries->throttled >= earlier;
  return clear && !request.maybe_executed() ? Past::kClear : Past::kInDoubt;
}

uint64_t SdkTries::NoteThrottled(const api::Request& request, Micros now) {
  if (!IsSdkWrite(request)) return 0;
  const uint64_t hash = HashOfSdkWrite(request);
  const uint32_t earlier = request.caller().earlier_tries();
  const auto nonce = static_cast<uint32_t>(request.caller().nonce());
  Note(hash, {.throttled_at = now,
              .nonce = earlier == 0 ? nonce : Find(hash)->nonce,
              .throttled = static_cast<uint16_t>(earlier + 1)});
  return hash;
}

void SdkTries::NoteAdmitted(const api::Request& request) {
  if (IsSdkWrite(request)) Note(HashOfSdkWrite(request), {});
}

void SdkTries::TakeReceipt(uint64_t receipt) {
  for (Generation* generation : {&newer_, &older_}) {
    const auto found = generation->find(receipt);
    if (found != generation->end() && found->second.throttled != 0) found->second.ended = true;
  }
}

void SdkTries::Withdraw(uint64_t receipt) {
  const Tries* noted = Find(receipt);
  if (noted == nullptr || noted->throttled == 0 || noted->ended) return;
  Tries before = *noted;
  before.ended = true;
  --before.throttled;
  Note(receipt, before);
}

const SdkTries::Tries* SdkTries::Find(uint64_t hash) const {
  for (const Generation* generation : {&newer_, &older_}) {
    const auto found = generation->find(hash);
    if (found != generation->end()) return &found->second;
  }
  return nullptr;
}

void SdkTries::Note(uint64_t hash, Tries tries) {
  if (newer_.size() >= kSdkWritesLimit) older_ = std::exchange(newer_, {});
  newer_[hash] = tries;
}

}  // namespace fastpath::node
