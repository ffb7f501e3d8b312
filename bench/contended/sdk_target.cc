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
#include "absl/strings/substitute.h"
#include "bench/contended/shop.h"
#include "bench/keys.h"
#include "bench/peers/epoll.h"
#include "bench/program.h"
#include "partition/auth/sigv4.h"

namespace fastpath::bench {
namespace {

// $0 is the hot item's name, and $1 that of the order or the other item.
constexpr char kTakeJson[] =
    R"({"TableName":"items","Key":{"k":{"S":"$0"}},"UpdateExpression":"SET n = n - :one",)"
    R"("ConditionExpression":"n >= :one","ExpressionAttributeValues":{":one":{"N":"1"}}})";
constexpr char kAddJson[] =
    R"({"TableName":"items","Key":{"k":{"S":"$0"}},"UpdateExpression":"SET n = n + :one",)"
    R"("ExpressionAttributeValues":{":one":{"N":"1"}}})";
constexpr char kOrderJson[] =
    R"({"TableName":"orders","Item":{"k":{"S":"$1"},"product":{"S":"$0"}}})";
constexpr char kGetBothJson[] =
    R"({"TransactItems":[{"Get":{"TableName":"items","Key":{"k":{"S":"$0"}}}},)"
    R"({"Get":{"TableName":"items","Key":{"k":{"S":"$1"}}}}]})";

// Writes whole HTTP requests, as boto3 does.
class Signer {
 public:
  explicit Signer(const FastpathWay& way) : host_(absl::StrCat("127.0.0.1:", way.gateway_port)) {
    if (!(std::ifstream(way.keys_file) >> access_key_ >> secret_)) {
      Die("there is no access key in " + way.keys_file);
    }
  }

  std::string Request(std::string_view call, const std::string& body, const std::string& id) {
    const std::string time = auth::BasicTime(std::time(nullptr));
    const std::string date = time.substr(0, 8);
    const auth::CredentialScope scope{date, "us-east-1", "dynamodb"};
    if (std::exchange(key_date_, date) != date) key_ = auth::SigningKey(hasher_, secret_, scope);
    const auth::Parameters headers = {{"content-type", "application/x-amz-json-1.0"},
                                      {"host", host_},
                                      {"x-amz-date", time},
                                      {"x-amz-target", "DynamoDB_20120810." + std::string(call)}};
    const std::string canonical = auth::CanonicalRequest(
        {"POST", "/", headers}, {}, {"content-type", "host", "x-amz-date", "x-amz-target"},
        Hex(hasher_.Sha256(body)));
    const std::string signature =
        Hex(hasher_.Hmac(key_, auth::StringToSign(time, scope, Hex(hasher_.Sha256(canonical)))));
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
  static std::string Hex(const auth::Digest& digest) {
    std::string text;
    auth::AppendHex(digest, text);
    return text;
  }

  const std::string host_;
  std::string access_key_, secret_, key_date_;
  auth::Hasher hasher_;
  auth::HmacKey key_;  // The signing key for key_date_.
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

// Follows "Errors and retries" in node/gateway/README.md.
Ending EndingOfAnswer(const std::string& answer) {
  const auto status = [&](const char* code) {
    return absl::StartsWith(answer, absl::StrCat("HTTP/1.1 ", code));
  };
  const auto names = [&](const char* error) { return absl::StrContains(answer, error); };
  if (status("200")) return Ending::kOk;
  if (status("500") || names("TransactionInProgress")) return Ending::kUnknown;
  if (names("TransactionConflict")) return Ending::kConflict;
  if (status("503") || names("Throttling")) return Ending::kRefused;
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
  void Send(const std::string& request) {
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
    if (const auto body = WholeBody(answer_)) End(EndingOfAnswer(answer_), *body);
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
    listener_->Ended(lane_, ending, ending == Ending::kOk ? "" : why);
  }

  Epoll& epoll_;
  Listener*& listener_;
  const size_t lane_;
  const uint16_t port_;
  int socket_ = -1;
  bool waits_ = false;
  std::string answer_;
};

class SdkTarget : public Target {
 public:
  SdkTarget(const FastpathWay& way, Deal deal, size_t lanes)
      : deal_(deal), hot_last_(way.hot_last), signer_(way) {
    for (size_t lane = 0; lane < lanes; ++lane) {
      connections_.emplace_back(epoll_, listener_, lane, way.gateway_port);
    }
  }

  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { epoll_.Poll(until); }

  void Begin(size_t lane, const Operation& operation) override {
    const std::string hot = KeyName(operation.key);
    const std::string second(operation.value);
    const auto call = [&](std::string_view name, const std::string& body) {
      connections_[lane].Send(signer_.Request(name, body, UuidOf(next_uuid_++)));
    };
    if (operation.read) {
      call("TransactGetItems", absl::Substitute(kGetBothJson, hot, second));
    } else if (deal_ == Deal::kPut) {
      call("PutItem", absl::Substitute(kOrderJson, hot, second));
    } else if (deal_ == Deal::kRestock) {
      call("UpdateItem", absl::Substitute(kAddJson, hot));
    } else {
      call("TransactWriteItems", Transaction(hot, second));
    }
  }

 private:
  std::string Transaction(const std::string& hot, const std::string& second) {
    std::string first = R"("Update":)" + absl::Substitute(kTakeJson, hot);
    std::string last = deal_ == Deal::kSale
                           ? R"("Put":)" + absl::Substitute(kOrderJson, hot, second)
                           : R"("Update":)" + absl::Substitute(kAddJson, second);
    if (hot_last_) first.swap(last);
    return absl::Substitute(R"({"TransactItems":[{$0},{$1}],"ClientRequestToken":"$2"})", first,
                            last, UuidOf(next_uuid_++));
  }

  const Deal deal_;
  const bool hot_last_;
  Signer signer_;
  // The nodes still remember the tokens of earlier runs.
  uint64_t next_uuid_ = uint64_t{std::random_device()()} << 32;
  Epoll epoll_;
  Listener* listener_ = nullptr;
  std::deque<HttpConnection> connections_;
};

}  // namespace

std::unique_ptr<Target> MakeSdkTarget(const FastpathWay& way, Deal deal, size_t lanes) {
  return std::make_unique<SdkTarget>(way, deal, lanes);
}

}  // namespace fastpath::bench
