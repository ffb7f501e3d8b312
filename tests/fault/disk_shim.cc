// Preloaded into a server (LD_PRELOAD), it records the calls on its files, and makes them slow or
// fail. It needs no root.
//
// FASTPATH_DISK_SHIM names a file with at most one order, which is read at every call:
//   slow MS
//       Each sync takes so many milliseconds more.
//   fail CALL PATH THREAD OFFSET FIRST LAST ERROR
//       CALL, PATH and THREAD are patterns of fnmatch(3). A read must include the byte OFFSET,
//       unless that is -1. Of the calls that match, counted from 1, those from FIRST to LAST fail
//       with the errno ERROR, and do nothing. With ERROR 0 a read returns one wrong bit instead.
//
// FASTPATH_DISK_ROOT names the folder whose calls can fail; paths are relative to it. Its disk
// seems empty and has FASTPATH_DISK_BYTES. Each call there that succeeds, or fails by an order, is
// appended to the file FASTPATH_DISK_TRACE. Syncs are only recorded, since power cuts are computed
// from the trace. Tabs separate the fields, and the time is of CLOCK_MONOTONIC:
//   time_ns thread call path new_path inode offset bytes failed "\n" [the written bytes]
#undef _FORTIFY_SOURCE  // It would define some of these functions.

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdarg>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <mutex>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>

// The C library's function of this name.
#define REAL(name)                                                                       \
  ([] {                                                                                  \
    static const auto real = reinterpret_cast<decltype(&name)>(dlsym(RTLD_NEXT, #name)); \
    return real;                                                                         \
  }())

namespace {

constexpr int kWrongBit = 0;

struct Call {
  std::string_view name;
  std::string path;  // Empty: the file is not watched.
  std::string new_path;
  ino_t inode = 0;
  int64_t offset = 0;
  int64_t bytes = 0;
  char* read = nullptr;
  std::string written;
};

const char* Root() {
  static const char* const root = getenv("FASTPATH_DISK_ROOT");
  return root;
}

std::string PathOf(int file) {
  char path[PATH_MAX];
  const std::string link =
      file == AT_FDCWD ? "/proc/self/cwd" : "/proc/self/fd/" + std::to_string(file);
  const ssize_t bytes = readlink(link.c_str(), path, sizeof(path));
  return {path, bytes < 0 ? 0 : static_cast<size_t>(bytes)};
}

std::string BelowRoot(const std::filesystem::path& path) {
  std::string below = (path / "").lexically_normal().parent_path().lexically_relative(Root());
  return below.starts_with("..") ? "" : below;
}

Call Named(std::string_view name, int folder, const char* path) {
  if (Root() == nullptr) return {};
  return {name, BelowRoot(path[0] == '/' ? path : PathOf(folder) + "/" + path)};
}

// A negative offset stands for the file's position.
Call Opened(std::string_view name, int file, int64_t offset = 0, size_t bytes = 0) {
  struct stat info;
  if (Root() == nullptr || fstat(file, &info) != 0) return {};
  if (!S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) return {};
  if (offset < 0) {
    offset = (fcntl(file, F_GETFL) & O_APPEND) != 0 ? info.st_size : lseek(file, 0, SEEK_CUR);
  }
  return {name, BelowRoot(PathOf(file)), "", info.st_ino, offset, static_cast<int64_t>(bytes)};
}

std::string ThreadName() {
  char name[16] = {};
  prctl(PR_GET_NAME, name);
  return name;
}

int64_t Now_ns() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// The words after `verb`, if that is the order.
std::optional<std::istringstream> Order(std::string_view verb) {
  static const char* const path = getenv("FASTPATH_DISK_SHIM");
  const int file = path == nullptr ? -1 : REAL(openat)(AT_FDCWD, path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  char text[512] = {};
  REAL(read)(file, text, sizeof(text) - 1);
  close(file);
  if (!std::string_view(text).starts_with(verb)) return std::nullopt;
  return std::istringstream(text + verb.size());
}

std::optional<int> OrderedError(const Call& call) {
  static std::atomic<int64_t> matches = 0;
  std::string name, path, thread;
  int64_t offset = 0, first = 0, last = 0;
  int error = 0;
  auto order = Order("fail");
  if (!order || !(*order >> name >> path >> thread >> offset >> first >> last >> error)) return {};
  const auto fits = [](const std::string& pattern, const std::string& text) {
    return fnmatch(pattern.c_str(), text.c_str(), FNM_PATHNAME) == 0;
  };
  if (!fits(name, std::string(call.name)) || !fits(path, call.path)) return {};
  if (!fits(thread, ThreadName())) return {};
  if (offset >= 0 && (offset < call.offset || offset >= call.offset + call.bytes)) return {};
  const int64_t number = ++matches;
  return first <= number && number <= last ? std::optional(error) : std::nullopt;
}

void Record(const Call& call, bool failed) {
  static const int trace = REAL(openat)(AT_FDCWD, getenv("FASTPATH_DISK_TRACE"),
                                        O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  std::ostringstream out;
  out << Now_ns() << '\t' << ThreadName() << '\t' << call.name << '\t' << call.path << '\t'
      << call.new_path << '\t' << call.inode << '\t' << call.offset << '\t' << call.bytes << '\t'
      << failed << '\n';
  if (!failed) out << std::string_view(call.written).substr(0, static_cast<size_t>(call.bytes));
  const std::string record = out.str();
  if (REAL(write)(trace, record.data(), record.size()) != std::ssize(record)) abort();
}

// Makes the call by `real`, which returns a negative number for an error. One call runs at a time,
// so that the trace has their true order.
template <typename Real>
auto Watch(Call call, Real real) -> decltype(real()) {
  if (call.path.empty()) return real();
  static std::recursive_mutex mutex;  // The handler of a crash writes a file.
  const std::lock_guard lock(mutex);
  const int errno_before = errno;  // The caller of readdir looks at it also after a success.
  const std::optional<int> error = OrderedError(call);
  if (error.value_or(kWrongBit) != kWrongBit) {
    Record(call, true);
    errno = *error;
    return -1;
  }
  const auto result = real();
  if (result < 0) return result;
  if (call.name == "read" || call.name == "write") call.bytes = result;
  if (struct stat info; call.name == "create" || call.name == "mkdir") {
    if (lstat((std::string(Root()) + "/" + call.path).c_str(), &info) == 0)
      call.inode = info.st_ino;
  }
  const bool flips = error && call.read != nullptr && result > 0;
  if (flips) call.read[result / 2] ^= 0x10;
  Record(call, flips);
  errno = errno_before;
  return result;
}

int Open(int folder, const char* path, int flags, va_list rest) {
  const mode_t mode =
      (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
  Call call = Named((flags & O_CREAT) != 0 ? "create" : "open", folder, path);
  call.bytes = (flags & O_TRUNC) != 0 ? 0 : -1;  // The file's new size, if any.
  return Watch(call, [&] { return REAL(openat)(folder, path, flags, mode); });
}

template <typename Real>
ssize_t Read(int file, void* into, size_t bytes, int64_t offset, Real real) {
  Call call = Opened("read", file, offset, bytes);
  call.read = static_cast<char*>(into);
  return Watch(call, real);
}

template <typename Real>
ssize_t Write(int file, const iovec* pieces, int count, int64_t offset, Real real) {
  Call call = Opened("write", file, offset);
  for (int i = 0; i < count && !call.path.empty(); ++i) {
    call.written.append(static_cast<const char*>(pieces[i].iov_base), pieces[i].iov_len);
  }
  return Watch(std::move(call), real);
}

int Sync(int file, int (*real)(int)) {
  if (int64_t ms = 0; auto order = Order("slow")) {
    if (*order >> ms) std::this_thread::sleep_for(std::chrono::milliseconds(ms));
  }
  const Call call = Opened("sync", file);
  return Watch(call, [&] { return call.path.empty() ? real(file) : 0; });
}

Call Moved(std::string_view name, int folder, const char* path, int new_folder,
           const char* new_path) {
  Call call = Named(name, folder, path);
  call.new_path = Named(name, new_folder, new_path).path;
  return call;
}

int WithFalseSize(int result, struct statvfs* space) {
  static const char* const bytes = getenv("FASTPATH_DISK_BYTES");
  if (result != 0 || bytes == nullptr) return result;
  space->f_blocks = space->f_bfree = space->f_bavail =
      strtoull(bytes, nullptr, 10) / space->f_frsize;
  return 0;
}

}  // namespace

extern "C" {

int openat(int folder, const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int file = Open(folder, path, flags, rest);
  va_end(rest);
  return file;
}
int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int file = Open(AT_FDCWD, path, flags, rest);
  va_end(rest);
  return file;
}

ssize_t read(int file, void* into, size_t bytes) {
  return Read(file, into, bytes, -1, [&] { return REAL(read)(file, into, bytes); });
}
ssize_t pread(int file, void* into, size_t bytes, off_t offset) {
  return Read(file, into, bytes, offset, [&] { return REAL(pread)(file, into, bytes, offset); });
}
// RocksDB reads its manifest so, in items of one byte.
size_t fread_unlocked(void* into, size_t size, size_t count, FILE* file) {
  const auto real = [&] { return REAL(fread_unlocked)(into, size, count, file); };
  if (Root() == nullptr || size != 1) return real();
  const ssize_t got =
      Read(fileno(file), into, count, ftell(file), [&] { return static_cast<ssize_t>(real()); });
  return got < 0 ? 0 : static_cast<size_t>(got);
}
// Nothing seems to be in the page cache, which would hide the faults.
ssize_t preadv2(int file, const iovec* pieces, int count, off_t offset, int flags) {
  if (Root() == nullptr) return REAL(preadv2)(file, pieces, count, offset, flags);
  errno = EAGAIN;
  return -1;
}

ssize_t write(int file, const void* from, size_t bytes) {
  const iovec piece{const_cast<void*>(from), bytes};
  return Write(file, &piece, 1, -1, [&] { return REAL(write)(file, from, bytes); });
}
ssize_t pwrite(int file, const void* from, size_t bytes, off_t offset) {
  const iovec piece{const_cast<void*>(from), bytes};
  return Write(file, &piece, 1, offset, [&] { return REAL(pwrite)(file, from, bytes, offset); });
}
ssize_t pwritev(int file, const iovec* pieces, int count, off_t offset) {
  return Write(file, pieces, count, offset,
               [&] { return REAL(pwritev)(file, pieces, count, offset); });
}
int ftruncate(int file, off_t bytes) noexcept {
  return Watch(Opened("resize", file, 0, static_cast<size_t>(bytes)),
               [&] { return REAL(ftruncate)(file, bytes); });
}
int fallocate(int file, int mode, off_t offset, off_t bytes) {
  return Watch(Opened("allocate", file),
               [&] { return REAL(fallocate)(file, mode, offset, bytes); });
}
int fsync(int file) { return Sync(file, REAL(fsync)); }
int fdatasync(int file) { return Sync(file, REAL(fdatasync)); }

int mkdir(const char* path, mode_t mode) noexcept {
  return Watch(Named("mkdir", AT_FDCWD, path), [&] { return REAL(mkdir)(path, mode); });
}
int link(const char* path, const char* new_path) noexcept {
  return Watch(Moved("link", AT_FDCWD, path, AT_FDCWD, new_path),
               [&] { return REAL(link)(path, new_path); });
}
int renameat(int folder, const char* path, int new_folder, const char* new_path) noexcept {
  return Watch(Moved("rename", folder, path, new_folder, new_path),
               [&] { return REAL(renameat)(folder, path, new_folder, new_path); });
}
int rename(const char* path, const char* new_path) noexcept {
  return renameat(AT_FDCWD, path, AT_FDCWD, new_path);
}
int unlinkat(int folder, const char* path, int flags) noexcept {
  return Watch(Named("remove", folder, path), [&] { return REAL(unlinkat)(folder, path, flags); });
}
int unlink(const char* path) noexcept { return unlinkat(AT_FDCWD, path, 0); }
int rmdir(const char* path) noexcept { return unlinkat(AT_FDCWD, path, AT_REMOVEDIR); }
int remove(const char* path) noexcept {
  return Watch(Named("remove", AT_FDCWD, path), [&] { return REAL(remove)(path); });
}

int stat(const char* path, struct stat* info) noexcept {
  return Watch(Named("stat", AT_FDCWD, path), [&] { return REAL(stat)(path, info); });
}
int access(const char* path, int mode) noexcept {
  return Watch(Named("stat", AT_FDCWD, path), [&] { return REAL(access)(path, mode); });
}
dirent* readdir(DIR* folder) {
  dirent* entry = nullptr;
  Watch(Opened("list", dirfd(folder)), [&] {
    entry = REAL(readdir)(folder);
    return 0;
  });
  return entry;
}
int statvfs(const char* path, struct statvfs* space) noexcept {
  return WithFalseSize(REAL(statvfs)(path, space), space);
}
int fstatvfs(int file, struct statvfs* space) noexcept {
  return WithFalseSize(REAL(fstatvfs)(file, space), space);
}

}  // extern "C"
