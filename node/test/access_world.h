/* A node with an authorizer, for the tests of authorization. It has the topic "t" with one record, and the group "g"
 * with an offset for it. The user "admin" is a super user. */
#ifndef STELE_NODE_TEST_ACCESS_WORLD_H
#define STELE_NODE_TEST_ACCESS_WORLD_H

#include "node/test/node_world_kafka.h"
#include "proto/acl.h"

struct access_world {
    struct node_world *world;
    struct node_conn *admin;
    int64_t producer_id; /* set by a test that begins a transaction */
    struct stele_uuid topic_id;
};

/** An array of one element, and its count, as initializers of a native message or of a Kafka message. */
#define ONE(array, count, type, ...) .array = (struct stele_##type[]){{__VA_ARGS__}}, .count = 1
#define KAFKA_ONE(array, type, ...) .array = (struct kafka_##type[]){{__VA_ARGS__}}, .array##_count = 1
#define KAFKA_VALUE(array, type, value) .array = (__typeof__(type)[]){(value)}, .array##_count = 1

/** `setting` and `value` may be NULL. */
struct access_world access_world_new(int shards, const char *setting, const char *value);
/** A connection of User:`user`, or an anonymous one for NULL. It has sent nothing. */
struct node_conn *access_connect(const struct access_world *access, const char *user);
/** The same, after a hello. */
struct node_conn *access_greet(const struct access_world *access, const char *user);
/** Lets time pass until the response is there. False: the node closed the connection. */
bool access_try(struct node_conn *conn, struct stele_request request, const struct stele_buf *records,
                struct stele_response *out_response);
/** The same, and fails the test without a response. */
struct stele_response access_ask(struct node_conn *conn, struct stele_request request);

/** An ALLOW for every host, with a literal name. */
struct stele_acl_binding access_acl(const char *principal, enum stele_operation operation,
                                    enum stele_resource_type type, const char *name);
void access_add(const struct access_world *access, struct stele_acl_binding acl);
void access_remove(const struct access_world *access, struct stele_acl_binding acl);
/** The node's metric. */
int64_t access_denials(const struct access_world *access);

#endif
