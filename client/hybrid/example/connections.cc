#include "client/hybrid/example/connections.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace fastpath::example {
namespace {

constexpr size_t kConnectionLimit = 256;
constexpr int kBacklog = 512;  // The library's is 5.
constexpr int kSilenceLimit_ms = 5'000;
constexpr std::chrono::milliseconds kLookAgain{10};

// Runs a task on the accepting thread.
class AtOnce : public httplib::TaskQueue {
  // This is void in Debian 12's version of the library, and bool in Debian 13's.
  using Accepted = decltype(std::declval<httplib::TaskQueue&>().enqueue({}));

  Accepted enqueue(std::function<void()> task) override {
    task();
    return static_cast<Accepted>(true);
  }
  void shutdown() override {}
};

}  // namespace

class LimitedServer::Connection : public httplib::Stream {
 public:
  explicit Connection(socket_t socket) : socket_(socket) {}
  ~Connection() override { close(socket_); }

  bool waits() const { return waits_; }  // For its client. Any thread.

  bool is_readable() const override { return !unread_.empty() || Await(POLLIN); }
  bool is_writable() const override { return true; }  // `write` waits.
  void get_remote_ip_and_port(std::string&, int&) const override {}
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return socket_; }

  // The library reads headers byte by byte.
  ssize_t read(char* into, size_t size) override {
    while (unread_.empty()) {
      const ssize_t got = recv(socket_, buffer_.data(), buffer_.size(), MSG_DONTWAIT);
      if (got > 0) {
        unread_ = std::string_view(buffer_.data(), static_cast<size_t>(got));
      } else if (got == 0 || errno != EAGAIN || !Await(POLLIN)) {
        return got;
      }
    }
    const size_t taken = unread_.copy(into, size);
    unread_.remove_prefix(taken);
    return static_cast<ssize_t>(taken);
  }

  ssize_t write(const char* bytes, size_t size) override {
    for (size_t done = 0; done < size;) {
      const ssize_t sent = send(socket_, bytes + done, size - done, MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent >= 0) {
        done += static_cast<size_t>(sent);
      } else if (errno != EAGAIN || !Await(POLLOUT)) {
        return -1;
      }
    }
    return static_cast<ssize_t>(size);
  }

 private:
  bool Await(int16_t event) const {
    pollfd awaited{socket_, event, 0};
    waits_ = true;
    const bool ready = poll(&awaited, 1, kSilenceLimit_ms) != 0;
    waits_ = false;
    return ready;
  }

  const socket_t socket_;
  mutable std::atomic<bool> waits_{false};
  std::array<char, 4096> buffer_{};
  std::string_view unread_;  // Of `buffer_`.
};

LimitedServer::LimitedServer() : pool_(kConnectionLimit) {
  new_task_queue = [] { return new AtOnce; };
}

LimitedServer::~LimitedServer() { pool_.shutdown(); }

void LimitedServer::Run() {
  if (::listen(svr_sock_, kBacklog) == 0) listen_after_bind();
}

template <typename Stream>
void LimitedServer::ServeOneRequest(Stream& stream) {
  // The library would take the unread body of a refused request for the next request.
  const bool close_connection = true;
  bool ended = false;
  if constexpr (requires { this->process_request(stream, close_connection, ended, nullptr); }) {
    this->process_request(stream, close_connection, ended, nullptr);
  } else {
    // Debian 13's version also takes the addresses of both ends, which no route reads.
    this->process_request(stream, "", 0, "", 0, close_connection, ended, nullptr);
  }
}

bool LimitedServer::process_and_close_socket(socket_t socket) {
  std::unique_lock lock(mutex_);
  while (open_.size() >= kConnectionLimit) {
    const auto oldest = std::ranges::find_if(open_, &Connection::waits);
    if (oldest != open_.end()) shutdown(oldest->socket(), SHUT_RDWR);
    closed_.wait_for(lock, kLookAgain);
  }
  pool_.enqueue([this, connection = open_.emplace(open_.end(), socket)] {
    ServeOneRequest(*connection);
    shutdown(connection->socket(), SHUT_RDWR);
    const std::lock_guard erasing(mutex_);
    open_.erase(connection);
    closed_.notify_one();
  });
  return true;
}

}  // namespace fastpath::example
