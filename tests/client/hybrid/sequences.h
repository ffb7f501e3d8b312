// Tries a model of a pure class with all short sequences of events.
#pragma once

#include <gtest/gtest.h>

#include <cstddef>
#include <string>
#include <string_view>

namespace fastpath::hybrid {

// An event is a letter. Model::On returns false if it cannot happen now.
template <class Model>
void TryAllSequences(const Model& model, std::string_view events, size_t length,
                     const std::string& past = "") {
  if (past.size() == length) return;
  for (const char event : events) {
    if (testing::Test::HasFailure()) return;
    Model next = model;
    const bool happened = next.On(event);
    ASSERT_FALSE(testing::Test::HasFailure()) << "after " << past << event;
    if (happened) TryAllSequences(next, events, length, past + event);
  }
}

}  // namespace fastpath::hybrid
