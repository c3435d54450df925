/* libstele: the client library of Stele. This header includes all others. Start reading at stele/client.h. */
#ifndef STELE_STELE_H
#define STELE_STELE_H

#include "stele/admin.h"       /* topics, configs, groups, users and the cluster */
#include "stele/client.h"      /* the client, results, and the rules for threads and callbacks */
#include "stele/consumer.h"    /* reading assigned partitions */
#include "stele/errors.h"      /* error codes */
#include "stele/group.h"       /* reading as a member of a consumer group */
#include "stele/producer.h"    /* writing records */
#include "stele/share.h"       /* reading a topic as a work queue */
#include "stele/transaction.h" /* writing records and offsets atomically */

#endif
