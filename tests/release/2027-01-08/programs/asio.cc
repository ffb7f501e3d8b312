// A program written against the client of 0.6, for standalone asio.
// Do not adapt it: if it fails, users' programs fail too.
//
// usage: program HOST:PORT. The address is that of a new cluster.
#ifdef __clang__  // Older versions of asio do not notice its coroutines.
#define ASIO_HAS_CO_AWAIT 1
#define ASIO_HAS_STD_COROUTINE 1
#endif
#include <fastpath/client.h>
#include <fastpath/client/asio.h>

#include <chrono>

using namespace fastpath::client;

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  Client client =
      Client::Connect({.endpoints = {argv[1]}, .deadline = std::chrono::seconds(60)}).value();
  client.EnsureTable(NewTable("books", "id", api::S)).Wait().value();
  const Item book = MakeItem({{"id", "a"}});
  const Key key("books", "a");
  asio::io_context context;
  bool found = false;
  const auto note = [&](const Result<GetAnswer>& got) { found = got.value().item.has_value(); };
  const auto put_and_get = [&]() -> asio::awaitable<void> {
    (co_await Async(client.Put("books", book))).value();
    with_asio::Async(client.Get(key), asio::bind_executor(context, note));
  };
  asio::co_spawn(context, put_and_get, asio::detached);
  context.run();
  return found ? 0 : 1;
}
