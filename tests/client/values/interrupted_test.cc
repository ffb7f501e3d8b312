// EnsureTable while other programs create, delete or restore the table. A script plays the server.
#include <fastpath/client.h>
#include <gtest/gtest.h>

#include <atomic>
#include <vector>

#include "tests/client/fake_server.h"

namespace fastpath::client {
namespace {

class InterruptedEnsure : public ::testing::Test {
 protected:
  // The server answers the looks with these tables, and then with TABLE_NOT_FOUND.
  Result<api::Table> Ensure(const std::vector<std::optional<api::Table>>& seen,
                            api::Code creation) {
    looks = 0;
    server.Intercept([this, seen, creation](const api::Request& request, api::Reply& reply) {
      if (request.has_create_table()) return reply.set_code(creation), creation != api::OK;
      if (!request.has_describe_table()) return false;
      const size_t look = looks++;
      if (look >= seen.size() || !seen[look]) return reply.set_code(api::TABLE_NOT_FOUND), true;
      *reply.mutable_table() = *seen[look];
      return true;
    });
    return Client::Connect(
               {.endpoints = {server.address()}, .try_timeout = std::chrono::minutes(1)})
        ->EnsureTable(wanted)
        .Wait();
  }

  api::Table In(api::TableState state) const {
    api::Table table = wanted;
    table.set_state(state);
    return table;
  }

  api::Table wanted = NewTable("books", "id", api::S);
  std::atomic<size_t> looks = 0;
  FakeServer server;
};

TEST_F(InterruptedEnsure, WaitsForAnotherCreator) {
  for (const api::Code code : {api::TABLE_BUSY, api::TABLE_EXISTS}) {
    EXPECT_EQ(Ensure({{}, In(api::CREATING), In(api::ACTIVE)}, code).value().state(), api::ACTIVE);
  }
}

TEST_F(InterruptedEnsure, CreatesAfterADeletion) {
  EXPECT_EQ(Ensure({In(api::DELETING)}, api::OK).value().state(), api::ACTIVE);
}

TEST_F(InterruptedEnsure, WaitsForARestoreAndForCounters) {
  const api::Table without_counter = In(api::ACTIVE);
  wanted.add_counters("sold");
  api::Table restoring = In(api::ACTIVE);
  restoring.set_restoring("backup");
  EXPECT_TRUE(Ensure({restoring, without_counter, In(api::ACTIVE)}, api::INVALID).ok());
  EXPECT_EQ(looks, 3u);
}

TEST_F(InterruptedEnsure, OnlyAMissingTableNeedsTheRightToCreate) {
  EXPECT_TRUE(Ensure({In(api::UPDATING)}, api::ACCESS_DENIED).ok());
  EXPECT_EQ(Ensure({}, api::ACCESS_DENIED).code(), api::ACCESS_DENIED);
}

}  // namespace
}  // namespace fastpath::client
