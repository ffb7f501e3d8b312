// The checks of this release's programs. A failed one ends the program, and names its line.
#pragma once

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

#define REQUIRE(...) RequireAt(__LINE__, static_cast<bool>(__VA_ARGS__), #__VA_ARGS__)
// Gives the answer of a call that must succeed. Waits first if the call returns an operation.
#define MUST(...) AnswerAt(__LINE__, __VA_ARGS__)

inline constexpr std::chrono::milliseconds kPatience = std::chrono::seconds(60);

inline void RequireAt(int line, bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "line %d failed: %s\n", line, what.c_str());
  std::_Exit(1);
}

// Takes an Operation, a Result, an Expected or a StatusOr.
template <class Outcome>
auto AnswerAt(int line, Outcome outcome) {
  if constexpr (requires { std::move(outcome).Wait(); }) {
    return AnswerAt(line, std::move(outcome).Wait());
  } else {
    if constexpr (requires { outcome.failure(); }) {
      if (!outcome.ok()) RequireAt(line, false, outcome.failure().message);
    } else if constexpr (requires { outcome.error(); }) {
      if (!outcome.ok()) RequireAt(line, false, outcome.error().message);
    } else {
      RequireAt(line, outcome.ok(), outcome.status().ToString());
    }
    return std::move(*outcome);
  }
}
