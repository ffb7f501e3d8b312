// Carries frames in order from one thread to another. The writer bounds itself by bytes(), as it
// does with a socket's buffer.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace fastpath::node {

class FrameQueue {
 public:
  // Take ends with the frame that reaches this size.
  static constexpr size_t kTurnBytes = 64u << 10;

  // The writer calls these. The reader sees a frame only after Publish.
  bool Add(std::string_view frame);  // True: it is the first since then.
  void Publish();
  const std::vector<std::string>& added() const { return added_; }
  std::vector<std::string> TakeBack();  // Returns the added frames, unless earlier ones still wait.

  // The reader calls these two. `wake` runs on either thread, and must cause a later Take. It is
  // set before the first frame, and is null once the reader is gone.
  void SetWake(std::function<void()> wake);
  std::vector<std::string> Take();  // It wakes the reader again if frames remain.

  size_t bytes() const { return bytes_; }  // They are added and not taken. Any thread may ask.

 private:
  void Wake();

  std::vector<std::string> added_;
  std::atomic<size_t> bytes_ = 0;
  std::mutex mutex_;
  std::deque<std::string> published_;  // Guarded by mutex_. While it has frames, a Take is due.
  std::mutex wake_mutex_;  // With only one mutex, the woken reader would wait for the writer.
  std::function<void()> wake_;
};

}  // namespace fastpath::node
