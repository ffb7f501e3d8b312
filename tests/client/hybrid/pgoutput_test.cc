#include "client/hybrid/postgres/pgoutput.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/hybrid/wire.h"

namespace fastpath::hybrid {
namespace {

using ::testing::HasSubstr;

template <typename T>
T Decode(const Wire& wire) {
  absl::StatusOr<Message> message = DecodeMessage(wire.bytes());
  EXPECT_TRUE(message.ok()) << message.status();
  if (!message.ok() || !std::holds_alternative<T>(*message)) {
    ADD_FAILURE() << "another message is expected";
    return {};
  }
  return std::get<T>(*std::move(message));
}

std::string DecodeError(std::string_view bytes) {
  const absl::StatusOr<Message> message = DecodeMessage(bytes);
  EXPECT_EQ(message.status().code(), absl::StatusCode::kDataLoss);
  return std::string(message.status().message());
}

std::vector<Wire> OneOfEach() {
  return {
      Wire('B').Long(0x16B374D848).Long(0).Int(771),
      Wire('C').Byte(0).Long(5).Long(9).Long(1'000'000),
      Wire('O').Long(5).Text("elsewhere"),
      Wire('R').Int(16384).Text("public").Text("orders").Byte('d').Short(1).Column(true, "id", 20),
      Wire('Y').Int(16400).Text("").Text("int4"),
      Wire('I').Int(16384).Byte('N').Short(3).Value("7").Byte('n').Byte('u'),
      Wire('U').Int(16384).Byte('K').Short(1).Value("6").Byte('N').Short(1).Value("7"),
      Wire('D').Int(16384).Byte('O').Short(1).Value("7"),
      Wire('T').Int(2).Byte(3).Int(16384).Int(16390),
  };
}

TEST(PgOutput, TransactionsHavePositionsAndUnixTimes) {
  const auto begin = Decode<Begin>(Wire('B').Long(0x16B374D848).Long(0).Int(771));
  EXPECT_EQ(begin.commit, 0x16B374D848u);
  EXPECT_EQ(begin.committed, 946'684'800'000'000);
  EXPECT_EQ(begin.transaction, 771u);
  const auto commit = Decode<Commit>(Wire('C').Byte(0).Long(5).Long(9).Long(1'000'000));
  EXPECT_EQ(commit.commit, 5u);
  EXPECT_EQ(commit.end, 9u);
  EXPECT_EQ(commit.committed, 946'684'801'000'000);
  const auto origin = Decode<Origin>(Wire('O').Long(5).Text("elsewhere"));
  EXPECT_EQ(origin.commit, 5u);
  EXPECT_EQ(origin.name, "elsewhere");
}

TEST(PgOutput, ARelationHasItsColumns) {
  const auto relation = Decode<Relation>(Wire('R')
                                             .Int(16384)
                                             .Text("public")
                                             .Text("orders")
                                             .Byte('i')
                                             .Short(2)
                                             .Column(true, "id", 20)
                                             .Column(false, "name", 1043, 14));
  EXPECT_EQ(
      relation,
      (Relation{
          16384, "public", "orders", 'i', {{"id", 20, -1, true}, {"name", 1043, 14, false}}}));
  EXPECT_EQ(Decode<Relation>(Wire('R').Int(1).Text("").Text("t").Byte('f').Short(0)).schema,
            "pg_catalog");
  const auto type = Decode<TypeName>(Wire('Y').Int(16400).Text("").Text("int4"));
  EXPECT_EQ(type.id, 16400u);
  EXPECT_EQ(type.schema, "pg_catalog");
  EXPECT_EQ(type.name, "int4");
}

TEST(PgOutput, AnInsertTellsNullUnchangedAndEmptyApart) {
  const auto insert = Decode<RowChange>(
      Wire('I').Int(16384).Byte('N').Short(4).Value("7").Byte('n').Byte('u').Value(""));
  EXPECT_EQ(insert.kind, RowChange::Kind::kInsert);
  EXPECT_EQ(insert.relation, 16384u);
  EXPECT_FALSE(insert.old);
  EXPECT_EQ(insert.now, (Row{Datum::Of("7"), Datum(), Datum::Unchanged(), Datum::Of("")}));
}

TEST(PgOutput, AnUpdateHasItsOldRowOnlyWhereItIsSent) {
  const auto plain = Decode<RowChange>(Wire('U').Int(1).Byte('N').Short(1).Value("7"));
  EXPECT_EQ(plain.kind, RowChange::Kind::kUpdate);
  EXPECT_FALSE(plain.old);
  const auto moved = Decode<RowChange>(
      Wire('U').Int(1).Byte('K').Short(2).Value("6").Byte('n').Byte('N').Short(2).Value("7").Value(
          "x"));
  EXPECT_EQ(moved.old, (Row{Datum::Of("6"), Datum()}));
  EXPECT_TRUE(moved.old_is_key);
  EXPECT_EQ(moved.now, (Row{Datum::Of("7"), Datum::Of("x")}));
  const auto whole = Decode<RowChange>(
      Wire('U').Int(1).Byte('O').Short(1).Value("6").Byte('N').Short(1).Value("7"));
  EXPECT_EQ(whole.old, (Row{Datum::Of("6")}));
  EXPECT_FALSE(whole.old_is_key);
}

TEST(PgOutput, ADeleteHasOnlyItsOldRow) {
  for (const char part : {'K', 'O'}) {
    const auto gone = Decode<RowChange>(Wire('D').Int(1).Byte(part).Short(1).Value("7"));
    EXPECT_EQ(gone.kind, RowChange::Kind::kDelete);
    EXPECT_EQ(gone.old, (Row{Datum::Of("7")}));
    EXPECT_EQ(gone.old_is_key, part == 'K');
    EXPECT_TRUE(gone.now.empty());
  }
}

TEST(PgOutput, Truncates) {
  EXPECT_EQ(Decode<Truncate>(Wire('T').Int(2).Byte(3).Int(16384).Int(16390)).relations,
            (std::vector<uint32_t>{16384, 16390}));
}

TEST(PgOutput, NothingMayBeMissingOrFollow) {
  for (const Wire& whole : OneOfEach()) {
    ASSERT_TRUE(DecodeMessage(whole.bytes()).ok()) << whole.bytes()[0];
    for (size_t size = 1; size < whole.bytes().size(); ++size) {
      EXPECT_THAT(DecodeError(whole.bytes().substr(0, size)), HasSubstr(", byte "));
    }
    EXPECT_THAT(DecodeError(whole.bytes() + "x"), HasSubstr(": 1 bytes follow its end"));
  }
}

TEST(PgOutput, AnErrorNamesTheMessageAndTheByte) {
  EXPECT_EQ(DecodeError(""), "an empty replication message");
  EXPECT_EQ(DecodeError("S"),
            "a replication message of the unknown kind 83; only protocol version 1 is understood");
  EXPECT_EQ(DecodeError(Wire('I').Int(1).Byte('N').Short(1).Byte('t').Int(500).Raw("abc").bytes()),
            "replication message Insert, byte 13: a column's text takes 500 bytes, and 3 are left");
  EXPECT_EQ(DecodeError(Wire('I').Int(1).Byte('N').Short(1).Byte('b').Int(1).Raw("a").bytes()),
            "replication message Insert, byte 9: a column of the unknown kind 98");
  EXPECT_EQ(DecodeError(Wire('I').Int(1).Byte('K').Short(1).Value("7").bytes()),
            "replication message Insert, byte 6: another kind of row is expected");
  EXPECT_EQ(DecodeError(Wire('D').Int(1).Byte('N').Short(1).Value("7").bytes()),
            "replication message Delete, byte 6: another kind of row is expected");
  EXPECT_EQ(DecodeError(Wire('I').Int(1).Byte('N').Short(9).bytes()),
            "replication message Insert, byte 8: 9 columns do not fit");
  EXPECT_EQ(DecodeError(Wire('R').Int(1).Text("s").Text("t").Byte('x').Short(0).bytes()),
            "replication message Relation, byte 10: an unknown replica identity");
  EXPECT_EQ(DecodeError(Wire('B').Long(1).Long(INT64_MAX).Int(1).bytes()),
            "replication message Begin, byte 17: the time is out of range");
}

}  // namespace
}  // namespace fastpath::hybrid
