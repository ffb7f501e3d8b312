// Reads a query or a scan page by page, to its end. client/items.h reads item by item.
//
//   Pages pages(client, "log", ScanOptions().Limit(100));
//   while (!pages.done()) {
//     Result<Page> page = co_await pages.Next();
//     if (!page.ok()) break;  // Another Next() would ask for the same page again.
//     ...
//   }
//
// Threads: call Next() only after the page before has arrived.
// Ownership: the client outlives this object; an operation of Next() may outlive it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/client.h"

namespace fastpath::client {

class Pages {
 public:
  Pages(Client& client, std::string table, Literal partition, QueryOptions options);
  Pages(Client& client, std::string table, ScanOptions options);

  bool done() const { return state_->done; }
  // The position of Next(). A program may store it, and continue later with StartAfter.
  const std::optional<Key>& last_key() const { return state_->last_key; }

  Operation<Page> Next();

 private:
  struct State {
    std::optional<Key> last_key;
    bool done = false;
  };
  using Ask = std::function<Operation<Page>(std::optional<Key> after)>;
  explicit Pages(Ask ask);

  Ask ask_;
  std::shared_ptr<State> state_;
};

}  // namespace fastpath::client
