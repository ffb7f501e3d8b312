#include "client/hybrid/wait/http.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

using Clock = std::chrono::steady_clock;
constexpr size_t kAnswerLimitBytes = 64u << 10;
constexpr std::chrono::seconds kConnectLimit{1};  // Short, because the next address may answer.

absl::Status Unreachable(const std::string& address, std::string_view what) {
  return absl::UnavailableError(absl::StrCat(address, ": ", std::string(what)));
}

class Socket {
 public:
  explicit Socket(int fd) : fd_(fd) {}
  ~Socket() {
    if (fd_ >= 0) close(fd_);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  int fd() const { return fd_; }

  // False: `until` has come.
  bool WaitFor(short events, Clock::time_point until) const {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
    pollfd ready{fd_, events, 0};
    return poll(&ready, 1, static_cast<int>(std::max<int64_t>(left, 0))) > 0;
  }

 private:
  const int fd_;
};

// Empty: connected.
std::string Connect(const Socket& socket, const addrinfo& to, Clock::time_point until) {
  if (connect(socket.fd(), to.ai_addr, to.ai_addrlen) == 0) return "";
  if (errno != EINPROGRESS) return std::strerror(errno);
  if (!socket.WaitFor(POLLOUT, until)) return "no answer in time";
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(socket.fd(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? "" : std::strerror(error);
}

// A request is shorter than any socket's buffer. Empty: the answer is whole.
std::string Exchange(const Socket& socket, const std::string& request, Clock::time_point until,
                     std::string& answer) {
  if (send(socket.fd(), request.data(), request.size(), MSG_NOSIGNAL) !=
      static_cast<ssize_t>(request.size())) {
    return std::strerror(errno);
  }
  char piece[4096];
  while (answer.size() < kAnswerLimitBytes) {
    if (!socket.WaitFor(POLLIN, until)) return "no answer in time";
    const ssize_t size = recv(socket.fd(), piece, sizeof piece, 0);
    if (size == 0) return "";
    if (size < 0 && errno != EAGAIN && errno != EINTR) return std::strerror(errno);
    if (size > 0) answer.append(piece, static_cast<size_t>(size));
  }
  return "the answer is too long";
}

// answer := "HTTP/1.1 " status ' ' words headers "\r\n\r\n" body
absl::StatusOr<HttpAnswer> Parse(const std::string& address, std::string_view text) {
  constexpr std::string_view kBegin = "HTTP/1.1 ";
  const size_t end = text.find("\r\n\r\n");
  HttpAnswer answer;
  if (end == std::string_view::npos || !text.starts_with(kBegin) ||
      std::from_chars(text.data() + kBegin.size(), text.data() + end, answer.status).ec !=
          std::errc()) {
    return Unreachable(address, "the server there does not speak HTTP/1.1");
  }
  answer.body = text.substr(end + 4);
  return answer;
}

}  // namespace

absl::StatusOr<HttpAnswer> HttpGet(const std::string& address, const std::string& target,
                                   Clock::time_point until) {
  const size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (colon == std::string::npos ||
      getaddrinfo(host.c_str(), address.c_str() + colon + 1, &hints, &found) != 0) {
    return Unreachable(address, "there is no such host and port: write host:port");
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> addresses(found, freeaddrinfo);
  std::string problem;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    const Socket socket(::socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const auto soon = std::min<Clock::time_point>(until, Clock::now() + kConnectLimit);
    problem = socket.fd() < 0 ? std::strerror(errno) : Connect(socket, *each, soon);
    if (!problem.empty()) continue;
    std::string answer;
    problem = Exchange(socket,
                       absl::StrCat("GET ", target, " HTTP/1.1\r\nHost: ", address,
                                    "\r\nConnection: close\r\n\r\n"),
                       until, answer);
    return problem.empty() ? Parse(address, answer) : Unreachable(address, problem);
  }
  return Unreachable(address, problem);
}

}  // namespace fastpath::hybrid
