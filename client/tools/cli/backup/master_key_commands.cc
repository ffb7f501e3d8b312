// `fastpath master-key`: the file of the keys that encrypt backups. It needs no cluster.
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "client/tools/backup/cipher.h"
#include "client/tools/backup/encrypted_store.h"
#include "client/tools/cli/commands.h"
#include "client/tools/cli/storage.h"

namespace fastpath::client::cli {
namespace {

struct MasterKeyArguments {
  std::string file;
  std::string name;
  std::vector<std::string> places;
};
using FilesByKey = std::map<std::string, uint64_t>;

constexpr char kMasterKeyFooter[] =
    R"(The first key of the file encrypts new backups and archives, and all keys decrypt.
Without the file, nobody can read them. Keep a copy of it in a safe place.

Examples:
  fastpath master-key add backup.keys
  fastpath backup create /srv/backups --master-keys backup.keys
  fastpath master-key list backup.keys --in /srv/backups)";

Exit MasterKeyFailed(const absl::Status& why) {
  PrintError(std::string(why.message()));
  return absl::IsUnavailable(why) ? kUnreachable : kRefused;
}

Exit TellOfMasterKey(const Context& context, const std::string& file, const std::string& name) {
  const auto keys = backup::MasterKeys::Read(file);
  if (!keys.ok()) return MasterKeyFailed(keys.status());
  const bool encrypts = keys->current().name == name;
  if (context.json) {
    JsonWriter json;
    json.BeginObject().Name("name").String(name).Name("encrypts").Bool(encrypts);
    PrintLine(json.EndObject().text());
  } else if (encrypts) {
    PrintLine(absl::StrCat("key ", name, " encrypts new files. Keep a copy of ", file,
                           " away from the cluster and the backups"));
  } else {
    PrintLine(absl::StrCat("key ", name, " only decrypts. Once every node has loaded it, run: ",
                           "fastpath master-key use ", WordForShell(file), " ", name));
  }
  return kOk;
}

// The name's random end keeps apart the keys that two people make on one day.
Exit AddKeyToFile(Context& context, const MasterKeyArguments& arguments) {
  backup::MasterKey key{arguments.name, backup::RandomSecret(backup::kMasterKeyBytes)};
  if (key.name.empty()) {
    key.name = absl::FormatTime("%Y-%m-%d-", absl::Now(), absl::UTCTimeZone()) +
               absl::BytesToHexString(backup::RandomSecret(3));
  }
  const absl::Status added = backup::AddMasterKey(arguments.file, key);
  return added.ok() ? TellOfMasterKey(context, arguments.file, key.name) : MasterKeyFailed(added);
}

Exit UseKeyOfFile(Context& context, const MasterKeyArguments& arguments) {
  const absl::Status used = backup::UseMasterKey(arguments.file, arguments.name);
  return used.ok() ? TellOfMasterKey(context, arguments.file, arguments.name)
                   : MasterKeyFailed(used);
}

absl::StatusOr<FilesByKey> CountFilesAt(const Context& context,
                                        const std::vector<std::string>& places) {
  FilesByKey all;
  for (const std::string& place : places) {
    const absl::StatusOr<backup::Location> location = Locate(context, place);
    if (!location.ok()) return location.status();
    const absl::StatusOr<FilesByKey> counted = backup::CountFilesByKey(*location);
    if (!counted.ok()) return counted.status();
    if (counted->empty()) {
      PrintWarning(place + " has no files. Check that it is mounted before you delete a key");
    }
    for (const auto& [name, files] : *counted) all[name] += files;
  }
  return all;
}

Exit ListKeysOfFile(Context& context, const MasterKeyArguments& arguments) {
  const auto keys = backup::MasterKeys::Read(arguments.file);
  if (!keys.ok()) return MasterKeyFailed(keys.status());
  absl::StatusOr<FilesByKey> files = CountFilesAt(context, arguments.places);
  if (!files.ok()) return MasterKeyFailed(files.status());
  const bool counted = !arguments.places.empty();
  std::vector<std::vector<std::string>> rows = {{"KEY", "STATE"}};
  if (counted) rows[0].emplace_back("FILES");
  JsonWriter json;
  json.BeginArray();
  const auto add = [&](const std::string& name, const char* state, uint64_t count) {
    rows.push_back({name.empty() ? "-" : name, state});
    json.BeginObject().Name("name").String(name).Name("state").String(state);
    if (counted) rows.back().push_back(absl::StrCat(count));
    if (counted) json.Name("files").Number(count);
    json.EndObject();
  };
  for (const backup::MasterKey& key : keys->all()) {
    add(key.name, &key == &keys->current() ? "encrypts" : "decrypts", (*files)[key.name]);
    files->erase(key.name);
  }
  for (const auto& [name, count] : *files) {
    add(name, name.empty() ? "unencrypted" : "missing", count);
  }
  context.json ? PrintLine(json.EndArray().text()) : PrintColumns(rows);
  files->erase("");
  if (files->empty()) return kOk;
  PrintError(absl::StrCat("some files need a key that ", arguments.file, " lacks"));
  return kRefused;
}

}  // namespace

void AddMasterKeyCommands(CLI::App& app, Context& context, Exit& exit) {
  CLI::App* family =
      app.add_subcommand("master-key", "Make and rotate the keys that encrypt backups");
  family->require_subcommand(1)->footer(kMasterKeyFooter);
  auto arguments = std::make_shared<MasterKeyArguments>();
  const auto add = [&](const char* name, const char* help,
                       Exit (*run)(Context&, const MasterKeyArguments&)) -> CLI::App& {
    CLI::App& command = *family->add_subcommand(name, help);
    command.add_option("file", arguments->file, "The file of master keys")->required();
    command.callback([&context, &exit, arguments, run] { exit = run(context, *arguments); });
    return command;
  };
  add("add", "Add a new key, and make the file if it is missing", AddKeyToFile)
      .add_option("--name", arguments->name, "The key's name; by default it has today's date");
  add("use", "Let a key encrypt new files", UseKeyOfFile)
      .add_option("name", arguments->name, "The key's name")
      ->required();
  add("list", "List the keys, without their secrets", ListKeysOfFile)
      .add_option("--in", arguments->places,
                  "Count the files that need each key in this folder or bucket; may be repeated")
      ->allow_extra_args(false);
}

}  // namespace fastpath::client::cli
