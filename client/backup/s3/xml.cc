#include "client/backup/s3/xml.h"

#include <expat.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "client/backup/s3/http.h"
#include "partition/auth/sigv4.h"

namespace fastpath::client::backup::s3 {
namespace {

constexpr size_t kErrorTextLimitBytes = 300;

// Calls `ended` at the end of each element, with a path such as "/Error/Code" and its text.
class XmlWalk {
 public:
  using Ended = std::function<void(const std::string& path, const std::string& text)>;

  static bool Run(std::string_view document, const Ended& ended) {
    const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
        XML_ParserCreate(nullptr), XML_ParserFree);
    if (parser == nullptr || document.size() > kAnswerLimitBytes) return false;
    XmlWalk walk(parser.get(), ended);
    XML_SetUserData(parser.get(), &walk);
    XML_SetElementHandler(parser.get(), OnStart, OnEnd);
    XML_SetCharacterDataHandler(parser.get(), OnText);
    XML_SetStartDoctypeDeclHandler(parser.get(), OnDoctype);
    return XML_Parse(parser.get(), document.data(), static_cast<int>(document.size()), 1) ==
           XML_STATUS_OK;
  }

 private:
  XmlWalk(XML_Parser parser, const Ended& ended) : parser_(parser), ended_(ended) {}

  static void OnStart(void* self, const char* name, const char** /*attributes*/) {
    auto& walk = *static_cast<XmlWalk*>(self);
    walk.path_.append("/").append(name);
    walk.text_.clear();
  }
  static void OnText(void* self, const char* text, int bytes) {
    static_cast<XmlWalk*>(self)->text_.append(text, static_cast<size_t>(bytes));
  }
  static void OnEnd(void* self, const char* /*name*/) {
    auto& walk = *static_cast<XmlWalk*>(self);
    walk.ended_(walk.path_, std::exchange(walk.text_, {}));
    walk.path_.resize(walk.path_.rfind('/'));
  }
  // S3 sends none, and its entities could make a small document huge.
  static void OnDoctype(void* self, const char*, const char*, const char*, int) {
    XML_StopParser(static_cast<XmlWalk*>(self)->parser_, XML_FALSE);
  }

  XML_Parser parser_;
  const Ended& ended_;
  std::string path_;
  std::string text_;
};

// S3 writes a blank as a plus sign.
void DecodeListedKey(std::string& key) {
  std::ranges::replace(key, '+', ' ');
  key = auth::UriDecoded(key);
}

std::optional<int64_t> ListedSeconds(const std::string& text) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, nullptr)) return std::nullopt;
  return std::clamp<int64_t>(absl::ToUnixSeconds(time), 0, int64_t{1} << 40);
}

// Collects a page from the elements of ListBucketResult.
struct ListingParts {
  void Add(std::string_view path, const std::string& text) {
    if (path == "/Contents/Key") key = text;
    if (uint64_t size = 0; path == "/Contents/Size" && absl::SimpleAtoi(text, &size)) bytes = size;
    if (path == "/Contents/LastModified") modified_s = ListedSeconds(text);
    if (path == "/CommonPrefixes/Prefix") page.prefixes.push_back(text);
    if (path == "/NextContinuationToken") page.next = text;
    if (path == "/IsTruncated") truncated = text;
    if (path == "/EncodingType") encoded = text == "url";
    if (path != "/Contents") return;
    whole = whole && key && bytes && modified_s;
    if (whole) page.objects.push_back({*key, *bytes, *modified_s});
    key.reset();
    bytes.reset();
    modified_s.reset();
  }

  Listing page;
  std::string truncated;
  bool encoded = false;
  bool whole = true;
  // Of the present object:
  std::optional<std::string> key;
  std::optional<uint64_t> bytes;
  std::optional<int64_t> modified_s;
};

}  // namespace

ServerError ParseServerError(std::string_view text, const std::string& element) {
  ServerError error;
  const bool parsed = XmlWalk::Run(text, [&](const std::string& path, const std::string& value) {
    if (path != element + "/Code" && path != element + "/Message") return;
    (path.ends_with("Code") ? error.code : error.message) =
        absl::CHexEscape(value.substr(0, kErrorTextLimitBytes));
  });
  return parsed ? error : ServerError();
}

std::optional<Listing> ParseListing(std::string_view text) {
  static constexpr std::string_view kRoot = "/ListBucketResult";
  ListingParts parts;
  const bool parsed = XmlWalk::Run(text, [&](const std::string& path, const std::string& value) {
    if (path.starts_with(kRoot)) parts.Add(std::string_view(path).substr(kRoot.size()), value);
  });
  Listing& page = parts.page;
  if (parts.truncated == "false") page.next.clear();
  const bool ends = parts.truncated == "false" || (parts.truncated == "true" && !page.next.empty());
  if (!parsed || !parts.whole || !ends) return std::nullopt;
  if (parts.encoded) {
    for (ListedObject& object : page.objects) DecodeListedKey(object.key);
    for (std::string& prefix : page.prefixes) DecodeListedKey(prefix);
  }
  return std::move(page);
}

std::map<std::string, std::string> ParseStsCredentials(std::string_view text) {
  std::map<std::string, std::string> members;
  const bool parsed = XmlWalk::Run(text, [&](std::string_view path, const std::string& value) {
    const size_t slash = path.rfind('/');
    if (path.substr(0, slash).ends_with("Result/Credentials")) {
      members.emplace(path.substr(slash + 1), value);
    }
  });
  if (!parsed) members.clear();
  return members;
}

}  // namespace fastpath::client::backup::s3
