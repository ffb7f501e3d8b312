#include "node/io/tls_gate.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::node {
namespace {

constexpr char kTlsHandshakeByte = 22;  // No preface and no HTTP method begins with it.
constexpr int kRefusalsLogged = 30;     // In one period.
constexpr std::chrono::seconds kRefusalLogPeriod{10};

}  // namespace

// Its handlers keep it alive. They do nothing once it has left the gate.
class TlsGate::Caller : public std::enable_shared_from_this<Caller> {
 public:
  Caller(TlsGate* gate, uint64_t id, asio::ip::tcp::socket socket)
      : gate_(gate), id_(id), timeout_(socket.get_executor()), socket_(std::move(socket)) {}

  void Start() {
    asio::error_code ignored;
    const auto from = socket_.tcp().remote_endpoint(ignored);
    address_ = absl::StrCat(from.address().to_string(), ":", from.port());
    socket_.tcp().non_blocking(true, ignored);
    timeout_.expires_after(kHandshakeTime);
    timeout_.async_wait([self = shared_from_this()](const asio::error_code&) { self->Drop(); });
    Receive(asio::socket_base::message_peek, &Caller::Choose);
  }

  void Drop() {
    if (gate_ == nullptr) return;
    socket_.Close();
    Leave();
  }

 private:
  void Receive(asio::socket_base::message_flags flags, void (Caller::*then)()) {
    auto received = [self = shared_from_this(), then](const asio::error_code& error, size_t) {
      if (error || self->gate_ == nullptr) return self->Drop();
      ((*self).*then)();
    };
    socket_.tcp().async_receive(asio::buffer(received_), flags, std::move(received));
  }

  void Choose() {
    const PortTls& tls = gate_->tls_;
    if (received_[0] == kTlsHandshakeByte) {
      return socket_.Secure(tls.accepting, tls.demand,
                            [self = shared_from_this()](const asio::error_code& error) {
                              if (self->gate_ == nullptr) return;
                              if (error) return self->Refuse(self->socket_.Explain(error));
                              self->Pass();
                            });
    }
    if (!tls.required) {
      ++tls.counters->plain;
      return Pass();
    }
    asio::error_code ignored;
    socket_.WriteSome({asio::buffer(tls.plain_refusal)}, ignored);
    Refuse("the caller does not use TLS");
  }

  void Pass() {
    TlsGate* gate = gate_;
    Leave();
    gate->admitted_(std::move(socket_));
  }

  void Refuse(const std::string& why) {
    gate_->Refused(address_, why);
    socket_.EndWriting();
    Discard();
  }

  // Closing with unread input would reset the connection, and the caller might lose the refusal.
  void Discard() { Receive(0, &Caller::Discard); }

  void Leave() {
    timeout_.cancel();
    const auto self = shared_from_this();
    std::exchange(gate_, nullptr)->callers_.erase(id_);
  }

  TlsGate* gate_;  // Null once it has left.
  const uint64_t id_;
  asio::steady_timer timeout_;
  Socket socket_;
  std::string address_;
  std::array<char, 1024> received_;
};

TlsGate::TlsGate(PortTls tls, std::function<void(Socket)> admitted)
    : tls_(std::move(tls)), admitted_(std::move(admitted)) {}

void TlsGate::Admit(asio::ip::tcp::socket socket, size_t open, size_t limit) {
  if (open >= limit) return;
  if (tls_.accepting == nullptr) return admitted_(Socket(std::move(socket)));
  while (callers_.size() >= std::min(kHandshakes, limit - open)) callers_.begin()->second->Drop();
  const auto caller = std::make_shared<Caller>(this, ++last_caller_, std::move(socket));
  callers_.emplace(last_caller_, caller);
  caller->Start();
}

void TlsGate::Close() {
  while (!callers_.empty()) callers_.begin()->second->Drop();
}

void TlsGate::Refused(const std::string& address, const std::string& why) {
  ++tls_.counters->refused;
  if (const auto now = std::chrono::steady_clock::now(); now >= log_period_end_) {
    log_period_end_ = now + kRefusalLogPeriod;
    logged_ = 0;
  }
  if (++logged_ > kRefusalsLogged) return;
  spdlog::warn("tls_refused port={} address={} reason=\"{}\"", tls_.name, address, why);
}

}  // namespace fastpath::node
