#include "client/internal/io/tls/session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

namespace fastpath::client::internal {
namespace {

constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr size_t kSealLimitBytes = 4 * kRecordBytes;  // For one system call.
constexpr size_t kIdleBufferBytes = 4u << 10;
// Records without data would otherwise keep OpenSSL reading, and hold the thread.
constexpr int kReceivesPerCall = 16;
constexpr std::string_view kExporterLabel = "EXPORTER-Channel-Binding";  // RFC 9266.
constexpr size_t kExporterBytes = 32;

}  // namespace

TlsSession::TlsSession(std::shared_ptr<TlsContext> context, TlsDemand demand, int socket,
                       uint64_t records_per_key)
    : context_(std::move(context)),
      demand_(std::move(demand)),
      socket_(socket),
      records_per_key_(records_per_key) {
  const TlsContext::State files = context_->Current();
  credentials_ = files.credentials;
  if (credentials_ != nullptr) ssl_ = SSL_new(credentials_->context());
  BIO* bio = ssl_ == nullptr ? nullptr : NewBio(this);
  if (bio == nullptr) {
    Fail(credentials_ == nullptr ? std::string(files.problem.message()) : TakeOpenSslError());
    return;
  }
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_app_data(ssl_, this);
  if (demand_.kind != TlsDemand::kNothing) {
    SSL_set_verify(ssl_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  }
  if (demand_.kind == TlsDemand::kNodeAtHost) {
    SSL_set_connect_state(ssl_);
  } else {
    SSL_set_accept_state(ssl_);
  }
}

TlsSession::~TlsSession() { SSL_free(ssl_); }

// OpenSSL writes into `unsent_`, which never blocks. So a read never waits for a write, several
// records share a system call, and there is no SIGPIPE.
BIO* TlsSession::NewBio(TlsSession* session) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "fastpath");
    BIO_meth_set_read(made, [](BIO* bio, char* into, int size) {
      return static_cast<TlsSession*>(BIO_get_data(bio))->Receive(bio, into, size);
    });
    BIO_meth_set_write(made, [](BIO* bio, const char* bytes, int size) {
      static_cast<TlsSession*>(BIO_get_data(bio))->unsent_.append(bytes, size);
      return size;
    });
    BIO_meth_set_ctrl(made, [](BIO*, int op, long, void*) -> long { return op == BIO_CTRL_FLUSH; });
    return made;
  }();
  BIO* bio = BIO_new(method);
  if (bio != nullptr) BIO_set_data(bio, session);
  return bio;
}

// OpenSSL is not told of the stream's end: it would refuse to write the remaining answers. Frames
// and HTTP messages carry their length, so a cut one is noticed anyway.
int TlsSession::Receive(BIO* bio, char* into, int size) {
  BIO_clear_retry_flags(bio);
  if (receives_left_ > 0) {
    const ssize_t got = recv(socket_, into, size, MSG_DONTWAIT);
    receives_left_ = got == size ? receives_left_ - 1 : 0;
    if (got > 0) return static_cast<int>(got);
    if (got == 0 || errno == ECONNRESET) {
      ended_ = true;
    } else if (errno != EAGAIN && errno != EINTR) {
      Fail(std::strerror(errno));
    }
  }
  BIO_set_retry_read(bio);
  return -1;
}

int TlsSession::VerifyInHandshake(X509_STORE_CTX* check, void*) {
  void* ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
  auto* self = static_cast<TlsSession*>(SSL_get_app_data(static_cast<SSL*>(ssl)));
  if (self->Accepts(X509_STORE_CTX_get0_cert(check), X509_STORE_CTX_get0_untrusted(check)))
    return 1;
  // The other end gets the same alert for every reason.
  X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
  return 0;
}

bool TlsSession::Accepts(X509* certificate, STACK_OF(X509) * chain) {
  const absl::StatusOr<TlsIdentity> identity = credentials_->Verify(certificate, chain, demand_);
  if (identity.ok()) {
    peer_ = *identity;
  } else {
    Fail(std::string(identity.status().message()));
  }
  return identity.ok();
}

bool TlsSession::StillTrusted() {
  if (!failure_.empty()) return false;
  if (demand_.kind == TlsDemand::kNothing) return true;
  const int64_t now_s = std::time(nullptr);
  if (std::exchange(trusted_s_, now_s) == now_s) return true;
  const auto before = std::exchange(credentials_, context_->Current().credentials);
  if (before == credentials_ && now_s < peer_.expires_s) return true;
  return Accepts(SSL_get0_peer_certificate(ssl_), SSL_get_peer_cert_chain(ssl_));
}

TlsSession::Step TlsSession::Fail(const std::string& why) {
  if (failure_.empty()) failure_ = "TLS: " + why;
  return kFailed;
}

// Explains a call of OpenSSL that did not succeed. An alert is sent if the socket has room.
TlsSession::Step TlsSession::WhyStopped() {
  const int error = SSL_get_error(ssl_, -1);
  if (error == SSL_ERROR_ZERO_RETURN) {
    ended_ = true;
  } else if (error != SSL_ERROR_WANT_READ) {
    const int reason = ERR_GET_REASON(ERR_peek_error());
    if (reason == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE) Fail("the other end refused our certificate");
    if (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED) Fail("a client certificate is required");
    Fail(TakeOpenSslError());
    Flush();
  }
  if (!failure_.empty()) return kFailed;
  return ended_ ? kEnded : kWantsRead;
}

TlsSession::Step TlsSession::Handshake() {
  if (!failure_.empty()) return kFailed;
  receives_left_ = kReceivesPerCall;
  ERR_clear_error();
  const Step step = SSL_do_handshake(ssl_) == 1 ? kDone : WhyStopped();
  if (step == kEnded) return Fail("the other end left during the handshake; it may not have TLS");
  if (step == kFailed) return kFailed;
  if (const Step flushed = Flush(); flushed != kDone) return flushed;
  if (step != kDone) return step;
  has_input_ = SSL_has_pending(ssl_) == 1;
  unsigned char secret[kExporterBytes];
  if (SSL_export_keying_material(ssl_, secret, sizeof secret, kExporterLabel.data(),
                                 kExporterLabel.size(), nullptr, 0, 0) != 1) {
    return Fail(TakeOpenSslError());
  }
  exporter_.assign(secret, secret + sizeof secret);
  return kDone;
}

TlsSession::Moved TlsSession::Read(absl::Span<char> into) {
  if (!StillTrusted()) return {kFailed};
  receives_left_ = kReceivesPerCall;
  if (ERR_peek_error() != 0) ERR_clear_error();  // Left by another user of OpenSSL on this thread.
  size_t filled = 0;
  Step step = kDone;
  while (step == kDone && filled < into.size()) {
    size_t got = 0;
    if (SSL_read_ex(ssl_, into.data() + filled, into.size() - filled, &got) != 1) {
      step = WhyStopped();
      break;
    }
    filled += got;
    if (receives_left_ == 0 && SSL_has_pending(ssl_) == 0) step = kWantsRead;
  }
  has_input_ = step != kWantsRead;
  return {filled > 0 ? kDone : step, filled};
}

bool TlsSession::Seal(std::string_view record) {
  if (++records_ % records_per_key_ == 0) SSL_key_update(ssl_, SSL_KEY_UPDATE_NOT_REQUESTED);
  sealed_bytes_ += record.size();
  return SSL_write(ssl_, record.data(), static_cast<int>(record.size())) > 0;
}

// Small pieces are copied together, because each record costs as much as a kilobyte or two.
TlsSession::Moved TlsSession::Write(absl::Span<const std::string_view> pieces) {
  if (!StillTrusted()) return {kFailed};
  if (sealed_bytes_ == 0) {
    char record[kRecordBytes];
    size_t filled = 0;
    for (std::string_view piece : pieces) {
      while (!piece.empty() && sealed_bytes_ < kSealLimitBytes) {
        const size_t copied = piece.copy(record + filled, kRecordBytes - filled);
        piece.remove_prefix(copied);
        filled += copied;
        if (filled < kRecordBytes) break;
        if (!Seal({record, std::exchange(filled, 0)})) return {Fail(TakeOpenSslError())};
      }
    }
    if (filled > 0 && !Seal({record, filled})) return {Fail(TakeOpenSslError())};
  }
  const Step step = Flush();
  return {step, step == kDone ? std::exchange(sealed_bytes_, 0) : 0};
}

TlsSession::Step TlsSession::Flush() {
  while (!unsent_.empty()) {
    const ssize_t sent = send(socket_, unsent_.data(), unsent_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0)
      return errno == EAGAIN || errno == EINTR ? kWantsWrite : Fail(std::strerror(errno));
    unsent_.erase(0, sent);
  }
  if (unsent_.capacity() > kIdleBufferBytes) unsent_.shrink_to_fit();
  return kDone;
}

void TlsSession::EndWriting() {
  if (!failure_.empty() || exporter_.empty()) return;
  if ((SSL_get_shutdown(ssl_) & SSL_SENT_SHUTDOWN) != 0) return;
  SSL_shutdown(ssl_);
  ERR_clear_error();
  Flush();
}

}  // namespace fastpath::client::internal
