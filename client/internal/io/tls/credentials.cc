#include "client/internal/io/tls/credentials.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "absl/strings/str_cat.h"
#include "client/internal/io/tls/session.h"
#include "partition/model/shell_word.h"

namespace fastpath::client::internal {
namespace {

constexpr std::string_view kNodeUnit = "fastpath-node";  // Never-change.
constexpr int kSecurityLevel = 2;                        // No SHA-1, no RSA below 2,048 bits.
constexpr char kCiphers[] =
    "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_256_GCM_SHA384";

// A client may sign in and use TLS while the program exits. The process's first call of OpenSSL
// decides about its clean-up, so this runs before the program's own constructors.
[[gnu::constructor(101)]] void KeepOpenSslAtExit() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

absl::Status BadFile(const std::string& file, const std::string& why) {
  ERR_clear_error();
  return absl::InvalidArgumentError(absl::StrCat(file, ": ", why));
}

absl::Status CheckFiles(const TlsFiles& files) {
  for (const std::string& file : {files.ca_file, files.cert_file, files.key_file, files.crl_file}) {
    if (file.empty()) continue;
    struct stat info {};
    if (stat(file.c_str(), &info) != 0 || eaccess(file.c_str(), R_OK) != 0) {
      return BadFile(file, std::strerror(errno));
    }
    if (!S_ISREG(info.st_mode)) return BadFile(file, "it is not a regular file");
    if (file == files.key_file && (info.st_mode & S_IRWXO) != 0) {
      return BadFile(file, absl::StrCat("a private key must be closed to others: chmod o= ",
                                        model::WordForShell(file)));
    }
  }
  return absl::OkStatus();
}

// Sessions are never resumed. So every connection shows a certificate, and there is no early data
// that could be replayed.
bool Configure(SSL_CTX* context) {
  SSL_CTX_set_security_level(context, kSecurityLevel);
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });  // No prompt.
  SSL_CTX_set_cert_verify_callback(context, TlsSession::VerifyInHandshake, nullptr);
  return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
         SSL_CTX_set_ciphersuites(context, kCiphers) == 1;
}

bool IsSignedByAnAuthority(X509_CRL* list, STACK_OF(X509_OBJECT) * objects) {
  for (int i = 0; i < sk_X509_OBJECT_num(objects); ++i) {
    X509* authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));
    if (authority != nullptr && X509_CRL_verify(list, X509_get0_pubkey(authority)) == 1)
      return true;
  }
  return false;
}

absl::Status ReadAuthorities(const TlsFiles& files, X509_STORE* store) {
  X509_LOOKUP* lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());
  if (X509_load_cert_file(lookup, files.ca_file.c_str(), X509_FILETYPE_PEM) <= 0) {
    return BadFile(files.ca_file, "it does not hold certificates in PEM format");
  }
  if (files.crl_file.empty()) return absl::OkStatus();
  if (X509_load_crl_file(lookup, files.crl_file.c_str(), X509_FILETYPE_PEM) <= 0) {
    return BadFile(files.crl_file, "it does not hold revocation lists in PEM format");
  }
  // Another authority's list would revoke nothing, and nobody would notice.
  STACK_OF(X509_OBJECT)* objects = X509_STORE_get0_objects(store);
  for (int i = 0; i < sk_X509_OBJECT_num(objects); ++i) {
    X509_CRL* list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(objects, i));
    if (list == nullptr || IsSignedByAnAuthority(list, objects)) continue;
    return BadFile(files.crl_file, absl::StrCat("no authority in ", files.ca_file, " signed it"));
  }
  ERR_clear_error();
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  return absl::OkStatus();
}

absl::Status ReadOwnCertificate(const TlsFiles& files, SSL_CTX* context) {
  if (files.cert_file.empty()) return absl::OkStatus();
  if (SSL_CTX_use_certificate_chain_file(context, files.cert_file.c_str()) != 1) {
    return BadFile(files.cert_file, "no usable certificate in PEM format: " + TakeOpenSslError());
  }
  if (SSL_CTX_use_PrivateKey_file(context, files.key_file.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1) {
    return BadFile(files.key_file, absl::StrCat("it is not the key of ", files.cert_file,
                                                " in PEM format without a password"));
  }
  return absl::OkStatus();
}

// An overdue list still revokes, but does not stop a cluster. An authority need not have a list.
int ForgiveListDates(int good, X509_STORE_CTX* check) {
  const int error = X509_STORE_CTX_get_error(check);
  return good != 0 || error == X509_V_ERR_UNABLE_TO_GET_CRL ||
         error == X509_V_ERR_CRL_HAS_EXPIRED || error == X509_V_ERR_CRL_NOT_YET_VALID;
}

bool NamesHost(X509* certificate, const std::string& host) {
  constexpr int kFlags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
  const int as_address = X509_check_ip_asc(certificate, host.c_str(), 0);
  if (as_address >= 0) return as_address == 1;
  const size_t length = host.size() - (host.ends_with('.') ? 1 : 0);
  return X509_check_host(certificate, host.c_str(), length, kFlags, nullptr) == 1;
}

std::string PublicKeyHashOf(X509* certificate) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned length = 0;
  X509_pubkey_digest(certificate, EVP_sha256(), digest, &length);
  return {digest, digest + length};
}

std::string NodeKeyOf(X509* certificate) {
  X509_NAME* subject = X509_get_subject_name(certificate);
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, i)) >= 0;) {
    const ASN1_STRING* unit = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i));
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(unit)),
                                ASN1_STRING_length(unit));
    if (text == kNodeUnit) return PublicKeyHashOf(certificate);
  }
  return "";
}

int64_t EarliestEnd(STACK_OF(X509) * chain) {
  int64_t earliest = INT64_MAX;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    std::tm end{};
    ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &end);
    earliest = std::min<int64_t>(earliest, timegm(&end));
  }
  return earliest;
}

}  // namespace

std::string TakeOpenSslError() {
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return reason == nullptr ? "unknown error" : reason;
}

absl::StatusOr<std::shared_ptr<const TlsCredentials>> TlsCredentials::Read(
    const TlsFiles& files, const std::vector<std::string>& node_hosts) {
  ERR_clear_error();  // Those of the program.
  auto read = std::make_shared<TlsCredentials>();
  SSL_CTX* context = SSL_CTX_new(TLS_method());
  read->context_.reset(context, SSL_CTX_free);
  if (context == nullptr || !Configure(context)) {
    return absl::InternalError("OpenSSL cannot offer TLS 1.3: " + TakeOpenSslError());
  }
  absl::Status status = CheckFiles(files);
  if (status.ok()) status = ReadAuthorities(files, SSL_CTX_get_cert_store(context));
  if (status.ok()) status = ReadOwnCertificate(files, context);
  if (status.ok() && !node_hosts.empty()) status = read->VerifyOwn(files.cert_file, node_hosts);
  if (!status.ok()) return status;
  if (!node_hosts.empty()) read->ListTrust();
  return read;
}

bool TlsCredentials::HasCertificateOf(const TlsCredentials& other) const {
  return X509_cmp(SSL_CTX_get0_certificate(context()), SSL_CTX_get0_certificate(other.context())) ==
         0;
}

void TlsCredentials::ListTrust() {
  STACK_OF(X509_OBJECT)* objects = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context()));
  for (int i = 0; i < sk_X509_OBJECT_num(objects); ++i) {
    X509_OBJECT* object = sk_X509_OBJECT_value(objects, i);
    if (X509* authority = X509_OBJECT_get0_X509(object))
      authorities_.insert(PublicKeyHashOf(authority));
    X509_CRL* list = X509_OBJECT_get0_X509_CRL(object);
    if (list == nullptr) continue;
    STACK_OF(X509_REVOKED)* entries = X509_CRL_get_REVOKED(list);
    for (int j = 0; j < sk_X509_REVOKED_num(entries); ++j) {
      const ASN1_INTEGER* serial =
          X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, j));
      const unsigned char* bytes = ASN1_STRING_get0_data(serial);
      revoked_.emplace(bytes, bytes + ASN1_STRING_length(serial));
    }
  }
}

// Judges the certificate as the other nodes will.
absl::Status TlsCredentials::VerifyOwn(const std::string& file,
                                       const std::vector<std::string>& hosts) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context(), &chain);
  std::vector<TlsDemand> demands = {{TlsDemand::kNodeCaller}};
  for (const std::string& host : hosts) demands.push_back({TlsDemand::kNodeAtHost, host});
  for (const TlsDemand& demand : demands) {
    const auto identity = Verify(SSL_CTX_get0_certificate(context()), chain, demand);
    if (!identity.ok()) return BadFile(file, std::string(identity.status().message()));
    own_ = *identity;
  }
  return absl::OkStatus();
}

absl::StatusOr<TlsIdentity> TlsCredentials::Verify(X509* certificate, STACK_OF(X509) * chain,
                                                   const TlsDemand& demand) const {
  const bool server = demand.kind == TlsDemand::kNodeAtHost;
  const std::shared_ptr<X509_STORE_CTX> owner(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  X509_STORE_CTX* check = owner.get();
  if (check == nullptr ||
      X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context()), certificate, chain) != 1 ||
      X509_STORE_CTX_set_default(check, server ? "ssl_server" : "ssl_client") != 1) {
    return absl::InternalError(TakeOpenSslError());
  }
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), kSecurityLevel);
  // An intermediate authority may be trusted without its root.
  X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_verify_cb(check, ForgiveListDates);
  const bool valid = X509_verify_cert(check) == 1;
  ERR_clear_error();
  if (!valid) {
    const int error = X509_STORE_CTX_get_error(check);
    return absl::UnauthenticatedError(error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY
                                          ? "the certificate is from an unknown authority"
                                          : X509_verify_cert_error_string(error));
  }
  TlsIdentity identity{NodeKeyOf(certificate), EarliestEnd(X509_STORE_CTX_get0_chain(check))};
  if (demand.kind != TlsDemand::kAnyCaller && identity.node_key.empty()) {
    return absl::UnauthenticatedError("the certificate is not a node's: it lacks OU=" +
                                      std::string(kNodeUnit));
  }
  if (server && !NamesHost(certificate, demand.host)) {
    return absl::UnauthenticatedError("the certificate does not name the host " + demand.host);
  }
  return identity;
}

}  // namespace fastpath::client::internal
