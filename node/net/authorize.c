#include "node/net/authorize.h"

bool stele_authorize(const char *principal, enum stele_operation operation, const char *resource)
{
    (void)principal;
    (void)operation;
    (void)resource;
    return true;
}
