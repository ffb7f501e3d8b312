#include "node/gateway/http/compression.h"

#include <libdeflate.h>
#include <zlib.h>

#include <algorithm>
#include <array>

#include "absl/strings/match.h"
#include "raft/check.h"

namespace fastpath::node::gateway {
namespace {

constexpr int kWindowBits = 15;
constexpr int kGzip = 16;  // Added to the window's bits.
constexpr int kLevel = 1;  // Answers are made while others wait.
constexpr int kMemoryLevel = 8;
constexpr size_t kStepBytes = 16u << 10;
constexpr size_t kGzipStepBytes = 2u << 10;
constexpr size_t kChecksumStepBytes = 64u << 10;

Bytef* Bytes(const char* text) { return reinterpret_cast<Bytef*>(const_cast<char*>(text)); }

void BeginGzip(z_stream& z) {
  FASTPATH_CHECK(deflateInit2(&z, kLevel, Z_DEFLATED, kWindowBits + kGzip, kMemoryLevel,
                              Z_DEFAULT_STRATEGY) == Z_OK,
                 "zlib");
}

}  // namespace

struct Compression::Impl {
  z_stream inflate{};
  z_stream deflate{};
};

Compression::Compression() : impl_(std::make_unique<Impl>()) {
  FASTPATH_CHECK(inflateInit2(&impl_->inflate, kWindowBits) == Z_OK, "zlib");
  BeginGzip(impl_->deflate);
}

Compression::~Compression() {
  inflateEnd(&impl_->inflate);
  deflateEnd(&impl_->deflate);
}

Compression::Inflated Compression::Inflate(std::string_view coding, std::string_view in,
                                           size_t limit_bytes, std::string& out) {
  const absl::string_view name(coding.data(), coding.size());
  const bool gzip = absl::EqualsIgnoreCase(name, "gzip") || absl::EqualsIgnoreCase(name, "x-gzip");
  if (!gzip && !absl::EqualsIgnoreCase(name, "deflate")) return Inflated::kUnknownCoding;
  z_stream& z = impl_->inflate;
  inflateReset2(&z, gzip ? kWindowBits + kGzip : kWindowBits);
  z.next_in = Bytes(in.data());
  z.avail_in = static_cast<uInt>(in.size());
  out.clear();
  for (size_t size = 0;;) {
    if (size == out.size()) {
      if (size > limit_bytes) return Inflated::kTooLarge;
      out.resize(std::min(size + std::max(size, kStepBytes), limit_bytes + 1));
    }
    z.next_out = Bytes(out.data() + size);
    z.avail_out = static_cast<uInt>(out.size() - size);
    const int result = ::inflate(&z, Z_NO_FLUSH);
    size = out.size() - z.avail_out;
    if (result == Z_OK) continue;
    if (result != Z_STREAM_END) return Inflated::kBroken;
    if (z.avail_in == 0) {
      out.erase(size);
      return size > limit_bytes ? Inflated::kTooLarge : Inflated::kOk;
    }
    if (!gzip) return Inflated::kBroken;
    inflateReset(&z);  // The next member.
  }
}

std::string Compression::Gzip(std::string_view in) {
  z_stream& z = impl_->deflate;
  deflateReset(&z);
  std::string out(deflateBound(&z, in.size()), '\0');
  z.next_in = Bytes(in.data());
  z.avail_in = static_cast<uInt>(in.size());
  z.next_out = Bytes(out.data());
  z.avail_out = static_cast<uInt>(out.size());
  FASTPATH_CHECK(::deflate(&z, Z_FINISH) == Z_STREAM_END, "zlib");
  out.resize(z.total_out);
  return out;
}

struct BodyEncoder::Compressor {
  Compressor() { BeginGzip(z); }
  ~Compressor() { deflateEnd(&z); }

  z_stream z{};
  std::string out;
};

BodyEncoder::BodyEncoder(bool gzip) : gzip_(gzip) {}

BodyEncoder::~BodyEncoder() = default;

bool BodyEncoder::Step(std::string& body) {
  if (gzip_) return Compress(body);
  const std::string_view part = std::string_view(body).substr(taken_bytes_, kChecksumStepBytes);
  crc32_ = Crc32(part, crc32_);
  taken_bytes_ += part.size();
  return taken_bytes_ == body.size();
}

bool BodyEncoder::Compress(std::string& body) {
  if (compressor_ == nullptr) compressor_ = std::make_unique<Compressor>();
  const std::string_view part = std::string_view(body).substr(taken_bytes_, kGzipStepBytes);
  taken_bytes_ += part.size();
  const bool last = taken_bytes_ == body.size();
  z_stream& z = compressor_->z;
  z.next_in = Bytes(part.data());
  z.avail_in = static_cast<uInt>(part.size());
  std::array<char, kStepBytes> buffer;
  int result = Z_OK;
  do {
    z.next_out = Bytes(buffer.data());
    z.avail_out = static_cast<uInt>(buffer.size());
    result = ::deflate(&z, last ? Z_FINISH : Z_NO_FLUSH);
    const std::string_view made(buffer.data(), buffer.size() - z.avail_out);
    crc32_ = Crc32(made, crc32_);
    compressor_->out.append(made);
  } while (z.avail_out == 0 && result == Z_OK);
  FASTPATH_CHECK(z.avail_in == 0 && last == (result == Z_STREAM_END), "zlib");
  if (last) body = std::move(compressor_->out);
  return last;
}

// Unlike zlib, libdeflate uses the processor's vector instructions. For a null pointer it returns
// 0.
uint32_t Crc32(std::string_view bytes, uint32_t before) {
  return bytes.empty() ? before : libdeflate_crc32(before, bytes.data(), bytes.size());
}

}  // namespace fastpath::node::gateway
