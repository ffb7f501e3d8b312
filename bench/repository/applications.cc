#include "bench/repository/applications.h"

#include <hiredis/hiredis.h>

#include <cstdio>
#include <cstdlib>

#include "absl/strings/str_cat.h"

namespace fastpath::bench {
namespace {

// Every call is one prepared statement in one round trip.
class PostgresApplication : public Application {
 public:
  explicit PostgresApplication(const std::string& url)
      : connection_(hybrid::Connection::Open({url})) {
    if (!connection_.ok()) Fail(connection_.status().ToString());
  }
  Edition Read(uint64_t id, hybrid::WriteToken) override { return EditionOf(Select(id)); }
  hybrid::Saved Autosave(uint64_t id, const std::string& draft) override {
    Run({"UPDATE plain_documents SET draft = $2 WHERE id = $1", {absl::StrCat(id), draft}});
    Changed(id);
    return {};
  }
  hybrid::Saved Publish(uint64_t id) override {
    const hybrid::Rows rows =
        Run({"UPDATE plain_documents SET state = 'published', body = draft, version = version + 1"
             " WHERE id = $1 RETURNING version",
             {absl::StrCat(id)}});
    Changed(id);
    return {.version = std::stoull(std::string(rows.text(0, 0)))};
  }

 protected:
  virtual void Changed(uint64_t id) {}
  // The row's columns, a line each.
  virtual std::string Select(uint64_t id) {
    const hybrid::Rows rows =
        Run({"SELECT version, draft, state, body FROM plain_documents WHERE id = $1",
             {absl::StrCat(id)}});
    std::string text;
    for (int i = 0; i < rows.columns(); ++i) text.append(rows.text(0, i)).push_back('\n');
    return text;
  }

 private:
  static Edition EditionOf(const std::string& text) {
    char* rest = nullptr;
    const uint64_t version = std::strtoull(text.c_str(), &rest, 10);
    return {version, std::strtoull(rest, nullptr, 10)};
  }
  hybrid::Rows Run(hybrid::Statement statement) {
    const auto rows = connection_->Run({std::move(statement)}, "run the load",
                                       hybrid::SteadyNow() + std::chrono::minutes(1));
    if (!rows.ok()) Fail(rows.status().ToString());
    return rows->front();
  }

  absl::StatusOr<hybrid::Connection> connection_;
};

// Cache-aside: a read fills the key for 60 s, and a write deletes it after the commit.
class RedisApplication : public PostgresApplication {
 public:
  RedisApplication(const std::string& url, int port)
      : PostgresApplication(url), redis_(redisConnect("127.0.0.1", port), redisFree) {
    if (redis_ == nullptr || redis_->err != 0) Fail("cannot connect to Redis");
  }

 private:
  void Changed(uint64_t id) override { Command("DEL %s", id); }
  std::string Select(uint64_t id) override {
    std::string text = Command("GET %s", id);
    if (!text.empty()) return text;
    text = PostgresApplication::Select(id);
    Command("SET %s %s EX 60", id, text);
    return text;
  }
  std::string Command(const char* format, uint64_t id, const std::string& value = "") {
    auto* const reply = static_cast<redisReply*>(
        redisCommand(redis_.get(), format, absl::StrCat(id).c_str(), value.c_str()));
    if (reply == nullptr) Fail(redis_->errstr);
    if (reply->type == REDIS_REPLY_ERROR) Fail(reply->str);
    std::string text = reply->type == REDIS_REPLY_STRING ? reply->str : "";
    freeReplyObject(reply);
    return text;
  }

  std::unique_ptr<redisContext, void (*)(redisContext*)> redis_;
};

class RepositoryApplication : public Application {
 public:
  explicit RepositoryApplication(std::vector<hybrid::Repository>& repositories)
      : repositories_(repositories) {}
  Edition Read(uint64_t id, hybrid::WriteToken after) override {
    const hybrid::EntityPtr entity =
        OrFail(Next().Get({kDocuments, id}, {std::move(after)})).entity;
    if (entity == nullptr) Fail("a document is missing");
    return {entity->version, std::stoull(entity->Text("draft"))};
  }
  hybrid::Saved Autosave(uint64_t id, const std::string& draft) override {
    return OrFail(
        Next().Save({kDocuments, id}, client::MakeItem({{"draft", draft}}), hybrid::kAnyVersion));
  }
  hybrid::Saved Publish(uint64_t id) override {
    return OrFail(Next().Publish({kDocuments, id}, client::MakeItem({{"state", "published"}}),
                                 hybrid::kAnyVersion,
                                 {.copy = {{"body", "draft"}}, .draft_tag = hybrid::kNewestDraft}));
  }

 private:
  hybrid::Repository& Next() { return repositories_[++turn_ % repositories_.size()]; }

  std::vector<hybrid::Repository>& repositories_;
  size_t turn_ = 0;
};

}  // namespace

std::unique_ptr<Application> OnPostgres(const std::string& url) {
  return std::make_unique<PostgresApplication>(url);
}

std::unique_ptr<Application> WithRedis(const std::string& url, int redis_port) {
  return std::make_unique<RedisApplication>(url, redis_port);
}

std::unique_ptr<Application> OnRepositories(std::vector<hybrid::Repository>& repositories) {
  return std::make_unique<RepositoryApplication>(repositories);
}

std::string DraftText(uint64_t number) {
  std::string text = absl::StrCat(number);
  text.resize(200, 'x');
  return text;
}

void Fail(const std::string& why) {
  std::fprintf(stderr, "fastpath-bench-hybrid: %s\n", why.c_str());
  std::_Exit(1);
}

}  // namespace fastpath::bench
