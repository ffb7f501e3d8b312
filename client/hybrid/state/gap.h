// The time in which the stream may have missed new rows of a mapping (client/hybrid/DESIGN.md
// "Blind repairs"). A value type.
#pragma once

#include <cstdint>
#include <string>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

struct StreamGap {
  uint32_t first = 0;  // No earlier transaction has made such a row. 0: any may have.
  Lsn end = 0;  // The seeder learns of every new row from this position on. 0: there is none yet.
  std::string snapshot = {};  // At `end`, as pg_current_snapshot() gives it.
  bool loaded = false;        // `first` ends the loading of a new table. Earlier rows need a proof.
};

}  // namespace fastpath::hybrid
