// Keeps RocksDB going after a compaction has met damage, and removes a damaged file once no reader
// needs its damaged blocks (rocks_damage.h).
//
// Threads: any. The Repairer has a thread of its own. All that it is given outlives it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "rocksdb/db.h"
#include "rocksdb/listener.h"
#include "storage/pacer.h"
#include "storage/rocks_damage.h"
#include "storage/rocks_reclaim.h"

namespace fastpath::storage {

// Notes the compactions that have met damage, and makes RocksDB forget their error. They have
// changed nothing, but RocksDB would refuse all further files.
class DamagedCompactions : public rocksdb::EventListener {
 public:
  struct Failures {
    std::set<std::string> suspects;  // Paths of table files.
    Pacer::Clock::duration wasted{};
  };
  Failures Take();

  void OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo&) override;
  void OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo&) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;

 private:
  std::mutex mutex_;
  Failures failures_;
};

class Repairer {
 public:
  Repairer(rocksdb::DB* db, DamagedCompactions* compactions, RocksDamage* damage,
           CompactionPause* pause);
  ~Repairer();  // Waits for its compaction: interrupt that first.

  // Surveys the files on which compactions have failed. Blocks.
  void SurveySuspects();
  // Whether RocksDB's own compactions rest after such a failure.
  bool pausing() const { return pausing_; }

 private:
  using Clock = Pacer::Clock;

  void Run();
  void PauseOrResume();
  void SurveyAgain();
  void RemoveFiles();

  rocksdb::DB* const db_;
  DamagedCompactions* const compactions_;
  RocksDamage* const damage_;
  CompactionPause* const pause_;
  std::atomic<bool> pausing_ = false;
  std::mutex suspects_mutex_;              // Held while they are surveyed.
  std::mutex mutex_;                       // Guards the next two.
  std::optional<Clock::duration> wasted_;  // By the compactions that failed since the last look.
  bool closing_ = false;
  std::condition_variable changed_;
  // The thread's own.
  Clock::duration pause_length_{};
  Clock::time_point resume_at_;
  Clock::time_point survey_at_;
  Clock::time_point remove_at_;
  std::thread thread_;
};

}  // namespace fastpath::storage
