/* libstele: administration. These rules apply to every call in the admin_ headers.
 *
 * A call polls until it has its response, or until request.timeout.ms has passed. Several threads may make
 * calls at once, and so may a callback. stele_client_wake ends a call with STELE_ERR_CANCELLED; a change may still take
 * effect.
 *
 * An object that a call returns has one free function, which frees everything in it. Free it before the client. Only
 * the library creates these objects, and a later release may add fields at their ends, so lists are arrays of pointers.
 * A string is never NULL unless its comment says so. A number or time of -1 is unknown. */
#ifndef STELE_STELE_ADMIN_H
#define STELE_STELE_ADMIN_H

#include "admin_access.h"
#include "admin_backup.h"
#include "admin_cluster.h"
#include "admin_configs.h"
#include "admin_groups.h"
#include "admin_logs.h"
#include "admin_mirroring.h"
#include "admin_replicas.h"
#include "admin_topics.h"
#include "admin_transactions.h"

#endif
