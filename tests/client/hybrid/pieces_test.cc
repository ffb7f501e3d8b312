// The pure pieces of the projector and of the stream.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/hybrid/commands/commands.h"
#include "client/hybrid/daemon/log_times.h"
#include "client/hybrid/daemon/status_page.h"
#include "client/hybrid/postgres/postgres_advice.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/stream.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/counters.h"
#include "client/hybrid/projector/fold.h"
#include "client/hybrid/projector/lanes.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/reread.h"

namespace fastpath::hybrid {
namespace {

using client::MakeItem;
using testing::ElementsAre;
using testing::HasSubstr;

TEST(Lanes, AKeyOutlivesTheUnitThatBroughtIt) {
  const std::string key(100, 'k');
  Lanes lanes;
  ASSERT_TRUE(lanes.Add(0, {key}));
  for (Lanes::Unit unit = 1; unit < 100; ++unit) {
    ASSERT_FALSE(lanes.Add(unit, {std::to_string(unit), key}));
    ASSERT_EQ(lanes.End(unit - 1), std::vector{unit});
    ASSERT_EQ(lanes.Last(key), unit);
  }
  EXPECT_TRUE(lanes.End(99).empty());
  EXPECT_EQ(lanes.Last(key), std::nullopt);
}

TEST(Lanes, AUnitRunsOnceItIsTheFirstOfAllItsKeys) {
  Lanes lanes;
  EXPECT_TRUE(lanes.Add(1, {"a"}));
  EXPECT_TRUE(lanes.Add(2, {"b"}));
  EXPECT_FALSE(lanes.Add(3, {"a", "b"}));
  EXPECT_FALSE(lanes.Add(4, {"b"}));
  EXPECT_TRUE(lanes.Add(5, {"c"}));
  EXPECT_THAT(lanes.End(1), ElementsAre());
  EXPECT_THAT(lanes.End(2), ElementsAre(3));
  EXPECT_THAT(lanes.End(3), ElementsAre(4));
  EXPECT_THAT(lanes.End(4), ElementsAre());
  EXPECT_EQ(lanes.Last("c"), 5u);
  EXPECT_THAT(lanes.End(5), ElementsAre());
  EXPECT_EQ(lanes.Last("c"), std::nullopt);
  EXPECT_EQ(lanes.size(), 0u);
}

client::Projection Change(client::Item values, std::vector<std::string> left_out = {}) {
  client::Projection row{client::Key("t", "k")};
  row.owned = {"a", "b", "c"};
  row.values = std::move(values);
  row.left_out = std::move(left_out);
  return row;
}

TEST(Fold, WhatTheNewerChangeLeftOutIsAsTheOlderOneHadIt) {
  client::Projection newer = Change(MakeItem({{"a", 2}}), {"b", "c"});
  EXPECT_TRUE(Fold(Change(MakeItem({{"a", 1}, {"b", 1}})), newer));  // It had no c.
  EXPECT_EQ(newer.values, MakeItem({{"a", 2}, {"b", 1}}));
  EXPECT_THAT(newer.left_out, ElementsAre());
}

TEST(Fold, WhatBothLeftOutStaysSo) {
  client::Projection newer = Change(MakeItem({{"a", 2}}), {"b", "c"});
  EXPECT_TRUE(Fold(Change(MakeItem({{"a", 1}, {"c", 1}}), {"b"}), newer));
  EXPECT_EQ(newer.values, MakeItem({{"a", 2}, {"c", 1}}));
  EXPECT_THAT(newer.left_out, ElementsAre("b"));
}

TEST(Fold, TheFirstOfTwoDeletionsSaysHowTheDraftsEnd) {
  for (const bool by_copy : {false, true}) {
    client::Projection first = Change({});
    first.gone = true;
    first.drafts.emplace().copy = by_copy;
    client::Projection second = first;
    second.drafts->copy = !by_copy;
    EXPECT_TRUE(Fold(first, second));
    EXPECT_EQ(second.drafts->copy, by_copy);
  }
}

// A row that moved to the key of a deleted one brought its own b, which the item does not have.
TEST(Fold, ADeletedRowGivesNothingToTheNextOfItsKey) {
  client::Projection gone = Change({});
  gone.gone = true;
  client::Projection moved = Change(MakeItem({{"a", 2}}), {"b"});
  EXPECT_FALSE(Fold(gone, moved));
  EXPECT_THAT(moved.left_out, ElementsAre("b"));
  client::Projection whole = Change(MakeItem({{"a", 2}}));
  EXPECT_TRUE(Fold(gone, whole));
  EXPECT_EQ(whole.values, MakeItem({{"a", 2}}));
  EXPECT_TRUE(Fold(moved, gone));
  EXPECT_TRUE(gone.gone);
  EXPECT_TRUE(gone.values.empty());
}

// Snapshots are printed with 64 bits, the stream tells 32 of them.
TEST(Reread, ASnapshotSeesWhatHadEnded) {
  EXPECT_TRUE(Sees("100:105:", 99));
  EXPECT_TRUE(Sees("100:105:101,103", 102));
  EXPECT_FALSE(Sees("100:105:101,103", 101));
  EXPECT_FALSE(Sees("100:105:101,103", 103));
  EXPECT_FALSE(Sees("100:105:101,103", 105));
  EXPECT_FALSE(Sees("100:105:", 107));
  EXPECT_TRUE(Sees("4294967298:4294967300:4294967299", 2));
  EXPECT_FALSE(Sees("4294967298:4294967300:4294967299", 3));
  EXPECT_TRUE(Sees("4294967298:4294967300:4294967299", 0xFFFFFFF0));
}

TEST(Stream, MessagesAreReadAsThePlainBytesSay) {
  const std::string keepalive = std::string("k\0\0\0\1\0\0\0\2", 9) + std::string(8, 'x') + '\1';
  const auto alive = ParseArrival(keepalive);
  ASSERT_TRUE(alive.ok());
  EXPECT_EQ(std::get<Keepalive>(*alive).end, 0x1'0000'0002u);
  EXPECT_TRUE(std::get<Keepalive>(*alive).reply_wanted);
  const std::string message = "w" + std::string(16, 'x') + std::string(7, '\0') + "\7message";
  const auto data = ParseArrival(message);
  ASSERT_TRUE(data.ok());
  EXPECT_EQ(std::get<Data>(*data).message, "message");
  EXPECT_EQ(std::get<Data>(*data).sent_us, 946'684'800'000'007);
  EXPECT_FALSE(ParseArrival("k").ok());
  EXPECT_FALSE(ParseArrival("").ok());
  EXPECT_FALSE(ParseArrival("wshort").ok());
}

TEST(Stream, TheFastestRecentMessageTellsHowTheClocksDiffer) {
  ServerClock clock;
  clock.Note(1'000'000, 1'205'000);
  clock.Note(1'010'000, 1'210'000);
  clock.Note(1'020'000, 1'270'000);  // It has waited in the socket.
  EXPECT_EQ(clock.ToLocalUs(1'000'000), 1'200'000);
  clock.Note(61'000'000, 61'250'000);  // The clocks have drifted apart.
  EXPECT_EQ(clock.ToLocalUs(61'000'000), 61'250'000);
}

TEST(Stream, TheStatusTellsOnePositionThreeTimes) {
  const std::string position("\0\0\0\1\0\0\0\2", 8);
  const std::string message = StatusMessage(0x1'0000'0002, 946'684'800'000'007);
  EXPECT_EQ(message, "r" + position + position + position + std::string("\0\0\0\0\0\0\0\7\0", 9));
}

TEST(Stream, AStatusCanTellAPositionAsOnlyWrittenAndAskForAReply) {
  EXPECT_EQ(StatusMessage(2, 946'684'800'000'000, /*flushed=*/false, /*reply_wanted=*/true),
            std::string("r\0\0\0\0\0\0\0\2", 9) + std::string(24, '\0') + "\1");
}

TEST(Texts, EscapesKeepCharactersAndLeaveOneLineOfUtf8) {
  EXPECT_EQ(AsUtf8("gr\xc3\xbc\n\xe9\xe2\x82"), "gr\xc3\xbc\n\\xe9\\xe2\\x82");
  EXPECT_EQ(Printable("\xe2\x82\xac\n\r\x1b\x7f"), "\xe2\x82\xac\\n\\x0d\\x1b\\x7f");
  EXPECT_EQ(Printable("\xc2\x85 \xe2\x80\xa8"), "\\xc2\\x85 \\xe2\\x80\\xa8");
  EXPECT_EQ(Printable("\xe2\x81\xa9"), "\\xe2\\x81\\xa9");
  EXPECT_EQ(InQuotes("\\\" x=\n"), R"("\\\" x=\n")");
}

TEST(Texts, ErrorsShowControlCharactersAsEscapesAndAFileGetsThemAsTheyAre) {
  testing::internal::CaptureStderr();
  PrintError("a\x1b[2J\r\nb");
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "error: a\\u001b[2J\\u000d\nb\n");
  testing::internal::CaptureStdout();
  PrintText(stdout, "a\x1b");
  EXPECT_EQ(testing::internal::GetCapturedStdout(), "a\x1b");
}

TEST(Notes, RowsThatAreNotUtf8GetNamesOfTheirOwn) {
  EXPECT_EQ(NotedRow("id=\\xe9"), "id=\\xe9");
  EXPECT_THAT(NotedRow("id=\xe9"), testing::StartsWith("id=\\xe9 #"));
  const std::string longest = NotedRow(std::string(5000, '\xff'));
  EXPECT_NE(longest, NotedRow(std::string(5001, '\xff')));
  EXPECT_EQ(NotedRow(longest), longest);
}

TEST(Advice, KnowsWhatPeopleMeetFirst) {
  EXPECT_THAT(Advice("", "connection to server at \"x\" failed: Connection refused"),
              HasSubstr("is PostgreSQL running"));
  EXPECT_THAT(Advice("55000", "logical decoding requires wal_level >= logical"),
              HasSubstr("wal_level = logical"));
  EXPECT_THAT(Advice("25006", "fastpath-pair: the pair is in read-only mode"),
              HasSubstr("read-only off"));
  EXPECT_THAT(Advice("25006", "fastpath-pair: writes to a are paused while its leader changes"),
              HasSubstr("fastpath-pair mode"));
  EXPECT_THAT(Advice("42501", "permission denied for table orders"), HasSubstr("pair check"));
  for (const char* words : {"FATAL:  must be superuser or replication role to start walsender",
                            "FATAL:  permission denied to start WAL sender",
                            "permission denied to use replication slots"}) {
    EXPECT_THAT(Advice("42501", words), HasSubstr("ALTER ROLE name REPLICATION"));
  }
  EXPECT_EQ(Advice("XX000", "something else"), "");
}

std::string LagAt(const Counters& counters, int64_t now_us) {
  const std::string text = MetricsText(counters, now_us);
  const std::string name = "\nfastpath_pair_lag_milliseconds ";
  const size_t begin = text.find(name) + name.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

TEST(MetricsText, TheLagIsThatOfTheOldestUnwrittenCommit) {
  Counters counters;
  counters.received = 150;
  counters.confirmed = 100;
  EXPECT_THAT(MetricsText(counters, 3'500'000), HasSubstr("\nfastpath_pair_lag_bytes 50\n"));
  // Acknowledging takes a moment. That makes nothing late, however old the latest commit is.
  EXPECT_EQ(LagAt(counters, 3'500'000), "0");
  counters.waiting_since_us = 1'000'000;
  EXPECT_EQ(LagAt(counters, 3'500'000), "2500");
}

TEST(MetricsText, LogThatPostgresqlDoesNotHandOverIsLateToo) {
  Counters counters;
  counters.received = 150;
  counters.unread = 200;
  counters.unread_since_us = 500'000;
  counters.waiting_since_us = 1'000'000;
  EXPECT_EQ(LagAt(counters, 3'500'000), "3000");
  counters.received = 200;
  EXPECT_EQ(LagAt(counters, 3'500'000), "2500");
}

TEST(LogTimes, TellSinceWhenSomethingIsUnread) {
  LogTimes times;
  EXPECT_EQ(times.FirstAfter(0).position, 0u);
  times.Note(100, 1);
  times.Note(100, 2);
  times.Note(200, 3);
  EXPECT_EQ(times.FirstAfter(99).us, 1);
  EXPECT_EQ(times.FirstAfter(100).us, 3);
  EXPECT_EQ(times.FirstAfter(200).position, 0u);
}

TEST(LogTimes, KeepTheOldestOfAnyNumber) {
  LogTimes times;
  for (int i = 1; i <= 100'000; ++i) times.Note(i, i);
  EXPECT_EQ(times.FirstAfter(0).us, 1);
  const LogTimes::Moment late = times.FirstAfter(99'000);
  EXPECT_GT(late.position, 99'000u);
  EXPECT_EQ(static_cast<int64_t>(late.position), late.us);
}

TEST(LogTimes, BeginAnewOnALogThatWasSetBack) {
  LogTimes times;
  times.Note(500, 1);
  times.Note(100, 2);
  EXPECT_EQ(times.FirstAfter(0).us, 2);
}

}  // namespace
}  // namespace fastpath::hybrid
