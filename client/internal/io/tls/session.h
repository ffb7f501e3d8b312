// One end of a TLS 1.3 connection over a socket. It never blocks: the owner waits for the socket.
//
// The other end's certificate is judged in the handshake, and again after the files change or the
// certificate expires. So a revocation also ends open connections. Threads: one at a time.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/types/span.h"
#include "client/internal/io/tls/context.h"

struct bio_st;
struct ssl_st;
struct x509_store_ctx_st;

namespace fastpath::client::internal {

class TlsSession {
 public:
  enum Step { kDone, kWantsRead, kWantsWrite, kEnded, kFailed };
  struct Moved {
    Step step = kDone;
    size_t bytes = 0;  // 0 unless kDone.
  };
  // AES-GCM is safe for 2^24.5 records (RFC 8446, 5.5), and OpenSSL does not count them.
  static constexpr uint64_t kRecordsPerKey = 1u << 23;

  // `socket` stays the owner's. Make no call after closing it.
  TlsSession(std::shared_ptr<TlsContext> context, TlsDemand demand, int socket,
             uint64_t records_per_key = kRecordsPerKey);
  TlsSession(const TlsSession&) = delete;
  ~TlsSession();

  Step Handshake();  // Call it until it is done, before all others.
  Moved Read(absl::Span<char> into);
  // Takes some of the first bytes. After kWantsWrite the next call must offer the same bytes first.
  Moved Write(absl::Span<const std::string_view> pieces);
  void EndWriting();  // Tells the other end, if the socket has room.

  // Read has more to report, even if the socket is not readable.
  bool has_input() const { return has_input_; }
  const std::string& failure() const { return failure_; }  // After kFailed.
  const std::string& node_key() const { return peer_.node_key; }
  const std::string& exporter() const { return exporter_; }

  static int VerifyInHandshake(x509_store_ctx_st* check, void*);  // For OpenSSL.

 private:
  static bio_st* NewBio(TlsSession* session);
  int Receive(bio_st* bio, char* into, int size);
  bool Accepts(x509_st* certificate, stack_st_X509* chain);
  bool StillTrusted();
  bool Seal(std::string_view record);
  Step Flush();
  Step WhyStopped();
  Step Fail(const std::string& why);

  const std::shared_ptr<TlsContext> context_;
  const TlsDemand demand_;
  const int socket_;
  const uint64_t records_per_key_;
  std::shared_ptr<const TlsCredentials> credentials_;  // Those that judged the other end last.
  ssl_st* ssl_ = nullptr;
  TlsIdentity peer_;
  std::string exporter_;
  std::string failure_;
  std::string unsent_;       // Encrypted.
  size_t sealed_bytes_ = 0;  // The caller's bytes in `unsent_`.
  uint64_t records_ = 0;
  int64_t trusted_s_ = 0;
  int receives_left_ = 0;  // In this call.
  bool has_input_ = false;
  bool ended_ = false;
};

}  // namespace fastpath::client::internal
