#include "client/tools/cli/write_settings.h"

#include <algorithm>
#include <array>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "partition/model/changes.h"
#include "partition/model/text_list.h"

namespace fastpath::client::cli {
namespace {

// By api::Stream::View.
constexpr std::array<const char*, 4> kViewWords = {"keys", "new", "old", "both"};

bool PlanStream(const WriteSettings& settings, const api::Table& table, SettingChange& change) {
  api::Stream& stream = *change.request.mutable_stream();
  const bool open = model::HasOpenStream(table);
  stream.set_closed(settings.stream.empty() ? !open : settings.stream == "off");
  if (stream.closed() && settings.keep_s != 0) {
    PrintError("--stream-keep needs an open stream: see --stream");
    return false;
  }
  const auto word = std::find(kViewWords.begin(), kViewWords.end(), settings.stream);
  stream.set_view(word == kViewWords.end()
                      ? table.stream().view()
                      : static_cast<api::Stream::View>(word - kViewWords.begin()));
  if (open) stream.set_keep_seconds(table.stream().keep_seconds());
  if (settings.keep_s != 0) stream.set_keep_seconds(static_cast<uint32_t>(settings.keep_s));
  change.result = stream.closed() ? "has no open stream" : "has a stream";
  return true;
}

void DescribeStream(JsonWriter& json, const api::Stream& stream) {
  const auto view = static_cast<size_t>(stream.view());
  json.BeginObject().Name("view").String(view < kViewWords.size() ? kViewWords[view] : "unknown");
  json.Name("keep_seconds").Number(stream.keep_seconds());
  json.Name("closed").Bool(stream.closed()).EndObject();
}

bool PlanWriteBehind(const WriteSettings& settings, const api::Table& table,
                     SettingChange& change) {
  api::WriteBehind& behind = *change.request.mutable_write_behind();
  // fastpath-pair may change these settings at the same time.
  change.request.set_if_revision(table.revision());
  change.result = settings.no_write_behind ? "writes nothing behind" : "writes behind";
  if (settings.no_write_behind) return true;
  behind = table.write_behind();
  if (!settings.write_behind.empty()) behind.clear_attributes();
  for (const std::string& name : model::SplitList(settings.write_behind))
    behind.add_attributes(name);
  if (settings.limit_bytes != 0) behind.set_limit_bytes(settings.limit_bytes);
  if (!behind.attributes().empty() || behind.items()) return true;
  PrintError("write-behind needs attributes: --write-behind NAME,NAME");
  return false;
}

// "7d", "7 days", "on" or "off".
std::optional<uint32_t> RecoveryDaysOf(const std::string& given) {
  const std::string lower = absl::AsciiStrToLower(given);
  absl::string_view text = absl::StripAsciiWhitespace(lower);
  if (text == "off") return 0;
  if (text == "on") return model::kRecoveryLimit_days;
  for (const char* unit : {"days", "day", "d"}) {
    if (absl::ConsumeSuffix(&text, unit)) break;
  }
  uint32_t days = 0;
  if (!absl::SimpleAtoi(text, &days) || days < 1 || days > model::kRecoveryLimit_days) {
    return std::nullopt;
  }
  return days;
}

void AddRecoveryOption(CLI::App& command, std::optional<uint32_t>& days) {
  const auto take = [&days](const std::string& text) {
    days = RecoveryDaysOf(text);
    if (!days) throw CLI::ValidationError("--recovery", "give 1d to 35d, or off");
  };
  command
      .add_option_function<std::string>(
          "--recovery", take, "Archive it, to restore any second of the last 1d to 35d; or off")
      ->option_text("DAYS");
}

}  // namespace

void AddWriteSettings(CLI::App& command, WriteSettings& settings) {
  const std::map<std::string, uint64_t> seconds = {{"s", 1}, {"m", 60}, {"h", 3600}, {"d", 86400}};
  std::vector<std::string> views(kViewWords.begin(), kViewWords.end());
  views.emplace_back("off");
  command
      .add_option("--stream", settings.stream,
                  "Record each change: only its key, or also the new item, the old item, or both")
      ->transform(CLI::IsMember(views, CLI::ignore_case));
  command
      .add_option("--stream-keep", settings.keep_s,
                  "How long records are kept: 90s, 30m, 7d; at first 24h")
      ->transform(CLI::AsNumberWithUnit(seconds))
      ->check(CLI::Range(uint64_t{1}, uint64_t{model::kStreamKeepLimitSeconds}))
      ->option_text("TIME");
  CLI::Option* names =
      command
          .add_option("--write-behind", settings.write_behind,
                      "NAME,NAME: changes of these attributes are owed to another store")
          ->allow_extra_args(false);
  CLI::Option* limit =
      command
          .add_option("--write-behind-limit", settings.limit_bytes,
                      "Refuse such changes while this much is owed: 64MiB; at first 1GiB")
          ->transform(CLI::AsSizeValue(true))
          ->check(CLI::Range(uint64_t{1}, model::kOwedLimitBytes))
          ->option_text("SIZE");
  command.add_flag("--no-write-behind", settings.no_write_behind, "Later changes are not owed")
      ->excludes(names, limit);
  command.add_option("--read-only", settings.read_only, "on: refuse all writes but projected rows")
      ->transform(CLI::IsMember({"on", "off"}, CLI::ignore_case));
  command
      .add_option("--needs-project-right", settings.needs_project_right,
                  "on: only access keys with --project may project rows and settle owed rows")
      ->transform(CLI::IsMember({"on", "off"}, CLI::ignore_case));
  AddRecoveryOption(command, settings.recovery_days);
}

bool PlanWriteSettings(const WriteSettings& settings, const api::Table& table,
                       std::vector<SettingChange>& changes) {
  // Write-behind comes first, because it names the table's revision.
  if (settings.sets_write_behind() && !PlanWriteBehind(settings, table, changes.emplace_back()))
    return false;
  if (settings.sets_stream() && !PlanStream(settings, table, changes.emplace_back())) return false;
  if (settings.drop_earlier_streams) {
    changes.push_back({.result = "has no earlier streams"});
    changes.back().request.set_drop_earlier_streams(true);
  }
  if (settings.no_fresh) {
    changes.push_back({.result = "has no fresh reads, unless a running pair sets them again"});
    changes.back().request.set_fresh_pair("");
  }
  if (settings.no_sql_copy) {
    changes.push_back({.result = "has no SQL copy, unless a running pair begins it again"});
    changes.back().request.set_sql_copy(false);
  }
  if (!settings.read_only.empty()) {
    const bool on = settings.read_only == "on";
    changes.push_back({.result = on ? "is read-only" : "takes writes"});
    changes.back().request.set_read_only(on);
  }
  if (!settings.needs_project_right.empty()) {
    const bool on = settings.needs_project_right == "on";
    changes.push_back({.result = on ? "needs the right to project" : "lets all writers project"});
    changes.back().request.set_needs_project_right(on);
  }
  if (const std::optional<uint32_t> days = settings.recovery_days) {
    changes.push_back({.result = *days == 0 ? "has no point-in-time recovery"
                                            : absl::StrCat("has point-in-time recovery for ", *days,
                                                           *days == 1 ? " day" : " days")});
    changes.back().request.set_recovery_days(*days);
  }
  for (SettingChange& change : changes) change.request.set_name(table.name());
  return true;
}

void DescribeWriteSettings(JsonWriter& json, const api::Table& table) {
  if (table.read_only()) json.Name("read_only").Bool(true);
  if (table.needs_project_right()) json.Name("needs_project_right").Bool(true);
  if (!table.fresh_pair().empty()) json.Name("fresh_pair").String(table.fresh_pair());
  if (table.sql_copy()) json.Name("sql_copy").Bool(true);
  if (table.left_pair()) json.Name("left_pair").Bool(true);
  if (table.recovery_days() != 0) json.Name("recovery_days").Number(table.recovery_days());
  if (table.has_stream()) DescribeStream(json.Name("stream"), table.stream());
  if (const auto& earlier = table.earlier_streams(); !earlier.empty()) {
    json.Name("earlier_streams").BeginArray();  // Newest first, as `stream tail --earlier` counts.
    for (auto each = earlier.rbegin(); each != earlier.rend(); ++each) DescribeStream(json, *each);
    json.EndArray();
  }
  const api::WriteBehind& behind = table.write_behind();
  if (!model::WritesBehind(table) && !behind.unfed()) return;
  json.Name("write_behind").BeginObject().Name("attributes").BeginArray();
  for (const std::string& name : behind.attributes()) json.String(name);
  json.EndArray();
  if (behind.items()) json.Name("items").Bool(true);
  if (behind.unfed()) json.Name("unfed").Bool(true);
  json.Name("limit_bytes").Number(behind.limit_bytes()).EndObject();
}

}  // namespace fastpath::client::cli
