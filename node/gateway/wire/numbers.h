// Numbers in answers: times, and shorter numbers for boto3. It refuses whole numbers of over 38
// digits, trailing zeros included, also from DynamoDB. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "node/gateway/http/http.h"
#include "node/gateway/http/slicer.h"

namespace fastpath::node::gateway {

// Whether the request comes from boto3.
bool NeedsShortNumbers(const HttpRequest& request);

// An answer's body, as JsonWriter writes it, with those numbers as 1.23E+40.
std::string WithShortNumbers(std::string body);
// Passes the answer on with such a body. A large one is changed in slices.
void AnswerWithShortNumbers(Slicer* slicer, HttpResponse response,
                            absl::AnyInvocable<void(HttpResponse)> done);

// A time as a JSON number of seconds.
std::string SecondsText(uint64_t micros);

}  // namespace fastpath::node::gateway
