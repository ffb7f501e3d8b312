#include "client/hybrid/commands/erased_keys.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/modes/draft_trigger.h"
#include "client/hybrid/modes/leave.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/births.h"
#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/rows/key.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/verify.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/row_statements.h"
#include "client/json.h"
#include "partition/model/hex.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kAwaitsDeletion{5};

// The reverse of KeyValueText.
absl::StatusOr<client::Value> ErasedKeyValue(const api::KeyAttribute& attribute,
                                             const std::string& text) {
  const auto wrong = [&](const char* wanted) {
    return absl::InvalidArgumentError(absl::StrCat("the key's ", attribute.name(), " is ", wanted));
  };
  if (attribute.type() == api::S) {
    if (text.empty()) return wrong("never empty");
    return client::Value::String(text);
  }
  if (attribute.type() == api::N) {
    const absl::StatusOr<model::Number> number = model::Number::Parse(text);
    if (!number.ok()) return wrong("a number");
    return client::Value::Num(*number);
  }
  const bool hex = text.starts_with("\\x") && text.size() > 2 && text.size() % 2 == 0 &&
                   std::all_of(text.begin() + 2, text.end(), absl::ascii_isxdigit);
  if (!hex) return wrong("binary, so write it as \\x00ff");
  return client::Value::Binary(model::BytesOfHex(text.substr(2)));
}

absl::StatusOr<std::vector<std::string>> TextsOfKey(const api::Table& table,
                                                    const std::string& text) {
  if (table.sort_key().name().empty()) return std::vector{text};
  const client::Result<client::Item> parsed = client::FromJson("{\"key\":" + text + "}");
  const client::Value* const list = parsed.ok() ? parsed->Find("key") : nullptr;
  const auto is_scalar = [](const client::Value& value) {
    return value.is(model::Type::kString) || value.is(model::Type::kNumber);
  };
  if (list == nullptr || !list->is(model::Type::kList) || list->list().size() != 2 ||
      !std::ranges::all_of(list->list(), is_scalar)) {
    return absl::InvalidArgumentError(absl::StrCat("the key is a JSON list of its ",
                                                   table.partition_key().name(), " and its ",
                                                   table.sort_key().name()));
  }
  return std::vector{KeyValueText(list->list()[0]), KeyValueText(list->list()[1])};
}

// A key as texts, because its type may have changed since a draft was kept.
std::pair<std::string, std::string> KeyAsTexts(const client::Key& key) {
  return {KeyValueText(key.partition), key.sort ? KeyValueText(*key.sort) : ""};
}

absl::StatusOr<uint64_t> DeleteEndedInTable(Postgres& postgres, const Mapping& mapping,
                                            const std::vector<ErasedKey>& keys) {
  std::set<std::pair<std::string, std::string>> chosen;
  for (const ErasedKey& each : keys) {
    if (each.key.table == mapping.into) chosen.insert(KeyAsTexts(each.key));
  }
  for (uint64_t deleted = 0, after = 0;;) {
    const auto page = ReadEnded(postgres, mapping.into, {}, after);
    if (!page.ok()) return page.status();
    if (page->empty()) return deleted;
    after = page->back().id;
    for (const EndedEntry& draft : *page) {
      const std::optional<client::Key> key = KeyOfEnded(mapping, draft);
      if (!key || !chosen.contains(KeyAsTexts(*key))) continue;
      if (absl::Status status = DeleteEnded(postgres, draft.id); !status.ok()) return status;
      ++deleted;
    }
  }
}

// repository/internal/snapshots.h has their format.
absl::StatusOr<uint64_t> DeleteSnapshotsOfKey(client::Client& client, const client::Key& key) {
  const std::string table = SnapshotTableOf(key.table);
  const client::Value entity = client::Value::Binary(KeyBytes(key));
  uint64_t deleted = 0;
  client::QueryOptions query;
  do {
    const auto page = client.Query(table, entity, query).Wait();
    if (page.code() == api::TABLE_NOT_FOUND) break;
    if (!page.ok()) return ToStatus(page.failure(), "read " + table);
    for (const client::Item& item : page->items) {
      const client::Value* const number = item.Find("number");
      if (number == nullptr) return absl::FailedPreconditionError(table + " has no snapshots");
      const auto gone = client.Delete(client::Key(table, entity, *number)).Wait();
      if (!gone.ok()) return ToStatus(gone.failure(), "delete from " + table);
      ++deleted;
    }
    query.StartAfter(page->last_key);
  } while (query.start_after);
  return deleted;
}

// `fastpath item get --key` takes a text in this form.
bool IsWrittenAsJson(const client::Key& key) {
  if (key.sort || !key.partition.is(model::Type::kString)) return false;
  const std::string& text = key.partition.text();
  return text.find_first_of("\"[{") == 0 && client::FromJson("{\"key\":" + text + "}").ok();
}

}  // namespace

absl::StatusOr<ErasedKey> ParseErasedKey(client::Client& client,
                                         const std::vector<Mapping>& mappings,
                                         const std::string& text) {
  const size_t equals = text.find('=');
  const auto mapping = std::ranges::find(mappings, text.substr(0, equals), &Mapping::name);
  if (equals == std::string::npos || mapping == mappings.end())
    return absl::InvalidArgumentError("write MAPPING=KEY, with a mapping of the file");
  const client::Result<api::Table> table = client.DescribeTable(mapping->into).Wait();
  if (!table.ok())
    return absl::UnavailableError(ToStatus(table.failure(), "describe it").message());
  const absl::StatusOr<std::vector<std::string>> texts =
      TextsOfKey(*table, text.substr(equals + 1));
  if (!texts.ok()) return texts.status();
  const absl::StatusOr<client::Value> first =
      ErasedKeyValue(table->partition_key(), texts->front());
  if (!first.ok()) return first.status();
  ErasedKey erased{text, &*mapping, client::Key(mapping->into, *first)};
  if (texts->size() == 1) return erased;
  const absl::StatusOr<client::Value> last = ErasedKeyValue(table->sort_key(), texts->back());
  if (!last.ok()) return last.status();
  erased.key.sort = *last;
  return erased;
}

absl::Status CheckKeyOfRow(Postgres& postgres, client::Client& client, const ErasedKey& key) {
  const Mapping& mapping = *key.mapping;
  const auto slip = [&](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat(key.text, why, ". Nothing was erased. If you mean this key, add --force"));
  };
  if (IsWrittenAsJson(key.key)) return slip(" looks like JSON, but a single key is a plain text");
  const absl::StatusOr<MappingSource> source = ReadSource(postgres, mapping);
  const absl::StatusOr<BindingPtr> binding =
      source.ok() ? BindTable(postgres, client, mapping, source->rows) : source.status();
  if (!binding.ok())
    return absl::IsUnavailable(binding.status()) ? binding.status() : absl::OkStatus();
  client::Item item;
  item.Set(mapping.key.front().attribute, key.key.partition);
  if (key.key.sort) item.Set(mapping.key.back().attribute, *key.key.sort);
  if (KeyReader(*binding).ReadOfRow(item)) return absl::OkStatus();
  return slip(
      " is the key of no row's item. Write it as the item had it: with the fixed texts of the "
      "mapping's `key`, and a UUID in small letters");
}

absl::Status CheckNoRowLeft(Postgres& postgres, client::Client& client, const ErasedKey& key) {
  const client::Result<api::Table> target = client.DescribeTable(key.key.table).Wait();
  if (!target.ok()) return ToStatus(target.failure(), "describe " + key.key.table);
  if (target->write_behind().unfed()) {
    return absl::FailedPreconditionError(
        absl::StrCat("PostgreSQL may still have the row of ", key.text,
                     ", so nothing was erased. First run `fastpath-pair mode ", key.mapping->name,
                     " fastpath-only`"));
  }
  if (!target->left_pair()) return absl::OkStatus();
  Mapping left = *key.mapping;
  left.table = LeftTableOf(left);
  const std::string name = GuardedTableOf(left);
  absl::StatusOr<Rows> rows =
      postgres.Query(absl::StrCat("SELECT pg_catalog.to_regclass(", postgres.Quote(name), ")"),
                     "look for " + name);
  if (!rows.ok() || rows->null(0, 0)) return rows.status();
  const absl::StatusOr<EntityTable> table = EntityTable::Read(postgres, client, left);
  if (!table.ok()) return table.status();
  const absl::StatusOr<std::string> where = WhereKeyIs(postgres, *table, key.key);
  if (!where.ok()) return absl::OkStatus();  // No row can have this key.
  const std::string from = absl::StrCat("FROM ", name, *where);
  rows = postgres.Query("SELECT " + from, "read " + name);
  if (!rows.ok() || rows->size() == 0) return rows.status();
  return absl::FailedPreconditionError(absl::StrCat(
      key.text, " still has its old row, so nothing was erased. In PostgreSQL run: DELETE ", from));
}

absl::Status AwaitListed(client::Client& client, const ErasedKey& key) {
  for (const auto until = std::chrono::steady_clock::now() + kAwaitsDeletion;; SleepFor(kSlice)) {
    const auto owed = client.GetOwed(key.key).Wait();
    if (!owed.ok()) return ToStatus(owed.failure(), "read the pending drafts of " + key.text);
    if (!*owed || (*owed)->ended.empty()) return absl::OkStatus();
    if (std::chrono::steady_clock::now() < until) continue;
    return absl::FailedPreconditionError(
        key.text +
        " still has ended drafts in Fastpath, so nothing was erased. Run "
        "`fastpath-pair owed --write`");
  }
}

absl::Status AwaitDeleted(client::Client& client, const ErasedKey& key) {
  for (const auto until = std::chrono::steady_clock::now() + kAwaitsDeletion;; SleepFor(kSlice)) {
    const auto got = client.Get(key.key).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read " + key.text);
    const auto owed = client.GetOwed(key.key).Wait();
    if (!owed.ok()) return ToStatus(owed.failure(), "read the pending drafts of " + key.text);
    if (!got->item && !owed->has_value()) return absl::OkStatus();
    if (std::chrono::steady_clock::now() < until) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        key.text,
        got->item
            ? " still has an item, so nothing was erased. Delete its row and run "
              "`fastpath-pair wait`, or delete the item. If it is a new row's, add --force"
            : " still has a pending change, so nothing was erased. See `fastpath-pair owed`"));
  }
}

absl::StatusOr<uint64_t> DeleteEndedOf(Postgres& postgres, const std::vector<ErasedKey>& keys) {
  std::set<std::string> tables;
  uint64_t deleted = 0;
  for (const ErasedKey& each : keys) {
    if (!tables.insert(each.key.table).second) continue;
    const absl::StatusOr<uint64_t> more = DeleteEndedInTable(postgres, *each.mapping, keys);
    if (!more.ok()) return more;
    deleted += *more;
  }
  return deleted;
}

absl::StatusOr<uint64_t> DeleteSnapshotsOf(client::Client& client,
                                           const std::vector<ErasedKey>& keys) {
  uint64_t deleted = 0;
  for (const ErasedKey& each : keys) {
    const absl::StatusOr<uint64_t> more = DeleteSnapshotsOfKey(client, each.key);
    if (!more.ok()) return more;
    deleted += *more;
  }
  return deleted;
}

}  // namespace fastpath::hybrid
