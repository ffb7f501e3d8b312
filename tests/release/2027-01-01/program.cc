// A program written against the client of 2027-01-01. It uses the functions and fields that were
// added since 2026-12-30.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT PAIR_FILE. The address is that of a new cluster of one node with two
// data groups, which is in no region. The pair's daemon runs.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "partition/api.pb.h"

#define REQUIRE(...) RequireAt(__LINE__, static_cast<bool>(__VA_ARGS__), #__VA_ARGS__)
// Gives the answer of a call that must succeed. Waits first if the call returns an operation.
#define MUST(...) AnswerAt(__LINE__, __VA_ARGS__)

namespace {

using namespace fastpath::client;
using namespace std::chrono_literals;
namespace api = fastpath::api;
namespace hybrid = fastpath::hybrid;

constexpr Milliseconds kPatience = 60s;

void RequireAt(int line, bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "%s:%d: failed: %s\n", __FILE__, line, what.c_str());
  std::_Exit(1);
}

template <class T>
T AnswerAt(int line, Operation<T> operation) {
  const Result<T> result = std::move(operation).Wait();
  RequireAt(line, result.ok(), api::Code_Name(result.code()) + " " + result.message());
  return *result;
}

template <class T>
T AnswerAt(int line, absl::StatusOr<T> outcome) {
  RequireAt(line, outcome.ok(), outcome.status().ToString());
  return *std::move(outcome);
}

void UseGrace(Client& client) {
  api::Table table;
  table.set_name("sessions");
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  MUST(client.CreateTable(table));
  REQUIRE(MUST(client.SetTtlWithGrace("sessions", "expires", 1h)).ttl_grace_s() == 3600);
}

void UseMappingFile(const std::string& file) {
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  const hybrid::PairConfig config = MUST(hybrid::ParsePairConfig(text.str(), file));
  REQUIRE(config.mappings.at(0).leave_secrets == true && !config.mappings.at(0).shared_table);
  REQUIRE(!config.mappings.at(1).leave_secrets.has_value() && config.mappings.at(1).shared_table);
}

}  // namespace

int main(int argc, char** argv) {
  REQUIRE(argc == 3);
  Client client = MUST(Client::Connect({.endpoints = {argv[1]}, .deadline = kPatience}));
  UseGrace(client);
  UseMappingFile(argv[2]);
}
