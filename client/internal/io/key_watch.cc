#include "client/internal/io/key_watch.h"

#include <sys/stat.h>

#include <cstdlib>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::client::internal {
namespace {

constexpr Micros kKeyLook_us = 1'000'000;
constexpr size_t kKeyFileLimitBytes = 16u << 10;

std::string KeyVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::StatusOr<std::string> KeyLineIn(const std::string& text, const std::string& origin) {
  const auto credentials = auth::ParseCredentials(text);
  if (credentials.ok()) return auth::LineOf(*credentials);
  return absl::InvalidArgumentError(absl::StrCat(origin, ": ", credentials.status().message()));
}

// Empty if the options name no key.
absl::StatusOr<std::string> ReadKey(const Options& options) {
  if (!options.access_key.empty())
    return KeyLineIn(options.access_key, "access_key or $FASTPATH_KEY");
  if (options.key_file.empty()) {
    const std::string text = options.key_source ? options.key_source() : "";
    return text.empty() ? text : KeyLineIn(text, "key_source");
  }
  std::ifstream file(options.key_file, std::ios::binary);
  std::string text(kKeyFileLimitBytes, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.is_open() || file.bad()) {
    return absl::InvalidArgumentError(absl::StrCat("cannot read the key file ", options.key_file));
  }
  text.resize(static_cast<size_t>(file.gcount()));
  return KeyLineIn(text, options.key_file);
}

}  // namespace

absl::Status PrepareKey(Options& options) {
  if (options.access_key.empty() && options.key_file.empty() && !options.key_source) {
    options.access_key = KeyVariable("FASTPATH_KEY");
    options.key_file = KeyVariable("FASTPATH_KEY_FILE");
  }
  absl::StatusOr<std::string> line = ReadKey(options);
  if (!line.ok()) return line.status();
  if (!options.access_key.empty() || !options.key_file.empty()) options.key_source = nullptr;
  // A second read of a pipe would block the client's thread.
  struct stat info {};
  if (!options.access_key.empty() || stat(options.key_file.c_str(), &info) != 0 ||
      !S_ISREG(info.st_mode)) {
    options.key_file.clear();
  }
  options.access_key = *std::move(line);
  return absl::OkStatus();
}

KeyWatch::KeyWatch(Core& core, Loop& loop) : core_(core), loop_(loop), source_(core.options()) {
  Use(std::exchange(source_.access_key, ""));
  if (!source_.key_file.empty() || source_.key_source) LookLater();
}

KeyWatch::~KeyWatch() { core_.ports().executor->Cancel(timer_); }

void KeyWatch::Use(const std::string& line) {
  auto credentials = auth::ParseCredentials(line);
  if (!credentials.ok()) return;
  if (credentials->id == auth::kNodeKey) core_.RunInNode();  // A node's job, such as a backup.
  core_.SignInAs(*std::move(credentials));
}

void KeyWatch::LookLater() {
  timer_ = core_.ports().executor->At(core_.ports().clock->Monotonic() + kKeyLook_us, [this] {
    // The source is the program's code, so it runs on the client's thread.
    loop_.Submit([this](Core* core, Loop::End end) {
      if (core == nullptr) return;
      Use(ReadKey(source_).value_or(""));
      LookLater();
      end();
    });
  });
}

}  // namespace fastpath::client::internal
