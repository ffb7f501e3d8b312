// The *birth* of a key's present row. The repository lists only snapshots from after it
// (client/hybrid/DESIGN.md "Snapshots"). Never-change:
//
//   in INTO.snapshots   {entity: "born:" and the encoded key, number: 0, born_us: N, doubted_us: N}
//   PAIR/unborn/NAME    {mapping: S}; it exists while the daemon has no right to that table
//
// `born_us` is the time of the INSERT's commit. After a gap in the stream that ended at
// `doubted_us`, a copy has found a row with another id. Neither ever falls.
//
// Thread-safe: no state.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "client/client.h"

namespace fastpath::hybrid {

inline constexpr char kBornAt[] = "born_us";
inline constexpr char kDoubtedAt[] = "doubted_us";

inline constexpr char kSelectNowUs[] =
    "SELECT (extract(epoch FROM pg_catalog.clock_timestamp()) * 1000000)::bigint";

inline std::string SnapshotTableOf(const std::string& into) { return into + ".snapshots"; }
client::Key BirthKeyOf(const client::Key& item);
client::Key UnbornKeyOf(const std::string& pair, const std::string& mapping);

// CONDITION_FAILED: the attribute has that time or a later one.
client::Operation<client::WriteAnswer> RaiseBirth(client::Client& client, const client::Key& birth,
                                                  const char* attribute, int64_t time_us,
                                                  std::chrono::milliseconds limit);

}  // namespace fastpath::hybrid
