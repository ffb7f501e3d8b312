// Lists as people write them: "a, b", with spaces, a comma too many, or one entry at a time.
// Thread-safe: no state.
#pragma once

#include <string>
#include <vector>

namespace fastpath::model {

// The entries of all texts, cut at commas, without the white space around them; empty ones are left
// out.
std::vector<std::string> SplitList(const std::vector<std::string>& texts);
// Cuts at commas and at all white space, also Unicode's, which comes with pasted text.
std::vector<std::string> SplitWords(const std::string& text);

}  // namespace fastpath::model
