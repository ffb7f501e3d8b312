// The HTTP/1.1 of one connection as a pure machine: bytes in, requests out; answers in,
// bytes out in the requests' order. No socket, clock or thread: the server
// (node/io/gateway_server.h) moves the bytes and watches the timeouts.
//
//   Feed(bytes) -> Next() until it has none -> Answer(number, ...) -> Unsent() -> Sent(n)
//
// A request that cannot be read is answered with its HTTP status; then the connection is
// over. Ownership: the environment outlives the streams. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/internal/ports.h"
#include "node/gateway/http/bundle.h"
#include "node/gateway/http/compression.h"
#include "node/gateway/http/http.h"
#include "node/gateway/http/parser.h"

namespace fastpath::node::gateway {

// The checksum of a larger body is taken in steps.
inline constexpr size_t kUnslicedChecksumBytes = 128u << 10;

// State shared by all streams of a thread.
struct HttpEnvironment {
  HttpLimits limits;
  client::internal::Random* random = nullptr;  // Of request ids.
  std::string date;                            // As a Date header says it; empty: none is sent.
  Compression compression = {};
  bool cross_origin = true;       // Browsers may show answers to pages from elsewhere.
  bool encodes_in_steps = false;  // Large bodies wait for the owner's calls of EncodeStep.
};

class HttpStream {
 public:
  explicit HttpStream(HttpEnvironment* environment);

  void Feed(std::string_view bytes);

  struct Incoming {
    uint64_t number;
    const HttpRequest* request;  // Until the next call of Feed, Next or Refuse.
  };
  // The next whole request. Nothing: more bytes are needed, or too many requests
  // wait for their answers, or the connection is over.
  std::optional<Incoming> Next();
  // Once for each number, in any order.
  void Answer(uint64_t number, HttpResponse response);
  // The size of the large body that is next to be sent, and waits for EncodeStep. 0: none does.
  size_t encoding_bytes() const { return encoder_ ? slots_.front().response.body.size() : 0; }
  // Requires such a body. True: it is now unsent, and the next one may wait.
  bool EncodeStep();

  // The request that Next has just returned is a bundle of so many calls. It then gets either one
  // Answer, which refuses it, or an AnswerCall for each place.
  void BeginBundle(size_t calls);
  // `crc32`: of the response's body. False: the line is gathered, and there is nothing new to send.
  bool AnswerCall(uint64_t number, size_t place, uint32_t crc32, HttpResponse response);
  // The lines of the bundles under way no longer wait for their neighbours.
  void StopGathering();
  // Makes one chunk of the lines that do not wait. Call it before Unsent.
  void ReleaseLines() {
    if (!slots_.empty() && slots_.front().bundle != nullptr) SendAnswered();
  }

  // The connection takes no more requests: ends with this answer behind those that are
  // under way.
  void Refuse(int status, std::string_view why);
  // As Refuse, without an answer of its own: the last answer in progress closes the connection.
  void Drain();

  // Pieces to be sent, in order. Valid until anything else is called.
  void Unsent(std::vector<std::string_view>& pieces) const;
  void Sent(size_t bytes);

  bool wants_input() const {
    return !over_ && slots_.size() + further_calls_ < environment_->limits.pipelined;
  }
  bool answering() const { return !slots_.empty(); }
  // A request has begun and is not whole; `begun` counts them.
  bool partial() const { return !over_ && (!in_.empty() || (!handed_out_ && parser_.begun())); }
  uint64_t begun() const { return begun_; }
  // Nothing more is read or sent: to be closed.
  bool finished() const { return over_ && slots_.empty() && unsent_bytes_ == 0; }
  size_t unsent_bytes() const { return unsent_bytes_; }
  size_t answer_bytes() const;  // Of answers: unsent ones, and ones that wait for an earlier one.
  size_t held_bytes() const;    // And of requests.
  int refused() const { return refused_; }  // The status it ended with, or 0.

 private:
  struct BundleAnswer {
    size_t calls = 0;
    size_t answered_calls = 0;
    bool gathering = true;
    bool head_sent = false;
    BundleLines lines;
  };

  // A request on its way to its answer.
  struct Slot {
    bool answered = false;
    bool head = false;    // HEAD: no body.
    bool close = false;   // The last of the connection.
    bool http10 = false;  // It must be told of keep-alive, and knows no chunks.
    bool gzip = false;
    bool cross_origin = false;
    HttpResponse response;
    std::unique_ptr<BundleAnswer> bundle;  // If not null, `answered` and `response` are unused.
  };

  size_t Take(std::string_view bytes);
  Slot Open() const;
  Slot& SlotOf(uint64_t number);
  void AskToContinue();
  void SendAnswered();
  bool Compresses(const Slot& slot) const;
  // Sends the first slot. Its body is encoded, and has this checksum.
  void SendFirst(bool gzip, uint32_t crc32);
  // Sends the ready lines of the first slot, a bundle. True: they were its last, and it is removed.
  bool SendFirstLines();
  void EndHead(const Slot& slot, std::string& head) const;
  void Send(std::string bytes);
  void End() {
    over_ = true;
    in_.clear();
  }

  HttpEnvironment* const environment_;
  HttpParser parser_;
  HttpRequest request_;
  std::string in_;          // Not yet taken by the parser.
  bool handed_out_ = true;  // The parser's request: the next begins.
  bool over_ = false;
  bool continue_said_ = false;
  int refused_ = 0;
  uint64_t begun_ = 0;

  std::deque<Slot> slots_;
  uint64_t first_slot_ = 0;               // Number of the first.
  size_t further_calls_ = 0;              // The slots' bundled calls, less one for each bundle.
  std::unique_ptr<BodyEncoder> encoder_;  // For the first slot's body, or null.
  std::deque<std::string> out_;
  size_t out_sent_ = 0;  // Of out_'s first.
  size_t unsent_bytes_ = 0;
};

}  // namespace fastpath::node::gateway
