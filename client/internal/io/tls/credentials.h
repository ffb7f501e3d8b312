// The TLS files as they were at one moment, and the rules that a certificate must meet.
//
// Immutable and thread-safe. OpenSSL's headers stay in the sources of this folder.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/options.h"

struct ssl_ctx_st;
struct stack_st_X509;
struct x509_st;

namespace fastpath::client::internal {

// The certificate that the other end must show. A node's has OU=fastpath-node in its subject.
struct TlsDemand {
  enum Kind {
    kNothing,     // Of a caller.
    kAnyCaller,   // A client's or a node's.
    kNodeCaller,  // A node's.
    kNodeAtHost,  // A node's that names `host`. This end dials.
  };
  Kind kind = kNothing;
  std::string host;
};

struct TlsIdentity {
  std::string node_key;           // The SHA-256 of a node's public key. Empty: not a node.
  int64_t expires_s = INT64_MAX;  // Unix time: the earliest end in its chain.
};

class TlsCredentials {
 public:
  // A node passes the hosts that its certificate must name, a client passes none.
  // InvalidArgument names the file and its problem.
  static absl::StatusOr<std::shared_ptr<const TlsCredentials>> Read(
      const TlsFiles& files, const std::vector<std::string>& node_hosts);

  // `chain` may be null. An error holds the reason, for this end's user only.
  absl::StatusOr<TlsIdentity> Verify(x509_st* certificate, stack_st_X509* chain,
                                     const TlsDemand& demand) const;

  bool HasCertificateOf(const TlsCredentials& other) const;  // Requires that both have one.

  ssl_ctx_st* context() const { return context_.get(); }
  const TlsIdentity& own() const { return own_; }  // Set for nodes only.
  // These two are for comparing the files of nodes: the hashes of the authorities' public keys,
  // and the serial numbers of the revoked certificates.
  const std::set<std::string>& authorities() const { return authorities_; }
  const std::set<std::string>& revoked() const { return revoked_; }

 private:
  void ListTrust();
  absl::Status VerifyOwn(const std::string& file, const std::vector<std::string>& hosts);

  std::shared_ptr<ssl_ctx_st> context_;
  TlsIdentity own_;
  std::set<std::string> authorities_;
  std::set<std::string> revoked_;
};

// Returns the first of this thread's OpenSSL errors, and clears them.
std::string TakeOpenSslError();

}  // namespace fastpath::client::internal
