// The HTTP request by which a program waits until the pair has served a position of PostgreSQL's
// log:
//
//   GET /wait?position=16/B374D848&timeout_ms=5000&mapping=orders&catalogue=1
//
//   200 {"served":"16/B374D900"}                  Fastpath has all commits up to the position
//   400 {"error":"..."}                           the request is wrong
//   409 {"served":"16/B374D900","error":"..."}    a mapping is stopped: a person has to act
//   503 {"error":"..."}                           ask another daemon, or try again
//   504 {"served":"16/B374D100","error":"..."}    the time is over
//
// `served` says how far the pair is. Without `mapping` the request is for all mappings.
// Thread-safe: no state.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/wait/http.h"

namespace fastpath::hybrid {

inline constexpr std::chrono::seconds kWaitDefault{5};
inline constexpr std::chrono::seconds kWaitLimit{60};

struct WaitRequest {
  Lsn position = 0;
  std::chrono::milliseconds limit = kWaitDefault;
  std::string mapping;
  bool catalogue = false;  // The pair has to look at the catalogue after the request has come.
};

// `target`: the text between "GET " and " HTTP/1.1". InvalidArgument says what is wrong with it.
absl::StatusOr<WaitRequest> ParseWaitRequest(std::string_view target);

// The answer has `served` and `error` only if they are given.
HttpAnswer WaitAnswer(int status, std::optional<Lsn> served, std::string_view error);

// Whether every record that ends at or before `position` also ends at or before `served`. `served`
// is the end of a record. `position` comes from pg_current_wal_insert_lsn(): the beginning of the
// next record. It can lie behind the page header that follows `served`; no record ends inside a
// header.
bool Covers(Lsn served, Lsn position);

}  // namespace fastpath::hybrid
