// The C++ lines of the top README.md. They use the cluster of $FASTPATH_ENDPOINTS, or else that of
// cluster/up.
#include <fastpath/client.h>

#include <chrono>
#include <exception>
#include <iostream>

using namespace fastpath::client;

int main() try {
  // clang-format off
  Client db = Client::Connect(Options::FromEnvironment()).value();
  db.EnsureTable(NewTable("tour", "id", api::S).Ttl("expires")).Wait().value();
  // A conditional write, which a second run finds refused.
  std::cout << db.Put("tour", MakeItem({{"id", "lamp"}, {"stock", 100}}), AttrNotExists("id")).Wait() << '\n';
  // A counter, which no retry counts twice.
  const std::string cart = "cart-" + db.Increment(Key("tour", "carts"), "count").Wait().value().ToString();
  // A transaction moves a lamp into a cart, which expires in an hour.
  const auto expires = std::chrono::system_clock::now() + std::chrono::hours(1);
  db.TransactWrite(TransactWrite()
      .Update(Key("tour", "lamp"), Update().Add("stock", -1), Attr("stock") >= 1)
      .Put("tour", MakeItem({{"id", cart}, {"lamps", 1}, {"expires", expires}}))).Wait().value();
  for (const Result<Item>& item : Items(db, "tour")) std::cout << item.value() << '\n';
  // clang-format on
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
