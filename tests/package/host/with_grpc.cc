// Makes the service load and call gRPC, which shares absl and protobuf with the client.
#include <grpcpp/grpcpp.h>

#include <string>

extern const std::string kGrpcVersion = grpc::Version();
