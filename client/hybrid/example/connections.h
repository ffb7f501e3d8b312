// cpp-httplib's server with a limit of connections. The library gives each connection a thread, so
// idle and slow clients could take all of them. Like the pages of the nodes and the pair, this one
// then closes the oldest connection that waits for its client. Each connection serves one request.
//
// Threads: the caller of Run accepts, and a pool serves.
#pragma once

#include <httplib.h>

#include <condition_variable>
#include <list>
#include <mutex>

namespace fastpath::example {

class LimitedServer : public httplib::Server {
 public:
  LimitedServer();
  ~LimitedServer() override;

  void Run();  // Requires bind_to_port. Returns only if it cannot accept any more.

 private:
  class Connection;

  bool process_and_close_socket(socket_t socket) override;
  // It is a template so that it can choose the call that the library's version has.
  template <typename Stream>
  void ServeOneRequest(Stream& stream);

  std::mutex mutex_;
  std::condition_variable closed_;
  std::list<Connection> open_;  // Oldest first.
  httplib::ThreadPool pool_;
};

}  // namespace fastpath::example
