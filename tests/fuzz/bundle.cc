// The body of a bundle. It is refused with a printable message, or its calls are exactly its lines
// and within the limits. If the calls are echoed in any order, a reader finds each answer once, and
// only true answers in any beginning of the bytes.
//
//   input := seed(2 bytes) body
#include "node/gateway/http/bundle.h"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/bundles.h"

namespace {

using namespace fastpath;
using namespace fastpath::node::gateway;

class NoRandom : public client::internal::Random {
 public:
  uint64_t Next() override { return 0; }
};

void CheckCalls(const std::string& body, const Bundle& calls) {
  FUZZ_CHECK(!calls.empty() && calls.size() <= kBundleLimitCalls);
  FUZZ_CHECK(body.size() <= kBundleLimitBytes);
  const std::vector<std::string> lines = absl::StrSplit(body, '\n');
  FUZZ_CHECK(lines.size() == calls.size() + 1 && lines.back().empty());
  for (size_t i = 0; i < calls.size(); ++i) {
    const SdkCall& call = calls[i];
    const std::vector<std::string> fields = absl::StrSplit(lines[i], absl::MaxSplits(' ', 4));
    FUZZ_CHECK(fields.size() == 5 && call.target == "DynamoDB_20120810." + fields[0]);
    FUZZ_CHECK(call.invocation == (fields[1] == "-" ? "" : fields[1]));
    FUZZ_CHECK(call.earlier_tries == std::min(std::stoi(fields[2]) - 1, kEarlierTriesLimit));
    FUZZ_CHECK(call.earlier_tries >= 0 && (call.trace.empty() || call.trace == fields[3]));
    FUZZ_CHECK(std::max(call.invocation.size(), call.trace.size()) <= kBundleIdLimitBytes);
    FUZZ_CHECK(call.body == fields[4]);
  }
}

void CheckAnswers(HttpStream& stream, const Bundle& calls, std::minstd_rand random) {
  std::vector<bundles::Line> lines;
  for (const SdkCall& call : calls) lines.push_back({lines.size(), 200, std::string(call.body)});
  std::shuffle(lines.begin(), lines.end(), random);
  stream.BeginBundle(calls.size());
  std::string sent;
  for (const bundles::Line& line : lines) {
    if (random() % 4 == 0) stream.StopGathering();
    if (random() % 2 == 0) sent += bundles::Flushed(stream);
    stream.AnswerCall(0, line.place, Crc32(line.result), {.body = line.result});
  }
  sent += bundles::Flushed(stream);
  FUZZ_CHECK(!stream.answering() && stream.wants_input() && stream.answer_bytes() == 0);
  FUZZ_CHECK(sent.ends_with("\n\r\n0\r\n\r\n") && bundles::LinesOf(sent) == lines);
  const auto before_cut = bundles::LinesOf(sent.substr(0, random() % sent.size()));
  FUZZ_CHECK(std::equal(before_cut.begin(), before_cut.end(), lines.begin()));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static NoRandom random;
  static HttpEnvironment environment{.random = &random};
  std::string_view in = fuzz::AsText(data, size);
  const size_t seed = fuzz::TakeShort(in);
  HttpStream stream(&environment);
  stream.Feed(bundles::RequestWith(in));
  const auto incoming = stream.Next();
  FUZZ_CHECK(incoming && IsBundle(*incoming->request));
  const auto parsed = ParseBundle(*incoming->request);
  if (const Error* error = std::get_if<Error>(&parsed)) {
    FUZZ_CHECK(error->type.ends_with("#InvalidBundleException") && !error->message.empty());
    FUZZ_CHECK(std::all_of(error->message.begin(), error->message.end(), absl::ascii_isprint));
    return 0;
  }
  CheckCalls(incoming->request->body, std::get<Bundle>(parsed));
  CheckAnswers(stream, std::get<Bundle>(parsed), std::minstd_rand(seed));
  return 0;
}
