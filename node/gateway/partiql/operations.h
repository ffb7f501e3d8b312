// PartiQL's operations, which execute_*.cc hold. Shapes are built at their first use.
#pragma once

#include "node/gateway/wire/call.h"

namespace fastpath::node::gateway::partiql {

const Shape& ExecuteStatementShape();
const Shape& BatchExecuteStatementShape();
const Shape& ExecuteTransactionShape();
absl::Status ExecuteStatement(Call& call);
absl::Status BatchExecuteStatement(Call& call);
absl::Status ExecuteTransaction(Call& call);

}  // namespace fastpath::node::gateway::partiql
