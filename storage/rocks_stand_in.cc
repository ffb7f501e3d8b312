#include "storage/rocks_stand_in.h"

#include <cstring>
#include <utility>

#include "raft/check.h"
#include "rocksdb/env.h"
#include "rocksdb/sst_file_reader.h"
#include "rocksdb/sst_file_writer.h"
#include "rocksdb/table.h"

namespace fastpath::storage {
namespace {

// A table without a filter. Its key is after all others.
std::string MakeStandInImage() {
  const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = memory.get();
  options.compression = rocksdb::kNoCompression;
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  table.format_version = 5;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options);
  std::string image;
  FASTPATH_CHECK(writer.Open("/table").ok() && writer.Delete("\xff\xff\xff\xff").ok() &&
                     writer.Finish().ok() &&
                     rocksdb::ReadFileToString(memory.get(), "/table", &image).ok(),
                 "a table can be written to memory");
  return image;
}

class StandIn final : public rocksdb::FSRandomAccessFile {
 public:
  // RocksDB reads the footer first, at the end of the real file.
  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions&,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext*) const override {
    static const std::string* const image = new std::string(MakeStandInImage());
    if (!footer_read_) {
      footer_read_ = true;
      offset = image->size() - bytes;
    }
    if (offset == 0 || bytes > image->size() || offset > image->size() - bytes) {
      return rocksdb::IOStatus::Corruption("the table could not be opened");
    }
    std::memcpy(scratch, image->data() + offset, bytes);
    *result = rocksdb::Slice(scratch, bytes);
    return rocksdb::IOStatus::OK();
  }

 private:
  mutable bool footer_read_ = false;
};

}  // namespace

std::unique_ptr<rocksdb::FSRandomAccessFile> NewStandIn() { return std::make_unique<StandIn>(); }

bool CannotOpenTable(const rocksdb::Options& options, const std::string& file) {
  const auto fails = [&] { return rocksdb::SstFileReader(options).Open(file).IsCorruption(); };
  if (!fails()) return false;
  return fails();  // It tries twice, since a stand-in stays until the next start.
}

}  // namespace fastpath::storage
