// The XML documents that a store reads: an error, a page of ListObjectsV2, and a key from STS.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fastpath::client::backup::s3 {

struct ServerError {
  std::string code;  // "NoSuchKey"
  std::string message;
};
// Both are empty if the text is not such a document. Both are short and printable.
ServerError ParseServerError(std::string_view text, const std::string& element = "/Error");

struct ListedObject {
  std::string key;
  uint64_t bytes = 0;
  int64_t modified_s = 0;  // Since the Unix epoch, by the server's clock.
};

struct Listing {
  std::vector<ListedObject> objects;
  std::vector<std::string> prefixes;  // Each ends with the delimiter.
  std::string next;                   // The continuation token. Empty: this is the last page.
};
// Nothing: the text is not a whole page.
std::optional<Listing> ParseListing(std::string_view text);

// The members of "Credentials" in an answer of STS. Empty if the text is not whole.
std::map<std::string, std::string> ParseStsCredentials(std::string_view text);

}  // namespace fastpath::client::backup::s3
