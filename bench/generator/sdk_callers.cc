#include "bench/generator/sdk_callers.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <ctime>
#include <deque>
#include <fstream>
#include <optional>
#include <random>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "bench/peers/epoll.h"
#include "partition/auth/sigv4.h"

namespace fastpath::bench {
namespace {

// Writes whole HTTP requests, as boto3 does.
class Signer {
 public:
  Signer(uint16_t port, const std::string& keys_file) : host_(absl::StrCat("127.0.0.1:", port)) {
    if (!(std::ifstream(keys_file) >> access_key_ >> secret_)) {
      Die("there is no access key in " + keys_file);
    }
  }

  std::string Request(std::string_view call, const std::string& body, const std::string& id) {
    const std::string time = auth::BasicTime(std::time(nullptr));
    const std::string date = time.substr(0, 8);
    const auth::CredentialScope scope{date, "us-east-1", "dynamodb"};
    if (std::exchange(key_date_, date) != date) key_ = auth::SigningKey(secret_, scope);
    const auth::Parameters headers = {{"content-type", "application/x-amz-json-1.0"},
                                      {"host", host_},
                                      {"x-amz-date", time},
                                      {"x-amz-target", "DynamoDB_20120810." + std::string(call)}};
    const std::string canonical = auth::CanonicalRequest(
        {"POST", "/", headers}, {}, {"content-type", "host", "x-amz-date", "x-amz-target"},
        auth::Hex(auth::Sha256(body)));
    const std::string signature =
        auth::Hex(key_->Sign(auth::StringToSign(time, scope, auth::Hex(auth::Sha256(canonical)))));
    std::string request = "POST / HTTP/1.1\r\n";
    for (const auto& [name, value] : headers) absl::StrAppend(&request, name, ": ", value, "\r\n");
    absl::StrAppend(&request, "authorization: ", auth::kAlgorithm, " Credential=", access_key_, "/",
                    date, "/us-east-1/dynamodb/", auth::kScopeEnd,
                    ", SignedHeaders=content-type;host;x-amz-date;x-amz-target, Signature=",
                    signature, "\r\naccept-encoding: identity\r\n",
                    "user-agent: Boto3/1.26.27 Python/3.11.2 Linux/6.1.0 Botocore/1.29.27\r\n",
                    "amz-sdk-invocation-id: ", id, "\r\namz-sdk-request: attempt=1\r\n",
                    "content-length: ", body.size(), "\r\n\r\n", body);
    return request;
  }

 private:
  const std::string host_;
  std::string access_key_, secret_, key_date_;
  std::optional<auth::HmacKey> key_;  // The signing key for key_date_.
};

// The body of an HTTP answer, once all of it has arrived.
std::optional<std::string> WholeBody(const std::string& answer) {
  constexpr std::string_view kLength = "\r\ncontent-length:";
  const size_t head_bytes = answer.find("\r\n\r\n");
  if (head_bytes == std::string::npos) return std::nullopt;
  const std::string head = absl::AsciiStrToLower(answer.substr(0, head_bytes));
  const size_t length_at = head.find(kLength);
  if (length_at == std::string::npos) Die("an answer has no length: " + head);
  std::string body = answer.substr(head_bytes + 4);
  if (body.size() < std::stoul(head.substr(length_at + kLength.size()))) return std::nullopt;
  return body;
}

// Follows client/RETRIES.md "With an SDK".
Ending EndingOfAnswer(const std::string& answer) {
  const auto status = [&](const char* code) {
    return absl::StartsWith(answer, absl::StrCat("HTTP/1.1 ", code));
  };
  const auto names = [&](const char* error) { return absl::StrContains(answer, error); };
  if (status("200")) return Ending::kOk;
  if (status("500") || names("TransactionInProgress")) return Ending::kUnknown;
  if (names("TransactionConflict")) return Ending::kConflict;
  if (status("503") || names("Throttling") || names("NotFresh")) return Ending::kRefused;
  Die("a call was refused: " + answer);
}

// Connects when it is needed, also after the gateway has closed it.
class HttpConnection : public Epoll::Handler {
 public:
  HttpConnection(Epoll& epoll, Listener*& listener, size_t lane, uint16_t port)
      : epoll_(epoll), listener_(listener), lane_(lane), port_(port) {}
  ~HttpConnection() override { Close(); }
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  // The socket blocks, but always has room for one small request. Ready reports a failure.
  void Send(const std::string& request, std::string_view wanted) {
    wanted_ = wanted;
    if (socket_ < 0) Open();
    waits_ = true;
    if (send(socket_, request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request)) {
      shutdown(socket_, SHUT_RDWR);
    }
  }

  void Ready(uint32_t /*events*/) override {
    char buffer[4096];
    const ssize_t bytes = recv(socket_, buffer, sizeof buffer, 0);
    if (bytes <= 0) {
      Close();
      if (waits_) End(Ending::kUnknown, "the gateway closed the connection");
      return;
    }
    answer_.append(buffer, static_cast<size_t>(bytes));
    const auto body = WholeBody(answer_);
    if (!body) return;
    const Ending ending = EndingOfAnswer(answer_);
    if (ending != Ending::kOk) return End(ending, *body);
    End(absl::StrContains(*body, wanted_) ? Ending::kOk : Ending::kMissing, "");
  }

 private:
  void Open() {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port_);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
      Die(absl::StrCat("cannot connect to the gateway on port ", port_));
    }
    const int on = 1;
    setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    epoll_.Add(socket_, EPOLLIN, this);
  }

  void Close() {
    if (socket_ >= 0) close(std::exchange(socket_, -1));
  }

  void End(Ending ending, std::string_view why) {
    waits_ = false;
    answer_.clear();
    listener_->Ended(lane_, ending, why);
  }

  Epoll& epoll_;
  Listener*& listener_;
  const size_t lane_;
  const uint16_t port_;
  int socket_ = -1;
  bool waits_ = false;
  std::string wanted_;
  std::string answer_;
};

}  // namespace

struct SdkCallers::Impl {
  Impl(uint16_t port, const std::string& keys_file) : signer(port, keys_file) {}

  Signer signer;
  // The nodes still remember the ids and tokens of earlier runs.
  uint64_t next_uuid = uint64_t{std::random_device()()} << 32;
  Epoll epoll;
  Listener* listener = nullptr;
  std::deque<HttpConnection> connections;
};

SdkCallers::SdkCallers(uint16_t port, const std::string& keys_file, size_t lanes)
    : impl_(std::make_unique<Impl>(port, keys_file)) {
  for (size_t lane = 0; lane < lanes; ++lane) {
    impl_->connections.emplace_back(impl_->epoll, impl_->listener, lane, port);
  }
}

SdkCallers::~SdkCallers() = default;

void SdkCallers::Listen(Listener* listener) { impl_->listener = listener; }
void SdkCallers::Poll(Clock::time_point until) { impl_->epoll.Poll(until); }

void SdkCallers::Call(size_t lane, std::string_view operation, const std::string& body,
                      std::string_view wanted) {
  impl_->connections[lane].Send(impl_->signer.Request(operation, body, NewUuid()), wanted);
}

std::string SdkCallers::NewUuid() { return UuidOf(impl_->next_uuid++); }

}  // namespace fastpath::bench
