#include "node/io/machine.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/config/loopback.h"
#include "partition/auth/sigv4.h"

namespace fastpath::node {
namespace {

constexpr size_t kMachineIdDigits = 32;

// Empty: the file has no id. In an image it is often empty, or says "uninitialized".
std::string IdInFile(const std::string& path) {
  std::string id;
  std::ifstream(path) >> id;
  std::erase(id, '-');
  const bool valid = id.size() == kMachineIdDigits && std::ranges::all_of(id, absl::ascii_isxdigit);
  return valid && id != std::string(kMachineIdDigits, '0') ? id : "";
}

// A machine's id is confidential, so only a hash leaves the machine. The hash must never change.
uint64_t HashOfMachineId(const std::string& id) {
  const auto digest = auth::Sha256("fastpath host " + id);
  uint64_t hash = 0;
  for (size_t i = 0; i < sizeof hash; ++i) hash = hash << 8 | digest[i];
  return hash;
}

// The folder may not exist yet. Device numbers are unique only within one boot of one machine.
uint64_t VolumeOfFolder(const std::string& folder, const std::string& boot_id) {
  if (boot_id.empty()) return 0;
  std::error_code error;
  std::filesystem::path path = std::filesystem::absolute(folder, error);
  struct stat info {};
  while (::stat(path.c_str(), &info) != 0) {
    if (!path.has_relative_path()) return 0;
    path = path.parent_path();
  }
  return HashOfMachineId(absl::StrCat(boot_id, " ", info.st_dev));
}

}  // namespace

void IdentifyMachine(const MachineFiles& files, Config& config) {
  NodeOptions& node = config.node;
  if (IsLoopback(node.peer_advertise.empty() ? node.peer_listen : node.peer_advertise)) return;
  const std::string boot_id = IdInFile(files.boot_id);
  node.volume = VolumeOfFolder(config.data + "/engine", boot_id);
  if (!node.host.empty()) return;
  std::string id = IdInFile(files.machine_id);
  if (id.empty()) id = boot_id;
  if (!id.empty()) node.host = absl::StrCat(absl::Hex(HashOfMachineId(id), absl::kZeroPad16));
}

}  // namespace fastpath::node
