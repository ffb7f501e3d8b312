// Notices that the mapping file has changed. It takes a text once two readings in a row are equal,
// so that it does not take a file that an editor is still writing. A file that cannot be taken
// gives a warning, and the daemon goes on with the last good one.
//
// Threads: any. Ownership: the notices outlive it.
#pragma once

#include <chrono>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/notices.h"

namespace fastpath::hybrid {

class ConfigWatch {
 public:
  // Returns why a changed file cannot be taken, or "". After an error Poll asks again.
  using Objection = std::function<absl::StatusOr<std::string>(const PairConfig&)>;

  // `text`: the file as the daemon has read it at its start; `config` is made from it.
  ConfigWatch(std::string file, std::string text, PairConfig config, Notices& notices,
              Objection objection = nullptr);

  static constexpr std::chrono::milliseconds kPollEvery{500};

  // Reads the file. Only one thread may call it.
  void Poll();
  // The token is stopped once Poll has found a new configuration. Ask again after each Take.
  std::stop_token changed();
  // Only its mappings, [verify] and [sql] can differ from the first one's.
  std::optional<PairConfig> Take();
  // Reads the file. False: it has a text that was neither taken nor refused yet.
  bool InUse();

 private:
  std::optional<std::string> Read() const;
  bool IsNewAndSteady(const std::string& text);
  absl::StatusOr<std::string> RefusalOf(const PairConfig& config) const;

  const std::string file_;
  const PairConfig first_;
  Notices& notices_;
  const Objection objection_;
  std::mutex mutex_;
  std::optional<PairConfig> next_;
  std::stop_source changed_;  // It is stopped while `next_` is set.
  std::string judged_;        // The text that was last taken or refused.
  std::string seen_;          // The text of the last reading.
};

}  // namespace fastpath::hybrid
