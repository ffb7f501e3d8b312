#include "client/hybrid/wait/request.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

constexpr Lsn kPageBytes = 8192;      // PostgreSQL's wal_block_size, unless it was built otherwise.
constexpr Lsn kPageHeaderBytes = 40;  // Of a segment's first page; others have 24.

// "16%2FB374D848" is "16/B374D848".
bool Decode(std::string_view text, std::string& out) {
  for (; !text.empty(); text.remove_prefix(1)) {
    if (text[0] != '%') {
      out.push_back(text[0]);
      continue;
    }
    uint8_t byte = 0;
    const char* const begin = text.data() + 1;
    if (text.size() < 3 || std::from_chars(begin, begin + 2, byte, 16).ptr != begin + 2) {
      return false;
    }
    out.push_back(static_cast<char>(byte));
    text.remove_prefix(2);
  }
  return true;
}

absl::Status SetLimit(const std::string& value, WaitRequest& request) {
  int64_t limit_ms = -1;
  const char* const end = value.data() + value.size();
  const auto [stopped, error] = std::from_chars(value.data(), end, limit_ms);
  request.limit = std::chrono::milliseconds(limit_ms);
  if (error == std::errc() && stopped == end && limit_ms >= 0 && request.limit <= kWaitLimit) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat("timeout_ms: a number of milliseconds from 0 to ",
                                                 std::chrono::milliseconds(kWaitLimit).count(),
                                                 ", not \"", value, "\""));
}

absl::Status SetPosition(const std::string& value, WaitRequest& request) {
  const absl::StatusOr<Lsn> position = ParseLsn(value);
  if (!position.ok() || *position == 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("position: a location as pg_current_wal_insert_lsn() gives it, such as "
                     "16/B374D848, not \"",
                     value, "\""));
  }
  request.position = *position;
  return absl::OkStatus();
}

absl::Status Set(std::string_view name, const std::string& value, WaitRequest& request) {
  if (name == "position") return SetPosition(value, request);
  if (name == "timeout_ms") return SetLimit(value, request);
  if (name == "mapping") {
    request.mapping = value;
    return absl::OkStatus();
  }
  if (name == "catalogue") {
    request.catalogue = value == "1";
    if (request.catalogue || value == "0") return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("catalogue: 1 or 0, not \"", value, "\""));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("there is no parameter \"", std::string(name),
                   "\": there are position, timeout_ms, mapping and catalogue"));
}

}  // namespace

absl::StatusOr<WaitRequest> ParseWaitRequest(std::string_view target) {
  WaitRequest request;
  const size_t question = target.find('?');
  target.remove_prefix(question == std::string_view::npos ? target.size() : question + 1);
  while (!target.empty()) {
    const std::string_view parameter = target.substr(0, target.find('&'));
    target.remove_prefix(std::min(parameter.size() + 1, target.size()));
    const size_t equals = std::min(parameter.find('='), parameter.size());
    std::string value;
    if (!Decode(parameter.substr(std::min(equals + 1, parameter.size())), value)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", std::string(parameter), "\": % must be followed by two hexadecimal digits"));
    }
    absl::Status status = Set(parameter.substr(0, equals), value, request);
    if (!status.ok()) return status;
  }
  if (request.position == 0) {
    return absl::InvalidArgumentError(
        "there is no position: ask for /wait?position=16/B374D848, with what "
        "SELECT pg_current_wal_insert_lsn() gave after the commit");
  }
  return request;
}

HttpAnswer WaitAnswer(int status, std::optional<Lsn> served, std::string_view error) {
  model::JsonWriter json;
  json.BeginObject();
  if (served) json.Name("served").String(LsnText(*served));
  if (!error.empty()) json.Name("error").String(error);
  json.EndObject();
  return {status, json.Take() + "\n", "application/json"};
}

bool Covers(Lsn served, Lsn position) {
  return position <= served || (served % kPageBytes == 0 && position - served <= kPageHeaderBytes);
}

}  // namespace fastpath::hybrid
