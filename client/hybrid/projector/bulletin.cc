#include "client/hybrid/projector/bulletin.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/state/record_fields.h"
#include "partition/model/characters.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kBulletinTexts = 100;
constexpr size_t kBulletinTextBytes = 1500;
constexpr size_t kBulletinSqlErrorsBytes = 25'000;  // The tables that have an error share them.
constexpr std::chrono::seconds kBulletinDeadline{2};

client::Literal BoundedList(std::vector<std::string> texts) {
  texts.resize(std::min(texts.size(), kBulletinTexts));
  for (std::string& text : texts) text = model::FirstCharacters(text, kBulletinTextBytes);
  return TextList(texts);
}

std::string SqlErrorText(const std::string& error, size_t limit_bytes) {
  if (!model::IsUtf8(error)) return "see the log";
  if (error.size() <= limit_bytes) return error;
  return absl::StrCat(model::FirstCharacters(error, limit_bytes), "... (see the log)");
}

client::Value ValueOfSqlNews(const SqlNews& sql) {
  const auto failed = static_cast<size_t>(std::ranges::count_if(
      sql.tables, [](const auto& table) { return !table.second.error.empty(); }));
  const size_t share_bytes = std::min(
      kBulletinTextBytes, kBulletinSqlErrorsBytes / std::clamp<size_t>(failed, 1, kBulletinTexts));
  client::Item tables;
  for (const bool live : {false, true}) {
    for (const auto& [name, table] : sql.tables) {
      if ((table.state == "live") != live || tables.size() == kBulletinTexts) continue;
      tables.Set(name,
                 client::Value::Map(client::MakeItem(
                     {{"state", table.state}, {"error", SqlErrorText(table.error, share_bytes)}})));
    }
  }
  client::Item news = client::MakeItem(
      {{"lag_ms", sql.lag_ms}, {"error", SqlErrorText(sql.error, kBulletinTextBytes)}});
  news.Set("tables", client::Value::Map(std::move(tables)));
  return client::Value::Map(std::move(news));
}

client::Value ValueOfOwedNews(std::vector<OwedNews> owed) {
  std::ranges::sort(owed, std::greater<>(), [](const OwedNews& news) {
    return std::tuple(news.full, news.failing, news.aside, news.lag_ms);
  });
  owed.resize(std::min(owed.size(), kBulletinTexts));
  client::Item tables;
  for (const OwedNews& news : owed) {
    tables.Set(news.table, client::Value::Map(client::MakeItem({{"waiting", news.waiting},
                                                                {"aside", news.aside},
                                                                {"lag_ms", news.lag_ms},
                                                                {"full", news.full},
                                                                {"failing", news.failing}})));
  }
  return client::Value::Map(std::move(tables));
}

std::vector<std::string> LagTexts(const Counters& counters, int64_t now_us) {
  std::multimap<int64_t, std::string> oldest_first;
  for (const auto& [mapping, since_us] : counters.lags.Get())
    oldest_first.emplace(since_us, mapping);
  uint64_t others_ms = StreamLagMs(counters, now_us);
  std::vector<std::string> texts;
  for (const auto& [since_us, mapping] : oldest_first) {
    // The times are a moment old, unlike the pair's lag.
    const uint64_t lag_ms =
        std::min(static_cast<uint64_t>(std::max<int64_t>(now_us - since_us, 0) / 1000),
                 LagMs(counters, now_us));
    if (texts.size() + 1 == kBulletinTexts) others_ms = std::max(others_ms, lag_ms);
    if (lag_ms <= others_ms) break;
    texts.push_back(absl::StrCat(lag_ms, " ", mapping));
  }
  texts.push_back(absl::StrCat(others_ms, " "));
  return texts;
}

}  // namespace

uint64_t Bulletin::LagMsOf(const std::string& mapping) const {
  const auto found = lags_ms.find(lags_ms.contains(mapping) ? mapping : "");
  return found == lags_ms.end() ? lag_ms : found->second;
}

// JavaScript's SDK refuses numbers of more than 53 bits.
uint64_t MarkOfServer(const std::string& server_started) {
  return model::XxHash64(server_started, 0) >> 12 | 1;
}

absl::Status WriteBulletin(client::Client& client, const std::string& pair,
                           const std::string& daemon, Counters& counters, const SqlNews& sql,
                           std::vector<OwedNews> owed) {
  std::vector<std::string> errors;
  for (const auto& [mapping, error] : counters.notices.errors()) {
    errors.push_back(absl::StrCat(error.at_s, " ", mapping, " ", error.text));
  }
  const Health health = HealthOf(counters, NowUs());
  const uint64_t delays = std::max<uint64_t>(counters.delays.exchange(0), 1);
  client::Item item = client::MakeItem({{"key", pair + "/status"},
                                        {"at", NowS()},
                                        {"daemon", daemon},
                                        {"server", counters.server.load()},
                                        {"following", health.alive},
                                        {"health", health.words},
                                        {"partial", counters.mappings_partial > 0},
                                        {"lag_ms", LagMs(counters, NowUs())},
                                        {"lags", TextList(LagTexts(counters, NowUs()))},
                                        {"delay_us", counters.delays_us.exchange(0) / delays},
                                        {"warnings", BoundedList(counters.notices.warnings())},
                                        {"errors", BoundedList(std::move(errors))}});
  if (!sql.tables.empty()) item.Set("sql", ValueOfSqlNews(sql));
  if (!owed.empty()) item.Set("owed", ValueOfOwedNews(std::move(owed)));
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
  read.daemon = TextAt(item, "daemon");
  read.server = NumberAt(item, "server");
  if (const client::Value* owed = item.Find("owed"); owed && owed->is(model::Type::kMap)) {
    read.write_behind_fails = std::ranges::any_of(owed->map(), [](const auto& table) {
      return table.second.is(model::Type::kMap) && TruthAt(table.second.map(), "failing");
    });
  }
  for (const std::string& error : TextsAt(item, "errors")) {
    const std::vector<std::string> parts = absl::StrSplit(error, absl::MaxSplits(' ', 2));
    if (parts.size() == 3) read.errors[parts[1]] = {NumberOf<int64_t>(parts[0]), parts[2]};
  }
  for (const std::string& lag : TextsAt(item, "lags")) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(lag, ' ');
    read.lags_ms[parts.second] = NumberOf<uint64_t>(parts.first);
  }
  return read;
}

absl::Status WriteAwaiting(client::Client& client, const std::string& pair,
                           const std::string& health) {
  const std::string key = pair + "/awaits";
  const client::Item item = client::MakeItem({{"key", key}, {"at", NowS()}, {"health", health}});
  const auto done =
      health.empty()
          ? client
                .Delete(client::Key(kPairTable, key),
                        client::DeleteOptions().Deadline(kBulletinDeadline))
                .Wait()
          : client.Put(kPairTable, item, client::PutOptions().Deadline(kBulletinDeadline)).Wait();
  return done.ok() ? absl::OkStatus() : ToStatus(done.failure(), "save the daemon's status");
}

absl::StatusOr<Bulletin> ReadAwaiting(client::Client& client, const std::string& pair) {
  const auto got = client.Get(client::Key(kPairTable, pair + "/awaits")).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the daemon's status");
  if (!got->item) return Bulletin();
  return Bulletin{.at_s = static_cast<int64_t>(NumberAt(*got->item, "at")),
                  .health = TextAt(*got->item, "health")};
}

}  // namespace fastpath::hybrid
