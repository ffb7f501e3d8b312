// Client::EnsureTable. It looks before it creates, so that a program's usual start only reads.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/client.h"
#include "client/internal/answers.h"
#include "client/internal/impl.h"
#include "client/internal/multi_call.h"
#include "client/internal/tables.h"
#include "partition/model/backup_rows.h"
#include "partition/model/index.h"

namespace fastpath::client {
namespace internal {
namespace {

constexpr Micros kEnsurePause_us = 50'000;

std::string KeysInWords(const api::Table& table) {
  const auto words = [](const api::KeyAttribute& key) {
    return absl::StrCat("\"", key.name(), "\" (", api::KeyType_Name(key.type()), ")");
  };
  if (table.sort_key().name().empty()) return "the key " + words(table.partition_key());
  return absl::StrCat("the keys ", words(table.partition_key()), " and ", words(table.sort_key()));
}

// Empty if `found` can serve a program that has asked for `wanted`.
std::string TableMismatch(const api::Table& found, const api::Table& wanted) {
  if (KeysInWords(found) != KeysInWords(wanted)) {
    return absl::StrCat("with ", KeysInWords(found), ", not ", KeysInWords(wanted));
  }
  if (!wanted.ttl_attribute().empty() && found.ttl_attribute() != wanted.ttl_attribute()) {
    return absl::StrCat("without the TTL attribute \"", wanted.ttl_attribute(), "\"; see SetTtl");
  }
  if (wanted.has_stream() && (!found.has_stream() || found.stream().closed() ||
                              found.stream().view() != wanted.stream().view())) {
    return absl::StrCat("without an open stream of ",
                        api::Stream::View_Name(wanted.stream().view()), "; see SetStream");
  }
  for (const api::Index& index : wanted.indexes()) {
    const api::Index* has = model::FindIndex(found, index.name());
    if (has == nullptr || has->state() == api::DELETING) {
      return absl::StrCat("without the index \"", index.name(), "\"; see AddIndex");
    }
    if (!model::SameIndex(*has, index)) {
      return absl::StrCat("with another definition of the index \"", index.name(), "\"");
    }
  }
  return "";
}

class TableEnsurer : public MultiCall<TableEnsurer> {
 public:
  TableEnsurer(Core& core, api::Table wanted, Micros timeout, Core::Done done)
      : MultiCall(core, timeout), wanted_(std::move(wanted)), done_(std::move(done)) {}

  void Look(Micros pause = 0) {
    api::Request request;
    request.mutable_describe_table()->set_name(wanted_.name());
    Call(std::move(request), Target::Group(0), &TableEnsurer::Looked, pause);
  }

 private:
  void Looked(Answer answer) {
    if (answer.reply.code() == api::TABLE_NOT_FOUND) return Create();
    if (answer.reply.code() == api::DEADLINE && !obstacle_.empty()) {
      return Refuse(api::DEADLINE, obstacle_);
    }
    if (answer.outcome != Outcome::kOk) return done_(std::move(answer));
    const api::Table& found = answer.reply.table();
    if ((found.state() != api::ACTIVE && found.state() != api::UPDATING) ||
        !found.restoring().empty()) {
      return LookAgain(absl::StrCat("is ", model::StateName(found)));
    }
    if (const std::string mismatch = TableMismatch(found, wanted_); !mismatch.empty()) {
      return Refuse(api::INVALID, "exists " + mismatch);
    }
    // The table's creator declares its counters in a second step.
    for (const std::string& counter : wanted_.counters()) {
      if (std::count(found.counters().begin(), found.counters().end(), counter) == 0) {
        return LookAgain(absl::StrCat("lacks the counter \"", counter, "\"; see AddCounters"));
      }
    }
    done_(std::move(answer));
  }

  void Create() {
    CreateTable(core_, wanted_, TimeLeft(), [self = shared_from_this()](Answer answer) {
      const api::Code code = answer.reply.code();
      const bool taken = code == api::TABLE_EXISTS || code == api::TABLE_BUSY;
      if (answer.outcome != Outcome::kRefused || !taken) return self->done_(std::move(answer));
      self->LookAgain("is being created by another call");
    });
  }

  void LookAgain(std::string obstacle) {
    obstacle_ = std::move(obstacle);
    Overdue() ? Refuse(api::DEADLINE, obstacle_) : Look(kEnsurePause_us);
  }

  void Refuse(api::Code code, const std::string& why) {
    done_(Refused(code, absl::StrCat("table \"", wanted_.name(), "\" ", why)));
  }

  const api::Table wanted_;
  Core::Done done_;
  std::string obstacle_;  // Why the table could not be used at the last look.
};

}  // namespace
}  // namespace internal

Operation<api::Table> Client::EnsureTable(api::Table table, CallOptions options) {
  return Impl::Make<api::Table>(
      impl_,
      [table = std::move(table), options](internal::Core& core, internal::Core::Done done) mutable {
        std::make_shared<internal::TableEnsurer>(
            core, std::move(table), internal::ToTimeout(options.deadline), std::move(done))
            ->Look();
      },
      internal::TableOf);
}

}  // namespace fastpath::client
