// The commands `mode`, `shape` and `read-only`.
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/modes/leave.h"
#include "client/hybrid/modes/move.h"
#include "client/hybrid/modes/read_only.h"
#include "client/hybrid/modes/shape.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/compared.h"
#include "client/hybrid/workers/stop.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

struct ModesCommand {
  std::string config;
  int timeout_s = 30;
  std::string entity;
  std::string shape;
  std::string state;  // A mode, "on" or "off".
  std::string confirm;
  MoveRequest move;
  std::vector<std::string> except;
  bool json = false;
};

std::string EntityJson(const Mapping& mapping, const Modes& modes, const Evidence& evidence) {
  const EntityMode entity = modes.Of(mapping.name);
  model::JsonWriter json;
  json.BeginObject().Name("entity").String(mapping.name).Name("mode").String(NameOf(entity.mode));
  json.Name("enforced").Bool(entity.chosen).Name("read_only").String(NameOf(modes.read_only));
  if (entity.next) json.Name("next").String(NameOf(*entity.next));
  if (!entity.shape.empty()) json.Name("shape").String(entity.shape);
  json.Name("clean_reads").Number(evidence.clean).Name("mismatches").Number(evidence.mismatches);
  json.Name("latest_mismatches").BeginArray();
  for (const std::string& mismatch : evidence.latest) json.String(mismatch);
  return json.EndArray().EndObject().Take();
}

std::string EntityText(const Mapping& mapping, const Modes& modes, const Evidence& evidence) {
  const EntityMode entity = modes.Of(mapping.name);
  std::string text = absl::StrCat(mapping.name, ": ", NameOf(entity.mode));
  if (!entity.chosen) text += " (by default, not enforced)";
  if (!entity.shape.empty()) absl::StrAppend(&text, ", in the shape ", entity.shape);
  if (modes.read_only != ReadOnly::kOff)
    absl::StrAppend(&text, ", read-only mode is ", NameOf(modes.read_only));
  if (entity.next) absl::StrAppend(&text, "\n  ", UnfinishedMove(mapping.name, entity));
  if (!entity.chosen || entity.mode == Mode::kFastpathOnly) return text;
  absl::StrAppend(&text, "\n  compared reads without a mismatch: ", evidence.clean,
                  ", mismatches before them: ", evidence.mismatches);
  for (const std::string& mismatch : evidence.latest) absl::StrAppend(&text, "\n  ", mismatch);
  return text;
}

absl::Status ShowEntity(client::Client& client, const std::string& pair, const Modes& modes,
                        const Mapping& mapping, bool json) {
  absl::StatusOr<Evidence> evidence = Evidence();
  if (const EntityMode entity = modes.Of(mapping.name);
      entity.chosen && !modes.HasLeft(mapping.name)) {
    evidence = ComparedReads(client, pair, mapping.name).Read(entity.mode);
  }
  if (evidence.ok())
    PrintTextLine(stdout, (json ? EntityJson : EntityText)(mapping, modes, *evidence));
  return evidence.status();
}

using Named = std::vector<Mapping>;
using ModesChange = absl::FunctionRef<absl::Status(ModeSession&, const Named&)>;

absl::Status ChangeModes(client::Client& client, const PairConfig& config,
                         const ModesCommand& command, const Named& named, ModesChange change) {
  ProgressLines progress;
  const ModeSessionOptions options{config, std::chrono::seconds(command.timeout_s), StopOnSignals(),
                                   [](const std::string& line) { PrintTextLine(stderr, line); }};
  const bool leaves = ParseMode(command.state) == Mode::kFastpathOnly;
  if (leaves && ReadModes(client, config).value_or(Modes()).HasLeft(command.entity))
    return LeavePair(client, options, named.front());
  if (absl::Status own = CheckMayApply(client, config, command.config); !own.ok()) return own;
  absl::StatusOr<ModeSession> session = ModeSession::Open(client, options);
  const absl::Status status = session.ok() ? change(*session, named) : session.status();
  return status.ok() && leaves ? LeavePair(client, options, named.front()) : status;
}

// Makes the change if the command line asks for one. Then shows the entities, or read-only mode.
Exit RunModes(const ModesCommand& command, bool show_entities, ModesChange change) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  const bool changes = !command.state.empty() || !command.shape.empty();
  std::vector<std::string> names;
  if (!command.entity.empty() || (changes && show_entities)) names.push_back(command.entity);
  if (!command.shape.empty()) names.push_back(command.shape);
  std::optional<Named> named = ChooseMappings(*config, names);
  if (!named) return kUsage;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  absl::Status status = client.status();
  if (status.ok() && changes) status = ChangeModes(*client, *config, command, *named, change);
  if (!status.ok()) return Refused(status);
  const absl::StatusOr<Modes> modes = ReadModes(*client, *config);
  if (!modes.ok()) return Refused(modes.status());
  if (!show_entities) {
    std::printf("read-only mode is %s\n", NameOf(modes->read_only));
    return kOk;
  }
  if (!command.shape.empty()) named->pop_back();
  for (const Mapping& mapping : *named) {
    status = ShowEntity(*client, config->postgres.slot, *modes, mapping, command.json);
    if (!status.ok()) return Refused(status);
  }
  return kOk;
}

CLI::App& AddModesCommand(CLI::App& app, const char* name, const char* help,
                          ModesCommand& command) {
  CLI::App& added = *app.add_subcommand(name, help);
  AddConfigOption(added, command.config);
  added
      .add_option("--timeout", command.timeout_s,
                  "Limit for each wait, such as for open transactions or the daemon")
      ->type_name("SECONDS")
      ->check(CLI::Range(1, 86'400))
      ->capture_default_str();
  return added;
}

constexpr char kModesFooter[] = R"(Modes:
  postgres        PostgreSQL leads and serves reads, which are compared with Fastpath
  fastpath-reads  PostgreSQL leads, Fastpath serves reads
  fastpath        Fastpath leads, and write-behind feeds PostgreSQL
  fastpath-only   PostgreSQL is not fed any more, and its table is renamed; there is no way back
A move to or from `fastpath` pauses the entity's writes. If it is interrupted, repeat it.)";

}  // namespace

void AddMode(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<ModesCommand>();
  CLI::App& added = AddModesCommand(
      app, "mode", "Show or change which store leads an entity and serves its reads", *command);
  added.add_option("entity", command->entity, "A mapping's name; default: show all");
  added.add_option("mode", command->state, "The new mode")
      ->check(CLI::IsMember(std::vector<std::string>(kModeNames.begin(), kModeNames.end())));
  added
      .add_option("--compared-reads", command->move.compared_reads,
                  "Compared reads without a mismatch that a change of the leader demands")
      ->capture_default_str();
  added.add_flag("--accept-differences", command->move.accept_differences,
                 "Leave the mode fastpath although values differ; the next leader's values stay");
  added
      .add_option("--confirm", command->confirm,
                  "The entity's name again, for the mode fastpath-only, or to protect the "
                  "attributes of other entities too")
      ->type_name("ENTITY");
  added
      .add_option(
          "--without", command->move.without,
          "A constraint or an uncopied column that the move gives up; the refusal lists them")
      ->type_name("NAME")
      ->allow_extra_args(false);
  added.add_flag(
      "--take-over", command->move.take_over,
      "End another pair's lead of the table. In the mode fastpath, also write all rows again");
  added.add_flag("--json", command->json, "Print one JSON object per entity");
  added.footer(kModesFooter);
  added.callback([command, &exit] {
    exit =
        RunModes(*command, /*show_entities=*/true, [&](ModeSession& session, const Named& named) {
          command->move.to = *ParseMode(command->state);
          command->move.confirmed = command->confirm == command->entity;
          return MoveEntity(session, named.front(), command->move);
        });
  });
}

void AddShape(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<ModesCommand>();
  CLI::App& added = AddModesCommand(
      app, "shape", "Verify another mapping of an entity's rows, and serve reads from its items",
      *command);
  added.add_option("entity", command->entity, "The mapping that applications name")->required();
  added
      .add_option("mapping", command->shape,
                  "The mapping that is to serve them; the entity itself to switch back")
      ->required();
  added.callback([command, &exit] {
    exit = RunModes(*command, /*show_entities=*/true, [](ModeSession& session, const Named& named) {
      return SwitchShape(session, named.front(), named.back());
    });
  });
}

void AddReadOnly(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<ModesCommand>();
  CLI::App& added = AddModesCommand(
      app, "read-only", "Stop or resume writes to Fastpath and to PostgreSQL's mapped tables",
      *command);
  added.add_option("state", command->state, "Default: show it")
      ->check(CLI::IsMember({"on", "off"}));
  added
      .add_option("--except", command->except,
                  "Tables of Fastpath that stay writable, such as those of leases")
      ->type_name("TABLE")
      ->delimiter(',')
      ->allow_extra_args(false);
  added.callback([command, &exit] {
    exit = RunModes(*command, /*show_entities=*/false, [&](ModeSession& session, const Named&) {
      return command->state == "on" ? StartReadOnly(session, command->except)
                                    : EndReadOnly(session);
    });
  });
}

}  // namespace fastpath::hybrid
