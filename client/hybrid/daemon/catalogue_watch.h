// Lets a round notice that a mapping's tables may have been migrated, at a small part of the cost
// of a look (client/hybrid/DESIGN.md "Fresh reads"). A watch is a statement that reads the versions
// of the catalogue rows behind one proof. Its result changes with each of these rows, also for
// harmless changes. Like a look it locks no table of the application.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "client/hybrid/projector/proof.h"

namespace fastpath::hybrid {

struct CatalogueWatch {
  // Each bit stands for one kind of catalogue row. Watches with equal bits share a statement.
  unsigned kinds = 0;
  std::string arguments;
  bool operator==(const CatalogueWatch&) const = default;
};
using CatalogueWatchPtr = std::shared_ptr<const CatalogueWatch>;

// Pure.
CatalogueWatch WatchOf(const Proof& proof);

// Writes the SQL of watches for one connection.
//
// Threads: as the connection's.
class WatchStatements {
 public:
  // The connection must run this first.
  static const char* Settings();
  // Returns one row, whose texts are the versions. Discard this object if the SQL fails.
  std::string SqlOf(const CatalogueWatch& watch);

 private:
  std::set<unsigned> prepared_;
};

}  // namespace fastpath::hybrid
