// The part of the host that uses the client. It is linked into a program, and into plugins.
#define OK (0)  // As in <curses.h>.
#include <fastpath/client.h>
#include <fastpath/client/primitives/lease.h>
#include <fastpath/client/streams/subscription.h>

#include <cstdio>
#include <cstdlib>

#include "client/item.h"  // The host's own.

static_assert(OK == 0);

#if defined(asio) || defined(boost) || defined(ASIO_NO_DEPRECATED) || defined(ASIO_VERSION)
#error "Fastpath's private asio has reached the host"
#endif

namespace {

using namespace fastpath::client;

constexpr char kTrace[] = "4bf92f3577b34da6a3ce929d0e0e4736";

Client Connect(const std::string& endpoint) {
  Options options;
  options.endpoints = {endpoint};
  options.deadline = std::chrono::seconds(60);
  return Client::Connect(options).value();
}

void Visit(Client& client) {
  const TraceScope scope(kTrace);
  const auto visits = client.Increment(Key(kOwnTable, "home"), "count", 1).Wait();
  std::puts(visits.ok() ? "visited" : visits.message().c_str());
}

// It is made before main, so it is destroyed after all that the libraries make later.
struct Lasting {
  ~Lasting() {
    if (!client) return;
    Visit(*client);
    Client another = Connect(endpoint);
    Visit(another);
  }
  std::string endpoint;
  std::optional<Client> client;
} lasting;

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

// Visits once now, and twice at the end of the program or plugin.
void GuestVisit(const char* endpoint) {
  lasting.endpoint = endpoint;
  Visit(lasting.client.emplace(Connect(endpoint)));
}

bool GuestIsTraced() { return TraceScope::Current() == kTrace; }

bool GuestTraces(bool (*call)()) {
  const TraceScope scope(kTrace);
  return call();
}
}
#pragma GCC visibility pop
