// `item update --where` and `item delete --where`.
#include <sys/stat.h>

#include <cstdio>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/tools/cli/bulk/commands.h"
#include "client/tools/cli/bulk/matches.h"
#include "client/tools/cli/bulk/steps.h"
#include "client/tools/cli/bulk/undo_file.h"
#include "client/tools/cli/progress.h"
#include "client/tools/cli/schema.h"
#include "client/tools/cli/surprises.h"
#include "partition/expression/evaluate.h"
#include "partition/model/codec.h"
#include "partition/model/index.h"

namespace fastpath::client::cli {
namespace {

class BulkChange {
 public:
  BulkChange(Context& context, const api::Table& table, const std::optional<Update>& update,
             const std::string& save, const BulkMatches& matches)
      : context_(context),
        table_(table),
        update_(update),
        save_(save),
        count_(matches.count + matches.spared),
        progress_(update ? "updating" : "deleting", count_, context.json),
        spared_(matches.spared) {}

  Exit Run(ItemSpool& matches) {
    CatchBulkInterrupts();
    if (!save_.empty()) {
      Check(file_.Create(save_, {table_.name(), table_.space(),
                                 absl::BytesToHexString(context_.map()->cluster_id())}));
    }
    std::vector<Item> batch;
    size_t bytes = 0;
    const size_t growth = update_ ? update_->proto().ByteSizeLong() : 0;
    Check(matches.Read([&](Item match) {
      if (!GoesOn()) return absl::CancelledError();
      bytes += *match.Get<uint64_t>("bytes") + growth;
      batch.push_back(std::move(match));
      if (batch.size() < kBulkBatchItems && bytes < kBulkBatchBytes) return absl::OkStatus();
      RunBatch(std::exchange(batch, {}));
      bytes = 0;
      return absl::OkStatus();
    }));
    if (!batch.empty() && GoesOn()) RunBatch(batch);
    return Finish();
  }

 private:
  bool GoesOn() const { return !stop_ && !BulkInterrupted(); }

  void Check(const absl::Status& status) {
    if (status.ok() || absl::IsCancelled(status) || stop_) return;
    stop_ = Failure{Outcome::kRefused, api::INVALID, std::string(status.message())};
  }

  void Spare(const Item& item, const std::string& why) {
    progress_.Clear();
    ListSpared(context_, table_, item, "spared: " + why);
    ++spared_;
  }

  void RunBatch(const std::vector<Item>& matches) {
    std::vector<SavedChange> batch = Plan(matches);
    if (batch.empty()) return;
    if (!save_.empty()) Check(file_.AddItems(batch));
    if (stop_) return;
    const auto results =
        RunDespiteBudget<WriteAnswer>(batch.size(), [&](size_t i) { return Write(batch[i]); });
    for (size_t i = 0; i < batch.size(); ++i) {
      batch[i].state = SavedChange::State::kNotWritten;
      Note(results[i], batch[i]);
    }
    if (!save_.empty()) Check(file_.AddOutcome(batch));
    progress_.Show(written_, written_ + spared_);
  }

  // The matches that still have the version that was counted.
  std::vector<SavedChange> Plan(const std::vector<Item>& matches) {
    std::vector<const Item*> keys;
    for (const Item& match : matches) keys.push_back(&match.Find("key")->map());
    const auto has_changed = [&](size_t i, const GetAnswer& got) {
      return got.version != *matches[i].Get<uint64_t>("version");
    };
    Result<std::vector<GetAnswer>> read =
        ReadAgain(context_.client(), table_, keys, [&](size_t i, GetAnswer& got) {
          if (got.item && has_changed(i, got)) got.item = Item();
        });
    if (!read.ok()) stop_ = read.failure();
    std::vector<SavedChange> batch;
    for (size_t i = 0; read.ok() && i < keys.size(); ++i) {
      GetAnswer& got = (*read)[i];
      if (!got.item || has_changed(i, got)) {
        Spare(*keys[i], got.item ? "it has changed" : "it is gone");
        continue;
      }
      SavedChange change{.before = *std::move(got.item), .version = got.version};
      const absl::Status applied =
          update_ ? expression::Apply(update_->proto(), change.after.emplace(change.before))
                  : absl::OkStatus();
      if (applied.ok()) batch.push_back(std::move(change));
      if (!applied.ok()) Spare(*keys[i], std::string(applied.message()));
    }
    return batch;
  }

  Operation<WriteAnswer> Write(const SavedChange& change) {
    const Key key = KeyOfBulkItem(table_, change.before);
    const Condition unchanged = StillHasVersion(change.version);
    if (update_) return context_.client().Update(key, *update_, unchanged);
    return context_.client().Delete(key, unchanged);
  }

  void Note(const Result<WriteAnswer>& result, SavedChange& change) {
    if (result.ok()) {
      change.state = SavedChange::State::kWritten;
      change.new_version = result->version;
      ++written_;
    } else if (ConcernsOneItem(result.failure())) {
      // A table with protected attributes refuses all items with the same long message.
      const std::string why = WhyRefused(result.failure());
      const bool again = std::exchange(last_refusal_, why) == why && result.code() == api::INVALID;
      Spare(change.before, again ? "refused like the last one" : why);
    } else if (result.unknown()) {
      change.state = SavedChange::State::kUnknown;
      progress_.Clear();
      ListSpared(context_, table_, change.before, "unknown: it may be written");
      ++unknown_;
      stop_ = result.failure();
    } else if (!stop_) {
      stop_ = result.failure();
    }
  }

  Exit Finish() {
    progress_.Clear();
    const uint64_t left = count_ - written_ - spared_ - unknown_;
    const char* verb = update_ ? "updated" : "deleted";
    if (context_.json) {
      JsonWriter json;
      json.BeginObject().Name("matched").Number(count_).Name(verb).Number(written_);
      json.Name("spared").Number(spared_).Name("unknown").Number(unknown_);
      PrintLine(json.Name("not_tried").Number(left).EndObject().text());
    } else {
      PrintLine(absl::StrCat(verb, " ", Thousands(written_), " of ", Thousands(count_), " items",
                             spared_ > 0 ? ", spared " + Thousands(spared_) : "",
                             left > 0 ? ", stopped before " + Thousands(left) : ""));
    }
    std::fflush(stdout);
    if (written_ + unknown_ == 0) file_.Remove();
    if (written_ + unknown_ > 0 && !save_.empty()) {
      PrintNote(absl::StrCat("Undo with: fastpath", context_.connection_options, " item undo ",
                             table_.name(), " ", save_.starts_with('-') ? "./" : "",
                             WordForShell(save_)));
    }
    if (stop_) return Report(context_, *stop_);
    return written_ == count_ ? kOk : kRefused;
  }

  Context& context_;
  const api::Table& table_;
  const std::optional<Update>& update_;
  const std::string& save_;
  const uint64_t count_;
  Progress progress_;
  UndoWriter file_;
  std::optional<Failure> stop_;
  std::string last_refusal_;
  uint64_t written_ = 0;
  uint64_t spared_;
  uint64_t unknown_ = 0;
};

// An item that is older than an index may have a value that the index's key now forbids.
std::string WhyIrreversible(const api::Table& table, const std::optional<Update>& update,
                            const Item& item) {
  if (table.indexes().empty()) return "";
  Item after = update ? item : Item();
  if (update && !expression::Apply(update->proto(), after).ok()) return "";
  if (HasExpiredIn(table, after)) after = Item();
  const absl::Status fits =
      model::CheckIndexKeys(table, model::EncodeItem(item), model::EncodeItem(after));
  return fits.ok() ? "" : absl::StrCat("an undo could not restore it: ", fits.message());
}

Exit AskBeforeChange(const Context& context, const BulkMatches& matches, bool updates, bool yes) {
  const std::string count = absl::StrCat(Thousands(matches.count),
                                         matches.of_all ? " of " + Thousands(*matches.of_all) : "",
                                         " items on ", context.place(), " match.");
  const bool terminal = CanAsk();
  if (yes || !terminal || matches.count == 0) {
    PrintNote(count);
    if (yes || terminal) return kOk;
    PrintError("nothing was changed: without a terminal, add --yes");
    return kUsage;
  }
  return Ask(absl::StrCat(count, updates ? " Update" : " Delete", " them?"));
}

// These mistakes should not cost a search first.
Exit CheckBulkChange(const api::Table& table, const std::optional<Update>& update,
                     const std::string& save) {
  if (update && update->proto().ByteSizeLong() == 0) {
    PrintError("nothing to change: add --set, --add, --remove, --delete or --update");
    return kUsage;
  }
  const absl::Status valid =
      update ? expression::ValidateUpdate(table, update->proto()) : absl::OkStatus();
  if (!valid.ok()) {
    PrintError(std::string(valid.message()));
    return kUsage;
  }
  struct stat there {};
  if (save.empty() || lstat(save.c_str(), &there) != 0) return kOk;
  PrintError(absl::StrCat("--save: ", save, " exists already. Name a new file"));
  return kRefused;
}

}  // namespace

void AddBulkOptions(CLI::App& command, BulkArguments& arguments) {
  const auto is_file = [](const std::string& path) {
    const bool local = !path.empty() && path != "-" && !absl::StrContains(path, "://");
    return local ? "" : "it needs the name of a new file on this machine";
  };
  const auto is_named = [](const std::string& name) { return name.empty() ? "it is empty" : ""; };
  for (CLI::Option* option :
       {command
            .add_option("--save", arguments.save,
                        "Keep the old items in this new file, for item undo")
            ->check(is_file),
        command.add_option("--index", arguments.index, "Search only the items of this index")
            ->check(is_named),
        command.add_flag("-y,--yes", arguments.yes, "Do not ask; needed without a terminal")}) {
    option->needs("--where")->excludes("--key")->group("All matching items");
  }
  command.footer(
      "With --where and no --key, it counts the matches, asks, and writes those that have not\n"
      "changed since. That is no transaction. Exit code 1: it spared some items, or stopped.");
}

Exit ChangeMatches(Context& context, const std::string& table, const std::string& where,
                   const std::optional<Update>& update, const std::vector<Path>& respelled,
                   const BulkArguments& arguments) {
  const std::optional<Conjuncts> conjuncts = ParseWhereOption(context, where);
  if (!conjuncts) return kUsage;
  Exit exit = kOk;
  const std::optional<api::Table> described = Describe(context, table, exit);
  if (!described) return exit;
  if (!context.map().ok()) return Report(context, context.map().failure());
  const api::Index* index =
      arguments.index.empty() ? nullptr : IndexNamed(*described, arguments.index);
  if (index == nullptr && !arguments.index.empty()) return kRefused;
  if (exit = CheckBulkChange(*described, update, arguments.save); exit != kOk) return exit;
  std::string string_stays;
  const auto obstacle = [&](const Item& item) {
    if (string_stays.empty()) string_stays = WhyStringStays(respelled, item);
    return arguments.save.empty() ? "" : WhyIrreversible(*described, update, item);
  };
  BulkMatches matches;
  exit = FindMatches(context, *described, index, *conjuncts, obstacle, matches);
  if (exit == kOk && !string_stays.empty()) {
    PrintError("in a match, " + string_stays);
    exit = kRefused;
  }
  if (exit != kOk) {
    PrintNote("nothing was changed");
    return exit;
  }
  if (matches.spared > 0) {
    PrintNote(absl::StrCat("The ", Thousands(matches.spared),
                           " items above match too, but stay as they are. "
                           "To change them for good, leave out --save."));
  }
  if (matches.count > 0) NoteOtherStores(*described);
  if (exit = AskBeforeChange(context, matches, update.has_value(), arguments.yes); exit != kOk)
    return exit;
  return BulkChange(context, *described, update, arguments.save, matches).Run(matches.spool);
}

}  // namespace fastpath::client::cli
