/* The one question that every request is asked. It allows all until there are principals to tell apart. */
#ifndef STELE_NODE_AUTHORIZE_H
#define STELE_NODE_AUTHORIZE_H

#include "node/core/route.h"

/** `principal` NULL: not known. `resource` is a topic's name or id text, NULL for the cluster. */
bool stele_authorize(const char *principal, enum stele_operation operation, const char *resource);

#endif
