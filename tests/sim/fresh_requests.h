// The requests of fresh reads, from readers and from the pair's daemon.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/internal/query.h"
#include "client/internal/routing.h"
#include "client/internal/scan.h"
#include "partition/model/codec.h"
#include "tests/sim/requests.h"

namespace fastpath::sim::fresh {

inline constexpr char kPair[] = "shop";
inline constexpr char kSwitchOn[] = "fresh_pair: 'shop'", kSwitchOff[] = "fresh_pair: ''";

inline api::Request Asking(api::Fresh fresh, api::Request read) {
  if (read.has_get()) read.mutable_get()->set_fresh(fresh);
  if (read.has_query()) read.mutable_query()->set_fresh(fresh);
  if (read.has_scan()) read.mutable_scan()->set_fresh(fresh);
  if (read.has_transact_get()) read.mutable_transact_get()->set_fresh(fresh);
  return read;
}

// As the library does it: a page may need several requests.
inline void BeginCall(client::internal::Core& core, api::Request request, Micros timeout,
                      client::internal::Core::Done done) {
  if (request.has_scan()) return ScanPage(core, request.scan(), timeout, std::move(done));
  if (request.has_query()) return QueryPage(core, request.query(), timeout, std::move(done));
  core.Call(std::move(request), client::internal::Target::Key(), timeout, std::move(done));
}

// Waits for a barrier after the one that was `seen`.
inline api::Request Polling(const std::string& table, const api::RelayResult& seen,
                            uint32_t wait_ms = 1000) {
  api::Request request;
  api::RelayRequest& relay = *request.mutable_relay();
  relay.set_table(table);
  relay.set_pair(kPair);
  relay.set_epoch(seen.epoch());
  relay.set_number(seen.number());
  relay.set_wait_ms(wait_ms);
  return request;
}

inline uint64_t HashOfKey(const std::string& key) {
  return *client::internal::HashOfEncoded(model::EncodeValue(model::Value::String(key)));
}

// `aside` has the keys of the rows that are set aside.
inline api::Request Passing(const std::string& table, const api::RelayResult& seen, uint32_t space,
                            const std::vector<std::string>& aside = {}) {
  api::Request request = Polling(table, seen);
  api::BarrierResult& pass = *request.mutable_relay()->mutable_pass();
  pass.set_space(space);
  for (const std::string& key : aside) pass.add_aside(HashOfKey(key));
  return request;
}

// Passes the barriers with reads that were `seen`, except for the keys `open`. Requires one.
inline api::Request PassingReads(const std::string& table, const api::RelayResult& seen,
                                 uint32_t space, const std::vector<std::string>& open,
                                 const std::vector<std::string>& aside = {}) {
  api::Request request = Passing(table, seen, space, aside);
  api::RelayRequest& relay = *request.mutable_relay();
  relay.clear_number();
  for (const api::RelayResult::Keyed& each : seen.with_reads()) relay.add_only(each.number());
  relay.mutable_pass()->set_only_reads(true);
  for (const std::string& key : open) relay.mutable_pass()->add_open(HashOfKey(key));
  return request;
}

inline api::Request Failing(const std::string& table, const api::RelayResult& seen,
                            api::NotFresh::Reason reason, const std::string& why) {
  api::Request request = Polling(table, seen);
  request.mutable_relay()->mutable_fail()->set_reason(reason);
  request.mutable_relay()->mutable_fail()->set_message(why);
  return request;
}

// "OK", a code such as "INVALID", or for NOT_FRESH a reason such as "LAG".
inline std::string EndOf(const api::Reply& reply) {
  return reply.code() == api::NOT_FRESH ? api::NotFresh::Reason_Name(reply.not_fresh().reason())
                                        : api::Code_Name(reply.code());
}

}  // namespace fastpath::sim::fresh
