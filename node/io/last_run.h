// The file LAST_RUN in a data folder has the time at which the node last ran, in seconds since
// 1970, twice. It may be a day old. A restarted node believes its clock, and items expire by it for
// good. So a node does not start after a gap that is too long for a shutdown, until the file is
// removed.
//
// Threads: blocks in the caller's.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"

namespace fastpath::node {

// FailedPrecondition: `now_s` is over a year after the file's time. A missing or damaged file
// passes.
absl::Status CheckLastRun(const std::string& data, int64_t now_s);
// It never moves the time back, and ignores failures.
void NoteLastRun(const std::string& data, int64_t now_s);

}  // namespace fastpath::node
