#include "storage/descriptor_limit.h"

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

namespace fastpath::storage {
namespace {

class KeptFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  KeptFile(std::unique_ptr<rocksdb::FSRandomAccessFile> below, std::atomic<int64_t>* room)
      : FSRandomAccessFileOwnerWrapper(std::move(below)), room_(room) {}
  ~KeptFile() override { ++*room_; }

 private:
  std::atomic<int64_t>* const room_;
};

class ReopenedFile final : public rocksdb::FSRandomAccessFile {
 public:
  ReopenedFile(rocksdb::FileSystem* below, std::string name, const rocksdb::FileOptions& options)
      : below_(below), name_(std::move(name)), options_(options) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* context) const override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    rocksdb::IOStatus opened = below_->NewRandomAccessFile(name_, options_, &file, context);
    return opened.ok() ? file->Read(offset, bytes, options, result, scratch, context) : opened;
  }

 private:
  rocksdb::FileSystem* const below_;
  const std::string name_;
  const rocksdb::FileOptions options_;
};

class LimitedFiles final : public rocksdb::FileSystemWrapper {
 public:
  LimitedFiles(const std::shared_ptr<rocksdb::FileSystem>& below, size_t files)
      : FileSystemWrapper(below), room_(static_cast<int64_t>(files)) {}
  const char* Name() const override { return "LimitedFiles"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, context);
    if (!status.ok()) return status;
    if (--room_ >= 0) {
      *file = std::make_unique<KeptFile>(std::move(*file), &room_);
    } else {
      ++room_;
      *file = std::make_unique<ReopenedFile>(target(), name, options);
    }
    return status;
  }

 private:
  std::atomic<int64_t> room_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> WithDescriptorLimit(
    const std::shared_ptr<rocksdb::FileSystem>& below, size_t files) {
  return std::make_shared<LimitedFiles>(below, files);
}

}  // namespace fastpath::storage
