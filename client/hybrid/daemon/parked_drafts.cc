#include "client/hybrid/daemon/parked_drafts.h"

#include <optional>
#include <string>
#include <vector>

#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/write_behind/commit_rows.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

constexpr char kParkedPrefix[] = "fastpath_held_";  // Never-change.

client::Path ParkedPathOf(const std::string& draft) {
  return client::Path{client::Path::Step(kParkedPrefix + draft)};
}

client::ScanOptions ScanForParked(const Mapping& mapping) {
  std::vector<client::Path> paths;
  for (const KeyRule& rule : mapping.key)
    paths.push_back(client::Path{client::Path::Step(rule.attribute)});
  for (const AttributeRule& rule : mapping.write_behind)
    paths.push_back(ParkedPathOf(rule.attribute));
  client::ScanOptions options;
  options.Projection(paths);
  return options;
}

// Its version is 0, so any save of the present row counts as newer.
EndedEntry ParkedIn(const Mapping& mapping, const client::Item& item) {
  EndedEntry entry;
  entry.keeping = Keeping::kHeld;
  for (const KeyRule& rule : mapping.key) {
    if (const client::Value* const value = item.Find(rule.attribute))
      entry.key.Set(rule.attribute, *value);
  }
  for (const AttributeRule& rule : mapping.write_behind) {
    if (const client::Value* const value = item.Find(kParkedPrefix + rule.attribute))
      entry.values.Set(rule.attribute, *value);
  }
  return entry;
}

// The item loses its drafts only after the list has them on disk.
absl::Status Unpark(client::Client& client, const PostgresOptions& options, const Mapping& mapping,
                    const EndedEntry& entry) {
  const std::optional<client::Key> key = KeyOfEnded(mapping, entry);
  if (!key) return absl::FailedPreconditionError("the table " + mapping.into + " has another key");
  absl::StatusOr<Postgres> postgres = ConnectForWriting(options);
  if (!postgres.ok()) return postgres.status();
  if (absl::Status kept = AddEnded(*postgres, mapping.into, {entry}); !kept.ok()) return kept;
  for (const auto& [name, value] : entry.values) {
    const client::Path parked = ParkedPathOf(name);
    const auto removed =
        client.Update(*key, client::Update().Remove(parked), client::Attr(parked) == value).Wait();
    if (!removed.ok() && removed.code() != api::CONDITION_FAILED)
      return ToStatus(removed.failure(), "remove an ended draft from its item");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ListParkedDrafts(client::Client& client, const PostgresOptions& postgres,
                              const Mapping& mapping, const std::stop_token& stop) {
  client::Pages pages(client, mapping.into, ScanForParked(mapping));
  while (!pages.done()) {
    if (stop.stop_requested()) return StoppedError();
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), "scan " + mapping.into);
    for (const client::Item& item : page->items) {
      const EndedEntry entry = ParkedIn(mapping, item);
      if (entry.values.empty()) continue;
      if (absl::Status status = Unpark(client, postgres, mapping, entry); !status.ok())
        return status;
    }
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
