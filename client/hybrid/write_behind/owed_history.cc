#include "client/hybrid/write_behind/owed_history.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kJudgeWitnessesLimit{4000};

using BucketPair = std::pair<uint32_t, uint32_t>;

BucketPair EndsOfRange(const api::BucketRange& range) { return {range.first(), range.last()}; }

bool ShareABucket(BucketPair a, BucketPair b) { return a.first <= b.second && b.first <= a.second; }

}  // namespace

absl::Status OwedHistory::Note(client::Client& client, Postgres& postgres,
                               const std::vector<const client::OwedPage*>& pages) {
  std::vector<Buckets> broken;  // These groups do not continue the reign of their last page.
  for (const client::OwedPage* page : pages) {
    const api::Witness& now = page->witness;
    if (now.reign() == 0) continue;
    const api::Witness& before = last_[EndsOfRange(now.buckets())];
    if (now.reign() != before.reign() || now.stamp() < before.stamp()) {
      broken.push_back(EndsOfRange(now.buckets()));
    }
  }
  if (absl::Status judged = Judge(client, postgres, broken); !judged.ok()) return judged;
  std::map<Buckets, Entry> changed;
  for (const client::OwedPage* page : pages) {
    const api::Witness& now = page->witness;
    if (now.reign() == 0) continue;
    const Buckets buckets = EndsOfRange(now.buckets());
    last_[buckets] = now;
    if (!page->rows.empty()) changed[buckets] = {now.reign(), now.stamp(), saved_[buckets].lost};
  }
  return Save(postgres, changed);
}

LostStamps OwedHistory::LostBefore(const client::OwedPage& page) const {
  LostStamps newest;
  if (page.witness.reign() == 0) return newest;
  for (const auto& [buckets, entry] : saved_) {
    if (entry.lost.last > newest.last &&
        ShareABucket(buckets, EndsOfRange(page.witness.buckets()))) {
      newest = entry.lost;
    }
  }
  return newest;
}

absl::Status OwedHistory::Load(Postgres& postgres) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat("SELECT key[1], key[2], key[3], version FROM fastpath_pair.versions ",
                   "WHERE target = ", postgres.Quote(HistoryTarget(table_))),
      "read the witnesses of drafts");
  if (!rows.ok()) return rows.status();
  saved_.clear();
  for (int i = 0; i < rows->size(); ++i) {
    Entry& entry =
        saved_[{NumberOf<uint32_t>(rows->text(i, 0)), NumberOf<uint32_t>(rows->text(i, 1))}];
    const std::string_view field = rows->text(i, 2);
    const auto value = static_cast<uint64_t>(NumberOf<int64_t>(rows->text(i, 3)));
    if (field == "reign") entry.reign = value;
    if (field == "stamp") entry.stamp = value;
    if (field == "parted") entry.lost.parted = value;
    if (field == "lost") entry.lost.last = value;
  }
  return absl::OkStatus();
}

// A witness goes only to the groups that have just answered, so that no other one can delay them.
absl::Status OwedHistory::Judge(client::Client& client, Postgres& postgres,
                                const std::vector<Buckets>& groups) {
  if (groups.empty()) return absl::OkStatus();
  if (absl::Status loaded = Load(postgres); !loaded.ok()) return loaded;
  std::vector<api::Witness> witnesses;
  for (const auto& [buckets, entry] : saved_) {
    for (const Buckets& group : groups) {
      if (entry.reign == 0 || !ShareABucket(buckets, group)) continue;
      api::Witness& witness = witnesses.emplace_back();
      witness.mutable_buckets()->set_first(std::max(buckets.first, group.first));
      witness.mutable_buckets()->set_last(std::min(buckets.second, group.second));
      witness.set_reign(entry.reign);
      witness.set_stamp(entry.stamp);
    }
  }
  if (witnesses.empty()) return absl::OkStatus();
  const auto answer = client.CheckHistory(std::move(witnesses), kJudgeWitnessesLimit).Wait();
  if (!answer.ok()) return ToStatus(answer.failure(), "check the witnesses of drafts");
  std::map<Buckets, Entry> changed;
  for (const client::HistoryAnswer::Parting& parting : answer->partings) {
    for (const auto& [buckets, entry] : saved_) {
      if (!ShareABucket(buckets, EndsOfRange(parting.buckets))) continue;
      changed[buckets] = {.lost = {parting.stamp, std::max(entry.stamp, entry.lost.last)}};
    }
  }
  if (changed.empty()) return absl::OkStatus();
  spdlog::warn(
      "drafts_of_another_history table={} reason=\"Fastpath was recovered or restored, or runs "
      "on older or cloned disks. PostgreSQL may have drafts that the items lack\"",
      table_);
  return Save(postgres, changed);
}

// The commit of the drafts follows, and takes this one to the disk too.
absl::Status OwedHistory::Save(Postgres& postgres, const std::map<Buckets, Entry>& changed) {
  const std::string target = postgres.Quote(HistoryTarget(table_));
  std::string values;
  const auto add = [&](Buckets buckets, const char* field, uint64_t value) {
    absl::StrAppend(&values, values.empty() ? "(" : ",(", target, ",'{", buckets.first, ",",
                    buckets.second, ",", field, "}',", static_cast<int64_t>(value), ")");
  };
  for (const auto& [buckets, entry] : changed) {
    const Entry& old = saved_[buckets];
    if (entry.reign != 0 && entry.reign == old.reign && entry.stamp == old.stamp) continue;
    add(buckets, "reign", entry.reign);
    add(buckets, "stamp", entry.stamp);
    if (entry.reign != 0) continue;
    add(buckets, "parted", entry.lost.parted);
    add(buckets, "lost", entry.lost.last);
  }
  if (values.empty()) return absl::OkStatus();
  const absl::StatusOr<Rows> written = postgres.Query(
      absl::StrCat("SET LOCAL synchronous_commit = off; ",
                   "INSERT INTO fastpath_pair.versions AS had VALUES ", values,
                   " ON CONFLICT (target, key) DO UPDATE SET version = excluded.version ",
                   "WHERE had.version <> excluded.version"),
      "save the witnesses of drafts in fastpath_pair.versions");
  if (!written.ok()) return written.status();
  for (const auto& [buckets, entry] : changed) saved_[buckets] = entry;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
