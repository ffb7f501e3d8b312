// Keeps a reader of the pair from holding up the application. A long query or a snapshot holds
// locks: ALTER TABLE waits for them, and every later SELECT waits behind it. CREATE INDEX
// CONCURRENTLY waits for old snapshots.
//
// While a GiveWay lives, a watcher looks five times a second whether another session waits for the
// reader. If so, it ends the reader's process in PostgreSQL. The reader's next statement fails, and
// its owner connects again and goes on. All readers of one server share one watcher, with one
// thread and one connection. It ends with the last of them.
//
// Threads: any. Ownership: it keeps no reference to its arguments. Keep it for as long as the
// reader is used: the watcher may end the reader at any moment before the destructor returns.
#pragma once

#include <memory>

#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

class GiveWay {
 public:
  // Sends nothing on `reader`, so it may be made at any point of a transaction.
  GiveWay(const PostgresOptions& options, const Postgres& reader);
  ~GiveWay();
  GiveWay(const GiveWay&) = delete;
  GiveWay& operator=(const GiveWay&) = delete;

  // The watcher has ended the reader. It is true before the reader's statement fails.
  bool gave_way() const;

 private:
  struct Reader;
  class Watcher;

  const std::shared_ptr<Reader> reader_;
  const std::shared_ptr<Watcher> watcher_;
};

}  // namespace fastpath::hybrid
