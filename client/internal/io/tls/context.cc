#include "client/internal/io/tls/context.h"

#include <sys/stat.h>

#include <cstdlib>
#include <ctime>

#include "absl/strings/str_cat.h"

namespace fastpath::client::internal {
namespace {

// A text that changes when a file is written or replaced, also behind a symbolic link.
std::string VersionsOf(const TlsFiles& files) {
  std::string versions;
  for (const std::string& file : {files.ca_file, files.cert_file, files.key_file, files.crl_file}) {
    struct stat info {};
    if (stat(file.c_str(), &info) != 0) continue;
    absl::StrAppend(&versions, info.st_ino, " ", info.st_size, " ", info.st_ctim.tv_sec, ".",
                    info.st_ctim.tv_nsec, "\n");
  }
  return versions;
}

}  // namespace

TlsContext::State TlsContext::Current() {
  const std::lock_guard lock(mutex_);
  const int64_t now_s = std::time(nullptr);
  if (std::exchange(looked_s_, now_s) == now_s) return state_;
  const std::string versions = VersionsOf(files_);
  // Bad files are tried again: a certificate may become valid as time passes.
  const bool good = state_.credentials != nullptr && state_.problem.ok();
  if (std::exchange(versions_, versions) == versions && good) return state_;
  auto read = TlsCredentials::Read(files_, node_hosts_);
  state_.problem = read.status();
  if (read.ok()) state_.credentials = *std::move(read);
  return state_;
}

absl::Status CompleteTlsFiles(TlsFiles& files) {
  const std::pair<std::string*, const char*> fields[] = {{&files.ca_file, "FASTPATH_TLS_CA"},
                                                         {&files.cert_file, "FASTPATH_TLS_CERT"},
                                                         {&files.key_file, "FASTPATH_TLS_KEY"},
                                                         {&files.crl_file, "FASTPATH_TLS_CRL"}};
  for (const auto& [field, variable] : fields) {
    const char* value = std::getenv(variable);
    if (field->empty() && value != nullptr) *field = value;
  }
  if (files.cert_file.empty() != files.key_file.empty()) {
    return absl::InvalidArgumentError("TLS: a certificate and its key must be given together");
  }
  if (!files.ca_file.empty()) return TlsCredentials::Read(files, {}).status();
  if (files.cert_file.empty() && files.crl_file.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("TLS: the authority's file is missing (FASTPATH_TLS_CA)");
}

}  // namespace fastpath::client::internal
