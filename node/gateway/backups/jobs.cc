#include "node/gateway/backups/jobs.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/gateway/table_results.h"
#include "partition/model/encoded.h"
#include "partition/model/hex.h"

namespace fastpath::node::gateway::backups {
namespace {

constexpr char kJobName[] = "job.json";
constexpr size_t kJobsLimit = 10'000;  // Of one kind.
// Both as in DynamoDB. The record of a backup stays as long as the backup.
constexpr uint64_t kTokenLife_us = 8 * 3600 * backup::kSecond_us;
constexpr uint64_t kRecordLife_us = 90 * 24 * 3600 * backup::kSecond_us;
constexpr Micros kCutPatience_us = 15 * backup::kSecond_us;  // The caller waits meanwhile.
constexpr int64_t kPageLimit = 25;
constexpr size_t kNextTokenBytes = 112;  // SDKs accept no shorter one for ListImports.

std::string NextTokenOf(std::string id) {
  id.resize(kNextTokenBytes / 2);
  return absl::BytesToHexString(id);
}

}  // namespace

Jobs::Jobs(Task& task, std::string kind)
    : task_(task),
      kind_(std::move(kind)),
      folder_(task.folder / "jobs" / absl::AsciiStrToLower(kind_)) {}

std::string Jobs::ArnOf(const Job& job) const {
  return absl::StrCat(task_.ArnOf(job.table()), "/", absl::AsciiStrToLower(kind_), "/", job.id());
}

// The lock is looked at first: a worker records the end before it unlocks.
std::optional<Job> Jobs::Read(const std::string& id) const {
  if (!backup::IsId(id)) return std::nullopt;
  std::error_code none;
  if (!std::filesystem::exists(folder_ / id / kJobName, none)) return std::nullopt;
  const bool running = backup::IsBeingWritten(folder_ / id);
  Job job;
  if (!backup::ReadSealed(folder_ / id / kJobName, job).ok() || job.id() != id) return std::nullopt;
  if (job.ended() == 0 && !running) {
    job.set_failure_code("InternalServerError");
    job.set_failure("the node stopped before the end");
  }
  return job;
}

absl::Status Jobs::Save(const Job& job) const {
  return backup::ReplaceFile(folder_ / job.id() / kJobName, backup::Seal(job));
}

absl::Status Jobs::Remove(const Job& job) const { return backup::RemoveAll(folder_ / job.id()); }

Refusal Jobs::Find(Job& job) const {
  const std::string arn = task_.Text(kind_ + "Arn");
  std::optional<Job> found = Read(arn.substr(arn.rfind('/') + 1));
  if (!found || TableNameOf(arn) != TableNameOf(ArnOf(*found))) {
    return ServiceError(kind_ + "NotFoundException", absl::StrCat(kind_, " not found: ", arn));
  }
  job = *std::move(found);
  return std::nullopt;
}

std::vector<Job> Jobs::List(const std::string& table, const std::string& after) const {
  const auto ids = backup::NamesIn(folder_).value_or(std::vector<std::string>());
  std::vector<Job> jobs;
  for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
    std::optional<Job> job = after.empty() || *id < after ? Read(*id) : std::nullopt;
    if (job && (table.empty() || job->table().name() == TableNameOf(table))) {
      jobs.push_back(*std::move(job));
    }
  }
  return jobs;
}

Refusal Jobs::AnswerPage(const char* member, const char* size_parameter,
                         const std::function<void(JsonWriter&, const Job&)>& write) const {
  const std::string token = task_.Text("NextToken");
  const std::string padded = model::BytesOfHex(token);
  const std::string after = padded.substr(0, padded.find('\0'));
  if (!token.empty() && !backup::IsId(after)) return ValidationError("Invalid NextToken");
  const std::vector<Job> jobs = List(task_.Text("TableArn"), after);
  const size_t shown =
      std::min<size_t>(jobs.size(), IntegerOf(task_.parameters, size_parameter, kPageLimit));
  JsonWriter json;
  json.BeginObject().Name(member).BeginArray();
  for (size_t i = 0; i < shown; ++i) {
    write(json.BeginObject(), jobs[i]);
    json.EndObject();
  }
  json.EndArray();
  if (shown < jobs.size()) json.Name("NextToken").String(NextTokenOf(jobs[shown - 1].id()));
  task_.Answer(json);
  return std::nullopt;
}

// Either records `job` and sets `lock`, or replaces `job` by the earlier one with its token.
Refusal Jobs::Enter(Job& job, std::optional<backup::File>& lock) const {
  const auto turn = backup::LockFolder(folder_, backup::Access::kWrite);
  if (!turn.ok()) return RefusalOf(turn.status());
  size_t kept = 0;
  for (const Job& old : List()) {
    if (!job.token().empty() && old.token() == job.token() &&
        old.started() + kTokenLife_us > job.started()) {
      if (old.parameters() != job.parameters()) {
        return ServiceError(kind_ + "ConflictException",
                            "The token was used with other parameters");
      }
      job = old;
      return std::nullopt;
    }
    const bool over = kind_ != "Backup" && old.started() + kRecordLife_us < job.started();
    if (!over || !Remove(old).ok()) ++kept;
  }
  if (kept >= kJobsLimit) {
    return ServiceError("LimitExceededException",
                        absl::StrCat("The folder has its limit of ", kJobsLimit, " such jobs"));
  }
  auto own = backup::LockFolder(folder_ / job.id(), backup::Access::kWrite);
  if (!own.ok()) return RefusalOf(own.status());
  lock.emplace(*std::move(own));
  return RefusalOf(Save(job));
}

Refusal Jobs::Run(const std::string& table, Describe describe, const Work& work) const {
  Job job;
  job.set_id(backup::NewId(task_.cluster));
  job.mutable_table()->set_name(table);
  job.set_token(task_.Text("ClientToken"));
  if (job.token().empty()) job.set_token(absl::BytesToHexString(task_.identity));
  job.set_parameters(simdjson::minify(task_.parameters));
  job.set_started(static_cast<uint64_t>(task_.cluster.Wall()));
  std::optional<backup::File> lock;
  if (Refusal refusal = Enter(job, lock)) return refusal;
  if (!lock) {
    const bool beginning = job.table().space() == 0 && job.failure().empty();
    if (beginning) return InternalError("An earlier try of this call is still beginning");
    describe(task_, *this, job);
    return std::nullopt;
  }
  absl::Status status = work(job, [&] {
    Save(job).IgnoreError();  // It is saved again at its end.
    describe(task_, *this, job);
  });
  if (task_.respond) {
    status.Update(Remove(job));
    return RefusalOf(status);
  }
  job.set_ended(static_cast<uint64_t>(task_.cluster.Wall()));
  if (!status.ok()) SetFailure(job, "InternalServerError", std::string(status.message()));
  status.Update(Save(job));
  return RefusalOf(status);
}

Refusal Jobs::RunCopy(const std::string& table, Describe describe, const FilePath& folder,
                      std::optional<backup::ExportPlace> place) const {
  return Run(table, describe, [&](Job& job, const std::function<void()>& begun) {
    // The caller is told the moment, and may change the table next. So it never starts over.
    const auto made = backup::CreateBackup(task_.cluster, folder,
                                           {.tables = {table},
                                            .place = place,
                                            .id = job.id(),
                                            .cut_patience = kCutPatience_us,
                                            .fresh_starts = 0,
                                            .pinned = [&](const backup::Manifest& manifest) {
                                              *job.mutable_table() = manifest.tables(0).table();
                                              job.set_moment(manifest.moment());
                                              begun();
                                            }});
    if (made.ok()) {
      job.set_items(backup::TotalsOf(*made).items);
      job.set_bytes(backup::TotalsOf(*made).item_bytes);
    }
    return made.status();
  });
}

std::string TableNameOf(const std::string& name_or_arn) {
  return TableOfArn(name_or_arn).value_or(name_or_arn);
}

const char* StatusOf(const Job& job) {
  if (job.ended() == 0 && job.failure().empty()) return "IN_PROGRESS";
  return job.failure().empty() ? "COMPLETED" : "FAILED";
}

void SetFailure(Job& job, const char* code, const std::string& message) {
  job.set_failure_code(code);
  job.set_failure(model::IsUtf8(message) ? message : absl::CHexEscape(message));
}

void WriteTimes(JsonWriter& json, const Job& job) {
  json.Name("StartTime").Raw(SecondsText(job.started()));
  if (job.ended() != 0) json.Name("EndTime").Raw(SecondsText(job.ended()));
}

void WriteFailure(JsonWriter& json, const Job& job) {
  if (job.failure().empty()) return;
  json.Name("FailureCode").String(job.failure_code()).Name("FailureMessage").String(job.failure());
}

void WriteParameters(JsonWriter& json, const Job& job, const std::vector<std::string>& names) {
  dom::parser parser;
  dom::object parameters;
  if (parser.parse(job.parameters()).get(parameters) != simdjson::SUCCESS) return;
  for (const std::string& name : names) {
    if (const auto value = Find(parameters, name)) json.Name(name).Raw(simdjson::minify(*value));
  }
}

std::string ParameterOf(const Job& job, const char* name) {
  dom::parser parser;
  std::string_view text;
  return parser.parse(job.parameters())[name].get(text) == simdjson::SUCCESS ? std::string(text)
                                                                             : "";
}

}  // namespace fastpath::node::gateway::backups
