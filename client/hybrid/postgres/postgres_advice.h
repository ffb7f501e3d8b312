// Remedies for errors of PostgreSQL, each in a sentence.
//
// Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace fastpath::hybrid {

inline constexpr char kSharedSession[] =
    "a connection pooler answers there, and could pass this session's settings on to its other "
    "clients";

// `state`: PostgreSQL's error code, empty if there was no connection. `message`: PostgreSQL's own.
// Returns an empty text if no remedy is known.
std::string Advice(std::string_view state, std::string_view message);

}  // namespace fastpath::hybrid
