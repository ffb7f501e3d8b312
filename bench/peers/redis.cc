#include <hiredis/async.h>
#include <hiredis/hiredis.h>
#include <sys/epoll.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "bench/peers/epoll.h"
#include "bench/peers/peers.h"

namespace fastpath::bench {
namespace {

class RedisTarget;

// One lane. A write may be two commands, sent together: SET, and WAIT for replicas. The answer to
// WAIT then ends the operation. The output of hiredis is written at the end of the loop's turn. The
// lane waits for epoll only if the socket is full.
class Connection : public Epoll::Handler {
 public:
  Connection(RedisTarget& target, size_t lane, redisAsyncContext* context);
  ~Connection() override { redisAsyncFree(context_); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void Begin(const Operation& operation);
  void Flush();
  void Ready(uint32_t events) override;

 private:
  static void WantWrite(void* self);
  static void WroteAll(void* self) { static_cast<Connection*>(self)->wants_write_ = false; }
  static void Stored(redisAsyncContext* context, void* reply, void* self);
  static void Answered(redisAsyncContext* context, void* reply, void* self);

  RedisTarget& target_;
  const size_t lane_;
  redisAsyncContext* const context_;
  bool wants_write_ = false, listed_ = false, awaits_room_ = false, read_ = false;
  std::string refusal_;  // The error of a SET whose WAIT is still in flight.
};

class RedisTarget : public Target {
 public:
  explicit RedisTarget(int replicas) : replicas_(replicas) {}
  static absl::StatusOr<std::unique_ptr<Target>> Make(uint16_t port, int replicas, size_t lanes) {
    auto target = std::make_unique<RedisTarget>(replicas);
    for (size_t lane = 0; lane < lanes; ++lane) {
      redisAsyncContext* context = redisAsyncConnect("127.0.0.1", port);
      if (context == nullptr || context->err != 0) return absl::UnavailableError("no Redis there");
      target->connections_.push_back(std::make_unique<Connection>(*target, lane, context));
    }
    return target;
  }

  void Listen(Listener* listener) override { listener_ = listener; }
  void Begin(size_t lane, const Operation& operation) override {
    connections_[lane]->Begin(operation);
  }
  void Poll(Clock::time_point until) override {
    FlushAll();
    epoll_.Poll(until);
    FlushAll();
  }

  void FlushSoon(Connection* connection) { to_flush_.push_back(connection); }
  Epoll& epoll() { return epoll_; }
  Listener& listener() { return *listener_; }
  int replicas() const { return replicas_; }

 private:
  void FlushAll() {
    flushing_.swap(to_flush_);
    for (Connection* connection : flushing_) connection->Flush();
    flushing_.clear();
  }

  const int replicas_;
  Epoll epoll_;
  Listener* listener_ = nullptr;
  std::vector<Connection*> to_flush_, flushing_;
  std::vector<std::unique_ptr<Connection>> connections_;
};

Connection::Connection(RedisTarget& target, size_t lane, redisAsyncContext* context)
    : target_(target), lane_(lane), context_(context) {
  context->ev.data = this;
  context->ev.addWrite = WantWrite;
  context->ev.delWrite = WroteAll;  // Reading is always wanted.
  target.epoll().Add(context->c.fd, EPOLLIN, this);
}

void Connection::Begin(const Operation& operation) {
  read_ = operation.read;
  const std::string key = KeyName(operation.key);
  const char* words[] = {operation.read ? "GET" : "SET", key.data(), operation.value.data()};
  const size_t lengths[] = {3, key.size(), operation.value.size()};
  const bool waits = !operation.read && target_.replicas() > 0;
  const auto answered = waits ? Stored : Answered;
  int status =
      redisAsyncCommandArgv(context_, answered, this, operation.read ? 2 : 3, words, lengths);
  if (waits && status == REDIS_OK) {
    status = redisAsyncCommand(context_, Answered, this, "WAIT %d 0", target_.replicas());
  }
  if (status != REDIS_OK) Die("Redis is lost");
}

void Connection::WantWrite(void* self) {
  auto* connection = static_cast<Connection*>(self);
  connection->wants_write_ = true;
  if (connection->listed_) return;
  connection->listed_ = true;
  connection->target_.FlushSoon(connection);
}

void Connection::Flush() {
  listed_ = false;
  if (!awaits_room_) redisAsyncHandleWrite(context_);
  listed_ = false;  // An unfinished write continues through epoll.
  if (wants_write_ == awaits_room_) return;
  awaits_room_ = wants_write_;
  target_.epoll().Change(context_->c.fd, EPOLLIN | (awaits_room_ ? EPOLLOUT : 0u), this);
}

void Connection::Ready(uint32_t events) {
  if (events & EPOLLOUT) {
    awaits_room_ = false;
    target_.epoll().Change(context_->c.fd, EPOLLIN, this);
    redisAsyncHandleWrite(context_);
  }
  if (events & (EPOLLIN | EPOLLERR | EPOLLHUP)) redisAsyncHandleRead(context_);
}

// The answer to SET counts only together with the answer to WAIT.
void Connection::Stored(redisAsyncContext* /*context*/, void* answer, void* self) {
  const auto* reply = static_cast<redisReply*>(answer);
  if (reply != nullptr && reply->type == REDIS_REPLY_ERROR) {
    static_cast<Connection*>(self)->refusal_.assign(reply->str, static_cast<size_t>(reply->len));
  }
}

void Connection::Answered(redisAsyncContext* context, void* answer, void* self) {
  const auto* reply = static_cast<redisReply*>(answer);
  auto* connection = static_cast<Connection*>(self);
  if (reply == nullptr) {
    if (context->err != 0) Die(absl::StrCat("Redis is lost: ", context->errstr));
    return;  // Freed at the end.
  }
  std::string why = std::exchange(connection->refusal_, {});
  if (reply->type == REDIS_REPLY_ERROR) why.assign(reply->str, static_cast<size_t>(reply->len));
  Ending ending = why.empty() ? Ending::kOk : Ending::kUnknown;
  if (connection->read_ && reply->type == REDIS_REPLY_NIL) ending = Ending::kMissing;
  connection->target_.listener().Ended(connection->lane_, ending, why);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Target>> MakeRedis(uint16_t port, int replicas, size_t lanes) {
  return RedisTarget::Make(port, replicas, lanes);
}

}  // namespace fastpath::bench
