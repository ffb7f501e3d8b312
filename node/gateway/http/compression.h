// Content codings of HTTP on zlib: gzip and deflate of requests, gzip of answers, and
// the checksum DynamoDB sends with every answer. One for all connections of a
// thread: a compressor's state takes 256 KiB. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace fastpath::node::gateway {

class Compression {
 public:
  Compression();
  ~Compression();

  enum class Inflated { kOk, kUnknownCoding, kBroken, kTooLarge };
  // `coding` is a Content-Encoding, in any case; gzip may have several members, one after another.
  // More than `limit_bytes` are never held, however little `in` is.
  Inflated Inflate(std::string_view coding, std::string_view in, size_t limit_bytes,
                   std::string& out);
  std::string Gzip(std::string_view in);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

// Makes a large body ready to be sent, in steps of about 0.1 ms: compresses it if asked, and takes
// its checksum. It has a compressor of its own, from its first step on.
class BodyEncoder {
 public:
  explicit BodyEncoder(bool gzip);
  ~BodyEncoder();

  // Pass the same body each time. True: it is done, and `body` is the one to send.
  bool Step(std::string& body);
  uint32_t crc32() const { return crc32_; }

 private:
  struct Compressor;
  bool Compress(std::string& body);

  const bool gzip_;
  std::unique_ptr<Compressor> compressor_;
  size_t taken_bytes_ = 0;
  uint32_t crc32_ = 0;
};

// `before`: the checksum of the bytes that precede these.
uint32_t Crc32(std::string_view bytes, uint32_t before = 0);

}  // namespace fastpath::node::gateway
