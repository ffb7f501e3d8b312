#include "client/hybrid/daemon/config_watch.h"

#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// The settings that only a restart takes.
auto ConnectionsOf(const PairConfig& config) {
  const PairConfig::Postgres& postgres = config.postgres;
  const client::Options& fastpath = config.fastpath;
  return std::tie(postgres.url, postgres.password_file, postgres.slot, postgres.publication,
                  postgres.unlimited_wal, fastpath.endpoints, fastpath.key_file,
                  fastpath.tls.ca_file, fastpath.tls.cert_file, fastpath.tls.key_file,
                  fastpath.tls.crl_file, config.http.listen);
}

}  // namespace

ConfigWatch::ConfigWatch(std::string file, std::string text, PairConfig config, Notices& notices,
                         Objection objection)
    : file_(std::move(file)),
      first_(std::move(config)),
      notices_(notices),
      objection_(std::move(objection)),
      judged_(text),
      seen_(std::move(text)) {}

std::optional<std::string> ConfigWatch::Read() const {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file_, ignored)) return std::nullopt;  // Such as a pipe.
  std::ostringstream read;
  read << std::ifstream(file_, std::ios::binary).rdbuf();
  return read.str();
}

std::stop_token ConfigWatch::changed() {
  std::lock_guard lock(mutex_);
  return changed_.get_token();
}

bool ConfigWatch::InUse() {
  const std::optional<std::string> text = Read();
  std::lock_guard lock(mutex_);
  return !next_ && (!text || *text == judged_);
}

std::optional<PairConfig> ConfigWatch::Take() {
  std::lock_guard lock(mutex_);
  if (next_) changed_ = std::stop_source();
  return std::exchange(next_, std::nullopt);
}

bool ConfigWatch::IsNewAndSteady(const std::string& text) {
  std::lock_guard lock(mutex_);
  return std::exchange(seen_, text) == text && text != judged_;
}

absl::StatusOr<std::string> ConfigWatch::RefusalOf(const PairConfig& config) const {
  if (config.mappings.empty() && !(first_.OnlySql() && config.OnlySql()))
    return std::string("it has no [[mapping]]");
  // Its mappings may be meant for another server.
  if (ConnectionsOf(config) != ConnectionsOf(first_))
    return std::string("a change of [postgres], [fastpath] or [http] needs a restart");
  return objection_ ? objection_(config) : std::string();
}

void ConfigWatch::Poll() {
  const std::optional<std::string> text = Read();
  if (!text || !IsNewAndSteady(*text)) return;
  absl::StatusOr<PairConfig> config = ParsePairConfig(*text, file_);
  const absl::StatusOr<std::string> refusal =
      config.ok() ? RefusalOf(*config) : Words(config.status());
  std::lock_guard lock(mutex_);
  if (refusal.ok()) judged_ = *text;
  if (refusal.ok() && refusal->empty()) {
    notices_.Warn("file", {});
    next_ = *std::move(config);
    changed_.request_stop();
    return;
  }
  notices_.Warn("file", {absl::StrCat("the changed file ", file_, " is not in use: ",
                                      refusal.value_or(Words(refusal.status())))});
}

}  // namespace fastpath::hybrid
