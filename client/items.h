// The items of a query or a scan as a range, which fetches a page when the loop needs it.
//
//   for (const Result<Item>& item : Items(client, "orders", user)) Send(ToJson(item.value()));
//   for (const Result<Book>& book : Items<Book>(client, "books")) ...   // A scan.
//
// A page that fails is the last element, so no list ends silently. An item that is no T is a failed
// element too, but the range goes on. The options' limit and deadline apply to each page.
//
// Threads: one, which blocks. Callbacks and coroutines use client/pages.h instead.
// Ownership: the client outlives the range, and the range its iterators. It can be read once.
#pragma once

#include <cstddef>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/pages.h"

namespace fastpath::client {

template <class T = Item>
class [[nodiscard]] ItemRange {
 public:
  class Iterator {
   public:
    using value_type = Result<T>;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(ItemRange& range) : range_(&range) {}
    Result<T>& operator*() const { return *range_->Current(); }
    Result<T>* operator->() const { return &**this; }
    Iterator& operator++() { return range_->Current().reset(), *this; }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !range_->Current(); }

   private:
    ItemRange* range_;
  };

  explicit ItemRange(Pages pages) : pages_(std::move(pages)) {}
  // Copies would share their position, and each would miss the other's pages.
  ItemRange(ItemRange&&) = default;
  ItemRange& operator=(ItemRange&&) = default;

  Iterator begin() { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

 private:
  // Empty at the end.
  std::optional<Result<T>>& Current() {
    while (!current_ && !failed_ && (next_ < items_.size() || !pages_.done())) {
      if (next_ == items_.size()) {
        Fetch();
      } else if constexpr (std::same_as<T, Item>) {
        current_.emplace(std::move(items_[next_++]));
      } else {
        current_.emplace(internal::ReadFetched<T>(items_[next_++]));
      }
    }
    return current_;
  }

  void Fetch() {
    Result<Page> page = pages_.Next().Wait();
    failed_ = !page.ok();
    if (failed_) {
      current_.emplace(page.failure());
    } else {
      items_ = std::move(page->items);
      next_ = 0;
    }
  }

  Pages pages_;
  std::vector<Item> items_;
  size_t next_ = 0;  // At most items_.size().
  std::optional<Result<T>> current_;
  bool failed_ = false;
};

// A query.
template <class T = Item>
ItemRange<T> Items(Client& client, std::string table, Literal partition,
                   QueryOptions options = {}) {
  return ItemRange<T>(Pages(client, std::move(table), std::move(partition), std::move(options)));
}

// A scan.
template <class T = Item>
ItemRange<T> Items(Client& client, std::string table, ScanOptions options = {}) {
  return ItemRange<T>(Pages(client, std::move(table), std::move(options)));
}

}  // namespace fastpath::client
