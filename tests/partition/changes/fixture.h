// Helpers for tables with a stream, a journal and write-behind.
#pragma once

#include <string>
#include <vector>

#include "partition/model/seed.h"
#include "tests/partition/project_fixture.h"

namespace fastpath::partition::testing {

inline constexpr uint32_t kStreamSpace = 60;
inline constexpr uint32_t kOwedSpace = 61;
inline constexpr uint32_t kJournalSpace = 62;

// Table "items" with projections and a stream of both images. It writes "draft" and "note" behind.
inline api::Table WatchedTable(uint64_t revision = 1) {
  api::Table table = ProjectedTable({}, revision);
  table.mutable_stream()->set_space(kStreamSpace);
  table.mutable_stream()->set_view(api::Stream::NEW_AND_OLD_IMAGES);
  table.mutable_write_behind()->set_space(kOwedSpace);
  table.mutable_write_behind()->set_limit_bytes(1 << 30);
  table.mutable_write_behind()->add_attributes("draft");
  table.mutable_write_behind()->add_attributes("note");
  return table;
}

inline api::Table TableWithRowIds() {
  api::Table table = WatchedTable();
  table.mutable_write_behind()->set_row_ids(true);
  return table;
}

// A row for the item "a", whose source owns "n" and "ttl", and has both drafts.
struct DraftRow {
  uint64_t position = 0;
  std::string row = {};  // Empty: it is deleted, if it has drafts.
  uint64_t saved = 0;
  model::Item columns = {};
  bool left_out = false;
  bool reread = false;
  bool copy = false;
  std::vector<std::string> added = {};
  bool adopts = false;
  model::Item values = {};
  bool has_drafts = true;

  command::Write Write() const {
    command::Write write = Row{
        .position = position,
        .values = values,
        .gone = has_drafts && row.empty(),
        .owned = {"n", "ttl"}}.Write();
    if (!has_drafts) return write;
    api::Project::Drafts& drafts = *write.mutable_project()->mutable_drafts();
    drafts.add_names("draft");
    drafts.add_names("note");
    drafts.set_row(row);
    drafts.set_saved(saved);
    drafts.set_values(model::EncodeItem(columns));
    drafts.set_left_out(left_out);
    drafts.set_reread(reread);
    drafts.set_copy(copy);
    drafts.mutable_added()->Assign(added.begin(), added.end());
    drafts.set_adopts(adopts);
    return write;
  }
};

inline api::Table JournaledTable(uint64_t revision = 1) {
  api::Table table = TableOf(kTable, kSpace);
  table.set_revision(revision);
  table.set_recovery_days(1);
  table.mutable_journal()->set_space(kJournalSpace);
  table.mutable_journal()->set_view(api::Stream::NEW_IMAGE);
  return table;
}

// A seed for both drafts of the item "a".
inline command::Write SeedOf(Stamp version, model::Item values, bool gone = false) {
  return Row{.position = version,
             .values = std::move(values),
             .gone = gone,
             .owned = {"draft", "note"},
             .source = model::kSeedSource}
      .Write();
}

inline command::Command TrimOf(uint64_t through, uint64_t offset) {
  command::Command command;
  command.mutable_trim_stream()->set_space(kStreamSpace);
  command.mutable_trim_stream()->set_through(through);
  command.mutable_trim_stream()->set_offset(offset);
  return command;
}

inline command::Command ReceiptOf(const api::Key& key, Stamp version,
                                  const std::string& refusal = "") {
  command::Command command;
  command.mutable_settle_owed()->set_space(kSpace);
  api::Receipt& receipt = *command.mutable_settle_owed()->add_receipts();
  *receipt.mutable_key() = key;
  receipt.set_version(version);
  receipt.set_refusal(refusal);
  return command;
}

inline StreamAnswer StreamAfter(Replica& replica, uint64_t after,
                                api::ReadStreamRequest request = {}) {
  request.set_table(kTable);
  request.set_after(after);
  std::optional<StreamAnswer> page;
  replica.machine().ReadStream(request, [&](auto answer) { page = answer.value(); });
  replica.Wait([&] { return page.has_value(); });
  return *page;
}

inline StreamAnswer JournalAfter(Replica& replica, uint64_t after, uint32_t id = 0) {
  api::ReadStreamRequest request;
  request.set_group(id);
  request.set_journal(true);
  request.set_space(kJournalSpace);
  return StreamAfter(replica, after, request);
}

// All pages together.
inline api::ReadOwedResult OwedOf(Replica& replica,
                                  api::ReadOwedRequest::Rows rows = api::ReadOwedRequest::ALL) {
  api::ReadOwedRequest request;
  request.set_table(kTable);
  request.set_rows(rows);
  request.set_limit(3);
  api::ReadOwedResult all;
  do {
    std::optional<OwedAnswer> page;
    replica.machine().ReadOwed(request, [&](auto answer) { page = answer.value(); });
    replica.Wait([&] { return page.has_value(); });
    EXPECT_FALSE(page->refusal.has_value());
    all.MergeFrom(page->result);
    request.set_after(page->result.after());
  } while (!request.after().empty());
  return all;
}

}  // namespace fastpath::partition::testing
