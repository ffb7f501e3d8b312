#include "node/config/access_keys.h"

#include <sys/stat.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "node/config/text_file.h"
#include "partition/model/shell_word.h"

namespace fastpath::node {
namespace {

constexpr size_t kFileBytes = 4u << 20;

}  // namespace

absl::Status ReadAccessKeys(const std::string& file, AccessKeys& keys) {
  struct stat info {};
  if (stat(file.c_str(), &info) != 0) {
    return absl::NotFoundError(absl::StrCat("cannot read ", file));
  }
  const bool writable = info.st_uid == geteuid() && (info.st_mode & S_IWUSR) != 0;
  const mode_t forbidden = S_IRWXO | (writable ? S_IRWXG : S_IWGRP | S_IXGRP);
  if ((info.st_mode & forbidden) != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat(file, " holds access keys, and others than its owner may read it: chmod go= ",
                     model::WordForShell(file)));
  }
  if (info.st_size > static_cast<off_t>(kFileBytes)) {
    return absl::InvalidArgumentError(absl::StrCat(file, " is too large"));
  }
  const auto text = ReadTextFile(file);
  if (!text.ok()) return text.status();
  return ParseAccessKeys(*text, file, keys);
}

}  // namespace fastpath::node
