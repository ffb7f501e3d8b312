// The common part of the load generators: options, runs, output. Each generator adds its own
// options and creates its target.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "bench/generator/load.h"

namespace fastpath::bench {

// Exits with code 2 and a message that points to --help.
[[noreturn]] void Refuse(const std::string& why);
// Exits with code 1, for errors that end the measurement.
[[noreturn]] void Die(const std::string& why);

// Parses a number from `low` to `high`. Calls Refuse for any other text.
uint64_t Number(const std::string& name, const std::string& text, uint64_t low, uint64_t high);
// Calls Refuse unless the value is one of the choices.
std::string OneOf(const std::string& name, const std::string& text,
                  const std::vector<std::string>& allowed);
bool YesOrNo(const std::string& name, const std::string& text);

struct Program {
  std::string usage;  // The help text. The common options are printed after it.
  // The program's own options by name ("--endpoints"), each taking a value.
  std::map<std::string, std::function<void(const std::string& value)>> options;
  std::string reads = "strong reads";  // The label in tables; an option may change it.
  MakeTarget make;                     // Called after all options were set.
};

// The whole of main: returns the exit code, 1 if any operation failed.
int RunProgram(int argc, char** argv, const Program& program);

}  // namespace fastpath::bench
