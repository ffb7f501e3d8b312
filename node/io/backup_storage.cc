#include "node/io/backup_storage.h"

#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/backup/encrypted_store.h"
#include "client/backup/s3/aws_files.h"
#include "client/backup/s3/s3_store.h"

namespace fastpath::node {
namespace {

namespace s3 = client::backup::s3;

absl::Status WrongStorageKey(const char* key, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(key, ": ", why));
}

absl::StatusOr<s3::Server> ConnectToS3(const S3Config& config, size_t buffer_bytes) {
  if (config.endpoint.empty() || config.credentials_file.empty()) {
    return WrongStorageKey("s3", "endpoint and credentials_file must both be given");
  }
  auto credentials = s3::WatchCredentials(config.credentials_file);
  if (!credentials.ok()) {
    return WrongStorageKey("s3.credentials_file", credentials.status().message());
  }
  struct stat about = {};
  if (stat(config.credentials_file.c_str(), &about) == 0 && (about.st_mode & S_IRWXO) != 0) {
    return WrongStorageKey("s3.credentials_file",
                           "everybody may read it: chmod o= " + config.credentials_file);
  }
  if (!config.ca_file.empty() && access(config.ca_file.c_str(), R_OK) != 0) {
    return WrongStorageKey("s3.ca_file", "cannot read " + config.ca_file);
  }
  auto server = s3::Connect({.endpoint = config.endpoint,
                             .region = config.region,
                             .credentials = *std::move(credentials),
                             .ca_file = config.ca_file,
                             .attempts = config.attempts,
                             .buffer_bytes = buffer_bytes});
  if (!server.ok()) return WrongStorageKey("s3", server.status().message());
  return server;
}

absl::Status CheckStorageNames(const std::string& folder, const S3Config& config) {
  absl::Status valid = client::backup::CheckScheme(folder);
  if (client::backup::IsS3Name(folder)) valid = s3::ParseObjectName(folder).status();
  if (!valid.ok()) return WrongStorageKey("backup.folder", valid.message());
  for (const std::string& bucket : config.buckets) {
    const std::string name = std::string(client::backup::kS3Scheme) + bucket;
    if (bucket.find('/') != std::string::npos || !s3::ParseObjectName(name).ok()) {
      return WrongStorageKey("s3.buckets", "\"" + bucket + "\" is not the name of a bucket");
    }
    if ((folder + "/").starts_with(name + "/")) {
      return WrongStorageKey("s3.buckets",
                             bucket + " has backup.folder, so an import could read every backup");
    }
  }
  if (!folder.empty() || config.buckets.empty()) return absl::OkStatus();
  return WrongStorageKey("s3.buckets", "exports and imports also need backup.folder");
}

}  // namespace

absl::StatusOr<client::backup::Storage> OpenBackupStorage(const Config& config) {
  const std::string& folder = config.gateway.backup_folder;
  if (absl::Status valid = CheckStorageNames(folder, config.s3); !valid.ok()) return valid;
  client::backup::Storage storage;
  storage.memory = std::make_shared<client::backup::MemoryBudget>(config.background_bytes);
  storage.folder = client::backup::Location(folder);
  const bool in_s3 = client::backup::IsS3Name(folder);
  if (in_s3 || !config.s3.buckets.empty() || !config.s3.endpoint.empty()) {
    const absl::StatusOr<s3::Server> server = ConnectToS3(config.s3, storage.memory->file_bytes());
    if (!server.ok()) return server.status();
    if (in_s3) storage.folder = client::backup::Location(folder, server->store);
    storage.s3 = server->store;
    storage.buckets = config.s3.buckets;
    storage.stop = server->stop;
  }
  const auto encryption = client::backup::Encryption::Read(config.gateway.master_keys_file,
                                                           config.gateway.allow_unencrypted);
  if (!encryption.ok()) {
    return WrongStorageKey("backup.master_keys_file", encryption.status().message());
  }
  storage.master_keys = encryption->keys;
  storage.remark = [](const std::string& text) {
    spdlog::warn("backup_job news=\"{}\"", absl::CEscape(text));
  };
  storage.below_encryption = storage.folder.store();
  storage.folder = client::backup::WithEncryption(storage.folder, *encryption);
  return storage;
}

}  // namespace fastpath::node
