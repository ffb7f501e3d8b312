// Reads items from JSON in any arrangement: one object on each line, objects over several lines,
// lists of objects, the answers, requests and exports of DynamoDB, and models of NoSQL Workbench
// (json_form.h). Only the current item of a list is in memory, but all items of a model.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "client/common/formats/input.h"
#include "client/common/formats/json.h"
#include "client/common/formats/json_cut.h"
#include "client/common/formats/json_form.h"
#include "client/common/formats/record.h"

namespace fastpath::client::formats {

class JsonReader : public Reader {
 public:
  // `dialect`: the dialect of the items; if not set, the first item shows it. `as_it_stands`: every
  // object is an item, and is not searched for wrapped items or lists.
  JsonReader(Input& input, const api::Table& table, std::optional<Dialect> dialect,
             bool as_it_stands);

  std::optional<Record> Next() override;
  std::string About() const override;
  std::string Remark() const override { return remark_; }

 private:
  enum class Place { kTop, kList, kMembers };  // kMembers: in an object that holds the list.

  bool typed() const { return item_form_ && item_form_->dialect == Dialect::kTyped; }

  std::optional<Record> AtTop();
  std::optional<Record> InList();
  std::optional<Record> InMembers();
  std::optional<Record> AtEnd();
  bool BeginList(std::string_view object, bool whole, std::optional<Record>& wrong);
  bool TakeModel(std::string_view object);
  void EnterList(Place back);

  std::optional<Record> TakeLine();
  std::optional<Record> TakeObject(JsonCut cut);
  Record Parse(std::string_view object);
  Record Accept(std::string_view text, model::Item item) const;
  JsonCut Cut(bool item);
  JsonCut LookBeyond(JsonCut new_line);
  void NoteMember(const std::string& name, std::string_view value);
  bool SkipSpace();
  char NextOnLine(size_t from);
  std::string_view RestOfLine(size_t from);
  Record Wrong(std::string what, std::string_view text = "", size_t at = 0) const;
  Record Last(std::string what);  // An error after which nothing can be read.

  Input& input_;
  const api::Table& table_;
  const std::optional<Dialect> dialect_;
  const bool as_it_stands_;
  std::optional<ItemForm> item_form_;
  std::optional<ListForm> list_form_;
  std::string about_model_;
  std::deque<Record> of_model_;  // Read, but not returned yet.
  JsonParser parser_;
  Place place_ = Place::kTop;
  Place after_list_ = Place::kTop;
  size_t depth_ = 0;        // In kMembers: the position in list_form_->path.
  uint64_t list_line_ = 0;  // Where the list begins, or the object around it.
  bool item_due_ = true;    // In a list: an item must follow.
  bool ended_ = false;
  std::string remark_;
};

}  // namespace fastpath::client::formats
