// The output of `fastpath-pair`'s commands. Names, rows and PostgreSQL's messages are users' text,
// so they pass through here. Thread-safe.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>
#include <string_view>

#include "partition/model/printable.h"

namespace fastpath::hybrid {

// On stderr and on a terminal, control characters other than line breaks and tabs become escapes.
// A pipe or file gets the text as it is.
inline void PrintText(std::FILE* to, std::string_view text) {
  const bool for_people = to == stderr || isatty(fileno(to)) == 1;
  const std::string shown = for_people ? model::Printable(text, "\n\t") : std::string(text);
  std::fwrite(shown.data(), 1, shown.size(), to);
}

inline void PrintTextLine(std::FILE* to, std::string_view line) {
  PrintText(to, std::string(line) + "\n");
}

}  // namespace fastpath::hybrid
