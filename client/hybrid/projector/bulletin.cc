#include "client/hybrid/projector/bulletin.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/state/record_fields.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kBulletinTexts = 100;
constexpr size_t kBulletinTextBytes = 1500;
constexpr std::chrono::seconds kBulletinDeadline{2};

client::Literal BoundedList(std::vector<std::string> texts) {
  texts.resize(std::min(texts.size(), kBulletinTexts));
  for (std::string& text : texts) {
    size_t end = std::min(text.size(), kBulletinTextBytes);
    while (end > 0 && (text[end] & 0xc0) == 0x80) --end;  // Not within a character.
    text.resize(end);
  }
  return TextList(texts);
}

}  // namespace

absl::Status WriteBulletin(client::Client& client, const std::string& pair, Counters& counters) {
  std::vector<std::string> errors;
  for (const auto& [mapping, error] : counters.notices.errors()) {
    errors.push_back(absl::StrCat(error.at_s, " ", mapping, " ", error.text));
  }
  const Health health = HealthOf(counters, NowUs());
  const uint64_t delays = std::max<uint64_t>(counters.delays.exchange(0), 1);
  const client::Item item =
      client::MakeItem({{"key", pair + "/status"},
                        {"at", NowS()},
                        {"following", health.alive},
                        {"health", health.words},
                        {"lag_ms", LagMs(counters, NowUs())},
                        {"delay_us", counters.delays_us.exchange(0) / delays},
                        {"warnings", BoundedList(counters.notices.warnings())},
                        {"errors", BoundedList(std::move(errors))}});
  const auto put =
      client.Put(kPairTable, item, client::PutOptions().Deadline(kBulletinDeadline)).Wait();
  return put.ok() ? absl::OkStatus() : ToStatus(put.failure(), "save the daemon's status");
}

absl::StatusOr<std::optional<Bulletin>> ReadBulletin(client::Client& client,
                                                     const std::string& pair) {
  const auto got = client.Get(client::Key(kPairTable, pair + "/status")).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the daemon's status");
  if (!got->item) return std::nullopt;
  const client::Item& item = *got->item;
  Bulletin read{static_cast<int64_t>(NumberAt(item, "at")), TruthAt(item, "following"),
                TextAt(item, "health"), NumberAt(item, "lag_ms"), TextsAt(item, "warnings")};
  for (const std::string& error : TextsAt(item, "errors")) {
    const std::vector<std::string> parts = absl::StrSplit(error, absl::MaxSplits(' ', 2));
    if (parts.size() == 3) read.errors[parts[1]] = {NumberOf<int64_t>(parts[0]), parts[2]};
  }
  return read;
}

}  // namespace fastpath::hybrid
