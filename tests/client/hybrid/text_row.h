// Rows of PostgreSQL, written shortly.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/postgres/change.h"

namespace fastpath::hybrid {

inline Row TextRow(const std::vector<const char*>& texts) {  // Null: NULL. "?": unchanged.
  Row row;
  for (const char* text : texts) {
    row.push_back(text == nullptr            ? Datum()
                  : std::string("?") == text ? Datum::Unchanged()
                                             : Datum::Of(text));
  }
  return row;
}

}  // namespace fastpath::hybrid
