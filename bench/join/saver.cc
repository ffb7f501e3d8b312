#include "bench/join/saver.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/wait/http.h"

namespace fastpath::bench {
namespace {

constexpr char kConsistentGetJson[] =
    R"({"TableName": "$0", "Key": {"id": {"N": "$1"}}, "ConsistentRead": true})";
constexpr std::chrono::seconds kAnswerLimit{10};

}  // namespace

Saver::Saver(const Options& options, Items& items)
    : SdkCallers({options.gateway_port, options.gateway_keys}, 1),
      pair_(options.pair),
      items_(items),
      database_(options.url) {
  Listen(this);
}

bool Saver::SaveAndRead(uint64_t id) {
  const std::string revision(database_.Run(ChangeOfNote(items_.table()), id).text(0, 0));
  if (pair_.empty()) {
    database_.Run(absl::StrCat("SELECT * FROM ", items_.table(), " WHERE id = $1"), id);
    return true;
  }
  if (!items_.fresh() && !AwaitPosition()) return false;
  const std::string wanted = absl::StrCat(R"("revision":{"N":")", revision, "\"");
  ending_.reset();
  Begin(0, {.read = true, .key = id, .value = wanted});
  while (!ending_) Poll(Clock::now() + kAnswerLimit);
  return ending_ == Ending::kOk;
}

bool Saver::AwaitPosition() {
  const hybrid::Rows position = database_.Run("SELECT pg_current_wal_insert_lsn()");
  const absl::StatusOr<hybrid::HttpAnswer> answer =
      hybrid::HttpGet(pair_,
                      absl::StrCat("/wait?position=", std::string(position.text(0, 0)),
                                   "&mapping=", items_.table()),
                      Clock::now() + kAnswerLimit);
  if (answer.ok() && answer->status == 200) return true;
  items_.NoteFailed(answer.ok() ? answer->body : answer.status().ToString());
  return false;
}

// The operation's value is a text that the answer must contain.
void Saver::Begin(size_t lane, const Operation& operation) {
  Call(lane, "GetItem", absl::Substitute(kConsistentGetJson, items_.table(), operation.key),
       operation.value);
}

void Saver::Ended(size_t /*lane*/, Ending ending, std::string_view why) {
  ending_ = ending;
  if (ending == Ending::kOk || ending == Ending::kMissing) {
    items_.NoteChecked(/*stale=*/ending == Ending::kMissing);
  } else {
    items_.NoteFailed(why);
  }
}

}  // namespace fastpath::bench
