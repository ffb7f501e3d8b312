#include "client/internal/io/connect.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/fork.h"

namespace fastpath::client::internal {
namespace {

constexpr std::chrono::milliseconds kNextAddressPause{200};
// A fresh read must have time to reach a leader at its new address.
constexpr std::chrono::milliseconds kNextLookUpPause{250};
// Below the shortest timeout of a link, whose error would not name the cause.
constexpr std::chrono::milliseconds kFirstLookUpWait{800};
constexpr std::chrono::microseconds kShortestLookUpPause{200};

// It has one entry for each port on which a node listens.
class OwnListeners {
 public:
  void Add(const HostPort& name, const asio::ip::tcp::endpoint& bound) {
    const std::lock_guard lock(mutex_);
    bound_[{name.host, name.port}] = bound;
  }

  std::optional<asio::ip::tcp::endpoint> Find(const HostPort& name) {
    const std::lock_guard lock(mutex_);
    const auto found = bound_.find({name.host, name.port});
    return found == bound_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, asio::ip::tcp::endpoint> bound_;
};

// Some containers have no ::1, but a listener on :: usually takes IPv4 too.
names::Addresses AddressesOfListener(const asio::ip::address& bound) {
  if (!bound.is_unspecified()) return {.ips = {bound.to_string()}};
  names::Addresses loopback{.ips = {"127.0.0.1"}};
  if (bound.is_v6()) loopback.ips.emplace_back("::1");
  return loopback;
}

// asio's own sockets would stay open in the programs that the process starts.
asio::error_code OpenClosedOnExec(asio::ip::tcp::socket& socket, const asio::ip::tcp& protocol) {
  const int descriptor = ::socket(protocol.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return {errno, asio::error::get_system_category()};
  asio::error_code error;
  socket.assign(protocol, descriptor, error);
  if (error) ::close(descriptor);
  return error;
}

}  // namespace

absl::StatusOr<asio::ip::tcp::endpoint> EndpointToListenOn(const std::string& address) {
  const std::optional<HostPort> parts = SplitHostPort(address);
  if (!parts) return absl::InvalidArgumentError(absl::StrCat(address, " is not host:port"));
  const names::LookUp look_up(parts->host, names::kPatienceForNodes);
  look_up.Wait(names::kLongestWait);
  const absl::StatusOr<names::Addresses> found = look_up.Result();
  asio::error_code error;
  if (found.ok()) {
    const asio::ip::address ip = asio::ip::make_address(found->ips.front(), error);
    if (!error) return asio::ip::tcp::endpoint(ip, static_cast<uint16_t>(std::stoi(parts->port)));
  }
  return absl::UnavailableError(
      absl::StrCat("cannot listen on ", address, ": ",
                   error ? error.message() : std::string(found.status().message())));
}

void NoteOwnListener(const std::string& advertised, const asio::ip::tcp::endpoint& bound) {
  const std::optional<HostPort> parts = CutHostPort(advertised);
  if (parts && !names::IsIpAddress(parts->host)) OnePerProcess<OwnListeners>().Add(*parts, bound);
}

void Connector::Start(const HostPort& target, size_t turn, Done done) {
  done_ = std::move(done);
  turn_ = turn;
  if (const auto own = OnePerProcess<OwnListeners>().Find(target)) {
    port_ = own->port();
    return TryAll(AddressesOfListener(own->address()));
  }
  uint32_t port = 0;
  if (!absl::SimpleAtoi(target.port, &port) || port > UINT16_MAX) {
    return TryAll(absl::InvalidArgumentError(absl::StrCat("\"", target.port, "\" is not a port")));
  }
  port_ = static_cast<uint16_t>(port);
  if (!names::IsIpAddress(target.host)) name_ = target.host;
  AwaitAddresses(names::LookUp(target.host, names::kPatienceForNodes), names::LookUp::Clock::now());
}

// It polls, because the look-up's thread may outlive the io_context, and so must not post to it.
void Connector::AwaitAddresses(const names::LookUp& look_up,
                               names::LookUp::Clock::time_point began) {
  const auto waited = names::LookUp::Clock::now() - began;
  if (look_up.Wait({}) || waited >= kFirstLookUpWait) return TryAll(look_up.Result());
  pause_.expires_after(kShortestLookUpPause + waited / 8);
  pause_.async_wait([self = shared_from_this(), look_up, began](const asio::error_code&) {
    if (self->done_) self->AwaitAddresses(look_up, began);
  });
}

void Connector::TryAll(const absl::StatusOr<names::Addresses>& found) {
  if (found.ok() && AddNew(*found)) return TryNext();
  if (!addresses_.empty()) return LookUpAgainLater();
  name_problem_ = std::string(found.status().message());
  asio::post(io_, [self = shared_from_this()] {
    asio::ip::tcp::socket none(self->io_);
    self->Ended(0, none, asio::error::host_not_found);
  });
}

bool Connector::AddNew(const names::Addresses& found) {
  name_problem_ = found.doubt;
  const size_t known = addresses_.size();
  for (size_t i = 0; i < found.ips.size(); ++i) {
    asio::error_code error;
    const auto ip = asio::ip::make_address(found.ips[(turn_ + i) % found.ips.size()], error);
    const asio::ip::tcp::endpoint address(ip, port_);
    if (!error && std::ranges::count(addresses_, address) == 0) addresses_.push_back(address);
  }
  if (addresses_.size() == known) return false;
  first_current_ = known;
  failures_ = 0;
  return true;
}

std::string Connector::Explain(const std::string& of_socket) const {
  return addresses_.empty() && !name_problem_.empty() ? name_problem_ : of_socket + name_problem_;
}

void Connector::Cancel() {
  done_ = nullptr;
  pause_.cancel();
  asio::error_code ignored;
  for (asio::ip::tcp::socket& socket : sockets_) socket.close(ignored);
}

void Connector::TryNext() {
  if (!done_ || sockets_.size() == addresses_.size()) return;
  const size_t index = sockets_.size();
  const asio::ip::tcp::endpoint& address = addresses_[index];
  asio::ip::tcp::socket& socket = sockets_.emplace_back(io_);
  const auto ended = [self = shared_from_this(), index, &socket](const asio::error_code& error) {
    self->Ended(index, socket, error);
  };
  if (const asio::error_code error = OpenClosedOnExec(socket, address.protocol())) {
    asio::post(io_, [ended, error] { ended(error); });
    return;
  }
  socket.async_connect(address, ended);
  if (sockets_.size() == addresses_.size()) return LookUpAgainLater();
  pause_.expires_after(kNextAddressPause);
  pause_.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
    if (!cancelled) self->TryNext();
  });
}

void Connector::LookUpAgainLater() {
  if (name_.empty()) return;
  pause_.expires_after(kNextLookUpPause);
  pause_.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
    if (cancelled || !self->done_) return;
    self->AwaitAddresses(names::LookUp(self->name_, names::kPatienceForNodes),
                         names::LookUp::Clock::now());
  });
}

void Connector::Ended(size_t index, asio::ip::tcp::socket& socket, const asio::error_code& error) {
  if (!done_ || (error && index < first_current_)) return;
  if (error && ++failures_ < addresses_.size() - first_current_) return TryNext();
  asio::ip::tcp::socket taken = std::move(socket);
  const Done done = std::move(done_);
  Cancel();
  done(error, std::move(taken));
}

}  // namespace fastpath::client::internal
