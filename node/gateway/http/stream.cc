#include "node/gateway/http/stream.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/gateway/http/own_answers.h"
#include "node/gateway/http/slicer.h"
#include "node/gateway/http/views.h"
#include "raft/check.h"

namespace fastpath::node::gateway {
namespace {

// Smaller bodies are copied behind their head; larger ones are sent where they lie.
constexpr size_t kGatherBytes = 16u << 10;
constexpr size_t kGatheredLinesBytes = 64u << 10;  // More are worth a system call of their own.
constexpr size_t kUsualHeadBytes = 320;
constexpr size_t kRequestIdLetters = 52;

// As DynamoDB's: 52 letters and digits.
std::array<char, kRequestIdLetters> NewRequestId(client::internal::Random& random) {
  constexpr char kLetters[] = "0123456789ABCDEFGHIJKLMNOPQRSTUV";
  constexpr size_t kLettersOfADraw = 12;  // Each letter takes 5 bits.
  std::array<char, kRequestIdLetters> id;
  for (size_t i = 0; i < id.size();) {
    const size_t end = std::min(i + kLettersOfADraw, id.size());
    for (uint64_t bits = random.Next(); i < end; bits >>= 5) id[i++] = kLetters[bits & 31];
  }
  return id;
}

// Whether an Accept-Encoding takes gzip: named, and not with a weight of 0.
bool AcceptsGzip(const std::string* accepted) {
  if (accepted == nullptr || *accepted == "identity") return false;
  for (absl::string_view coding : absl::StrSplit(*accepted, ',')) {
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(coding, absl::MaxSplits(';', 1));
    if (!absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(parts.first), "gzip")) continue;
    absl::string_view weight = absl::StripAsciiWhitespace(parts.second);
    double q = 1;
    return !(absl::ConsumePrefix(&weight, "q=") && absl::SimpleAtod(weight, &q) && q == 0);
  }
  return false;
}

}  // namespace

HttpStream::HttpStream(HttpEnvironment* environment)
    : environment_(environment), parser_(&environment->limits) {}

void HttpStream::Feed(std::string_view bytes) {
  if (over_) return;
  // Bytes of a body go to the parser without a copy in between.
  if (in_.empty() && !handed_out_) bytes.remove_prefix(Take(bytes));
  in_.append(bytes);
}

size_t HttpStream::Take(std::string_view bytes) {
  if (!parser_.begun() && !bytes.empty()) ++begun_;
  const size_t taken = parser_.Take(bytes);
  if (parser_.refused() != 0) {
    Refuse(parser_.refused(), parser_.why());
    return bytes.size();
  }
  return taken;
}

std::optional<HttpStream::Incoming> HttpStream::Next() {
  if (!wants_input()) return std::nullopt;
  if (std::exchange(handed_out_, false)) {
    parser_.Begin(&request_);
    continue_said_ = false;
  }
  in_.erase(0, Take(in_));
  if (in_.empty() && in_.capacity() > kGatherBytes) std::string().swap(in_);
  if (over_) return std::nullopt;
  if (!parser_.done()) {
    AskToContinue();
    return std::nullopt;
  }
  handed_out_ = true;
  slots_.push_back(Open());
  const uint64_t number = first_slot_ + slots_.size() - 1;
  if (slots_.back().close) End();
  return Incoming{number, &request_};
}

HttpStream::Slot HttpStream::Open() const {
  Slot slot;
  slot.head = request_.method == "HEAD";
  slot.close = !parser_.keep_alive();
  slot.http10 = parser_.http10();
  slot.gzip = AcceptsGzip(FindHeader(request_.headers, "accept-encoding"));
  slot.cross_origin =
      environment_->cross_origin && FindHeader(request_.headers, "origin") != nullptr;
  return slot;
}

// Only after everything before it was answered, since answers keep their order.
void HttpStream::AskToContinue() {
  if (continue_said_ || handed_out_ || over_ || !slots_.empty()) return;
  if (!parser_.head_done() || parser_.done() || !parser_.expects_continue()) return;
  continue_said_ = true;
  // A client that did not wait need not be told.
  if (request_.body.empty()) Send("HTTP/1.1 100 Continue\r\n\r\n");
}

HttpStream::Slot& HttpStream::SlotOf(uint64_t number) {
  FASTPATH_CHECK(number >= first_slot_ && number - first_slot_ < slots_.size(), "no such request");
  return slots_[number - first_slot_];
}

void HttpStream::Answer(uint64_t number, HttpResponse response) {
  Slot& slot = SlotOf(number);
  FASTPATH_CHECK(!slot.answered, "answered twice");
  if (slot.bundle != nullptr) {
    FASTPATH_CHECK(slot.bundle->answered_calls == 0, "a bundle is refused after a call has run");
    further_calls_ -= slot.bundle->calls - 1;
    slot.bundle.reset();
  }
  slot.answered = true;
  slot.response = std::move(response);
  SendAnswered();
}

void HttpStream::BeginBundle(size_t calls) {
  FASTPATH_CHECK(calls > 0 && !slots_.empty() && !slots_.back().answered, "no bundle");
  slots_.back().bundle = std::make_unique<BundleAnswer>(BundleAnswer{.calls = calls});
  further_calls_ += calls - 1;
  if (slots_.back().http10) Drain();  // Only the connection's end can end the answer.
}

bool HttpStream::AnswerCall(uint64_t number, size_t place, uint32_t crc32, HttpResponse response) {
  BundleAnswer* bundle = SlotOf(number).bundle.get();
  FASTPATH_CHECK(bundle != nullptr && bundle->answered_calls < bundle->calls, "no such call");
  const auto id = NewRequestId(*environment_->random);
  bundle->lines.Add(place, {id.data(), id.size()}, crc32, std::move(response));
  const bool last = ++bundle->answered_calls == bundle->calls;
  if (last || bundle->lines.bytes() > kGatheredLinesBytes) bundle->gathering = false;
  if (!last) return !bundle->gathering;
  SendAnswered();
  return true;
}

void HttpStream::StopGathering() {
  for (Slot& slot : slots_) {
    if (slot.bundle != nullptr) slot.bundle->gathering = false;
  }
}

void HttpStream::SendAnswered() {
  while (encoder_ == nullptr && !slots_.empty()) {
    if (slots_.front().bundle != nullptr && SendFirstLines()) continue;
    if (!slots_.front().answered) break;
    std::string& body = slots_.front().response.body;
    const bool gzip = Compresses(slots_.front());
    if (environment_->encodes_in_steps &&
        body.size() > (gzip ? kUnslicedBytes : kUnslicedChecksumBytes)) {
      encoder_ = std::make_unique<BodyEncoder>(gzip);
      return;
    }
    if (gzip) body = environment_->compression.Gzip(body);
    SendFirst(gzip, Crc32(body));
  }
  AskToContinue();
}

bool HttpStream::EncodeStep() {
  const bool gzip = Compresses(slots_.front());
  if (!encoder_->Step(slots_.front().response.body)) return false;
  SendFirst(gzip, std::exchange(encoder_, nullptr)->crc32());
  SendAnswered();
  return true;
}

bool HttpStream::Compresses(const Slot& slot) const {
  return slot.gzip && slot.response.body.size() >= environment_->limits.compressed_from_bytes;
}

void HttpStream::Refuse(int status, std::string_view why) {
  if (over_) return;
  refused_ = status;
  End();
  std::string().swap(request_.body);
  Slot slot;
  slot.close = true;
  slot.answered = true;
  slot.response = HttpError(status, why);
  slots_.push_back(std::move(slot));
  SendAnswered();
}

void HttpStream::Drain() {
  if (over_) return;
  End();
  if (!slots_.empty()) slots_.back().close = true;
}

void HttpStream::SendFirst(bool gzip, uint32_t crc32) {
  Slot& slot = slots_.front();
  HttpResponse& response = slot.response;
  std::string head;
  head.reserve(kUsualHeadBytes + (response.body.size() < kGatherBytes ? response.body.size() : 0));
  const auto id = NewRequestId(*environment_->random);
  absl::StrAppend(&head, "HTTP/1.1 ", response.status, " ", Absl(ReasonOf(response.status)),
                  "\r\nx-amzn-RequestId: ", absl::string_view(id.data(), id.size()),
                  "\r\nx-amz-crc32: ", crc32, "\r\nContent-Type: ", Absl(response.content_type),
                  "\r\nContent-Length: ", response.body.size(), "\r\n");
  if (gzip) head.append("Content-Encoding: gzip\r\n");
  EndHead(slot, head);
  if (slot.head) response.body.clear();
  if (response.body.size() < kGatherBytes) {
    head.append(response.body);
    Send(std::move(head));
  } else {
    Send(std::move(head));
    Send(std::move(response.body));
  }
  slots_.pop_front();
  ++first_slot_;
}

bool HttpStream::SendFirstLines() {
  const Slot& slot = slots_.front();
  BundleAnswer& bundle = *slot.bundle;
  if (bundle.gathering || bundle.lines.bytes() == 0) return false;
  const bool chunked = !slot.http10;
  const bool last = bundle.answered_calls == bundle.calls;
  std::string head;
  if (!std::exchange(bundle.head_sent, true)) {
    head.reserve(kUsualHeadBytes);
    // Without the last header, nginx would hold early lines back.
    head.append(
        "HTTP/1.1 200 OK\r\nContent-Type: application/x-fastpath-bundle\r\n"
        "X-Accel-Buffering: no\r\n");
    if (chunked) head.append("Transfer-Encoding: chunked\r\n");
    EndHead(slot, head);
  }
  if (chunked) absl::StrAppend(&head, absl::Hex(bundle.lines.bytes()), "\r\n");
  Send(std::move(head));
  std::vector<std::string> pieces = bundle.lines.Take();
  if (chunked) pieces.back().append(last ? "\r\n0\r\n\r\n" : "\r\n");
  for (std::string& piece : pieces) Send(std::move(piece));
  if (!last) return false;
  further_calls_ -= bundle.calls - 1;
  slots_.pop_front();
  ++first_slot_;
  return true;
}

void HttpStream::EndHead(const Slot& slot, std::string& head) const {
  if (!environment_->date.empty()) absl::StrAppend(&head, "Date: ", environment_->date, "\r\n");
  if (slot.cross_origin) AppendCrossOrigin(head);
  for (const auto& [name, value] : slot.response.headers) {
    absl::StrAppend(&head, name, ": ", value, "\r\n");
  }
  if (slot.close) {
    head.append("Connection: close\r\n");
  } else if (slot.http10) {
    head.append("Connection: keep-alive\r\n");
  }
  head.append("Fastpath-Bundles: 1\r\n\r\n");
}

void HttpStream::Send(std::string bytes) {
  unsent_bytes_ += bytes.size();
  if (!out_.empty() && out_.back().size() + bytes.size() <= kGatherBytes) {
    out_.back().append(bytes);
  } else if (!bytes.empty()) {
    out_.push_back(std::move(bytes));
  }
}

void HttpStream::Unsent(std::vector<std::string_view>& pieces) const {
  pieces.assign(out_.begin(), out_.end());
  if (!pieces.empty()) pieces.front().remove_prefix(out_sent_);
}

void HttpStream::Sent(size_t bytes) {
  unsent_bytes_ -= bytes;
  out_sent_ += bytes;
  while (!out_.empty() && out_sent_ >= out_.front().size()) {
    out_sent_ -= out_.front().size();
    out_.pop_front();
  }
}

size_t HttpStream::answer_bytes() const {
  size_t bytes = unsent_bytes_;
  for (const Slot& slot : slots_) {
    bytes += slot.bundle != nullptr ? slot.bundle->lines.bytes() : slot.response.body.size();
  }
  return bytes;
}

size_t HttpStream::held_bytes() const { return in_.size() + request_.body.size() + answer_bytes(); }

}  // namespace fastpath::node::gateway
