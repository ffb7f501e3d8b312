// Programs of earlier releases include wait/last_commits.h by this path.
#pragma once

#include "client/hybrid/wait/last_commits.h"
