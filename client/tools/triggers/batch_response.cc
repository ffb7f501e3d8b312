#include "client/tools/triggers/batch_response.h"

#include <simdjson.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"

namespace fastpath::client::triggers {
namespace {

// As Folded leaves them.
constexpr char kFailuresMember[] = "batchitemfailures";
constexpr char kIdentifierMember[] = "itemidentifier";

absl::Status Malformed(const std::string& how) {
  return absl::InvalidArgumentError("the handler's response " + how);
}

// Only the letters in lower case, digits and square brackets. Each language spells names its own
// way.
std::string Folded(std::string_view text) {
  std::string folded;
  for (const char c : text) {
    if (absl::ascii_isalnum(c) || c == '[' || c == ']') folded += absl::ascii_tolower(c);
  }
  return folded;
}

std::vector<simdjson::dom::element> MembersNamed(simdjson::dom::element json, const char* name) {
  std::vector<simdjson::dom::element> members;
  simdjson::dom::object object;
  if (json.get(object) != simdjson::SUCCESS) return members;
  for (const auto member : object) {
    if (Folded(member.key) == name) members.push_back(member.value);
  }
  return members;
}

// The event's size if no record has this number.
size_t PlaceInEvent(simdjson::dom::element number, Records event) {
  std::string_view text;
  if (number.get(text) != simdjson::SUCCESS) return event.size();
  return static_cast<size_t>(std::ranges::find(event, text, &Record::number) - event.begin());
}

absl::StatusOr<size_t> FirstFailureIn(const std::string& json, Records event) {
  simdjson::dom::parser parser;
  simdjson::dom::element list;
  if (parser.parse(json).get(list) != simdjson::SUCCESS)
    return Malformed("has a list of failures that cannot be read");
  simdjson::dom::array failures;
  if (list.is_null()) return event.size();
  if (list.get(failures) != simdjson::SUCCESS) return Malformed("has no list of failures");
  size_t first = event.size();
  for (const simdjson::dom::element failure : failures) {
    const auto numbers = MembersNamed(failure, kIdentifierMember);
    if (numbers.size() != 1 || !numbers[0].is_string()) {
      return Malformed("has a failure without a string in itemIdentifier");
    }
    const size_t place = PlaceInEvent(numbers[0], event);
    if (place == event.size()) return Malformed("names no SequenceNumber of its event");
    first = std::min(first, place);
  }
  return first;
}

// The parts of a response that can name failures.
struct Report {
  std::vector<std::string> lists;  // The JSON of each member batchItemFailures.
  std::vector<std::string> bare;   // The strings of a response that is a list.
};

// It skips all other values, since simdjson refuses some valid ones: half of a surrogate pair, or
// an integer beyond 64 bits. Nothing: the response is not JSON.
std::optional<Report> ReportIn(const std::string& response) try {
  using simdjson::ondemand::json_type;
  const simdjson::padded_string padded(response);
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document json = parser.iterate(padded);
  const json_type type = json.type();
  Report report;
  std::string_view text;
  if (type == json_type::object) {
    for (simdjson::ondemand::field member : json.get_object()) {
      if (member.unescaped_key().get(text) == simdjson::SUCCESS && Folded(text) == kFailuresMember)
        report.lists.emplace_back(std::string_view(simdjson::to_json_string(member.value())));
    }
  } else if (type == json_type::array) {
    for (simdjson::ondemand::value entry : json.get_array()) {
      if (json_type(entry.type()) == json_type::string)
        report.bare.push_back(Folded(entry.raw_json_token()));
    }
  } else if (simdjson::dom::parser whole; type != json_type::string) {
    if (whole.parse(padded).error() != simdjson::SUCCESS) return std::nullopt;
  }
  // A handler may print its report after another document.
  const bool more = (type == json_type::object || type == json_type::array) &&
                    json.current_location().error() == simdjson::SUCCESS;
  return more ? std::nullopt : std::optional(std::move(report));
} catch (const simdjson::simdjson_error&) {
  return std::nullopt;
}

bool MentionsFailures(const std::string& folded) {
  return absl::StrContains(folded, std::string("[") + kIdentifierMember) ||
         absl::StrContains(folded, std::string(kFailuresMember) + "[");
}

std::string WithoutEmptyLists(const std::string& response) {
  return absl::StrReplaceAll(Folded(response), {{"[]", " "}});
}

// Finds a bare list of failures, one under another name, and one inside a "body" or other string.
// The identifier's name alone is no failure: a handler may return an item that has such a name.
bool HasMisplacedFailures(const std::string& response, const Report& report, Records event) {
  const std::string text = WithoutEmptyLists(response);
  const auto is_named = [&](const Record& record) {
    return absl::StrContains(text, kIdentifierMember + record.number) ||
           std::ranges::count(report.bare, record.number) > 0;
  };
  return std::ranges::any_of(event, is_named) || MentionsFailures(text);
}

}  // namespace

absl::StatusOr<size_t> CountHandled(const std::string& response, Records event) {
  if (absl::StripAsciiWhitespace(response).empty()) return event.size();
  const std::optional<Report> report = ReportIn(response);
  if (!report) return Malformed("is not JSON");
  if (report->lists.empty() && HasMisplacedFailures(response, *report, event)) {
    return Malformed("names failures, but not in a member batchItemFailures at its top");
  }
  size_t handled = event.size();
  for (const std::string& list : report->lists) {
    const absl::StatusOr<size_t> first = FirstFailureIn(list, event);
    if (!first.ok()) return first.status();
    handled = std::min(handled, *first);
  }
  return handled;
}

bool NamesFailures(const std::string& response) {
  const std::optional<Report> report = ReportIn(response);
  if (!report) return MentionsFailures(WithoutEmptyLists(response));
  return std::ranges::any_of(report->lists, [](const std::string& list) {
    return list.starts_with('[') && list.find_first_not_of("[] \t\r\n") != list.npos;
  });
}

}  // namespace fastpath::client::triggers
