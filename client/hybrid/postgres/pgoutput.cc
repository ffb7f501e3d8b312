// PostgreSQL's manual, "Logical Replication Message Formats", for protocol version 1. Integers are
// big-endian, a text ends with a zero byte, a time is microseconds since 2000-01-01.
//
//   message  := 'B' commit:u64 time:i64 transaction:u32
//             | 'C' flags:u8 commit:u64 end:u64 time:i64
//             | 'O' commit:u64 name:text
//             | 'R' relation:u32 schema:text name:text identity:u8 count:u16 column*
//             | 'Y' type:u32 schema:text name:text
//             | 'I' relation:u32 'N' row
//             | 'U' relation:u32 (('K' | 'O') row)? 'N' row
//             | 'D' relation:u32 ('K' | 'O') row
//             | 'T' count:u32 options:u8 relation:u32*
//             | 'M' flags:u8 at:u64 prefix:text length:u32 bytes
//   column   := flags:u8 name:text type:u32 modifier:i32
//   row      := count:u16 ('n' | 'u' | 't' length:u32 bytes)*
//
// An empty schema stands for pg_catalog.
#include "client/hybrid/postgres/pgoutput.h"

#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/giant_text.h"

namespace fastpath::hybrid {
namespace {

constexpr int64_t kEpochMicros = 946'684'800'000'000;  // 2000-01-01 after 1970-01-01.

// Reads one message from front to back. The first failure stays; later values are zero or
// empty, so that a decoder asks only once, in the end.
class MessageReader {
 public:
  MessageReader(const char* message, std::string_view bytes)
      : message_(message), size_(bytes.size()), rest_(bytes.substr(1)) {}

  bool ok() const { return failure_.ok(); }
  size_t left() const { return rest_.size(); }

  void Fail(const std::string& what) {
    if (!ok()) return;
    failure_ = absl::DataLossError(absl::StrCat("replication message ", message_, ", byte ",
                                                size_ - rest_.size(), ": ", what));
  }

  std::string_view Bytes(size_t size, const char* what) {
    if (ok() && size > rest_.size()) {
      Fail(absl::StrCat(what, " takes ", size, " bytes, and ", rest_.size(), " are left"));
    }
    if (!ok()) return {};
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  template <typename Integer>
  Integer Take(const char* what) {
    std::make_unsigned_t<Integer> value = 0;
    for (const char byte : Bytes(sizeof(Integer), what)) {
      value = static_cast<decltype(value)>(uint64_t{value} << 8 | static_cast<uint8_t>(byte));
    }
    return static_cast<Integer>(value);
  }

  std::string Text(const char* what) {
    const size_t end = rest_.find('\0');
    if (end == std::string_view::npos) Fail(absl::StrCat(what, " has no end"));
    std::string text(Bytes(ok() ? end : 0, what));
    Bytes(1, what);
    return text;
  }

  std::string Schema() {
    std::string schema = Text("the schema");
    return schema.empty() ? "pg_catalog" : schema;
  }

  // Microseconds since the Unix epoch.
  int64_t Time() {
    int64_t unix_micros = 0;
    if (__builtin_add_overflow(Take<int64_t>("the time"), kEpochMicros, &unix_micros)) {
      Fail("the time is out of range");
    }
    return unix_micros;
  }

  template <typename Decoded>
  absl::StatusOr<Message> Finish(Decoded decoded) {
    if (!rest_.empty()) Fail(absl::StrCat(rest_.size(), " bytes follow its end"));
    if (!ok()) return failure_;
    return Message(std::move(decoded));
  }

 private:
  const char* message_;
  size_t size_;
  std::string_view rest_;
  absl::Status failure_;
};

Datum TakeDatum(MessageReader& in) {
  const char kind = in.Take<char>("a column's kind");
  switch (kind) {
    case 'n':
      return {};
    case 'u':
      return Datum::Unchanged();
    case 't':
      return Datum::Of(TextOrStandIn(in.Bytes(in.Take<uint32_t>("a length"), "a column's text")));
    default:  // 'b', binary, is sent on request only.
      in.Fail(absl::StrCat("a column of the unknown kind ", static_cast<int>(kind)));
      return {};
  }
}

Row TakeRow(MessageReader& in) {
  const size_t count = in.Take<uint16_t>("the number of columns");
  if (count > in.left()) in.Fail(absl::StrCat(count, " columns do not fit"));
  Row row;
  row.reserve(in.ok() ? count : 0);
  while (in.ok() && row.size() < count) row.push_back(TakeDatum(in));
  return row;
}

absl::StatusOr<Message> DecodeBegin(MessageReader in) {
  Begin begin;
  begin.commit = in.Take<uint64_t>("the commit's location");
  begin.committed = in.Time();
  begin.transaction = in.Take<uint32_t>("the transaction's number");
  return in.Finish(begin);
}

absl::StatusOr<Message> DecodeCommit(MessageReader in) {
  Commit commit;
  in.Take<uint8_t>("the flags");  // None is in use.
  commit.commit = in.Take<uint64_t>("the commit's location");
  commit.end = in.Take<uint64_t>("the end's location");
  commit.committed = in.Time();
  return in.Finish(commit);
}

absl::StatusOr<Message> DecodeOrigin(MessageReader in) {
  Origin origin;
  origin.commit = in.Take<uint64_t>("the commit's location");
  origin.name = in.Text("the name");
  return in.Finish(std::move(origin));
}

absl::StatusOr<Message> DecodeRelation(MessageReader in) {
  Relation relation;
  relation.id = in.Take<uint32_t>("the relation's number");
  relation.schema = in.Schema();
  relation.name = in.Text("the name");
  relation.identity = in.Take<char>("the replica identity");
  if (std::string_view("difn").find(relation.identity) == std::string_view::npos) {
    in.Fail("an unknown replica identity");
  }
  const size_t count = in.Take<uint16_t>("the number of columns");
  while (in.ok() && relation.columns.size() < count) {
    Column column;
    column.key = (in.Take<uint8_t>("a column's flags") & 1) != 0;
    column.name = in.Text("a column's name");
    column.type = in.Take<uint32_t>("a column's type");
    column.modifier = in.Take<int32_t>("a type's modifier");
    relation.columns.push_back(std::move(column));
  }
  return in.Finish(std::move(relation));
}

absl::StatusOr<Message> DecodeType(MessageReader in) {
  TypeName type;
  type.id = in.Take<uint32_t>("the type's number");
  type.schema = in.Schema();
  type.name = in.Text("the name");
  return in.Finish(std::move(type));
}

absl::StatusOr<Message> DecodeRowChange(RowChange::Kind kind, MessageReader in) {
  RowChange change;
  change.kind = kind;
  change.relation = in.Take<uint32_t>("the relation's number");
  char part = in.Take<char>("the kind of row");
  if (kind != RowChange::Kind::kInsert && (part == 'K' || part == 'O')) {
    change.old_is_key = part == 'K';
    change.old = TakeRow(in);
    if (kind == RowChange::Kind::kDelete) return in.Finish(std::move(change));
    part = in.Take<char>("the kind of row");
  }
  if (part != 'N' || kind == RowChange::Kind::kDelete) in.Fail("another kind of row is expected");
  change.now = TakeRow(in);
  return in.Finish(std::move(change));
}

absl::StatusOr<Message> DecodeTruncate(MessageReader in) {
  Truncate truncate;
  const size_t count = in.Take<uint32_t>("the number of relations");
  in.Take<uint8_t>("the options");  // CASCADE and RESTART IDENTITY: nothing to rows.
  while (in.ok() && truncate.relations.size() < count) {
    truncate.relations.push_back(in.Take<uint32_t>("a relation's number"));
  }
  return in.Finish(std::move(truncate));
}

}  // namespace

absl::StatusOr<Message> DecodeMessage(std::string_view bytes) {
  if (bytes.empty()) return absl::DataLossError("an empty replication message");
  switch (bytes[0]) {
    case 'B':
      return DecodeBegin({"Begin", bytes});
    case 'C':
      return DecodeCommit({"Commit", bytes});
    case 'O':
      return DecodeOrigin({"Origin", bytes});
    case 'R':
      return DecodeRelation({"Relation", bytes});
    case 'Y':
      return DecodeType({"Type", bytes});
    case 'I':
      return DecodeRowChange(RowChange::Kind::kInsert, {"Insert", bytes});
    case 'U':
      return DecodeRowChange(RowChange::Kind::kUpdate, {"Update", bytes});
    case 'D':
      return DecodeRowChange(RowChange::Kind::kDelete, {"Delete", bytes});
    case 'T':
      return DecodeTruncate({"Truncate", bytes});
    default:
      return absl::DataLossError(absl::StrCat("a replication message of the unknown kind ",
                                              static_cast<int>(static_cast<uint8_t>(bytes[0])),
                                              "; only protocol version 1 is understood"));
  }
}

}  // namespace fastpath::hybrid
