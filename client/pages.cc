#include "client/pages.h"

namespace fastpath::client {

Pages::Pages(Ask ask) : ask_(std::move(ask)), state_(std::make_shared<State>()) {}

Pages::Pages(Client& client, std::string table, Literal partition, QueryOptions options)
    : Pages([&client, table = std::move(table), partition = std::move(partition),
             options = std::move(options)](std::optional<Key> after) mutable {
        if (after) options.StartAfter(std::move(after));
        return client.Query(table, partition, options);
      }) {}

Pages::Pages(Client& client, std::string table, ScanOptions options)
    : Pages([&client, table = std::move(table),
             options = std::move(options)](std::optional<Key> after) mutable {
        if (after) options.StartAfter(std::move(after));
        return client.Scan(table, options);
      }) {}

Operation<Page> Pages::Next() {
  return ask_(state_->last_key).Map([state = state_](Result<Page> page) {
    if (page.ok()) {
      state->last_key = page->last_key;
      state->done = !page->last_key;
    }
    return page;
  });
}

}  // namespace fastpath::client
