#include "bench/join/processor_time.h"

#include <unistd.h>

#include <fstream>
#include <iterator>
#include <sstream>

#include "absl/strings/str_cat.h"

namespace fastpath::bench {
namespace {

std::vector<std::string> WordsOf(std::istream&& text) {
  return {std::istream_iterator<std::string>(text), {}};
}

// The fields utime, stime, cutime and cstime are the 12th to 15th after the process's name.
double OwnTicks(const std::string& pid) {
  std::string stat;
  if (!std::getline(std::ifstream(absl::StrCat("/proc/", pid, "/stat")), stat)) return 0;
  const std::vector<std::string> fields =
      WordsOf(std::istringstream(stat.substr(stat.rfind(')') + 1)));
  double ticks = 0;
  for (size_t i = 11; i < 15; ++i) ticks += std::stod(fields.at(i));
  return ticks;
}

}  // namespace

double ProcessorSeconds(const std::vector<std::string>& pids) {
  double seconds = 0;
  for (const std::string& pid : pids) {
    seconds += OwnTicks(pid) / static_cast<double>(sysconf(_SC_CLK_TCK));
    seconds += ProcessorSeconds(
        WordsOf(std::ifstream(absl::StrCat("/proc/", pid, "/task/", pid, "/children"))));
  }
  return seconds;
}

}  // namespace fastpath::bench
