// One small application, written three times: on PostgreSQL alone, with Redis as a cache beside it,
// and on the repository. It reads, autosaves and publishes documents. Any error ends the program.
//
// Threads: each has its own Application.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/hybrid/repository/repository.h"

namespace fastpath::bench {

inline constexpr char kDocuments[] = "documents";

// How new a document is. Both numbers only grow.
struct Edition {
  uint64_t version = 0;
  uint64_t draft = 0;  // The number at the start of the draft.
};

class Application {
 public:
  virtual ~Application() = default;
  virtual Edition Read(uint64_t id, hybrid::WriteToken after) = 0;
  virtual hybrid::Saved Autosave(uint64_t id, const std::string& draft) = 0;
  virtual hybrid::Saved Publish(uint64_t id) = 0;
};

std::unique_ptr<Application> OnPostgres(const std::string& url);
std::unique_ptr<Application> WithRedis(const std::string& url, int redis_port);
// Uses the repositories in turn, as a load balancer would.
std::unique_ptr<Application> OnRepositories(std::vector<hybrid::Repository>& repositories);

std::string DraftText(uint64_t number);  // 200 bytes.

[[noreturn]] void Fail(const std::string& why);

template <class T>
T OrFail(hybrid::Expected<T> outcome) {
  if (!outcome.ok()) Fail(outcome.error().message);
  return std::move(*outcome);
}

}  // namespace fastpath::bench
