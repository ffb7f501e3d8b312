// Numbers in answers: times, and shorter numbers for boto3. It refuses whole numbers of over 38
// digits, trailing zeros included, also from DynamoDB. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "node/gateway/http/http.h"

namespace fastpath::node::gateway {

// Whether the request comes from boto3.
bool NeedsShortNumbers(const HttpRequest& request);

// An answer's body, as JsonWriter writes it, with those numbers as 1.23E+40.
std::string WithShortNumbers(std::string body);

// A time as a JSON number of seconds.
std::string SecondsText(uint64_t micros);

}  // namespace fastpath::node::gateway
