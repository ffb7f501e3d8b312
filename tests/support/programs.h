// Finds the programs that a test starts.
#pragma once

#include <filesystem>
#include <string>

namespace fastpath {

// They lie beside the test's own program, in the build or in the copy that tests/run makes.
inline std::string BuiltProgram(const std::string& name) {
  return std::filesystem::read_symlink("/proc/self/exe").replace_filename(name).string();
}

}  // namespace fastpath
