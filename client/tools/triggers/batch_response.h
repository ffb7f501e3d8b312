// Reads a handler's response, which may name failed records as in Lambda:
//
//   {"batchItemFailures":[{"itemIdentifier":"SEQUENCE NUMBER"},...]}
//
// Pure; thread-safe.
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "client/tools/triggers/event.h"

namespace fastpath::client::triggers {

// How many of the event's first records are handled: those before the lowest that is named. The
// names may have any capitalisation. InvalidArgument: the response is neither empty nor JSON, has
// failures in another form, or names an unknown record.
absl::StatusOr<size_t> CountHandled(const std::string& response, Records event);

// Whether the response has that list with any entry, or is not JSON and mentions one.
bool NamesFailures(const std::string& response);

}  // namespace fastpath::client::triggers
