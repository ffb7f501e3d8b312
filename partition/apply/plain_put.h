// A fast parser for the most common command: a put without a condition, return values or capacity.
// It builds no message and does not copy the item.
//
// Thread-safe: no state.
#pragma once

#include <optional>
#include <string_view>

#include "partition/rows/value_header.h"
#include "partition/sessions/session.h"
#include "storage/keys.h"

namespace fastpath::partition {

struct PlainPut {
  uint32_t version = 0;
  Stamp stamp = 0;
  storage::SpaceId space = 0;
  SessionParts session;
  std::string_view item;  // Points into the command's bytes.
};

// Nullopt for another command, an unknown version, or fields that are repeated or out of order. The
// caller then parses with protobuf, which may still find a plain put.
std::optional<PlainPut> ReadPlainPut(std::string_view command);

}  // namespace fastpath::partition
