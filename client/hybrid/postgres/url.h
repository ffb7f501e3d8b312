// Checks PostgreSQL's address: libpq's keywords and values, or postgresql://...
//
// Thread-safe: no state.
#pragma once

#include <string>

namespace fastpath::hybrid {

enum class UrlFault {
  kNone,
  kUnreadable,  // libpq cannot read it. Its message is not shown, because it may quote a password.
  kPassword,    // It contains a password, which others could read.
};
UrlFault FaultOf(const std::string& url);
// The first parameter of a URI that libpq does not know, such as Prisma's `schema`. Empty: none.
std::string UnknownParameterOf(const std::string& url);
// The address itself if it has no password. Otherwise its other settings, only for comparisons.
std::string WithoutPassword(const std::string& url);

inline constexpr char kUrlExample[] = "host=127.0.0.1 port=5432 dbname=shop user=fastpath";

}  // namespace fastpath::hybrid
