#include "storage/unmerged_generations.h"

#include <set>
#include <utility>
#include <vector>

namespace fastpath::storage {

uint64_t UnmergedGenerations::Count(rocksdb::DB* db) {
  uint64_t version = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  if (std::exchange(counted_version_, version) == version) return count_;
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  std::set<rocksdb::SequenceNumber> ingestions;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level == 0) ingestions.insert(file.largest_seqno);
  }
  count_ = ingestions.size();
  return count_;
}

}  // namespace fastpath::storage
