// A transaction in PostgreSQL that never guesses its outcome. If the answer to COMMIT is lost, it
// asks pg_xact_status on another connection. Without Commit it is rolled back.
//
// Threads: one.
#pragma once

#include "client/hybrid/repository/internal/stores.h"

namespace fastpath::hybrid::repository {

class Transaction {
 public:
  Transaction(Stores& stores, std::string trying, Instant until)
      : stores_(stores), trying_(std::move(trying)), until_(until) {}

  // One round trip; the first one also begins the transaction. Returns the rows of each statement.
  Expected<std::vector<Rows>> Run(std::vector<Statement> statements);
  // Returns the log's position after the commit. Requires that every Run has succeeded.
  Expected<Lsn> Commit();

 private:
  Expected<Lsn> Settle(const std::string& server_run, const Error& cause);

  Stores& stores_;
  const std::string trying_;
  const Instant until_;
  Pool::Loan connection_;
  std::string id_;
};

}  // namespace fastpath::hybrid::repository
