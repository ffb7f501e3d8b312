// A TCP connection on asio. It passes all received bytes to a callback. It writes its buffered
// output at once, without waiting for the loop. One thread.
#pragma once

#ifndef ASIO_STANDALONE
#define ASIO_STANDALONE 1
#endif
// As in node/ and client/: without this, asio 1.22 mismatches allocation and deallocation.
#ifndef ASIO_DISABLE_STD_ALIGNED_ALLOC
#define ASIO_DISABLE_STD_ALIGNED_ALLOC 1
#endif
#include <asio.hpp>
#include <functional>
#include <string>
#include <string_view>

namespace fastpath::bench {

class FloorSocket {
 public:
  // Gets the unconsumed bytes and returns how many it consumed.
  using Take = std::function<size_t(std::string_view bytes)>;

  explicit FloorSocket(asio::ip::tcp::socket socket);
  // `lost` runs once, when the connection ended; the socket may be destroyed after it.
  void Start(Take take, std::function<void()> lost);
  std::string& out() { return out_; }  // Append here, then Flush.
  void Flush();

 private:
  static constexpr size_t kReadBytes = 256 << 10;
  void Read();

  asio::ip::tcp::socket socket_;
  Take take_;
  std::function<void()> lost_;
  std::string in_, out_;
  size_t have_ = 0;       // Bytes used in in_, which only grows.
  bool waiting_ = false;  // Waiting for the socket to become writable.
};

}  // namespace fastpath::bench
