// A program with its own asio and OpenSSL. It prints each disturbance by the client.
//
// usage: service ENDPOINT
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <unistd.h>

#include <asio/impl/src.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdio>
#include <string>

extern "C" void GuestVisit(const char* endpoint);

namespace {

constexpr int kDescriptorsToCheck = 256;

int InheritableDescriptors() {
  int count = 0;
  for (int descriptor = 0; descriptor < kDescriptorsToCheck; ++descriptor) {
    if (fcntl(descriptor, F_GETFD) == 0) ++count;
  }
  return count;
}

std::string SignalSettings() {
  sigset_t mask;
  pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  std::string settings;
  for (int number = SIGHUP; number <= SIGSYS; ++number) {
    struct sigaction action {};
    sigaction(number, nullptr, &action);
    settings += action.sa_handler == SIG_DFL ? 'd' : 'h';
    settings += sigismember(&mask, number) == 1 ? 'b' : '-';
  }
  return settings;
}

// The signal ends the process if any thread accepts it.
void AwaitOwnSignal() {
  sigset_t awaited;
  sigemptyset(&awaited);
  sigaddset(&awaited, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &awaited, nullptr);
  kill(getpid(), SIGTERM);
  int number = 0;
  sigwait(&awaited, &number);
}

}  // namespace

int main(int, char** argv) {
  SSL_CTX_free(SSL_CTX_new(TLS_method()));
  ERR_raise(ERR_LIB_USER, 1);  // The client must not take this for its own failure.
  asio::io_context io;
  asio::steady_timer timer(io, std::chrono::milliseconds(1));
  const int descriptors = InheritableDescriptors();
  const std::string signals = SignalSettings();
  timer.async_wait([argv](const asio::error_code&) { GuestVisit(argv[1]); });
  io.run();
  if (InheritableDescriptors() != descriptors) std::puts("a child would inherit a descriptor");
  if (SignalSettings() != signals) std::puts("a signal's handler or mask has changed");
  if (ERR_peek_last_error() != 0 && ERR_GET_LIB(ERR_peek_last_error()) != ERR_LIB_USER) {
    std::puts("an error was left in OpenSSL's queue");
  }
  AwaitOwnSignal();
}
