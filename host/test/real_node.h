/* A real steled on loopback, for tests of libstele. Its program lies beside the test's. */
#ifndef STELE_HOST_TEST_REAL_NODE_H
#define STELE_HOST_TEST_REAL_NODE_H

#include "base/test/support.h"
#include "client/stele.h"

#define SETTINGS(...) ((const struct stele_setting[]){__VA_ARGS__, {NULL, NULL}})

/** Set-up and tear-down of a cmocka group. The node ends with the test's process at the latest. */
int real_node_start(void **state);
int real_node_stop(void **state);
const char *real_node_address(void);
/** Returns once the node has stopped responding, or goes on again. */
void real_node_freeze(bool is_frozen);
/** A new client, which has created `topic` unless that is NULL. */
struct stele_client *real_node_client(const char *topic, int32_t partitions, const struct stele_setting *settings);
/** The end offset of a topic's partition 0, through a client of its own, once it is `least` or more. */
int64_t real_node_await_end(const char *topic, int64_t least);

#endif
